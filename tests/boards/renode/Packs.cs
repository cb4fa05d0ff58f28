// The packs of the example `battery`, which report their faults on the bus.
using Antmicro.Renode.Core.CAN;

namespace Antmicro.Renode.Peripherals.CAN
{
    public class Packs : ICAN
    {
        public event System.Action<CANMessageFrame> FrameSent;

        public void Report(uint pack, byte faults) => FrameSent(new CANMessageFrame(0x300 + pack, new[] { faults }));

        public void OnFrameReceived(CANMessageFrame frame) {}

        public void Reset() {}
    }
}
