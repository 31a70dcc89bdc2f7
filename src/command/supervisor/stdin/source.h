/* The supervisor's own standard input, seen through a window that moves forward.
 *
 * The window on a pipe or a socket at first only shows what is waiting there. Nothing is consumed
 * before the window is moved, so a script that reads the same pipe after a job still gets all of
 * it. A terminal is read only while the job is in its foreground.
 *
 * An exact source, as of a command without a launcher, never stops peeking, and its terminal is read
 * only on request.
 *
 * Standard input has one source, which outlasts a second start in the other mode. */
#ifndef CAIRN_SUPERVISOR_STDIN_SOURCE_H
#define CAIRN_SUPERVISOR_STDIN_SOURCE_H

#include "foundation/rundir/stdin/copy.h"

#include <cairn/status.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CAIRN_SOURCE_BYTES (1 << 20) /* the largest pipe that Linux allows an ordinary user */

typedef enum cairn_input_source_kind {
    CAIRN_SOURCE_NONE,
    CAIRN_SOURCE_FILE,
    CAIRN_SOURCE_TERMINAL,
    CAIRN_SOURCE_PIPE,
    CAIRN_SOURCE_SOCKET,
    CAIRN_SOURCE_DEVICE
} cairn_input_source_kind;

typedef struct cairn_input_source {
    cairn_input_source_kind kind;
    int fd;
    int writes;                /* an epoll set that has an event after each write */
    uint64_t start;            /* of the input in a file */
    bool is_peeking;           /* the window has not been consumed */
    bool is_exact;             /* only what the job reads is to be consumed */
    bool wants_line;           /* the job waits for one from an exact terminal */
    bool is_full;              /* the window shows no more until it is moved */
    bool has_ended;            /* nothing follows the window */
    bool is_shared;            /* another process has taken bytes that the window showed */
    uint64_t offset;           /* of the window in the input */
    cairn_input_copy consumed; /* stays open for a second start, which may be in another DIR */
    size_t bytes;
    char data[CAIRN_SOURCE_BYTES];
} cairn_input_source;

cairn_input_source *cairn_input_source_get(void);
/* Sets up a source that is all zeros. */
void cairn_input_source_open(cairn_input_source *source, int fd, cairn_input_source_kind kind);
/* Brings what has arrived into the window, and does not wait. */
cairn_status cairn_input_source_look(cairn_input_source *source, cairn_error *error);
/* Moves the window behind its bytes, and so consumes them. */
void cairn_input_source_move(cairn_input_source *source);
/* The same for so many of them. */
void cairn_input_source_consume(cairn_input_source *source, size_t bytes);
/* A descriptor that becomes readable when a look may find more, or -1. */
int cairn_input_source_descriptor(const cairn_input_source *source);

static inline uint64_t cairn_input_source_seen(const cairn_input_source *source)
{
    return source->offset + source->bytes;
}

#endif
