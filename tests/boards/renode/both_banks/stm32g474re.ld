/* For failover.py: the pump ends before its log, but reaches into the second bank. */
MEMORY {
    VECTORS (r) : ORIGIN = 0x08000000, LENGTH = 1K
    FLASH (rx)  : ORIGIN = 0x08038000, LENGTH = 264K
    LOG (r)     : ORIGIN = 0x0807A000, LENGTH = 24K
    RAM (rw)    : ORIGIN = 0x20000000, LENGTH = 96K
}
INCLUDE sections.ld
