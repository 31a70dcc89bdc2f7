/* `cairn rehearse` runs a program with named state several times, each time by `cairn run` with a
 * plan of snapshots (rank/snapshot/rehearsal.c), and compares the snapshots of equal steps.
 *
 *   files.c     takes a run's results, and puts the user's files back
 *   watch.c     saves those files before a run changes them
 *   launch.c    one run, and its snapshots
 *   compare.c   the named state of two snapshots
 *   report.c    the result, as text or JSON
 *   rehearse.c  which runs there are, and what is compared
 *   session.c   the directory and the process of every rehearsal
 *   command.c   the options and the help
 *
 * unmodified/ rehearses all other jobs. */
#ifndef CAIRN_CLI_REHEARSE_H
#define CAIRN_CLI_REHEARSE_H

#include "command/cli/common.h"
#include "command/cli/run/settings.h"
#include "foundation/os/child.h"

#include <regex.h>

#define SIGNAL_STATUS 128
#define NO_STEP       UINT64_MAX /* of event style, and of an option that was not given */
#define NEIGHBOURS    4          /* the steps in the middle at which a run takes snapshots */
#define RESTARTS_MAX  2          /* from neighbouring steps, for buffers that alternate */

/* The exit statuses. */
typedef enum verdict {
    VERDICT_EXACT = 0,
    VERDICT_DIFFERS = 1,
    VERDICT_UNREPEATABLE = 4,
    VERDICT_UNKNOWN = 5,
    VERDICT_UNFINISHED = 6, /* this is for unmodified jobs */
    VERDICT_UNRESTORED = 7,
    VERDICT_NAMES_STATE = 8 /* is never reported: the verdict is that on the named state */
} verdict;

typedef struct rehearse_settings {
    run_settings run; /* first, since the options of `cairn run` are stored by their offsets */
    uint64_t at, until;
    double seconds;
    uint32_t restart_ranks;
    const char *ignore, *ignore_lines;
    regex_t ignored_lines;
    bool json, keep_files, restore;
    bool is_unmodified;
    cairn_strings passed; /* to every `cairn run`: "NAME" or "NAME=VALUE" */
} rehearse_settings;

/* How one name compares in two snapshots. */
typedef struct state_result {
    char name[CAIRN_NAME_MAX + 1];
    cairn_type type;
    bool is_bytes;  /* saved by callbacks */
    bool is_scalar; /* on every rank */
    bool is_skipped;
    uint64_t elements, differing;
    uint32_t ranks; /* on which it differs; 0: it is equal */
    /* The first difference: of an element, or else of the layout. */
    uint32_t rank;
    char element[200], expected[240], found[240];
    double largest; /* of floating-point values */
    uint64_t from_step, step;
} state_result;

typedef struct state_results {
    state_result *items;
    size_t count, capacity;
} state_results;

typedef struct rehearsal {
    const rehearse_settings *settings;
    const char *session;        /* the directory with the originals of the user's files */
    char dir[CAIRN_PATH_BYTES]; /* of all its runs, in that one */
    off_t input_offset;

    verdict verdict;
    cairn_error reason; /* why nothing can be said, or how the restart has failed; or "" */
    uint32_t ranks;
    uint64_t until;
    uint64_t restarts[RESTARTS_MAX]; /* their steps */
    uint32_t restart_count;
    state_results changes; /* from the restarts' steps to the last one, in an undisturbed run */
    state_results differences;
} rehearsal;

/* --- watch.c --- */
typedef struct file_watch file_watch;

/* Sets the child up so that it and its descendants change no file whose original is not saved.
 * *out is NULL if the job needs no watch. */
cairn_status file_watch_begin(const rehearsal *r, cairn_child *child, file_watch **out, cairn_error *error);
/* Fails once a file could not be saved. The job then waits for ever. These two accept NULL. */
cairn_status file_watch_check(const file_watch *watch, cairn_error *error);
void file_watch_end(file_watch *watch);

/* --- launch.c --- */
/* The snapshots that a run takes, and where it stops (rank/snapshot/rehearsal.c). */
typedef struct trial_plan {
    uint64_t points; /* it stops after so many safe points, */
    double seconds;  /* or after this time; 0: no such limit */
    uint64_t from;   /* the step from which these count */
    uint64_t steps[NEIGHBOURS + 2];
    size_t step_count;
} trial_plan;

typedef struct trial {
    const char *name; /* of its directory */
    trial_plan plan;
    bool takes_final;
    const char *from; /* a snapshot, or NULL */

    char dir[CAIRN_PATH_BYTES];
    int exit_status;
    char errors[2048];    /* the last lines of its standard error */
    cairn_entry *entries; /* all in its directory */
    size_t entry_count;
    const cairn_commit **snapshots; /* those that it has taken itself, oldest first */
    size_t count;
} trial;

/* From now on a signal ends the current run, and CAIRN_E_STOPPED is returned. */
void rehearse_catch_signals(void);
int rehearse_caught_signal(void); /* 0: none */
/* As cairn_child_wait. A caught signal reaches the child as SIGTERM. */
int rehearse_await(pid_t child);
/* It leaves the child to be waited for. */
bool rehearse_has_ended(pid_t child);
/* This process adopts what the job leaves behind, which must not write to restored files. */
void rehearse_end_orphans(void);
void rehearse_read_last_lines(int fd, char *text, size_t capacity);
/* Writes and returns where a rehearsal has its directory: beside --dir, which all hosts reach. */
const char *rehearse_parent(char parent[CAIRN_PATH_BYTES], const rehearse_settings *settings);
/* Succeeds whatever the run's exit status is. Free the trial in either case. */
cairn_status trial_run(const rehearsal *r, trial *t, cairn_error *error);
void trial_free(const rehearsal *r, trial *t);

/* --- compare.c --- */
typedef struct snapshot_at {
    const char *dir;
    const cairn_commit *commit;
} snapshot_at;

/* `results` gets an item for each name but Cairn's own. `ignore`: names, separated by commas, or
 * NULL. */
cairn_status rehearse_compare(snapshot_at expected, snapshot_at found, const char *ignore, state_results *results,
                              cairn_error *error);
state_result *rehearse_find(const state_results *results, const char *name);

/* --- report.c --- */
const char *rehearse_verdict_name(verdict result);
/* Returns the exit status. */
int rehearse_report(const rehearsal *r);

/* --- rehearse.c --- */
/* Sets the verdict. The caller puts the files back, and frees the two lists. */
void rehearse_named(rehearsal *r);

/* --- session.c --- */
/* Also carries out --restore. Returns the exit status. */
int rehearse(const rehearse_settings *settings);

#endif
