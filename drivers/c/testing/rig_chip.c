/* A simulated flash chip that detects misuse. */
#include "rig_parts.h"

#include <string.h>

enum { WITNESS_PAGES = 2, READ_ALIGNMENT = 4 };

static uint8_t blank_byte(const qrig_chip_t *chip) { return chip->form->overwrites || chip->form->erases_to_zero ? 0 : 0xFF; }

size_t qrig_chip_size(const quoring_flash_t *form)
{
    size_t pages = form->log_pages + 2u * form->snapshot_pages;
    return form->page_size * (pages > WITNESS_PAGES ? pages : WITNESS_PAGES);
}

void qrig_blank_chip(qrig_chip_t *chip, size_t offset, size_t size)
{
    memset(chip->bytes + offset, blank_byte(chip), size);
    memset(chip->is_written + offset, false, size);
}

static void note_misuse(qrig_chip_t *chip, const char *misuse)
{
    if (!chip->misuse) chip->misuse = misuse;
}

/* Returns whether the chip does this access. */
static bool takes(qrig_chip_t *chip, uint32_t offset, size_t size, uint32_t alignment)
{
    if (offset + size > qrig_chip_size(chip->form)) note_misuse(chip, "an access beyond its pages");
    if (offset % alignment || size % alignment) note_misuse(chip, "an access that is not aligned");
    return !chip->misuse && !chip->has_failed;
}

/* Gives some bits of a byte their new value. */
static void tear(qrig_chip_t *chip, size_t offset, uint8_t value)
{
    uint8_t *byte = &chip->bytes[offset];
    *byte ^= (uint8_t)((*byte ^ value) & qrig_draw(&chip->random, 256));
}

static void program(qrig_chip_t *chip, size_t offset, uint8_t value)
{
    /* Only the mark of a blank medium is written again, and with the same bits. */
    bool is_changed = chip->is_written[offset] && chip->bytes[offset] != value;
    if (is_changed && !chip->form->overwrites) note_misuse(chip, "a second write without an erase");
    chip->bytes[offset] = value;
    chip->is_written[offset] = true;
}

int qrig_read_chip(void *context, uint32_t offset, void *bytes, size_t size)
{
    qrig_chip_t *chip = context;
    if (!takes(chip, offset, size, READ_ALIGNMENT)) return QUORING_E_FLASH;
    memcpy(bytes, chip->bytes + offset, size);
    return QUORING_OK;
}

int qrig_write_chip(void *context, uint32_t offset, const void *bytes, size_t size)
{
    qrig_chip_t *chip = context;
    const uint8_t *values = bytes;
    if (!takes(chip, offset, size, chip->form->word_size)) return QUORING_E_FLASH;
    chip->has_failed = chip->writes_to_cut && !--chip->writes_to_cut;
    size_t written = chip->has_failed ? qrig_draw(&chip->random, size + 1) : size;
    for (size_t at = 0; at < written; at++) program(chip, offset + at, values[at]);
    if (!chip->has_failed) return QUORING_OK;
    /* Half of the cuts also tear the rest of their word. */
    size_t word = chip->form->word_size;
    size_t torn_end = written < size && qrig_draw(&chip->random, 2) ? written - written % word + word : written;
    for (size_t at = written; at < torn_end; at++) tear(chip, offset + at, values[at]);
    return QUORING_E_FLASH;
}

int qrig_erase_chip(void *context, uint32_t offset)
{
    qrig_chip_t *chip = context;
    uint32_t page = chip->form->page_size;
    if (!takes(chip, offset, page, page)) return QUORING_E_FLASH;
    qrig_blank_chip(chip, offset, page);
    return QUORING_OK;
}

void qrig_tear_page(qrig_chip_t *chip, uint32_t offset)
{
    uint32_t page = chip->form->page_size;
    if (!takes(chip, offset, page, page)) return;
    for (uint32_t at = 0; at < page; at++) tear(chip, offset + at, blank_byte(chip));
    chip->has_failed = true;
}
