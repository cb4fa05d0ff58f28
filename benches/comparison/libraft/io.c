/* A `raft_io` in memory. libraft keeps the newest entries itself, so none is ever read back. No
 * node restarts, so the term, the vote and snapshots are not stored. */
#include "libraft.h"

static int init(struct raft_io *raft_io, raft_id id, const char *address)
{
    (void)address;
    ((io_t *)raft_io->impl)->id = id;
    return 0;
}

static int bootstrap(struct raft_io *raft_io, const struct raft_configuration *configuration)
{
    return raft_configuration_encode(configuration, &((io_t *)raft_io->impl)->configuration);
}

/* Returns the log after `bootstrap`: one entry with the configuration. */
static int load(struct raft_io *raft_io, raft_term *term, raft_id *vote, struct raft_snapshot **snapshot,
                raft_index *first, struct raft_entry *entries[], size_t *count)
{
    io_t *io = raft_io->impl;
    *term = *first = *count = 1;
    *vote = 0;
    *snapshot = NULL;
    *entries = raft_malloc(sizeof **entries);
    REQUIRE(*entries != NULL);
    **entries = (struct raft_entry){.term = 1, .type = RAFT_CHANGE, .buf = io->configuration};
    return 0;
}

static int start(struct raft_io *raft_io, unsigned tick_ms, raft_io_tick_cb tick, raft_io_recv_cb receive)
{
    io_t *io = raft_io->impl;
    (void)tick_ms;
    io->tick = tick;
    io->receive = receive;
    return 0;
}

static int set_term_or_vote(struct raft_io *raft_io, unsigned long long value)
{
    (void)raft_io, (void)value;
    return 0;
}

static int send(struct raft_io *raft_io, struct raft_io_send *request, const struct raft_message *message,
                raft_io_send_cb done)
{
    io_t *io = raft_io->impl;
    REQUIRE(io->send_count < PENDING);
    request->cb = done;
    io->sends[io->send_count].request = request;
    io->sends[io->send_count++].message = *message;
    return 0;
}

static int append(struct raft_io *raft_io, struct raft_io_append *request, const struct raft_entry entries[],
                  unsigned count, raft_io_append_cb done)
{
    io_t *io = raft_io->impl;
    REQUIRE(io->append_count < PENDING);
    for (unsigned at = 0; at < count; at++) codec_store(&entries[at]);
    request->cb = done;
    io->appends[io->append_count++] = request;
    return 0;
}

static int snapshot_put(struct raft_io *raft_io, unsigned trailing, struct raft_io_snapshot_put *request,
                        const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb done)
{
    (void)trailing, (void)snapshot;
    request->cb = done;
    ((io_t *)raft_io->impl)->snapshot = request;
    return 0;
}

static raft_time now(struct raft_io *raft_io)
{
    return ((io_t *)raft_io->impl)->now;
}

static int lowest(struct raft_io *raft_io, int min, int max)
{
    (void)raft_io, (void)max;
    return min;
}

void io_init(io_t *io)
{
    io->raft_io = (struct raft_io){
        .version = 1,
        .impl = io,
        .init = init,
        .bootstrap = bootstrap,
        .load = load,
        .start = start,
        .set_term = set_term_or_vote,
        .set_vote = set_term_or_vote,
        .send = send,
        .append = append,
        .snapshot_put = snapshot_put,
        .time = now,
        .random = lowest,
    };
}

void io_drive(io_t *io, io_t all[NODES])
{
    for (unsigned at = 0; at < io->append_count; at++) io->appends[at]->cb(io->appends[at], 0);
    io->append_count = 0;

    struct raft_io_snapshot_put *snapshot = io->snapshot;
    io->snapshot = NULL;
    if (snapshot != NULL) snapshot->cb(snapshot, 0);

    struct raft_message received = {.server_id = io->id, .server_address = ADDRESS(io->id)};
    for (unsigned at = 0; at < io->send_count; at++) {
        io_t *peer = &all[io->sends[at].message.server_id - 1];
        codec_pass(&io->sends[at].message, &received);
        io->sends[at].request->cb(io->sends[at].request, 0);
        peer->receive(&peer->raft_io, &received);
    }
    io->send_count = 0;
}
