#include "foundation/rundir/requests/run_request.h"
#include "foundation/base/parse.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/news.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define STATES " states 1"

cairn_status cairn_run_request_write(const char *dir, const cairn_run_request *request, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char text[CAIRN_RUN_REQUEST_BYTES];
    char line[CAIRN_RUN_REQUEST_BYTES + 1];
    const int stop = request->stop ? 1 + request->stop_must_save : 0;
    cairn_status status;

    (void)cairn_rundir_path(path, dir, RUNDIR_REQUEST, NULL);
    (void)snprintf(text, sizeof text,
                   "cairn-wish 1 launch %" PRIu32 " snapshots %" PRIu32 " stop %d from %016" PRIx32 "%s",
                   request->launch, request->snapshots, stop, request->stacks, request->states ? STATES : "");
    (void)snprintf(line, sizeof line, "%-*s\n", CAIRN_RUN_REQUEST_BYTES - 1, text);
    int fd = cairn_fs_create(path, O_WRONLY, CAIRN_FILE_MODE);
    if (fd < 0) {
        return cairn_fail_errno(error, errno, path, "open");
    }
    status = cairn_write_at(fd, line, CAIRN_RUN_REQUEST_BYTES, 0, path, error);
    if (close(fd) != 0 && status == CAIRN_OK) {
        status = cairn_fail_errno(error, errno, path, "close");
    }
    (void)cairn_news_ring(dir);
    return status;
}

cairn_status cairn_run_request_read(const char *dir, uint32_t launch, cairn_run_request *request)
{
    char path[CAIRN_PATH_BYTES];
    char line[CAIRN_RUN_REQUEST_BYTES + 2];
    const char *at = line;
    cairn_run_request found = {0};
    uint32_t stop;
    uint64_t from;

    (void)cairn_rundir_path(path, dir, RUNDIR_REQUEST, NULL);
    if (cairn_file_read_start(path, line, sizeof line) != CAIRN_RUN_REQUEST_BYTES ||
        !cairn_take_text(&at, "cairn-wish 1 launch ") || !cairn_take_u32(&at, &found.launch) ||
        !cairn_take_text(&at, " snapshots ") || !cairn_take_u32(&at, &found.snapshots) ||
        !cairn_take_text(&at, " stop ") || !cairn_take_u32(&at, &stop) || !cairn_take_text(&at, " from ") ||
        !cairn_take_hex(&at, &from)) {
        return CAIRN_E_NOT_FOUND;
    }
    found.stacks = from <= UINT32_MAX ? (uint32_t)from : 0;
    found.stop = stop > 0;
    found.stop_must_save = stop == 2;
    found.states = cairn_take_text(&at, STATES);
    if (strcmp(at + strspn(at, " "), "\n") != 0 || stop > 2 || found.launch != launch) {
        return CAIRN_E_NOT_FOUND;
    }
    *request = found;
    return CAIRN_OK;
}

void cairn_run_request_announce(void)
{
    const int fd = memfd_create(CAIRN_RUN_MARK, MFD_CLOEXEC);

    if (fd >= 0) {
        (void)mmap(NULL, 1, PROT_NONE, MAP_PRIVATE, fd, 0); /* stays until the process ends */
        (void)close(fd);
    }
}
