/* Runs a command of a batch system, and writes it to the debug log with its duration and its reply. */
#ifndef CAIRN_SCHEDULER_CALL_H
#define CAIRN_SCHEDULER_CALL_H

#include "foundation/os/child.h"

/* For a query that a running job waits for. Commands hang for long while their server is down. */
#define CAIRN_SCHEDULER_QUERY_SECONDS 8

typedef struct cairn_scheduler_call {
    cairn_child child;
    double timeout;
    bool with_stderr;
    bool has_user_arguments; /* they may hold the values of variables, so they are not logged */
} cairn_scheduler_call;

/* The result and *output are those of cairn_child_run, but `output` must not be NULL. */
int cairn_scheduler_run(const cairn_scheduler_call *call, char **output, cairn_error *error);
/* Asks on behalf of a running job. Returns the output of a command that has succeeded, to be freed,
 * or NULL. The command prints times in UTC, and in English. */
char *cairn_scheduler_query(const char *const *argv);
/* Runs a command that may take long, and that the signals before a job's end must not interrupt.
 * The result is that of cairn_child_run. It prints as for a query, and `output` may be NULL. */
int cairn_scheduler_request(const char *const *argv, char **output);
/* Reads "SECONDS", "MINUTES:SECONDS", "HOURS:MINUTES:SECONDS", or the last with "DAYS:" before
 * it. */
bool cairn_scheduler_take_time(const char **at, double *seconds);

#endif
