// The devices of the examples `pump` and `doser` for failover.py: the sensors, a tool that repeats
// one command, and an actuator that records when its frames arrive.
using System.Collections.Generic;
using Antmicro.Renode.Core;
using Antmicro.Renode.Core.CAN;
using Antmicro.Renode.Peripherals.Timers;

namespace Antmicro.Renode.Peripherals.CAN
{
    public class FailoverDevices : ICAN
    {
        public FailoverDevices(IMachine machine)
        {
            this.machine = machine;
            cycle = new LimitTimer(machine.ClockSource, 1000, this, "cycle", limit: 10, enabled: true, eventEnabled: true);
            cycle.LimitReached += Report;
        }

        public event System.Action<CANMessageFrame> FrameSent;

        public long Micros => (long)machine.ElapsedVirtualTime.TimeElapsed.TotalMicroseconds;

        // The tool sends this frame every 30 ms.
        public void Repeat(uint id, byte data) => command = new CANMessageFrame(id, new[] { data });

        public void StopCommands() => command = null;

        // The times of the frames since the last call that have told the actuator to run.
        public string TakeArrivals()
        {
            var text = string.Join(" ", arrivals);
            arrivals.Clear();
            return text;
        }

        public void OnFrameReceived(CANMessageFrame frame)
        {
            if(frame.Id == Actuator && frame.Data[0] != 0) arrivals.Add(Micros);
        }

        public void Reset() {}

        private void Report()
        {
            turns++;
            if(turns % 6 == 1) FrameSent(new CANMessageFrame(FirstSensor, new byte[] { 0 }));
            if(turns % 6 == 4) FrameSent(new CANMessageFrame(SecondSensor, new byte[] { 0 }));
            if(turns % 3 == 0 && command != null) FrameSent(command);
        }

        private const uint FirstSensor = 0x181, SecondSensor = 0x182, Actuator = 0x202;

        private readonly IMachine machine;
        private readonly LimitTimer cycle;
        private readonly List<long> arrivals = new List<long>();
        private CANMessageFrame command;
        private int turns;
    }
}
