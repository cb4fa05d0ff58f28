/* Frames that must not arrive late. They leave in order, so all have left when the last one has. */
#include "stm32_chip.h"

/* The interrupt may come this much later: after a tick, and after a write to the flash. */
enum { LATENCY_US = 300 };

/* On a bus that works, the frames have left within this time. */
enum { PATIENCE_US = 4000 };

/* A program that runs on during an erase stalls when it reads from that bank. This is the longest
 * erase of a small page. Those of the F4 and H7 take seconds, which no margin could cover. */
enum { STALL_US = 40000 };

static bool is_erasing;
static int (*erase_flash)(void *context, uint32_t offset);
static volatile bool has_handler;

/* The last frame that has a time, and the earliest time of those before it. */
static struct {
    bool is_set;
    uint8_t flags;
    uint32_t id;
    uint64_t withdrawal_us;
} last;

static bool is_waiting(void) { return last.is_set && quoring_stm32_can_holds(last.id, last.flags); }

/* Sets the alarm for the waiting frames, or withdraws them if their time has come. */
static void watch(void)
{
    quoring_stm32_clear_alarm();
    if (is_waiting()) {
        if (quoring_stm32_set_alarm(last.withdrawal_us)) return;
        quoring_stm32_can_withdraw();
        quoring_stm32_wake();
    }
    last.is_set = false;
}

void quoring_stm32_timer_interrupt(void)
{
    uint32_t mask = mask_interrupts();
    has_handler = true;
    watch();
    restore_interrupts(mask);
}

int quoring_stm32_can_send_until(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us)
{
    if (!has_handler) return QUORING_E_CALLBACK;
    if (quoring_stm32_bus()->bit_rate == 0) return QUORING_E_BUS;
    uint64_t withdrawal_us = quoring_withdrawal_time(quoring_stm32_bus(), end_us, LATENCY_US + (is_erasing ? STALL_US : 0));
    uint32_t mask = mask_interrupts();
    bool is_first = !is_waiting();
    int result = quoring_stm32_now_us() < withdrawal_us ? quoring_stm32_can_send(frame, flags) : QUORING_E_EXPIRED;
    if (result == QUORING_OK) {
        if (is_first || withdrawal_us < last.withdrawal_us) last.withdrawal_us = withdrawal_us;
        last.is_set = true;
        last.flags = flags;
        last.id = frame->id;
        watch();
    }
    restore_interrupts(mask);
    return result;
}

/* The alarm's interrupt cannot run while an erase stalls the chip. So no frame with a time may wait
 * when one begins. */
static int erase_without_frames(void *context, uint32_t offset)
{
    if (!is_erasing) {
        uint64_t end_us = quoring_stm32_now_us() + PATIENCE_US;
        while (is_waiting() && quoring_stm32_now_us() < end_us) {}
        if (is_waiting()) quoring_stm32_can_withdraw();
    }
    int result = erase_flash(context, offset);
    is_erasing = result == QUORING_BUSY;
    return result;
}

int quoring_stm32_withdrawal(quoring_config_t *config)
{
    if (config->flash.erase && config->flash.erase != erase_without_frames) {
        erase_flash = config->flash.erase;
        config->flash.erase = erase_without_frames;
    }
    has_handler = false;
    put(NVIC_ISPR, 1u << TIM2_IRQ);
    barrier();
    return has_handler ? QUORING_OK : QUORING_E_CALLBACK;
}
