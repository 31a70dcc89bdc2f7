/* Files that are read where the kernel has them, without a copy.
 *
 * Who reads of a mapping what a file has no more, or what a disk does not give, gets a signal, SIGBUS, and no error. While a file
 * is mapped here that signal is taken: all from there on reads as zeros, and the mapping is no longer whole. What a file that
 * became shorter has lost of its last page reads as zeros without a signal; so its size is compared, too. Whoever made something of
 * the bytes asks afterwards whether they were there, and uses it only then. A SIGBUS from elsewhere goes to who took it before.
 *
 * It pays where the kernel holds a file in large pages; else setting up small ones costs as much as the copy. */
#ifndef CAIRN_OS_MAPPED_H
#define CAIRN_OS_MAPPED_H

#include <stdbool.h>
#include <stdint.h>

typedef struct cairn_mapped cairn_mapped;

/* The first `bytes` of a file. fd stays the caller's, and may be closed. NULL: it is to be read in another way. */
cairn_mapped *cairn_mapped_open(int fd, uint64_t bytes);
void cairn_mapped_close(cairn_mapped *mapped); /* NULL-safe */
const char *cairn_mapped_data(const cairn_mapped *mapped);
/* All that was read so far was there. fd: the same file. */
bool cairn_mapped_is_whole(const cairn_mapped *mapped, int fd);

#endif
