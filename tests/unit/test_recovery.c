/* The recovery core, rule by rule, in the corners that a random history meets rarely; and its counts
 * for 65,536 processes. tests/sim/recovery checks what the rules achieve together. */
#include "protocols/recovery/recovery.h"

#include "support/unit.h"

#include <stdlib.h>
#include <string.h>

#define MOVES_MAX 128

static rc core;
static rc_output got;
static rc_view known; /* the newest view that the test has made */
static rc_move known_moves[MOVES_MAX], proposed_moves[MOVES_MAX];
static rc_survey settings;

static void step(rc_event event)
{
    const char *broken = NULL;

    rc_step(&core, &event, &got);
    if (!rc_check(&core, &broken)) {
        printf("\n%s\n", broken);
        CU_FAIL("invariant");
    }
}

static bool is_quiet(void)
{
    return !got.install && !got.fenced && !got.propose && !got.resume && got.receiver_count == 0 &&
           got.obstacle == RC_NO_OBSTACLE;
}

static void begin(uint32_t count, uint32_t ranks, uint32_t self)
{
    rc_init(&core, count, ranks, self);
    known = (rc_view){.count = count, .ranks = ranks, .moves = known_moves};
    settings = (rc_survey){.has_begun = true, .moves = proposed_moves, .capacity = MOVES_MAX};
}

static void leads(bool yes)
{
    step((rc_event){.kind = RC_LEADS, .yes = yes});
}

static void committed(uint64_t number)
{
    step((rc_event){.kind = RC_COMMITTED, .number = number});
}

static void answered(void)
{
    step((rc_event){.kind = RC_ANSWERED});
}

static void survey(const uint32_t *suspects, size_t count)
{
    settings.suspects = suspects;
    settings.suspect_count = (uint32_t)count;
    step((rc_event){.kind = RC_SURVEY, .survey = &settings});
}

#define SUSPECT(...) survey((const uint32_t[]){__VA_ARGS__}, sizeof((const uint32_t[]){__VA_ARGS__}) / sizeof(uint32_t))

static void begin_leader(uint32_t count, uint32_t ranks, uint32_t self)
{
    begin(count, ranks, self);
    committed(5);
    leads(true);
}

static void restored(uint32_t view)
{
    step((rc_event){.kind = RC_RESTORED, .number = view});
}

static void receive(rc_message_kind kind, uint32_t view, uint32_t processes)
{
    step((rc_event){.kind = RC_MESSAGE, .message = &(rc_message){.kind = kind, .view = view, .restored = processes}});
}

/* The next view moves this process, unless it is RC_NONE. */
static void make_view(uint64_t snapshot, uint32_t process, uint32_t rank)
{
    known.number++;
    known.snapshot = snapshot;
    if (process != RC_NONE) {
        known_moves[known.move_count++] = (rc_move){.process = process, .rank = rank, .view = known.number};
    }
}

static void choose(uint64_t snapshot, uint32_t process, uint32_t rank)
{
    make_view(snapshot, process, rank);
    step((rc_event){.kind = RC_CHOSEN, .view = &known});
}

static void choose_proposal(rc_view proposal)
{
    known = proposal;
    known.moves = memcpy(known_moves, proposed_moves, sizeof known_moves);
    step((rc_event){.kind = RC_CHOSEN, .view = &known});
}

static bool proposes(uint32_t process, uint32_t rank)
{
    return got.propose && rc_carrier(&got.proposal, process) == rank;
}

/* ---------------------------------------------------------------- the leader */

static void test_launched(void)
{
    begin(3, 5, 1);
    CU_ASSERT(rc_running(&core) && rc_process(&core) == 1 && rc_lost(&core) == RC_NONE);
    CU_ASSERT(rc_current(&core)->number == 0 && rc_carrier(rc_current(&core), 2) == 2);
    begin(3, 5, 4);
    CU_ASSERT(!rc_running(&core) && rc_process(&core) == RC_NONE);
}

static void test_nothing(void)
{
    begin_leader(2, 3, 0);
    SUSPECT(3, RC_NONE, 0, 2); /* no rank, itself, a spare */
    CU_ASSERT(is_quiet() && rc_lost(&core) == RC_NONE);
    restored(0);
    CU_ASSERT(is_quiet());
    restored(1);
    CU_ASSERT(is_quiet());
    receive(RC_RESUME, 0, 2);
    CU_ASSERT(is_quiet());
    answered();
    CU_ASSERT(is_quiet() && rc_running(&core));
}

static void test_proposal(void)
{
    begin_leader(4, 8, 0);
    SUSPECT(3, 5, 1);
    CU_ASSERT(proposes(3, 4) && proposes(1, 6) && proposes(2, 2) && !got.install);
    CU_ASSERT(got.proposal.number == 1 && got.proposal.snapshot == 5 && got.proposal.move_count == 2);
    CU_ASSERT(rc_lost(&core) == 1 && rc_current(&core)->number == 0 && rc_running(&core));
    choose_proposal(got.proposal);
    CU_ASSERT(rc_is_out(&known, 1) && rc_is_out(&known, 3) && !rc_is_out(&known, 5));
    SUSPECT(4); /* the spare that was passed over speaks again; ranks 1 and 3 stay out */
    CU_ASSERT(proposes(3, 5));
    choose_proposal(got.proposal);
    SUSPECT(4, 5);
    CU_ASSERT(proposes(3, 7) && got.proposal.move_count == 4);
}

static void test_only_the_leader(void)
{
    begin(2, 3, 2);
    committed(5);
    SUSPECT(1);
    CU_ASSERT(is_quiet());
    leads(true);
    CU_ASSERT(is_quiet());
    SUSPECT(1);
    CU_ASSERT(proposes(1, 2) && got.proposal.proposer == 2); /* a spare may lead, and take the place */
    leads(false);
    CU_ASSERT_EQUAL(rc_lost(&core), RC_NONE);
    leads(true);
    SUSPECT(1); /* its earlier proposal may still be chosen: the log tells them apart */
    CU_ASSERT(got.propose);
}

static void test_only_when_begun(void)
{
    begin_leader(2, 4, 0);
    settings.has_begun = false;
    SUSPECT(1);
    CU_ASSERT(is_quiet());
    choose(5, 1, 2); /* a view shows that the launch had begun */
    SUSPECT(2);
    CU_ASSERT(proposes(1, 3));
}

static void test_one_at_a_time(void)
{
    begin_leader(3, 6, 0);
    SUSPECT(1);
    committed(6);
    SUSPECT(1, 2);
    CU_ASSERT(is_quiet());
    answered();
    SUSPECT(1, 2);
    CU_ASSERT(proposes(1, 3) && proposes(2, 4) && got.proposal.number == 1 && got.proposal.snapshot == 6);
    choose(4, 1, 5); /* another rank's view wins, and ends the wait for the answer */
    SUSPECT(1, 2);
    CU_ASSERT(proposes(1, 5) && proposes(2, 3) && got.proposal.number == 2 && got.proposal.snapshot == 6);
}

static void test_snapshots_grow(void)
{
    begin_leader(2, 5, 0);
    choose(9, 1, 2);
    committed(7);
    SUSPECT(2);
    CU_ASSERT_EQUAL(got.proposal.snapshot, 9);
    answered();
    committed(UINT64_C(1) << 40);
    SUSPECT(2);
    CU_ASSERT_EQUAL(got.proposal.snapshot, UINT64_C(1) << 40);
}

static void test_no_spare(void)
{
    begin_leader(3, 4, 0);
    SUSPECT(1, 2); /* one spare for two: neither gets it */
    CU_ASSERT(got.obstacle == RC_NO_SPARE && !got.propose && rc_lost(&core) == 1);
    SUSPECT(1, 3);
    CU_ASSERT(is_quiet());
    survey(NULL, 0);
    SUSPECT(2, 3);
    CU_ASSERT(got.obstacle == RC_NO_SPARE && rc_lost(&core) == 2);
    settings.capacity = 0;
    SUSPECT(2);
    CU_ASSERT(is_quiet());
    settings.capacity = 1;
    SUSPECT(2);
    CU_ASSERT(proposes(2, 3));
    choose_proposal(got.proposal);
    SUSPECT(1);
    CU_ASSERT_EQUAL(got.obstacle, RC_NO_SPARE);
}

static void test_no_snapshot(void)
{
    begin(2, 2, 0);
    leads(true);
    SUSPECT(1);
    CU_ASSERT_EQUAL(got.obstacle, RC_NO_SNAPSHOT); /* a spare would not help */
    begin(2, 3, 0);
    leads(true);
    SUSPECT(1);
    committed(1);
    SUSPECT(1);
    CU_ASSERT(got.propose && got.proposal.snapshot == 1);
}

static void test_void(void)
{
    begin_leader(2, 3, 0);
    committed(9);
    choose(9, 1, 2);
    step((rc_event){.kind = RC_VOID, .number = 8, .older = 5}); /* not the view's */
    step((rc_event){.kind = RC_VOID, .number = 9, .older = 9}); /* not older */
    step((rc_event){.kind = RC_VOID, .number = 9});             /* there is none */
    survey(NULL, 0);
    CU_ASSERT(is_quiet());
    step((rc_event){.kind = RC_VOID, .number = 9, .older = 5});
    committed(9); /* the log still has it */
    survey(NULL, 0);
    CU_ASSERT(proposes(1, 2) && got.proposal.snapshot == 5 && got.proposal.number == 2);
    choose_proposal(got.proposal);
    survey(NULL, 0);
    CU_ASSERT(is_quiet());
}

/* A rank that has not heard of the void, or has even skipped its view, does not return to that snapshot. */
static void test_void_elsewhere(void)
{
    for (int skips = 0; skips < 2; skips++) {
        begin_leader(2, 4, 0);
        committed(9);
        (skips ? make_view : choose)(9, 1, 2);
        choose(5, RC_NONE, 0);
        SUSPECT(2);
        CU_ASSERT(got.propose && got.proposal.snapshot == 5);
    }
}

/* ---------------------------------------------------------------- the waves */

/* Of 9 processes, 1 is a child of the root and the parent of 2. */
static void test_inner_node(void)
{
    begin(9, 11, 9);
    receive(RC_READY, 1, 1); /* before this spare knows that it is the parent */
    CU_ASSERT(is_quiet());
    choose(5, 1, 9);
    CU_ASSERT(got.install && !rc_running(&core) && rc_process(&core) == 1);
    receive(RC_RESUME, 1, 9);
    CU_ASSERT(is_quiet());
    step((rc_event){.kind = RC_RESTORED, .number = 1, .latest = 8, .source = 3});
    CU_ASSERT(got.receiver_count == 1 && got.receivers[0] == 0 && got.message.kind == RC_READY && !got.resume);
    CU_ASSERT(got.message.restored == 2 && got.message.latest == 8 && got.message.source_count == 1);
    CU_ASSERT(got.message.sources[0].process == 1 && got.message.sources[0].source == 3);
    restored(1);
    CU_ASSERT(is_quiet());
    receive(RC_RESUME, 1, 9);
    CU_ASSERT(got.resume && rc_running(&core) && got.receiver_count == 1 && got.receivers[0] == 2);
    receive(RC_RESUME, 1, 9);
    CU_ASSERT(is_quiet());
}

static void test_alone(void)
{
    begin(1, 2, 1);
    choose(5, 0, 1);
    restored(1);
    CU_ASSERT(got.resume && got.receiver_count == 0);
}

static void test_other_views(void)
{
    begin(2, 6, 0);
    choose(5, 1, 2);
    choose(5, 1, 3);
    restored(1);
    restored(3);
    receive(RC_READY, 1, 1);
    restored(2);
    CU_ASSERT(is_quiet());
    receive(RC_READY, 3, 1); /* its sender has left view 2 behind */
    CU_ASSERT(is_quiet());
    receive(RC_READY, 2, 1);
    CU_ASSERT(is_quiet());
    choose(5, 1, 4);
    restored(3);
    CU_ASSERT(got.resume && got.receiver_count == 1);
}

static void test_views_skipped(void)
{
    begin(2, 5, 4);
    make_view(5, 1, 2);
    const rc_view first = known;

    choose(6, 1, 3);
    CU_ASSERT(got.install && rc_process(&core) == RC_NONE && rc_carrier(rc_current(&core), 1) == 3);
    CU_ASSERT(rc_is_out(&known, 1) && rc_is_out(&known, 2) && rc_carried(&known, 2) == RC_NONE);
    step((rc_event){.kind = RC_CHOSEN, .view = &first});
    CU_ASSERT(is_quiet() && rc_current(&core)->number == 2);
    restored(2); /* a spare takes no part */
    CU_ASSERT(is_quiet() && !rc_running(&core));
}

static void test_fenced(void)
{
    begin_leader(2, 5, 1);
    choose(5, 1, 2);
    CU_ASSERT(got.fenced && !rc_running(&core) && rc_process(&core) == RC_NONE);
    SUSPECT(0);
    CU_ASSERT(is_quiet());
    restored(1);
    CU_ASSERT(is_quiet());
    choose(5, 0, 3);
    CU_ASSERT(is_quiet() && rc_current(&core)->number == 1);
}

/* ---------------------------------------------------------------- a cluster */

enum { CLUSTER = 65536, HOST = 128 };

typedef struct cluster {
    rc cores[CLUSTER + HOST];
    uint32_t messages, busiest, deepest, resumed;
} cluster;

// NOLINTNEXTLINE(misc-no-recursion): twice as deep as the tree
static void deliver(cluster *c, uint32_t rank, const rc_event *event, uint32_t hops)
{
    rc_output out;

    rc_step(&c->cores[rank], event, &out);
    c->messages += out.receiver_count;
    c->busiest = out.receiver_count > c->busiest ? out.receiver_count : c->busiest;
    c->deepest = hops > c->deepest ? hops : c->deepest;
    c->resumed += out.resume;
    got = out.resume ? out : got;
    for (uint32_t i = 0; i < out.receiver_count; i++) {
        deliver(c, rc_carrier(&known, out.receivers[i]), &(rc_event){.kind = RC_MESSAGE, .message = &out.message},
                hops + 1);
    }
}

/* The first host has the root and inner nodes of all levels. */
static void test_cluster(void)
{
    static cluster c;
    uint32_t host[HOST];

    begin_leader(CLUSTER, CLUSTER + HOST, HOST);
    for (uint32_t i = 0; i < HOST; i++) {
        host[i] = i;
    }
    survey(host, HOST);
    CU_ASSERT_FATAL(got.propose && got.proposal.move_count == HOST);
    choose_proposal(got.proposal);
    for (uint32_t rank = HOST; rank < CLUSTER + HOST; rank++) {
        rc_init(&c.cores[rank], CLUSTER, CLUSTER + HOST, rank);
        deliver(&c, rank, &(rc_event){.kind = RC_CHOSEN, .view = &known}, 0);
    }
    for (uint32_t rank = HOST; rank < CLUSTER + HOST; rank++) {
        CU_ASSERT_FATAL(c.resumed == 0);
        deliver(&c, rank, &(rc_event){.kind = RC_RESTORED, .number = 1, .latest = rank % 1000, .source = rank}, 0);
    }
    CU_ASSERT_EQUAL(c.resumed, CLUSTER);
    CU_ASSERT_EQUAL(c.messages, 2 * (CLUSTER - 1));
    CU_ASSERT(c.busiest == SPANNING_FANOUT && c.deepest <= 16);
    CU_ASSERT(got.message.latest == 999 && got.message.source_count == RC_SOURCES_MAX);
    for (uint32_t i = 0; i < RC_SOURCES_MAX; i++) {
        CU_ASSERT(got.message.sources[i].process == i && got.message.sources[i].source == CLUSTER + i);
    }
    CU_ASSERT(sizeof(rc) <= 256 && RC_VIEW_BYTES(HOST) == 1564);
}

/* ---------------------------------------------------------------- views as bytes */

static bool can_read(size_t bytes, uint32_t capacity, const uint8_t *from)
{
    rc_view view = {.count = 3, .ranks = 6, .moves = proposed_moves};

    return rc_view_get(from, bytes, capacity, &view);
}

static void test_bytes(void)
{
    uint8_t bytes[RC_VIEW_BYTES(2) + 1];
    rc_view back = {.count = 3, .ranks = 6, .moves = proposed_moves};

    begin(3, 6, 0);
    known.number = 257;
    known.proposer = 2;
    make_view((UINT64_C(7) << 32) + 9, 1, 4);
    memset(bytes, 0xee, sizeof bytes);
    rc_view_put(bytes, &known);
    CU_ASSERT_EQUAL(
        memcmp(bytes, "VIEW\3\0\0\0\6\0\0\0\2\1\0\0\2\0\0\0\11\0\0\0\7\0\0\0\1\0\0\0\4\0\0\0\2\1\0\0\356", 41), 0);
    CU_ASSERT(rc_view_get(bytes, RC_VIEW_BYTES(1), 1, &back));
    CU_ASSERT(back.number == 258 && back.proposer == 2 && back.snapshot == known.snapshot);
    CU_ASSERT(back.move_count == 1 && rc_carried(&back, 4) == 1);
    CU_ASSERT(!can_read(RC_VIEW_BYTES(1), 0, bytes) && !can_read(0, 1, bytes));
    CU_ASSERT(!can_read(RC_VIEW_BYTES(1) - 1, 2, bytes) && !can_read(RC_VIEW_BYTES(1) + 1, 2, bytes));
    for (int i = 0; i < 12; i++) { /* magic, count, ranks */
        bytes[i] ^= 0x10;
        CU_ASSERT_FALSE(can_read(RC_VIEW_BYTES(1), 1, bytes));
        bytes[i] ^= 0x10;
    }
}

static void test_unsound(void)
{
    static const rc_move second[] = {
        {2, 4, 2} /* a carrier */,  {2, 1, 2} /* out */,     {2, 0, 2} /* launched */, {2, 6, 2} /* no such rank */,
        {3, 5, 2} /* no process */, {2, 5, 3} /* too new */, {2, 5, 0} /* too old */,  {2, 5, 2} /* sound */};
    const size_t sound = (sizeof second / sizeof second[0]) - 1;
    uint8_t bytes[RC_VIEW_BYTES(2)];

    for (size_t i = 0; i <= sound; i++) {
        begin(3, 6, 0);
        make_view(1, 1, 4);
        make_view(1, 2, 5);
        known_moves[1] = second[i];
        rc_view_put(bytes, &known);
        CU_ASSERT_EQUAL(can_read(sizeof bytes, 2, bytes), i == sound);
        rc_step(&core, &(rc_event){.kind = RC_CHOSEN, .view = &known}, &got);
        CU_ASSERT_EQUAL(rc_check(&core, NULL), i == sound);
    }
    known.snapshot = 0;
    CU_ASSERT_FALSE(rc_view_is_sound(&known));
    begin(3, 6, 0);
    CU_ASSERT(rc_view_is_sound(&known));
    known.snapshot = 1;
    CU_ASSERT_FALSE(rc_view_is_sound(&known));
}

UNIT_MAIN("recovery", {"as launched", test_launched}, {"what is not legal changes nothing", test_nothing},
          {"suspects go to the lowest spares", test_proposal}, {"only the leader proposes", test_only_the_leader},
          {"only once all have begun", test_only_when_begun}, {"one proposal at a time", test_one_at_a_time},
          {"snapshots never go back", test_snapshots_grow}, {"no spare", test_no_spare},
          {"no snapshot", test_no_snapshot}, {"a snapshot that is void", test_void},
          {"void elsewhere", test_void_elsewhere}, {"an inner node", test_inner_node}, {"one process", test_alone},
          {"messages of other views", test_other_views}, {"views skipped", test_views_skipped}, {"fenced", test_fenced},
          {"65,536 processes lose a host", test_cluster}, {"as bytes", test_bytes}, {"unsound views", test_unsound})
