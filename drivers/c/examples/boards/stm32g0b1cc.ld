/* An STM32G0B1CC has 256 KiB of flash. The last twelve pages are for the node. */
MEMORY {
    FLASH (rx) : ORIGIN = 0x08000000, LENGTH = 232K
    LOG (r)    : ORIGIN = 0x0803A000, LENGTH = 24K
    RAM (rw)   : ORIGIN = 0x20000000, LENGTH = 128K
}
REGION_ALIAS("VECTORS", FLASH);
INCLUDE sections.ld
