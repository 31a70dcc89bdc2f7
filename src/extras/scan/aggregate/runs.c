/* Lists of runs: see run.h. */
#include "extras/scan/aggregate/run.h"
#include "foundation/base/array.h"
#include "foundation/os/durable.h"
#include "foundation/os/path.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

void cairn_runs_free(cairn_runs *runs)
{
    for (uint32_t i = 0; i < runs->count; i++) {
        free(runs->run[i].path);
    }
    free(runs->run);
    *runs = (cairn_runs){0};
}

cairn_status cairn_runs_add(cairn_runs *runs, cairn_run run)
{
    if (!CAIRN_RESERVE(runs->run, runs->room, runs->count + (size_t)1)) {
        free(run.path);
        return CAIRN_E_NOMEM;
    }
    runs->run[runs->count++] = run;
    return CAIRN_OK;
}

cairn_status cairn_runs_move(cairn_runs *to, cairn_runs *from)
{
    while (from->count > 0) {
        cairn_run run = from->run[0];
        memmove(from->run, from->run + 1, --from->count * sizeof run);
        if (cairn_runs_add(to, run) != CAIRN_OK) {
            return CAIRN_E_NOMEM;
        }
    }
    cairn_runs_free(from);
    return CAIRN_OK;
}

cairn_status cairn_runs_copy(cairn_runs *to, const cairn_runs *from)
{
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0; i < from->count && status == CAIRN_OK; i++) {
        cairn_run run = from->run[i];
        run.path = strdup(run.path);
        status = run.path == NULL ? CAIRN_E_NOMEM : cairn_runs_add(to, run);
    }
    return status;
}

void cairn_runs_remove_files(const cairn_runs *runs)
{
    for (uint32_t i = 0; i < runs->count; i++) {
        (void)unlink(runs->run[i].path);
    }
}

cairn_status cairn_runs_sync(cairn_runs *runs, cairn_error *error)
{
    char folder[CAIRN_PATH_BYTES], synced[CAIRN_PATH_BYTES] = "";
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0; i < runs->count && status == CAIRN_OK; i++) {
        cairn_run *run = &runs->run[i];
        if (run->durable) {
            continue;
        }
        int fd = open(run->path, O_RDONLY | O_CLOEXEC);
        if (fd >= 0 && run->sync_failure == 0) {
            run->sync_failure = cairn_sync_descriptor(fd);
        }
        if (fd < 0 || run->sync_failure != 0) {
            status = cairn_fail_errno(error, fd < 0 ? errno : run->sync_failure, run->path, "cannot be made durable");
        }
        if (fd >= 0) {
            (void)close(fd);
        }
        (void)cairn_path_parent(folder, run->path);
        if (status == CAIRN_OK && strcmp(folder, synced) != 0) {
            status = cairn_sync_directory(folder, error);
            memcpy(synced, folder, sizeof synced);
        }
        run->durable = status == CAIRN_OK;
    }
    return status;
}

void cairn_runs_pack(const cairn_runs *runs, const char *folder, cairn_pack *pack)
{
    size_t length = strlen(folder);

    cairn_pack_u32(pack, runs->count);
    for (uint32_t i = 0; i < runs->count; i++) {
        const cairn_run *run = &runs->run[i];
        bool inside = length > 0 && strncmp(run->path, folder, length) == 0 && run->path[length] == '/';
        const char *name = inside ? run->path + length + 1 : run->path;

        cairn_pack_u8(pack, inside);
        cairn_pack_text(pack, name, strlen(name));
        cairn_pack_u64(pack, run->bytes);
        cairn_pack_u64(pack, run->groups);
        cairn_pack_u64(pack, run->table);
        cairn_pack_u8(pack, run->durable);
    }
}

static cairn_status unpack_run(cairn_run *run, const char *folder, cairn_unpack *unpack)
{
    bool inside = cairn_unpack_u8(unpack) != 0;
    size_t length, before = inside ? strlen(folder) + 1 : 0;
    const uint8_t *name = cairn_unpack_text(unpack, &length);

    *run = (cairn_run){NULL,
                       cairn_unpack_u64(unpack),
                       cairn_unpack_u64(unpack),
                       cairn_unpack_u64(unpack),
                       cairn_unpack_u8(unpack) != 0,
                       0};
    if (unpack->bad || length == 0 || memchr(name, '\0', length) != NULL) {
        return CAIRN_E_CORRUPT;
    }
    run->path = calloc(1, before + length + 1);
    if (run->path == NULL) {
        return CAIRN_E_NOMEM;
    }
    if (inside) {
        memcpy(run->path, folder, before - 1);
        run->path[before - 1] = '/';
    }
    memcpy(run->path + before, name, length);
    return CAIRN_OK;
}

cairn_status cairn_runs_unpack(cairn_runs *runs, const char *folder, cairn_unpack *unpack)
{
    uint32_t count = cairn_unpack_u32(unpack);
    cairn_status status = unpack->bad ? CAIRN_E_CORRUPT : CAIRN_OK;
    cairn_run run;

    for (uint32_t i = 0; i < count && status == CAIRN_OK; i++) {
        status = unpack_run(&run, folder, unpack);
        if (status == CAIRN_OK) {
            status = cairn_runs_add(runs, run);
        }
    }
    return status;
}

cairn_status cairn_runs_check(const cairn_runs *runs, cairn_error *error)
{
    struct stat about;

    for (uint32_t i = 0; i < runs->count; i++) {
        const cairn_run *run = &runs->run[i];
        if (stat(run->path, &about) != 0) {
            return cairn_fail(error, CAIRN_E_CORRUPT, "%s, which holds groups: %s", run->path, strerror(errno));
        }
        if ((uint64_t)about.st_size < run->bytes) {
            return cairn_fail(error, CAIRN_E_CORRUPT, "%s has %llu bytes instead of %llu", run->path,
                              (unsigned long long)about.st_size, (unsigned long long)run->bytes);
        }
    }
    return CAIRN_OK;
}
