/* A controller and two plain nodes in virtual time. The controller drives, the others lose their
 * logs, and it is asked for a rescue. The macro SMALL says that the library has none. */
#define QUORING_NO_KEY
#include "board.h"
#include "quoring_controller.h"
#include "quoring_updates.h"

enum { NODES = 3, MESSAGE_BYTES = 128, PAGE = 1024, LOG_PAGES = 4, PAGES = LOG_PAGES + 2, QUEUE = 16 };
enum { SENSOR_ID = 0x181, DRIVE_ID = 0x202, HEALTH_ID = 0x330, ANNOUNCEMENT_ID = HEALTH_ID - 16 };
enum { STEP_US = 10000, SECOND = 1000000 };

#define CHECK(condition) ((condition) ? (void)0 : fail(__LINE__))

typedef struct {
    quoring_t *node; /* apart from that of the controller */
    quoring_config_t config;
    uint8_t state;
    uint8_t flash[PAGES * PAGE];
    struct { uint8_t bytes[MESSAGE_BYTES]; size_t size; } queue[QUEUE];
    unsigned head, tail;
    QUORING_MEMORY(memory, NODES, MESSAGE_BYTES, LOG_PAGES, 4);
} board_t;

static board_t boards[NODES];
static uint64_t now;
static uint8_t driven;
static unsigned resets;

static quoring_input_t sensor = {.id = SENSOR_ID, .size = 1, .timeout_us = SECOND};
static quoring_output_t drive = {.id = DRIVE_ID, .size = 1, .period_us = SECOND / 10};
static quoring_command_t setting;

void print_number(const char *name, unsigned long number)
{
    char digits[24] = {0}, *first = &digits[22];
    *first = '\n';
    do *--first = (char)('0' + number % 10);
    while (number /= 10);
    board_print(name);
    board_print(first);
}

void on_timer(void) {}

static void fail(unsigned long line)
{
    print_number("failed in line ", line);
    board_exit(1);
}

/* ---- The boards ------------------------------------------------------------------------------ */

static uint64_t read_clock(void *context)
{
    (void)context;
    return now;
}

static int read_flash(void *context, uint32_t offset, void *bytes, size_t size)
{
    __builtin_memcpy(bytes, ((board_t *)context)->flash + offset, size);
    return 0;
}

static int write_flash(void *context, uint32_t offset, const void *bytes, size_t size)
{
    __builtin_memcpy(((board_t *)context)->flash + offset, bytes, size);
    return 0;
}

static int erase_flash(void *context, uint32_t offset)
{
    __builtin_memset(((board_t *)context)->flash + offset, 0xFF, PAGE);
    return 0;
}

static int send(void *context, uint8_t to, const void *bytes, size_t size)
{
    (void)context;
    board_t *board = &boards[to];
    if (board->tail - board->head == QUEUE) return -1;
    __builtin_memcpy(board->queue[board->tail % QUEUE].bytes, bytes, size);
    board->queue[board->tail++ % QUEUE].size = size;
    return 0;
}

static size_t receive(void *context, void *bytes, size_t size)
{
    board_t *board = context;
    if (board->head == board->tail) return 0;
    size = board->queue[board->head % QUEUE].size;
    __builtin_memcpy(bytes, board->queue[board->head++ % QUEUE].bytes, size);
    return size;
}

static int send_until(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us)
{
    CHECK(flags == 0 && end_us > now);
    if (frame->id == DRIVE_ID) driven = frame->data[0];
    return QUORING_OK;
}

static void reset(void) { resets++; }

/* ---- The product ----------------------------------------------------------------------------- */

static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    (void)size, (void)response;
    ((board_t *)context)->state = *(const uint8_t *)command;
    return 0;
}

static void control(uint64_t now_us)
{
    CHECK(now_us == now);
    if (boards->state != sensor.data[0]) quoring_controller_submit(&setting, sensor.data, 1);
    drive.data[0] = boards->state;
}

static quoring_config_t *new_board(uint8_t id)
{
    board_t *board = &boards[id];
    __builtin_memset(board->flash, 0xFF, sizeof board->flash);
    board->config = (quoring_config_t){
        .size = sizeof board->config, .cluster = 7, .nodes = NODES, .id = id, .frame = MESSAGE_BYTES, .lease_drift_ppm = 200,
        .election_timeout_us = SECOND,
        .now_us = read_clock,
        .flash = {.context = board, .page_size = PAGE, .word_size = 4, .log_pages = LOG_PAGES, .snapshot_pages = 1,
                  .read = read_flash, .write = write_flash, .erase = erase_flash},
        .link = {.context = board, .send = send, .receive = receive},
        .app = {.context = board, .apply = apply, .state = &board->state, .state_size = 1},
    };
    const quoring_digests_t none = {.option.size = sizeof none, .interval = QUORING_NO_DIGESTS}; /* for a small library */
    CHECK(quoring_add_digests(&board->config, &none) == QUORING_OK);
    return &board->config;
}

/* ---- The test -------------------------------------------------------------------------------- */

static void start_blank_nodes(void)
{
    for (uint8_t id = 1; id < NODES; id++) {
        board_t *board = &boards[id];
        CHECK(quoring_start(&board->node, board->memory, sizeof board->memory, new_board(id)) == QUORING_OK);
        CHECK(quoring_fit_until(board->node, 0) == QUORING_OK);
    }
}

/* The other boards announce that they have no log. */
static void run(uint32_t us)
{
    for (uint64_t end = now + us; now < end; now += STEP_US) {
        quoring_controller_hear(&(quoring_can_frame_t){.id = SENSOR_ID, .size = 1, .data = {42}}, 0);
        quoring_controller_step();
        for (uint32_t id = 1; id < NODES; id++) {
            quoring_controller_hear(&(quoring_can_frame_t){.id = ANNOUNCEMENT_ID + id, .size = 4}, 0);
            quoring_poll(boards[id].node);
        }
    }
}

static uint32_t checksum_of_flash(void) { return quoring_crc32c(0, boards->flash, sizeof boards->flash); }

int main(void)
{
    static const quoring_board_t board = {boards[0].memory, sizeof boards[0].memory, {send_until}, .reset = reset};
    quoring_add_input(&sensor);
    quoring_add_output(&drive);
    quoring_add_service(HEALTH_ID, 0);
    quoring_omit_stop_command();
    CHECK(quoring_controller_open(&board, new_board(0), control) == QUORING_OK);
    start_blank_nodes();
    run(5 * SECOND);
    CHECK(driven == 0);
    quoring_controller_press(QUORING_BEGIN);
    run(10 * SECOND);
    CHECK(driven == 42 && boards[1].state == 42);

    start_blank_nodes();
    run(25 * SECOND);
    uint32_t before = checksum_of_flash();
    quoring_controller_press(QUORING_BEGIN);
    run(STEP_US);
    CHECK(resets == 1);
#ifdef SMALL
    CHECK(checksum_of_flash() == before);
#else
    CHECK(checksum_of_flash() != before);
#endif
    print_number("checksum: ", checksum_of_flash());
    return 0;
}
