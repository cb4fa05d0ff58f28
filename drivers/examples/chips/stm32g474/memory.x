/* The last 344 KiB of the 512 KiB of flash are for the log of the node. The programs in `examples`
   have their log in the second bank, so build.rs gives them the whole first bank. */
MEMORY
{
  FLASH : ORIGIN = 0x08000000, LENGTH = DEFINED(DOSER_FLASH) ? DOSER_FLASH : 168K
  RAM   : ORIGIN = 0x20000000, LENGTH = 128K
}
