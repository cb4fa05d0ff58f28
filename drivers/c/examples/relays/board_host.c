/* board.h for POSIX. A board is a process, which rack.c starts and connects. */
#define _POSIX_C_SOURCE 200809L

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "board.h"
#include "rack.h"

static wiring_t wiring;
static pid_t rack;

void board_init(void)
{
    rack = getpid();
    wiring = rack_run();
    emulated_flash = wiring.flash;
}

uint8_t board_id(void) { return wiring.id; }

const void *board_chip_id(void)
{
    static char id[BOARD_CHIP_ID];
    snprintf(id, sizeof id, "host %d", wiring.id);
    return id;
}

uint64_t board_random(void) { return board_now_us() << 20 ^ (uint64_t)getpid(); }

uint64_t board_now_us(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

/* The last datagram from each UART, and how much of it was read. */
static struct {
    uint8_t bytes[1024];
    ssize_t size, taken;
} received[UARTS];

void board_sleep_until(uint64_t us)
{
    struct pollfd inputs[] = {{.fd = wiring.uarts[UART_TO_NEXT], .events = POLLIN},
                              {.fd = wiring.uarts[UART_TO_PREVIOUS], .events = POLLIN},
                              {.fd = wiring.buttons, .events = POLLIN}};
    uint64_t now_us = board_now_us();
    if (us > now_us) poll(inputs, 3, us - now_us > 100000 ? 100 : (int)(us - now_us + 999) / 1000);
    if (getppid() != rack) _exit(EXIT_FAILURE); /* however the rack ends, no board stays behind */
}

int board_uart_read(int uart)
{
    if (received[uart].taken >= received[uart].size) {
        received[uart].taken = 0;
        received[uart].size =
            read(wiring.uarts[uart], received[uart].bytes, sizeof received[uart].bytes);
        if (received[uart].size <= 0) return -1;
    }
    return received[uart].bytes[received[uart].taken++];
}

bool board_uart_write(int uart, const uint8_t *bytes, size_t size)
{
    return write(wiring.uarts[uart], bytes, size) >= 0;
}

int board_button(void)
{
    uint8_t button;
    return read(wiring.buttons, &button, 1) == 1 ? button : -1;
}

static void tell_rack(report_t *report)
{
    report->id = wiring.id;
    report->now_us = board_now_us();
    if (write(wiring.reports, report, sizeof *report) < 0) _exit(EXIT_FAILURE);
}

/* The rack is the timer: for it, the relays are driven until `end_us`. */
void board_drive(uint8_t relays, uint64_t end_us)
{
    static report_t told;
    if (relays == told.relays && end_us == told.end_us) return;
    told.relays = relays;
    told.end_us = end_us;
    tell_rack(&told);
}

void board_log(const char *line)
{
    report_t report = {0};
    snprintf(report.line, sizeof report.line, "%s", line);
    tell_rack(&report);
}
