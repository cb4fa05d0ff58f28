/* Lets three nodes of libraft do the work of Quoring's benchmark, and prints the sum of the
 * commands that each has applied. `benches/comparison.sh` counts its instructions. */
#include <inttypes.h>
#include <string.h>

#include "libraft.h"

#define USAGE "usage: libraft closed|pipe|batch COMMANDS 32|256|1024\n"

/* As for the Rust crates, the log has at most 1,024 entries, and loses half of them at a time. */
enum { SNAPSHOT_ENTRIES = 512 };

/* The number of rounds after which the cluster has nothing left to do. */
enum { SETTLE_ROUNDS = 64 };

/* The size of a command is a multiple of this. */
enum { BLOCK = 32 };

enum { ELECTION_TIMEOUT_MS = 1000, HEARTBEAT_MS = 100 };

typedef struct {
    struct raft raft;
    struct raft_fsm fsm;
    uint64_t count, sum; /* of the applied commands */
} node_t;

/* The first node is the leader. */
static node_t nodes[NODES];
static io_t ios[NODES];

/* This is the hash `quoring_benches::cluster::fold`, and is unrolled as far. */
static int apply(struct raft_fsm *fsm, const struct raft_buffer *command, void **result)
{
    node_t *node = fsm->data;
    uint64_t sum = node->sum, word;
    for (const uint8_t *block = command->base, *end = block + command->len; block != end; block += BLOCK) {
        for (size_t at = 0; at < BLOCK; at += sizeof word) {
            memcpy(&word, block + at, sizeof word);
            sum = ((sum << 5 | sum >> 59) ^ word) * 0x9E3779B97F4A7C15;
        }
    }
    node->sum = sum;
    node->count++;
    *result = NULL;
    return 0;
}

/* libraft shortens its log only after a snapshot. No node needs one, so it is empty. */
static int snapshot(struct raft_fsm *fsm, struct raft_buffer *buffers[], unsigned *count)
{
    (void)fsm;
    *buffers = NULL;
    *count = 0;
    return 0;
}

/* Runs all nodes once. The leader gets the responses to its messages in the same round. */
static void run_round(void)
{
    for (unsigned at = 0; at < NODES; at++) io_drive(&ios[at], ios);
}

/* Advances the clock of the first node, which alone has timers. Then lets the cluster settle. */
static void tick(raft_time ms)
{
    ios[0].now += ms;
    ios[0].tick(&ios[0].raft_io);
    for (unsigned round = 0; round < SETTLE_ROUNDS; round++) run_round();
}

static void start(void)
{
    struct raft_configuration voters;
    raft_configuration_init(&voters);
    for (raft_id id = 1; id <= NODES; id++) REQUIRE(raft_configuration_add(&voters, id, ADDRESS(id), RAFT_VOTER) == 0);
    for (raft_id id = 1; id <= NODES; id++) {
        node_t *node = &nodes[id - 1];
        node->fsm = (struct raft_fsm){.version = 1, .data = node, .apply = apply, .snapshot = snapshot};
        io_init(&ios[id - 1]);
        REQUIRE(raft_init(&node->raft, &ios[id - 1].raft_io, &node->fsm, id, ADDRESS(id)) == 0);
        raft_set_election_timeout(&node->raft, ELECTION_TIMEOUT_MS);
        raft_set_heartbeat_timeout(&node->raft, HEARTBEAT_MS);
        raft_set_snapshot_threshold(&node->raft, SNAPSHOT_ENTRIES);
        raft_set_snapshot_trailing(&node->raft, SNAPSHOT_ENTRIES);
        REQUIRE(raft_bootstrap(&node->raft, &voters) == 0 && raft_start(&node->raft) == 0);
    }
    raft_configuration_close(&voters);
    tick(ELECTION_TIMEOUT_MS);
    REQUIRE(raft_state(&nodes[0].raft) == RAFT_LEADER);
}

/* Proposes `count` commands with one call. Each begins with its number, and libraft frees it. */
static void propose(uint64_t first, unsigned count, size_t bytes)
{
    static struct raft_apply requests[IN_FLIGHT];
    struct raft_buffer commands[IN_FLIGHT];
    for (unsigned at = 0; at < count; at++) {
        uint64_t number = first + at;
        uint8_t *command = raft_malloc(bytes);
        REQUIRE(command != NULL);
        memset(command, 0x5A, bytes);
        memcpy(command, &number, sizeof number);
        commands[at] = (struct raft_buffer){command, bytes};
    }
    REQUIRE(raft_apply(&nodes[0].raft, &requests[first % IN_FLIGHT], commands, count, NULL) == 0);
}

/* Replicates `commands` commands, a multiple of `IN_FLIGHT`. */
static void replicate(uint64_t commands, unsigned in_flight, unsigned batch, size_t bytes)
{
    for (uint64_t proposed = 0; nodes[0].count < commands; run_round()) {
        for (; proposed < commands && proposed + batch <= nodes[0].count + in_flight; proposed += batch) {
            propose(proposed, batch, bytes);
        }
    }
    /* The followers learn the last commit index from a heartbeat. */
    tick(HEARTBEAT_MS);
    for (unsigned at = 0; at < NODES; at++) REQUIRE(nodes[at].count == commands && nodes[at].sum == nodes[0].sum);
}

int main(int count, char **arguments)
{
    const char *load = count == 4 ? arguments[1] : "";
    size_t bytes = count == 4 ? strtoul(arguments[3], NULL, 10) : 0;
    bool is_closed = strcmp(load, "closed") == 0, is_batch = strcmp(load, "batch") == 0;
    bool is_load = is_closed || is_batch || strcmp(load, "pipe") == 0;
    if (!is_load || (bytes != 32 && bytes != 256 && bytes != LARGEST_COMMAND)) {
        fputs(USAGE, stderr);
        return 2;
    }
    uint64_t commands = (strtoull(arguments[2], NULL, 10) + IN_FLIGHT - 1) / IN_FLIGHT * IN_FLIGHT;
    start();
    replicate(commands, is_closed ? 1 : IN_FLIGHT, is_batch ? IN_FLIGHT : 1, bytes);
    printf("%" PRIu64 "\n", nodes[0].sum);
    return 0;
}
