/* Implements quoring_linux.h. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include "quoring_linux.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <linux/can/error.h>
#include <linux/can/raw.h>
#include <net/if.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/ioctl.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

enum { US_PER_SECOND = 1000000, NS_PER_US = 1000 };

static const char *refuse(const char *failure)
{
    errno = EINVAL;
    return failure;
}

/* Closes what could not be set up, and keeps `errno`. */
static const char *abandon(int fd, const char *failure)
{
    int reason = errno;
    close(fd);
    errno = reason;
    return failure;
}

static int result_of_send(ssize_t sent)
{
    if (sent >= 0) return QUORING_OK;
    return errno == EAGAIN || errno == ENOBUFS || errno == EINTR ? QUORING_BUSY : -errno;
}

/* ---- Time ------------------------------------------------------------------------------------ */

uint64_t quoring_linux_now_us(void *context)
{
    struct timespec now = {0};
    (void)context;
    clock_gettime(CLOCK_BOOTTIME, &now);
    return (uint64_t)now.tv_sec * US_PER_SECOND + (uint64_t)now.tv_nsec / NS_PER_US;
}

const char *quoring_linux_clock(quoring_config_t *config)
{
    if (getentropy(&config->random, sizeof config->random)) return "the system gives no random number";
    config->now_us = quoring_linux_now_us;
    return NULL;
}

void quoring_linux_wait(int fd, uint64_t next_us)
{
    uint32_t us = quoring_wait_ticks(next_us, quoring_linux_now_us(NULL), 1);
    struct timespec timeout = {.tv_sec = us / US_PER_SECOND, .tv_nsec = us % US_PER_SECOND * NS_PER_US};
    struct pollfd watched = {.fd = fd, .events = POLLIN};
    ppoll(&watched, 1, &timeout, NULL);
}

/* ---- The file -------------------------------------------------------------------------------- */

static int read_file(void *context, uint32_t offset, void *bytes, size_t size)
{
    const quoring_linux_file_t *file = context;
    return pread(file->fd, bytes, size, offset) == (ssize_t)size ? QUORING_OK : QUORING_E_FLASH;
}

static int write_file(void *context, uint32_t offset, const void *bytes, size_t size)
{
    const quoring_linux_file_t *file = context;
    return pwrite(file->fd, bytes, size, offset) == (ssize_t)size ? QUORING_OK : QUORING_E_FLASH;
}

/* Linux reports lost writes once, and the next sync succeeds without them. So a failure is
 * latched. */
static int sync_file(void *context)
{
    quoring_linux_file_t *file = context;
    if (fdatasync(file->fd)) file->has_lost_writes = true;
    return file->has_lost_writes ? QUORING_E_FLASH : QUORING_OK;
}

/* Makes the name of a file durable. */
static const char *sync_folder(const char *path)
{
    const char *failure = "the folder of the log cannot be synced: check its permissions and the disk";
    char whole[PATH_MAX];
    int fd = realpath(path, whole) ? open(dirname(whole), O_RDONLY | O_CLOEXEC) : -1;
    if (fd < 0) return failure;
    if (fsync(fd)) return abandon(fd, failure);
    close(fd);
    return NULL;
}

static const char *prepare_file(int fd, const char *path, off_t size)
{
    struct stat status;
    if (flock(fd, LOCK_EX | LOCK_NB)) return "the log is in use: stop the other node, or give each its own file";
    if (fstat(fd, &status) || !S_ISREG(status.st_mode)) return refuse("the log must be a regular file");
    if (status.st_size && status.st_size != size) return refuse("the file has another size: check path and pages");
    /* The size changes in one step, so that a power cut leaves no file with another one. */
    errno = ftruncate(fd, size) ? errno : posix_fallocate(fd, 0, size);
    /* The last writes of a killed node may still be in the cache. */
    if (errno || fsync(fd)) return "the log cannot be written: check the disk and its free space";
    /* After a failed sync, the cache still shows data that the disk lacks. So read the disk. */
    errno = posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    if (errno) return "the log's cache cannot be dropped: put the log on a local disk";
    return sync_folder(path);
}

const char *quoring_linux_file_open(quoring_linux_file_t *file, quoring_flash_t *flash, const char *path)
{
    uint64_t size = (uint64_t)flash->page_size * (flash->log_pages + 2u * flash->snapshot_pages);
    if (!size || size > INT32_MAX) return refuse("set `page_size` and the pages first, for less than 2 GiB");
    int fd = open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) return "the log cannot be opened: check its folder and the permissions";
    const char *failure = prepare_file(fd, path, (off_t)size);
    if (failure) return abandon(fd, failure);
    *file = (quoring_linux_file_t){.fd = fd};
    flash->context = file;
    flash->word_size = 1;
    flash->overwrites = true;
    flash->writes_in_order = false;
    flash->read = read_file;
    flash->write = write_file;
    flash->erase = NULL;
    flash->sync = sync_file;
    return NULL;
}

/* ---- UDP ------------------------------------------------------------------------------------- */

static int send_datagram(void *context, uint8_t to, const void *message, size_t size)
{
    const quoring_linux_udp_t *udp = context;
    if (to >= sizeof udp->addresses / sizeof *udp->addresses || !udp->addresses[to].sin_port) return -EINVAL;
    const struct sockaddr *address = (const struct sockaddr *)&udp->addresses[to];
    return result_of_send(sendto(udp->fd, message, size, MSG_DONTWAIT, address, sizeof udp->addresses[to]));
}

static size_t receive_datagram(void *context, void *message, size_t size)
{
    const quoring_linux_udp_t *udp = context;
    ssize_t received = recv(udp->fd, message, size, MSG_DONTWAIT);
    return received > 0 ? (size_t)received : 0;
}

static bool parse_address(const char *text, struct sockaddr_in *address)
{
    char host[INET_ADDRSTRLEN], rest;
    unsigned port;
    if (!text || sscanf(text, "%15[0-9.]:%5u%c", host, &port, &rest) != 2 || !port || port > UINT16_MAX) return false;
    *address = (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons((uint16_t)port)};
    return inet_pton(AF_INET, host, &address->sin_addr) == 1;
}

const char *quoring_linux_udp_open(quoring_linux_udp_t *udp, quoring_config_t *config, const char *const *addresses)
{
    quoring_linux_udp_t opened = {0};
    size_t limit = sizeof opened.addresses / sizeof *opened.addresses;
    if (config->id >= config->nodes || config->nodes > limit) return refuse("set `id` and `nodes` first");
    for (uint8_t id = 0; id < config->nodes; id++) {
        if (!parse_address(addresses[id], &opened.addresses[id])) return refuse("write each address as 192.168.1.10:7000");
    }
    opened.fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (opened.fd < 0) return "the system gives no socket for UDP";
    if (bind(opened.fd, (const struct sockaddr *)&opened.addresses[config->id], sizeof *opened.addresses)) {
        return abandon(opened.fd, "this node's address is in use, or not one of this machine: check `id`");
    }
    *udp = opened;
    config->link = (quoring_link_t){.context = udp, .send = send_datagram, .receive = receive_datagram};
    config->link_needs_key = true;
    return NULL;
}

/* ---- SocketCAN ------------------------------------------------------------------------------- */

static canid_t flag_of_length(uint8_t flags) { return flags & QUORING_CAN_EXTENDED ? CAN_EFF_FLAG : 0; }

static bool bind_interface(int fd, const char *interface)
{
    struct sockaddr_can address = {.can_family = AF_CAN, .can_ifindex = (int)if_nametoindex(interface)};
    return address.can_ifindex && bind(fd, (const struct sockaddr *)&address, sizeof address) == 0;
}

static int send_on_can(void *context, const quoring_can_frame_t *frame)
{
    quoring_linux_can_t *port = context;
    bool is_fd = port->flags & QUORING_CAN_FD;
    struct canfd_frame raw = {.can_id = frame->id | flag_of_length(port->flags), .len = frame->size};
    if (is_fd) raw.flags = CANFD_BRS;
    memcpy(raw.data, frame->data, frame->size);
    int result = result_of_send(send(port->fd, &raw, is_fd ? CANFD_MTU : CAN_MTU, MSG_DONTWAIT | MSG_NOSIGNAL));
    /* Success does not end bus-off, in which Linux takes frames and drops them. */
    if (result == QUORING_OK && port->state == QUORING_BUS_FAILED) port->state = QUORING_BUS_ACTIVE;
    if (result < 0) port->state = QUORING_BUS_FAILED;
    /* Linux unbinds the socket when its adapter is unplugged. */
    if (result == -ENODEV || result == -ENXIO) bind_interface(port->fd, port->interface);
    return result;
}

static int state_after(const struct canfd_frame *raw, int state)
{
    if (!(raw->can_id & CAN_ERR_FLAG)) return state == QUORING_BUS_OFF ? QUORING_BUS_ACTIVE : state;
    uint8_t problems = raw->can_id & CAN_ERR_CRTL ? raw->data[1] : 0;
    if (raw->can_id & CAN_ERR_BUSOFF) return QUORING_BUS_OFF;
    if (problems & (CAN_ERR_CRTL_RX_PASSIVE | CAN_ERR_CRTL_TX_PASSIVE)) return QUORING_BUS_PASSIVE;
    if (problems & (CAN_ERR_CRTL_ACTIVE | CAN_ERR_CRTL_RX_WARNING | CAN_ERR_CRTL_TX_WARNING)) return QUORING_BUS_ACTIVE;
    return raw->can_id & CAN_ERR_RESTARTED ? QUORING_BUS_ACTIVE : state;
}

static int receive_on_can(void *context, quoring_can_frame_t *frame)
{
    quoring_linux_can_t *port = context;
    struct canfd_frame raw;
    ssize_t size;
    while ((size = recv(port->fd, &raw, sizeof raw, MSG_DONTWAIT)) >= (ssize_t)CAN_MTU) {
        port->state = state_after(&raw, port->state);
        bool is_wanted = (raw.can_id & ~CAN_EFF_MASK) == flag_of_length(port->flags);
        if (!is_wanted || offsetof(struct canfd_frame, data) + raw.len > (size_t)size) continue;
        frame->id = raw.can_id & CAN_EFF_MASK;
        frame->size = raw.len;
        memcpy(frame->data, raw.data, raw.len);
        return QUORING_OK;
    }
    if (size < 0 && (errno == ENETDOWN || errno == ENODEV)) port->state = QUORING_BUS_FAILED;
    return QUORING_BUSY;
}

static int state_of_can(void *context) { return ((const quoring_linux_can_t *)context)->state; }

void quoring_linux_can_use(quoring_linux_can_t *port, quoring_can_t *can, int fd)
{
    *port = (quoring_linux_can_t){.fd = fd, .flags = can->flags, .state = QUORING_BUS_ACTIVE};
    can->option.size = sizeof *can;
    can->context = port;
    can->send = send_on_can;
    can->receive = receive_on_can;
    can->state = state_of_can;
}

static const char *prepare_can(int fd, const quoring_can_t *can, const char *interface)
{
    struct can_filter filter = {can->first_id | flag_of_length(can->flags), QUORING_CAN_MASK | CAN_EFF_FLAG | CAN_RTR_FLAG};
    can_err_mask_t changes = CAN_ERR_CRTL | CAN_ERR_BUSOFF | CAN_ERR_RESTARTED;
    int is_fd = (can->flags & QUORING_CAN_FD) != 0;
    if (setsockopt(fd, SOL_CAN_RAW, CAN_RAW_FILTER, &filter, sizeof filter) ||
        setsockopt(fd, SOL_CAN_RAW, CAN_RAW_ERR_FILTER, &changes, sizeof changes) ||
        setsockopt(fd, SOL_CAN_RAW, CAN_RAW_FD_FRAMES, &is_fd, sizeof is_fd)) {
        return "the kernel refuses the options of the CAN socket";
    }
    if (!bind_interface(fd, interface)) return "there is no such CAN interface: see `ip link`";
    struct ifreq request = {0};
    snprintf(request.ifr_name, sizeof request.ifr_name, "%s", interface);
    bool is_classic = ioctl(fd, SIOCGIFMTU, &request) == 0 && request.ifr_mtu == CAN_MTU;
    return is_fd && is_classic ? refuse("the interface has no CAN FD: set it up with `fd on`") : NULL;
}

const char *quoring_linux_can_open(quoring_linux_can_t *port, quoring_can_t *can, const char *interface)
{
    int fd = socket(PF_CAN, SOCK_RAW | SOCK_CLOEXEC, CAN_RAW);
    if (fd < 0) return "the kernel has no SocketCAN: load the module can_raw";
    const char *failure = prepare_can(fd, can, interface);
    if (failure) return abandon(fd, failure);
    quoring_linux_can_use(port, can, fd);
    snprintf(port->interface, sizeof port->interface, "%s", interface);
    return NULL;
}
