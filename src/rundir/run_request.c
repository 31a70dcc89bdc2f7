#include "rundir/run_request.h"
#include "os/durable.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define PATH_ROOM 4096
#define STATES    " states 1"

static void path_of(char path[PATH_ROOM], const char *dir)
{
    (void)snprintf(path, PATH_ROOM, "%.4000s/status/wish", dir);
}

cairn_status cairn_run_request_write(const char *dir, const cairn_run_request *request, cairn_error *error)
{
    char path[PATH_ROOM];
    char text[CAIRN_RUN_REQUEST_BYTES];
    char line[CAIRN_RUN_REQUEST_BYTES + 1];
    cairn_status status;

    path_of(path, dir);
    (void)snprintf(text, sizeof text, "cairn-wish 1 launch %" PRIu32 " snapshots %" PRIu32 " stop %d from %016d%s",
                   request->launch, request->snapshots, request->stop ? 1 : 0, 0, request->states ? STATES : "");
    (void)snprintf(line, sizeof line, "%-*s\n", CAIRN_RUN_REQUEST_BYTES - 1, text);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0644);
    if (fd < 0) {
        return cairn_fail_errno(error, errno, path, "open");
    }
    status = cairn_write_at(fd, line, CAIRN_RUN_REQUEST_BYTES, 0, path, error);
    if (close(fd) != 0 && status == CAIRN_OK) {
        status = cairn_fail_errno(error, errno, path, "close");
    }
    return status;
}

cairn_status cairn_run_request_read(const char *dir, uint32_t launch, cairn_run_request *request)
{
    char path[PATH_ROOM];
    char line[CAIRN_RUN_REQUEST_BYTES + 1];
    cairn_run_request found = {0};
    uint32_t stop;
    uint64_t from;
    int length = 0;

    path_of(path, dir);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return cairn_errno_status(errno);
    }
    ssize_t got = pread(fd, line, sizeof line, 0);
    (void)close(fd);
    if (got != CAIRN_RUN_REQUEST_BYTES || line[CAIRN_RUN_REQUEST_BYTES - 1] != '\n') {
        return CAIRN_E_NOT_FOUND;
    }
    line[CAIRN_RUN_REQUEST_BYTES - 1] = '\0';
    if (sscanf(line, "cairn-wish 1 launch %" SCNu32 " snapshots %" SCNu32 " stop %" SCNu32 " from %" SCNx64 "%n",
               &found.launch, &found.snapshots, &stop, &from, &length) != 4) {
        return CAIRN_E_NOT_FOUND;
    }
    found.states = strncmp(line + length, STATES, strlen(STATES)) == 0;
    length += found.states ? (int)strlen(STATES) : 0;
    if (line[length + (int)strspn(line + length, " ")] != '\0' || stop > 1 || found.launch != launch) {
        return CAIRN_E_NOT_FOUND;
    }
    found.stop = stop == 1;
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
