#include "foundation/rundir/debugging.h"

#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/workdir.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define LINE_BYTES      (CAIRN_HOST_NAME_BYTES + CAIRN_PATH_BYTES + 80)
#define DEBUGGED_PREFIX "cairn-debugged 1 rank "
#define DEBUGGEE_PREFIX "cairn-debuggee 1 "

static cairn_status write_line(const char *dir, cairn_rundir_entry entry, const char *line, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, dir, entry, NULL);
    return cairn_replace_file(path, line, strlen(line), error);
}

cairn_status cairn_debugging_write(const char *dir, cairn_debugging debugging, cairn_error *error)
{
    char line[LINE_BYTES];

    (void)snprintf(line, sizeof line, DEBUGGED_PREFIX "%" PRIu32 " from %" PRIu64 " since %" PRIu64 "\n",
                   debugging.rank, debugging.from, debugging.since_ns);
    return write_line(dir, RUNDIR_DEBUGGED, line, error);
}

cairn_debugging cairn_debugging_read(const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    char line[LINE_BYTES];
    const char *at = line;
    cairn_debugging found = {0};

    (void)cairn_rundir_path(path, dir, RUNDIR_DEBUGGED, NULL);
    found.is_on = cairn_file_read_line(path, line, sizeof line) && cairn_take_text(&at, DEBUGGED_PREFIX) &&
                  cairn_take_u32(&at, &found.rank) && cairn_take_text(&at, " from ") &&
                  cairn_take_u64(&at, &found.from) && cairn_take_text(&at, " since ") &&
                  cairn_take_u64(&at, &found.since_ns);
    return found;
}

cairn_status cairn_debugging_check_output(const char *dir, const char *path, cairn_error *error)
{
    char name[CAIRN_RUNDIR_NAME_BYTES];
    char copy[CAIRN_PATH_BYTES];
    char real[CAIRN_PATH_BYTES];
    struct stat found;

    (void)cairn_path_format(copy, NULL, "/%s/", cairn_rundir_name(name, RUNDIR_DEBUGGER_COPY, 0));
    const char *const at = strstr(dir, copy);

    if (at == NULL || (stat(path, &found) == 0 && !S_ISREG(found.st_mode))) {
        return CAIRN_OK;
    }
    (void)cairn_path_format(copy, NULL, "%.*s/%s", (int)(at - dir), dir, name);
    return cairn_path_is_within(cairn_workdir_resolve(real, path), copy)
               ? CAIRN_OK
               : cairn_fail(error, CAIRN_E_CORRUPT,
                            "%s is outside the working directory, so the debugger's copy may not change it", path);
}

cairn_status cairn_debuggee_write(const char *dir, const cairn_debuggee *debuggee, cairn_error *error)
{
    char line[LINE_BYTES];

    (void)snprintf(line, sizeof line, DEBUGGEE_PREFIX "%" PRIu32 " %" PRIx64 " %s\n%s", debuggee->pid, debuggee->place,
                   debuggee->host, debuggee->program);
    return write_line(dir, RUNDIR_DEBUGGEE, line, error);
}

bool cairn_debuggee_read(const char *dir, cairn_debuggee *debuggee)
{
    char path[CAIRN_PATH_BYTES];
    char line[LINE_BYTES];
    const char *at = line;

    (void)cairn_rundir_path(path, dir, RUNDIR_STATUS, NULL);
    cairn_fs_refresh(AT_FDCWD, path);
    (void)cairn_rundir_path(path, dir, RUNDIR_DEBUGGEE, NULL);
    if (cairn_file_read_start(path, line, sizeof line) <= 0 || !cairn_take_text(&at, DEBUGGEE_PREFIX) ||
        !cairn_take_u32(&at, &debuggee->pid) || !cairn_take_text(&at, " ") || !cairn_take_hex(&at, &debuggee->place) ||
        !cairn_take_text(&at, " ") || strchr(at, '\n') == NULL) {
        return false;
    }
    (void)snprintf(debuggee->host, sizeof debuggee->host, "%.*s", (int)strcspn(at, "\n"), at);
    (void)cairn_path_format(debuggee->program, NULL, "%s", strchr(at, '\n') + 1);
    return true;
}
