// FDCAN of an STM32G0 or G4, for 11-bit identifiers with mask filters. Renode has no such
// controller, and none whose frames wait while nobody acknowledges them.
using System.Collections.Generic;
using System.Linq;
using Antmicro.Renode.Core;
using Antmicro.Renode.Core.CAN;
using Antmicro.Renode.Peripherals.Bus;
using Antmicro.Renode.Peripherals.Memory;

namespace Antmicro.Renode.Peripherals.CAN
{
    public class SmallFdcan : IDoubleWordPeripheral, IKnownSize, ICAN
    {
        public SmallFdcan(IMachine machine, ArrayMemory memory)
        {
            this.machine = machine;
            this.memory = memory;
        }

        public event System.Action<CANMessageFrame> FrameSent;

        public GPIO IRQ { get; } = new GPIO();

        public long Size => 0x400;

        public int WaitingFrames => requested - sent;

        // If it is set, each frame occupies the bus for its real time. The bus then serves the
        // controllers in the order of their requests, not by identifier.
        public int ClockMegahertz { get; set; }

        public int BitRate => (int)(ClockMegahertz * 1000000L / ClocksPerBit);

        // Whether the last frame with this identifier has come from this controller.
        public bool IsLastSenderOf(uint id) => lastSenders.GetValueOrDefault(id) == this;

        public bool IsWaiting(uint id) => Enumerable.Range(sent, WaitingFrames)
            .Any(frame => memory.ReadDoubleWord(SendFifo + frame % Slots * Element) >> 18 == id);

        public void Plug(bool isIn)
        {
            isUnplugged = !isIn;
            // The hub drops frames while the emulation is paused.
            machine.ScheduleAction(Time.TimeInterval.FromMilliseconds(1), _ => Send());
        }

        public void Reset()
        {
            control = Init;
            causes = enabled = filtering = 0;
            Empty();
            IRQ.Unset();
        }

        public uint ReadDoubleWord(long offset)
        {
            switch(offset)
            {
            case Release: return 3u << 28;
            case Endianness: return 0x87654321;
            case Filtering: return filtering;
            case Control: return control;
            case Causes: return causes;
            case Enabled: return enabled;
            case ReceiveStatus: return StatusOf(0);
            case ReceiveStatus + NextFifo: return StatusOf(1);
            case SendStatus: return (uint)(requested % Slots << 16 | (WaitingFrames == Slots ? 1 << 21 : 0));
            case Pending: return (uint)Enumerable.Range(sent, WaitingFrames).Sum(frame => 1 << frame % Slots);
            default: return 0;
            }
        }

        public void WriteDoubleWord(long offset, uint value)
        {
            if(offset == Control) control = value;
            if(offset == BitTiming) bitTiming = value;
            if(offset == Causes) causes &= ~value;
            if(offset == Enabled) enabled = value;
            if(offset == Filtering) filtering = value;
            if(offset == Acknowledge) taken[0]++;
            if(offset == Acknowledge + NextFifo) taken[1]++;
            if(offset == Request) requested++;
            if((control & Configuration) != 0) Empty();
            Send();
        }

        public void OnFrameReceived(CANMessageFrame frame)
        {
            if(!IsOnBus || FifoFor(frame.Id) < 0 || frame.FDFormat && !HasFd) return;
            // Renode's frames take no time, so they can come faster than on any bus.
            arrived.Enqueue(frame);
            Send();
        }

        private uint StatusOf(int fifo) => (uint)(stored[fifo] % Slots << 16 | taken[fifo] % Slots << 8 | stored[fifo] - taken[fifo]);

        // The first filter that matches decides. It returns -1 for a rejected frame.
        private int FifoFor(uint id)
        {
            var filters = Enumerable.Range(0, (int)(filtering >> 16 & 31)).Select(slot => memory.ReadDoubleWord(4 * slot));
            var match = filters.FirstOrDefault(filter => (filter >> 27) - MaskToFifo < 2 && ((filter >> 16 ^ id) & filter & 0x7FF) == 0);
            return match != 0 ? (int)((match >> 27) - MaskToFifo) : (filtering & RejectOthers) == 0 ? 0 : -1;
        }

        // A FIFO that overwrites has lost a frame once it is full.
        private bool HasSpace(int fifo) => stored[fifo] - taken[fifo] < Slots - (filtering >> OverwritesFirst - fifo & 1);

        private void Send()
        {
            while(IsOnBus && WaitingFrames > 0 && onBus == null)
            {
                var element = SendFifo + sent % Slots * Element;
                var format = memory.ReadDoubleWord(element + 4);
                var isFd = HasFd && (format & FdFormat) != 0;
                var data = memory.ReadBytes(element + 8, System.Math.Min(Lengths[format >> 16 & 15], isFd ? 64 : 8));
                onBus = new CANMessageFrame(memory.ReadDoubleWord(element) >> 18, data, fdFormat: isFd);
                if(ClockMegahertz == 0) Deliver();
                else Transmit(onBus);
            }
            while(arrived.Count > 0)
            {
                var fifo = FifoFor(arrived.Peek().Id);
                if(fifo >= 0 && !HasSpace(fifo)) break;
                var frame = arrived.Dequeue();
                if(fifo >= 0) Store(fifo, frame);
            }
            IRQ.Set((causes & enabled) != 0);
        }

        // A frame has 47 bits besides its data, and about one stuff bit in ten. All have the
        // nominal bit rate.
        private void Transmit(CANMessageFrame frame)
        {
            if(machine.SystemBus.TryGetCurrentCPU(out var cpu)) cpu.SyncTime();
            var now = (long)machine.ElapsedVirtualTime.TimeElapsed.TotalMicroseconds;
            var bits = (47 + 8 * frame.Data.Length) * 11 / 10;
            busFreeAt = System.Math.Max(busFreeAt, now) + bits * ClocksPerBit / ClockMegahertz;
            machine.ScheduleAction(Time.TimeInterval.FromMicroseconds((ulong)(busFreeAt - now)), _ =>
            {
                if(onBus != frame) return;
                Deliver();
                Send();
            });
        }

        private void Deliver()
        {
            FrameSent(onBus);
            lastSenders[onBus.Id] = this;
            onBus = null;
            sent++;
            causes |= Sent;
        }

        private void Empty()
        {
            requested = sent = stored[0] = stored[1] = taken[0] = taken[1] = 0;
            onBus = null;
        }

        private void Store(int fifo, CANMessageFrame frame)
        {
            var element = ReceiveFifo + (fifo * Slots + stored[fifo]++ % Slots) * Element;
            memory.WriteDoubleWord(element, frame.Id << 18);
            var code = (uint)System.Array.IndexOf(Lengths, frame.Data.Length);
            memory.WriteDoubleWord(element + 4, code << 16 | (frame.FDFormat ? FdFormat : 0));
            memory.WriteBytes(element + 8, frame.Data, 0, frame.Data.Length);
            causes |= Received << 3 * fifo;
        }

        private bool IsOnBus => !isUnplugged && (control & Init) == 0;

        private bool HasFd => (control & FdOperation) != 0;

        private long ClocksPerBit => ((bitTiming >> 16 & 0x1FF) + 1) * ((bitTiming >> 8 & 0xFF) + (bitTiming & 0x7F) + 3);

        private const int Control = 0x18, Causes = 0x50, Enabled = 0x54, ReceiveStatus = 0x90, Acknowledge = 0x94;
        private const int SendStatus = 0xC4, Pending = 0xC8, Request = 0xCC, NextFifo = 8, OverwritesFirst = 9;
        private const int Release = 0, Endianness = 4, BitTiming = 0x1C, Filtering = 0x80;
        private const uint RejectOthers = 1 << 5, MaskToFifo = 2 << 3 | 1;
        private const uint Init = 1, Configuration = 2, Received = 1, Sent = 1 << 7;
        private const uint FdOperation = 1 << 8, FdFormat = 1 << 21;
        private const int Slots = 3, Element = 72, ReceiveFifo = 0xB0, SendFifo = 0x278;

        private static readonly int[] Lengths = { 0, 1, 2, 3, 4, 5, 6, 7, 8, 12, 16, 20, 24, 32, 48, 64 };
        private static readonly Dictionary<uint, SmallFdcan> lastSenders = new Dictionary<uint, SmallFdcan>();
        private static long busFreeAt;

        private readonly IMachine machine;
        private readonly ArrayMemory memory;
        private readonly Queue<CANMessageFrame> arrived = new Queue<CANMessageFrame>();
        private uint control = Init, causes, enabled, filtering, bitTiming;
        private CANMessageFrame onBus;
        private readonly int[] stored = new int[2], taken = new int[2];
        private int requested, sent;
        private bool isUnplugged;
    }
}
