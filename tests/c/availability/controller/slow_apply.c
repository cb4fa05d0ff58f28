/* A slow `apply` blocks the main loop, but the receive interrupt still stores the inputs. With
 * quoring_rig_spend(), a board would miss them whenever they keep step with the commands. */
#include "rig.h"

void spend_in_apply(uint64_t us) { qrig_block(qrig_entered(), us); }
