/* A DIR as a whole: reserving it, making it known, and removing it. */
#ifndef CAIRN_CLI_RUNS_DIRECTORY_H
#define CAIRN_CLI_RUNS_DIRECTORY_H

#include "foundation/os/lock.h"

/* Waits until no other command is choosing or removing DIR, and keeps them from it. With `creates` a
 * missing DIR is made. Returns NULL if that fails; the lock of the run itself still protects it. */
cairn_lock *runs_directory_reserve(const char *dir, bool creates);

/* Enters DIR in the index of `cairn ls --all`, and makes git ignore Cairn's files in it. No run
 * depends on this, so failures are ignored. */
void runs_directory_publish(const char *dir);
/* In a batch job, warns if DIR lies in storage that probably ends with the job. */
void runs_directory_warn_if_temporary(const char *dir);

/* Removes Cairn's files, and DIR itself if it has no others. `may_remove` is asked first, when no
 * run can begin any more. CAIRN_E_BUSY: a run is using DIR. CAIRN_E_STATE: it has said no. */
cairn_status runs_directory_remove(const char *dir, bool (*may_remove)(const char *dir, const void *context),
                                   const void *context, cairn_error *error);
/* Removes DIR if it has no snapshot, and the run with this id has finished there undisturbed or was
 * never launched. With the id "", it removes a DIR in which no run has begun. */
void runs_directory_remove_unneeded(const char *dir, const char *run);

#endif
