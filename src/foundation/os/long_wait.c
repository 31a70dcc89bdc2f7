#include "foundation/os/long_wait.h"

#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/notify.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"

#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define FILE_SECONDS    2.0
#define RETRY_SECONDS   1.0
#define WARNING_SECONDS 15.0
#define MESSAGE_SECONDS 30.0

static int messages = STDERR_FILENO;
static char file[CAIRN_PATH_BYTES];
static atomic_flag is_file_used = ATOMIC_FLAG_INIT;

void cairn_long_wait_report_to(int fd, const char *path)
{
    messages = fd;
    (void)cairn_path_format(file, NULL, "%s", path);
    (void)unlink(file); /* a process that was killed may have left it */
}

/* Returns false if another process has written the file. It is only advice, so it is not synced, and
 * any other failure is ignored. */
static bool write_file(const char *text)
{
    char parent[CAIRN_PATH_BYTES];

    (void)cairn_make_directories_unsynced(cairn_path_parent(parent, file), &(unsigned){0}, &(cairn_error){0});
    int fd = open(file, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, CAIRN_FILE_MODE);

    if (fd < 0) {
        return errno != EEXIST;
    }
    (void)cairn_write_all(fd, text, strlen(text));
    cairn_close(&fd);
    return true;
}

/* Returns the seconds since the first tick. */
static double age_of(cairn_long_wait *wait)
{
    const double now = cairn_monotonic();

    wait->since = wait->since > 0 ? wait->since : now;
    return now - wait->since;
}

static void put_in_file(cairn_long_wait *wait, const char *text)
{
    const double now = cairn_monotonic();

    if (file[0] == '\0' || now < wait->tried_at + RETRY_SECONDS || atomic_flag_test_and_set(&is_file_used)) {
        return;
    }
    wait->tried_at = now;
    wait->is_in_file = write_file(text);
    if (!wait->is_in_file) {
        atomic_flag_clear(&is_file_used);
    }
}

void cairn_long_wait_tick(cairn_long_wait *wait, const char *program, pid_t pid, const char *purpose)
{
    const double age = age_of(wait);
    char text[CAIRN_LONG_WAIT_BYTES];

    if (age < FILE_SECONDS) {
        return;
    }
    (void)snprintf(text, sizeof text, "waiting for %s (pid %d) %s", cairn_path_base(program), (int)pid, purpose);
    put_in_file(wait, text);
    if (!wait->is_quiet && !wait->is_printed && age >= MESSAGE_SECONDS) {
        wait->is_printed = true;
        cairn_notify_to(messages, CAIRN_NOTE, "after %.0f s, Cairn is still %s", age, text);
    }
}

void cairn_long_wait_in_resume(cairn_long_wait *wait, const char *format, ...)
{
    const double age = age_of(wait);
    char text[CAIRN_LONG_WAIT_BYTES] = "waiting for ";
    const size_t length = strlen(text);
    va_list arguments;

    if (age < FILE_SECONDS) {
        return;
    }
    va_start(arguments, format);
    (void)vsnprintf(text + length, sizeof text - length, format, arguments);
    va_end(arguments);
    put_in_file(wait, text);
    if (file[0] != '\0' && !wait->is_in_file) {
        return;
    }
    if (!wait->is_noted) {
        wait->is_noted = true;
        cairn_notify_to(messages, CAIRN_NOTE, "%s", text);
    } else if (!wait->is_quiet && !wait->is_printed && age >= WARNING_SECONDS) {
        wait->is_printed = true; /* the log of a script omits notes */
        cairn_notify_to(messages, CAIRN_WARNING, "after %.0f s, the resume is still %s", age, text);
    }
}

void cairn_long_wait_sleep(double seconds, const char *awaited)
{
    const double end = cairn_monotonic() + seconds;
    cairn_long_wait wait = {.is_quiet = true};

    while (cairn_monotonic() < end) {
        cairn_long_wait_in_resume(&wait, "%s", awaited);
        cairn_sleep(fmin(end - cairn_monotonic(), RETRY_SECONDS));
    }
    cairn_long_wait_end(&wait);
}

void cairn_long_wait_end(cairn_long_wait *wait)
{
    if (wait->is_in_file) {
        (void)unlink(file);
        atomic_flag_clear(&is_file_used);
    }
    *wait = (cairn_long_wait){.is_quiet = wait->is_quiet};
}
