/* The lease of a lock PATH: an empty file in the directory PATH.holder, whose name says all.
 *
 * Every renewal and every takeover renames that file, and no name is used twice. A rename succeeds
 * only while its source exists, which the server decides whatever a client has cached. So of all
 * processes that know one name, one continues. */
#ifndef CAIRN_OS_LOCK_LEASE_H
#define CAIRN_OS_LOCK_LEASE_H

#include "foundation/base/limits.h"

#include <stdbool.h>
#include <stdint.h>

#define LEASE_NAME_BYTES 256
#define LEASE_DIRECTORY  ".holder" /* after PATH */

enum {
    LEASE_HAS_FLOCK = 1, /* the holder has the flock of PATH */
    LEASE_UNFENCED = 2,  /* an earlier holder may be alive, and is not fenced yet */
};

typedef struct cairn_lease_name {
    uint64_t id, count; /* random; of renewals */
    uint64_t flags;
    uint64_t text;                    /* digest of the first line of PATH */
    uint64_t kernel;                  /* digest of the boot id; 0: unknown */
    uint64_t device, inode, parent;   /* of PATH, as that kernel knows it; its directory's inode */
    uint64_t pid_space, pid, started; /* pid 0: the holder has given up */
} cairn_lease_name;

const char *cairn_lease_format(char name[static LEASE_NAME_BYTES], const cairn_lease_name *lease);
bool cairn_lease_parse(const char *name, cairn_lease_name *lease);
/* Whether an entry of the directory is a lease, of this or a later release. */
bool cairn_lease_is_name(const char *name);
uint64_t cairn_lease_digest(const char *text);
/* Describes this process and its descriptor of PATH. The first four fields are 0. */
cairn_lease_name cairn_lease_of_self(const char *path, int file);

/* These return 0 or an errno. */

/* Writes the name of the current lease, or "" if the directory has none. */
int cairn_lease_find(const char *directory, char name[static LEASE_NAME_BYTES]);
/* Creates the directory with a lease in it. EEXIST: it is there, and not empty. */
int cairn_lease_create(const char *directory, const char *name);
/* ENOENT: there is no lease `from` any more. */
int cairn_lease_move(const char *directory, const char *from, const char *to);
/* Removes all from the directory that is no lease. */
int cairn_lease_sweep(const char *directory);

#endif
