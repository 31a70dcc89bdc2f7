/* What Cairn must know of BeeGFS. docs/internals/sites.md lists its rules. */
#ifndef CAIRN_OS_HOST_BEEGFS_H
#define CAIRN_OS_HOST_BEEGFS_H

#include <stdbool.h>

#define CAIRN_FS_BEEGFS   0x19830326U
#define CAIRN_BEEGFS_PROC "/proc/fs/beegfs"

/* Whether every mount of BeeGFS on this host keeps its locks to itself, as it does by default. False
 * if that is unknown. `proc` is CAIRN_BEEGFS_PROC, where each mount has a directory. */
bool cairn_beegfs_has_local_locks(const char *proc);

#endif
