/* A mock of Zephyr, with the port on it. The flash driver spins and needs alignment, the counter
 * has 24 bits, the CAN controller sends its newest frame first, only the first filter that fits
 * gets a frame, and a fatal error or a reboot leaves the pin as it is. The argument chooses the
 * driver for CAN: `bxcan`, which is the default, `m_can` or `mcp2515`. With `stalls`, it tests long
 * erases without a node. */
#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <zephyr/drivers/can.h>
#include <zephyr/drivers/counter.h>
#include <zephyr/drivers/entropy.h>
#include <zephyr/drivers/flash.h>
#include <zephyr/drivers/gpio.h>
#include <zephyr/drivers/hwinfo.h>
#include <zephyr/pm/policy.h>
#include <zephyr/shell/shell.h>
#include <zephyr/storage/flash_map.h>
#include <zephyr/sys/printk.h>

#include "../common/quoring_port.h"
#include "bench.h"
#include "quoring_zephyr.h"

const struct device quoring_clock = {true}, zephyr_canbus = {true}, zephyr_entropy = {true}, zephyr_user = {true};

/* ---- Kernel and ids -------------------------------------------------------------------------- */

int k_msgq_get(queue_t *queue, void *item, k_timeout_t timeout) { return queue_take(queue, item, timeout.ticks) ? 0 : -EAGAIN; }

int k_msgq_put(queue_t *queue, const void *item, k_timeout_t timeout)
{
    assert(timeout.ticks == 0);
    return queue_put(queue, item) ? 0 : -ENOMSG;
}

k_spinlock_key_t k_spin_lock(struct k_spinlock *lock)
{
    assert(!lock->is_held);
    lock->is_held = true;
    return masks++;
}

void k_spin_unlock(struct k_spinlock *lock, k_spinlock_key_t key)
{
    lock->is_held = false;
    masks = key;
}

static unsigned locked_states;
static char console[256];

void pm_policy_state_lock_get(enum pm_state state, uint8_t substate) { locked_states |= 1u << state; }

void printk(const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(console + strlen(console), sizeof console - strlen(console), format, arguments);
    va_end(arguments);
}

static struct k_timer *running_timer;

/* The first period begins at the next tick. */
void k_timer_start(struct k_timer *timer, k_timeout_t duration, k_timeout_t period)
{
    timer->ticks_left = duration.ticks + 1;
    timer->period = period.ticks;
    running_timer = timer;
}

void k_timer_stop(struct k_timer *timer) { running_timer = NULL; }

static void run_timer(void)
{
    if (!running_timer || true_us % TICK_US != 0 || --running_timer->ticks_left > 0) return;
    running_timer->ticks_left = running_timer->period;
    running_timer->expire(running_timer);
}

ssize_t hwinfo_get_device_id(uint8_t *bytes, size_t size)
{
    memset(bytes, 0x42, MIN(size, 12));
    return (ssize_t)MIN(size, 12);
}

int entropy_get_entropy(const struct device *device, uint8_t *bytes, uint16_t size)
{
    static int calls;
    memset(bytes, ++calls, size);
    return 0;
}

/* ---- Flash, whose first pages are smaller ---------------------------------------------------- */

enum { FIRST_FULL_PAGE = 4 * PAGE };
static struct flash_area partition;
static bool is_erasing;
static bool tests_stalls; /* without the bench, and so without its flash */
static uint32_t spinning_us = ERASE_US, stalling_us; /* the RP2040's driver erases with interrupts locked */
off_t described_offset;
size_t described_size;

int flash_area_open(uint8_t id, const struct flash_area **area)
{
    *area = &partition;
    return 0;
}

int flash_get_page_info_by_offs(const struct device *device, off_t offset, struct flash_pages_info *page)
{
    page->size = offset < FIRST_FULL_PAGE ? PAGE / 2 : PAGE;
    page->start_offset = offset - offset % (off_t)page->size;
    return 0;
}

int flash_area_read(const struct flash_area *area, off_t offset, void *bytes, size_t size)
{
    assert(!is_erasing);
    return chip_read((size_t)offset, bytes, size) ? 0 : -EIO;
}

int flash_area_write(const struct flash_area *area, off_t offset, const void *bytes, size_t size)
{
    assert(!is_erasing);
    assert(((size_t)offset | (uintptr_t)bytes | size) % flash_area_align(area) == 0);
    return chip_write((size_t)offset, bytes, size) ? 0 : -EIO;
}

int flash_area_erase(const struct flash_area *area, off_t offset, size_t size)
{
    is_erasing = true;
    stall(stalling_us);
    compute(spinning_us);
    is_erasing = false;
    return tests_stalls || chip_erase((size_t)offset, size) ? 0 : -EIO;
}

/* ---- Counter and pin ------------------------------------------------------------------------- */

static uint32_t top;
static bool is_counting;
static bool is_pin_output;
static struct counter_alarm_cfg alarm;
static uint64_t alarm_us; /* 0 if there is none */

uint32_t counter_get_top_value(const struct device *device) { return top; }

int counter_start(const struct device *device)
{
    if (is_counting) return -EALREADY;
    is_counting = true;
    return 0;
}

int counter_get_value(const struct device *device, uint32_t *value)
{
    *value = is_counting ? counter_us_to_ticks(device, true_us) & top : 0;
    return 0;
}

int counter_set_channel_alarm(const struct device *device, uint8_t channel, const struct counter_alarm_cfg *settings)
{
    if (alarm_us) return -EBUSY;
    if (settings->ticks > top) return -EINVAL;
    alarm = *settings;
    alarm_us = true_us + (uint64_t)alarm.ticks * SECOND / counter_get_frequency(device);
    return 0;
}

int counter_cancel_channel_alarm(const struct device *device, uint8_t channel)
{
    alarm_us = 0;
    return 0;
}

int gpio_pin_configure_dt(const struct gpio_dt_spec *pin, int flags)
{
    is_pin_output = flags == GPIO_OUTPUT_INACTIVE;
    return 0;
}

int gpio_pin_set_dt(const struct gpio_dt_spec *pin, int level)
{
    is_output_on = is_pin_output && level;
    return 0;
}

/* ---- CAN ------------------------------------------------------------------------------------- */

enum { MAILBOXES = 3 };
static enum can_state state = CAN_STATE_STOPPED;
static struct {
    struct can_filter filter;
    can_rx_callback_t callback;
} filters[2];
static struct {
    packet_t packet;
    can_tx_callback_t callback;
    void *context;
} mailboxes[MAILBOXES];
static int full_mailboxes;
static bool fails_at_next_frame, fails_at_next_start = true;
static bool is_shorted;
static bool is_stuck; /* a dominant level keeps the controller within a frame */
static uint64_t recovery_us;

/* What the drivers do with waiting frames at bus-off. Those for FlexCAN, the SJA1000 and the
 * MCP251xFD are like that for M_CAN. */
static const struct {
    const char *name;
    bool reports_frames, keeps_frames;
} drivers[] = {{"bxcan", true, true}, {"m_can", true, false}, {"mcp2515", false, true}}, *driver = drivers;

/* A driver reports each frame once at most. */
static void report(int mailbox, int error)
{
    can_tx_callback_t callback = mailboxes[mailbox].callback;
    mailboxes[mailbox].callback = NULL;
    if (callback && !is_halted) callback(NULL, error, mailboxes[mailbox].context);
}

uint8_t can_dlc_to_bytes(uint8_t code) { return code == 15 ? 64 : code; }

int can_set_bitrate(const struct device *device, uint32_t bit_rate)
{
    assert(bit_rate == BIT_RATE);
    return state == CAN_STATE_STOPPED ? 0 : -EBUSY;
}

int can_start(const struct device *device)
{
    if (state != CAN_STATE_STOPPED) return -EALREADY;
    bool fails = fails_at_next_start || is_shorted;
    fails_at_next_start = false;
    if (fails) return -EIO;
    state = CAN_STATE_ERROR_ACTIVE;
    return 0;
}

int can_stop(const struct device *device)
{
    assert(masks == 0);
    if (state == CAN_STATE_STOPPED) return -EALREADY;
    if (is_stuck) return -EIO;
    state = CAN_STATE_STOPPED;
    fails_at_next_start = true; /* as on a shorted bus */
    while (full_mailboxes > 0) report(--full_mailboxes, -ENETDOWN);
    return 0;
}

int can_get_state(const struct device *device, enum can_state *result, void *errors)
{
    *result = state;
    return 0;
}

int can_add_rx_filter(const struct device *device, can_rx_callback_t callback, void *context, const struct can_filter *wanted)
{
    if (wanted->mask > CAN_STD_ID_MASK) return -EINVAL;
    int id = filters[0].callback ? 1 : 0;
    if (filters[id].callback) return -ENOSPC;
    filters[id].filter = *wanted;
    filters[id].callback = callback;
    return id;
}

void can_remove_rx_filter(const struct device *device, int id) { filters[id].callback = NULL; }

static void pass_to_filter(struct can_frame *frame)
{
    for (int id = 0; id < 2; id++) {
        const struct can_filter *filter = &filters[id].filter;
        bool has_same_format = !(frame->flags & CAN_FRAME_IDE) == !(filter->flags & CAN_FILTER_IDE);
        if (!filters[id].callback || !has_same_format || ((frame->id ^ filter->id) & filter->mask)) continue;
        filters[id].callback(NULL, frame, NULL);
        return;
    }
}

int can_send(const struct device *device, const struct can_frame *frame, k_timeout_t timeout, can_tx_callback_t callback, void *context)
{
    assert(timeout.ticks == 0);
    assert(frame->flags == 0);
    if (state != CAN_STATE_ERROR_ACTIVE) return -ENETUNREACH;
    if (full_mailboxes == MAILBOXES) return -EAGAIN;
    packet_t *packet = &mailboxes[full_mailboxes].packet;
    *packet = (packet_t){.id = frame->id, .size = frame->dlc};
    memcpy(packet->bytes, frame->data, packet->size);
    mailboxes[full_mailboxes].callback = callback;
    mailboxes[full_mailboxes++].context = context;
    return 0;
}

/* A classic frame of 8 bytes may have the length code 15. A remote frame follows each frame. */
static void deliver(const packet_t *packet)
{
    if (state != CAN_STATE_ERROR_ACTIVE || is_stalled) return;
    struct can_frame frame = {.id = packet->id, .dlc = packet->size == 8 ? 15 : (uint8_t)packet->size};
    memcpy(frame.data, packet->bytes, packet->size);
    pass_to_filter(&frame);
    pass_to_filter(&(struct can_frame){.id = packet->id, .dlc = 8, .flags = CAN_FRAME_RTR});
}

static void go_bus_off(bool reports_frames, bool keeps_frames)
{
    state = CAN_STATE_BUS_OFF;
    recovery_us = true_us + STEP_US;
    for (int mailbox = 0; reports_frames && mailbox < full_mailboxes; mailbox++) report(mailbox, -ENETUNREACH);
    if (!keeps_frames) full_mailboxes = 0;
}

static void run_controller(void)
{
    if (state == CAN_STATE_BUS_OFF && true_us > recovery_us) state = CAN_STATE_ERROR_ACTIVE;
    if (full_mailboxes == 0 || state == CAN_STATE_BUS_OFF || is_stuck) return;
    if (fails_at_next_frame) {
        fails_at_next_frame = false;
        go_bus_off(false, false);
    } else if (is_shorted) {
        go_bus_off(driver->reports_frames, driver->keeps_frames);
    } else if (bench_send(&mailboxes[full_mailboxes - 1].packet)) {
        report(--full_mailboxes, 0);
    }
}

/* ---- The shell ------------------------------------------------------------------------------- */

extern const struct shell_command *shell_quoring;
static char screen[8192];

void shell_print(const struct shell *shell, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(screen + strlen(screen), sizeof screen - strlen(screen), format, arguments);
    va_end(arguments);
}

static bool shows(const char *name, const char *text)
{
    const struct shell_command *command = shell_quoring;
    while (strcmp(command->name, name) != 0) command++;
    screen[0] = 0;
    command->run(NULL, 0, NULL);
    return strstr(screen, text);
}

static void the_shell_shows_the_node(void)
{
    assert(shows("status", " leads"));
    assert(shows("peers", " ms ago"));
    assert(shows("counters", "can_"));
}

/* ---- The other tests of this port ------------------------------------------------------------ */

static uint32_t heard_ids;

static void hear(const quoring_can_frame_t *frame, uint8_t flags) { heard_ids += frame->id + flags; }

static void the_listener_gets_the_frames_of_other_devices(void)
{
    masks++;
    pass_to_filter(&(struct can_frame){.id = FIRST_ID, .flags = CAN_FRAME_IDE});
    pass_to_filter(&(struct can_frame){.id = 0x100});
    pass_to_filter(&(struct can_frame){.id = 0x200, .flags = CAN_FRAME_RTR});
    masks--;
    assert(heard_ids == FIRST_ID + QUORING_CAN_EXTENDED + 0x100);
}

static void a_lease_that_is_shorter_than_the_stall_is_reported(void)
{
    quoring_zephyr_drive_until(quoring_zephyr_now_us() + SECOND);
    quoring_zephyr_drive_until(0);
    assert(console[0] == 0);
    quoring_zephyr_drive_until(quoring_zephyr_now_us() + CONFIG_QUORING_STALL_MS * USEC_PER_MSEC);
    assert(!is_output_on && strstr(console, "CONFIG_QUORING_STALL_MS"));
}

/* The port's own start has failed just before, so it makes a pause. */
static void a_frame_is_withdrawn_in_time_after_the_program_has_started_the_controller(void)
{
    const quoring_can_frame_t frame = {.id = DRIVE_ID};
    const uint32_t latency_us = CONFIG_QUORING_STALL_MS * USEC_PER_MSEC + 3 * TICK_US;
    assert(quoring_task_lock());
    for (int round = 0; round < 2; round++) {
        is_shorted = true;
        uint32_t withdrawals = *quoring_port_withdrawals(quoring_zephyr_can_send_until);
        assert(quoring_zephyr_can_send_until(&frame, 0, quoring_zephyr_now_us() + latency_us) == QUORING_OK);
        sleep_ticks(3);
        assert(*quoring_port_withdrawals(quoring_zephyr_can_send_until) == withdrawals + 1);
        is_shorted = false;
        assert(can_start(&zephyr_canbus) == 0); /* so it was stopped */
    }
    quoring_task_unlock();
}

static void run_own_tests(void)
{
    assert(locked_states >> PM_STATE_SUSPEND_TO_IDLE == 7);
    the_shell_shows_the_node();
    the_listener_gets_the_frames_of_other_devices();
    a_lease_that_is_shorter_than_the_stall_is_reported();
    a_frame_is_withdrawn_in_time_after_the_program_has_started_the_controller();
}

/* ---- Crashes, as the linker leads them through the port -------------------------------------- */

void __wrap_z_fatal_error(unsigned int reason, const void *registers);
void __wrap_sys_reboot(int type);
void __wrap_sys_poweroff(void);

FUNC_NORETURN static void reset_controller_and_halt(void)
{
    full_mailboxes = 0;
    bench_halt();
}

void __real_z_fatal_error(unsigned int reason, const void *registers) { bench_halt(); }
void __real_sys_reboot(int type) { reset_controller_and_halt(); }
void __real_sys_poweroff(void) { reset_controller_and_halt(); }

void sys_reboot(int type) { __wrap_sys_reboot(type); }

static void fail_an_assertion(void) { __wrap_z_fatal_error(0, NULL); }
static void reboot(void) { sys_reboot(0); }

static void fail_an_assertion_after_bus_off(void)
{
    is_shorted = true;
    sleep_ticks(1);
    is_shorted = false;
    fail_an_assertion();
}

/* Only a reboot can then withdraw the frame. */
static void make_the_controller_unable_to_stop(void)
{
    is_stuck = true;
    sleep_ticks(5 * SECOND / TICK_US);
}

static void (*const crashes[])(void) = {fail_an_assertion, fail_an_assertion_after_bus_off, reboot, __wrap_sys_poweroff,
                                        make_the_controller_unable_to_stop, NULL};

/* ---- The program ----------------------------------------------------------------------------- */

static uint64_t last_on_us, last_waiting_us; /* of the output, and of a frame in the controller */

void run_hardware(void)
{
    if (is_output_on) last_on_us = true_us;
    if (full_mailboxes > 0) last_waiting_us = true_us;
    if (!tests_stalls) bench_step();
    if (is_halted) run_controller();
    if (is_stalled) return;
    run_timer();
    if (alarm_us && true_us >= alarm_us) {
        alarm_us = 0;
        alarm.callback(NULL, 0, 0, NULL);
    }
    run_controller();
}

static int open_at(quoring_config_t *config, off_t offset, size_t size)
{
    partition = (struct flash_area){.fa_off = offset, .fa_size = size};
    described_offset = offset;
    described_size = size;
    return quoring_zephyr_open(config);
}

static int open_pages(quoring_config_t *config, uint32_t pages)
{
    top = 0xFFFFFF;
    return open_at(config, FIRST_FULL_PAGE, pages * PAGE);
}

static void open_port(quoring_config_t *config, quoring_can_t *can)
{
    top = 0xFFFF;
    assert(quoring_zephyr_open(config) == QUORING_E_CLOCK_STOOD);
    top = 0xFFFFFF;
    assert(open_at(config, FIRST_FULL_PAGE - PAGE, PAGES * PAGE) == QUORING_E_PAGE);
    assert(open_at(config, FIRST_FULL_PAGE + 8, PAGES * PAGE) == QUORING_E_PAGE);
    assert(open_at(config, FIRST_FULL_PAGE, PAGES * PAGE - 8) == QUORING_E_PAGE);
    assert(open_at(config, FIRST_FULL_PAGE, PAGE) == QUORING_E_LOG_SPACE);
    described_offset += PAGE;
    assert(quoring_zephyr_open(config) == QUORING_E_FLASH);
    assert(open_at(config, FIRST_FULL_PAGE, PAGES * PAGE) == QUORING_OK);
    assert(quoring_zephyr_output() == QUORING_OK);
    assert(quoring_zephyr_can(&(quoring_can_t){.flags = QUORING_CAN_FD}) == QUORING_E_BUS);
    /* The first start has the filter for the cluster, and the second has the listener. */
    static int starts;
    assert(quoring_zephyr_can_with_listener(can, starts++ == 0 ? NULL : hear) == QUORING_OK);
    assert(shows("status", "no node runs"));
}

static void fail_bus(void) { fails_at_next_frame = true; }

/* ---- Erases that are longer than CONFIG_QUORING_STALL_MS ------------------------------------- */

enum { STALL_US = CONFIG_QUORING_STALL_MS * USEC_PER_MSEC, LONG_STALL_US = 4 * STALL_US, LEASE_US = 15 * STALL_US };

static quoring_config_t own_config = {.size = sizeof own_config};

static void erase(uint32_t stalls_us, uint32_t spins_us)
{
    stalling_us = stalls_us;
    spinning_us = spins_us;
    int result;
    while ((result = own_config.flash.erase(NULL, 0)) == QUORING_BUSY) sleep_ticks(1);
    assert(result == QUORING_OK);
}

static bool can_drive_for(uint32_t us)
{
    quoring_zephyr_drive_until(quoring_zephyr_now_us() + us);
    return is_output_on;
}

static void a_slow_erase_and_one_of_the_stated_stall_change_nothing(void)
{
    for (uint32_t phase_us = 0; phase_us < TICK_US; phase_us += STEP_US) {
        compute(phase_us);
        assert(can_drive_for(STALL_US + SECOND + 10 * TICK_US));
        erase(0, SECOND);
        assert(is_output_on);
        erase(STALL_US, 3 * TICK_US);
    }
    assert(console[0] == 0);
}

static void a_longer_stall_is_reported_once(void)
{
    erase(LONG_STALL_US, 0);
    assert(strstr(console, "for 400 ms") && strstr(console, "CONFIG_QUORING_STALL_MS"));
    console[0] = 0;
    erase(LONG_STALL_US, 0);
    assert(console[0] == 0);
}

/* The bus is shorted, so the frame waits. */
static void output_and_frames_then_end_in_time_whenever_an_erase_begins(void)
{
    for (uint32_t early_us = 0; early_us < LEASE_US; early_us += 3 * TICK_US) {
        while (state != CAN_STATE_ERROR_ACTIVE) {
            can_start(&zephyr_canbus);
            sleep_ticks(1);
        }
        uint64_t end_us = quoring_zephyr_now_us() + LEASE_US, true_end_us = true_us + LEASE_US;
        is_shorted = true;
        quoring_zephyr_drive_until(end_us);
        assert(quoring_zephyr_can_send_until(&(quoring_can_frame_t){.id = DRIVE_ID}, 0, end_us) == QUORING_OK);
        compute(LEASE_US - early_us);
        erase(LONG_STALL_US + STALL_US / 2, 0);
        assert(is_output_on || early_us < 3 * LONG_STALL_US);
        compute(SECOND);
        assert(last_on_us <= true_end_us && last_waiting_us <= true_end_us);
        is_shorted = false;
    }
}

static void a_lease_below_that_stall_still_drives_between_erases(void)
{
    assert(can_drive_for(2 * STALL_US));
    erase(LONG_STALL_US, 0);
    assert(can_drive_for(2 * STALL_US));
}

static void an_erase_does_not_bring_back_an_output_that_a_crash_has_ended(void)
{
    assert(can_drive_for(10 * SECOND));
    quoring_zephyr_handle_crash();
    erase(LONG_STALL_US, 0);
    assert(!is_output_on);
}

static void test_stalls(void)
{
    open_port(&own_config, &(quoring_can_t){.first_id = FIRST_ID, .bit_rate = BIT_RATE});
    a_slow_erase_and_one_of_the_stated_stall_change_nothing();
    a_longer_stall_is_reported_once();
    output_and_frames_then_end_in_time_whenever_an_erase_begins();
    a_lease_below_that_stall_still_drives_between_erases();
    an_erase_does_not_bring_back_an_output_that_a_crash_has_ended();
    exit(0);
}

void quoring_main(void)
{
    if (tests_stalls) test_stalls();
    bench_run(&(port_t){true, open_port, quoring_zephyr_drive_until, quoring_zephyr_can_send_until, crashes, deliver,
                        fail_bus, run_own_tests, open_pages, &is_shorted, quoring_zephyr_can_with_listener});
}

static void enter(void *thread) { ((struct k_thread *)thread)->entry(NULL, NULL, NULL); }

int main(int count, char **words)
{
    tests_stalls = count > 1 && strcmp(words[1], "stalls") == 0;
    while (count > 1 && !tests_stalls && strcmp(driver->name, words[1]) != 0) assert(++driver < drivers + ARRAY_SIZE(drivers));
    extern struct k_thread quoring_thread, quoring_eraser, quoring_withdrawer;
    spawn(enter, &quoring_thread, -quoring_thread.priority);
    spawn(enter, &quoring_eraser, -quoring_eraser.priority);
    spawn(enter, &quoring_withdrawer, -quoring_withdrawer.priority);
    run_threads();
}
