/* The last 24 KiB of the 256 KiB of flash are for the log. The chip has 144 KiB of RAM, but the
   program needs no more than 32. */
MEMORY
{
  FLASH : ORIGIN = 0x08000000, LENGTH = 232K
  RAM   : ORIGIN = 0x20000000, LENGTH = 32K
}
