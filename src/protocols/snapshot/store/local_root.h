/* LOCAL/cairn-RUN, the directory of a run's local snapshots on one host. LOCAL is often open to all
 * users, and so is the run's id. The directory is therefore used only if it is this user's, and it
 * has mode 0700. The same holds for LOCAL/copy-ID, in which a copy of a run has that directory.
 *
 * Two things tell `cairn prune --local` that it is in use. Each rank holds a shared lock on it. And
 * since a host has no rank between two launches, an empty file job-ID-BOOT names the Slurm job. */
#ifndef CAIRN_STORE_LOCAL_ROOT_H
#define CAIRN_STORE_LOCAL_ROOT_H

#include <cairn/status.h>
#include <stdbool.h>
#include <stdint.h>

/* Whether `name` is the prefix and an id of 16 hexadecimal digits. */
bool cairn_local_name_is(const char *name, const char *prefix);

/* CAIRN_E_ACCESS: something other than a directory of this user has the name. */
cairn_status cairn_local_root_check(const char *root, cairn_error *error);
/* Makes the directory private, locks it and names this process's Slurm job in it. A missing one is
 * no failure, and is created if `creates` is set. The caller closes *lock, unless that is -1. */
cairn_status cairn_local_root_claim(const char *root, bool creates, int *lock, cairn_error *error);
/* The Slurm job that has claimed it last, or 0 if none has since this host was booted. */
uint64_t cairn_local_root_job(const char *root);
/* Removes it unless it has a snapshot, or anything that Cairn has not written. */
void cairn_local_root_remove_if_empty(const char *root);

#endif
