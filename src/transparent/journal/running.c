/* The journal lets the kernel make a write, and is not told when it returns. It finds that out from
 * the thread's next call, or from /proc. */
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

bool jn_add_running(cairn_journal *journal, jn_running running)
{
    for (size_t i = 0; running.thread == 0 && i < journal->running_count; i++) {
        if (journal->running[i].thread == 0 && journal->running[i].file == running.file) {
            jn_finish(&journal->recorder, running.file, JN_UNKNOWN); /* one stands for all */
            return true;
        }
    }
    jn_running *added = CAIRN_APPEND(journal->running, journal->running_count, journal->running_capacity);

    if (added != NULL) {
        *added = running;
    }
    return added != NULL;
}

/* A write into a hole needs space too. */
static bool may_be_short(cairn_journal *journal, const jn_known *file)
{
    const jn_files *files = &journal->disk.files;
    const jn_range range = jn_range_of(&file->last);
    jn_range data;
    const int failure = files->find_data(files->context, file->path, range.from, &data);

    jn_disk_forget(&journal->disk);
    return failure != 0 || data.from > range.from || data.to < range.to;
}

/* The kernel counts a write before it moves the position, and /proc reads the position without a
 * lock. So the next write through that open file could be recorded at the offset of this one. Where
 * a write has begun is unknown if calls have overlapped. */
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

/* Returns false if the call may still be running. */
static bool finish(cairn_journal *journal, size_t index, bool has_returned)
{
    const jn_running call = journal->running[index];
    jn_outcome outcome = JN_UNKNOWN;
    jn_counters now;

    if (call.is_cancelled) {
        return false;
    }
    if (call.is_counted && jn_read_counters(&journal->caller, call.thread, &now)) {
        journal->waiting = has_returned ? call.thread : journal->waiting;
        journal->counters = has_returned ? now : journal->counters;
        const bool is_whole = now.calls == call.before.calls + 1 && now.bytes - call.before.bytes == call.bytes;
        /* After a raw system call, further writes may have passed the filter. */
        const bool is_hidden = now.calls > call.before.calls + 1;

        outcome = is_whole ? JN_SUCCEEDED : is_hidden ? JN_UNKNOWN : JN_FELL_SHORT;
        has_returned = has_returned || is_hidden || (now.calls != call.before.calls && !may_lag(journal, &call));
        if ((now.calls != call.before.calls && now.bytes - call.before.bytes < call.bytes) ||
            (is_hidden && may_be_short(journal, &journal->recorder.known[call.file]))) {
            jn_check_short_write(journal, &journal->recorder.known[call.file]);
        }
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

void jn_thread_has_returned(cairn_journal *journal, pid_t thread)
{
    journal->waiting = 0;
    journal->recorder.newborn = (jn_state){0};
    if (!jn_has_asked_for_turn(journal, thread)) {
        jn_end_turn(journal, thread);
    }
    for (size_t i = 0; i < journal->running_count;) {
        const jn_running *call = &journal->running[i];
        /* A command may end after its append, and the log should soon say that it was made. */
        const bool is_urgent = (journal->recorder.known[call->file].last.flags & JN_PROMISES) != 0;

        i += (call->thread != thread && !is_urgent) || !finish(journal, i, call->thread == thread);
    }
}

void jn_finish_calls(cairn_journal *journal, bool all)
{
    jn_finish_turns(journal, all);
    for (size_t i = 0; i < journal->running_count;) {
        i += !finish(journal, i, all);
    }
}

void jn_cancel_call(cairn_journal *journal, pid_t thread)
{
    for (size_t i = 0; i < journal->running_count; i++) {
        journal->running[i].is_cancelled |= journal->running[i].thread == thread;
    }
    jn_cancel_turn(journal, thread);
}

/* The handler may have moved the position, and its writes have been counted. */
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
