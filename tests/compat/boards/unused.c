/* The functions that only dead code of the C library names. An optimized build removes that
 * code. */
#include <stdlib.h>

void rust_eh_personality(void) { abort(); }
void _critical_section_1_0_acquire(void) { abort(); }
void _critical_section_1_0_release(void) { abort(); }
