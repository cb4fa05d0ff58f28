/* The interface between ports/controller/controller.c and the controller in the library. A product
 * uses quoring_controller.h instead. All state starts as zeros. */
#ifndef QUORING_BINDING_H
#define QUORING_BINDING_H

#include "quoring_can.h"

#ifdef __cplusplus
extern "C" {
#endif

/* quoring_controller.h describes these two. */
typedef struct {
    uint32_t id;
    int error;
    uint8_t kind, bus, cause;
} quoring_reason_t;

typedef struct {
    uint32_t id, value;
    uint8_t kind, bus;
} quoring_warning_t;

struct quoring_change;
struct quoring_command;
struct quoring_match;
struct quoring_pin;

/* ---- The slots in the product's structures ------------------------------------------------------
 * Each list links the structures through `next`, which is the first field of their slots. */

enum { QUORING_SLOT_MONITORED = 1, QUORING_SLOT_LIVE = 2, QUORING_SLOT_COMMAND = 4, QUORING_SLOT_OPTIONAL = 8 };

typedef struct {
    void *next;
    struct quoring_match *match; /* or NULL */
    uint32_t kind;               /* a set of QUORING_SLOT_... */
    uint32_t mailbox[3];
    uint64_t state[6];
} quoring_input_slot_t;

typedef struct {
    void *next;
    const struct quoring_change *change; /* or NULL */
    uint32_t kind;
    uint64_t state[3];
} quoring_output_slot_t;

/* That of a pin or a timer. */
typedef struct {
    void *next;
    uint64_t state[4];
} quoring_slot_t;

/* ---- The state ------------------------------------------------------------------------------- */

/* A queued frame takes this many bytes besides its data, and this many words of 64 bits. */
enum { QUORING_QUEUED_HEADER = 3, QUORING_PENDING_WORDS = 4 };

typedef struct {
    uint8_t *rows;
    uint64_t *pending;
    size_t capacity;
    bool (*is_repeat)(const void *command, size_t size); /* or NULL */
    /* The function of the port and that of the program, or NULL; and what to pass to them. */
    int (*add_filter)(uint8_t bus, uint32_t id, uint32_t mask, uint8_t flags, void (*on_overrun)(void));
    int (*add_exact_filter)(uint8_t bus, uint32_t id, uint8_t flags, void (*on_overrun)(void));
    void (*on_overrun)(void);
    uint32_t counters[9];
    bool has_filters;
    uint8_t ignored_size;
    uint16_t ignored_input;
} quoring_queue_t;

/* What the receive interrupts share with the loop. */
typedef struct {
    void *inputs, *command_inputs, *outputs, *pins, *timers, *commands;
    quoring_queue_t *queue;
    const void *queue_code, *timer_code, *service_code;
    void *binding;
    const void *stop_command; /* or NULL */
    size_t stop_size;
    uint32_t health_id;
    uint8_t service_flags;
    uint8_t data_bytes; /* QUORING_DATA_BYTES */
    bool omits_service, omits_stop, is_open;
    uint32_t inbox[11];
    uint64_t service[45];
} quoring_tables_t;

typedef struct {
    int (*start)(quoring_t **, void *, size_t, const quoring_config_t *);
    void (*control)(uint64_t now_us);
    const void *board; /* a quoring_board_t */
    quoring_config_t *config;
    /* The optional functions of the program and its port. */
    uint32_t (*margin_us)(void);
    uint32_t (*port_margin_us)(void);
    const quoring_flash_timing_t *(*flash_timing)(void);
    void (*tend_bus)(void);
    const volatile uint32_t *withdrawals[2]; /* the port's counter for each bus, or NULL */

    quoring_t *node; /* NULL until it has started, and after it was stopped for a repair */
    quoring_reason_t reason;
    quoring_warning_t warning;
    uint8_t pressed; /* the button that a maintenance tool has pressed */
    uint8_t stop;    /* the cause of the last stop */
    uint64_t memory[89];
} quoring_program_t;

typedef struct {
    quoring_tables_t tables;
    quoring_program_t program;
} quoring_binding_t;

/* ---- The functions --------------------------------------------------------------------------- */

/* Each of these links its part of the library. */
int quoring_binding_use_queue(quoring_binding_t *binding);
int quoring_binding_use_timers(quoring_binding_t *binding);
int quoring_binding_use_service(quoring_binding_t *binding);

/* Only these two are interrupt-safe. */
int quoring_binding_hear(quoring_binding_t *binding, uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags);
int quoring_binding_note_overrun(quoring_binding_t *binding);

/* Describes only the warning, for the C simulator. */
int quoring_binding_warning_text(quoring_binding_t *binding, char *text, size_t size);

/* These implement the functions of quoring_controller.h with the same endings. A NULL `pin` is that
 * of the board. */
int quoring_binding_add_command_fifo(quoring_binding_t *binding);
int quoring_binding_open(quoring_binding_t *binding);
uint64_t quoring_binding_step(quoring_binding_t *binding);
int quoring_binding_waits_for(quoring_binding_t *binding, char *text, size_t size);
bool quoring_binding_drives(quoring_binding_t *binding);
int quoring_binding_drive_pin(quoring_binding_t *binding, struct quoring_pin *pin, uint64_t until_us);
bool quoring_binding_is_on(quoring_binding_t *binding, const struct quoring_pin *pin);
int quoring_binding_unfit(quoring_binding_t *binding);
bool quoring_binding_submit(quoring_binding_t *binding, struct quoring_command *command, const void *bytes, size_t size);
bool quoring_binding_submit_local(quoring_binding_t *binding, struct quoring_command *command, const void *bytes, size_t size);
bool quoring_binding_read(quoring_binding_t *binding, struct quoring_command *command);
int quoring_binding_send(quoring_binding_t *binding, uint8_t bus, const quoring_can_frame_t *frame, uint8_t flags,
                         uint64_t end_us);

#ifdef __cplusplus
}
#endif
#endif
