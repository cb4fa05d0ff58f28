/* nRF51822, variant AA. The last nine pages of flash hold the log with its snapshots (eight) and
 * the identity of the node (one). */
MEMORY
{
  FLASH : ORIGIN = 0x00000000, LENGTH = 247K
  RAM   : ORIGIN = 0x20000000, LENGTH = 16K
}
