/* The files that hold the parts of a snapshot: their names, finding them, and removing one. */
#include "foundation/os/dir.h"
#include "protocols/snapshot/part/part_file.h"
#include "protocols/snapshot/store/files.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

const char *cairn_store_file_name(char name[CAIRN_RUNDIR_NAME_BYTES], uint32_t process, uint32_t host)
{
    return host == CAIRN_NO_HOST ? cairn_rundir_name(name, RUNDIR_PART, process)
                                 : cairn_rundir_name(name, RUNDIR_HOST_FILE, host);
}

const char *cairn_store_located_path(char path[CAIRN_PATH_BYTES], const char *snapshot, uint32_t process, uint32_t host)
{
    char name[CAIRN_RUNDIR_NAME_BYTES];

    return cairn_path_join(path, snapshot, cairn_store_file_name(name, process, host));
}

const char *cairn_store_path_of(char path[CAIRN_PATH_BYTES], const char *dir, const cairn_commit *commit,
                                uint32_t process)
{
    return cairn_store_located_path(path, cairn_store_snapshot_path(path, dir, commit->number), process,
                                    cairn_store_location(commit, process).host);
}

cairn_status cairn_store_open_part(const char *dir, const cairn_commit *commit, uint32_t process,
                                   cairn_part_depth depth, cairn_part **out, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_part *part = NULL;
    cairn_status status = cairn_part_open_of(&part, cairn_store_path_of(path, dir, commit, process), process,
                                             &commit->parts[process], depth, error);

    if (status == CAIRN_OK) {
        status = cairn_store_match(commit, process, cairn_part_get_head(part), path, error);
    }
    if (status != CAIRN_OK) {
        cairn_part_close(part);
        return status;
    }
    *out = part;
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- without a commit record */

static cairn_status locate_host(const char *snapshot, uint32_t host, cairn_found_parts *found, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_part_file_info info = {0};
    cairn_status status =
        cairn_part_file_check(cairn_store_located_path(path, snapshot, host, host), NULL, &info, error);

    if (status != CAIRN_OK) {
        return status;
    }
    bool fits = info.process_count > 0 && info.processes[0] == host;

    for (uint32_t i = 0; fits && i < info.process_count; i++) {
        const uint32_t process = info.processes[i];

        fits = process < found->head.count && found->locations[process].seal.bytes == 0;
        if (fits) {
            found->locations[process] = (cairn_location){host, info.seal};
        }
    }
    free(info.processes);
    return fits ? CAIRN_OK : cairn_fail(error, CAIRN_E_CORRUPT, "%s: has the parts of other ranks", path);
}

static bool has_host_file(const char *snapshot, uint32_t host)
{
    char path[CAIRN_PATH_BYTES];

    return access(cairn_store_located_path(path, snapshot, host, host), F_OK) == 0;
}

/* The lowest process that is in no file so far is the first of its own. */
static cairn_status locate(const char *snapshot, uint32_t process, cairn_found_parts *found, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_part_file_info info = {0};
    const cairn_status status =
        cairn_part_file_check(cairn_store_located_path(path, snapshot, process, CAIRN_NO_HOST), NULL, &info, error);

    if (status == CAIRN_OK) {
        found->locations[process] = (cairn_location){CAIRN_NO_HOST, info.seal};
        free(info.processes);
    } else if (status == CAIRN_E_NOT_FOUND &&
               (found->locations[0].host != CAIRN_NO_HOST || has_host_file(snapshot, process))) {
        return locate_host(snapshot, process, found, error);
    }
    return status;
}

cairn_status cairn_store_find_parts(const char *snapshot, cairn_found_parts *found, cairn_error *error)
{
    const uint32_t first_host = has_host_file(snapshot, 0) ? 0 : CAIRN_NO_HOST;
    char path[CAIRN_PATH_BYTES];
    cairn_part *first = NULL;
    cairn_status status = cairn_part_open_depth(&first, cairn_store_located_path(path, snapshot, 0, first_host), NULL,
                                                CAIRN_PART_SEAL, error);

    *found = (cairn_found_parts){0};
    if (status != CAIRN_OK) {
        return status;
    }
    const cairn_part_head *head = cairn_part_get_head(first);

    found->head = (cairn_commit){
        .number = head->number, .count = head->count, .incarnation = head->incarnation, .step = head->step};
    memcpy(found->head.job, head->job, sizeof found->head.job);
    memcpy(found->head.run, head->run, sizeof found->head.run);
    cairn_part_close(first);
    found->locations = calloc(found->head.count, sizeof *found->locations);
    if (found->locations == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory for %" PRIu32 " ranks", path, found->head.count);
    }
    for (uint32_t i = 0; i < found->head.count && status == CAIRN_OK; i++) {
        status = found->locations[i].seal.bytes != 0 ? CAIRN_OK : locate(snapshot, i, found, error);
    }
    return status;
}

/* ---------------------------------------------------------------- removing */

void cairn_store_remove_file(const char *snapshot, uint32_t process, uint32_t host, cairn_unfreed *unfreed)
{
    char path[CAIRN_PATH_BYTES];

    if (!cairn_seal_is_newer(cairn_store_located_path(path, snapshot, process, host), CAIRN_SEALED_PART, NULL)) {
        cairn_part_file_remove(path, unfreed);
        (void)cairn_path_format(path, NULL, "%s.tmp", path);
        (void)unlink(path);
    }
}

void cairn_store_remove_if_unused(const char *snapshot)
{
    CAIRN_DIR_EACH(entry, snapshot) {
        if (cairn_store_is_named(entry.name, RUNDIR_PART) || cairn_store_is_named(entry.name, RUNDIR_HOST_FILE)) {
            return;
        }
    }
    CAIRN_DIR_EACH(entry, snapshot) {
        if (cairn_store_is_named(entry.name, RUNDIR_OLDER)) {
            (void)unlinkat(entry.fd, entry.name, 0);
        }
    }
    (void)rmdir(snapshot);
}
