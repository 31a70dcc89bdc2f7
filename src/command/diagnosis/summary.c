#include "command/diagnosis/fold.h"
#include "command/diagnosis/parts.h"
#include "foundation/base/text.h"

#include <stdio.h>

#define TERMS_MAX       4 /* that one line names */
#define NEAR_MISSES_MAX 2 /* of one call */
#define FRAMES_MAX      4
#define BRIEFS_MAX      4 /* the headline of a longer cycle has only its ranks */

/* The order of the lines. */
enum section { IN_CYCLE, NEAR_MISS, BEHIND_CYCLE, SILENT, NOT_WAITING, WAITING };

/* ---------------------------------------------------------------- the headline */

/* For a wait that is not one of MPI: the stuck rank that it is for, if its words do not say so. */
static const char *link_to_next(const cairn_diagnosis *d, uint32_t rank, const char **after)
{
    const cairn_blocked *const blocked = &d->blocked[rank];

    *after = "";
    if (d->stuck[rank] == STUCK_NOT) {
        return NULL;
    }
    if (blocked->by == BLOCKED_BY_LOCK) {
        *after = blocked->permits == 0 ? " holds" : " has a permit";
        return blocked->permits == 0 ? " that " : " of which ";
    }
    return blocked->by == BLOCKED_BY_BARRIER || blocked->by == BLOCKED_BY_END ? " for " : NULL;
}

static uint32_t next_of(const cairn_diagnosis *d, uint32_t rank)
{
    return cairn_deadlock_next(d->blocked, d->stuck, d->count, rank);
}

void summary_brief(const cairn_diagnosis *d, uint32_t rank, char *text, size_t capacity)
{
    const cairn_blocked *const blocked = &d->blocked[rank];
    const char *after;
    const char *const link = link_to_next(d, rank, &after);
    char wait[BLOCKED_KEY_BYTES + BLOCKED_CALL_BYTES + 80];

    (void)cairn_blocked_text(blocked, wait, sizeof wait);
    (void)cairn_text_append(text, capacity, "%u %s", rank, wait);
    if (blocked->by == BLOCKED_BY_MPI && d->stuck[rank] != STUCK_NOT && cairn_starts_with(wait, "waits in ")) {
        (void)cairn_text_append(text, capacity, " for %u", next_of(d, rank));
    }
    if (link != NULL) {
        (void)cairn_text_append(text, capacity, "%s%u%s", link, next_of(d, rank), after);
    }
}

void cairn_diagnosis_headline(const cairn_diagnosis *d, char *text, size_t capacity)
{
    uint32_t others = 0;

    (void)snprintf(text, capacity, "deadlock");
    if (d->cycle_length > BRIEFS_MAX) {
        (void)cairn_text_append(text, capacity, ": %u ranks wait in a cycle, %u for %u, %u for %u, ..., %u for %u",
                                d->cycle_length, d->cycle[0], d->cycle[1], d->cycle[1], d->cycle[2],
                                d->cycle[d->cycle_length - 1], d->cycle[0]);
    }
    for (uint32_t i = 0; d->cycle_length <= BRIEFS_MAX && i < d->cycle_length; i++) {
        (void)cairn_text_append(text, capacity, "%s", i == 0 ? ": " : ", ");
        summary_brief(d, d->cycle[i], text, capacity);
    }
    for (uint32_t i = 0; i < d->count; i++) {
        others += d->stuck[i] != STUCK_NOT;
    }
    others -= d->cycle_length;
    if (others > 0) {
        (void)cairn_text_append(text, capacity, "; %u more %s for these", others,
                                cairn_plural_of(others, "waits", "wait"));
    }
}

/* ---------------------------------------------------------------- parts of sentences */

static void say_rank(story *s, const char *before, uint32_t rank)
{
    story_say(s, "%s%s", before, rank == BLOCKED_ANY ? "any rank" : "rank ");
    if (rank != BLOCKED_ANY) {
        story_peer(s, rank);
    }
}

static void say_tag(story *s, uint32_t tag)
{
    story_say(s, "%s", tag == BLOCKED_ANY ? "any tag" : "tag ");
    if (tag != BLOCKED_ANY) {
        story_number(s, tag);
    }
}

static void say_communicator(story *s, const cairn_blocked_communicator *c)
{
    if (c == NULL) {
        story_say(s, " on a communicator that the receiver lacks");
    } else if (cairn_starts_with(c->name, "MPI_COMM_")) {
        story_say(s, " on %s", c->name);
    } else if (c->name[0] != '\0') {
        story_say(s, " on %s `", c->is_window != 0 ? "the window" : "the communicator");
        story_name(s, c->name);
        story_say(s, "`");
    } else {
        story_say(s, " on %s #", c->is_window != 0 ? "window" : "communicator");
        story_number(s, c->context);
    }
}

static void say_place(story *s, const json_t *place)
{
    cairn_pack frames = {0};

    cairn_symbols_print(json_object_get(place, "frames"), FRAMES_MAX, &frames);
    if (frames.bytes > 0 && cairn_pack_string(&frames) != NULL) {
        story_say(s, ", at %s", (const char *)frames.data);
    }
    free(frames.data);
}

const char *summary_call(const char *recorded, const json_t *place)
{
    const char *const called = json_string_value(json_object_get(place, "called"));

    if (recorded[0] != '\0') {
        return recorded;
    }
    /* After a tail call the frame is that of an internal function. */
    return called != NULL && (cairn_starts_with(called, "MPI_") ||
                              (cairn_starts_with(called, "cairn_") && !cairn_starts_with(called, "cairn__")))
               ? called
               : NULL;
}

const char *summary_function(const cairn_stack_reply *reply, const json_t *place)
{
    return reply->activity == ACTIVITY_CALLS ? summary_call("", place)
                                             : json_string_value(json_object_get(place, "called"));
}

static void say_term(story *s, const cairn_blocked_term *term, uint32_t awaited)
{
    switch ((cairn_blocked_need)term->need) {
    case BLOCKED_RECEIVE:
    case BLOCKED_PROBE:
        say_tag(s, term->tag);
        say_rank(s, " from ", awaited);
        break;
    case BLOCKED_SYNCHRONOUS:
    case BLOCKED_TRANSFER:
        say_rank(s, "", awaited);
        story_say(s, " to receive ");
        say_tag(s, term->tag);
        story_say(s, "%s", term->is_strict != 0 ? " (unbuffered)" : "");
        break;
    case BLOCKED_COLLECTIVE:
        say_rank(s, "", awaited);
        story_say(s, " to join the collective call");
        break;
    case BLOCKED_REPLY:
        say_rank(s, "the reply of ", awaited);
        break;
    case BLOCKED_POST:
    case BLOCKED_COMPLETE:
        say_rank(s, term->need == BLOCKED_POST ? "MPI_Win_post of " : "MPI_Win_complete of ", awaited);
        break;
    case BLOCKED_LOCK_SHARED:
    case BLOCKED_LOCK_EXCLUSIVE:
        say_rank(s, term->need == BLOCKED_LOCK_SHARED ? "a shared lock of " : "an exclusive lock of ", term->peer);
        if (awaited != BLOCKED_ANY) {
            say_rank(s, " (held by ", awaited);
            story_say(s, ")");
        }
        break;
    case BLOCKED_GENERALIZED:
        story_say(s, "MPI_Grequest_complete");
        break;
    }
}

/* ---------------------------------------------------------------- sentences */

typedef struct narrator {
    const cairn_diagnosis *d;
    cairn_symbols *symbols;
    stories all;
} narrator;

static bool add_near_miss(narrator *n, uint32_t rank, const cairn_blocked_term *term)
{
    const near_miss miss = cause_near_miss(n->d, rank, term);
    const bool has_other_communicator = miss.kind == MISS_COMMUNICATOR;
    story s = {.rank = rank, .section = NEAR_MISS, .prefix = "near miss: "};

    if (miss.kind == MISS_NONE) {
        return false;
    }
    story_say(&s, " waits for ");
    say_term(&s, term, term->peer);
    if (has_other_communicator) {
        say_communicator(&s, communicator_at(&n->d->blocked[rank], term->communicator));
    }
    if (term->peer == miss.message->from && !has_other_communicator) {
        story_say(&s, ", which");
    } else {
        say_rank(&s, ", but ", miss.message->from);
    }
    story_say(&s, " has sent ");
    say_tag(&s, miss.message->tag);
    if (has_other_communicator) {
        say_communicator(&s, communicator_at(&n->d->blocked[rank], miss.message->communicator));
    } else if (miss.kind == MISS_DESTINATION) {
        say_rank(&s, " to ", miss.receiver);
    }
    stories_add(&n->all, &s);
    return true;
}

/* One term stands for a collective call, whose other terms belong to its algorithm. */
static bool is_named(const cairn_blocked_term *terms, uint32_t i)
{
    return i == 0 || terms[i].need != BLOCKED_COLLECTIVE || terms[i - 1].need != BLOCKED_COLLECTIVE ||
           terms[i].request != terms[i - 1].request;
}

static void say_terms(narrator *n, story *s, const cairn_blocked_wait *wait)
{
    const cairn_blocked *const blocked = &n->d->blocked[s->rank];
    const cairn_blocked_term *const terms = blocked->terms.items + wait->terms.first;
    const char *const joint = wait->needs_one != 0 ? " or" : " and";
    uint32_t communicator = BLOCKED_NONE; /* of the terms since it was last named */
    uint32_t named = 0;
    uint32_t misses = 0;

    for (uint32_t i = 0; i < wait->terms.count; i++) {
        misses += misses < NEAR_MISSES_MAX && add_near_miss(n, s->rank, &terms[i]);
        if (!is_named(terms, i) || named++ >= TERMS_MAX) {
            continue;
        }
        if (communicator != BLOCKED_NONE && communicator != terms[i].communicator) {
            say_communicator(s, communicator_at(blocked, communicator));
        }
        story_say(s, "%s ", i == 0 ? " for" : joint);
        say_term(s, &terms[i], cause_awaited(n->d, s->rank, &terms[i]));
        communicator = terms[i].need == BLOCKED_GENERALIZED ? BLOCKED_NONE : terms[i].communicator;
    }
    if (communicator != BLOCKED_NONE) {
        say_communicator(s, communicator_at(blocked, communicator));
    }
    if (named > TERMS_MAX) {
        story_say(s, "%s ", joint);
        story_number(s, named - TERMS_MAX);
        story_say(s, " more");
    }
}

/* A wait of Cairn's own API, or the end of the job. */
static void say_runtime_wait(const cairn_diagnosis *d, story *s)
{
    static const char *const objects[] = {[BLOCKED_BY_LOCK] = "for the lock",
                                          [BLOCKED_BY_BARRIER] = "at the barrier",
                                          [BLOCKED_BY_KEY] = "for a change of the key",
                                          [BLOCKED_BY_CONDITION] = "for the condition"};
    const cairn_blocked *const blocked = &d->blocked[s->rank];
    const char *after;
    const char *const link = link_to_next(d, s->rank, &after);

    if (blocked->by == BLOCKED_BY_MESSAGE || blocked->by == BLOCKED_BY_ANY) {
        say_rank(s, blocked->stream == 1 ? " for a collective call of " : " for a message from ",
                 blocked->by == BLOCKED_BY_ANY ? BLOCKED_ANY : blocked->peer);
    } else if (blocked->by == BLOCKED_BY_END) {
        story_say(s, " for the other ranks to finish");
        return;
    } else if (blocked->by < sizeof objects / sizeof objects[0] && objects[blocked->by] != NULL) {
        story_say(s, " %s `",
                  blocked->by == BLOCKED_BY_LOCK && blocked->permits > 0 ? "for the semaphore" : objects[blocked->by]);
        story_name(s, blocked->key);
        story_say(s, "`");
    }
    if (link != NULL) {
        say_rank(s, link, next_of(d, s->rank));
        story_say(s, "%s", after);
    }
}

static void add_waits(narrator *n, uint32_t rank)
{
    const cairn_blocked *const blocked = &n->d->blocked[rank];

    for (uint32_t i = 0; i < blocked->waits.count; i++) {
        const cairn_blocked_wait *const wait = &blocked->waits.items[i];
        const json_t *const place = cairn_symbols_resolve(n->symbols, wait->site);
        const char *const call = summary_call(wait->call, place);
        story s = {.rank = rank, .section = n->d->stuck[rank] != STUCK_NOT ? IN_CYCLE : WAITING};

        story_say(&s, " waits%s%s", call != NULL ? " in " : "", call != NULL ? call : "");
        if (blocked->by == BLOCKED_BY_MPI) {
            say_terms(n, &s, wait);
        } else {
            say_runtime_wait(n->d, &s);
        }
        say_place(&s, place);
        stories_add(&n->all, &s);
    }
}

static void add_activity(narrator *n, uint32_t rank)
{
    const cairn_stack_reply *const reply = &n->d->replies[rank];
    const json_t *const place = cairn_symbols_resolve(n->symbols, reply->site);
    const char *const called = summary_function(reply, place);
    story s = {.rank = rank, .section = reply->activity == ACTIVITY_SILENT ? SILENT : NOT_WAITING};

    switch ((cairn_activity)reply->activity) {
    case ACTIVITY_SILENT:
        story_say(&s, " does not answer");
        break;
    case ACTIVITY_CALLS:
        story_say(&s, " is running, in %s", called != NULL ? called : "a call of MPI or Cairn");
        break;
    case ACTIVITY_COMPUTES:
    case ACTIVITY_SLEEPS:
        story_say(&s, " %s%s%s", reply->activity == ACTIVITY_SLEEPS ? "is blocked outside MPI" : "computes",
                  called != NULL ? ", in " : "", called != NULL ? called : "");
        break;
    case ACTIVITY_STOPPED:
        story_say(&s, " is stopped");
        break;
    case ACTIVITY_ENDED:
        story_say(&s, " has ended");
        break;
    }
    say_place(&s, place);
    stories_add(&n->all, &s);
}

/* The story of a stuck rank keeps its place at the top only if a rank of the cycle has the same words. */
static void demote_bystanders(narrator *n)
{
    const cairn_diagnosis *const d = n->d;
    bool *const is_in_cycle = calloc((size_t)d->count + 1, sizeof *is_in_cycle);
    json_t *const words = json_object();

    for (uint32_t i = 0; is_in_cycle != NULL && i < d->cycle_length; i++) {
        is_in_cycle[d->cycle[i]] = true;
    }
    for (size_t i = 0; is_in_cycle != NULL && i < n->all.count; i++) {
        if (is_in_cycle[n->all.items[i].rank]) {
            (void)json_object_set_new_nocheck(words, (const char *)n->all.items[i].words.data, json_true());
        }
    }
    for (size_t i = 0; i < n->all.count; i++) {
        story *const s = &n->all.items[i];

        if (s->section == IN_CYCLE && json_object_get(words, (const char *)s->words.data) == NULL) {
            s->section = BEHIND_CYCLE;
        }
    }
    json_decref(words);
    free(is_in_cycle);
}

json_t *summary_json(const cairn_diagnosis *d, cairn_symbols *symbols)
{
    narrator n = {.d = d, .symbols = symbols};

    for (uint32_t rank = 0; rank < d->count; rank++) {
        if (d->blocked[rank].serial != 0) {
            add_waits(&n, rank);
        } else if (d->replies != NULL) {
            add_activity(&n, rank);
        }
    }
    demote_bystanders(&n);
    return stories_fold(&n.all, d->count);
}

void cairn_diagnosis_print(const json_t *json, size_t max, void (*print)(void *context, const char *line),
                           void *context)
{
    const json_t *const lines = json_object_get(json, "summary");
    const size_t count = json_array_size(lines);
    char rest[80];

    for (size_t i = 0; i < count && i < max; i++) {
        print(context, json_string_value(json_object_get(json_array_get(lines, i), "text")));
    }
    if (count > max) {
        (void)snprintf(rest, sizeof rest, "and %zu more line%s, which the JSON has", count - max,
                       cairn_plural(count - max));
        print(context, rest);
    }
}
