/* The port for Linux: files in a new folder, UDP on the loopback, and a pair of sockets for CAN. */
#define _GNU_SOURCE
#include <linux/can.h>
#include <linux/can/error.h>
#include <string.h>
#include <unistd.h>

#include "few_pages.h"
#include "quoring_check_port.h"
#include "quoring_linux.h"
#include "world.h"

enum { NODES = 2, FIRST_ID = 0x680 };

static const char *const PATHS[NODES] = {"0.log", "1.log"};
static quoring_linux_file_t files[NODES];
static quoring_config_t *const config = &world.boards[0].config;

static const char *open_file(int id) { return quoring_linux_file_open(&files[id], &world.boards[id].config.flash, PATHS[id]); }

static void remove_file(int id)
{
    close(files[id].fd);
    CHECK(unlink(PATHS[id]) == 0);
}

/* The nodes keep the virtual clock of the world, so a slow disk causes no timeout. */
static void commit_one_command(void)
{
    quoring_request_t request = submit(world.boards);
    int result;
    while ((result = quoring_result(world.boards[0].node, request, NULL, NULL)) == QUORING_BUSY) {
        for (int id = 0; id < NODES; id++) quoring_poll(world.boards[id].node);
        world.now += 200;
        CHECK(world.now < 600 * SECOND);
    }
    EXPECT(result, QUORING_OK);
}

static void commands_survive_a_restart(void)
{
    for (int id = 0; id < NODES; id++) CHECK(!open_file(id));
    power_on_all();
    commit_one_command();
    for (int id = 0; id < NODES; id++) {
        close(files[id].fd);
        CHECK(!open_file(id));
    }
    power_on_all();
    commit_one_command();
    CHECK(world.boards[0].state.applied == 2);
    for (int id = 0; id < NODES; id++) remove_file(id);
}

static void clock_and_file_keep_the_rules(void)
{
    new_world(1, 1);
    CHECK(!quoring_linux_clock(config));
    CHECK(config->random != 0);
    CHECK(!open_file(0));
    SAYS(open_file(0), "in use");
    EXPECT(quoring_check_port(config, 0, NULL, 0), QUORING_OK);
    close(files[0].fd);
    config->flash.log_pages--;
    SAYS(open_file(0), "another size");
    config->flash.log_pages++;
    CHECK(!open_file(0));
    SAYS(quoring_linux_file_open(files, &config->flash, "missing/0.log"), "cannot be opened");
    remove_file(0);
}

static int start_as(const char *chip_id)
{
    config->chip_id = chip_id;
    config->chip_id_size = strlen(chip_id);
    CHECK(!quoring_linux_clock(config));
    return power_on(world.boards);
}

static void a_file_starts_only_on_its_board_until_it_is_formatted_or_moved(void)
{
    new_world(1, 1);
    CHECK(!open_file(0));
    EXPECT(start_as("first"), QUORING_OK);
    EXPECT(start_as("other"), QUORING_E_OTHER_BOARD);
    EXPECT(start_as("first"), QUORING_OK);
    EXPECT(start_as(""), QUORING_OK);
    EXPECT(start_as("other"), QUORING_OK);
    EXPECT(start_as("first"), QUORING_E_OTHER_BOARD);
    EXPECT(quoring_format(world.boards[0].memory, quoring_memory(config), config), QUORING_OK);
    EXPECT(start_as("first"), QUORING_OK);
    remove_file(0);
}

static void a_failed_sync_never_succeeds_later(void)
{
    CHECK(!open_file(0));
    int fd = files[0].fd;
    files[0].fd = -1;
    CHECK(config->flash.sync(files) < 0);
    files[0].fd = fd;
    CHECK(config->flash.sync(files) < 0);
    remove_file(0);
}

static void a_wait_does_not_end_early(void)
{
    uint64_t end = quoring_linux_now_us(NULL) + 1500;
    quoring_linux_wait(-1, end);
    CHECK(quoring_linux_now_us(NULL) >= end);
}

/* Returns a socket that holds a free port of the loopback. */
static int reserve_address(char *text)
{
    struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t size = sizeof address;
    int fd = socket(AF_INET, SOCK_DGRAM, 0);
    CHECK(bind(fd, (struct sockaddr *)&address, size) == 0);
    CHECK(getsockname(fd, (struct sockaddr *)&address, &size) == 0);
    sprintf(text, "127.0.0.1:%u", ntohs(address.sin_port));
    return fd;
}

static void nodes_agree_over_udp(void)
{
    char texts[NODES][24];
    const char *addresses[] = {texts[0], texts[1]};
    int reserved[] = {reserve_address(texts[0]), reserve_address(texts[1])};
    quoring_linux_udp_t links[NODES];
    new_world(1, NODES);
    for (int id = 0; id < NODES; id++) {
        close(reserved[id]);
        CHECK(!quoring_linux_udp_open(&links[id], &world.boards[id].config, addresses));
    }
    SAYS(quoring_linux_udp_open(links, config, addresses), "in use");
    const char *wrong[] = {"127.0.0.1", "127.0.0.1:0", "127.0.0.1:70000", "127.0.0.1:1x", "127.0.1:1", NULL};
    for (size_t at = 0; at < sizeof wrong / sizeof *wrong; at++) {
        addresses[1] = wrong[at];
        SAYS(quoring_linux_udp_open(links, config, addresses), "write each address");
    }
    EXPECT(power_on(world.boards), QUORING_E_KEY);
    world.boards[0].config.key = world.boards[1].config.key = (const uint8_t *)"0123456789abcdef";
    commands_survive_a_restart();
}

static void nodes_agree_over_can(uint8_t flags)
{
    int pair[NODES];
    quoring_linux_can_t ports[NODES];
    CHECK(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, pair) == 0);
    new_world(1, NODES);
    for (int id = 0; id < NODES; id++) {
        quoring_can_t can = {.first_id = FIRST_ID, .bit_rate = 500000, .flags = flags};
        quoring_linux_can_use(&ports[id], &can, pair[id]);
        EXPECT(quoring_add_can(&world.boards[id].config, &can), QUORING_OK);
    }
    commands_survive_a_restart();
}

/* Passes a frame to the port as the kernel would, and returns the result of `receive`. */
static int arrives(int kernel, const quoring_can_t *can, canid_t id, uint8_t problems)
{
    struct can_frame raw = {.can_id = id, .can_dlc = 8, .data = {0, problems}};
    quoring_can_frame_t frame;
    CHECK(write(kernel, &raw, sizeof raw) == sizeof raw);
    return can->receive(can->context, &frame);
}

static void can_skips_other_frames_and_follows_the_controller(void)
{
    int pair[2];
    quoring_linux_can_t port;
    quoring_can_t can = {.first_id = FIRST_ID};
    CHECK(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, pair) == 0);
    quoring_linux_can_use(&port, &can, pair[0]);
    EXPECT(arrives(pair[1], &can, FIRST_ID | CAN_EFF_FLAG, 0), QUORING_BUSY);
    EXPECT(arrives(pair[1], &can, FIRST_ID | CAN_RTR_FLAG, 0), QUORING_BUSY);
    EXPECT(arrives(pair[1], &can, CAN_ERR_FLAG | CAN_ERR_CRTL, CAN_ERR_CRTL_TX_PASSIVE), QUORING_BUSY);
    CHECK(can.state(&port) == QUORING_BUS_PASSIVE);
    EXPECT(arrives(pair[1], &can, CAN_ERR_FLAG | CAN_ERR_BUSOFF, 0), QUORING_BUSY);
    CHECK(can.state(&port) == QUORING_BUS_OFF);
    EXPECT(arrives(pair[1], &can, FIRST_ID, 0), QUORING_OK);
    CHECK(can.state(&port) == QUORING_BUS_ACTIVE);

    quoring_can_frame_t frame = {.id = FIRST_ID};
    int result;
    while ((result = can.send(&port, &frame)) == QUORING_OK) {}
    EXPECT(result, QUORING_BUSY);
    close(pair[1]);
    CHECK(can.send(&port, &frame) < 0);
    CHECK(can.state(&port) == QUORING_BUS_FAILED);
}

static int open_pages(quoring_config_t *own, uint32_t pages)
{
    if (access(PATHS[0], F_OK) == 0) remove_file(0);
    own->flash.page_size = 4096;
    own->flash.log_pages = (uint16_t)(pages - 2);
    own->flash.snapshot_pages = 1;
    return quoring_linux_file_open(files, &own->flash, PATHS[0]) ? QUORING_E_FLASH : QUORING_OK;
}

int main(void)
{
    char folder[] = "target/c/linux.XXXXXX";
    CHECK(mkdtemp(folder));
    CHECK(chdir(folder) == 0);
    few_pages_serve_a_witness_and_a_node_is_told_to_take_five(open_pages);
    remove_file(0);
    clock_and_file_keep_the_rules();
    a_file_starts_only_on_its_board_until_it_is_formatted_or_moved();
    a_failed_sync_never_succeeds_later();
    a_wait_does_not_end_early();
    nodes_agree_over_udp();
    nodes_agree_over_can(0);
    nodes_agree_over_can(QUORING_CAN_EXTENDED | QUORING_CAN_FD);
    can_skips_other_frames_and_follows_the_controller();
    CHECK(chdir("../../..") == 0);
    return rmdir(folder);
}
