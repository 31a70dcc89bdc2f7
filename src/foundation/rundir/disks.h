/* Whether a local disk is one that the run has used under another host name, as a container's
 * volume is. docs/internals/disks.md has the rule.
 *
 * `journal` is the RUNDIR_JOURNAL of the whole run, also for a step. `path` is absolute, and need
 * not exist. The low four bits of a `host` are ignored, since stored ids use them otherwise. */
#ifndef CAIRN_RUNDIR_DISKS_H
#define CAIRN_RUNDIR_DISKS_H

#include <stdint.h>

typedef enum cairn_disk_match {
    CAIRN_DISK_OTHER,
    CAIRN_DISK_DOUBTFUL, /* it may be that disk, or a clone of it */
    CAIRN_DISK_SAME
} cairn_disk_match;

/* The digest by which stored records name a host. NULL stands for this host. */
uint64_t cairn_disk_host(const char *name);
/* Records durably that this host has the disk of `path`. Returns 0 or an errno. */
int cairn_disk_note(const char *journal, const char *path);
/* Compares the disk that has `path` here with the one that had it on `host`. */
cairn_disk_match cairn_disk_compare(const char *journal, uint64_t host, const char *path);

#endif
