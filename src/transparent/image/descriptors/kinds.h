/* The kinds of objects. A function that describes one appends it to scan->model; `count` is the
 * number of entries of its inode, from `entries` on. A function that makes one sets object->fd, and
 * trusts nothing in the object. */
#ifndef CAIRN_IMAGE_DESCRIPTORS_KINDS_H
#define CAIRN_IMAGE_DESCRIPTORS_KINDS_H

#include "transparent/image/descriptors/scan.h"

/* `written`: some description of the tree writes to this inode. */
cairn_status cairn_fd_describe_named(fd_scan *scan, const fd_entry *entry, bool written, cairn_error *error);
cairn_status cairn_fd_open_named(cairn_descriptors *model, fd_description *description, cairn_error *error);
cairn_status cairn_fd_open_proc(const fd_object *object, pid_t pid, fd_description *description, cairn_error *error);

/* Whether the entry's path no longer leads to it. */
bool cairn_fd_is_deleted(const fd_entry *entry);
bool cairn_fd_is_unnamed(const fd_entry *entry);
cairn_status cairn_fd_describe_unnamed(fd_scan *scan, const fd_entry *entry, cairn_error *error);
/* Refuses a deleted file that the tree writes and another process of this host has open. Ranks that
 * share one would each get their own at a restore. */
cairn_status cairn_fd_check_unshared(const fd_scan *scan, cairn_error *error);
/* Whether a process is neither in the tree nor its owner. */
bool cairn_fd_is_outside(const fd_scan *scan, pid_t pid);
/* The sum of its extents, or UINT64_MAX if they are not valid. */
uint64_t cairn_fd_unnamed_bytes(const fd_object *object, bool is_padded);
cairn_status cairn_fd_make_unnamed(cairn_descriptors *model, fd_object *object, cairn_image_reader *contents,
                                   cairn_error *error);

cairn_status cairn_fd_describe_pipe(fd_scan *scan, const fd_entry *entries, size_t count, cairn_error *error);
/* object->fd is open to read and write, and must be closed once the descriptions are open. */
cairn_status cairn_fd_make_pipe(fd_object *object, cairn_error *error);

/* Whether the entry is an end of a pseudo-terminal, or /dev/tty. These are described in two steps,
 * the second when all of them are objects. `entries` has, by object, an entry that refers to it. */
bool cairn_fd_is_terminal(const fd_entry *entry);
cairn_status cairn_fd_add_terminal(fd_scan *scan, const fd_entry *entry, cairn_error *error);
cairn_status cairn_fd_describe_terminals(fd_scan *scan, const fd_entry *const *entries, cairn_error *error);
bool cairn_fd_is_valid_terminal(const cairn_descriptors *model, const fd_object *object);
/* Opens either end. The object of the master keeps both until the model is freed. */
cairn_status cairn_fd_open_terminal(cairn_descriptors *model, fd_description *description, cairn_error *error);

cairn_status cairn_fd_describe_pidfd(fd_scan *scan, const fd_entry *entry, cairn_error *error);
cairn_status cairn_fd_open_pidfd(const cairn_descriptors *model, fd_description *description, const pid_t *pids,
                                 cairn_error *error);

/* All that has no file system: eventfd, timerfd, signalfd, epoll and inotify, and what is
 * refused. */
cairn_status cairn_fd_describe_event(fd_scan *scan, const fd_entry *entry, cairn_error *error);
/* `count` is the number of entries of the set's description. */
cairn_status cairn_fd_describe_watches(fd_scan *scan, const fd_entry *entries, size_t count, cairn_error *error);
cairn_status cairn_fd_make_event(fd_object *object, cairn_error *error);
/* Finds out whether an eventfd with this count is a semaphore, and leaves the count as it was. */
bool cairn_fd_probe_semaphore(int fd, uint64_t count, bool *semaphore);

/* Appends the locks that are held through this entry, which is the newest slot. */
cairn_status cairn_fd_describe_locks(fd_scan *scan, const fd_entry *entry, cairn_error *error);
/* Takes a description's lock. For a process's lock it only waits until nothing is in the way. */
/* Waits for as long as another process holds one of them. */
cairn_status cairn_fd_take_locks(const cairn_descriptors *model, cairn_error *error);

#endif
