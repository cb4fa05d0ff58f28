/* A program with a crash recorder, on the least of an SDK. The real linker leads each crash through
 * the wrappers, so the SDK's functions and the recorder have files of their own. */
#ifndef CRASHES_H
#define CRASHES_H

#include <stdbool.h>

extern bool is_output_on;
extern bool recorder_fixes_faults;
extern bool has_recorder;

/* The recorder calls this first. */
void record(void);

/* The SDK calls this where the real one would halt, restart or sleep. */
__attribute__((noreturn)) void halt(void);

/* These are in the file of each SDK. */
void prepare_output(void);
void drive(void);
extern void (*const crashes[])(void); /* the first one is a fault; then the others, and NULL */

#endif
