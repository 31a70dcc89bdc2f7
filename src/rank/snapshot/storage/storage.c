/* The options for storing parts, and where this rank's newest parts are. The next incremental part
 * is based on those, and a recovery in place finds them without reading the commit record. */
#include "rank/snapshot/storage/storage.h"

#include "foundation/os/host/filesystem.h"
#include "foundation/rundir/config.h"

#include <string.h>

cairn_status cairn_storage_start(cairn_process *p, cairn_error *error)
{
    const char *files = cairn_config_text(CONFIG_FILES);
    const bool is_auto = files == NULL || strcmp(files, "auto") == 0;
    space_check *space = &p->checkpoint->storage->space;
    double incremental = -1.0;

    if (!is_auto && strcmp(files, "rank") != 0 && strcmp(files, "host") != 0) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: auto, rank or host, not %s", cairn_config_name(CONFIG_FILES),
                          files);
    }
    space->setting = CAIRN_RESERVE_DEFAULT;
    if (cairn_config_read(CONFIG_INCREMENTAL, &incremental, error) != CAIRN_OK ||
        cairn_config_read(CONFIG_DISK_RESERVE, &space->setting, error) != CAIRN_OK) {
        return CAIRN_E_INVALID;
    }
    space->is_off = !cairn_reserve_is_on(&(cairn_reserve){.setting = space->setting});
    p->checkpoint->storage->has_host_files = is_auto ? p->count > CAIRN_SMALL_JOB_MAX : strcmp(files, "host") == 0;
    p->checkpoint->storage->trusts_attributes = p->dir[0] != '\0' && cairn_fs_type_at(p->dir) != CAIRN_FS_FUSE;
    p->checkpoint->storage->incremental = incremental < 0.0   ? INCREMENTAL_WHERE_IT_PAYS
                                          : incremental > 0.0 ? INCREMENTAL_ALWAYS
                                                              : INCREMENTAL_NEVER;
    return CAIRN_OK;
}

cairn_reserve cairn_storage_reserve(const cairn_process *p)
{
    const checkpoint *own = p->checkpoint;

    return (cairn_reserve){.setting = own->stop_requested ? 0.0 : own->storage->space.setting, .writers = p->count};
}

void cairn_storage_forget_attempt(cairn_process *p)
{
    space_check *space = &p->checkpoint->storage->space;

    space->attempt = 0;
    cairn_gather_clear(&space->needs);
}

void cairn_storage_try_again(cairn_process *p)
{
    p->checkpoint->storage->space.paused_until = 0.0;
}

void cairn_storage_committed(cairn_process *p, uint64_t number)
{
    storage *own = p->checkpoint->storage;

    if (own->written.number == number) {
        own->committed[own->written.level] = own->written;
    }
}

void cairn_storage_restored(cairn_process *p, const opened *o)
{
    stored_part part = {.number = o->summary.number,
                        .process = p->self,
                        .level = o->is_local ? CAIRN_LEVEL_LOCAL : CAIRN_LEVEL_SHARED,
                        .location = o->parts[0].location};

    memcpy(part.run, o->summary.run, sizeof part.run);
    p->checkpoint->storage->committed[part.level] = part;
}

const char *cairn_storage_directory(const cairn_process *p, cairn_level level, uint64_t number,
                                    char path[CAIRN_PATH_BYTES])
{
    return level == CAIRN_LEVEL_LOCAL ? cairn_store_local_snapshot(path, p->checkpoint->local, p->run, number)
                                      : cairn_store_snapshot_path(path, p->dir, number);
}

void cairn_reading_begin(cairn_process *p)
{
    cairn_exit_call(p);
}

cairn_status cairn_reading_end(cairn_process *p, const opened *o, cairn_status status, const cairn_error *error)
{
    cairn_enter(p);
    if (o->is_rollback && p->fatal != CAIRN_OK) {
        return p->fatal;
    }
    return status == CAIRN_OK ? status : cairn_fail(&p->error, status, "%s", error->text);
}
