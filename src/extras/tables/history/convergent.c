/* Convergent: when the writes to a key have ended, all clients find the same there in the end.
 *
 * Of each client the last read counts, if it began after those writes. A key that was written needs
 * two such clients: one alone agrees with itself. Values are compared, and versions where a value
 * is not known. It is not asked which write has won.
 *
 * Times of two clocks are not compared. Then only the newest version shows that a read was late
 * enough, and a difference proves nothing. */
#include "extras/tables/history/parts.h"

#include <stdio.h>
#include <stdlib.h>

/* What one operation found of a key: an access for each value. */
typedef struct finding {
    const access *first; /* NULL: none */
    size_t count;
} finding;

typedef enum likeness { DIFFERENT, UNCLEAR, SAME } likeness;

typedef struct survey {
    history *h;
    history_answer *answer;
    finding *last;     /* by client */
    uint32_t *clients; /* that have one */
    size_t client_count;
    bool compared;             /* some key was */
    const access *first, *end; /* of the key that is looked at */
    uint64_t *since;           /* by clock: from when on its writes have ended */
    uint64_t newest;           /* version that was written */
    bool timed;                /* all that was done to it is of one clock */
} survey;

/* The first reason stays, and a violation that is found later takes its place. */
static void undecided(const survey *s, const char *why)
{
    if (s->answer->verdict == HISTORY_KEPT) {
        s->answer->verdict = HISTORY_UNDECIDED;
        (void)snprintf(s->answer->why, sizeof s->answer->why, "key %.200s: %s", s->h->keys.texts[s->first->key], why);
    }
}

static likeness compare_values(const access *a, const access *b)
{
    if (!a->found || !b->found) {
        return a->found == b->found ? SAME : DIFFERENT;
    }
    if (a->has_old && b->has_old) {
        return cairn_digest_equal(a->old, b->old) ? SAME : DIFFERENT;
    }
    if (a->seen == HISTORY_UNDATED || b->seen == HISTORY_UNDATED) {
        return UNCLEAR;
    }
    return a->seen == b->seen && a->seen_by == b->seen_by ? SAME : DIFFERENT;
}

/* Has b every value of a? */
static likeness is_within(finding a, finding b)
{
    likeness worst = SAME;

    for (size_t i = 0; i < a.count; i++) {
        likeness best = DIFFERENT;

        for (size_t k = 0; k < b.count && best != SAME; k++) {
            likeness one = compare_values(&a.first[i], &b.first[k]);

            best = one > best ? one : best;
        }
        worst = best < worst ? best : worst;
    }
    return worst;
}

/* A write of unknown outcome has no end. It may have come between two reads, if one shows it. */
static bool may_show_open_write(const survey *s, finding f)
{
    for (const access *one = s->first; one < s->end; one++) {
        for (size_t i = 0; one->writes && s->h->actions[one->action].end == HISTORY_UNKNOWN && i < f.count; i++) {
            const access *read = &f.first[i];
            bool other_value = one->has_value && read->has_old && !cairn_digest_equal(one->value, read->old);

            if (one->deletes ? !read->found || s->h->actions[one->action].beside : read->found && !other_value) {
                return true;
            }
        }
    }
    return false;
}

/* false: nobody wrote to the key. */
static bool find_quiet(survey *s)
{
    const action *actions = s->h->actions;
    bool written = false;
    bool one_clock = true;

    s->newest = 0;
    for (const access *one = s->first; one < s->end; one++) {
        s->since[actions[one->action].clock] = 0;
        one_clock = one_clock && actions[one->action].clock == actions[s->first->action].clock;
    }
    for (const access *one = s->first; one < s->end; one++) {
        const action *by = &actions[one->action];
        uint64_t end = by->end == HISTORY_UNKNOWN ? by->begin : by->end;

        if (one->writes) {
            written = true;
            s->since[by->clock] = end >= s->since[by->clock] ? end + 1 : s->since[by->clock];
            s->newest = by->end != HISTORY_UNKNOWN && one->made > s->newest ? one->made : s->newest;
        }
    }
    s->timed = one_clock;
    return written;
}

static bool shows_newest(const survey *s, finding f)
{
    bool shows = false;

    for (size_t i = 0; i < f.count && s->h->undated == 0; i++) {
        shows = shows || f.first[i].seen >= s->newest;
    }
    return shows;
}

static void find_last_reads(survey *s)
{
    const action *actions = s->h->actions;

    while (s->client_count > 0) {
        s->last[s->clients[--s->client_count]].first = NULL;
    }
    for (const access *one = s->first; one < s->end; one++) {
        const action *by = &actions[one->action];
        finding *last = &s->last[by->client];

        if (!one->reads || by->end == HISTORY_UNKNOWN || by->begin < s->since[by->clock]) {
            continue;
        }
        if (last->first == NULL) {
            s->clients[s->client_count++] = by->client;
            *last = (finding){one, 1};
        } else if (last->first->action == one->action) {
            last->count++;
        } else if (by->begin >= actions[last->first->action].begin) {
            *last = (finding){one, 1};
        }
    }
}

static void compare_clients(survey *s, finding a, finding b)
{
    likeness there = is_within(a, b);
    likeness back = is_within(b, a);

    s->compared = true;
    if (there == SAME && back == SAME) {
        return;
    }
    if (there != DIFFERENT && back != DIFFERENT) {
        undecided(s, "its last reads have neither values nor versions that can be compared");
    } else if (!s->timed) {
        undecided(s, "its last reads differ, but they and its writes are not timed by one clock");
    } else if (may_show_open_write(s, a) || may_show_open_write(s, b)) {
        undecided(s, "its last reads differ, but a write of unknown outcome may have come between them");
    } else {
        history_break(s->answer, "key %.200s: its writes had ended, and the last reads of two clients differ",
                      s->h->keys.texts[s->first->key]);
        history_blame(s->h, s->answer, a.first->action);
        history_blame(s->h, s->answer, b.first->action);
    }
}

static void judge_key(survey *s)
{
    bool written = find_quiet(s);

    find_last_reads(s);
    if (written && s->client_count < 2) {
        undecided(s, s->client_count == 0 ? "nobody has read it after its writes had ended"
                                          : "only one client has read it after its writes had ended");
    }
    for (size_t i = 1; i < s->client_count && s->answer->verdict != HISTORY_BROKEN; i++) {
        compare_clients(s, s->last[s->clients[0]], s->last[s->clients[i]]);
    }
    for (size_t i = 0; i < s->client_count && written && !s->timed; i++) {
        if (!shows_newest(s, s->last[s->clients[i]])) {
            undecided(s, "neither one clock nor versions show that it was read after its writes had ended");
        }
    }
}

void history_convergent(history *h, history_answer *answer)
{
    survey s = {.h = h,
                .answer = answer,
                .since = calloc(h->clocks.count + 1, sizeof *s.since),
                .last = calloc(h->clients.count + 1, sizeof *s.last),
                .clients = calloc(h->clients.count + 1, sizeof *s.clients)};

    if (s.since == NULL || s.last == NULL || s.clients == NULL) {
        answer->verdict = HISTORY_NO_MEMORY;
    } else {
        for (size_t from = 0, to; from < h->access_count && answer->verdict != HISTORY_BROKEN; from = to) {
            for (to = from; to < h->access_count && h->accesses[to].key == h->accesses[from].key; to++) {
            }
            s.first = &h->accesses[from];
            s.end = &h->accesses[to];
            judge_key(&s);
        }
    }
    if (answer->verdict == HISTORY_KEPT && !s.compared) {
        answer->verdict = HISTORY_UNDECIDED;
        (void)snprintf(answer->why, sizeof answer->why, "no key was read by two clients");
    }
    free(s.since);
    free(s.last);
    free(s.clients);
}
