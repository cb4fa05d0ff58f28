/* Lets each board run today's library or the last release, in one process. Each version is a shared
 * object, and the functions here pass each call to the version of the board that it is for. Of the
 * structures that this test uses, only the configuration has another layout in the release. */
#include <dlfcn.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "availability.h"
#include "quoring_witness.h"

const char *const LIBRARY_NAMES[LIBRARIES] = {"tested", "0.1.6"};

static const char *library_folder;
static void *objects[LIBRARIES];
static struct {
    library_t library;
    const void *handle; /* of its node or witness */
} nodes[MAX_BOARDS];

static void *found(void *address)
{
    if (address) return address;
    fprintf(stderr, "%s\n", dlerror());
    exit(2);
}

void find_libraries_in(const char *folder) { library_folder = folder; }

static void *find(library_t library, const char *name)
{
    if (!objects[library]) {
        char path[4096];
        snprintf(path, sizeof path, "%s/%s.so", library_folder, LIBRARY_NAMES[library]);
        objects[library] = found(dlopen(path, RTLD_LAZY | RTLD_LOCAL));
    }
    if (library == RELEASED && strstr(name, "quoring_start_") == name) name = "quoring_start_abi1";
    return found(dlsym(objects[library], name));
}

void use_library(uint8_t id, library_t library) { nodes[id].library = library; }

static library_t of_config(const quoring_config_t *config) { return nodes[config->id].library; }

static library_t of_handle(const void *handle)
{
    for (int id = 0; id < MAX_BOARDS; id++) {
        if (nodes[id].handle == handle) return nodes[id].library;
    }
    return TESTED;
}

/* A board may get the memory that another one had before it was switched off. */
static void note_handle(uint8_t id, const void *handle)
{
    for (int other = 0; other < MAX_BOARDS; other++) {
        if (nodes[other].handle == handle) nodes[other].handle = NULL;
    }
    nodes[id].handle = handle;
}

/* Gives a configuration the layout of its board's library, or today's again. The release lacks
 * `local_deadline`, which this test does not set. */
static void lend(const quoring_config_t *given, bool is_lent)
{
    if (of_config(given) != RELEASED) return;
    quoring_config_t *config = (quoring_config_t *)given;
    const size_t width = sizeof config->additions.local_deadline;
    const size_t at = offsetof(quoring_config_t, additions.local_deadline);
    char *field = (char *)config + at;
    config->size = sizeof *config - (is_lent ? width : 0);
    if (is_lent) {
        memmove(field, field + width, sizeof *config - at - width);
    } else {
        memmove(field + width, field, sizeof *config - at - width);
        config->additions.local_deadline = NULL;
    }
}

/* Declares `function`, which points to the function `name` of a library. */
#define TEXT_OF(name) #name
#define LOOK_UP(library, name)                                                        \
    static union { void *address; __typeof__(name) *function; } known[LIBRARIES];     \
    library_t chosen = (library);                                                     \
    if (!known[chosen].address) known[chosen].address = find(chosen, TEXT_OF(name));  \
    __typeof__(name) *function = known[chosen].function

#define PASS(library, type, name, parameters, ...) \
    type name parameters                           \
    {                                              \
        LOOK_UP(library, name);                    \
        return function(__VA_ARGS__);              \
    }
#define PASS_BY_CONFIG(type, name, parameters, ...) \
    type name parameters                            \
    {                                               \
        LOOK_UP(of_config(config), name);           \
        lend(config, true);                         \
        type result = function(__VA_ARGS__);        \
        lend(config, false);                        \
        return result;                              \
    }
#define PASS_BY_NODE(...) PASS(of_handle(node), __VA_ARGS__)

int quoring_start(quoring_t **node, void *memory, size_t size, const quoring_config_t *config)
{
    LOOK_UP(of_config(config), quoring_start);
    lend(config, true);
    int result = function(node, memory, size, config);
    lend(config, false);
    note_handle(config->id, *node);
    return result;
}

int quoring_witness_start(quoring_witness_t **witness, void *memory, size_t size, const quoring_config_t *config)
{
    LOOK_UP(of_config(config), quoring_witness_start);
    lend(config, true);
    int result = function(witness, memory, size, config);
    lend(config, false);
    note_handle(config->id, *witness);
    return result;
}

PASS(TESTED, const char *, quoring_text, (int result), result)
PASS(TESTED, const char *, quoring_event_text, (uint8_t type), type)
PASS(TESTED, uint32_t, quoring_crc32c, (uint32_t crc, const void *bytes, size_t size), crc, bytes, size)

PASS_BY_CONFIG(size_t, quoring_memory, (const quoring_config_t *config), config)
PASS_BY_CONFIG(size_t, quoring_witness_memory, (const quoring_config_t *config), config)
PASS_BY_CONFIG(int, quoring_add_witness, (quoring_config_t *config, const quoring_witness_option_t *witness), config, witness)
PASS_BY_CONFIG(int, quoring_add_can, (quoring_config_t *config, const quoring_can_t *can), config, can)
PASS_BY_CONFIG(int, quoring_add_sealed_can, (quoring_config_t *config, const quoring_can_t *can), config, can)
PASS_BY_CONFIG(int, quoring_derive_timeouts,
               (quoring_config_t *config, const quoring_flash_timing_t *flash, uint8_t bus_load, uint32_t release_us,
                uint32_t *longest_gap_us),
               config, flash, bus_load, release_us, longest_gap_us)

#define PASS_SECOND_LINK(name, type) \
    PASS_BY_CONFIG(int, name, (quoring_config_t *config, quoring_links_t *links, const type *link), config, links, link)
PASS_SECOND_LINK(quoring_add_second_can, quoring_can_t)
PASS_SECOND_LINK(quoring_add_second_sealed_can, quoring_can_t)
PASS_SECOND_LINK(quoring_add_second_rs485, quoring_rs485_t)
PASS_SECOND_LINK(quoring_add_second_link, quoring_link_t)

PASS_BY_NODE(uint64_t, quoring_poll, (quoring_t *node), node)
PASS_BY_NODE(uint64_t, quoring_witness_poll, (quoring_witness_t *node), node)
PASS_BY_NODE(int, quoring_witness_halt, (const quoring_witness_t *node), node)
PASS_BY_NODE(const quoring_entry_t *, quoring_entry, (const quoring_t *node), node)
PASS_BY_NODE(quoring_request_t, quoring_submit, (quoring_t *node, const void *command, size_t size), node, command, size)
PASS_BY_NODE(quoring_request_t, quoring_transfer, (quoring_t *node, uint8_t to), node, to)
PASS_BY_NODE(int, quoring_prefer_leader, (quoring_t *node, uint8_t id), node, id)
PASS_BY_NODE(int, quoring_result, (quoring_t *node, quoring_request_t request, void *response, size_t *size),
             node, request, response, size)
PASS_BY_NODE(int, quoring_forget, (quoring_t *node, quoring_request_t request), node, request)
PASS_BY_NODE(bool, quoring_may_drive, (const quoring_t *node, uint64_t now_us), node, now_us)
PASS_BY_NODE(uint64_t, quoring_drive_end, (const quoring_t *node), node)
PASS_BY_NODE(uint32_t, quoring_drive_token, (const quoring_t *node, uint64_t now_us), node, now_us)
PASS_BY_NODE(int, quoring_fit_until, (quoring_t *node, uint64_t deadline_us), node, deadline_us)
PASS_BY_NODE(int, quoring_status, (quoring_t *node, quoring_status_t *status), node, status)
PASS_BY_NODE(int, quoring_waits_for, (quoring_t *node, char *text, size_t size), node, text, size)
PASS_BY_NODE(int, quoring_event, (quoring_t *node, quoring_event_t *event), node, event)
PASS_BY_NODE(int, quoring_health, (quoring_t *node, quoring_diagnosis_t *diagnosis, uint8_t *data), node, diagnosis, data)
