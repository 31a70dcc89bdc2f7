/* The paths of all files and directories in DIR, which paths.def lists.
 *
 * A path that does not fit is an error, and a system call on it fails too (os/path.h). `error` may
 * be NULL. */
#ifndef CAIRN_RUNDIR_PATHS_H
#define CAIRN_RUNDIR_PATHS_H

#include "foundation/os/path.h"

#include <cairn/status.h>
#include <stdbool.h>
#include <stdint.h>

typedef enum cairn_rundir_entry {
#define ENTRY(id, pattern)     id,
#define TRANSIENT(id, pattern) id,
#include "foundation/rundir/paths.def"
#undef ENTRY
#undef TRANSIENT
} cairn_rundir_entry;

#define CAIRN_RUNDIR_NAME_BYTES 48

/* The path of an entry whose pattern has no number. */
cairn_status cairn_rundir_path(char path[CAIRN_PATH_BYTES], const char *dir, cairn_rundir_entry entry,
                               cairn_error *error);
/* The path of an entry whose pattern has one number. */
cairn_status cairn_rundir_numbered(char path[CAIRN_PATH_BYTES], const char *dir, cairn_rundir_entry entry,
                                   uint64_t number, cairn_error *error);
/* The path of an entry that lies directly in a run's directory under RUNDIR_TRANSPARENT. */
cairn_status cairn_rundir_of_run(char path[CAIRN_PATH_BYTES], const char *dir, const char *run_id,
                                 cairn_rundir_entry entry, cairn_error *error);
/* The path of any entry, given the directory that holds it, which may be `path` itself. */
cairn_status cairn_rundir_child(char path[CAIRN_PATH_BYTES], const char *parent, cairn_rundir_entry entry,
                                uint64_t number, cairn_error *error);

/* Writes the last component of an entry's path, and returns `name`. */
const char *cairn_rundir_name(char name[CAIRN_RUNDIR_NAME_BYTES], cairn_rundir_entry entry, uint64_t number);
/* The reverse: whether cairn_rundir_name writes exactly `name` for some number. `number` may be NULL. */
bool cairn_rundir_match(const char *name, cairn_rundir_entry entry, uint64_t *number);
/* Finds the entry that has this name, or whose temporary file has it, in the directory `parent`.
 * NULL stands for DIR. An entry whose last component is * is never found. */
bool cairn_rundir_identify(const char *name, const cairn_rundir_entry *parent, cairn_rundir_entry *entry);

/* Lists the numbers of the entries of this kind in `parent`, highest first; the caller frees them.
 * A missing directory has none. */
cairn_status cairn_rundir_list(const char *parent, cairn_rundir_entry entry, uint64_t **numbers, size_t *count,
                               cairn_error *error);
/* Whether an entry without a number exists. */
bool cairn_rundir_has(const char *dir, cairn_rundir_entry entry);
/* Removes the transient files of DIR/status. */
void cairn_rundir_clear_status(const char *dir);

#endif
