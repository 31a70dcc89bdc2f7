/* The rehearsal of an unmodified job. The job runs three times where the user has started it, and
 * its files are put back after each run. A file calls only those above it:
 *
 *   timings.c   finds the numbers of a line that come from a clock
 *   contents.c  compares the three versions of one file
 *   run.c       one run, with its snapshots and kills
 *   judge.c     compares all results, and gives the verdict
 *   report.c    prints it
 *
 * ../session.c has the order of the runs. */
#ifndef CAIRN_CLI_REHEARSE_UNMODIFIED_H
#define CAIRN_CLI_REHEARSE_UNMODIFIED_H

#include "command/cli/rehearse/files.h"
#include "command/cli/rehearse/rehearse.h"
#include "command/cli/rehearse/unmodified/contents.h"

#define REHEARSAL_RUN_DIR "run"

typedef struct job_run {
    char dir[CAIRN_PATH_BYTES]; /* of its results */
    char output[CAIRN_PATH_BYTES], errors[CAIRN_PATH_BYTES];
    int exit_status;
    bool is_cut;      /* by the time limit */
    bool names_state; /* a program behind a wrapper has called cairn_init */
    bool is_serial;   /* no launcher has run */
    double seconds;
    job_files files;
} job_run;

typedef struct job_result {
    const char *path; /* NULL: standard output */
    comparison found;
} job_result;

typedef struct job_rehearsal {
    const rehearse_settings *settings;
    char dir[CAIRN_PATH_BYTES];
    char workdir[CAIRN_PATH_BYTES];
    off_t input_offset;
    time_span span;
    job_run runs[VERSIONS];

    unsigned resumes;
    job_files before_snapshot, at_kill; /* the first ones */
    uint64_t output_at_kill;
    char obstacle[sizeof(cairn_error)]; /* why the job cannot be saved, or "" */

    verdict verdict;
    cairn_error reason;
    job_result *results;
    size_t result_count;
    char kept[CAIRN_PATH_BYTES]; /* where the runs' results stay, or "" */
} job_rehearsal;

/* --- run.c --- */
/* Succeeds whatever the job's exit status is. In any case none of its processes is left. */
cairn_status job_run_perform(job_rehearsal *r, version which, cairn_error *error);

/* --- judge.c --- */
/* Sets the verdict, and returns false. */
bool job_conclude(job_rehearsal *r, verdict result, const char *format, ...) CAIRN_PRINTF(3, 4);
/* Returns false if the end of this run decides the rehearsal. */
bool job_judge_end(job_rehearsal *r, version which);
void job_judge_results(job_rehearsal *r);
/* A path as the user would write it. */
const char *job_shown_path(const job_rehearsal *r, const char *path);

/* --- report.c --- */
/* Returns the exit status. */
int job_report(const job_rehearsal *r);

#endif
