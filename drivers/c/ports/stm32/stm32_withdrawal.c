/* Frames that must not arrive late. They leave in order, so all have left when the last one has. */
#include "stm32_chip.h"

/* The interrupt may come this much later: after a tick, and after a write to the flash. */
enum { LATENCY_US = 300 };

/* On a bus that works, the frames have left within this time. */
enum { PATIENCE_US = 4000 };

/* A program that keeps running during an erase stalls when it reads from that bank. This is the
 * longest erase of a small page. Those of the F4 and H7 take seconds, which no margin could
 * cover. */
enum { STALL_US = 40000 };

static bool is_erasing; /* in a bank that may contain code */
static int (*erase_flash)(void *context, uint32_t offset);
static volatile bool has_handler;

/* The last frame with a deadline in one controller, and the earliest deadline of those before
 * it. */
typedef struct {
    bool is_set;
    uint8_t flags;
    uint32_t id;
    uint64_t withdrawal_us;
    volatile uint32_t withdrawals;
} last_t;

static last_t lasts[CONTROLLERS];

static last_t *last_of(controller_t controller) { return IS_SECOND(controller) ? lasts + 1 : lasts; }

static bool is_waiting(controller_t controller)
{
    const last_t *last = last_of(controller);
    return last->is_set && quoring_stm32_can_holds(last->id, last->flags, controller);
}

static void withdraw(controller_t controller)
{
    quoring_stm32_withdraw_from(controller);
    last_of(controller)->withdrawals++;
}

/* Sets the alarm for the waiting frames, and returns true, or withdraws them if their deadline has
 * come. */
static bool set_alarm_for(controller_t controller)
{
    if (is_waiting(controller)) {
        if (quoring_stm32_set_alarm(last_of(controller)->withdrawal_us)) return true;
        withdraw(controller);
        quoring_stm32_wake();
    }
    last_of(controller)->is_set = false;
    return false;
}

/* There is one alarm, which the controller with the earlier deadline gets. */
static void watch(void)
{
    quoring_stm32_clear_alarm();
    controller_t earlier = last_of(SECOND)->withdrawal_us < last_of(FIRST)->withdrawal_us ? SECOND : FIRST;
    if (set_alarm_for(earlier)) return;
    if (CONTROLLERS == 2) set_alarm_for(earlier == FIRST ? SECOND : FIRST);
}

void quoring_stm32_timer_interrupt(void)
{
    uint32_t mask = mask_interrupts();
    has_handler = true;
    watch();
    restore_interrupts(mask);
}

/* Returns an earlier end, because the interrupt may be busy with the other controller. That can
 * take a frame to stop. */
static uint64_t allow_for_other(controller_t controller, uint64_t end_us)
{
    const quoring_can_t *other = quoring_stm32_bus(controller == FIRST ? SECOND : FIRST);
    return other->bit_rate == 0 ? end_us : quoring_withdrawal_time(other, end_us, 0);
}

static int send_until(controller_t controller, const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us)
{
    if (!has_handler) return QUORING_E_CALLBACK;
    const quoring_can_t *bus = quoring_stm32_bus(controller);
    if (bus->bit_rate == 0) return QUORING_E_BUS;
    if (CONTROLLERS == 2) end_us = allow_for_other(controller, end_us);
    uint64_t withdrawal_us = quoring_withdrawal_time(bus, end_us, LATENCY_US + (is_erasing ? STALL_US : 0));
    last_t *last = last_of(controller);
    uint32_t mask = mask_interrupts();
    bool is_alone = !is_waiting(controller);
    int result = quoring_stm32_now_us() < withdrawal_us ? quoring_stm32_send_on(controller, frame, flags) : QUORING_E_EXPIRED;
    if (result == QUORING_OK) {
        if (is_alone || withdrawal_us < last->withdrawal_us) last->withdrawal_us = withdrawal_us;
        last->is_set = true;
        last->flags = flags;
        last->id = frame->id;
        watch();
    }
    restore_interrupts(mask);
    return result;
}

int quoring_stm32_can_send_until(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us)
{
    return send_until(FIRST, frame, flags, end_us);
}

#ifdef QUORING_STM32_SECOND_CAN
int quoring_stm32_second_can_send_until(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us)
{
    return send_until(SECOND, frame, flags, end_us);
}
#endif

const volatile uint32_t *quoring_port_withdrawals(int (*send)(const quoring_can_frame_t *, uint8_t, uint64_t))
{
#ifdef QUORING_STM32_SECOND_CAN
    if (send == quoring_stm32_second_can_send_until) return &last_of(SECOND)->withdrawals;
#endif
    return send == quoring_stm32_can_send_until ? &last_of(FIRST)->withdrawals : NULL;
}

/* Waits until the frames with a deadline have left, but withdraws them at `end_us`. */
static void drain(controller_t controller, uint64_t end_us)
{
    while (is_waiting(controller) && quoring_stm32_now_us() < end_us) {}
    if (is_waiting(controller)) withdraw(controller);
}

/* The alarm's interrupt cannot run while an erase stalls the chip. So no frame with a deadline may
 * be pending when an erase starts. An erase in a separate bank stalls nothing, and needs no such
 * care. */
static int erase_without_frames(void *context, uint32_t offset)
{
    if (quoring_stm32_has_separate_bank) return erase_flash(context, offset);
    if (!is_erasing) {
        uint64_t end_us = quoring_stm32_now_us() + PATIENCE_US;
        drain(FIRST, end_us);
        if (CONTROLLERS == 2) drain(SECOND, end_us);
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
    return has_handler ? QUORING_OK : refuse(NO_TIMER_HANDLER, QUORING_E_CALLBACK);
}
