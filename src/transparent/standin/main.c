/* The stand-in from its start to its exit. */
#include "transparent/standin/standin.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/notify.h"
#include "foundation/os/time.h"
#include "foundation/rundir/claim/privacy.h"
#include "foundation/rundir/requests/news.h"
#include "foundation/rundir/steps/awaited.h"
#include "foundation/rundir/steps/provisional.h"
#include "foundation/rundir/steps/ties.h"
#include "transparent/image/agent/agent.h"
#include "transparent/image/standin.h"
#include "transparent/standin/joined/joined.h"

#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <unistd.h>

#define SIGNALS_KEPT         64
#define SAVE_GAP_MAX_SECONDS 60.0
#define TOLD_SECONDS         300.0 /* between two reviews while it is told of changes */
#define UNTOLD_SECONDS       2.0   /* the same while it cannot count on that */
#define UNTOLD_SHARE         0.05  /* of the time without a change */

typedef struct standin {
    uint64_t number; /* of the step */
    int mark;
    cairn_awaited_step marked;
    uint64_t passed; /* as the mark has it */
    broadcast broadcast;
    input input;
    output outputs[2];
    bool has_result, has_lost_reader;
    bool is_held;            /* it runs within `cairn hold`, and so does its step */
    bool is_joined, is_tied; /* known with the result */
    int status;
    double unsaved_at, next_save; /* the script could not be saved then; 0: it was */
    double moved_at, reviewed_at;
    uint32_t first_restores, restores; /* at its start, and at the last review */
    bool is_told;                      /* the step's supervisor has found this process, and so tells it of changes */
} standin;

static void prepare_effect(standin *self, cairn_rundir_entry effect, uint64_t index, bool is_revocable)
{
    self->unsaved_at = make_permanent(self->number, effect, index, is_revocable) ? 0 : cairn_monotonic();
    self->next_save = self->unsaved_at + 1;
}

/* An obstacle may be gone in a moment, long before the next regular snapshot. */
static void retry_saving(standin *self)
{
    if (self->unsaved_at > 0 && !self->is_held && cairn_monotonic() >= self->next_save) {
        self->unsaved_at = save_script(self->number) ? 0 : self->unsaved_at;
        self->next_save = cairn_monotonic() + fmin(cairn_monotonic() - self->unsaved_at, SAVE_GAP_MAX_SECONDS);
    }
}

/* ---------------------------------------------------------------- signals */

static struct {
    _Atomic uint32_t received, delivered;
    _Atomic int numbers[SIGNALS_KEPT];
    sigset_t ignored; /* at the start */
} signals;

static _Atomic bool has_output_news, has_step_news;

static void on_news(int number)
{
    *(number == CAIRN_NEWS_OF_OUTPUT ? &has_output_news : &has_step_news) = true;
}

static void queue_signal(int number)
{
    if (signals.received - signals.delivered < SIGNALS_KEPT) {
        signals.numbers[signals.received++ % SIGNALS_KEPT] = number;
    }
}

/* A batch system signals all processes of a job, which the supervisor answers by a stop. */
static void on_signal(int number, siginfo_t *info, void *context)
{
    (void)context;
    if (!cairn_agent_is_from_outside(info)) {
        queue_signal(number);
    }
}

/* As in a launcher, SIGINT is caught although a shell has it ignored for a command with &. */
static void catch_signals(void)
{
    static const int caught[] = {SIGTERM, SIGINT, SIGQUIT, SIGHUP, SIGUSR1, SIGUSR2, SIGALRM};
    const struct sigaction action = {.sa_sigaction = on_signal, .sa_flags = SA_SIGINFO | SA_RESTART};
    struct sigaction old;
    sigset_t news;

    for (size_t i = 0; i < CAIRN_COUNT_OF(caught); i++) {
        if (caught[i] != SIGHUP || (sigaction(SIGHUP, NULL, &old) == 0 && old.sa_handler != SIG_IGN)) {
            (void)sigaction(caught[i], &action, NULL);
        }
    }
    (void)signal(CAIRN_NEWS_OF_OUTPUT, on_news);
    (void)signal(CAIRN_NEWS_OF_STEP, on_news);
    (void)sigemptyset(&news);
    (void)sigaddset(&news, CAIRN_NEWS_OF_OUTPUT);
    (void)sigaddset(&news, CAIRN_NEWS_OF_STEP);
    (void)sigprocmask(SIG_UNBLOCK, &news, NULL);
    (void)signal(SIGPIPE, SIG_IGN);
    (void)signal(SIGXFSZ, SIG_IGN);
}

static void remember_ignored_signals(void)
{
    struct sigaction action;

    (void)sigemptyset(&signals.ignored);
    for (int number = 1; number < SIGRTMIN; number++) {
        if (sigaction(number, NULL, &action) == 0 && action.sa_handler == SIG_IGN) {
            (void)sigaddset(&signals.ignored, number);
        }
    }
}

/* For a program that this process executes. A signal that has arrived meanwhile was meant for that. */
static void release_signals(void)
{
    for (int number = 1; number < SIGRTMIN; number++) {
        (void)signal(number, sigismember(&signals.ignored, number) == 1 ? SIG_IGN : SIG_DFL);
    }
    if (signals.received != signals.delivered) {
        (void)raise(signals.numbers[signals.delivered % SIGNALS_KEPT]);
    }
}

static int take_signal(void)
{
    return signals.received != signals.delivered ? signals.numbers[signals.delivered++ % SIGNALS_KEPT] : 0;
}

/* A tied step that is reopened forgets the signal that has ended it, and all later ones. */
static bool can_take_back_signals(const standin *self)
{
    section s;

    section_begin(&s, self->number);
    const bool is_tied = cairn_tie_read(s.step) != 0;
    section_end(&s);
    return is_tied && cairn_launcher_ends_on(signals.numbers[signals.delivered % SIGNALS_KEPT]);
}

static void recall_signals(const section *s)
{
    while (signals.delivered > 0 && !s->has_lost_dir &&
           cairn_step_signal_read(s->step, signals.delivered, &(int){0}, NULL) == CAIRN_E_NOT_FOUND) {
        signals.delivered--;
    }
}

static void deliver_signals(standin *self)
{
    const uint32_t received = signals.received;
    section s;

    if (received == signals.delivered) {
        return;
    }
    if (!can_take_back_signals(self)) {
        prepare_effect(self, RUNDIR_STEP_SIGNAL, received, false);
    }
    section_begin(&s, self->number);
    (void)section_notices_loss(&s);
    for (; signals.delivered != received && s.error.status == CAIRN_OK; signals.delivered++) {
        (void)cairn_step_signal_write(s.step, signals.delivered + 1, signals.numbers[signals.delivered % SIGNALS_KEPT],
                                      &s.error);
    }
    (void)cairn_news_ring(s.step);
    section_end(&s);
}

/* ---------------------------------------------------------------- the start */

/* No file of the step may get the number of a standard stream. */
static void fill_closed_streams(void)
{
    int fd = STDIN_FILENO;

    while (fd >= 0 && fd <= STDERR_FILENO) {
        fd = open("/dev/null", O_RDWR | O_CLOEXEC);
    }
    cairn_close(&fd);
}

static void create_step(standin *self)
{
    section s;

    section_begin(&s, 0);
    cairn_privacy_follow(s.dir);
    if (cairn_step_create(s.dir, &self->number, &s.error) == CAIRN_OK) {
        (void)cairn_mark_create(self->number, &self->mark, &s.error);
        cairn_mark_note_passed(self->mark, 0);
    }
    section_end(&s);
}

/* Another stand-in's snapshot may have this one from just before its step became provisional. */
static bool is_revoked(const standin *self)
{
    section s;

    section_begin(&s, self->number);
    const bool is = cairn_provisional_is_revoked(s.step);
    section_end(&s);
    return is;
}

/* Without DIR there are no steps, so this process becomes the launcher, which the agent does not enter.
 * A restored stand-in cannot know any more whether its step has run already. */
static void run_natively_if_lost(const standin *self, const cairn_step_request *request)
{
    section s;

    if (!is_dir_lost()) {
        return;
    }
    if (cairn_agent_restores() == self->first_restores) {
        release_signals();
        cairn_agent_exec_unsaved(request->launcher, (char *const *)request->arguments.items,
                                 (char *const *)request->environment.items);
    }
    section_begin(&s, 0);
    (void)cairn_fail(&s.error, CAIRN_E_ACCESS, "%.300s cannot be started without DIR", request->launcher);
    section_end(&s);
}

static void prepare_step(standin *self, const cairn_step_request *request)
{
    self->mark = -1;
    self->first_restores = cairn_agent_restores();
    self->is_held = cairn_agent_is_held();
    run_natively_if_lost(self, request);
    do {
        cairn_close(&self->mark);
        create_step(self);
        prepare_effect(self, RUNDIR_STEP_REQUEST, 0, !cairn_step_request_is_command(request));
        run_natively_if_lost(self, request);
    } while (is_revoked(self));
}

static void create_file(section *s, cairn_rundir_entry entry)
{
    char path[CAIRN_PATH_BYTES];
    int fd = open(section_path(s, entry, path), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

    if (fd < 0) {
        (void)cairn_fail_errno(&s->error, errno, path, "create");
    }
    cairn_close(&fd);
}

/* The request may be there from before a rollback, and the step may even have ended. */
static void publish(standin *self, cairn_step_request *request)
{
    section s;

    section_begin(&s, self->number);
    const bool is_new = section_size(&s, RUNDIR_STEP_REQUEST) < 0;
    for (size_t i = 0; is_new && i < CAIRN_COUNT_OF(self->outputs); i++) {
        create_file(&s, self->outputs[i].entry);
    }
    if (self->is_held) {
        create_file(&s, RUNDIR_STEP_HELD);
    }
    input_begin(&self->input, &s);
    if (is_new && s.error.status == CAIRN_OK) {
        request->joins = self->broadcast.is_on ? CAIRN_JOINS_NEVER : request_choose_joining();
        broadcast_prepare(&self->broadcast, &s, request);
    }
    if (is_new && s.error.status == CAIRN_OK) {
        (void)cairn_step_request_write(s.step, request, &s.error);
    }
    if (self->unsaved_at <= 0) {
        confirm_rivals(&s);
    }
    (void)cairn_news_ring(s.dir);
    section_end(&s);
}

/* ---------------------------------------------------------------- the wait */

/* Tells the next snapshot of the script what this stand-in will need of the step. */
static void update_mark(standin *self, section *s)
{
    const cairn_awaited_step now = {
        .number = self->number, .is_requested = 1, .offsets = {self->outputs[0].offset, self->outputs[1].offset}};

    if (s->error.status == CAIRN_OK && memcmp(&now, &self->marked, sizeof now) != 0) {
        self->marked = now;
        (void)cairn_mark_update(self->mark, &now, &s->error);
    }
}

/* No supervisor would start the step without it. */
static void check_request(section *s)
{
    char path[CAIRN_PATH_BYTES];

    if (section_size(s, RUNDIR_STEP_REQUEST) < 0 && s->error.status == CAIRN_OK) {
        (void)cairn_fail(&s->error, CAIRN_E_CORRUPT, "%s is missing. Restore it from a copy, or use --start-over",
                         section_path(s, RUNDIR_STEP_REQUEST, path));
    }
}

/* The supervisor has revoked the step for an older snapshot than the one that was then restored. */
static void check_result(section *s)
{
    if (s->error.status == CAIRN_OK && cairn_provisional_is_revoked(s->step)) {
        (void)cairn_fail(&s->error, CAIRN_E_CORRUPT, "%.300s has been undone. Use --start-over", s->step);
    }
}

/* What a loss of DIR has disturbed is looked at again. */
static void end_look(standin *self, section *s)
{
    if (s->error.status != CAIRN_OK && section_notices_loss(s)) {
        has_step_news = true;
    }
    update_mark(self, s);
    section_end(s);
}

/* The result is read first, so that the sizes which follow it are final. */
static void review(standin *self)
{
    section s;

    section_begin(&s, self->number);
    cairn_close(&self->outputs[0].file); /* a review goes by the names, and so notices a lost file */
    if (!self->has_result && section_size(&s, RUNDIR_STEP_RESULT) >= 0) {
        self->has_result = cairn_step_result_read(s.step, &self->status, &s.error) == CAIRN_OK;
        self->is_joined = cairn_step_has(s.step, RUNDIR_STEP_JOINED);
        self->is_tied = cairn_tie_read(s.step) != 0;
        check_result(&s);
    } else if (!self->has_result) {
        check_request(&s);
        recall_signals(&s);
    }
    input_review(&self->input, &s, self->has_result);
    for (size_t i = 0; i < CAIRN_COUNT_OF(self->outputs); i++) {
        output_fetch(&self->outputs[i], &s, self->has_result);
    }
    end_look(self, &s);
}

/* Only a rank knows how much input the step has taken, and it cannot signal this process. */
static bool awaits_reader(const standin *self)
{
    return !self->input.has_ended && !input_is_wanted(&self->input);
}

static bool is_review_due(const standin *self, double now)
{
    const double pause = self->is_told && !awaits_reader(self)
                             ? TOLD_SECONDS
                             : fmin(UNTOLD_SHARE * (now - self->moved_at), UNTOLD_SECONDS);

    return self->has_result || now - self->reviewed_at >= pause;
}

static bool can_fetch(const output *o)
{
    return o->has_more && o->start == o->end;
}

static void follow_step(standin *self)
{
    const double now = cairn_monotonic();
    const uint32_t restores = cairn_agent_restores();
    const bool is_of_step = atomic_exchange(&has_step_news, false);
    const bool is_of_output = atomic_exchange(&has_output_news, false);
    const bool is_restored = restores != self->restores;
    section s;

    if (is_restored) { /* the disk and the clock may be others */
        self->outputs[0].spool.next_look = self->outputs[1].spool.next_look = 0;
    }
    self->restores = restores;
    self->is_told = !is_restored && (self->is_told || is_of_step || is_of_output);
    self->moved_at = is_restored ? now : self->moved_at;
    if (is_restored || is_of_step || is_review_due(self, now)) {
        self->reviewed_at = now;
        review(self);
    } else if (is_of_output || can_fetch(&self->outputs[0]) || can_fetch(&self->outputs[1])) {
        section_begin(&s, self->number);
        output_fetch(&self->outputs[0], &s, false);
        if (can_fetch(&self->outputs[1])) {
            output_fetch(&self->outputs[1], &s, false);
        }
        end_look(self, &s);
    }
}

/* A step that stops waits for this, so that the script's last snapshot comes after its last lines. */
static void note_passed(standin *self)
{
    uint64_t passed = 0;

    for (size_t i = 0; i < CAIRN_COUNT_OF(self->outputs); i++) {
        const output *const o = &self->outputs[i];

        passed += o->offset - (o->end - o->start);
    }
    if (passed != self->passed) {
        self->passed = passed;
        cairn_mark_note_passed(self->mark, passed);
    }
}

/* Returns whether any byte has moved. */
static bool move_bytes(standin *self)
{
    bool has_moved = input_pass(&self->input, self->number, self->has_result);
    const bool expects_reply = has_moved;

    self->reviewed_at = has_moved ? -(double)INFINITY : self->reviewed_at; /* the step may take more */
    for (size_t i = 0; i < CAIRN_COUNT_OF(self->outputs); i++) {
        output *const o = &self->outputs[i];

        o->next_sync = expects_reply ? 0 : o->next_sync;
        has_moved |= output_write(o, self->number);
        output_give_way(o, self->number);
        if (output_has_lost_reader(o) && !self->has_lost_reader) {
            self->has_lost_reader = true;
            queue_signal(SIGTERM);
        }
    }
    note_passed(self);
    return has_moved;
}

/* Whether a signal or a descriptor announces all that may happen next, other than a restore. */
static bool expects_only_events(const standin *self)
{
    return self->is_told && !awaits_reader(self) && !self->has_result && !self->outputs[0].has_more &&
           !self->outputs[1].has_more;
}

/* Signals are blocked until the wait begins, so that none comes between the check and the wait. */
static void await_events(const standin *self)
{
    const double quiet_since = expects_only_events(self) ? -(double)INFINITY : self->moved_at;
    const struct timespec pause = cairn_timespec(pause_after(quiet_since));
    sigset_t all;
    sigset_t before;
    struct pollfd events[3] = {{.fd = input_is_wanted(&self->input) ? STDIN_FILENO : -1, .events = POLLIN}};

    for (size_t i = 0; i < CAIRN_COUNT_OF(self->outputs); i++) {
        const output *const o = &self->outputs[i];

        events[1 + i] = (struct pollfd){.fd = o->start < o->end ? o->fd : -1, .events = POLLOUT};
    }
    (void)sigfillset(&all);
    (void)sigprocmask(SIG_BLOCK, &all, &before);
    if (!has_step_news && !has_output_news && (signals.received == signals.delivered || self->has_lost_reader)) {
        (void)ppoll(events, CAIRN_COUNT_OF(events), &pause, &before);
    }
    (void)sigprocmask(SIG_SETMASK, &before, NULL);
}

/* After a rollback, the input that the step got is consumed again, or the script would read it. */
static bool is_finished(const standin *self)
{
    return self->has_result && output_is_drained(&self->outputs[0]) && output_is_drained(&self->outputs[1]) &&
           self->input.offset >= self->input.stored;
}

static int await_step(standin *self)
{
    self->moved_at = cairn_monotonic();
    self->reviewed_at = -(double)INFINITY;
    for (;;) {
        follow_step(self);
        const bool has_moved = move_bytes(self);
        if (is_finished(self)) {
            output_correct(&self->outputs[0], self->number, self->status != 0);
            output_correct(&self->outputs[1], self->number, self->status != 0);
            broadcast_end(&self->broadcast, self->number);
            return self->status;
        }
        if (!self->has_result) {
            deliver_signals(self);
            retry_saving(self);
        } else if (signals.received != signals.delivered && !self->has_lost_reader && !self->is_joined) {
            const int number = take_signal();

            if (number != SIGUSR1 && number != SIGUSR2) { /* nothing reads the rest of the output */
                return 128 + number;
            }
        }
        if (has_moved) {
            self->moved_at = cairn_monotonic();
        } else {
            await_events(self);
        }
    }
}

/* A signal that has ended a step on its way into the script must end it there too. */
static int run_joined(standin *self, const cairn_step_request *request)
{
    static joined_step step;

    step = (joined_step){.number = self->number,
                         .family = cairn_step_request_family(request),
                         .merges_errors = request->merges_errors != 0,
                         .input = &self->input,
                         .outputs = self->outputs,
                         .take_signal = take_signal};
    for (uint32_t i = 0; i < signals.delivered && i < SIGNALS_KEPT; i++) {
        if (cairn_launcher_ends_on(signals.numbers[i])) {
            return cairn_launcher_status_on_signal(step.family, signals.numbers[i]);
        }
    }
    return joined_run(&step);
}

int main(int argc, char **argv)
{
    static standin self;
    cairn_step_request request;
    cairn_error error;

    if (argc < 1 || getenv(CAIRN_STANDIN_LAUNCHER) == NULL || cairn_agent_script_dir() == NULL) {
        (void)fputs("cairn: " CAIRN_STANDIN_NAME " is started by `cairn run --transparent --script`\n", stderr);
        return CAIRN_EXIT_USAGE;
    }
    remember_ignored_signals();
    catch_signals();
    (void)prctl(PR_SET_NAME, program_invocation_short_name); /* for pgrep and pkill */
    fill_closed_streams();
    self.outputs[0].fd = STDOUT_FILENO;
    self.outputs[0].entry = RUNDIR_STEP_OUTPUT;
    self.outputs[1].fd = STDERR_FILENO;
    self.outputs[1].entry = RUNDIR_STEP_ERRORS;
    self.outputs[0].file = self.outputs[1].file = -1;
    cairn_agent_close_at_stops(&self.outputs[0].file);
    if (request_describe(&request, argv, &error) != CAIRN_OK ||
        broadcast_begin(&self.broadcast, &request, argc, argv, &error) != CAIRN_OK) {
        cairn_notify(CAIRN_ERROR, "%s: %s", program_invocation_short_name, error.text);
        cairn_step_request_free(&request);
        return CAIRN_EXIT_FAILURE;
    }
    prepare_step(&self, &request);
    publish(&self, &request);
    int status = await_step(&self);

    if (self.is_joined) {
        status = run_joined(&self, &request);
    } else if (self.is_tied) { /* that confirms the result, unless other tied steps still run */
        (void)save_script(self.number);
    }
    cairn_step_request_free(&request);
    return status;
}
