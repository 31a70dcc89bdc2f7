/* Whether the files of a run with named state roll back. They do, unless the user has switched that
 * off, or the run has nothing to gain from it, or cannot have it (input_files/outputs.h). A run that has
 * snapshots keeps what it began with. */
#ifndef CAIRN_SUPERVISOR_UNDO_FILES_H
#define CAIRN_SUPERVISOR_UNDO_FILES_H

#include "command/supervisor/launcher/program.h"
#include "command/supervisor/record.h"

/* Sets options->kind, and program->companion, whose directory has the journal's tools. The
 * program's kind is known. It needs no lock. */
cairn_status cairn_undo_files_choose(cairn_run_options *options, cairn_program *program, cairn_error *error);
/* Why this build or this host can keep no journal, or NULL. */
const char *cairn_undo_files_find_lack(void);
/* For a run without a journal. CAIRN_E_STATE: it began with one, and its setup would overwrite the
 * files. Without a snapshot, what it has kept is removed instead. */
cairn_status cairn_undo_files_check_absent(const cairn_run *run, cairn_error *error);
/* Whether a rank has begun to keep the journal. A script may start no program that links Cairn. */
bool cairn_undo_files_has_joined(const cairn_run *run);

#endif
