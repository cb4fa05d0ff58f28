/* Encoding, which libraft leaves to `raft_io`. As in Quoring, every message and every stored entry
 * becomes bytes with a CRC-32C, and receivers check it. */
#include <nmmintrin.h>
#include <string.h>

#include "libraft.h"

/* A message is this header, and then its entries. */
typedef struct {
    uint32_t type, entries;
    uint64_t term, fields[3];
} message_header_t;

/* An entry is this header, and then its data. */
typedef struct {
    uint64_t term;
    uint32_t type, length;
} entry_header_t;

/* Keeps the compiler from dropping a checksum, or from reusing it for the same bytes. */
static uint32_t opaque(uint32_t checksum)
{
    __asm__ volatile("" : "+r"(checksum) : : "memory");
    return checksum;
}

static inline uint64_t crc_block(uint64_t state, const uint8_t **bytes, size_t length)
{
#pragma GCC unroll 16
    for (size_t at = 0; at < length; at += 8) {
        uint64_t word;
        memcpy(&word, *bytes + at, 8);
        state = _mm_crc32_u64(state, word);
    }
    *bytes += length;
    return state;
}

/* It is unrolled as far as Quoring's CRC-32C, which the Rust crates use. */
static uint32_t crc32c(const uint8_t *bytes, size_t length)
{
    uint64_t state = UINT32_MAX;
    for (; length >= 128; length -= 128) state = crc_block(state, &bytes, 128);
    if (length & 64) state = crc_block(state, &bytes, 64);
    if (length & 32) state = crc_block(state, &bytes, 32);
    if (length & 16) state = crc_block(state, &bytes, 16);
    if (length & 8) state = crc_block(state, &bytes, 8);
    for (length &= 7; length > 0; length--) state = _mm_crc32_u8((uint32_t)state, *bytes++);
    return opaque(~(uint32_t)state);
}

/* Computes a message's checksum for the sender, and again for the receiver. */
static void check(const void *message, size_t length)
{
    uint32_t checksum = crc32c(message, length);
    REQUIRE(crc32c(message, length) == checksum);
}

/* Returns the end of the encoded entry. */
static uint8_t *encode_entry(uint8_t *to, const struct raft_entry *entry)
{
    entry_header_t header = {entry->term, entry->type, (uint32_t)entry->buf.len};
    memcpy(to, &header, sizeof header);
    memcpy(to + sizeof header, entry->buf.base, entry->buf.len);
    return to + sizeof header + entry->buf.len;
}

/* The entries point into `frame`, which libraft frees as their batch. */
static struct raft_entry *decode_entries(uint8_t *frame, unsigned count)
{
    struct raft_entry *entries = raft_malloc(count * sizeof *entries);
    REQUIRE(entries != NULL);
    uint8_t *from = frame + sizeof(message_header_t);
    for (unsigned at = 0; at < count; at++) {
        entry_header_t header;
        memcpy(&header, from, sizeof header);
        entries[at] = (struct raft_entry){header.term, header.type, {from + sizeof header, header.length}, frame};
        from += sizeof header + header.length;
    }
    return entries;
}

static message_header_t encode_header(const struct raft_message *message)
{
    const struct raft_append_entries *append = &message->append_entries;
    const struct raft_append_entries_result *appended = &message->append_entries_result;
    const struct raft_request_vote *vote = &message->request_vote;
    const struct raft_request_vote_result *voted = &message->request_vote_result;
    uint32_t type = message->type;
    switch (type) {
    case RAFT_IO_APPEND_ENTRIES:
        return (message_header_t){type, append->n_entries, append->term,
                                  {append->prev_log_index, append->prev_log_term, append->leader_commit}};
    case RAFT_IO_APPEND_ENTRIES_RESULT:
        return (message_header_t){type, 0, appended->term, {appended->rejected, appended->last_log_index}};
    case RAFT_IO_REQUEST_VOTE:
        return (message_header_t){type, 0, vote->term, {vote->candidate_id, vote->last_log_index, vote->last_log_term}};
    default:
        /* No node lags behind, and the leader stays. */
        REQUIRE(type == RAFT_IO_REQUEST_VOTE_RESULT);
        return (message_header_t){type, 0, voted->term, {voted->vote_granted, voted->pre_vote}};
    }
}

static void decode_header(const message_header_t *header, struct raft_message *message)
{
    const uint64_t term = header->term, *fields = header->fields;
    message->type = header->type;
    switch (header->type) {
    case RAFT_IO_APPEND_ENTRIES:
        message->append_entries = (struct raft_append_entries){
            .term = term,
            .prev_log_index = fields[0],
            .prev_log_term = fields[1],
            .leader_commit = fields[2],
            .n_entries = header->entries,
        };
        break;
    case RAFT_IO_APPEND_ENTRIES_RESULT:
        message->append_entries_result =
            (struct raft_append_entries_result){.term = term, .rejected = fields[0], .last_log_index = fields[1]};
        break;
    case RAFT_IO_REQUEST_VOTE:
        message->request_vote = (struct raft_request_vote){
            .term = term, .candidate_id = fields[0], .last_log_index = fields[1], .last_log_term = fields[2]};
        break;
    default:
        message->request_vote_result =
            (struct raft_request_vote_result){.term = term, .vote_granted = fields[0], .pre_vote = fields[1]};
    }
}

void codec_pass(const struct raft_message *sent, struct raft_message *received)
{
    message_header_t header = encode_header(sent);
    if (header.entries == 0) {
        check(&header, sizeof header);
        decode_header(&header, received);
        return;
    }
    const struct raft_entry *entries = sent->append_entries.entries;
    size_t length = sizeof header;
    for (unsigned at = 0; at < header.entries; at++) length += sizeof(entry_header_t) + entries[at].buf.len;
    uint8_t *frame = raft_malloc(length);
    REQUIRE(frame != NULL);
    memcpy(frame, &header, sizeof header);
    uint8_t *end = frame + sizeof header;
    for (unsigned at = 0; at < header.entries; at++) end = encode_entry(end, &entries[at]);

    check(frame, length);

    memcpy(&header, frame, sizeof header);
    decode_header(&header, received);
    received->append_entries.entries = decode_entries(frame, header.entries);
}

void codec_store(const struct raft_entry *entry)
{
    static uint8_t medium[sizeof(entry_header_t) + LARGEST_COMMAND];
    crc32c(medium, (size_t)(encode_entry(medium, entry) - medium));
}
