/* The witness uses two of the small sectors, which erase fastest. */
MEMORY {
    VECTORS (r) : ORIGIN = 0x08000000, LENGTH = 16K
    LOG (r)     : ORIGIN = 0x08004000, LENGTH = 32K
    FLASH (rx)  : ORIGIN = 0x0800C000, LENGTH = 976K
    RAM (rw)    : ORIGIN = 0x20000000, LENGTH = 128K
}
INCLUDE sections.ld
