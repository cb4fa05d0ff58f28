/* Switches the output off in the cases where its timer cannot. A panic and esp_restart() reset the
 * processor, but not the pins, and a light sleep keeps their levels. The linker's option `--wrap=f`
 * leads each call of `f` to `__wrap_f`, and gives the original the name `__real_f`.
 *
 * A crash recorder has a `__wrap_f` too. The component renames it to `quoring_own_f` with a macro,
 * and it runs after the one here. If the macro has not reached it, it replaces the one here. */
#include <stdio.h>

#include "esp_attr.h"
#include "esp_err.h"

#include "esp_parts.h"

#undef __wrap_panicHandler
#undef __wrap_xt_unhandled_exception
#undef __wrap_esp_restart_noos
#undef __wrap_esp_light_sleep_start

QUORING_WEAK void quoring_own_panicHandler(void *frame);
QUORING_WEAK void quoring_own_xt_unhandled_exception(void *frame);
QUORING_WEAK void quoring_own_esp_restart_noos(void);
QUORING_WEAK esp_err_t quoring_own_esp_light_sleep_start(void);

void __real_panicHandler(void *frame);
void __real_xt_unhandled_exception(void *frame);
void __real_esp_restart_noos(void) __attribute__((noreturn));
esp_err_t __real_esp_light_sleep_start(void);

/* A wrapper that the program lacks has this function's address, or NULL without esp_stop.ld. */
void quoring_esp_no_wrapper(void) {}

quoring_esp_stop_t quoring_esp_stop;

/* The functions for a panic are in RAM, because it may come while the flash is off. Without
 * `volatile`, the compiler assumes that functions with different names have different addresses. */
static bool IRAM_ATTR exists(void (*volatile wrapper)(void))
{
    return wrapper && wrapper != quoring_esp_no_wrapper;
}

#define EXISTS(wrapper) exists((void (*)(void))wrapper)

static void IRAM_ATTR begin_stop(void)
{
    __atomic_add_fetch(&quoring_esp_stop.under_way, 1, __ATOMIC_SEQ_CST);
    if (quoring_esp_stop.end_output) quoring_esp_stop.end_output(NULL);
    if (quoring_esp_stop.cut_off_frames) quoring_esp_stop.cut_off_frames(NULL);
}

/* The program continues after a sleep, and after a fault that its own wrapper has handled. */
static void IRAM_ATTR end_stop(void)
{
    __atomic_sub_fetch(&quoring_esp_stop.under_way, 1, __ATOMIC_SEQ_CST);
}

void IRAM_ATTR quoring_esp_handle_crash(void) { begin_stop(); }

/* Watchdogs and cache errors enter here. */
static void IRAM_ATTR on_panic(void *frame)
{
    begin_stop();
    if (EXISTS(quoring_own_panicHandler)) quoring_own_panicHandler(frame);
    else __real_panicHandler(frame);
    end_stop();
}

/* Faults, abort() and failed assertions enter here. */
static void IRAM_ATTR on_exception(void *frame)
{
    begin_stop();
    if (EXISTS(quoring_own_xt_unhandled_exception)) quoring_own_xt_unhandled_exception(frame);
    else __real_xt_unhandled_exception(frame);
    end_stop();
}

QUORING_WEAK __attribute__((alias("on_panic"))) void __wrap_panicHandler(void *frame);
QUORING_WEAK __attribute__((alias("on_exception"))) void __wrap_xt_unhandled_exception(void *frame);

void quoring_esp_check_wrappers(void)
{
    if (__wrap_panicHandler == on_panic && __wrap_xt_unhandled_exception == on_exception) return;
    puts("quoring: another wrapper of the panic handlers has replaced that of the port. "
         "Unless it calls quoring_esp_handle_crash(), a crash leaves the output on.");
}

QUORING_WEAK void IRAM_ATTR __wrap_esp_restart_noos(void)
{
    begin_stop();
    if (EXISTS(quoring_own_esp_restart_noos)) quoring_own_esp_restart_noos();
    __real_esp_restart_noos();
}

QUORING_WEAK esp_err_t __wrap_esp_light_sleep_start(void)
{
    begin_stop();
    bool has_own = EXISTS(quoring_own_esp_light_sleep_start);
    esp_err_t result = has_own ? quoring_own_esp_light_sleep_start()
                               : __real_esp_light_sleep_start();
    end_stop();
    return result;
}
