/* The port for SPI FRAM, on a chip that takes its commands byte by byte and reports no error. */
#include <string.h>

#include "few_pages.h"
#include "quoring_check_port.h"
#include "quoring_fram.h"
#include "world.h"

enum { KIB = 1024, HAL_ERROR = 1 };
enum { WRITE = 2, READ = 3, DISABLE_WRITE = 4, READ_STATUS = 5, ENABLE_WRITE = 6, LATCH = 2, BP0 = 4 };

static struct {
    uint8_t cells[256 * KIB];
    uint32_t size;
    uint8_t status;
    bool keeps_latch;
    bool is_absent;
    uint8_t open_line;    /* what is read while the chip does not drive the line */
    unsigned to_failure;  /* the bus fails in that transfer from now */
    unsigned to_absence;  /* the chip is gone from that transfer on */
    unsigned position;
    uint8_t command;
    uint32_t address;
} chip;

static quoring_fram_t fram;
static quoring_flash_t *const flash = &world.boards[0].config.flash;

static uint8_t exchange(uint8_t byte)
{
    unsigned position = chip.position++;
    if (chip.is_absent) return chip.open_line;
    if (position == 0) {
        chip.command = byte;
        chip.address = 0;
    } else if (chip.command == READ_STATUS) {
        return chip.status;
    } else if (position <= (chip.size > 64 * KIB ? 3u : 2u)) {
        chip.address = chip.address << 8 | byte;
    } else if (chip.command == READ) {
        return chip.cells[chip.address++ % chip.size];
    } else if (chip.command == WRITE) {
        uint32_t address = chip.address++ % chip.size;
        bool is_protected = chip.status & BP0 && address >= chip.size / 4 * 3;
        if (chip.status & LATCH && !is_protected) chip.cells[address] = byte;
    }
    return chip.open_line;
}

static int transfer(void *context, const uint8_t *head, size_t head_size, const void *out, void *in, size_t size)
{
    (void)context;
    CHECK((out != NULL) + (in != NULL) == (size > 0));
    if (chip.to_failure && --chip.to_failure == 0) return HAL_ERROR;
    if (chip.to_absence && --chip.to_absence == 0) chip.is_absent = true;
    chip.position = 0;
    for (size_t at = 0; at < head_size; at++) exchange(head[at]);
    for (size_t at = 0; out && at < size; at++) exchange(((const uint8_t *)out)[at]);
    for (size_t at = 0; in && at < size; at++) ((uint8_t *)in)[at] = exchange(0xFF);
    if (chip.command == ENABLE_WRITE) chip.status |= LATCH;
    if (chip.command == DISABLE_WRITE || (chip.command == WRITE && !chip.keeps_latch)) chip.status &= ~LATCH;
    return 0;
}

static void new_chip(uint32_t size)
{
    new_world(size, 1);
    memset(&chip, 0, sizeof chip);
    chip.size = size;
    for (uint32_t at = 0; at < size; at++) chip.cells[at] = (uint8_t)random_below(256);
}

static const char *open_as(uint32_t size)
{
    fram = (quoring_fram_t){.size = size, .transfer = transfer};
    flash->page_size = size / 16;
    flash->log_pages = 13;
    return quoring_fram_open(&fram, flash);
}

static void tick(board_t *board) { board->clock_offset++; }

static void a_node_keeps_its_commands(uint32_t size)
{
    board_t *board = world.boards;
    new_chip(size);
    CHECK(!open_as(size));
    board->hook = tick;
    EXPECT(quoring_erase_and_check_port(&board->config, 0, NULL, 0), QUORING_OK);
    power_on_all();
    run_commands(board, 600);
    CHECK(!open_as(size));
    power_on_all();
    CHECK(agreed_state().applied == 600);
}

static void a_wrong_size_is_refused_and_keeps_the_log(uint32_t size, uint32_t stated)
{
    new_chip(size);
    uint32_t sum = quoring_crc32c(0, chip.cells + 256, size - 256);
    SAYS(open_as(stated), "`size`");
    CHECK(quoring_crc32c(0, chip.cells + 256, size - 256) == sum);
}

static void new_open_chip(uint8_t open_line)
{
    new_chip(32 * KIB);
    chip.open_line = open_line;
    CHECK(!open_as(chip.size));
}

static void a_fault_in_any_transfer_is_an_error(unsigned *countdown, uint8_t open_line, const char *words)
{
    uint8_t bytes[4] = {0};
    for (unsigned nth = 1; nth <= 5; nth++) {
        new_open_chip(open_line);
        *countdown = nth;
        CHECK(flash->write(&fram, 0, bytes, sizeof bytes) < 0);
    }
    new_open_chip(open_line);
    *countdown = 1;
    CHECK(flash->read(&fram, 0, bytes, sizeof bytes) < 0);
    *countdown = 1;
    SAYS(open_as(chip.size), words);
}

static void protection_is_noticed_and_the_latch_is_cleared(void)
{
    new_open_chip(0);
    chip.keeps_latch = true;
    EXPECT(flash->write(&fram, 0, "a", 1), QUORING_OK);
    CHECK(!(chip.status & LATCH));
    chip.status |= BP0;
    CHECK(flash->write(&fram, 28 * KIB, "a", 1) < 0);
    SAYS(open_as(chip.size), "write-protected");
    CHECK(!(chip.status & LATCH));
}

static void nothing_passes_the_end(void)
{
    new_open_chip(0);
    CHECK(flash->write(&fram, chip.size - flash->page_size - 1, "ab", 2) < 0);
    flash->log_pages++;
    SAYS(quoring_fram_open(&fram, flash), "leave one page");
}

static int open_pages(quoring_config_t *config, uint32_t pages)
{
    new_open_chip(0);
    config->flash.page_size = 2 * KIB;
    config->flash.log_pages = (uint16_t)(pages - 2);
    config->flash.snapshot_pages = 1;
    return quoring_fram_open(&fram, &config->flash) ? QUORING_E_FLASH : QUORING_OK;
}

int main(void)
{
    few_pages_serve_a_witness_and_a_node_is_told_to_take_five(open_pages);
    a_node_keeps_its_commands(32 * KIB);
    a_node_keeps_its_commands(64 * KIB);
    a_node_keeps_its_commands(128 * KIB);
    a_wrong_size_is_refused_and_keeps_the_log(32 * KIB, 32000);
    a_wrong_size_is_refused_and_keeps_the_log(32 * KIB, 64 * KIB);
    a_wrong_size_is_refused_and_keeps_the_log(32 * KIB, 256 * KIB);
    a_wrong_size_is_refused_and_keeps_the_log(128 * KIB, 256 * KIB);
    a_wrong_size_is_refused_and_keeps_the_log(256 * KIB, 32 * KIB);
    a_fault_in_any_transfer_is_an_error(&chip.to_failure, 0, "`transfer`");
    a_fault_in_any_transfer_is_an_error(&chip.to_absence, 0, "does not answer");
    a_fault_in_any_transfer_is_an_error(&chip.to_absence, 0xFF, "does not answer");
    protection_is_noticed_and_the_latch_is_cleared();
    nothing_passes_the_end();
    return 0;
}
