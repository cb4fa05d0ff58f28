/* The port for ESP-IDF 5.0.1 to 6. CONFIG_QUORING_PORT adds it, with quoring_task.h. "Other C
 * ports" in the guide lists what it was tested on. */
#ifndef QUORING_ESP_H
#define QUORING_ESP_H

#include "quoring_can.h"
#include "quoring_task.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Sets clock, chip id, random number and flash in `config`, and calls quoring_task_open(). The
 * clock is esp_timer_get_time(), so do not use light sleep with a lease. The number is truly random
 * only while the radio is on, or after bootloader_random_enable().
 *
 * Returns QUORING_E_FLASH unless the partition table has a line with this label and without the
 * flag `encrypted`, such as:   quoring, data, undefined, , 40K
 * A node needs five pages of 4 KiB, and a witness two. */
int quoring_esp_open(quoring_config_t *config, const char *partition_label);

/* Makes a pin the output, and sets it low. It floats after power-on, so pull it down. A software
 * reset leaves pins unchanged, so the port sets this pin low before a panic, esp_restart() and a
 * light sleep. Its component passes `--wrap` to the linker for that. */
int quoring_esp_output(int pin);

/* Keeps that pin high until this time, for a minute at most. An interrupt handler in RAM switches
 * the output off, even during an erase, but not if the program hangs with interrupts disabled. */
void quoring_esp_drive_until(uint64_t end_us);

/* Runs the port's panic handling, so the output stays off until the restart. Only a crash recorder
 * that runs before the port needs to call it: see "Other C ports" in the guide. It is in RAM, and
 * takes no lock. */
void quoring_esp_handle_crash(void);

/* Receives another device's frame, within quoring_poll() or quoring_controller_step(). `flags` are
 * those of quoring_can_t. */
typedef void quoring_esp_listener_t(const quoring_can_frame_t *frame, uint8_t flags);

/* Installs the driver `driver/twai.h` for the identifiers and the bit rate in `can`, and fills in
 * the rest of it for quoring_add_can(). Without a `listener`, the controller drops the frames of
 * other devices. Send your own with twai_transmit(), unless they drive an output. A second call
 * keeps the driver as it is. That driver aborts at boot if the program also links `esp_twai.h`.
 *
 * Returns QUORING_E_BUS if the driver fails, for CAN FD, and for rates other than 50, 100, 125,
 * 250, 500, 800 and 1000 kbit/s. */
int quoring_esp_twai(quoring_can_t *can, int tx_pin, int rx_pin, quoring_esp_listener_t *listener);

/* Sends a frame of your own, and withdraws it if it cannot arrive by `end_us`, such as
 * quoring_drive_end(). All pending frames are then lost. An interrupt handler in RAM does that,
 * even during an erase, and so does a panic. Call it in the node's task, or after
 * quoring_task_lock().
 *
 * Returns QUORING_BUSY if there is no space, QUORING_E_EXPIRED if it is too late already,
 * QUORING_E_TOO_LARGE for more than 8 bytes, and QUORING_E_BUS if the driver refuses it. */
int quoring_esp_twai_send_until(const quoring_can_frame_t *frame, uint8_t flags, uint64_t end_us);

/* Makes ESP-NOW the link, and registers its receive callback. Start Wi-Fi first: as a station,
 * without power saving, and on the same channel on all boards. All messages are broadcast, so a new
 * board needs no address, and the cluster needs a `key`. `frame` is at most 240, which is also the
 * default. Returns QUORING_E_BUS if ESP-NOW does not start. */
int quoring_esp_now(quoring_config_t *config);

#ifdef __cplusplus
}
#endif
#endif
