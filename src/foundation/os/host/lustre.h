/* What Cairn does on Lustre only. On other file systems these functions change nothing. */
#ifndef CAIRN_OS_HOST_LUSTRE_H
#define CAIRN_OS_HOST_LUSTRE_H

#include <stdint.h>

#define CAIRN_FS_LUSTRE 0x0bd00bd0U

/* Lustre's client pins each written page until the server has committed it, which takes up to 5 s
 * unless somebody syncs. The pages count against the job's cgroup, mincore may miss them, and
 * before Lustre 2.16 the kernel kills the job instead of waiting for them. So cairn_write_at, and
 * any other writer of long files, calls this after each write. It syncs the file if the write has
 * reached a multiple of 12 MiB. Returns 0 or an errno, which a later fsync does not report again. */
int cairn_lustre_unpin(int fd, uint64_t offset, uint64_t bytes);

/* If a directory would put each file on one storage target, this gives it a layout that spreads a
 * file over more targets as it grows. All that is created below inherits it, so the directory must
 * be Cairn's own. A failure only costs speed, and is not reported. */
void cairn_lustre_stripe(const char *directory);

#endif
