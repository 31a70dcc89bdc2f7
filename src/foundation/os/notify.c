#include "foundation/os/notify.h"
#include "foundation/os/debug_log.h"

#include "foundation/os/file.h"
#include "foundation/os/time.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#define WARNING_LABEL  "warning: "
#define READER_SECONDS 1.0
#define POLL_SECONDS   0.001

void cairn_notify_format(cairn_notify_line *line, cairn_notify_level level, const char *source, const char *format,
                         va_list arguments)
{
    char *const text = line->text;

    (void)snprintf(text, sizeof line->text, CAIRN_NOTIFY_PREFIX "%.100s%s", source != NULL ? source : "",
                   source != NULL ? ": " : "");
    line->message = strlen(text);
    char *const end = stpcpy(text + line->message, level == CAIRN_WARNING ? WARNING_LABEL : "");

    (void)vsnprintf(end, sizeof line->text - (size_t)(end - text) - 1, format, arguments);
    line->bytes = strlen(text) + 1;
    memcpy(text + line->bytes - 1, "\n", 2);
}

CAIRN_PRINTF(3, 0)
static void write_message(int fd, cairn_notify_level level, const char *format, va_list arguments)
{
    const int saved = errno;
    cairn_notify_line line;

    cairn_notify_format(&line, level, NULL, format, arguments);
    CAIRN_DEBUG(DEBUG_MESSAGE, "%.*s", (int)(line.bytes - line.message - 1), line.text + line.message);
    if (cairn_write_all(fd, line.text, line.bytes) && level == CAIRN_ERROR) {
        cairn_notify_await_reader(fd);
    }
    errno = saved;
}

void cairn_notify(cairn_notify_level level, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    write_message(STDERR_FILENO, level, format, arguments);
    va_end(arguments);
}

void cairn_notify_to(int fd, cairn_notify_level level, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    write_message(fd, level, format, arguments);
    va_end(arguments);
}

cairn_notify_level cairn_notify_level_of(const char *line, size_t bytes)
{
    static const char start[] = CAIRN_NOTIFY_PREFIX WARNING_LABEL;

    return bytes >= strlen(start) && memcmp(line, start, strlen(start)) == 0 ? CAIRN_WARNING : CAIRN_NOTE;
}

void cairn_notify_await_reader(int fd)
{
    const double deadline = cairn_monotonic() + READER_SECONDS;
    struct stat file;
    int unread = 0;

    while (fstat(fd, &file) == 0 && S_ISFIFO(file.st_mode) && ioctl(fd, FIONREAD, &unread) == 0 && unread > 0 &&
           cairn_monotonic() < deadline) {
        cairn_sleep(POLL_SECONDS);
    }
}
