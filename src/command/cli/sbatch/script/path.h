/* The path of the user's script, which a submission has as `command`. Slurm shows it as the job's
 * Command (foundation/scheduler/submit.h). */
#ifndef CAIRN_CLI_SBATCH_SCRIPT_PATH_H
#define CAIRN_CLI_SBATCH_SCRIPT_PATH_H

#include "command/cli/sbatch/fields.h"

/* Stores it as sbatch would: absolute, unless it begins with a dot. NULL: there is none. */
void script_path_note(batch_submission *submission, const char *path);
/* Adds the changes of sbatch's environment with which Slurm learns it. */
void script_path_pass(const batch_submission *submission, cairn_strings *environment);
/* After the submission of job `id`: warns if its script asks for a Command that Slurm lacks. */
void script_path_check(const batch_submission *submission, const char *id);
/* Whether a file is the submitted script: it has that path, or the same text. */
bool script_path_is_own(const batch_submission *submission, const char *path, const char *text);
bool script_path_has_same_text(const batch_submission *one, const batch_submission *other);
/* Whether its file can be read, and has another text than the submitted one. */
bool script_path_is_edited(const batch_submission *submission);

#endif
