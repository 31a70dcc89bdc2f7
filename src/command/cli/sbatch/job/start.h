/* One start of a job of `cairn sbatch`, as the files of this directory share it. */
#ifndef CAIRN_CLI_SBATCH_JOB_START_H
#define CAIRN_CLI_SBATCH_JOB_START_H

#include "command/cli/sbatch/chain.h"
#include "command/cli/sbatch/job/clock.h"
#include "command/cli/sbatch/job/course.h"

#define NOTE(...) slurm_log(j->log, j->start.id, __VA_ARGS__)

typedef struct job {
    batch_submission submission;
    batch_state state;
    cairn_scheduler_start start;
    char dir[CAIRN_PATH_BYTES], log[CAIRN_PATH_BYTES];
    bool is_first_start; /* of this submission */
    sigset_t signals;
    pid_t supervisor;
    bool is_stopping;
    bool has_whole_log;  /* the supervisor has written the earlier output to a new log too */
    int run_status;      /* of that supervisor */
    cairn_strings unfit; /* "HOST=CAUSE" for the hosts that it could not resume the run on */
    job_course course;
    char excess[SUBMITTER_CAUSE_BYTES]; /* the limit for which the system is ending the job, or "" */
    job_clock clock;
    double silent_since;      /* when a requeue first got no reply; 0: never */
    double asked_at;          /* when the script was found to have asked for its requeue; 0: it has not */
    bool is_script_signalled; /* since then */
} job;

/* --- begin.c --- */
/* Finds DIR, and reads the state. */
cairn_status job_enter_dir(job *j, cairn_error *error);
cairn_status job_store_submission(job *j, cairn_error *error);
/* Adds this start to the state, in memory. */
void job_note_start(job *j);

/* --- total.c --- */
/* Asks when the allocation ends. */
void job_start_clock(job *j);
/* Adds the previous start to the time that the run has used, in memory, and sets the clock by
 * that. */
void job_count_time(job *j);
/* Call it when the allocation's length has changed. */
void job_set_total_end(job *j);
bool job_is_out_of_time(const job *j);

/* --- watch.c --- */
/* Returns the supervisor's exit status when it has ended. */
int job_watch(job *j);
/* Shows the last snapshot in the queue, while the job waits there. */
void job_leave_comment(const job *j);

/* --- unfit.c: the first three change the state only in memory --- */
/* Adds this start's nodes, before the start is counted. */
void job_note_nodes(job *j);
void job_note_unfit(job *j);
/* Chooses the nodes that further starts exclude. Returns false if too few would be left. */
bool job_choose_nodes(job *j);
/* Whether the last start that the state counts could not resume the run. */
bool job_follows_unfit_start(const job *j);
/* For this job if it is requeued, or else for its successor. */
void job_exclude_nodes(const job *j);
/* Names the first unfit node and its cause, if there is any. `log` is as for slurm_log. */
void job_explain_unfit(const job *j, const char *log);

/* --- again.c --- */
/* Notes in the state, in memory, that the script begins again. Returns false if it does not. */
bool job_again_begin(job *j);
/* Whether the script has asked for its own requeue in this start, and for the held state too. */
bool job_again_is_asked(const job *j);
bool job_again_holds(const job *j);
/* Ends such a script when that is due. Returns when to be called again. */
double job_again_follow(job *j);

/* --- drive.c --- */
/* Gives the event to the job's course, and carries out what that decides. */
void job_drive(job *j, job_event event);

#endif
