/* The processes below one of this host, and what they use. They may come and go meanwhile. */
#ifndef CAIRN_OS_HOST_DESCENDANTS_H
#define CAIRN_OS_HOST_DESCENDANTS_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

typedef struct cairn_pids {
    pid_t *items; /* the caller frees it */
    size_t count, capacity;
} cairn_pids;

/* Appends the children of one thread. False: the list may be incomplete. */
bool cairn_add_children(cairn_pids *list, pid_t pid, pid_t thread);
/* Lists the children of `pid`, theirs and so on, parents first; zombies too. The caller frees the
 * list. It is incomplete without memory, and empty on a kernel without CONFIG_PROC_CHILDREN. */
pid_t *cairn_descendants(pid_t pid, size_t *count);
/* Whether the process has a descriptor of the file or pipe that this one has open as `fd`. */
bool cairn_proc_shares_file(pid_t pid, int fd);
/* The process's resident memory that no file backs, in bytes; 0 if that is unknown. */
uint64_t cairn_proc_private_bytes(pid_t pid);
/* The processor time of the process, and of the children that it has waited for; 0 if that is
 * unknown. */
double cairn_proc_processor_seconds(pid_t pid);
/* Whether a process has given up its memory, which it does some time before it is a zombie. */
bool cairn_is_exiting(pid_t pid);

#endif
