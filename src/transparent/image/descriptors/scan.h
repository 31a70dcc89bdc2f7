/* What /proc shows of the descriptors of a stopped tree, and of the owner's externals. */
#ifndef CAIRN_IMAGE_DESCRIPTORS_SCAN_H
#define CAIRN_IMAGE_DESCRIPTORS_SCAN_H

#include "transparent/image/descriptors/model.h"

typedef struct fd_entry {
    /* FD_NONE: an external, with this `id`. FD_IN_TRANSIT: a duplicate of the descriptor at this
     * `place` in the queue of the socket whose inode is `id`. */
    uint32_t process, place;
    uint64_t id;
    uint32_t slot; /* set when it is described */
    pid_t pid;
    int number;
    char *link, *info; /* /proc/PID/fd/NUMBER and /proc/PID/fdinfo/NUMBER */
    uint32_t flags, mode, links;
    uint64_t position, inode, size;
    dev_t device, special; /* st_dev and st_rdev */
    size_t first;          /* the first entry that has its description */
} fd_entry;

/* The entries of an inode are adjacent, and so are those of a description. */
typedef struct fd_scan {
    const cairn_descriptors_tree *tree;
    fd_entry *entries;
    size_t count, capacity;
    cairn_descriptors *model;
    uint64_t digested; /* bytes of input files that were read so far */
} fd_scan;

/* Fills the entries. They must be freed after a failure too. */
cairn_status cairn_fd_scan(fd_scan *scan, cairn_error *error);
void cairn_fd_scan_free(fd_scan *scan);
cairn_status cairn_fd_add_transit(fd_scan *scan, int fd, uint64_t carrier, uint32_t place, cairn_error *error);
/* The index of the process with this id, or FD_NONE. */
uint32_t cairn_fd_find_process(const fd_scan *scan, int64_t pid, bool with_zombies);

/* Returns what follows "KEY:" and white space in a line of the entry's information, or NULL. */
const char *cairn_fd_field(const fd_entry *entry, const char *key);
bool cairn_fd_take_octal(const char **at, uint32_t *value);
/* Return a descriptor in this process, or -1 with errno set: of the entry's own description, or of
 * a new one for the same file. */
int cairn_fd_borrow(const fd_scan *scan, const fd_entry *entry);
int cairn_fd_open_entry(const fd_entry *entry, int flags);
/* Calls a function in a child that shares this process's memory, and what the flags of clone(2) in
 * `shared` name. It must be async-signal-safe. Returns its result, which is 0 or an errno. */
int cairn_fd_call_in_child(int (*function)(void *), void *context, int shared);

/* Fails with CAIRN_E_STATE: "descriptor 5 of lmp (process 77) is WHAT, which cannot be saved; CURE".
 * The format is "WHAT; CURE", and only WHAT may have conversions. */
#define cairn_fd_refuse(...) cairn_fd_reject(CAIRN_E_STATE, __VA_ARGS__)
/* The same with CAIRN_E_AGAIN, for a state that usually passes. */
#define cairn_fd_defer(...) cairn_fd_reject(CAIRN_E_AGAIN, __VA_ARGS__)
cairn_status cairn_fd_reject(cairn_status status, const fd_entry *entry, cairn_error *error, const char *format, ...)
    CAIRN_PRINTF(4, 5);
/* Appends a cure to the error, and returns `status`. */
cairn_status cairn_fd_advise(cairn_error *error, cairn_status status, const char *cure);
/* Refuses a description, which this process has as `fd`, that sends signals to a process. */
cairn_status cairn_fd_check_no_owner(const fd_entry *entry, int fd, cairn_error *error);
/* Fails with errno, and names the descriptor and the action. */
cairn_status cairn_fd_fail(const fd_entry *entry, const char *action, cairn_error *error);

#endif
