/* What in DIR is Cairn's. Users may keep files there under other names, and a job may write into a
 * directory whose name Cairn uses too, such as `snapshots`. */
#ifndef CAIRN_RUNDIR_CLAIM_CONTENTS_H
#define CAIRN_RUNDIR_CLAIM_CONTENTS_H

#include "foundation/rundir/paths.h"

/* These return CAIRN_E_STATE, and name a file that is in the way. The caller adds the cure.
 *
 * Call this one before anything is written. In a DIR that no run has used yet, there must be nothing
 * under Cairn's names but copied snapshots, and what a submission or a request has put there. */
cairn_status cairn_rundir_check_unused(const char *dir, cairn_error *error);
/* The same for one name, whether or not a run has used DIR. */
cairn_status cairn_rundir_check_name(const char *dir, cairn_rundir_entry entry, cairn_error *error);
/* Before a new run replaces an earlier one: the directories that it cleans up have only Cairn's
 * names in them. A resume is never refused for this. */
cairn_status cairn_rundir_check_reusable(const char *dir, cairn_error *error);

/* Whether a run has used DIR, as the contents of its files show. */
bool cairn_rundir_was_used(const char *dir);
/* Whether a path, by its text, is one that a run uses in DIR. */
bool cairn_rundir_owns(const char *dir, const char *path);

/* Removes what Cairn has written at `path`, which is an `entry`, and each directory that becomes
 * empty. Symbolic links stay. Removes what it can, and reports the first failure. */
cairn_status cairn_rundir_remove(const char *path, cairn_rundir_entry entry, cairn_error *error);
/* The same for all of a run in DIR but its locks, which the caller holds. It ends at a failure. */
cairn_status cairn_rundir_remove_run(const char *dir, cairn_error *error);

/* Call this before replacing a file in DIR itself that the job may have written too. If it is not
 * Cairn's, it moves to RUNDIR_UNCLAIMED. Returns true if so, with a warning for the user. */
bool cairn_rundir_keep_other(const char *dir, cairn_rundir_entry entry, cairn_error *warning);

#endif
