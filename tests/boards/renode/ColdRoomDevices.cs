// The sensors, the fan and the panel of the example `cold_room`.
using Antmicro.Renode.Core;
using Antmicro.Renode.Core.CAN;
using Antmicro.Renode.Peripherals.Timers;

namespace Antmicro.Renode.Peripherals.CAN
{
    public class ColdRoomDevices : ICAN
    {
        public ColdRoomDevices(IMachine machine)
        {
            this.machine = machine;
            cycle = new LimitTimer(machine.ClockSource, 1000, this, "cycle", limit: 50, enabled: true, eventEnabled: true);
            cycle.LimitReached += Report;
        }

        public event System.Action<CANMessageFrame> FrameSent;

        public long Micros => (long)machine.ElapsedVirtualTime.TimeElapsed.TotalMicroseconds;

        public bool HasFanFrame { get; private set; }

        // The panel sends this in the next cycle, because the hub drops frames during a pause.
        public void Press(byte key, byte setPoint) => request = new CANMessageFrame(Panel, new[] { key, setPoint });

        public void OnFrameReceived(CANMessageFrame frame) => HasFanFrame |= frame.Id == Fan;

        public void Reset() {}

        // The air has 7 degrees, and the coil 0.
        private void Report()
        {
            turns++;
            if(turns % 4 == 0) FrameSent(new CANMessageFrame(Air, new byte[] { 70, 0 }));
            if(turns % 4 == 2) FrameSent(new CANMessageFrame(Coil, new byte[] { 0, 0 }));
            if(request != null) FrameSent(request);
            request = null;
        }

        private const uint Air = 0x181, Coil = 0x182, Fan = 0x201, Panel = 0x210;

        private readonly IMachine machine;
        private readonly LimitTimer cycle;
        private CANMessageFrame request;
        private int turns;
    }
}
