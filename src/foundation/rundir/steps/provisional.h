/* A step is provisional if the script could not be saved before it began. Its mark has the number
 * of that failed attempt, so exactly the snapshots from that number on know the step. Such a
 * snapshot confirms it. If the script returns to an older one, the step is revoked: its files roll
 * back with the script's, and the script starts it anew (docs/internals/fallback.md).
 *
 * The provisional floor is the highest mark. It is the script's floor until the steps are revoked.
 * `dir` is the script's DIR, and `step` that of a step. */
#ifndef CAIRN_RUNDIR_STEPS_PROVISIONAL_H
#define CAIRN_RUNDIR_STEPS_PROVISIONAL_H

#include <cairn/status.h>
#include <stdbool.h>
#include <stdint.h>

/* Durable. It precedes the step's request. */
cairn_status cairn_provisional_mark(const char *dir, const char *step, uint64_t attempt, cairn_error *error);
/* 0: the step is not provisional. UINT64_MAX: that cannot be told now. */
uint64_t cairn_provisional_attempt(const char *step);
/* The script has a snapshot that knows the step. */
cairn_status cairn_provisional_confirm(const char *dir, const char *step, cairn_error *error);
/* Durable. The step must have a result. */
cairn_status cairn_provisional_revoke(const char *step, cairn_error *error);
bool cairn_provisional_is_revoked(const char *step);
/* A step that has begun and not ended, and that the script's newest snapshot knows; or 0. A tied
 * step does not count, since it goes back with the script. */
uint64_t cairn_provisional_find_firm_rival(const char *dir);

/* The higher one of the floor and the provisional floor, of a script or a step. */
cairn_status cairn_provisional_floor(const char *dir, uint64_t *snapshot, cairn_error *error);

#endif
