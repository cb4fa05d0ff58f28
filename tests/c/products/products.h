/* Random products on C boards, or on C and Rust boards, under random faults and mistakes. This is
 * the search of tests/suite/can/controller/products.rs, as far as C has the same features. */
#ifndef PRODUCTS_H
#define PRODUCTS_H

#include "../rust_board/rust_board.h"
#include "rig.h"

#define EACH_ID(id) for (uint8_t id = 0; id < BOARDS; id++)

enum { BOARDS = 3, SENSOR_US = 100 * MS, SENSOR_TIMEOUT_US = 300 * MS };
/* A command has a kind, and a value of two bytes. */
enum { SWITCH, KEY, NOTE, INTERVAL, HISTORY, COMMAND_BYTES = 3 };
enum { NO_INTERVAL = 0xFFFF };

typedef struct {
    enum { PANEL, SELECTOR, KEYPAD } control; /* how the operator switches the pump */
    uint8_t on_byte;                          /* of the selector, which every board submits */
    bool has_sensor;                          /* a required input; the selector is one */
    uint32_t period_us;                       /* of the output frame; 0 for a pin */
    uint32_t rest_us;                         /* the minimum off time of the pin */
    uint8_t buses, command_bus;
    /* Rust boards run neither timers nor a keypad, and their state has a fixed size. */
    bool is_mixed;
    uint32_t timeout_us, longest_gap_us;
} product_t;

typedef struct {
    uint64_t noted_us, next_flush_us;
    uint16_t note, notes, interval;
    uint16_t history; /* the old firmware saves this many further bytes */
    uint8_t is_on, starts, flushes, unused[5];
} pump_t;

/* What `control` has seen and done in its last call. */
typedef struct {
    pump_t pump;
    uint64_t applied, called_us;
    bool heats; /* the level of a GPIO with a second load */
} view_t;

/* The devices, and the faults that the simulator does not know. */
typedef struct {
    bool wish; /* whether the operator wants the pump on */
    bool is_silent, is_deaf[BOARDS], has_broken_flash[BOARDS];
    uint8_t commands[8][COMMAND_BYTES]; /* that the tool has yet to send */
    unsigned queued;
    uint64_t sensor_due_us, press_due_us;
    uint64_t frame_us, run_frame_us, longest_frame_gap_us; /* at the actuator */
    view_t views[BOARDS], newest;
} plant_t;

extern quoring_rig_t *rig;
extern product_t product;
extern plant_t plant;

/* product.c */
uint32_t below(uint32_t bound);
void new_machine(uint64_t seed, bool is_mixed);
void send_command(uint8_t kind, uint16_t value);

/* rules.c */
extern struct rules {
    uint64_t wished_us, disturbed_us; /* the last change of the wish, and the last fault or repair */
    bool may_miss_stop;               /* no board that can take over has the bus of the commands */
    bool has_mixed_firmware;          /* only some boards can save the state */
    bool has_settled;
    uint8_t final_starts;
    uint8_t active;
    uint64_t off_us[BOARDS], gap_start_us, longest_gap_us;
} rules;

void expect(bool condition, const char *failure);
/* Runs the machine, and checks the rules that hold at every moment. */
void run_for(uint64_t us);

#endif
