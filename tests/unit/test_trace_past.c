/* The core of traces: what was before what, by which messages, and each rule.
 *
 * A golden history of three processes has the clocks that Lamport's and Mattern's rules give,
 * worked out by hand. Each rule is then broken in it once. Random histories are compared with a
 * closure over all pairs of events. */
#include "extras/viewers/analysis/check.h"
#include "extras/viewers/analysis/gaps.h"
#include "extras/viewers/analysis/path.h"
#include "support/unit.h"

#include <stdlib.h>
#include <string.h>

#define PROCESSES 3

static const cairn_trace_line no_line;

/* ---------------------------------------------------------------- a history by hand
 *
 *   0:  a1 ---- s2 ------------ [record] ------------- r7 ------
 *                 \                                   /
 *   1:  ---------- r3 -- s4 ---------- [record] -- s6 -- (s7 to 2, never received)
 *                          \
 *   2:  b1 ---- [record] -- r5 ---------------------------------
 *
 * The message from 1 to 2 crosses the cut. Up to r5 this is the figure by which lectures explain
 * both kinds of clocks: a1, s2, r3, s4, b1, r5. */
typedef struct golden {
    cairn_trace_event zero[5], one[6], two[5];
    uint64_t vectors_zero[5][PROCESSES], vectors_one[6][PROCESSES], vectors_two[5][PROCESSES];
    cairn_trace_line lines[PROCESSES];
} golden;

static const golden rules = {
    .zero = {{.kind = TRACE_LOCAL, .lamport = 1},
             {.kind = TRACE_SEND, .lamport = 2, .peer = 1, .number = 1},
             {.kind = TRACE_RECORD, .lamport = 2, .number = 9},
             {.kind = TRACE_COMMIT, .lamport = 2, .number = 9},
             {.kind = TRACE_RECEIVE, .lamport = 7, .peer = 1, .number = 1}},
    .one = {{.kind = TRACE_RECEIVE, .lamport = 3, .peer = 0, .number = 1},
            {.kind = TRACE_SEND, .lamport = 4, .peer = 2, .number = 1},
            {.kind = TRACE_RECORD, .lamport = 4, .number = 9},
            {.kind = TRACE_LOCAL, .lamport = 5},
            {.kind = TRACE_SEND, .lamport = 6, .peer = 0, .number = 1},
            {.kind = TRACE_SEND, .lamport = 7, .peer = 2, .number = 2}},
    .two = {{.kind = TRACE_LOCAL, .lamport = 1},
            {.kind = TRACE_RECORD, .lamport = 1, .number = 9},
            {.kind = TRACE_STATE, .lamport = 1, .peer = 1, .number = 1},
            {.kind = TRACE_RECEIVE, .lamport = 5, .peer = 1, .number = 1},
            {.kind = TRACE_LOCAL, .lamport = 6}},
    .vectors_zero = {{1, 0, 0}, {2, 0, 0}, {2, 0, 0}, {2, 0, 0}, {3, 4, 0}},
    .vectors_one = {{2, 1, 0}, {2, 2, 0}, {2, 2, 0}, {2, 3, 0}, {2, 4, 0}, {2, 5, 0}},
    .vectors_two = {{0, 0, 1}, {0, 0, 1}, {0, 0, 1}, {2, 2, 2}, {2, 2, 3}},
};

static void lay(golden *g)
{
    *g = rules;
    g->lines[0] = (cairn_trace_line){.event_count = 5, .events = g->zero, .vectors = g->vectors_zero[0]};
    g->lines[1] = (cairn_trace_line){.event_count = 6, .events = g->one, .vectors = g->vectors_one[0]};
    g->lines[2] = (cairn_trace_line){.event_count = 5, .events = g->two, .vectors = g->vectors_two[0]};
    for (uint32_t i = 0; i < PROCESSES; i++) {
        g->lines[i].process = i;
        g->lines[i].count = PROCESSES;
    }
}

typedef struct heard {
    uint32_t count;
    cairn_violation all[16];
} heard;

static void hear(void *context, const cairn_violation *v)
{
    heard *h = context;

    if (h->count < 16) {
        h->all[h->count] = *v;
    }
    h->count++;
}

static cairn_check check_lines(const cairn_trace_line *lines, uint32_t count, heard *told)
{
    cairn_past h;
    cairn_check check = {0};

    memset(told, 0, sizeof *told);
    CU_ASSERT_TRUE_FATAL(cairn_past_build(&h, lines, count));
    CU_ASSERT_TRUE(cairn_past_check(&h, &check, hear, told));
    CU_ASSERT_EQUAL(check.violations, told->count);
    cairn_past_free(&h);
    return check;
}

static void golden_trace_keeps_all_rules(void)
{
    golden g;
    heard told;

    lay(&g);
    cairn_check check = check_lines(g.lines, PROCESSES, &told);
    CU_ASSERT_EQUAL(told.count, 0);
    CU_ASSERT_EQUAL(check.messages, 3);
    CU_ASSERT_EQUAL(check.open, 1);
    CU_ASSERT_EQUAL(check.vectors, 16);
    CU_ASSERT_EQUAL(check.snapshots, 1);
    CU_ASSERT_EQUAL(check.crossing, 1);
}

/* Ids: 0 to 4 are of process 0, 5 to 10 of 1, 11 to 15 of 2. */
static void shortest_chain_is_found(void)
{
    static const uint64_t chain[] = {0, 1, 5, 6, 14, 15};
    golden g;
    cairn_past h;
    uint64_t *path;
    size_t length;

    lay(&g);
    CU_ASSERT_TRUE_FATAL(cairn_past_build(&h, g.lines, PROCESSES));
    CU_ASSERT_TRUE_FATAL(cairn_past_path(&h, 0, 15, &path, &length));
    CU_ASSERT_EQUAL_FATAL(length, 6);
    CU_ASSERT_EQUAL(memcmp(path, chain, sizeof chain), 0);
    free(path);
    /* Concurrent, although the clocks are 1 and 7. */
    CU_ASSERT_TRUE_FATAL(cairn_past_path(&h, 11, 4, &path, &length));
    CU_ASSERT_EQUAL(length, 0);
    free(path);
    cairn_past_free(&h);
}

/* The last event of process 1 is one, unless a recovery has undone it. */
static void open_messages_are_found(void)
{
    golden g;
    cairn_past h;

    lay(&g);
    CU_ASSERT_TRUE_FATAL(cairn_past_build(&h, g.lines, PROCESSES));
    CU_ASSERT_EQUAL(cairn_past_open(&h, 0), 10);
    CU_ASSERT_EQUAL(cairn_past_open(&h, 11), TRACE_NOWHERE);
    CU_ASSERT_EQUAL(cairn_past_open(&h, h.events), TRACE_NOWHERE);
    h.alive[1] = 10;
    CU_ASSERT_EQUAL(cairn_past_open(&h, 0), TRACE_NOWHERE);
    cairn_past_free(&h);
}

/* Process 2 has nothing between its clocks 1 and 5, and process 1 has three events between 3 and 7. */
static void clocks_hide_gaps(void)
{
    golden g;
    cairn_past h;
    cairn_gap gap;

    lay(&g);
    CU_ASSERT_TRUE_FATAL(cairn_past_build(&h, g.lines, PROCESSES));
    CU_ASSERT_TRUE(cairn_past_gap(&h, &gap));
    CU_ASSERT_EQUAL(gap.apart, 4); /* of process 2, from 1 to 5 */
    CU_ASSERT_TRUE(gap.empty[0] == 11 && gap.empty[1] == 14);
    CU_ASSERT_TRUE(gap.full[0] == 5 && gap.full[1] == 10 && gap.between == 3);
    cairn_past_free(&h);
    g.lines[1].event_count = 3;
    CU_ASSERT_TRUE_FATAL(cairn_past_build(&h, g.lines, PROCESSES));
    CU_ASSERT_FALSE(cairn_past_gap(&h, &gap));
    cairn_past_free(&h);
}

/* ---------------------------------------------------------------- one fault each */

static void expect(const golden *g, cairn_rule rule, uint64_t at, uint32_t count)
{
    heard told;

    (void)check_lines(g->lines, PROCESSES, &told);
    CU_ASSERT_EQUAL(told.count, count);
    CU_ASSERT_EQUAL(told.all[0].rule, rule);
    CU_ASSERT_EQUAL(told.all[0].at, at);
}

static void fifo_is_broken(void)
{
    golden g;

    lay(&g);
    /* The local event before it receives the second message before the first. */
    g.two[4] = (cairn_trace_event){.kind = TRACE_RECEIVE, .lamport = 8, .peer = 1, .number = 1};
    g.two[3].number = 2;
    g.two[3].lamport = 8;
    g.two[4].lamport = 9;
    g.lines[0].vectors = g.lines[1].vectors = g.lines[2].vectors = NULL;
    expect(&g, RULE_FIFO, 14, 2);
}

static void message_was_never_sent(void)
{
    golden g;

    lay(&g);
    g.lines[1].event_count = 4; /* all that process 1 did, it says */
    expect(&g, RULE_SENT, 4, 1);
    g.lines[1].cut_off = true; /* it was killed: the send may have been lost with it */
    heard told;
    (void)check_lines(g.lines, PROCESSES, &told);
    CU_ASSERT_EQUAL(told.count, 0);
}

static void clock_condition_is_broken(void)
{
    golden g;

    lay(&g);
    g.two[3].lamport = 4; /* as its send */
    expect(&g, RULE_CLOCK, 14, 1);
    lay(&g);
    g.zero[1].lamport = 1; /* as the event before it */
    expect(&g, RULE_CLOCK, 1, 1);
}

static void strong_clock_condition_is_broken(void)
{
    golden g;

    lay(&g);
    g.vectors_two[4][0] = 3; /* it claims to know what it does not */
    expect(&g, RULE_VECTOR, 15, 1);
    lay(&g);
    g.vectors_zero[4][1] = 0; /* it does not know what it does */
    expect(&g, RULE_VECTOR, 4, 1);
}

static void cut_is_inconsistent(void)
{
    golden g;

    lay(&g);
    /* Process 2 is recorded after it has received what process 1 sends after its own record. */
    cairn_trace_event send = g.one[1];
    g.one[1] = g.one[2];
    g.one[2] = send;
    g.one[1].lamport = 3;
    g.two[1] = g.two[3];
    g.two[2] = (cairn_trace_event){.kind = TRACE_LOCAL, .lamport = 6};
    g.two[3] = (cairn_trace_event){.kind = TRACE_RECORD, .lamport = 6, .number = 9};
    g.two[4].lamport = 7;
    g.lines[0].vectors = g.lines[1].vectors = g.lines[2].vectors = NULL;
    expect(&g, RULE_CUT, 12, 1);
}

static void channel_state_is_wrong(void)
{
    golden g;
    heard told;

    lay(&g);
    g.two[2].kind = TRACE_MARKER; /* the message that crosses is not there */
    (void)check_lines(g.lines, PROCESSES, &told);
    CU_ASSERT_EQUAL_FATAL(told.count, 1);
    CU_ASSERT_EQUAL(told.all[0].rule, RULE_CHANNEL);
    CU_ASSERT_TRUE(told.all[0].missing);
    CU_ASSERT_EQUAL(told.all[0].number, 1);
    CU_ASSERT_EQUAL(told.all[0].from, 1);
    CU_ASSERT_EQUAL(told.all[0].to, 2);
    g.lines[2].cut_off = true; /* it was killed: the end of its trace may be missing */
    (void)check_lines(g.lines, PROCESSES, &told);
    CU_ASSERT_EQUAL(told.count, 0);
    lay(&g);
    g.two[2].number = 2; /* and one is there that was sent later */
    (void)check_lines(g.lines, PROCESSES, &told);
    CU_ASSERT_EQUAL_FATAL(told.count, 2);
    CU_ASSERT_FALSE(told.all[0].missing);
    CU_ASSERT_EQUAL(told.all[0].at, 13);
}

/* ---------------------------------------------------------------- consensus */

/* Both know slots 1 to 400, and the second one has another value in one of them. */
static void a_slot_is_chosen_once(void)
{
    enum { SLOTS = 400, WRONG = 300 };
    static cairn_trace_event both[2][2 * SLOTS + 1];
    cairn_trace_line lines[2];
    heard told;

    for (uint32_t p = 0; p < 2; p++) {
        for (uint32_t i = 0; i < SLOTS; i++) {
            both[p][2 * i] = (cairn_trace_event){.kind = TRACE_CHOSEN, .number = i + 1};
            both[p][2 * i + 1] = (cairn_trace_event){.kind = TRACE_VALUE, .number = 7 * i};
        }
        both[p][2 * SLOTS] = (cairn_trace_event){.kind = TRACE_CHOSEN, .number = 1}; /* killed before its value */
        lines[p] = (cairn_trace_line){.process = p, .count = 2, .event_count = 2 * SLOTS + 1, .events = both[p]};
    }
    cairn_check check = check_lines(lines, 2, &told);

    CU_ASSERT_EQUAL(told.count, 0);
    CU_ASSERT_EQUAL(check.slots, SLOTS);
    both[1][2 * WRONG + 1].number++;
    (void)check_lines(lines, 2, &told);
    CU_ASSERT_EQUAL_FATAL(told.count, 1);
    CU_ASSERT_EQUAL(told.all[0].rule, RULE_SLOT);
    CU_ASSERT_EQUAL(told.all[0].number, WRONG + 1);
    CU_ASSERT_EQUAL(told.all[0].at, 2 * SLOTS + 1 + 2 * WRONG);
    CU_ASSERT_EQUAL(told.all[0].with, 2 * WRONG);
}

/* ---------------------------------------------------------------- recovery */

/* Both go back to snapshot 3. The message that crossed it is received again, and what was done
 * since is in no past. */
static void recovery_goes_on_from_the_record(void)
{
    static const cairn_trace_event zero[] = {{.kind = TRACE_SEND, .lamport = 1, .peer = 1, .number = 1},
                                             {.kind = TRACE_RECORD, .lamport = 1, .number = 3},
                                             {.kind = TRACE_LOCAL, .lamport = 2}};
    static const cairn_trace_event one[] = {{.kind = TRACE_RECORD, .number = 3},
                                            {.kind = TRACE_STATE, .peer = 0, .number = 1},
                                            {.kind = TRACE_COMMIT, .number = 3},
                                            {.kind = TRACE_RECEIVE, .lamport = 2, .peer = 0, .number = 1}};
    static const cairn_trace_event zero_again[] = {{.kind = TRACE_RECOVERY, .lamport = 1, .number = 3},
                                                   {.kind = TRACE_SEND, .lamport = 2, .peer = 1, .number = 2}};
    static const cairn_trace_event one_again[] = {{.kind = TRACE_RECOVERY, .number = 3},
                                                  {.kind = TRACE_RECEIVE, .lamport = 2, .peer = 0, .number = 1},
                                                  {.kind = TRACE_RECEIVE, .lamport = 3, .peer = 0, .number = 2}};
    const cairn_trace_line lines[] = {
        {.process = 0, .count = 2, .event_count = 3, .events = zero, .cut_off = true},
        {.process = 0, .count = 2, .event_count = 2, .events = zero_again, .incarnation = 1, .snapshot = 3},
        {.process = 1, .count = 2, .event_count = 4, .events = one, .cut_off = true},
        {.process = 1, .count = 2, .event_count = 3, .events = one_again, .incarnation = 1, .snapshot = 3}};
    cairn_past h;
    uint64_t *path;
    size_t length;
    heard told;
    cairn_check check = check_lines(lines, 4, &told);

    CU_ASSERT_EQUAL(told.count, 0);
    CU_ASSERT_EQUAL(check.messages, 3);
    CU_ASSERT_EQUAL(check.crossing, 1);
    CU_ASSERT_TRUE_FATAL(cairn_past_build(&h, lines, 4));
    CU_ASSERT_EQUAL(h.sender[10], 0);
    CU_ASSERT_EQUAL(h.sender[11], 4);
    CU_ASSERT_TRUE(cairn_past_undone(&h, 2));
    CU_ASSERT_FALSE(cairn_past_undone(&h, 0));
    CU_ASSERT_TRUE_FATAL(cairn_past_path(&h, 0, 4, &path, &length));
    CU_ASSERT_EQUAL(length, 2);
    free(path);
    CU_ASSERT_TRUE_FATAL(cairn_past_path(&h, 2, 4, &path, &length));
    CU_ASSERT_EQUAL(length, 0);
    free(path);
    cairn_past_free(&h);
}

/* Its consensus is at work before the job has its state, and its clocks, again. */
static void new_launch_begins_with_empty_clocks(void)
{
    static const cairn_trace_event before[] = {{.kind = TRACE_LOCAL, .lamport = 1},
                                               {.kind = TRACE_LOCAL, .lamport = 2},
                                               {.kind = TRACE_RECORD, .lamport = 2, .number = 3}};
    static const uint64_t vectors_before[] = {1, 2, 2};
    cairn_trace_event after[] = {{.kind = TRACE_PROMISE, .number = 2},
                                 {.kind = TRACE_RECOVERY, .lamport = 2, .number = 3},
                                 {.kind = TRACE_LOCAL, .lamport = 3}};
    uint64_t vectors_after[] = {0, 2, 3};
    const cairn_trace_line lines[] = {
        {.count = 1, .event_count = 3, .events = before, .vectors = vectors_before, .cut_off = true},
        {.count = 1, .event_count = 3, .events = after, .vectors = vectors_after, .incarnation = 1, .snapshot = 3}};
    heard told;

    (void)check_lines(lines, 2, &told);
    CU_ASSERT_EQUAL(told.count, 0);
    after[1].lamport = 1; /* but the state comes with its own */
    vectors_after[1] = 1;
    (void)check_lines(lines, 2, &told);
    CU_ASSERT_EQUAL(told.count, 3);
    CU_ASSERT_EQUAL(told.all[0].rule, RULE_CLOCK);
    CU_ASSERT_EQUAL(told.all[0].at, 4);
    CU_ASSERT_EQUAL(told.all[0].with, 2);
}

/* An MPI program that is launched again may exchange messages before it restores its state. */
static void messages_before_the_state_is_back(void)
{
    static const cairn_trace_event zero[] = {{.kind = TRACE_SEND, .lamport = 1, .peer = 1, .number = 1},
                                             {.kind = TRACE_SEND, .lamport = 2, .peer = 1, .number = 2},
                                             {.kind = TRACE_RECORD, .lamport = 2, .number = 3}};
    static const cairn_trace_event one[] = {{.kind = TRACE_RECEIVE, .lamport = 2, .peer = 0, .number = 1},
                                            {.kind = TRACE_RECEIVE, .lamport = 3, .peer = 0, .number = 2},
                                            {.kind = TRACE_RECORD, .lamport = 3, .number = 3}};
    static const cairn_trace_event zero_again[] = {{.kind = TRACE_SEND, .lamport = 1, .peer = 1, .number = 1},
                                                   {.kind = TRACE_RECOVERY, .lamport = 2, .number = 3},
                                                   {.kind = TRACE_SEND, .lamport = 3, .peer = 1, .number = 3},
                                                   {.kind = TRACE_SEND, .lamport = 4, .peer = 1, .number = 4}};
    static const cairn_trace_event one_again[] = {{.kind = TRACE_RECEIVE, .lamport = 2, .peer = 0, .number = 1},
                                                  {.kind = TRACE_RECOVERY, .lamport = 3, .number = 3},
                                                  {.kind = TRACE_RECEIVE, .lamport = 4, .peer = 0, .number = 3},
                                                  {.kind = TRACE_RECEIVE, .lamport = 5, .peer = 0, .number = 4}};
    const cairn_trace_line lines[] = {
        {.process = 0, .count = 2, .event_count = 3, .events = zero, .cut_off = true},
        {.process = 0, .count = 2, .event_count = 4, .events = zero_again, .incarnation = 1, .snapshot = 3},
        {.process = 1, .count = 2, .event_count = 3, .events = one, .cut_off = true},
        {.process = 1, .count = 2, .event_count = 4, .events = one_again, .incarnation = 1, .snapshot = 3}};
    heard told;
    cairn_check check = check_lines(lines, 4, &told);

    CU_ASSERT_EQUAL(told.count, 0);
    CU_ASSERT_EQUAL(check.messages, 5);
    CU_ASSERT_EQUAL(check.open, 0);
}

/* ---------------------------------------------------------------- random histories */

#define MANY   4
#define STEPS  60
#define ROUNDS 300
#define FAR    1000

typedef struct world {
    cairn_trace_event events[MANY][2 * STEPS];
    uint64_t vectors[MANY][2 * STEPS][MANY];
    uint64_t count[MANY];
    uint64_t clock[MANY], vector[MANY][MANY];
    uint32_t sent[MANY][MANY], received[MANY][MANY];
    uint64_t at[MANY][MANY][STEPS]; /* where each message was sent, in its process */
    uint32_t snapshot;
    cairn_trace_line lines[MANY];
} world;

static uint32_t draw(uint64_t *seed, uint32_t below)
{
    *seed = *seed * 6364136223846793005U + 1442695040888963407U;
    return (uint32_t)(*seed >> 33) % below;
}

static void add(world *w, uint32_t p, cairn_trace_event e)
{
    if (cairn_trace_moves_clock(&e)) {
        w->clock[p]++;
        w->vector[p][p]++;
    }
    e.lamport = w->clock[p];
    memcpy(w->vectors[p][w->count[p]], w->vector[p], sizeof w->vector[p]);
    w->events[p][w->count[p]++] = e;
}

static void receive(world *w, uint32_t from, uint32_t to)
{
    uint64_t at = w->at[from][to][w->received[from][to]++];
    uint64_t clock = w->events[from][at].lamport;

    w->clock[to] = clock > w->clock[to] ? clock : w->clock[to];
    for (uint32_t i = 0; i < MANY; i++) {
        uint64_t known = w->vectors[from][at][i];

        w->vector[to][i] = known > w->vector[to][i] ? known : w->vector[to][i];
    }
    add(w, to, (cairn_trace_event){.kind = TRACE_RECEIVE, .peer = (uint16_t)from, .number = w->received[from][to]});
}

/* All at one moment: what is on its way is the channels' state. */
static void snapshot(world *w)
{
    w->snapshot++;
    for (uint32_t p = 0; p < MANY; p++) {
        add(w, p, (cairn_trace_event){.kind = TRACE_RECORD, .number = w->snapshot});
        for (uint32_t from = 0; from < MANY; from++) {
            for (uint32_t number = w->received[from][p] + 1; number <= w->sent[from][p]; number++) {
                add(w, p, (cairn_trace_event){.kind = TRACE_STATE, .peer = (uint16_t)from, .number = number});
            }
        }
        add(w, p, (cairn_trace_event){.kind = TRACE_COMMIT, .number = w->snapshot});
    }
}

static void live(world *w, uint64_t seed)
{
    memset(w, 0, sizeof *w);
    for (uint32_t step = 0; step < STEPS; step++) {
        uint32_t p = draw(&seed, MANY);
        uint32_t q = draw(&seed, MANY);
        uint32_t what = draw(&seed, 5);

        if (step == STEPS / 2) {
            snapshot(w);
        } else if (what == 0) {
            add(w, p, (cairn_trace_event){.kind = TRACE_LOCAL});
        } else if (what < 3 || w->received[p][q] == w->sent[p][q]) {
            w->at[p][q][w->sent[p][q]++] = w->count[p];
            add(w, p, (cairn_trace_event){.kind = TRACE_SEND, .peer = (uint16_t)q, .number = w->sent[p][q]});
        } else {
            receive(w, p, q);
        }
    }
    for (uint32_t p = 0; p < MANY; p++) {
        w->lines[p] = (cairn_trace_line){.process = p,
                                         .count = MANY,
                                         .event_count = w->count[p],
                                         .events = w->events[p],
                                         .vectors = w->vectors[p][0]};
    }
}

/* The fewest messages from each event to each other one, by Floyd and Warshall; FAR: no way. */
static void close_over(const world *w, const cairn_past *h, uint16_t *way)
{
    size_t n = (size_t)h->events;

    for (size_t i = 0; i < n * n; i++) {
        way[i] = i / n == i % n ? 0 : FAR;
    }
    for (uint32_t p = 0; p < MANY; p++) {
        for (uint64_t i = 0; i < w->count[p]; i++) {
            const cairn_trace_event *e = &w->events[p][i];
            uint64_t id = h->first[p] + i;

            if (i > 0) {
                way[(id - 1) * n + id] = 0;
            }
            if (e->kind == TRACE_RECEIVE && e->peer != p) {
                way[(h->first[e->peer] + w->at[e->peer][p][e->number - 1]) * n + id] = 1;
            }
        }
    }
    for (size_t k = 0; k < n; k++) {
        for (size_t i = 0; i < n; i++) {
            for (size_t j = 0; way[i * n + k] < FAR && j < n; j++) {
                uint16_t sum = (uint16_t)(way[i * n + k] + way[k * n + j]);

                way[i * n + j] = sum < way[i * n + j] ? sum : way[i * n + j];
            }
        }
    }
}

static uint16_t messages_of(const cairn_past *h, const uint64_t *path, size_t length)
{
    uint16_t messages = 0;

    for (size_t i = 1; i < length; i++) {
        messages = (uint16_t)(messages + (cairn_past_edge_between(h, path[i - 1], path[i]) == EDGE_MESSAGE));
    }
    return length == 0 ? FAR : messages;
}

static void random_histories_agree_with_the_closure(void)
{
    static world w;
    uint32_t wrong = 0;
    uint64_t pairs = 0;

    for (uint64_t seed = 1; seed <= ROUNDS; seed++) {
        cairn_past h;
        heard told;

        live(&w, seed);
        cairn_check check = check_lines(w.lines, MANY, &told);
        CU_ASSERT_EQUAL(told.count, 0);
        CU_ASSERT_EQUAL(check.snapshots, 1);
        CU_ASSERT_TRUE_FATAL(cairn_past_build(&h, w.lines, MANY));
        uint16_t *way = malloc((size_t)(h.events * h.events) * sizeof *way);
        CU_ASSERT_PTR_NOT_NULL_FATAL(way);
        close_over(&w, &h, way);
        for (uint64_t i = seed % 7; i < h.events * h.events; i += 7) {
            uint64_t a = i / h.events;
            uint64_t b = i % h.events;
            uint64_t *path;
            size_t length;

            CU_ASSERT_TRUE_FATAL(cairn_past_path(&h, a, b, &path, &length));
            wrong += a != b && messages_of(&h, path, length) != (way[i] < FAR ? way[i] : FAR);
            free(path);
            pairs++;
        }
        free(way);
        cairn_past_free(&h);
    }
    CU_ASSERT_EQUAL(wrong, 0);
    CU_ASSERT_TRUE(pairs > 100000);
}

static void nothing_is_a_history(void)
{
    heard told;
    cairn_check check = check_lines(&no_line, 0, &told);

    CU_ASSERT_EQUAL(check.messages + told.count, 0);
}

UNIT_MAIN("trace_past", {"a golden trace keeps all rules", golden_trace_keeps_all_rules},
          {"the shortest chain is found", shortest_chain_is_found}, {"clocks hide gaps", clocks_hide_gaps},
          {"open messages are found", open_messages_are_found}, {"FIFO is broken", fifo_is_broken},
          {"a message was never sent", message_was_never_sent},
          {"the clock condition is broken", clock_condition_is_broken},
          {"the strong clock condition is broken", strong_clock_condition_is_broken},
          {"a cut is inconsistent", cut_is_inconsistent}, {"a channel state is wrong", channel_state_is_wrong},
          {"a slot is chosen once", a_slot_is_chosen_once},
          {"a recovery goes on from the record", recovery_goes_on_from_the_record},
          {"a new launch begins with empty clocks", new_launch_begins_with_empty_clocks},
          {"messages before the state is back", messages_before_the_state_is_back},
          {"random histories agree with the closure", random_histories_agree_with_the_closure},
          {"nothing is a history", nothing_is_a_history})
