/* The files that a process of this host uses: first its mappings, and then its descriptors.
 *
 *     CAIRN_USES_EACH(use, pid, CAIRN_USES_DESCRIPTORS) {
 *         if (strcmp(use.path, path) == 0 && cairn_use_is_open_for(&use, S_IWUSR)) { ... }
 *     }
 *
 * The loop reads only /proc, and follows no link, since any process may have a file on a server
 * that hangs. So compare the path first, and call cairn_use_follow only for a file that matters.
 * A process that has ended, or belongs to another user, seems to use nothing. */
#ifndef CAIRN_OS_USES_USES_H
#define CAIRN_OS_USES_USES_H

#include "foundation/os/proc.h"
#include "foundation/os/uses/maps.h"

#include <sys/stat.h>

enum { CAIRN_USES_MAPPINGS = 1, CAIRN_USES_DESCRIPTORS = 2, CAIRN_USES_ALL = 3 };

typedef struct cairn_file_use {
    const char *path; /* as /proc shows it, such as "/a/b (deleted)", "pipe:[7]" or "" */
    bool is_mapping;
    cairn_maps_entry mapping; /* if it is one */
    /* The rest belongs to the loop. */
    char *maps, *rest;
    cairn_dir descriptors;
    char link[CAIRN_PATH_BYTES];
} cairn_file_use;

cairn_file_use cairn_uses_open(pid_t pid, unsigned kinds);
bool cairn_uses_next(cairn_file_use *use);
void cairn_uses_close(cairn_file_use *use);

/* Any way out of the loop frees it. */
#define CAIRN_USES_EACH(use, pid, kinds)                                                                               \
    for (__attribute__((cleanup(cairn_uses_close))) cairn_file_use use = cairn_uses_open(pid, kinds);                  \
         cairn_uses_next(&(use));)

/* Whether a descriptor was opened for reading (S_IRUSR), or for writing (S_IWUSR). */
bool cairn_use_is_open_for(const cairn_file_use *use, mode_t access);
/* Calls stat(2) for the file of a descriptor. That waits for the file's server. */
bool cairn_use_follow(const cairn_file_use *use, struct stat *about);

#endif
