/* Splits the launcher's standard error into the job's own output, which the user sees, and the
 * messages of the launcher, of Open MPI's libraries and of Slurm, which report.h parses. The log
 * gets both. A message that cuts into a line of the job is hidden only if it arrives in one
 * chunk. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_FILTER_H
#define CAIRN_SUPERVISOR_LAUNCHER_FILTER_H

#include "command/supervisor/console.h"
#include "command/supervisor/launcher/report.h"

/* Set the first two fields, and leave the others zero. */
typedef struct cairn_filter {
    cairn_console *console;
    cairn_report *report;
    char pending[65536]; /* input that cannot be classified yet */
    size_t pending_bytes;
    double pending_since;
    bool after_launcher; /* the last thing consumed was a message of the launcher itself */
    bool hides_newline;  /* such a message has cut off the end of a hidden line */
} cairn_filter;

void cairn_filter_feed(cairn_filter *filter, const char *data, size_t bytes, double now);
/* Classifies pending input that has waited long enough. Call it several times a second. */
void cairn_filter_poll(cairn_filter *filter, double now);
/* Classifies all pending input, at the end of the stream. */
void cairn_filter_finish(cairn_filter *filter);
/* Moves the one message that the launcher prints on standard output from a chunk of that stream to
 * the log. Returns the number of bytes that are left. */
size_t cairn_filter_output(const cairn_filter *filter, char *data, size_t bytes);

/* For readers of the log. Whether a line is the launcher's, or a rule around one of its messages. */
bool cairn_filter_is_launchers(const char *line);
bool cairn_filter_is_rule(const char *line);

#endif
