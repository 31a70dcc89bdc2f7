/* The file is one line: "ID RUN HOST". No session reads that of an earlier one. */
#include "foundation/rundir/steps/session.h"

#include "foundation/base/parse.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#define LINE_BYTES 256

cairn_status cairn_session_begin(const char *dir, const char *run, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char host[CAIRN_HOST_NAME_BYTES];
    char line[LINE_BYTES];
    uint64_t id = 0;
    const cairn_status status = cairn_random(&id, sizeof id, error);

    (void)cairn_rundir_path(path, dir, RUNDIR_SESSION, NULL);
    (void)snprintf(line, sizeof line, "%" PRIu64 " %s %s\n", id | 1, run, cairn_host_name(host));
    return status == CAIRN_OK ? cairn_replace_file(path, line, strlen(line), error) : status;
}

cairn_status cairn_session_read(const char *dir, cairn_script_session *session, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char line[LINE_BYTES];
    const char *at = line;

    cairn_fs_refresh(AT_FDCWD, dir);
    (void)cairn_rundir_path(path, dir, RUNDIR_SESSION, NULL);
    if (!cairn_file_read_line(path, line, sizeof line) || !cairn_take_u64(&at, &session->id) ||
        !cairn_take_text(&at, " ") || strchr(at, ' ') == NULL) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s is missing or damaged", path);
    }
    (void)snprintf(session->run, sizeof session->run, "%.*s", (int)strcspn(at, " "), at);
    (void)snprintf(session->host, sizeof session->host, "%s", strchr(at, ' ') + 1);
    return CAIRN_OK;
}
