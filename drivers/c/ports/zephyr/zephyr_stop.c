/* Switches the output off in the cases where its interrupt cannot. After a fatal error, Zephyr
 * halts with interrupts off, and some chips keep their pins through a reboot or a power-off. The
 * linker's option `--wrap=f` leads each call of `f` to `__wrap_f`, and gives the original the name
 * `__real_f`. So the program can still have its own k_sys_fatal_error_handler().
 *
 * A crash recorder has a `__wrap_f` too. The module renames it to `quoring_own_f` with a macro, and
 * it runs after the one here. If the macro has not reached it, it replaces the one here. */
#include <zephyr/kernel.h>
#include <zephyr/sys/printk.h>
#include <zephyr/sys/reboot.h>

#include "zephyr_parts.h"

#undef __wrap_z_fatal_error
#undef __wrap_sys_reboot
#undef __wrap_sys_poweroff

QUORING_WEAK void quoring_own_z_fatal_error(unsigned int reason, const void *registers);
QUORING_WEAK FUNC_NORETURN void quoring_own_sys_reboot(int type);
QUORING_WEAK FUNC_NORETURN void quoring_own_sys_poweroff(void);

void __real_z_fatal_error(unsigned int reason, const void *registers);
/* They come with CONFIG_REBOOT and CONFIG_POWEROFF, from the program, or not at all. */
QUORING_WEAK FUNC_NORETURN void __real_sys_reboot(int type);
QUORING_WEAK FUNC_NORETURN void __real_sys_poweroff(void);

static void end_output(void)
{
#ifdef QUORING_HAS_OUTPUT
    static bool is_ending; /* the driver of the pin may be what fails */
    if (is_ending) return;
    is_ending = true;
    quoring_zephyr_end_output();
    is_ending = false;
#endif
}

/* The program's own wrapper may sleep, and the node's thread then keeps running. */
static void end_output_for_good(void)
{
    unsigned int key = irq_lock();
#ifdef QUORING_HAS_OUTPUT
    quoring_zephyr_is_stopping = true;
#endif
    end_output();
    irq_unlock(key);
}

void quoring_zephyr_handle_crash(void)
{
    end_output();
#ifdef CONFIG_QUORING_WITHDRAWAL
    /* The driver cannot be called any more, but a reboot resets the controller. */
    if (quoring_zephyr_has_waiting_frames()) __real_sys_reboot(SYS_REBOOT_COLD);
#endif
}

static void on_fatal_error(unsigned int reason, const void *registers)
{
    quoring_zephyr_handle_crash();
    if (quoring_own_z_fatal_error) quoring_own_z_fatal_error(reason, registers);
    else __real_z_fatal_error(reason, registers);
}

QUORING_WEAK __attribute__((alias("on_fatal_error")))
void __wrap_z_fatal_error(unsigned int reason, const void *registers);

void quoring_zephyr_check_wrapper(void)
{
    if (__wrap_z_fatal_error == on_fatal_error) return;
    printk("quoring: another __wrap_z_fatal_error has replaced that of the port. "
           "Unless it calls quoring_zephyr_handle_crash(), a crash leaves the output on.\n");
}

QUORING_WEAK FUNC_NORETURN void __wrap_sys_reboot(int type)
{
    end_output_for_good();
    if (quoring_own_sys_reboot) quoring_own_sys_reboot(type);
    __real_sys_reboot(type);
}

QUORING_WEAK FUNC_NORETURN void __wrap_sys_poweroff(void)
{
    end_output_for_good();
    if (quoring_own_sys_poweroff) quoring_own_sys_poweroff();
    __real_sys_poweroff();
}
