#include "command/supervisor/output/wrapper.h"

#include "foundation/base/fail.h"
#include "foundation/rundir/output.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>

#define NOTICE_BYTES 64 /* at most */

static void pass_on(cairn_wrapper_output *w, size_t bytes)
{
    if (bytes == 0) {
        return;
    }
    if (w->has_joined) {
        cairn_pack_bytes(&w->ending, w->line, bytes);
    } else if (w->shows_beginning) {
        (void)cairn_console_write_out(w->console, w->line, bytes); /* the next write reports a failure */
    } else {
        cairn_console_write_err(w->console, w->line, bytes);
    }
}

/* A notice may follow a wrapper's incomplete line, or a label of the launcher's. */
static const char *end_line(cairn_wrapper_output *w)
{
    const size_t bytes = w->line_bytes;
    const char *notice = memmem(w->line, bytes, CAIRN_OUTPUT_NOTICE, strlen(CAIRN_OUTPUT_NOTICE));

    w->line[bytes] = '\0';
    w->line_bytes = 0;
    if (notice == NULL) {
        pass_on(w, bytes);
        return NULL;
    }
    if (w->shows_beginning || w->has_joined) {
        pass_on(w, (size_t)(notice - w->line));
    }
    w->has_joined |= strcmp(notice, CAIRN_OUTPUT_JOINED) == 0;
    return notice + strlen(CAIRN_OUTPUT_NOTICE);
}

const char *cairn_wrapper_take(cairn_wrapper_output *w, char byte)
{
    w->line[w->line_bytes++] = byte;
    if (byte == '\n') {
        return end_line(w);
    }
    if (w->line_bytes == sizeof w->line - 1) { /* its last bytes may begin a notice */
        const size_t passed = w->line_bytes - NOTICE_BYTES;

        pass_on(w, passed);
        memmove(w->line, w->line + passed, NOTICE_BYTES);
        w->line_bytes = NOTICE_BYTES;
    }
    return NULL;
}

cairn_status cairn_wrapper_end_launch(cairn_wrapper_output *w, bool has_run_ended, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    pass_on(w, w->line_bytes);
    const char *const text = (const char *)w->ending.data;

    if (!cairn_pack_ok(&w->ending)) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "no memory for what the program's wrapper has printed");
    } else if (w->ending.bytes > 0 && !has_run_ended) {
        cairn_console_write_err(w->console, text, w->ending.bytes);
    } else if (w->ending.bytes > 0 && !cairn_console_write_out(w->console, text, w->ending.bytes)) {
        status = cairn_fail(error, CAIRN_E_IO, "standard output: %s", strerror(errno));
    }
    free(w->ending.data);
    *w = (cairn_wrapper_output){.console = w->console};
    return status;
}
