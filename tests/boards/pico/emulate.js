// Runs the example for the Raspberry Pi Pico on three emulated boards, which are wired as its first
// lines say. Each board in turn loses power. A button on one of the others must still switch their
// lamps, and the board must catch up when it is back.
//
//   node emulate.js IMAGE [--output]
//
// With `--output`, the active node drives a pin. It crashes at the end, and its pin must be off
// before that of the next active node goes on.
//
// The emulator has no flash controller and no program in its ROM. This file replaces both: it
// handles calls of the functions in the ROM itself.

import { readFileSync } from 'node:fs';
import { ConsoleLogger, LogLevel, Simulator } from 'rp2040js';

const MILLISECOND = 1e6; // all times are in nanoseconds
const SECOND = 1e9;
const CYCLE = SECOND / 125e6;
const CHARACTER = (10 * SECOND) / 115200;
/** The boards run in turns of this length. */
const TURN = 50e3;

const FLASH = 0x10000000;
/** The control registers of the flash, shifted as the emulator does it. */
const FLASH_CONTROL = 0x14000;
const ERASE_TIME = 45 * MILLISECOND;
const PROGRAM_TIME = 0.7 * MILLISECOND;

const LAMP = 25;
const BUTTON = 16;
const OUTPUT = 17;
/** The pin that tells a board its number, by number. */
const STRAPS = [null, 14, 15];

const UART_DMA_CONTROL = 0x48;
const UART_TRANSMITTED = 1 << 5;

/** The functions in the ROM by their codes. Their addresses are multiples of 16. */
const ROM_FUNCTIONS = {
  lookup: (board, [, code]) => romAddress(String.fromCharCode(code & 0xff, code >> 8)) | 1,
  C4: ({ mcu }, [to, from, length]) => {
    for (let at = 0; at < length; at += 4) mcu.writeUint32(to + at, mcu.readUint32(from + at));
    return to;
  },
  IF: () => 0, // connects the flash
  EX: () => 0, // ends execution from flash
  FC: () => 0, // flushes the cache
  RE: ({ mcu, clock }, [offset, length]) => {
    mcu.flash.fill(0xff, offset, offset + length);
    clock.tick(ERASE_TIME);
  },
  RP: ({ mcu, clock }, [offset, from, length]) => {
    for (let at = 0; at < length; at++) mcu.flash[offset + at] &= mcu.readUint8(from + at);
    clock.tick(PROGRAM_TIME);
  },
};
const CODES = Object.keys(ROM_FUNCTIONS);

function romAddress(code) {
  const position = CODES.indexOf(code);
  if (position < 0) throw new Error(`the ROM has no function ${code}`);
  return 0x100 + 16 * position;
}

class Board {
  constructor(id, flash, now) {
    const { rp2040: mcu, clock } = new Simulator();
    Object.assign(this, { id, mcu, clock });
    clock.tick(now);
    mcu.logger = new ConsoleLogger(LogLevel.Error);
    const rom = new Uint32Array(0x100 / 4);
    rom[0x18 / 4] = romAddress('lookup') | 1;
    mcu.loadBootrom(rom); // also erases the flash
    mcu.flash.set(flash);
    mcu.onBreak = () => {
      throw new Error(`board ${id} has stopped at ${mcu.core.PC.toString(16)}`);
    };
    // The cache is never busy.
    mcu.peripherals[FLASH_CONTROL] = { readUint32: () => 0, writeUint32Atomic: () => {} };
    mcu.uart.forEach(completeUart);
    for (const pio of mcu.pio) pio.run = () => this.stepPio(pio);
    mcu.gpio[BUTTON].setInputValue(true);
    STRAPS.forEach((pin, board) => pin && mcu.gpio[pin].setInputValue(board !== id));
    mcu.core.SP = 0x20042000;
    mcu.core.PC = FLASH;
  }

  run(until) {
    const { mcu: { core }, clock } = this;
    while (clock.nanos < until) {
      if (core.waiting || this.hasCrashed) {
        const next = clock.nextAlarm ? clock.nanosToNextAlarm : Infinity;
        clock.tick(Math.max(Math.min(next, until - clock.nanos), 1));
      } else if (core.PC < 0x1000) {
        core.registers[0] = ROM_FUNCTIONS[CODES[(core.PC - 0x100) >> 4]](this, core.registers) ?? 0;
        core.PC = core.LR & ~1;
      } else {
        clock.tick(core.executeInstruction() * CYCLE);
      }
    }
  }

  /** Runs one state machine at the rate of its divider. The emulator would use the host's time. */
  stepPio(pio) {
    const machine = pio.machines.find(({ enabled }) => enabled);
    if (!machine) return;
    machine.step();
    pio.checkChangedPins();
    this.after(machine.clockDivInt * CYCLE, () => this.stepPio(pio));
  }

  get lamp() {
    return this.mcu.gpio[LAMP].outputValue;
  }

  get drives() {
    return this.mcu.gpio[OUTPUT].outputValue;
  }

  after(span, action) {
    this.clock.createAlarm(action).schedule(Math.max(span, 1));
  }

  press() {
    this.mcu.gpio[BUTTON].setInputValue(false);
    this.after(50 * MILLISECOND, () => this.mcu.gpio[BUTTON].setInputValue(true));
  }
}

/** Adds what the emulated UART lacks: one interrupt for each transmission, and a register. */
function completeUart(uart) {
  const read = uart.readUint32.bind(uart);
  uart.readUint32 = (offset) => (offset === UART_DMA_CONTROL ? 0 : read(offset));
  uart.checkInterrupts = () => uart.rp2040.setInterrupt(uart.irq, (uart.interruptStatus & uart.interruptMask) !== 0);
}

/** Reads the flash content from an ELF file. */
function flashOf(path) {
  const [elf, flash] = [readFileSync(path), new Uint8Array(2 << 20).fill(0xff)];
  const [table, size, count] = [elf.readUInt32LE(28), elf.readUInt16LE(42), elf.readUInt16LE(44)];
  for (let header = table; header < table + size * count; header += size) {
    const [type, start, , address, length] = [0, 4, 8, 12, 16].map((field) => elf.readUInt32LE(header + field));
    const offset = address - FLASH;
    if (type === 1 && offset >= 0 && offset < flash.length) flash.set(elf.subarray(start, start + length), offset);
  }
  return flash;
}

const image = flashOf(process.argv[2]);
const boards = [0, 1, 2].map((id) => new Board(id, image, 0));
const isOn = [true, true, true];
let now = 0;

/** Connects the transmitter of a UART to the receiver of another board. */
function connect(from, number, to, receiver) {
  let free = 0;
  const board = boards[from];
  const uart = board.mcu.uart[number];
  uart.onByte = (byte) => {
    free = Math.max(free, board.clock.nanos) + CHARACTER;
    board.after(free - board.clock.nanos, () => {
      uart.interruptStatus |= UART_TRANSMITTED;
      uart.checkInterrupts();
    });
    const other = boards[to];
    if (isOn[to]) other.after(free - other.clock.nanos, () => other.mcu.uart[receiver].feedByte(byte));
  };
}

function connectAll() {
  for (const board of [0, 1, 2]) {
    connect(board, 0, (board + 1) % 3, 1);
    connect(board, 1, (board + 2) % 3, 0);
  }
}

function run(span) {
  for (const end = now + span; now < end; ) {
    now += TURN;
    boards.forEach((board, id) => isOn[id] && board.run(now));
  }
}

/** Runs until the lamps of these boards are as expected. */
function expectLamps(ids, lamp, what) {
  const limit = now + 10 * SECOND;
  while (ids.some((id) => boards[id].lamp !== lamp)) {
    if (now > limit) throw new Error(`${what}: the lamps are ${boards.map((board) => board.lamp)}, not ${lamp}`);
    run(10 * MILLISECOND);
  }
  console.log(`${(now / SECOND).toFixed(2)} s: ${what}`);
}

/** Stops the processor of the active node, as a fault does. Its peripherals go on. */
function crashActiveNode() {
  const active = boards.find((board) => board.drives);
  if (!active) throw new Error('no board drives');
  active.hasCrashed = true;
  const limit = now + 10 * SECOND;
  while (!boards.some((board) => board !== active && board.drives)) {
    if (now > limit) throw new Error('no board has taken over');
    run(TURN);
  }
  if (active.drives) throw new Error('two boards drive');
  console.log(`${(now / SECOND).toFixed(2)} s: the active node has crashed, and only its successor drives`);
}

connectAll();
run(3 * SECOND);
let lamp = true;
boards[0].press();
expectLamps([0, 1, 2], lamp, 'a button on board 0 has switched all lamps');
for (const lost of [0, 1, 2]) {
  const others = [(lost + 1) % 3, (lost + 2) % 3];
  isOn[lost] = false;
  run(3 * SECOND);
  lamp = !lamp;
  boards[others[0]].press();
  expectLamps(others, lamp, `board ${lost} has no power, and the others have switched their lamps`);
  boards[lost] = new Board(lost, boards[lost].mcu.flash, now);
  isOn[lost] = true;
  connectAll();
  run(2 * SECOND);
  expectLamps([0, 1, 2], lamp, `board ${lost} is back`);
}
if (process.argv.includes('--output')) crashActiveNode();
