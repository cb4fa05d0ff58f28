/* The check for two boards accepts correct ones, and names each injected bug. The boards run in
 * turns, and each reading of a clock takes some time. */
#undef _FORTIFY_SOURCE /* it refuses a jump to another stack */
#include <assert.h>
#include <setjmp.h>
#include <stdio.h>
#include <string.h>
#include <ucontext.h>

#include "quoring_check_port.h"

enum { SECOND = 1000000, READ_US = 50, FRAME_US = 500, BIT_RATE = 250000, MAILBOXES = 3, ERASE_US = 100000, PAGE = 256 };

typedef struct {
    bool sends_by_priority, sends_newest_first, drops_when_full;
    bool keeps_no_order; /* and says so */
    unsigned depth;      /* 0 for 32 */
    bool is_polled;
    bool stalls_in_erase, allows_stall, has_log;
    int fast_ppm;
    bool ends_output_in_interrupt, has_no_pin, counts_ticks;
    bool is_off;
    uint64_t start_us;
} faults_t;

typedef struct {
    faults_t faults;
    quoring_can_frame_t out[MAILBOXES], in[64];
    unsigned outs, ins;
    bool is_masked, is_stalled, is_over;
    uint64_t masked_us, output_end, erase_end;
    int result;
    char text[256];
    bool has_begun;
    ucontext_t beginning;
    jmp_buf place;
    char stack[1 << 16];
} board_t;

static board_t boards[2], *board;
static jmp_buf scheduler;
static uint64_t true_us, bus_free_us;

/* These two switch stacks with jumps, because swapcontext() makes a system call each time. */
static void pass_time(void)
{
    if (_setjmp(board->place) == 0) _longjmp(scheduler, 1);
}

static void give_turn(void)
{
    if (_setjmp(scheduler) != 0) return;
    if (board->has_begun) _longjmp(board->place, 1);
    board->has_begun = true;
    setcontext(&board->beginning);
}

static uint64_t clock_at(uint64_t us) { return (uint64_t)((int64_t)us + (int64_t)us * board->faults.fast_ppm / SECOND); }

static uint64_t now_us(void *context)
{
    if (board->is_masked && board->faults.counts_ticks) return clock_at(board->masked_us);
    pass_time();
    return clock_at(true_us);
}

/* ---- CAN ------------------------------------------------------------------------------------- */

static int send_frame(void *context, const quoring_can_frame_t *frame)
{
    if (board->outs == MAILBOXES) return board->faults.drops_when_full ? QUORING_OK : QUORING_BUSY;
    board->out[board->outs++] = *frame;
    return QUORING_OK;
}

static int receive_frame(void *context, quoring_can_frame_t *frame)
{
    if (board->ins == 0) return QUORING_BUSY;
    *frame = board->in[0];
    memmove(board->in, board->in + 1, --board->ins * sizeof *frame);
    return QUORING_OK;
}

static unsigned next_mailbox(const board_t *sender)
{
    unsigned next = sender->faults.sends_newest_first ? sender->outs - 1 : 0;
    for (unsigned at = 0; at < sender->outs && sender->faults.sends_by_priority; at++) {
        if (sender->out[at].id < sender->out[next].id) next = at;
    }
    return next;
}

static void carry_frame(board_t *sender, board_t *receiver)
{
    if (true_us < bus_free_us || sender->outs == 0 || receiver->faults.is_off || true_us < receiver->faults.start_us) return;
    unsigned at = next_mailbox(sender);
    unsigned depth = receiver->is_stalled ? MAILBOXES : receiver->faults.depth ? receiver->faults.depth : 32;
    if (receiver->ins < depth) receiver->in[receiver->ins++] = sender->out[at];
    memmove(sender->out + at, sender->out + at + 1, (--sender->outs - at) * sizeof *sender->out);
    bus_free_us = true_us + FRAME_US;
}

/* ---- Flash and output ------------------------------------------------------------------------ */

static int read_flash(void *context, uint32_t offset, void *bytes, size_t size)
{
    memset(bytes, board->faults.has_log && offset == PAGE - 4 ? 0 : 0xFF, size);
    return QUORING_OK;
}

static int erase_flash(void *context, uint32_t offset)
{
    assert(!board->faults.has_log);
    if (board->erase_end == 0) board->erase_end = true_us + ERASE_US;
    board->is_stalled = board->faults.stalls_in_erase;
    while (board->is_stalled && true_us < board->erase_end) pass_time();
    board->is_stalled = false;
    return true_us < board->erase_end ? QUORING_BUSY : QUORING_OK;
}

static void drive_until(uint64_t end_us) { board->output_end = end_us; }

static bool is_output_on(void)
{
    uint64_t seen_us = board->is_masked && board->faults.ends_output_in_interrupt ? board->masked_us : true_us;
    return !board->faults.has_no_pin && clock_at(seen_us) < board->output_end;
}

static void set_interrupts(bool are_on)
{
    board->is_masked = !are_on;
    board->masked_us = true_us;
}

/* ---- The tests ------------------------------------------------------------------------------- */

static void run_board(void)
{
    const faults_t *faults = &board->faults;
    const quoring_config_t config = {.id = (uint8_t)(board - boards), .lease_drift_ppm = 200, .now_us = now_us,
                                     .flash = {.page_size = PAGE, .read = read_flash, .erase = erase_flash}};
    const quoring_can_t can = {.first_id = 0x680, .bit_rate = BIT_RATE, .keeps_order = !faults->keeps_no_order,
                               .is_polled = faults->is_polled, .send = send_frame, .receive = receive_frame};
    const quoring_pair_t pair = {&config, &can, drive_until, is_output_on, set_interrupts, faults->allows_stall};
    board->result = quoring_check_pair(&pair, board->text, sizeof board->text);
    assert(!board->is_masked && board->output_end == 0);
    board->is_over = true;
    pass_time();
}

static void run(faults_t first, faults_t second)
{
    true_us = bus_free_us = 0;
    for (board = boards; board < boards + 2; board++) {
        *board = (board_t){.faults = board == boards ? first : second};
        board->is_over = board->faults.is_off;
        getcontext(&board->beginning);
        board->beginning.uc_stack = (stack_t){.ss_sp = board->stack, .ss_size = sizeof board->stack};
        makecontext(&board->beginning, run_board, 0);
    }
    while (!boards[0].is_over || !boards[1].is_over) {
        true_us += READ_US;
        for (board = boards; board < boards + 2; board++) {
            if (!board->is_over && true_us >= board->faults.start_us) give_turn();
        }
        carry_frame(&boards[0], &boards[1]);
        carry_frame(&boards[1], &boards[0]);
    }
}

static void expect(int id, int result, const char *words)
{
    printf("board %d: %s\n", id, boards[id].text);
    fflush(stdout);
    assert(boards[id].result == result);
    assert(strstr(boards[id].text, words));
}

static void good_boards_pass(void)
{
    run((faults_t){.fast_ppm = 150}, (faults_t){.start_us = 3 * SECOND});
    for (int id = 0; id < 2; id++) expect(id, QUORING_OK, "32 of 64 frames can wait, 0 are lost in an erase, and the clocks differ by 15");
    run((faults_t){.start_us = SECOND, .sends_by_priority = true, .keeps_no_order = true, .depth = 3, .is_polled = true},
        (faults_t){.stalls_in_erase = true, .allows_stall = true});
    expect(0, QUORING_OK, "3 of 64 frames can wait");
    expect(1, QUORING_OK, "35 are lost in an erase");
}

/* Each board finds a fault of its own receiver, or of the other's sender. */
static void each_fault_is_named(void)
{
    run((faults_t){.sends_by_priority = true}, (faults_t){.sends_newest_first = true, .keeps_no_order = true});
    for (int id = 0; id < 2; id++) expect(id, QUORING_E_BUS, "change their order");
    run((faults_t){.drops_when_full = true, .depth = 15}, (faults_t){0});
    expect(0, QUORING_E_BUS, "only 15 frames can wait");
    expect(1, QUORING_E_BUS, "although this board did nothing else");
    run((faults_t){.stalls_in_erase = true}, (faults_t){.has_log = true});
    expect(0, QUORING_E_BUS, "lost during an erase");
    expect(1, QUORING_E_NOT_BLANK, "not blank");
    run((faults_t){.fast_ppm = 130}, (faults_t){.fast_ppm = -130});
    for (int id = 0; id < 2; id++) expect(id, QUORING_E_TIMEOUTS, "clocks differ by 26");
    run((faults_t){.ends_output_in_interrupt = true}, (faults_t){.has_no_pin = true});
    expect(0, QUORING_E_CALLBACK, "stays on");
    expect(1, QUORING_E_CALLBACK, "does not turn on");
    run((faults_t){.counts_ticks = true}, (faults_t){0});
    expect(0, QUORING_E_CLOCK_STOOD, "stands still");
    expect(1, QUORING_OK, "passed");
    run((faults_t){0}, (faults_t){.is_off = true});
    expect(0, QUORING_E_BUS, "does not answer");
}

int main(void)
{
    char text[8];
    assert(quoring_check_pair(&(quoring_pair_t){0}, text, sizeof text) == QUORING_E_CALLBACK);
    assert(strcmp(text, "the che") == 0);
    good_boards_pass();
    each_fault_is_named();
}
