/* No rollback looks at a file that the job has finished before its snapshot. If a purge removes it
 * while the run is stopped, the results are incomplete, and a later append starts a new file. So a
 * transparent run lists its files when it ends, and the next start names the old ones that are gone. */
#ifndef CAIRN_SUPERVISOR_INPUT_FILES_OUTPUTS_H
#define CAIRN_SUPERVISOR_INPUT_FILES_OUTPUTS_H

#include "command/supervisor/record.h"
#include "foundation/rundir/input_files/notes.h"

/* Notes of this kind have checksums, since another run may write the files (cli/runs/overwritten.h). */
#define CAIRN_OUTPUT_WATCHED CAIRN_NOTED_WRITTEN

/* Adds notes of that kind or of CAIRN_NOTED_LEFT to RUNDIR_OUTPUT_NOTES, as far as it can. */
void cairn_outputs_note(const char *dir, const char *run_id, cairn_input_kind kind);
void cairn_outputs_review(const char *dir, const char *run_id, const char *workdir, cairn_console *console);

#endif
