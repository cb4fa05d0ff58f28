/* The second half of the 2 MiB of flash is for the log of the node. */
MEMORY
{
  FLASH : ORIGIN = 0x08000000, LENGTH = 1024K
  RAM   : ORIGIN = 0x24000000, LENGTH = 512K
}
