/* In a run of named state that has no journal, the ranks refuse to empty the run's output in a repeated
 * setup (transparent/opens/outputs.c). In any such run they refuse to overwrite the files of a stopped one.
 * The supervisor switches both on, and reports their refusal. */
#ifndef CAIRN_SUPERVISOR_INPUT_FILES_OUTPUTS_H
#define CAIRN_SUPERVISOR_INPUT_FILES_OUTPUTS_H

#include "command/supervisor/record.h"
#include "foundation/rundir/ending.h"

/* Before each launch of a program whose opens are noted. */
cairn_status cairn_outputs_prepare(const cairn_run *run, cairn_error *error);
/* After that launch. Returns false if no rank has refused. */
bool cairn_outputs_read_refusal(const char *dir, const char *run, cairn_ending *ending);

#endif
