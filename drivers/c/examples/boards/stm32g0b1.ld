/* 128 KiB of flash in all. The log and its snapshots have the last five pages. */
MEMORY {
    FLASH (rx) : ORIGIN = 0x08000000, LENGTH = 118K
    LOG (r)    : ORIGIN = 0x0801D800, LENGTH = 10K
    RAM (rw)   : ORIGIN = 0x20000000, LENGTH = 128K
}
REGION_ALIAS("VECTORS", FLASH);
INCLUDE sections.ld
