/* A UART to each other board. Interrupts move the bytes, and the poll decodes them. */
#include <string.h>

#include "hardware/irq.h"
#include "hardware/sync.h"

#include "quoring_pico.h"
#include "quoring_serial.h"

enum { MESSAGE_BYTES = 256, RECEIVED_BYTES = 1024 };

typedef struct {
    uart_inst_t *uart; /* NULL if unused */
    uint8_t peer;
    uint8_t outgoing[QUORING_SERIAL_BYTES(MESSAGE_BYTES)];
    volatile size_t outgoing_size;
    volatile size_t sent;
    volatile uint8_t received[RECEIVED_BYTES];
    volatile uint32_t queued; /* the interrupt advances it */
    volatile uint32_t taken;  /* the poll advances it */
    quoring_serial_t decoder;
    uint8_t message[QUORING_SERIAL_BUFFER(MESSAGE_BYTES)];
} line_t;

static line_t lines[NUM_UARTS];

static void move_bytes(line_t *line)
{
    uart_hw_t *registers = uart_get_hw(line->uart);
    while (uart_is_readable(line->uart)) {
        uint8_t byte = (uint8_t)registers->dr;
        if (line->queued - line->taken < RECEIVED_BYTES) line->received[line->queued++ % RECEIVED_BYTES] = byte;
    }
    while (line->sent < line->outgoing_size && uart_is_writable(line->uart)) registers->dr = line->outgoing[line->sent++];
    uart_set_irq_enables(line->uart, true, line->sent < line->outgoing_size);
}

static void on_interrupt(void)
{
    for (line_t *line = lines; line < lines + NUM_UARTS; line++) {
        if (line->uart) move_bytes(line);
    }
    quoring_pico_wake();
}

static int send_message(void *context, uint8_t to, const void *message, size_t size)
{
    (void)context;
    for (line_t *line = lines; line < lines + NUM_UARTS; line++) {
        if (!line->uart || line->peer != to || size > MESSAGE_BYTES) continue;
        if (line->sent < line->outgoing_size) return QUORING_BUSY;
        size_t encoded = quoring_serial_encode(message, size, line->outgoing);
        uint32_t mask = save_and_disable_interrupts();
        line->outgoing_size = encoded;
        line->sent = 0;
        on_interrupt(); /* the UART asks for more bytes only after its FIFO was filled */
        restore_interrupts(mask);
        return QUORING_OK;
    }
    return QUORING_E_ARGUMENT;
}

static size_t receive_message(void *context, void *message, size_t size)
{
    (void)context;
    for (line_t *line = lines; line < lines + NUM_UARTS; line++) {
        while (line->taken != line->queued) {
            size_t decoded = quoring_serial_decode(&line->decoder, line->received[line->taken % RECEIVED_BYTES]);
            line->taken++;
            if (decoded == 0) continue;
            memcpy(message, line->message, MIN(decoded, size));
            return MIN(decoded, size);
        }
    }
    return 0;
}

int quoring_pico_uart(quoring_config_t *config, uart_inst_t *uart, uint8_t peer)
{
    if (config->frame > MESSAGE_BYTES) return QUORING_E_FRAME;
    line_t *line = &lines[uart_get_index(uart)];
    line->peer = peer;
    line->decoder = (quoring_serial_t){.buffer = line->message, .size = sizeof line->message};
    line->uart = uart;
    irq_set_exclusive_handler(UART_IRQ_NUM(uart), on_interrupt);
    irq_set_enabled(UART_IRQ_NUM(uart), true);
    uart_set_irq_enables(uart, true, false);
    config->link = (quoring_link_t){.send = send_message, .receive = receive_message};
    return QUORING_OK;
}
