/* The partition. A lower thread erases, so that the node answers the others meanwhile. The system's
 * work queue would not do: it is cooperative, and many drivers spin until an erase is done. */
#include <string.h>
#include <zephyr/drivers/flash.h>
#include <zephyr/kernel.h>
#include <zephyr/storage/flash_map.h>

#include "zephyr_parts.h"

#define PARTITION DT_CHOSEN(quoring_partition)

#if !DT_HAS_CHOSEN(quoring_partition)
#error "Name a partition as `quoring,partition` in the node `chosen` of the devicetree: see quoring_zephyr.h."
#elif DT_NODE_HAS_COMPAT(PARTITION, zephyr_mapped_partition)
#define AREA_ID DT_MAPPED_PARTITION_ID(PARTITION)
#define FLASH_CHIP DT_MEM_FROM_MAPPED_PARTITION(PARTITION)
#else
#define AREA_ID DT_FIXED_PARTITION_ID(PARTITION)
#define FLASH_CHIP DT_GPARENT(PARTITION)
#endif

#if defined(CONFIG_QUORING_STM32_UNGUARDED) && !defined(CONFIG_QUORING_OWN_ECC_GUARD) && \
    DT_NODE_HAS_COMPAT(FLASH_CHIP, st_stm32_nv_flash)
#error "On this STM32, a power cut during a write would make each start end in the NMI. Put `quoring,partition` on an external flash, or catch that NMI in the driver and set CONFIG_QUORING_OWN_ECC_GUARD."
#endif

#if (defined(QUORING_HAS_OUTPUT) || defined(CONFIG_QUORING_WITHDRAWAL)) && !defined(CONFIG_QUORING_ERASE_DOES_NOT_STALL)
#ifdef CONFIG_QUORING_STM32_TWO_BANKS
#define SECOND_BANK 0x100000
#define IS_IN_OTHER_BANK ((DT_REG_ADDR(PARTITION) & SECOND_BANK) && CONFIG_FLASH_LOAD_OFFSET < SECOND_BANK)
#else
#define IS_IN_OTHER_BANK false
#endif
BUILD_ASSERT(IS_IN_OTHER_BANK || DT_PROP_OR(FLASH_CHIP, max_erase_time, 0) <= CONFIG_QUORING_STALL_MS,
             "An erase can stall this chip for longer than CONFIG_QUORING_STALL_MS, and two boards would then drive. "
             "Set that to the max-erase-time of the flash, with a longer election timeout. Or put the partition "
             "into a bank without code, and set CONFIG_QUORING_ERASE_DOES_NOT_STALL.");

/* No code runs from a flash that has the plain driver for SPI. */
#if !DT_NODE_HAS_PROP(FLASH_CHIP, max_erase_time) && !DT_NODE_HAS_COMPAT(FLASH_CHIP, jedec_spi_nor) && \
    !defined(CONFIG_QUORING_STALL_IS_GIVEN)
BUILD_ASSERT(IS_IN_OTHER_BANK,
             "The devicetree does not say how long an erase stalls this chip, and with too short a time two boards "
             "would drive. Set CONFIG_QUORING_STALL_MS to the longest erase in the data sheet, such as 400 on an "
             "RP2040. If the default is right, set CONFIG_QUORING_STALL_IS_GIVEN.");
#endif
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
#ifdef CONFIG_PARTITION_MANAGER_ENABLED
    /* It numbers the partitions in its own way, so this may be another one. */
    if (area->fa_off != DT_REG_ADDR(PARTITION) || area->fa_size != DT_REG_SIZE(PARTITION)) return QUORING_E_FLASH;
#endif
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
