#include "scheduler.h"

#include <assert.h>
#include <string.h>
#include <ucontext.h>

enum { THREADS = 16, SPINNING_TURNS = 10000, LONGEST_TEST_US = 2000 * SECOND };

typedef struct {
    ucontext_t context;
    void (*function)(void *);
    void *argument;
    int priority;
    uint64_t wake_tick;
    const queue_t *awaited;
    char stack[1 << 17];
} thread_t;

uint64_t true_us;
bool is_stalled;
int masks;

static thread_t threads[THREADS];
static thread_t *threads_end = threads;
static thread_t *current;
static ucontext_t kernel;
static uint64_t tick;
static int turns; /* since the time has last advanced */

static void step(void)
{
    true_us += STEP_US;
    assert(true_us < LONGEST_TEST_US);
    if (true_us % TICK_US == 0 && !is_stalled) tick++;
    turns = 0;
    masks++;
    run_hardware();
    masks--;
}

static void suspend(const queue_t *awaited, uint64_t wake_tick)
{
    assert(masks == 0);
    current->awaited = awaited;
    current->wake_tick = wake_tick;
    swapcontext(&current->context, &kernel);
}

static void enter(void)
{
    current->function(current->argument);
    sleep_ticks(FOREVER);
}

void spawn(void (*function)(void *), void *argument, int priority)
{
    assert(threads_end < threads + THREADS);
    thread_t *thread = threads_end++;
    thread->function = function;
    thread->argument = argument;
    thread->priority = priority;
    getcontext(&thread->context);
    thread->context.uc_stack = (stack_t){.ss_sp = thread->stack, .ss_size = sizeof thread->stack};
    makecontext(&thread->context, enter, 0);
}

void run_threads(void)
{
    for (;;) {
        current = NULL;
        for (thread_t *thread = threads; thread < threads_end; thread++) {
            bool is_ready = thread->wake_tick <= tick || (thread->awaited && thread->awaited->count > 0);
            if (is_ready && (!current || thread->priority > current->priority)) current = thread;
        }
        if (current) swapcontext(&kernel, &current->context);
        else step();
    }
}

void sleep_ticks(uint32_t ticks) { suspend(NULL, tick + ticks); }

void compute(uint32_t us)
{
    for (uint32_t done = 0; done < us; done += STEP_US) {
        step();
        sleep_ticks(0);
    }
}

void stall(uint32_t us)
{
    is_stalled = true;
    for (uint32_t done = 0; done < us; done += STEP_US) step();
    is_stalled = false;
}

bool queue_put(queue_t *queue, const void *item)
{
    assert(queue->capacity > 0);
    assert(queue->capacity * queue->item_size <= sizeof queue->items);
    if (queue->count == queue->capacity) return false;
    if (item) memcpy(queue->items + queue->count * queue->item_size, item, queue->item_size);
    queue->count++;
    if (masks == 0) sleep_ticks(0);
    return true;
}

bool queue_take(queue_t *queue, void *item, uint32_t ticks)
{
    turns++;
    assert(turns < SPINNING_TURNS);
    if (queue->count == 0 && ticks > 0) suspend(queue, tick + ticks);
    if (queue->count == 0) return false;
    if (item) memcpy(item, queue->items, queue->item_size);
    queue->count--;
    memmove(queue->items, queue->items + queue->item_size, queue->count * queue->item_size);
    return true;
}

void mutex_lock(queue_t *mutex)
{
    if (mutex->holder != current) queue_take(mutex, NULL, FOREVER);
    mutex->holder = current;
    mutex->depth++;
}

void mutex_unlock(queue_t *mutex)
{
    assert(mutex->holder == current);
    if (--mutex->depth > 0) return;
    mutex->holder = NULL;
    queue_put(mutex, NULL);
}
