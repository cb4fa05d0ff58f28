/* The program of least.c with the additions that macros choose. It is only linked, so that its size
 * shows what each of them costs.
 */
#ifndef KEY
#define QUORING_NO_KEY
#endif
#include "quoring_can.h"
#include "quoring_diagnosis.h"
#include "quoring_links.h"
#include "quoring_rs485.h"
#include "quoring_time.h"
#include "quoring_updates.h"
#include "quoring_witness.h"

static QUORING_MEMORY(memory, 3, 256, 8, 4);
static quoring_config_t config;

int main(void)
{
#ifdef CAN
    quoring_add_can(&config, NULL);
#endif
#ifdef SEALED_CAN
    quoring_add_sealed_can(&config, NULL);
#endif
#ifdef SECOND_CAN
    quoring_add_second_can(&config, NULL, NULL);
#endif
#ifdef SECOND_SEALED_CAN
    quoring_add_second_sealed_can(&config, NULL, NULL);
#endif
#ifdef RS485
    quoring_add_rs485(&config, NULL);
#endif
#ifdef TIME
    quoring_add_time(&config, NULL);
    quoring_entry(NULL);
    quoring_local_deadline(NULL);
#endif
#ifdef VERSIONS
    quoring_add_versions(&config, NULL);
    quoring_command_version(NULL);
#endif
#ifdef DIGESTS
    quoring_add_digests(&config, NULL);
#endif
#ifdef WITNESS
    quoring_add_witness(&config, NULL);
#endif
#ifdef CRC
    quoring_add_crc(&config, NULL);
#endif
#ifdef TIMEOUTS
    quoring_derive_timeouts(&config, NULL, 0, 0, NULL);
#endif
#ifdef DIAGNOSIS
    quoring_diagnose(NULL, NULL);
#endif
#ifdef HEALTH
    quoring_health(NULL, NULL, NULL);
#endif
#ifdef TEXTS
    quoring_waits_for(NULL, NULL, 0);
#endif
#ifdef NAMES
    quoring_text(0);
    quoring_event_text(0);
#endif
#ifdef NO_NODE
    quoring_witness_t *witness;
    quoring_witness_start(&witness, memory, sizeof memory, &config);
    while (quoring_witness_poll(witness) != UINT64_MAX) {}
    return quoring_witness_halt(witness);
#else
    quoring_t *node;
    quoring_start(&node, memory, sizeof memory, &config);
    quoring_request_t request = quoring_submit(node, "on", 2);
    while (quoring_result(node, request, NULL, NULL) == QUORING_BUSY) quoring_poll(node);
    return quoring_may_drive(node, 0);
#endif
}
