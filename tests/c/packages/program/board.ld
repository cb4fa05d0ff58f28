/* The layout of the test program on all emulated boards. QEMU loads each section into RAM. The
 * command line defines `boot`, where the processor begins, and `ram`. */
SECTIONS
{
    .start boot : { KEEP(*(.start)) }
    .text MAX(., ram) : { *(.literal .literal.* .text .text.*) }
    .rodata : { *(.rodata .rodata.* .srodata .srodata.*) }
    .data : { *(.data .data.* .sdata .sdata.*) }
    .bss : { *(.bss .bss.* .sbss .sbss.*) }
    stack_bottom = ALIGN(16);
    stack_top = stack_bottom + 64K;
}
