/* What surrounds the port of an RTOS: its flash and output, two other nodes, and the tests. */
#ifndef BENCH_H
#define BENCH_H

#include "quoring_can.h"
#include "scheduler.h"

enum { PAGE = 2048, PAGES = 6, ERASE_US = 80000, FIRST_ID = 0x680, DRIVE_ID = 0x202, BIT_RATE = 250000 };

/* A frame of CAN, or a datagram. */
typedef struct {
    uint32_t id;
    size_t size;
    uint8_t bytes[256];
} packet_t;

/* The functions of the port, and of the mock below it. */
typedef struct {
    bool has_can;
    void (*open)(quoring_config_t *config, quoring_can_t *can);
    void (*drive_until)(uint64_t end_us);
    int (*send_until)(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us);
    void (*const *crashes)(void);            /* each way in which the program can end; then NULL */
    void (*deliver)(const packet_t *packet); /* as an interrupt */
    void (*fail_bus)(void);                  /* causes bus-off */
    void (*own_test)(void);                  /* may be NULL */
    int (*open_pages)(quoring_config_t *config, uint32_t pages); /* for a smaller partition */
    bool *is_shorted;                        /* each attempt to send then ends in bus-off */
    int (*open_can)(quoring_can_t *can, void (*listener)(const quoring_can_frame_t *frame, uint8_t flags));
} port_t;

extern bool is_output_on;
extern bool is_halted; /* no interrupt runs any more, not even one in RAM */

/* They return false if the chip has failed. */
bool chip_read(size_t offset, void *bytes, size_t size);
bool chip_write(size_t offset, const void *bytes, size_t size);
bool chip_erase(size_t offset, size_t size);

/* Passes a packet of the port to the other nodes. Returns false while the plug is out. */
bool bench_send(const packet_t *packet);

/* Stops all threads and interrupts for good. The controller sends on, unless the chip is reset. */
__attribute__((noreturn)) void bench_halt(void);

/* Runs the other nodes for a step. */
void bench_step(void);

/* The body of the node's thread. It starts the tests in lower threads, which end the program. */
void bench_run(const port_t *port);

#endif
