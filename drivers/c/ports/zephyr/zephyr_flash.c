/* The partition. A lower thread erases, so that the node answers the others meanwhile. The system's
 * work queue would not do: it is cooperative, and many drivers spin until an erase is done. */
#include <string.h>
#include <zephyr/drivers/flash.h>
#include <zephyr/kernel.h>
#include <zephyr/storage/flash_map.h>

#include "zephyr_parts.h"

#if !DT_HAS_CHOSEN(quoring_partition)
#error "Name a partition as `quoring,partition` in the node `chosen` of the devicetree: see quoring_zephyr.h."
#elif DT_NODE_HAS_COMPAT(DT_CHOSEN(quoring_partition), zephyr_mapped_partition)
#define AREA_ID DT_MAPPED_PARTITION_ID(DT_CHOSEN(quoring_partition))
#else
#define AREA_ID DT_FIXED_PARTITION_ID(DT_CHOSEN(quoring_partition))
#endif

static const struct flash_area *area;
static size_t page_size;

static K_SEM_DEFINE(erase_wanted, 0, 1);
static K_SEM_DEFINE(erase_done, 0, 1);
static bool is_erasing;
static uint32_t erase_offset;
static int erase_result;

#ifdef CONFIG_QUORING_STM32_GUARD
#include "../stm32/quoring_stm32.h"

static void on_nmi(void)
{
    if (!quoring_stm32_nmi()) k_panic();
}
#endif

/* The numbers of errno would be taken for other errors. */
static int translate(int error) { return error == 0 ? QUORING_OK : QUORING_E_FLASH; }

static void erase_pages(void *first, void *second, void *third)
{
    ARG_UNUSED(first);
    ARG_UNUSED(second);
    ARG_UNUSED(third);
    for (;;) {
        k_sem_take(&erase_wanted, K_FOREVER);
        erase_result = translate(flash_area_erase(area, erase_offset, page_size));
        k_sem_give(&erase_done);
        quoring_task_wake();
    }
}

K_THREAD_DEFINE(quoring_eraser, CONFIG_QUORING_ERASER_STACK_SIZE, erase_pages, NULL, NULL, NULL,
                CONFIG_QUORING_PRIORITY + 1, 0, 0);

/* Waits for an erase that an earlier node has left. */
static void finish_erase(void)
{
    if (is_erasing) k_sem_take(&erase_done, K_FOREVER);
    is_erasing = false;
}

static int erase_flash(void *context, uint32_t offset)
{
    ARG_UNUSED(context);
    if (offset != erase_offset) finish_erase();
    if (!is_erasing) {
        erase_offset = offset;
        k_sem_give(&erase_wanted);
    }
    is_erasing = k_sem_take(&erase_done, K_NO_WAIT) != 0;
    return is_erasing ? QUORING_BUSY : erase_result;
}

static int read_flash(void *context, uint32_t offset, void *bytes, size_t size)
{
    ARG_UNUSED(context);
    finish_erase();
#ifdef CONFIG_QUORING_STM32_GUARD
    if (area->fa_dev == DEVICE_DT_GET(DT_CHOSEN(zephyr_flash_controller))) {
        return quoring_stm32_read(CONFIG_FLASH_BASE_ADDRESS + (uint32_t)area->fa_off + offset, bytes, size);
    }
#endif
    return translate(flash_area_read(area, offset, bytes, size));
}

/* Some drivers need an aligned source. */
static int write_flash(void *context, uint32_t offset, const void *bytes, size_t size)
{
    ARG_UNUSED(context);
    finish_erase();
    uint64_t aligned[8];
    int error = 0;
    for (size_t at = 0; at < size && error == 0; at += sizeof aligned) {
        size_t part = MIN(size - at, sizeof aligned);
        memcpy(aligned, (const uint8_t *)bytes + at, part);
        error = flash_area_write(area, offset + at, aligned, part);
    }
    return translate(error);
}

int quoring_zephyr_flash(quoring_flash_t *flash)
{
    finish_erase();
    if (flash_area_open(AREA_ID, &area) != 0) return QUORING_E_FLASH;
    uint32_t pages = 0;
    for (size_t at = 0; at < area->fa_size; at += page_size) {
        struct flash_pages_info page;
        off_t start = area->fa_off + (off_t)at;
        if (flash_get_page_info_by_offs(area->fa_dev, start, &page) != 0) return QUORING_E_FLASH;
        if (pages == 0) page_size = page.size;
        if (page.start_offset != start || page.size != page_size || page_size > area->fa_size - at) return QUORING_E_PAGE;
        pages++;
    }
#ifdef CONFIG_QUORING_STM32_GUARD
    z_arm_nmi_set_handler(on_nmi);
#endif
    flash->page_size = (uint32_t)page_size;
    flash->word_size = MAX(flash_area_align(area), 4);
    flash->erases_to_zero = flash_area_erased_val(area) == 0;
    flash->read = read_flash;
    flash->write = write_flash;
    flash->erase = erase_flash;
    return quoring_divide_pages(flash, pages);
}
