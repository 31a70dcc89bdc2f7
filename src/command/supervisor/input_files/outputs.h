/* No rollback looks at a file that the job has finished before its snapshot. If a purge removes it
 * while the run is stopped, the results are incomplete, and a later append starts a new file. So a
 * transparent run lists its files when it ends, and the next start names the old ones that are gone. */
#ifndef CAIRN_SUPERVISOR_INPUT_FILES_OUTPUTS_H
#define CAIRN_SUPERVISOR_INPUT_FILES_OUTPUTS_H

#include "command/supervisor/record.h"

/* Writes RUNDIR_OUTPUT_NOTES, as far as it can. */
void cairn_outputs_note(const cairn_run *run);
void cairn_outputs_review(const char *dir, const char *run_id, const char *workdir, cairn_console *console);

#endif
