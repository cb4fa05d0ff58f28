// The radio of an nRF52840 for IEEE 802.15.4, as far as the driver of Embassy uses it. Renode's own
// model has neither the check of the channel nor the event PHYEND, so the driver would wait
// forever.
//
// The channel is always free, and a packet takes no time. It waits until its receiver listens.
using System;
using System.Collections.Generic;
using Antmicro.Renode.Core;
using Antmicro.Renode.Peripherals.Bus;

namespace Antmicro.Renode.Peripherals.Wireless
{
    public class Radio154 : IDoubleWordPeripheral, IKnownSize, IRadio
    {
        public Radio154(IMachine machine) => bus = machine.SystemBus;

        public event Action<IRadio, byte[]> FrameSent;

        public GPIO IRQ { get; } = new GPIO();

        public long Size => 0x1000;

        public int Channel { get; set; }

        public void Reset()
        {
            packets.Clear();
            listens = false;
            hasEnded = false;
            interrupts = 0;
            Update();
        }

        public void ReceiveFrame(byte[] frame, IRadio sender)
        {
            packets.Enqueue(frame);
            Update();
        }

        // The state reads as 0, "disabled". So the driver begins each operation with RXEN.
        public uint ReadDoubleWord(long offset)
        {
            switch((Register)offset)
            {
                case Register.PhyEnd: return hasEnded ? 1u : 0;
                case Register.CrcStatus: return 1;
                default: return 0;
            }
        }

        public void WriteDoubleWord(long offset, uint value)
        {
            switch((Register)offset)
            {
                case Register.RxEnable when (shortcuts & SendIfFree) != 0: Send(); break;
                case Register.RxEnable: listens = true; break;
                case Register.Stop: listens = false; break;
                case Register.PhyEnd: hasEnded = value != 0; break;
                case Register.Shortcuts: shortcuts = value; break;
                case Register.EnableInterrupts: interrupts |= value; break;
                case Register.DisableInterrupts: interrupts &= ~value; break;
                case Register.PacketPointer: pointer = value; break;
                case Register.Power: Reset(); break;
            }
            Update();
        }

        // The first byte of a packet is the length of the rest.
        private void Send()
        {
            FrameSent?.Invoke(this, bus.ReadBytes(pointer, 1 + bus.ReadByte(pointer)));
            hasEnded = true;
        }

        private void Update()
        {
            if(listens && packets.Count > 0)
            {
                bus.WriteBytes(packets.Dequeue(), pointer);
                listens = false;
                hasEnded = true;
            }
            IRQ.Set(hasEnded && (interrupts & PhyEndInterrupt) != 0);
        }

        private enum Register
        {
            RxEnable = 0x004, Stop = 0x00C, PhyEnd = 0x16C, Shortcuts = 0x200, EnableInterrupts = 0x304,
            DisableInterrupts = 0x308, CrcStatus = 0x400, PacketPointer = 0x504, Power = 0xFFC,
        }

        private const uint SendIfFree = 1 << 12;
        private const uint PhyEndInterrupt = 1 << 27;

        private readonly IBusController bus;
        private readonly Queue<byte[]> packets = new Queue<byte[]>();
        private ulong pointer;
        private uint shortcuts;
        private uint interrupts;
        private bool listens;
        private bool hasEnded;
    }
}
