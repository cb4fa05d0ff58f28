/* board.h for QEMU's mps2-an385, a Cortex-M3.
 *
 * UART 0 is the console, whose keys 0 to 3 are the buttons. UART 1 leads to the next board, and
 * UART 2 to the previous one. LEDs 0 to 3 are the relays, and LED 4 is on while they are driven.
 */
#include <string.h>

#include "board.h"
#include "emulated_flash.h"
#include "mps2.h"

enum { CONSOLE, FIRST_LINK, PORTS = FIRST_LINK + UARTS };
enum { BAUD = 460800, TICK_US = 1000, QUEUE = 1024, LED_DRIVING = 1 << BOARD_RELAYS };

/* The board has no jumpers, unique id or random numbers. QEMU's `-device loader` puts them here. */
static const struct {
    uint64_t id, random;
    uint8_t chip_id[BOARD_CHIP_ID];
} *const identity = (const void *)0x20100000;

/* Bytes between the program and an interrupt. Each of the two writes only one of the counts. */
typedef volatile struct {
    uint32_t added, taken;
    uint8_t bytes[QUEUE];
} queue_t;

static queue_t received[PORTS], to_send[PORTS];
static volatile bool has_news;
static volatile uint64_t drive_end_us;

static size_t space(queue_t *queue)
{
    return QUEUE - (queue->added - queue->taken);
}

static void add(queue_t *queue, uint8_t byte)
{
    if (space(queue) == 0) return;
    queue->bytes[queue->added % QUEUE] = byte;
    queue->added++;
}

static int take(queue_t *queue)
{
    if (space(queue) == QUEUE) return -1;
    uint8_t byte = queue->bytes[queue->taken % QUEUE];
    queue->taken++;
    return byte;
}

void board_init(void)
{
    emulated_flash = (emulated_flash_t *)0x21000000; /* the PSRAM, which QEMU can keep in a file */
    for (int port = 0; port < PORTS; port++) {
        UART(port)->divider = TICKS_PER_US * 1000000 / BAUD;
        UART(port)->control = UART_TX | UART_RX | UART_TX_INTERRUPT | UART_RX_INTERRUPT;
    }
    INTERRUPTS_ENABLE = (1 << 2 * PORTS) - 1; /* each UART has two */
    TIMER->reload = UINT32_MAX;
    TIMER->control = TIMER_ENABLE;
    SYSTICK->reload = TICK_US * TICKS_PER_US - 1;
    SYSTICK->value = 0;
    SYSTICK->control = TIMER_ENABLE | SYSTICK_INTERRUPT | SYSTICK_CORE_CLOCK;
}

uint8_t board_id(void) { return (uint8_t)identity->id; }
const void *board_chip_id(void) { return identity->chip_id; }
uint64_t board_random(void) { return identity->random; }

/* Extends the timer to 64 bits. on_systick() calls it often enough to see each wrap. */
uint64_t board_now_us(void)
{
    static uint64_t counted_us;
    static uint32_t counted_to = UINT32_MAX;
    uint32_t interrupts = disable_interrupts();
    uint32_t passed_us = (counted_to - TIMER->value) / TICKS_PER_US;
    counted_to -= passed_us * TICKS_PER_US;
    uint64_t now_us = counted_us += passed_us;
    restore_interrupts(interrupts);
    return now_us;
}

void board_sleep_until(uint64_t us)
{
    while (!has_news && board_now_us() < us) {
        /* Otherwise a byte between the check and the sleep would wait for the next tick. */
        uint32_t interrupts = disable_interrupts();
        if (!has_news) wait_for_interrupt();
        restore_interrupts(interrupts);
    }
    has_news = false;
}

void on_uart(void)
{
    for (int port = 0; port < PORTS; port++) {
        uart_t *uart = UART(port);
        uart->interrupts = UART_TX | UART_RX;
        if (uart->state & UART_RX_FULL) {
            add(&received[port], (uint8_t)uart->data);
            has_news = true;
        }
        for (int byte; !(uart->state & UART_TX_FULL) && (byte = take(&to_send[port])) >= 0;) {
            uart->data = (uint32_t)byte;
        }
    }
}

static bool send(int port, const void *bytes, size_t size)
{
    if (space(&to_send[port]) < size) return false;
    for (size_t i = 0; i < size; i++) add(&to_send[port], ((const uint8_t *)bytes)[i]);
    INTERRUPTS_RAISE = 1; /* on_uart() sends the first byte, too */
    return true;
}

int board_uart_read(int uart) { return take(&received[FIRST_LINK + uart]); }

bool board_uart_write(int uart, const uint8_t *bytes, size_t size)
{
    return send(FIRST_LINK + uart, bytes, size);
}

int board_button(void)
{
    for (int key; (key = take(&received[CONSOLE])) >= 0;) {
        if (key >= '0' && key < '0' + BOARD_RELAYS) return key - '0';
    }
    return -1;
}

/* A line that does not fit is lost: the node must not wait for the console. */
void board_log(const char *line)
{
    if (send(CONSOLE, line, strlen(line))) send(CONSOLE, "\r\n", 2);
}

/* The next tick would be too late, so the relays are released up to a tick early. */
static bool may_drive_until_next_tick(void)
{
    return board_now_us() + TICK_US < drive_end_us;
}

void board_drive(uint8_t relays, uint64_t end_us)
{
    uint32_t interrupts = disable_interrupts();
    drive_end_us = end_us;
    LEDS = may_drive_until_next_tick() ? LED_DRIVING | relays : 0;
    restore_interrupts(interrupts);
}

/* QEMU's timers have no pins. On a real chip, let a compare output of the clock's timer enable the
 * relays: that also works if the program hangs with interrupts disabled. */
void on_systick(void)
{
    if (!may_drive_until_next_tick()) LEDS = 0;
}
