/* For failover.py: the doser ends before its log, but reaches into the second bank. */
MEMORY
{
  FLASH : ORIGIN = 0x08000000, LENGTH = 448K
  RAM   : ORIGIN = 0x20000000, LENGTH = 128K
}
_stext = 0x08030000;
