#include "command/supervisor/restart/earlier.h"

#include "command/supervisor/restart/files.h"
#include "foundation/base/array.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"
#include "protocols/snapshot/store/aside.h"
#include "protocols/snapshot/store/files.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define FILE_BYTES_MAX ((size_t)1 << 28) /* only a copy of standard input can be larger */

/* The record is last, since it decides whose the others are. */
static const cairn_rundir_entry entries[] = {RUNDIR_ADOPTED,     RUNDIR_EVENTS,     RUNDIR_ALIVE,
                                             RUNDIR_OUTPUT_COPY, RUNDIR_INVOCATION, RUNDIR_INVOCATION_INPUT,
                                             RUNDIR_RECORD};

typedef struct saved_file {
    char path[CAIRN_PATH_BYTES];
    char *data; /* NULL: there was no file */
    size_t bytes;
    struct stat about;
} saved_file;

typedef struct cairn_earlier_run {
    char run[CAIRN_RUN_BYTES];
    cairn_run_back back;
    uint64_t origin;     /* the new run's snapshot */
    uint64_t *snapshots; /* that were not set aside */
    size_t count;
    saved_file files[CAIRN_COUNT_OF(entries)];
} cairn_earlier_run;

void cairn_earlier_free(cairn_earlier_run *earlier)
{
    if (earlier == NULL) {
        return;
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(entries); i++) {
        free(earlier->files[i].data);
    }
    free(earlier->snapshots);
    free(earlier);
}

static bool save(saved_file *file)
{
    return stat(file->path, &file->about) != 0
               ? errno == ENOENT
               : cairn_file_read(file->path, FILE_BYTES_MAX, &file->data, &file->bytes, NULL) == CAIRN_OK;
}

cairn_earlier_run *cairn_earlier_note(const cairn_run *run, uint64_t snapshot)
{
    const char *const dir = run->options->dir;
    cairn_earlier_run *const earlier = calloc(1, sizeof *earlier);
    /* A journal that the new run does not take over is removed. */
    bool is_noted = earlier != NULL &&
                    cairn_files_have_journal(dir, run->record) == run->options->kind.ranks_keep_journal &&
                    cairn_store_numbers(dir, &earlier->snapshots, &earlier->count, NULL) == CAIRN_OK;

    for (size_t i = 0; is_noted && i < CAIRN_COUNT_OF(entries); i++) {
        saved_file *const file = &earlier->files[i];

        if (entries[i] == RUNDIR_ADOPTED) {
            (void)cairn_store_file_path(file->path, dir, snapshot, RUNDIR_ADOPTED);
        } else {
            (void)cairn_rundir_path(file->path, dir, entries[i], NULL);
        }
        is_noted = save(file);
    }
    if (!is_noted) {
        cairn_earlier_free(earlier);
        return NULL;
    }
    memcpy(earlier->run, run->record->run, sizeof earlier->run);
    earlier->back = run->record->back;
    earlier->origin = snapshot;
    return earlier;
}

/* Some of the files are private, and the record's time is that of the run's end. */
static cairn_status put_file_back(const saved_file *file, cairn_error *error)
{
    char temporary[CAIRN_PATH_BYTES];

    if (file->data == NULL) {
        (void)unlink(file->path);
        return CAIRN_OK;
    }
    (void)cairn_path_format(temporary, NULL, "%s.earlier", file->path);
    (void)unlink(temporary);
    const int fd = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, file->about.st_mode & 0777);

    if (fd < 0) {
        return cairn_fail_errno(error, errno, temporary, "create");
    }
    const cairn_status status = cairn_write_at(fd, file->data, file->bytes, 0, temporary, error);

    (void)futimens(fd, (const struct timespec[]){file->about.st_atim, file->about.st_mtim});
    return cairn_publish_file(fd, temporary, file->path, status, error);
}

static cairn_status return_journal(const cairn_run *run, cairn_error *error)
{
    char all[CAIRN_PATH_BYTES];
    char from[CAIRN_PATH_BYTES];
    char to[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(all, run->options->dir, RUNDIR_TRANSPARENT, NULL);
    return rename(cairn_path_join(from, all, run->record->run), cairn_path_join(to, all, run->earlier->run)) == 0
               ? cairn_sync_directory(all, error)
               : cairn_fail_errno(error, errno, from, "rename");
}

void cairn_earlier_put_back(const cairn_run *run)
{
    const cairn_earlier_run *const earlier = run->earlier;
    const char *const dir = run->options->dir;
    cairn_error error;

    if (earlier == NULL || run->record->launches != 1 || run->newest_snapshot > earlier->origin) {
        return;
    }
    cairn_status status = run->options->kind.ranks_keep_journal ? return_journal(run, &error) : CAIRN_OK;

    for (size_t i = 0; status == CAIRN_OK && i < earlier->count; i++) {
        status = cairn_store_bring_back(dir, earlier->snapshots[i], &error);
    }
    for (size_t i = 0; status == CAIRN_OK && i < CAIRN_COUNT_OF(entries); i++) {
        status = put_file_back(&earlier->files[i], &error);
    }
    status = status == CAIRN_OK ? cairn_store_settle(dir, &earlier->back, &error) : status;
    status = status == CAIRN_OK ? cairn_sync_directory(dir, &error) : status;
    cairn_console_print(run->console, CAIRN_NOTE, "%s",
                        status == CAIRN_OK ? "no new run has begun: the earlier one is in place again" : error.text);
}
