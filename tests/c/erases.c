/* A node in a task of an RTOS, whose flash a lower task erases; and how long that flash lasts. */
#include "world.h"

static int (*erase_page)(void *, uint32_t);
static unsigned asked;   /* how often the flash was busy since the task has last slept */
static unsigned idles;
static unsigned erases[10];

static int erase_in_lower_task(void *context, uint32_t offset)
{
    int result = erase_page(context, offset);
    if (result == QUORING_OK) erases[offset / 2048]++;
    /* Other work of the node may lead to a few more rounds. */
    if (result == QUORING_BUSY) CHECK(++asked <= 8);
    return result;
}

static void idle(void *context)
{
    CHECK(((board_t *)context)->node == NULL);
    asked = 0;
    idles++;
}

static board_t *start(void)
{
    board_t *board = &world.boards[0];
    const quoring_hooks_t hooks = {.option.size = sizeof hooks, .idle = idle, .context = board};
    new_world(1, 3);
    erase_page = board->config.flash.erase;
    board->config.flash.erase = erase_in_lower_task;
    EXPECT(quoring_add_hooks(&board->config, &hooks), QUORING_OK);
    power_on_all();
    return board;
}

/* Runs the board with ticks of 1 ms, and sends a command in each `period` of them. */
static void run_task(board_t *board, unsigned ticks, unsigned period)
{
    for (unsigned tick = 0; tick < ticks; tick++) {
        if (tick % period == 0) quoring_forget(board->node, submit(board));
        while (quoring_wait_ticks(quoring_poll(board->node), clock_of(board), MS) == 0) {}
        asked = 0;
        run_except(MS, board);
    }
}

static void nothing_spins_while_the_flash_is_busy(void)
{
    static QUORING_MEMORY(memory, 3, 256, 8, 4);
    board_t *board = start();
    run_task(board, 10000, 3);
    CHECK(status_of(board).snapshot > 0);
    power_off(board);
    idles = 0;
    EXPECT(quoring_format(memory, sizeof memory, &board->config), QUORING_OK);
    CHECK(idles > 0);
    EXPECT(power_on(board), QUORING_OK);
    run_task(board, 5000, 3);
    CHECK(!status_of(board).is_recovering);
}

static void a_wait_is_rounded_up(void)
{
    CHECK(quoring_wait_ticks(5001, 5000, MS) == 1);
    CHECK(quoring_wait_ticks(7000, 5000, MS) == 2);
    CHECK(quoring_wait_ticks(4000, 5000, MS) == 0);
    CHECK(quoring_wait_ticks(UINT64_MAX, 5000, MS) == 60000);
    CHECK(quoring_wait_ticks(5001, 5000, 0) == 1);
}

static void the_days_of_the_flash_are_those_of_its_busiest_page(void)
{
    enum { CYCLES = 1000000, SECONDS = 100 };
    for (uint32_t snapshot_after = 0; snapshot_after <= 20; snapshot_after += 20) {
        unsigned most = 0;
        board_t *board = start();
        board->config.snapshot_after = snapshot_after;
        EXPECT(power_on(board), QUORING_OK);
        CHECK(quoring_flash_days(board->node, CYCLES) == UINT32_MAX);
        for (int page = 0; page < 10; page++) erases[page] = 0;
        run_task(board, SECONDS * 1000, 20);
        for (int page = 0; page < 10; page++) most = erases[page] > most ? erases[page] : most;
        uint32_t expected = CYCLES / most * SECONDS / (24 * 3600);
        CHECK(quoring_flash_days(board->node, CYCLES) >= expected * 4 / 5);
        CHECK(quoring_flash_days(board->node, CYCLES) <= expected * 5 / 4);
    }
}

int main(void)
{
    nothing_spins_while_the_flash_is_busy();
    a_wait_is_rounded_up();
    the_days_of_the_flash_are_those_of_its_busiest_page();
    return 0;
}
