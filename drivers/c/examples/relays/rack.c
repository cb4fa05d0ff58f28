/* Three boards on a host: their power, cables and buttons, and a demonstration that checks itself.
 *
 * With RELAYS_BY_HAND in the environment, you press the buttons and cut the power yourself.
 */
#define _POSIX_C_SOURCE 200809L

#include "rack.h"

#include <fcntl.h>
#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

enum { NONE = -1, TIMEOUT_US = 30000000 /* for a very busy host */ };

static struct {
    wiring_t wiring;
    int buttons;   /* the other end of the one in `wiring` */
    pid_t process; /* 0 without power */
    uint8_t relays;
    uint64_t end_us;
} boards[BOARDS];

static int reports[2];
static uint64_t start_us;

/* The process of a new board jumps back to rack_run(), to return from it. */
static jmp_buf power_up;
static int new_board;

static void say(int id, const char *text)
{
    printf("%6.3f s  board %c: %s\n", (double)(board_now_us() - start_us) / 1e6, 'a' + id, text);
    fflush(stdout);
}

static void require(bool condition, const char *failure)
{
    if (condition) return;
    fprintf(stderr, "relays: %s\n", failure);
    exit(EXIT_FAILURE);
}

/* ---- The hardware ---------------------------------------------------------------------------- */

static void make_cable(int *one, int *other)
{
    int ends[2];
    require(socketpair(AF_UNIX, SOCK_DGRAM, 0, ends) == 0, "cannot create sockets");
    fcntl(*one = ends[0], F_SETFL, O_NONBLOCK);
    fcntl(*other = ends[1], F_SETFL, O_NONBLOCK);
}

/* The file has no name, so it disappears with the last process. */
static emulated_flash_t *make_flash(void)
{
    size_t size = sizeof(emulated_flash_t);
    FILE *file = tmpfile();
    require(file && ftruncate(fileno(file), (off_t)size) == 0, "cannot create a temporary file");
    void *flash = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED, fileno(file), 0);
    require(flash != MAP_FAILED, "cannot map a temporary file");
    return flash;
}

static void power_on(int id)
{
    wiring_t *wiring = &boards[id].wiring;
    uint8_t lost; /* a board without power receives nothing */
    while (read(wiring->uarts[UART_TO_NEXT], &lost, 1) > 0 ||
           read(wiring->uarts[UART_TO_PREVIOUS], &lost, 1) > 0 ||
           read(wiring->buttons, &lost, 1) > 0) {}
    say(id, "POWER ON");
    new_board = id;
    boards[id].process = fork();
    if (boards[id].process == 0) longjmp(power_up, 1);
    require(boards[id].process > 0, "cannot start a process");
}

static void press(int id, uint8_t button)
{
    char text[] = "BUTTON 0";
    text[strlen("BUTTON ")] = (char)('0' + button);
    say(id, write(boards[id].buttons, &button, 1) == 1 ? text : "the button is stuck");
}

/* Returns the board that drives the relays at this time, or NONE. */
static int driver_at(uint64_t us)
{
    for (int id = 0; id < BOARDS; id++) {
        if (us < boards[id].end_us) return id;
    }
    return NONE;
}

/* Takes a report if one comes in time, and returns whether one did. */
static bool watch(int milliseconds)
{
    struct pollfd input = {.fd = reports[0], .events = POLLIN};
    report_t report;
    if (poll(&input, 1, milliseconds) <= 0) return false;
    require(read(reports[0], &report, sizeof report) == sizeof report, "cannot read a report");
    if (report.line[0] != '\0') {
        say(report.id, report.line);
        return true;
    }
    int driver = driver_at(report.now_us);
    if (report.now_us < report.end_us && driver != report.id) {
        require(driver == NONE, "two boards drive the relays");
        say(report.id, "DRIVES THE RELAYS");
    }
    boards[report.id].relays = report.relays;
    boards[report.id].end_us = report.end_us;
    return true;
}

static void power_off(int id)
{
    kill(boards[id].process, SIGKILL);
    waitpid(boards[id].process, NULL, 0);
    while (watch(0)) {} /* its last reports */
    say(id, "POWER OFF");
    boards[id].process = 0;
    boards[id].relays = 0;
    boards[id].end_us = 0;
}

/* ---- What happens to it ---------------------------------------------------------------------- */

/* Waits until all boards with power have these relays and one drives them. Returns that one. */
static int expect(uint8_t relays)
{
    for (uint64_t end_us = board_now_us() + TIMEOUT_US;; watch(10)) {
        int driver = driver_at(board_now_us());
        bool agree = true;
        for (int id = 0; id < BOARDS; id++) {
            if (boards[id].process != 0 && boards[id].relays != relays) agree = false;
        }
        if (agree && driver != NONE) return driver;
        require(board_now_us() < end_us, "the boards do not drive the expected relays");
    }
}

static void demonstrate(void)
{
    uint8_t relays = 0;
    int driver = expect(relays);
    for (uint8_t id = 0; id < BOARDS; id++) {
        press(id, id);
        driver = expect(relays ^= (uint8_t)(1 << id));
    }
    power_off(driver);
    expect(relays);
    press((driver + 1) % BOARDS, 3);
    expect(relays ^= 1 << 3);
    power_on(driver);
    expect(relays);
    press(driver, 0);
    expect(relays ^ 1);
}

static void obey_keyboard(void)
{
    struct pollfd keyboard = {.fd = STDIN_FILENO, .events = POLLIN};
    int id = 0;
    puts("Keys, then Enter: a b c choose a board, 0 to 3 press a button, p switches its power.");
    for (char key = 0; key != 'q'; watch(10)) {
        if (poll(&keyboard, 1, 0) <= 0) continue;
        if (read(STDIN_FILENO, &key, 1) != 1) return;
        if (key >= 'a' && key < 'a' + BOARDS) id = key - 'a';
        if (key >= '0' && key < '0' + BOARD_RELAYS) press(id, (uint8_t)(key - '0'));
        if (key == 'p') (boards[id].process != 0 ? power_off : power_on)(id);
    }
}

wiring_t rack_run(void)
{
    if (setjmp(power_up) != 0) {
        close(reports[0]); /* otherwise a full pipe would block the board after the rack's end */
        return boards[new_board].wiring;
    }
    start_us = board_now_us();
    require(pipe(reports) == 0, "cannot create a pipe");
    for (uint8_t id = 0; id < BOARDS; id++) {
        wiring_t *wiring = &boards[id].wiring, *next = &boards[(id + 1) % BOARDS].wiring;
        wiring->id = id;
        wiring->reports = reports[1];
        wiring->flash = make_flash();
        make_cable(&wiring->uarts[UART_TO_NEXT], &next->uarts[UART_TO_PREVIOUS]);
        make_cable(&wiring->buttons, &boards[id].buttons);
    }
    bool is_by_hand = getenv("RELAYS_BY_HAND") != NULL;
    for (int id = 0; id < BOARDS; id++) power_on(id);
    (is_by_hand ? obey_keyboard : demonstrate)();
    for (int id = 0; id < BOARDS; id++) {
        if (boards[id].process != 0) power_off(id);
    }
    if (!is_by_hand) puts("The boards agreed on all relays, and no two drove them at once.");
    exit(EXIT_SUCCESS);
}
