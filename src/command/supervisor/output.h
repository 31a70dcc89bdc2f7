/* Shows the standard output with --transparent or --undo-files: each line of the ranks' files once,
 * through rollbacks, relaunches and supervisors (rundir/output.h). The files are the buffer, so a
 * slow reader delays neither the job nor the supervisor.
 *
 * RUNDIR_SHOWN is updated after each write. A supervisor that is killed in between repeats that one
 * write when the run is resumed, and loses nothing. Neither it nor standard output is synced before
 * the supervisor ends, since that would delay the supervision. If standard output is a file, a
 * failure of the host may so cost lines there, or repeat them. RUNDIR_SHOWN.unsynced has the host's
 * id and that file's path meanwhile, so that the resumed run can tell the user. */
#ifndef CAIRN_SUPERVISOR_OUTPUT_H
#define CAIRN_SUPERVISOR_OUTPUT_H

#include "command/supervisor/console.h"

#include <stdint.h>

typedef struct cairn_output cairn_output;

/* `directory` is the run's RUNDIR_OUTPUT, which exists. */
cairn_status cairn_output_open(cairn_output **out, const char *directory, uint32_t ranks, cairn_console *console,
                               cairn_error *error);
/* Accepts NULL. */
void cairn_output_close(cairn_output *output);
/* Whether any output has been shown, by this supervisor or an earlier one. */
bool cairn_output_has_shown(const cairn_output *output);

/* Takes the launcher's standard output. What is not a notice is passed on to standard error, or to
 * standard output while `passes_others` is set. */
void cairn_output_take_notices(cairn_output *output, const char *data, size_t bytes);
void cairn_output_pass_others(cairn_output *output, bool passes_others);

typedef enum cairn_output_phase {
    CAIRN_OUTPUT_RUNNING,
    CAIRN_OUTPUT_PAUSED, /* no rank runs, so nothing is waited for; incomplete lines are kept back */
    CAIRN_OUTPUT_ENDED   /* incomplete lines are shown too */
} cairn_output_phase;

/* Enters a phase. Unless it is CAIRN_OUTPUT_RUNNING, looks for output whose notice was lost. */
cairn_status cairn_output_enter(cairn_output *output, cairn_output_phase phase, cairn_error *error);

/* Whether there is output to show as soon as standard output is writable. */
bool cairn_output_is_pending(const cairn_output *output, double now);
/* Shows a limited amount of it, without waiting for standard output. */
cairn_status cairn_output_show(cairn_output *output, double now, cairn_error *error);

/* Makes standard output durable if it is a file, and then the record of what was shown. `output` is
 * NULL in a run that has none. After a failure the resumed run shows all output again. */
cairn_status cairn_output_sync(cairn_output *output, const cairn_console *console, cairn_error *error);

/* After the run has ended, warns if repeated lines that were not shown may have been new. */
void cairn_output_check_end(cairn_output *output);
/* A resumed run shall show all that follows its snapshot. After a failure of the program's own,
 * that is either the same error message or new output in its place. */
void cairn_output_allow_repeats(cairn_output *output);

#endif
