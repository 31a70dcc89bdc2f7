/* Serializable, by lists that are only appended to (Elle: Kingsbury, Alvaro, 2020). No revision is
 * looked at.
 *
 * Each element is appended once, so it names its writer. Every list that was found must be a
 * beginning of the longest one, which thereby is the order of the key's versions. Three kinds of
 * dependencies follow from that order (Adya, 1999):
 *
 *   ww  from who appended an element to who appended the next one
 *   wr  from who appended the last element of a list to who found that list
 *   rw  from who found a list to who appended the next element
 *
 * What was appended and never found comes behind the longest list. An operation of unknown outcome
 * counts as done if one of its elements was found. */
#include "extras/tables/history/cycles.h"
#include "extras/tables/history/parts.h"
#include "foundation/base/array.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Many may have found the longest list, and many may have appended behind it. Their rw edges go
 * through one node of the key, so that they are not as many as the product. */
enum { WW, WR, RW, RW_TO_END, RW_FROM_END };

/* What is known of an element in the key that is looked at. */
typedef struct element {
    uint32_t key;            /* + 1; of another key: nothing is known */
    uint32_t turn;           /* among those that its writer appended */
    uint32_t place;          /* in the longest list, + 1; 0: it is not there */
    const access *by, *gave; /* who appended it, and who gave that up; may be NULL */
} element;

typedef struct inference {
    history *h;
    history_answer *answer;
    element *elements;
    bool *done; /* by action */
    edge *edges;
    size_t edge_count;
    uint32_t edge_room;
    uint32_t nodes;        /* actions, and then those that stand for others and for ends */
    bool incomplete;       /* some key is no such list */
    const access *doubled; /* it appends an element that is not unique */
    /* Of the key that is looked at. */
    uint32_t key;
    const access *first, *end, *longest; /* longest: NULL if nobody has read */
    size_t aborted_at;
    uint32_t *writers; /* nodes, by place in the longest list */
} inference;

static bool is_good(const inference *n)
{
    return n->answer->verdict == HISTORY_KEPT;
}

static bool has_read(const inference *n, const access *one)
{
    return one->reads && (one->has_list || !one->found) && n->h->actions[one->action].end != HISTORY_UNKNOWN;
}

static uint32_t longest_count(const inference *n)
{
    return n->longest == NULL ? 0 : n->longest->list.count;
}

static element *element_at(const inference *n, piece of, uint32_t at)
{
    element *e = &n->elements[n->h->members[of.first + at]];

    if (e->key != n->key + 1) {
        *e = (element){.key = n->key + 1};
    }
    return e;
}

static const char *text_at(const inference *n, piece of, uint32_t at)
{
    return n->h->elements.texts[n->h->members[of.first + at]];
}

/* `other` may be NULL. */
static void accuse(const inference *n, const char *what, const access *reader, uint32_t at, const access *other)
{
    history_break(n->answer, "element %.80s of key %.200s %s", text_at(n, reader->list, at), n->h->keys.texts[n->key],
                  what);
    history_blame(n->h, n->answer, reader->action);
    if (other != NULL) {
        history_blame(n->h, n->answer, other->action);
    }
}

/* --- the order of one key --- */

/* false: the key is no list of unique elements, or had several values at once. */
static bool find_writers(inference *n)
{
    const history *h = n->h;

    n->longest = NULL;
    for (const access *one = n->first; one < n->end; one++) {
        if ((one->writes && !one->appends) || (one > n->first && one[-1].action == one->action)) {
            return false;
        }
        n->incomplete = n->incomplete || (one->found && !one->has_list);
        if (has_read(n, one) && (n->longest == NULL || one->list.count > n->longest->list.count)) {
            n->longest = one;
        }
        for (uint32_t i = 0; i < one->appended.count; i++) {
            element *e = element_at(n, one->appended, i);

            if (e->by != NULL) {
                n->doubled = one;
                return false;
            }
            e->by = one;
            e->turn = i;
        }
    }
    for (; n->aborted_at < h->aborted_count && h->aborted[n->aborted_at].key <= n->key; n->aborted_at++) {
        const access *one = &h->aborted[n->aborted_at];

        for (uint32_t i = 0; one->key == n->key && i < one->appended.count; i++) {
            element_at(n, one->appended, i)->gave = one;
        }
    }
    return true;
}

static bool is_last_of_writer(const element *e)
{
    return e->by == NULL || e->turn + 1 == e->by->appended.count;
}

/* Does an element follow the one before it (NULL: none) as their writers had them? */
static bool follows(const element *before, const element *e)
{
    if (before != NULL && !is_last_of_writer(before)) {
        return e->by == before->by && e->turn == before->turn + 1;
    }
    return e->turn == 0;
}

static void place_elements(const inference *n)
{
    const element *before = NULL;

    for (uint32_t i = 0; i < longest_count(n) && is_good(n); i++) {
        element *e = element_at(n, n->longest->list, i);

        if (e->place != 0) {
            accuse(n, "was found twice in one list", n->longest, i, e->by);
        } else if (e->by == NULL && e->gave != NULL) {
            accuse(n, "was found, but its transaction was aborted (G1a)", n->longest, i, e->gave);
        } else if (!follows(before, e)) {
            accuse(n, "was found where it parts or reorders the appends of one transaction", n->longest, i,
                   before != NULL && !is_last_of_writer(before) ? before->by : e->by);
        } else if (e->by != NULL) {
            n->done[e->by->action] = true;
        }
        e->place = i + 1;
        before = e;
    }
}

static void judge_read(const inference *n, const access *one)
{
    const uint32_t *members = n->h->members;
    uint32_t count = one->list.count;

    for (uint32_t i = 0; i < count; i++) {
        if (members[one->list.first + i] != members[n->longest->list.first + i]) {
            history_break(n->answer,
                          "incompatible orders: key %.200s was found with %.80s and with %.80s as element %u",
                          n->h->keys.texts[n->key], text_at(n, one->list, i), text_at(n, n->longest->list, i), i + 1);
            history_blame(n->h, n->answer, one->action);
            history_blame(n->h, n->answer, n->longest->action);
            return;
        }
    }
    const element *last = count == 0 ? NULL : element_at(n, one->list, count - 1);
    uint32_t own = one->appends ? element_at(n, one->appended, 0)->place : 0;

    if (own != 0 && own <= count) {
        accuse(n, "was found by its own transaction before that appended it", one, own - 1, NULL);
    } else if (last != NULL && !is_last_of_writer(last)) {
        accuse(n, "was found without what its transaction appended next (G1b)", one, count - 1, last->by);
    }
}

static void judge_key(inference *n)
{
    place_elements(n);
    for (const access *one = n->first; one < n->end && is_good(n); one++) {
        if (has_read(n, one)) {
            judge_read(n, one);
        }
    }
}

/* --- dependencies --- */

static void depend(inference *n, uint32_t from, uint32_t to, uint32_t kind)
{
    if (!CAIRN_RESERVE(n->edges, n->edge_room, n->edge_count + 1)) {
        n->answer->verdict = HISTORY_NO_MEMORY;
        return;
    }
    if (from != to) {
        n->edges[n->edge_count++] = (edge){from, to, n->key, kind};
    }
}

static bool appends_behind(const inference *n, const access *one)
{
    return one->appends && n->done[one->action] && element_at(n, one->appended, 0)->place == 0;
}

/* Who found the longest list and appended behind it cannot go through the end: that would lead back
 * to itself. Two of those are a cycle already, so further ones need no edges. */
static void link_end(inference *n)
{
    uint32_t count = longest_count(n);
    uint32_t end = n->nodes++;
    uint32_t both = 0;

    for (const access *one = n->first; one < n->end; one++) {
        bool behind = appends_behind(n, one);
        bool found_all = has_read(n, one) && one->list.count == count;

        if (behind) {
            depend(n, end, one->action, RW_FROM_END);
        }
        if (behind && count > 0) {
            depend(n, n->writers[count - 1], one->action, WW);
        }
        if (found_all && !behind) {
            depend(n, one->action, end, RW_TO_END);
        } else if (found_all && both++ < 2) {
            for (const access *other = n->first; other < n->end; other++) {
                if (appends_behind(n, other)) {
                    depend(n, one->action, other->action, RW);
                }
            }
        }
    }
}

static void link_key(inference *n)
{
    uint32_t count = longest_count(n);

    for (uint32_t i = 0; i < count; i++) {
        element *e = element_at(n, n->longest->list, i);

        e->place = i + 1;
        n->writers[i] = e->by != NULL ? e->by->action : n->nodes++;
        if (i > 0) {
            depend(n, n->writers[i - 1], n->writers[i], WW);
        }
    }
    for (const access *one = n->first; one < n->end; one++) {
        if (has_read(n, one) && one->list.count > 0) {
            depend(n, n->writers[one->list.count - 1], one->action, WR);
        }
        if (has_read(n, one) && one->list.count < count) {
            depend(n, one->action, n->writers[one->list.count], RW);
        }
    }
    link_end(n);
}

static void each_list(inference *n, void (*look)(inference *))
{
    const history *h = n->h;

    memset(n->elements, 0, h->elements.count * sizeof *n->elements);
    n->aborted_at = 0;
    for (size_t from = 0, to; from < h->access_count && is_good(n); from = to) {
        n->key = h->accesses[from].key;
        for (to = from; to < h->access_count && h->accesses[to].key == n->key; to++) {
        }
        n->first = &h->accesses[from];
        n->end = &h->accesses[to];
        if (find_writers(n)) {
            look(n);
        } else {
            n->incomplete = true;
        }
    }
}

/* --- the answer --- */

static const char *name_of(const history *h, uint32_t node, char text[40])
{
    if (node >= h->action_count) {
        return "somebody else";
    }
    (void)snprintf(text, 40, "line %llu", (unsigned long long)h->actions[node].line);
    return text;
}

/* Adya's name for it. */
static const char *anomaly_of(const edge *cycle, size_t count)
{
    size_t of_kind[RW_FROM_END + 1] = {0};

    for (size_t i = 0; i < count; i++) {
        of_kind[cycle[i].kind]++;
    }
    size_t missed = of_kind[RW] + of_kind[RW_TO_END];

    if (missed > 0) {
        return missed == 1 ? "G-single" : "G2";
    }
    return of_kind[WR] > 0 ? "G1c" : "G0";
}

static void explain(history *h, const edge *cycle, size_t count, history_answer *answer)
{
    static const char *const forms[] = {
        [WW] = "%s%s appended to key %.80s before %s did (ww)",
        [WR] = "%s%s appended to key %.80s what %s found (wr)",
        [RW] = "%s%s found key %.80s without what %s appended (rw)",
    };
    const char *between = "";

    history_break(answer, "there is no serial order (%s): ", anomaly_of(cycle, count));
    for (size_t i = 0; i < count; i++) {
        edge one = cycle[i];
        size_t at = strlen(answer->why);
        char from[40];
        char to[40];

        if (one.kind == RW_FROM_END) {
            continue;
        }
        if (one.kind == RW_TO_END) {
            one = (edge){one.from, cycle[(i + 1) % count].to, one.key, RW};
        }
        (void)snprintf(answer->why + at, sizeof answer->why - at, forms[one.kind], between, name_of(h, one.from, from),
                       h->keys.texts[one.key], name_of(h, one.to, to));
        between = "; ";
        if (one.from < h->action_count) {
            history_blame(h, answer, one.from);
        }
    }
}

static void find_cycle(const inference *n)
{
    edge *cycle = calloc((size_t)n->nodes + 1, sizeof *cycle);
    size_t count = 0;

    if (cycle == NULL || !cycles_shortest(n->edges, n->edge_count, n->nodes, cycle, &count)) {
        n->answer->verdict = HISTORY_NO_MEMORY;
    } else if (count > 0) {
        explain(n->h, cycle, count, n->answer);
    }
    free(cycle);
}

bool history_by_lists(history *h, history_answer *answer)
{
    inference n = {.h = h,
                   .answer = answer,
                   .elements = calloc(h->elements.count + 1, sizeof *n.elements),
                   .writers = calloc(h->elements.count + 1, sizeof *n.writers),
                   .done = calloc(h->action_count + 1, sizeof *n.done),
                   .nodes = (uint32_t)h->action_count};

    if (n.elements == NULL || n.writers == NULL || n.done == NULL) {
        answer->verdict = HISTORY_NO_MEMORY;
    } else {
        for (size_t i = 0; i < h->action_count; i++) {
            n.done[i] = h->actions[i].end != HISTORY_UNKNOWN;
        }
        each_list(&n, judge_key);
        each_list(&n, link_key); /* only then is it known who is done */
    }
    if (is_good(&n)) {
        find_cycle(&n);
    }
    if (is_good(&n) && n.doubled != NULL && h->undated != 0) {
        answer->verdict = HISTORY_UNDECIDED;
        (void)snprintf(answer->why, sizeof answer->why, "line %llu appends an element to key %.200s that is not unique",
                       (unsigned long long)h->actions[n.doubled->action].line, h->keys.texts[n.doubled->key]);
    }
    free(n.elements);
    free(n.writers);
    free(n.done);
    free(n.edges);
    return !is_good(&n) || !n.incomplete;
}
