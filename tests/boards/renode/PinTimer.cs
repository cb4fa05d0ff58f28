// TIM3 of an STM32, as far as `stm32_board!` uses it for one further output pin. The pin goes low
// at the end of the matching tick, which is the later of the two possible times.
using Antmicro.Renode.Core;
using Antmicro.Renode.Peripherals.Bus;

namespace Antmicro.Renode.Peripherals.Timers
{
    public class PinTimer : IDoubleWordPeripheral, IKnownSize
    {
        // The channels count from 1.
        public PinTimer(IMachine machine, int channel, int hertz)
        {
            this.machine = machine;
            index = channel - 1;
            alarm = new ComparingTimer(machine.ClockSource, (uint)hertz, this, "alarm", limit: 1UL << 40,
                compare: Period, eventEnabled: true, workMode: Time.WorkMode.Periodic);
            alarm.CompareReached += () => CountTo(alarm.Compare);
        }

        public long Size => 0x400;

        // These have the same meaning as in Timer32.
        public bool IsHigh { get; private set; }
        public int Drops { get; private set; }
        public long LastEdge { get; private set; }
        public bool HasOverlapped => mostHighOutputs > 1;

        public void Reset()
        {
            alarm.Reset();
            System.Array.Clear(registers, 0, registers.Length);
            count = 0;
            SetOutput(false);
        }

        public uint ReadDoubleWord(long offset)
        {
            CatchUp();
            return offset == Count ? (uint)(count % Period) : registers[offset];
        }

        public void WriteDoubleWord(long offset, uint value)
        {
            CatchUp();
            registers[offset] = value & 0xFFFF;
            if(offset == Update) alarm.Divider = registers[Prescaler] + 1;
            if(offset == Control) alarm.Enabled = (value & 1) != 0;
            if(Mode == ForcedLow || Mode == ForcedHigh) SetOutput(Mode == ForcedHigh);
            CountTo(count);
        }

        private void CatchUp()
        {
            if(machine.SystemBus.TryGetCurrentCPU(out var cpu)) cpu.SyncTime();
            CountTo(alarm.Value);
        }

        private void CountTo(ulong time)
        {
            if(NextMatch <= time && Mode == LowAtMatch) SetOutput(false);
            count = System.Math.Max(count, time);
            alarm.Compare = NextMatch;
        }

        private void SetOutput(bool level)
        {
            level &= (registers[Enable] >> 4 * index & 3) == 1;
            if(level == IsHigh) return;
            IsHigh = level;
            LastEdge = (long)machine.ElapsedVirtualTime.TimeElapsed.TotalMicroseconds;
            if(!level) Drops++;
            highOutputs += level ? 1 : -1;
            mostHighOutputs = System.Math.Max(mostHighOutputs, highOutputs);
        }

        private ulong NextMatch => count + Period - (count + Period - registers[Compare1 + 4 * index] - 1) % Period;

        // The whole byte, so that no mode matches with the preload on.
        private uint Mode => registers[Modes + 4 * (index / 2)] >> 8 * (index % 2) & 0xFF;

        private const int Control = 0, Update = 0x14, Modes = 0x18, Enable = 0x20;
        private const int Count = 0x24, Prescaler = 0x28, Compare1 = 0x34;
        private const uint LowAtMatch = 0x20, ForcedLow = 0x40, ForcedHigh = 0x50;
        private const ulong Period = 1 << 16;

        private static int highOutputs;
        private static int mostHighOutputs;

        private readonly IMachine machine;
        private readonly int index;
        private readonly ComparingTimer alarm;
        private readonly uint[] registers = new uint[0x400];
        private ulong count;
    }
}
