/* Random runs that check the controller's repair procedures. A careless technician works on a
 * machine whose power fails, and a careful one must then get it to work again.
 *
 * The search includes rig.h, because only the simulator knows each board's actual state. */
#ifndef REPAIRS_H
#define REPAIRS_H

#include "../rust_board/rust_board.h"
#include "rig.h"

#define EACH_PLACE(id) for (uint8_t id = 0; id < rig->config.nodes; id++)

enum { WITNESS = 2 };
enum { MOST_COMMANDS = 8 * RUST_STATE_BYTES };
enum { OUTPUT_ID = 0x202, OUTPUT_US = SECOND, HEALTH_ID = 0x330 };

/* One bit for each command. This is also the replicated state. */
typedef struct {
    uint8_t bits[MOST_COMMANDS / 8];
} commands_t;

/* The actual state of a board's flash, wherever that board is. */
typedef struct {
    unsigned lineage; /* of its log; 0 for none. Each commission and each rescue begins one */
    uint32_t voters;
    commands_t applied;
    bool is_rescuing;
    uint32_t term; /* before that rescue */
    bool is_used;  /* it has been on the shelf with a log */
} flash_t;

/* The actual state of a slot in the machine. */
typedef struct {
    flash_t flash;
    uint64_t sound_since; /* its board is on and connected, and has no error; or NEVER */
    uint8_t asked;        /* the last button that a person has held there, and when */
    uint64_t asked_at;
    unsigned applies; /* since the start of its board */
} place_t;

typedef struct {
    place_t places[MAX_BOARDS];
    unsigned lineage; /* the present one */
    bool is_adding;   /* since a rescue, no leader has said that it tolerates a failure */
    commands_t acknowledged;
    unsigned commands;
    const char *limit; /* the known limit that this run has reached, or NULL */
} truth_t;

/* Of all runs. */
typedef struct {
    unsigned long commands, commissions, rescues, lossy_rescues, erases, cut_rescues, cut_erases, stuck_spares, stuck_changes;
    unsigned long unheard_spares, lost_machines;
} counts_t;

extern quoring_rig_t *rig;
extern truth_t truth;
extern counts_t counts;

/* machine.c */
/* Chooses the controller of each board that starts. */
extern bool (*is_rust)(uint8_t id);
/* Whether the entries have time stamps. All boards must agree on that. */
extern bool has_time;
/* What the next machines have besides their boards and one bus. */
typedef struct {
    bool has_key, has_second_bus, has_witness;
} equipment_t;
extern equipment_t equipment;
static inline bool is_witness(uint8_t id) { return equipment.has_witness && id == WITNESS; }
void new_machine(uint64_t seed, uint8_t nodes);
void pass_time(uint64_t us, uint32_t faults);
/* Returns whether all boards vote, one drives, and all have the acknowledged commands. */
bool is_whole(void);

/* checks.c */
bool has_all(const commands_t *commands, const commands_t *wanted);
void note_start(uint8_t id, quoring_t *node);
void note_cycle(uint8_t id, const commands_t *state);
void note_faults(void);
void note_commission(board_t *board);
void note_erase(board_t *board, bool is_done);
void note_rescue(board_t *board, bool is_done);

/* observer.c */
/* Call it on a new machine, after allow_rust_boards(). */
void observe_repairs(void);
/* Keeps each erase of this board busy until its next start. */
void jam_flash(uint8_t id);

/* technicians.c */
bool await_whole(void);
/* Whether the boards submit no commands, because a machine has only `MOST_COMMANDS`. */
extern bool pauses_commands;
void hold(uint8_t id, uint8_t button);
void put_in_blank(uint8_t id);
void commission(void);
/* Takes all boards of the machine to the shelf. */
void fill_shelf(void);
void clear_shelf(void);
void work_carelessly(uint64_t seed);
void repair_by_the_book(void);

/* mixed.c */
/* Returns whether the directed test has passed. */
bool test_mixed_machines(FILE *trace);

#endif
