/* The functions of both SDKs that the ports wrap. */
#include "crashes.h"

void z_fatal_error(unsigned int reason, const void *registers) { halt(); }
void sys_reboot(int type) { halt(); }
void sys_poweroff(void) { halt(); }

void panicHandler(void *frame) { halt(); }
void xt_unhandled_exception(void *frame) { halt(); }
void esp_restart_noos(void) { halt(); }
int esp_light_sleep_start(void) { halt(); }
