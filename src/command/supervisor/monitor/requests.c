#include "command/supervisor/monitor/requests.h"

#include "foundation/base/array.h"
#include "foundation/os/detour.h"
#include "foundation/os/dir.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/snapshot_request.h"
#include "foundation/rundir/requests/stacks_request.h"

#include <stdlib.h>
#include <unistd.h>

/* Other hosts see a new name late, so the coordinator's reply exists before the ranks do. */
static cairn_status clear_reply(const cairn_requests *requests, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, requests->dir, RUNDIR_REPLY, NULL);
    return cairn_snapshot_reply_write(path, &(cairn_snapshot_reply){.launch = requests->sent.launch}, true, error);
}

bool cairn_requests_send(cairn_requests *requests, cairn_request_kind kind)
{
    cairn_run_request *const sent = &requests->sent;
    cairn_error error;

    sent->snapshots += kind == CAIRN_REQUEST_SNAPSHOT;
    sent->stacks += kind == CAIRN_REQUEST_STACKS;
    if (kind == CAIRN_REQUEST_STOP || kind == CAIRN_REQUEST_SAVED_STOP || kind == CAIRN_REQUEST_GO_ON) {
        sent->stop = kind != CAIRN_REQUEST_GO_ON;
        sent->stop_must_save = kind == CAIRN_REQUEST_SAVED_STOP;
    }
    sent->states = sent->states || kind == CAIRN_REQUEST_STATES;
    if (cairn_run_request_write(requests->dir, sent, &error) != CAIRN_OK ||
        (kind == CAIRN_REQUEST_NOTHING && clear_reply(requests, &error) != CAIRN_OK)) {
        cairn_console_print(requests->console, CAIRN_WARNING, "cannot send requests to the ranks: %s", error.text);
        return false;
    }
    return true;
}

/* ---------------------------------------------------------------- `cairn snapshot` */

static void pass_reply(cairn_requests *requests, const cairn_snapshot_reply *reply)
{
    char path[CAIRN_PATH_BYTES];
    cairn_error error;

    for (size_t i = 0; i < requests->waiting_count; i++) {
        (void)cairn_rundir_numbered(path, requests->dir, RUNDIR_SNAPSHOT_REPLY, requests->waiting[i], NULL);
        const cairn_status status = cairn_snapshot_reply_write(path, reply, false, &error);
        if (status != CAIRN_OK && status != CAIRN_E_NOT_FOUND) { /* the requester need not wait */
            cairn_console_print(requests->console, CAIRN_NOTE, "cannot reply to `cairn snapshot`: %s", error.text);
        }
    }
    if (reply->result != CAIRN_REPLY_PENDING) {
        free(requests->waiting);
        requests->waiting = NULL;
        requests->waiting_count = 0;
        requests->awaited = 0;
    }
}

static void reply_with(cairn_requests *requests, cairn_reply_result result, const char *text)
{
    cairn_snapshot_reply reply = {.result = result};

    (void)snprintf(reply.text, sizeof reply.text, "%.*s", (int)sizeof reply.text - 1, text);
    pass_reply(requests, &reply);
}

/* One listing serves both kinds. Requests for snapshots stay while earlier ones are served. */
static void take_requests(cairn_requests *requests, const cairn_evidence *evidence)
{
    const bool may_never_join = evidence->plan->program->kind == CAIRN_PROGRAM_UNKNOWN && evidence->ranks.joined == 0;
    const bool is_serving = requests->waiting_count > 0;
    char path[CAIRN_PATH_BYTES];
    size_t capacity = 0;
    uint64_t id;

    (void)cairn_rundir_path(path, requests->dir, RUNDIR_SNAPSHOT_REQUESTS, NULL);
    CAIRN_DIR_EACH(entry, path) { /* a request that cannot be removed would be served again and again */
        if (cairn_rundir_match(entry.name, RUNDIR_STACKS_REQUEST, NULL) && cairn_stacks_request_take(requests->dir)) {
            (void)cairn_requests_send(requests, CAIRN_REQUEST_STACKS);
        } else if (!is_serving && cairn_rundir_match(entry.name, RUNDIR_SNAPSHOT_REQUEST, &id) &&
                   CAIRN_RESERVE(requests->waiting, capacity, requests->waiting_count + 1) &&
                   unlinkat(entry.fd, entry.name, 0) == 0) {
            requests->waiting[requests->waiting_count++] = id;
        }
    }
    if (is_serving) {
        return;
    }
    reply_with(requests, CAIRN_REPLY_PENDING,
               may_never_join
                   ? "no rank has joined the job, and none will unless the script starts a program that uses Cairn"
                   : "not all ranks have joined the job");
}

/* A commit is reported once the run's events have it, so that `cairn status` then shows it too. */
static void check_reply(cairn_requests *requests, uint64_t recorded)
{
    char path[CAIRN_PATH_BYTES];
    cairn_snapshot_reply reply;

    (void)cairn_rundir_path(path, requests->dir, RUNDIR_REPLY, NULL);
    if (requests->awaited > 0 && cairn_snapshot_reply_read(path, &reply) && reply.launch == requests->sent.launch &&
        reply.requests >= requests->awaited && (reply.result != CAIRN_REPLY_COMMITTED || reply.snapshot <= recorded)) {
        pass_reply(requests, &reply);
    }
}

/* Returns why the job cannot take a snapshot, or NULL. */
static const char *obstacle(const cairn_evidence *evidence)
{
    if (evidence->plan->program->kind == CAIRN_PROGRAM_UNMODIFIED) {
        return "the program protects no state, and runs with its own MPI";
    }
    /* The steps of a script cannot begin without its snapshots, although no resume uses those. */
    if (evidence->plan->options->own_restart && !evidence->plan->options->kind.is_script) {
        return "the run has --own-restart, and takes no snapshots";
    }
    if (evidence->plan->options->survive && evidence->ranks.summary.lost > 0) {
        return "the job has lost a rank, and takes no more snapshots";
    }
    if (cairn_detour_is_taken()) {
        return "the run has lost its directory, and takes no more snapshots";
    }
    return NULL;
}

static void forward(cairn_requests *requests)
{
    if (!cairn_requests_send(requests, CAIRN_REQUEST_SNAPSHOT)) {
        reply_with(requests, CAIRN_REPLY_FAILED, "the request cannot be sent to the ranks");
    } else {
        requests->awaited = requests->sent.snapshots;
        reply_with(requests, CAIRN_REPLY_PENDING,
                   "the ranks are still writing, are held, or have not reached a safe point");
    }
}

void cairn_requests_serve(cairn_requests *requests, const cairn_evidence *evidence, uint64_t recorded, bool is_prompted)
{
    const bool was_serving = requests->waiting_count > 0; /* later requests have been left in DIR */

    check_reply(requests, recorded);
    if (is_prompted || was_serving) {
        take_requests(requests, evidence);
    }
    if (requests->waiting_count == 0) {
        return;
    }
    if (obstacle(evidence) != NULL) {
        reply_with(requests, CAIRN_REPLY_REFUSED, obstacle(evidence));
    } else if (cairn_ranks_lack_consensus(&evidence->ranks)) {
        reply_with(requests, CAIRN_REPLY_FAILED, "the ranks' disks are full or have failed");
    } else if (requests->awaited == 0 && cairn_ranks_are_listening(&evidence->ranks)) {
        forward(requests);
    }
}

void cairn_requests_close(cairn_requests *requests, const cairn_evidence *evidence, const cairn_verdict *verdict)
{
    const bool has_failed =
        verdict->outcome == CAIRN_OUTCOME_RESTART && evidence->shutdown->phase == CAIRN_SHUTDOWN_NONE;

    check_reply(requests, UINT64_MAX);
    reply_with(requests, has_failed ? CAIRN_REPLY_RELAUNCHED : CAIRN_REPLY_ENDED, verdict->text);
}
