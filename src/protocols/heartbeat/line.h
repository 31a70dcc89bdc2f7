/* The line between the root of the tree and a supervisor on the same host. It keeps the root's
 * publications out of DIR, and brings the root the count of rings (rundir/requests/news.h).
 *
 * Each end sends its whole state several times a second, so a lost message does no harm. An end
 * that hears nothing uses the files, as it does when the other is on another host or is of a
 * released version. */
#ifndef CAIRN_HEARTBEAT_LINE_H
#define CAIRN_HEARTBEAT_LINE_H

#include "foundation/os/host/bell.h"
#include "protocols/heartbeat/file.h"

/* After so long without a message, the other end does not count as being here. */
#define BEAT_LINE_SECONDS 1.5

typedef struct beat_line {
    int bell; /* or -1 */
    cairn_bell_address peer;
    double sent_at; /* the root's time of the newest publication that the supervisor has */
} beat_line;

typedef struct beat_message {
    beat_publication publication;
    double filed_at; /* history.now of the last one that this root has written to DIR */
} beat_message;

beat_line beat_line_open(const char *dir, const char *run, uint32_t launch, bool is_supervisor);

/* --- The root's end. --- */
/* Whether more than counters and times has changed. That is written to DIR at once. */
bool beat_has_event(const beat_publication *now, const beat_publication *before);
void beat_line_publish(const beat_line *line, const beat_message *message);
/* Takes the replies, and sets the news of this process. Returns whether the supervisor is here. */
bool beat_line_listen(beat_line *line);

/* --- The supervisor's end. --- */
/* Returns whether *newest has been replaced. */
bool beat_line_take(beat_line *line, beat_message *newest);
void beat_line_reply(const beat_line *line);

#endif
