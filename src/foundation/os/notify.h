/* Cairn's messages to the user. Ranks, their tools and the supervisor give each message a level,
 * which decides who sees it. A message is one line, "cairn: [SOURCE: ][warning: ]TEXT", and is
 * written in one piece. The label carries a rank's level through the launcher to the supervisor. */
#ifndef CAIRN_OS_NOTIFY_H
#define CAIRN_OS_NOTIFY_H

#include <cairn/status.h>
#include <stdarg.h>
#include <stddef.h>

#define CAIRN_NOTIFY_PREFIX     "cairn: "
#define CAIRN_NOTIFY_LINE_BYTES 8192

typedef enum cairn_notify_level {
    /* What Cairn does. The log of a job script omits it. */
    CAIRN_NOTE,
    /* Work may be lost, or something needs the user's attention. The user always sees it. A warning
     * is not enough if the result can differ: refuse, or record a finding (rundir/inexact.h). */
    CAIRN_WARNING,
    /* Why a launch or the run ends. Report it before another rank can learn of the failure: the
     * call returns once the launcher has read the line, so ending the job does not lose it. */
    CAIRN_ERROR
} cairn_notify_level;

typedef struct cairn_notify_line {
    char text[CAIRN_NOTIFY_LINE_BYTES]; /* ends with a newline and a NUL; a longer message is cut */
    size_t bytes;
    size_t message; /* the offset of what follows the source */
} cairn_notify_line;

/* `source` may be NULL. */
void cairn_notify_format(cairn_notify_line *line, cairn_notify_level level, const char *source, const char *format,
                         va_list arguments) CAIRN_PRINTF(4, 0);

/* Writes a message to standard error, from any thread. It keeps errno. */
void cairn_notify(cairn_notify_level level, const char *format, ...) CAIRN_PRINTF(2, 3);
/* The same for another descriptor. */
void cairn_notify_to(int fd, cairn_notify_level level, const char *format, ...) CAIRN_PRINTF(3, 4);

/* The level of a line that a rank has written. An error has no label, and counts as a note. */
cairn_notify_level cairn_notify_level_of(const char *line, size_t bytes);

/* If `fd` is a pipe, waits a bounded time until it is empty. A launcher that ends a job drops what
 * it has not read yet. */
void cairn_notify_await_reader(int fd);

#endif
