"""Translates one function from WebAssembly to C. `prelude.h` defines the names that it uses.

The operand stack stores C expressions without effects. Loads and calls are statements, which leave
their results in variables, so they keep their order.
"""

import re
from dataclasses import dataclass
from typing import Protocol

from wasm import VALUE_TYPES, Module, Reader, Signature, require

# In the order of their opcodes. `S` stands for the signed type, `N` for the number of bits.
COMPARISONS = ["{} == {}", "{} != {}"]
COMPARISONS += [f"{cast}{{}} {sign} {cast}{{}}" for sign in ["<", ">", "<=", ">="] for cast in ["(S)", ""]]
ARITHMETIC = ["clzN({})", "ctzN({})", "popcntN({})", "{} + {}", "{} - {}", "{} * {}"]
ARITHMETIC += ["(S){} / (S){}", "{} / {}", "(S){} % (S){}", "{} % {}", "{} & {}", "{} | {}", "{} ^ {}"]
ARITHMETIC += ["{} << ({} % N)", "(S){} >> ({} % N)", "{} >> ({} % N)", "rotlN({}, {})", "rotlN({}, -{})"]

# By opcode: the type of the result, and the C expression.
OPERATORS = {0xA7: ("u32", "{}"), 0xAC: ("u64", "(s32){}"), 0xAD: ("u64", "{}")}
for bits, comparisons, arithmetic in [("32", 0x45, 0x67), ("64", 0x50, 0x79)]:
    for first, type, texts in [(comparisons, "u32", ["!{}"] + COMPARISONS), (arithmetic, f"u{bits}", ARITHMETIC)]:
        for code, text in enumerate(texts, first):
            OPERATORS[code] = (type, text.replace("S", "sN").replace("N", bits))

# By opcode: the type on the stack, and the type in memory.
LOADS = {0x28: ("u32", "u32"), 0x29: ("u64", "u64")}
LOADS |= {code: ("u32", kind) for code, kind in enumerate(["s8", "u8", "s16", "u16"], 0x2C)}
LOADS |= {code: ("u64", kind) for code, kind in enumerate(["s8", "u8", "s16", "u16", "s32", "u32"], 0x30)}
STORES = {0x36: "u32", 0x37: "u64", 0x3A: "u8", 0x3B: "u16", 0x3C: "u8", 0x3D: "u16", 0x3E: "u32"}
ATOMIC_LOADS = {0x10: ("u32", "u32"), 0x12: ("u32", "u8"), 0x13: ("u32", "u16")}
ATOMIC_LOADS |= {0x14: ("u64", "u8"), 0x15: ("u64", "u16"), 0x16: ("u64", "u32")}
ATOMIC_STORES = {0x17: "u32", 0x19: "u8", 0x1A: "u16", 0x1B: "u8", 0x1C: "u16", 0x1D: "u32"}

# The C library does these faster than their translations would.
LIBRARY = {"memcpy", "memmove", "memset", "memcmp"}


@dataclass
class Value:
    type: str
    text: str


@dataclass
class Block:
    label: str
    is_loop: bool
    height: int
    result: Value | None
    line: int
    is_target: bool = False


class Names(Protocol):
    """What a function needs of its program."""

    module: Module
    has_atomics: bool

    def function(self, index: int) -> str: ...

    def address(self, kind: str, value: int) -> str: ...


class Function:
    """A translated function. `program` names other functions and the data."""

    def __init__(self, program: Names, index: int) -> None:
        self.program, self.module = program, program.module
        self.name, self.signature = program.function(index), self.module.functions[index]
        self.code = Reader(self.module.code, self.module.bodies[index])
        groups = self.code.each(lambda: self.code.number() * [self.code.value_type()])
        types = self.signature.parameters + [type for group in groups for type in group]
        self.variables = [Value(type, f"v{number}") for number, type in enumerate(types)]
        self.lines: list[str] = []
        self.stack: list[Value] = []
        self.blocks: list[Block] = []
        self.frame = 0
        self.is_reachable = True
        self.begin(False, self.signature.result)
        while self.blocks:
            self.instruction(self.code.byte())
        if self.stack:
            self.lines.append(f"return {self.pop()};")

    def prototype(self) -> str:
        values = self.variables[: len(self.signature.parameters)]
        parameters = ", ".join(f"{value.type} {value.text}" for value in values)
        return f"FUNCTION {self.signature.result} {self.name}({parameters or 'void'})"

    def definition(self) -> str:
        variables = self.variables[len(self.signature.parameters) :]
        lines = [f"{value.type} {value.text} = 0;" for value in variables]
        lines += [f"FRAME({self.frame});"] * (self.frame > 0) + self.lines
        return self.prototype() + "\n{\n" + "".join(f"  {line}\n" for line in lines if line) + "}\n"

    def variable(self, type: str) -> Value:
        self.variables.append(Value(type, f"v{len(self.variables)}"))
        return self.variables[-1]

    def evaluate(self, type: str, text: str) -> Value:
        """Evaluates an expression now, and returns the variable that stores its value."""
        variable = self.variable(type)
        self.lines.append(f"{variable.text} = {text};")
        return variable

    def evaluate_stack(self, pattern: str) -> None:
        """Evaluates the operands that contain a variable which is about to change."""
        for position, value in enumerate(self.stack):
            if re.search(pattern, value.text):
                self.stack[position] = self.evaluate(value.type, value.text)

    def pop(self) -> str:
        return self.stack.pop().text

    def operands(self, count: int) -> list[str]:
        return [self.pop() for _ in range(count)][::-1]

    def constant(self, type: str, signed: bool) -> str:
        kind = self.module.code_addresses.get(self.code.at)
        value = self.code.number(signed) % 2 ** int(type[1:])
        return self.program.address(kind, value) if kind else f"({type}){value}u"

    def place(self, kind: str) -> str:
        """Returns the memory that a load or a store names. Its alignment is what Rust promises."""
        alignment, address, offset = 1 << self.code.number(), self.pop(), self.constant("u32", signed=False)
        return f"AT({kind}_{alignment}, {address} + {offset})"

    def begin(self, is_loop: bool, result: str) -> None:
        self.evaluate_stack(r"\bv\d")
        variable = None if result == "void" else self.variable(result)
        self.blocks.append(Block(f"l{self.code.at}", is_loop, len(self.stack), variable, len(self.lines)))
        self.lines.append("")

    def end(self) -> None:
        block = self.blocks.pop()
        if block.result and self.is_reachable:
            self.lines.append(f"{block.result.text} = {self.pop()};")
        self.stack[block.height :] = [block.result] if block.result else []
        if block.is_target and block.is_loop:
            self.lines[block.line] = f"{block.label}:;"
        elif block.is_target:
            self.lines.append(f"{block.label}:;")
        self.is_reachable = True

    def jump(self, depth: int) -> str:
        block = self.blocks[-1 - depth]
        block.is_target = True
        if block.result and not block.is_loop:
            return f"{block.result.text} = {self.stack[-1].text}; goto {block.label};"
        return f"goto {block.label};"

    def leave(self, statement: str) -> None:
        self.lines.append(statement)
        self.is_reachable = False
        # LLVM leaves no code between a jump and the end of its block, except for traps.
        while self.code.content[self.code.at] == 0x00:
            self.code.byte()
        require(self.code.content[self.code.at] == 0x0B, f"{self.name} has unreachable code")

    def call(self, callee: str, signature: Signature) -> None:
        call = f"{callee}({', '.join(self.operands(len(signature.parameters)))})"
        if signature.result == "void":
            self.lines.append(f"{call};")
        else:
            self.stack.append(self.evaluate(signature.result, call))

    def take_frame(self) -> None:
        """Turns `stack pointer - size` into an array on the C stack. So no call shares anything."""
        is_frame = self.code.number() == 0 and self.code.byte() == 0x41 and not self.frame
        self.frame = self.code.number(signed=True)
        require(is_frame and self.code.byte() == 0x6B, f"{self.name} has a frame of unknown size")
        self.stack.append(Value("u32", "ADDRESS(frame)"))

    def atomic(self, code: int) -> None:
        if code == 0x03:
            self.code.byte()
            self.lines.append("FENCE();")
        elif code in ATOMIC_LOADS:
            type, kind = ATOMIC_LOADS[code]
            self.stack.append(self.evaluate(type, self.place(f"volatile {kind}")))
            self.lines.append("ACQUIRE();")
            self.program.has_atomics = True
        else:
            require(code in ATOMIC_STORES, f"{self.name} has the atomic instruction {code:#x}")
            value, kind = self.pop(), ATOMIC_STORES[code]
            self.lines.append(f"RELEASE({self.place(f'volatile {kind}')} = ({kind}){value});")

    def instruction(self, code: int) -> None:
        number = self.code.number
        match code:
            case 0x00:
                self.leave("__builtin_trap();")
            case 0x02 | 0x03:
                self.begin(code == 0x03, {0x40: "void", **VALUE_TYPES}[self.code.byte()])
            case 0x0B:
                self.end()
            case 0x0C:
                self.leave(self.jump(number()))
            case 0x0D:
                self.lines.append(f"if ({self.pop()}) {{ {self.jump(number())} }}")
            case 0x0E:
                selector, depths, default = self.pop(), self.code.each(number), number()
                cases = [f"case {case}: {self.jump(depth)}" for case, depth in enumerate(depths)]
                self.leave(f"switch ({selector}) {{ {' '.join(cases)} default: {self.jump(default)} }}")
            case 0x0F:
                self.leave(self.jump(len(self.blocks) - 1))
            case 0x10:
                index = number()
                name = self.module.names[index]
                callee = f"call_{name}" if name in LIBRARY else self.program.function(index)
                self.call(callee, self.module.functions[index])
            case 0x11:
                # The operand is a real address, so this calls the caller's functions too.
                signature, _ = self.module.signatures[number()], number()
                type = f"{signature.result} (*)({', '.join(signature.parameters) or 'void'})"
                self.call(f"(({type})(uintptr_t){self.pop()})", signature)
            case 0x1A:
                self.pop()
            case 0x1B:
                type = self.stack[-2].type
                first, second, condition = self.operands(3)
                self.stack.append(Value(type, f"({condition} ? {first} : {second})"))
            case 0x20:
                self.stack.append(self.variables[number()])
            case 0x21 | 0x22:
                variable, value = self.variables[number()], self.pop()
                self.evaluate_stack(rf"\b{variable.text}\b")
                self.lines.append(f"{variable.text} = {value};")
                self.stack += [variable] * (code == 0x22)
            case 0x23:
                self.take_frame()
            case 0x24:
                require(number() == 0, f"{self.name} sets a global variable")
                self.pop()  # The C compiler moves the stack pointer.
            case 0x41 | 0x42:
                type = "u32" if code == 0x41 else "u64"
                self.stack.append(Value(type, self.constant(type, signed=True)))
            case 0xFE:
                self.atomic(number())
            case _ if code in LOADS:
                type, kind = LOADS[code]
                self.stack.append(self.evaluate(type, f"({type}){self.place(kind)}"))
            case _ if code in STORES:
                value, kind = self.pop(), STORES[code]
                self.lines.append(f"{self.place(kind)} = ({kind}){value};")
            case _:
                require(code in OPERATORS, f"{self.name} has the instruction {code:#x}")
                type, text = OPERATORS[code]
                text = text.format(*self.operands(text.count("{}")))
                self.stack.append(Value(type, f"({type})({text})"))
