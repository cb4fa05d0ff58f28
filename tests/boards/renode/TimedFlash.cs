// The flash controller and the second bank of an STM32G0 or G4 with 512 KiB, with the real times of
// erases and writes. Renode cannot stall a processor in an access, so the model records as a
// violation whatever would stall a real one or set an error flag. No code can run from this bank.
using System.Linq;
using Antmicro.Renode.Core;
using Antmicro.Renode.Peripherals.Bus;

namespace Antmicro.Renode.Peripherals.MTD
{
    public class TimedFlash : IDoubleWordPeripheral, IKnownSize
    {
        public TimedFlash(IMachine machine, bool isG4)
        {
            this.machine = machine;
            this.isG4 = isG4;
            Reset();
        }

        public long Size => 0x400;

        // The typical times.
        public ulong EraseMicros { get; set; } = 22000;
        public ulong WriteMicros { get; set; } = 82;

        public string Violation { get; private set; } = "none";

        public int Erases { get; private set; }

        // The double words that have been written to the page at this address.
        public int WritesTo(long address) => writes[(address - BankAddress) / Page];

        // The time until the running erase ends; 0 if none runs.
        public ulong EraseRemainder => IsBusy && erasing != null ? busyUntil - Now : 0;

        public void Reset()
        {
            // An interrupted erase leaves some of the old contents.
            if(EraseRemainder > 0) System.Array.Copy(erasing, Page / 2, Bytes, erasingAt + Page / 2, Page / 2);
            busyUntil = 0;
            control = Lock;
            access = isG4 ? 0x40600u : 0x600u;
            firstHalf = null;
        }

        public uint ReadDoubleWord(long offset)
        {
            switch(offset)
            {
            case Access: return access;
            case Status: return !IsBusy ? 0 : isG4 ? G4Busy : G0SecondBankBusy;
            case Control: return control;
            case Options: return isG4 ? 1u << 22 : 3u << 20;
            default: return 0;
            }
        }

        public void WriteDoubleWord(long offset, uint value)
        {
            if(offset == Access) access = value;
            if(offset == Key) Require((control & Lock) != 0, "a key for the unlocked controller");
            if(offset == Key && value == 0xCDEF89AB) control &= ~Lock;
            if(offset != Control) return;
            Require(!IsBusy, "a write to CR while the flash is busy");
            Require((control & Lock) == 0, "a write to the locked CR");
            control = value & ~Start;
            if((value & (Start | PageErase)) == (Start | PageErase)) Erase(value);
        }

        public uint Read(long offset, int size)
        {
            Require(!IsBusy, "a read of the busy bank");
            uint value = 0;
            while(size-- > 0) value = value << 8 | Bytes[offset + size];
            return value;
        }

        // The second half of a double word starts the operation.
        public void Program(long offset, uint value)
        {
            Require(!IsBusy, "a write to the busy bank");
            Require((control & (Lock | Programming | PageErase)) == Programming, "a write without PG");
            Require(firstHalf == (offset % 8 == 0 ? (long?)null : offset - 4), "half a double word");
            Require(Read(offset, 4) == uint.MaxValue, "a write to a word that is not erased");
            System.BitConverter.GetBytes(value).CopyTo(Bytes, offset);
            firstHalf = offset % 8 == 0 ? offset : (long?)null;
            if(firstHalf != null) return;
            writes[offset / Page]++;
            erasing = null;
            busyUntil = Now + WriteMicros;
        }

        public void Require(bool condition, string violation)
        {
            if(!condition && Violation == "none") Violation = violation;
        }

        public readonly byte[] Bytes = Enumerable.Repeat((byte)0xFF, Pages * Page).ToArray();

        private void Erase(uint value)
        {
            // The pages of the second bank of a G0 count from 256.
            var page = isG4 ? value >> 3 & 0x7F : (value >> 3 & 0x3FF) - 256;
            var isInSecondBank = (value & (isG4 ? 1 << 11 : 1 << 13)) != 0 && page < Pages;
            Require(isInSecondBank, "an erase in the bank of the program");
            if(!isInSecondBank) return;
            erasingAt = (int)page * Page;
            erasing = Bytes.Skip(erasingAt).Take(Page).ToArray();
            System.Array.Fill(Bytes, (byte)0xFF, erasingAt, Page);
            busyUntil = Now + EraseMicros;
            Erases++;
        }

        private bool IsBusy => busyUntil != 0 && (busyUntil = Now < busyUntil ? busyUntil : 0) != 0;

        private ulong Now
        {
            get
            {
                if(machine.SystemBus.TryGetCurrentCPU(out var cpu)) cpu.SyncTime();
                return (ulong)machine.ElapsedVirtualTime.TimeElapsed.TotalMicroseconds;
            }
        }

        private const int Access = 0, Key = 0x08, Status = 0x10, Control = 0x14, Options = 0x20;
        private const uint Programming = 1, PageErase = 2, Start = 1 << 16, Lock = 1u << 31;
        private const uint G4Busy = 1 << 16, G0SecondBankBusy = 1 << 17 | 1 << 18;
        private const int BankAddress = 0x08040000, Page = 2048, Pages = 128;

        private readonly IMachine machine;
        private readonly bool isG4;
        private readonly int[] writes = new int[Pages];
        private uint access, control;
        private ulong busyUntil;
        private long? firstHalf;
        private byte[] erasing; // the contents of the page before the last operation, if that is an erase
        private int erasingAt;
    }

    // The addresses of the second bank.
    public class TimedBank : IBytePeripheral, IWordPeripheral, IDoubleWordPeripheral, IKnownSize
    {
        public TimedBank(TimedFlash controller) => this.controller = controller;

        public long Size => controller.Bytes.Length;

        public void Reset() {}

        public byte ReadByte(long offset) => (byte)controller.Read(offset, 1);
        public ushort ReadWord(long offset) => (ushort)controller.Read(offset, 2);
        public uint ReadDoubleWord(long offset) => controller.Read(offset, 4);

        public void WriteByte(long offset, byte value) => controller.Require(false, "a write of a byte");
        public void WriteWord(long offset, ushort value) => controller.Require(false, "a write of half a word");
        public void WriteDoubleWord(long offset, uint value) => controller.Program(offset, value);

        private readonly TimedFlash controller;
    }
}
