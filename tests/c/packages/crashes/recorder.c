/* A crash recorder that knows nothing of Quoring. With FIRST, it is one that was built elsewhere,
 * and begins with the port's function of that name. Each call of drive() stands for the node's
 * task, which runs on meanwhile. */
#include "crashes.h"

#ifdef FIRST
void FIRST(void);
#define record() (FIRST(), record())
#define drive()
#endif

#ifdef ESP_PLATFORM

void __real_panicHandler(void *frame);
void __real_xt_unhandled_exception(void *frame);
void __real_esp_restart_noos(void);
int __real_esp_light_sleep_start(void);

void __wrap_xt_unhandled_exception(void *frame)
{
    record();
    drive();
    if (!recorder_fixes_faults) __real_xt_unhandled_exception(frame);
}

void __wrap_panicHandler(void *frame)
{
    record();
    drive();
    __real_panicHandler(frame);
}

void __wrap_esp_restart_noos(void)
{
    record();
    drive();
    __real_esp_restart_noos();
}

int __wrap_esp_light_sleep_start(void)
{
    record();
    drive();
    return __real_esp_light_sleep_start();
}

#else

void __real_z_fatal_error(unsigned int reason, const void *registers);
void __real_sys_reboot(int type);
void __real_sys_poweroff(void);

void __wrap_z_fatal_error(unsigned int reason, const void *registers)
{
    record();
    if (!recorder_fixes_faults) __real_z_fatal_error(reason, registers);
}

void __wrap_sys_reboot(int type)
{
    record();
    drive();
    __real_sys_reboot(type);
}

void __wrap_sys_poweroff(void)
{
    record();
    drive();
    __real_sys_poweroff();
}

#endif
