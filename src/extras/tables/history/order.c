/* Revisions must rise as time goes by. What an operation found and wrote is compared with what had
 * ended before it began: for a session, with what its client had done; for linearizability, with
 * what all had done on the same key.
 *
 * The four guarantees of a session (Terry and others, 1994):
 *
 *   read your writes     a key is found as the client wrote it, or newer
 *   monotonic reads      a key is found as the client found it, or newer
 *   monotonic writes     what it writes comes after what it wrote
 *   writes follow reads  what it writes comes after what it found
 *
 * The last two are about the store as a whole, and so about all keys together. A table whose keys
 * have versions of their own is looked at key by key.
 *
 * The same rules for all clients as if they were one, on each key, make it linearizable: sorted by
 * their versions, each write before those who found it, the operations are in an order that fits
 * their times. One that has read before it wrote must have found the version just before its own. */
#include "extras/tables/history/parts.h"

#include <stdio.h>
#include <stdlib.h>

typedef struct rules {
    const char *read_writes, *read_reads, *write_writes, *write_reads;
} rules;

typedef struct point {
    uint32_t client, clock; /* 0 for all together */
    uint32_t key;           /* or the order of its versions, for all keys of that order together */
    uint64_t time;
    const access *access;
} point;

/* What was done so far: the newest versions. */
typedef struct past {
    const access *written, *found;
} past;

typedef struct sweep {
    history *h;
    history_answer *answer;
    const rules *names;
    point *begins, *ends; /* the same accesses, in two orders */
    size_t count;
    bool reads, writes; /* which are judged */
} sweep;

static int by_time(const void *left, const void *right)
{
    const point *a = left;
    const point *b = right;

    if (a->client != b->client) {
        return a->client < b->client ? -1 : 1;
    }
    if (a->clock != b->clock) {
        return a->clock < b->clock ? -1 : 1;
    }
    if (a->key != b->key) {
        return a->key < b->key ? -1 : 1;
    }
    if (a->time != b->time) {
        return a->time < b->time ? -1 : 1;
    }
    return (a->access > b->access) - (a->access < b->access);
}

static bool is_together(const point *a, const point *b)
{
    return a->client == b->client && a->clock == b->clock && a->key == b->key;
}

static void remember(past *before, const access *one)
{
    if (one->writes && (before->written == NULL || one->made > before->written->made)) {
        before->written = one;
    }
    if (one->reads && !one->vague && !one->at_most && (before->found == NULL || one->seen > before->found->seen)) {
        before->found = one;
    }
}

static void blame(const sweep *s, const access *before, const access *one)
{
    history_blame(s->h, s->answer, before->action);
    history_blame(s->h, s->answer, one->action);
}

static void judge_read(const sweep *s, const past *before, const access *one)
{
    const char *key = s->h->keys.texts[one->key];
    char then[STAMP_TEXT];
    char now[STAMP_TEXT];

    (void)history_stamp(s->h, one->seen, now);
    if (before->written != NULL && before->written->made > one->seen) {
        history_break(s->answer, "%skey %.200s was written at revision %s, and then found as of revision %s",
                      s->names->read_writes, key, history_stamp(s->h, before->written->made, then), now);
        blame(s, before->written, one);
    } else if (before->found != NULL && before->found->seen > one->seen) {
        history_break(s->answer, "%skey %.200s was found as of revision %s, and then as of revision %s",
                      s->names->read_reads, key, history_stamp(s->h, before->found->seen, then), now);
        blame(s, before->found, one);
    }
}

static void judge_write(const sweep *s, const past *before, const access *one)
{
    char then[STAMP_TEXT];
    char now[STAMP_TEXT];

    (void)history_stamp(s->h, one->made, now);
    if (before->written != NULL && before->written->made > one->made) {
        history_break(s->answer, "%srevision %s was made, and then the earlier revision %s", s->names->write_writes,
                      history_stamp(s->h, before->written->made, then), now);
        blame(s, before->written, one);
    } else if (before->found != NULL && before->found->seen >= one->made) {
        history_break(s->answer, "%srevision %s was found before revision %s was made", s->names->write_reads,
                      history_stamp(s->h, before->found->seen, then), now);
        blame(s, before->found, one);
    }
}

static void go_through(const sweep *s)
{
    past before = {0};
    size_t ended = 0;

    for (size_t i = 0; i < s->count && s->answer->verdict == HISTORY_KEPT; i++) {
        const point *now = &s->begins[i];

        if (i == 0 || !is_together(now, now - 1)) {
            before = (past){0};
            ended = i; /* both lists have the same groups at the same places */
        }
        while (ended < s->count && is_together(&s->ends[ended], now) && s->ends[ended].time < now->time) {
            remember(&before, s->ends[ended++].access);
        }
        if (s->reads && now->access->reads && !now->access->vague) {
            judge_read(s, &before, now->access);
        }
        if (s->writes && now->access->writes && s->answer->verdict == HISTORY_KEPT) {
            judge_write(s, &before, now->access);
        }
    }
}

static void collect(sweep *s, bool by_client, bool by_key)
{
    const history *h = s->h;

    s->count = 0;
    for (size_t i = 0; i < h->access_count; i++) {
        const access *one = &h->accesses[i];
        const action *by = &h->actions[one->action];

        if (by->end != HISTORY_UNKNOWN) {
            point *begin = &s->begins[s->count];

            *begin = (point){by_client ? by->client : 0, by->clock, by_key ? one->key : h->subjects[one->key].order,
                             by->begin, one};
            s->ends[s->count] = *begin;
            s->ends[s->count++].time = by->end;
        }
    }
    if (s->count > 1) {
        qsort(s->begins, s->count, sizeof *s->begins, by_time);
        qsort(s->ends, s->count, sizeof *s->ends, by_time);
    }
}

static bool prepare(sweep *s)
{
    s->begins = calloc(s->h->access_count + 1, sizeof *s->begins);
    s->ends = calloc(s->h->access_count + 1, sizeof *s->ends);
    if (s->begins == NULL || s->ends == NULL) {
        s->answer->verdict = HISTORY_NO_MEMORY;
    }
    return s->answer->verdict == HISTORY_KEPT;
}

static void release(const sweep *s)
{
    free(s->begins);
    free(s->ends);
}

void history_session(history *h, history_answer *answer)
{
    static const rules all = {"read your writes: ", "monotonic reads: ", "monotonic writes: ", "writes follow reads: "};
    sweep s = {.h = h, .answer = answer, .names = &all, .reads = true};

    if (prepare(&s)) {
        collect(&s, true, true);
        go_through(&s);
        s.reads = false;
        s.writes = true;
        collect(&s, true, false);
        go_through(&s);
    }
    release(&s);
}

/* Who read and wrote at one moment has found the version before its own. */
static void find_lost(history *h, history_answer *answer)
{
    for (size_t i = 0; i < h->access_count && answer->verdict == HISTORY_KEPT; i++) {
        const access *one = &h->accesses[i];

        if (!one->reads || !one->writes || one->vague || h->actions[one->action].end == HISTORY_UNKNOWN) {
            continue;
        }
        size_t at = history_version(h, one->key, one->made - 1);
        char made[STAMP_TEXT];
        char seen[STAMP_TEXT];
        char there[STAMP_TEXT];

        (void)history_stamp(h, one->made, made);
        (void)history_stamp(h, one->seen, seen);

        if (history_has_version(h, one->key, at) && h->versions[at - 1].revision > one->seen) {
            history_break(answer,
                          "key %.200s was replaced at revision %s as if it were of revision %s, and was of revision %s",
                          h->keys.texts[one->key], made, seen, history_stamp(h, h->versions[at - 1].revision, there));
            history_blame(h, answer, h->versions[at - 1].shown);
            history_blame(h, answer, one->action);
        } else if (one->seen >= one->made) {
            history_break(answer, "key %.200s was found as of revision %s to make revision %s", h->keys.texts[one->key],
                          seen, made);
            history_blame(h, answer, one->action);
        }
    }
}

bool history_one_clock(const history *h, history_answer *answer)
{
    for (size_t i = 1; i < h->access_count; i++) {
        const access *one = &h->accesses[i];

        if (one->key == one[-1].key && h->actions[one->action].clock != h->actions[one[-1].action].clock) {
            answer->verdict = HISTORY_UNDECIDED;
            (void)snprintf(answer->why, sizeof answer->why, "the operations on key %.200s have times of several clocks",
                           h->keys.texts[one->key]);
            return false;
        }
    }
    return true;
}

void history_linearizable(history *h, history_answer *answer)
{
    static const rules all = {"", "", "", ""};
    sweep s = {.h = h, .answer = answer, .names = &all, .reads = true, .writes = true};

    if (!history_is_forked(h, answer) && history_one_clock(h, answer) && prepare(&s)) {
        collect(&s, false, true);
        go_through(&s);
        find_lost(h, answer);
    }
    release(&s);
}
