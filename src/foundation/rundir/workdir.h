/* RUNDIR_WORKDIR: where the working directory of a run with a journal is now, and the names under
 * which its programs know it. The supervisor writes it when it starts, and docs/internals/moving.md
 * explains its use.
 *
 * The file is a list of strings that each end with a NUL: "cairn-workdir 1", the fields in the order
 * below, the names, and the digest of all that. */
#ifndef CAIRN_RUNDIR_WORKDIR_H
#define CAIRN_RUNDIR_WORKDIR_H

#include "foundation/base/string_list.h"
#include "foundation/os/path.h"

#define CAIRN_VIEW_TOOL "cairn-view" /* src/transparent/view */

/* A mount needs a directory. One that is missing is made for the time of the run, and is known by
 * its mode. Nothing can be put into the mount point, but the job may use the directories above. */
#define CAIRN_MOUNT_POINT_MODE  01555
#define CAIRN_MOUNT_PARENT_MODE 01755

/* Tells a directory that was renamed from a copy of it. A field is 0 where it is not known. */
typedef struct cairn_directory_id {
    uint64_t inode, born_ns;
} cairn_directory_id;

cairn_directory_id cairn_directory_id_of(const char *path);
bool cairn_directory_id_equal(cairn_directory_id a, cairn_directory_id b);

/* All zeros is a run of which nothing is known. */
typedef struct cairn_workdir {
    char place[CAIRN_PATH_BYTES];    /* the real path of the working directory, */
    char dir[CAIRN_PATH_BYTES];      /* and that of DIR */
    char original[CAIRN_PATH_BYTES]; /* the DIR from which both were copied, while it exists; or "" */
    cairn_directory_id id;           /* of `place` */
    uint64_t moves;
    uint64_t copy; /* a random number that each copy gets; 0 in the original */
    /* 1 + the number of a launch that begins while another copy runs on the host; or 0. */
    uint64_t twin_launch;
    /* The programs may hold any of these paths. The last one is what the kernel tells them now. */
    cairn_strings names;
} cairn_workdir;

/* `dir` may also be the directory of a step. CAIRN_E_NOT_FOUND: there is none, as in a run of an
 * earlier release. Free the result in any case. */
cairn_status cairn_workdir_read(const char *dir, cairn_workdir *workdir, cairn_error *error);
cairn_status cairn_workdir_write(const cairn_workdir *workdir, cairn_error *error);
void cairn_workdir_free(cairn_workdir *workdir);

/* Like realpath(3) of an absolute path, but what it leads to need not exist. Returns `resolved`. */
const char *cairn_workdir_resolve(char resolved[CAIRN_PATH_BYTES], const char *path);
/* The path under which the programs see the working directory, or "". */
const char *cairn_workdir_name(const cairn_workdir *workdir);
/* Whether the programs need a mount at this name, since it neither is the place nor has a link. */
bool cairn_workdir_needs_mount(const cairn_workdir *workdir, const char *name);
/* Whether they need any, and so have to be started through CAIRN_VIEW_TOOL. */
bool cairn_workdir_has_view(const cairn_workdir *workdir);
/* Whether the place lies below its old path, so that the mount hides it. */
bool cairn_workdir_is_hidden(const cairn_workdir *workdir);

/* These translate a path below any name of the working directory, and return other paths as they
 * are. The first gives the programs' present name, and the second the path outside their view. */
const char *cairn_workdir_inside(const cairn_workdir *workdir, const char *path, char buffer[CAIRN_PATH_BYTES]);
const char *cairn_workdir_outside(const cairn_workdir *workdir, const char *path, char buffer[CAIRN_PATH_BYTES]);
/* Replaces a word that is a path, or has one after a "=", as cairn_workdir_outside does. These
 * return false without memory. */
bool cairn_workdir_replace_word(const cairn_workdir *workdir, char **word);
bool cairn_workdir_replace_words(const cairn_workdir *workdir, const cairn_strings *words);
/* The path in that view of a real path outside it. Returns `buffer`. */
const char *cairn_workdir_into_view(const cairn_workdir *workdir, const char *path, char buffer[CAIRN_PATH_BYTES]);

#endif
