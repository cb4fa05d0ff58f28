/* Three nodes on one Cortex-M3 in virtual time, for counts of instructions and of the stack.
 *
 * Markers, which the plugin of QEMU reports, enclose all calls of each node. `budget c` adds up the
 * instructions between them.
 */
#include <string.h>

#include "console.h"
#include "quoring.h"
#include "quoring_updates.h"
#ifdef CRC_UNIT
#include "quoring_stm32.h"
#endif

enum { NODES = 3, FRAME = 256, LOG_PAGES = 8, PAGE = 4096, REQUESTS = 4, QUEUE = 16 };
enum { COMMAND = 64, WARM_UP = 100, COMMANDS = 1000, LINK_US = 100, STACK_WORDS = 4096 };

#define MARK(hint) __asm__ volatile(".inst.w 0xF3AF8000 + " #hint : : : "memory")
#define MARK_COMMAND() MARK(0x51) /* before the first measured command, and after each */
#define MARK_LEADER() MARK(0x52)  /* a call of the leader begins; 0x53 and 0x54: of a follower */
#define MARK_IDLE() MARK(0x55)    /* a poll without work begins */
#define MARK_END() MARK(0x56)     /* the call has ended */
#define MARK_PAUSE() MARK(0x57)   /* the call is not counted from here */
#define MARK_RESUME() MARK(0x58)  /* to here */

typedef struct {
    quoring_t *node;
    uint64_t poll_us;
    uint32_t applied; /* the state */
    uint32_t added, taken;
    struct {
        size_t size;
        uint8_t bytes[FRAME];
    } frames[QUEUE];
    uint8_t flash[(LOG_PAGES + 2) * PAGE];
    QUORING_MEMORY_OF(memory, QUORING_BYTES(NODES, FRAME, LOG_PAGES, REQUESTS) + QUORING_KEY_BYTES);
} board_t;

static board_t boards[NODES];
static uint64_t time_us;
static int leader;

/* ---- Devices that only copy ------------------------------------------------------------------ */

/* Word by word, as the drivers of the Rust firmware do. The small C library would copy bytes. */
static void copy(void *to, const void *from, size_t size)
{
    typedef struct __attribute__((packed, may_alias)) {
        uint32_t value;
    } word_t;
    word_t *target = to;
    const word_t *source = from;
    for (; size >= 4; size -= 4) (target++)->value = (source++)->value;
    memcpy(target, source, size);
}

static uint64_t now_us(void *context)
{
    (void)context;
    return time_us;
}

static int flash_read(void *board, uint32_t offset, void *bytes, size_t size)
{
    copy(bytes, &((board_t *)board)->flash[offset], size);
    return QUORING_OK;
}

static int flash_write(void *board, uint32_t offset, const void *bytes, size_t size)
{
    copy(&((board_t *)board)->flash[offset], bytes, size);
    return QUORING_OK;
}

static int flash_erase(void *board, uint32_t offset)
{
    memset(&((board_t *)board)->flash[offset], 0xFF, PAGE);
    return QUORING_OK;
}

static int link_send(void *context, uint8_t to, const void *frame, size_t size)
{
    board_t *board = &boards[to];
    (void)context;
    if (board->added - board->taken == QUEUE) return QUORING_BUSY;
    board->frames[board->added % QUEUE].size = size;
    copy(board->frames[board->added++ % QUEUE].bytes, frame, size);
    return QUORING_OK;
}

static size_t link_receive(void *context, void *frame, size_t size)
{
    board_t *board = context;
    if (board->added == board->taken) return 0;
    size_t length = board->frames[board->taken % QUEUE].size;
    CHECK(length <= size);
    copy(frame, board->frames[board->taken++ % QUEUE].bytes, length);
    return length;
}

static size_t apply(void *board, const void *command, size_t size, uint8_t *response)
{
    uint32_t *applied = &((board_t *)board)->applied;
    (void)command;
    *applied += size == COMMAND;
    copy(response, applied, sizeof *applied);
    return sizeof *applied;
}

#ifdef CRC_UNIT
static uint32_t (*driver)(uint32_t crc, const void *bytes, size_t size);

/* The emulator has no CRC unit. So the driver of the STM32 runs on registers in RAM and is counted,
 * while the result comes from the software, which is not. */
static uint32_t crc32c(uint32_t crc, const void *bytes, size_t size)
{
    MARK_PAUSE();
    uint32_t result = quoring_crc32c(crc, bytes, size);
    MARK_RESUME();
    driver(crc, bytes, size);
    return result;
}

static void add_unit(quoring_config_t *config)
{
    const quoring_crc_t crc = {.option.size = sizeof crc, .crc32c = crc32c};
    CHECK(quoring_stm32_crc(config) == QUORING_OK);
    driver = config->crc32c;
    CHECK(quoring_add_crc(config, &crc) == QUORING_OK);
}
#endif

static quoring_config_t config_of(uint8_t id, const uint8_t *key)
{
    board_t *board = &boards[id];
    return (quoring_config_t){
        .size = sizeof(quoring_config_t),
        .nodes = NODES,
        .id = id,
        .frame = FRAME,
        .requests = REQUESTS,
        .key = key,
        .without_commissioning = true,
#ifdef WITHOUT_DIGESTS
        .additions.digest_interval = QUORING_NO_DIGESTS,
#endif
        .lease_drift_ppm = 1000,
        .random = 1u + id,
        .now_us = now_us,
        .flash = {board, PAGE, 4, LOG_PAGES, 1, .writes_in_order = true, .read = flash_read,
                  .write = flash_write, .erase = flash_erase},
        .link = {board, link_send, link_receive},
        .app = {board, apply, .state = &board->applied, .state_size = sizeof board->applied},
    };
}

/* ---- The stack below the caller's frame ------------------------------------------------------ */

enum { PAINT = 0x65657266 };

static inline __attribute__((always_inline)) volatile uint32_t *stack_bottom(void)
{
    uint32_t *pointer;
    __asm__ volatile("mov %0, sp" : "=r"(pointer));
    return pointer - STACK_WORDS;
}

static inline __attribute__((always_inline)) void paint_stack(void)
{
    for (int word = 0; word < STACK_WORDS; word++) stack_bottom()[word] = PAINT;
}

static inline __attribute__((always_inline)) void print_stack(const char *name)
{
    uint32_t unused = 0;
    while (stack_bottom()[unused] == PAINT) unused++;
    CHECK(unused > 0);
    print_value(name, 4 * (STACK_WORDS - unused));
    paint_stack();
}

/* ---- The cluster ----------------------------------------------------------------------------- */

/* Polls each node that has a frame or is due, as a main loop would. Then time passes. */
static void step(void)
{
    for (int place = 0; place < NODES; place++) {
        board_t *board = &boards[(leader + place) % NODES];
        if (time_us < board->poll_us && board->added == board->taken) continue;
        if (place == 0) MARK_LEADER();
        if (place == 1) MARK(0x53);
        if (place == 2) MARK(0x54);
        board->poll_us = quoring_poll(board->node);
        MARK_END();
    }
    time_us += LINK_US;
}

static void run_for(uint64_t us)
{
    for (uint64_t end_us = time_us + us; time_us < end_us;) step();
}

static void command(int id)
{
    static const uint8_t bytes[COMMAND] = "any command";
    uint8_t response[QUORING_RESPONSE_LIMIT];
    MARK_LEADER();
    quoring_request_t request = quoring_submit(boards[id].node, bytes, sizeof bytes);
    MARK_END();
    boards[id].poll_us = 0;
    int result = QUORING_BUSY;
    for (uint64_t end_us = time_us + 10000000; result == QUORING_BUSY && time_us < end_us;) {
        step();
        MARK_LEADER();
        result = quoring_result(boards[id].node, request, response, NULL);
        MARK_END();
    }
    CHECK(result == QUORING_OK);
}

static void start(uint8_t id, const quoring_config_t *config)
{
    board_t *board = &boards[id];
    board->applied = 0;
    board->poll_us = 0;
    CHECK(quoring_start(&board->node, board->memory, sizeof board->memory, config) == QUORING_OK);
}

static void format(uint8_t id, const quoring_config_t *config)
{
    CHECK(quoring_format(boards[id].memory, sizeof boards[id].memory, config) == QUORING_OK);
}

int main(void)
{
    /* QEMU's `-device loader` puts a key here, or it stays zero. */
    const uint8_t *key = (const uint8_t *)0x20100000;
    static quoring_config_t configs[NODES];
    for (uint8_t id = 0; id < NODES; id++) configs[id] = config_of(id, key[0] != 0 ? key : NULL);
#ifdef CRC_UNIT
    for (uint8_t id = 0; id < NODES; id++) add_unit(&configs[id]);
#endif
    print_value("memory", quoring_memory(&configs[0]));

    paint_stack();
    for (uint8_t id = 0; id < NODES; id++) format(id, &configs[id]);
    print_stack("format");
    for (uint8_t id = 0; id < NODES; id++) start(id, &configs[id]);
    print_stack("start");

    run_for(5000000);
    while (leader < NODES && !quoring_may_drive(boards[leader].node, time_us)) leader++;
    CHECK(leader < NODES);
    for (int done = 0; done < WARM_UP; done++) command(leader);
    MARK_COMMAND();
    for (int done = 0; done < COMMANDS; done++) {
        command(leader);
        MARK_COMMAND();
    }
    run_for(10000);
    CHECK(time_us < boards[leader].poll_us);
    MARK_IDLE();
    quoring_poll(boards[leader].node);
    MARK_END();
    print_stack("running");

    /* The deeper paths: a start with a log, and a blank node that gets a snapshot. */
    uint8_t restarted = (uint8_t)((leader + 1) % NODES), blank = (uint8_t)((leader + 2) % NODES);
    configs[restarted].random += NODES;
    configs[blank].random += NODES;
    format(blank, &configs[blank]);
    print_stack("format");
    start(restarted, &configs[restarted]);
    start(blank, &configs[blank]);
    print_stack("start");
    command(restarted);
    command(blank);
    bool has_installed = false;
    for (quoring_event_t event; quoring_event(boards[blank].node, &event) == QUORING_OK;) {
        has_installed |= event.type == QUORING_EVENT_INSTALLED;
    }
    CHECK(has_installed);
    run_for(1000000);
    print_stack("running");
    for (int id = 0; id < NODES; id++) CHECK(boards[id].applied == WARM_UP + COMMANDS + 2);
    finish("done\n");
}
