/* The checks of quoring_check_port.h. Each adds one requirement to those that have passed, so that
 * a failure points to one cause. Each returns whether it has passed. */
#include "quoring_check_port.h"

#include <string.h>

enum { MAX_WORD = 32, MAX_SHIFT = 7, BLOCK = 256, LONG_WRITE = BLOCK + MAX_WORD, GUARD = 0x5A };
enum { WITNESS_PAGES = 2, CLOCK_READS = 10000000, READS_PER_IDLE = 100000, BUSY_LIMIT_US = 30000000 };

typedef enum { BLANK, PATTERN } content_t;

typedef struct {
    uint32_t offset; /* of the last access, or of the wrong byte */
    bool has_offset;
    int result;
    const char *cause;
} finding_t;

typedef struct {
    const quoring_config_t *config;
    const quoring_flash_t *flash;
    uint32_t shortest_erase_us;
    uint32_t size; /* of the flash */
    uint64_t now;
    uint64_t busy_us; /* of the last erase or sync */
    finding_t finding;
    quoring_word_t buffer[LONG_WRITE / sizeof(quoring_word_t) + 1];
} check_t;

static bool fail(check_t *check, int result, const char *cause)
{
    check->finding.result = result;
    check->finding.cause = cause;
    return false;
}

static bool succeeds(check_t *check, int result, const char *cause)
{
    if (result > 0) cause = "a callback returns a positive number: return 0, or a negative one, not the code of a HAL";
    return result == 0 || fail(check, QUORING_E_FLASH, cause);
}

/* ---- Settings, clock and link ---------------------------------------------------------------- */

static bool refuse(check_t *check, int result) { return fail(check, result, quoring_text(result)); }

static bool is_witness(const quoring_config_t *config)
{
    return config->additions.witness_code && config->additions.witness_id == config->id;
}

static bool check_settings(check_t *check)
{
    if (!check->config) return refuse(check, QUORING_E_ARGUMENT);
    const quoring_flash_t *flash = &check->config->flash;
    bool can_erase = flash->erase || flash->overwrites;
    if (!check->config->now_us || !flash->read || !flash->write || !can_erase) return refuse(check, QUORING_E_CALLBACK);
    if (!flash->word_size || MAX_WORD % flash->word_size) return refuse(check, QUORING_E_WORD);
    uint64_t pages = flash->log_pages + 2u * flash->snapshot_pages;
    if (is_witness(check->config)) pages = WITNESS_PAGES;
    bool is_whole = flash->page_size % 16 == 0 && flash->page_size % flash->word_size == 0;
    if (flash->page_size < BLOCK || !is_whole) return refuse(check, QUORING_E_PAGE);
    if (pages < WITNESS_PAGES || pages * flash->page_size > INT32_MAX) return refuse(check, QUORING_E_LOG_SPACE);
    check->flash = flash;
    check->size = (uint32_t)pages * flash->page_size;
    return true;
}

static bool read_clock(check_t *check)
{
    uint64_t before = check->now;
    check->now = check->config->now_us(check->config->clock_context);
    return check->now >= before || fail(check, QUORING_E_CLOCK, "the clock went back: extend its counter to 64 bits");
}

/* Lets lower-priority tasks run, and simulated time advance. */
static void idle(const check_t *check)
{
    const quoring_additions_t *additions = &check->config->additions;
    if (additions->idle) additions->idle(additions->idle_context);
}

static bool check_clock_runs(check_t *check)
{
    if (!read_clock(check)) return false;
    uint64_t begin = check->now;
    for (uint32_t reads = 0; reads < CLOCK_READS; reads++) {
        if (!read_clock(check)) return false;
        if (check->now > begin) return true;
        if (reads % READS_PER_IDLE == 0) idle(check);
    }
    return fail(check, QUORING_E_CLOCK_STOOD, "the clock does not run: start its timer first");
}

static bool check_link(check_t *check)
{
    const quoring_link_t *link = &check->config->link;
    if (!link->receive || link->receive(link->context, check->buffer, BLOCK) <= BLOCK) return true;
    return fail(check, QUORING_E_FRAME, "`receive` returns more than `size`: return 0 if there is no frame, not -1");
}

/* ---- Accesses -------------------------------------------------------------------------------- */

/* The pattern has no period that a wrong address could hide behind, and no byte of it is blank. */
static uint8_t byte_at(const check_t *check, uint32_t offset, content_t content)
{
    if (content == PATTERN) return (uint8_t)(1 + quoring_crc32c(0, &offset, sizeof offset) % 254);
    return check->flash->overwrites || check->flash->erases_to_zero ? 0 : 0xFF;
}

/* Returns the size of the next piece: it has at most `limit` bytes, and stays in one page. */
static uint32_t piece_at(const check_t *check, uint32_t offset, uint32_t end, uint32_t limit)
{
    uint32_t rest_of_page = check->flash->page_size - offset % check->flash->page_size;
    if (limit > rest_of_page) limit = rest_of_page;
    return limit < end - offset ? limit : end - offset;
}

/* Calls `attempt` until it is no longer busy. */
static bool await(check_t *check, int (*attempt)(const check_t *), const char *cause)
{
    if (!read_clock(check)) return false;
    for (uint64_t begin = check->now; check->now - begin < BUSY_LIMIT_US;) {
        int result = attempt(check);
        if (!read_clock(check)) return false;
        check->busy_us = check->now - begin;
        if (result != QUORING_BUSY) return succeeds(check, result, cause);
        idle(check);
    }
    return fail(check, QUORING_E_FLASH, "`erase` or `sync` stays busy: the error code of a HAL is often 1, which means "
                "QUORING_BUSY, so return a negative number");
}

static int try_erase(const check_t *check) { return check->flash->erase(check->flash->context, check->finding.offset); }
static int try_sync(const check_t *check) { return check->flash->sync(check->flash->context); }
static bool sync_flash(check_t *check) { return !check->flash->sync || await(check, try_sync, "`sync` fails"); }

/* Reads to an address that is `shift` bytes after an aligned one, and compares. */
static bool read_piece(check_t *check, uint32_t offset, uint32_t size, unsigned shift, content_t content,
                       const char *cause)
{
    uint8_t *bytes = memset((uint8_t *)check->buffer + shift, GUARD, size + 1);
    check->finding.offset = offset;
    check->finding.has_offset = true;
    int result = check->flash->read(check->flash->context, offset, bytes, size);
    if (!succeeds(check, result, "`read` fails: it must reach all pages, at any multiple of 4")) return false;
    if (bytes[size] != GUARD) return fail(check, QUORING_E_FLASH, "`read` copies more than `size` bytes");
    for (uint32_t at = 0; at < size; at++) {
        check->finding.offset = offset + at;
        if (bytes[at] != byte_at(check, offset + at, content)) return fail(check, QUORING_E_FLASH, cause);
    }
    return true;
}

static bool write_piece(check_t *check, uint32_t offset, uint32_t size, unsigned shift, content_t content,
                        const char *cause)
{
    uint8_t *bytes = (uint8_t *)memset(check->buffer, GUARD, sizeof check->buffer) + shift;
    for (uint32_t at = 0; at < size; at++) bytes[at] = byte_at(check, offset + at, content);
    check->finding.offset = offset;
    check->finding.has_offset = true;
    return succeeds(check, check->flash->write(check->flash->context, offset, bytes, size), cause);
}

static bool holds(check_t *check, uint32_t offset, uint32_t size, content_t content, const char *cause)
{
    for (uint32_t end = offset + size; offset < end; offset += size) {
        size = piece_at(check, offset, end, MAX_WORD - offset % MAX_WORD);
        if (!read_piece(check, offset, size, 0, content, cause)) return false;
    }
    return true;
}

/* Writes in aligned pieces of up to `limit` bytes, and reads them back. */
static bool fill(check_t *check, uint32_t offset, uint32_t size, uint32_t limit, content_t content, const char *cause)
{
    for (uint32_t at = offset; at < offset + size;) {
        uint32_t piece = piece_at(check, at, offset + size, limit - at % limit);
        if (!write_piece(check, at, piece, 0, content, cause)) return false;
        at += piece;
    }
    return holds(check, offset, size, content, cause);
}

static const char WRITE_FAILS[] = "`write` fails, or `read` returns other bytes: check address, `word_size`, write "
                                  "protection and caches. Flash that a tool has filled must be erased first";

static bool erase(check_t *check, uint32_t offset)
{
    uint32_t page = check->flash->page_size;
    if (check->flash->overwrites) return fill(check, offset, page, MAX_WORD, BLANK, WRITE_FAILS);
    check->finding.offset = offset;
    check->finding.has_offset = true;
    return await(check, try_erase, "`erase` fails: check `page_size`, the address and write protection") &&
           holds(check, offset, 16, BLANK, "a page is not blank after `erase`: check `erases_to_zero`, the address "
                 "and caches, and return QUORING_BUSY until it is done") &&
           holds(check, offset, page, BLANK, "`erase` clears less than `page_size`");
}

static bool erase_all(check_t *check)
{
    for (uint32_t offset = 0; offset < check->size; offset += check->flash->page_size) {
        if (!erase(check, offset)) return false;
    }
    return sync_flash(check);
}

/* ---- The flash ------------------------------------------------------------------------------- */

static bool check_blank(check_t *check)
{
    static const char cause[] = "the flash is not blank, so it was not checked. If it holds no log that you need, call "
                                "quoring_erase_and_check_port() once";
    if (holds(check, 0, check->size, BLANK, cause)) return true;
    if (check->finding.cause == cause) check->finding.result = QUORING_E_NOT_BLANK;
    return false;
}

/* A chip that does not answer looks blank, and may contain a log. So the first write goes to the
 * last bytes, which a snapshot hardly reaches, and nothing else changes unless they read back. */
static bool check_answers(check_t *check)
{
    return fill(check, check->size - MAX_WORD, MAX_WORD, MAX_WORD, PATTERN, WRITE_FAILS);
}

/* Fills the rest of the flash with the pattern. */
static bool check_addresses(check_t *check)
{
    static const char cause[] = "a write has changed another offset: the flash is smaller than its pages, or the port "
                                "computes a wrong address";
    for (uint32_t offset = 0; offset < check->size - MAX_WORD;) {
        uint32_t size = piece_at(check, offset, check->size - MAX_WORD, MAX_WORD);
        if (!holds(check, offset, size, BLANK, cause)) return false;
        if (!fill(check, offset, size, MAX_WORD, PATTERN, WRITE_FAILS)) return false;
        offset += size;
    }
    return sync_flash(check) && holds(check, 0, check->size, PATTERN, cause);
}

static bool check_reads(check_t *check)
{
    static const char cause[] = "`read` must take any multiple of 4 as offset and size, and an unaligned `bytes`";
    for (unsigned shift = 0; shift <= MAX_SHIFT; shift++) {
        uint32_t offset = 4 * shift;
        uint32_t size = piece_at(check, offset, check->size, LONG_WRITE);
        if (!read_piece(check, offset, 4, shift, PATTERN, cause)) return false;
        if (!read_piece(check, offset, size, shift, PATTERN, cause)) return false;
    }
    return true;
}

/* Erases one page after the other, while the next one still has the pattern. */
static bool check_erases(check_t *check)
{
    static const char cause[] = "`erase` clears more than `page_size`: set it to the size of the chip's sectors";
    uint32_t page = check->flash->page_size;
    for (uint32_t offset = 0; offset < check->size; offset += page) {
        if (!erase(check, offset)) return false;
        if (offset + page < check->size && !holds(check, offset + page, page, PATTERN, cause)) return false;
        if (!check->flash->overwrites && check->busy_us < check->shortest_erase_us) {
            check->finding.offset = offset;
            return fail(check, QUORING_E_CLOCK_STOOD, "the clock shows too little time for an erase: let it read a "
                        "hardware counter, not a tick, and return microseconds");
        }
    }
    return true;
}

static bool check_single_words(check_t *check)
{
    static const char cause[] = "`write` cannot program a single word: check `word_size`, and pad with blank bytes";
    return fill(check, 0, MAX_WORD, check->flash->word_size, PATTERN, cause) &&
           holds(check, MAX_WORD, BLOCK - MAX_WORD, BLANK, cause);
}

static bool check_unaligned_sources(check_t *check)
{
    static const char cause[] = "`write` must take an unaligned `bytes`: copy each word with memcpy";
    for (unsigned shift = 1; shift <= MAX_SHIFT; shift++) {
        if (!write_piece(check, shift * MAX_WORD, MAX_WORD, shift, PATTERN, cause)) return false;
    }
    return holds(check, 0, BLOCK, PATTERN, cause);
}

static bool check_long_write(check_t *check)
{
    static const char cause[] = "`write` must take many words, and split them at the chip's blocks of 256 bytes";
    uint32_t offset = check->flash->page_size + MAX_WORD;
    uint32_t size = piece_at(check, offset, check->size, LONG_WRITE);
    return write_piece(check, offset, size, 0, PATTERN, cause) && holds(check, offset, size, PATTERN, cause);
}

static bool check_flash(check_t *check)
{
    if (!check_answers(check)) return false;
    if (check_addresses(check) && check_reads(check) && check_erases(check) && check_single_words(check) &&
        check_unaligned_sources(check) && check_long_write(check)) {
        return erase_all(check);
    }
    /* The next check should find blank flash, and the report keeps the first failure. */
    finding_t first = check->finding;
    erase_all(check);
    check->finding = first;
    return false;
}

/* ---- The report ------------------------------------------------------------------------------ */

static void append(char *text, size_t size, const char *more)
{
    size_t used = strlen(text);
    while (*more && used + 1 < size) text[used++] = *more++;
    text[used] = 0;
}

static int report(const finding_t *finding, char *text, size_t size)
{
    if (!text || !size) return finding->result;
    text[0] = 0;
    if (finding->result != QUORING_OK && finding->has_offset) {
        append(text, size, "at offset 0x");
        for (int shift = 28; shift >= 0; shift -= 4) {
            const char digit[] = {"0123456789ABCDEF"[finding->offset >> shift & 15], 0};
            append(text, size, digit);
        }
        append(text, size, ", ");
    }
    append(text, size, finding->result == QUORING_OK ? "the port has passed all checks" : finding->cause);
    return finding->result;
}

static int run(const quoring_config_t *config, uint32_t shortest_erase_us, bool (*prepare)(check_t *), char *text,
               size_t size)
{
    check_t check = {.config = config, .shortest_erase_us = shortest_erase_us};
    if (check_settings(&check) && check_clock_runs(&check) && check_link(&check) && prepare(&check)) check_flash(&check);
    return report(&check.finding, text, size);
}

int quoring_check_port(const quoring_config_t *config, uint32_t shortest_erase_us, char *text, size_t size)
{
    return run(config, shortest_erase_us, check_blank, text, size);
}

int quoring_erase_and_check_port(const quoring_config_t *config, uint32_t shortest_erase_us, char *text, size_t size)
{
    return run(config, shortest_erase_us, erase_all, text, size);
}
