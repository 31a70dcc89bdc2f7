/* The JSON that run_status.h describes. */
#include "command/client/run_status.h"

#include "foundation/base/array.h"
#include "foundation/os/shell.h"
#include "foundation/os/time.h"
#include "foundation/rundir/inexact.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

static json_t *integer_if(bool is_known, uint64_t value)
{
    return is_known ? json_integer(value < INT64_MAX ? (json_int_t)value : INT64_MAX) : json_null();
}

static json_t *positive(uint64_t value)
{
    return integer_if(value > 0, value);
}

static json_t *real_if(bool is_known, double value)
{
    return is_known && value >= 0 ? json_real(round(value * 1e6) / 1e6) : json_null();
}

/* A string even if the bytes are not UTF-8. */
static json_t *string_of(const char *text)
{
    json_t *string = json_string(text);
    char *const copy = string == NULL ? strdup(text) : NULL;

    for (unsigned char *c = (unsigned char *)copy; c != NULL && *c != '\0'; c++) {
        *c = *c > 0x7f ? '?' : *c;
    }
    string = copy != NULL ? json_string(copy) : string;
    free(copy);
    return string;
}

static json_t *optional_text(const char *text)
{
    return text != NULL && text[0] != '\0' ? string_of(text) : json_null();
}

json_t *cairn_run_time_json(double time)
{
    char seconds[CAIRN_TIMESTAMP_BYTES];
    char text[CAIRN_TIMESTAMP_BYTES + 16];

    if (time <= 0) {
        return json_null();
    }
    const uint64_t ms = (uint64_t)llround(time * 1000);
    (void)snprintf(text, sizeof text, "%.19s.%03uZ", cairn_timestamp(seconds, (time_t)(ms / 1000)),
                   (unsigned)(ms % 1000));
    return json_string(text);
}

static json_t *command_json(const cairn_run_record *record)
{
    json_t *const array = json_array();

    for (uint32_t i = 0; record != NULL && i < record->argument_count; i++) {
        (void)json_array_append_new(array, string_of(record->arguments[i]));
    }
    return array;
}

static json_t *progress_json(const cairn_run_status *s)
{
    const bool is_known = s->total > 0;

    return json_pack("{s:o, s:o, s:o, s:o, s:o}", "fraction",
                     real_if(is_known, is_known ? fmin((double)s->done / (double)s->total, 1) : 0), "done",
                     integer_if(is_known, s->done), "total", positive(s->total), "step",
                     integer_if(s->steps > 0, s->steps - 1), "seconds_left",
                     real_if(s->left > 0 || s->state == RUN_FINISHED, s->left));
}

static json_t *snapshot_json(const cairn_run_snapshot *snapshot, double now)
{
    if (snapshot->number == 0) {
        return json_null();
    }
    return json_pack("{s:o, s:o, s:s, s:o, s:o}", "number", positive(snapshot->number), "step",
                     integer_if(snapshot->steps > 0, snapshot->steps - 1), "level",
                     cairn_run_level_names[snapshot->level], "time", cairn_run_time_json(snapshot->time), "age",
                     real_if(snapshot->time > 0, fmax(now - snapshot->time, 0)));
}

static json_t *next_json(const cairn_run_schedule *next, double now)
{
    if (next->why == NULL) {
        return json_null();
    }
    return json_pack("{s:o, s:o, s:o, s:o, s:o}", "time", cairn_run_time_json(next->time), "seconds",
                     real_if(next->time > 0, fmax(next->time - now, 0)), "why", string_of(next->why), "interval",
                     real_if(next->interval > 0, next->interval), "cost", real_if(next->cost > 0, next->cost));
}

static json_t *transfer_json(const cairn_run_transfer *transfer)
{
    if (transfer->kind == RUN_TRANSFER_NONE) {
        return json_null();
    }
    return json_pack("{s:s, s:o, s:o, s:o, s:o}", "kind", cairn_run_transfer_names[transfer->kind], "snapshot",
                     integer_if(true, transfer->snapshot), "bytes_done", integer_if(true, transfer->done),
                     "bytes_total", integer_if(true, transfer->total), "seconds_left",
                     real_if(transfer->left > 0, transfer->left));
}

static json_t *snapshots_json(const cairn_run_account *account)
{
    return json_pack("{s:o, s:o, s:o}", "count", integer_if(true, account->snapshots), "seconds_paused",
                     real_if(true, account->paused), "seconds_writing", real_if(true, account->writing));
}

static json_t *failures_json(const cairn_run_account *account)
{
    json_t *const array = json_array();

    for (size_t i = 0; i < account->failure_count; i++) {
        const cairn_run_failure *const failure = &account->failures[i];
        const cairn_run_event *const event = failure->event;

        (void)json_array_append_new(
            array,
            json_pack("{s:o, s:s, s:o, s:s, s:o, s:o, s:o}", "time", cairn_run_time_json(event->time), "cause",
                      event->text != NULL ? event->text : "unknown", "launch", integer_if(true, event->launch),
                      "recovery", cairn_run_recovery_names[event->recovery], "snapshot", positive(failure->snapshot),
                      "seconds_lost", real_if(true, failure->lost), "seconds_down", real_if(true, failure->down)));
    }
    return array;
}

static json_t *seconds_json(const cairn_run_status *s)
{
    const cairn_run_account *const a = &s->account;
    const bool has_events = s->events.count > 0;
    const bool is_divided = a->availability >= 0;

    return json_pack("{s:o, s:o, s:o, s:o, s:o, s:o}", "total", real_if(has_events, a->total), "idle",
                     real_if(has_events, a->idle), "computing", real_if(is_divided, a->computing), "paused",
                     real_if(is_divided, a->paused), "lost", real_if(is_divided, a->lost), "overhead",
                     real_if(is_divided, a->overhead));
}

static json_t *step_json(const cairn_run_step *step)
{
    const cairn_run_status *const s = &step->status;
    json_t *const command = json_array();

    for (size_t i = 0; i < step->command.count; i++) {
        (void)json_array_append_new(command, string_of(step->command.items[i]));
    }
    return json_pack(
        "{s:o, s:o, s:s, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o, s:o}", "number", positive(step->number),
        "command", command, "state", cairn_run_state_names[s->state], "phase",
        optional_text(cairn_run_phase_names[s->phase]), "exit_status",
        integer_if(s->exit_status >= 0, (uint64_t)s->exit_status), "started", cairn_run_time_json(s->started),
        "seconds", real_if(s->events.count > 0, s->account.total), "ranks", positive(s->ranks), "snapshot",
        s->exit_status < 0 ? snapshot_json(&s->snapshot, s->now) : json_null(), "next_snapshot",
        next_json(&s->next, s->now), "seconds_at_risk", real_if(true, s->account.at_risk), "transfer",
        transfer_json(&s->transfer), "snapshots", snapshots_json(&s->account), "failures", failures_json(&s->account));
}

static json_t *steps_json(const cairn_run_steps *steps)
{
    json_t *const listed = json_array();

    for (size_t i = 0; i < steps->count; i++) {
        (void)json_array_append_new(listed, step_json(&steps->of[i]));
    }
    return json_pack("{s:o, s:o, s:o, s:o}", "total", integer_if(true, steps->total), "ended",
                     integer_if(true, steps->ended), "failed", integer_if(true, steps->failed), "listed", listed);
}

static void add_finding(void *array, const cairn_inexact_entry *entry)
{
    (void)json_array_append_new(array, json_pack("{s:o, s:o, s:o}", "file", optional_text(entry->file), "exact",
                                                 optional_text(entry->exact), "text", string_of(entry->text)));
}

json_t *cairn_run_findings_json(const cairn_run_status *status)
{
    json_t *const array = json_array();

    (void)cairn_inexact_list(status->dir, status->state == RUN_FINISHED, add_finding, array);
    return array;
}

json_t *cairn_run_status_json(const cairn_run_status *status)
{
    const cairn_run_record *const record = status->record;
    const cairn_run_account *const account = &status->account;
    char resume[CAIRN_SHELL_COMMAND_BYTES];
    const struct {
        const char *name;
        json_t *value;
    } members[] = {
        {"dir", string_of(status->dir)},
        {"state", json_string(cairn_run_state_names[status->state])},
        {"phase", optional_text(cairn_run_phase_names[status->phase])},
        {"reason", optional_text(status->reason)},
        {"warning", optional_text(status->warning)},
        {"inexact", cairn_run_findings_json(status)},
        {"note", optional_text(status->note)},
        {"deadlock", optional_text(status->deadlock)},
        {"run", optional_text(record != NULL ? record->run : NULL)},
        {"command", command_json(record)},
        {"transparent", json_boolean(record != NULL && record->transparent > 0)},
        {"started", cairn_run_time_json(status->started)},
        {"ended", cairn_run_time_json(status->ended)},
        {"exit_status", integer_if(status->exit_status >= 0, (uint64_t)status->exit_status)},
        {"supervisor", optional_text(status->supervisor)},
        {"slurm_job", positive(status->slurm_job)},
        {"launches", json_integer(record != NULL ? record->launches : 0)},
        {"progress", progress_json(status)},
        {"ranks", positive(status->ranks)},
        {"spares", integer_if(status->events.count > 0, status->spares)},
        {"hosts", positive(status->hosts)},
        {"host_names", optional_text(status->host_names)},
        {"snapshot", snapshot_json(&status->snapshot, status->now)},
        {"shared_snapshot", snapshot_json(&status->shared_snapshot, status->now)},
        {"next_snapshot", next_json(&status->next, status->now)},
        {"seconds_at_risk", real_if(true, account->at_risk)},
        {"seconds_to_stop", real_if(status->stop > 0, status->stop)},
        {"transfer", transfer_json(&status->transfer)},
        {"snapshots", snapshots_json(account)},
        {"failures", failures_json(account)},
        {"seconds", seconds_json(status)},
        {"availability", real_if(true, account->availability)},
        {"steps", steps_json(&status->script)},
        {"resume", optional_text(status->is_resumable ? cairn_shell_command(resume, "resume", status->dir) : NULL)},
    };
    json_t *const object = json_object();
    bool is_complete = true;

    for (size_t i = 0; i < CAIRN_COUNT_OF(members); i++) {
        is_complete = json_object_set_new(object, members[i].name, members[i].value) == 0 && is_complete;
    }
    if (!is_complete) {
        json_decref(object);
        return NULL;
    }
    return object;
}
