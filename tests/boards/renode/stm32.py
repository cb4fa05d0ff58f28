"""The boards of the examples, with their chips, on one CAN bus or two."""

import re
from dataclasses import dataclass, replace
from pathlib import Path

from monitor import BOOLEANS, HERE, RENODE, Monitor, address_of, set_speed

CPUS = RENODE / "share/renode-cli/platforms/cpus"

FLASH = 0x0800_0000
UNDEFINED_INSTRUCTION = 0xDE00

BUTTON = 0
ERASE_BUTTON = 6

BUSES = ("link", "second_link")


@dataclass(frozen=True)
class Chip:
    description: Path
    can: str
    unique_id: int
    log: range
    # They add what the description lacks: the kind of the chip, and the size of its flash.
    corrections: tuple[str, ...]
    # The controller of a second bus, if the board has one.
    second_can: str | None = None
    # Only our model of a controller has a plug, and keeps its frames while that is out.
    has_plug: bool = False
    # Entries that replace wrong ones of the description.
    overrides: str = ""
    # The crystal, as in board.h.
    megahertz: int = 16
    # The port and the pin of each jumper, lowest bit first.
    id_pins: tuple[tuple[str, int], ...] = (("A", 4), ("A", 5))


# Our timer replaces that of Renode.
TIMER = (
    "sysbus Unregister timer2",
    'machine LoadPlatformDescriptionFromString "time: Timers.Timer32 @ sysbus 0x40000000 { IRQ -> nvic@28 }"',
)

STM32H743 = Chip(
    description=CPUS / "stm32h743.repl",
    can="fdcan1",
    unique_id=0x1FF1_E800,
    log=range(0x0810_0000, 0x0820_0000),
    corrections=(
        *TIMER,
        'sysbus Tag <0x5C001000 4> "IDC" 0x20036450',
        'sysbus Tag <0x58024804 4> "PWR_CSR1: the supply is ready" 0x2000',
        "sysbus WriteWord 0x1FF1E880 2048",
    ),
    overrides="\nwatchdog: { frequency: 32000 }\n",
)
# A Nucleo board, whose PLL makes 60 MHz from the 5 MHz of its ST-LINK. The drivers of Embassy need
# more of the chip.
NUCLEO_H743 = replace(
    STM32H743,
    can="inbox",
    corrections=(
        *(line.replace("{ IRQ", "{ hertz: 60000000; IRQ") for line in STM32H743.corrections),
        'sysbus Tag <0x58024800 4> "PWR_CR1: the backup domain is open" 0x100',
        # A real FDCAN clears the requests to send in TXBAR when it has taken them.
        'sysbus SetHookAfterPeripheralRead sysbus.fdcan1 "if offset == 0xD0: value = 0"',
        'machine LoadPlatformDescriptionFromString "inbox: CAN.FdcanInbox @ sysbus { controller: fdcan1 }"',
        # A real RCC keeps the source of a running PLL, which Embassy overwrites.
        (
            'sysbus SetHookBeforePeripheralWrite sysbus.rcc "if offset == 0x28 and self.ReadDoubleWord(0) >> 24 & 1: '
            'value = self.ReadDoubleWord(0x28)"'
        ),
        "sysbus Unregister lptimer1",
        'machine LoadPlatformDescriptionFromString "lptim: Timers.HsiCounter @ sysbus 0x40002400 { megahertz: 64 }"',
    ),
    megahertz=60,
)
STM32F407 = Chip(
    description=CPUS / "stm32f4.repl",
    can="can1",
    unique_id=0x1FFF_7A10,
    log=range(0x0800_4000, 0x0800_C000),
    corrections=(*TIMER, "sysbus WriteWord 0x1FFF7A22 1024"),
)
STM32G0B1 = Chip(
    description=HERE / "stm32g0b1.repl",
    can="can",
    unique_id=0x1FFF_7590,
    log=range(0x0803_A000, 0x0804_0000),
    corrections=("sysbus WriteWord 0x1FFF75E0 256",),
    has_plug=True,
)
# These two have the log in a second bank, which is blank at first and takes its real times.
STM32G0B1RE = replace(
    STM32G0B1,
    log=range(0),
    corrections=(
        "sysbus WriteWord 0x1FFF75E0 512",
        "sysbus Unregister flashController",
        'machine LoadPlatformDescriptionFromString "timedFlash: MTD.TimedFlash @ sysbus 0x40022000 { isG4: false }"',
        'machine LoadPlatformDescriptionFromString "bank: MTD.TimedBank @ sysbus 0x08040000 { controller: timedFlash }"',
    ),
)
STM32G474RE = replace(
    STM32G0B1RE,
    description=HERE / "stm32g474.repl",
    corrections=(
        "sysbus WriteWord 0x1FFF75E0 512",
        'sysbus Tag <0xE0042000 4> "IDCODE" 0x20036469',
        'sysbus Tag <0x4000441C 4> "USART2_ISR: the console is ready" 0x80',
    ),
    megahertz=24,
)
STM32F103 = Chip(
    description=HERE / "stm32f103.repl",
    can="inbox",
    unique_id=0x1FFF_F7E8,
    log=range(0x0803_A000, 0x0804_0000),
    corrections=(
        "sysbus WriteWord 0x1FFFF7E0 256",
        # Renode stores a frame in both FIFOs if each has a filter for it, so all get FIFO 0.
        'sysbus SetHookBeforePeripheralWrite sysbus.can "if offset == 0x214: value = 0"',
        'machine LoadPlatformDescriptionFromString "inbox: CAN.BxcanInbox @ sysbus { controller: can }"',
    ),
)


def with_pll(chip: Chip, megahertz: int) -> Chip:
    """Speeds up the processor and TIM2. Wait states leave about one instruction in two cycles."""
    clocks = (f"cpu PerformanceInMips {megahertz // 2}", f"time Hertz {megahertz * 1_000_000}")
    return replace(chip, corrections=chip.corrections + clocks)


def add_second_bus(chip: Chip, name: str, *descriptions: str) -> Chip:
    additions = tuple(f'machine LoadPlatformDescriptionFromString "{text}"' for text in descriptions)
    return replace(chip, second_can=name, corrections=chip.corrections + additions)


STM32H743_WITH_TWO_BUSES = add_second_bus(STM32H743, "fdcan2")
STM32F105_WITH_TWO_BUSES = add_second_bus(
    STM32F103,
    "inbox2",
    "can2: CAN.STMCAN @ sysbus <0x40006800, +0x400> { master: can; [0-3] -> nvic@[63-66] }",
    "inbox2: CAN.BxcanInbox @ sysbus { controller: can2 }",
)
STM32G0B1_WITH_TWO_BUSES = replace(STM32G0B1, second_can="can2")
STM32G474RE_WITH_TWO_BUSES = add_second_bus(
    STM32G474RE,
    "can2",
    "can2Memory: Memory.ArrayMemory @ sysbus 0x4000A750 { size: 0x350 }",
    "can2: CAN.SmallFdcan @ sysbus 0x40006800 { memory: can2Memory; IRQ -> nvic@86 }",
)


class Board:
    def __init__(self, monitor: Monitor, number: int, chip: Chip, program: Path) -> None:
        self.monitor = monitor
        self.number = number
        self.chip = chip
        self.program = program
        # Renode would download the names of the registers.
        text = chip.description.read_text()
        description = monitor.folder / chip.description.name
        description.write_text(re.sub(r".*ApplySVD.*\n", "", text) + chip.overrides)
        monitor.ask(f'mach create "board{number}"')
        self.ask(f'machine LoadPlatformDescription "{description}"')
        self.ask(set_speed(chip.megahertz))
        for correction in chip.corrections:
            self.ask(correction)
        self.ask(f'sysbus LoadELF "{program}"')
        if chip.log:
            self.load_log(monitor.blank(len(chip.log)))
        self.ask(f"sysbus WriteDoubleWord {chip.unique_id} {1000 + number}")
        monitor.ask(f'emulation CreateCANHub "nowhere{number}" loopback=false')
        self.controllers = [name for name in (chip.can, chip.second_can) if name]
        for controller, bus in zip(self.controllers, BUSES):
            self.ask(f"connector Connect sysbus.{controller} {bus}")
        # A reset, also that of the watchdog, clears the inputs and the address of the vector table.
        levels = {pin: number >> bit & 1 == 0 for bit, pin in enumerate(chip.id_pins)}
        levels |= {("A", BUTTON): True, ("A", ERASE_BUTTON): True}
        inputs = "; ".join(f"gpioPort{port} OnGPIO {pin} {level}" for (port, pin), level in levels.items())
        self.ask(f'macro reset "{inputs}; cpu VectorTableOffset {FLASH}"')
        self.switch_off()
        self.switch_on()

    def ask(self, command: str) -> str:
        return self.monitor.ask(f'mach set "board{self.number}"; {command}')

    def load_log(self, file: Path) -> None:
        self.ask(f'sysbus LoadBinary "{file}" {self.chip.log.start}')

    def switch_on(self) -> None:
        self.ask("cpu IsHalted false")

    def switch_off(self) -> None:
        self.ask("machine Reset")
        self.hang()

    def hang(self) -> None:
        self.ask("cpu IsHalted true")

    def crash(self) -> None:
        """Lets the loop meet an undefined instruction once."""
        address = address_of(self.program, "quoring_stm32_sleep_until")
        instruction = self.ask(f"sysbus ReadWord {address}")
        self.ask(f"sysbus WriteWord {address} {UNDEFINED_INSTRUCTION}")
        self.monitor.run(0.05)
        self.ask(f"sysbus WriteWord {address} {instruction}")

    def plug(self, bus: int, is_in: bool) -> None:
        controller = self.controllers[bus]
        if self.chip.has_plug:
            self.ask(f"{controller} Plug {is_in}")
            return
        # Without any hub, Renode's FDCAN would keep its frames forever.
        hubs = [BUSES[bus], f"nowhere{self.number}"]
        old, new = reversed(hubs) if is_in else hubs
        self.ask(f"connector Disconnect sysbus.{controller} {old}")
        self.ask(f"connector Connect sysbus.{controller} {new}")

    def add_devices(self, model: str, bus: int = 0) -> None:
        """Puts the other devices of an example on a bus. They get the name `devices`."""
        self.ask(f'include "{HERE / model}.cs"')
        self.ask(f'machine LoadPlatformDescriptionFromString "devices: CAN.{model} @ sysbus"')
        self.ask(f"connector Connect sysbus.devices {BUSES[bus]}")

    def set_button(self, is_pressed: bool, pin: int = BUTTON) -> None:
        self.ask(f"gpioPortA OnGPIO {pin} {not is_pressed}")

    def press(self, seconds: float) -> None:
        self.set_button(is_pressed=True)
        self.monitor.run(seconds)
        self.set_button(is_pressed=False)
        self.monitor.run(0.1)

    def read(self, variable: str) -> int:
        """Returns the first four bytes of a variable of the program."""
        return int(self.ask(f"sysbus ReadDoubleWord {address_of(self.program, variable)}"), 16)

    def last_error(self) -> int:
        return int.from_bytes(self.read("board_error").to_bytes(4), signed=True)

    def drives(self) -> bool:
        return BOOLEANS[self.ask("time IsHigh")]


def connect_boards(monitor: Monitor, boards: list[tuple[Chip, Path]]) -> list[Board]:
    """Switches on one board for each chip and program. Their ids count from 0."""
    for bus in BUSES:
        monitor.ask(f'emulation CreateCANHub "{bus}" loopback=false')
    for model in ("Timer32.cs", "HsiCounter.cs", "G0Clocks.cs", "PagedFlash.cs", "TimedFlash.cs", "SmallFdcan.cs", "CanInbox.cs"):
        monitor.ask(f'include "{HERE / model}"')
    return [Board(monitor, number, *board) for number, board in enumerate(boards)]
