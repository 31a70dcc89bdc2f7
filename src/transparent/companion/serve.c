/* The event loop, from one start or rollback until the next.
 *
 * A rank whose program has ended stays in it, so that snapshots and recovery continue for the
 * others. Rank 0 collects the ranks' notes, and tells all when to leave. Notes are no state: a
 * snapshot may bring some back as messages in flight, and these are dropped. */
#include "transparent/companion/companion.h"

#include "foundation/base/array.h"
#include "foundation/os/detour.h"
#include "foundation/os/notify.h"
#include "foundation/rundir/requests/news.h"
#include "mpi/route.h"
#include "rank/membership/membership.h"
#include "transparent/companion/connections/connections.h"
#include "transparent/companion/early.h"
#include "transparent/companion/hook.h"
#include "transparent/companion/look.h"
#include "transparent/companion/part.h"
#include "transparent/companion/pause.h"
#include "transparent/companion/script.h"
#include "transparent/companion/unfinished.h"

#include <math.h>
#include <stddef.h>
#include <string.h>

#define TICK_SECONDS     0.25 /* a tick has no timer, but follows the first wait that ends after this */
#define SIGNALS_SECONDS  1.0  /* between two looks for them, on another host than the supervisor */
#define TICKS_PER_SAMPLE 4
/* When the run ends, the other programs may be about to print why. mpirun gives them as long. */
#define LAST_WORDS_SECONDS 1.0
#define NO_RANK            UINT32_MAX

enum note_tag {
    /* To rank 0. */
    NOTE_WARNING,
    NOTE_USES_MPI,
    NOTE_DONE, /* number: its program_state */
    /* To rank 0, and from there to all. number: the exit status. */
    NOTE_ENDING,
    /* From rank 0: all programs have ended, and their output is durable. */
    NOTE_FINISH,
    /* To rank 0. number: the look's earlier kind of obstacle, and that of `warning`, as digits. */
    NOTE_OBSTACLE,
    /* From rank 0. number: the next of a step's signals. */
    NOTE_SIGNAL,
    /* To rank 0: a conversation with the outside has begun, or ended. number: the cut before it. */
    NOTE_TALK,
    NOTE_SILENCE
};
_Static_assert(NOTE_SILENCE < CAIRN_RELAY_FIRST_TAG, "tags of notes");

typedef struct note {
    uint32_t launch, incarnation;
    uint64_t number;
    companion_warning warning; /* only in NOTE_WARNING and NOTE_OBSTACLE */
} note;

enum { POLL_OUTPUT, POLL_TREE, POLL_HOLD, POLL_REQUESTS, POLL_COUNT };

typedef struct loop {
    companion *c;
    double tick_at;
    uint64_t ticks;
    cairn_relay_phase phase; /* when it was last looked at */
    bool has_told_mpi, has_told_done, has_told_talk;
    double leave_at; /* the run is ending, and the others are told; 0: it is not */
    bool is_finished;
    look look;
    unfinished unfinished;
    pauses pauses;
    step_signals signals;
    cairn_look for_signals;

    /* On rank 0. */
    early early;
    uint32_t done;
    uint32_t with_mpi, done_without_mpi; /* any such rank */
} loop;

/* ---------------------------------------------------------------- notes */

static note new_note(const companion *c, uint64_t number)
{
    return (note){.launch = c->process->launch, .incarnation = c->incarnation, .number = number};
}

static cairn_status tell(const loop *l, uint32_t to, enum note_tag tag, uint64_t number)
{
    const note n = new_note(l->c, number);

    return cairn_send(l->c->process, to, tag, &n, offsetof(note, warning));
}

static cairn_status tell_warning(companion *c)
{
    note n = new_note(c, 0);
    cairn_status status = CAIRN_OK;

    while (status == CAIRN_OK && c->program.state != PROGRAM_KILLED && obstacles_take_warning(c, &n.warning)) {
        if (c->rank == 0) { /* it may leave before it would receive a note of its own */
            obstacles_add_warning(c, &n.warning);
        } else {
            status = cairn_send(c->process, 0, NOTE_WARNING, &n, sizeof n);
        }
    }
    return status;
}

static cairn_status tell_obstacle(const loop *l)
{
    note n = new_note(l->c, ((uint64_t)l->look.earlier_kind * OBSTACLE_KINDS) + l->look.kind);

    (void)snprintf(n.warning.text, sizeof n.warning.text, "%s", l->look.obstacle.text);
    return cairn_send(l->c->process, 0, NOTE_OBSTACLE, &n, sizeof n);
}

static cairn_status tell_talk(loop *l)
{
    uint64_t attempt = 0;
    const bool is_talking = connections_is_talking(&attempt) && l->c->program.tree != NULL;

    if (is_talking == l->has_told_talk) {
        return CAIRN_OK;
    }
    l->has_told_talk = is_talking;
    return tell(l, 0, is_talking ? NOTE_TALK : NOTE_SILENCE, attempt);
}

static cairn_status tell_others(const loop *l, enum note_tag tag, uint64_t number)
{
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 1; i < l->c->count && status == CAIRN_OK; i++) {
        status = tell(l, i, tag, number);
    }
    return status;
}

/* The others would wait for that rank for ever. mpirun ends such a job too. */
static void check_use_of_mpi(const loop *l)
{
    cairn_ending ending = {.status = CAIRN_EXIT_FAILURE, .is_own = true};

    if (l->with_mpi != NO_RANK && l->done_without_mpi != NO_RANK) {
        (void)snprintf(ending.text, sizeof ending.text,
                       "rank %u exited without calling MPI_Init, although rank %u has called it: the program's own "
                       "failure, not restarted",
                       l->done_without_mpi, l->with_mpi);
        ending_declare(l->c, &ending);
    }
}

static cairn_status take_done(loop *l, uint32_t rank, uint64_t state)
{
    *(state == PROGRAM_DONE ? &l->with_mpi : &l->done_without_mpi) = rank;
    check_use_of_mpi(l);
    l->is_finished = ++l->done == l->c->count && !l->c->is_ending;
    return l->is_finished ? tell_others(l, NOTE_FINISH, 0) : CAIRN_OK;
}

static cairn_status take_note(loop *l, const cairn_message *message, const void *payload)
{
    companion *const c = l->c;
    note n = {0};

    memcpy(&n, payload, message->bytes < sizeof n ? message->bytes : sizeof n);
    if (n.launch != c->process->launch || n.incarnation != c->incarnation) {
        return CAIRN_OK;
    }
    switch ((enum note_tag)message->tag) {
    case NOTE_WARNING:
        obstacles_add_warning(c, &n.warning);
        break;
    case NOTE_USES_MPI:
        l->with_mpi = message->from;
        check_use_of_mpi(l);
        break;
    case NOTE_DONE:
        return take_done(l, message->from, n.number);
    case NOTE_ENDING:
        ending_join(c, (int)n.number);
        break;
    case NOTE_OBSTACLE:
        obstacles_note_look(c, message->from, (obstacle_kind)(n.number / OBSTACLE_KINDS),
                            (obstacle_kind)(n.number % OBSTACLE_KINDS), n.warning.text);
        break;
    case NOTE_SIGNAL:
        step_add_signal(c, &l->signals, (uint16_t)n.number);
        break;
    case NOTE_TALK:
        early_note_talk(&l->early);
        break;
    case NOTE_SILENCE:
        early_note_silence(&l->early, n.number);
        break;
    case NOTE_FINISH:
        l->is_finished = true;
        break;
    }
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- the program */

static void fail_on_output(companion *c, const cairn_error *cause)
{
    cairn_ending ending = {.status = cairn_exit_code(cause->status)};

    if (cause->status == CAIRN_E_PEER) {
        (void)program_end(c, NULL);
        cairn_fenced(c->process);
    }
    if (cause->status == CAIRN_E_CORRUPT) { /* a resume would find the same damage */
        (void)snprintf(ending.text, sizeof ending.text, "rank %u: %s: restore it, or start a new run with --start-over",
                       c->rank, cause->text);
    } else if (cause->status == CAIRN_E_MISMATCH) {
        ending.status = CAIRN_EXIT_USAGE;
        (void)snprintf(ending.text, sizeof ending.text, "%s", cause->text);
    } else {
        (void)snprintf(ending.text, sizeof ending.text,
                       "the output of rank %u cannot be stored: %s. `cairn resume` resumes the run", c->rank,
                       cause->text);
    }
    ending_declare(c, &ending);
}

/* The program waits in a call whose change cannot be recorded, or that does not fit the present
 * hosts, or what it has written is lost. */
static void fail_on_journal(companion *c, const cairn_error *cause)
{
    cairn_ending ending = {.status = cairn_exit_code(cause->status)};

    (void)snprintf(ending.text, sizeof ending.text, "rank %u%s: %s", c->rank,
                   cairn_journal_has_lost_data(c->journal) || cause->status == CAIRN_E_MISMATCH
                       ? ""
                       : " was ended before a change of a file that could not have been rolled back",
                   cause->text);
    if (c->debugging.is_on) { /* gdb may exit with the program, and the command then looks for the cause */
        (void)cairn_ending_write(c->process->dir, c->process->launch, &ending, NULL);
    }
    (void)program_end(c, NULL);
    ending_declare(c, &ending);
}

/* The program is repeating a read whose file has changed since the rollback. A relaunch may be able to
 * give it the old bytes. */
static void fail_on_input(companion *c, const cairn_error *cause)
{
    cairn_ending ending = {.status = cairn_exit_code(cause->status)};

    if (ending.status == CAIRN_EXIT_AGAIN) {
        cairn_notify(CAIRN_ERROR, "%s", cause->text);
        ending_abort(c);
    }
    (void)snprintf(ending.text, sizeof ending.text, "%s", cause->text);
    (void)program_end(c, NULL);
    ending_declare(c, &ending);
}

static cairn_status finish_program(loop *l)
{
    companion *const c = l->c;
    cairn_error error;

    if (c->program.tree != NULL &&
        (program_end(c, &error) != CAIRN_OK || cairn_streams_finish(c->streams, &error) != CAIRN_OK)) {
        fail_on_output(c, &error);
    }
    if (c->is_ending || l->has_told_done || !cairn_relay_is_drained(c->relay)) {
        return CAIRN_OK;
    }
    l->has_told_done = true;
    const cairn_status status = tell_warning(c);
    return status == CAIRN_OK ? tell(l, 0, NOTE_DONE, c->program.state) : status;
}

static void end_on_failure(companion *c)
{
    cairn_error cause;

    /* The program may have failed over a descriptor that it has not got back. */
    if (c->is_script && cairn_streams_drain(c->streams, &cause) == CAIRN_E_MISMATCH) {
        fail_on_output(c, &cause);
        return;
    }
    if (cairn_windows_are_misplaced(c->windows, &cause)) {
        if (c->incarnation != c->process->launch) { /* a relaunch brings the replaced rank back */
            cairn_notify(CAIRN_ERROR, "cannot continue after the recovery in place: %s", cause.text);
            ending_abort(c);
        }
        c->program.failure = ending_of_refusal(c, &cause);
    }
    ending_declare(c, &c->program.failure);
}

static void note_commit(companion *c)
{
    cairn_snapshot_stats stats;

    cairn_snapshot_get_stats(c->process, &stats);
    if (stats.last == c->saved.position.attempt) {
        c->committed_age_ms = c->saved.age_ms;
    }
}

static cairn_status act_on_program(loop *l)
{
    companion *const c = l->c;

    switch (c->program.state) {
    case PROGRAM_DONE:
    case PROGRAM_DONE_WITHOUT_MPI:
        return finish_program(l);
    case PROGRAM_KILLED:
        cairn_relay_observe(c->relay);
        note_commit(c);
        if (!step_has_died_of_signal(c, &l->signals)) {
            ending_die(c);
        }
        break;
    case PROGRAM_FAILED:
        end_on_failure(c);
        break;
    case PROGRAM_RUNS:
    case PROGRAM_LINGERS:
        break;
    }
    return CAIRN_OK;
}

static cairn_status pass_signals(loop *l)
{
    cairn_status status = CAIRN_OK;
    size_t told = l->signals.count;

    if (l->c->rank == 0 && cairn_news_is_due(&l->for_signals, SIGNALS_SECONDS)) {
        step_read_signals(l->c, &l->signals);
    }
    while (status == CAIRN_OK && told < l->signals.count) {
        status = tell_others(l, NOTE_SIGNAL, l->signals.known[told++]);
    }
    step_deliver_signals(l->c, &l->signals);
    return status;
}

static cairn_status tick(loop *l)
{
    companion *const c = l->c;

    l->tick_at = fmax(l->tick_at + TICK_SECONDS, cairn_monotonic() + (TICK_SECONDS / 2));
    if (l->ticks++ % TICKS_PER_SAMPLE == 0) {
        program_sample(c);
    }
    (void)cairn_detour_poll();
    (void)program_observe(c);
    note_commit(c);
    hold_review_stop(c);
    obstacles_review(c);
    cairn_relay_observe(c->relay);
    stacks_serve(c);
    debugger_review(c);
    if (c->is_script) {
        script_serve(c, &l->for_signals);
    }
    if (c->is_script && !c->debugging.is_on) {
        pauses_review(&l->pauses, &l->look, c);
    }
    unfinished_review(&l->unfinished, c, l->look.findings > 0 || c->obstacle.status != CAIRN_OK);
    if (c->rank == 0 && !c->is_ending) {
        early_review(&l->early, c);
    }
    cairn_status status = tell_warning(c);
    status = status == CAIRN_OK ? tell_talk(l) : status;
    status = status == CAIRN_OK && c->is_step ? pass_signals(l) : status;
    /* A look would take what the hook releases for an obstacle, and gdb would report its signal. */
    const bool looks = !hook_is_on() && !c->debugging.is_on && !c->has_own_restart;

    if (status == CAIRN_OK && c->program.state != PROGRAM_KILLED && looks && look_review(&l->look, c)) {
        status = tell_obstacle(l);
    }
    if (status != CAIRN_OK || l->has_told_mpi || l->phase == CAIRN_RELAY_NO_MPI) {
        return status;
    }
    l->has_told_mpi = true;
    return tell(l, 0, NOTE_USES_MPI, 0);
}

static cairn_status wait_for_events(loop *l)
{
    companion *const c = l->c;
    const program *const own = &c->program;
    struct pollfd fds[POLL_COUNT] = {
        [POLL_HOLD] = {.fd = c->hold.timer, .events = POLLIN},
        [POLL_REQUESTS] = {.fd = c->is_script ? cairn_beat_descriptor() : -1, .events = POLLIN},
        [POLL_OUTPUT] = {.fd = c->is_ending ? -1 : cairn_streams_descriptor(c->streams), .events = POLLIN},
        [POLL_TREE] = {.fd = own->tree == NULL || own->has_exited ? -1 : cairn_tree_descriptor(own->tree),
                       .events = POLLIN}};
    const cairn_status status = cairn_relay_wait(c->relay, fds, POLL_COUNT);
    char notice[CAIRN_RELAY_NOTICE_BYTES];
    cairn_error error;

    if (status != CAIRN_OK) {
        return status;
    }
    if (cairn_relay_take_notice(c->relay, notice)) {
        /* Every notice but this one says that the user gets less than was asked for. */
        obstacles_warn(c, strstr(notice, ROUTE_AGAIN) != NULL ? CAIRN_NOTE : CAIRN_WARNING, notice);
    }
    if (fds[POLL_REQUESTS].revents != 0) {
        part_read_requests(c);
    }
    if (fds[POLL_HOLD].revents != 0) {
        hold_review(c);
    }
    if (fds[POLL_OUTPUT].revents != 0 && cairn_streams_drain(c->streams, &error) != CAIRN_OK) {
        (void)program_end(c, NULL);
        fail_on_output(c, &error);
    }
    const cairn_relay_phase phase = cairn_relay_get_report(c->relay).phase;
    if (fds[POLL_TREE].revents != 0 || phase != l->phase) {
        l->phase = phase;
        (void)program_observe(c);
    }
    return cairn_monotonic() >= l->tick_at ? tick(l) : CAIRN_OK;
}

/* ---------------------------------------------------------------- the handlers */

static cairn_status act(loop *l)
{
    companion *const c = l->c;
    cairn_error error;

    hook_review(c);
    if (!c->is_ending && cairn_journal_check(c->journal, &error) != CAIRN_OK) {
        fail_on_journal(c, &error);
    }
    if (!c->is_ending && cairn_inputs_check(c->inputs, &error) != CAIRN_OK) {
        fail_on_input(c, &error);
    }
    /* A restore's warnings do not wait for a tick: in a short run, each rank would print its
     * own. */
    cairn_status status = l->ticks == 0 && !c->is_ending ? tell_warning(c) : CAIRN_OK;

    status = status == CAIRN_OK && !c->is_ending ? act_on_program(l) : status;
    if (status == CAIRN_OK && c->is_ending && l->leave_at <= 0) {
        l->leave_at = cairn_monotonic() + LAST_WORDS_SECONDS;
        status = c->rank == 0 ? tell_others(l, NOTE_ENDING, (uint64_t)c->exit_status)
                              : tell(l, 0, NOTE_ENDING, (uint64_t)c->exit_status);
    }
    return status;
}

static bool may_leave(const loop *l)
{
    const companion *const c = l->c;

    if (!c->is_ending) {
        return l->is_finished;
    }
    return c->program.tree == NULL || cairn_monotonic() > l->leave_at ||
           (c->program.has_exited && !program_has_writers(c));
}

static cairn_next conclude(loop *l, cairn_status *status)
{
    if (*status == CAIRN_OK) {
        *status = act(l);
    }
    if (*status != CAIRN_OK) {
        return CAIRN_FAIL;
    }
    return may_leave(l) ? CAIRN_STOP : CAIRN_CONTINUE;
}

static cairn_next on_message(cairn_process *process, const cairn_message *message, const void *payload, void *context,
                             cairn_status *status)
{
    loop *const l = context;

    (void)process;
    *status = message->tag >= CAIRN_RELAY_FIRST_TAG ? cairn_relay_receive(l->c->relay, message, payload)
                                                    : take_note(l, message, payload);
    return conclude(l, status);
}

static cairn_next on_idle(cairn_process *process, void *context, cairn_status *status)
{
    loop *const l = context;

    (void)process;
    *status = wait_for_events(l);
    return conclude(l, status);
}

cairn_status serve_program(companion *c)
{
    static const cairn_handlers handlers = {.on_message = on_message, .on_idle = on_idle};
    loop l = {.c = c, .tick_at = cairn_monotonic() + TICK_SECONDS, .with_mpi = NO_RANK, .done_without_mpi = NO_RANK};

    if (c->rank == 0) { /* a rollback removes all obstacles */
        obstacles_withdraw(c);
    }
    c->stacks.request = 0; /* the new program has not been asked */
    hook_begin(c);
    const cairn_status status = cairn_serve(c->process, &handlers, &l);

    if (status == CAIRN_E_STOPPED && c->obstacle.status != CAIRN_OK) {
        unfinished_settle(&l.unfinished, c);
    }
    free(l.signals.known);
    unfinished_free(&l.unfinished);
    return status;
}
