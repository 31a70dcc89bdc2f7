/* Reading the memory of a process of this host: by process_vm_readv, or through /proc, which is
 * slower but also reads pages that the process itself cannot. Yama may forbid both. */
#ifndef CAIRN_OS_HOST_PEEK_H
#define CAIRN_OS_HOST_PEEK_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/uio.h>

/* Only the fast way, for less than 2 GiB. Returns 0 or an errno; EFAULT: some bytes are missing. */
int cairn_peek_direct(pid_t thread, uint64_t address, void *data, size_t bytes);
/* The same, but through /proc where the fast way is forbidden. */
int cairn_peek(pid_t thread, uint64_t address, void *data, size_t bytes);
/* Returns false only if this process would get a signal when it reads that byte of its own. */
bool cairn_peek_is_readable(const void *byte);
/* Opens the memory of this process as a file, where a bad address is an error and no signal. */
int cairn_peek_open_own(void);
/* The same for another process. Only the opening needs the permission. */
int cairn_peek_open(pid_t thread);

typedef struct cairn_peek_list {
    char *into; /* for all ranges, end to end */
    struct iovec *ranges;
    size_t count;
} cairn_peek_list;

/* Reads ranges whatever their protection. *file is opened if it is needed and negative; the caller
 * closes it. After a failure errno is set, and `left` has the rest, for a call with another file. */
bool cairn_peek_ranges(pid_t thread, int *file, cairn_peek_list *left);

#endif
