/* Who leads a transaction to its end, and the acceptors that votes of Paxos Commit go to. */
#include "world.h"

#include <string.h>

/* The first ballot of a vote: only its participant proposes there, so nobody has to prepare it. The
 * ballots of leaders are higher, since their rounds begin at 1. */
#define FIRST_BALLOT px_ballot_of(0, 1)

static uint32_t acceptors(void)
{
    return 2 * w->failures + 1;
}

/* --- consensus --- */

static void to_acceptors(uint32_t t, uint32_t from_host, uint32_t instance, const px_message *message, uint32_t depth,
                         uint32_t count)
{
    letter l = {.kind = TO_ACCEPTOR, .txn = t, .count = 1, .instance = {instance}, .px = {*message}, .depth = depth};

    for (l.place = 0; l.place < count; l.place++) {
        post(from_host, host_of_acceptor(l.place), &l);
    }
}

/* F + 1 acceptors are enough; the others get it if it has to be said again. */
void vote_by_consensus(uint32_t t, uint32_t at, cm_vote vote, uint32_t depth, bool again)
{
    px_message accept = {.kind = PX_ACCEPT, .ballot = FIRST_BALLOT, .proposal = {FIRST_BALLOT, vote}};

    to_acceptors(t, at, at, &accept, depth, again ? acceptors() : w->failures + 1);
}

static void propose_abort(uint32_t t, uint32_t who, uint32_t instance)
{
    leader *l = &w->txns[t].leaders[who];
    px_proposer *p = &l->proposers[instance];
    px_event event = {.kind = PX_BEGIN, .value = CM_ABORTED};
    px_output out;

    px_proposer_step(p, &event, &out);
    w->txns[t].used[who][instance] = out.used;
    event.kind = PX_PERSISTED;
    px_proposer_step(p, &event, &out);
    to_acceptors(t, host_of_leader(who), instance, &out.message, l->depth, acceptors());
}

static void from_acceptor(uint32_t which, uint32_t who, const letter *l)
{
    letter copy = *l;

    copy.leader = who;
    post(host_of_acceptor(which), host_of_leader(who), &copy);
}

/* Votes that were accepted in their first ballot go out as one message. */
static void tell_votes(uint32_t which, const letter *votes)
{
    for (uint32_t i = 0; i < w->table_count && w->votes_to_all; i++) {
        from_acceptor(which, WATCHERS + i, votes);
    }
    if (!w->votes_to_all) {
        from_acceptor(which, COORDINATOR, votes);
    }
}

void acceptor_syncs(uint32_t which, uint32_t t)
{
    static const px_event persisted = {.kind = PX_PERSISTED};
    letter first = {.kind = FROM_ACCEPTOR, .txn = t, .place = which, .depth = w->acceptor_depth[which][t]};
    bool any = false;

    for (uint32_t i = 0; i < w->table_count; i++) {
        px_acceptor *a = &w->acceptors[which][t][i];
        letter alone = first;
        px_output out;

        if (!a->writing) {
            continue;
        }
        any = true;
        px_acceptor_step(a, &persisted, &out);
        if (out.to == PX_TO_LEARNERS && px_round(out.message.ballot) == 0) {
            first.instance[first.count] = i;
            first.px[first.count++] = out.message;
            continue;
        }
        alone.count = 1;
        alone.instance[0] = i;
        alone.px[0] = out.message;
        from_acceptor(which, px_owner(out.message.ballot), &alone);
    }
    w->forced += any;
    if (first.count > 0) {
        tell_votes(which, &first);
    }
}

/* One write for all votes of a transaction, if they come in time. */
void acceptor_hears(const letter *l)
{
    txn *x = &w->txns[l->txn];
    px_acceptor *a = &w->acceptors[l->place][l->txn][l->instance[0]];
    px_event event = {.kind = PX_MESSAGE, .message = l->px[0]};
    letter refusal = {.kind = FROM_ACCEPTOR,
                      .txn = l->txn,
                      .place = l->place,
                      .count = 1,
                      .instance = {l->instance[0]},
                      .depth = l->depth};
    px_output out;
    bool all = true;

    if (l->depth > w->acceptor_depth[l->place][l->txn]) {
        w->acceptor_depth[l->place][l->txn] = l->depth;
    }
    px_acceptor_step(a, &event, &out);
    if (out.send && px_round(out.message.ballot) > 0) {
        refusal.px[0] = out.message;
        from_acceptor(l->place, out.to, &refusal);
    }
    for (uint32_t i = 0; i < w->table_count; i++) {
        all = all && (w->acceptors[l->place][l->txn][i].writing || (x->tables >> i & 1u) == 0);
    }
    if (all) {
        acceptor_syncs(l->place, l->txn);
    }
}

/* --- leaders --- */

static void to_tables(uint32_t t, uint32_t who, cm_set tables, cm_word word)
{
    letter l = {.kind = TO_TABLE, .txn = t, .leader = who, .word = word, .depth = w->txns[t].leaders[who].depth};

    for (l.place = 0; l.place < w->table_count; l.place++) {
        if ((tables >> l.place & 1u) == 0 || !w->txns[t].leaders[who].alive) {
            continue;
        }
        if (who == COORDINATOR && w->send_left == 0) {
            kill_coordinator(t, true);
            return;
        }
        w->send_left -= who == COORDINATOR && w->send_left != UINT32_MAX;
        post(host_of_leader(who), l.place, &l);
    }
}

static void answer(uint32_t t, cm_outcome outcome)
{
    txn *x = &w->txns[t];
    uint64_t money = 0, on = 0;

    if (x->answered != CM_OPEN && x->answered != outcome) {
        fail("agreement", "two outcomes", t);
    }
    x->answered = outcome;
    say("client of", t, outcome == CM_COMMIT_ALL ? "committed" : "aborted", t);
    if (outcome == CM_ABORT_ALL || x->kind != AUDIT) {
        return;
    }
    for (uint32_t i = 0; i < w->table_count; i++) {
        money += x->keys[i][0].was + x->keys[i][1].was;
        on += x->keys[i][FLAG].was;
    }
    if (money != (uint64_t)2 * MONEY * w->table_count) {
        fail("sum", "reads accounts of another sum", t);
    } else if (on == 0) {
        fail("duty", "reads that nobody is on duty", t);
    }
}

static void carry_out(uint32_t t, uint32_t who, const cm_orders *orders)
{
    txn *x = &w->txns[t];
    leader *l = &x->leaders[who];
    const char *broken;

    if (who == COORDINATOR && orders->answer) {
        answer(t, l->core.outcome);
    }
    if (who >= WATCHERS) { /* it needs to tell nobody but its own table */
        to_tables(t, who, orders->commit & (cm_set)1 << (who - WATCHERS), CM_COMMIT);
        return;
    }
    x->logging = x->logging || orders->log;
    to_tables(t, who, orders->prepare, CM_PREPARE);
    to_tables(t, who, orders->check, CM_WORDS);
    to_tables(t, who, orders->commit, CM_COMMIT);
    to_tables(t, who, orders->abort, CM_ABORT);
    to_tables(t, who, orders->forget, CM_FORGET);
    for (uint32_t i = 0; i < w->table_count; i++) {
        if ((orders->propose >> i & 1u) != 0 && l->alive) {
            propose_abort(t, who, i);
        }
    }
    if (!cm_leader_check(&l->core, &broken)) {
        fail("invariant", broken, t);
    }
    if (orders->end) {
        l->alive = false;
        x->phase = OVER;
    }
}

static void step(uint32_t t, uint32_t who, const cm_event *event)
{
    cm_orders orders;

    if (w->way == PAXOS) {
        cm_paxos_step(&w->txns[t].leaders[who].core, event, &orders);
    } else {
        cm_coordinator_step(&w->txns[t].leaders[who].core, event, &orders);
    }
    carry_out(t, who, &orders);
}

void leader_event(uint32_t t, uint32_t who, cm_event_kind kind)
{
    if (w->txns[t].leaders[who].alive) {
        step(t, who, &(cm_event){.kind = kind});
    }
}

static void begin_leader(uint32_t t, uint32_t who, cm_set volunteers)
{
    txn *x = &w->txns[t];
    leader *l = &x->leaders[who];

    memset(l, 0, sizeof *l);
    l->alive = true;
    l->core = (cm_leader){.writers = x->writers,
                          .readers = x->tables & ~x->writers,
                          .volunteers = volunteers,
                          .taken_over = who == STANDIN};
    l->standin.writers = x->writers;
    for (uint32_t i = 0; i < w->table_count; i++) {
        px_proposer_init(&l->proposers[i], who, acceptors(), x->used[who][i]);
        px_learner_init(&l->learners[i], acceptors());
    }
}

void begin_commit(uint32_t t, cm_set volunteers, uint32_t depth)
{
    w->txns[t].phase = COMMITTING;
    begin_leader(t, COORDINATOR, volunteers);
    w->txns[t].leaders[COORDINATOR].depth = depth;
    for (uint32_t i = 0; i < w->table_count && w->votes_to_all; i++) {
        begin_leader(t, WATCHERS + i, w->txns[t].writers);
    }
    leader_event(t, COORDINATOR, CM_BEGIN);
}

void log_is_durable(uint32_t t)
{
    txn *x = &w->txns[t];

    if (x->logging) {
        x->logging = false;
        x->logged = true;
        w->forced++;
        leader_event(t, COORDINATOR, CM_LOGGED);
    }
}

void kill_coordinator(uint32_t t, bool log_reached_disk)
{
    txn *x = &w->txns[t];

    say("coordinator of", t, "dies", t);
    x->leaders[COORDINATOR].alive = false;
    x->phase = OVER;
    x->logged = x->logged || (x->logging && log_reached_disk);
    x->logging = false;
}

/* --- stand-ins of two-phase commit --- */

static void standin_step(uint32_t t, cm_standin_event event)
{
    txn *x = &w->txns[t];
    leader *l = &x->leaders[STANDIN];
    cm_standin_orders orders;

    cm_standin_step(&l->standin, &event, &orders);
    w->blocked += orders.blocked;
    if (orders.read_log) { /* that of one who lives is not for others */
        event = (cm_standin_event){.kind = CM_LOG_READ, .outcome = CM_OPEN};
        if (w->way == WITH_LOG && !x->leaders[COORDINATOR].alive) {
            event.outcome = x->logged ? CM_COMMIT_ALL : CM_ABORT_ALL;
        }
        cm_standin_step(&l->standin, &event, &orders);
    }
    to_tables(t, STANDIN, orders.ask, CM_ASK);
    to_tables(t, STANDIN, orders.commit, CM_COMMIT);
    to_tables(t, STANDIN, orders.abort, CM_ABORT);
    to_tables(t, STANDIN, orders.forget, CM_FORGET);
    l->alive = l->alive && !orders.end;
}

void stand_in(uint32_t t)
{
    bool again = w->txns[t].leaders[STANDIN].alive;

    say("stand-in of", t, again ? "asks again" : "begins", t);
    if (!again) {
        begin_leader(t, STANDIN, 0);
    }
    if (w->way == PAXOS) {
        leader_event(t, STANDIN, again ? CM_AGAIN : CM_BEGIN);
    } else {
        standin_step(t, (cm_standin_event){.kind = again ? CM_ASK_AGAIN : CM_STAND_IN});
    }
}

/* --- what they hear --- */

static void hear_acceptor(const letter *from)
{
    leader *l = &w->txns[from->txn].leaders[from->leader];

    for (uint32_t i = 0; i < from->count && l->alive; i++) {
        uint32_t instance = from->instance[i];
        px_event event = {.kind = PX_MESSAGE, .from = from->place, .message = from->px[i]};
        px_output out;

        px_proposer_step(&l->proposers[instance], &event, &out);
        if (out.send) {
            to_acceptors(from->txn, host_of_leader(from->leader), instance, &out.message, l->depth, acceptors());
        }
        px_learner_step(&l->learners[instance], &event, &out);
        if (out.learned) {
            step(from->txn, from->leader,
                 &(cm_event){.kind = CM_VOTED, .from = instance, .vote = (cm_vote)l->learners[instance].chosen.value});
        }
    }
}

void leader_hears(const letter *from)
{
    leader *l = &w->txns[from->txn].leaders[from->leader];

    if (!l->alive) {
        return;
    }
    l->depth = from->depth > l->depth ? from->depth : l->depth;
    if (from->kind == FROM_ACCEPTOR) {
        hear_acceptor(from);
    } else if (from->leader == STANDIN && w->way != PAXOS) {
        standin_step(from->txn, (cm_standin_event){.kind = from->says == SAYS_STATE ? CM_TOLD : CM_FOLLOWED,
                                                   .from = from->place,
                                                   .state = from->state});
    } else {
        step(
            from->txn, from->leader,
            &(cm_event){.kind = from->says == SAYS_VOTE ? CM_VOTED : CM_DONE, .from = from->place, .vote = from->vote});
    }
}

void deliver(const letter *l)
{
    if (l->kind == TO_TABLE) {
        table_hears(l);
    } else if (l->kind == TO_ACCEPTOR) {
        acceptor_hears(l);
    } else {
        leader_hears(l);
    }
}
