/* The sources of the pump of 0.1.3, under other names. `tests/c/check` takes them from the history,
 * and cuts id_page.c out of its main.c. */
#include "old.h"

#define pump old_pump
#define pump_bus old_pump_bus
#define pump_configure old_pump_configure
#include "pump.c"
#include "service.c"

static quoring_config_t config;
static void board_feed_watchdog(void) {}
#include "id_page.c"

int send_until(const quoring_can_frame_t *frame, uint64_t end_us) { return quoring_rig_send_until(frame, 0, end_us); }

void name_old_variables(quoring_rig_t *rig)
{
    QUORING_RIG_VARIABLE(rig, pump);
    QUORING_RIG_VARIABLE(rig, config);
}

bool old_is_ready(void *context, uint8_t id, uint64_t now_us)
{
    (void)context, (void)id;
    config.flash = whole_flash();
    config.flash.log_pages--;
    return service_knows_cluster(now_us);
}

void old_boot(quoring_config_t *of_node)
{
    of_node->size = offsetof(quoring_config_t, crc32c); /* as in the header of 0.1.3 */
    of_node->flash.log_pages--;
    pump_configure(of_node);
}

/* The simulator also calls this for the new firmware, which leaves `cluster` here at 0. */
void old_started(void *context, uint8_t id, quoring_t *node)
{
    (void)context, (void)id;
    if (pump.cluster) pump_begin(node);
}

void old_hear(void *context, uint8_t id, const quoring_can_frame_t *frame, uint8_t flags)
{
    (void)context, (void)id;
    pump_hear(frame, flags);
}

uint64_t old_step(void *context, uint8_t id, quoring_t *node, uint64_t now_us)
{
    (void)context, (void)id;
    pump_step(now_us);
    repair_t *repair = service_step(pressed_buttons(), now_us);
    if (repair) quoring_rig_restart(repair);
    return choose_pumps() ? quoring_drive_end(node) : 0;
}
