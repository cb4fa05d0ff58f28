/* The sentences for the reasons. They need no printf, which a small chip may lack. */
#include "controller_parts.h"

typedef struct {
    char *at;
    size_t left; /* with the zero at the end */
} qctl_sentence_t;

static void append(qctl_sentence_t *sentence, const char *words)
{
    for (; *words && sentence->left > 1; sentence->left--) *sentence->at++ = *words++;
    *sentence->at = 0;
}

static void append_frame(qctl_sentence_t *sentence, quoring_reason_t reason)
{
    append(sentence, "0x");
    for (int shift = reason.id > 0xFFF ? 28 : 8; shift >= 0; shift -= 4) {
        const char digit[] = {"0123456789ABCDEF"[reason.id >> shift & 15], 0};
        append(sentence, digit);
    }
    append(sentence, reason.bus ? " on the second bus" : " on the first bus");
}

void quoring_controller_waits_for(char *text, size_t size)
{
    if (!text || !size) return;
    qctl_sentence_t sentence = {text, size};
    *text = 0;
    switch (qctl.reason.kind) {
    case QUORING_REASON_INPUT:
        append(&sentence, "this board does not hear the input ");
        append_frame(&sentence, qctl.reason);
        append(&sentence, ": check that device, and the cable to it");
        break;
    case QUORING_REASON_OUTPUT:
        append(&sentence, "this board cannot send the output ");
        append_frame(&sentence, qctl.reason);
        append(&sentence, ": check its plug, the cable and its transceiver");
        break;
    case QUORING_REASON_CONTROL:
        append(&sentence, "a check of the product has failed on this board");
        break;
    case QUORING_REASON_NO_ID:
        append(&sentence, "this board is blank, and waits for the id of its machine: switch all boards on, remove one "
                          "from another machine, and in a new machine hold BEGIN on board 0");
        break;
    case QUORING_REASON_ERROR:
        append(&sentence, quoring_text(qctl.reason.error));
        break;
    default:
        if (qctl.node) quoring_waits_for(qctl.node, text, size);
    }
}
