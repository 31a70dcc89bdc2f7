/* Giving a proposed commit record its name, once its seal is chosen. */
#include "foundation/os/path.h"
#include "foundation/rundir/paths.h"
#include "protocols/snapshot/store/files.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

uint64_t cairn_store_parts_digest(const cairn_commit *commit)
{
    return cairn_digest_of(commit->parts, commit->count * sizeof *commit->parts).low;
}

bool cairn_store_is_proposed(const char *dir, uint64_t number)
{
    char path[CAIRN_PATH_BYTES];

    cairn_store_file_path(path, dir, number, RUNDIR_PROPOSED);
    return access(path, F_OK) == 0;
}

static cairn_status seal_of(const char *path, cairn_part_seal *seal, cairn_error *error)
{
    return cairn_store_file_seal(path, CAIRN_SEALED_SNAPSHOT, seal, error);
}

cairn_status cairn_store_seal(const char *dir, uint64_t number, cairn_part_seal *seal, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    cairn_store_file_path(path, dir, number, RUNDIR_COMMIT);
    return seal_of(path, seal, error);
}

static bool same_seal(const cairn_part_seal *a, const cairn_part_seal *b)
{
    return a->bytes == b->bytes && cairn_digest_equal(a->digest, b->digest);
}

cairn_status cairn_store_confirm(const char *dir, uint64_t number, const cairn_part_seal *seal, cairn_error *error)
{
    char record[CAIRN_PATH_BYTES];
    char proposed[CAIRN_PATH_BYTES];
    cairn_part_seal found;
    cairn_status there;
    cairn_status status;

    cairn_store_file_path(record, dir, number, RUNDIR_COMMIT);
    there = seal_of(record, &found, error);
    if (there == CAIRN_E_VERSION || (there == CAIRN_OK && same_seal(&found, seal))) {
        return there;
    }
    cairn_store_file_path(proposed, dir, number, RUNDIR_PROPOSED);
    status = seal_of(proposed, &found, error);
    if (status == CAIRN_OK && !same_seal(&found, seal)) {
        status = cairn_fail(error, CAIRN_E_CORRUPT, "%s: is not the record that was committed", proposed);
    } else if (status == CAIRN_E_NOT_FOUND && there == CAIRN_OK) {
        status = cairn_fail(error, CAIRN_E_CORRUPT, "%s: is not the record that was committed", record);
    } else if (status == CAIRN_E_NOT_FOUND && there != CAIRN_E_NOT_FOUND) {
        status = seal_of(record, &found, error);
    }
    if (status == CAIRN_OK && rename(proposed, record) != 0) {
        status = cairn_fail_errno(error, errno, record, "rename into place");
    }
    return status == CAIRN_OK ? cairn_sync_directory(cairn_path_parent(record, record), error) : status;
}
