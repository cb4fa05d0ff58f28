/* A node on Linux: a clock, a file for the log, and UDP or SocketCAN.
 *
 * Functions that return a string return NULL on success, or an error message. `errno` then contains
 * the system error. The structures belong to the port, and must live as long as the node. To shut
 * down, close their `fd`. */
#ifndef QUORING_LINUX_H
#define QUORING_LINUX_H

#include <netinet/in.h>

#include "quoring_can.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Sets `now_us` and `random`. Call it before each start. */
const char *quoring_linux_clock(quoring_config_t *config);

/* Reads CLOCK_BOOTTIME, which keeps running while the machine is suspended. It ignores
 * `context`. */
uint64_t quoring_linux_now_us(void *context);

/* Waits for the time that quoring_poll() returned, data on the link's `fd`, or a signal. */
void quoring_linux_wait(int fd, uint64_t next_us);

typedef struct {
    int fd;
    bool has_lost_writes;
} quoring_linux_file_t;

/* Opens or creates the log file, locks it, and fills in `flash`. Set its `page_size`, `log_pages`
 * and `snapshot_pages` first. Never restore a backup of this file. */
const char *quoring_linux_file_open(quoring_linux_file_t *file, quoring_flash_t *flash,
                                    const char *path);

typedef struct {
    int fd;
    struct sockaddr_in addresses[8];
} quoring_linux_udp_t;

/* Fills in `config->link`. Set `id` and `nodes` first. `addresses` contains one IPv4 address with a
 * port for each node, such as "192.168.1.10:7000". Without a `key`, the node trusts any sender. */
const char *quoring_linux_udp_open(quoring_linux_udp_t *udp, quoring_config_t *config,
                                   const char *const *addresses);

typedef struct {
    int fd;
    char interface[16];
    uint8_t flags;
    int state;
} quoring_linux_can_t;

/* Opens an interface such as "can0", and fills in the callbacks of `can`. Set its `first_id` and
 * `flags` first, and pass it to quoring_add_can() afterwards. */
const char *quoring_linux_can_open(quoring_linux_can_t *port, quoring_can_t *can,
                                   const char *interface);

/* Like quoring_linux_can_open(), with a raw CAN socket that you have bound, and whose filters you
 * have set. */
void quoring_linux_can_use(quoring_linux_can_t *port, quoring_can_t *can, int fd);

typedef struct {
    int fd;
} quoring_linux_withdrawal_t;

/* Starts the helper process for the next function. It exits when `fd` is closed and no frame is
 * pending. The program needs CAP_NET_ADMIN, and a driver that reports transmit completion. Many USB
 * adapter drivers do not, and are rejected. */
const char *quoring_linux_withdrawal_open(quoring_linux_withdrawal_t *withdrawal, const char *interface);

/* Sends a frame of your own, from one thread at a time. If it has not left 20 ms before `end_us`,
 * such as quoring_drive_end(), the helper takes the interface down and up again, and all pending
 * frames are lost. It does so even if the program hangs or is killed.
 *
 * Returns QUORING_BUSY if there is no space, QUORING_E_EXPIRED if it is too late already,
 * QUORING_E_TOO_LARGE if it is too long for its format, and QUORING_E_BUS if the interface rejects
 * it. */
int quoring_linux_can_send_until(const quoring_linux_withdrawal_t *withdrawal, const quoring_can_frame_t *frame,
                                 uint8_t flags, uint64_t end_us);

#ifdef __cplusplus
}
#endif
#endif
