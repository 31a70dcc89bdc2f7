/* Where DIR is, and the entry that leads to it. The program would not have found that entry without
 * Cairn, so it is hidden if it has a name that Cairn gives by default. */
#ifndef CAIRN_AGENT_RUN_DIR_H
#define CAIRN_AGENT_RUN_DIR_H

#include <limits.h>
#include <stdbool.h>
#include <sys/stat.h>

/* Writes the path of DIR, which for a step is that of its script. Returns false without one. */
bool cairn_run_dir_path(char path[static PATH_MAX]);
/* Whether this directory has the hidden entry. Its numbers must be the kernel's. */
bool cairn_run_dir_is_hidden_in(const struct stat *directory);
/* Whether `name` is that entry, in the directory that `base` and `path` lead to. */
bool cairn_run_dir_is_hidden_as(int base, const char *path, const char *name);

#endif
