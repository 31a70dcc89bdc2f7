#include "command/supervisor/console.h"

#include "foundation/os/file.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <stdarg.h>
#include <string.h>

#define CAIRN_PREFIX "cairn: "
#define OWN_PREFIX   CAIRN_PREFIX "run: "
#define LINE_BYTES   8192

cairn_status cairn_console_open_log(cairn_console *console, const char *dir, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    const cairn_status status = cairn_rundir_path(path, dir, RUNDIR_LAUNCHER_LOG, error);

    if (status != CAIRN_OK) {
        return status;
    }
    console->copy.dir = dir;
    console->log = fopen(path, "ae");
    return console->log != NULL ? CAIRN_OK : cairn_fail(error, CAIRN_E_ACCESS, "%s: %s", path, strerror(errno));
}

void cairn_console_close_log(cairn_console *console)
{
    if (console->log != NULL) {
        (void)fclose(console->log);
        console->log = NULL;
    }
}

void cairn_console_log(cairn_console *console, const char *data, size_t bytes)
{
    if (console->log != NULL) {
        (void)fwrite(data, 1, bytes, console->log);
        (void)fflush(console->log);
    }
}

void cairn_console_show_bar(cairn_console *console, const char *text)
{
    (void)dprintf(console->err, "\r%s\033[K", text);
    console->shows_bar = text[0] != '\0';
}

void cairn_console_erase_bar(cairn_console *console)
{
    if (console->shows_bar) {
        cairn_console_show_bar(console, "");
    }
}

bool cairn_console_write_out(cairn_console *console, const char *data, size_t bytes)
{
    cairn_console_erase_bar(console);
    console->out_mid_line = data[bytes - 1] != '\n';
    cairn_output_copy_add(&console->copy, data, bytes);
    return cairn_write_all(console->out, data, bytes);
}

void cairn_console_write_err(cairn_console *console, const char *data, size_t bytes)
{
    char stamp[CAIRN_TIMESTAMP_BYTES];

    if (bytes == 0) {
        return;
    }
    cairn_console_erase_bar(console);
    /* The program's own lines stay as they are. */
    if (console->timestamps && !console->err_mid_line && bytes > strlen(CAIRN_PREFIX) &&
        memcmp(data, CAIRN_PREFIX, strlen(CAIRN_PREFIX)) == 0) {
        (void)dprintf(console->err, "%s ", cairn_timestamp(stamp, time(NULL)));
    }
    cairn_output_copy_add(&console->copy, data, bytes);
    (void)cairn_write_all(console->err, data, bytes);
    console->err_mid_line = data[bytes - 1] != '\n';
}

static void print_line(cairn_console *console, const char *text, bool is_logged)
{
    char line[LINE_BYTES + sizeof OWN_PREFIX];

    (void)snprintf(line, sizeof line, OWN_PREFIX "%s\n", text);
    if (console->out_mid_line || console->err_mid_line) {
        cairn_console_write_err(console, "\n", 1);
        console->out_mid_line = false;
    }
    cairn_console_write_err(console, line, strlen(line));
    if (is_logged) {
        (void)snprintf(console->last_message, sizeof console->last_message, "%s", text);
        cairn_console_log(console, line, strlen(line));
    }
}

void cairn_console_print_unlogged(cairn_console *console, const char *text)
{
    print_line(console, text, false);
}

void cairn_console_print(cairn_console *console, const char *format, ...)
{
    char text[LINE_BYTES];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    print_line(console, text, true);
}

void cairn_console_event(cairn_console *console, const cairn_run_event *event, const char *format, ...)
{
    cairn_run_event recorded = *event;
    char text[LINE_BYTES];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    recorded.message = text;
    cairn_event_log_add(&console->record, &recorded);
    print_line(console, recorded.message, true);
}
