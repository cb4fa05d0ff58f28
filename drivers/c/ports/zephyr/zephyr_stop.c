/* Ends the output where its interrupt would not. After a fatal error, Zephyr halts with interrupts
 * off, and some chips keep their pins through a reboot or a power-off. The linker's option
 * `--wrap=f` leads each call of `f` to `__wrap_f`, and gives the original the name `__real_f`. So
 * the program can still have its own k_sys_fatal_error_handler(). */
#include <zephyr/kernel.h>
#include <zephyr/sys/reboot.h>

#include "zephyr_parts.h"

void __real_z_fatal_error(unsigned int reason, const void *registers);
FUNC_NORETURN void __real_sys_reboot(int type);
FUNC_NORETURN void __real_sys_poweroff(void);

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

void __wrap_z_fatal_error(unsigned int reason, const void *registers)
{
    end_output();
#ifdef CONFIG_QUORING_WITHDRAWAL
    /* The driver cannot be called any more, but a reboot resets the controller. */
    if (quoring_zephyr_has_waiting_frames()) __real_sys_reboot(SYS_REBOOT_COLD);
#endif
    __real_z_fatal_error(reason, registers);
}

#ifdef CONFIG_REBOOT
FUNC_NORETURN void __wrap_sys_reboot(int type)
{
    (void)irq_lock();
    end_output();
    __real_sys_reboot(type);
}
#endif

#ifdef CONFIG_POWEROFF
FUNC_NORETURN void __wrap_sys_poweroff(void)
{
    (void)irq_lock();
    end_output();
    __real_sys_poweroff();
}
#endif
