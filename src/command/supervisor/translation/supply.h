/* After a resume, the working directory and the program of a step may be temporary files that its
 * hosts have yet to get. A survey would not find them, so cairn-supplier runs there first. */
#ifndef CAIRN_SUPERVISOR_TRANSLATION_SUPPLY_H
#define CAIRN_SUPERVISOR_TRANSLATION_SUPPLY_H

#include "command/supervisor/translation/parts.h"

/* Returns CAIRN_TRANSLATED, or the status with which the run ends. */
int translation_supply(cairn_translation *t, uint32_t step);

#endif
