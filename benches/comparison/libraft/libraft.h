/* Runs Canonical's libraft with the work that `../src/rafts` gives to the Rust crates. */
#ifndef LIBRAFT_H
#define LIBRAFT_H

#include <raft.h>
#include <stdint.h>
#include <stdlib.h>

enum { NODES = 3, IN_FLIGHT = 64, LARGEST_COMMAND = 1024 };

/* Unlike `assert`, it works in every build. */
#define REQUIRE(condition) \
    ((condition) ? (void)0 : (fprintf(stderr, "%s:%d: failed: %s\n", __FILE__, __LINE__, #condition), exit(1)))

/* codec.c */

/* Passes a message through its encoding and checksum. libraft frees the entries of `received`. */
void codec_pass(const struct raft_message *sent, struct raft_message *received);

/* Writes an entry with its checksum to the medium, which is as fast as memory. */
void codec_store(const struct raft_entry *entry);

/* io.c */

/* A node has at most this many sends, and this many appends, that it has not completed. */
enum { PENDING = 2 * IN_FLIGHT * (NODES - 1) };

/* The storage, links and clock of a node. libraft needs its requests to complete after the call. */
typedef struct {
    struct raft_io raft_io;
    raft_id id;
    raft_time now;
    raft_io_tick_cb tick;
    raft_io_recv_cb receive;
    struct raft_buffer configuration;
    struct raft_io_snapshot_put *snapshot;
    unsigned append_count, send_count;
    struct raft_io_append *appends[PENDING];
    struct {
        struct raft_io_send *request;
        struct raft_message message;
    } sends[PENDING];
} io_t;

/* libraft needs an address for each node, although the links use only its ID. */
#define ADDRESS(id) ((const char *[]){"1", "2", "3"}[(id) - 1])

/* Prepares `io`, which is all zero, for `raft_init`. */
void io_init(io_t *io);

/* Completes a node's requests, and delivers its messages. The node with ID 1 is `all[0]`. */
void io_drive(io_t *io, io_t all[NODES]);

#endif
