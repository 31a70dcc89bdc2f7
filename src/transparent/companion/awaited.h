/* Adds to each snapshot of a job script the steps that it waits for (rundir/steps/awaited.h). */
#ifndef CAIRN_COMPANION_AWAITED_H
#define CAIRN_COMPANION_AWAITED_H

#include "transparent/companion/companion.h"

cairn_status awaited_protect(companion *c);

#endif
