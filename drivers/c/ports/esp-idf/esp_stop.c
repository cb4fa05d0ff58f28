/* Ends the output where its timer would not. A panic and esp_restart() reset the processor, but not
 * the pins, and a light sleep holds them. The linker's option `--wrap=f` leads each call of `f` to
 * `__wrap_f`, and gives the original the name `__real_f`. */
#include "esp_attr.h"
#include "esp_err.h"

#include "esp_parts.h"

quoring_esp_stop_t quoring_esp_stop;

void __real_panicHandler(void *frame);
void __real_xt_unhandled_exception(void *frame);
void __real_esp_restart_noos(void) __attribute__((noreturn));
esp_err_t __real_esp_light_sleep_start(void);

/* It is in RAM, because a panic may come while the flash is off. */
static void IRAM_ATTR end_outputs(bool is_for_good)
{
    if (is_for_good) quoring_esp_stop.has_begun = true;
    if (quoring_esp_stop.end_output) quoring_esp_stop.end_output(NULL);
    if (quoring_esp_stop.cut_off_frames) quoring_esp_stop.cut_off_frames(NULL);
}

/* Watchdogs and errors of the cache enter here. */
void IRAM_ATTR __wrap_panicHandler(void *frame)
{
    end_outputs(true);
    __real_panicHandler(frame);
}

/* Faults, abort() and failed assertions enter here. */
void IRAM_ATTR __wrap_xt_unhandled_exception(void *frame)
{
    end_outputs(true);
    __real_xt_unhandled_exception(frame);
}

void IRAM_ATTR __wrap_esp_restart_noos(void)
{
    end_outputs(true);
    __real_esp_restart_noos();
}

esp_err_t __wrap_esp_light_sleep_start(void)
{
    end_outputs(false);
    return __real_esp_light_sleep_start();
}
