/* Implements quoring_fram.h. Its functions return NULL, or an error message. */
#include "quoring_fram.h"

enum { WRITE = 0x02, READ = 0x03, DISABLE_WRITE = 0x04, READ_STATUS = 0x05, ENABLE_WRITE = 0x06 };
enum { WRITE_ENABLED = 0x02, PROTECTED_BLOCKS = 0x0C }; /* bits of the status */
enum { MIN_PAGE = 256, REACH_OF_TWO_BYTES = 1 << 16, REACH_OF_THREE_BYTES = 1 << 24 };

/* SPI has no acknowledgment. So the first page keeps a value that an open line never shows. */
enum { PROBE = 0xA5, PROBE_ADDRESS = 1 };

static const char BUS_FAILS[] = "`transfer` has failed: check the driver of the SPI bus";
static const char NO_ANSWER[] = "the FRAM does not answer: check power, wires, chip select and the SPI mode, and wake it";
static const char IS_PROTECTED[] = "the FRAM is write-protected: clear the bits BP0 and BP1 of its status";
static const char WRONG_SIZE[] = "the FRAM does not have this `size`: give it in bytes, not in bits";
static const char WRONG_PAGES[] = "the pages need 256 bytes or more, and must leave one page of the FRAM to the port";

static const char *send_command(const quoring_fram_t *fram, uint8_t command, uint8_t *answer)
{
    return fram->transfer(fram->context, &command, 1, NULL, answer, answer ? 1 : 0) ? BUS_FAILS : NULL;
}

static const char *copy(const quoring_fram_t *fram, uint32_t address, const void *out, void *in, size_t size)
{
    uint8_t head[4] = {out ? WRITE : READ};
    size_t used = 1;
    if (fram->size > REACH_OF_TWO_BYTES) head[used++] = (uint8_t)(address >> 16);
    head[used++] = (uint8_t)(address >> 8);
    head[used++] = (uint8_t)address;
    return size && fram->transfer(fram->context, head, used, out, in, size) ? BUS_FAILS : NULL;
}

static const char *enable_write(const quoring_fram_t *fram)
{
    uint8_t status = 0;
    if (send_command(fram, ENABLE_WRITE, NULL) || send_command(fram, READ_STATUS, &status)) return BUS_FAILS;
    if (status == 0xFF || !(status & WRITE_ENABLED)) return NO_ANSWER;
    return status & PROTECTED_BLOCKS ? IS_PROTECTED : NULL;
}

static const char *store(const quoring_fram_t *fram, uint32_t address, const void *bytes, size_t size)
{
    const char *failure = enable_write(fram);
    if (!failure) failure = copy(fram, address, bytes, NULL, size);
    /* Some chips keep the latch, and noise on the bus could then write to them. */
    const char *last_failure = send_command(fram, DISABLE_WRITE, NULL);
    return failure ? failure : last_failure;
}

/* Tries the addresses, because many chips cannot tell their size. It leaves PROBE behind. */
static const char *check_size(const quoring_fram_t *fram)
{
    const uint8_t values[] = {PROBE ^ 0xFF, PROBE};
    bool is_mirrored = true;
    for (size_t at = 0; at < sizeof values; at++) {
        /* A chip with addresses of another width puts these bytes elsewhere in the first 256. */
        const uint8_t bytes[] = {0, values[at]};
        uint8_t lower = 0, upper = 0;
        const char *failure = store(fram, PROBE_ADDRESS - 1, bytes, sizeof bytes);
        if (!failure) failure = copy(fram, PROBE_ADDRESS, NULL, &lower, 1);
        if (!failure) failure = copy(fram, fram->size / 2 + PROBE_ADDRESS, NULL, &upper, 1);
        if (failure) return failure;
        if (lower != values[at]) return WRONG_SIZE;
        /* A smaller chip ignores the upper bits of an address. */
        is_mirrored &= upper == lower;
    }
    return is_mirrored ? WRONG_SIZE : NULL;
}

/* ---- The callbacks --------------------------------------------------------------------------- */

/* A chip would wrap around at its end. */
static bool fits(const quoring_fram_t *fram, uint32_t offset, size_t size)
{
    uint32_t space = fram->size - fram->first_address;
    return offset <= space && size <= space - offset;
}

static int check_answers(const quoring_fram_t *fram)
{
    uint8_t probe = 0;
    return copy(fram, PROBE_ADDRESS, NULL, &probe, 1) || probe != PROBE ? QUORING_E_FLASH : QUORING_OK;
}

static int read_fram(void *context, uint32_t offset, void *bytes, size_t size)
{
    const quoring_fram_t *fram = context;
    if (!fits(fram, offset, size) || copy(fram, fram->first_address + offset, NULL, bytes, size)) return QUORING_E_FLASH;
    return check_answers(fram);
}

static int write_fram(void *context, uint32_t offset, const void *bytes, size_t size)
{
    const quoring_fram_t *fram = context;
    if (!fits(fram, offset, size) || store(fram, fram->first_address + offset, bytes, size)) return QUORING_E_FLASH;
    return check_answers(fram);
}

const char *quoring_fram_open(quoring_fram_t *fram, quoring_flash_t *flash)
{
    if (!fram->transfer) return quoring_text(QUORING_E_CALLBACK);
    if (!fram->size || REACH_OF_THREE_BYTES % fram->size) return WRONG_SIZE;
    uint32_t pages = flash->log_pages + 2u * flash->snapshot_pages;
    if (flash->page_size < MIN_PAGE || pages >= fram->size / flash->page_size) return WRONG_PAGES;
    const char *failure = check_size(fram);
    if (failure) return failure;
    fram->first_address = flash->page_size;
    flash->context = fram;
    flash->word_size = 1;
    flash->overwrites = true;
    flash->writes_in_order = true;
    flash->read = read_fram;
    flash->write = write_fram;
    flash->erase = NULL;
    flash->sync = NULL;
    return NULL;
}
