/* The kernel interface of quoring_task.c: one mutex and some signals. To support another RTOS,
 * write these functions and quoring_task_wake_from_interrupt(). */
#ifndef QUORING_KERNEL_H
#define QUORING_KERNEL_H

#include "quoring_task.h"

/* The calling tasks use the signals from 0 up. */
enum { QUORING_NODE_SIGNAL = QUORING_TASK_CALLERS, QUORING_SIGNALS };

/* Returns false if there is no memory for the mutex and the signals. */
bool quoring_kernel_open(void);

/* The mutex is recursive, with priority inheritance. */
void quoring_kernel_lock(void);
void quoring_kernel_unlock(void);

/* A signal is a binary semaphore. A wait is rounded up to whole ticks. */
void quoring_kernel_signal(int signal);
void quoring_kernel_wait(int signal, uint32_t us);

/* Lets lower-priority tasks run for a tick or a millisecond. */
void quoring_kernel_pause(void *context);

#endif
