/* The supervisor's standard output, standard error and log. The job's output, the supervisor's own
 * messages and the progress bar pass through here, so that none cuts into another's line. */
#ifndef CAIRN_SUPERVISOR_CONSOLE_H
#define CAIRN_SUPERVISOR_CONSOLE_H

#include "command/supervisor/output/messages.h"
#include "command/supervisor/output_copy.h"
#include "foundation/os/notify.h"
#include "foundation/rundir/event_log.h"
#include "foundation/rundir/inexact.h"

#include <cairn/status.h>
#include <stdbool.h>
#include <stdio.h>

/* The streams of a job script and of its steps are those of a job without Cairn. So Cairn's lines
 * of the level "note" go only to the log, unless they explain why the run cannot continue. */
typedef struct cairn_diversion {
    bool is_on;
    uint32_t step;     /* 0: it is the script's */
    int user;          /* a step's descriptor for the exceptions */
    bool has_sent_bar; /* a step's, to the script's supervisor (display/bar.h) */
    char held[4096];   /* the latest other lines */
} cairn_diversion;

typedef struct cairn_console {
    int out, err;     /* descriptors */
    FILE *log;        /* DIR/log/mpirun.log; NULL until it is open */
    bool timestamps;  /* in a batch job, Cairn's lines on standard error begin with the time */
    bool is_terminal; /* standard error is one */
    bool is_terse;    /* the user has typed `cairn COMMAND`: see "Messages" in running.md */
    bool shows_bar;
    uint32_t bar_step; /* whose bar is shown; 0: this supervisor's */
    double bar_step_at;
    bool out_mid_line, err_mid_line; /* the job's last line on this stream is incomplete */
    uint64_t out_bytes, err_bytes;   /* that have passed through here, without the bar */
    bool notes_first_output;         /* in RUNDIR_PASSED_FILE (output/passed.h) */
    cairn_output_copy copy;          /* of both streams, without the bar */
    cairn_event_log record;          /* of the run's events */
    bool has_advised_start_over;     /* in a message of its own */
    bool has_shown_finding;          /* one that DIR could not take (rundir/inexact.h) */
    bool has_earlier_finding;        /* DIR had one when this supervisor began the run or resumed it */
    bool was_started_twice;          /* and that has caused a finding (output/emptied.h) */
    char last_message[700];          /* its beginning; it says why a supervisor ends unexpectedly */
    cairn_diversion diversion;
    cairn_messages *messages; /* if `err` is a file that the program has got; or NULL */
    bool has_pause_handler;   /* for SIGTSTP, which is blocked except during a write */
    /* Is called if a terminal has hung up. Returns whether the run goes on without it. May be NULL. */
    bool (*leave_terminal)(void);
} cairn_console;

cairn_status cairn_console_open_log(cairn_console *console, const char *dir, cairn_error *error);
void cairn_console_close_log(cairn_console *console);
/* Appends to the log only. */
void cairn_console_log(cairn_console *console, const char *data, size_t bytes);

/* Prints the line "cairn: run: ..." on standard error, without "run: " if the console is terse, and
 * appends it to the log. */
void cairn_console_print(cairn_console *console, cairn_notify_level level, const char *format, ...) CAIRN_PRINTF(3, 4);
/* Records an event of the run with this line as its message, and prints it as a note. An event
 * without a message goes straight to `record`. */
void cairn_console_event(cairn_console *console, const cairn_run_event *event, const char *format, ...)
    CAIRN_PRINTF(3, 4);
/* A finding of this supervisor, for cairn_inexact_record. `file` and `exact` may be NULL. */
cairn_inexact cairn_console_finding(cairn_console *console, const char *file, const char *exact);
/* Prints a note without the log. */
void cairn_console_print_unlogged(cairn_console *console, const char *format, ...) CAIRN_PRINTF(2, 3);

/* Whether standard output is a terminal that has been closed. */
bool cairn_console_has_hung_up(const cairn_console *console);
/* Writes to standard output. Returns false with errno set. */
bool cairn_console_write_out(cairn_console *console, const char *data, size_t bytes);
/* Writes to standard error. A failure is ignored, since it cannot be reported anywhere. */
void cairn_console_write_err(cairn_console *console, const char *data, size_t bytes);

/* Writes whole lines of Cairn's for the user, in spite of a diversion. */
void cairn_console_tell_user(cairn_console *console, const char *data, size_t bytes);
/* Writes the lines that a diversion holds likewise. */
void cairn_console_release(cairn_console *console);

/* Drops them, since they explain nothing that follows. */
void cairn_console_forget(cairn_console *console);

/* Whether a line on standard error would now begin in the middle of one of the job's. */
bool cairn_console_is_mid_line(const cairn_console *console);
/* Shows `text` in place of the previous bar. All other output erases the bar first. */
void cairn_console_show_bar(cairn_console *console, const char *text);
void cairn_console_erase_bar(cairn_console *console);

#endif
