// A timer of an STM32 with 16 bits at 1 MHz, as far as the time driver of Embassy uses it. With
// Renode's own model, the flags come at other times, and the clock of the program runs wrong.
using System.Linq;
using Antmicro.Renode.Core;
using Antmicro.Renode.Peripherals.Bus;

namespace Antmicro.Renode.Peripherals.Timers
{
    [AllowedTranslations(AllowedTranslation.WordToDoubleWord)]
    public class Timer16 : IDoubleWordPeripheral, IKnownSize
    {
        public Timer16(IMachine machine)
        {
            this.machine = machine;
            alarm = new ComparingTimer(machine.ClockSource, 1000000, this, "alarm", limit: 1UL << 40,
                compare: Period, eventEnabled: true, workMode: Time.WorkMode.Periodic);
            alarm.CompareReached += () => CountTo(alarm.Compare);
        }

        public GPIO IRQ { get; } = new GPIO();

        public long Size => 0x400;

        public void Reset()
        {
            alarm.Reset();
            count = 0;
            interrupts = 0;
            flags = 0;
            IRQ.Unset();
        }

        public uint ReadDoubleWord(long offset)
        {
            CatchUp();
            switch((Register)offset)
            {
                case Register.Interrupts: return interrupts;
                case Register.Flags: return flags;
                case Register.Count: return (uint)(count % Period);
                default: return 0;
            }
        }

        public void WriteDoubleWord(long offset, uint value)
        {
            CatchUp();
            switch((Register)offset)
            {
                case Register.Control: alarm.Enabled = (value & 1) != 0; break;
                case Register.Interrupts: interrupts = value; break;
                case Register.Flags: flags &= value; break;
                case Register.Compare1: matches[1] = value; break;
                case Register.Compare2: matches[2] = value; break;
            }
            CountTo(count);
        }

        private void CatchUp()
        {
            if(machine.SystemBus.TryGetCurrentCPU(out var cpu)) cpu.SyncTime();
            CountTo(alarm.Value);
        }

        // Raises the flag of each match on the way, and sets the alarm to the next one.
        private void CountTo(ulong time)
        {
            for(var flag = 0; flag < matches.Length; flag++)
            {
                if(NextTime(matches[flag]) <= time) flags |= 1u << flag;
            }
            count = System.Math.Max(count, time);
            alarm.Compare = matches.Min(NextTime);
            IRQ.Set((flags & interrupts) != 0);
        }

        private ulong NextTime(ulong match) => count + Period - (count - match) % Period;

        private enum Register { Control = 0, Interrupts = 0x0C, Flags = 0x10, Count = 0x24, Compare1 = 0x34, Compare2 = 0x38 }

        private const ulong Period = 1 << 16;

        private readonly IMachine machine;
        private readonly ComparingTimer alarm;
        // The counts that raise a flag: 0 for the overflow, and those of the two channels.
        private readonly ulong[] matches = new ulong[3];
        private ulong count;
        private uint interrupts;
        private uint flags;
    }
}
