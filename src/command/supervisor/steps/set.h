/* The steps of a script, as its supervisor keeps them (rundir/steps/step.h). It finds their
 * requests, and runs a child `cairn step` for each, until that has written the step's result.
 *
 *   set.c      the events of a tick, and the snapshots of the script that they need
 *   life.c     finds the steps, and carries out what ../cores/step_life.h decides
 *   revoke.c   confirms, revokes or reopens the steps that go back with the script
 *   children.c signals to the children, and their end
 *   child.c    a child's command line
 *   standin.c  whether the script still waits for a step
 *   files.c    removing what is no longer needed
 *   signals.c  in the child: what the script sends to the launcher
 *   join.c     in the child: hands the ranks over to the stand-in
 *   end.c      in the child: the result
 *
 * All functions accept NULL, which is the set of a run that is no script. */
#ifndef CAIRN_SUPERVISOR_STEPS_SET_H
#define CAIRN_SUPERVISOR_STEPS_SET_H

#include "command/supervisor/console.h"
#include "command/supervisor/options.h"

#include <poll.h>
#include <sys/types.h>

#define CAIRN_STEPS_LOSS_BYTES 512

typedef struct cairn_steps cairn_steps;
struct cairn_run_record;

/* What the steps mean for the end of the run. */
typedef struct cairn_steps_outcome {
    uint64_t stopper;                  /* the first step that has stopped by itself, or cannot continue; 0: none */
    uint64_t failed;                   /* the first that cannot continue */
    uint64_t torn;                     /* a tied step that has failed, so that the script must roll back */
    int exit_status;                   /* of the run then */
    char loss[CAIRN_STEPS_LOSS_BYTES]; /* work that a stop has lost, or "" */
} cairn_steps_outcome;

/* Hold DIR's lock. `options` are borrowed, and their times count from `started`. */
cairn_status cairn_steps_open(cairn_steps **out, const cairn_run_options *options, double started,
                              cairn_console *console, cairn_error *error);
void cairn_steps_close(cairn_steps *steps);

/* Before each launch of the script: ends the steps that its snapshot does not know, and leaves
 * their files to its rollback. It reopens the tied steps whose results that snapshot lacks. */
cairn_status cairn_steps_revoke(cairn_steps *steps, const struct cairn_run_record *record, cairn_error *error);
/* The script was launched by this process, or with 0, is gone. */
void cairn_steps_set_script(cairn_steps *steps, pid_t launcher);
/* Becomes readable when a step has a message for the user. */
struct pollfd cairn_steps_poll(const cairn_steps *steps);
/* Call it then, and on every tick. `has_news`: the script may have requested a step. */
void cairn_steps_serve(cairn_steps *steps, bool has_news);
/* Has the supervisors of all steps look at their files, or only the next one in turn. */
void cairn_steps_ring(cairn_steps *steps, bool rings_all);
/* Takes any child that was reaped. */
void cairn_steps_reaped(cairn_steps *steps, pid_t pid, int wait_status);
bool cairn_steps_has_child(const cairn_steps *steps, pid_t pid);
bool cairn_steps_are_running(const cairn_steps *steps);
/* Whether any of them has ranks, in an interactive Slurm job. */
bool cairn_steps_need_allocation(const cairn_steps *steps);
/* Returns the first step if all that have a child wait for their resources, and otherwise 0. */
uint64_t cairn_steps_find_queued(const cairn_steps *steps);
/* Has such a step end its srun, and start one that overlaps other job steps. */
void cairn_steps_ask_anew(const cairn_steps *steps, uint64_t number);

void cairn_steps_snapshot(const cairn_steps *steps);
/* Suspends the steps that run, or continues them. */
void cairn_steps_suspend(const cairn_steps *steps, bool is_suspended);
/* Sends a signal to the programs of all steps that run. */
void cairn_steps_signal(const cairn_steps *steps, int signal);
/* No step starts any more, and those that run take a last snapshot, or with `is_forced` none. */
void cairn_steps_stop(cairn_steps *steps, bool is_forced);
/* Steps may start again. None may have been running when the stop was requested. */
void cairn_steps_go_on(cairn_steps *steps);
/* The script's run is finished: ends the steps that it has not waited for. */
void cairn_steps_end(cairn_steps *steps);
cairn_steps_outcome cairn_steps_get_outcome(const cairn_steps *steps);

#endif
