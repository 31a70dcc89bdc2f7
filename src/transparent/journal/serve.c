/* The journal's thread. It receives each system call that the seccomp filter has stopped, records
 * how to undo it, and then lets the kernel make it. `answer` takes a call through these steps:
 *
 *   1. decode  calls.c finds what the call changes, takes its turn (turns.h), and notes entries.
 *   2. commit  The entries are written, and synced if the undo depends on that.
 *   3. resume  The kernel makes the call. turns.c and running.c find out later how it has ended.
 *
 * A call may have to wait in step 1: for its turn, for the release of a cut, or for a file that
 * another part of a job script has claimed. It is then held, which means that it stays in
 * journal->held and is decoded again later. The thread serves other calls meanwhile.
 *
 * If a call can never be recorded, the journal gives its segment up, warns, and lets the call run.
 * If only the journal's disk fails, it halts instead: the call gets no answer, and the owner ends
 * the program (cairn_journal_check). That keeps the snapshots usable.
 *
 * journal->is_holding is set from a cut until its release. A segment that was given up is *broken*:
 * it takes no more entries, and no undo passes it. */
#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/host/features.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "foundation/rundir/originals.h"
#include "transparent/journal/intercept/actions.h"
#include "transparent/journal/intercept/forks.h"
#include "transparent/journal/intercept/memory.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* When the program has made no call for a while, the journal records the sizes and times of its
 * files. The pause that it waits for doubles from the first value to the last. Files on a network
 * file system are examined only after the last, since that flushes them. */
#define FIRST_PAUSE_MS 10
#define LAST_PAUSE_MS  2560

/* A kill leaves an append in doubt until the journal has seen it end, so it first looks sooner. */
#define APPEND_SECONDS 0.0002

#define DECODINGS_MAX 12 /* of one call in a row, for each of the two reasons in `decode` */

/* The descriptors that the thread polls. */
enum { EVENT_CALL, EVENT_GREETING, EVENT_WAKE, EVENT_MEMORY, EVENTS };

/* ---------------------------------------------------------------- answering a call */

static void warn(const cairn_journal *journal, const char *reason, const char *consequence)
{
    char text[sizeof(cairn_error) + 200];

    (void)snprintf(text, sizeof text, "%s; %s", reason, consequence);
    journal->options.warn(journal->options.context, text);
}

/* Gives up rolling back to the last cut, and tells the user. Returns 0, or an errno if not even
 * that can be recorded. A rehearsal never gives up, since it must put all files back, and neither
 * does the debugger's copy. */
static int give_up(cairn_journal *journal, const char *reason)
{
    if (cairn_is_rehearsed(journal->directory) || journal->debugging.is_on) {
        if (!atomic_load(&journal->is_halted)) {
            (void)cairn_fail(&journal->halt, CAIRN_E_ACCESS, "%s, so %s", reason,
                             journal->debugging.is_on ? "files outside the debugger's copy might change"
                                                      : "the rehearsal could not put files back");
            atomic_store(&journal->is_halted, true);
        }
        return EPERM;
    }
    if (journal->writer->is_broken) {
        return 0;
    }
    const int failure = jn_writer_break(journal->writer, reason);
    if (failure != 0) {
        return failure;
    }
    warn(journal, reason,
         journal->cannot_record.status != CAIRN_OK
             ? "the program continues, but its files cannot be rolled back any more"
             : "the program continues, but its files cannot be rolled back until the next snapshot");
    return 0;
}

typedef enum verdict {
    ALLOW, /* the kernel makes the call */
    KILL,  /* the caller is killed */
    HALT   /* the call gets no answer */
} verdict;

/* EXDEV and ENOLINK have the meanings that jn_resolve gives them (intercept/caller.h). */
static void explain_failure(const jn_request *request, cairn_error *reason)
{
    const char *const subject = request->subject[0] != '\0' ? request->subject : "an open file";
    char program[CAIRN_PATH_BYTES] = "a program";

    if (request->undecoded != NULL) {
        (void)cairn_proc_program(request->call->thread, program);
        (void)cairn_fail(reason, CAIRN_E_IO, "%.40s may change a file by %s, which cannot be recorded",
                         cairn_path_base(program), request->undecoded);
        return;
    }
    if (request->failure != EXDEV) {
        (void)cairn_fail(reason, CAIRN_E_IO, "the change of %s cannot be recorded: %s", subject,
                         request->failure == ENOLINK ? "there is no permission to search a directory above it"
                                                     : strerror(request->failure));
        return;
    }
    (void)cairn_proc_program(request->call->thread, program);
    (void)cairn_fail(reason, CAIRN_E_IO,
                     "the change of %s cannot be recorded: %.40s reaches it through a file system that only its "
                     "container has; bind a directory of the host there",
                     subject, cairn_path_base(program));
}

/* Writes the call's entries, and decides what becomes of the call. A change without a record would
 * cost all snapshots. That is accepted only for a call that could never be recorded, since a
 * journal that cannot be written now may be writable after a resume. `cannot_record` is set if
 * calls may go unseen, as without a filter. */
static verdict commit(cairn_journal *journal, const jn_request *request)
{
    const bool cannot_record = journal->cannot_record.status != CAIRN_OK;
    int write_failure = request->is_noted || request->failure != 0 ? jn_commit(&journal->recorder) : 0;
    cairn_error reason;

    if ((write_failure != 0 || request->failure != 0) && jn_has_lost_dir(journal)) {
        return ALLOW; /* the run has lost DIR, and will never roll back */
    }
    /* The writer has found a fence: this rank was taken for dead, and an undo has begun. */
    if (write_failure == ECANCELED) {
        return KILL;
    }
    if (cannot_record || (write_failure == 0 && request->failure != 0)) {
        explain_failure(request, &reason);
        write_failure = give_up(journal, cannot_record ? journal->cannot_record.text : reason.text);
    }
    if (write_failure != 0 && !atomic_load(&journal->is_halted)) {
        (void)cairn_fail_errno(&journal->halt, write_failure, journal->directory, "write the journal");
        atomic_store(&journal->is_halted, true);
    }
    return write_failure == 0 ? ALLOW : HALT;
}

/* Whether the host has kept the journal from reading the caller's memory, and that does harm: the
 * call cannot be recorded, or a signal might make it fail. A process that has made itself
 * undumpable does not count, since no other host would help. Its working directory is unreadable
 * too. */
static bool is_blinded_by_host(const jn_channel *channel, const jn_request *request)
{
    const bool does_harm = request->failure != 0 || (request->is_noted && channel->has_warned);
    char link[JN_LINK_BYTES];

    return channel->was_denied && does_harm &&
           readlink(jn_link_of(link, request->call->thread, AT_FDCWD), &(char){0}, 1) > 0;
}

/* Halts the journal before a change that this host does not let it record safely. The change would
 * cost all snapshots, whereas a run that ends now can be resumed on another host. The channel's
 * `obstacle` may also have been set during the decoding, as when the owner has refused the
 * change. */
static bool meets_obstacle(cairn_journal *journal, const jn_request *request)
{
    jn_channel *channel = &journal->channel;
    const pid_t thread = request->call->thread;
    char program[CAIRN_PATH_BYTES] = "a program";
    char setting[48] = "a security policy forbids ptrace";

    if (is_blinded_by_host(channel, request)) {
        if (cairn_yama_scope() > 0) {
            (void)snprintf(setting, sizeof setting, "kernel.yama.ptrace_scope is %u", cairn_yama_scope());
        }
        (void)cairn_proc_program(thread, program);
        (void)cairn_fail(&channel->obstacle, CAIRN_E_STATE,
                         "%.100s (process %d) is about to change a file, and its memory cannot be read: %s. The "
                         "snapshots are intact: resume on a host that allows ptrace, or %s",
                         cairn_path_base(program), (int)jn_process_of(thread), setting,
                         journal->options.watches_itself ? "let the rank itself write its files"
                                                         : "link that program dynamically");
    }
    if (channel->obstacle.status == CAIRN_OK || (request->failure == 0 && !request->is_noted)) {
        return false;
    }
    if (!atomic_load(&journal->is_halted)) {
        journal->halt = channel->obstacle;
        atomic_store(&journal->is_halted, true);
    }
    return true;
}

/* Decodes the call, and does so again if what it has found is outdated. That is so when the call
 * has got its turn only afterwards, or when a file has moved during the decoding. */
static void decode(cairn_journal *journal, const jn_call *call, jn_request *request)
{
    bool is_outdated = true;
    int turns = 0;
    int failures = 0;

    while (is_outdated && turns < DECODINGS_MAX && failures < DECODINGS_MAX) {
        *request = (jn_request){.journal = journal, .call = call};
        jn_prepare_for_restart(journal, call);
        jn_decode(request);
        jn_disk_forget(&journal->disk);
        if (request->failure != 0) { /* a symbolic link may have replaced a cached directory */
            jn_forget_directories(&journal->disk);
        }
        if (request->waits_for_turn) {
            turns++;
            is_outdated = jn_try_turn(journal, call->thread);
        } else {
            failures++;
            is_outdated = request->failure == ENOENT || request->failure == ESTALE;
        }
    }
}

/* Answers the calls that need no new record: the restart of a recorded call, and those that only
 * concern the journal's own machinery. Returns false for any other. */
static bool answer_without_record(cairn_journal *journal, const jn_call *call)
{
    if (jn_resume_restart(journal, call) || jn_answer_grants(journal, call)) {
        return true;
    }
    if (jn_memory_answer(&journal->channel, call) || jn_forks_answer(&journal->channel, call)) {
        return true;
    }
    return journal->options.watches_itself && jn_actions_answer(&journal->channel, call);
}

/* Returns false if the call must wait: for its turn, for cairn_journal_release, or for another
 * part. */
static bool answer(cairn_journal *journal, const jn_call *call)
{
    jn_request request;

    jn_thread_has_returned(journal, call->thread);
    jn_end_arrival(journal, call->thread);
    if (answer_without_record(journal, call)) {
        return true;
    }
    journal->channel.was_denied = false;
    const uint64_t log_offset = journal->writer->end;

    decode(journal, call, &request);
    if (request.is_answered || (request.failure != 0 && !jn_channel_is_waiting(&journal->channel, call))) {
        jn_end_turn(journal, call->thread);
        return true;
    }
    if (request.waits_for_turn) {
        return false;
    }
    if (request.must_wait) {
        /* It waits for a snapshot, which may need another call to get this turn. */
        jn_end_turn(journal, call->thread);
        return false;
    }
    const verdict found =
        meets_obstacle(journal, &request) || !jn_announce_read(&request) ? HALT : commit(journal, &request);

    jn_end_saving(journal, found == ALLOW);
    if (found == ALLOW) {
        jn_use_turn(&request);
        jn_writer_flush(journal->writer); /* the result of an append precedes what the program does next */
        if (!jn_open_grant(journal, call) && !jn_channel_resume(&journal->channel, call)) {
            jn_await_restart(journal, call);
        }
        return true;
    }
    jn_end_turn(journal, call->thread);
    if (found == HALT) {
        /* The caller is left waiting, since a script would continue after a killed command. */
        jn_writer_take_back(journal->writer, log_offset);
    } else if (jn_channel_is_waiting(&journal->channel, call)) {
        (void)kill(call->thread, SIGKILL);
    }
    return true;
}

/* ---------------------------------------------------------------- calls that wait */

/* Before Linux 5.19 a signal ends the wait of a held call, and its thread may then make another.
 * Returns true if the new call is the restart of the held one, and replaces it in the queue. Any
 * other held call of that thread is dropped. */
static bool replace_held(cairn_journal *journal, const jn_call *call)
{
    size_t left = 0;

    for (size_t i = 0; i < journal->held_count; i++) {
        if (jn_is_same_call(&journal->held[i], call)) { /* a thread has no other */
            journal->held[i] = *call;
            return true;
        }
        if (journal->held[i].thread == call->thread) {
            jn_end_turn(journal, call->thread);
        } else {
            journal->held[left++] = journal->held[i];
        }
    }
    journal->held_count = left;
    return false;
}

/* Takes the next call, and answers or holds it. */
static void receive(cairn_journal *journal, int events)
{
    jn_call call;

    if (!jn_channel_receive(&journal->channel, events, &call) || replace_held(journal, &call) ||
        answer(journal, &call)) {
        return;
    }
    jn_call *held = CAIRN_APPEND(journal->held, journal->held_count, journal->held_capacity);

    if (held != NULL) {
        *held = call;
        return;
    }
    jn_end_turn(journal, call.thread);
    warn(journal, "the journal is out of memory", "the program is killed");
    (void)kill(call.thread, SIGKILL);
}

/* Tries a held call again if it is due, and returns whether it waits no more. A held thread takes
 * no signals, and so cannot be stopped for a snapshot. But a call that waits for another part's
 * snapshot must not keep this part from taking one. So a periodic review lets the thread take its
 * pending signals, after which it repeats the call. */
static bool try_held(cairn_journal *journal, const jn_call *call, bool is_due, bool is_review)
{
    if (jn_has_asked_for_turn(journal, call->thread)) {
        is_due = jn_try_turn(journal, call->thread);
    }
    if (!is_due && !is_review) {
        return false;
    }
    if (!jn_channel_is_waiting(&journal->channel, call)) {
        jn_end_turn(journal, call->thread);
        return true;
    }
    if (is_due && answer(journal, call)) {
        return true;
    }
    if (!is_review || !jn_channel_interrupt(&journal->channel, call)) {
        return false;
    }
    jn_end_turn(journal, call->thread);
    return true;
}

static void answer_held(cairn_journal *journal, bool is_review)
{
    const bool is_due = journal->held_count > 0 && !journal->is_holding && jn_sharing_is_due(journal->sharing);
    size_t left = 0;

    for (size_t i = 0; i < journal->held_count; i++) {
        const jn_call call = journal->held[i];

        if (!try_held(journal, &call, is_due, is_review)) {
            journal->held[left++] = call;
        }
    }
    journal->held_count = left;
}

/* Tries the held calls again. Returns whether calls wait for another part, and so must be reviewed
 * soon. jn_sharing_tidy withdraws the requests to other parts that no call needs any more, and
 * returns whether any are left. */
static bool review_held(cairn_journal *journal, double *next_review)
{
    const bool may_wait_for_part = journal->sharing != NULL && !journal->is_holding;

    if (!may_wait_for_part || (journal->held_count == 0 && !jn_sharing_tidy(journal->sharing))) {
        answer_held(journal, false);
        return false;
    }
    const double now = cairn_monotonic();
    const bool is_review = now >= *next_review;

    answer_held(journal, is_review);
    if (is_review) {
        *next_review = now + (FIRST_PAUSE_MS / 2e3);
    }
    return true;
}

/* ---------------------------------------------------------------- the thread */

/* Answers the process that calls cairn_journal_attach. If it could not install the filter, it may
 * run only once the journal's files say that changes go unrecorded. */
static void greet(cairn_journal *journal)
{
    int32_t answer = 0;

    if (jn_channel_greet(&journal->channel, &answer, &journal->cannot_record) != CAIRN_OK &&
        give_up(journal, journal->cannot_record.text) != 0) {
        answer = -ENOSPC;
    }
    jn_channel_reply(&journal->channel, answer);
}

/* Waits without the lock, at most until `deadline` or until a turn or a restart is due. The records
 * that the writer has kept back (*gathered*) are written first. */
static int await_events(cairn_journal *journal, struct pollfd *events, size_t count, double deadline)
{
    const double turns = jn_turns_due(journal);
    const double restarts = jn_restarts_due(journal);
    const double due = turns < restarts ? turns : restarts;
    const double seconds = (due < deadline ? due : deadline) - cairn_monotonic();

    jn_writer_gather(journal->writer, false);
    (void)pthread_mutex_unlock(&journal->lock);
    const int ready = cairn_worker_poll(&journal->worker, events, count, seconds);
    (void)pthread_mutex_lock(&journal->lock);
    jn_writer_gather(journal->writer, true);
    return ready;
}

/* The program has made no call for `pause` milliseconds. Records how its calls have left the files,
 * and returns the length of the next pause. */
static int use_pause(cairn_journal *journal, int pause)
{
    const bool is_writing = jn_close_idle_grants(journal);

    jn_finish_calls(journal, false);
    jn_settle(&journal->recorder, pause == LAST_PAUSE_MS);
    if (journal->recorder.must_sync) {
        (void)jn_commit(&journal->recorder); /* the next call meets a failure again */
    }
    if (is_writing) { /* under a grant, and so without calls that the journal sees */
        return FIRST_PAUSE_MS;
    }
    return pause < LAST_PAUSE_MS ? 2 * pause : pause;
}

/* When to look next whether the appends have ended. The wait doubles while one is running. */
static double next_look(const cairn_journal *journal, double last_call)
{
    const double now = cairn_monotonic();

    return jn_has_running_append(journal) ? now + fmax(now - last_call, APPEND_SECONDS) : (double)INFINITY;
}

void *jn_serve(void *argument)
{
    cairn_journal *journal = argument;
    int pause = FIRST_PAUSE_MS;
    bool has_waiters = false;
    double next_review = 0;
    double quiet_since = 0;
    double look_at = INFINITY;

    (void)pthread_mutex_lock(&journal->lock);
    while (!journal->is_closing) {
        struct pollfd events[EVENTS] = {
            [EVENT_CALL] = {.fd = jn_channel_descriptor(&journal->channel), .events = POLLIN},
            [EVENT_GREETING] = {.fd = journal->channel.greeting[0], .events = POLLIN},
            [EVENT_WAKE] = {.fd = journal->wake, .events = POLLIN},
            [EVENT_MEMORY] = {.fd = journal->channel.lending, .events = POLLIN}};
        const bool is_settled = journal->running_count == 0 && journal->recorder.unsettled_count == 0;
        const double pause_end = quiet_since + ((has_waiters ? FIRST_PAUSE_MS : pause) / 1e3);
        const double deadline = is_settled && !has_waiters ? (double)INFINITY : pause_end;
        const int ready = await_events(journal, events, CAIRN_COUNT_OF(events), fmin(deadline, look_at));
        const bool has_paused = ready == 0 && cairn_monotonic() >= deadline;
        eventfd_t count;

        if (ready < 0) { /* the thread ends while it is idle (os/worker.h) */
            break;
        }
        jn_review_restarts(journal, events[EVENT_CALL].revents != 0);
        if (has_paused) {
            pause = use_pause(journal, pause);
        }
        if (ready == 0 && cairn_monotonic() >= look_at) {
            jn_finish_calls(journal, false);
            look_at = next_look(journal, quiet_since);
        }
        if (events[EVENT_WAKE].revents != 0) {
            (void)eventfd_read(journal->wake, &count);
        }
        if (events[EVENT_MEMORY].revents != 0) {
            jn_memory_receive(&journal->channel);
        }
        const double began = cairn_monotonic();

        if (events[EVENT_CALL].revents != 0) {
            receive(journal, events[EVENT_CALL].revents);
            pause = FIRST_PAUSE_MS;
            look_at = next_look(journal, cairn_monotonic());
        }
        jn_review_turns(journal);
        has_waiters = review_held(journal, &next_review);
        journal->cost.seconds += cairn_monotonic() - began;
        if (ready != 0 || has_paused) {
            quiet_since = cairn_monotonic();
        }
        if (events[EVENT_GREETING].revents != 0) {
            greet(journal);
        }
    }
    jn_writer_gather(journal->writer, false);
    (void)pthread_mutex_unlock(&journal->lock);
    return NULL;
}
