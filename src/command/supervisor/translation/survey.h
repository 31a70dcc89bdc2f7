/* A survey is a run of the script's own launcher, with the script's options, in which cairn-task
 * stands for each program. So the launcher itself counts, maps and binds the ranks, gives them
 * their environment, and refuses what it would refuse without Cairn.
 *
 * A survey by srun is a job step. It waits for its resources, and holds them until it is ended. */
#ifndef CAIRN_SUPERVISOR_TRANSLATION_SURVEY_H
#define CAIRN_SUPERVISOR_TRANSLATION_SURVEY_H

#include "command/supervisor/launcher/command.h"
#include "foundation/rundir/steps/step.h"
#include "foundation/rundir/steps/task.h"

typedef enum cairn_survey_outcome {
    SURVEY_DONE,
    SURVEY_REFUSED,   /* by the launcher, with `status` */
    SURVEY_DISTURBED, /* by a failure of Slurm, of a host or of DIR; another may succeed */
    SURVEY_OVERDUE,   /* srun waits for resources that no step uses (../cores/idle.h) */
    SURVEY_STOPPED    /* see cairn_survey_stop_status */
} cairn_survey_outcome;

/* The step, or the run of `cairn mpirun`, for which a launcher is called. */
typedef struct cairn_caller {
    const char *dir;
    const char *home; /* rundir/steps/home.h */
    uint32_t step;    /* 0: it is none */
    int notices;      /* the descriptor that reaches the user */
} cairn_caller;

/* All zeros is one that has not run. */
typedef struct cairn_launcher_survey {
    const cairn_caller *caller;
    char directory[CAIRN_PATH_BYTES]; /* of the reports */
    pid_t pid;
    int input, pipes[2];
    cairn_pack printed[2]; /* standard output without the notices, and standard error */
    size_t scanned;        /* of standard output */
    uint32_t notices;
    int status;
    cairn_step_task *tasks;
    uint32_t count;
} cairn_launcher_survey;

/* Ends an earlier survey, and makes the directory for the next. */
cairn_status cairn_survey_begin(cairn_launcher_survey *survey, const cairn_caller *caller, cairn_error *error);
/* Runs the launcher in this process's directory, with the request's umask and limits. The command
 * has its whole environment. Returns as soon as all tasks have reported. With `holds` they stay. */
cairn_survey_outcome cairn_survey_run(cairn_launcher_survey *survey, const cairn_step_request *request,
                                      const cairn_command *command, bool holds);
/* Waits for the end of a launcher that holds nothing, or for a stop. One that lingers is ended. */
void cairn_survey_await(cairn_launcher_survey *survey);
/* Waits a moment, and returns whether a launcher that holds resources has ended. */
bool cairn_survey_has_ended(cairn_launcher_survey *survey);
/* Passes on what the launcher has printed, to descriptors 1 and 2. */
void cairn_survey_print(const cairn_launcher_survey *survey);
/* Puts `name` in the place of `tool` in what the launcher has complained of. */
void cairn_survey_rename(cairn_launcher_survey *survey, const char *tool, const char *name);
/* Makes the tasks that hold resources end with this status. */
void cairn_survey_set_status(const cairn_launcher_survey *survey, int exit_status);
/* Releases the resources, and frees the tasks. */
void cairn_survey_end(cairn_launcher_survey *survey);

/* Whether the launcher was killed, or a task could not write to DIR. */
bool cairn_survey_was_cut(const cairn_launcher_survey *survey);
/* Whether mpirun could not make its session directory. All of a user's mpiruns share the parent of
 * that, and one that ends removes it even if another has just found it. */
bool cairn_survey_has_collided(const cairn_launcher_survey *survey);

/* CAIRN_EXIT_STOPPED if the run is to stop; the signal that says so stays pending. The step's
 * result if the script has ended it. Otherwise 0. */
int cairn_survey_stop_status(const cairn_caller *caller);
/* Waits, and returns false as soon as that is not 0. */
bool cairn_survey_pause(const cairn_caller *caller, double seconds);

#endif
