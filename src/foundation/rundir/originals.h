/* The originals of the files that a rehearsed job changes (command/cli/rehearse/files.h).
 *
 * A run whose DIR lies in a directory named CAIRN_REHEARSAL_NAME changes no path before what is
 * there, or that nothing is, has been saved in that directory. So a path without an original is as
 * the user left it. The journal cannot give that promise: it is pruned, and the journals of a job
 * script and its steps do not go back together.
 *
 * Each original is a directory in CAIRN_ORIGINALS, named by a checksum of its host and path. It
 * appears by a rename, so the first of several ranks wins. It has these files:
 *
 *   about     "cairn-original 1 MODE INODE USER GROUP SECONDS NANOSECONDS SAVED HOST", a newline,
 *             and the path
 *   data      the contents of a regular file, or the target of a symbolic link
 *   attrs     its attributes (os/host/attributes.h); earlier releases have not saved this
 *   reserved  its reserved blocks (os/host/preallocated.h), if they are known
 *   node      a hard link, once the job removes the name: a stopped run knows files by their inodes
 *   appended  empty: the job has written with O_APPEND, as other jobs may have done too */
#ifndef CAIRN_RUNDIR_ORIGINALS_H
#define CAIRN_RUNDIR_ORIGINALS_H

#include "foundation/os/host.h"
#include "foundation/os/path.h"

#include <sys/stat.h>

#define CAIRN_REHEARSAL_NAME    ".cairn.rehearsal" /* a script's listings omit it (agent/listings.c) */
#define CAIRN_REHEARSAL_HOST    "host"             /* in it: the name of the host that restores */
#define CAIRN_ORIGINALS         "originals"
#define CAIRN_ORIGINAL_DATA     "data"
#define CAIRN_ORIGINAL_ATTRS    "attrs"
#define CAIRN_ORIGINAL_RESERVED "reserved"
#define CAIRN_ORIGINAL_NODE     "node"
#define CAIRN_ORIGINAL_APPENDED "appended"

typedef enum cairn_path_change { CAIRN_PATH_WRITE, CAIRN_PATH_APPEND, CAIRN_PATH_REMOVE } cairn_path_change;

/* In these five, `dir` is any absolute path in the run's DIR. Outside a rehearsal they do no I/O.
 * After a failure the change must not be made. */
bool cairn_is_rehearsed(const char *dir);
bool cairn_is_rehearsed_here(const char *dir); /* and this is the host that restores */
/* `path` is absolute, and only its last component may be a symbolic link. */
cairn_status cairn_originals_save(const char *dir, const char *path, cairn_path_change change, cairn_error *error);
/* Saves both paths of a rename, and of everything in a directory that it moves. */
cairn_status cairn_originals_save_rename(const char *dir, const char *from, const char *to, cairn_error *error);
/* For a file that Cairn writes on behalf of a launcher, by any path, and its missing directories. */
cairn_status cairn_originals_save_output(const char *dir, const char *path, cairn_error *error);

typedef struct cairn_original {
    char *path;
    char host[CAIRN_HOST_NAME_BYTES]; /* on whose own disk it is; "": all hosts see it */
    uint32_t mode;                    /* 0: nothing was there */
    uint32_t user, group;
    uint64_t inode;
    struct timespec modified;
    uint64_t saved; /* nanoseconds since 1970 */
} cairn_original;

/* Reads the original in `directory`. The caller frees its path. CAIRN_E_NOT_FOUND: a crash has left
 * it empty, which only happens to one that says that nothing was there. */
cairn_status cairn_original_read(const char *directory, cairn_original *original, cairn_error *error);
/* lstat(2) that follows no link in any component. st_mode is 0 if nothing is there. */
cairn_status cairn_original_look(const char *path, struct stat *found, cairn_error *error);

#endif
