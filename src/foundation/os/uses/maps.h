/* The mappings of a process, as /proc/PID/maps and /proc/PID/smaps list them. A loop over the
 * mappings needs only uses.h. This is for those who need smaps, or must notice a failure. */
#ifndef CAIRN_OS_USES_MAPS_H
#define CAIRN_OS_USES_MAPS_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

typedef struct cairn_inode {
    uint64_t device, number;
} cairn_inode;

static inline bool cairn_is_same_inode(cairn_inode a, cairn_inode b)
{
    return a.device == b.device && a.number == b.number;
}

/* After a failure, the result is an inode that no mapping has. */
cairn_inode cairn_inode_of(int fd);

typedef struct cairn_maps_entry {
    uint64_t start, end, offset;
    cairn_inode inode;
    uint32_t protection; /* PROT_READ, PROT_WRITE and PROT_EXEC */
    bool is_shared;
    const char *path; /* or "" */
    /* Only smaps has these. */
    const char *flags;
    bool has_own_pages; /* in memory or swapped */
    bool has_swapped_pages;
    bool has_shared_pages; /* resident ones that are mapped more than once */
    uint64_t resident_bytes;
    bool has_key; /* of pkey_mprotect */
} cairn_maps_entry;

/* Both return the text, to be freed, or NULL. For smaps the kernel has to visit every page. */
char *cairn_maps_read(pid_t pid);
char *cairn_smaps_read(pid_t pid);
/* Reads the entry at *at, and moves on. The strings are cut out of the text in place. Returns false
 * at the end, and at a line of another form, where **at is not NUL. */
bool cairn_maps_next(char **at, cairn_maps_entry *entry);
bool cairn_maps_has_flag(const cairn_maps_entry *entry, const char *name);
/* Whether the process has a shared mapping of this file. */
bool cairn_maps_shares(pid_t pid, cairn_inode inode);

#endif
