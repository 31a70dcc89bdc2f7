/* The matching core of MPI programs, rule by rule. What the rules are good for together is the
 * simulator's (tests/sim/match/main.c). */
#include "mpi/match/match.h"

#include "support/unit.h"

#include <stdlib.h>

#define COUNT 3

static match *core;
static match_message kept[8];
static match_receive posted[8];

static void begin(void)
{
    free(core);
    core = match_init(malloc(match_bytes(COUNT)), COUNT);
}

static void check(void)
{
    const char *broken = NULL;

    if (!match_check(core, &broken)) {
        printf("\n%s\n", broken);
        CU_FAIL("invariant");
    }
}

/* The number of the receive that gets a message, or -1: it is kept as number `at`. */
static int arrive(int at, uint32_t from, uint32_t context, uint32_t tag)
{
    kept[at].head = (match_head){.from = from, .context = context, .tag = tag};
    match_receive *r = match_arrive(core, &kept[at].head);

    if (r == NULL) {
        match_keep(core, &kept[at]);
    }
    check();
    return r == NULL ? -1 : (int)(r - posted);
}

/* The number of the message that a receive gets, or -1: it is posted as number `at`. */
static int post(int at, uint32_t from, uint32_t context, uint32_t tag)
{
    posted[at].envelope = (match_envelope){.from = from, .context = context, .tag = tag};
    match_message *m = match_post(core, &posted[at]);

    check();
    return m == NULL ? -1 : (int)(m - kept);
}

static void the_first_posted_that_fits_gets_it(void)
{
    begin();
    CU_ASSERT_EQUAL(post(0, 1, 0, 5), -1);
    CU_ASSERT_EQUAL(post(1, MATCH_ANY, 0, 7), -1);
    CU_ASSERT_EQUAL(post(2, 1, 0, MATCH_ANY), -1);
    CU_ASSERT_EQUAL(post(3, 1, 0, 7), -1);
    CU_ASSERT_EQUAL(arrive(0, 1, 0, 7), 1); /* from anybody, but posted before those from 1 */
    CU_ASSERT_EQUAL(arrive(0, 1, 0, 7), 2);
    CU_ASSERT_EQUAL(arrive(0, 1, 0, 7), 3);
    CU_ASSERT_EQUAL(arrive(0, 1, 0, 7), -1);
    CU_ASSERT_EQUAL(arrive(1, 1, 0, 5), 0);
    CU_ASSERT_EQUAL(match_posted(core), 0);
}

static void the_first_kept_that_fits_is_got(void)
{
    begin();
    CU_ASSERT_EQUAL(arrive(0, 2, 0, 1), -1);
    CU_ASSERT_EQUAL(arrive(1, 1, 0, 1), -1);
    CU_ASSERT_EQUAL(arrive(2, 2, 0, 1), -1);
    CU_ASSERT_EQUAL(arrive(3, 2, 0, 0), -1);
    CU_ASSERT_EQUAL(post(0, 2, 0, 0), 3); /* tags may be taken out of order */
    CU_ASSERT_EQUAL(post(0, 1, 0, MATCH_ANY), 1);
    CU_ASSERT_EQUAL(post(0, MATCH_ANY, 0, 1), 0);
    CU_ASSERT_EQUAL(post(0, 2, 0, MATCH_ANY), 2);
    CU_ASSERT_PTR_NULL(match_first(core));
}

static void communicators_are_apart(void)
{
    begin();
    CU_ASSERT_EQUAL(post(0, MATCH_ANY, 4, MATCH_ANY), -1);
    CU_ASSERT_EQUAL(arrive(0, 1, 5, 1), -1);
    CU_ASSERT_EQUAL(arrive(1, 1, 4, 1), 0);
    CU_ASSERT_EQUAL(post(0, MATCH_ANY, 5, MATCH_ANY), 0);
}

static void a_probe_leaves_it_and_a_matched_probe_takes_it(void)
{
    const match_envelope envelope = {.from = MATCH_ANY, .context = 0, .tag = MATCH_ANY};

    begin();
    CU_ASSERT_PTR_NULL(match_probe(core, &envelope));
    (void)arrive(0, 1, 0, 3);
    (void)arrive(1, 1, 0, 4);
    CU_ASSERT_PTR_EQUAL(match_probe(core, &envelope), &kept[0]);
    CU_ASSERT_PTR_EQUAL(match_probe(core, &envelope), &kept[0]);
    match_take(core, &kept[0]);
    check();
    CU_ASSERT_EQUAL(post(0, 1, 0, MATCH_ANY), 1);
}

static void what_is_cancelled_gets_nothing(void)
{
    begin();
    (void)post(0, 1, 0, 1);
    (void)post(1, 1, 0, 1);
    CU_ASSERT_TRUE(match_cancel(core, &posted[0]));
    check();
    CU_ASSERT_EQUAL(arrive(0, 1, 0, 1), 1);
    CU_ASSERT_FALSE(match_cancel(core, &posted[1]));
}

static void an_answer_completes_its_send_alone(void)
{
    match_send a = {.to = 1};
    match_send b = {.to = 1};
    uint64_t first;
    uint64_t second;

    begin();
    first = match_send_begins(core, &a);
    second = match_send_begins(core, &b);
    CU_ASSERT_NOT_EQUAL(first, second);
    CU_ASSERT_PTR_NULL(match_answered(core, 2, second));
    CU_ASSERT_PTR_EQUAL(match_answered(core, 1, second), &b);
    CU_ASSERT_PTR_NULL(match_answered(core, 1, second));
    CU_ASSERT_PTR_EQUAL(match_answered(core, 1, first), &a);
}

static void after_a_recovery_nothing_is_left(void)
{
    match_send a = {.to = 1};
    uint64_t answer;

    begin();
    (void)arrive(0, 1, 0, 1);
    (void)post(0, 2, 0, 1);
    answer = match_send_begins(core, &a);
    match_forget(core);
    check();
    CU_ASSERT_PTR_NULL(match_first(core));
    CU_ASSERT_EQUAL(match_posted(core), 0);
    CU_ASSERT_PTR_NULL(match_answered(core, 1, answer));
    CU_ASSERT_NOT_EQUAL(match_send_begins(core, &a), answer);
}

UNIT_MAIN("match", {"the first posted that fits gets it", the_first_posted_that_fits_gets_it},
          {"the first kept that fits is got", the_first_kept_that_fits_is_got},
          {"communicators are apart", communicators_are_apart},
          {"probes", a_probe_leaves_it_and_a_matched_probe_takes_it}, {"cancelling", what_is_cancelled_gets_nothing},
          {"synchronous sends", an_answer_completes_its_send_alone},
          {"after a recovery", after_a_recovery_nothing_is_left})
