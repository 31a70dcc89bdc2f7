/* Waits for the ranks, and ends them as the script's launcher would. A rank that is killed from outside
 * never shows here, since the script rolls back first. */
#include "transparent/standin/joined/joined.h"

#include "foundation/os/durable.h"
#include "foundation/os/time.h"
#include "transparent/image/agent/agent.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#define GRACE_SECONDS 1.0 /* between SIGTERM and SIGKILL */
#define LOOK_SECONDS  0.25
#define STATUS_MASK   0xff

static void end_ranks(joined_step *step, int status)
{
    if (!step->is_ending) {
        step->is_ending = true;
        step->status = status;
        step->kill_at = cairn_monotonic() + GRACE_SECONDS;
        (void)kill(-step->group, SIGTERM);
    }
}

/* `number` follows the text, unless it is NULL. */
static void note_failure(joined_step *step, const joined_rank *rank, const char *what, const int *number)
{
    char value[16] = "";

    if (number != NULL) {
        (void)snprintf(value, sizeof value, " %d", *number);
    }
    if (!step->is_ending) {
        (void)snprintf(step->failure, sizeof step->failure, "rank %u %s%s", rank->port.header->rank, what, value);
    }
}

static void judge_exit(joined_step *step, const joined_rank *rank, int wait_status)
{
    const uint32_t phase = rank->port.header->phase;
    const bool is_outside_mpi = phase == PORT_NO_MPI || phase == PORT_FINALIZED;
    const int status = WEXITSTATUS(wait_status);

    if (phase == PORT_ABORTED || step->is_ending) {
        return;
    }
    if (WIFSIGNALED(wait_status)) {
        note_failure(step, rank, "was ended by signal", &(int){WTERMSIG(wait_status)});
        end_ranks(step, cairn_task_status_on_signal(&rank->task, WTERMSIG(wait_status)));
    } else if (status != 0) {
        note_failure(step, rank, "ended with exit status", &status);
        step->status = cairn_launcher_add_status(step->family, step->status, status);
        if (!is_outside_mpi || cairn_task_get(&rank->task, TASK_ENDS_ALONE) == NULL) {
            end_ranks(step, step->status);
        }
    } else if (!is_outside_mpi) {
        note_failure(step, rank, "exited without calling MPI_Finalize", NULL);
        end_ranks(step, CAIRN_EXIT_FAILURE);
    }
}

/* Returns whether any rank is left. */
static bool reap(joined_step *step)
{
    bool is_any_left = false;
    int wait_status = 0;

    for (pid_t pid; (pid = waitpid(-1, &wait_status, WNOHANG)) > 0;) {
        for (joined_rank *rank = step->ranks; rank < step->ranks + step->count; rank++) {
            if (rank->pid == pid) {
                rank->pid = 0;
                judge_exit(step, rank, wait_status);
            }
        }
    }
    for (uint32_t i = 0; i < step->count; i++) {
        is_any_left |= step->ranks[i].pid != 0;
    }
    return is_any_left;
}

/* In both cases the other ranks would wait for ever. A wrapper may outlive the process that aborts. */
static void review_use_of_mpi(joined_step *step)
{
    const joined_rank *without_mpi = NULL;
    bool has_mpi = false;

    for (const joined_rank *rank = step->ranks; rank < step->ranks + step->count; rank++) {
        const uint32_t phase = rank->port.header->phase;
        const int code = rank->port.header->status;

        if (phase == PORT_ABORTED) { /* the error code 256 is no success */
            note_failure(step, rank,
                         rank->port.header->has_erred ? "was ended by an error of MPI with status"
                                                      : "called MPI_Abort with error code",
                         &code);
            end_ranks(step, code != 0 && (code & STATUS_MASK) == 0 ? CAIRN_EXIT_FAILURE : code & STATUS_MASK);
        }
        has_mpi |= phase != PORT_NO_MPI;
        if (phase == PORT_NO_MPI && rank->pid == 0) {
            without_mpi = rank;
        }
    }
    if (has_mpi && without_mpi != NULL) {
        note_failure(step, without_mpi, "exited without calling MPI_Init", NULL);
        end_ranks(step, step->status != 0 ? step->status : CAIRN_EXIT_FAILURE);
    }
}

static void pass_signals(joined_step *step)
{
    for (int number; (number = step->take_signal()) != 0;) {
        if (cairn_launcher_ends_on(number)) {
            end_ranks(step, cairn_launcher_status_on_signal(step->family, number));
        } else {
            (void)kill(-step->group, number);
        }
    }
    if (output_has_lost_reader(&step->outputs[0]) || output_has_lost_reader(&step->outputs[1])) {
        end_ranks(step, cairn_launcher_status_on_signal(step->family, SIGTERM));
    }
}

/* A rank may have left the group. */
static void kill_ranks(joined_step *step)
{
    step->kill_at = 0;
    (void)kill(-step->group, SIGKILL);
    for (const joined_rank *rank = step->ranks; rank < step->ranks + step->count; rank++) {
        if (rank->pid != 0) {
            (void)kill(rank->pid, SIGKILL);
        }
    }
}

static void on_child(int number)
{
    (void)number;
}

/* Signals come only during the wait, so that none is missed just before it. */
static void await_ranks(joined_step *step, struct pollfd *events, size_t event_count)
{
    const struct timespec pause = cairn_timespec(LOOK_SECONDS);
    sigset_t all;
    sigset_t before;

    (void)sigfillset(&all);
    (void)sigprocmask(SIG_BLOCK, &all, &before);
    for (;;) {
        const bool is_any_left = reap(step);

        review_use_of_mpi(step);
        pass_signals(step);
        if (step->kill_at > 0 && cairn_monotonic() >= step->kill_at) {
            kill_ranks(step);
        }
        if (joined_move_bytes(step) && !is_any_left) {
            return;
        }
        joined_watch_streams(step, events);
        if (ppoll(events, event_count, &pause, &before) > 0) { /* it takes no signal while there is output */
            (void)ppoll(NULL, 0, &(struct timespec){0}, &before);
        }
    }
}

/* The step's supervisor holds srun's job step, and ends it with this status. */
static void tell_slurm(const joined_step *step)
{
    char path[CAIRN_PATH_BYTES];
    char text[8];
    const int length = snprintf(text, sizeof text, "%d\n", step->status);
    section s;

    section_begin(&s, step->number);
    (void)cairn_replace_file(section_path(&s, RUNDIR_STEP_JOINED_STATUS, path), text, (size_t)length, NULL);
    section_end(&s);
}

int joined_run(joined_step *step)
{
    (void)signal(SIGCHLD, on_child);
    joined_start(step);
    const size_t event_count = ((size_t)step->count + 1) * JOINED_STREAMS;
    struct pollfd *const events = calloc(event_count, sizeof *events);

    if (events == NULL) {
        cairn_agent_end_run(CAIRN_EXIT_FAILURE, "no memory for the ranks of a step");
    }
    await_ranks(step, events, event_count);
    free(events);
    kill_ranks(step);
    (void)waitpid(step->group, NULL, 0);
    if (step->failure[0] != '\0') {
        (void)fprintf(stderr, "%s: error: %s\n", program_invocation_short_name, step->failure);
    }
    if (step->family == LAUNCHER_SLURM && step->status != 0) {
        tell_slurm(step);
    }
    return step->status;
}
