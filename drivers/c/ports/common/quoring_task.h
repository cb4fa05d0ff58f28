/* One task runs the node, and other tasks access the node while that task sleeps. The API is the
 * same for FreeRTOS, ESP-IDF and Zephyr:
 *
 *     quoring_task_open(&config);
 *     quoring_start(&node, memory, sizeof memory, &config);
 *     for (;;) quoring_task_sleep_until(node, quoring_poll(node));
 *
 * With quoring_controller.h, replace the last two lines with these. `feed_watchdog` then needs no
 * sleep.
 *
 *     quoring_controller_open(&board, &config, control);
 *     for (;;) {
 *         uint64_t next_us = quoring_controller_step();
 *         quoring_task_sleep_until(quoring_controller_node(), next_us);
 *     }
 */
#ifndef QUORING_TASK_H
#define QUORING_TASK_H

#include "quoring.h"

#ifdef __cplusplus
extern "C" {
#endif

#define QUORING_TASK_CALLERS 4 /* tasks that can wait in quoring_task_submit() at a time */

/* ---- In the node's task, which may call all functions of the node ---------------------------- */

/* Makes the caller the node's task, and lets lower-priority tasks run during a start. If this task
 * itself feeds a watchdog, add your own `idle` afterwards, which feeds it and sleeps for a tick.
 * Set the clock in `config` first. Call it again before each later start. */
int quoring_task_open(quoring_config_t *config);

/* Sleeps until this time or a wake-up, for a second at most. A witness passes NULL as `node`. */
void quoring_task_sleep_until(quoring_t *node, uint64_t time_us);

/* ---- In other tasks -------------------------------------------------------------------------- */

/* Calls quoring_submit_within(), and waits for the result: for `within_us` plus a tick, or until a
 * blocking erase ends. On timeout, it returns QUORING_E_EXPIRED if the command will never take
 * effect, and otherwise QUORING_E_UNKNOWN. `response` and `response_size` are those of
 * quoring_result().
 *
 * Returns QUORING_E_TRY_AGAIN until the node runs, and QUORING_E_CONTEXT in the node's task and
 * between quoring_task_lock() and quoring_task_unlock(). */
int quoring_task_submit(const void *command, size_t size, uint32_t within_us, void *response,
                        size_t *response_size);

/* Waits until the node's task sleeps, and returns the node. Until quoring_task_unlock(), you may
 * read the state and call the node's functions. The node is stalled meanwhile, so be brief. Returns
 * NULL, and needs no unlock, if no node runs. */
quoring_t *quoring_task_lock(void);
void quoring_task_unlock(void);

/* ---- When a message has arrived, or an input has changed ------------------------------------- */

void quoring_task_wake(void);

/* With FreeRTOS, the interrupt's priority must allow kernel calls. */
void quoring_task_wake_from_interrupt(void);

#ifdef __cplusplus
}
#endif
#endif
