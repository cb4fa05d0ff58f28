/* Three nodes on one pair of wires. Bytes that are sent at the same time destroy each other. */
#include "quoring_rs485.h"
#include "reports.h"

enum { BAUD = 115200, BYTE_US = 87, QUEUE = 512 };

typedef struct {
    const uint8_t *outgoing; /* the library's own bytes, as with DMA */
    size_t size, sent;
    uint8_t received[QUEUE];
    unsigned first, count;
} uart_t;

static uart_t uarts[3];
static unsigned long bytes_sent, collisions;

static size_t uart_read(void *context, void *bytes, size_t size)
{
    uart_t *uart = context;
    size_t count = 0;
    for (; count < size && uart->count > 0; uart->count--) {
        ((uint8_t *)bytes)[count++] = uart->received[uart->first++ % QUEUE];
    }
    return count;
}

static int uart_write(void *context, const void *bytes, size_t size)
{
    uart_t *uart = context;
    if (!uart->outgoing) {
        uart->outgoing = bytes;
        uart->size = size;
        uart->sent = 0;
    }
    CHECK(bytes == uart->outgoing);
    CHECK(size == uart->size);
    if (uart->sent < size) return QUORING_BUSY;
    uart->outgoing = NULL;
    return 0;
}

/* Each board also hears its own bytes, and noise damages one in 5,000. */
static void run_line(uint64_t us)
{
    for (uint64_t end = world.now + us; world.now < end; run(BYTE_US)) {
        unsigned senders = 0;
        uint8_t byte = 0xFF;
        for (uart_t *uart = uarts; uart < uarts + 3; uart++) {
            if (uart->sent == uart->size) continue;
            byte &= uart->outgoing[uart->sent++];
            senders++;
        }
        if (senders == 0) continue;
        if (++bytes_sent % 5000 == 0) byte ^= 0x10;
        collisions += senders > 1;
        for (int id = 0; id < 3; id++) {
            uart_t *uart = &uarts[id];
            if (uart->count < QUEUE) uart->received[(uart->first + uart->count++) % QUEUE] = byte;
            world.boards[id].next_poll = 0;
        }
    }
}

static quoring_rs485_t line_of(int id)
{
    quoring_rs485_t line = {.option.size = sizeof line, .baud = BAUD, .read = uart_read, .write = uart_write};
    line.context = memset(&uarts[id], 0, sizeof(uart_t));
    return line;
}

static void all_nodes_send_at_once_and_rarely_collide(void)
{
    for (int has_key = 0; has_key < 2; has_key++) {
        new_world(1, 3);
        CONFIGURE(key, has_key ? KEY : NULL);
        for (int id = 0; id < 3; id++) {
            const quoring_rs485_t line = line_of(id);
            EXPECT(quoring_add_rs485(&world.boards[id].config, &line), QUORING_OK);
        }
        power_on_all();
        run_line(8 * SECOND);
        for (int round = 0; round < 10; round++) {
            for (board_t *board = world.boards; board < world.boards + 3; board++) {
                EXPECT(quoring_forget(board->node, submit(board)), QUORING_OK);
            }
            run_line(SECOND);
        }
        for (int id = 0; id < 3; id++) CHECK(world.boards[id].state.applied == 30);
        CHECK(counter_of(&world.boards[0], "rs485_damaged") > 0);
        CHECK(collisions < bytes_sent / 20);
    }
}

static unsigned whole_messages;

/* A message begins with the checksum of its other bytes. Only the line sums all of them. */
static uint32_t count_whole_messages(uint32_t crc, const void *bytes, size_t size)
{
    uint32_t inner = size > 4 ? quoring_crc32c(0, (const uint8_t *)bytes + 4, size - 4) : 0;
    whole_messages += size > 4 && memcmp(bytes, &inner, 4) == 0;
    return quoring_crc32c(crc, bytes, size);
}

static void the_line_uses_the_function_for_checksums(void)
{
    const quoring_crc_t crc = {.option.size = sizeof crc, .crc32c = count_whole_messages};
    const quoring_rs485_t line = line_of(0);
    board_t *board = &world.boards[0];
    new_world(1, 3);
    if (quoring_add_crc(&board->config, &crc) == QUORING_E_FEATURE) return; /* in the one C file */
    EXPECT(quoring_add_rs485(&board->config, &line), QUORING_OK);
    EXPECT(power_on(board), QUORING_OK);
    run_line(5 * SECOND);
    CHECK(whole_messages > 0);
}

static void a_wrong_setting_is_named(void)
{
    quoring_rs485_t line = line_of(0);
    board_t *board = &world.boards[0];
    new_world(1, 3);
    line.baud = 115;
    quoring_add_rs485(&board->config, &line);
    EXPECT(power_on(board), QUORING_E_BUS);
    line.read = NULL;
    quoring_add_rs485(&board->config, &line);
    EXPECT(power_on(board), QUORING_E_CALLBACK);
}

static void the_macro_declares_enough_memory(void)
{
    const quoring_rs485_t line = line_of(0);
    quoring_config_t *config = &world.boards[0].config;
    for (uint16_t largest = 128; largest <= 4096; largest *= 2) {
        new_world(1, 3);
        config->frame = largest;
        size_t declared = quoring_memory(config) + QUORING_RS485_BYTES(largest);
        quoring_add_rs485(config, &line);
        CHECK(quoring_memory(config) <= declared);
    }
}

int main(void)
{
    all_nodes_send_at_once_and_rarely_collide();
    the_line_uses_the_function_for_checksums();
    a_wrong_setting_is_named();
    the_macro_declares_enough_memory();
    return 0;
}
