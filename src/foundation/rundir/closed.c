#include "foundation/rundir/closed.h"

#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/run_record.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#define FAILURE_BYTE 0
#define FAILED       1
#define AT_RISK      3

static cairn_status set_byte(const char *dir, const char *run, uint64_t offset, char value, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char parent[CAIRN_PATH_BYTES];

    (void)cairn_rundir_of_run(path, dir, run, RUNDIR_CLOSED, NULL);
    int fd = cairn_fs_create(path, O_WRONLY, CAIRN_FILE_MODE);
    if (fd < 0) {
        return cairn_fail_errno(error, errno, path, "create");
    }
    const cairn_status status = cairn_write_at(fd, &value, 1, offset, path, error);
    const int failure = cairn_sync_descriptor(fd);

    cairn_close(&fd);
    if (status != CAIRN_OK) {
        return status;
    }
    if (failure != 0) {
        return cairn_fail_errno(error, failure, path, "sync");
    }
    return cairn_sync_directory(cairn_path_parent(parent, path), error);
}

/* Another host may have created the file since this one last missed it. */
static int open_of_run(const char *dir, const char *run)
{
    char path[CAIRN_PATH_BYTES];
    char parent[CAIRN_PATH_BYTES];

    (void)cairn_rundir_of_run(path, dir, run, RUNDIR_CLOSED, NULL);
    cairn_fs_refresh(AT_FDCWD, cairn_path_parent(parent, path));
    return open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
}

static int open_marks(const char *dir, const char *run)
{
    cairn_run_record *record = NULL;

    if (run != NULL) {
        return open_of_run(dir, run);
    }
    if (cairn_run_record_read(dir, &record, NULL) != CAIRN_OK) {
        return -1;
    }
    const int fd = open_of_run(dir, record->run);

    cairn_run_record_free(record);
    return fd;
}

static char get_byte(const char *dir, const char *run, uint64_t offset)
{
    int fd = open_marks(dir, run);
    char byte = 0;
    const bool is_read = fd >= 0 && pread(fd, &byte, 1, (off_t)offset) == 1;

    cairn_close(&fd);
    return is_read ? byte : '\0';
}

static bool is_set(const char *dir, const char *run, uint64_t offset)
{
    return get_byte(dir, run, offset) != 0;
}

cairn_status cairn_closed_mark(const char *dir, const char *run, uint64_t snapshot, cairn_error *error)
{
    return set_byte(dir, run, snapshot, AT_RISK, error);
}

cairn_status cairn_closed_mark_failure(const char *dir, const char *run, cairn_error *error)
{
    return set_byte(dir, run, FAILURE_BYTE, FAILED, error);
}

bool cairn_closed_is_marked(const char *dir, const char *run, uint64_t snapshot)
{
    return snapshot != FAILURE_BYTE && is_set(dir, run, snapshot);
}

bool cairn_closed_has_failed(const char *dir, const char *run)
{
    return is_set(dir, run, FAILURE_BYTE);
}

uint64_t cairn_closed_newest(const char *dir, const char *run)
{
    int fd = open_marks(dir, run);
    const off_t bytes = fd >= 0 ? lseek(fd, 0, SEEK_END) : 0;

    cairn_close(&fd);
    return bytes > 0 ? (uint64_t)bytes - 1 : 0;
}

bool cairn_closed_had_connections(const char *dir, const char *run, uint64_t snapshot)
{
    return cairn_closed_is_marked(dir, run, snapshot) && get_byte(dir, run, snapshot) != AT_RISK;
}
