/* Serializable: all operations have an order in which each, done alone, finds what it found (Adya,
 * 1999). Which must be before which follows from the versions, as Elle has it (Kingsbury, Alvaro,
 * 2020); there is no such order if and only if these dependencies have a cycle. Time plays no
 * part. */
#include "extras/tables/history/cycles.h"
#include "extras/tables/history/parts.h"

#include <stdio.h>
#include <stdlib.h>

enum { WROTE_BEFORE, WAS_FOUND, FOUND_BEFORE };

/* Who made a version: an action, or, from action_count on, somebody outside. */
typedef struct maker {
    uint32_t order; /* of the key */
    uint64_t revision;
    uint32_t node;
} maker;

typedef struct dependencies {
    history *h;
    maker *makers; /* by order and revision */
    size_t maker_count;
    uint32_t nodes;
    edge *edges;
    size_t count;
} dependencies;

static int by_revision(const void *left, const void *right)
{
    const maker *a = left;
    const maker *b = right;

    if (a->order != b->order) {
        return a->order < b->order ? -1 : 1;
    }
    return a->revision != b->revision ? (a->revision > b->revision) - (a->revision < b->revision)
                                      : (a->node > b->node) - (a->node < b->node);
}

static void find_makers(dependencies *d)
{
    const history *h = d->h;
    size_t kept = 0;

    for (size_t i = 0; i < h->version_count; i++) {
        const version *one = &h->versions[i];

        d->makers[i] = (maker){h->subjects[one->key].order, one->revision, one->writer};
    }
    if (h->version_count > 1) {
        qsort(d->makers, h->version_count, sizeof *d->makers, by_revision);
    }
    d->nodes = (uint32_t)h->action_count;
    for (size_t i = 0; i < h->version_count; i++) {
        if (kept == 0 || d->makers[kept - 1].revision != d->makers[i].revision ||
            d->makers[kept - 1].order != d->makers[i].order) {
            d->makers[kept] = d->makers[i];
            d->makers[kept].node = d->makers[i].node == NOBODY ? d->nodes++ : d->makers[i].node;
            kept++;
        }
    }
    d->maker_count = kept;
}

static uint32_t maker_of(const dependencies *d, uint32_t key, uint64_t revision)
{
    uint32_t order = d->h->subjects[key].order;
    size_t low = 0;
    size_t high = d->maker_count;

    while (high - low > 1) {
        size_t middle = low + (high - low) / 2;

        const maker *one = &d->makers[middle];

        if (one->order < order || (one->order == order && one->revision <= revision)) {
            low = middle;
        } else {
            high = middle;
        }
    }
    return d->makers[low].node;
}

static void depend(dependencies *d, uint32_t from, uint32_t to, uint32_t key, uint32_t kind)
{
    if (from != to) {
        d->edges[d->count++] = (edge){from, to, key, kind};
    }
}

static void find_dependencies(dependencies *d)
{
    const history *h = d->h;

    for (size_t i = 1; i < h->version_count; i++) {
        if (h->versions[i].key == h->versions[i - 1].key) {
            uint32_t key = h->versions[i].key;

            depend(d, maker_of(d, key, h->versions[i - 1].revision), maker_of(d, key, h->versions[i].revision), key,
                   WROTE_BEFORE);
        }
    }
    for (size_t i = 0; i < h->access_count; i++) {
        const access *one = &h->accesses[i];

        if (!one->reads || one->vague || one->at_most || h->actions[one->action].end == HISTORY_UNKNOWN) {
            continue;
        }
        size_t next = history_version(h, one->key, one->seen);
        if (history_has_version(h, one->key, next)) {
            depend(d, maker_of(d, one->key, one->seen), one->action, one->key, WAS_FOUND);
        }
        if (next < h->version_count && h->versions[next].key == one->key) {
            depend(d, one->action, maker_of(d, one->key, h->versions[next].revision), one->key, FOUND_BEFORE);
        }
    }
}

static const char *name_of(const history *h, uint32_t node, char text[40])
{
    if (node >= h->action_count) {
        return "somebody else";
    }
    (void)snprintf(text, 40, "line %llu", (unsigned long long)h->actions[node].line);
    return text;
}

static void explain(history *h, const edge *cycle, size_t count, history_answer *answer)
{
    static const char *const forms[] = {
        [WROTE_BEFORE] = "%s%s wrote key %.80s before %s did",
        [WAS_FOUND] = "%s%s wrote key %.80s as %s found it",
        [FOUND_BEFORE] = "%s%s found key %.80s as it was before %s wrote it",
    };

    history_break(answer, "there is no serial order: ");
    for (size_t i = 0; i < count; i++) {
        const edge *one = &cycle[i];
        char from[40];
        char to[40];
        size_t at = 0;

        while (answer->why[at] != '\0') {
            at++;
        }
        (void)snprintf(answer->why + at, sizeof answer->why - at, forms[one->kind], i == 0 ? "" : "; ",
                       name_of(h, one->from, from), h->keys.texts[one->key], name_of(h, one->to, to));
        if (one->from < h->action_count) {
            history_blame(h, answer, one->from);
        }
    }
}

void history_serializable(history *h, history_answer *answer)
{
    if (history_is_forked(h, answer)) {
        return;
    }
    dependencies d = {.h = h,
                      .makers = calloc(h->version_count + 1, sizeof *d.makers),
                      .edges = calloc(h->version_count + 2 * h->access_count + 1, sizeof *d.edges)};
    edge *cycle = calloc(h->action_count + h->version_count + 1, sizeof *cycle);
    size_t count = 0;
    bool good = d.makers != NULL && d.edges != NULL && cycle != NULL;

    if (good) {
        find_makers(&d);
        find_dependencies(&d);
        good = cycles_shortest(d.edges, d.count, d.nodes, cycle, &count);
    }
    if (!good) {
        answer->verdict = HISTORY_NO_MEMORY;
    } else if (count > 0) {
        explain(h, cycle, count, answer);
    }
    free(d.makers);
    free(d.edges);
    free(cycle);
}
