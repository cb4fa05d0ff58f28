// The flow sensor, the pump and the service tool of the example `doser`.
using Antmicro.Renode.Core;
using Antmicro.Renode.Core.CAN;
using Antmicro.Renode.Peripherals.Timers;

namespace Antmicro.Renode.Peripherals.CAN
{
    public class DoserDevices : ICAN
    {
        public DoserDevices(IMachine machine)
        {
            cycle = new LimitTimer(machine.ClockSource, 1000, this, "cycle", limit: 50, enabled: true, eventEnabled: true);
            cycle.LimitReached += Report;
        }

        public event System.Action<CANMessageFrame> FrameSent;

        public bool HasSensor { get; set; } = true;

        // How many frames the pump has received, and how many of them have told it to run.
        public int Frames { get; private set; }
        public int RunFrames { get; private set; }

        // The tool sends this in the next cycle, because the hub drops frames during a pause.
        public void Dose(byte seconds) => request = seconds;

        public void OnFrameReceived(CANMessageFrame frame)
        {
            if(frame.Id != Pump) return;
            Frames++;
            RunFrames += frame.Data[0];
        }

        public void Reset() {}

        private void Report()
        {
            if(HasSensor) FrameSent(new CANMessageFrame(Sensor, new byte[] { 10 }));
            if(request != null) FrameSent(new CANMessageFrame(Tool, new[] { request.Value }));
            request = null;
        }

        private const uint Sensor = 0x182, Pump = 0x202, Tool = 0x210;

        private readonly LimitTimer cycle;
        private byte? request;
    }
}
