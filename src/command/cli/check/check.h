/* `cairn check` tries whether Cairn works on the hosts and in the directory that a run would have.
 * Every launch is a `cairn run` with the user's options. This process never touches DIR and waits
 * for nothing without a deadline, since a host, the launcher or the file system may hang.
 *
 *   command.c   the options and the help
 *   check.c     the order of the stages, and their share of the time
 *   children.c  `cairn run` as a child; directories that remove themselves
 *   probes.c    launches command/probe, and reads what it reports
 *   trials.c    a snapshot, a kill and a restore in each mode
 *   findings.c  judges what the ranks of the transparent trial have found
 *   advice.c    the speed of DIR, and the options that follow from it
 *   report.c    groups equal results, and prints them */
#ifndef CAIRN_CLI_CHECK_H
#define CAIRN_CLI_CHECK_H

#include "command/cli/common.h"
#include "command/cli/run/settings.h"
#include "command/site/result.h"

enum { CHECK_EXIT_IMPOSSIBLE = 1, CHECK_EXIT_WEAKER = 4 };

typedef struct check_settings {
    run_settings run; /* first, since the options of `cairn run` are stored by their offsets */
    const char *memory_text, *mode;
    double timeout;
    bool json;

    char dir[CAIRN_PATH_BYTES];
    uint64_t memory; /* 0: each host's limit */
    unsigned modes;
} check_settings;

/* A temporary directory, and the child that removes it. */
typedef struct check_scratch {
    char path[CAIRN_PATH_BYTES];
    pid_t remover; /* 0: none */
    int socket;
} check_scratch;

typedef struct check {
    const check_settings *settings;
    double deadline; /* for the last stage; cleaning up comes after it */
    char programs[CAIRN_PATH_BYTES];
    check_scratch in_dir, on_host;

    cairn_nodelist expected; /* the hosts, if the hostfile or Slurm names them */
    uint32_t ranks;          /* of the probes */
    bool maps_by_node;

    json_t *results; /* those of probes have "hosts" */
    json_t *groups;  /* the same objects by their contents */
    json_t *hosts;   /* the facts of each, by its name */
    json_t *advice;  /* NULL: the speed is unknown */
} check;

/* --- children.c --- */
/* From now on SIGINT, SIGTERM and SIGHUP end every wait but those of cleaning up. */
void check_catch_signals(void);
int check_caught_signal(void); /* 0: none */

typedef struct check_run {
    const char *dir;
    uint32_t ranks;
    const char *container;        /* or NULL */
    const char *const *arguments; /* more options, "--" and the job */
    double deadline;
    /* Gets each line of both streams. Returns whether it was the job's own. */
    bool (*take_line)(struct check_run *run, const char *line);
    void *context;

    pid_t pid;
    bool is_abandoned;  /* take_line sets this to end the run */
    int exit_status;    /* -1: it was ended from here */
    char messages[900]; /* the other lines, as far as they fit */
} check_run;

void check_launch(const check *c, check_run *run);

/* Creates a directory in `parent`, or in the nearest one above it that exists. It is removed even
 * if this process is killed. CAIRN_E_TIMEOUT: the file system hangs. */
cairn_status check_scratch_create(check_scratch *scratch, const char *parent, double deadline, cairn_error *error);
/* Returns false if the directory is still there. */
bool check_scratch_remove(check_scratch *scratch, double deadline);
/* Returns false if reading the file does not end in time. */
bool check_file_responds(const char *path, double deadline);

/* --- probes.c, trials.c: these return whether Cairn can run --- */
bool check_probe(check *c, bool has_dir, double deadline);
bool check_trial(check *c, cairn_probe_mode mode, double deadline);

/* --- findings.c --- */
typedef struct check_findings {
    json_t *ranks;     /* an array of their objects (site/protocol.h) */
    char cause[256];   /* of a fallback to the companions */
    char unused[1024]; /* the warning of a network card */
} check_findings;

/* Returns whether the line was a finding. */
bool check_take_finding(check_findings *found, const char *line);
void check_judge_findings(check *c, check_findings *found);

/* --- advice.c --- */
void check_advise(check *c);
void check_print_advice(const json_t *advice);

/* --- report.c --- */
/* Adds a host's results. */
void check_merge(check *c, const char *host, const json_t *results);
/* Whether a result says so. `topic` NULL: any. */
bool check_is_impossible(const check *c, const char *topic);
/* Returns the exit status. */
int check_report(const check *c);

/* --- check.c --- */
int check_site(const check_settings *settings);

#endif
