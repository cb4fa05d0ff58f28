// RCC of an STM32G0. Registers keep what was written, and each clock is ready at once.
using Antmicro.Renode.Peripherals.Bus;

namespace Antmicro.Renode.Peripherals.Miscellaneous
{
    public class G0Clocks : IDoubleWordPeripheral, IKnownSize
    {
        public long Size => 0x400;

        public void Reset() => System.Array.Clear(registers, 0, registers.Length);

        public uint ReadDoubleWord(long offset)
        {
            var value = registers[offset];
            switch(offset)
            {
            case Control: return value | (value & HsiOn) << 2 | (value & (HseOn | Hsi48On | PllOn)) << 1;
            case Configuration: return value & ~(Source << 3) | (value & Source) << 3;
            case Status: return value | (value & LsiOn) << 1;
            default: return value;
            }
        }

        public void WriteDoubleWord(long offset, uint value) => registers[offset] = value;

        private const int Control = 0, Configuration = 0x08, Status = 0x60;
        private const uint HsiOn = 1 << 8, HseOn = 1 << 16, Hsi48On = 1 << 22, PllOn = 1 << 24, Source = 7, LsiOn = 1;

        private readonly uint[] registers = new uint[0x400];
    }
}
