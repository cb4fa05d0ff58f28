/* The log has the second bank, so the program keeps running during an erase. */
MEMORY {
    FLASH (rx) : ORIGIN = 0x08000000, LENGTH = 1024K
    LOG (r)    : ORIGIN = 0x08100000, LENGTH = 1024K
    RAM (rw)   : ORIGIN = 0x20000000, LENGTH = 128K
}
REGION_ALIAS("VECTORS", FLASH);
INCLUDE sections.ld
