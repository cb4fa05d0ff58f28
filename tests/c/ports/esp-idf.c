/* A mock of ESP-IDF, with the port on it: `esp-idf twai` or `esp-idf radio`. Errors are positive,
 * an erase stops all but interrupts in RAM, TWAI stays off until it is started again, and a panic
 * or a restart leaves the pins and the controller as they are. */
#include <assert.h>
#include <string.h>

#include "../common/quoring_port.h"
#include "bench.h"
#include "driver/twai.h"
#include "esp_mac.h"
#include "esp_now.h"
#include "esp_partition.h"
#include "esp_random.h"
#include "esp_rom_gpio.h"
#include "esp_timer.h"
#include "quoring_esp.h"
#include "soc/gpio_reg.h"
#include "soc/soc.h"

enum { FLASH_FAILED = 0x6001, PIN = 7, TX_PIN = 4, TWAI_SIGNAL = 74 };

static queue_t outgoing = {.capacity = 1, .item_size = sizeof(packet_t)};

static bool queue_packet(uint32_t id, const uint8_t *bytes, size_t size)
{
    packet_t packet = {.id = id, .size = size};
    memcpy(packet.bytes, bytes, size);
    return queue_put(&outgoing, &packet);
}

/* ---- Flash and ids --------------------------------------------------------------------------- */

static esp_partition_t plain = {PAGES * PAGE, PAGE, false};

const esp_partition_t *esp_partition_find_first(int type, int subtype, const char *label)
{
    static const esp_partition_t secret = {PAGES * PAGE, PAGE, true};
    return strcmp(label, "quoring") == 0 ? &plain : strcmp(label, "secret") == 0 ? &secret : NULL;
}

esp_err_t esp_partition_read(const esp_partition_t *partition, size_t offset, void *bytes, size_t size)
{
    return chip_read(offset, bytes, size) ? ESP_OK : FLASH_FAILED;
}

esp_err_t esp_partition_write(const esp_partition_t *partition, size_t offset, const void *bytes, size_t size)
{
    return chip_write(offset, bytes, size) ? ESP_OK : FLASH_FAILED;
}

esp_err_t esp_partition_erase_range(const esp_partition_t *partition, size_t offset, size_t size)
{
    stall(ERASE_US);
    return chip_erase(offset, size) ? ESP_OK : FLASH_FAILED;
}

esp_err_t esp_efuse_mac_get_default(uint8_t *address)
{
    memset(address, 0x42, 8);
    return ESP_OK;
}

void esp_fill_random(void *bytes, size_t size)
{
    static int calls;
    memset(bytes, ++calls, size);
}

/* ---- Timer and pin --------------------------------------------------------------------------- */

extern char __start_iram[], __stop_iram[];
typedef struct {
    esp_timer_create_args_t settings;
    uint64_t alarm_us; /* 0 while it is stopped */
} alarm_t;

static alarm_t alarms[2];
static alarm_t *alarms_end = alarms;
static bool is_pin_output;
static uint32_t tx_signal, tx_level;

static void check_is_in_ram(void (*function)(void *))
{
    assert((char *)function >= __start_iram);
    assert((char *)function < __stop_iram);
}

int64_t esp_timer_get_time(void) { return (int64_t)true_us; }

esp_err_t esp_timer_create(const esp_timer_create_args_t *settings, esp_timer_handle_t *handle)
{
    assert(alarms_end < alarms + 2);
    check_is_in_ram(settings->callback);
    alarms_end->settings = *settings;
    *handle = alarms_end++;
    return ESP_OK;
}

esp_err_t esp_timer_start_once(esp_timer_handle_t handle, uint64_t us)
{
    alarm_t *alarm = handle;
    if (alarm->alarm_us) return ESP_ERR_INVALID_STATE;
    alarm->alarm_us = true_us + us;
    return ESP_OK;
}

esp_err_t esp_timer_stop(esp_timer_handle_t handle)
{
    alarm_t *alarm = handle;
    if (!alarm->alarm_us) return ESP_ERR_INVALID_STATE;
    alarm->alarm_us = 0;
    return ESP_OK;
}

static void run_timers(void)
{
    for (alarm_t *alarm = alarms; alarm < alarms_end && !is_halted; alarm++) {
        if (!alarm->alarm_us || true_us <= alarm->alarm_us) continue;
        if (is_stalled && alarm->settings.dispatch_method != ESP_TIMER_ISR) continue;
        alarm->alarm_us = 0;
        alarm->settings.callback(NULL);
    }
}

uint32_t *gpio_register(uint32_t address)
{
    assert(address == GPIO_FUNC0_OUT_SEL_CFG_REG + 4 * TX_PIN);
    return &tx_signal;
}

void esp_rom_gpio_connect_out_signal(uint32_t pin, uint32_t signal, bool inverts, bool inverts_enable)
{
    assert(pin == TX_PIN);
    assert(tx_level == 1); /* a dominant level would block the bus */
    tx_signal = signal;
}

esp_err_t gpio_config(const gpio_config_t *mode)
{
    is_pin_output = mode->pin_bit_mask == 1 << PIN && mode->mode == GPIO_MODE_OUTPUT;
    return ESP_OK;
}

esp_err_t gpio_set_level(gpio_num_t pin, uint32_t level)
{
    if (pin == TX_PIN) tx_level = level;
    else if (pin == PIN) is_output_on = is_pin_output && level;
    else return ESP_ERR_INVALID_ARG;
    return ESP_OK;
}

/* ---- TWAI ------------------------------------------------------------------------------------ */

static queue_t messages = {.item_size = sizeof(twai_message_t)};
static queue_t alerts = {.capacity = 1};
static uint32_t enabled_alerts;
static twai_filter_config_t acceptance;
static int state;
static bool is_shorted;
static bool is_alone;            /* nobody acknowledges its frames */
static bool is_status_overtaken; /* by the timer's interrupt, before the caller can use it */

static void alert(uint32_t cause)
{
    if (cause & enabled_alerts) queue_put(&alerts, NULL);
}

static esp_err_t change_state(int from, int to)
{
    if (state != from) return ESP_ERR_INVALID_STATE;
    state = to;
    /* Frames count as waiting until the recovery begins, and a start also drops the received
     * ones. */
    if (to != TWAI_STATE_BUS_OFF) outgoing.count = 0;
    if (to == TWAI_STATE_RUNNING) messages.count = 0;
    return ESP_OK;
}

esp_err_t twai_driver_install(const twai_general_config_t *general, const twai_timing_config_t *timing, const twai_filter_config_t *filter)
{
    if (messages.capacity > 0) return ESP_ERR_INVALID_STATE;
    assert(timing->bit_rate == BIT_RATE);
    assert(general->intr_flags & ESP_INTR_FLAG_IRAM);
    tx_signal = TWAI_SIGNAL;
    messages.capacity = general->rx_queue_len;
    outgoing.capacity = general->tx_queue_len + 1;
    enabled_alerts = general->alerts_enabled;
    acceptance = *filter;
    return ESP_OK;
}

esp_err_t twai_driver_uninstall(void) { return change_state(TWAI_STATE_STOPPED, TWAI_STATE_STOPPED); }
esp_err_t twai_start(void) { return change_state(TWAI_STATE_STOPPED, TWAI_STATE_RUNNING); }
esp_err_t twai_stop(void) { return change_state(TWAI_STATE_RUNNING, TWAI_STATE_STOPPED); }
esp_err_t twai_initiate_recovery(void) { return change_state(TWAI_STATE_BUS_OFF, TWAI_STATE_RECOVERING); }
esp_err_t twai_read_alerts(uint32_t *causes, uint32_t ticks) { return queue_take(&alerts, NULL, ticks) ? ESP_OK : ESP_ERR_TIMEOUT; }
esp_err_t twai_receive(twai_message_t *message, uint32_t ticks) { return queue_take(&messages, message, ticks) ? ESP_OK : ESP_ERR_TIMEOUT; }

esp_err_t twai_get_status_info(twai_status_info_t *status)
{
    *status = (twai_status_info_t){.state = state, .msgs_to_tx = (uint32_t)outgoing.count};
    while (is_status_overtaken && tx_signal == TWAI_SIGNAL) stall(STEP_US);
    is_status_overtaken = false;
    return ESP_OK;
}

esp_err_t twai_transmit(const twai_message_t *message, uint32_t ticks)
{
    assert(ticks == 0);
    assert(!message->extd);
    if (state != TWAI_STATE_RUNNING) return ESP_ERR_INVALID_STATE;
    return queue_packet(message->identifier, message->data, message->data_length_code) ? ESP_OK : ESP_ERR_TIMEOUT;
}

/* Each frame is followed by a remote frame, and by one that has its number in 29 bits. */
static void deliver_frame(const packet_t *packet)
{
    uint32_t bits = packet->id << 21 | packet->bytes[0] << 8 | packet->bytes[1];
    if (state != TWAI_STATE_RUNNING || is_halted || ((bits ^ acceptance.acceptance_code) & ~acceptance.acceptance_mask)) return;
    twai_message_t message = {.identifier = packet->id, .data_length_code = (uint8_t)packet->size};
    memcpy(message.data, packet->bytes, packet->size);
    queue_put(&messages, &message);
    queue_put(&messages, &(twai_message_t){.identifier = packet->id, .rtr = true, .data_length_code = 8});
    queue_put(&messages, &(twai_message_t){.identifier = packet->id, .extd = true, .data_length_code = 15});
    alert(TWAI_ALERT_RX_DATA);
}

static void fail_bus(void)
{
    change_state(TWAI_STATE_RUNNING, TWAI_STATE_BUS_OFF);
    alert(TWAI_ALERT_BUS_OFF);
}

static void a_frame_is_withdrawn_although_the_one_before_became_due_during_the_call(void)
{
    const quoring_can_frame_t frame = {.id = DRIVE_ID};
    assert(quoring_task_lock());
    is_alone = true;
    assert(quoring_esp_twai_send_until(&frame, 0, true_us + TICK_US) == QUORING_OK);
    is_status_overtaken = true;
    assert(quoring_esp_twai_send_until(&frame, 0, true_us + 2 * TICK_US) == QUORING_OK);
    compute(2 * TICK_US);
    assert(tx_signal != TWAI_SIGNAL);
    uint32_t withdrawals = *quoring_port_withdrawals(quoring_esp_twai_send_until);
    quoring_port_tend_bus();
    assert(*quoring_port_withdrawals(quoring_esp_twai_send_until) > withdrawals);
    is_alone = false;
    quoring_task_unlock();
}

/* ---- ESP-NOW --------------------------------------------------------------------------------- */

static queue_t datagrams = {.capacity = 4, .item_size = sizeof(packet_t)};
static esp_now_recv_cb_t on_datagram;
static uint8_t peer_address[6];

esp_err_t esp_now_init(void) { return ESP_OK; }

esp_err_t esp_now_register_recv_cb(esp_now_recv_cb_t callback)
{
    on_datagram = callback;
    return ESP_OK;
}

esp_err_t esp_now_add_peer(const esp_now_peer_info_t *peer)
{
    if (memcmp(peer_address, peer->peer_addr, 6) == 0) return ESP_ERR_ESPNOW_EXIST;
    memcpy(peer_address, peer->peer_addr, 6);
    return ESP_OK;
}

esp_err_t esp_now_send(const uint8_t *address, const uint8_t *bytes, size_t size)
{
    assert(size <= 250);
    if (memcmp(peer_address, address, 6) != 0) return ESP_ERR_ESPNOW_NOT_FOUND;
    return queue_packet(0, bytes, size) ? ESP_OK : ESP_ERR_ESPNOW_NO_MEM;
}

static void deliver_datagram(const packet_t *packet) { queue_put(&datagrams, packet); }

/* Each datagram is followed by a long one of another product. */
static void run_wifi(void *context)
{
    static const uint8_t foreign[1470];
    for (packet_t packet; queue_take(&datagrams, &packet, FOREVER);) {
        on_datagram(NULL, packet.bytes, (int)packet.size);
        on_datagram(NULL, foreign, sizeof foreign);
    }
}

/* ---- Crashes, as the linker leads them through the port -------------------------------------- */

void __wrap_panicHandler(void *frame);
void __wrap_xt_unhandled_exception(void *frame);
void __wrap_esp_restart_noos(void);
esp_err_t __wrap_esp_light_sleep_start(void);

/* The other core runs on for a moment. */
__attribute__((noreturn)) static void halt(void)
{
    quoring_esp_drive_until(UINT64_MAX);
    bench_halt();
}

void __real_panicHandler(void *frame) { halt(); }
void __real_xt_unhandled_exception(void *frame) { halt(); }
void __real_esp_restart_noos(void) { halt(); }
esp_err_t __real_esp_light_sleep_start(void) { bench_halt(); }

static void let_the_watchdog_bite(void) { __wrap_panicHandler(NULL); }
static void fail_an_assertion(void) { __wrap_xt_unhandled_exception(NULL); }
static void sleep_lightly(void) { __wrap_esp_light_sleep_start(); }

static void (*const crashes[])(void) = {let_the_watchdog_bite, fail_an_assertion, __wrap_esp_restart_noos, sleep_lightly, NULL};

/* ---- The program ----------------------------------------------------------------------------- */

static port_t port;

void run_hardware(void)
{
    bench_step();
    run_timers();
    assert(alarms[0].alarm_us || !is_output_on);
    /* A controller that does not hear its own bits counts errors. */
    bool is_cut_off = port.has_can && tx_signal != TWAI_SIGNAL;
    if (is_cut_off && outgoing.count > 0 && true_us % (3 * SECOND / 10) == 0) fail_bus();
    if (is_shorted && outgoing.count > 0 && state == TWAI_STATE_RUNNING) fail_bus();
    if (!is_shorted && change_state(TWAI_STATE_RECOVERING, TWAI_STATE_STOPPED) == ESP_OK) alert(TWAI_ALERT_BUS_RECOVERED);
    bool is_heard = !is_cut_off && !is_alone && state != TWAI_STATE_BUS_OFF;
    if (outgoing.count > 0 && is_heard && (bench_send((packet_t *)outgoing.items) || !port.has_can)) {
        queue_take(&outgoing, NULL, 0);
        alert(TWAI_ALERT_TX_SUCCESS);
    }
}

static int open_pages(quoring_config_t *config, uint32_t pages)
{
    plain.size = pages * PAGE;
    return quoring_esp_open(config, "quoring");
}

static int open_can(quoring_can_t *can, quoring_esp_listener_t *listener) { return quoring_esp_twai(can, TX_PIN, 5, listener); }

static void open_port(quoring_config_t *config, quoring_can_t *can)
{
    assert(quoring_esp_open(config, "missing") == QUORING_E_FLASH);
    assert(quoring_esp_open(config, "secret") == QUORING_E_FLASH);
    assert(open_pages(config, PAGES) == QUORING_OK);
    assert(quoring_esp_output(-1) == QUORING_E_ARGUMENT);
    assert(quoring_esp_output(PIN) == QUORING_OK);
    assert(quoring_esp_twai(&(quoring_can_t){.bit_rate = 83333}, TX_PIN, 5, NULL) == QUORING_E_BUS);
    assert(quoring_esp_now(&(quoring_config_t){.frame = 256}) == QUORING_E_FRAME);
    assert((port.has_can ? quoring_esp_twai(can, TX_PIN, 5, NULL) : quoring_esp_now(config)) == QUORING_OK);
    assert(config->link_needs_key == !port.has_can);
}

static void run_node(void *context) { bench_run(&port); }

int main(int count, char **words)
{
    bool has_can = strcmp(words[1], "twai") == 0;
    port = (port_t){has_can, open_port, quoring_esp_drive_until, quoring_esp_twai_send_until, crashes,
                    has_can ? deliver_frame : deliver_datagram, fail_bus, NULL, open_pages, &is_shorted, open_can};
    if (has_can) port.own_test = a_frame_is_withdrawn_although_the_one_before_became_due_during_the_call;
    spawn(run_node, NULL, 1);
    spawn(run_wifi, NULL, 23);
    run_threads();
}
