/* Keeps signals from starving a call. Before Linux 5.19 a signal cancels a call that waits for the
 * journal, and the kernel restarts it after the handler. If signals come faster than the journal
 * records, as from a fast timer, every answer would be too late. So a cancelled call keeps its
 * record and its turn for a moment, and its restart is resumed at once. To the rest of the journal
 * it looks like a call that the kernel is slow to make.
 *
 * A handler may also jump out of the call, and the program may then make another one with the same
 * arguments. So a call counts as the restart only if the arguments still lead to the same things:
 * the same bytes in memory, the same files and the same position. Noting these costs time, so the
 * journal begins only once it has seen a call cancelled. That first call is recorded twice.
 *
 * The record is given up at a cut, if the thread makes a call that is unusual for a handler, or if
 * the restart does not come soon. */
#include "foundation/base/array.h"
#include "foundation/os/time.h"
#include "transparent/journal/intercept/memory.h"
#include "transparent/journal/state.h"

#include <fcntl.h>
#include <math.h>

#define HANDLER_SECONDS 0.1 /* the call is recorded anew after a slower handler */
#define QUEUE_MAX       100 /* so many other calls may be queued before a restart */

typedef struct jn_cancelled {
    jn_call call;
    jn_peeks peeks; /* what its decoding has read of the caller's memory */
    uint64_t files; /* from identify_files */
    double expiry;
    unsigned overtaken; /* by other calls, since the expiry */
} jn_cancelled;

bool jn_is_same_call(const jn_call *a, const jn_call *b)
{
    return a->thread == b->thread && a->number == b->number && a->architecture == b->architecture &&
           memcmp(a->arguments, b->arguments, sizeof a->arguments) == 0;
}

/* A digest of the working directory, and of the files of all arguments that could be descriptors.
 * It makes no request to a file server. */
static uint64_t identify_files(const cairn_journal *journal, const jn_call *call)
{
    uint64_t ids[CAIRN_COUNT_OF(call->arguments) + 1][3] = {{0}};
    char link[JN_LINK_BYTES];
    struct statx about;

    for (size_t i = 0; i < CAIRN_COUNT_OF(ids); i++) {
        const int fd = i == 0 ? AT_FDCWD : (int)call->arguments[i - 1];

        if ((i == 0 || fd >= 0) &&
            statx(AT_FDCWD, jn_link_of(link, call->thread, fd), AT_STATX_DONT_SYNC, STATX_INO, &about) == 0) {
            ids[i][0] = about.stx_dev_major;
            ids[i][1] = about.stx_dev_minor;
            ids[i][2] = about.stx_ino;
        }
    }
    return journal->disk.files.digest(ids, sizeof ids);
}

/* Begins to note what the call's arguments lead to. channel.peeks gets a digest of each read of the
 * caller's memory, for as long as its `is_complete` is set. */
void jn_prepare_for_restart(cairn_journal *journal, const jn_call *call)
{
    journal->channel.peeks.count = 0;
    journal->channel.peeks.is_complete = journal->restarts.are_expected;
    if (journal->restarts.are_expected) {
        journal->restarts.files = identify_files(journal, call);
    }
}

static jn_cancelled *find(const cairn_journal *journal, pid_t thread)
{
    for (size_t i = 0; i < journal->restarts.count; i++) {
        if (journal->restarts.items[i].call.thread == thread) {
            return &journal->restarts.items[i];
        }
    }
    return NULL;
}

static void forget(cairn_journal *journal, jn_cancelled *cancelled)
{
    free(cancelled->peeks.items);
    *cancelled = journal->restarts.items[--journal->restarts.count];
}

static void give_up(cairn_journal *journal, jn_cancelled *cancelled)
{
    jn_drop_cancelled_call(journal, cancelled->call.thread);
    forget(journal, cancelled);
}

static void begin_wait(cairn_journal *journal, jn_cancelled *cancelled)
{
    jn_cancel_call(journal, cancelled->call.thread);
    cancelled->expiry = cairn_monotonic() + HANDLER_SECONDS;
    cancelled->overtaken = 0;
}

void jn_await_restart(cairn_journal *journal, const jn_call *call)
{
    jn_restarts *restarts = &journal->restarts;
    jn_cancelled *cancelled = find(journal, call->thread);

    if (cancelled != NULL) { /* another signal has interrupted its handler */
        give_up(journal, cancelled);
    }
    restarts->are_expected = true;
    if (!journal->channel.peeks.is_complete) { /* its restart could not be recognised */
        return;
    }
    cancelled = CAIRN_APPEND(restarts->items, restarts->count, restarts->capacity);
    if (cancelled != NULL) {
        *cancelled = (jn_cancelled){.call = *call, .peeks = journal->channel.peeks, .files = restarts->files};
        journal->channel.peeks = (jn_peeks){0};
        begin_wait(journal, cancelled);
    }
}

/* Whether signal handlers commonly make this call. None of these gives a descriptor or a name
 * another file, so the record of the cancelled call stays true. */
static bool may_be_of_handler(const jn_call *call)
{
    switch (call->number) {
    case SYS_write:
    case SYS_writev:
    case SYS_pwrite64:
    case SYS_rt_sigaction:
    case SYS_kill:
    case SYS_newfstatat:
        return true;
    default:
        return false;
    }
}

bool jn_resume_restart(cairn_journal *journal, const jn_call *call)
{
    jn_cancelled *cancelled = find(journal, call->thread);

    if (cancelled == NULL) {
        return false;
    }
    if (!jn_is_same_call(&cancelled->call, call)) {
        if (!may_be_of_handler(call)) {
            give_up(journal, cancelled);
        }
        return false;
    }
    const bool means_the_same = identify_files(journal, call) == cancelled->files &&
                                jn_peeks_hold(&journal->channel, call->thread, &cancelled->peeks);

    if (!means_the_same || !jn_restart_call(journal, call->thread)) {
        give_up(journal, cancelled);
        return false;
    }
    /* The call may be an open, which grants.c must know to be running. It has just been told that
     * the thread's last call is over. */
    jn_add_arrival(journal, call);
    if (jn_channel_resume(&journal->channel, call)) {
        forget(journal, cancelled);
    } else { /* it was cancelled again */
        begin_wait(journal, cancelled);
    }
    return true;
}

double jn_restarts_due(const cairn_journal *journal)
{
    double due = (double)INFINITY;

    for (size_t i = 0; i < journal->restarts.count; i++) {
        if (journal->restarts.items[i].expiry < due) {
            due = journal->restarts.items[i].expiry;
        }
    }
    return due;
}

/* While calls are waiting to be received, an overdue restart may be among them, and only the
 * journal is late. So the record is kept for QUEUE_MAX more calls. */
void jn_review_restarts(cairn_journal *journal, bool is_call_waiting)
{
    for (size_t i = journal->restarts.count; i-- > 0;) {
        jn_cancelled *cancelled = &journal->restarts.items[i];

        if (cairn_monotonic() >= cancelled->expiry && (!is_call_waiting || ++cancelled->overtaken > QUEUE_MAX)) {
            give_up(journal, cancelled);
        }
    }
}

void jn_give_up_restarts(cairn_journal *journal)
{
    while (journal->restarts.count > 0) {
        give_up(journal, journal->restarts.items);
    }
}
