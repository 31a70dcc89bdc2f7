/* The versions of all keys, in their order. Revisions that contradict each other are found here. */
#include "extras/tables/history/parts.h"

#include <stdlib.h>

#define COMPARE(a, b) (((a) > (b)) - ((a) < (b)))

static int by_access(const void *left, const void *right)
{
    const access *a = left;
    const access *b = right;

    return a->key != b->key ? COMPARE(a->key, b->key) : COMPARE(a->action, b->action);
}

/* Of one version its writer comes first, and then who found it. */
static int by_version(const void *left, const void *right)
{
    const version *a = left;
    const version *b = right;

    if (a->key != b->key) {
        return COMPARE(a->key, b->key);
    }
    if (a->revision != b->revision) {
        return COMPARE(a->revision, b->revision);
    }
    return a->writer != b->writer ? COMPARE(a->writer, b->writer) : COMPARE(a->shown, b->shown);
}

/* --- what was begun, and ended by another line --- */

typedef struct start {
    uint32_t client, action;
    bool known;
    uint64_t begin;
} start;

static int by_start(const void *left, const void *right)
{
    const start *a = left;
    const start *b = right;

    if (a->client != b->client) {
        return COMPARE(a->client, b->client);
    }
    if (a->begin != b->begin) {
        return COMPARE(a->begin, b->begin);
    }
    return a->known != b->known ? COMPARE(a->known, b->known) : COMPARE(a->action, b->action);
}

/* Each operation of known outcome takes the place of one of unknown outcome. */
static size_t find_replaced(const start *starts, size_t count, bool *replaced)
{
    size_t found = 0;

    for (size_t from = 0, to; from < count; from = to) {
        size_t known = 0;

        for (to = from;
             to < count && starts[to].client == starts[from].client && starts[to].begin == starts[from].begin; to++) {
            known += starts[to].known ? 1 : 0;
        }
        for (size_t i = from; i < to && known > 0 && !starts[i].known; i++, known--) {
            replaced[starts[i].action] = true;
            found++;
        }
    }
    return found;
}

static bool drop_replaced(history *h)
{
    start *starts = calloc(h->action_count + 1, sizeof *starts);
    bool *replaced = calloc(h->action_count + 1, sizeof *replaced);
    bool good = starts != NULL && replaced != NULL;
    size_t kept = 0;

    for (size_t i = 0; good && i < h->action_count; i++) {
        const action *one = &h->actions[i];

        starts[i] = (start){one->client, (uint32_t)i, one->end != HISTORY_UNKNOWN, one->begin};
    }
    if (good && h->action_count > 0) {
        qsort(starts, h->action_count, sizeof *starts, by_start);
        h->replaced_count = find_replaced(starts, h->action_count, replaced);
    }
    for (size_t i = 0; good && i < h->access_count; i++) {
        if (!replaced[h->accesses[i].action]) {
            h->accesses[kept++] = h->accesses[i];
        }
    }
    h->access_count = good ? kept : h->access_count;
    free(starts);
    free(replaced);
    return good;
}

/* --- versions --- */

static size_t collect(history *h)
{
    size_t count = 0;

    for (size_t i = 0; i < h->access_count; i++) {
        const access *one = &h->accesses[i];
        const action *by = &h->actions[one->action];

        if (by->end == HISTORY_UNKNOWN) {
            continue;
        }
        if (one->found) {
            h->versions[count++] = (version){.key = one->key,
                                             .writer = NOBODY,
                                             .shown = one->action,
                                             .has_value = one->has_old,
                                             .revision = one->seen,
                                             .value = one->old};
        }
        if (one->writes) {
            h->versions[count++] = (version){.key = one->key,
                                             .writer = one->action,
                                             .shown = one->action,
                                             .deleted = one->deletes,
                                             .has_value = one->has_value,
                                             .revision = one->made,
                                             .value = one->value};
        }
    }
    return count;
}

static void blame_both(history *h, uint32_t a, uint32_t b)
{
    history_blame(h, &h->flaw, a);
    history_blame(h, &h->flaw, b);
}

/* The same version once more: it must be the same. */
static void compare(history *h, version *known, const version *again)
{
    const char *key = h->keys.texts[known->key];
    char text[STAMP_TEXT];

    if (h->flaw.verdict != HISTORY_KEPT) {
        return;
    }
    (void)history_stamp(h, known->revision, text);
    if (known->writer != NOBODY && again->writer != NOBODY && known->writer != again->writer) {
        history_break(&h->flaw, "two operations wrote version %s of key %.200s", text, key);
        blame_both(h, known->shown, again->shown);
    } else if (known->deleted && !again->deleted) {
        history_break(&h->flaw, "key %.200s was deleted at revision %s, and found as it was then", key, text);
        blame_both(h, known->shown, again->shown);
    } else if (known->has_value && again->has_value && !cairn_digest_equal(known->value, again->value)) {
        history_break(&h->flaw, "key %.200s has two values at revision %s", key, text);
        blame_both(h, known->shown, again->shown);
    } else if (!known->has_value) {
        known->has_value = again->has_value;
        known->value = again->value;
    }
}

static void merge(history *h, size_t count)
{
    size_t kept = 0;

    for (size_t i = 0; i < count; i++) {
        version *last = kept > 0 ? &h->versions[kept - 1] : NULL;
        const version *one = &h->versions[i];

        if (last != NULL && last->key == one->key && last->revision == one->revision) {
            compare(h, last, one);
        } else {
            h->versions[kept++] = *one;
        }
    }
    h->version_count = kept;
}

/* --- revisions --- */

typedef struct change {
    uint64_t revision;
    uint32_t table, action;
} change;

static int by_change(const void *left, const void *right)
{
    const change *a = left;
    const change *b = right;

    if (a->table != b->table) {
        return COMPARE(a->table, b->table);
    }
    return a->revision != b->revision ? COMPARE(a->revision, b->revision) : COMPARE(a->action, b->action);
}

/* A store gives each revision to one operation, and so does a table with a primary. */
static bool find_doubles(history *h)
{
    change *changes = calloc(h->action_count + 1, sizeof *changes);
    size_t count = 0;

    if (changes == NULL) {
        return false;
    }
    for (size_t i = 0; i < h->action_count; i++) {
        const action *one = &h->actions[i];

        if (one->writes && one->end != HISTORY_UNKNOWN && one->revision != HISTORY_UNDATED) {
            changes[count++] = (change){one->revision, one->table, (uint32_t)i};
        }
    }
    if (count > 1) {
        qsort(changes, count, sizeof *changes, by_change);
    }
    for (size_t i = 1; i < count && h->flaw.verdict == HISTORY_KEPT; i++) {
        if (changes[i].revision == changes[i - 1].revision && changes[i].table == changes[i - 1].table) {
            char text[STAMP_TEXT];

            history_break(&h->flaw, "two operations made revision %s", history_stamp(h, changes[i].revision, text));
            blame_both(h, changes[i - 1].action, changes[i].action);
        }
    }
    free(changes);
    return true;
}

size_t history_version(const history *h, uint32_t key, uint64_t revision)
{
    size_t low = 0;
    size_t high = h->version_count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;
        const version *one = &h->versions[middle];

        if (one->key < key || (one->key == key && one->revision <= revision)) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

bool history_has_version(const history *h, uint32_t key, size_t at)
{
    return at > 0 && h->versions[at - 1].key == key;
}

/* Can the reader have found this deletion? */
static bool may_have_found(const history *h, const action *reader, const version *one)
{
    const action *writer = one->writer == NOBODY ? NULL : &h->actions[one->writer];

    return one->deleted && (writer == NULL || writer->clock != reader->clock || writer->begin <= reader->end);
}

/* Which absence was found: that of the newest deletion by then, or that of the beginning. Without a
 * revision nobody can say how new it was, only that it was not newer. */
static void date_absence(const history *h, access *one)
{
    const action *by = &h->actions[one->action];
    uint64_t then = one->writes ? one->made - 1 : by->revision;
    size_t at;

    if (by->revision != HISTORY_UNDATED && by->writes) {
        then = by->revision - 1;
    }
    at = history_version(h, one->key, then);
    while (history_has_version(h, one->key, at) && !may_have_found(h, by, &h->versions[at - 1])) {
        at--;
    }
    one->seen = history_has_version(h, one->key, at) ? h->versions[at - 1].revision : 0;
    one->at_most = one->seen != 0 && then == HISTORY_UNDATED;
}

static void date_absences(history *h)
{
    for (size_t from = 0, to; from < h->access_count; from = to) {
        uint32_t key = h->accesses[from].key;
        bool beside = false; /* a value may be older than a deletion, and be there all the same */
        bool vague = false;

        for (to = from; to < h->access_count && h->accesses[to].key == key; to++) {
            const access *one = &h->accesses[to];

            vague = vague || (one->deletes && h->actions[one->action].end == HISTORY_UNKNOWN);
            beside = beside || (one->deletes && h->subjects[key].beside);
        }
        for (size_t i = from; i < to; i++) {
            access *one = &h->accesses[i];

            one->vague = one->vague || beside;
            if (one->reads && !one->found && !beside) {
                one->vague = vague;
                date_absence(h, one);
            }
        }
    }
}

bool history_prepare(history *h)
{
    free(h->versions);
    free(h->lines);
    h->flaw = (history_answer){.verdict = HISTORY_KEPT};
    h->versions = calloc(2 * h->access_count + 1, sizeof *h->versions);
    h->lines = calloc(h->action_count + 2, sizeof *h->lines);
    if (h->versions == NULL || h->lines == NULL || !drop_replaced(h)) {
        return false;
    }
    if (h->access_count > 0) {
        qsort(h->accesses, h->access_count, sizeof *h->accesses, by_access);
    }
    if (h->aborted_count > 0) {
        qsort(h->aborted, h->aborted_count, sizeof *h->aborted, by_access);
    }
    if (h->undated != 0) {
        return true;
    }
    if (!history_count_stamps(h) || !history_find_subjects(h) || !find_doubles(h)) {
        return false;
    }
    size_t count = collect(h);
    if (count > 0) {
        qsort(h->versions, count, sizeof *h->versions, by_version);
    }
    merge(h, count);
    date_absences(h);
    return true;
}
