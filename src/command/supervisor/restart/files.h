/* Whether the program's files can go back to a snapshot, in a run that has a journal of them. */
#ifndef CAIRN_SUPERVISOR_RESTART_FILES_H
#define CAIRN_SUPERVISOR_RESTART_FILES_H

#include "foundation/rundir/run_record.h"
#include "protocols/snapshot/part/part.h"

/* Whether the run's files roll back with its snapshots. Then going back makes the newer ones useless. */
bool cairn_files_have_journal(const char *dir, const cairn_run_record *record);
/* Whether a snapshot of named state has a position in a journal. One that cannot be read may have. */
bool cairn_files_are_recorded(const char *dir, uint64_t snapshot);
struct cairn_journal_position;
/* Reads the journal's position from a part. CAIRN_E_NOT_FOUND: it has none. Only in a build with
 * the journal. */
cairn_status cairn_files_position(cairn_part *part, struct cairn_journal_position *position, cairn_error *error);
/* CAIRN_E_MISMATCH: the snapshot is below the floor of a script or a step. */
cairn_status cairn_files_check_floor(const char *dir, const cairn_run_record *record, uint64_t snapshot,
                                     cairn_error *error);
/* Checks that and the journal for a snapshot of the record's run, which may be set aside.
 * It changes nothing. CAIRN_OK also if the snapshot needs no journal. */
cairn_status cairn_files_reach(const char *dir, const cairn_run_record *record, uint64_t snapshot, cairn_error *error);
/* Checks only the journal of the run `owner`, which may have taken it over from the snapshot's. With
 * 0 it must reach back to the start. */
cairn_status cairn_files_reach_as(const char *dir, const char *owner, uint64_t snapshot, cairn_error *error);
/* Whether the user has asked for the next undo to be made in spite of its checks. */
bool cairn_files_are_forced(const char *dir, const char *owner);

/* The run that has the journal of a run with --undo-files now: that one, or one that extends it. */
typedef struct cairn_files_owner {
    char run[CAIRN_RUN_BYTES];
    char workdir[CAIRN_PATH_BYTES];
} cairn_files_owner;

/* Returns false if there is none. */
bool cairn_files_find_owner(const char *dir, const char *run, cairn_files_owner *owner);

#endif
