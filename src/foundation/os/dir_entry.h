/* The inode and the type of the current entry of a directory, for walks that cannot afford a stat
 * for each name. */
#ifndef CAIRN_OS_DIR_ENTRY_H
#define CAIRN_OS_DIR_ENTRY_H

#include "foundation/os/dir.h"

#include <dirent.h>
#include <stddef.h>

/* `name` points into the entry that was read. Some file systems give DT_UNKNOWN as its type. */
static inline const struct dirent *cairn_dir_entry(const cairn_dir *dir)
{
    return (const struct dirent *)(dir->name - offsetof(struct dirent, d_name));
}

#endif
