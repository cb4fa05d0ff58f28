/* The component makes the linker search all archives for the program's own wrappers. These lines
 * stand in for those that it does not find. See esp_stop.c. */
PROVIDE(quoring_own_panicHandler = quoring_esp_no_wrapper);
PROVIDE(quoring_own_xt_unhandled_exception = quoring_esp_no_wrapper);
PROVIDE(quoring_own_esp_restart_noos = quoring_esp_no_wrapper);
PROVIDE(quoring_own_esp_light_sleep_start = quoring_esp_no_wrapper);
