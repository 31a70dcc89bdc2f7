/* Runs the matching core of src/mpi/match/match.c in 2 to 5 processes that send, receive, probe and
 * cancel at random, beside a slow obvious model: two lists of all messages and all receives that
 * there ever were, in the order of sending and of posting, looked through from the beginning
 * each time. A seed is all that there is to a history: `sim_match --seed N --trace` shows every
 * event of it.
 *
 * Messages to one process come in the order of sending for each sender, and in any order
 * otherwise. Few tags and communicators make most of them fit something. Some histories have a
 * recovery in the middle: receives and sends are void, messages that nobody has received stay, one
 * process is replaced, and late answers of before it still come.
 *
 * After every event:
 *   message    a receive or a probe gets the message that the model names, or none as it does
 *   receive    a message goes to the receive that the model names, or is kept when it names none
 *   answer     a synchronous send is complete when its message was received, and not before
 *   invariant  match_check
 * In the end, when all messages have come:
 *   stuck      no receive is open that a message waits for */
#include "../chance.h"
#include "../seeds.h"

#include "mpi/match/match.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#define PROCESSES_MAX 5
#define MESSAGES_MAX  400
#define RECEIVES_MAX  400

typedef enum fate { ON_ITS_WAY, KEPT, RECEIVED } fate;

typedef struct letter {
    match_message message; /* as the receiver's core has it */
    match_send send;       /* as the sender's core has it   */
    uint32_t to;
    uint64_t came; /* in which order; the model's */
    fate fate;
    bool synchronous, answered, complete;
    bool undone; /* the send is of before a recovery */
} letter;

typedef struct wanted {
    match_receive receive;
    uint32_t by;
    bool open;
    bool forgotten; /* in a recovery: the core must not be asked about it again */
} wanted;

typedef struct totals {
    uint64_t events, sent, received, from_any, probed, cancelled, complete, recoveries, digest;
} totals;

static letter letters[MESSAGES_MAX];  /* in the order of sending */
static wanted receives[RECEIVES_MAX]; /* in the order of posting */
static uint32_t letter_count, receive_count, count;
static uint32_t arrived[PROCESSES_MAX][PROCESSES_MAX]; /* from, to: none before this letter is on its way */
static uint64_t coming;
static match *cores[PROCESSES_MAX];
static chance random_numbers;
static seeds_outcome *outcome;
static totals *seen;
static FILE *trace;

static void fail(const char *property, const char *what, uint32_t who)
{
    if (outcome->broken == NULL) {
        outcome->broken = property;
        (void)snprintf(outcome->world, sizeof outcome->world, "%u processes", count);
        (void)snprintf(outcome->detail, sizeof outcome->detail, "%s (process %u, event %" PRIu64 ")", what, who,
                       seen->events);
    }
}

static void say(uint32_t who, const char *what, int64_t number)
{
    outcome->digest = (outcome->digest ^ (who * 1000003U + (uint64_t)number)) * 0x100000001b3U + (uint64_t)what[0];
    if (trace != NULL) {
        fprintf(trace, "%6" PRIu64 " process %u %s %" PRId64 "\n", seen->events, who, what, number);
    }
}

/* ---------------------------------------------------------------- the model */

static bool model_fits(const match_envelope *w, const match_head *h)
{
    if (w->context != h->context) {
        return false;
    }
    if (w->from != MATCH_ANY && w->from != h->from) {
        return false;
    }
    return w->tag == MATCH_ANY || w->tag == h->tag;
}

/* Of the messages that have come to `who` and fit: the one that came first. -1: none */
static int model_message(uint32_t who, const match_envelope *w)
{
    int best = -1;

    for (uint32_t i = 0; i < letter_count; i++) {
        const letter *l = &letters[i];

        if (l->to == who && l->fate == KEPT && model_fits(w, &l->message.head) &&
            (best < 0 || l->came < letters[best].came)) {
            best = (int)i;
        }
    }
    return best;
}

/* Of the open receives of `who` that fit: the one that was posted first. */
static int model_receive(uint32_t who, const match_head *h)
{
    for (uint32_t i = 0; i < receive_count; i++) {
        if (receives[i].open && receives[i].by == who && model_fits(&receives[i].receive.envelope, h)) {
            return (int)i;
        }
    }
    return -1;
}

/* ---------------------------------------------------------------- what processes do */

static void received(uint32_t who, letter *l)
{
    say(who, "receives", l - letters);
    l->fate = RECEIVED;
    seen->received++;
}

static match_envelope draw_envelope(void)
{
    match_envelope w = {.from = (uint32_t)chance_below(&random_numbers, count),
                        .context = (uint32_t)chance_below(&random_numbers, 2),
                        .tag = (uint32_t)chance_below(&random_numbers, 3)};

    w.from = chance_one_in(&random_numbers, 3) ? MATCH_ANY : w.from;
    w.tag = chance_one_in(&random_numbers, 3) ? MATCH_ANY : w.tag;
    return w;
}

static void send(uint32_t who)
{
    letter *l = &letters[letter_count];

    if (letter_count == MESSAGES_MAX) {
        return;
    }
    memset(l, 0, sizeof *l);
    l->to = (uint32_t)chance_below(&random_numbers, count);
    l->message.head = (match_head){.from = who,
                                   .context = (uint32_t)chance_below(&random_numbers, 2),
                                   .tag = (uint32_t)chance_below(&random_numbers, 3)};
    l->synchronous = chance_one_in(&random_numbers, 3);
    if (l->synchronous) {
        l->send.to = l->to;
        l->message.head.answer = match_send_begins(cores[who], &l->send);
    }
    say(who, "sends", letter_count);
    letter_count++;
    seen->sent++;
}

/* The next message of a channel comes. */
static void deliver(uint32_t from, uint32_t to)
{
    uint32_t i = arrived[from][to];
    letter *l;
    match_receive *got;
    int expected;

    while (i < letter_count &&
           !(letters[i].fate == ON_ITS_WAY && letters[i].message.head.from == from && letters[i].to == to)) {
        i++;
    }
    arrived[from][to] = i;
    if (i == letter_count) {
        return;
    }
    l = &letters[i];
    say(to, "gets", i);
    expected = model_receive(to, &l->message.head);
    got = match_arrive(cores[to], &l->message.head);
    if (got != (expected < 0 ? NULL : &receives[expected].receive)) {
        fail("receive", "a message goes to another receive than the first that was posted and fits", to);
    } else if (got == NULL) {
        l->fate = KEPT;
        l->came = ++coming;
        match_keep(cores[to], &l->message);
    } else {
        receives[expected].open = false;
        received(to, l);
    }
}

static void post(uint32_t who)
{
    wanted *w = &receives[receive_count];
    match_message *got;
    int expected;

    if (receive_count == RECEIVES_MAX) {
        return;
    }
    *w = (wanted){.receive = {.envelope = draw_envelope()}, .by = who};
    seen->from_any += w->receive.envelope.from == MATCH_ANY;
    say(who, "posts", receive_count);
    expected = model_message(who, &w->receive.envelope);
    got = match_post(cores[who], &w->receive);
    if (got != (expected < 0 ? NULL : &letters[expected].message)) {
        fail("message", "a receive gets another message than the first that fits", who);
    } else if (got != NULL) {
        received(who, &letters[expected]);
    } else {
        w->open = true;
    }
    receive_count++;
}

static void probe(uint32_t who)
{
    const match_envelope w = draw_envelope();
    int expected = model_message(who, &w);
    match_message *found = match_probe(cores[who], &w);

    seen->probed += found != NULL;
    if (found != (expected < 0 ? NULL : &letters[expected].message)) {
        fail("message", "a probe finds another message than the first that fits", who);
    } else if (found != NULL && chance_one_in(&random_numbers, 2)) {
        match_take(cores[who], found);
        received(who, &letters[expected]);
    }
}

static void cancel(uint32_t who)
{
    uint32_t i = receive_count == 0 ? 0 : (uint32_t)chance_below(&random_numbers, receive_count);

    if (receive_count > 0 && receives[i].by == who && !receives[i].forgotten) {
        say(who, "cancels", i);
        if (match_cancel(cores[who], &receives[i].receive) != receives[i].open) {
            fail("receive", "what was open could not be cancelled, or what was not could", who);
        }
        seen->cancelled += receives[i].open;
        receives[i].open = false;
    }
}

/* The answer to a synchronous send comes, some time after the receive. */
static void answer(void)
{
    uint32_t i = letter_count == 0 ? 0 : (uint32_t)chance_below(&random_numbers, letter_count);
    letter *l = &letters[i];
    match_send *done;

    if (letter_count == 0 || !l->synchronous || l->answered || l->fate != RECEIVED) {
        return;
    }
    l->answered = true;
    say(l->message.head.from, "is answered", i);
    done = match_answered(cores[l->message.head.from], l->to, l->message.head.answer);
    if (done != (l->undone ? NULL : &l->send)) {
        fail("answer", "an answer completes another send, or none", l->message.head.from);
    }
    l->complete = done != NULL;
    seen->complete += l->complete;
}

/* What was kept is kept again, in its order, as from a snapshot. */
static void keep_again(void)
{
    for (uint64_t came = 1; came <= coming; came++) {
        for (uint32_t i = 0; i < letter_count; i++) {
            if (letters[i].fate == KEPT && letters[i].came == came) {
                match_keep(cores[letters[i].to], &letters[i].message);
            }
        }
    }
}

static void recover(void)
{
    const uint32_t replaced = (uint32_t)chance_below(&random_numbers, count);
    const uint64_t next = match_next_answer(cores[replaced]);

    say(replaced, "is replaced", 0);
    seen->recoveries++;
    for (uint32_t i = 0; i < count; i++) {
        match_forget(cores[i]);
    }
    cores[replaced] = match_init(cores[replaced], count);
    match_answers_from(cores[replaced], next);
    keep_again();
    for (uint32_t i = 0; i < letter_count; i++) {
        letters[i].undone = true;
        letters[i].answered = letters[i].answered || (letters[i].fate == RECEIVED && chance_one_in(&random_numbers, 2));
    }
    for (uint32_t i = 0; i < receive_count; i++) {
        receives[i].open = false;
        receives[i].forgotten = true;
    }
}

static void check(void)
{
    const char *broken = NULL;

    for (uint32_t i = 0; i < count; i++) {
        if (!match_check(cores[i], &broken)) {
            fail("invariant", broken, i);
        }
    }
    seen->events++;
}

static void act(void)
{
    uint32_t who = (uint32_t)chance_below(&random_numbers, count);

    switch (chance_below(&random_numbers, 12)) {
    case 0:
    case 1:
    case 2:
        send(who);
        break;
    case 3:
    case 4:
    case 5:
        post(who);
        break;
    case 6:
        probe(who);
        break;
    case 7:
        cancel(who);
        break;
    case 8:
        answer();
        break;
    default:
        deliver((uint32_t)chance_below(&random_numbers, count), who);
    }
}

static void end_well(void)
{
    for (uint32_t i = 0; i < count * count && outcome->broken == NULL; i++) {
        for (uint32_t k = 0; k < letter_count; k++) {
            deliver(i / count, i % count);
        }
    }
    check();
    for (uint32_t i = 0; i < receive_count; i++) {
        if (receives[i].open && model_message(receives[i].by, &receives[i].receive.envelope) >= 0) {
            fail("stuck", "a receive is open, and a message that fits has come", receives[i].by);
        }
    }
}

static void run(uint64_t seed, FILE *to, void *one, seeds_outcome *result)
{
    uint64_t length;

    random_numbers = chance_begin(seed);
    outcome = result;
    seen = one;
    trace = to;
    letter_count = receive_count = 0;
    memset(arrived, 0, sizeof arrived);
    coming = 0;
    count = (uint32_t)chance_between(&random_numbers, 2, PROCESSES_MAX);
    length = chance_scale(&random_numbers, 20, 1000);
    for (uint32_t i = 0; i < count; i++) {
        cores[i] = match_init(malloc(match_bytes(count)), count);
    }
    for (uint64_t i = 0; i < length && result->broken == NULL; i++) {
        act();
        check();
        if (chance_one_in(&random_numbers, 4 * length)) {
            recover();
        }
    }
    if (result->broken == NULL) {
        end_well();
    }
    for (uint32_t i = 0; i < count; i++) {
        free(cores[i]);
    }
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

    printf("%" PRIu64 " events, %" PRIu64 " messages, %" PRIu64 " received; %" PRIu64 " receives from anybody, %" PRIu64
           " probes that found one, %" PRIu64 " cancelled, %" PRIu64 " synchronous sends complete, %" PRIu64
           " recoveries\n",
           t->events, t->sent, t->received, t->from_any, t->probed, t->cancelled, t->complete, t->recoveries);
}

int main(int argc, char **argv)
{
    static const seeds_kind kind = {
        .name = "sim_match", .help = "", .totals_bytes = sizeof(totals), .run = run, .add = add, .print = print};

    return seeds_main(&kind, argc, argv);
}
