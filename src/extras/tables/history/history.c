/* Operations are taken in, and answers are put together. */
#include "extras/tables/history/parts.h"

#include "foundation/base/array.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define NAME_OVERHEAD 64 /* bytes: malloc, the list and the hash table */

history *history_new(void)
{
    return calloc(1, sizeof(history));
}

void history_free(history *h)
{
    if (h != NULL) {
        names_free(&h->keys);
        names_free(&h->clients);
        names_free(&h->clocks);
        names_free(&h->tables);
        names_free(&h->elements);
        free(h->members);
        free(h->aborted);
        free(h->subjects);
        free(h->stamps);
        free(h->actions);
        free(h->accesses);
        free(h->versions);
        free(h->lines);
        free(h);
    }
}

static bool add_list(history *h, history_list from, piece *to)
{
    *to = (piece){(uint32_t)h->member_count, from.elements == NULL ? 0 : (uint32_t)from.count};
    h->has_lists = h->has_lists || from.elements != NULL;
    for (size_t i = 0; from.elements != NULL && i < from.count; i++) {
        if (!CAIRN_RESERVE(h->members, h->member_room, h->member_count + 1) ||
            !names_number(&h->elements, from.elements[i], &h->members[h->member_count])) {
            return false;
        }
        h->member_count++;
    }
    return true;
}

static bool keep_access(access **list, size_t *count, uint32_t *room, const access *one)
{
    access *added = CAIRN_APPEND(*list, *count, *room);

    if (added != NULL) {
        *added = *one;
    }
    return added != NULL;
}

static bool add_access(history *h, uint32_t number, const history_op *op, const history_access *from)
{
    access one = {.action = number,
                  .reads = from->reads,
                  .found = from->found,
                  .writes = from->writes,
                  .deletes = from->deletes,
                  .seen = from->found ? from->seen : 0,
                  .seen_by = from->found ? from->seen_by : 0,
                  .made = op->revision == HISTORY_UNDATED ? from->made : op->revision,
                  .made_by = op->revision == HISTORY_UNDATED ? from->made_by : 0,
                  .has_old = from->old.text != NULL,
                  .has_value = from->value.text != NULL,
                  .has_list = from->list.elements != NULL,
                  .appends = from->appended.count > 0};

    if (!names_number(&h->keys, from->key, &one.key) || !add_list(h, from->list, &one.list) ||
        !add_list(h, from->appended, &one.appended)) {
        return false;
    }
    if (one.has_old) {
        one.old = cairn_digest_of(from->old.text, from->old.bytes);
    }
    if (one.has_value) {
        one.value = cairn_digest_of(from->value.text, from->value.bytes);
    }
    return from->aborted ? keep_access(&h->aborted, &h->aborted_count, &h->aborted_room, &one)
                         : keep_access(&h->accesses, &h->access_count, &h->access_room, &one);
}

bool history_add(history *h, const history_op *op)
{
    action one = {.line = op->line, .begin = op->begin, .end = op->end, .revision = op->revision, .beside = op->beside};

    if (!CAIRN_RESERVE(h->actions, h->action_room, h->action_count + 1) ||
        !names_number(&h->clients, op->client, &one.client) || !names_number(&h->clocks, op->clock, &one.clock)) {
        return false;
    }
    bool undated = false;
    for (size_t i = 0; i < op->count; i++) {
        const history_access *by = &op->accesses[i];

        one.writes = one.writes || by->writes;
        undated = undated || (by->found && by->seen == HISTORY_UNDATED) ||
                  (by->writes && op->end != HISTORY_UNKNOWN && op->revision == HISTORY_UNDATED && by->made == 0);
        if (!names_number(&h->tables, by->table == NULL ? "" : by->table, &one.table) ||
            !add_access(h, (uint32_t)h->action_count, op, by)) {
            return false;
        }
    }
    h->undated = undated && h->undated == 0 ? op->line : h->undated;
    h->actions[h->action_count++] = one;
    return true;
}

size_t history_operations(const history *h)
{
    return h->action_count - h->replaced_count;
}

/* Arrays grow by doubling, and a check builds others of about their size. */
uint64_t history_bytes(const history *h)
{
    const names *all[] = {&h->keys, &h->clients, &h->clocks, &h->tables, &h->elements};
    uint64_t bytes = 3 * (h->action_count * sizeof(action) + (h->access_count + h->aborted_count) * sizeof(access) +
                          h->member_count * sizeof *h->members);

    for (size_t i = 0; i < sizeof all / sizeof all[0]; i++) {
        bytes += all[i]->text_bytes + all[i]->count * NAME_OVERHEAD;
    }
    return bytes;
}

void history_limit_search(history *h, uint64_t bytes)
{
    h->search_bytes = bytes;
}

void history_break(history_answer *answer, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(answer->why, sizeof answer->why, format, arguments);
    va_end(arguments);
    answer->verdict = HISTORY_BROKEN;
    answer->count = 0;
}

void history_blame(history *h, history_answer *answer, uint32_t number)
{
    uint64_t line = h->actions[number].line;

    if (answer->count == 0 || h->lines[answer->count - 1] != line) {
        h->lines[answer->count++] = line;
    }
    answer->lines = h->lines;
}

static int by_line(const void *left, const void *right)
{
    uint64_t a = *(const uint64_t *)left;
    uint64_t b = *(const uint64_t *)right;

    return (a > b) - (a < b);
}

static void check_by_revisions(history *h, history_model model, history_answer *answer)
{
    static void (*const models[])(history *, history_answer *) = {
        [HISTORY_LINEARIZABLE] = history_linearizable,
        [HISTORY_SESSION] = history_session,
        [HISTORY_PREFIX] = history_prefix,
        [HISTORY_SERIALIZABLE] = history_serializable,
    };

    *answer = h->flaw;
    if (answer->verdict == HISTORY_BROKEN) { /* another check may have used the room for lines */
        memcpy(h->lines, h->flaw_lines, answer->count * sizeof *h->lines);
    }
    if (h->undated != 0 && model == HISTORY_LINEARIZABLE) {
        history_by_values(h, answer);
    } else if (h->undated != 0) {
        answer->verdict = HISTORY_UNDECIDED;
        (void)snprintf(answer->why, sizeof answer->why, "line %llu lacks a revision", (unsigned long long)h->undated);
    } else if (answer->verdict == HISTORY_KEPT) {
        models[model](h, answer);
    }
}

void history_check(history *h, history_model model, history_answer *answer)
{
    *answer = (history_answer){.verdict = HISTORY_NO_MEMORY};
    if (!h->ready && !history_prepare(h)) {
        return;
    }
    if (!h->ready) {
        memcpy(h->flaw_lines, h->lines, sizeof h->flaw_lines);
    }
    h->ready = true;
    answer->verdict = HISTORY_KEPT;
    if (model == HISTORY_CONVERGENT) {
        history_convergent(h, answer);
    } else if (model != HISTORY_SERIALIZABLE || !h->has_lists || !history_by_lists(h, answer)) {
        check_by_revisions(h, model, answer);
    }
    if (answer->count > 1) {
        qsort(h->lines, answer->count, sizeof *h->lines, by_line);
    }
}
