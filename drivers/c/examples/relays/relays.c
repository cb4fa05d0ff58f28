/* A whole firmware: three boards agree on which relays are on.
 *
 * A button on any board switches its relay over. One board drives the relays, and another takes
 * over within a second if it fails. All that depends on the chip is behind board.h.
 */
#include <string.h>

#include "board.h"
#include "quoring.h"
#include "quoring_serial.h"

enum { FRAME = 256, LOG_PAGES = BOARD_FLASH_PAGES - 2, REQUESTS = 4, LOG_INTERVAL_US = 2000000 };

static QUORING_MEMORY(memory, BOARDS, FRAME, LOG_PAGES, REQUESTS);
static quoring_t *node;

/* ---- The replicated state -------------------------------------------------------------------- */

static struct {
    uint8_t relays; /* one bit for each */
} state;

/* A command is the number of a relay. It takes effect only once, so it can switch that over. */
static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    const uint8_t *relay = command;
    (void)context, (void)response;
    if (size == 1 && *relay < BOARD_RELAYS) state.relays ^= (uint8_t)(1 << *relay);
    return 0;
}

/* ---- The link: a UART to each other board ---------------------------------------------------- */

static int link_send(void *context, uint8_t to, const void *frame, size_t size)
{
    static uint8_t bytes[QUORING_SERIAL_BYTES(FRAME)];
    int uart = to == (board_id() + 1) % BOARDS ? UART_TO_NEXT : UART_TO_PREVIOUS;
    size_t length = quoring_serial_encode(frame, size, bytes);
    (void)context;
    return board_uart_write(uart, bytes, length) ? QUORING_OK : QUORING_BUSY;
}

static size_t link_receive(void *context, void *frame, size_t size)
{
    static uint8_t buffers[UARTS][QUORING_SERIAL_BUFFER(FRAME)];
    static quoring_serial_t decoders[UARTS] = {
        {.buffer = buffers[0], .size = sizeof buffers[0]},
        {.buffer = buffers[1], .size = sizeof buffers[1]},
    };
    (void)context;
    for (int uart = 0; uart < UARTS; uart++) {
        for (int byte; (byte = board_uart_read(uart)) >= 0;) {
            size_t length = quoring_serial_decode(&decoders[uart], (uint8_t)byte);
            if (length > 0 && length <= size) {
                memcpy(frame, buffers[uart], length);
                return length;
            }
        }
    }
    return 0;
}

/* ---- Flash and clock ------------------------------------------------------------------------- */

static int flash_read(void *context, uint32_t offset, void *bytes, size_t size)
{
    (void)context;
    return board_flash_read(offset, bytes, size) ? QUORING_OK : QUORING_E_FLASH;
}

static int flash_write(void *context, uint32_t offset, const void *bytes, size_t size)
{
    (void)context;
    return board_flash_write(offset, bytes, size) ? QUORING_OK : QUORING_E_FLASH;
}

/* It does not wait for the flash, so the node answers the others meanwhile. */
static int flash_erase(void *context, uint32_t offset)
{
    static bool is_erasing;
    (void)context;
    if (!is_erasing && !board_flash_begin_erase(offset)) return QUORING_E_FLASH;
    is_erasing = board_flash_is_erasing();
    return is_erasing ? QUORING_BUSY : QUORING_OK;
}

static uint64_t now_us(void *context)
{
    (void)context;
    return board_now_us();
}

/* ---- The program ----------------------------------------------------------------------------- */

static int start(void)
{
    const quoring_config_t config = {
        .size = sizeof config,
        .cluster = 0x52454C41,
        .nodes = BOARDS,
        .id = board_id(),
        .frame = FRAME,
        .requests = REQUESTS,
        .election_timeout_us = 300000, /* another board drives after three of these at most */
        .lease_drift_ppm = 1000,       /* enough for crystals, but not for RC oscillators */
        .snapshot_after = 100,         /* the state is small, so a snapshot costs little */
        .chip_id = board_chip_id(),
        .chip_id_size = BOARD_CHIP_ID,
        .random = board_random(),
        .now_us = now_us,
        .flash = {.page_size = BOARD_FLASH_PAGE,
                  .word_size = BOARD_FLASH_WORD,
                  .log_pages = LOG_PAGES,
                  .snapshot_pages = 1,
                  .writes_in_order = true,
                  .read = flash_read,
                  .write = flash_write,
                  .erase = flash_erase},
        .link = {.send = link_send, .receive = link_receive},
        .app = {.apply = apply, .state = &state, .state_size = sizeof state},
    };
    return quoring_start(&node, memory, sizeof memory, &config);
}

/* The commands that wait for their results; 0 in a free place. */
static quoring_request_t requests[REQUESTS];

static void submit_buttons(void)
{
    for (int button; (button = board_button()) >= 0;) {
        uint8_t relay = (uint8_t)button;
        quoring_request_t request = quoring_submit(node, &relay, sizeof relay);
        if (request < 0) {
            board_log(quoring_text(request));
            continue;
        }
        int place = 0;
        while (requests[place] != 0) place++; /* the node refuses more than REQUESTS */
        requests[place] = request;
    }
}

static void fetch_results(void)
{
    for (int place = 0; place < REQUESTS; place++) {
        if (requests[place] == 0) continue;
        int result = quoring_result(node, requests[place], NULL, NULL);
        if (result != QUORING_BUSY) requests[place] = 0;
        if (result < 0) board_log(quoring_text(result));
    }
}

static void log_changes(void)
{
    static uint8_t logged;
    quoring_event_t event;
    while (quoring_event(node, &event) == QUORING_OK) board_log(quoring_event_text(event.exact_type));
    if (state.relays != logged) {
        char line[] = "relays ....";
        for (int relay = 0; relay < BOARD_RELAYS; relay++) {
            if (state.relays >> relay & 1) line[strlen("relays ") + relay] = (char)('0' + relay);
        }
        board_log(line);
        logged = state.relays;
    }
}

/* Says what the node waits for, such as a missing cable, or why it has stopped. */
static void log_trouble(void)
{
    char line[256] = "";
    quoring_waits_for(node, line, sizeof line);
    if (line[0] != '\0') board_log(line);
}

int main(void)
{
    board_init();
    int result = start();
    if (result != QUORING_OK) {
        board_log(quoring_text(result));
        return 1;
    }
    uint64_t log_us = board_now_us() + LOG_INTERVAL_US;
    for (;;) {
        submit_buttons();
        uint64_t poll_us = quoring_poll(node);
        /* The end lies in the future on one board at most: the holder of the output lease. */
        board_drive(state.relays, quoring_drive_end(node));
        fetch_results();
        log_changes();
        if (board_now_us() >= log_us) {
            log_trouble();
            log_us = board_now_us() + LOG_INTERVAL_US;
        }
        board_sleep_until(poll_us < log_us ? poll_us : log_us);
    }
}
