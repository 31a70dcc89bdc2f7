#include "extras/scan/import/import.h"

#include "extras/scan/import/import_parts.h"
#include "foundation/base/parse.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/path.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

static cairn_status check_names(const cairn_columns *columns, cairn_error *error)
{
    for (uint32_t i = 0; i < columns->count; i++) {
        if (!cairn_shard_can_name(columns->name[i])) {
            return cairn_fail(error, CAIRN_E_INVALID, "column %u: '%s' is not a valid column name in HDF5", i + 1,
                              columns->name[i]);
        }
    }
    return CAIRN_OK;
}

static cairn_status check_files(const cairn_plan *plan, cairn_error *error)
{
    for (uint32_t f = 0; f < plan->file_count; f++) {
        if (plan->files[f].compression == CAIRN_HDF5) {
            return cairn_fail(error, CAIRN_E_INVALID, "%s: is HDF5 already", plan->files[f].path);
        }
    }
    return check_names(&plan->columns, error);
}

/* ---------------------------------------------------------------- the folder */

static bool is_shard(const char *at)
{
    if (!cairn_take_text(&at, "shard-")) {
        return false;
    }
    at += strspn(at, "0123456789");
    return strcmp(at, ".h5") == 0 || strcmp(at, ".h5.tmp") == 0;
}

static void remove_shards(const char *folder)
{
    CAIRN_DIR_EACH(entry, folder) {
        if (is_shard(entry.name)) {
            (void)unlinkat(entry.fd, entry.name, 0);
        }
    }
}

/* Nobody's shards are written over, nor removed later on. */
static cairn_status check_no_shards(const char *folder, cairn_error *error)
{
    CAIRN_DIR_EACH(entry, folder) {
        if (is_shard(entry.name)) {
            return cairn_fail(error, CAIRN_E_INVALID,
                              "%s/%s: is in the way: it has the name of a shard, but no catalogue lists it", folder,
                              entry.name);
        }
    }
    return CAIRN_OK;
}

/* One import a folder. Where a folder cannot be locked there is no such protection. */
static cairn_status lock(const char *folder, int *fd, cairn_error *error)
{
    *fd = open(folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (*fd < 0) {
        return cairn_fail_errno(error, errno, folder, "open");
    }
    return !cairn_flock(*fd, LOCK_EX | LOCK_NB) && errno == EWOULDBLOCK
               ? cairn_fail(error, CAIRN_E_BUSY, "%s: another import is writing to this directory", folder)
               : CAIRN_OK;
}

/* What is there must be no table. What a killed import has left goes. */
static cairn_status begin(const char *folder, const char *catalogue, cairn_error *error)
{
    cairn_catalogue found;
    cairn_status status = cairn_catalogue_read(&found, catalogue, error);

    if (status == CAIRN_E_MISMATCH) {
        remove_shards(folder);
        return CAIRN_OK;
    }
    if (status != CAIRN_E_NOT_FOUND) {
        cairn_catalogue_free(&found);
        return status == CAIRN_OK || status == CAIRN_E_INVALID
                   ? cairn_fail(error, CAIRN_E_INVALID, "%s: already contains a data set", folder)
                   : status;
    }
    status = check_no_shards(folder, error);
    return status == CAIRN_OK ? cairn_catalogue_begin(catalogue, error) : status;
}

/* ---------------------------------------------------------------- all of it */

static cairn_time_spelling spelling_of(cairn_holds holds)
{
    return holds == CAIRN_HOLDS_DAY_FIRST     ? CAIRN_TIME_DAY_FIRST
           : holds == CAIRN_HOLDS_MONTH_FIRST ? CAIRN_TIME_MONTH_FIRST
           : holds == CAIRN_HOLDS_AMBIGUOUS   ? CAIRN_TIME_EITHER
                                              : CAIRN_TIME_CLEAR;
}

static cairn_status name_columns(cairn_import *import, const cairn_plan *plan)
{
    cairn_catalogue *c = &import->catalogue;

    c->columns = calloc(plan->columns.count, sizeof *c->columns);
    for (uint32_t i = 0; c->columns != NULL && i < plan->columns.count; i++) {
        bool unknown = plan->holds[i] == CAIRN_HOLDS_UNKNOWN;

        c->columns[i] = (cairn_catalogue_column){
            .name = strdup(plan->columns.name[i]),
            .type = import->columns[i].type,
            .width = import->columns[i].width,
            .numbers = unknown || plan->holds[i] == CAIRN_HOLDS_NUMBERS,
            .texts = unknown || cairn_holds_basic(plan->holds[i]) == CAIRN_HOLDS_TEXTS,
            .has_times = cairn_holds_times(plan->holds[i]) || plan->holds[i] == CAIRN_HOLDS_AMBIGUOUS,
            .times = spelling_of(plan->holds[i])};
        c->column_count++;
        if (c->columns[i].name == NULL) {
            return CAIRN_E_NOMEM;
        }
    }
    return c->columns == NULL ? CAIRN_E_NOMEM : CAIRN_OK;
}

static cairn_status convert(import_job *job, const char *catalogue, cairn_error *error)
{
    cairn_status status = import_look(job, error);

    if (status == CAIRN_OK) {
        status = import_fill(job, error);
    }
    if (status == CAIRN_OK) {
        status = name_columns(job->import, job->plan);
    }
    if (status == CAIRN_OK) {
        status = cairn_catalogue_write(&job->import->catalogue, catalogue, error);
    }
    free(job->pieces);
    free(job->texts);
    return status;
}

cairn_status cairn_import_run(cairn_import *import, const cairn_plan *plan, const char *folder,
                              const cairn_import_options *options, cairn_error *error)
{
    import_job job = {.import = import,
                      .plan = plan,
                      .folder = folder,
                      .jobs = options->jobs > 0 ? options->jobs : cairn_host_threads(),
                      .rows = options->rows > 0 ? options->rows : CAIRN_IMPORT_ROWS,
                      .bytes = options->bytes > 0 ? options->bytes : CAIRN_IMPORT_BYTES};
    char catalogue[CAIRN_PATH_BYTES];
    int fd = -1;
    cairn_status status;

    *import = (cairn_import){.columns = calloc(plan->columns.count, sizeof *import->columns)};
    if (import->columns == NULL) {
        return CAIRN_E_NOMEM;
    }
    if (cairn_path_format(catalogue, error, "%s/" CAIRN_CATALOGUE_NAME, folder) != CAIRN_OK) {
        return CAIRN_E_INVALID;
    }
    status = check_files(plan, error);
    if (status == CAIRN_OK) {
        status = cairn_make_user_directories(folder, error);
    }
    if (status == CAIRN_OK) {
        status = lock(folder, &fd, error);
    }
    if (status == CAIRN_OK) {
        status = begin(folder, catalogue, error);
        if (status == CAIRN_OK) {
            status = convert(&job, catalogue, error);
            if (status != CAIRN_OK) {
                remove_shards(folder);
                (void)unlink(catalogue);
            }
        }
    }
    if (fd >= 0) {
        if (status != CAIRN_OK) {
            (void)rmdir(folder); /* if nothing is in it */
        }
        (void)close(fd);
    }
    return status;
}

void cairn_import_free(cairn_import *import)
{
    free(import->columns);
    cairn_catalogue_free(&import->catalogue);
    *import = (cairn_import){0};
}
