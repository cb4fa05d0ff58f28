/* The diagnosis as a number, and the health frame. */
#include "can_bus.h"
#include "quoring_diagnosis.h"
#include "reports.h"

static board_t *const first = &world.boards[0];
static quoring_diagnosis_t diagnosis;

static void start_on_can(void)
{
    new_world(1, 3);
    memset(&bus, 0, sizeof bus);
    memset(&diagnosis, 0, sizeof diagnosis);
    for (int id = 0; id < 3; id++) {
        quoring_can_t can = can_of(id);
        memset(&world.boards[id].config.link, 0, sizeof(quoring_link_t));
        EXPECT(quoring_add_can(&world.boards[id].config, &can), QUORING_OK);
    }
    power_on_all();
    run_bus(8 * SECOND);
}

static void watch(int seconds)
{
    while (seconds-- > 0) {
        run_bus(SECOND);
        EXPECT(quoring_diagnose(first->node, &diagnosis), QUORING_OK);
    }
}

static void expect_sentence_of_the_number(void)
{
    char text[256];
    EXPECT(quoring_trouble_text(diagnosis.present.cause, diagnosis.present.nodes, text, sizeof text), QUORING_OK);
    CHECK(strcmp(text, sentence_of(first)) == 0);
}

static void bus_offs_are_counted_and_remembered(void)
{
    start_on_can();
    for (unsigned count = 1; count <= 3; count++) {
        bus.controllers[0].state = QUORING_BUS_OFF;
        watch(2);
        CHECK(diagnosis.present.cause == QUORING_CAUSE_BUS_OFF && !diagnosis.lasts);
        expect_sentence_of_the_number();
        bus.controllers[0].state = QUORING_BUS_ACTIVE;
        watch(15);
        CHECK(diagnosis.present.cause == QUORING_CAUSE_NONE);
        CHECK(diagnosis.last.cause == QUORING_CAUSE_WAS_BUS_OFF && diagnosis.count == count);
        expect_sentence_of_the_number();
    }
}

/* A controller that leaves bus-off by itself may seem to be only error passive. */
static void have_errors(int state)
{
    bus.controllers[0].state = state;
    first->next_poll = 0;
    run_bus(5 * MS);
    bus.controllers[0].state = QUORING_BUS_ACTIVE;
    watch(5);
}

static void errors_that_keep_coming_back_raise_an_alarm(int state, uint8_t last)
{
    uint8_t data[8];
    start_on_can();
    have_errors(state);
    have_errors(state);
    CHECK(diagnosis.present.cause == QUORING_CAUSE_NONE);
    have_errors(state);
    EXPECT(quoring_health(first->node, &diagnosis, data), QUORING_OK);
    CHECK(diagnosis.lasts && data[3] == QUORING_CAUSE_BUS_ERRORS && data[5] == last);
    watch(120);
    CHECK(diagnosis.present.cause == QUORING_CAUSE_NONE && diagnosis.last.cause == last);
}

static void a_stranger_in_the_block_is_remembered(void)
{
    start_on_can();
    broadcast(&bus, &(quoring_can_frame_t){FIRST_ID + 5, 1, {0x7F}}, NULL);
    watch(1);
    CHECK(diagnosis.last.cause == QUORING_CAUSE_STRANGER && diagnosis.count == 1);
}

static void the_health_frame_has_the_diagnosis(void)
{
    uint8_t data[8];
    start_on_can();
    power_off(&world.boards[1]);
    power_off(&world.boards[2]);
    watch(8);
    EXPECT(quoring_health(first->node, &diagnosis, data), QUORING_OK);
    CHECK(diagnosis.present.cause == QUORING_CAUSE_NO_LEADER && diagnosis.present.nodes == 6 && diagnosis.lasts);
    CHECK(data[2] == 6 && data[3] == QUORING_CAUSE_NO_LEADER && data[4] == 6 && data[6] == diagnosis.count);
    expect_sentence_of_the_number();
    EXPECT(quoring_health(first->node, &diagnosis, NULL), QUORING_E_ARGUMENT);
    EXPECT(quoring_diagnose(first->node, NULL), QUORING_E_ARGUMENT);
    EXPECT(quoring_diagnose(NULL, &diagnosis), QUORING_E_ARGUMENT);
}

static void expect_of_leader(board_t *leader, uint8_t cause, const board_t *other)
{
    run(10 * SECOND);
    EXPECT(quoring_diagnose(leader->node, &diagnosis), QUORING_OK);
    CHECK(diagnosis.present.cause == cause && diagnosis.present.nodes == 1u << other->config.id);
}

static void another_key_is_named_only_until_it_is_corrected(void)
{
    static const uint8_t other_key[16] = {9, 9, 1};
    new_world(1, 3);
    memset(&diagnosis, 0, sizeof diagnosis);
    CONFIGURE(key, KEY);
    power_on_all();
    board_t *leader = await_leader(), *odd = other_than(leader);
    odd->config.key = other_key;
    EXPECT(power_on(odd), QUORING_OK);
    expect_of_leader(leader, QUORING_CAUSE_OTHER_KEY, odd);
    odd->config.key = KEY;
    EXPECT(power_on(odd), QUORING_OK);
    run(10 * SECOND);
    power_off(odd);
    expect_of_leader(leader, QUORING_CAUSE_MISSING_MEMBERS, odd);
}

static int (*usual_send)(void *context, uint8_t to, const void *message, size_t size);

/* As functions of Arduino do. */
static int send_and_return_true(void *context, uint8_t to, const void *message, size_t size)
{
    return usual_send(context, to, message, size) == QUORING_OK;
}

static void a_send_that_stays_busy_is_named(void)
{
    new_world(1, 3);
    memset(&diagnosis, 0, sizeof diagnosis);
    usual_send = first->config.link.send;
    first->config.link.send = send_and_return_true;
    power_on_all();
    run(5 * SECOND);
    EXPECT(quoring_diagnose(first->node, &diagnosis), QUORING_OK);
    CHECK(diagnosis.present.cause == QUORING_CAUSE_CANNOT_SEND);
    expect_sentence_of_the_number();
}

int main(void)
{
    bus_offs_are_counted_and_remembered();
    errors_that_keep_coming_back_raise_an_alarm(QUORING_BUS_OFF, QUORING_CAUSE_WAS_BUS_OFF);
    errors_that_keep_coming_back_raise_an_alarm(QUORING_BUS_PASSIVE, QUORING_CAUSE_BUS_ERRORS);
    a_stranger_in_the_block_is_remembered();
    the_health_frame_has_the_diagnosis();
    another_key_is_named_only_until_it_is_corrected();
    a_send_that_stays_busy_is_named();
    return 0;
}
