/* The parts of a virtual board that are independent of the simulator: a flash chip, and a queue of
 * frames. Tests include quoring_test.h instead. */
#ifndef QUORING_RIG_PARTS_H
#define QUORING_RIG_PARTS_H

#include "quoring.h"

/* Returns a number below `limit`, and advances the state of the generator. */
uint32_t qrig_draw(uint64_t *state, uint64_t limit);

/* Works as realloc() does, but ends the program if no memory is left. */
void *qrig_resize(void *memory, size_t size);
void qrig_exit(const char *sentence);

/* Bytes on the heap. */
typedef struct {
    uint8_t *bytes;
    size_t size;
} bytes_t;

void qrig_copy(bytes_t *to, const void *bytes, size_t size);

/* ---- rig_chip.c ------------------------------------------------------------------------------ */

/* Flash or FRAM. Its power may fail within a write or an erase. */
typedef struct {
    const quoring_flash_t *form; /* its sizes and its kind; the callbacks are not used */
    uint8_t *bytes;
    bool *is_written; /* for each byte, since its last erase */
    uint64_t random;
    unsigned writes_to_cut; /* its power fails in that write from now; 0 for none */
    bool has_failed;        /* it changes nothing more, and each access returns QUORING_E_FLASH */
    const char *misuse;     /* the first access that a real chip would not tolerate, or NULL */
} qrig_chip_t;

/* Returns the number of bytes that a node or a witness may use. */
size_t qrig_chip_size(const quoring_flash_t *form);
/* Makes these bytes as they are in a new chip. */
void qrig_blank_chip(qrig_chip_t *chip, size_t offset, size_t size);
/* These three are the callbacks of a `quoring_flash_t` whose context is the chip. */
int qrig_read_chip(void *chip, uint32_t offset, void *bytes, size_t size);
int qrig_write_chip(void *chip, uint32_t offset, const void *bytes, size_t size);
int qrig_erase_chip(void *chip, uint32_t offset);
/* Erases only some bits of a page, because the power fails. */
void qrig_tear_page(qrig_chip_t *chip, uint32_t offset);

/* ---- rig_queue.c ----------------------------------------------------------------------------- */

enum { QRIG_QUEUE_FRAMES = 64 };

typedef struct {
    uint64_t time; /* at which it arrives, or may leave its mailbox */
    uint32_t can_id;
    bytes_t data;

    /* For the frames of the application. */
    uint8_t flags;
    uint32_t token;
    uint64_t lease_end;
    uint64_t withdrawal; /* 0 for never */
} qrig_frame_t;

/* Frames of a bus or a line, or whole messages of another link, in the order of their times. */
typedef struct {
    qrig_frame_t frames[QRIG_QUEUE_FRAMES];
    unsigned count;
} qrig_queue_t;

/* Returns the frame in the queue. A full queue loses it, and the result is NULL. */
qrig_frame_t *qrig_push(qrig_queue_t *queue, uint64_t time, uint32_t can_id, const void *bytes, size_t size);
void qrig_drop(qrig_queue_t *queue, unsigned at);
void qrig_clear(qrig_queue_t *queue);
/* Returns the time of the first frame; UINT64_MAX if there is none. */
uint64_t qrig_first_time(const qrig_queue_t *queue);
/* Takes the first frame if it has arrived by `now`. Returns its size, cut to `size`, or 0. */
size_t qrig_take(qrig_queue_t *queue, uint64_t now, void *bytes, size_t size);

#endif
