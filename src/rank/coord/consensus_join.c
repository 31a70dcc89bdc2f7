/* Joining the coordination service, and leaving it. */
#include "rank/coord/consensus_parts.h"

#include "foundation/os/lock.h"
#include "foundation/os/notify.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "rank/runtime/modules.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define LOCK_PAUSE_SECONDS 0.005

typedef struct first_read {
    bool answered;
    cairn_status status;
    uint64_t revision;
} first_read;

static void first_answer(void *context, const cairn_response *response)
{
    first_read *f = context;

    f->answered = true;
    f->status = response->status;
    f->revision = response->revision;
}

static cairn_status explain_wait(const cairn_process *p, cairn_status status, cairn_error *error)
{
    if (p->consensus->failed) {
        return cairn_fail(error, CAIRN_E_IO, "%s", p->consensus->log.error.text);
    }
    if (status == CAIRN_E_TIMEOUT) {
        return cairn_fail(error, status, "waited %.3g s for the ranks to elect a leader", p->deadline);
    }
    return status;
}

/* The store's revision, by a linearizable read. */
static cairn_status read_revision(cairn_process *p, uint64_t *revision, cairn_error *error)
{
    const cairn_question request = {.op = CAIRN_OP_READ, .key = "cairn/none"};
    first_read first = {0};
    waiting w = {0};
    uint64_t tag = 0;
    cairn_status status = cairn_consensus_ask(p, &request, first_answer, &first, &tag);

    while (status == CAIRN_OK && !p->consensus->failed && !first.answered) {
        status = cairn_pause(p, &w);
    }
    if (!first.answered) {
        cairn_consensus_forget(p, tag);
    }
    *revision = first.revision;
    return explain_wait(p, status, error);
}

/* Until this process knows of a leader, and has applied this revision. */
static cairn_status await_revision(cairn_process *p, uint64_t revision, cairn_error *error)
{
    const consensus *c = p->consensus;
    waiting w = {0};
    cairn_status status = CAIRN_OK;

    while (status == CAIRN_OK && !c->failed && !c->over &&
           (mp_ballot(cairn_consensus_core(p)) == PX_NONE || cairn_consensus_revision(p) < revision)) {
        status = cairn_pause(p, &w);
    }
    return explain_wait(p, status, error);
}

/* Collective. Only process 0 asks the leader, which would otherwise need a link to every rank.
 * own: how this process has fared so far. */
static cairn_status catch_up(cairn_process *p, cairn_status own, cairn_error *error)
{
    uint64_t revision = 0;

    if (own == CAIRN_OK && p->self == 0) {
        own = read_revision(p, &revision, error);
    }
    revision = own == CAIRN_OK ? revision : UINT64_MAX;
    /* Process 0 may wait for a whole timeout first. */
    const cairn_status status = cairn_link_max(p->link, &revision, 2 * p->deadline, "electing a leader", error);

    if (status != CAIRN_OK || own != CAIRN_OK) {
        return status != CAIRN_OK ? status : own;
    }
    if (revision == UINT64_MAX) {
        return cairn_fail(error, CAIRN_E_IO, "another rank cannot join the consensus group");
    }
    own = await_revision(p, revision, error);
    return p->consensus->group.formed ? own : consensus_form_group(p, own, error);
}

/* While this process waits for the others they may need it as a member. */
static void drive_idle(void *context)
{
    cairn_drive(context);
}

/* The log's holder of the launch before may have died on another host a moment ago. */
static cairn_status open_patiently(cairn_process *p, cairn_error *error)
{
    double end = cairn_monotonic() + 3.0 * CAIRN_LOCK_LOG_TIMEOUT;
    cairn_status status;

    while ((status = consensus_open_replica(p, error)) == CAIRN_E_BUSY && cairn_monotonic() < end) {
        cairn_sleep(LOCK_PAUSE_SECONDS);
    }
    return status;
}

static cairn_status open_logs(cairn_process *p, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    CAIRN_FOR_MODULES_WITH(check) {
        status = status == CAIRN_OK ? module->check(p, error) : status;
    }
    return status == CAIRN_OK ? open_patiently(p, error) : status;
}

static cairn_status make_room(cairn_process *p, cairn_error *error)
{
    consensus *c = p->consensus = calloc(1, sizeof *c);

    if (c == NULL || (c->questions = calloc(CONSENSUS_ASKED_MAX, sizeof *c->questions)) == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "the coordination service");
    }
    c->self = p->self;
    c->end = &c->first;
    c->free_question = UINT32_MAX;
    return CAIRN_OK;
}

cairn_status cairn_consensus_start(cairn_process *p, cairn_error *error)
{
    consensus *c;
    cairn_status status;

    if (p->dir[0] == '\0') {
        return CAIRN_OK;
    }
    if (cairn_config_check(error) != CAIRN_OK) {
        return CAIRN_E_INVALID;
    }
    status = make_room(p, error);
    if (status != CAIRN_OK) {
        return status;
    }
    c = p->consensus;
    status = consensus_agree_on_group(p, error);
    if (status == CAIRN_OK) {
        status = consensus_count_logs(p, open_logs(p, error), error);
    }
    if (status == CAIRN_E_FULL && !c->group.formed) {
        if (p->self == 0) {
            cairn_notify(CAIRN_WARNING, "%s: the job runs without snapshots and without a coordination service",
                         error->text);
        }
        cairn_consensus_end(p);
        return CAIRN_OK;
    }
    if (status == CAIRN_OK) {
        status = c->has_disk ? consensus_start_log(p, error) : CAIRN_OK;
        cairn_link_set_idle(p->link, status == CAIRN_OK ? drive_idle : NULL, p);
        status = catch_up(p, status, error);
    }
    c->begun = status == CAIRN_OK ? cairn_consensus_revision(p) : 0;
    return status == CAIRN_OK && p->self < p->count ? cairn_socket_start(p, error) : status;
}

void cairn_consensus_serve(cairn_process *p)
{
    if (p->consensus != NULL) {
        p->consensus->serves = true;
        cairn_wake(p); /* a client may wait already */
    }
}

void cairn_consensus_end(cairn_process *p)
{
    consensus *c = p->consensus;

    if (c == NULL) {
        return;
    }
    cairn_link_set_idle(p->link, NULL, NULL);
    consensus_end_log(c);
    while (c->first != NULL) {
        deferred *next = c->first->next;

        free(c->first);
        c->first = next;
    }
    cairn_replica_close(c->replica);
    if (c->has_disk) {
        cairn_disk_close(&c->disk);
    }
    consensus_free_peers(c);
    free(c->questions);
    free(c->pack.data);
    cairn_storage_free(&c->storage);
    free(c);
    p->consensus = NULL;
}
