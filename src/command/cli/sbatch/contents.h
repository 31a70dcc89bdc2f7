/* What a job of `cairn sbatch` needs to know about the run in its DIR. */
#ifndef CAIRN_CLI_SBATCH_CONTENTS_H
#define CAIRN_CLI_SBATCH_CONTENTS_H

#include "command/cli/sbatch/fields.h"

bool contents_is_finished(const char *dir);
/* Whether a resume would continue with saved work, and the script has not ended by itself. */
bool contents_has_saved_work(const char *dir);
uint32_t contents_launches(const char *dir);
/* Whether the script has itself ended the run with this status, which may be any. */
bool contents_is_own_status(const char *dir, int status);
/* Writes a text that changes whenever the run has saved more of its work. */
void contents_progress(const char *dir, cairn_pack *text);
/* Whether the last start has ended in a command that cannot be saved. `text` then names it. */
bool contents_find_obstacle(const char *dir, char *text, size_t capacity);
/* Whether no work was saved between two such texts, of which `before` may be NULL. It removes the
 * signs of the work, so call it once for each start. */
bool contents_take_idleness(const char *dir, const char *before, const char *now);
/* Instead of that: whether the script or a step has been busy since the last start. */
bool contents_take_effort(const char *dir);
/* Appends "snapshot 4 of step 2 at TIME", or the like. */
void contents_describe_newest(const char *dir, char *text, size_t capacity);
/* When the supervisor was last alive, in seconds since 1970; 0: never. */
double contents_last_alive(const char *dir);
/* Whether the script is in an `sbatch --wait` whose job has been submitted. It is not idle then,
 * although it computes nothing. */
bool contents_awaits_job(const char *dir);
/* Removes what Cairn has written for a finished run and `cairn status` does not need, unless a
 * snapshot is to be kept. */
void contents_remove_bulk(const char *dir);
/* The same, but the exact output stays. It may have gone to a terminal or a pipe, where nothing can
 * be corrected, and a warning may have named its files. */
void contents_remove_snapshots(const char *dir);
/* Checks that DIR is not another user's, and has no other files under Cairn's names. The directory
 * of an array holds no run itself. */
cairn_status contents_check_dir(const char *dir, bool is_array, cairn_error *error);
/* Checks that a new submission can have DIR: it holds no run, or a finished one of `cairn
 * sbatch`. */
cairn_status contents_check_free(const char *dir, const batch_submission *submission, cairn_error *error);

#endif
