/* The MPS2 board with the AN385 image: code in the first SSRAM, data in the second and third. The
 * PSRAM at 0x21000000 is used as flash. */
MEMORY
{
  FLASH : ORIGIN = 0x00000000, LENGTH = 4M
  RAM : ORIGIN = 0x20000000, LENGTH = 4M
}
