/* What relays.c needs from a board. To port the example, write these functions for yours. */
#ifndef BOARD_H
#define BOARD_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum {
    BOARDS = 3,
    BOARD_RELAYS = 4,        /* with one button each */
    BOARD_CHIP_ID = 12,      /* bytes of the unique id */
    BOARD_FLASH_WORD = 8,    /* bytes that are written at once */
    BOARD_FLASH_PAGE = 1024, /* bytes that are erased at once */
    BOARD_FLASH_PAGES = 10   /* that are set aside for Quoring */
};

/* Starts the clock and the devices. The relays are off. */
void board_init(void);

/* Returns the place of this board, 0 to BOARDS - 1, for example from jumpers. */
uint8_t board_id(void);

/* Returns the BOARD_CHIP_ID bytes that no other chip has. */
const void *board_chip_id(void);

/* Returns a number that is different at each start. */
uint64_t board_random(void);

/* Returns microseconds. They never go back, and never stand still. So read a hardware counter: a
 * tick that an interrupt counts loses time during an erase, and two boards could then drive. */
uint64_t board_now_us(void);

/* Sleeps until this time, or until a byte arrives or a button is pressed. Returns at once if that
 * has happened since the last call. It may return early. */
void board_sleep_until(uint64_t us);

/* The boards form a ring: one UART leads to the next board, and one to the previous board. */
enum { UART_TO_NEXT, UART_TO_PREVIOUS, UARTS };

/* Returns the next received byte, or -1. */
int board_uart_read(int uart);

/* Queues all bytes. If they do not fit, it queues none and returns false. */
bool board_uart_write(int uart, const uint8_t *bytes, size_t size);

/* Offsets count from the first page that is set aside. Each function returns false if it fails. */
bool board_flash_read(uint32_t offset, void *bytes, size_t size);
bool board_flash_write(uint32_t offset, const void *bytes, size_t size);
bool board_flash_begin_erase(uint32_t offset);

/* Returns whether the page is still being erased. */
bool board_flash_is_erasing(void);

/* Returns the next button that was pressed, 0 to BOARD_RELAYS - 1, or -1. */
int board_button(void);

/* Drives the relays, one bit for each, until `end_us`. Then a timer releases them, even if the
 * program hangs. A time in the past releases them at once. */
void board_drive(uint8_t relays, uint64_t end_us);

/* Writes a line to the console. */
void board_log(const char *line);

#endif
