/* Snapshots that are set aside, because their run has gone back to an older one.
 *
 * They lie in RUNDIR_ASIDE, which is laid out like a DIR, so the store's functions work on it. No
 * release looks there for a snapshot to restart from, or prunes there. The directories are moved
 * one by one; what makes going back atomic is the member `back` of run.json, which is written
 * first. cairn_store_settle then moves whatever is not yet in its place. */
#ifndef CAIRN_SNAPSHOT_STORE_ASIDE_H
#define CAIRN_SNAPSHOT_STORE_ASIDE_H

#include "protocols/snapshot/store/store.h"

/* The path of RUNDIR_ASIDE. Returns `path`. */
const char *cairn_store_aside(char path[CAIRN_PATH_BYTES], const char *dir);
/* Writes `dir`, or its RUNDIR_ASIDE if the snapshot is there. Returns whether it is. */
bool cairn_store_home(char home[CAIRN_PATH_BYTES], const char *dir, uint64_t number);

/* Completes the moves that `back` calls for. It may be repeated. Hold DIR's lock. */
cairn_status cairn_store_settle(const char *dir, const cairn_run_back *back, cairn_error *error);
/* Moves a snapshot into RUNDIR_SNAPSHOTS, if it is set aside. */
cairn_status cairn_store_bring_back(const char *dir, uint64_t number, cairn_error *error);

/* As cairn_store_list, with the snapshots that are set aside. `record` may be NULL. */
cairn_status cairn_store_list_all(const char *dir, const cairn_run_record *record, cairn_depth depth,
                                  cairn_entry **entries, size_t *count, cairn_error *error);
/* Removes the snapshots that are set aside, except for kept ones, those of a newer format, and
 * `needed`, to which the run is about to return. The caller frees *removed, also after an error. */
cairn_status cairn_store_prune_aside(const char *dir, uint64_t needed, uint64_t **removed, size_t *removed_count,
                                     cairn_error *error);

#endif
