/* The two-board check. In turn, one board checks, and the other sends the frames that it asks for.
 * Each request starts a round, whose frames have numbers and the sender's time. */
#include <string.h>

#include "quoring_check_port.h"

enum { MS = 1000, SECOND = 1000 * MS };
enum { MEETING_US = 60 * SECOND, SILENCE_US = 100 * MS, ERASE_LIMIT_US = 30 * SECOND, DRIVE_US = 500 * MS };
enum { CLOCK_READS = 10000000, READS_PER_IDLE = 100000 };
enum { BURST = 64, LEAST_DEPTH = 16, ENDLESS = 0xFFFF, LONGEST_FRAME_BITS = 160 };

/* With this distance in frames, the sender takes a quarter of the bus, as a cluster does. */
enum { PACED = 4 };

/* The clocks are compared twice. Frames arrive with some jitter, which limits the precision. */
enum { COMPARISON_US = 10 * SECOND, PRECISION_PPM = 30, SAMPLES = 32 };

/* The bytes of a frame. NUMBER has two, and is the count in a request. VALUE has four: the distance
 * of the frames in a request, and the sender's time in data. */
enum { KIND, ROUND, NUMBER, VALUE = NUMBER + 2, SIZE = VALUE + 4 };
enum { REQUEST = 1, DATA, DONE };

typedef struct {
    uint8_t kind;
    uint8_t round;
    uint16_t number;
    uint32_t value;
} message_t;

/* What has arrived in a round. */
typedef struct {
    uint32_t count;
    uint32_t next_number;
    bool is_out_of_order;
    uint32_t offset_us; /* the least by which this clock was ahead of the time in a frame */
} round_t;

typedef struct {
    const quoring_pair_t *pair;
    const quoring_can_t *can;
    uint64_t now;
    uint32_t equal_reads;
    uint8_t round;
    round_t got;

    uint32_t depth, lost_in_erase, drift_ppm;
    int result;
    const char *cause; /* `#` stands for `number` */
    uint32_t number;
} check_t;

static bool fail(check_t *check, int result, const char *cause, uint32_t number)
{
    if (check->result != QUORING_OK) return false;
    check->result = result;
    check->cause = cause;
    check->number = number;
    return false;
}

/* ---- Time ------------------------------------------------------------------------------------ */

static void idle(const check_t *check)
{
    const quoring_additions_t *additions = &check->pair->config->additions;
    if (additions->idle) additions->idle(additions->idle_context);
}

/* Reads the clock, and returns whether it runs and has not reached this time. */
static bool is_before(check_t *check, uint64_t end)
{
    const quoring_config_t *config = check->pair->config;
    uint64_t before = check->now;
    check->now = config->now_us(config->clock_context);
    check->equal_reads = check->now == before ? check->equal_reads + 1 : 0;
    if (check->now < before || check->equal_reads > CLOCK_READS) {
        return fail(check, QUORING_E_CLOCK_STOOD, "the clock stands still or goes back: let it read a hardware counter", 0);
    }
    return check->now < end;
}

/* The time of a simulator passes only while it is idle. */
static bool waits_for(check_t *check, uint64_t end)
{
    if (check->equal_reads % READS_PER_IDLE == READS_PER_IDLE - 1) idle(check);
    return is_before(check, end);
}

static uint64_t after(check_t *check, uint64_t us)
{
    is_before(check, 0);
    return check->now + us;
}

static uint32_t frame_us(const check_t *check) { return LONGEST_FRAME_BITS * SECOND / check->can->bit_rate; }

/* ---- Frames ---------------------------------------------------------------------------------- */

/* Each board has 16 identifiers. Later frames get those of higher priority, which invites a
 * controller to change their order. */
static bool send(check_t *check, message_t message)
{
    const quoring_can_t *can = check->can;
    uint32_t rank = can->keeps_order ? 15 - message.number % 16u : 0;
    quoring_can_frame_t frame = {.id = can->first_id + 16u * check->pair->config->id + rank, .size = SIZE};
    frame.data[KIND] = message.kind;
    frame.data[ROUND] = message.round;
    memcpy(frame.data + NUMBER, &message.number, sizeof message.number);
    memcpy(frame.data + VALUE, &message.value, sizeof message.value);
    return can->send(can->context, &frame) != QUORING_BUSY;
}

static bool receive(check_t *check, message_t *message)
{
    const quoring_can_t *can = check->can;
    quoring_can_frame_t frame;
    if (can->state) can->state(can->context); /* it may have to end bus-off */
    if (can->receive(can->context, &frame) != QUORING_OK) return false;
    if ((frame.id & QUORING_CAN_MASK) != can->first_id || frame.size != SIZE) return false;
    message->kind = frame.data[KIND];
    message->round = frame.data[ROUND];
    memcpy(&message->number, frame.data + NUMBER, sizeof message->number);
    memcpy(&message->value, frame.data + VALUE, sizeof message->value);
    return true;
}

static void send_patiently(check_t *check, message_t message)
{
    uint64_t end = after(check, SILENCE_US);
    while (!send(check, message) && waits_for(check, end)) {}
}

static bool miss_partner(check_t *check)
{
    return fail(check, QUORING_E_BUS, "the other board does not answer: check its `id`, the bit rate, the filter, the "
                "interrupts, and the cable with its termination", 0);
}

/* ---- The board that helps -------------------------------------------------------------------- */

static void help(check_t *check)
{
    message_t request = {0};
    uint16_t sent = 0;
    uint64_t next_frame = 0;
    for (uint64_t end = after(check, MEETING_US); waits_for(check, end);) {
        message_t message;
        if (receive(check, &message)) {
            if (message.kind == DONE) return;
            bool is_repeated = request.kind == REQUEST && message.round == request.round;
            if (message.kind != REQUEST || is_repeated) continue;
            request = message;
            sent = 0;
            end = check->now + MEETING_US;
        }
        if (sent == request.number || check->now < next_frame) continue;
        if (!send(check, (message_t){DATA, request.round, sent, (uint32_t)check->now})) continue;
        sent++;
        next_frame = check->now + request.value * frame_us(check);
    }
    miss_partner(check);
}

/* ---- The board that checks ------------------------------------------------------------------- */

static void ask(check_t *check, uint16_t count, uint32_t distance)
{
    check->got = (round_t){0};
    send_patiently(check, (message_t){REQUEST, ++check->round, count, distance});
}

/* Takes a frame of this round, and returns whether there was one. */
static bool take(check_t *check)
{
    round_t *got = &check->got;
    message_t message;
    if (!receive(check, &message) || message.kind != DATA || message.round != check->round) return false;
    if (message.number + 1u == got->next_number) return true; /* CAN may repeat a frame */
    uint32_t offset_us = (uint32_t)after(check, 0) - message.value;
    if (got->count == 0 || offset_us - got->offset_us > INT32_MAX) got->offset_us = offset_us;
    got->is_out_of_order |= message.number < got->next_number;
    got->next_number = message.number + 1u;
    got->count++;
    return true;
}

/* Takes frames until this many have come, or no more do. Returns whether any has. */
static bool collect(check_t *check, uint32_t count)
{
    for (uint64_t end = after(check, SILENCE_US); check->got.count < count && waits_for(check, end);) {
        if (take(check)) end = check->now + SILENCE_US;
    }
    return check->got.count > 0;
}

static bool meet(check_t *check)
{
    for (uint64_t end = after(check, MEETING_US); is_before(check, end);) {
        ask(check, 1, 0);
        if (collect(check, 1)) return true;
    }
    return miss_partner(check);
}

static bool check_order(check_t *check)
{
    ask(check, BURST, 0);
    collect(check, BURST);
    if (check->got.is_out_of_order) {
        return fail(check, QUORING_E_BUS, "the frames of the other board change their order: let its controller send "
                    "first in, first out, or give it one frame at a time", 0);
    }
    return check->got.count == BURST ||
           fail(check, QUORING_E_BUS, "# of 64 frames were lost, although this board did nothing else: check the receive "
                "interrupt, and that `send` returns QUORING_BUSY while the controller is full", BURST - check->got.count);
}

static bool check_depth(check_t *check)
{
    ask(check, BURST, 0);
    for (uint64_t end = after(check, SILENCE_US + PACED * BURST * frame_us(check)); is_before(check, end);) idle(check);
    collect(check, BURST);
    check->depth = check->got.count;
    return check->depth >= LEAST_DEPTH || check->can->is_polled ||
           fail(check, QUORING_E_BUS, "only # frames can wait for the node: let the interrupt fill a queue of 16", check->depth);
}

static bool is_first_page_blank(const quoring_flash_t *flash)
{
    for (uint32_t offset = 0; offset < flash->page_size; offset += sizeof(uint32_t)) {
        uint32_t word;
        if (flash->read(flash->context, offset, &word, sizeof word) != QUORING_OK) return false;
        if (word != (flash->erases_to_zero ? 0 : UINT32_MAX)) return false;
    }
    return true;
}

static bool erase_first_page(check_t *check)
{
    const quoring_flash_t *flash = &check->pair->config->flash;
    int result;
    uint64_t end = after(check, ERASE_LIMIT_US);
    while ((result = flash->erase(flash->context, 0)) == QUORING_BUSY && is_before(check, end)) {
        if (!take(check)) idle(check);
    }
    return result == QUORING_OK || fail(check, QUORING_E_FLASH, "the erase has failed: call quoring_check_port()", 0);
}

static bool check_erase(check_t *check)
{
    const quoring_flash_t *flash = &check->pair->config->flash;
    if (flash->overwrites) return true;
    if (!is_first_page_blank(flash)) return fail(check, QUORING_E_NOT_BLANK, "the first page is not blank: erase the board", 0);
    ask(check, ENDLESS, PACED);
    if (!collect(check, 1)) return miss_partner(check);
    if (!erase_first_page(check)) return false;
    /* A loss shows only when the frames from before it have been taken. */
    collect(check, check->got.count + check->depth + BURST);
    check->lost_in_erase = check->got.next_number - check->got.count;
    return check->lost_in_erase == 0 || check->pair->may_lose_frames_in_erase ||
           fail(check, QUORING_E_BUS, "# frames were lost during an erase: put the log into another bank, or let the "
                "election timeout outlast several erases and set `may_lose_frames_in_erase`", check->lost_in_erase);
}

static bool check_drift(check_t *check)
{
    ask(check, SAMPLES, PACED);
    if (!collect(check, SAMPLES)) return miss_partner(check);
    uint32_t first_offset_us = check->got.offset_us;
    for (uint64_t end = after(check, COMPARISON_US); is_before(check, end);) idle(check);
    ask(check, SAMPLES, PACED);
    if (!collect(check, SAMPLES)) return miss_partner(check);
    uint32_t gain_us = check->got.offset_us - first_offset_us;
    check->drift_ppm = (gain_us > INT32_MAX ? 0 - gain_us : gain_us) / (COMPARISON_US / SECOND);
    uint32_t declared_ppm = check->pair->config->lease_drift_ppm;
    return declared_ppm == 0 || check->drift_ppm <= declared_ppm + PRECISION_PPM ||
           fail(check, QUORING_E_TIMEOUTS, "the two clocks differ by # ppm, more than `lease_drift_ppm`: run both from "
                "crystals, and check the frequency that the port is given", check->drift_ppm);
}

static bool check_output(check_t *check)
{
    const quoring_pair_t *pair = check->pair;
    if (!pair->drive_until) return true;
    uint64_t end = after(check, DRIVE_US);
    pair->drive_until(end);
    if (pair->set_interrupts) pair->set_interrupts(false);
    while (is_before(check, end - DRIVE_US / 2)) {}
    bool was_on = pair->is_output_on();
    while (is_before(check, end + MS)) {}
    bool is_still_on = pair->is_output_on();
    if (pair->set_interrupts) pair->set_interrupts(true);
    pair->drive_until(0);
    if (!was_on) return fail(check, QUORING_E_CALLBACK, "the output does not turn on: assign its pin to the timer", 0);
    return !is_still_on || fail(check, QUORING_E_CALLBACK, "the output stays on after its time: let a timer end it "
                                "without an interrupt", 0);
}

static void check_all(check_t *check)
{
    if (meet(check) && check_order(check) && check_depth(check) && check_erase(check) && check_drift(check)) check_output(check);
    send_patiently(check, (message_t){.kind = DONE});
    /* The caller may stop the controller, so that frame must have left. */
    for (uint64_t end = after(check, SILENCE_US); is_before(check, end);) idle(check);
}

/* ---- The report ------------------------------------------------------------------------------ */

/* Appends words, with a number in place of `#`. */
static void append(char *text, size_t size, const char *words, uint32_t number)
{
    size_t used = strlen(text);
    for (; *words && used + 1 < size; words++) {
        if (*words != '#') {
            text[used++] = *words;
            continue;
        }
        uint32_t power = 1;
        while (number / power >= 10) power *= 10;
        for (; power > 0 && used + 1 < size; power /= 10) text[used++] = (char)('0' + number / power % 10);
    }
    text[used] = 0;
}

static void report(const check_t *check, char *text, size_t size)
{
    text[0] = 0;
    if (check->result != QUORING_OK) {
        append(text, size, check->cause, check->number);
        return;
    }
    append(text, size, "the board has passed all checks: # of 64 frames can wait, ", check->depth);
    append(text, size, "# are lost in an erase, ", check->lost_in_erase);
    append(text, size, "and the clocks differ by # ppm", check->drift_ppm);
}

static bool is_complete(const quoring_pair_t *pair)
{
    if (!pair || !pair->config || !pair->can || !pair->drive_until != !pair->is_output_on) return false;
    const quoring_flash_t *flash = &pair->config->flash;
    bool has_flash = flash->overwrites || (flash->read && flash->erase);
    bool has_can = pair->can->bit_rate && pair->can->send && pair->can->receive;
    return has_flash && has_can && pair->config->now_us && pair->config->id <= 1;
}

int quoring_check_pair(const quoring_pair_t *pair, char *text, size_t size)
{
    check_t check = {.pair = pair, .can = pair ? pair->can : NULL};
    if (!is_complete(pair)) {
        fail(&check, QUORING_E_CALLBACK, "the check needs the `id` 0 or 1, and the callbacks of clock, flash and CAN", 0);
    } else if (pair->config->id == 0) {
        check_all(&check);
        help(&check);
    } else {
        help(&check);
        if (check.result == QUORING_OK) check_all(&check);
    }
    if (text && size) report(&check, text, size);
    return check.result;
}
