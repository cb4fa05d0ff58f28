/* Lets each board of a simulator run another version of the library. */
#ifndef LIBRARIES_H
#define LIBRARIES_H

#include <stdint.h>

typedef enum { TESTED, RELEASE_0_1_2, RELEASE_0_1_3, RELEASE_0_1_4, RELEASE_0_1_5, LIBRARIES } library_t;

extern const char *const LIBRARY_NAMES[LIBRARIES];

/* Names the folder with the file NAME.so of each library, which is loaded at its first use. */
void find_libraries_in(const char *folder);
/* Lets a board run this library. Call it before any other function for its start. */
void use_library(uint8_t id, library_t library);

#endif
