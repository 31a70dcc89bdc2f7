/* Linearizable, of a history without revisions: an order is looked for by what was found. */
#include "extras/tables/history/linear.h"
#include "extras/tables/history/parts.h"

#include <stdio.h>
#include <stdlib.h>

#define STEPS (UINT64_C(500) * 1000 * 1000)

typedef struct judging {
    history *h;
    history_answer *answer;
    names values; /* their digests; the first one stands for none */
    linear_item *items;
    uint64_t steps;
} judging;

static void undecided(const judging *j, const char *what, uint64_t line)
{
    j->answer->verdict = HISTORY_UNDECIDED;
    (void)snprintf(j->answer->why, sizeof j->answer->why, what, (unsigned long long)line);
}

static bool number_of(judging *j, bool is_there, bool is_known, cairn_digest value, uint32_t *number)
{
    char text[CAIRN_DIGEST_TEXT_BYTES] = "";

    if (is_there && !is_known) {
        return false;
    }
    if (is_there) {
        cairn_digest_print(value, text);
    }
    if (!names_number(&j->values, text, number)) {
        j->answer->verdict = HISTORY_NO_MEMORY;
        return false;
    }
    return true;
}

/* false: a value is not known, or there is no memory. */
static bool item_of(judging *j, const access *one, linear_item *item)
{
    const action *by = &j->h->actions[one->action];

    *item = (linear_item){.kind = LINEAR_GET,
                          .done = true,
                          .unknown = by->end == HISTORY_UNKNOWN,
                          .process = one->action,
                          .begin = by->begin,
                          .end = by->end};
    if (one->reads && !number_of(j, one->found, one->has_old, one->old, &item->value)) {
        return false;
    }
    if (one->writes) {
        item->kind = one->reads ? LINEAR_CAS : LINEAR_PUT;
        item->expected = item->value;
        return number_of(j, !one->deletes, one->has_value, one->value, &item->value);
    }
    return true;
}

static void explain(judging *j, uint32_t key, size_t count)
{
    history_answer *answer = j->answer;
    linear_span span;

    if (!linear_narrow(j->items, count, &span)) {
        answer->verdict = HISTORY_NO_MEMORY;
        return;
    }
    history_break(answer, "key %.200s: no order of these operations fits their times and what they found%s",
                  j->h->keys.texts[key], span.from == 0 ? "" : ", whatever was before");
    for (size_t i = 0; i < count; i++) {
        if (linear_is_told(j->items, count, &j->items[i], &span)) {
            history_blame(j->h, answer, j->items[i].process);
        }
    }
}

/* The accesses to one key. */
static void judge(judging *j, const access *first, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (!item_of(j, &first[i], &j->items[i])) {
            if (j->answer->verdict == HISTORY_KEPT) {
                undecided(j, "line %llu lacks a value, and others lack revisions", j->h->actions[first[i].action].line);
            }
            return;
        }
    }
    linear_sort(j->items, count);
    uint64_t bytes = j->h->search_bytes == 0 ? LINEAR_BYTES : j->h->search_bytes;
    switch (linear_search_within(j->items, count, LINEAR_NONE, &j->steps, bytes)) {
    case LINEAR_YES:
        break;
    case LINEAR_NO:
        explain(j, first->key, count);
        break;
    case LINEAR_UNDECIDED:
        undecided(j,
                  j->steps == 0
                      ? "too many operations at once on the key of line %llu"
                      : "too many operations at once on the key of line %llu: the search needs more than --memory",
                  j->h->actions[first->action].line);
        break;
    case LINEAR_NO_MEMORY:
        j->answer->verdict = HISTORY_NO_MEMORY;
    }
}

void history_by_values(history *h, history_answer *answer)
{
    judging j = {.h = h, .answer = answer, .steps = STEPS, .items = calloc(h->access_count + 1, sizeof *j.items)};
    uint32_t none;

    if (j.items == NULL || !names_number(&j.values, "", &none)) {
        answer->verdict = HISTORY_NO_MEMORY;
    } else if (history_one_clock(h, answer)) {
        for (size_t from = 0, to; from < h->access_count && answer->verdict == HISTORY_KEPT; from = to) {
            for (to = from; to < h->access_count && h->accesses[to].key == h->accesses[from].key; to++) {
            }
            judge(&j, &h->accesses[from], to - from);
        }
    }
    names_free(&j.values);
    free(j.items);
}
