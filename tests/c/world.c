/* The devices of the boards in world.h, and the loop that runs them. */
#include "world.h"

#include <string.h>

world_t world;
const uint8_t KEY[16] = {1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16};

#define EACH_BOARD(board) for (board = world.boards; board < world.boards + BOARDS; board++)

void fail(const char *file, int line, const char *text)
{
    fprintf(stderr, "%s:%d: seed %lu, at %lu us: %s\n", file, line, (unsigned long)world.seed,
            (unsigned long)world.now, text);
    exit(1);
}

void expect(const char *file, int line, const char *call, int result, int expected)
{
    if (result == expected) return;
    fprintf(stderr, "%d (%s) instead of %d\n", result, quoring_text(result), expected);
    fail(file, line, call);
}

void says(const char *file, int line, const char *sentence, const char *words)
{
    if (!sentence && words) fail(file, line, "nothing was reported");
    if (sentence && (!words || !strstr(sentence, words))) fail(file, line, sentence);
}

uint32_t random_below(uint32_t limit)
{
    world.random = world.random * 6364136223846793005u + 1442695040888963407u;
    return (uint32_t)((world.random >> 32) * limit >> 32);
}

static board_t *enter(void *context)
{
    board_t *board = context;
    if (board->hook) board->hook(board);
    return board;
}

uint64_t clock_of(const board_t *board) { return world.now + (uint64_t)board->clock_offset; }

static uint64_t now_us(void *context) { return clock_of(enter(context)); }

/* ---- Flash ----------------------------------------------------------------------------------- */

/* Returns the result of an access, unless that has misused the chip. */
static int checked(const board_t *board, int result)
{
    SAYS(board->chip.misuse, NULL);
    CHECK(!board->is_erasing && !board->is_syncing);
    return result;
}

static int flash_read(void *context, uint32_t offset, void *bytes, size_t size)
{
    board_t *board = enter(context);
    return checked(board, qrig_read_chip(&board->chip, offset, bytes, size));
}

static int flash_write(void *context, uint32_t offset, const void *bytes, size_t size)
{
    board_t *board = enter(context);
    board->is_cut_off |= board->chip.writes_to_cut == 1;
    return checked(board, qrig_write_chip(&board->chip, offset, bytes, size));
}

static int flash_erase(void *context, uint32_t offset)
{
    board_t *board = enter(context);
    if (board->chip.has_failed) return QUORING_E_FLASH;
    if (!board->is_erasing) {
        CHECK(!board->is_syncing);
        board->is_erasing = true;
        board->erase_offset = offset;
        board->erase_end = world.now + 20 * MS;
    }
    CHECK(offset == board->erase_offset);
    /* Without a running node, the library waits in a loop. */
    if (!board->node) world.now += MS;
    if (board->erase_blocks) world.now = board->erase_end;
    if (world.now < board->erase_end) return QUORING_BUSY;
    board->erases++;
    board->is_erasing = false;
    return checked(board, qrig_erase_chip(&board->chip, offset));
}

/* A file is busy at each first call. */
static int flash_sync(void *context)
{
    board_t *board = enter(context);
    board->is_syncing = board->config.flash.overwrites && !board->config.flash.writes_in_order && !board->is_syncing;
    return board->is_syncing ? QUORING_BUSY : 0;
}

void blank(board_t *board) { qrig_blank_chip(&board->chip, 0, FLASH_BYTES); }

/* ---- Links ----------------------------------------------------------------------------------- */

static bool is_unlucky(void) { return random_below(100) < world.loss_percent; }

static void deliver(board_t *to, const void *bytes, size_t size, uint64_t arrival)
{
    uint8_t message[MESSAGE_BYTES];
    if (to->inbox.count == INBOX_MESSAGES) return;
    if (is_unlucky()) arrival += random_below(30 * MS);
    memcpy(message, bytes, size);
    if (is_unlucky()) message[random_below((uint32_t)size)] ^= (uint8_t)(1 << random_below(8));
    qrig_push(&to->inbox, arrival, 0, message, size);
}

static int link_send(void *context, uint8_t id, const void *bytes, size_t size)
{
    board_t *board = enter(context), *to;
    CHECK(size > 0 && size <= (board->config.frame ? board->config.frame : 256u));
    CHECK(id < board->config.nodes && id != board->config.id);
    if (board->is_cut_off) return -1;
    if (world.now < board->line_end) return QUORING_BUSY;
    board->line_end = world.now + size * world.us_per_byte;
    world.messages++;
    if (size > world.largest_message) world.largest_message = size;
    EACH_BOARD(to) {
        if (to->config.id != id || !to->node || to->is_cut_off || is_unlucky()) continue;
        /* Later messages arrive later, so that only unlucky ones are reordered. */
        deliver(to, bytes, size, board->line_end + 200);
        if (is_unlucky()) deliver(to, bytes, size, board->line_end + 300);
    }
    if (world.us_per_byte == 0) world.now++;
    return 0;
}

static size_t link_receive(void *context, void *bytes, size_t size)
{
    return qrig_take(&enter(context)->inbox, world.now, bytes, size);
}

/* ---- The application ------------------------------------------------------------------------- */

static size_t apply(void *context, const void *command, size_t size, uint8_t response[QUORING_RESPONSE_LIMIT])
{
    state_t *state = &enter(context)->state;
    uint32_t words[2];
    state->applied++;
    state->hash = quoring_crc32c(state->hash, command, size);
    if (size == sizeof words) {
        memcpy(words, command, size);
        state->misordered += words[1] <= state->last[words[0] % BOARDS];
        state->last[words[0] % BOARDS] = words[1];
    }
    memcpy(response, &state->applied, 4);
    return 4;
}

/* ---- Boards ---------------------------------------------------------------------------------- */

void new_world(uint64_t seed, uint8_t nodes)
{
    board_t *board;
    EACH_BOARD(board) power_off(board);
    memset(&world, 0, sizeof world);
    world.seed = world.random = seed;
    EACH_BOARD(board) {
        quoring_config_t *config = &board->config;
        config->size = sizeof *config;
        config->cluster = 7;
        config->nodes = nodes;
        config->without_commissioning = true;
        config->id = board->chip_id[0] = (uint8_t)(board - world.boards);
        board->chip_id[1] = 'Q';
        config->chip_id = board->chip_id;
        config->chip_id_size = sizeof board->chip_id;
        config->now_us = now_us;
        config->clock_context = config->flash.context = config->link.context = config->app.context = board;
        config->flash.page_size = 2048;
        config->flash.word_size = 8;
        config->flash.log_pages = 8;
        config->flash.snapshot_pages = 1;
        config->flash.writes_in_order = true;
        config->flash.read = flash_read;
        config->flash.write = flash_write;
        config->flash.erase = flash_erase;
        config->flash.sync = flash_sync;
        config->link.send = link_send;
        config->link.receive = link_receive;
        config->app.apply = apply;
        config->app.state = &board->state;
        config->app.state_size = sizeof board->state;
        board->chip = (qrig_chip_t){.form = &config->flash, .bytes = board->flash, .is_written = board->is_written,
                                    .random = seed * BOARDS + config->id};
        blank(board);
    }
}

int power_on(board_t *board)
{
    size_t size = quoring_memory(&board->config);
    power_off(board);
    /* Neither memory nor clock remember anything, and there is no generator. */
    board->memory = memset(malloc(size + !size), 0xA5, size);
    board->clock_offset = -(int64_t)world.now;
    board->next_poll = 0;
    memset(&board->state, 0, sizeof board->state);
    return quoring_start(&board->node, board->memory, size, &board->config);
}

void power_on_all(void)
{
    uint8_t id;
    for (id = 0; id < world.boards[0].config.nodes; id++) EXPECT(power_on(&world.boards[id]), QUORING_OK);
}

void power_off(board_t *board)
{
    if (board->is_erasing) qrig_tear_page(&board->chip, board->erase_offset);
    free(board->memory);
    board->memory = board->node = NULL;
    board->is_erasing = board->is_syncing = board->is_cut_off = board->chip.has_failed = false;
    board->chip.writes_to_cut = 0;
    qrig_clear(&board->inbox);
}

/* Returns when a board must be polled. */
static uint64_t due(board_t *board)
{
    uint64_t arrival = qrig_first_time(&board->inbox);
    if (!board->node || board->next_poll == UINT64_MAX) return UINT64_MAX;
    return arrival < board->next_poll ? arrival : board->next_poll;
}

/* Polls the board that is due first, unless that is after `end`. */
static bool step(uint64_t end, const board_t *held_up)
{
    board_t *board, *next = NULL;
    unsigned driving = 0;
    EACH_BOARD(board) {
        if (board != held_up && due(board) <= end && (!next || due(board) < due(next))) next = board;
    }
    if (!next) return false;
    if (due(next) > world.now) world.now = due(next);
    next->erases = 0;
    next->next_poll = quoring_poll(next->node);
    CHECK(next->erases <= 1);
    if (next->next_poll != UINT64_MAX) next->next_poll -= (uint64_t)next->clock_offset;
    world.now++;
    EACH_BOARD(board) driving += quoring_may_drive(board->node, clock_of(board));
    CHECK(driving <= 1);
    return true;
}

void run_except(uint64_t us, const board_t *held_up)
{
    uint64_t end = world.now + us;
    while (world.now <= end && step(end, held_up)) {}
    if (world.now < end) world.now = end;
}

void run(uint64_t us) { run_except(us, NULL); }

quoring_status_t status_of(board_t *board)
{
    quoring_status_t status;
    EXPECT(quoring_status(board->node, &status), QUORING_OK);
    return status;
}

board_t *await_leader(void)
{
    uint64_t end = world.now + 60 * SECOND;
    for (;; run(10 * MS)) {
        board_t *board, *leader = NULL;
        bool is_recovering = false;
        EACH_BOARD(board) {
            if (!board->node || board->is_cut_off) continue;
            if (status_of(board).role == QUORING_LEADER) leader = board;
            is_recovering |= status_of(board).is_recovering && status_of(board).voters >> board->config.id & 1;
        }
        if (leader && !is_recovering) return leader;
        CHECK(world.now < end);
    }
}

board_t *new_cluster(uint64_t seed)
{
    new_world(seed, 3);
    power_on_all();
    return await_leader();
}

board_t *other_than(const board_t *board) { return &world.boards[(board->config.id + 1) % board->config.nodes]; }

quoring_request_t submit(board_t *board)
{
    uint32_t words[2];
    words[0] = board->config.id;
    words[1] = ++board->commands;
    board->next_poll = 0;
    return quoring_submit(board->node, words, sizeof words);
}

int await_result(board_t *board, quoring_request_t request)
{
    uint64_t end = world.now + 60 * SECOND;
    int result;
    board->next_poll = 0;
    while ((result = quoring_result(board->node, request, NULL, NULL)) == QUORING_BUSY && step(end, NULL)) {}
    return result;
}

void run_commands(board_t *board, unsigned count)
{
    while (count-- > 0) EXPECT(await_result(board, submit(board)), QUORING_OK);
}

state_t agreed_state(void)
{
    board_t *board, *leader = await_leader();
    EXPECT(await_result(leader, quoring_read(leader->node)), QUORING_OK);
    EACH_BOARD(board) {
        if (!board->node) continue;
        EXPECT(await_result(board, quoring_read(board->node)), QUORING_OK);
        CHECK(memcmp(&board->state, &leader->state, sizeof board->state) == 0);
    }
    return leader->state;
}
