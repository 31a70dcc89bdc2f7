/* Ends the run. Nothing is flushed, because the journal may no longer answer. */
#include "transparent/undo_files/parts.h"

#include "foundation/os/notify.h"
#include "foundation/rundir/ending.h"

#include <stdarg.h>
#include <unistd.h>

void files_declare_end(const cairn_process *p, int exit_status, const char *text)
{
    cairn_ending ending = {.status = exit_status};

    (void)snprintf(ending.text, sizeof ending.text, "%.680s", text);
    if (exit_status == CAIRN_EXIT_AGAIN || cairn_ending_write(p->dir, p->launch, &ending, NULL) != CAIRN_OK) {
        cairn_notify(CAIRN_ERROR, "%s", ending.text);
    }
}

void files_end(const cairn_process *p, int exit_status, const char *format, ...)
{
    char text[sizeof(cairn_ending)];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    files_declare_end(p, exit_status, text);
    _exit(exit_status);
}

void files_fail(const cairn_process *p, const cairn_error *cause)
{
    files_end(p, cairn_exit_code(cause->status), "rank %u: %s", p->self, cause->text);
}
