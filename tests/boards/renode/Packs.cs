// The packs of the example `battery`, which report their faults on the bus.
using Antmicro.Renode.Core;
using Antmicro.Renode.Core.CAN;

namespace Antmicro.Renode.Peripherals.CAN
{
    public class Packs : ICAN
    {
        public Packs(IMachine machine) => this.machine = machine;

        public event System.Action<CANMessageFrame> FrameSent;

        // The hub drops frames while the emulation is paused.
        public void Report(uint pack, byte faults)
        {
            var frame = new CANMessageFrame(0x300 + pack, new[] { faults });
            machine.ScheduleAction(Time.TimeInterval.FromMilliseconds(1), _ => FrameSent(frame));
        }

        public void OnFrameReceived(CANMessageFrame frame) {}

        public void Reset() {}

        private readonly IMachine machine;
    }
}
