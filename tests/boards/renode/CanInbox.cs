// Holds received frames until the FIFOs of Renode's controllers have space, as SmallFdcan does. The
// hub delivers all frames of a time quantum at once, before the receive interrupt can run. On a
// real bus, that interrupt has a frame time for each.
using System;
using System.Collections.Generic;
using Antmicro.Renode.Core;
using Antmicro.Renode.Core.CAN;
using Antmicro.Renode.Peripherals.Timers;

namespace Antmicro.Renode.Peripherals.CAN
{
    public abstract class CanInbox : ICAN
    {
        protected CanInbox(IMachine machine, ICAN controller)
        {
            this.controller = controller;
            controller.FrameSent += frame => FrameSent?.Invoke(frame);
            retry = new LimitTimer(machine.ClockSource, 1000000, this, "retry", limit: FrameMicros, eventEnabled: true);
            retry.LimitReached += Deliver;
        }

        public event Action<CANMessageFrame> FrameSent;

        public void OnFrameReceived(CANMessageFrame frame)
        {
            frames.Enqueue(frame);
            Deliver();
        }

        public void Reset()
        {
            frames.Clear();
            retry.Enabled = false;
        }

        protected abstract bool HasSpace { get; }

        private void Deliver()
        {
            while(frames.Count > 0 && HasSpace) controller.OnFrameReceived(frames.Dequeue());
            retry.Enabled = frames.Count > 0;
        }

        private const int FrameMicros = 250;

        private readonly ICAN controller;
        private readonly LimitTimer retry;
        private readonly Queue<CANMessageFrame> frames = new Queue<CANMessageFrame>();
    }

    public class FdcanInbox : CanInbox
    {
        public FdcanInbox(IMachine machine, MCAN controller) : base(machine, controller) => this.controller = controller;

        // FIFO 0 overwrites, so it has lost a frame once it is full.
        protected override bool HasSpace => FillLevel(Fifo0Status) < Slots - 1 && FillLevel(Fifo1Status) < Slots;

        private uint FillLevel(long status) => controller.ReadDoubleWord(status) & 0x7F;

        // Embassy configures three slots for each FIFO.
        private const int Slots = 3, Fifo0Status = 0xA4, Fifo1Status = 0xB4;

        private readonly MCAN controller;
    }

    public class BxcanInbox : CanInbox
    {
        public BxcanInbox(IMachine machine, STMCAN controller) : base(machine, controller) => this.controller = controller;

        protected override bool HasSpace => FillLevel(Fifo0Status) < Slots && FillLevel(Fifo1Status) < Slots;

        private uint FillLevel(long status) => controller.ReadDoubleWord(status) & 3;

        private const int Slots = 3, Fifo0Status = 0x0C, Fifo1Status = 0x10;

        private readonly STMCAN controller;
    }
}
