// The devices on one bus of the example `long_frames`: a sensor with 64 bytes on CAN FD, and a
// receiver that keeps the gateway's last frame.
using System.Linq;
using Antmicro.Renode.Core;
using Antmicro.Renode.Core.CAN;
using Antmicro.Renode.Peripherals.Timers;

namespace Antmicro.Renode.Peripherals.CAN
{
    public class GatewayDevices : ICAN
    {
        public GatewayDevices(IMachine machine)
        {
            cycle = new LimitTimer(machine.ClockSource, 1000, this, "cycle", limit: 50, enabled: true, eventEnabled: true);
            cycle.LimitReached += Report;
        }

        public event System.Action<CANMessageFrame> FrameSent;

        public bool HasSensor { get; set; }

        // The identifier, the format and the data of the last frame since the last call.
        public string TakeFrame()
        {
            var frame = last;
            last = null;
            if(frame == null) return "none";
            return $"{frame.Id:x} {(frame.FDFormat ? "fd" : "classic")} {System.BitConverter.ToString(frame.Data)}";
        }

        public void OnFrameReceived(CANMessageFrame frame)
        {
            if(frame.Id == Copy || frame.Id == Summary) last = frame;
        }

        public void Reset() {}

        private void Report()
        {
            var samples = Enumerable.Range(1, 64).Select(sample => (byte)sample).ToArray();
            if(HasSensor) FrameSent(new CANMessageFrame(Sensor, samples, fdFormat: true));
        }

        private const uint Sensor = 0x183, Copy = 0x203, Summary = 0x204;

        private readonly LimitTimer cycle;
        private CANMessageFrame last;
    }
}
