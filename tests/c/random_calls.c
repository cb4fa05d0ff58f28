/* Valid and invalid configurations, arguments, messages and results of callbacks, in memory of the
 * exact size. The sanitizers and the library's assertions detect the failures. */
#include <string.h>

#include "world.h"

static uint8_t flash[FLASH_BYTES], sent[4096];
static size_t sent_size;
static unsigned long applied;
static unsigned long reads; /* with this configuration */

/* Returns the usual value, and sometimes an extreme or any other. */
static uint32_t mostly(uint32_t usual)
{
    switch (random_below(60)) {
    case 0: return 0;
    case 1: return UINT32_MAX;
    case 2: return 1u << random_below(32);
    case 3: return random_below(300);
    default: return usual;
    }
}

#define OR_NULL(pointer) (random_below(200) ? (pointer) : NULL)

static int result(void) { return random_below(3000) ? 0 : (int)random_below(7) - 3; }

static uint64_t now_us(void *context) { return (void)context, world.now; }

/* With thousands of `snapshot_pages`, a start reads millions of times. Only the first two such
 * configurations may finish that, or all with QUORING_LONG. For the others, the flash fails. */
static bool has_read_enough(void)
{
    enum { MANY_READS = 200000 };
    static unsigned long_searches;
    if (++reads == MANY_READS && !getenv("QUORING_LONG")) long_searches++;
    return reads >= MANY_READS && long_searches > 2;
}

static int read_flash(void *context, uint32_t offset, void *bytes, size_t size)
{
    if (has_read_enough()) return -1;
    if ((void)context, offset + size > FLASH_BYTES) return -1;
    memcpy(bytes, flash + offset, size);
    return result();
}

static int write_flash(void *context, uint32_t offset, const void *bytes, size_t size)
{
    if ((void)context, offset + size > FLASH_BYTES) return -1;
    memcpy(flash + offset, bytes, size);
    return result();
}

static int erase_flash(void *context, uint32_t offset)
{
    const quoring_flash_t *medium = context;
    if ((size_t)offset + medium->page_size > FLASH_BYTES) return -1;
    memset(flash + offset, medium->erases_to_zero ? 0 : 0xFF, medium->page_size);
    return random_below(2) ? QUORING_BUSY : result();
}

static int send_message(void *context, uint8_t to, const void *message, size_t size)
{
    (void)context, (void)to;
    memcpy(sent, message, sent_size = size);
    return (int)random_below(3) - 1;
}

/* Returns noise, a message of the node itself, or a size that is a lie. */
static size_t receive_message(void *context, void *message, size_t size)
{
    if ((void)context, random_below(4)) return 0;
    memset(message, (int)random_below(256), size);
    memcpy(message, sent, sent_size < size ? sent_size : size);
    ((uint8_t *)message)[random_below(16)] = (uint8_t)random_below(4);
    return mostly((uint32_t)sent_size);
}

static size_t apply(void *context, const void *command, size_t size, uint8_t response[QUORING_RESPONSE_LIMIT])
{
    (void)context, applied++;
    memset(response, (int)quoring_crc32c(0, command, size), QUORING_RESPONSE_LIMIT);
    return mostly(random_below(40));
}

static size_t save(void *context, size_t offset, void *bytes, size_t size)
{
    (void)context, memset(bytes, 1, size);
    return offset > 200 ? 0 : mostly((uint32_t)size);
}

static int restore(void *context, size_t offset, const void *bytes, size_t size)
{
    return (void)context, (void)quoring_crc32c((uint32_t)offset, bytes, size), result();
}

static void configure(quoring_config_t *config, uint8_t *state)
{
    bool copies_state = random_below(2);
    memset(config, 0, sizeof *config);
    config->size = mostly(sizeof *config);
    config->nodes = (uint8_t)mostly(random_below(2) ? 1 : 1 + random_below(8));
    config->id = (uint8_t)mostly(random_below(config->nodes));
    config->first_voters = mostly(0);
    config->election_timeout_us = mostly(50 * MS);
    config->heartbeat_us = mostly(0);
    config->lease_drift_ppm = mostly(random_below(2) * 100);
    config->frame = (uint16_t)mostly(128 + 16 * random_below(20));
    config->sessions = (uint16_t)mostly(12);
    config->key = random_below(2) ? KEY : NULL;
    config->requests = (uint8_t)mostly(2 + random_below(8));
    config->parallel = (uint8_t)mostly(random_below(3));
    config->frames_in_flight = (uint8_t)mostly(0);
    config->without_commissioning = true;
    config->snapshot_after = mostly(20);
    config->chip_id = OR_NULL(KEY);
    config->chip_id_size = random_below(17);
    config->random = mostly(1);
    config->now_us = OR_NULL(now_us);
    config->flash.context = &config->flash;
    config->flash.page_size = mostly(1024u << random_below(3));
    config->flash.word_size = mostly(1u << random_below(6));
    config->flash.log_pages = (uint16_t)mostly(3 + random_below(8));
    config->flash.snapshot_pages = (uint16_t)mostly(2);
    config->flash.overwrites = random_below(4) == 0;
    config->flash.erases_to_zero = random_below(4) == 0;
    config->flash.writes_in_order = random_below(2);
    config->flash.reads_back = random_below(2) ? 0 : QUORING_NO_READ_BACK;
    config->flash.read = OR_NULL(read_flash);
    config->flash.write = OR_NULL(write_flash);
    config->flash.erase = OR_NULL(erase_flash);
    config->link.send = OR_NULL(send_message);
    config->link.receive = OR_NULL(receive_message);
    config->app.apply = OR_NULL(apply);
    config->app.state = copies_state ? NULL : OR_NULL(state);
    config->app.state_size = 100;
    config->app.save = copies_state ? OR_NULL(save) : NULL;
    config->app.restore = copies_state ? OR_NULL(restore) : NULL;
}

/* Makes one call. Each buffer has the exact size, and is sometimes missing. */
static void call(quoring_t *node)
{
    static quoring_request_t request;
    size_t size = random_below(2) ? random_below(32) : random_below(400);
    char *bytes = calloc(size, 1);
    uint8_t response[QUORING_RESPONSE_LIMIT];
    quoring_status_t status;
    quoring_peer_t peer;
    quoring_event_t event;
    quoring_counter_t counter;
    switch (random_below(24)) {
    case 0: case 1: request = quoring_submit(node, OR_NULL(bytes), random_below(99) ? size : SIZE_MAX); break;
    case 2: request = quoring_submit_within(node, OR_NULL(bytes), random_below(99) ? size : SIZE_MAX, mostly(SECOND)); break;
    case 3: request = quoring_read(node); break;
    case 4: request = quoring_transfer(node, (uint8_t)mostly(random_below(4))); break;
    case 5: request = quoring_set_members(node, mostly(random_below(8)), mostly(0)); break;
    case 6: case 7: case 8: quoring_result(node, request - (int)random_below(4), OR_NULL(response), OR_NULL(&size)); break;
    case 9: quoring_cancel(node, (int)mostly((uint32_t)request - random_below(4))); break;
    case 10: quoring_forget(node, (int)mostly((uint32_t)request - random_below(4))); break;
    case 11: quoring_status(node, OR_NULL(&status)); break;
    case 12: quoring_peer(node, (uint8_t)mostly(1), OR_NULL(&peer)); break;
    case 13: if (quoring_waits_for(node, OR_NULL(bytes), size) == QUORING_OK) CHECK(strlen(bytes) < size); break;
    case 14: quoring_event(node, OR_NULL(&event)); break;
    case 15: if (quoring_counter(node, mostly(random_below(30)), OR_NULL(&counter)) == QUORING_OK) CHECK(strlen(counter.name) > 0); break;
    case 16: quoring_suspect_leader(node); break;
    case 17: CHECK(quoring_may_drive(node, world.now) == (quoring_drive_token(node, world.now) > 0)); break;
    case 18: CHECK(strlen(quoring_text((int)mostly(-random_below(60)))) && strlen(quoring_event_text((uint8_t)mostly(1)))); break;
    default: world.now += random_below(20 * MS), quoring_poll(node);
    }
    free(bytes);
}

#ifndef SEEDS
#define SEEDS 6000
#endif

int main(void)
{
    unsigned long started = 0;
    for (world.seed = 0; world.seed < SEEDS; world.seed++) {
        quoring_config_t config;
        quoring_t *node;
        uint8_t *state = calloc(100, 1);
        size_t size;
        void *memory;
        uint32_t tag = 0;
        int start, i;
        world.random = world.seed;
        reads = 0;
        world.now = random_below(2) ? 0 : (uint64_t)mostly(1) << 16;
        configure(&config, state);
        memory = malloc(size = quoring_memory(&config));
        memset(flash, config.flash.erases_to_zero ? 0 : 0xFF, FLASH_BYTES);
        for (start = 0; start < 3; start++) {
            if (random_below(10) == 0) flash[random_below(8192)] ^= 4;
            if (random_below(10) == 0) quoring_format(OR_NULL(memory), size, OR_NULL(&config));
            if (random_below(10) == 0) quoring_continue_log(memory, size, &config, mostly(1), mostly(tag));
            if (quoring_start(&node, OR_NULL(memory), random_below(20) ? size : size / 2, OR_NULL(&config))) continue;
            started++;
            for (i = 0; i < 600; i++) call(OR_NULL(node));
            tag = quoring_log_tag(node);
        }
        free(memory);
        free(state);
    }
    printf("%lu configurations, %lu starts, %lu commands\n", (unsigned long)world.seed, started, applied);
    CHECK(started > SEEDS * 2 / 3);
    CHECK(applied > SEEDS * 5 / 3);
    return 0;
}
