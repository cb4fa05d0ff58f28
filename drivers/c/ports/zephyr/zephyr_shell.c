/* The commands `quoring status`, `peers` and `counters`. A console is slow, so they print only
 * after they have unlocked the node. */
#include <zephyr/kernel.h>
#include <zephyr/shell/shell.h>

#include "quoring_zephyr.h"

static quoring_t *lock(const struct shell *shell)
{
    quoring_t *node = quoring_task_lock();
    if (!node) shell_error(shell, "no node runs: look at the result of quoring_start");
    return node;
}

static int show_status(const struct shell *shell, size_t count, char **words)
{
    static const char *const roles[] = {"follower", "pre-candidate", "candidate", "leader", "halted"};
    ARG_UNUSED(count);
    ARG_UNUSED(words);
    quoring_status_t status;
    char text[256];
    quoring_t *node = lock(shell);
    if (!node) return -ENODEV;
    quoring_status(node, &status);
    quoring_waits_for(node, text, sizeof text);
    quoring_task_unlock();
    shell_print(shell, "%s in term %u, has applied entry %llu", roles[status.role], (unsigned)status.term,
                (unsigned long long)status.applied);
    if (status.leader != QUORING_NO_NODE) shell_print(shell, "node %u leads", status.leader);
    shell_print(shell, "%s", text[0] ? text : "all is well");
    return 0;
}

static int show_peers(const struct shell *shell, size_t count, char **words)
{
    ARG_UNUSED(count);
    ARG_UNUSED(words);
    for (uint8_t id = 0; id < 8; id++) {
        quoring_peer_t peer;
        quoring_t *node = lock(shell);
        if (!node) return -ENODEV;
        int result = quoring_peer(node, id, &peer);
        quoring_task_unlock();
        if (result != QUORING_OK) continue;
        if (peer.silence_us == UINT64_MAX) {
            shell_print(shell, "node %u: not heard", id);
        } else {
            shell_print(shell, "node %u: heard %llu ms ago", id, (unsigned long long)(peer.silence_us / 1000));
        }
    }
    return 0;
}

static int show_counters(const struct shell *shell, size_t count, char **words)
{
    ARG_UNUSED(count);
    ARG_UNUSED(words);
    for (uint32_t number = 0;; number++) {
        quoring_counter_t counter;
        quoring_t *node = lock(shell);
        if (!node) return -ENODEV;
        int result = quoring_counter(node, number, &counter);
        quoring_task_unlock();
        if (result != QUORING_OK) return 0;
        shell_print(shell, "%s: %u", counter.name, (unsigned)counter.count);
    }
}

SHELL_STATIC_SUBCMD_SET_CREATE(quoring_commands,
                               SHELL_CMD(status, NULL, "Show the role, and what the node waits for", show_status),
                               SHELL_CMD(peers, NULL, "Show when the other nodes were heard", show_peers),
                               SHELL_CMD(counters, NULL, "Show the counters of the node and its bus", show_counters),
                               SHELL_SUBCMD_SET_END);
SHELL_CMD_REGISTER(quoring, &quoring_commands, "The node of Quoring", NULL);
