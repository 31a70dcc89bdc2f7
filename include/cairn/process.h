/* Processes: joining a job, safe points, progress, the event loop. */
#ifndef CAIRN_PROCESS_H
#define CAIRN_PROCESS_H

#include <cairn/api.h>
#include <cairn/channel.h>
#include <cairn/status.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

CAIRN_API_BEGIN

/* Join the job. Collective; call it once, before any other Cairn function and instead of MPI_Init.
 * One of Cairn's threads calls MPI. A job that calls MPI too must either initialize it first with
 * MPI_THREAD_MULTIPLE (and finalize it), or use cairn_mpi_begin and cairn_mpi_end.
 *
 * Reads the environment that `cairn run` sets (docs/reference/environment.md); without it, no
 * snapshots are taken. On error, *out is NULL and the reason is printed on stderr. */
CAIRN_MUST_CHECK cairn_status cairn_init(cairn_process **out, int *argc, char ***argv);

/* Leave the job. Collective: waits for all ranks and for a snapshot in progress, finalizes MPI if
 * cairn_init initialized it, and frees the handle. Accepts NULL. After an error, call cairn_leave
 * instead. */
cairn_status cairn_finalize(cairn_process *process);

/* Returns the exit status for main. CAIRN_OK and CAIRN_E_STOPPED finalize, and return 0 and 85. Any
 * other status is printed as "cairn: rank I: what: why", and aborts the whole job with
 * cairn_exit_code(status), since the other ranks would wait forever. what may be NULL.
 *     return cairn_leave(process, status, "reading flights.csv"); */
int cairn_leave(cairn_process *process, cairn_status status, const char *what);

uint32_t cairn_id(const cairn_process *process);
uint32_t cairn_count(const cairn_process *process);
/* The number of earlier launches of the run, plus the in-place recoveries in this launch. */
uint32_t cairn_incarnation(const cairn_process *process);
/* The Lamport clock; the vector clock (one entry per rank), or NULL without CAIRN_CLOCK=vector. */
uint64_t cairn_lamport(const cairn_process *process);
const uint64_t *cairn_vector(const cairn_process *process);
/* Count a local event of the job. */
void cairn_event(cairn_process *process);
/* The same, with a label for `cairn trace`: at most 255 different labels of up to 47 bytes. */
void cairn_event_labelled(cairn_process *process, const char *label);
/* A description of the last failed call on this handle; never NULL. */
const char *cairn_error_text(const cairn_process *process);

/* Set the timeout of blocking calls; seconds > 0. The default is CAIRN_WAIT_TIMEOUT, or 600. */
cairn_status cairn_set_deadline(cairn_process *process, double seconds);

/* Declare that the protected state is that of the start of step `step`, and that no collective is
 * in progress. Call it once per iteration, with the same strictly increasing steps on every rank.
 * It costs a few nanoseconds unless a snapshot is due. Pending cairn_isend and cairn_irecv requests
 * are not saved: post them again after a restart.
 *
 * CAIRN_E_STOPPED: a stop was requested and the last snapshot is committed; clean up and leave.
 * CAIRN_E_STATE: the step has not increased.
 * A step below that of the restored snapshot ends the job with CAIRN_EXIT_JOB_USAGE. */
CAIRN_MUST_CHECK cairn_status cairn_safepoint(cairn_process *process, uint64_t step);

/* Event style: every return from a handler is a safe point. */
typedef enum cairn_next {
    CAIRN_CONTINUE, /* there is more work: call on_idle again soon */
    CAIRN_WAIT,     /* idle until the next message */
    CAIRN_STOP,     /* cairn_serve returns CAIRN_OK */
    CAIRN_FAIL      /* cairn_serve returns the *status that the handler set */
} cairn_next;

typedef struct cairn_handlers {
    /* `payload` has message->bytes bytes, and is valid until the handler returns. */
    cairn_next (*on_message)(cairn_process *process, const cairn_message *message, const void *payload, void *context,
                             cairn_status *status);
    /* Called when no message is waiting. NULL means CAIRN_WAIT. */
    cairn_next (*on_idle)(cairn_process *process, void *context, cairn_status *status);
} cairn_handlers;

/* Run the handlers until one returns CAIRN_STOP or CAIRN_FAIL. Channels are served round robin.
 * CAIRN_E_STOPPED: as in cairn_safepoint. CAIRN_E_TIMEOUT: no message arrived within the
 * timeout. */
CAIRN_MUST_CHECK cairn_status cairn_serve(cairn_process *process, const cairn_handlers *handlers, void *context);

/* Report progress in any unit. The job's progress is the largest fraction that any rank reports. It
 * drives the progress bar and `--kill R@PERCENT%`, and a change shows that the job does not
 * hang. */
void cairn_progress(cairn_process *process, uint64_t done, uint64_t total);

/* Whether to stop. Collective, and every rank gets the same answers, so a program may branch on
 * them. Call it after cairn_restore, outside handlers, and with no other collective in progress.
 *
 * *should_stop: a stop was requested, or at most `seconds_needed` are left of the allocation.
 * *seconds_left (may be NULL): as cairn_seconds_left.
 *
 * A program that leaves its loop is finished for good. To be resumed later, it calls
 * cairn_request_stop instead, and continues to its next safe point. */
CAIRN_MUST_CHECK cairn_status cairn_should_stop(cairn_process *process, double seconds_needed, bool *should_stop,
                                                double *seconds_left);
/* What this rank knows, without communication. Ranks may disagree, so these must not decide whether
 * a rank takes part in communication. The allocation ends at CAIRN_END_TIME or SLURM_JOB_END_TIME;
 * without them the time left is HUGE_VAL. */
bool cairn_stop_requested(cairn_process *process);
double cairn_seconds_left(const cairn_process *process);
/* Take a last snapshot and stop, as after `cairn stop`. Any rank may call it, and it returns at
 * once. If all ranks call it in the same step, their next safe point returns CAIRN_E_STOPPED.
 * CAIRN_E_STATE: this run has no DIR. */
cairn_status cairn_request_stop(cairn_process *process);

/* Survive mode (`cairn run --survive`, or CAIRN_SURVIVE=1 with mpirun in recovery mode): when a
 * rank fails, the others agree within a few seconds that it is lost, and continue. A job without a
 * cairn_lost_handler is relaunched from its newest snapshot instead.
 *
 * A lost rank's last messages may have reached some ranks but not others. Once those are received,
 * a receive from it returns CAIRN_E_PEER. So do every collective, and a send to it that starts
 * after the loss is known. CAIRN_ANY works while any other rank is alive. After a loss the launch
 * takes no more snapshots.
 *
 * A rank is lost after CAIRN_LOST_AFTER seconds of silence (default 0.25 to 2), even between
 * cairn_mpi_begin and cairn_mpi_end. If it was only paused, it exits with 75 when it finds out. */
bool cairn_survives(const cairn_process *process);
/* false: the rank is lost, or does not exist. */
bool cairn_alive(const cairn_process *process, uint32_t id);
/* The store key (coord.h) that exists once rank `id` is lost. A transaction that requires its
 * absence fences that rank out, even if it was only paused and does not know yet. */
#define CAIRN_LOST_KEY_BYTES 80
void cairn_lost_key(const cairn_process *process, uint32_t id, char key[CAIRN_LOST_KEY_BYTES]);

/* Called on every surviving rank, once per lost rank, at a safe point. A status other than CAIRN_OK
 * becomes the result of cairn_serve or cairn_safepoint. */
typedef cairn_status (*cairn_lost)(cairn_process *process, uint32_t id, void *context);
/* Set it on all ranks. Without a handler (NULL), the job cannot continue after a loss. */
void cairn_lost_handler(cairn_process *process, cairn_lost handler, void *context);

/* Bracket the job's own MPI calls, on its own communicators; Cairn's thread makes none meanwhile.
 * Keep the section short, since it delays snapshots, and call no Cairn function in it. */
void cairn_mpi_begin(cairn_process *process);
void cairn_mpi_end(cairn_process *process);

CAIRN_API_END

#endif
