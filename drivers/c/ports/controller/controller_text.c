/* The texts of the reasons and warnings. They need no printf, which a small chip may lack. */
#include "controller_parts.h"

typedef struct {
    char *at;
    size_t left; /* including the NUL */
} qctl_sentence_t;

static void append(qctl_sentence_t *sentence, const char *words)
{
    for (; *words && sentence->left > 1; sentence->left--) *sentence->at++ = *words++;
    *sentence->at = 0;
}

static void append_frame(qctl_sentence_t *sentence, uint32_t id, uint8_t bus)
{
    append(sentence, "0x");
    for (int shift = id > 0xFFF ? 28 : 8; shift >= 0; shift -= 4) {
        const char digit[] = {"0123456789ABCDEF"[id >> shift & 15], 0};
        append(sentence, digit);
    }
    append(sentence, bus ? " on the second bus" : " on the first bus");
}

static void append_number(qctl_sentence_t *sentence, uint32_t number)
{
    char digits[11] = {0}, *first = digits + 10;
    do *--first = (char)('0' + number % 10);
    while (number /= 10);
    append(sentence, first);
}

/* `@` stands for the frame, and `#` for the value. */
static const char *const WARNINGS[] = {
    [QUORING_WARNING_CLUSTER_ID] = "the identifier @ overlaps the 32 of the cluster: change it, or `first_id`",
    [QUORING_WARNING_SERVICE_ID] = "the identifier @ overlaps the 32 of the service: change it, or `health_id`",
    [QUORING_WARNING_SLOW_CONTROL] = "`control` is too slow, with # us for a cycle of 20 ms: do not wait in it, and split long work",
    [QUORING_WARNING_SHORT_FRAME] = "the frames @ are too short, with # bytes: lower `size` of that input",
    [QUORING_WARNING_SHORT_TIMEOUT] = "the frames @ arrive every # us: raise `timeout_us`, in microseconds, to three periods",
    [QUORING_WARNING_NO_SIZE] = "the data of the frame @ is ignored, because its `size` is 0: set that",
    [QUORING_WARNING_DROPPED_COMMAND] = "a frame @ has found no leader within `within_us`, or no space in the queue: repeat that command",
    [QUORING_WARNING_SILENT_DEVICE] = "the monitored input @ is missing: check that device, and the cable to it",
    [QUORING_WARNING_COMMAND_RATE] = "# commands per minute soon wear out the flash: submit only changes, and filter a keypad's repeats",
};

void qctl_write_warning(char *text, size_t size)
{
    qctl_sentence_t *sentence = &(qctl_sentence_t){text, size};
    const quoring_warning_t *warning = &qctl.binding.warning;
    *text = 0;
    if (!warning->kind || warning->kind >= sizeof WARNINGS / sizeof *WARNINGS) return;
    for (const char *at = WARNINGS[warning->kind]; *at; at++) {
        if (*at == '@') append_frame(sentence, warning->id, warning->bus);
        else if (*at == '#') append_number(sentence, warning->value);
        else append(sentence, (const char[]){*at, 0});
    }
}

/* The library's texts for these errors describe the node's settings. */
static const char *wrong_setting(int error)
{
    if (qctl.mistake) return qctl.mistake;
    switch (error) {
    case QUORING_E_TOO_LARGE:
        return "`size` of an input or an output is above QUORING_DATA_BYTES, or above 8 without QUORING_CAN_FD";
    case QUORING_E_BUS:
        return "`bus` of an input or an output must be 0 or 1, and the same for all command inputs. The service needs "
               "a `health_id` that is a multiple of 16 above 0, and no flag but QUORING_CAN_EXTENDED";
    case QUORING_E_CALLBACK:
        return "the board needs `send_until` for the bus of each output, and for the service `send_until[0]` and `reset`. "
               "A pin needs `drive_until`";
    case QUORING_E_TIMEOUTS:
        return "an output needs `period_us`, and an output or a pin needs `lease_drift_ppm`";
    case QUORING_E_NODES:
        return "the service needs 1 to 8 `nodes` that are all voters, and an `id` below `nodes`";
    case QUORING_E_WITNESS:
        return "beside a witness, the service needs a `cluster` that is not 0";
    default:
        return quoring_text(error);
    }
}

void quoring_controller_waits_for(char *text, size_t size)
{
    if (!text || !size) return;
    qctl_sentence_t sentence = {text, size};
    const quoring_reason_t *reason = &qctl.binding.reason;
    *text = 0;
    switch (reason->kind) {
    case QUORING_REASON_INPUT:
        append(&sentence, "this board does not hear the input ");
        append_frame(&sentence, reason->id, reason->bus);
        if (!reason->cause) append(&sentence, ": check that device, and the cable to it");
        break;
    case QUORING_REASON_OUTPUT:
        append(&sentence, "this board cannot send the output ");
        append_frame(&sentence, reason->id, reason->bus);
        append(&sentence, ": check its plug, the cable and its transceiver");
        break;
    case QUORING_REASON_CONTROL:
        append(&sentence, "a check of the product has failed on this board");
        break;
    case QUORING_REASON_BLOCKED:
        append(&sentence, "no command can be applied, because this log or most others are full: install firmware that "
                          "can save the state, and do not erase the boards");
        break;
    case QUORING_REASON_NO_ID:
        append(&sentence, "this board is blank, and waits for the id of its machine: switch all boards on, remove one "
                          "from another machine, and in a new machine hold BEGIN on board 0");
        break;
    case QUORING_REASON_ERROR:
        append(&sentence, qctl.has_wrong_setting ? wrong_setting(reason->error) : quoring_text(reason->error));
        break;
    default:
        if (qctl.binding.node) quoring_waits_for(qctl.binding.node, text, size);
        while (*sentence.at) sentence.at++, sentence.left--;
    }
    if (*text && qctl.binding.warning.kind) append(&sentence, "; ");
    qctl_write_warning(sentence.at, sentence.left);
}
