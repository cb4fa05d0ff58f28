/* An STM32G474RE has two banks of 256 KiB. The program has the first, so it keeps running during an
 * erase. The last twelve pages of the second are for the node. */
MEMORY {
    FLASH (rx) : ORIGIN = 0x08000000, LENGTH = 256K
    LOG (r)    : ORIGIN = 0x0807A000, LENGTH = 24K
    RAM (rw)   : ORIGIN = 0x20000000, LENGTH = 96K
}
REGION_ALIAS("VECTORS", FLASH);
INCLUDE sections.ld
