/* The settings of a second link, and the boards that the simulator cannot make: twins, and a
 * witness. */
#include "can_bus.h"
#include "quoring_links.h"
#include "quoring_witness.h"
#include "reports.h"

static quoring_links_t links[BOARDS];
static board_t *const first = &world.boards[0];

static void add_buses(int id, int count)
{
    quoring_config_t *config = &world.boards[id].config;
    const quoring_can_t one = can_of(id), two = can_on(&second_bus, id);
    EXPECT(quoring_add_can(config, &one), QUORING_OK);
    if (count == 2) EXPECT(quoring_add_second_can(config, &links[id], &two), QUORING_OK);
}

static board_t *start_on_two_buses(uint64_t seed)
{
    new_world(seed, 3);
    for (int id = 0; id < 3; id++) add_buses(id, 2);
    power_on_all();
    run_bus(8 * SECOND);
    return await_leader();
}

static quoring_link_status_t link_of(board_t *board, uint8_t link)
{
    quoring_link_status_t status;
    EXPECT(quoring_link_status(board->node, link, &status), QUORING_OK);
    return status;
}

/* ---- Settings -------------------------------------------------------------------------------- */

static size_t read_nothing(void *context, void *bytes, size_t size) { return (void)context, (void)bytes, (void)size, 0; }
static int write_all(void *context, const void *bytes, size_t size) { return (void)context, (void)bytes, (void)size, 0; }

static void a_link_that_is_too_slow_alone_is_refused(void)
{
    new_world(1, 3);
    add_buses(0, 1);
    quoring_can_t slow = can_on(&second_bus, 0);
    slow.bit_rate = 10000;
    EXPECT(quoring_add_second_can(&first->config, links, &slow), QUORING_OK);
    EXPECT(power_on(first), QUORING_E_SHARE);

    /* Each call replaces the last one. Alone, this line would raise the timeouts. */
    quoring_rs485_t line = {.option.size = sizeof line, .baud = 19200, .read = read_nothing, .write = write_all};
    EXPECT(quoring_add_second_rs485(&first->config, links, &line), QUORING_OK);
    EXPECT(power_on(first), QUORING_E_SHARE);
    line.baud = 115200;
    first->config.election_timeout_us = SECOND;
    EXPECT(quoring_add_second_rs485(&first->config, links, &line), QUORING_OK);
    EXPECT(power_on(first), QUORING_OK);
    CHECK(counter_of(first, "can_bus_offs") == 0 && counter_of(first, "rs485_2_damaged") == 0);
}

static void mistakes_are_refused(void)
{
    new_world(1, 3);
    quoring_config_t *config = &first->config;
    const quoring_can_t can = can_of(0);
    quoring_link_status_t status;
    EXPECT(power_on(first), QUORING_OK);
    EXPECT(quoring_link_status(first->node, QUORING_FIRST_LINK, &status), QUORING_E_ARGUMENT);
    power_off(first);

    EXPECT(quoring_add_second_can(config, NULL, &can), QUORING_E_ARGUMENT);
    EXPECT(power_on(first), QUORING_E_ADDITION);
    EXPECT(quoring_add_second_link(config, links, NULL), QUORING_E_ARGUMENT);
    EXPECT(quoring_add_second_link(config, links, &(quoring_link_t){.context = NULL}), QUORING_OK);
    EXPECT(power_on(first), QUORING_E_CALLBACK);

    EXPECT(quoring_add_sealed_can(config, &can), QUORING_OK);
    EXPECT(quoring_add_second_can(config, links, &can), QUORING_E_KEY);
    EXPECT(quoring_add_second_sealed_can(config, links, &can), QUORING_OK);
    EXPECT(power_on(first), QUORING_E_KEY);
    config->key = KEY;
    EXPECT(power_on(first), QUORING_OK);
    EXPECT(quoring_link_status(first->node, 2, &status), QUORING_E_ARGUMENT);
    EXPECT(quoring_set_keys(first->node, KEY, NULL), QUORING_OK);
}

static void the_macros_give_enough_memory(void)
{
    for (int has_key = 0; has_key < 2; has_key++) {
        new_world(1, 3);
        const quoring_can_t can = can_of(0);
        first->config.key = has_key ? KEY : NULL;
        EXPECT((has_key ? quoring_add_sealed_can : quoring_add_can)(&first->config, &can), QUORING_OK);
        size_t with_one = quoring_memory(&first->config);
        EXPECT((has_key ? quoring_add_second_sealed_can : quoring_add_second_can)(&first->config, links, &can), QUORING_OK);
        size_t with_two = quoring_memory(&first->config);
        EXPECT(quoring_add_second_link(&first->config, links, &first->config.link), QUORING_OK);
        CHECK(with_two <= with_one + QUORING_CAN_BYTES(3, 256) + QUORING_LINKS_BYTES);
        CHECK(quoring_memory(&first->config) <= with_one + QUORING_LINKS_BYTES);
    }
}

static int send_nowhere(void *context, uint8_t to, const void *bytes, size_t size) { return (void)to, write_all(context, bytes, size); }

static void two_links_of_the_user_work_when_one_is_dead(void)
{
    new_world(1, 3);
    for (int id = 0; id < 3; id++) {
        quoring_config_t *config = &world.boards[id].config;
        const quoring_link_t working = config->link;
        config->link = (quoring_link_t){.send = send_nowhere, .receive = read_nothing};
        EXPECT(quoring_add_second_link(config, &links[id], &working), QUORING_OK);
    }
    power_on_all();
    board_t *leader = await_leader();
    run_commands(other_than(leader), 20);
    run(3 * SECOND);
    CHECK(link_of(leader, QUORING_FIRST_LINK).missing == (7u & ~(1u << leader->config.id)));
    CHECK(link_of(leader, QUORING_SECOND_LINK).missing == 0);
    SAYS(sentence_of(leader), "on its first link");
}

/* ---- A link that lags ------------------------------------------------------------------------ */

enum { LAG = 10 * SECOND, BUFFERED = 1024 };

/* The messages on their way to each board. */
static struct modem {
    struct { uint64_t at; size_t size; uint8_t bytes[256]; } messages[BUFFERED];
    unsigned first, end;
} modems[3];

static int send_late(void *context, uint8_t to, const void *bytes, size_t size)
{
    (void)context;
    struct modem *modem = &modems[to];
    CHECK(modem->end - modem->first < BUFFERED);
    unsigned place = modem->end++ % BUFFERED;
    modem->messages[place].at = world.now + LAG;
    modem->messages[place].size = size;
    memcpy(modem->messages[place].bytes, bytes, size);
    return 0;
}

static size_t receive_late(void *context, void *bytes, size_t size)
{
    struct modem *modem = context;
    unsigned place = modem->first % BUFFERED;
    if (modem->first == modem->end || world.now < modem->messages[place].at) return 0;
    CHECK(modem->messages[place].size <= size);
    modem->first++;
    memcpy(bytes, modem->messages[place].bytes, modem->messages[place].size);
    return modem->messages[place].size;
}

static void a_link_that_lags_is_reported_and_does_no_harm(void)
{
    new_world(1, 3);
    for (int id = 0; id < 3; id++) {
        quoring_config_t *config = &world.boards[id].config;
        config->lease_drift_ppm = 200;
        EXPECT(quoring_add_second_link(config, &links[id], &(quoring_link_t){&modems[id], send_late, receive_late}), QUORING_OK);
    }
    power_on_all();
    run(3 * LAG);
    board_t *leader = await_leader(), *follower = other_than(leader);
    SAYS(sentence_of(leader), "on its second link");

    power_off(follower);
    EXPECT(power_on(follower), QUORING_OK);
    run(2 * LAG);
    EXPECT(status_of(follower).halt, QUORING_OK);

    power_off(leader);
    uint64_t death = world.now;
    await_leader();
    CHECK(world.now - death < LAG / 3);
}

/* ---- Twins and a witness --------------------------------------------------------------------- */

/* The twin has both buses or only the first, and all cables or only that of the first bus. */
static void a_twin_halts(int buses, bool has_second_cable, bool is_of_leader)
{
    board_t *leader = start_on_two_buses(1 + (uint64_t)buses), *twin = &world.boards[3];
    board_t *original = is_of_leader ? leader : other_than(leader);
    twin->config.id = original->config.id;
    add_buses(3, buses);
    if (!has_second_cable) second_bus.controllers[3].state = QUORING_BUS_OFF;
    EXPECT(power_on(twin), QUORING_OK);
    run_bus(20 * SECOND);
    EXPECT(status_of(twin).halt, QUORING_E_DUPLICATE_ID);
    EXPECT(status_of(original).halt, QUORING_OK);
    CHECK(status_of(leader).role == QUORING_LEADER);
}

/* The original has lost its first bus, so the twin hears nobody there with its id. */
static void a_twin_on_the_other_bus_halts(void)
{
    board_t *original = other_than(start_on_two_buses(5)), *twin = &world.boards[3];
    bus.controllers[original->config.id].state = QUORING_BUS_OFF;
    twin->config.id = original->config.id;
    add_buses(3, 1);
    EXPECT(power_on(twin), QUORING_OK);
    run_bus(20 * SECOND);
    EXPECT(status_of(twin).halt, QUORING_E_DUPLICATE_ID);
    EXPECT(status_of(original).halt, QUORING_OK);
}

/* The newcomer follows the leader through its second bus, so its first one must not halt it. */
static void the_peers_stop_a_twin_that_has_one_more_bus(void)
{
    board_t *original = other_than(start_on_two_buses(6)), *twin = &world.boards[3];
    second_bus.controllers[original->config.id].state = QUORING_BUS_OFF;
    twin->config.id = original->config.id;
    add_buses(3, 2);
    EXPECT(power_on(twin), QUORING_OK);
    run_bus(20 * SECOND);
    EXPECT(status_of(twin).halt, QUORING_E_DUPLICATE_ID);
    EXPECT(status_of(original).halt, QUORING_OK);
}

static void a_witness_votes_on_its_second_bus(void)
{
    static QUORING_MEMORY_OF(memory, QUORING_WITNESS_BYTES + 2 * QUORING_CAN_BYTES(3, 256) + QUORING_LINKS_BYTES);
    const quoring_witness_option_t option = {.option.size = sizeof option, .id = 2};
    quoring_witness_t *witness;
    new_world(1, 3);
    for (int id = 0; id < 3; id++) {
        add_buses(id, 2);
        EXPECT(quoring_add_witness(&world.boards[id].config, &option), QUORING_OK);
    }
    world.boards[2].config.random = 4711;
    EXPECT(quoring_witness_start(&witness, memory, sizeof memory, &world.boards[2].config), QUORING_OK);
    for (int id = 0; id < 2; id++) EXPECT(power_on(&world.boards[id]), QUORING_OK);
    for (; world.now < 10 * SECOND; run_bus(FRAME_US)) quoring_witness_poll(witness);

    board_t *leader = await_leader(), *survivor = &world.boards[1 - leader->config.id];
    bus.controllers[2].state = QUORING_BUS_OFF;
    power_off(leader);
    for (; world.now < 15 * SECOND; run_bus(FRAME_US)) quoring_witness_poll(witness);
    CHECK(status_of(survivor).role == QUORING_LEADER);
    char text[256];
    EXPECT(quoring_witness_waits_for(witness, text, sizeof text), QUORING_OK);
    SAYS(text, "on its first link");
}

int main(void)
{
    a_link_that_is_too_slow_alone_is_refused();
    mistakes_are_refused();
    the_macros_give_enough_memory();
    two_links_of_the_user_work_when_one_is_dead();
    a_link_that_lags_is_reported_and_does_no_harm();
    for (int is_of_leader = 0; is_of_leader < 2; is_of_leader++) {
        a_twin_halts(1, false, is_of_leader);
        a_twin_halts(2, false, is_of_leader);
        a_twin_halts(2, true, is_of_leader);
    }
    a_twin_on_the_other_bus_halts();
    the_peers_stop_a_twin_that_has_one_more_bus();
    a_witness_votes_on_its_second_bus();
    new_world(0, 0);
    return 0;
}
