/* Lines of `cairn run` itself: on stderr, and in DIR/log/mpirun.log. */
#include "os/paste.h"
#include "supervisor/run.h"

#include <errno.h>
#include <stdarg.h>
#include <string.h>
#include <time.h>

double cairn_run_now(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + 1e-9 * (double)now.tv_nsec;
}

bool cairn_run_path(const cairn_run *run, char *path, size_t bytes, const char *name)
{
    int length = snprintf(path, bytes, "%s/%s", run->options.dir, name);

    return length > 0 && (size_t)length < bytes;
}

cairn_status cairn_run_log_open(cairn_run *run, cairn_error *error)
{
    char path[PATH_MAX];

    if (!cairn_run_path(run, path, sizeof path, "log/mpirun.log")) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: the path is too long", run->options.dir);
    }
    run->log.file = fopen(path, "ae");
    return run->log.file != NULL ? CAIRN_OK : cairn_fail(error, CAIRN_E_ACCESS, "%s: %s", path, strerror(errno));
}

void cairn_run_log_close(cairn_run *run)
{
    if (run->log.file != NULL) {
        fclose(run->log.file);
    }
    run->log.file = NULL;
}

void cairn_run_bar_clear(cairn_run *run)
{
    if (run->bar.drawn) {
        fputs("\r\033[K", stderr);
        fflush(stderr);
        run->bar.drawn = false;
    }
}

void cairn_run_say(cairn_run *run, const char *format, ...)
{
    char text[4096], stamp[CAIRN_RUN_STAMP_BYTES];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    cairn_run_bar_clear(run);
    fprintf(stderr, "%s%scairn: run: %s\n", run->launch.filter.middle || run->launch.output_middle ? "\n" : "",
            cairn_run_stamp(stamp, run->log.stamps), text);
    run->launch.filter.middle = false;
    run->launch.output_middle = false;
    if (run->log.file != NULL) {
        fprintf(run->log.file, "cairn: run: %s\n", text);
        fflush(run->log.file);
    }
}

int cairn_run_usage(const char *format, const char *text)
{
    fputs("cairn: run: ", stderr);
    fprintf(stderr, format, text);
    fprintf(stderr, " (see %s run --help)\n", cairn_cli_self());
    return CAIRN_EXIT_USAGE;
}
