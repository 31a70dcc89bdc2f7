/* Which receives of an MPI program from MPI_ANY_SOURCE could have got another message: the next one
 * of another process that fits, if it was not sent because of this receive. A message that comes
 * early is kept until the program asks for one like it. So what counts is not when a message came,
 * but TRACE_MATCH, where the program has got it. */
#include "extras/viewers/analysis/races_parts.h"

#include <stdlib.h>

/* A message that the program has got. It stands here twice: for who wants its tag, and for who
 * wants any tag. */
typedef struct candidate {
    uint64_t key; /* key_of */
    uint64_t at;  /* the event of the line */
} candidate;

#define KEY_ANY_TAG UINT64_C(0x80000000) /* above all tags of MPI */

static uint64_t key_of(uint32_t from, const cairn_trace_event *tag, bool any_tag)
{
    return (uint64_t)from << 48 | (uint64_t)tag->peer << 32 | (any_tag ? KEY_ANY_TAG : tag->number & ~KEY_ANY_TAG);
}

static int by_key(const void *left, const void *right)
{
    const candidate *a = left;
    const candidate *b = right;

    if (a->key != b->key) {
        return a->key < b->key ? -1 : 1;
    }
    return a->at < b->at ? -1 : a->at > b->at;
}

/* The first candidate with this key behind `at`, or NULL. */
static const candidate *next_of(const candidate *all, size_t count, uint64_t key, uint64_t at)
{
    const candidate wanted = {key, at};
    size_t low = 0;
    size_t high = count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (by_key(&all[middle], &wanted) <= 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low < count && all[low].key == key ? &all[low] : NULL;
}

static bool is_match(const cairn_trace_line *l, uint64_t i)
{
    return l->events[i].kind == TRACE_MATCH && i + 1 < l->event_count && l->events[i + 1].kind == TRACE_TAG;
}

static size_t collect(const cairn_trace_line *l, candidate *all)
{
    size_t count = 0;

    for (uint64_t i = 0; i < l->event_count; i++) {
        if (is_match(l, i)) {
            all[count++] = (candidate){key_of(l->events[i].peer, &l->events[i + 1], false), i};
            all[count++] = (candidate){key_of(l->events[i].peer, &l->events[i + 1], true), i};
        }
    }
    qsort(all, count, sizeof *all, by_key);
    return count;
}

bool cairn_races_judge_matches(const race_search *r, uint32_t line)
{
    const cairn_past *h = r->h;
    const cairn_trace_line *l = &h->lines[line];
    size_t matches = 0;

    for (uint64_t i = 0; i < l->event_count; i++) {
        matches += is_match(l, i);
    }
    candidate *all = malloc((2 * matches + 1) * sizeof *all);
    size_t count = all == NULL ? 0 : collect(l, all);

    for (uint64_t i = 0; i < l->event_count && count > 0; i++) {
        const cairn_trace_event *e = &l->events[i];

        for (uint32_t from = 0; from < h->count && is_match(l, i) && cairn_trace_is_choice(e); from++) {
            const uint64_t key = key_of(from, e + 1, (e->stream & TRACE_ANY_TAG) != 0);
            const candidate *other = from == e->peer ? NULL : next_of(all, count, key, i);
            const uint64_t send =
                other == NULL ? TRACE_NOWHERE : cairn_past_send(h, line, from, 0, l->events[other->at].number);

            if (send != TRACE_NOWHERE && !race_is_before(r, h->first[line] + i, send)) {
                r->races->raced++;
                r->tell(r->context, &(cairn_race){.at = h->first[line] + i, .with = h->first[line] + other->at});
                break;
            }
        }
    }
    free(all);
    return all != NULL;
}
