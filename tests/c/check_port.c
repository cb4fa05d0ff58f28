/* quoring_check_port() accepts correct ports, names each injected bug, and keeps a log. */
#include <string.h>

#include "quoring_check_port.h"
#include "quoring_witness.h"
#include "world.h"

enum { PAGE = 1024, PAGES = 8, WORD = 8, BLOCK = 256, ERASE_US = 20 * MS, HAL_ERROR = 1 };

typedef enum {
    NONE, ALIGNS_SOURCE, ALIGNS_TARGET, READS_WHOLE_WORDS, WRAPS_IN_BLOCK, HAS_LARGER_WORDS, HAS_LARGER_PAGES,
    HAS_SMALLER_PAGES, ERASES_TO_ZERO, ERASES_FIRST_PAGE, IS_HALF_AS_LARGE, IS_PROTECTED, ERASE_RETURNS_1,
    WRITE_RETURNS_1, READ_RETURNS_SIZE, SYNC_FAILS, COUNTS_TICKS, COUNTS_MS, CLOCK_STANDS, CLOCK_WRAPS,
    RECEIVE_RETURNS_ERROR, HAS_OPEN_LINE
} fault_t;

static fault_t fault;
static uint8_t chip[PAGES * PAGE];
static uint64_t time_us;
static char text[256];

static uint8_t *cell(size_t offset) { return &chip[fault == IS_HALF_AS_LARGE ? offset % (sizeof chip / 2) : offset]; }

static int read_chip(void *context, uint32_t offset, void *bytes, size_t size)
{
    (void)context;
    if (fault == ALIGNS_TARGET) bytes = (uint8_t *)bytes - (uintptr_t)bytes % 4;
    if (fault == READS_WHOLE_WORDS) size += size % WORD;
    memcpy(bytes, cell(offset), size);
    if (fault == HAS_OPEN_LINE) memset(bytes, 0xFF, size);
    return fault == READ_RETURNS_SIZE ? (int)size : 0;
}

static int write_chip(void *context, uint32_t offset, const void *bytes, size_t size)
{
    const uint8_t *from = bytes;
    (void)context;
    if (fault == WRITE_RETURNS_1) return HAL_ERROR;
    if (fault == IS_PROTECTED) return 0;
    if (fault == ALIGNS_SOURCE) from -= (uintptr_t)from % 4;
    if (fault == HAS_LARGER_WORDS) size += size % (2 * WORD);
    for (size_t at = 0; at < size; at++) {
        *cell(fault == WRAPS_IN_BLOCK ? offset / BLOCK * BLOCK + (offset + at) % BLOCK : offset + at) &= from[at];
    }
    return 0;
}

static int erase_chip(void *context, uint32_t offset)
{
    size_t page = fault == HAS_LARGER_PAGES ? 2 * PAGE : fault == HAS_SMALLER_PAGES ? PAGE / 2 : PAGE;
    (void)context;
    time_us += fault == COUNTS_TICKS ? MS : ERASE_US;
    if (fault == ERASE_RETURNS_1) return HAL_ERROR;
    if (fault == ERASES_FIRST_PAGE) offset = 0;
    memset(cell(offset / page * page), fault == ERASES_TO_ZERO ? 0 : 0xFF, page);
    return 0;
}

static int sync_chip(void *context)
{
    (void)context;
    return fault == SYNC_FAILS ? -1 : 0;
}

static size_t receive(void *context, void *message, size_t size)
{
    (void)context, (void)message, (void)size;
    return fault == RECEIVE_RETURNS_ERROR ? (size_t)-1 : 0;
}

static uint64_t now_us(void *context)
{
    (void)context;
    if (fault != CLOCK_STANDS) time_us++;
    return fault == COUNTS_MS ? time_us / MS : fault == CLOCK_WRAPS ? (uint16_t)time_us : time_us;
}

static const quoring_config_t PORT = {
    .size = sizeof PORT,
    .now_us = now_us,
    .flash = {.page_size = PAGE, .word_size = WORD, .log_pages = PAGES - 2, .snapshot_pages = 1,
              .read = read_chip, .write = write_chip, .erase = erase_chip, .sync = sync_chip},
    .link.receive = receive,
};

static int check(const quoring_config_t *config) { return quoring_check_port(config, ERASE_US / 2, text, sizeof text); }

static void finds(fault_t planted, const char *words)
{
    fault = planted;
    memset(chip, 0xFF, sizeof chip);
    CHECK(check(&PORT) < 0);
    SAYS(text, words);
    CHECK(strlen(text) < sizeof text - 1);
}

static void each_fault_is_named(void)
{
    finds(ALIGNS_SOURCE, "`write` must take an unaligned");
    finds(ALIGNS_TARGET, "`read` must take");
    finds(READS_WHOLE_WORDS, "copies more than");
    finds(WRAPS_IN_BLOCK, "blocks of 256");
    finds(HAS_LARGER_WORDS, "single word");
    finds(HAS_LARGER_PAGES, "clears more");
    finds(HAS_SMALLER_PAGES, "at offset 0x00000200, `erase` clears less");
    finds(ERASES_TO_ZERO, "`erases_to_zero`");
    finds(ERASES_FIRST_PAGE, "not blank after `erase`");
    finds(IS_HALF_AS_LARGE, "another offset");
    finds(IS_PROTECTED, "protection");
    finds(ERASE_RETURNS_1, "HAL");
    finds(WRITE_RETURNS_1, "HAL");
    finds(READ_RETURNS_SIZE, "positive");
    finds(SYNC_FAILS, "`sync` fails");
    finds(COUNTS_TICKS, "not a tick");
    finds(COUNTS_MS, "microseconds");
    finds(CLOCK_STANDS, "does not run");
    finds(CLOCK_WRAPS, "went back");
    finds(RECEIVE_RETURNS_ERROR, "`receive`");
}

static void a_fixed_port_passes(void)
{
    finds(ALIGNS_SOURCE, "unaligned");
    fault = NONE;
    EXPECT(check(&PORT), QUORING_OK);
}

static void tick(board_t *board) { board->clock_offset++; }

/* The flash of the world fails the test if the check itself breaks a rule. */
static void right_ports_pass_twice_and_then_take_a_log(void)
{
    enum { FLASH, FLASH_OF_ZEROS, FRAM, DISK, MEDIA };
    for (uint32_t word = 1; word <= 32; word *= 2) {
        for (int medium = FLASH; medium < MEDIA; medium++) {
            board_t *board = world.boards;
            new_world(1, 1);
            CONFIGURE(flash.word_size, word);
            CONFIGURE(flash.erases_to_zero, medium == FLASH_OF_ZEROS);
            CONFIGURE(flash.overwrites, medium >= FRAM);
            CONFIGURE(flash.writes_in_order, medium != DISK);
            blank(board);
            board->hook = tick;
            EXPECT(check(&board->config), QUORING_OK);
            EXPECT(check(&board->config), QUORING_OK);
            power_on_all();
            run_commands(board, 1);
        }
    }
}

static void a_log_is_destroyed_only_by_name(void)
{
    static uint8_t before[FLASH_BYTES];
    board_t *board = new_cluster(1);
    power_off(board);
    board->hook = tick;
    memcpy(before, board->flash, sizeof before);
    EXPECT(check(&board->config), QUORING_E_NOT_BLANK);
    SAYS(text, "quoring_erase_and_check_port");
    CHECK(memcmp(before, board->flash, sizeof before) == 0);
    EXPECT(quoring_erase_and_check_port(&board->config, 0, text, sizeof text), QUORING_OK);
}

static void a_chip_that_only_looks_blank_is_not_erased(void)
{
    fault = HAS_OPEN_LINE;
    memset(chip, 'Q', sizeof chip);
    EXPECT(check(&PORT), QUORING_E_FLASH);
    for (size_t at = 0; at < sizeof chip - 32; at++) CHECK(chip[at] == 'Q');
}

static void a_witness_has_two_pages(void)
{
    quoring_config_t config = PORT;
    quoring_witness_option_t witness = {.option.size = sizeof witness, .id = config.id};
    EXPECT(quoring_add_witness(&config, &witness), QUORING_OK);
    fault = NONE;
    memset(chip, 'Q', sizeof chip);
    EXPECT(quoring_erase_and_check_port(&config, 0, text, sizeof text), QUORING_OK);
    CHECK(chip[2 * PAGE] == 'Q');
}

static void wrong_settings_are_refused(void)
{
    quoring_config_t config = PORT;
    char short_text[4];
    EXPECT(quoring_check_port(NULL, 0, NULL, 0), QUORING_E_ARGUMENT);
    config.flash.page_size = 0;
    EXPECT(check(&config), QUORING_E_PAGE);
    config.flash.word_size = 0;
    EXPECT(check(&config), QUORING_E_WORD);
    config.flash.erase = NULL;
    EXPECT(quoring_check_port(&config, 0, short_text, sizeof short_text), QUORING_E_CALLBACK);
    CHECK(strlen(short_text) == 3);
}

int main(void)
{
    each_fault_is_named();
    a_fixed_port_passes();
    right_ports_pass_twice_and_then_take_a_log();
    a_log_is_destroyed_only_by_name();
    a_chip_that_only_looks_blank_is_not_erased();
    a_witness_has_two_pages();
    wrong_settings_are_refused();
    return 0;
}
