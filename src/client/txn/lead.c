/* cairn kv txn: carries out what the cores of src/replication/txn ask for.
 *
 * As in Gray and Lamport (2006) the first participant begins: this command, as the application, asks it to
 * commit, and its vote is the first message of the protocol. So a transaction that meets a lock there has
 * locked nothing elsewhere.
 *
 * Costs are counted as in the paper. There a vote of Paxos Commit goes from the participant to F + 1
 * acceptors, which write all votes at once, and one of them is the leader's own. Here this command only
 * carries the votes to the job's store. */
#include "rundir/config.h"
#include "cli/kv/txn.h"

#include "base/invariant.h"

#include <math.h>
#include <stdio.h>
#include <string.h>

#define VOTE_SECONDS 2.0 /* that a vote may take, if there is time */
#define TELL_SECONDS 2.0 /* to tell everybody, also when the time of the command is over */

typedef struct leading {
    txn_lead *lead;
    txn_parts *parts;
    cm_leader core;
    uint32_t depth;                     /* message delays so far */
    uint32_t asked[SLOT_KEY];           /* and when a slot was asked */
    bool begun;                         /* the first participant has voted */
    cm_set missing, held;               /* votes that were asked for, and those that are here */
    cm_vote votes[CM_PARTICIPANTS_MAX]; /* of Paxos Commit, until all of them go to the store */
    char keys[CM_PARTICIPANTS_MAX][64]; /* of votes */
    cairn_compare none[CM_PARTICIPANTS_MAX];
    cairn_do put[CM_PARTICIPANTS_MAX], get[CM_PARTICIPANTS_MAX];
} leading;

static int step(leading *l, cm_event event);

static bool is_paxos(const leading *l)
{
    return l->lead->way == TXN_PAXOS && l->lead->writers > 0;
}

/* --- votes of Paxos Commit --- */

/* The vote is a key that is created once: who comes later is told what it is. */
static int propose(leading *l, uint32_t table, cm_vote vote)
{
    static const char *const votes[] = {"?", "aborted", "read", "prepared"};
    cairn_question create = {.op = CAIRN_OP_TXN, .flags = CAIRN_REQUEST_REPEAT};

    (void)snprintf(l->keys[table], sizeof l->keys[table], "%s/%u", l->parts->name, table);
    l->none[table] = (cairn_compare){.kind = CAIRN_COMPARE_CREATED, .key = l->keys[table]};
    l->put[table] =
        (cairn_do){.kind = CAIRN_DO_PUT, .key = l->keys[table], .value = votes[vote], .bytes = strlen(votes[vote])};
    l->get[table] = (cairn_do){.kind = CAIRN_DO_GET, .key = l->keys[table]};
    create.txn = (cairn_txn){.compares = &l->none[table],
                             .compare_count = 1,
                             .then = &l->put[table],
                             .then_count = 1,
                             .otherwise = &l->get[table],
                             .otherwise_count = 1};
    return txn_ask_store(l->parts->line, SLOT_VOTE + table, &create);
}

static cm_vote chosen(const leading *l, uint32_t table, const cairn_response *response)
{
    const char *value = response->held ? l->put[table].value : response->kv_count > 0 ? response->kvs[0].value : NULL;
    char first = value == NULL ? '?' : value[0];

    return first == 'p' ? CM_PREPARED : first == 'r' ? CM_READ : CM_ABORTED;
}

/* With those that are here, as soon as no other one is missing or needed. */
static int propose_held(leading *l, cm_vote newest)
{
    uint32_t acceptors = l->lead->failures + 1;
    int code = -1;

    if (l->missing != 0 && newest != CM_ABORTED) {
        return -1;
    }
    for (uint32_t i = 0; i < l->parts->count && code < 0; i++) {
        if ((l->held >> i & 1u) != 0) {
            l->parts->messages += acceptors;
            code = propose(l, i, l->votes[i]);
        }
    }
    l->held = 0;
    l->parts->messages += l->lead->failures; /* the answers */
    l->parts->syncs += acceptors;
    return code;
}

/* All have done it, so nobody will ask. */
static int forget_votes(leading *l)
{
    static cairn_do drop = {.kind = CAIRN_DO_DELETE_PREFIX};
    const cairn_question all = {
        .op = CAIRN_OP_TXN, .flags = CAIRN_REQUEST_REPEAT, .txn = {.then = &drop, .then_count = 1}};

    (void)snprintf(l->keys[0], sizeof l->keys[0], "%s/", l->parts->name);
    drop.key = l->keys[0];
    return txn_ask_store(l->parts->line, SLOT_VOTE, &all);
}

/* --- orders --- */

static int tell(leading *l, cm_set tables, cm_word word)
{
    int code = -1;

    for (uint32_t i = 0; i < l->parts->count && code < 0; i++) {
        if ((tables >> i & 1u) != 0) {
            /* Who has not answered PREPARE refuses it, should it still be on its way. */
            bool unsure = word == CM_ABORT && l->parts->tables[i].doing == TXN_PREPARES;

            l->asked[SLOT_TABLE + i] = l->depth;
            code = txn_tell(l->parts, i, unsure ? CM_ASK : word);
        }
    }
    return code;
}

static int ask_votes(leading *l, cm_set tables, int (*ask)(txn_parts *p, uint32_t table))
{
    int code = -1;

    for (uint32_t i = 0; i < l->parts->count && code < 0; i++) {
        if ((tables >> i & 1u) != 0) {
            l->asked[SLOT_TABLE + i] = l->depth;
            l->missing |= (cm_set)1 << i;
            l->parts->messages++;
            code = ask(l->parts, i);
        }
    }
    return code;
}

/* Whether COMMIT is durable after an error nobody can say: whoever reads the log later does. */
static int force_commit(leading *l)
{
    cairn_error error;

    if (txn_log_commit(l->lead->log, l->parts->id, &error) != CAIRN_OK) {
        fprintf(stderr, "cairn: kv: transaction %s is in doubt: %s\n", l->parts->id, error.text);
        return CAIRN_EXIT_CANNOT_WRITE;
    }
    l->parts->syncs++;
    return step(l, (cm_event){.kind = CM_LOGGED});
}

static int carry_out(leading *l, const cm_orders *orders)
{
    int code = -1;

    if (orders->answer) {
        l->lead->outcome = l->core.outcome;
        l->lead->delays = l->depth; /* if nobody has to be told */
    }
    if ((orders->commit | orders->abort) != 0) {
        l->lead->delays = l->depth + 1;
    }
    code = ask_votes(l, orders->prepare, txn_prepare);
    code = code < 0 ? ask_votes(l, orders->check, txn_check) : code;
    code = code < 0 ? tell(l, orders->commit, CM_COMMIT) : code;
    code = code < 0 ? tell(l, orders->abort, CM_ABORT) : code;
    code = code < 0 ? tell(l, orders->forget, CM_FORGET) : code;
    for (uint32_t i = 0; i < l->parts->count && code < 0; i++) {
        if ((orders->propose >> i & 1u) != 0) {
            l->asked[SLOT_VOTE + i] = l->depth;
            code = propose(l, i, CM_ABORTED);
        }
    }
    if (code < 0 && orders->end && is_paxos(l) && !l->lead->keep_votes) {
        code = forget_votes(l);
    }
    return code < 0 && orders->log ? force_commit(l) : code;
}

static int step(leading *l, cm_event event)
{
    cm_orders orders;

    if (is_paxos(l)) {
        cm_paxos_step(&l->core, &event, &orders);
    } else {
        cm_coordinator_step(&l->core, &event, &orders);
    }
    CAIRN_CHECK_CORE(cm_leader_check, &l->core);
    return carry_out(l, &orders);
}

/* --- answers --- */

/* Of whom this command has asked as the application. */
static int hear_first(leading *l, cm_vote vote)
{
    l->begun = true;
    if (vote == CM_ABORTED) { /* nobody else knows of the transaction */
        l->core.outcome = l->lead->outcome = CM_ABORT_ALL;
        l->core.done = l->core.writers;
        l->core.ended = true;
        return -1;
    }
    l->core.volunteers = 1;
    return step(l, (cm_event){.kind = CM_BEGIN});
}

static int hear_vote(leading *l, uint32_t table, cm_vote vote)
{
    bool first = !l->begun;
    uint32_t sent = first ? 0 : l->asked[SLOT_TABLE + table] + 1;
    int code = -1;

    l->depth = sent + 1 > l->depth ? sent + 1 : l->depth;
    l->missing &= ~((cm_set)1 << table);
    code = first ? hear_first(l, vote) : -1;
    if (code >= 0 || l->core.ended) {
        return code;
    }
    if (!is_paxos(l)) {
        l->parts->messages++;
        return step(l, (cm_event){.kind = CM_VOTED, .from = table, .vote = vote});
    }
    l->asked[SLOT_VOTE + table] = sent;
    l->votes[table] = vote;
    l->held |= (cm_set)1 << table;
    return propose_held(l, vote);
}

static int hear_table(leading *l, const txn_answer *answer)
{
    uint32_t table = answer->slot - SLOT_TABLE;
    txn_table *t = &l->parts->tables[table];
    txn_news news;
    cm_vote vote;
    int code = txn_heard(l->parts, answer, &news, &vote);

    if (code >= 0 || news == TXN_NOTHING || l->core.ended) {
        return code;
    }
    if (news == TXN_VOTED) {
        return hear_vote(l, table, vote);
    }
    if (t->word == CM_ASK && t->state == CM_IN_DOUBT) { /* it was prepared in time */
        return txn_tell(l->parts, table, CM_ABORT);
    }
    return step(l, (cm_event){.kind = CM_DONE, .from = table});
}

static int hear(leading *l, const txn_answer *answer)
{
    uint32_t table = answer->slot - SLOT_VOTE;
    uint32_t known;

    if (answer->slot < SLOT_VOTE) {
        return hear_table(l, answer);
    }
    known = l->asked[answer->slot] + (l->lead->failures > 0 ? 2 : 1); /* one acceptor is the leader itself */
    l->depth = known > l->depth ? known : l->depth;
    if (l->core.ended) {
        return -1;
    }
    if (answer->store.status != CAIRN_OK) {
        return kv_refused(&answer->store, l->parts->id);
    }
    return step(l, (cm_event){.kind = CM_VOTED, .from = table, .vote = chosen(l, table, &answer->store)});
}

static double deadline(const leading *l, double begun)
{
    double until = l->parts->line->k->until;

    return l->core.outcome == CM_OPEN ? fmin(until, begun + VOTE_SECONDS) : fmax(until, begun + TELL_SECONDS);
}

int txn_lead_on(txn_lead *lead)
{
    leading l = {.lead = lead, .parts = lead->parts};
    txn_line *line = lead->parts->line;
    double begun = cairn_client_now();
    bool gave_up = false;
    int code;

    cairn_choose_checks();
    l.core.writers = lead->writers == 32 ? UINT32_MAX : ((cm_set)1 << lead->writers) - 1;
    l.core.readers = (lead->parts->count == 32 ? UINT32_MAX : ((cm_set)1 << lead->parts->count) - 1) & ~l.core.writers;
    l.core.taken_over = lead->taken_over;
    l.begun = l.core.taken_over || l.core.writers == 0;
    l.missing = l.begun ? 0 : 1;
    code = l.begun ? step(&l, (cm_event){.kind = CM_BEGIN}) : txn_prepare(l.parts, 0);
    while (code < 0 && (!l.core.ended || line->open > 0)) {
        txn_answer answer;
        cairn_status status = txn_next(line, deadline(&l, begun), &answer);

        if (status == CAIRN_OK) {
            code = hear(&l, &answer);
        } else if (status == CAIRN_E_TIMEOUT && l.core.outcome == CM_OPEN && !gave_up) {
            gave_up = l.begun = true;
            l.held = 0; /* what is not in the store by now is proposed as aborted */
            begun = cairn_client_now();
            line->k->until = fmax(line->k->until, begun + VOTE_SECONDS);
            code = step(&l, (cm_event){.kind = CM_GIVE_UP});
        } else if (status == CAIRN_E_TIMEOUT && l.core.outcome != CM_OPEN) {
            break; /* whoever meets its locks ends it */
        } else {
            code = kv_no_answer(line->k, status, lead->parts->id);
        }
    }
    lead->ended = l.core.ended && line->open == 0;
    return code;
}
