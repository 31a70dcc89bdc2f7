/* Transactions over tables, with everybody killed at any point. src/extras/tables/replication/txn
 * has the cores.
 *
 * 2 to 4 tables hold accounts and flags. Transactions move money, hand a duty over, or read it all,
 * several at once. Their leaders use two-phase commit, alone or with a stand-in who reads the log of a
 * dead coordinator, or Paxos Commit. Messages are lost, doubled and late; coordinators die, also in
 * the middle of sending; tables and acceptors go and come back. Whoever wonders may stand in, also for
 * a coordinator that lives. After every event:
 *
 *   agreement  nobody commits what another one aborts, or what its client was told is aborted
 *   validity   only what all writers have voted for is committed
 *   sum, duty  who reads everything finds all the money, and somebody on duty
 *   invariant  of the cores
 *
 * Then faults end, but for dead coordinators and as many acceptors as Paxos Commit survives:
 *   locks      none is left. Two-phase commit alone may keep those of a transaction whose coordinator
 *              is dead, and which all writers have voted for, and it does keep them
 *   litter     nothing else is left of any transaction, if its end can be known for certain
 *
 * counts.c has what does not depend on a seed: the costs, and a death at each point. */
#include "../chance.h"
#include "world.h"

#include <inttypes.h>
#include <string.h>

#define STEPS_MAX  1500
#define ROUNDS_MAX 60

typedef struct totals {
    uint64_t steps, messages, committed, aborted, audits, killed, taken_over, blocked_open, blocked_committed;
} totals;

static chance random_numbers;
static totals *seen;
static uint64_t now, loss, doubles, deaths;
static bool unlocked;

static bool one_in(uint64_t n)
{
    return chance_one_in(&random_numbers, n);
}

static uint32_t below(uint32_t n)
{
    return (uint32_t)chance_below(&random_numbers, n);
}

/* --- clients --- */

static void plan(uint32_t t)
{
    txn *x = &w->txns[t];
    uint32_t a = below(2 * w->table_count), b = below(2 * w->table_count - 1), looks = below(w->table_count);

    x->phase = READING;
    x->kind = one_in(3) ? AUDIT : one_in(3) ? DUTY : TRANSFER;
    for (uint32_t i = 0; i < w->table_count; i++) {
        for (uint32_t k = 0; k < KEYS; k++) {
            x->keys[i][k].used = x->kind == AUDIT || (x->kind == DUTY && k == FLAG);
        }
    }
    if (x->kind == TRANSFER) {
        b += b >= a;
        x->keys[a / 2][a % 2] = (part_key){.used = true, .writes = true, .value = 1 + below(20)};
        x->keys[b / 2][b % 2] = (part_key){.used = true, .writes = true, .value = -x->keys[a / 2][a % 2].value};
        x->keys[looks][0].used = true;
    }
    for (uint32_t i = 0; i < w->table_count; i++) {
        x->tables |= (cm_set)(x->keys[i][0].used || x->keys[i][1].used || x->keys[i][FLAG].used) << i;
    }
    x->unread = x->tables;
}

/* What is written follows from what was read. */
static void begin(uint32_t t)
{
    txn *x = &w->txns[t];
    uint32_t mine = below(w->table_count);
    uint64_t on = 0;

    for (uint32_t i = 0; i < w->table_count; i++) {
        on += x->keys[i][FLAG].was;
        for (uint32_t k = 0; k < FLAG; k++) {
            x->keys[i][k].value += x->keys[i][k].was;
        }
    }
    if (x->kind == DUTY && (x->keys[mine][FLAG].was == 0 || on > 1)) {
        x->keys[mine][FLAG].writes = true;
        x->keys[mine][FLAG].value = !x->keys[mine][FLAG].was;
    }
    for (uint32_t i = 0; i < w->table_count; i++) {
        x->writers |= (cm_set)(x->keys[i][0].writes || x->keys[i][1].writes || x->keys[i][FLAG].writes) << i;
    }
    begin_commit(t, 0, 0);
}

static void read_one(uint32_t t)
{
    txn *x = &w->txns[t];
    uint32_t at = below(w->table_count);

    if ((x->unread >> at & 1u) != 0 && !w->tables[at].down) {
        read_part(t, at);
        x->unread &= ~((cm_set)1 << at);
        if (x->unread == 0) {
            begin(t);
        }
    }
}

/* Aborted: it is tried again after a pause, as another one. */
static void try_again(uint32_t t)
{
    txn *x = &w->txns[t];

    for (uint32_t i = 0; i < TXNS_MAX && x->answered == CM_ABORT_ALL; i++) {
        txn *next = &w->txns[i];

        if (next->phase == UNUSED && next->attempt == 0) {
            next->attempt = x->attempt + 1;
            next->not_before = now + cm_pause(next->attempt, chance_draw(&random_numbers)) / 100;
            return;
        }
    }
}

/* --- what happens --- */

static bool any_in_doubt(uint32_t t)
{
    for (uint32_t i = 0; i < w->table_count; i++) {
        if (is_in_doubt(t, i)) {
            return true;
        }
    }
    return false;
}

static void something_of(uint32_t t)
{
    txn *x = &w->txns[t];

    if (x->phase == UNUSED) {
        if (now >= x->not_before) {
            plan(t);
        }
    } else if (x->phase == READING) {
        read_one(t);
    } else if (x->phase == COMMITTING) {
        if (one_in(deaths)) {
            seen->killed++;
            if (one_in(2)) {
                w->send_left = below(4); /* in the middle of sending, or right now */
            } else {
                kill_coordinator(t, one_in(2));
            }
        } else if (x->logging && !one_in(3)) {
            log_is_durable(t);
        } else {
            leader_event(t, COORDINATOR, one_in(6) ? CM_GIVE_UP : CM_AGAIN);
        }
        if (x->phase == OVER) {
            try_again(t);
        }
    }
    if (x->phase >= COMMITTING && one_in(x->phase == OVER ? 2 : 8) && any_in_doubt(t)) {
        seen->taken_over++;
        stand_in(t);
    }
    if (one_in(deaths)) {
        x->leaders[STANDIN].alive = false;
    }
}

static void hand_over(void)
{
    uint32_t at = below(w->in_air);
    letter l = one_in(doubles) ? w->air[at] : take_letter(at);
    bool deaf = (l.kind == TO_TABLE && w->tables[l.place].down) || (l.kind == TO_ACCEPTOR && w->acceptor_down[l.place]);

    if (!deaf && !one_in(loss)) {
        deliver(&l);
    }
}

/* What an acceptor had not made durable is gone. */
static void toggle_acceptor(uint32_t which)
{
    for (uint32_t t = 0; t < TXNS_MAX; t++) {
        for (uint32_t i = 0; i < w->table_count; i++) {
            px_record stable = w->acceptors[which][t][i].stable;

            px_acceptor_init(&w->acceptors[which][t][i], &stable);
        }
    }
    w->acceptor_down[which] = !w->acceptor_down[which];
}

static void step(void)
{
    now++;
    if (w->in_air > AIR_MAX / 8 || (w->in_air > 0 && !one_in(4))) {
        hand_over();
        return;
    }
    something_of(below(TXNS_MAX));
    if (w->way == PAXOS && one_in(2)) {
        uint32_t which = below(2 * w->failures + 1);

        if (one_in(deaths)) {
            toggle_acceptor(which);
        } else if (!w->acceptor_down[which]) {
            acceptor_syncs(which, below(TXNS_MAX));
        }
    }
    if (one_in(deaths)) {
        w->tables[below(w->table_count)].down ^= true;
    }
}

/* --- the end --- */

/* All have voted, and who knows what became of it is dead. */
static bool may_block(const txn *x)
{
    return w->way == ALONE && x->phase == OVER && !x->leaders[COORDINATOR].alive && x->prepared == x->writers &&
           (x->committed | x->aborted) == 0;
}

static bool is_left(uint32_t t)
{
    for (uint32_t i = 0; i < w->table_count; i++) {
        if (is_in_doubt(t, i) || (w->way != ALONE && has_record(t, i))) {
            return true;
        }
    }
    return false;
}

static bool calm_round(uint32_t round)
{
    bool settled = true;

    for (uint32_t t = 0; t < TXNS_MAX; t++) {
        txn *x = &w->txns[t];

        while (x->phase == READING) {
            read_one(t);
        }
        log_is_durable(t);
        if (x->phase == COMMITTING) {
            settled = false;
            leader_event(t, COORDINATOR, round % 3 == 2 ? CM_GIVE_UP : CM_AGAIN);
        } else if (x->phase == OVER && is_left(t)) {
            settled = settled && may_block(x);
            stand_in(t);
        }
    }
    while (w->in_air > 0) {
        letter l = take_letter(0);

        if (l.kind != TO_ACCEPTOR || !w->acceptor_down[l.place]) {
            deliver(&l);
        }
        for (uint32_t a = 0; a < 2 * w->failures + 1 && w->in_air == 0 && w->way == PAXOS; a++) {
            for (uint32_t t = 0; t < TXNS_MAX && !w->acceptor_down[a]; t++) {
                acceptor_syncs(a, t);
            }
        }
    }
    return settled;
}

static void calm_down(void)
{
    uint32_t down = 0;

    w->send_left = UINT32_MAX;
    for (uint32_t i = 0; i < w->table_count; i++) {
        w->tables[i].down = false;
    }
    for (uint32_t i = 0; i < 2 * w->failures + 1; i++) {
        if (w->acceptor_down[i] && ++down > w->failures) {
            w->acceptor_down[i] = false;
        }
    }
    for (uint32_t round = 0; round < ROUNDS_MAX && w->outcome->broken == NULL; round++) {
        if (calm_round(round) && round > 3) {
            return;
        }
    }
}

static void judge_end(void)
{
    uint64_t money = 0, locked = 0;

    for (uint32_t t = 0; t < TXNS_MAX; t++) {
        const txn *x = &w->txns[t];
        bool blocked = may_block(x) && x->writers != 0;

        if (x->phase != UNUSED && x->phase != OVER) {
            fail("progress", "does not end", t);
        }
        if (any_in_doubt(t) != blocked) {
            fail("locks", blocked ? "ended, and nobody can know how" : "is in doubt for ever", t);
        } else if (!blocked && is_left(t)) {
            fail("litter", "left a record", t);
        } else if (x->committed != 0 && x->committed != x->writers) {
            fail("agreement", "some have not committed", t);
        }
        locked |= blocked ? x->writers : 0;
        seen->blocked_open += blocked && !x->logged;
        seen->blocked_committed += blocked && x->logged;
        seen->committed += x->answered == CM_COMMIT_ALL;
        seen->aborted += x->answered == CM_ABORT_ALL;
        seen->audits += x->answered == CM_COMMIT_ALL && x->kind == AUDIT;
    }
    for (uint32_t i = 0; i < w->table_count; i++) {
        money += value_of(i, 0) + value_of(i, 1);
        if (has_locks(i) && (locked >> i & 1u) == 0) {
            fail("locks", "nobody's lock is left", 0);
        }
    }
    if (money != (uint64_t)2 * MONEY * w->table_count) {
        fail("sum", "money was made or lost", 0);
    }
}

static void run(uint64_t seed, FILE *trace, void *one, seeds_outcome *result)
{
    static const char *const ways[] = {"two-phase commit", "two-phase commit with a stand-in", "Paxos Commit"};
    static world room;

    random_numbers = chance_begin(seed);
    seen = one;
    now = 0;
    world_begin(&room, 2 + below(TABLES_MAX - 1), result, trace);
    w->way = (way)below(3);
    w->failures = w->way == PAXOS ? below(FAILURES_MAX + 1) : 0;
    w->unlocked = unlocked;
    loss = one_in(2) ? 0 : 4 + below(30);
    doubles = one_in(2) ? 0 : 4 + below(30);
    deaths = one_in(4) ? 0 : 10 + below(100);
    (void)snprintf(result->world, sizeof result->world, "%s, %u tables, %u acceptors may fail", ways[w->way],
                   w->table_count, w->failures);
    for (uint32_t t = 0; t < TXNS_MAX; t++) {
        w->txns[t].not_before = t < 4 ? below(100) : below(STEPS_MAX);
    }
    while (now < STEPS_MAX && result->broken == NULL) {
        step();
    }
    calm_down();
    if (result->broken == NULL) {
        judge_end();
    }
    seen->steps = now;
    seen->messages = w->messages;
    result->digest = w->messages * 31 + w->forced * 7 + seen->committed;
}

static void add(void *sum, const void *one)
{
    uint64_t *to = sum;
    const uint64_t *from = one;

    for (size_t i = 0; i < sizeof(totals) / sizeof *to; i++) {
        to[i] += from[i];
    }
}

static void print(const void *sum)
{
    const totals *t = sum;

    printf("%" PRIu64 " steps, %" PRIu64 " messages; %" PRIu64 " transactions committed, %" PRIu64 " aborted; %" PRIu64
           " read everything\n%" PRIu64 " coordinators killed, %" PRIu64 " times others stood in; %" PRIu64
           " blocked undecided, %" PRIu64 " with a commit that nobody knew\n",
           t->steps, t->messages, t->committed, t->aborted, t->audits, t->killed, t->taken_over, t->blocked_open,
           t->blocked_committed);
}

static const char *take(int option, const char *value)
{
    (void)value;
    unlocked = option == 'u';
    return NULL;
}

static void judge(const void *sum, uint64_t seeds, seeds_outcome *outcome)
{
    const totals *t = sum;

    check_counts(outcome);
    check_deaths(outcome);
    if (outcome->broken == NULL && seeds >= 1000 && (t->blocked_open == 0 || t->blocked_committed == 0)) {
        outcome->broken = "world";
        (void)snprintf(outcome->detail, sizeof outcome->detail, "two-phase commit never blocked");
    }
}

int main(int argc, char **argv)
{
    static const struct option options[] = {{"unlocked", no_argument, NULL, 'u'}, {NULL, 0, NULL, 0}};
    static const seeds_kind kind = {.name = "sim_commit",
                                    .help = "  --unlocked   nobody looks at locks: sums must come out wrong\n",
                                    .options = options,
                                    .totals_bytes = sizeof(totals),
                                    .take = take,
                                    .run = run,
                                    .add = add,
                                    .print = print,
                                    .judge = judge};

    return seeds_main(&kind, argc, argv);
}
