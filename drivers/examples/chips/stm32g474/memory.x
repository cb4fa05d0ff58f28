/* The last 344 KiB of the 512 KiB of flash are for the log of the node. */
MEMORY
{
  FLASH : ORIGIN = 0x08000000, LENGTH = 168K
  RAM   : ORIGIN = 0x20000000, LENGTH = 128K
}
