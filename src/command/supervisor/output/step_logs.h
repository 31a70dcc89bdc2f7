/* The output of a script's steps that has differed after a rollback.
 *
 * A step's streams only grow, since the script may have read them. So the script's log first gets
 * the earlier version of each line, and the step stores its exact output when it ends. Once the
 * script is done, that takes the place of the earlier version in the log. Any other such output has
 * been used or has gone where Cairn cannot reach it, and makes the run inexact. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_STEP_LOGS_H
#define CAIRN_SUPERVISOR_OUTPUT_STEP_LOGS_H

#include "command/supervisor/output/destination.h"

typedef struct cairn_step_logs {
    const char *dir;    /* the script's DIR; NULL: the run is no script, and the functions do nothing */
    uint64_t *replaced; /* for each stream, twice its step's number, plus 1 for standard error */
    size_t count, capacity;
} cairn_step_logs;

/* Changes the script's copy of one stream as a rollback would, so that the stream corrects its
 * regular file when it shows that copy (rewind.h). The script must not run any more. */
void cairn_step_logs_replace(cairn_step_logs *logs, cairn_destination *d, bool is_errors);
/* Records each stream that was not replaced (rundir/inexact.h), or only warns if the script
 * `has_failed`, since a resume may yet correct its log. */
void cairn_step_logs_report(const cairn_step_logs *logs, cairn_console *console, bool has_failed);

#endif
