/* Does what the example `timed_frame` does, with the port for C. It then crashes. */
#include <signal.h>
#include <stdio.h>

#include "quoring_linux.h"

int main(int count, char **words)
{
    quoring_linux_withdrawal_t withdrawal;
    const char *failure = count == 2 ? quoring_linux_withdrawal_open(&withdrawal, words[1]) : "the argument is INTERFACE";
    if (failure) {
        fprintf(stderr, "%s\n", failure);
        return 1;
    }
    const quoring_can_frame_t frame = {.id = 0x202, .size = 1, .data = {1}};
    if (quoring_linux_can_send_until(&withdrawal, &frame, 0, quoring_linux_now_us(NULL)) != QUORING_E_EXPIRED) return 1;
    if (quoring_linux_can_send_until(&withdrawal, &frame, 0, quoring_linux_now_us(NULL) + 500000) != QUORING_OK) return 1;
    puts("sent");
    fflush(stdout);
    return raise(SIGKILL);
}
