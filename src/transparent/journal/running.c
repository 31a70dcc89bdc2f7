/* Finds out when and how a write has ended. The journal lets the kernel make the call, and is not
 * told when it returns. But an undo can check a file more closely if it knows that a write has
 * succeeded entirely, and a short write may mean a full disk (full.c).
 *
 * So each resumed change of contents stays in journal->running until it is known to be over. That
 * is so when its thread makes the next call, or when /proc shows that the thread has left it. The
 * result comes from the thread's counters in /proc, which count its writes and their bytes. If a
 * write of 100 bytes has raised them by one call and 100 bytes, it has succeeded. If they have
 * risen by several calls, its result is unknown.
 *
 * The end of a write may be noticed late, but never early. Until then, the rank's other calls on
 * that file count as overlapped, and an undo compares less.
 *
 * The two functions for lists of paths, at the top, serve the whole journal. */
#include "foundation/base/array.h"
#include "transparent/journal/state.h"

bool jn_add_named(jn_named_list *list, const char *path, const jn_state *state, bool may_be_gone)
{
    char *copy = jn_copy(path);
    jn_named *added = copy == NULL ? NULL : CAIRN_APPEND(list->items, list->count, list->capacity);

    if (added == NULL) {
        free(copy);
        return false;
    }
    *added = (jn_named){copy, state->device, state->inode, may_be_gone, false};
    return true;
}

void jn_free_named(jn_named_list *list)
{
    for (size_t i = 0; i < list->count; i++) {
        free(list->items[i].path);
    }
    free(list->items);
    *list = (jn_named_list){0};
}

/* A change without a thread, which comes from io_submit, runs in the background. One item stands
 * for all such changes of a file. Returns false without memory. */
bool jn_add_running(cairn_journal *journal, jn_running running)
{
    for (size_t i = 0; running.thread == 0 && i < journal->running_count; i++) {
        if (journal->running[i].thread == 0 && journal->running[i].file == running.file) {
            jn_finish(&journal->recorder, running.file, JN_UNKNOWN);
            return true;
        }
    }
    jn_running *added = CAIRN_APPEND(journal->running, journal->running_count, journal->running_capacity);

    if (added != NULL) {
        *added = running;
    }
    return added != NULL;
}

/* Whether the file lacks data in the range of its last recorded write. The size alone would not
 * tell, since a write into a hole needs space too. */
static bool may_be_short(cairn_journal *journal, const jn_known *file)
{
    const jn_files *files = &journal->disk.files;
    const jn_range range = jn_range_of(&file->last);
    jn_range data;
    const int failure = files->find_data(files->context, file->path, range.from, &data);

    jn_disk_forget(&journal->disk);
    return failure != 0 || data.from > range.from || data.to < range.to;
}

/* Whether a write that the counters show as done may still have to move the file's position. The
 * kernel counts first and moves afterwards, and /proc reads the position without a lock. So the
 * next write through that open file could be recorded at the offset of this one. A changed position
 * settles the question, unless calls have overlapped, since another may have moved it. */
static bool may_lag(cairn_journal *journal, const jn_running *call)
{
    uint64_t position;
    uint64_t flags;

    if (call->fd < 0 || jn_read_position(&journal->caller, call->thread, call->fd, &position, &flags) != 0) {
        return false;
    }
    const bool has_overlapped = (journal->recorder.known[call->file].last.flags & JN_OVERLAPPED) != 0;

    return (has_overlapped || position == call->position) && !jn_has_left(call->thread, call->number);
}

/* Compares the thread's counters with those before the call, and sets *outcome. Returns whether
 * they prove that the call has returned, which is not examined if `has_returned` says so
 * already. */
static bool judge_by_counters(cairn_journal *journal, const jn_running *call, jn_counters now, bool has_returned,
                              jn_outcome *outcome)
{
    const jn_known *file = &journal->recorder.known[call->file];
    const uint64_t bytes = now.bytes - call->before.bytes;
    const bool has_written = now.calls != call->before.calls;
    /* After a raw system call, further writes may have passed the filter. */
    const bool has_written_more = now.calls > call->before.calls + 1;

    if (now.calls == call->before.calls + 1 && bytes == call->bytes) {
        *outcome = JN_SUCCEEDED;
    } else {
        *outcome = has_written_more ? JN_UNKNOWN : JN_FELL_SHORT;
    }
    const bool is_over = has_returned || has_written_more || (has_written && !may_lag(journal, call));
    const bool is_short = has_written && bytes < call->bytes;

    if (is_short || (has_written_more && may_be_short(journal, file))) {
        jn_check_short_write(journal, file);
    }
    return is_over;
}

/* Tells the recorder the outcome of a call, and removes it from the list; the last item moves to
 * its index. `has_returned`: the caller knows that the call is over. Returns false, and leaves the
 * call listed, if it may still be running. */
static bool finish(cairn_journal *journal, size_t index, bool has_returned)
{
    const jn_running call = journal->running[index];
    jn_outcome outcome = JN_UNKNOWN;
    jn_counters now;

    if (call.is_cancelled) {
        return false;
    }
    if (call.is_counted && jn_read_counters(&journal->caller, call.thread, &now)) {
        if (has_returned) {
            /* The thread's next write starts from these counters, and need not read them again. */
            journal->waiting = call.thread;
            journal->counters = now;
        }
        has_returned = judge_by_counters(journal, &call, now, has_returned, &outcome);
    }
    if (!has_returned) {
        if (call.thread == 0 || !jn_has_left(call.thread, call.number)) {
            return false;
        }
        outcome = JN_UNKNOWN; /* it may have returned since the counters were read */
    }
    jn_finish(&journal->recorder, call.file, outcome);
    journal->running[index] = journal->running[--journal->running_count];
    return true;
}

static bool is_append(const cairn_journal *journal, const jn_running *call)
{
    return (journal->recorder.known[call->file].last.flags & JN_APPEND) != 0;
}

bool jn_has_running_append(const cairn_journal *journal)
{
    for (size_t i = 0; i < journal->running_count; i++) {
        if (is_append(journal, &journal->running[i])) {
            return true;
        }
    }
    return false;
}

void jn_thread_has_returned(cairn_journal *journal, pid_t thread)
{
    journal->waiting = 0;
    /* The recorder's look at the file that was created last is outdated from now on. */
    journal->recorder.newborn = (jn_state){0};
    if (!jn_has_asked_for_turn(journal, thread)) {
        jn_end_turn(journal, thread);
    }
    for (size_t i = 0; i < journal->running_count;) {
        const jn_running *call = &journal->running[i];
        const bool is_own = call->thread == thread;
        /* Another thread's append is examined too. A command may end after it and so make no next
         * call, but the segment must soon say that the append was made. */
        const bool is_finished = (is_own || is_append(journal, call)) && finish(journal, i, is_own);

        if (!is_finished) {
            i++;
        }
    }
}

void jn_finish_calls(cairn_journal *journal, bool all)
{
    jn_finish_turns(journal, all);
    for (size_t i = 0; i < journal->running_count;) {
        if (!finish(journal, i, all)) {
            i++;
        }
    }
}

void jn_cancel_call(cairn_journal *journal, pid_t thread)
{
    for (size_t i = 0; i < journal->running_count; i++) {
        journal->running[i].is_cancelled |= journal->running[i].thread == thread;
    }
    jn_cancel_turn(journal, thread);
}

/* The signal handler may have written meanwhile. If it has moved the file's position, the record no
 * longer fits. Its writes have also raised the counters, so these are read again. */
bool jn_restart_call(cairn_journal *journal, pid_t thread)
{
    uint64_t position;
    uint64_t flags;

    for (size_t i = 0; i < journal->running_count; i++) {
        jn_running *call = &journal->running[i];

        if (call->thread != thread || !call->is_cancelled) {
            continue;
        }
        if (call->fd >= 0 && (jn_read_position(&journal->caller, thread, call->fd, &position, &flags) != 0 ||
                              position != call->position)) {
            return false;
        }
        call->is_counted = call->is_counted && jn_read_counters(&journal->caller, thread, &call->before);
        call->is_cancelled = false;
    }
    jn_end_cancellation(journal, thread, true);
    return true;
}

void jn_drop_cancelled_call(cairn_journal *journal, pid_t thread)
{
    for (size_t i = journal->running_count; i-- > 0;) {
        const jn_running call = journal->running[i];

        if (call.thread == thread && call.is_cancelled) {
            jn_finish(&journal->recorder, call.file, call.is_counted ? JN_FELL_SHORT : JN_UNKNOWN);
            journal->running[i] = journal->running[--journal->running_count];
        }
    }
    jn_end_cancellation(journal, thread, false);
}
