/* A requeued job script opens the file of `cairn COMMAND <FILE` anew. If FILE differs from the run's
 * input, either the script has written it for another stage, or the user has edited it for the next
 * case. The time of the change tells which: only the user can have made one before this start of
 * the job. The run then reads its copy of the original. */
#ifndef CAIRN_SUPERVISOR_STDIN_EDITED_H
#define CAIRN_SUPERVISOR_STDIN_EDITED_H

#include "foundation/rundir/run_record.h"

/* Whether this is a requeued job, and standard input is the file of the unfinished run in DIR,
 * unchanged since before this start. DIR must have an intact copy of the original. */
bool cairn_input_precedes_requeue(const char *dir, const cairn_run_record *record);

#endif
