/* A new launch asks the log which snapshots count, and makes the records in DIR say the same.
 *
 * "cairn/run" holds the id of the run whose snapshots the log knows from their beginning. A DIR may
 * have snapshots but no such log: it is of an older version, or DIR/consensus was removed. Then
 * what has a record, or all its parts, is taken over into the log.
 *
 * A chosen snapshot whose record is missing gets a new one, made from its parts. That record has
 * another seal, so it is committed like any other: proposed, chosen, and then named. */
#include "rank/snapshot/checkpoint_parts.h"

#include "foundation/base/parse.h"
#include "foundation/os/notify.h"
#include "rank/coord/keys.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

typedef struct waited {
    cairn_process *process;
    bool answered;
    cairn_status status;
    cairn_error error;
    bool same_run; /* of READ "cairn/run" */
    uint64_t left; /* answers that are still to come */
} waited;

static void answered(waited *w, const cairn_response *response)
{
    if (response->status != CAIRN_OK && response->status != CAIRN_E_NOT_FOUND && w->status == CAIRN_OK) {
        w->status = cairn_fail(&w->error, response->status, "%s",
                               response->text[0] != '\0' ? response->text : cairn_status_text(response->status));
    }
    w->left--;
}

static void on_run(void *context, const cairn_response *response)
{
    waited *w = context;

    w->same_run = response->status == CAIRN_OK && response->kv_count == 1 &&
                  response->kvs[0].bytes == strlen(w->process->run) &&
                  memcmp(response->kvs[0].value, w->process->run, response->kvs[0].bytes) == 0;
    answered(w, response);
}

static void on_done(void *context, const cairn_response *response)
{
    answered(context, response);
}

static void on_snapshots(void *context, const cairn_response *response)
{
    waited *w = context;
    cairn_process *p = w->process;
    checkpoint *own = p->checkpoint;

    cairn_commit_forget_chosen(p);
    own->chosen = calloc(response->kv_count + 1, sizeof *own->chosen);
    for (size_t i = 0; own->chosen != NULL && i < response->kv_count; i++) {
        chosen_snapshot *one = &own->chosen[own->chosen_count];

        if (cairn_commit_read_value(&response->kvs[i], &one->value)) {
            one->number = cairn_leading_u64(response->kvs[i].key + strlen(CAIRN_SNAPSHOT_KEYS), 0);
            one->foreign = one->value.run[0] != '\0' ? strcmp(one->value.run, p->run) != 0 : !w->same_run;
            own->chosen_count++;
        }
    }
    answered(w, response);
}

/* What was in memory only is lost with the launch that had it. */
static void on_memory(void *context, const cairn_response *response)
{
    waited *w = context;
    cairn_process *p = w->process;
    uint64_t newest = response->status == CAIRN_OK ? cairn_levels_forget(p, response) : 0;

    for (size_t i = 0; i < p->checkpoint->chosen_count; i++) {
        newest = p->checkpoint->chosen[i].number >= newest ? 0 : newest;
    }
    if (newest > cairn_levels_newest(p)) {
        cairn_notify(CAIRN_NOTE, "snapshot %" PRIu64 " was in memory only, and was lost when the previous launch ended",
                     newest);
    }
    answered(w, response);
}

static cairn_status wait_for(cairn_process *p, waited *w, cairn_error *error)
{
    waiting pause = {0};
    cairn_status status = CAIRN_OK;

    while (w->left > 0 && status == CAIRN_OK) {
        status = cairn_pause(p, &pause);
    }
    if (status == CAIRN_E_TIMEOUT) {
        return cairn_fail(error, status, "waited %.3g s for the list of committed snapshots from the consensus log",
                          p->deadline);
    }
    if (status == CAIRN_OK && w->status != CAIRN_OK) {
        status = cairn_fail(error, w->status, "%s", w->error.text);
    }
    return status;
}

static cairn_status read_key(cairn_process *p, const char *key, bool prefix, cairn_asked asked, waited *w)
{
    cairn_question request = {
        .op = CAIRN_OP_READ, .flags = prefix ? CAIRN_REQUEST_PREFIX : 0, .key = key, .number = CAIRN_RANGE_MAX};
    uint64_t tag;

    w->left++;
    return cairn_consensus_ask(p, &request, asked, w, &tag);
}

/* These statuses say that the parts are no snapshot of this run. After any other one they may be,
 * and the launch must not go past them. */
static bool is_beyond_repair(cairn_status status)
{
    return status == CAIRN_E_NOT_FOUND || status == CAIRN_E_CORRUPT || status == CAIRN_E_MISMATCH ||
           status == CAIRN_E_VERSION;
}

static cairn_status propose(cairn_process *p, uint64_t number, commit_value *value, bool replace, waited *w)
{
    memcpy(value->run, p->run, sizeof value->run);
    w->left++;
    return cairn_commit_propose(p, number, value, replace, on_done, w);
}

/* value: what the log says so far, and then what it says of the new record. */
static cairn_status rebuild_record(cairn_process *p, uint64_t number, commit_value *value, waited *w,
                                   cairn_error *error)
{
    cairn_rebuild request = {.number = number,
                             .run = p->run,
                             .argument_count = p->argument_count,
                             .arguments = p->arguments,
                             .parts_digest = value->parts_digest};
    cairn_status status = cairn_store_rebuild(p->dir, &request, error);

    if (status == CAIRN_OK) {
        *value = (commit_value){.seal = request.seal, .parts_digest = request.parts_digest};
        status = propose(p, number, value, true, w);
    }
    if (status == CAIRN_OK) {
        status = wait_for(p, w, error);
    }
    if (status == CAIRN_OK) {
        status = cairn_store_confirm(p->dir, number, &value->seal, error);
    }
    if (status == CAIRN_OK) {
        cairn_notify(CAIRN_NOTE, "snapshot %" PRIu64 ": its commit record was missing, and is rebuilt from its parts",
                     number);
    }
    return status;
}

/* A record that was only proposed may never have been chosen, so it is the last resort. */
static cairn_status take_over_one(cairn_process *p, const cairn_entry *entry, bool any_usable, waited *w,
                                  cairn_error *error)
{
    commit_value value = {.parts_digest = 0};
    cairn_status status = CAIRN_OK;

    if (entry->use == CAIRN_USE_YES && cairn_store_seal(p->dir, entry->number, &value.seal, error) == CAIRN_OK) {
        value.parts_digest = cairn_store_parts_digest(entry->commit);
        return propose(p, entry->number, &value, false, w);
    }
    if (entry->undecided && (!any_usable || !cairn_store_is_proposed(p->dir, entry->number))) {
        status = rebuild_record(p, entry->number, &value, w, error);
    }
    return is_beyond_repair(status) ? CAIRN_OK : status;
}

/* The log knows nothing of this run: whatever is intact counts, and the log is told. */
static cairn_status take_over(cairn_process *p, waited *w, cairn_error *error)
{
    cairn_do put = {.kind = CAIRN_DO_PUT, .key = "cairn/run", .value = p->run, .bytes = strlen(p->run)};
    cairn_entry *entries = NULL;
    size_t count = 0;
    bool any_usable = false;
    cairn_status status = cairn_store_list(p->dir, p->run, CAIRN_DEPTH_SEALS, &entries, &count, error);

    for (size_t i = 0; i < count; i++) {
        any_usable = any_usable || entries[i].use == CAIRN_USE_YES;
    }
    for (size_t i = 0; i < count && status == CAIRN_OK; i++) {
        status = take_over_one(p, &entries[i], any_usable, w, error);
    }
    cairn_store_list_free(entries, count);
    if (status == CAIRN_OK) {
        status = wait_for(p, w, error);
    }
    if (status == CAIRN_OK) {
        w->left++;
        status = cairn_submit_txn(p, &(cairn_txn){.then = &put, .then_count = 1}, on_done, w);
    }
    return status == CAIRN_OK ? wait_for(p, w, error) : status;
}

/* The chosen record gets its name, or is written again. A record with another seal does not count.
 * A snapshot whose directory is gone was pruned, or moved away by the user. */
static cairn_status settle_record(cairn_process *p, chosen_snapshot *one, waited *w, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_error why = {CAIRN_OK, ""};
    cairn_status status = cairn_store_confirm(p->dir, one->number, &one->value.seal, &why);

    if (status != CAIRN_E_NOT_FOUND && status != CAIRN_E_CORRUPT) {
        return CAIRN_OK;
    }
    if (cairn_store_stands(p->dir, one->number)) {
        cairn_notify(CAIRN_NOTE, "snapshot %" PRIu64 ": %s", one->number, why.text);
        one->replaced = true;
        return CAIRN_OK;
    }
    cairn_store_snapshot_path(path, p->dir, one->number);
    if (one->foreign || access(path, F_OK) != 0) {
        return CAIRN_OK;
    }
    status = rebuild_record(p, one->number, &one->value, w, &why);
    if (status == CAIRN_E_MISMATCH && one->value.run[0] == '\0') {
        one->foreign = true;
    } else if (is_beyond_repair(status)) {
        one->lost = strdup(why.text);
        return one->lost != NULL ? CAIRN_OK : cairn_fail(error, CAIRN_E_NOMEM, "%s", why.text);
    } else if (status != CAIRN_OK) {
        return cairn_fail(error, status, "snapshot %" PRIu64 ": its missing commit record cannot be rebuilt: %.400s",
                          one->number, why.text);
    }
    return CAIRN_OK;
}

/* The log may have been made anew while this snapshot was set aside, or may have another one of its
 * number, from an earlier run. *is_entered: the log has changed. */
static cairn_status enter_first(cairn_process *p, uint64_t number, waited *w, bool *is_entered, cairn_error *error)
{
    const chosen_snapshot *known = cairn_commit_chosen(p, number);
    commit_value value = {.parts_digest = 0};
    cairn_commit *commit = NULL;

    if (number == 0 || (known != NULL && !known->foreign) ||
        cairn_store_seal(p->dir, number, &value.seal, NULL) != CAIRN_OK ||
        cairn_store_read(p->dir, number, &commit, NULL) != CAIRN_OK) {
        return CAIRN_OK;
    }
    value.parts_digest = cairn_store_parts_digest(commit);
    cairn_store_free(commit);
    *is_entered = true;
    const cairn_status status = propose(p, number, &value, true, w);
    return status == CAIRN_OK ? wait_for(p, w, error) : status;
}

static cairn_status read_chosen(cairn_process *p, uint64_t first, waited *w, cairn_error *error)
{
    bool is_entered = false;
    cairn_status status = read_key(p, CAIRN_SNAPSHOT_KEYS, true, on_snapshots, w);

    status = status == CAIRN_OK ? wait_for(p, w, error) : status;
    status = status == CAIRN_OK ? enter_first(p, first, w, &is_entered, error) : status;
    if (status == CAIRN_OK && is_entered) {
        status = read_key(p, CAIRN_SNAPSHOT_KEYS, true, on_snapshots, w);
    }
    return status == CAIRN_OK ? wait_for(p, w, error) : status;
}

cairn_status cairn_commit_reconcile(cairn_process *p, uint64_t first, cairn_error *error)
{
    waited *w;
    cairn_status status;

    if (p->consensus == NULL) {
        return CAIRN_OK;
    }
    w = calloc(1, sizeof *w); /* on the heap: after a deadline an answer may still come */
    if (w == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "asking which snapshots count");
    }
    w->process = p;
    status = read_key(p, "cairn/run", false, on_run, w);
    if (status == CAIRN_OK) {
        status = wait_for(p, w, error);
    }
    if (status == CAIRN_OK && !w->same_run) {
        status = take_over(p, w, error);
    }
    if (status == CAIRN_OK) {
        status = read_chosen(p, first, w, error);
    }
    for (size_t i = 0; status == CAIRN_OK && i < p->checkpoint->chosen_count; i++) {
        status = settle_record(p, &p->checkpoint->chosen[i], w, error);
    }
    if (status == CAIRN_OK && p->incarnation > 0) {
        status = read_key(p, "cairn/memory/", true, on_memory, w);
    }
    if (status == CAIRN_OK) {
        status = wait_for(p, w, error);
    }
    if (w->left == 0) {
        free(w);
    }
    return status;
}

const chosen_snapshot *cairn_commit_chosen(const cairn_process *p, uint64_t number)
{
    const checkpoint *own = p->checkpoint;

    for (size_t i = 0; i < own->chosen_count; i++) {
        if (own->chosen[i].number == number) {
            return &own->chosen[i];
        }
    }
    return NULL;
}

void cairn_commit_forget_chosen(cairn_process *p)
{
    checkpoint *own = p->checkpoint;

    for (size_t i = 0; i < own->chosen_count; i++) {
        free(own->chosen[i].lost);
    }
    free(own->chosen);
    own->chosen = NULL;
    own->chosen_count = 0;
}
