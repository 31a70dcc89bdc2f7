/* Shorthands for tests whose ranks each have a file of their own in a snapshot. */
#ifndef CAIRN_TESTS_OWN_FILE_H
#define CAIRN_TESTS_OWN_FILE_H

#include "foundation/rundir/paths.h"
#include "protocols/snapshot/part/part_file.h"
#include "protocols/snapshot/store/store.h"

static inline const char *cairn_store_part_path(char path[CAIRN_PATH_BYTES], const char *dir, uint64_t number,
                                                uint32_t process)
{
    (void)cairn_rundir_child(path, cairn_store_snapshot_path(path, dir, number), RUNDIR_PART, process, NULL);
    return path;
}

static inline cairn_status cairn_part_open(cairn_part **out, const char *path, const cairn_part_seal *expected,
                                           cairn_error *error)
{
    return cairn_part_open_depth(out, path, expected, CAIRN_PART_ALL, error);
}

static inline cairn_status cairn_part_copy(const char *source, const char *dir, uint32_t process,
                                           const cairn_part_seal *expected, const atomic_bool *unwanted,
                                           cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    const cairn_status status = cairn_rundir_child(path, dir, RUNDIR_PART, process, error);

    return status == CAIRN_OK ? cairn_part_file_copy(source, path, NULL, expected, unwanted, error) : status;
}

#endif
