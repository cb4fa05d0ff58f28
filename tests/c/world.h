/* Boards in virtual time, for tests that use nothing but quoring.h. They have the flash chip and
 * the queues of the simulator, and fail the test if the library misuses them. */
#ifndef WORLD_H
#define WORLD_H

#include <stdio.h>
#include <stdlib.h>

#include "rig_parts.h"

#define CHECK(condition) ((condition) ? (void)0 : fail(__FILE__, __LINE__, #condition))
#define EXPECT(call, result) expect(__FILE__, __LINE__, #call, (call), (result))
/* Checks that a sentence has these words; with NULL, that there is none. */
#define SAYS(sentence, words) says(__FILE__, __LINE__, (sentence), (words))
/* Sets a field of the configuration on all boards. */
#define CONFIGURE(field, value) \
    for (int each = 0; each < BOARDS; each++) world.boards[each].config.field = (value)

enum { BOARDS = 4, FLASH_BYTES = 64 * 1024, MESSAGE_BYTES = 512, INBOX_MESSAGES = 32 };
enum { MS = 1000, SECOND = 1000 * MS };

/* The replicated state. A command is the id of its board, and the number of that board's
 * command. */
typedef struct {
    uint32_t applied;       /* the number of commands */
    uint32_t hash;          /* of all commands in their order */
    uint32_t last[BOARDS];  /* the number of each board's last command */
    uint32_t misordered;    /* commands that came twice, or after a later one */
    uint8_t padding[200];   /* so that a snapshot has several pieces */
    uint32_t added;         /* a field of later firmware */
} state_t;

typedef struct board {
    quoring_config_t config;
    quoring_t *node; /* NULL while it is off */
    void *memory;    /* of the exact size */
    state_t state;
    uint32_t commands;  /* the number of its last command */
    uint64_t next_poll;
    int64_t clock_offset;
    uint8_t chip_id[12];

    qrig_chip_t chip;  /* when it loses power within a write, the board is cut off */
    uint8_t flash[FLASH_BYTES];
    bool is_written[FLASH_BYTES];
    bool is_erasing, is_syncing;
    bool erase_blocks;
    unsigned erases;   /* that have ended in its last poll */
    uint32_t erase_offset;
    uint64_t erase_end;
    bool is_cut_off;   /* from all other boards */
    uint64_t line_end; /* until then, its line is busy */
    qrig_queue_t inbox;

    void (*hook)(struct board *); /* runs in each callback */
} board_t;

typedef struct {
    uint64_t now;
    uint64_t seed, random;
    unsigned loss_percent;  /* of messages; as many are doubled, and as many are damaged */
    unsigned us_per_byte;   /* of the one line that each board has */
    unsigned long messages; /* that were sent */
    size_t largest_message;
    board_t boards[BOARDS];
} world_t;

extern world_t world;
extern const uint8_t KEY[16];

void fail(const char *file, int line, const char *text);
void expect(const char *file, int line, const char *call, int result, int expected);
void says(const char *file, int line, const char *sentence, const char *words);
uint32_t random_below(uint32_t limit);

/* Switches all boards off, and configures `nodes` of them with blank flash. */
void new_world(uint64_t seed, uint8_t nodes);
int power_on(board_t *board);
void power_on_all(void);
void power_off(board_t *board);
void blank(board_t *board);
uint64_t clock_of(const board_t *board);

/* Polls each board only when it has asked for it or has a message, except for `held_up`. */
void run_except(uint64_t us, const board_t *held_up);
void run(uint64_t us);

quoring_status_t status_of(board_t *board);
/* Runs until a board leads, and all that are on and connected have recovered. */
board_t *await_leader(void);
/* Starts three boards in a new world, and returns their leader. */
board_t *new_cluster(uint64_t seed);
board_t *other_than(const board_t *board);
quoring_request_t submit(board_t *board);
int await_result(board_t *board, quoring_request_t request);
/* Runs this many commands from a board, one after the other. */
void run_commands(board_t *board, unsigned count);
/* Checks that all boards that are on get the same state, and returns it. */
state_t agreed_state(void);

#endif
