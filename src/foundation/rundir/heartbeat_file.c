/* The files that hold heartbeats. */
#include "foundation/rundir/heartbeat.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/line_log.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#define FILE_BYTES_MAX ((size_t)1 << 30)

static cairn_lines read_lines(const char *path)
{
    cairn_lines file = {0};

    (void)cairn_file_read(path, FILE_BYTES_MAX, &file.data, &file.bytes, NULL);
    return file;
}

/* Skips damaged lines. A hole may precede a line, if the file was removed during the launch. */
static bool next_heartbeat(cairn_lines *file, cairn_heartbeat *heartbeat)
{
    while (cairn_lines_next(file) && !file->is_torn) {
        file->begin = file->end - file->begin > CAIRN_HEARTBEAT_BYTES ? file->end - CAIRN_HEARTBEAT_BYTES : file->begin;
        if (cairn_heartbeat_parse(file->data + file->begin, file->end - file->begin, heartbeat)) {
            return true;
        }
    }
    return false;
}

/* ---------------------------------------------------------------- writing */

/* Only one live process has a launcher's rank, so none competes for the line that it had before. */
static int64_t find_slot(const char *path, int32_t rank)
{
    cairn_lines file = read_lines(path);
    cairn_heartbeat found;
    int64_t slot = CAIRN_NO_SLOT;

    while (slot == CAIRN_NO_SLOT && rank >= 0 && next_heartbeat(&file, &found)) {
        slot = found.rank == rank ? (int64_t)file.begin : CAIRN_NO_SLOT;
    }
    free(file.data);
    return slot;
}

/* Appending is atomic even on NFS, since all writers of a file are on one host. */
static cairn_status write_to(const char *path, const cairn_heartbeat *heartbeat, int64_t *slot)
{
    char line[CAIRN_HEARTBEAT_BYTES];
    const bool appends = *slot == CAIRN_NO_SLOT;
    int fd =
        (int)TEMP_FAILURE_RETRY(open(path, O_WRONLY | O_CREAT | O_CLOEXEC | (appends ? O_APPEND : 0), CAIRN_FILE_MODE));
    cairn_status status;

    if (fd < 0) {
        return cairn_errno_status(errno);
    }
    cairn_heartbeat_print(line, heartbeat);
    if (appends) {
        const off_t end = cairn_write_all(fd, line, sizeof line) ? lseek(fd, 0, SEEK_CUR) : -1;

        status = end >= (off_t)sizeof line ? CAIRN_OK : cairn_errno_status(errno);
        *slot = status == CAIRN_OK ? end - (off_t)sizeof line : CAIRN_NO_SLOT;
    } else {
        status = cairn_write_at(fd, line, sizeof line, (uint64_t)*slot, path, NULL);
    }
    if (status != CAIRN_OK) {
        cairn_close(&fd);
        return status;
    }
    return close(fd) == 0 ? CAIRN_OK : cairn_errno_status(errno);
}

cairn_status cairn_heartbeat_write(const char *dir, const cairn_heartbeat *heartbeat, int64_t *slot)
{
    const int64_t known = *slot;
    char path[CAIRN_PATH_BYTES];
    cairn_status status;
    int waits = 0;

    (void)cairn_rundir_numbered(path, dir, RUNDIR_HEARTBEATS, heartbeat->place, NULL);
    do { /* `cairn run` has removed the last launch's file, perhaps on another host */
        *slot = known != CAIRN_NO_SLOT ? known : find_slot(path, heartbeat->rank);
        status = write_to(path, heartbeat, slot);
    } while (status != CAIRN_OK && cairn_fs_outwait_stale_name(path, &waits));
    return status;
}

cairn_status cairn_heartbeat_probe(const char *dir)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, dir, RUNDIR_PROBE, NULL);
    const cairn_status status = write_to(path, &(cairn_heartbeat){0}, &(int64_t){0});
    (void)unlink(path);
    return status;
}

/* ---------------------------------------------------------------- reading */

static void add_file(cairn_heartbeats *list, const char *path, uint32_t launch)
{
    cairn_lines file = read_lines(path);
    cairn_heartbeat heartbeat;

    while (next_heartbeat(&file, &heartbeat)) {
        if (heartbeat.launch == launch && CAIRN_RESERVE(list->of, list->capacity, list->count + 1)) {
            list->of[list->count++] = heartbeat;
        }
    }
    free(file.data);
}

static int by_process_and_view(const void *left, const void *right)
{
    const cairn_heartbeat *const a = left;
    const cairn_heartbeat *const b = right;

    if (a->process != b->process) {
        return a->process < b->process ? -1 : 1;
    }
    return (a->view > b->view) - (a->view < b->view);
}

static cairn_heartbeats sorted(cairn_heartbeats list)
{
    if (list.count > 1) {
        qsort(list.of, list.count, sizeof *list.of, by_process_and_view);
    }
    return list;
}

static uint64_t this_place(void)
{
    static _Atomic uint64_t here; /* cached */

    if (here == 0) {
        here = cairn_place();
    }
    return here;
}

bool cairn_heartbeat_is_near(const cairn_heartbeat *heartbeat)
{
    return heartbeat->place == this_place();
}

cairn_heartbeats cairn_heartbeats_read_near(const char *dir, uint32_t launch)
{
    cairn_heartbeats list = {0};
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_numbered(path, dir, RUNDIR_HEARTBEATS, this_place(), NULL);
    add_file(&list, path, launch);
    return sorted(list);
}

/* Opening a directory makes a client of NFS ask the server whether it has changed. */
cairn_heartbeats cairn_heartbeats_read(const char *dir, uint32_t launch)
{
    cairn_heartbeats list = {0};
    char status[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(status, dir, RUNDIR_STATUS, NULL);
    CAIRN_DIR_EACH(entry, status) {
        if (cairn_rundir_match(entry.name, RUNDIR_HEARTBEATS, NULL)) {
            list.hosts++;
            add_file(&list, cairn_path_join(path, status, entry.name), launch);
        }
    }
    return sorted(list);
}

bool cairn_heartbeats_is_replaced(const cairn_heartbeats *list, size_t index)
{
    return index + 1 < list->count && list->of[index + 1].process == list->of[index].process;
}
