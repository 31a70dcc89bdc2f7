#include "foundation/rundir/findings.h"

#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/line_log.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

static int open_file(const char *dir, int flags)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, dir, RUNDIR_FINDINGS, NULL);
    return open(path, O_RDWR | O_CLOEXEC | flags, CAIRN_FILE_MODE);
}

void cairn_findings_clear(const char *dir)
{
    int fd = open_file(dir, O_CREAT | O_TRUNC);

    cairn_close(&fd);
}

/* Names of communicators and paths are the user's, and may hold the separators. */
static void add_field(cairn_pack *line, const char *text, char end)
{
    for (; *text != '\0'; text++) {
        cairn_pack_printf(line, "%c", *text == '\t' || *text == '\n' ? ' ' : *text);
    }
    cairn_pack_printf(line, "%c", end);
}

bool cairn_findings_append(const char *dir, const cairn_finding *finding)
{
    const int fd = open_file(dir, O_APPEND);
    cairn_pack line = {0};

    if (fd < 0) {
        return false;
    }
    const char *const mistake = finding->keeps_status ? "error" : "mistake";

    add_field(&line, finding->is_warning ? "warning" : mistake, '\t');
    add_field(&line, finding->kind, '\t');
    add_field(&line, finding->text, '\t');
    for (int i = 0; i < 2; i++) {
        cairn_pack_printf(&line, "%" PRIu32 "\t", finding->calls[i].rank);
        add_field(&line, finding->calls[i].function, '\t');
        add_field(&line, finding->calls[i].site, i == 0 ? '\t' : '\n');
    }
    /* On NFS, O_APPEND alone is not atomic. Where there are no locks, nothing may be cut off. */
    const bool is_written =
        cairn_pack_ok(&line) && (cairn_flock(fd, LOCK_EX) ? cairn_line_log_append(fd, NULL, line.data, line.bytes)
                                                          : cairn_write_all(fd, line.data, line.bytes));

    free(line.data);
    return close(fd) == 0 && is_written;
}

static bool parse_call(char **line, cairn_finding_call *call)
{
    const bool has_rank = cairn_parse_u32(strsep(line, "\t"), 0, UINT32_MAX, &call->rank);

    call->function = strsep(line, "\t");
    call->site = strsep(line, "\t");
    return has_rank && call->site != NULL;
}

bool cairn_findings_next(char **at, cairn_finding *finding)
{
    for (char *line; (line = strsep(at, "\n")) != NULL && *at != NULL;) {
        const char *const severity = strsep(&line, "\t");

        finding->is_warning = strcmp(severity, "warning") == 0;
        finding->keeps_status = strcmp(severity, "error") == 0;
        finding->kind = strsep(&line, "\t");
        finding->text = strsep(&line, "\t");
        if (parse_call(&line, &finding->calls[0]) && parse_call(&line, &finding->calls[1]) && line == NULL) {
            return true;
        }
    }
    return false;
}
