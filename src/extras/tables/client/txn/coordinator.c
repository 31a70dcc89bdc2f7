/* As in Gray and Lamport (2006), the first participant begins: the application asks it to commit, and
 * its vote is the protocol's first message. So a transaction that meets a lock there has locked
 * nothing elsewhere.
 *
 * Costs are counted as in the paper. There a vote of Paxos Commit goes from the participant to F + 1
 * acceptors, which write all votes at once, and one acceptor is the leader's own. Here the coordinator
 * carries the votes to the job's store. */
#include "extras/tables/client/txn/coordinator.h"

#include "foundation/base/invariant.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"

#include <math.h>
#include <stdio.h>

#define VOTE_SECONDS     2.0                 /* after which a missing vote counts as "aborted" */
#define ANNOUNCE_SECONDS 2.0                 /* to send the outcome, even past the client's deadline */
#define VOTE_SLOTS       CM_PARTICIPANTS_MAX /* the first slot for votes in the store */
#define VOTE_KEY_BYTES   64

static const char *const vote_texts[] = {[CM_ABORTED] = "aborted", [CM_READ] = "read", [CM_PREPARED] = "prepared"};

typedef struct coordinator {
    txn_coordination *run;
    txn_group *group;
    cairn_error *error;
    cm_leader core;
    bool begun;           /* the first participant has voted */
    cm_set awaited, held; /* votes that were requested; those that are not yet proposed to the store */
    cm_vote votes[CM_PARTICIPANTS_MAX], proposed[CM_PARTICIPANTS_MAX];
    uint32_t depth;                      /* message delays so far */
    uint32_t sent_depth[2 * VOTE_SLOTS]; /* the depth at which each slot's request was sent */
} coordinator;

static cairn_status step(coordinator *c, cm_event event);

static bool is_paxos(const coordinator *c)
{
    return c->group->origin.protocol == TXN_PAXOS && c->group->origin.writers > 0;
}

static void reach_depth(coordinator *c, uint32_t depth)
{
    c->depth = depth > c->depth ? depth : c->depth;
}

/* --- Votes of Paxos Commit --- */

static cairn_status submit_to_store(coordinator *c, unsigned slot, cairn_txn txn)
{
    const cairn_question request = {.op = CAIRN_OP_TXN, .flags = CAIRN_REQUEST_REPEAT, .txn = txn};

    return cairn_client_submit(c->group->client, slot, &request, c->error);
}

/* A vote is a key that is created once. A later proposal reads what was chosen. */
static cairn_status propose(coordinator *c, uint32_t i, cm_vote vote)
{
    char key[VOTE_KEY_BYTES];
    const cairn_compare absent = {.kind = CAIRN_COMPARE_CREATED, .key = key};
    const cairn_do put = {
        .kind = CAIRN_DO_PUT, .key = key, .value = vote_texts[vote], .bytes = strlen(vote_texts[vote])};
    const cairn_do get = {.kind = CAIRN_DO_GET, .key = key};

    (void)snprintf(key, sizeof key, "%s/%u", c->group->record_key, i);
    c->proposed[i] = vote;
    return submit_to_store(c, VOTE_SLOTS + i,
                           (cairn_txn){.compares = &absent,
                                       .compare_count = 1,
                                       .then = &put,
                                       .then_count = 1,
                                       .otherwise = &get,
                                       .otherwise_count = 1});
}

static cm_vote chosen_vote(const coordinator *c, uint32_t i, const cairn_response *response)
{
    if (response->held) {
        return c->proposed[i];
    }
    const char *text = response->kv_count > 0 && response->kvs[0].bytes > 0 ? response->kvs[0].value : "";

    return text[0] == 'p' ? CM_PREPARED : text[0] == 'r' ? CM_READ : CM_ABORTED;
}

static cairn_status propose_held_votes(coordinator *c)
{
    const uint32_t acceptors = c->run->tolerated + 1;
    txn_costs *costs = &c->group->costs;
    cairn_status status = CAIRN_OK;

    for (uint32_t i = 0; i < c->group->origin.count && status == CAIRN_OK; i++) {
        if (txn_has(c->held, i)) {
            costs->messages += acceptors;
            status = propose(c, i, c->votes[i]);
        }
    }
    c->held = 0;
    costs->messages += c->run->tolerated; /* the acceptors' responses */
    costs->syncs += acceptors;
    return status;
}

static cairn_status delete_votes(coordinator *c)
{
    char prefix[VOTE_KEY_BYTES];
    const cairn_do delete_all = {.kind = CAIRN_DO_DELETE_PREFIX, .key = prefix};

    (void)snprintf(prefix, sizeof prefix, "%s/", c->group->record_key);
    return submit_to_store(c, VOTE_SLOTS, (cairn_txn){.then = &delete_all, .then_count = 1});
}

/* --- Orders of the core --- */

static cairn_status send_message(coordinator *c, uint32_t i, cm_word message)
{
    c->sent_depth[i] = c->depth;
    if (message == CM_PREPARE) {
        c->awaited |= (cm_set)1 << i;
        c->group->costs.messages++;
        return txn_request_vote(c->group, i, c->error);
    }
    /* A PREPARE may still be on its way. After CM_ASK the participant refuses it. */
    const bool unanswered = message == CM_ABORT && c->group->participants[i].phase == TXN_PREPARING;

    return txn_send(c->group, i, unanswered ? CM_ASK : message, c->error);
}

/* After a failure only a later reader of the log can tell whether the commit is durable. */
static cairn_status log_commit(coordinator *c)
{
    const cairn_status status = txn_log_commit(c->run->log, c->group->id, c->error);

    if (status != CAIRN_OK) {
        c->run->log_failed = true;
        return cairn_wrap(c->error, status, "transaction %s is in doubt", c->group->id);
    }
    c->group->costs.syncs++;
    return step(c, (cm_event){.kind = CM_LOGGED});
}

static cairn_status carry_out(coordinator *c, const cm_orders *orders)
{
    const cm_set receivers[CM_WORDS] = {[CM_PREPARE] = orders->prepare | orders->check,
                                        [CM_COMMIT] = orders->commit,
                                        [CM_ABORT] = orders->abort,
                                        [CM_FORGET] = orders->forget};
    const uint32_t count = c->group->origin.count;
    cairn_status status = CAIRN_OK;

    if (orders->answer) {
        c->run->outcome = c->core.outcome;
        c->group->costs.delays = c->depth;
    }
    if ((orders->commit | orders->abort) != 0) {
        c->group->costs.delays = c->depth + 1;
    }
    for (cm_word message = CM_PREPARE; message < CM_WORDS; message++) {
        for (uint32_t i = 0; i < count && status == CAIRN_OK; i++) {
            status = txn_has(receivers[message], i) ? send_message(c, i, message) : CAIRN_OK;
        }
    }
    for (uint32_t i = 0; i < count && status == CAIRN_OK; i++) {
        if (txn_has(orders->propose, i)) {
            c->sent_depth[VOTE_SLOTS + i] = c->depth;
            status = propose(c, i, CM_ABORTED);
        }
    }
    if (status == CAIRN_OK && orders->end && is_paxos(c) && !c->run->keeps_votes) {
        status = delete_votes(c);
    }
    return status == CAIRN_OK && orders->log ? log_commit(c) : status;
}

static cairn_status step(coordinator *c, cm_event event)
{
    cm_orders orders;

    if (is_paxos(c)) {
        cm_paxos_step(&c->core, &event, &orders);
    } else {
        cm_coordinator_step(&c->core, &event, &orders);
    }
    CAIRN_CHECK_CORE(cm_leader_check, &c->core);
    return carry_out(c, &orders);
}

/* --- Replies --- */

static cairn_status receive_first_vote(coordinator *c, cm_vote vote)
{
    c->begun = true;
    if (vote == CM_ABORTED) { /* no other participant knows of the transaction */
        c->core.outcome = c->run->outcome = CM_ABORT_ALL;
        c->core.done = c->core.writers;
        c->core.ended = true;
        return CAIRN_OK;
    }
    c->core.volunteers = 1;
    return step(c, (cm_event){.kind = CM_BEGIN});
}

static cairn_status receive_vote(coordinator *c, uint32_t i, cm_vote vote)
{
    const uint32_t cast_depth = c->begun ? c->sent_depth[i] + 1 : 0;

    reach_depth(c, cast_depth + 1);
    c->awaited &= ~((cm_set)1 << i);
    const cairn_status status = c->begun ? CAIRN_OK : receive_first_vote(c, vote);
    if (status != CAIRN_OK || c->core.ended) {
        return status;
    }
    if (!is_paxos(c)) {
        c->group->costs.messages++;
        return step(c, (cm_event){.kind = CM_VOTED, .from = i, .vote = vote});
    }
    c->sent_depth[VOTE_SLOTS + i] = cast_depth;
    c->votes[i] = vote;
    c->held |= (cm_set)1 << i;
    return c->awaited == 0 || vote == CM_ABORTED ? propose_held_votes(c) : CAIRN_OK;
}

static cairn_status receive_from_participant(coordinator *c, const cairn_reply *reply)
{
    const txn_participant *p = &c->group->participants[reply->slot];
    txn_event event;
    cm_vote vote;
    const cairn_status status = txn_receive(c->group, reply, &event, &vote, c->error);

    if (status != CAIRN_OK || event == TXN_PENDING || c->core.ended) {
        return status;
    }
    if (event == TXN_VOTED) {
        return receive_vote(c, reply->slot, vote);
    }
    if (p->message == CM_ASK && p->state == CM_IN_DOUBT) { /* the PREPARE came first */
        return txn_send(c->group, reply->slot, CM_ABORT, c->error);
    }
    return step(c, (cm_event){.kind = CM_DONE, .from = reply->slot});
}

static cairn_status receive_from_store(coordinator *c, const cairn_reply *reply)
{
    const uint32_t i = reply->slot - VOTE_SLOTS;

    reach_depth(c, c->sent_depth[reply->slot] + (c->run->tolerated > 0 ? 2 : 1)); /* one acceptor is the leader */
    if (c->core.ended) {
        return CAIRN_OK;
    }
    const cairn_status status = cairn_client_check(c->group->client, reply, c->error);

    return status == CAIRN_OK
               ? step(c, (cm_event){.kind = CM_VOTED, .from = i, .vote = chosen_vote(c, i, &reply->response)})
               : cairn_wrap(c->error, status, "transaction %s is in doubt", c->group->id);
}

cairn_status txn_coordinate(txn_coordination *run, cairn_error *error)
{
    const txn_origin *origin = &run->group->origin;
    cairn_client *client = run->group->client;
    coordinator c = {.run = run, .group = run->group, .error = error, .begun = run->taken_over || origin->writers == 0};
    double began = cairn_monotonic();
    bool gave_up = false;

    cairn_choose_checks();
    c.core.writers = txn_first(origin->writers);
    c.core.readers = txn_first(origin->count) & ~c.core.writers;
    c.core.taken_over = run->taken_over;
    c.awaited = c.begun ? 0 : 1;
    cairn_status status = c.begun ? step(&c, (cm_event){.kind = CM_BEGIN}) : txn_request_vote(c.group, 0, error);

    while (status == CAIRN_OK && (!c.core.ended || client->pending > 0)) {
        const bool decided = c.core.outcome != CM_OPEN;
        const double deadline =
            decided ? fmax(client->deadline, began + ANNOUNCE_SECONDS) : fmin(client->deadline, began + VOTE_SECONDS);
        cairn_reply reply;

        status = cairn_client_table_next(client, deadline, &reply, error);
        if (status == CAIRN_OK) {
            status = reply.slot < VOTE_SLOTS ? receive_from_participant(&c, &reply) : receive_from_store(&c, &reply);
        } else if (status == CAIRN_E_TIMEOUT && decided) {
            status = CAIRN_OK; /* the next transaction that meets its locks ends it */
            break;
        } else if (status == CAIRN_E_TIMEOUT && !gave_up) {
            gave_up = c.begun = true;
            c.held = 0; /* votes that are not in the store by now are proposed as "aborted" */
            began = cairn_monotonic();
            client->deadline = fmax(client->deadline, began + VOTE_SECONDS);
            status = step(&c, (cm_event){.kind = CM_GIVE_UP});
        } else if (status != CAIRN_E_NOT_FOUND) {
            (void)cairn_wrap(error, status, "transaction %s is in doubt", c.group->id);
        }
    }
    run->ended = c.core.ended && client->pending == 0;
    cairn_client_cancel_all(client);
    return status;
}
