#include "command/supervisor/console.h"

#include "command/scheduler/job.h"
#include "command/supervisor/output/file.h"
#include "command/supervisor/output/neighbours.h"
#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/debug.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/spool.h"
#include "foundation/rundir/unfit.h"

#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdarg.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define SOURCE     "run"
#define OWN_PREFIX CAIRN_NOTIFY_PREFIX SOURCE ": "

cairn_status cairn_console_open_log(cairn_console *console, const char *dir, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    const cairn_status status = cairn_rundir_path(path, dir, RUNDIR_LAUNCHER_LOG, error);

    if (status != CAIRN_OK) {
        return status;
    }
    console->copy.dir = dir;
    cairn_rundir_debug_open(dir, console->diversion.step != 0);
    int fd = open(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, CAIRN_FILE_MODE);

    console->log = fd >= 0 ? fdopen(fd, "a") : NULL;
    if (console->log == NULL) {
        cairn_close(&fd);
    }
    return console->log != NULL ? CAIRN_OK : cairn_fail(error, CAIRN_E_ACCESS, "%s: %s", path, strerror(errno));
}

void cairn_console_close_log(cairn_console *console)
{
    if (console->log != NULL) {
        (void)fclose(console->log);
        console->log = NULL;
    }
}

/* The log repeats the ranks' standard error, so it can have any size. */
static void leave_reserve(const cairn_console *console, size_t bytes)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, console->copy.dir, RUNDIR_LAUNCHER_LOG, NULL);
    if (!cairn_log_must_shrink(path, fileno(console->log), bytes)) {
        return;
    }
    if (ftruncate(fileno(console->log), 0) == 0) {
        (void)fputs(OWN_PREFIX "the earlier lines were dropped, since the disk was nearly full\n", console->log);
        (void)fflush(console->log);
    }
}

void cairn_console_log(cairn_console *console, const char *data, size_t bytes)
{
    if (console->log != NULL) {
        (void)fwrite(data, 1, bytes, console->log);
        (void)fflush(console->log);
        leave_reserve(console, bytes);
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

/* Ctrl-Z also stops a pager, and the shell then waits for this process to stop. So the signal must
 * get through while a write is blocked. */
static bool write_to(const cairn_console *console, int fd, const char *data, size_t bytes)
{
    sigset_t stop;
    sigset_t before;

    if (!console->has_pause_handler) {
        return cairn_write_all(fd, data, bytes);
    }
    (void)sigemptyset(&stop);
    (void)sigaddset(&stop, SIGTSTP);
    (void)sigprocmask(SIG_UNBLOCK, &stop, &before);
    const bool is_written = cairn_write_all(fd, data, bytes);

    (void)sigprocmask(SIG_SETMASK, &before, NULL);
    return is_written;
}

bool cairn_console_has_hung_up(const cairn_console *console)
{
    struct pollfd out = {.fd = console->out};
    struct stat about;

    return fstat(out.fd, &about) == 0 && S_ISCHR(about.st_mode) && poll(&out, 1, 0) > 0 && (out.revents & POLLHUP) != 0;
}

bool cairn_console_write_out(cairn_console *console, const char *data, size_t bytes)
{
    cairn_console_erase_bar(console);
    console->out_mid_line = data[bytes - 1] != '\n';
    if (console->notes_first_output) {
        char path[CAIRN_PATH_BYTES];

        console->notes_first_output = false;
        (void)cairn_rundir_path(path, console->copy.dir, RUNDIR_PASSED_FILE, NULL);
        cairn_output_file_remember(path, console->out,
                                   cairn_output_extent_of(cairn_output_fd_offset(console->out), data, bytes));
    }
    cairn_output_copy_add(&console->copy, data, bytes);
    console->out_bytes += bytes;
    return write_to(console, console->out, data, bytes);
}

static void put_err(cairn_console *console, const char *data, size_t bytes)
{
    if (cairn_messages_take(console->messages, data, bytes)) {
        return;
    }
    if (console->messages != NULL) { /* the program may have left its position anywhere */
        (void)lseek(console->err, 0, SEEK_END);
    }
    (void)write_to(console, console->err, data, bytes);
}

static void write_err(cairn_console *console, const char *data, size_t bytes)
{
    char stamp[CAIRN_TIMESTAMP_BYTES];

    if (bytes == 0) {
        return;
    }
    cairn_console_erase_bar(console);

    const bool is_message =
        bytes > strlen(CAIRN_NOTIFY_PREFIX) && memcmp(data, CAIRN_NOTIFY_PREFIX, strlen(CAIRN_NOTIFY_PREFIX)) == 0;
    /* On NFS a message would overwrite the lines of other jobs. Unlocking stores it. */
    const bool is_locked = is_message && cairn_neighbours_may_append(console->err) &&
                           cairn_appenders_may_collide(console->err) &&
                           cairn_append_lock(console->err, CAIRN_APPEND_LOCK_SECONDS);

    if (is_message && memmem(data, bytes, CAIRN_INEXACT_LABEL, strlen(CAIRN_INEXACT_LABEL)) != NULL) {
        console->has_shown_finding = true;
    }
    /* The program's own lines stay as they are. */
    if (console->timestamps && !console->err_mid_line && is_message) {
        const size_t length = strlen(cairn_timestamp(stamp, time(NULL)));

        stamp[length] = ' ';
        put_err(console, stamp, length + 1);
        console->err_bytes += length + 1;
    }
    console->err_bytes += bytes;
    cairn_output_copy_add(&console->copy, data, bytes);
    put_err(console, data, bytes);
    if (is_locked) {
        cairn_append_unlock(console->err);
    }
    console->err_mid_line = data[bytes - 1] != '\n';
}

/* What goes into a pipe may reach the same terminal or file. */
bool cairn_console_is_mid_line(const cairn_console *console)
{
    return console->err_mid_line ||
           (console->out_mid_line && !(console->is_terminal && cairn_output_fd_is_file(console->out)));
}

static void end_open_line(cairn_console *console)
{
    if (cairn_console_is_mid_line(console)) {
        write_err(console, "\n", 1);
        console->out_mid_line = false;
    }
}

/* ---------------------------------------------------------------- scripts and steps */

/* Once a host has proved unfit, `cairn sbatch` asks for others, or says itself why it cannot. */
static bool is_start_void(const cairn_console *console)
{
    cairn_strings unfit = {0};

    if (console->copy.dir != NULL) {
        cairn_unfit_read(console->copy.dir, cairn_scheduler_this_start().id, &unfit);
    }
    const bool is_void = unfit.count > 0;

    cairn_strings_free(&unfit);
    return is_void;
}

/* The pipe from a step is shared with the others, and takes so much in one piece. */
static void tell_line(cairn_console *console, const char *line, size_t bytes)
{
    const char *text = line;
    char named[PIPE_BUF];

    if (console->diversion.step == 0) {
        if (!is_start_void(console)) {
            end_open_line(console);
            write_err(console, line, bytes);
        }
        return;
    }
    (void)(cairn_take_text(&text, OWN_PREFIX) || cairn_take_text(&text, CAIRN_NOTIFY_PREFIX));
    const size_t length = bytes - (size_t)(text - line) - (line[bytes - 1] == '\n');
    (void)snprintf(named, sizeof named, CAIRN_NOTIFY_PREFIX "step %u: %.*s\n", console->diversion.step,
                   (int)(length < sizeof named - 32 ? length : sizeof named - 32), text);
    (void)cairn_write_all(console->diversion.user, named, strlen(named));
}

void cairn_console_tell_user(cairn_console *console, const char *data, size_t bytes)
{
    for (size_t length; bytes > 0; data += length, bytes -= length) {
        const char *const newline = memchr(data, '\n', bytes);

        length = newline != NULL ? (size_t)(newline + 1 - data) : bytes;
        tell_line(console, data, length);
    }
}

static void divert(cairn_console *console, cairn_notify_level level, const char *line, size_t bytes)
{
    char *const held = console->diversion.held;

    if (level == CAIRN_ERROR) {
        cairn_console_release(console);
    }
    if (level != CAIRN_NOTE) {
        cairn_console_tell_user(console, line, bytes);
        return;
    }
    cairn_output_copy_add(&console->copy, line, bytes);
    while (strlen(held) + bytes >= sizeof console->diversion.held && held[0] != '\0') {
        const char *const rest = held + strcspn(held, "\n") + (strchr(held, '\n') != NULL);

        memmove(held, rest, strlen(rest) + 1);
    }
    (void)cairn_text_append(held, sizeof console->diversion.held, "%.*s", (int)bytes, line);
}

void cairn_console_release(cairn_console *console)
{
    const char *const held = console->diversion.held;

    cairn_console_tell_user(console, held, strlen(held));
    cairn_console_forget(console);
}

void cairn_console_forget(cairn_console *console)
{
    console->diversion.held[0] = '\0';
}

/* ---------------------------------------------------------------- lines */

/* Whether a line of the ranks only adds details to another line about the same event. */
static bool is_detail(const char *data, size_t bytes)
{
    static const char *const patterns[] = {"cairn: restarted from snapshot *", "cairn: snapshots: *",
                                           "cairn: snapshots without a whole copy: *",
                                           "cairn: rank *: the program was killed (*"};
    char line[256];

    if (bytes >= sizeof line || memchr(data, '\n', bytes) != data + bytes - 1) {
        return false;
    }
    (void)snprintf(line, sizeof line, "%.*s", (int)bytes, data);
    for (size_t i = 0; i < CAIRN_COUNT_OF(patterns); i++) {
        if (fnmatch(patterns[i], line, 0) == 0) {
            return true;
        }
    }
    return false;
}

void cairn_console_write_err(cairn_console *console, const char *data, size_t bytes)
{
    if (console->is_terse && is_detail(data, bytes)) {
        return; /* the log has it */
    }
    if (console->diversion.is_on && bytes > strlen(CAIRN_NOTIFY_PREFIX) &&
        memcmp(data, CAIRN_NOTIFY_PREFIX, strlen(CAIRN_NOTIFY_PREFIX)) == 0) {
        divert(console, cairn_notify_level_of(data, bytes), data, bytes);
    } else {
        write_err(console, data, bytes);
    }
}

CAIRN_PRINTF(4, 0)
static void print_line(cairn_console *console, cairn_notify_line *line, cairn_notify_level level, const char *format,
                       va_list arguments)
{
    cairn_notify_format(line, level, SOURCE, format, arguments);
    char shown[sizeof line->text];

    (void)stpcpy(stpcpy(shown, console->is_terse ? CAIRN_NOTIFY_PREFIX : OWN_PREFIX), line->text + line->message);
    if (console->diversion.is_on) {
        divert(console, level, shown, strlen(shown));
    } else {
        end_open_line(console);
        write_err(console, shown, strlen(shown));
    }
}

void cairn_console_print_unlogged(cairn_console *console, const char *format, ...)
{
    cairn_notify_line line;
    va_list arguments;

    va_start(arguments, format);
    print_line(console, &line, CAIRN_NOTE, format, arguments);
    va_end(arguments);
}

void cairn_console_print(cairn_console *console, cairn_notify_level level, const char *format, ...)
{
    cairn_notify_line line;
    va_list arguments;

    va_start(arguments, format);
    print_line(console, &line, level, format, arguments);
    va_end(arguments);
    cairn_console_log(console, line.text, line.bytes);
    console->has_advised_start_over |= strstr(line.text, "--start-over") != NULL;
    (void)snprintf(console->last_message, sizeof console->last_message, "%.*s", (int)(line.bytes - line.message - 1),
                   line.text + line.message);
    CAIRN_DEBUG(DEBUG_MESSAGE, "%.*s", (int)(line.bytes - line.message - 1), line.text + line.message);
}

static void warn(void *context, const char *text)
{
    cairn_console_print(context, CAIRN_WARNING, "%s", text);
}

cairn_inexact cairn_console_finding(cairn_console *console, const char *file, const char *exact)
{
    return (cairn_inexact){.dir = console->copy.dir, .file = file, .exact = exact, .warn = warn, .context = console};
}

void cairn_console_event(cairn_console *console, const cairn_run_event *event, const char *format, ...)
{
    cairn_run_event recorded = *event;
    char text[CAIRN_NOTIFY_LINE_BYTES];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    recorded.message = text;
    cairn_event_log_add(&console->record, &recorded);
    cairn_console_print(console, CAIRN_NOTE, "%s", text);
}
