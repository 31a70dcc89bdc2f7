/* Draws a scenario from a seed, and describes it.
 *
 * The choices are independent of each other, but for the limits that keep a scenario cheap. Every
 * rank draws the same ones. A few seeds of the first batch are fixed instead, so that the shortest
 * run has the situations in which a wait is most likely to serve only its own peer. */
#include "progress.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define COUNT_OF(array) ((int)(sizeof(array) / sizeof((array)[0])))

/* A series of messages has so many words, which is more than Cairn buffers for a receiver. */
enum { SERIES_WORDS = 1500 * SHORT, CALL_ROUNDS_MAX = 600, FIXED_DELAY_US = 50000 };

static const kind finalize_call = {.name = "MPI_Finalize"};

/* A list that is here twice is drawn from twice as often. */
static const kind *const call_lists[] = {message_calls,    message_calls,    message_calls,    message_calls,
                                         collective_calls, collective_calls, collective_calls, collective_calls,
                                         collective_calls, window_calls,     window_calls,     file_calls};
static const kind *const pending_lists[] = {pending_kinds, pending_kinds, pending_kinds, pending_window_kinds};

int scenario_ranks(int seed)
{
    return RANKS_MIN + (seed / BATCH + 1) % (RANKS_MAX - RANKS_MIN + 1);
}

bool scenario_finalizes(int seed)
{
    return seed % BATCH == BATCH - 1;
}

/* ---------------------------------------------------------------- random choices */

static int below(uint64_t *state, int limit)
{
    *state += 0x9e3779b97f4a7c15U;
    return (int)(data_mix(*state) % (uint64_t)limit);
}

static bool one_in(uint64_t *state, int cases)
{
    return below(state, cases) == 0;
}

static const kind *named(const kind *list, const char *name)
{
    for (const kind *k = list; k->name != NULL; k++) {
        if (strcmp(k->name, name) == 0) {
            return k;
        }
    }
    abort();
}

static const kind *draw_kind(uint64_t *state, const kind *const *lists, int list_count)
{
    const kind *list = lists[below(state, list_count)];
    int length = 1;

    while (list[length].name != NULL) {
        length++;
    }
    return &list[below(state, length)];
}

static int smaller(int a, int b)
{
    return a < b ? a : b;
}

static choice draw_choice(uint64_t *state, const kind *k)
{
    static const int lengths[] = {TINY, TINY, SHORT, SHORT, MEDIUM, LARGE, LARGE, LONG};
    choice c = {.kind = k, .rounds = 1};

    c.words = lengths[below(state, COUNT_OF(lengths))];
    c.is_allocated = one_in(state, 2);
    c.is_strided = one_in(state, 4) && !(k->traits & CONTIGUOUS) && !(k->traits & BLOCKS && c.words == LONG);
    if (k->traits & MANY) {
        c.rounds = SERIES_WORDS / (c.words < SHORT ? SHORT : c.words);
    } else if (k->traits & SERIES && one_in(state, 2)) {
        c.rounds = smaller(SERIES_WORDS / c.words, CALL_ROUNDS_MAX);
    } else if (c.words == LONG && !c.is_strided && !(k->traits & BLOCKS) && one_in(state, 4)) {
        c.words = OVERSIZE;
    }
    return c;
}

static void draw_roles(uint64_t *state, scenario *s)
{
    int order[RANKS_MAX] = {0};

    for (int i = 0; i < s->ranks; i++) {
        const int j = below(state, i + 1);

        order[i] = order[j];
        order[j] = i;
    }
    s->subject = order[0];
    s->partner = order[1];
    s->witness = order[2];
    s->companion = s->late == LATE_BUSY && s->ranks > RANKS_MIN ? order[3] : s->partner;
}

/* Open MPI creates one communicator at a time, so it would hang with two such operations. */
static bool fits_call(const scenario *s, const kind *k)
{
    if (scenario_finalizes(s->seed)) {
        return (k->traits & DETACHED) != 0;
    }
    return !(k->traits & s->call.kind->traits & CREATES);
}

/* Open MPI's MPI_Finalize may leave a freed receive unfinished once its sender is done. A sender is
 * sure to wait for the whole transfer if the message is contiguous, and either synchronous or long. */
static void adapt_to_finalize(choice *c)
{
    c->is_strided = false;
    if (c->kind->answer == peer_sends && c->words < LARGE) {
        c->words = LARGE;
    }
}

/* Most scenarios have one pending operation, since a second one could make a wait serve the first. */
static void draw_pending(uint64_t *state, scenario *s)
{
    s->pending_count = one_in(state, 5) ? 2 : 1;
    if (s->call.kind->aside != NULL && one_in(state, 2)) {
        s->pending_count = 0;
    }
    for (int i = 0; i < s->pending_count; i++) {
        const kind *k;

        do {
            k = draw_kind(state, pending_lists, COUNT_OF(pending_lists));
        } while (!fits_call(s, k));
        s->pending[i] = draw_choice(state, k);
        if (scenario_finalizes(s->seed)) {
            adapt_to_finalize(&s->pending[i]);
        }
    }
}

/* The longest delay lets the waits of Cairn go to sleep, and begin to look for cycles. */
static int draw_delay(uint64_t *state)
{
    static const int delays_us[] = {0, 500, 1000, 1000, 2000, 2000, 2000, 4000};

    return one_in(state, 50) ? 30000 : delays_us[below(state, COUNT_OF(delays_us))];
}

static scenario draw(int seed, bool has_threads)
{
    static const lateness ways[] = {LATE_BLOCKED, LATE_BLOCKED_ON_ANY, LATE_BUSY,    LATE_BUSY,
                                    LATE_BUSY,    LATE_OUTSIDE,        LATE_OUTSIDE, LATE_OUTSIDE};
    uint64_t state = data_mix((uint64_t)seed);
    scenario s = {.seed = seed, .ranks = scenario_ranks(seed)};
    const bool is_last = scenario_finalizes(seed);

    s.late = ways[below(&state, COUNT_OF(ways))];
    draw_roles(&state, &s);
    s.delay_us = is_last ? FIXED_DELAY_US : draw_delay(&state);
    s.call = draw_choice(&state, is_last ? &finalize_call : draw_kind(&state, call_lists, COUNT_OF(call_lists)));
    s.team = (team)below(&state, TEAM_REVERSED + 1);
    s.is_subject_root = one_in(&state, 2);
    draw_pending(&state, &s);
    if (!is_last && one_in(&state, 5)) {
        s.congestion = draw_choice(&state, named(pending_kinds, "many MPI_Isend"));
    }
    /* This comes last, so that threads change neither the other choices nor the digest. */
    if (has_threads && !is_last) {
        s.thread = (thread_use)below(&state, THREAD_RECEIVES + 1);
    }
    return s;
}

/* ---------------------------------------------------------------- fixed cases */

static choice fixed_choice(const kind *list, const char *name, int words, int rounds)
{
    return (choice){.kind = named(list, name), .words = words, .rounds = rounds};
}

/* Returns false if the seed is not fixed. */
static bool draw_fixed(int seed, scenario *s)
{
    *s = (scenario){.seed = seed, .ranks = scenario_ranks(seed), .subject = 0, .partner = 1, .witness = 2};
    s->late = LATE_BUSY;
    s->delay_us = FIXED_DELAY_US;
    s->is_subject_root = true;
    s->pending[0] = fixed_choice(pending_kinds, "MPI_Irecv of MPI_Ssend", TINY, 1);
    switch (seed) {
    case 0:
        s->call = fixed_choice(message_calls, "MPI_Waitany for MPI_Issend", TINY, 1);
        s->late = LATE_BLOCKED;
        break;
    case 1:
        s->call = fixed_choice(collective_calls, "MPI_Bcast", OVERSIZE, 1);
        s->pending_count = 1;
        break;
    case 2:
        s->call = fixed_choice(message_calls, "MPI_Sendrecv from the witness", TINY, 1);
        s->congestion = fixed_choice(pending_kinds, "many MPI_Isend", SHORT, 3000);
        break;
    case 3:
        s->call = fixed_choice(message_calls, "MPI_Send", LARGE, 64);
        s->pending_count = 1;
        s->late = LATE_OUTSIDE;
        break;
    case BATCH - 1:
        s->call = (choice){.kind = &finalize_call, .words = TINY, .rounds = 1};
        s->pending[0] = fixed_choice(pending_kinds, "a freed receive", LONG, 1);
        s->pending_count = 1;
        break;
    default:
        return false;
    }
    s->companion = s->late == LATE_BUSY ? 3 : s->partner;
    return true;
}

scenario scenario_draw(int seed, bool has_threads)
{
    scenario s;

    return draw_fixed(seed, &s) ? s : draw(seed, has_threads);
}

/* ---------------------------------------------------------------- descriptions */

__attribute__((format(printf, 3, 4))) static void append(char *text, size_t capacity, const char *format, ...)
{
    const size_t used = strlen(text);
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(&text[used], capacity - used, format, arguments);
    va_end(arguments);
}

static bool is_in(const kind *list, const kind *wanted)
{
    while (list->name != NULL && list != wanted) {
        list++;
    }
    return list == wanted;
}

static void describe_choice(const char *label, const choice *c, char *text, size_t capacity)
{
    append(text, capacity, "%s %s (%d x %d bytes", label, c->kind->name, c->rounds, c->words * (int)sizeof(uint32_t));
    if (is_in(window_calls, c->kind) || is_in(pending_window_kinds, c->kind)) {
        append(text, capacity, ", %s", c->is_allocated ? "MPI_Win_allocate" : "MPI_Win_create");
    }
    append(text, capacity, "%s); ", c->is_strided ? ", strided" : "");
}

void scenario_describe(const scenario *s, char *text, size_t capacity)
{
    static const char *const ways[] = {"blocked", "blocked on any source", "busy", "outside MPI"};
    static const char *const teams[] = {"the pair", "the world", "the reversed world"};
    static const char *const uses[] = {"", "begins the pending operations", "ends the pending operations",
                                       "makes the call", "is blocked in MPI_Recv"};

    text[0] = '\0';
    if (scenario_finalizes(s->seed)) {
        append(text, capacity, "in %s; ", s->call.kind->name);
    } else {
        describe_choice("in", &s->call, text, capacity);
    }
    if (s->call.kind->traits & (COLLECTIVE | GROUP)) {
        append(text, capacity, "on %s, root %d; ", teams[s->team], s->is_subject_root ? s->subject : s->partner);
    }
    if (s->congestion.kind != NULL) {
        describe_choice("behind", &s->congestion, text, capacity);
    }
    for (int i = 0; i < s->pending_count; i++) {
        describe_choice("pending", &s->pending[i], text, capacity);
    }
    if (s->thread != THREAD_NONE) {
        append(text, capacity, "a second thread %s; ", uses[s->thread]);
    }
    append(text, capacity, "%d ranks: subject %d, witness %d after %d us, partner %d %s", s->ranks, s->subject,
           s->witness, s->delay_us, s->partner, ways[s->late]);
}
