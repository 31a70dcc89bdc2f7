/* Writes a long file past the page cache, with O_DIRECT.
 *
 * That saves the kernel's copy and the making and dropping of its pages, which cost more than the write
 * itself on a fast disk. The bytes are gathered in steps that begin at multiples of CAIRN_UNCACHED_STEP_BYTES,
 * and a thread writes each whole step while the caller prepares the next ones. What fills no step goes
 * through the cache, so the two ways never share a page.
 *
 * Only ext4 and XFS are written so. Lustre's server commits each direct write, NFS makes it synchronous,
 * and btrfs and ZFS would lose their compression. */
#ifndef CAIRN_SEALED_UNCACHED_H
#define CAIRN_SEALED_UNCACHED_H

#include <cairn/status.h>
#include <stddef.h>
#include <stdint.h>

#define CAIRN_UNCACHED_STEP_BYTES ((size_t)2 << 20)

typedef struct cairn_uncached cairn_uncached;

/* The file at `path` is open as `fd`, and both must outlast the result. Returns nullptr if it is to be
 * written through the cache. */
cairn_uncached *cairn_uncached_open(int fd, const char *path);
/* Whether these bytes begin a step, or continue the one that is being gathered. */
bool cairn_uncached_takes(const cairn_uncached *file, uint64_t offset);
/* Copies such bytes, which must end within their step. An error may be that of an earlier step. */
cairn_status cairn_uncached_write(cairn_uncached *file, const void *data, size_t bytes, uint64_t offset,
                                  cairn_error *error);
/* Waits until the file has all whole steps. These three accept nullptr. */
cairn_status cairn_uncached_await(cairn_uncached *file, cairn_error *error);
/* The same, and writes the step that is being gathered too. */
cairn_status cairn_uncached_flush(cairn_uncached *file, cairn_error *error);
void cairn_uncached_close(cairn_uncached *file);

#endif
