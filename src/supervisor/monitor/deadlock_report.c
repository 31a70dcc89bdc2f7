#include "supervisor/monitor/deadlock_report.h"

#include "base/fail.h"
#include "base/text.h"
#include "os/dir.h"
#include "os/durable.h"
#include "rundir/paths.h"
#include "trace/export/page.h"

#include <errno.h>
#include <jansson.h>
#include <unistd.h>

#define WAIT_BYTES 90 /* a typical description of one wait */
#define NAMED_MAX  8  /* ranks whose state is missing */

/* Appends "0 waits for a message from 2", with the holder if it waits for a lock. */
static void describe_wait(const cairn_deadlock *deadlock, uint32_t rank, char *text, size_t capacity)
{
    const cairn_blocked *const blocked = &deadlock->waits.blocked[rank];
    const uint32_t awaited = cairn_deadlock_next(deadlock->waits.blocked, deadlock->stuck, deadlock->count, rank);
    char wait[BLOCKED_KEY_BYTES + 40];

    (void)cairn_blocked_text(blocked, wait, sizeof wait);
    (void)cairn_text_append(text, capacity, "%u %s", rank, wait);
    if (blocked->by == BLOCKED_BY_LOCK) {
        (void)cairn_text_append(text, capacity, blocked->permits == 0 ? " that %u holds" : " of which %u has a permit",
                                awaited);
    } else if (blocked->by == BLOCKED_BY_BARRIER || blocked->by == BLOCKED_BY_END) {
        (void)cairn_text_append(text, capacity, " for %u", awaited);
    }
}

void cairn_deadlock_describe(const cairn_deadlock *deadlock, char *text, size_t capacity)
{
    const uint32_t others = deadlock->stuck_count - deadlock->cycle_length;

    (void)snprintf(text, capacity, "deadlock");
    for (uint32_t i = 0; i < deadlock->cycle_length && strlen(text) + WAIT_BYTES < capacity; i++) {
        (void)cairn_text_append(text, capacity, "%s", i == 0 ? ": " : ", ");
        describe_wait(deadlock, deadlock->cycle[i], text, capacity);
    }
    if (others > 0) {
        (void)cairn_text_append(text, capacity, "; %u more %s for these", others,
                                cairn_plural_of(others, "waits", "wait"));
    }
}

/* Coffman, Elphick and Shoshani, "System Deadlocks" (1971). */
static const char *explain_conditions(const cairn_deadlock *deadlock)
{
    uint32_t idle = 0;

    for (uint32_t i = 0; i < deadlock->cycle_length; i++) {
        const cairn_blocked *const blocked = &deadlock->waits.blocked[deadlock->cycle[i]];

        if (blocked->by == BLOCKED_BY_LOCK) {
            return "all of Coffman's conditions hold: mutual exclusion, hold and wait, no preemption, circular wait. "
                   "Removing any one of them prevents the deadlock";
        }
        idle += blocked->safe;
    }
    return idle > 0 && idle == deadlock->cycle_length
               ? "this is a circular wait in which all ranks are idle and no message is in flight: the job is over "
                 "and no rank ends it, or a token is lost"
               : "this is a circular wait without locks: a message was never sent, or a token is lost";
}

/* ---------------------------------------------------------------- the ranks' states */

void cairn_deadlock_remove_states(const char *dir, bool incomplete_only)
{
    char directory[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(directory, dir, RUNDIR_DEADLOCK, NULL);
    CAIRN_DIR_EACH(entry, directory) {
        const bool is_complete = cairn_rundir_match(entry.name, RUNDIR_PART, NULL);

        if (is_complete ? !incomplete_only : strstr(entry.name, ".h5.tmp") != NULL) {
            (void)unlinkat(entry.fd, entry.name, 0);
        }
    }
    (void)rmdir(directory); /* if it is empty */
}

/* Returns NULL if the state is there, or if the rank protects none. */
static const char *why_missing(const cairn_blocked *rank)
{
    if (rank->serial == 0) {
        return "not waiting";
    }
    switch ((cairn_blocked_state)rank->state) {
    case BLOCKED_STATE_UNASKED:
        return "no response";
    case BLOCKED_STATE_BEGUN:
        return "not written in time";
    case BLOCKED_STATE_FAILED:
        return cairn_status_text((cairn_status)rank->why);
    default:
        return NULL;
    }
}

void cairn_deadlock_report_states(const cairn_deadlock *deadlock, const char *dir, cairn_console *console)
{
    const cairn_blocked *const states = deadlock->states;
    char directory[CAIRN_PATH_BYTES];
    char names[600] = "";
    bool any_written = false;
    uint32_t missing = 0;

    cairn_deadlock_remove_states(dir, true);
    for (uint32_t i = 0; i < deadlock->count; i++) {
        any_written = any_written || (states[i].serial != 0 && states[i].state == BLOCKED_STATE_WRITTEN);
    }
    for (uint32_t i = 0; i < deadlock->count; i++) {
        const char *const why = states[i].serial == 0 && !any_written ? NULL : why_missing(&states[i]);

        if (why != NULL && missing++ < NAMED_MAX) {
            (void)cairn_text_append(names, sizeof names, "%s%u (%s)", missing > 1 ? ", " : "", i, why);
        }
    }
    if (missing > NAMED_MAX) {
        (void)cairn_text_append(names, sizeof names, " and %u more", missing - NAMED_MAX);
    }
    if (any_written && cairn_rundir_path(directory, dir, RUNDIR_DEADLOCK, NULL) == CAIRN_OK) {
        cairn_console_print(console,
                            "the ranks have saved their state in the middle of a step. To inspect it: cairn "
                            "show %s",
                            directory);
    }
    if (missing > 0) {
        cairn_console_print(console, "no state was saved for rank%s %s", cairn_plural(missing), names);
    }
}

/* ---------------------------------------------------------------- the files */

/* A held lock is recorded only as a hash. Its name is known if some rank waits for it. */
static json_t *name_of_lock(const cairn_deadlock *deadlock, uint64_t lock)
{
    for (uint32_t i = 0; i < deadlock->count; i++) {
        const cairn_blocked *const blocked = &deadlock->waits.blocked[i];

        if (blocked->serial != 0 && blocked->by == BLOCKED_BY_LOCK && blocked->lock == lock) {
            return json_stringn(blocked->key, strnlen(blocked->key, BLOCKED_KEY_BYTES - 1));
        }
    }
    return json_null();
}

static json_t *rank_to_json(const cairn_deadlock *deadlock, uint32_t rank)
{
    const cairn_blocked *const blocked = &deadlock->waits.blocked[rank];
    char wait[200] = "";

    if (blocked->serial == 0) {
        return json_pack("{s:I, s:n}", "process", (json_int_t)rank, "waits");
    }
    json_t *const holds = json_array();
    for (uint32_t i = 0; i < blocked->held_count && i < BLOCKED_HELD_MAX; i++) {
        (void)json_array_append_new(holds, name_of_lock(deadlock, blocked->held[i]));
    }
    describe_wait(deadlock, rank, wait, sizeof wait);
    return json_pack("{s:I, s:s, s:b, s:b, s:o}", "process", (json_int_t)rank, "waits", wait, "for_ever",
                     deadlock->stuck[rank] != 0, "safe_point", blocked->safe != 0, "holds", holds);
}

/* The counts of a rank that is not waiting are out of date. */
static void add_channels(json_t *channels, const cairn_deadlock_look *waits, uint32_t from, uint32_t to)
{
    for (uint32_t stream = 0; stream < BLOCKED_STREAMS; stream++) {
        const uint64_t sent = cairn_deadlock_channel(&waits->blocked[from], to)->sent[stream];
        const uint64_t received = cairn_deadlock_channel(&waits->blocked[to], from)->consumed[stream];

        if (waits->blocked[from].serial != 0 && waits->blocked[to].serial != 0 && sent > 0) {
            (void)json_array_append_new(channels, json_pack("{s:I, s:I, s:b, s:I, s:I}", "from", (json_int_t)from, "to",
                                                            (json_int_t)to, "collective", stream == 1, "sent",
                                                            (json_int_t)sent, "received", (json_int_t)received));
        }
    }
}

static bool write_json(const cairn_deadlock *deadlock, uint64_t snapshot, const char *path)
{
    json_t *const ranks = json_array();
    json_t *const channels = json_array();

    for (uint32_t from = 0; from < deadlock->count; from++) {
        (void)json_array_append_new(ranks, rank_to_json(deadlock, from));
        for (uint32_t i = 0; i < deadlock->waits.blocked[from].channels.count; i++) {
            add_channels(channels, &deadlock->waits, from,
                         (uint32_t)deadlock->waits.blocked[from].channels.items[i].peer);
        }
    }
    json_t *const all =
        json_pack("{s:o, s:o, s:o}", "snapshot", snapshot > 0 ? json_integer((json_int_t)snapshot) : json_null(),
                  "processes", ranks, "channels", channels);
    char *const text = all == NULL ? NULL : json_dumps(all, JSON_INDENT(1));
    const bool is_written = text != NULL && cairn_replace_file(path, text, strlen(text), NULL) == CAIRN_OK;
    json_decref(all);
    free(text);
    return is_written;
}

static cairn_status write_diagram(const cairn_launch_plan *plan, const char *path, cairn_error *error)
{
    cairn_trace_set trace = {0};
    cairn_past past = {0};
    cairn_status status = cairn_trace_read(&trace, plan->options->dir, plan->run_id, error);

    if (status == CAIRN_OK && !cairn_past_build(&past, trace.lines, trace.line_count)) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "the trace");
    }
    if (status == CAIRN_OK) {
        FILE *const page = fopen(path, "we");

        status = page == NULL ? CAIRN_OK : cairn_trace_draw_page(&trace, &past, plan->options->dir, NULL, page, error);
        const bool has_failed = page == NULL || ferror(page) != 0;
        if (((page != NULL && fclose(page) != 0) || has_failed) && status == CAIRN_OK) {
            status = cairn_fail_errno(error, errno, path, "cannot be written");
        }
    }
    cairn_past_free(&past);
    cairn_trace_set_free(&trace);
    return status;
}

void cairn_deadlock_report(const cairn_deadlock *deadlock, const cairn_launch_plan *plan, uint64_t snapshot,
                           cairn_console *console)
{
    const char *const dir = plan->options->dir;
    char path[CAIRN_PATH_BYTES];
    cairn_error error;

    cairn_console_print(console, "%s", explain_conditions(deadlock));
    if (deadlock->states == NULL) {
        cairn_console_print(console, "snapshot %llu has the deadlocked state. To inspect it: cairn show %s",
                            (unsigned long long)snapshot, dir);
    } else {
        if (snapshot > 0) {
            cairn_console_print(console, "snapshot %llu predates the deadlock, since not all ranks wait at safe points",
                                (unsigned long long)snapshot);
        }
        cairn_deadlock_report_states(deadlock, dir, console);
    }
    if (cairn_rundir_path(path, dir, RUNDIR_DEADLOCK_REPORT, NULL) == CAIRN_OK &&
        write_json(deadlock, snapshot, path)) {
        cairn_console_print(console, "%s has the wait of each rank and the message counts of all channels", path);
    }
    if (!plan->options->trace) {
        return;
    }
    if (cairn_rundir_path(path, dir, RUNDIR_DEADLOCK_PAGE, &error) == CAIRN_OK &&
        write_diagram(plan, path, &error) == CAIRN_OK) {
        cairn_console_print(console, "%s shows the events that led to the deadlock, in a browser", path);
    } else {
        cairn_console_print(console, "cannot draw the deadlock: %s", error.text);
    }
}
