// The sensor, the drive and the panel of the example `pump`. The frames are those of its frames.h.
using Antmicro.Renode.Core;
using Antmicro.Renode.Core.CAN;
using Antmicro.Renode.Peripherals.Timers;

namespace Antmicro.Renode.Peripherals.CAN
{
    public class PumpDevices : ICAN
    {
        public PumpDevices(IMachine machine)
        {
            cycle = new LimitTimer(machine.ClockSource, 1000, this, "cycle", limit: Cycle, enabled: true, eventEnabled: true);
            cycle.LimitReached += Report;
        }

        public event System.Action<CANMessageFrame> FrameSent;

        // One bit for each pump, as the last frame for the drive has said.
        public int Running { get; private set; }

        // How often a frame has started a pump while none ran, and how many frames have come.
        public int Starts { get; private set; }
        public int Frames { get; private set; }

        // How many of those frames have run a pump.
        public int RunFrames { get; private set; }

        // The longest time between two of those frames, in milliseconds, up to now.
        public int LongestGap
        {
            get => System.Math.Max(longestGap, Now - lastFrame);
            set => longestGap = value;
        }

        public int Leader { get; private set; }

        // The key that waits for its answer; 0 for none.
        public int Key { get; set; }

        // A key that the panel sends only once, whatever the answer; 0 when it is sent.
        public int SingleKey { get; set; }

        // A byte of the last health frame of a board.
        public int Health(int board, int at) => health[board][at];

        public void OnFrameReceived(CANMessageFrame frame)
        {
            if(frame.Id == 0x202) Drive(frame.Data[0]);
            if(frame.Id >= 0x330 && frame.Id <= 0x332) health[frame.Id - 0x330] = frame.Data;
            if(frame.Id < 0x310 || frame.Id > 0x312) return;
            status = frame.Data;
            Leader = (int)frame.Id - 0x310;
        }

        public void Reset() {}

        private void Drive(int pumps)
        {
            if(pumps != 0 && Running == 0) Starts++;
            Running = pumps;
            Frames++;
            if(pumps != 0) RunFrames++;
            longestGap = LongestGap;
            lastFrame = Now;
        }

        // Renode's frames take no time, so they take turns here. Otherwise a FIFO would overflow.
        private void Report()
        {
            switch(turns++ % 4)
            {
            case 0: FrameSent(new CANMessageFrame(0x181, new byte[] { 0 })); break;
            case 1: FrameSent(new CANMessageFrame(0x182, new byte[] { 0 })); break;
            case 3: Press(); break;
            }
        }

        // A press can be lost, so it is repeated if the status has not counted it in time.
        private void Press()
        {
            if(SingleKey != 0) FrameSent(new CANMessageFrame(0x302, new byte[] { (byte)SingleKey }));
            SingleKey = 0;
            if(status == null || Key == 0) return;
            if(presses != null && status[0] != presses)
            {
                Key = 0;
                presses = null;
                return;
            }
            if(presses != null && Now - pressedAt < Patience) return;
            presses = status[0];
            pressedAt = Now;
            FrameSent(new CANMessageFrame(0x302, new byte[] { (byte)Key }));
        }

        // The timer counts down.
        private int Now => (turns + 1) * Cycle - (int)cycle.Value;

        private const int Cycle = 25, Patience = 350;

        private readonly LimitTimer cycle;
        private readonly byte[][] health = new byte[3][];
        private byte[] status;
        private byte? presses; // in the status, before the press that waits for its answer
        private int turns, pressedAt, lastFrame, longestGap;
    }
}
