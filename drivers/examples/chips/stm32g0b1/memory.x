/* The last 24 KiB of the 256 KiB of flash are for the log. The chip has 144 KiB of RAM, but the
   program needs no more than 32. A second bus needs more, so build.rs gives that to the examples. */
MEMORY
{
  FLASH : ORIGIN = 0x08000000, LENGTH = 232K
  RAM   : ORIGIN = 0x20000000, LENGTH = DEFINED(EXAMPLE_RAM) ? EXAMPLE_RAM : 32K
}
