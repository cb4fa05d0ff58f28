/* The partition. A lower-priority thread erases, so that the node stays responsive. The system work
 * queue is unsuitable: it is cooperative, and many drivers spin until an erase is done. */
#include <string.h>
#include <zephyr/drivers/flash.h>
#include <zephyr/kernel.h>
#include <zephyr/storage/flash_map.h>
#include <zephyr/sys/printk.h>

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

#if defined(QUORING_HAS_OUTPUT) || defined(CONFIG_QUORING_WITHDRAWAL)
#define STALL_MATTERS
#endif

#if defined(STALL_MATTERS) && !defined(CONFIG_QUORING_ERASE_DOES_NOT_STALL)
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
#error "The devicetree does not say how long an erase stalls this chip, and with too short a time two boards can drive. Set CONFIG_QUORING_STALL_MS to the longest erase in the data sheet, such as 400 on an RP2040. If the default is right, set CONFIG_QUORING_STALL_IS_GIVEN."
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

/* errno values would be mistaken for Quoring errors. */
static int translate(int error) { return error == 0 ? QUORING_OK : QUORING_E_FLASH; }

#ifdef STALL_MATTERS

/* A slow erase is harmless while interrupts run. So a timer interrupts each erase, and the longest
 * gap between two of its interrupts is the stall. Without any stall, a gap is below TIMER_GAP_US.
 * After a stall the kernel runs all missed periods at once, so they must not be very short. */
enum { TIMER_PERIOD_MS = 5 };
#define TIMER_GAP_US (TIMER_PERIOD_MS * USEC_PER_MSEC + k_ticks_to_us_ceil32(2))
#define STATED_STALL_US (CONFIG_QUORING_STALL_MS * USEC_PER_MSEC)

static volatile uint32_t last_interrupt_us, longest_gap_us; /* of all erases since the boot */
static volatile uint32_t extra_stall_us;

uint32_t quoring_zephyr_extra_stall_us(void) { return extra_stall_us; }

static bool is_stall_exceeded(void) { return longest_gap_us > STATED_STALL_US + TIMER_GAP_US; }

static void measure_gap(struct k_timer *timer)
{
    ARG_UNUSED(timer);
    uint32_t now_us = (uint32_t)quoring_zephyr_now_us();
    longest_gap_us = MAX(longest_gap_us, now_us - last_interrupt_us);
    last_interrupt_us = now_us;
}

static K_TIMER_DEFINE(gap_timer, measure_gap, NULL);

/* The longer margin applies only during erases. If it is longer than the lease, the output would
 * otherwise stay off permanently. It includes 25 % extra, because erase times vary. */
static void prepare_for_stall(void)
{
    extra_stall_us = longest_gap_us + longest_gap_us / 4 - STATED_STALL_US;
#ifdef QUORING_HAS_OUTPUT
    quoring_zephyr_shorten_output();
#endif
#ifdef CONFIG_QUORING_WITHDRAWAL
    quoring_zephyr_withdraw_if_due();
#endif
}

/* The locks keep the time in which other threads run out of the first and the last gap. */
static int erase_page(void)
{
    if (is_stall_exceeded()) prepare_for_stall();
    unsigned int key = irq_lock();
    last_interrupt_us = (uint32_t)quoring_zephyr_now_us();
    k_timer_start(&gap_timer, K_MSEC(TIMER_PERIOD_MS), K_MSEC(TIMER_PERIOD_MS));
    irq_unlock(key);
    int error = flash_area_erase(area, erase_offset, page_size);
    key = irq_lock();
    k_timer_stop(&gap_timer);
    measure_gap(NULL);
    irq_unlock(key);
    extra_stall_us = 0;
    return error;
}

/* The node's thread calls this, because the eraser's stack may be too small for a console. */
static void report_stall(void)
{
    static uint32_t reported_us;
    if (!is_stall_exceeded() || longest_gap_us <= reported_us + reported_us / 4) return;
    reported_us = longest_gap_us;
    printk("quoring: an erase blocked interrupts for %u ms, so two boards could drive. "
           "Set CONFIG_QUORING_STALL_MS to the longest erase in the data sheet.\n",
           (unsigned int)(reported_us / USEC_PER_MSEC));
}

#else

static int erase_page(void) { return flash_area_erase(area, erase_offset, page_size); }
static void report_stall(void) {}

#endif

static void erase_pages(void *first, void *second, void *third)
{
    ARG_UNUSED(first);
    ARG_UNUSED(second);
    ARG_UNUSED(third);
    for (;;) {
        k_sem_take(&erase_wanted, K_FOREVER);
        erase_result = translate(erase_page());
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
    if (is_erasing) return QUORING_BUSY;
    report_stall();
    return erase_result;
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
