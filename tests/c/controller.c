/* The controller on one board of world.h, whose frames and pin the test plays itself.
 * controller_machines.c has whole machines. */
#include <string.h>

#include "quoring_controller.h"
#include "quoring_witness.h"
#include "world.h"

enum { INPUT_ID = 0x181, OUTPUT_ID = 0x202, HEALTH_ID = 0x330, CLUSTER_ID = 0x320, REASON_ID = 0x338 };
enum { PLACES = 6, RELEASE_US = 30 * MS, ID_OFFSET = 9 * 2048 };

static board_t *const board = world.boards;
static QUORING_MEMORY(memory, 3, 256, 8, 4);
static quoring_board_t parts;

typedef struct {
    quoring_can_frame_t frame;
    uint8_t flags;
    uint64_t end_us;
    unsigned count;
} sent_t;

/* Each test begins with zeros here. */
static struct test {
    quoring_input_t input, other_input;
    quoring_output_t output, other_output;
    quoring_command_input_t keys[2];
    quoring_command_t places[PLACES];
    void (*control)(void);
    quoring_input_t seen; /* `input` in the last call of `control` */
    unsigned calls, active_calls, endings[PLACES], submissions, turns[3];
    uint64_t wanted_pin_us;

    sent_t sent[2][0x800];
    bool is_bus_full, is_input_on;
    bool has_one_mailbox; /* which the test empties */
    bool counts_withdrawals;
    uint32_t withdrawals;
    uint64_t pin_end_us;
    uint32_t margin_us;      /* that the product subtracts and declares */
    uint32_t port_margin_us; /* the same for the port */
    uint64_t output_end_us;  /* of an output with those margins */
    const quoring_flash_timing_t *flash_timing;
    unsigned filters;
    uint32_t filter_mask;
    int filter_result;
    uint64_t fed_us, longest_hunger_us;
    unsigned resets;
} test;

/* ---- The board ------------------------------------------------------------------------------- */

static int send_on(int bus, const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us)
{
    if (test.is_bus_full) return QUORING_BUSY;
    test.is_bus_full = test.has_one_mailbox;
    sent_t *sent = &test.sent[bus][frame->id % 0x800];
    *sent = (sent_t){*frame, flags, end_us, sent->count + 1};
    return QUORING_OK;
}

static int send_first(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us) { return send_on(0, frame, flags, end_us); }
static int send_second(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us) { return send_on(1, frame, flags, end_us); }
static void drive_until(uint64_t end_us) { test.pin_end_us = end_us; }
static void reset(void) { test.resets++; }

uint32_t quoring_port_margin_us(void) { return test.margin_us; }
uint32_t quoring_port_own_margin_us(void) { return test.port_margin_us; }
const quoring_flash_timing_t *quoring_port_flash_timing(void) { return test.flash_timing; }

const volatile uint32_t *quoring_port_withdrawals(int (*send_until)(const quoring_can_frame_t *, uint8_t, uint64_t))
{
    return test.counts_withdrawals && send_until == send_first ? &test.withdrawals : NULL;
}

int quoring_port_command_filter(uint8_t bus, uint32_t id, uint32_t mask, uint8_t flags, void (*on_overrun)(void))
{
    (void)bus, (void)id, (void)flags, (void)on_overrun;
    test.filters++;
    test.filter_mask = mask;
    return test.filter_result;
}

static void feed_watchdog(void)
{
    if (world.now - test.fed_us > test.longest_hunger_us) test.longest_hunger_us = world.now - test.fed_us;
    test.fed_us = world.now;
}

static void control(uint64_t now_us)
{
    CHECK(now_us == world.now);
    test.calls++;
    test.seen = test.input;
    for (int place = 0; place < PLACES; place++) test.endings[place] += test.places[place].has_ended;
    if (test.control) test.control();
}

static void reset_ram(void)
{
    memset(&qctl, 0, sizeof qctl);
    memset(&qctl_queue, 0, sizeof qctl_queue);
    memset(&test, 0, sizeof test);
    memset(&board->state, 0, sizeof board->state);
    board->config.flash.log_pages = 8;
    test.fed_us = world.now;
    quoring_omit_commissioning_and_repair(); /* unless the test adds them */
    quoring_omit_stop_command();
}

static void new_board(uint8_t nodes)
{
    static quoring_flash_t form;
    new_world(1, nodes);
    form = board->config.flash;
    board->chip.form = &form;
    board->config.lease_drift_ppm = 200;
    board->config.election_timeout_us = SECOND;
    parts = (quoring_board_t){memory, sizeof memory, {send_first, send_second}, drive_until, RELEASE_US, feed_watchdog, NULL, NULL, reset};
    reset_ram();
}

static int open_board(void) { return quoring_controller_open(&parts, &board->config, control); }

static void cycle(void)
{
    uint64_t next_us = quoring_controller_step();
    CHECK(next_us <= world.now + QUORING_CYCLE_US);
    world.now = next_us > world.now ? next_us : world.now + 1;
}

static void cycles(uint64_t us)
{
    for (uint64_t end = world.now + us; world.now < end;) cycle();
}

static void start(void)
{
    EXPECT(open_board(), QUORING_OK);
    cycles(5 * SECOND);
}

static void hear(uint32_t id, uint8_t size, uint8_t value, uint8_t flags)
{
    quoring_can_frame_t frame = {.id = id, .size = size};
    memset(frame.data, value, sizeof frame.data);
    quoring_controller_hear(&frame, flags);
}

static const char *reason_text(void)
{
    static char text[300];
    quoring_controller_waits_for(text, sizeof text);
    CHECK(strlen(text) < 256);
    return text;
}

/* Checks that LINKS.md has these bytes under this title. */
static void check_vector(const char *title, const uint8_t *bytes, size_t size)
{
    static char page[64 * 1024];
    char vector[256];
    FILE *file = fopen("drivers/LINKS.md", "r");
    CHECK(file);
    page[fread(page, 1, sizeof page - 1, file)] = 0;
    fclose(file);
    int length = sprintf(vector, "```vector %s\n", title);
    for (size_t at = 0; at < size; at++) length += sprintf(vector + length, at + 1 < size ? "%02x " : "%02x\n```", bytes[at]);
    if (!strstr(page, vector)) fail(__FILE__, __LINE__, vector);
}

static void check_frame(const char *title, uint32_t id)
{
    for (int bus = 0; bus < 2; bus++) check_vector(title, test.sent[bus][id].frame.data, test.sent[bus][id].frame.size);
}

/* ---- Inputs ---------------------------------------------------------------------------------- */

static void start_with_input(quoring_input_t input)
{
    new_board(1);
    test.input = input;
    quoring_add_input(&test.input);
    quoring_add_input(&test.input);
    start();
}

static void start_with_optional_input(quoring_input_t input)
{
    new_board(1);
    test.input = input;
    test.input.timeout_us = 100 * MS;
    quoring_add_optional_input(&test.input);
    start();
}

static void an_input_has_the_last_frame_with_its_count_and_age(void)
{
    start_with_optional_input((quoring_input_t){.id = INPUT_ID, .size = 2});
    CHECK(test.seen.age_us == UINT64_MAX && test.seen.count == 0 && test.seen.data[0] == 0 && test.seen.is_missing);
    CHECK(quoring_controller_drives());
    for (uint8_t value = 1; value <= 3; value++) hear(INPUT_ID, 2, value, 0);
    CHECK(test.input.data[0] == 0);
    uint64_t heard_us = world.now;
    cycle();
    CHECK(test.seen.count == 3 && test.seen.data[0] == 3 && test.seen.data[1] == 3 && !test.seen.is_missing);
    cycles(SECOND);
    uint64_t true_age_us = world.now - heard_us;
    cycle();
    CHECK(test.seen.count == 0 && test.seen.data[0] == 3 && test.seen.is_missing && quoring_controller_drives());
    CHECK(test.seen.age_us >= true_age_us && test.seen.age_us <= true_age_us + QUORING_CYCLE_US);

    hear(INPUT_ID, 2, 4, 0);
    world.now += 3 * SECOND;
    cycle();
    CHECK(test.seen.data[0] == 4 && test.seen.age_us >= 3 * SECOND);
}

static void an_input_takes_only_its_own_frames(void)
{
    start_with_optional_input((quoring_input_t){.id = INPUT_ID, .size = 2, .flags = QUORING_CAN_EXTENDED});
    hear(INPUT_ID, 1, 1, QUORING_CAN_EXTENDED);
    hear(INPUT_ID, 2, 1, 0);
    hear(INPUT_ID + 1, 2, 1, QUORING_CAN_EXTENDED);
    quoring_controller_hear_second(&(quoring_can_frame_t){INPUT_ID, 2, {1}}, QUORING_CAN_EXTENDED);
    cycle();
    CHECK(test.seen.age_us == UINT64_MAX);
    hear(INPUT_ID, 64, 5, QUORING_CAN_EXTENDED | QUORING_CAN_FD);
    cycle();
    CHECK(test.seen.count == 1 && test.seen.data[1] == 5 && test.seen.data[2] == 0);

    start_with_optional_input((quoring_input_t){.id = INPUT_ID, .size = 1, .bus = 1});
    hear(INPUT_ID, 1, 1, 0);
    quoring_controller_hear_second(&(quoring_can_frame_t){INPUT_ID, 1, {2}}, 0);
    cycle();
    CHECK(test.seen.count == 1 && test.seen.data[0] == 2);
}

static size_t hear_during_poll(void *context, void *buffer, size_t size)
{
    (void)context, (void)buffer, (void)size;
    if (test.is_input_on) hear(INPUT_ID, 1, 1, 0);
    return 0;
}

static void a_frame_that_arrives_during_the_poll_has_its_age(void)
{
    new_board(3);
    board->config.link.receive = hear_during_poll;
    test.input = (quoring_input_t){.id = INPUT_ID, .size = 1, .timeout_us = 100 * MS};
    quoring_add_optional_input(&test.input);
    start();
    test.is_input_on = true;
    cycle();
    CHECK(test.seen.count > 0 && test.seen.data[0] == 1 && test.seen.age_us <= QUORING_CYCLE_US && !test.seen.is_missing);
}

static void drive_and_submit(void)
{
    quoring_controller_drive_pin(UINT64_MAX);
    if (test.places[0].has_ended && test.places[0].result == QUORING_OK) test.submissions++;
    quoring_controller_submit(&test.places[0], "+", 1);
}

static void nothing_happens_before_the_first_frame_or_the_timeout(void (*add)(quoring_input_t *), bool is_dead)
{
    new_board(1);
    test.input = (quoring_input_t){.id = INPUT_ID, .size = 1, .timeout_us = 6 * SECOND};
    add(&test.input);
    test.control = drive_and_submit;
    start();
    CHECK(test.calls > 0 && test.submissions == 0 && test.pin_end_us == 0);
    CHECK(quoring_controller_reason().kind == QUORING_REASON_INPUT);
    if (is_dead) cycles(SECOND);
    else hear(INPUT_ID, 1, 1, 0);
    cycles(300 * MS);
    CHECK(test.submissions > 0 && test.pin_end_us > world.now && test.seen.is_missing == is_dead);
}

static void no_frame_of_a_board_reaches_a_masked_input(bool is_command)
{
    static quoring_match_t match;
    new_board(1);
    match = (quoring_match_t){.id_mask = 0x7F0};
    test.input = (quoring_input_t){.id = OUTPUT_ID, .size = 1, .timeout_us = SECOND};
    test.keys[0] = (quoring_command_input_t){.id = OUTPUT_ID, .size = 1};
    test.output = (quoring_output_t){.id = OUTPUT_ID, .size = 1, .period_us = SECOND};
    if (is_command) quoring_add_matching_command_input(&test.keys[0], &match);
    else quoring_add_matching_input(&test.input, &match);
    quoring_add_output(&test.output);
    start();
    for (uint32_t id = OUTPUT_ID; id <= OUTPUT_ID + 1; id++) {
        unsigned char before[sizeof board->state];
        memcpy(before, &board->state, sizeof before);
        hear(id, 1, 1, 0);
        cycles(100 * MS);
        bool has_arrived = is_command ? memcmp(before, &board->state, sizeof before) != 0 : !test.seen.is_missing;
        CHECK(has_arrived == (id != OUTPUT_ID));
    }
    EXPECT(quoring_controller_send(0, &(quoring_can_frame_t){.id = OUTPUT_ID + 1}, 0, UINT64_MAX), QUORING_E_ARGUMENT);
    EXPECT(quoring_controller_send(1, &(quoring_can_frame_t){.id = OUTPUT_ID + 1}, 0, UINT64_MAX), QUORING_OK);
}

/* ---- Outputs, the pin, and fitness ----------------------------------------------------------- */

static void start_with_two_outputs(uint32_t period_us, uint32_t other_period_us)
{
    test.output = (quoring_output_t){.id = OUTPUT_ID, .period_us = period_us};
    test.other_output = (quoring_output_t){.id = OUTPUT_ID + 1, .period_us = other_period_us};
    quoring_add_output(&test.output);
    quoring_add_output(&test.other_output);
    start();
    memset(test.sent, 0, sizeof test.sent);
}

static void send_status(void) { quoring_controller_send(0, &(quoring_can_frame_t){.id = 0x310}, 0, world.now + 50 * MS); }

static void a_withdrawal_makes_the_outputs_due(void)
{
    new_board(1);
    test.counts_withdrawals = true;
    test.control = send_status;
    start_with_two_outputs(60 * SECOND, 60 * SECOND);
    cycles(3 * SECOND);
    CHECK(test.sent[0][OUTPUT_ID].count == 0);
    test.withdrawals++;
    cycle();
    CHECK(test.sent[0][OUTPUT_ID].count == 1 && test.sent[0][OUTPUT_ID + 1].count == 1);
}

static void without_a_counter_a_slow_output_is_repeated_if_a_frame_may_have_expired(void)
{
    new_board(1);
    start_with_two_outputs(60 * SECOND, 100 * MS);
    cycles(3 * SECOND);
    CHECK(test.sent[0][OUTPUT_ID].count == 0);
    test.control = send_status;
    cycles(3 * SECOND);
    CHECK(test.sent[0][OUTPUT_ID].count >= 3 && test.sent[0][OUTPUT_ID].count <= 6 && test.sent[0][OUTPUT_ID + 1].count <= 61);
}

static void the_most_overdue_output_goes_first_and_one_that_stays_late_is_reported(void)
{
    new_board(1);
    start_with_two_outputs(MS, 50 * MS);
    test.has_one_mailbox = true;
    for (int frame = 0; frame < 500; frame++) test.is_bus_full = false, cycles(4 * MS);
    CHECK(test.sent[0][OUTPUT_ID + 1].count >= 30 && !quoring_controller_warning().kind);
    cycles(1100 * MS);
    CHECK(quoring_controller_warning().kind == QUORING_WARNING_LATE_OUTPUT && strstr(reason_text(), "is late"));
}

static void be_unfit(void) { quoring_controller_unfit(); }

static void an_output_is_repeated_until_the_lease_ends(void)
{
    new_board(1);
    test.output = (quoring_output_t){OUTPUT_ID, 2, QUORING_CAN_EXTENDED, 1, 50 * MS, .data = {7, 8}};
    quoring_add_output(&test.output);
    quoring_add_output(&test.output);
    start();
    sent_t *sent = &test.sent[1][OUTPUT_ID];
    sent->count = 0;
    cycles(SECOND);
    CHECK(sent->count >= 20 && sent->count <= 21 && test.sent[0][OUTPUT_ID].count == 0);
    CHECK(sent->frame.size == 2 && sent->frame.data[1] == 8 && sent->flags == QUORING_CAN_EXTENDED);
    CHECK(sent->end_us > world.now && sent->end_us <= quoring_drive_end(quoring_controller_node()));

    test.is_bus_full = true;
    cycles(100 * MS);
    test.is_bus_full = false;
    sent->count = 0;
    cycles(2 * MS);
    CHECK(sent->count == 1);

    test.control = be_unfit;
    sent->count = 0;
    cycles(SECOND);
    CHECK(sent->count == 0);
}

static void want_pin(void) { quoring_controller_drive_pin(test.wanted_pin_us); }

static void want_pin_but_be_unfit(void)
{
    want_pin();
    be_unfit();
}

static void the_pin_ends_before_the_lease(void)
{
    new_board(1);
    start();
    CHECK(quoring_controller_drives() && test.pin_end_us == 0);
    test.control = want_pin;
    test.wanted_pin_us = UINT64_MAX;
    cycle();
    CHECK(test.pin_end_us > world.now && test.pin_end_us == quoring_drive_end(quoring_controller_node()) - RELEASE_US);
    test.wanted_pin_us = world.now + RELEASE_US + MS;
    cycle();
    CHECK(test.pin_end_us == test.wanted_pin_us - RELEASE_US);
    test.control = NULL;
    cycle();
    CHECK(test.pin_end_us == 0);
    test.control = want_pin_but_be_unfit;
    test.wanted_pin_us = UINT64_MAX;
    cycle();
    CHECK(test.pin_end_us < world.now);
}

static void hear_input_for(uint64_t us)
{
    for (uint64_t end = world.now + us; world.now < end; cycle()) hear(INPUT_ID, 1, 1, 0);
}

static void read_lease_and_want_pin(void)
{
    if (quoring_drive_end(quoring_controller_node()) > world.now + test.margin_us) want_pin();
}

/* The election timeout is a second. */
static void the_lease_ends_soon_after_the_inputs_but_the_pin_not_before_them(void (*control)(void), uint32_t margin_us)
{
    new_board(1);
    test.margin_us = margin_us;
    test.input = (quoring_input_t){.id = INPUT_ID, .size = 1, .timeout_us = 100 * MS};
    test.control = control;
    test.wanted_pin_us = UINT64_MAX;
    quoring_add_input(&test.input);
    start();
    hear_input_for(5 * SECOND);
    uint64_t inputs_end_us = world.now + 100 * MS;
    CHECK(test.pin_end_us - margin_us > inputs_end_us && test.pin_end_us - margin_us <= inputs_end_us + 200 * MS);
}

/* ---- Margins --------------------------------------------------------------------------------- */

static uint64_t less(uint64_t end_us, uint32_t margin_us) { return end_us > margin_us ? end_us - margin_us : 0; }
static uint64_t less_margin(uint64_t end_us) { return less(end_us, test.margin_us); }
static uint64_t own_end(void) { return less_margin(quoring_drive_end(quoring_controller_node())); }

static void drive_own_output(void) { test.output_end_us = own_end(); }
static void drive_pin_with_margin(void) { quoring_controller_drive_pin(test.output_end_us = own_end()); }
static void send_with_margin(void) { quoring_controller_send(0, &(quoring_can_frame_t){.id = OUTPUT_ID}, 0, test.output_end_us = own_end()); }

static void drive_pin_without_and_send_with_margin(void)
{
    uint64_t end_us = quoring_drive_end(quoring_controller_node());
    quoring_controller_drive_pin(end_us);
    if (test.calls % 10 == 0) quoring_controller_send(0, &(quoring_can_frame_t){.id = OUTPUT_ID}, 0, test.output_end_us = less_margin(end_us));
}

static void drive_pin_without_and_own_output_with_margin(void)
{
    quoring_controller_drive_pin(quoring_drive_end(quoring_controller_node()));
    drive_own_output();
}

static void drive_until_of_custom_port(uint64_t end_us) { test.output_end_us = less_margin(end_us); }
static void drive_until_before_port(uint64_t end_us) { drive_until(test.output_end_us = less_margin(end_us)); }

static void drive_until_of_port_with_margin(uint64_t end_us) { test.output_end_us = less(end_us, test.port_margin_us); }

static int send_of_custom_port(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us)
{
    (void)frame, (void)flags;
    test.output_end_us = less_margin(end_us);
    return test.output_end_us > world.now ? QUORING_OK : QUORING_E_EXPIRED;
}

static int send_before_port(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us)
{
    return send_first(frame, flags, test.output_end_us = less_margin(end_us));
}

typedef struct {
    void (*control)(void);
    void (*between_cycles)(void);
    void (*drive_until)(uint64_t end_us);
    int (*send_until)(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us);
    bool is_of_port;
} margin_user_t;

static const margin_user_t MARGIN_USERS[] = {
    {.control = drive_pin_with_margin},
    {.control = send_with_margin},
    {.control = drive_own_output},
    {.between_cycles = drive_own_output},
    {.control = drive_pin_without_and_send_with_margin},
    {.control = drive_pin_without_and_own_output_with_margin},
    {.control = want_pin, .drive_until = drive_until_of_custom_port},
    {.control = want_pin, .drive_until = drive_until_before_port},
    {.control = want_pin, .drive_until = drive_until_of_port_with_margin, .is_of_port = true},
    {.send_until = send_of_custom_port},
    {.send_until = send_before_port},
};

/* The election timeout is a second, so a full lease has 800 to 900 ms left. */
static void a_margin_keeps_no_output_off(margin_user_t user, uint32_t margin_us, uint32_t input_timeout_us)
{
    new_board(1);
    *(user.is_of_port ? &test.port_margin_us : &test.margin_us) = margin_us;
    test.control = user.control;
    test.wanted_pin_us = UINT64_MAX;
    test.input = (quoring_input_t){.id = INPUT_ID, .size = 1, .timeout_us = input_timeout_us};
    test.output = (quoring_output_t){.id = OUTPUT_ID, .period_us = 50 * MS};
    quoring_add_input(&test.input);
    if (user.drive_until) parts.drive_until = user.drive_until;
    if (user.send_until) parts.send_until[0] = user.send_until, quoring_add_output(&test.output);
    start();
    uint64_t begin_us = world.now, frame_us = 0;
    while (world.now < begin_us + 8 * SECOND) {
        if (world.now >= frame_us) hear(INPUT_ID, 1, 1, 0), frame_us = world.now + input_timeout_us / 3;
        cycle();
        CHECK(world.now < begin_us + 3 * SECOND || test.output_end_us > world.now);
        if (user.between_cycles) user.between_cycles();
    }
    CHECK(test.output_end_us + margin_us <= quoring_drive_end(quoring_controller_node()));
    CHECK(test.output_end_us <= world.now + input_timeout_us + RELEASE_US + 250 * MS);
}

static void a_declared_margin_adds_to_that_of_the_port(void)
{
    new_board(1);
    test.margin_us = test.port_margin_us = 300 * MS;
    test.control = drive_pin_with_margin;
    test.input = (quoring_input_t){.id = INPUT_ID, .size = 1, .timeout_us = 100 * MS};
    quoring_add_input(&test.input);
    parts.drive_until = drive_until_of_port_with_margin;
    start();
    hear_input_for(3 * SECOND);
    CHECK(test.output_end_us > world.now + 50 * MS);
}

static void margins_keep_no_output_off(void)
{
    for (size_t user = 0; user < sizeof MARGIN_USERS / sizeof *MARGIN_USERS; user++) {
        for (uint32_t margin_us = 10 * MS; margin_us <= 550 * MS; margin_us += 90 * MS) {
            for (uint32_t timeout_us = 75 * MS; timeout_us <= 1200 * MS; timeout_us *= 2) {
                a_margin_keeps_no_output_off(MARGIN_USERS[user], margin_us, timeout_us);
            }
        }
    }
}

static void start_with_service(void)
{
    quoring_add_service(HEALTH_ID, 0);
    start();
    quoring_controller_press(QUORING_BEGIN);
    cycles(5 * SECOND);
}

static void a_board_is_fit_while_it_has_no_reason(void)
{
    new_board(1);
    test.input = (quoring_input_t){.id = INPUT_ID, .size = 1, .timeout_us = 500 * MS};
    quoring_add_input(&test.input);
    start_with_service();
    quoring_reason_t reason = quoring_controller_reason();
    CHECK(!quoring_controller_drives() && reason.kind == QUORING_REASON_INPUT && reason.id == INPUT_ID && reason.bus == 0);
    SAYS(reason_text(), "does not hear the input 0x181 on the first bus");
    check_frame("reason: the board does not hear the input 0x181 on the first bus", REASON_ID);
    char short_text[5];
    quoring_controller_waits_for(short_text, sizeof short_text);
    CHECK(strcmp(short_text, "this") == 0);

    hear_input_for(5 * SECOND);
    test.sent[0][REASON_ID].count = test.sent[0][HEALTH_ID].count = 0;
    hear_input_for(3 * SECOND);
    CHECK(quoring_controller_drives() && quoring_controller_reason().kind == QUORING_REASON_NONE && !reason_text()[0]);
    CHECK(test.sent[0][REASON_ID].count == 0 && test.sent[0][HEALTH_ID].count >= 2 && test.sent[0][HEALTH_ID].count <= 3);
    cycles(400 * MS);
    CHECK(quoring_controller_drives());
    cycles(100 * MS + QUORING_CYCLE_US);
    CHECK(!quoring_controller_drives());

    test.control = be_unfit;
    hear_input_for(5 * SECOND);
    CHECK(!quoring_controller_drives() && quoring_controller_reason().kind == QUORING_REASON_CONTROL);
    SAYS(reason_text(), "a check of the product has failed");
    test.control = NULL;
    hear_input_for(5 * SECOND);
    CHECK(quoring_controller_drives());

    start_with_input((quoring_input_t){.id = 0x18FF0001, .flags = QUORING_CAN_EXTENDED, .bus = 1, .timeout_us = SECOND});
    SAYS(reason_text(), "0x18FF0001 on the second bus");
}

/* ---- Commands -------------------------------------------------------------------------------- */

static bool submit_in(int place)
{
    const uint32_t command[] = {0, test.submissions + 1};
    bool is_submitted = quoring_controller_submit(&test.places[place], command, sizeof command);
    test.submissions += is_submitted;
    return is_submitted;
}

static bool submit_local_in(int place) { return quoring_controller_submit_local(&test.places[place], "+", 1); }

static void a_leader_decides_only_once_it_has_had_its_input(void)
{
    start_with_input((quoring_input_t){.id = INPUT_ID, .size = 1, .timeout_us = 300 * MS});
    CHECK(!submit_in(0) && submit_local_in(0));
    hear_input_for(SECOND);
    CHECK(test.endings[0] == 1 && test.places[0].result == QUORING_OK);
    cycles(SECOND);
    CHECK(quoring_controller_reason().kind == QUORING_REASON_INPUT && submit_in(0));
    cycles(SECOND);
    CHECK(test.endings[0] == 2 && test.places[0].result == QUORING_OK);
}

static void a_lasting_high_command_rate_is_a_warning(void)
{
    new_board(1);
    start();
    for (int second = 0; second < 100; second++) {
        CHECK(submit_in(0) && (second > 50 || !quoring_controller_warning().kind));
        cycles(SECOND);
    }
    CHECK(quoring_controller_warning().kind == QUORING_WARNING_COMMAND_RATE && strstr(reason_text(), "wear out the flash"));
}

static void a_command_ends_once(void)
{
    new_board(1);
    CHECK(!submit_in(0));
    start();
    CHECK(submit_in(0) && !submit_in(0) && !quoring_controller_read(&test.places[0]));
    cycles(SECOND);
    CHECK(test.endings[0] == 1 && !test.places[0].has_ended && board->state.applied == 1);
    CHECK(test.places[0].result == QUORING_OK && test.places[0].response_size > 0);

    CHECK(quoring_controller_read(&test.places[0]));
    cycles(SECOND);
    CHECK(test.endings[0] == 2 && test.places[0].result == QUORING_OK && test.places[0].response_size == 0);
}

static void a_command_that_is_too_large_switches_the_outputs_off_until_a_reset(void)
{
    static const uint8_t large[1000];
    new_board(1);
    test.control = want_pin;
    test.wanted_pin_us = UINT64_MAX;
    start_with_service();
    size_t limit = quoring_command_limit(&board->config);
    CHECK(quoring_controller_submit(&test.places[0], large, limit));
    cycles(SECOND);
    CHECK(test.places[0].result == QUORING_OK && test.pin_end_us > world.now);
    CHECK(!quoring_controller_submit(&test.places[0], large, limit + 1) && !quoring_controller_drives());
    for (uint64_t end = world.now + 5 * SECOND; world.now < end;) {
        cycle();
        CHECK(test.pin_end_us < world.now);
    }
    CHECK(test.endings[0] == 2 && test.places[0].result == QUORING_E_TOO_LARGE && board->state.applied == 1);
    CHECK(quoring_controller_reason().kind == QUORING_REASON_OVERSIZED_COMMAND);
    SAYS(reason_text(), "raise `frame`");
    check_frame("reason: a command is too large", REASON_ID);
}

static void submit_until_100(void)
{
    bool has_ended = test.places[0].has_ended;
    if (test.submissions == 100) return;
    CHECK(submit_in(0) || !has_ended);
    CHECK(test.places[0].has_ended == has_ended);
}

/* The product never looks at a result here, and no request stays behind. */
static void a_place_takes_the_next_command_in_the_cycle_of_the_last_result(void)
{
    new_board(1);
    start();
    test.control = submit_until_100;
    cycles(SECOND);
    CHECK(test.endings[0] == 100 && board->state.applied == 100 && board->state.misordered == 0 && !qctl.binding.tables.commands);
}

static void clear_the_flag_and_submit(void)
{
    test.places[0].has_ended = false;
    submit_until_100();
}

static void a_product_may_clear_has_ended(void)
{
    new_board(1);
    start();
    test.control = clear_the_flag_and_submit;
    cycles(5 * SECOND);
    CHECK(test.endings[0] == 100 && board->state.applied == 100 && !qctl.binding.tables.commands);
}

static void submit_three_in_one_place(void)
{
    for (int command = 0; command < 3; command++) test.turns[command] += submit_in(0);
}

static void commands_that_share_a_place_take_turns(void)
{
    new_board(1);
    start();
    test.control = submit_three_in_one_place;
    while (test.submissions < 30) cycle();
    CHECK(test.turns[0] == 10 && test.turns[1] == 10 && test.turns[2] == 10);
}

static void a_place_without_a_free_request_has_to_wait(void)
{
    new_board(1);
    start();
    for (int place = 0; place < PLACES; place++) CHECK(submit_local_in(place) == (place < 4));
    cycles(SECOND);
    for (int place = 0; place < PLACES; place++) CHECK(test.endings[place] == (place < 4));
    for (int place = 0; place < 4; place++) EXPECT(test.places[place].result, QUORING_OK);
    CHECK(submit_local_in(PLACES - 1));
    cycles(SECOND);
    CHECK(test.places[PLACES - 1].result == QUORING_OK && board->state.applied == 5);
}

static void a_command_without_a_leader_expires(void)
{
    new_board(3);
    start();
    test.places[0].within_us = 6 * SECOND;
    test.places[1].within_us = SECOND; /* a failover can take longer, so the default applies */
    CHECK(!submit_in(0) && submit_local_in(1) && submit_local_in(0));
    cycles(3 * SECOND);
    CHECK(test.endings[0] == 0 && test.endings[1] == 0);
    cycles(2 * SECOND);
    CHECK(test.endings[0] == 0 && test.endings[1] == 1 && test.places[1].result == QUORING_E_EXPIRED);
    cycles(2 * SECOND);
    CHECK(test.endings[0] == 1 && test.places[0].result == QUORING_E_EXPIRED);
}

/* ---- Wrong settings -------------------------------------------------------------------------- */

static void prepare_settings(void)
{
    new_board(3);
    test.input = (quoring_input_t){.id = INPUT_ID, .size = 1, .timeout_us = SECOND};
    test.output = (quoring_output_t){.id = OUTPUT_ID, .size = 1, .bus = 1, .period_us = SECOND};
    quoring_add_input(&test.input);
    quoring_add_output(&test.output);
    quoring_add_service(HEALTH_ID, 0);
}

static void add_keys(uint8_t size, uint8_t bus)
{
    test.keys[1] = (quoring_command_input_t){.id = INPUT_ID, .size = size, .bus = bus};
    for (int key = 0; key < 2; key++) quoring_add_command_input(&test.keys[key]);
}

static void add_twin(void)
{
    test.other_input = (quoring_input_t){.id = INPUT_ID, .size = 2, .timeout_us = SECOND};
    quoring_add_input(&test.other_input);
}

static void add_pin_without_release(void)
{
    static quoring_pin_t pin = {.drive_until = drive_until};
    quoring_add_pin(&pin);
}

static void check_refusal(int line, int error, const char *words)
{
    expect(__FILE__, line, words, open_board(), error);
    hear(INPUT_ID, 64, 1, 0);
    quoring_controller_press(QUORING_ERASE);
    cycles(SECOND);
    CHECK(!quoring_controller_node() && test.calls == 0 && test.resets == 0 && test.longest_hunger_us <= QUORING_CYCLE_US);
    CHECK(quoring_controller_reason().kind == QUORING_REASON_ERROR && quoring_controller_reason().error == error);
    says(__FILE__, line, reason_text(), words);
}

#define REFUSES(mistake, error, words) \
    (prepare_settings(), mistake, check_refusal(__LINE__, error, words))

static void wrong_settings_are_named(void)
{
    const quoring_witness_option_t witness = {{sizeof witness}, 2};
    REFUSES(test.input.size = 9, QUORING_E_TOO_LARGE, "0x181 on the first bus has a `size` above");
    REFUSES(test.output.size = 9, QUORING_E_TOO_LARGE, "0x202 on the second bus has a `size` above");
    REFUSES(test.input.bus = 2, QUORING_E_BUS, "`bus` of an input");
    REFUSES(test.output.bus = 2, QUORING_E_BUS, "or an output");
    REFUSES(add_keys(9, 0), QUORING_E_TOO_LARGE, "0x181 on the first bus has a `size` above");
    REFUSES(add_keys(1, 1), QUORING_E_BUS, "the same for all command inputs");
    REFUSES(parts.send_until[1] = NULL, QUORING_E_CALLBACK, "the bus of each output");
    REFUSES(test.output.period_us = 0, QUORING_E_TIMEOUTS, "`period_us`");
    REFUSES((parts.drive_until = NULL, board->config.lease_drift_ppm = 0), QUORING_E_TIMEOUTS, "`lease_drift_ppm`");
    REFUSES((qctl.binding.tables.outputs = NULL, board->config.lease_drift_ppm = 0), QUORING_E_TIMEOUTS, "a pin needs");
    REFUSES(test.input.id = 0x800, QUORING_E_TOO_LARGE, "needs QUORING_CAN_EXTENDED");
    REFUSES((test.output.id = INPUT_ID, test.output.bus = 0), QUORING_E_ARGUMENT, "0x181 on the first bus is both an input and an output");
    REFUSES(add_twin(), QUORING_E_ARGUMENT, "have the frame 0x181");
    REFUSES(test.input.id = HEALTH_ID + 15, QUORING_E_ARGUMENT, "0x33F on the first bus matches frames of the cluster or maintenance");
    REFUSES(test.output.id = HEALTH_ID - 16, QUORING_E_ARGUMENT, "0x320 on the second bus matches");
    REFUSES(memset(&qctl, 0, sizeof qctl), QUORING_E_ARGUMENT, "call quoring_add_service()");
    REFUSES(qctl.binding.tables.omits_stop = false, QUORING_E_ARGUMENT, "call quoring_add_stop_command()");
    REFUSES(quoring_add_stop_command(memory, quoring_command_limit(&board->config) + 1), QUORING_E_TOO_LARGE, "the stop command is above");
    REFUSES((add_keys(1, 0), test.keys[1].within_us = 3 * SECOND - 1), QUORING_E_TIMEOUTS, "a failover would lose the frames 0x181");
    REFUSES(parts.release_us = 0, QUORING_E_TIMEOUTS, "each pin needs `release_us`");
    REFUSES(add_pin_without_release(), QUORING_E_TIMEOUTS, "QUORING_INSTANT_RELEASE");
    REFUSES(board->config.election_timeout_us = 0, QUORING_E_TIMEOUTS, "set `election_timeout_us`");
    REFUSES((add_keys(1, 0), test.filter_result = QUORING_E_TOO_LARGE), QUORING_E_TOO_LARGE, "too few filters");
    REFUSES(quoring_add_service(0x338, 0), QUORING_E_BUS, "`health_id`");
    REFUSES(quoring_add_service(0, 0), QUORING_E_BUS, "`health_id`");
    REFUSES(quoring_add_service(0x800, 0), QUORING_E_BUS, "`health_id`");
    REFUSES(quoring_add_service(HEALTH_ID, QUORING_CAN_FD), QUORING_E_BUS, "no flag but");
    REFUSES(parts.send_until[0] = NULL, QUORING_E_CALLBACK, "`send_until[0]`");
    REFUSES(parts.reset = NULL, QUORING_E_CALLBACK, "`reset`");
    REFUSES(board->config.id = 3, QUORING_E_NODES, "`id` below");
    REFUSES(board->config.nodes = 9, QUORING_E_NODES, "1 to 8");
    REFUSES(board->config.first_voters = 3, QUORING_E_NODES, "all voters");
    REFUSES((board->config.cluster = 0, quoring_add_witness(&board->config, &witness)), QUORING_E_WITNESS, "`cluster`");

    new_board(1);
    EXPECT(quoring_controller_open(&parts, &board->config, NULL), QUORING_E_ARGUMENT);
    CHECK(quoring_controller_step() == UINT64_MAX);
    start();
    EXPECT(open_board(), QUORING_E_ARGUMENT);
}

static void the_timeouts_are_derived_unless_they_are_set(void)
{
    static const quoring_flash_timing_t timing = {4600, 40000, false};
    const quoring_can_t can = {.option.size = sizeof can, .first_id = 0x680, .bit_rate = 500000};
    for (uint32_t set_us = 0; set_us <= SECOND; set_us += SECOND) {
        new_board(3);
        test.flash_timing = &timing;
        board->config.election_timeout_us = set_us;
        quoring_add_can(&board->config, &can);
        quoring_config_t derived = board->config;
        EXPECT(quoring_derive_timeouts(&derived, &timing, 50, RELEASE_US, NULL), QUORING_OK);
        EXPECT(open_board(), QUORING_OK);
        CHECK(derived.election_timeout_us < SECOND);
        CHECK(board->config.election_timeout_us == (set_us ? set_us : derived.election_timeout_us));
    }
}

/* The output takes 260 us. A `declared` load of 0 stands for a timeout that the program has set. */
static void outputs_must_not_exceed_the_bus_load(uint8_t declared, uint32_t limit)
{
    static const quoring_flash_timing_t timing = {4600, 40000, false};
    const quoring_can_t can = {.option.size = sizeof can, .first_id = 0x680, .bit_rate = 500000};
    for (uint32_t load = limit; load <= limit + 2; load += 2) {
        new_board(3);
        test.flash_timing = &timing;
        quoring_add_can(&board->config, &can);
        if (declared == 50) board->config.election_timeout_us = 0;
        else if (declared) EXPECT(quoring_derive_timeouts(&board->config, &timing, declared, RELEASE_US, NULL), QUORING_OK);
        test.output = (quoring_output_t){.id = OUTPUT_ID, .size = 8, .period_us = 26000 / load};
        quoring_add_output(&test.output);
        EXPECT(open_board(), load > limit ? QUORING_E_BUS : QUORING_OK);
        CHECK(!strstr(reason_text(), "exceed the bus load") == (load == limit));
    }
}

static int add_exact_filter(uint8_t bus, uint32_t id, uint8_t flags, void (*on_overrun)(void))
{
    return quoring_port_command_filter(bus, id, 0, flags, on_overrun);
}

static void the_port_gets_one_filter_for_all_pages_of_a_command_input(uint32_t id_mask, bool is_set_up_before)
{
    static quoring_match_t pages[2];
    new_board(1);
    for (uint8_t key = 0; key < 2; key++) {
        test.keys[key] = (quoring_command_input_t){.id = INPUT_ID, .size = 1};
        pages[key] = (quoring_match_t){.id_mask = id_mask, .mask = 1, .value = key};
        quoring_add_matching_command_input(&test.keys[key], &pages[key]);
    }
    if (is_set_up_before) EXPECT(quoring_add_command_fifo(add_exact_filter), id_mask ? QUORING_E_ARGUMENT : QUORING_OK);
    EXPECT(open_board(), QUORING_OK);
    CHECK(test.filters == 1 && test.filter_mask == (id_mask ? id_mask : is_set_up_before ? 0 : 0x7FF));
}

static void a_command_input_that_may_be_lost_gets_no_filter_and_any_expiry(void)
{
    new_board(1);
    for (uint8_t key = 0; key < 2; key++) {
        test.keys[key] = (quoring_command_input_t){.id = INPUT_ID + key, .size = 1, .within_us = key * MS, .may_be_lost = key};
        quoring_add_command_input(&test.keys[key]);
    }
    quoring_add_stop_command(memory, quoring_command_limit(&board->config));
    EXPECT(open_board(), QUORING_OK);
    CHECK(test.filters == 1);
}

static void a_frame_of_the_product_must_not_have_a_reserved_identifier(void)
{
    new_board(1);
    start_with_service();
    for (uint32_t id = CLUSTER_ID - 1; id <= CLUSTER_ID + 32; id++) {
        const quoring_can_frame_t frame = {.id = id};
        EXPECT(quoring_controller_send(0, &frame, 0, UINT64_MAX), id - CLUSTER_ID < 32 ? QUORING_E_ARGUMENT : QUORING_OK);
        EXPECT(quoring_controller_send(0, &frame, QUORING_CAN_EXTENDED, UINT64_MAX), QUORING_OK);
    }
}

/* ---- Mistakes with which a product can work -------------------------------------------------- */

static void check_warning(int line, uint8_t kind, uint32_t id, const char *words)
{
    quoring_warning_t warning = quoring_controller_warning();
    expect(__FILE__, line, "the kind", warning.kind, kind);
    expect(__FILE__, line, "the identifier", (int)warning.id, (int)id);
    says(__FILE__, line, reason_text(), words);
    CHECK(!strstr(reason_text(), "cable"));
}

#define WARNS(kind, id, words) check_warning(__LINE__, QUORING_WARNING_##kind, id, words)

static void wrong_inputs_are_named(void)
{
    new_board(1);
    test.input = (quoring_input_t){.id = INPUT_ID, .size = 2, .timeout_us = SECOND};
    quoring_add_input(&test.input);
    start_with_service();
    hear_input_for(2 * SECOND);
    WARNS(SHORT_FRAME, INPUT_ID, "0x181 on the first bus are too short, with 1 bytes");
    check_frame("reason: the frames of the input 0x181 are too short", REASON_ID);

    start_with_optional_input((quoring_input_t){.id = INPUT_ID});
    hear(INPUT_ID, 0, 0, 0);
    cycle();
    CHECK(!quoring_controller_warning().kind && !reason_text()[0]);
    hear_input_for(SECOND);
    WARNS(NO_SIZE, INPUT_ID, "its `size` is 0");
    CHECK(quoring_controller_drives());

    start_with_input((quoring_input_t){.id = INPUT_ID, .size = 1, .timeout_us = 500});
    for (int frame = 0; frame < 6; frame++) {
        hear(INPUT_ID, 1, 1, 0);
        cycles(100 * MS);
    }
    WARNS(SHORT_TIMEOUT, INPUT_ID, "in microseconds");
    CHECK(quoring_controller_warning().value >= 80 * MS && quoring_controller_warning().value <= 120 * MS);
    cycles(SECOND);
    SAYS(reason_text(), "the cable");
}

static void a_leader_sends_the_number_of_its_missing_monitored_inputs(void)
{
    new_board(1);
    test.input = (quoring_input_t){.id = INPUT_ID, .timeout_us = SECOND};
    test.other_input = (quoring_input_t){.id = INPUT_ID + 1, .timeout_us = SECOND};
    quoring_add_monitored_input(&test.input);
    quoring_add_monitored_input(&test.other_input);
    start_with_service();
    check_frame("silent devices: the leader misses two monitored inputs", HEALTH_ID - 8);
}

static void a_command_input_without_a_size_is_named(void)
{
    new_board(3);
    test.keys[0] = (quoring_command_input_t){.id = INPUT_ID, .tag = 1};
    quoring_add_command_input(&test.keys[0]);
    start();
    hear(INPUT_ID, 1, 1, 0);
    cycle();
    CHECK(quoring_controller_warning().kind == QUORING_WARNING_NO_SIZE && quoring_controller_warning().id == INPUT_ID);
}

static void wrong_outputs_are_named(void)
{
    new_board(1);
    test.output = (quoring_output_t){.id = OUTPUT_ID, .period_us = SECOND};
    quoring_add_output(&test.output);
    start_with_service();
    CHECK(!quoring_controller_warning().kind);
    test.output.data[0] = 1;
    cycles(2 * QUORING_CYCLE_US);
    WARNS(NO_SIZE, OUTPUT_ID, "0x202");
    CHECK(quoring_controller_drives());
}

static void take_30_ms(void) { world.now += 30 * MS; }

static void a_slow_control_is_not_blamed_on_the_cable(void)
{
    start_with_input((quoring_input_t){.id = INPUT_ID, .size = 1, .timeout_us = SECOND});
    test.control = take_30_ms;
    for (int call = 0; call < 3; call++) quoring_controller_step();
    WARNS(SLOW_CONTROL, 0, "`control` is too slow, with 30000 us");
    test.control = NULL;
    cycles(11 * SECOND);
    SAYS(reason_text(), "the cable");
}

/* ---- The service ----------------------------------------------------------------------------- */

static void start_blank(uint8_t nodes)
{
    new_board(nodes);
    board->config.cluster = 0;
    quoring_add_service(HEALTH_ID, 0);
    start();
}

static void restart(void)
{
    reset_ram();
    board->config.cluster = 0;
    quoring_add_service(HEALTH_ID, 0);
    start();
}

static void announce(uint8_t id, uint32_t cluster)
{
    quoring_can_frame_t frame = {CLUSTER_ID + id, 4, {(uint8_t)cluster, (uint8_t)(cluster >> 8), (uint8_t)(cluster >> 16), (uint8_t)(cluster >> 24)}};
    quoring_controller_hear_second(&frame, 0);
}

static void the_bytes_of_the_service_are_those_of_the_manual(void)
{
    start_blank(3);
    CHECK(quoring_controller_reason().kind == QUORING_REASON_NO_ID && test.calls == 0);
    SAYS(reason_text(), "waits for the id");
    check_frame("announcement: a board without a log", CLUSTER_ID);
    check_frame("reason: the board is blank, and waits for the id", REASON_ID);
    announce(1, 0x00C0FFEE);
    cycles(4 * SECOND);
    CHECK(quoring_controller_node() && board->config.cluster == 0x00C0FFEE);
    check_vector("page of the id 0x00c0ffee", board->flash + ID_OFFSET, 32);

    board->config.nodes = 1;
    qrig_blank_chip(&board->chip, 0, ID_OFFSET);
    restart();
    quoring_controller_press(QUORING_BEGIN);
    cycles(5 * SECOND);
    check_frame("announcement: a board with a log of the cluster 0x00c0ffee", CLUSTER_ID);

    board->chip_id[1]++;
    restart();
    CHECK(test.sent[0][CLUSTER_ID].count == 0);
    SAYS(reason_text(), quoring_text(QUORING_E_OTHER_BOARD));
    check_frame("reason: the node has not started, with the error -43", REASON_ID);
}

static void a_blank_board_takes_only_a_true_announcement(void)
{
    start_blank(3);
    hear(CLUSTER_ID + 1, 4, 1, QUORING_CAN_EXTENDED);
    hear(CLUSTER_ID + 1, 5, 1, 0);
    hear(CLUSTER_ID + 3, 4, 1, 0);
    hear(CLUSTER_ID + 15, 4, 1, 0);
    hear(CLUSTER_ID - 1, 4, 1, 0);
    cycles(5 * SECOND);
    CHECK(!quoring_controller_node());
}

static void a_blank_board_waits_while_the_others_disagree(void)
{
    start_blank(3);
    for (int round = 0; round < 10; round++) {
        announce((uint8_t)(1 + round % 2), (uint32_t)(7 + round % 2));
        cycles(SECOND / 2);
    }
    CHECK(!quoring_controller_node());
    cycles(3 * SECOND);
    CHECK(board->config.cluster == 8);
}

static void a_torn_id_without_a_log_counts_as_none(void)
{
    start_blank(3);
    announce(1, 0x00C0FFEE);
    cycles(4 * SECOND);
    qrig_blank_chip(&board->chip, 0, ID_OFFSET);
    board->flash[ID_OFFSET] |= 1;
    restart();
    CHECK(quoring_controller_reason().kind == QUORING_REASON_NO_ID);
}

static int write_nothing(void *context, uint32_t offset, const void *bytes, size_t size)
{
    (void)context, (void)offset, (void)bytes, (void)size;
    return QUORING_OK;
}

static void an_id_that_the_flash_drops_starts_no_node(void)
{
    start_blank(3);
    board->config.flash.write = write_nothing;
    announce(1, 0x00C0FFEE);
    cycles(4 * SECOND);
    CHECK(board->config.cluster == 0 && quoring_controller_reason().error == QUORING_E_FLASH);
}

static void begin_single_board(void)
{
    start_blank(1);
    quoring_controller_press(QUORING_BEGIN);
    cycles(5 * SECOND);
}

static void a_node_that_has_halted_is_not_rescued(void)
{
    begin_single_board();
    world.now -= SECOND;
    cycle();
    CHECK(quoring_controller_reason().error == QUORING_E_CLOCK);
    quoring_controller_press(QUORING_BEGIN);
    cycles(SECOND);
    CHECK(test.resets == 0);
}

static void count_active_calls(void) { test.active_calls += quoring_controller_drives(); }

static void control_runs_as_on_a_standby_after_a_halt(void)
{
    begin_single_board();
    world.now -= SECOND;
    test.control = count_active_calls;
    test.calls = 0;
    cycles(SECOND);
    CHECK(quoring_controller_reason().error == QUORING_E_CLOCK && test.calls >= 50 && test.active_calls == 0);
}

static void a_board_with_a_damaged_id_takes_that_of_its_log(void)
{
    begin_single_board();
    uint32_t cluster = board->config.cluster;
    CHECK(submit_in(0));
    cycles(SECOND);
    board->flash[ID_OFFSET] ^= 1;
    restart();
    CHECK(board->config.cluster == cluster && board->state.applied == 1 && quoring_controller_drives());
}

static int (*working_read)(void *context, uint32_t offset, void *bytes, size_t size);
static unsigned failing_reads;

static int read_after_failures(void *context, uint32_t offset, void *bytes, size_t size)
{
    if (!failing_reads) return working_read(context, offset, bytes, size);
    failing_reads--;
    return QUORING_E_FLASH;
}

/* However many reads fail, BEGIN must not give the board another id. */
static void failed_reads_cost_no_log(void)
{
    for (unsigned failures = 1; failures < 70; failures++) {
        begin_single_board();
        uint32_t cluster = board->config.cluster;
        CHECK(submit_in(0));
        cycles(SECOND);
        working_read = board->config.flash.read;
        board->config.flash.read = read_after_failures;
        failing_reads = failures;
        restart();
        if (failures == 1) CHECK(quoring_controller_drives());
        quoring_controller_press(QUORING_BEGIN);
        cycles(5 * SECOND);
        failing_reads = 0;
        restart();
        CHECK(board->config.cluster == cluster && board->state.applied == 1);
    }
}

static int start_too_old(quoring_t **node, void *given, size_t size, const quoring_config_t *config)
{
    (void)node, (void)given, (void)size, (void)config;
    return QUORING_E_FIRMWARE;
}

/* Returns whether ERASE acts on a log that needs newer firmware, while board 1 sends this frame. */
static bool erases_beside(uint32_t id, uint8_t size, uint8_t value)
{
    new_board(3);
    board->config.cluster = 0x01010101;
    quoring_add_service(HEALTH_ID, 0);
    EXPECT(quoring_controller_open_with(start_too_old, &parts, &board->config, control), QUORING_OK);
    hear(id + 1, size, value, 0);
    cycles(SECOND);
    quoring_controller_press(QUORING_ERASE);
    cycles(SECOND);
    return test.resets == 1;
}

static void a_log_that_needs_newer_firmware_is_not_erased_in_its_machine(void)
{
    CHECK(!erases_beside(CLUSTER_ID, 4, 1)); /* a board of its machine */
    CHECK(!erases_beside(CLUSTER_ID, 4, 0)); /* a blank spare */
    CHECK(!erases_beside(REASON_ID, 8, 1));  /* a board that has halted too */
    CHECK(erases_beside(CLUSTER_ID, 4, 2));  /* a board of another machine */
    CHECK(erases_beside(INPUT_ID, 8, 1));    /* no board */
}

static int read_slowly(void *context, uint32_t offset, void *bytes, size_t size)
{
    world.now += 10 * MS;
    return working_read(context, offset, bytes, size);
}

static void the_search_for_the_id_feeds_the_watchdog(void)
{
    new_board(3);
    working_read = board->config.flash.read;
    board->config.flash.read = read_slowly;
    board->config.cluster = 0;
    quoring_add_service(HEALTH_ID, 0);
    EXPECT(open_board(), QUORING_OK);
    uint64_t begin_us = world.now;
    quoring_controller_step();
    CHECK(world.now > begin_us + 100 * MS && test.longest_hunger_us <= 2 * QUORING_CYCLE_US);
}

/* A port refuses a frame that ends before a stall of its flash could. */
static void the_frames_of_the_service_last_for_an_election_timeout(void)
{
    new_board(3);
    board->config.cluster = 0;
    board->config.election_timeout_us = 20 * SECOND;
    quoring_add_service(HEALTH_ID, 0);
    start();
    CHECK(test.sent[0][CLUSTER_ID].end_us > world.now + 18 * SECOND);
}

static int erase_only_the_id(void *context, uint32_t offset)
{
    return offset == ID_OFFSET ? qrig_erase_chip(&((board_t *)context)->chip, offset) : QUORING_E_FLASH;
}

static void a_log_that_cannot_be_erased_keeps_its_id(void)
{
    begin_single_board();
    uint32_t cluster = board->config.cluster;
    board->config.flash.erase = erase_only_the_id;
    quoring_controller_press(QUORING_ERASE);
    cycle();
    CHECK(test.resets == 1 && memcmp(board->flash + ID_OFFSET, &cluster, sizeof cluster) == 0);
}

/* An erase takes 20 ms here, and the test leaves none of the nine pages blank. */
static void a_single_board_begins_and_is_erased_with_a_fed_watchdog(void)
{
    begin_single_board();
    uint32_t first_cluster = board->config.cluster;
    CHECK(quoring_controller_drives() && submit_in(0));
    quoring_controller_press(QUORING_BEGIN);
    cycles(SECOND);
    CHECK(test.resets == 0);
    restart();
    CHECK(board->config.cluster == first_cluster && board->state.applied == 1);

    for (size_t end = 2048; end <= ID_OFFSET; end += 2048) board->flash[end - 1] = 0;
    uint64_t begin_us = world.now;
    quoring_controller_press(QUORING_ERASE);
    quoring_controller_step();
    CHECK(test.resets == 1 && world.now > begin_us + 100 * MS && test.longest_hunger_us <= 2 * QUORING_CYCLE_US);
    restart();
    CHECK(quoring_controller_reason().kind == QUORING_REASON_NO_ID);
    quoring_controller_press(QUORING_BEGIN);
    cycles(5 * SECOND);
    CHECK(quoring_controller_drives() && board->config.cluster != first_cluster && board->state.applied == 0);
    CHECK(test.longest_hunger_us <= 2 * QUORING_CYCLE_US);
}

int main(void)
{
    an_input_has_the_last_frame_with_its_count_and_age();
    an_input_takes_only_its_own_frames();
    a_frame_that_arrives_during_the_poll_has_its_age();
    for (int way = 0; way < 2; way++) {
        nothing_happens_before_the_first_frame_or_the_timeout(quoring_add_optional_input, way);
        nothing_happens_before_the_first_frame_or_the_timeout(quoring_add_monitored_input, way);
        no_frame_of_a_board_reaches_a_masked_input(way);
    }
    a_withdrawal_makes_the_outputs_due();
    without_a_counter_a_slow_output_is_repeated_if_a_frame_may_have_expired();
    the_most_overdue_output_goes_first_and_one_that_stays_late_is_reported();
    an_output_is_repeated_until_the_lease_ends();
    the_pin_ends_before_the_lease();
    the_lease_ends_soon_after_the_inputs_but_the_pin_not_before_them(want_pin, 0);
    the_lease_ends_soon_after_the_inputs_but_the_pin_not_before_them(want_pin, 400 * MS);
    the_lease_ends_soon_after_the_inputs_but_the_pin_not_before_them(read_lease_and_want_pin, 400 * MS);
    margins_keep_no_output_off();
    a_declared_margin_adds_to_that_of_the_port();
    a_board_is_fit_while_it_has_no_reason();
    a_command_ends_once();
    a_command_that_is_too_large_switches_the_outputs_off_until_a_reset();
    a_leader_decides_only_once_it_has_had_its_input();
    a_lasting_high_command_rate_is_a_warning();
    a_place_takes_the_next_command_in_the_cycle_of_the_last_result();
    a_product_may_clear_has_ended();
    commands_that_share_a_place_take_turns();
    a_place_without_a_free_request_has_to_wait();
    a_command_without_a_leader_expires();
    wrong_settings_are_named();
    the_timeouts_are_derived_unless_they_are_set();
    for (int way = 0; way < 4; way++) the_port_gets_one_filter_for_all_pages_of_a_command_input(way / 2 ? 0x7F0 : 0, way % 2);
    a_command_input_that_may_be_lost_gets_no_filter_and_any_expiry();
    a_frame_of_the_product_must_not_have_a_reserved_identifier();
    outputs_must_not_exceed_the_bus_load(10, 10);
    outputs_must_not_exceed_the_bus_load(50, 50);
    outputs_must_not_exceed_the_bus_load(0, 75);
    wrong_inputs_are_named();
    a_leader_sends_the_number_of_its_missing_monitored_inputs();
    a_command_input_without_a_size_is_named();
    wrong_outputs_are_named();
    a_slow_control_is_not_blamed_on_the_cable();
    the_bytes_of_the_service_are_those_of_the_manual();
    a_blank_board_takes_only_a_true_announcement();
    a_blank_board_waits_while_the_others_disagree();
    a_torn_id_without_a_log_counts_as_none();
    a_node_that_has_halted_is_not_rescued();
    control_runs_as_on_a_standby_after_a_halt();
    a_board_with_a_damaged_id_takes_that_of_its_log();
    failed_reads_cost_no_log();
    a_log_that_needs_newer_firmware_is_not_erased_in_its_machine();
    the_search_for_the_id_feeds_the_watchdog();
    the_frames_of_the_service_last_for_an_election_timeout();
    a_log_that_cannot_be_erased_keeps_its_id();
    an_id_that_the_flash_drops_starts_no_node();
    a_single_board_begins_and_is_erased_with_a_fed_watchdog();
    return 0;
}
