/* What the files of the store share beyond store.h. */
#ifndef CAIRN_SNAPSHOT_STORE_FILES_H
#define CAIRN_SNAPSHOT_STORE_FILES_H

#include "foundation/os/durable.h"
#include "foundation/rundir/paths.h"
#include "protocols/snapshot/store/store.h"

/* The path of a snapshot's RUNDIR_COMMIT, RUNDIR_PROPOSED or RUNDIR_ADOPTED. Returns `path`. */
const char *cairn_store_file_path(char path[CAIRN_PATH_BYTES], const char *dir, uint64_t number,
                                  cairn_rundir_entry file);

/* The part at `path` says of itself what the record says of process `process`. `lamport` may be NULL. */
cairn_status cairn_store_match(const cairn_commit *commit, uint32_t process, const cairn_part_head *head,
                               const char *path, cairn_error *error);

/* The name of the file that holds a part. Returns `name`. */
const char *cairn_store_file_name(char name[CAIRN_RUNDIR_NAME_BYTES], uint32_t process, uint32_t host);

typedef struct cairn_found_parts {
    cairn_commit head;         /* as the part of process 0 has it, without arguments and arrays */
    cairn_location *locations; /* [head.count]; the caller frees them, also after an error */
} cairn_found_parts;
/* Finds every part in the directory of a snapshot, without its commit record. Only the first part and
 * the seals of the files are checked. CAIRN_E_NOT_FOUND: one is missing. */
cairn_status cairn_store_find_parts(const char *snapshot, cairn_found_parts *found, cairn_error *error);

/* The seal that the file at `path` carries; the bytes behind it are not read. */
cairn_status cairn_store_file_seal(const char *path, cairn_sealed_kind kind, cairn_part_seal *seal, cairn_error *error);

/* A part or commit record in this directory was written by a newer Cairn; error (may be NULL) names it. */
bool cairn_store_holds_newer(const char *path, cairn_error *error);

/* Fill in all of *entry for one snapshot. */
void cairn_store_examine(const char *dir, uint64_t number, const char *run, cairn_depth depth, cairn_entry *entry);

/* Numbers of the folders of dir/snapshots, newest first; malloc'ed. A missing dir/snapshots has none. */
cairn_status cairn_store_numbers(const char *dir, uint64_t **numbers, size_t *count, cairn_error *error);

/* Remove a snapshot. *any: something of it was there. A folder with files that are not ours stays, without ours.
 * CAIRN_E_VERSION: a newer Cairn wrote it. CAIRN_E_STATE: it is kept. Nothing was removed then. */
cairn_status cairn_store_remove(const char *dir, uint64_t number, bool *any, cairn_error *error);

/* Its first step: removes the commit record from the open directory `path`, unless the snapshot is kept. */
cairn_status cairn_store_uncommit(int directory, const char *path, bool *was_committed, cairn_error *error);

/* Moves a snapshot durably between two directories that are laid out like a DIR. */
cairn_status cairn_store_move(const char *from, const char *to, uint64_t number, cairn_error *error);
/* Links or copies the files of the snapshot's directory `from` into the new directory `to`, durably. */
cairn_status cairn_store_transfer(const char *from, const char *to, bool *has_copied, cairn_error *error);

/* Whether `run` began with this snapshot of another run (RUNDIR_ADOPTED). */
bool cairn_store_is_adopted(const char *dir, uint64_t number, const char *run);

/* Whether this is the name of such a file, or of its temporary file. */
bool cairn_store_is_named(const char *name, cairn_rundir_entry file);
/* The same for any file with parts, and for any file of a snapshot. */
bool cairn_store_is_part_file(const char *name);
bool cairn_store_is_ours(const char *name);

#endif
