/* The snapshots that are *at risk*: a hook has released something for them that it may be unable to
 * regain (docs/internals/hooks.md). The run keeps its way back to the newest other snapshot.
 *
 * Byte N of RUNDIR_CLOSED is 3 if snapshot N is at risk. Byte 0 is 1 once the program has failed
 * over such a snapshot. Releases up to 0.5.0 have written 1 or 2 for a snapshot with closed
 * connections. Any of these values keeps the way back. */
#ifndef CAIRN_RUNDIR_CLOSED_H
#define CAIRN_RUNDIR_CLOSED_H

#include <cairn/status.h>
#include <stdbool.h>
#include <stdint.h>

/* These are durable. A snapshot is marked before it is committed. */
cairn_status cairn_closed_mark(const char *dir, const char *run, uint64_t snapshot, cairn_error *error);
cairn_status cairn_closed_mark_failure(const char *dir, const char *run, cairn_error *error);

/* With NULL for `run`, these take the run of DIR's record. */
bool cairn_closed_is_marked(const char *dir, const char *run, uint64_t snapshot);
bool cairn_closed_has_failed(const char *dir, const char *run);
/* The highest marked number, or 0. */
uint64_t cairn_closed_newest(const char *dir, const char *run);
/* Whether an earlier release has marked the snapshot for its connections. */
bool cairn_closed_had_connections(const char *dir, const char *run, uint64_t snapshot);

#endif
