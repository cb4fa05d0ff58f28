/* The caller's function for checksums. The tests in Rust have the mistakes that it can make. */
#include <string.h>

#include "quoring_witness.h"
#include "world.h"

static board_t *const first = &world.boards[0];
static QUORING_MEMORY(memory, 3, 256, 8, 4);
static unsigned page_headers, snapshot_headers, states;
static bool has_clock = true;

static uint32_t unit(uint32_t crc, const void *bytes, size_t size)
{
    static const uint8_t padding[64];
    page_headers += size >= 3 && memcmp(bytes, "QPL", 3) == 0;
    snapshot_headers += size >= 3 && memcmp(bytes, "QPS", 3) == 0;
    states += size >= sizeof padding && memcmp(bytes, padding, sizeof padding) == 0;
    return has_clock ? quoring_crc32c(crc, bytes, size) : 0;
}

static const quoring_crc_t crc = {.option.size = sizeof crc, .crc32c = unit};

static void a_node_with_a_unit_works_with_others_and_reads_its_earlier_log(void)
{
    board_t *leader = new_cluster(1);
    run_commands(leader, 5);
    first->config.snapshot_after = 10;
    EXPECT(quoring_add_crc(&first->config, &crc), QUORING_OK);
    EXPECT(power_on(first), QUORING_OK);
    CHECK(status_of(first).last > 5);
    run_commands(first, 30);
    CHECK(agreed_state().applied == 35);
    CHECK(page_headers > 0 && snapshot_headers > 0 && states > 0);
}

static void forbid_callbacks(board_t *board) { CHECK(!board); }

static void a_wrong_function_is_refused_before_the_flash_is_touched(void)
{
    const quoring_witness_option_t option = {.option.size = sizeof option, .id = 0};
    quoring_config_t *config = &first->config;
    quoring_t *node;
    quoring_witness_t *witness;
    run_commands(new_cluster(1), 5);
    uint32_t tag = quoring_log_tag(first->node);
    power_off(first);
    EXPECT(quoring_add_crc(config, &crc), QUORING_OK);

    has_clock = false;
    first->hook = forbid_callbacks;
    EXPECT(quoring_start(&node, memory, sizeof memory, config), QUORING_E_CRC);
    EXPECT(quoring_format(memory, sizeof memory, config), QUORING_E_CRC);
    EXPECT(quoring_format_log(memory, sizeof memory, config, 0), QUORING_E_CRC);
    EXPECT(quoring_continue_log(memory, sizeof memory, config, 1, tag), QUORING_E_CRC);
    quoring_config_t of_witness = *config;
    EXPECT(quoring_add_witness(&of_witness, &option), QUORING_OK);
    EXPECT(quoring_witness_start(&witness, memory, sizeof memory, &of_witness), QUORING_E_CRC);
    SAYS(quoring_text(QUORING_E_CRC), "clock");

    has_clock = true;
    first->hook = NULL;
    EXPECT(power_on(first), QUORING_OK);
    CHECK(quoring_log_tag(first->node) == tag);
}

static uint32_t ignore_bytes(uint32_t sum, const void *bytes, size_t size) { return (void)bytes, (void)size, sum; }

static void a_refused_function_does_not_reach_the_nodes_that_run(void)
{
    const quoring_crc_t wrong = {.option.size = sizeof wrong, .crc32c = ignore_bytes};
    new_world(1, 3);
    EXPECT(quoring_add_crc(&first->config, &crc), QUORING_OK);
    power_on_all();
    quoring_config_t config = first->config;
    quoring_t *node;
    EXPECT(quoring_add_crc(&config, &wrong), QUORING_OK);
    EXPECT(quoring_start(&node, memory, sizeof memory, &config), QUORING_E_CRC);
    run_commands(first, 3);
    CHECK(agreed_state().applied == 3);
}

static void mistakes_in_the_addition_are_named(void)
{
    quoring_crc_t wrong = {.option.size = sizeof wrong};
    new_world(1, 3);
    EXPECT(quoring_add_crc(&first->config, &wrong), QUORING_OK);
    EXPECT(power_on(first), QUORING_E_CALLBACK);
    wrong.option.size = 0;
    EXPECT(quoring_add_crc(&first->config, &wrong), QUORING_E_VERSION);
    EXPECT(power_on(first), QUORING_E_ADDITION);
    EXPECT(quoring_add_crc(&first->config, &crc), QUORING_OK);
    EXPECT(power_on(first), QUORING_OK);
}

int main(void)
{
    a_node_with_a_unit_works_with_others_and_reads_its_earlier_log();
    a_wrong_function_is_refused_before_the_flash_is_touched();
    a_refused_function_does_not_reach_the_nodes_that_run();
    mistakes_in_the_addition_are_named();
    return 0;
}
