// The flash controller of an STM32G0 with one bank, or of an STM32F1, as far as it erases pages.
using System.Linq;
using Antmicro.Renode.Peripherals.Bus;
using Antmicro.Renode.Peripherals.Memory;

namespace Antmicro.Renode.Peripherals.MTD
{
    public class PagedFlash : IDoubleWordPeripheral, IKnownSize
    {
        public PagedFlash(MappedMemory flash, bool isF1)
        {
            this.flash = flash;
            this.isF1 = isF1;
        }

        public long Size => 0x400;

        public void Reset() {}

        // It is never locked or busy, and has no errors.
        public uint ReadDoubleWord(long offset) => 0;

        public void WriteDoubleWord(long offset, uint value)
        {
            if(isF1 && offset == 0x14) address = value;
            if(isF1 && offset == 0x10 && value == 0x42) Erase(address - 0x08000000);
            if(!isF1 && offset == 0x14 && (value & 0x10002) == 0x10002) Erase((value >> 3 & 0x7F) * Page);
        }

        private void Erase(uint offset) => flash.WriteBytes(offset, Enumerable.Repeat((byte)0xFF, Page).ToArray());

        private const int Page = 2048;

        private readonly MappedMemory flash;
        private readonly bool isF1;
        private uint address;
    }
}
