#include "foundation/rundir/requests/stop_request.h"

#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/time.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/news.h"
#include "foundation/rundir/state.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define MAGIC      "cairn-stop 1 "
#define SAVED      "stop-saved"
#define LINE_BYTES 256

static bool is_other_file(const char *path)
{
    char line[LINE_BYTES];

    return cairn_file_read_start(path, line, sizeof line) > 0 && !cairn_starts_with(line, "cairn-stop ");
}

static cairn_status write_request(const char *dir, const char *kind, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char line[LINE_BYTES];
    char host[CAIRN_HOST_NAME_BYTES];
    char now[CAIRN_TIMESTAMP_BYTES];
    const int length = snprintf(line, sizeof line, MAGIC "%s by process %ld on %s at %s\n", kind, (long)getpid(),
                                cairn_host_name(host), cairn_timestamp(now, time(NULL)));

    (void)cairn_rundir_path(path, dir, RUNDIR_STOP, NULL);
    if (cairn_rundir_check_requester(dir, error) != CAIRN_OK) {
        return CAIRN_E_ACCESS;
    }
    if (is_other_file(path)) {
        return cairn_fail(error, CAIRN_E_ACCESS,
                          "%s is not Cairn's, and is not replaced: move it away, or send SIGTERM to `cairn run`", path);
    }
    cairn_status status = cairn_replace_file(path, line, (size_t)length, error);

    /* An empty file is a request too, and may still fit on a full disk. */
    if (status == CAIRN_E_FULL && strcmp(kind, "yield") != 0 && mknod(path, S_IFREG | CAIRN_FILE_MODE, 0) == 0) {
        status = CAIRN_OK;
    }
    if (status == CAIRN_OK) {
        cairn_news_send(dir);
    }
    return status;
}

cairn_status cairn_stop_write(const char *dir, cairn_stop_kind kind, cairn_error *error)
{
    return write_request(dir, kind == CAIRN_STOP_YIELD ? "yield" : "stop", error);
}

cairn_status cairn_stop_write_saved(const char *dir, cairn_error *error)
{
    return write_request(dir, SAVED, error);
}

bool cairn_stop_must_save(const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    char line[LINE_BYTES];

    (void)cairn_rundir_path(path, dir, RUNDIR_STOP, NULL);
    return cairn_file_read_start(path, line, sizeof line) > 0 && cairn_starts_with(line, MAGIC SAVED " ");
}

cairn_stop_kind cairn_stop_read(const char *dir, char *by, size_t bytes)
{
    char path[CAIRN_PATH_BYTES];
    char line[LINE_BYTES];
    const char *at = line;

    (void)cairn_rundir_path(path, dir, RUNDIR_STOP, NULL);
    const ssize_t length = cairn_file_read_start(path, line, sizeof line);
    if ((length < 0 && errno != EISDIR) || (length > 0 && !cairn_take_text(&at, MAGIC))) {
        return CAIRN_STOP_NONE;
    }
    const char *author = strstr(at, " by ");
    const cairn_rundir_holder holder = cairn_rundir_holder_of(author == NULL ? "" : author + strlen(" by "));
    if (holder.pid > 0) {
        (void)snprintf(by, bytes, "process %ld on %s", (long)holder.pid, holder.host);
    } else {
        (void)snprintf(by, bytes, "somebody");
    }
    return cairn_starts_with(at, "yield") ? CAIRN_STOP_YIELD : CAIRN_STOP_FOR_GOOD;
}

bool cairn_stop_clear(const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    char by[LINE_BYTES];

    (void)cairn_rundir_path(path, dir, RUNDIR_STOP, NULL);
    return cairn_stop_read(dir, by, sizeof by) == CAIRN_STOP_NONE || unlink(path) == 0 || errno == ENOENT;
}

bool cairn_request_dir_of(const char *path, char dir[CAIRN_PATH_BYTES])
{
    char name[CAIRN_RUNDIR_NAME_BYTES];
    char parent[CAIRN_PATH_BYTES];
    const char *rest = cairn_path_base(path);

    (void)cairn_path_parent(dir, path);
    if (cairn_rundir_match(cairn_path_base(dir), RUNDIR_SNAPSHOT_REQUESTS, NULL)) {
        (void)cairn_path_parent(dir, cairn_path_parent(parent, path));
        return true;
    }
    if (cairn_take_text(&rest, cairn_rundir_name(name, RUNDIR_STOP, 0))) {
        return *rest == '\0' || strcmp(rest, ".tmp") == 0; /* of cairn_replace_file */
    }
    return cairn_rundir_match(rest, RUNDIR_SNAPSHOT_REQUESTS, NULL);
}
