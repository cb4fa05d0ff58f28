# shellcheck shell=bash disable=SC2034 # `check` uses the variables.
# The machines that `check` builds for and runs on.

program=$(realpath "$(dirname "${BASH_SOURCE[0]}")/program")
warnings=(-Wall -Wextra -Wpedantic -Wshadow -Wundef -Wpointer-arith -Wstrict-prototypes -Werror)

# Sets for a machine: `cc` and `flags` to compile, `sources` and `link` for the test program, and
# `emulator`, the command that runs it. `main` may name another program than cluster.c.
machine() {
    local board=semihosting.c boot=0 ram=0
    case $1 in
        host) cc=gcc flags=() ;;
        m0)
            arm microbit -mcpu=cortex-m0
            # The SRAM is larger than the real chip's. This core faults on unaligned words.
            emulator+=(-global nrf51-soc.sram-size=1048576)
            ram=0x20000000
            ;;
        m3) arm mps2-an385 -mcpu=cortex-m3 ;;
        m4) arm mps2-an386 -mcpu=cortex-m4 -mfpu=fpv4-sp-d16 -mfloat-abi=softfp ;;
        m4f) arm mps2-an386 -mcpu=cortex-m4 -mfpu=fpv4-sp-d16 -mfloat-abi=hard ;;
        m3_strict) arm mps2-an385 -mcpu=cortex-m3 -mno-unaligned-access ;;
        m4f_strict) arm mps2-an386 -mcpu=cortex-m4 -mfpu=fpv4-sp-d16 -mfloat-abi=hard -mno-unaligned-access ;;
        m7f) arm mps2-an500 -mcpu=cortex-m7 -mfpu=fpv5-d16 -mfloat-abi=hard ;;
        m33) arm mps2-an505 -mcpu=cortex-m33 -mfpu=fpv5-sp-d16 -mfloat-abi=softfp && boot=0x10000000 ;;
        m33f) arm mps2-an505 -mcpu=cortex-m33 -mfpu=fpv5-sp-d16 -mfloat-abi=hard && boot=0x10000000 ;;
        imc) riscv rv32imc ilp32 a=false,f=false,d=false ;;
        imac) riscv rv32imac ilp32 f=false,d=false ;;
        imafc) riscv rv32imafc ilp32f d=false ;;
        xtensa)
            cc=xtensa-lx106-elf-gcc flags=(-mlongcalls -mtext-section-literals) board=xtensa.c
            boot=0x50000000 ram=0x60000000
            # With -icount, the timer's interrupts come at the same instructions in each run.
            emulator=(qemu-system-xtensa -machine sim -cpu lx106 -m 16M -icount 0)
            ;;
    esac
    flags+=(-std=c99 -Os -ffunction-sections -fdata-sections "${warnings[@]}")
    sources=("$program/${main:-cluster.c}")
    link=("-Wl,--gc-sections,--fatal-warnings,-Map=app.map")
    if [ "$1" = host ]; then
        sources+=("$program/host.c")
        emulator=()
    else
        flags+=(-ffreestanding)
        sources+=("$program/$board" "$program/runtime.c")
        link+=("-Wl,--no-warn-rwx-segments,--defsym=boot=$boot,--defsym=ram=$ram" "-T$program/board.ld" -nostdlib -lgcc)
        emulator+=(-semihosting -display none -kernel)
    fi
}

# arm BOARD FLAG...
arm() { cc=arm-none-eabi-gcc flags=(-mthumb "${@:2}") emulator=(qemu-system-arm -machine "$1"); }

# riscv ARCHITECTURE ABI EXTENSIONS
riscv() {
    cc=riscv64-unknown-elf-gcc flags=("-march=$1" "-mabi=$2") boot=0x80000000
    emulator=(qemu-system-riscv32 -machine virt -bios none -cpu "rv32,$3")
}
