/* What Cairn has cost a run since this supervisor began, for its last line. */
#ifndef CAIRN_SUPERVISOR_DISPLAY_PRICE_H
#define CAIRN_SUPERVISOR_DISPLAY_PRICE_H

#include "command/supervisor/record.h"

#define CAIRN_PRICE_TEXT_BYTES 200

/* Writes "Cairn paused the job for 0.3 s (0.4%), wrote 1.2 GiB and keeps 0.4 GiB on disk", and
 * returns `text`. That includes the steps of a script. `seconds` have passed since the start. */
const char *cairn_price_text(char text[CAIRN_PRICE_TEXT_BYTES], const cairn_run *run, double seconds);

#endif
