/* Joining the coordination service, and leaving it. */
#include "process/coord/consensus_parts.h"

#include "os/durable.h"
#include "os/lock.h"
#include "replication/redo/redo.h"
#include "rundir/config.h"
#include "rundir/paths.h"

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

/* Until a leader answers, and what it has is here too. */
static cairn_status catch_up(cairn_process *p, cairn_error *error)
{
    cairn_question request = {.op = CAIRN_OP_READ, .key = "cairn/none"};
    first_read first = {0};
    waiting w = {0};
    uint64_t tag;
    cairn_status status = cairn_consensus_ask(p, &request, first_answer, &first, &tag);

    while (status == CAIRN_OK && !p->consensus->failed &&
           (!first.answered || cairn_consensus_revision(p) < first.revision)) {
        status = cairn_pause(p, &w);
    }
    if (!first.answered) {
        cairn_consensus_forget(p, tag);
    }
    if (p->consensus->failed) {
        return cairn_fail(error, CAIRN_E_IO, "%s", p->consensus->log.error.text);
    }
    if (status == CAIRN_E_TIMEOUT) {
        return cairn_fail(error, status, "waited %.3g s for the processes to elect a leader", p->deadline);
    }
    return status;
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

/* Tables are opened later, but a job whose replicas a newer Cairn wrote must not start without them. */
static cairn_status open_logs(cairn_process *p, cairn_error *error)
{
    char replicas[CAIRN_PATH_BYTES];

    (void)cairn_rundir_numbered(replicas, p->dir, RUNDIR_REPLICA, p->self, NULL);
    return redo_check_format(replicas, error) == CAIRN_E_VERSION ? CAIRN_E_VERSION : open_patiently(p, error);
}

static cairn_status make_room(cairn_process *p, cairn_error *error)
{
    consensus *c = p->consensus = calloc(1, sizeof *c);

    if (c == NULL || (c->questions = calloc(CONSENSUS_ASKED_MAX, sizeof *c->questions)) == NULL ||
        (c->assemblies = calloc(p->peers, sizeof *c->assemblies)) == NULL ||
        (c->place = calloc(p->peers, sizeof *c->place)) == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "the coordination service");
    }
    c->self = p->self;
    for (uint32_t i = 0; i < p->peers; i++) {
        c->place[i] = i;
    }
    c->end = &c->first;
    for (uint32_t i = 0; i < CONSENSUS_ASKED_MAX; i++) {
        c->questions[i].next_free = i + 1 < CONSENSUS_ASKED_MAX ? i + 1 : UINT32_MAX;
    }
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
            fprintf(stderr, "cairn: %s: the job runs without snapshots and without a coordination service\n",
                    error->text);
        }
        cairn_consensus_end(p);
        return CAIRN_OK;
    }
    if (status == CAIRN_OK && c->has_disk) {
        status = consensus_start_log(p, error);
    }
    if (status == CAIRN_OK) {
        cairn_link_set_idle(p->link, drive_idle, p);
        status = catch_up(p, error);
    }
    if (status == CAIRN_OK && !c->group.formed) {
        status = consensus_form_group(p, error);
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

cairn_status cairn_consensus_join(cairn_process *p, const cairn_group *group, const void *speakers, uint64_t begun,
                                  cairn_error *error)
{
    cairn_status status = make_room(p, error);

    if (status != CAIRN_OK) {
        return status;
    }
    p->consensus->group = *group;
    p->consensus->begun = begun;
    status = consensus_open_replica(p, error);
    if (status == CAIRN_OK) {
        memcpy(p->consensus->place, speakers, p->peers * sizeof *p->consensus->place);
    }
    return status;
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
    cairn_reassemblies_free(c->assemblies, p->peers);
    free(c->place);
    free(c->questions);
    free(c->pack.data);
    cairn_storage_free(&c->storage);
    free(c);
    p->consensus = NULL;
}
