/* Three nodes in virtual time, with commands, snapshots, a crash, and each function of the header.
 *
 * It prints a checksum of all messages and of the flash. That must be the same with each library
 * and with quoring.c, so a wrong translation shows even where the nodes would put up with it.
 * The macro SMALL says that the library cannot change the members.
 */
#include "board.h"
#include "quoring.h"
#include "quoring_updates.h"

enum { NODES = 3, MESSAGE_BYTES = 256, PAGE = 1024, LOG_PAGES = 8, PAGES = LOG_PAGES + 2, QUEUE = 64 };

#define CHECK(condition) ((condition) ? (void)0 : fail(__LINE__))

typedef struct {
    quoring_t *node;
    struct { uint32_t commands, total; } state;
    uint8_t flash[PAGES * PAGE];
    struct { uint8_t bytes[MESSAGE_BYTES]; size_t size; } queue[QUEUE];
    unsigned head, tail;
    uint32_t events; /* one bit for each type */
    QUORING_MEMORY_OF(memory, 20000);
} board_t;

static board_t boards[NODES];
static uint64_t now;
static uint32_t checksum, commands, total, starts;
static volatile bool is_polling;
static volatile uint32_t leases_in_interrupts;

void print_number(const char *name, unsigned long number)
{
    char digits[24] = {0}, *first = &digits[22];
    *first = '\n';
    do *--first = (char)('0' + number % 10);
    while (number /= 10);
    board_print(name);
    board_print(first);
}

static void fail(unsigned long line)
{
    print_number("failed in line ", line);
    board_exit(1);
}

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
    checksum = quoring_crc32c(checksum, bytes, size);
    return 0;
}

static int erase_flash(void *context, uint32_t offset)
{
    __builtin_memset(((board_t *)context)->flash + offset, 0xFF, PAGE);
    return 0;
}

static int send_message(void *context, uint8_t to, const void *message, size_t size)
{
    board_t *board = &boards[to];
    (void)context;
    checksum = quoring_crc32c(checksum, message, size);
    if (!board->node || board->head - board->tail == QUEUE) return -1;
    __builtin_memcpy(board->queue[board->head % QUEUE].bytes, message, size);
    board->queue[board->head++ % QUEUE].size = size;
    return 0;
}

static size_t receive_message(void *context, void *message, size_t size)
{
    board_t *board = context;
    if (board->head == board->tail) return 0;
    size = board->queue[board->tail % QUEUE].size;
    __builtin_memcpy(message, board->queue[board->tail++ % QUEUE].bytes, size);
    return size;
}

/* Adds the bytes of a command to the total, and responds with it. */
static size_t apply(void *context, const void *command, size_t size, uint8_t *response)
{
    board_t *board = context;
    CHECK(!board->node || quoring_read(board->node) == QUORING_E_CONTEXT);
    board->state.commands++;
    while (size) board->state.total += ((const uint8_t *)command)[--size];
    __builtin_memcpy(response, &board->state.total, 4);
    return 4;
}

static const quoring_config_t *configure(board_t *board)
{
    static quoring_config_t config;
    config = (quoring_config_t){
        .size = sizeof config, .nodes = NODES, .id = (uint8_t)(board - boards), .lease_drift_ppm = 200,
        .key = (const uint8_t *)"0123456789abcdef", .snapshot_after = 40, .random = ++starts, .now_us = read_clock,
        .without_commissioning = true,
        .flash = {.context = board, .page_size = PAGE, .word_size = 4, .log_pages = LOG_PAGES, .snapshot_pages = 1,
                  .read = read_flash, .write = write_flash, .erase = erase_flash},
        .link = {.context = board, .send = send_message, .receive = receive_message},
        .app = {.context = board, .apply = apply, .state = &board->state, .state_size = sizeof board->state},
    };
    const quoring_digests_t none = {.option.size = sizeof none, .interval = QUORING_NO_DIGESTS}; /* for a small library */
    CHECK(quoring_add_digests(&config, &none) == QUORING_OK);
    return &config;
}

static void start(board_t *board)
{
    const quoring_config_t *config = configure(board);
    size_t size = quoring_memory(config);
    CHECK(size > 0 && size <= sizeof board->memory && quoring_command_limit(config) > 100);
    __builtin_memset(board->memory, 0xA5, sizeof board->memory);
    board->state.commands = board->state.total = board->events = 0;
    board->head = board->tail;
    CHECK(quoring_start(&board->node, board->memory, size, config) == QUORING_OK);
}

/* Returns the board that may drive, or NULL. */
static board_t *driver(void)
{
    board_t *found = NULL;
    for (board_t *board = boards; board < boards + NODES; board++) {
        if (!quoring_may_drive(board->node, now)) continue;
        CHECK(!found && quoring_drive_end(board->node) > now);
        found = board;
    }
    return found;
}

void on_timer(void)
{
    /* The time stands still during polls, so the interrupt cannot read half of it. */
    if (is_polling && driver()) leases_in_interrupts++;
}

/* Polls all nodes, and moves the time on to their next work. */
static void step(void)
{
    uint64_t next = UINT64_MAX;
    for (board_t *board = boards; board < boards + NODES; board++) {
        quoring_event_t event;
        if (!board->node) continue;
        is_polling = true;
        uint64_t due = quoring_poll(board->node);
        is_polling = false;
        CHECK(due != UINT64_MAX);
        if (due < next) next = due;
        while (quoring_event(board->node, &event) == QUORING_OK) board->events |= 1u << event.type;
    }
    for (board_t *board = boards; board < boards + NODES; board++)
        if (board->node && board->head != board->tail) next = now;
    now = next > now + 100 ? next : now + 100;
    driver();
}

static void run_for(uint32_t microseconds)
{
    for (uint64_t end = now + microseconds; now < end;) step();
}

/* Waits until a request has succeeded, and returns the first word of its response. */
static uint32_t finish(board_t *board, quoring_request_t request)
{
    uint32_t response[QUORING_RESPONSE_LIMIT / 4] = {0};
    int result;
    uint64_t end = now + 30000000;
    while ((result = quoring_result(board->node, request, response, NULL)) == QUORING_BUSY) {
        CHECK(now < end);
        step();
    }
    CHECK(result == QUORING_OK);
    return response[0];
}

/* Submits commands of many sizes and alignments, from each running board in turn. */
static void submit(unsigned count)
{
    static uint8_t bytes[104];
    for (unsigned turn = 0; count; turn++) {
        board_t *board = &boards[turn % NODES];
        uint8_t *command = bytes + turn % 4;
        size_t size = 1 + commands * 7 % 100;
        if (!board->node) continue;
        for (size_t i = 0; i < size; i++) total += command[i] = (uint8_t)(commands + i);
        CHECK(finish(board, quoring_submit(board->node, command, size)) == total);
        commands++;
        count--;
    }
}

static void check_totals(void)
{
    for (board_t *board = boards; board < boards + NODES; board++) {
        finish(board, quoring_read(board->node));
        CHECK(board->state.commands == commands && board->state.total == total);
    }
}

static void add_text(const char *text)
{
    CHECK(*text);
    for (; *text; text++) checksum = quoring_crc32c(checksum, text, 1);
}

static void survive_a_crash(void)
{
    board_t *crashed = driver();
    CHECK(crashed && crashed->events & 1u << QUORING_EVENT_SAVED);
    uint32_t token = quoring_drive_token(crashed->node, now);
    crashed->node = NULL;
    submit(150);
    run_for(2000000);
    CHECK(driver() && quoring_drive_token(driver()->node, now) > token);
    start(crashed);
    submit(50);
    check_totals();
    CHECK(crashed->events & 1u << QUORING_EVENT_INSTALLED);
}

static void change_leader_and_members(void)
{
    board_t *old = driver();
    CHECK(old);
    uint8_t id = (uint8_t)((old - boards + 1) % NODES);
    quoring_status_t status;
    quoring_peer_t peer;
    quoring_counter_t counter;
    finish(old, quoring_transfer(old->node, id));
    run_for(3000000);
    uint32_t learner = 1u << (old - boards);
    quoring_request_t change = quoring_set_members(boards[id].node, 7 & ~learner, learner);
#ifdef SMALL
    run_for(1000000);
    CHECK(quoring_result(boards[id].node, change, NULL, NULL) == QUORING_E_REFUSED);
    learner = 0;
#else
    finish(&boards[id], change);
#endif
    run_for(1000000);
    CHECK(quoring_status(old->node, &status) == QUORING_OK && status.leader == id && status.learners == learner);
    CHECK(quoring_peer(old->node, id, &peer) == QUORING_OK && peer.silence_us < 1000000);
    CHECK(quoring_counter(old->node, 0, &counter) == QUORING_OK);
    add_text(counter.name);
    CHECK(quoring_suspect_leader(old->node) == QUORING_OK);
    CHECK(quoring_cancel(old->node, quoring_submit_within(old->node, "", 0, 1000)) == QUORING_OK);
    CHECK(quoring_forget(old->node, quoring_read(old->node)) == QUORING_OK);
    check_totals();
}

static void continue_alone(board_t *board)
{
    uint32_t voters = 1u << (board - boards), tag = quoring_log_tag(board->node);
    for (int id = 0; id < NODES; id++) boards[id].node = NULL;
    int result = quoring_continue_log(board->memory, sizeof board->memory, configure(board), voters, tag);
#ifdef SMALL
    CHECK(result == QUORING_E_REFUSED);
#else
    CHECK(result == QUORING_OK);
    start(board);
    submit(10);
    CHECK(board->state.commands == commands);
#endif
}

int main(void)
{
    static char text[256];
    /* The high half of the clock changes during the run. */
    now = UINT32_MAX - 6000000;
    CHECK(quoring_version() == QUORING_VERSION);
    add_text(quoring_text(QUORING_E_FULL));
    add_text(quoring_event_text(QUORING_EVENT_LEADER));
    for (board_t *board = boards; board < boards + NODES; board++) {
        CHECK(quoring_format(board->memory, sizeof board->memory, configure(board)) == QUORING_OK);
        start(board);
    }
    step();
    CHECK(quoring_waits_for(boards[0].node, text, sizeof text) == QUORING_OK);
    add_text(text);

    submit(100);
    run_for(2000000);
    check_totals();
    survive_a_crash();
    change_leader_and_members();
    CHECK(driver());
    continue_alone(driver());

    print_number("commands: ", commands);
    print_number("checksum: ", checksum);
    print_number("bytes of a node: ", quoring_memory(configure(boards)));
    print_number("leases seen by interrupts during polls: ", leases_in_interrupts);
    return 0;
}
