/* Frames that must not arrive late. Linux cannot abort a queued frame, even when its sender dies,
 * except by taking the interface down. So a helper process sends these frames and watches them. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <errno.h>
#include <limits.h>
#include <linux/can/raw.h>
#include <net/if.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "../common/quoring_port.h"
#include "quoring_linux.h"

/* For the scheduler, for the driver to stop, and for a frame on the bus. */
enum { LATENCY_US = 20000 };

/* The flag of an interface whose driver reports when a frame has left: IFF_ECHO in linux/if.h. */
enum { REPORTS_FRAMES = 1 << 18 };

/* Some containers allow a billion files, which would take minutes to close. */
enum { MOST_FILES = 1 << 16 };

typedef struct {
    struct canfd_frame frame;
    size_t size;
    uint64_t withdrawal_us;
} request_t;

typedef struct {
    int program, bus; /* sockets; the first is -1 when the program has ended */
    struct ifreq interface;
    unsigned waiting;
    uint64_t withdrawal_us; /* the earliest of the waiting frames */
} helper_t;

/* ---- The interface --------------------------------------------------------------------------- */

static bool change_flags(helper_t *helper, short cleared, short set)
{
    if (ioctl(helper->bus, SIOCGIFFLAGS, &helper->interface)) return false;
    helper->interface.ifr_flags = (short)((helper->interface.ifr_flags & ~cleared) | set);
    return ioctl(helper->bus, SIOCSIFFLAGS, &helper->interface) == 0;
}

static bool bind_bus(helper_t *helper)
{
    struct ifreq request = helper->interface;
    if (ioctl(helper->bus, SIOCGIFINDEX, &request)) return false;
    struct sockaddr_can address = {.can_family = AF_CAN, .can_ifindex = request.ifr_ifindex};
    return bind(helper->bus, (const struct sockaddr *)&address, sizeof address) == 0;
}

/* These drivers confirm a frame when their USB adapter has taken it, before it has left. */
static bool confirms_early(const char *interface)
{
    static const char *const drivers[] = {"ems_usb", "gs_usb", "mcba_usb", "peak_usb", "usb_8dev"};
    char path[64], link[PATH_MAX] = {0};
    snprintf(path, sizeof path, "/sys/class/net/%s/device/driver", interface);
    const char *slash = readlink(path, link, sizeof link - 1) > 0 ? strrchr(link, '/') : NULL;
    for (size_t at = 0; slash && at < sizeof drivers / sizeof *drivers; at++) {
        if (strcmp(slash + 1, drivers[at]) == 0) return true;
    }
    return false;
}

static bool reports_frames(const char *interface)
{
    char path[64];
    unsigned flags = 0;
    snprintf(path, sizeof path, "/sys/class/net/%s/flags", interface);
    FILE *file = fopen(path, "re");
    if (file && fscanf(file, "%x", &flags) != 1) flags = 0;
    if (file) fclose(file);
    return (flags & REPORTS_FRAMES) && !confirms_early(interface);
}

static const char *prepare(helper_t *helper)
{
    const int on = 1;
    if (!bind_bus(helper)) return "there is no such CAN interface: see `ip link`";
    if (setsockopt(helper->bus, SOL_CAN_RAW, CAN_RAW_RECV_OWN_MSGS, &on, sizeof on) ||
        setsockopt(helper->bus, SOL_CAN_RAW, CAN_RAW_FD_FRAMES, &on, sizeof on)) {
        return "the kernel refuses the options of the CAN socket";
    }
    if (!change_flags(helper, 0, 0)) return "the program may not take the interface down: give it CAP_NET_ADMIN";
    if (reports_frames(helper->interface.ifr_name)) return NULL;
    errno = ENOTSUP;
    return "the driver does not report when a frame has left: use another adapter, or the guard";
}

/* ---- The helper ------------------------------------------------------------------------------ */

static void count_confirmations(helper_t *helper)
{
    struct canfd_frame frame;
    struct iovec buffer = {&frame, sizeof frame};
    struct msghdr message = {.msg_iov = &buffer, .msg_iovlen = 1};
    while (recvmsg(helper->bus, &message, MSG_DONTWAIT) > 0 || errno == ENETDOWN) {
        if ((message.msg_flags & MSG_CONFIRM) && helper->waiting > 0) helper->waiting--;
        message.msg_flags = 0;
    }
}

/* An interface that is down has no frames, and stays down. */
static void withdraw(helper_t *helper)
{
    bool is_up = change_flags(helper, 0, 0) && (helper->interface.ifr_flags & IFF_UP);
    if (is_up) change_flags(helper, IFF_UP, 0);
    count_confirmations(helper);
    helper->waiting = 0;
    if (is_up) change_flags(helper, 0, IFF_UP);
}

static int send_frame(helper_t *helper, const request_t *request)
{
    if (quoring_linux_now_us(NULL) >= request->withdrawal_us) return QUORING_E_EXPIRED;
    if (send(helper->bus, &request->frame, request->size, MSG_DONTWAIT) < 0) {
        int reason = errno;
        /* Linux unbinds the socket when its adapter is unplugged. */
        if (reason == ENODEV || reason == ENXIO) bind_bus(helper);
        return reason == EAGAIN || reason == ENOBUFS ? QUORING_BUSY : QUORING_E_BUS;
    }
    if (helper->waiting++ == 0 || request->withdrawal_us < helper->withdrawal_us) helper->withdrawal_us = request->withdrawal_us;
    return QUORING_OK;
}

static void answer(helper_t *helper)
{
    request_t request;
    if (recv(helper->program, &request, sizeof request, 0) != sizeof request) {
        helper->program = -1;
        return;
    }
    int result = send_frame(helper, &request);
    send(helper->program, &result, sizeof result, MSG_NOSIGNAL);
}

/* Runs until the program has ended and no frame waits. */
static void help(helper_t *helper)
{
    while (helper->program >= 0 || helper->waiting > 0) {
        struct pollfd sockets[] = {{helper->program, POLLIN, 0}, {helper->waiting ? helper->bus : -1, POLLIN, 0}};
        poll(sockets, 2, helper->waiting ? 1 : -1);
        count_confirmations(helper);
        if (helper->waiting && quoring_linux_now_us(NULL) >= helper->withdrawal_us) withdraw(helper);
        if (sockets[0].revents) answer(helper);
    }
}

/* It must keep none of the program's files open, such as the lock of the log, and must survive the
 * signals that end the program. */
static void detach(const helper_t *helper)
{
    sigset_t all;
    sigfillset(&all);
    sigprocmask(SIG_BLOCK, &all, NULL);
    setsid();
    long limit = sysconf(_SC_OPEN_MAX);
    for (int fd = 0; fd < limit && fd < MOST_FILES; fd++) {
        if (fd != helper->program && fd != helper->bus) close(fd);
    }
}

/* The helper is a grandchild, so that the program need not wait for its end. */
static bool start_helper(helper_t *helper)
{
    pid_t child = fork();
    if (child != 0) {
        while (child > 0 && waitpid(child, NULL, 0) < 0 && errno == EINTR) {}
        return child > 0;
    }
    detach(helper);
    if (fork() == 0) help(helper);
    _exit(0);
}

/* ---- The program's side ---------------------------------------------------------------------- */

const char *quoring_linux_withdrawal_open(quoring_linux_withdrawal_t *withdrawal, const char *interface)
{
    helper_t helper = {.bus = socket(PF_CAN, SOCK_RAW | SOCK_CLOEXEC, CAN_RAW)};
    int pair[2] = {-1, -1};
    if (helper.bus < 0) return "the kernel has no SocketCAN: load the module can_raw";
    snprintf(helper.interface.ifr_name, sizeof helper.interface.ifr_name, "%s", interface);
    const char *failure = prepare(&helper);
    if (!failure && socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, pair)) failure = "the system gives no socket";
    helper.program = pair[1];
    if (!failure && !start_helper(&helper)) failure = "the system gives no further process";
    int reason = errno;
    close(helper.bus);
    close(pair[1]);
    if (failure) close(pair[0]);
    withdrawal->fd = failure ? -1 : pair[0];
    errno = reason;
    return failure;
}

int quoring_linux_can_send_until(const quoring_linux_withdrawal_t *withdrawal, const quoring_can_frame_t *frame,
                                 uint8_t flags, uint64_t end_us)
{
    bool is_fd = flags & QUORING_CAN_FD;
    if (frame->size > (is_fd ? CANFD_MAX_DLEN : CAN_MAX_DLEN)) return QUORING_E_TOO_LARGE;
    request_t request = {.size = is_fd ? CANFD_MTU : CAN_MTU, .withdrawal_us = end_us > LATENCY_US ? end_us - LATENCY_US : 0};
    request.frame.can_id = frame->id | (flags & QUORING_CAN_EXTENDED ? CAN_EFF_FLAG : 0);
    request.frame.len = frame->size;
    request.frame.flags = is_fd ? CANFD_BRS : 0;
    memcpy(request.frame.data, frame->data, frame->size);
    int result = QUORING_E_BUS;
    if (send(withdrawal->fd, &request, sizeof request, MSG_NOSIGNAL) < 0) return result;
    while (recv(withdrawal->fd, &result, sizeof result, 0) < 0 && errno == EINTR) {}
    return result;
}
