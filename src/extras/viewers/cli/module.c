/* What the viewers add to the cairn command. */
#include "extras/viewers/cli/commands.h"
#include "extras/viewers/export/page.h"
#include "foundation/base/fail.h"
#include "foundation/base/modes.h"
#include "foundation/os/file.h"

#include <errno.h>
#include <fcntl.h>

/* The page lies in DIR, so it has the mode of Cairn's own files. */
static FILE *create_page(const char *path)
{
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, CAIRN_FILE_MODE);
    FILE *const page = fd >= 0 ? fdopen(fd, "w") : NULL;

    if (page == NULL) {
        cairn_close(&fd);
    }
    return page;
}

static cairn_status draw_deadlock(const char *dir, const char *run, const char *data, const char *path,
                                  cairn_error *error)
{
    cairn_trace_set trace = {0};
    cairn_past past = {0};
    cairn_status status = cairn_trace_read(&trace, dir, run, error);

    if (status == CAIRN_OK && !cairn_past_build(&past, trace.lines, trace.line_count)) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "the trace");
    }
    if (status == CAIRN_OK) {
        FILE *const page = create_page(path);

        status = page == NULL ? CAIRN_OK : cairn_trace_draw_deadlock(&trace, &past, dir, data, page, error);
        const bool has_failed = page == NULL || ferror(page) != 0;
        if (((page != NULL && fclose(page) != 0) || has_failed) && status == CAIRN_OK) {
            status = cairn_fail_errno(error, errno, path, "cannot be written");
        }
    }
    cairn_past_free(&past);
    cairn_trace_set_free(&trace);
    return status;
}

const cairn_command_module cairn_command_module_viewers = {
    .commands = {{&cairn_trace_usage, cairn_cli_trace}, {&cairn_scale_usage, cairn_cli_scale}},
    .draw_deadlock = draw_deadlock};
