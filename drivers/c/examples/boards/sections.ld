/* What the linker scripts of all boards share. The program cannot grow into LOG. */
ENTRY(on_reset)

SECTIONS {
    .vector_table : { KEEP(*(.vectors)) } > VECTORS
    .text : { *(.text .text.* .rodata .rodata.*) . = ALIGN(4); } > FLASH
    .data : { data_begin = .; *(.data .data.*) data_end = .; } > RAM AT > FLASH
    .bss : { bss_begin = .; *(.bss .bss.* COMMON) bss_end = .; } > RAM AT > RAM
    /DISCARD/ : { *(.ARM.exidx*) *(.ARM.extab*) } /* nothing unwinds the stack */

    data_in_flash = LOADADDR(.data);
    program_end = LOADADDR(.data) + SIZEOF(.data);
    stack_top = ORIGIN(RAM) + LENGTH(RAM);
    log_begin = ORIGIN(LOG);
    log_end = ORIGIN(LOG) + LENGTH(LOG);
}
