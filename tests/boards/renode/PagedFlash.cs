// The flash controller of an STM32G0 or of an STM32F1, as far as it erases pages and reports ECC
// errors.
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

        // The option DUAL_BANK of a G0 with 256 KiB.
        public bool HasTwoBanks { get; set; }

        // ECC2R, the register for ECC errors in the second bank.
        public uint SecondEcc { get; set; }

        public int ClearedEccFlags { get; private set; }

        public int Erases { get; set; }

        public void Reset() => access = SecondEcc = 0;

        // It is never locked or busy, and no write or erase fails.
        public uint ReadDoubleWord(long offset)
        {
            if(isF1) return 0;
            if(offset == 0x1C) return SecondEcc;
            if(offset == 0x20) return HasTwoBanks ? 3u << 20 : 0;
            return offset == 0 ? access : 0;
        }

        public void WriteDoubleWord(long offset, uint value)
        {
            if(isF1 && offset == 0x14) address = value;
            if(isF1 && offset == 0x10 && value == 0x42) Erase(address - 0x08000000);
            if(isF1) return;
            if(offset == 0) access = value;
            if(offset == 0x1C && (SecondEcc & value) != 0) ClearedEccFlags++;
            if(offset == 0x1C) SecondEcc &= ~value;
            if(offset == 0x14 && (value & 0x10002) == 0x10002) Erase(PageOf(value) * Page);
        }

        // The pages of the second bank count from 256.
        private uint PageOf(uint control)
        {
            var page = control >> 3 & 0x3FF;
            return HasTwoBanks && (control & 1 << 13) != 0 ? page - 256 + 64 : page;
        }

        private void Erase(uint offset)
        {
            flash.WriteBytes(offset, Enumerable.Repeat((byte)0xFF, Page).ToArray());
            Erases++;
        }

        private const int Page = 2048;

        private readonly MappedMemory flash;
        private readonly bool isF1;
        private uint address, access;
    }
}
