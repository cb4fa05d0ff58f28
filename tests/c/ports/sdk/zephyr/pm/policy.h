/* A mock of what the port uses of this header. */
#pragma once
#include <zephyr/kernel.h>

enum pm_state { PM_STATE_ACTIVE, PM_STATE_RUNTIME_IDLE, PM_STATE_SUSPEND_TO_IDLE, PM_STATE_STANDBY, PM_STATE_SOFT_OFF };
enum { PM_ALL_SUBSTATES = 255 };
void pm_policy_state_lock_get(enum pm_state state, uint8_t substate);
