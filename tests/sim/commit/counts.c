/* What does not depend on a seed: what a commit costs when nothing fails, held against the formulas of
 * Gray and Lamport (2006), section 5; and what becomes of a transaction whose coordinator dies, at each
 * point of it. */
#include "world.h"

#include <inttypes.h>
#include <string.h>

static world room;

/* A transaction that writes to each table. */
static void begin_world(way how, uint32_t tables, seeds_outcome *outcome)
{
    txn *x;

    world_begin(&room, tables, outcome, NULL);
    w->way = how;
    x = &w->txns[0];
    x->tables = x->writers = ((cm_set)1 << tables) - 1;
    for (uint32_t i = 0; i < tables; i++) {
        read_part(0, i);
        x->keys[i][0].used = x->keys[i][0].writes = true;
        x->keys[i][0].value = x->keys[i][0].was;
    }
}

/* In the order of sending; the log is quick, unless it is said to fail. */
static void run_on(bool log_works)
{
    while (w->in_air > 0) {
        letter l = take_letter(0);

        if (w->txns[0].phase == UNUSED && (l.kind == TO_LEADER || (l.kind == TO_ACCEPTOR && l.place == 0))) {
            begin_commit(0, 1, l.depth); /* by a vote that it had not asked for */
        }
        deliver(&l);
        if (log_works) {
            log_is_durable(0);
        } else if (w->txns[0].logging) {
            kill_coordinator(0, false);
        }
    }
}

typedef struct costs {
    uint64_t delays, messages, forced;
} costs;

/* As in the paper, the application tells one participant to commit, and that is not counted. */
static costs count(way how, uint32_t tables, uint32_t failures, bool shared, bool votes_to_all, seeds_outcome *outcome)
{
    letter first = {.kind = TO_TABLE, .word = CM_PREPARE, .leader = COORDINATOR};

    begin_world(how, tables, outcome);
    w->failures = failures;
    w->shared = shared;
    w->votes_to_all = votes_to_all;
    deliver(&first);
    run_on(true);
    if (w->txns[0].committed != w->txns[0].writers && outcome->broken == NULL) {
        outcome->broken = "counts";
        (void)snprintf(outcome->detail, sizeof outcome->detail, "an undisturbed transaction does not commit");
    }
    return (costs){w->delays, w->messages, w->forced};
}

/* due.delays 0: any number */
static void expect(const char *name, uint32_t n, uint32_t f, costs got, costs due, seeds_outcome *outcome)
{
    got.delays = due.delays == 0 ? 0 : got.delays;
    if (memcmp(&got, &due, sizeof got) != 0 && outcome->broken == NULL) {
        outcome->broken = "counts";
        (void)snprintf(outcome->detail, sizeof outcome->detail,
                       "%s, N %u, F %u: %" PRIu64 " delays, %" PRIu64 " messages, %" PRIu64
                       " forced writes, and not %" PRIu64 ", %" PRIu64 ", %" PRIu64,
                       name, n, f, got.delays, got.messages, got.forced, due.delays, due.messages, due.forced);
    }
}

/* With coordinator and acceptors on the hosts of the first participants, fewer messages have a way to
 * go. Of their delays the paper says nothing. */
void check_counts(seeds_outcome *outcome)
{
    uint32_t cases = 0;

    for (uint32_t n = 2; n <= TABLES_MAX; n++) {
        expect("two-phase commit", n, 0, count(ALONE, n, 0, false, false, outcome), (costs){4, 3 * n - 1, n + 1},
               outcome);
        expect("two-phase commit, shared hosts", n, 0, count(ALONE, n, 0, true, false, outcome),
               (costs){0, 3 * n - 3, n + 1}, outcome);
        cases += 2;
        for (uint32_t f = 0; f <= FAILURES_MAX; f++) {
            uint32_t forced = n + f + 1;

            expect("Paxos Commit", n, f, count(PAXOS, n, f, false, false, outcome),
                   (costs){f == 0 ? 4 : 5, (n + 1) * (f + 3) - 4, forced}, outcome);
            expect("votes to all", n, f, count(PAXOS, n, f, false, true, outcome),
                   (costs){4, n * (2 * f + 3) - 1, forced}, outcome);
            cases += 2;
            if (f >= n) { /* an acceptor would be elsewhere */
                continue;
            }
            expect("Paxos Commit, shared hosts", n, f, count(PAXOS, n, f, true, false, outcome),
                   (costs){0, n * (f + 3) - 3, forced}, outcome);
            expect("votes to all, shared hosts", n, f, count(PAXOS, n, f, true, true, outcome),
                   (costs){0, (n - 1) * (2 * f + 3), forced}, outcome);
            cases += 2;
        }
    }
    printf("delays, messages and forced writes are as Gray and Lamport say, in %u cases\n", cases);
}

/* --- deaths --- */

typedef enum fate { COMMITS, ABORTS, BLOCKED } fate;

static fate fate_of(way how, uint32_t sent, bool log_works, seeds_outcome *outcome)
{
    begin_world(how, 3, outcome);
    w->failures = how == PAXOS;
    w->send_left = sent;
    begin_commit(0, 0, 0);
    run_on(log_works);
    for (uint32_t i = 0; i < 3; i++) {
        stand_in(0);
        run_on(log_works);
    }
    if (w->txns[0].committed == w->txns[0].writers) {
        return COMMITS;
    }
    return w->txns[0].committed == 0 && !has_locks(0) && !has_locks(1) && !has_locks(2) ? ABORTS : BLOCKED;
}

void check_deaths(seeds_outcome *outcome)
{
    static const char *const fates[] = {"commits", "aborts", "blocked"};
    static const struct {
        const char *when;
        uint32_t sent; /* messages, of three PREPARE and three COMMIT */
        bool log_works;
        fate due[3];
    } deaths[] = {{"before anybody has voted", 0, true, {ABORTS, ABORTS, ABORTS}},
                  {"when one has voted", 1, true, {ABORTS, ABORTS, ABORTS}},
                  {"when two have voted", 2, true, {ABORTS, ABORTS, ABORTS}},
                  {"when all have voted", 3, false, {BLOCKED, ABORTS, COMMITS}},
                  {"with COMMIT in its log", 3, true, {BLOCKED, COMMITS, COMMITS}},
                  {"when one was told", 4, true, {COMMITS, COMMITS, COMMITS}},
                  {"when two were told", 5, true, {COMMITS, COMMITS, COMMITS}}};

    printf("%-26s %-10s %-10s %s\n", "the coordinator dies", "2PC alone", "stand-in", "Paxos Commit");
    for (uint32_t i = 0; i < sizeof deaths / sizeof deaths[0]; i++) {
        printf("%-26s", deaths[i].when);
        for (uint32_t how = 0; how < 3; how++) {
            fate got = fate_of((way)how, deaths[i].sent, deaths[i].log_works, outcome);

            printf(" %-10s", fates[got]);
            if (got != deaths[i].due[how] && outcome->broken == NULL) {
                outcome->broken = "deaths";
                (void)snprintf(outcome->detail, sizeof outcome->detail, "%s: %s, and not %s", deaths[i].when,
                               fates[got], fates[deaths[i].due[how]]);
            }
        }
        printf("\n");
    }
}
