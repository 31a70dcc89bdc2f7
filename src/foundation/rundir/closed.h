/* The snapshots that have closed connections (docs/internals/connections.md). The program may not
 * be able to continue from them, so the run keeps its way back to the newest snapshot without any.
 *
 * Byte N of RUNDIR_CLOSED is 1 if snapshot N has such a connection, and 2 once it has been
 * restored. It is 3 if the snapshot has none, but a hook may be unable to restore it. Byte 0 is 1
 * once the program has failed over such a snapshot. Any of these values keeps the way back, so ranks
 * that write at the same time need no lock. */
#ifndef CAIRN_RUNDIR_CLOSED_H
#define CAIRN_RUNDIR_CLOSED_H

#include <cairn/status.h>
#include <stdbool.h>
#include <stdint.h>

struct cairn_run_record;

/* These are durable. A snapshot is marked before it is committed. */
cairn_status cairn_closed_mark(const char *dir, const char *run, uint64_t snapshot, cairn_error *error);
cairn_status cairn_closed_mark_for_hook(const char *dir, const char *run, uint64_t snapshot, cairn_error *error);
cairn_status cairn_closed_mark_restored(const char *dir, const char *run, uint64_t snapshot, cairn_error *error);
cairn_status cairn_closed_mark_failure(const char *dir, const char *run, cairn_error *error);

/* With NULL for `run`, these take the run of DIR's record. */
bool cairn_closed_is_marked(const char *dir, const char *run, uint64_t snapshot);
bool cairn_closed_has_failed(const char *dir, const char *run);
/* The highest marked number, or 0. */
uint64_t cairn_closed_newest(const char *dir, const char *run);

/* Whether the run has continued from a marked snapshot, and has not gone back to before it. */
bool cairn_closed_was_restored(const char *dir, const struct cairn_run_record *record);

#endif
