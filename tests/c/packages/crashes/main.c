/* usage: app none|renamed|prebuilt, which says what kind of recorder is linked. */
#include <assert.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "crashes.h"

enum { HALTED = 7 };

bool is_output_on;
bool recorder_fixes_faults;
bool has_recorder;
static int records;

/* A recorder may take long, and it may never call the SDK. */
void record(void)
{
    assert(!is_output_on);
    records++;
}

void halt(void)
{
    assert(!is_output_on);
    assert(records == has_recorder);
    exit(HALTED);
}

static void the_output_is_off_before_recorder_and_sdk_run(void (*crash)(void))
{
    if (fork() == 0) {
        drive();
        assert(is_output_on);
        crash();
        abort();
    }
    int status;
    assert(wait(&status) > 0 && WIFEXITED(status) && WEXITSTATUS(status) == HALTED);
}

static void the_output_works_again_after_a_fault_that_the_recorder_has_fixed(void)
{
    recorder_fixes_faults = true;
    drive();
    crashes[0]();
    drive();
    assert(records == 1 && is_output_on);
}

int main(int count, char **words)
{
    assert(count == 2);
    has_recorder = strcmp(words[1], "none") != 0;
    prepare_output();
    fflush(stdout);
    for (void (*const *crash)(void) = crashes; *crash; crash++) {
        the_output_is_off_before_recorder_and_sdk_run(*crash);
    }
    if (strcmp(words[1], "renamed") != 0) return 0;
    the_output_works_again_after_a_fault_that_the_recorder_has_fixed();
}
