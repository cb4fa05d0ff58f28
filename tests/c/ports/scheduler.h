/* The kernel below the mocks of FreeRTOS and Zephyr: one processor, strict priorities, slow ticks
 * and virtual time. A thread that spins ends the test. */
#ifndef SCHEDULER_H
#define SCHEDULER_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { STEP_US = 500, TICK_US = 10000, SECOND = 1000000 };
#define FOREVER UINT32_MAX

extern uint64_t true_us;
extern bool is_stalled; /* the chip runs no code from flash */
extern int masks;       /* above 0 in an interrupt or a critical section, where nothing may wait */

/* Each test provides it. It runs as an interrupt after each step of the time. */
void run_hardware(void);

/* The higher number runs first. */
void spawn(void (*function)(void *), void *argument, int priority);
void run_threads(void);

void sleep_ticks(uint32_t ticks);
void compute(uint32_t us); /* only higher threads run meanwhile */
void stall(uint32_t us);   /* no thread runs, and the ticks are lost */

/* With items of size 0, it is a semaphore. */
typedef struct queue {
    size_t capacity;
    size_t item_size;
    size_t count;
    uint8_t items[8192];
    const void *holder; /* as a mutex */
    int depth;
} queue_t;

bool queue_put(queue_t *queue, const void *item);
bool queue_take(queue_t *queue, void *item, uint32_t ticks);
void mutex_lock(queue_t *mutex);
void mutex_unlock(queue_t *mutex);

#endif
