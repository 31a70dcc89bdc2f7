/* The ranks resume only if a majority of the acceptors still has its log
 * (rank/coord/consensus_group.c). Opening a log also tidies it, so here it gets a disk that
 * discards all changes. */
#include "command/supervisor/check/parts.h"

#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/shell.h"
#include "protocols/coord/replica/group.h"
#include "protocols/coord/replica/image.h"
#include "protocols/paxos/log/log.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>

#define VALUE_BYTES_MAX (1U << 20) /* more than the ranks allow */

static cairn_status list_files(void *folder, void (*each)(void *argument, const char *name, uint64_t bytes),
                               void *argument, cairn_error *error)
{
    struct stat file;

    (void)error;
    CAIRN_DIR_EACH(entry, folder) {
        if (fstatat(entry.fd, entry.name, &file, 0) == 0 && S_ISREG(file.st_mode)) {
            each(argument, entry.name, (uint64_t)file.st_size);
        }
    }
    return CAIRN_OK;
}

static cairn_status read_file(void *folder, const char *name, uint64_t offset, void *data, size_t bytes,
                              cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    int fd = open(cairn_path_join(path, folder, name), O_RDONLY | O_CLOEXEC);
    const cairn_status status =
        fd >= 0 ? cairn_read_at(fd, data, bytes, offset, path, error) : cairn_fail_errno(error, errno, path, "open");

    cairn_close(&fd);
    return status;
}

static cairn_status skip_create(void *folder, const char *name, uint64_t bytes, cairn_error *error)
{
    (void)folder, (void)name, (void)bytes, (void)error;
    return CAIRN_OK;
}

static cairn_status skip_write(void *folder, const char *name, uint64_t offset, const void *data, size_t bytes,
                               cairn_error *error)
{
    (void)folder, (void)name, (void)offset, (void)data, (void)bytes, (void)error;
    return CAIRN_OK;
}

static cairn_status skip_rename(void *folder, const char *from, const char *to, cairn_error *error)
{
    (void)folder, (void)from, (void)to, (void)error;
    return CAIRN_OK;
}

static cairn_status skip_change(void *folder, const char *name, cairn_error *error)
{
    (void)folder, (void)name, (void)error;
    return CAIRN_OK;
}

static cairn_status skip_record(void *context, const mp_record *record)
{
    (void)context, (void)record;
    return CAIRN_OK;
}

/* CAIRN_E_CORRUPT: the acceptor has lost its vote. */
static cairn_status read_acceptor(const char *dir, const cairn_group *group, uint32_t acceptor, cairn_error *error)
{
    char folder[CAIRN_PATH_BYTES];
    char passed_over[500];
    const cairn_disk disk = {.context = folder,
                             .list = list_files,
                             .create = skip_create,
                             .read = read_file,
                             .write = skip_write,
                             .sync = skip_change,
                             .persist = skip_write,
                             .rename = skip_rename,
                             .remove = skip_change};
    const cairn_log_options options = {.value_max = VALUE_BYTES_MAX, .owner = acceptor};
    cairn_log_found found = CAIRN_LOG_NONE;
    cairn_image image = {0};
    cairn_log *log = NULL;
    cairn_error cause = {0};

    cairn_group_folder(folder, dir, group, acceptor);
    cairn_status status = cairn_image_read(folder, &image, passed_over, error);

    cairn_image_free(&image);
    if (status != CAIRN_OK && status != CAIRN_E_NOT_FOUND) {
        return status;
    }
    status = cairn_log_open(&log, &disk, &options, skip_record, NULL, &found, &(uint64_t){0}, &cause);
    cairn_log_close(log);
    if (status == CAIRN_OK && found == CAIRN_LOG_NONE) {
        return group->formed ? cairn_fail(error, CAIRN_E_CORRUPT, "%s: the consensus log is missing", folder)
                             : CAIRN_OK;
    }
    status = status == CAIRN_OK && found == CAIRN_LOG_DAMAGED ? CAIRN_E_CORRUPT : status;
    return status == CAIRN_OK ? CAIRN_OK : cairn_fail(error, status, "%s: %s", folder, cause.text);
}

static cairn_status count_voters(cairn_check *check, const char *dir, const cairn_group *group, cairn_error *error)
{
    uint32_t voters = 0;

    for (uint32_t i = 0; i < group->acceptor_count; i++) {
        const cairn_status status = read_acceptor(dir, group, group->acceptors[i], error);

        if (status != CAIRN_OK && status != CAIRN_E_CORRUPT) {
            return status;
        }
        voters += status == CAIRN_OK;
        if (status != CAIRN_OK && voters + group->acceptor_count - i - 1 < px_majority(group->acceptor_count)) {
            return status;
        }
        if (status != CAIRN_OK) {
            cairn_check_warn(check, "%s; a majority of the acceptors can replace it", error->text);
        }
    }
    return CAIRN_OK;
}

void check_consensus(cairn_check *check, const checked_part *part)
{
    char path[CAIRN_PATH_BYTES];
    char quoted[CAIRN_PATH_BYTES];
    cairn_group group;
    cairn_error error;
    cairn_status status = cairn_group_read(part->dir, &group, &error);

    if (status == CAIRN_E_NOT_FOUND && cairn_group_has_logs(part->dir)) {
        (void)cairn_rundir_path(path, part->dir, RUNDIR_GROUP_RECORD, NULL);
        status = cairn_fail(&error, CAIRN_E_CORRUPT, "%s is missing, but the consensus logs exist", path);
    } else if (status == CAIRN_OK && check_reads_all(check)) {
        status = count_voters(check, part->dir, &group, &error);
    }
    if (status == CAIRN_E_CORRUPT) {
        (void)cairn_rundir_path(path, part->dir, RUNDIR_CONSENSUS, NULL);
        (void)cairn_shell_quote(quoted, sizeof quoted, path);
        cairn_check_refuse(check, status,
                           "%s: it is unknown what was committed. To resume from the snapshots with an intact commit "
                           "record, and with an empty key-value store: mv %s %s.damaged",
                           error.text, quoted, quoted);
    } else if (status != CAIRN_OK && status != CAIRN_E_NOT_FOUND) {
        check_refuse_file(check, part->point.step, &error);
    }
}
