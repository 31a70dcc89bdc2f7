/* Keeps a long file from filling the page cache while it is written or read back.
 *
 * The cache counts against a job's cgroup, and takes the place of the program's own pages. So the
 * kernel is told to write each 2 MiB at once, the writer waits if it is 6 MiB ahead of the disk,
 * and written pages are dropped. That also keeps the disk's queue short: the consensus log waits in
 * it, and a killed process ends only when the disk has all that it was given.
 *
 * NFS keeps pages until the server has committed them, and on overlayfs sync_file_range does
 * nothing. Whatever the file system, pages that have stayed are synced, so 12 MiB is the bound.
 * The pages that Lustre keeps cannot be seen, so os/host/lustre.h counts them.
 *
 * Where a file system takes direct writes well, a large part is written by those instead (uncached.h). */
#ifndef CAIRN_SEALED_WRITEBACK_H
#define CAIRN_SEALED_WRITEBACK_H

#include <stdint.h>

#define CAIRN_WRITEBACK_STEPS 6

/* The smallest range around some writes. */
typedef struct cairn_write_span {
    uint64_t first, end; /* `end` 0: there are none */
} cairn_write_span;

/* It begins as zeros. */
typedef struct cairn_writeback {
    cairn_write_span steps[CAIRN_WRITEBACK_STEPS]; /* the newest first, which is not complete */
    cairn_write_span written;                      /* all that the disk has */
    uint64_t step_bytes;
} cairn_writeback;

/* Call it after each write. `fd` must be open for reading too. Returns 0 or an errno, which a later
 * fsync does not report again. */
int cairn_writeback_note(cairn_writeback *writeback, int fd, uint64_t offset, uint64_t bytes);
/* For a reader that proceeds through a file and has reached `offset`: drops the pages behind it.
 * *kept is where they begin, and is 0 at first. */
void cairn_drop_behind(int fd, uint64_t *kept, uint64_t offset);

#endif
