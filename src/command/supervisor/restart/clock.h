/* What a resume does to the time of day of saved processes (docs/internals/time.md). */
#ifndef CAIRN_SUPERVISOR_RESTART_CLOCK_H
#define CAIRN_SUPERVISOR_RESTART_CLOCK_H

#include "command/supervisor/record.h"

/* Sets `saved_at` of a run that continues from `point`. Call it before the event log is opened. */
void cairn_clock_find_stop(cairn_run *run, cairn_restart_point point);

/* The seconds by which the programs will see their time of day jump. */
double cairn_clock_jump(const cairn_run *run);
/* A sentence about that for the end of a message. It is "" if no process is restored, or if the
 * jump is shorter than CAIRN_NOTABLE_JUMP_SECONDS. */
#define CAIRN_NOTABLE_JUMP_SECONDS 10
#define CAIRN_CLOCK_TEXT_BYTES     128
const char *cairn_clock_describe(char text[static CAIRN_CLOCK_TEXT_BYTES], const cairn_run *run);

/* Sets the gaps in the run's record, just before the first launch stores that. */
cairn_status cairn_clock_start(cairn_run *run, cairn_error *error);

#endif
