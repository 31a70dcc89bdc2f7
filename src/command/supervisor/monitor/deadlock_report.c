#include "command/supervisor/monitor/deadlock_report.h"

#include "command/diagnosis/diagnosis.h"
#include "command/supervisor/modules.h"
#include "command/supervisor/record.h"
#include "foundation/base/json.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/paths.h"
#include "protocols/snapshot/store/files.h"

#include <jansson.h>
#include <unistd.h>

#define NAMED_MAX      8 /* ranks whose state is missing */
#define HEADLINE_BYTES 700
#define ADVICE_BYTES   500

static cairn_diagnosis diagnosis_of(const cairn_deadlock *deadlock)
{
    return (cairn_diagnosis){.count = deadlock->count,
                             .blocked = deadlock->waits.blocked,
                             .stuck = deadlock->stuck,
                             .cycle = deadlock->cycle,
                             .cycle_length = deadlock->cycle_length};
}

void cairn_deadlock_describe(const cairn_deadlock *deadlock, char *text, size_t capacity)
{
    const cairn_diagnosis diagnosis = diagnosis_of(deadlock);

    cairn_diagnosis_headline(&diagnosis, text, capacity);
}

/* ---------------------------------------------------------------- the ranks' states */

void cairn_deadlock_remove_states(const char *dir, bool incomplete_only)
{
    char directory[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(directory, dir, RUNDIR_DEADLOCK, NULL);
    CAIRN_DIR_EACH(entry, directory) {
        const bool is_complete = cairn_rundir_match(entry.name, RUNDIR_PART, NULL);

        if (is_complete ? !incomplete_only : cairn_store_is_named(entry.name, RUNDIR_PART)) {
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
        char command[CAIRN_SHELL_COMMAND_BYTES];

        cairn_console_print(console, CAIRN_NOTE,
                            "the ranks have saved their state in the middle of a step. To inspect it: %s",
                            cairn_shell_command(command, "show", directory));
    }
    if (missing > 0) {
        cairn_console_print(console, CAIRN_NOTE, "no state was saved for rank%s %s", cairn_plural(missing), names);
    }
}

/* ---------------------------------------------------------------- the files */

/* "snapshot" comes first, which tells the file from one of the user's. */
static bool write_json(const cairn_deadlock *deadlock, json_t *details, const cairn_launch_plan *plan,
                       uint64_t snapshot, const char *path)
{
    char headline[HEADLINE_BYTES];

    cairn_deadlock_describe(deadlock, headline, sizeof headline);
    json_t *const all =
        json_pack("{s:o, s:s, s:I, s:o}", "snapshot", snapshot > 0 ? json_integer((json_int_t)snapshot) : json_null(),
                  "run", plan->run_id, "launch", (json_int_t)plan->number, "deadlock", cairn_json_text(headline));
    char *const text = json_object_update(all, details) != 0 ? NULL : json_dumps(all, JSON_INDENT(1));
    const bool is_written = text != NULL && cairn_replace_file(path, text, strlen(text), NULL) == CAIRN_OK;

    json_decref(all);
    free(text);
    return is_written;
}

static void append_line(void *lines, const char *line)
{
    (void)json_array_append_new(lines, json_string(line));
}

/* What extras/viewers/page/deadlock.js shows, to be freed. NULL: no memory. */
static char *page_data(const cairn_deadlock *deadlock, const json_t *details)
{
    json_t *const cycle = json_array();
    json_t *const lines = json_array();
    char headline[HEADLINE_BYTES];

    for (uint32_t i = 0; i < deadlock->cycle_length; i++) {
        const json_t *const rank = json_array_get(json_object_get(details, "processes"), deadlock->cycle[i]);
        json_t *const call = json_object_get(json_array_get(json_object_get(rank, "calls"), 0), "call");

        (void)json_array_append_new(cycle,
                                    json_pack("{s:I, s:O?}", "rank", (json_int_t)deadlock->cycle[i], "call", call));
    }
    cairn_diagnosis_print(details, SIZE_MAX, append_line, lines);
    cairn_deadlock_describe(deadlock, headline, sizeof headline);
    json_t *const data =
        json_pack("{s:o, s:o, s:o}", "headline", cairn_json_text(headline), "cycle", cycle, "lines", lines);
    char *const text = data == NULL ? NULL : json_dumps(data, JSON_COMPACT);
    json_decref(data);
    return text;
}

static cairn_status write_diagram(const cairn_launch_plan *plan, const char *data, const char *path, cairn_error *error)
{
    for (const cairn_command_module *const *module = cairn_command_modules; *module != NULL; module++) {
        if ((*module)->draw_deadlock != NULL) {
            return (*module)->draw_deadlock(plan->options->dir, plan->run_id, data, path, error);
        }
    }
    return cairn_fail(error, CAIRN_E_STATE, "this Cairn was built without the viewers of traces");
}

static void report_page(const cairn_deadlock *deadlock, const json_t *details, const cairn_launch_plan *plan,
                        cairn_console *console)
{
    char *const data = page_data(deadlock, details);
    char path[CAIRN_PATH_BYTES];
    cairn_error error;

    if (cairn_rundir_path(path, plan->options->dir, RUNDIR_DEADLOCK_PAGE, &error) == CAIRN_OK &&
        write_diagram(plan, data, path, &error) == CAIRN_OK) {
        cairn_console_print(console, CAIRN_NOTE, "%s shows the cycle and the events that led to it, in a browser",
                            path);
    } else {
        cairn_console_print(console, CAIRN_NOTE, "cannot draw the deadlock: %s", error.text);
    }
    free(data);
}

/* The console of a step holds notes back, and keeps only the last few. */
static void print_line(void *console, const char *line)
{
    cairn_console_print(console, CAIRN_NOTE, "  %s", line);
    cairn_console_release(console);
}

void cairn_deadlock_report(const cairn_deadlock *deadlock, const cairn_launch_plan *plan, uint64_t snapshot,
                           cairn_console *console)
{
    const char *const dir = plan->options->dir;
    const cairn_diagnosis diagnosis = diagnosis_of(deadlock);
    json_t *const details = cairn_diagnosis_json(&diagnosis);
    char advice[ADVICE_BYTES];
    char path[CAIRN_PATH_BYTES];

    cairn_diagnosis_print(details, DIAGNOSIS_LINES_MAX, print_line, console);
    cairn_diagnosis_advice(&diagnosis, advice, sizeof advice);
    cairn_console_print(console, CAIRN_NOTE, "%s", advice);
    if (deadlock->states == NULL && !plan->options->kind.saves_processes) {
        char command[CAIRN_SHELL_COMMAND_BYTES];

        cairn_console_print(console, CAIRN_NOTE, "snapshot %llu has the deadlocked state. To inspect it: %s",
                            (unsigned long long)snapshot, cairn_shell_command(command, "show", dir));
    } else if (deadlock->states != NULL) {
        if (snapshot > 0) {
            cairn_console_print(console, CAIRN_NOTE,
                                "snapshot %llu predates the deadlock, since not all ranks wait at safe points",
                                (unsigned long long)snapshot);
        }
        cairn_deadlock_report_states(deadlock, dir, console);
    }
    cairn_run_keep_other(dir, RUNDIR_DEADLOCK_REPORT, console);
    if (cairn_rundir_path(path, dir, RUNDIR_DEADLOCK_REPORT, NULL) == CAIRN_OK &&
        write_json(deadlock, details, plan, snapshot, path)) {
        cairn_console_print(console, CAIRN_NOTE, "%s has the wait of each rank and the message counts of all channels",
                            path);
    }
    if (plan->options->trace) {
        report_page(deadlock, details, plan, console);
    }
    json_decref(details);
}

void cairn_deadlock_announce(const cairn_deadlock *deadlock, const cairn_launch_plan *plan, uint64_t snapshot,
                             cairn_console *console)
{
    char headline[HEADLINE_BYTES];

    cairn_deadlock_describe(deadlock, headline, sizeof headline);
    cairn_console_forget(console);
    cairn_console_print(console, CAIRN_WARNING, "%s. The job is left running; --watch deadlock would end it", headline);
    cairn_deadlock_report(deadlock, plan, snapshot, console);
    cairn_console_release(console);
}

void cairn_deadlock_withdraw(const cairn_launch_plan *plan)
{
    char path[CAIRN_PATH_BYTES];

    if (cairn_rundir_path(path, plan->options->dir, RUNDIR_DEADLOCK_REPORT, NULL) == CAIRN_OK) {
        (void)unlink(path);
    }
}

void cairn_deadlock_print_waits(const cairn_diagnosis *diagnosis, cairn_console *console)
{
    json_t *const details = cairn_diagnosis_json(diagnosis);

    cairn_diagnosis_print(details, DIAGNOSIS_LINES_MAX, print_line, console);
    json_decref(details);
}
