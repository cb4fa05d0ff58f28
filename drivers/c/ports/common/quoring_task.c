/* The node's task has the mutex unless it sleeps. The mutex guards the node and the calls. */
#include "quoring_kernel.h"
#include "quoring_port.h"

/* A command that a task is waiting for. It lives on that task's stack. */
typedef struct {
    quoring_request_t request;
    int result;
    void *response;
    size_t *response_size;
} call_t;

static volatile bool is_open;
static uint64_t (*clock_function)(void *context);
static void *clock_context;
static quoring_t *volatile running_node;
static call_t *calls[QUORING_TASK_CALLERS];
static unsigned depth; /* the recursion depth of the mutex */

static uint64_t now_us(void) { return clock_function(clock_context); }

static void lock(void)
{
    quoring_kernel_lock();
    depth++;
}

static void unlock(void)
{
    depth--;
    quoring_kernel_unlock();
}

static void wait_unlocked(int signal, uint64_t until_us)
{
    unlock();
    quoring_kernel_wait(signal, quoring_time_left(now_us(), until_us, QUORING_LONGEST_SLEEP_US));
    lock();
}

/* Wakes the tasks whose commands have ended. Those of an earlier node have no known outcome. */
static void hand_out_results(quoring_t *node)
{
    running_node = node;
    for (int caller = 0; caller < QUORING_TASK_CALLERS; caller++) {
        call_t *call = calls[caller];
        if (!call || call->result != QUORING_BUSY) continue;
        call->result = node ? quoring_result(node, call->request, call->response, call->response_size) : QUORING_E_UNKNOWN;
        if (call->result != QUORING_BUSY) quoring_kernel_signal(caller);
    }
}

int quoring_task_open(quoring_config_t *config)
{
    const quoring_hooks_t hooks = {.option.size = sizeof hooks, .idle = quoring_kernel_pause};
    if (!config->now_us) return QUORING_E_CALLBACK;
    if (!is_open) {
        if (!quoring_kernel_open()) return QUORING_E_MEMORY;
        lock();
        is_open = true;
    }
    clock_function = config->now_us;
    clock_context = config->clock_context;
    hand_out_results(NULL);
    return quoring_add_hooks(config, &hooks);
}

void quoring_task_sleep_until(quoring_t *node, uint64_t time_us)
{
    hand_out_results(node);
    wait_unlocked(QUORING_NODE_SIGNAL, time_us);
}

void quoring_task_wake(void)
{
    if (is_open) quoring_kernel_signal(QUORING_NODE_SIGNAL);
}

quoring_t *quoring_task_lock(void)
{
    if (!running_node) return NULL;
    lock();
    if (running_node) return running_node;
    unlock();
    return NULL;
}

void quoring_task_unlock(void)
{
    bool is_last = depth == 1;
    unlock();
    if (is_last) quoring_task_wake(); /* the mutex owner may have made a request */
}

static int submit_locked(call_t *call, const void *command, size_t size, uint64_t end_us)
{
    if (depth > 1) return QUORING_E_CONTEXT;
    int caller = 0;
    while (caller < QUORING_TASK_CALLERS && calls[caller]) caller++;
    if (caller == QUORING_TASK_CALLERS) return QUORING_E_FULL;
    uint32_t left = quoring_time_left(now_us(), end_us, UINT32_MAX);
    if (left == 0) return QUORING_E_EXPIRED;
    call->request = quoring_submit_within(running_node, command, size, left);
    if (call->request < 0) return call->request;

    calls[caller] = call;
    quoring_task_wake();
    while (call->result == QUORING_BUSY && now_us() < end_us) wait_unlocked(caller, end_us);
    calls[caller] = NULL;

    if (call->result != QUORING_BUSY) return call->result;
    if (quoring_cancel(running_node, call->request) == QUORING_OK) return QUORING_E_EXPIRED;
    quoring_forget(running_node, call->request);
    return QUORING_E_UNKNOWN;
}

int quoring_task_submit(const void *command, size_t size, uint32_t within_us, void *response, size_t *response_size)
{
    if (!running_node) return QUORING_E_TRY_AGAIN;
    uint64_t end_us = now_us() + within_us; /* the wait for the mutex counts */
    if (!quoring_task_lock()) return QUORING_E_TRY_AGAIN;
    call_t call = {.result = QUORING_BUSY, .response = response, .response_size = response_size};
    int result = submit_locked(&call, command, size, end_us);
    unlock();
    return result;
}
