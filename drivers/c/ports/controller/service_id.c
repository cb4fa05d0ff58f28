/* The library stores the machine id. This file remains for projects that list each source. */
#include "controller_parts.h"
