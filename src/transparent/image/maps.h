/* The mappings of a process, as /proc/PID/maps and /proc/PID/smaps list them. */
#ifndef CAIRN_IMAGE_MAPS_H
#define CAIRN_IMAGE_MAPS_H

#include "foundation/base/checksum.h"
#include "transparent/image/control.h"

#include <sys/types.h>

typedef struct cairn_tree_inode {
    uint64_t device, number;
} cairn_tree_inode;

static inline bool cairn_is_same_inode(cairn_tree_inode a, cairn_tree_inode b)
{
    return a.device == b.device && a.number == b.number;
}

/* After a failure it is that of no mapping. */
cairn_tree_inode cairn_inode_of(int fd);

typedef struct cairn_maps_entry {
    uint64_t start, end, offset;
    cairn_tree_inode inode;
    uint32_t protection;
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

/* Reads the entry at *at, and moves on. The strings are cut out of the text in place. Returns false
 * at the end, and at a line of another form, where **at is not NUL. */
bool cairn_maps_next(char **at, cairn_maps_entry *entry);
bool cairn_maps_has_flag(const cairn_maps_entry *entry, const char *name);
/* Whether the process has a shared mapping of this file. */
bool cairn_maps_shares(pid_t pid, cairn_tree_inode inode);

/* The vDSO of this kernel, with the pages of its data before it. All processes have the same. */
typedef struct cairn_kernel_vdso {
    struct {
        uint64_t offset, bytes; /* from the start of the first */
    } parts[8];
    size_t part_count; /* 0: there is none */
    uint64_t code_offset, code_bytes;
    uint64_t functions[CAIRN_VDSO_FUNCTIONS];
    cairn_digest digest;
} cairn_kernel_vdso;

cairn_status cairn_kernel_vdso_read(cairn_kernel_vdso *vdso, cairn_error *error);

#endif
