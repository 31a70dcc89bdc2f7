/* What Cairn has cost a run since this supervisor began, for its last line. */
#ifndef CAIRN_SUPERVISOR_DISPLAY_PRICE_H
#define CAIRN_SUPERVISOR_DISPLAY_PRICE_H

#include "command/supervisor/record.h"
#include "foundation/rundir/journal_cost.h"

#define CAIRN_PRICE_TEXT_BYTES 200

/* Call it before the journal of a finished run is removed. */
cairn_journal_cost cairn_price_of_journal(const cairn_run *run);

/* Writes "Cairn paused the job for 0.3 s (0.4%), wrote 1.2 GiB and keeps 0.4 GiB on disk", and
 * returns `text`. That includes the steps of a script. `seconds` have passed since the start. */
const char *cairn_price_text(char text[CAIRN_PRICE_TEXT_BYTES], const cairn_run *run, double seconds,
                             cairn_journal_cost journal);

#endif
