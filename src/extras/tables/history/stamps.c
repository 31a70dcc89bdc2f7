/* Revisions and versions as they stand in a history get their places in one order: from then on they
 * are plain numbers. And what there is to know of each key. */
#include "extras/tables/history/parts.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static int by_stamp(const void *left, const void *right)
{
    const stamp *a = left;
    const stamp *b = right;

    return a->number != b->number ? (a->number > b->number) - (a->number < b->number)
                                  : (a->replica > b->replica) - (a->replica < b->replica);
}

static void collect(history *h)
{
    for (size_t i = 0; i < h->action_count; i++) {
        if (h->actions[i].revision != HISTORY_UNDATED) {
            h->stamps[h->stamp_count++] = (stamp){h->actions[i].revision, 0};
        }
    }
    for (size_t i = 0; i < h->access_count; i++) {
        const access *one = &h->accesses[i];

        h->stamps[h->stamp_count++] = (stamp){one->seen, one->seen_by};
        h->stamps[h->stamp_count++] = (stamp){one->made, one->made_by};
    }
}

static uint64_t place_of(const history *h, uint64_t number, uint32_t replica)
{
    const stamp wanted = {number, replica};
    const stamp *found = bsearch(&wanted, h->stamps, h->stamp_count, sizeof wanted, by_stamp);

    return found == NULL ? 0 : (uint64_t)(found - h->stamps);
}

bool history_count_stamps(history *h)
{
    size_t kept = 1;

    free(h->stamps);
    h->stamps = calloc(h->action_count + 2 * h->access_count + 1, sizeof *h->stamps);
    h->stamp_count = 1; /* there is nothing */
    if (h->stamps == NULL) {
        return false;
    }
    collect(h);
    qsort(h->stamps, h->stamp_count, sizeof *h->stamps, by_stamp);
    for (size_t i = 1; i < h->stamp_count; i++) {
        if (by_stamp(&h->stamps[i], &h->stamps[kept - 1]) != 0) {
            h->stamps[kept++] = h->stamps[i];
        }
    }
    h->stamp_count = kept;
    for (size_t i = 0; i < h->action_count; i++) {
        action *one = &h->actions[i];

        one->revision = one->revision == HISTORY_UNDATED ? HISTORY_UNDATED : place_of(h, one->revision, 0);
    }
    for (size_t i = 0; i < h->access_count; i++) {
        access *one = &h->accesses[i];

        one->seen = place_of(h, one->seen, one->seen_by);
        one->made = place_of(h, one->made, one->made_by);
    }
    return true;
}

const char *history_stamp(const history *h, uint64_t which, char text[STAMP_TEXT])
{
    const stamp *one = &h->stamps[which];

    (void)snprintf(text, STAMP_TEXT, one->replica == 0 ? "%" PRIu64 : "%" PRIu64 ".%" PRIu32, one->number,
                   one->replica);
    return text;
}

/* Of several values that were found at once the newest one says how new that was: whatever replaces a
 * value is later than it. */
static void fork_off(access *one, access *before, subject *of)
{
    access *older = one->seen < before->seen ? one : before;

    of->forked = of->forked == NOBODY ? one->action : of->forked;
    older->vague = true;
}

bool history_find_subjects(history *h)
{
    access *newest = NULL;

    free(h->subjects);
    h->subjects = calloc(h->keys.count + 1, sizeof *h->subjects);
    for (size_t i = 0; h->subjects != NULL && i < h->access_count; i++) {
        access *one = &h->accesses[i];
        const action *by = &h->actions[one->action];
        subject *of = &h->subjects[one->key];
        bool first = i == 0 || one[-1].key != one->key;

        if (first) {
            *of = (subject){.order = by->table, .forked = NOBODY};
        }
        of->beside = of->beside || by->beside;
        if (by->end != HISTORY_UNKNOWN && by->revision == HISTORY_UNDATED) {
            of->order = (uint32_t)(h->tables.count + one->key);
        }
        if (!first && one[-1].action == one->action && one->reads && newest->reads) {
            fork_off(one, newest, of);
        }
        newest = first || one[-1].action != one->action || !one->vague ? one : newest;
    }
    return h->subjects != NULL;
}

bool history_is_forked(history *h, history_answer *answer)
{
    for (size_t i = 0; i < h->access_count && answer->verdict == HISTORY_KEPT; i++) {
        uint32_t key = h->accesses[i].key;

        if (h->subjects[key].forked != NOBODY) {
            history_break(answer, "several values of key %.200s were found at once", h->keys.texts[key]);
            history_blame(h, answer, h->subjects[key].forked);
        }
    }
    return answer->verdict != HISTORY_KEPT;
}
