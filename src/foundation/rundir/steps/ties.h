/* A step is tied once it has reached another part through a FIFO or a socket, or has been reached
 * (docs/internals/connected-parts.md). No snapshot can hold such a channel. So a tied step takes no
 * more snapshots, and the script takes none until all tied steps have a result. That snapshot confirms
 * their results. If the script returns to an older one, the steps are reopened: they lose their
 * results, and return to their own last snapshots.
 *
 * `dir` is the script's DIR, and `step` that of a step. */
#ifndef CAIRN_RUNDIR_STEPS_TIES_H
#define CAIRN_RUNDIR_STEPS_TIES_H

#include <cairn/status.h>
#include <stdbool.h>
#include <stdint.h>

#define CAIRN_TIE_OPEN UINT64_MAX /* no snapshot of the script confirms it */

/* Durable. It precedes the call that makes the contact. */
cairn_status cairn_tie_make(const char *dir, uint64_t number, cairn_error *error);
/* The first snapshot of the script that confirms the step, or CAIRN_TIE_OPEN. 0: it is not tied. */
uint64_t cairn_tie_read(const char *step);
/* A tied step that has no result, or 0. */
uint64_t cairn_ties_find_unfinished(const char *dir);
/* For a cut of the script, which is stopped. Sets *unfinished as the function above. If that is 0,
 * a snapshot with this number or a higher one will confirm the tied steps. */
cairn_status cairn_ties_close(const char *dir, uint64_t attempt, uint64_t *unfinished, cairn_error *error);

/* The script has a snapshot that confirms the step. */
cairn_status cairn_tie_confirm(const char *dir, const char *step, cairn_error *error);
/* It also takes back the signals that end the step. No process of the step may be left. An
 * interrupted call can be repeated. */
cairn_status cairn_tie_reopen(const char *step, cairn_error *error);
/* Whether a reopened step has yet to roll back. */
bool cairn_ties_have_reopened(const char *dir);
/* For a step that is revoked. */
cairn_status cairn_tie_remove(const char *step, cairn_error *error);

#endif
