/* Judges of tables that any member writes to without asking others: what each write may and must make go.
 *
 * A disk that is lost takes with it what was not shipped. So a write that only this disk may have had is
 * not missed, and what it replaced may be there. */
#include "world.h"

#include <inttypes.h>

bool tw_in(const tw_values *values, uint32_t value)
{
    for (uint32_t i = 0; i < values->count; i++) {
        if (values->each[i].value == value) {
            return true;
        }
    }
    return false;
}

/* Can `op` have made the value of operation `value` go? */
static bool may_replace(const tw_world *w, const tw_op *op, uint32_t value)
{
    const tw_op *old = &w->ops[value];

    if (op == old || !op->writes || op->key != old->key) {
        return false;
    }
    switch (w->merge) {
    case TB_SIBLINGS:
        return op->aimed ? tw_in(&op->replaced, value) : old->begin < op->end;
    case TB_SET:
        return op->kind == TB_REMOVE && op->expected.value == value;
    case TB_LAST:
        return true;
    default:
        return false;
    }
}

static bool can_be_gone(const tw_world *w, uint32_t value, uint64_t before)
{
    for (uint32_t i = 1; i <= w->op_count; i++) {
        if (w->ops[i].begin < before && may_replace(w, &w->ops[i], value)) {
            return true;
        }
    }
    return false;
}

/* A client's own adds are positive, so a sum without them is too small. */
static bool sum_lacks(const tw_world *w, const tw_op *read, uint32_t key)
{
    uint64_t own = 0;

    for (uint32_t i = 1; i <= w->op_count; i++) {
        const tw_op *op = &w->ops[i];

        if (op->client == read->client && op->status == CAIRN_E_ROLLBACK && op->end < read->begin) {
            own = 0; /* it began anew, without a token */
        }
        if (op->writes && op->client == read->client && op->key == key && op->status == CAIRN_OK &&
            op->end < read->begin && !tw_went_with_disk(w, op)) {
            own += i;
        }
    }
    return (read->found[key].count > 0 ? read->found[key].each[0].value : 0) < own;
}

bool tw_lacks(const tw_world *w, const tw_op *read, uint32_t key, uint32_t write)
{
    const tw_op *op;

    if (w->merge == TB_COUNTER) { /* its values are sums, and no operations */
        return read->level == TB_SESSION && sum_lacks(w, read, key);
    }
    op = &w->ops[write];
    if (op->kind == TB_DELETE || op->kind == TB_REMOVE) {
        for (uint32_t i = 0; i < op->replaced.count; i++) {
            if (op->tries == 1 && w->ops[op->replaced.each[i].value].tries == 1 &&
                tw_in(&read->found[key], op->replaced.each[i].value)) {
                return true;
            }
        }
        return false;
    }
    return !tw_in(&read->found[key], write) && !can_be_gone(w, write, read->end);
}

/* Everything that the table has of this key. */
static tw_values values_of(const tw_world *w, uint32_t key)
{
    tw_values values = {0};

    for (uint32_t i = 0; i < w->held_count && values.count < TW_FOUND; i++) {
        if (w->held[i].key == key) {
            values.each[values.count++] = w->held[i].found;
        }
    }
    return values;
}

static void judge_sum(tw_world *w, uint32_t key)
{
    tw_values values = values_of(w, key);
    uint64_t least = 0, most = 0, sum = values.count > 0 ? values.each[0].value : 0;

    for (uint32_t i = 1; i <= w->op_count; i++) {
        const tw_op *op = &w->ops[i];

        if (op->writes && op->key == key) {
            bool sure = op->status == CAIRN_OK && !tw_went_with_disk(w, op);
            bool again = op->tries > 1 && op->first_generation != op->generation; /* before and after the loss */

            least += sure ? i : 0;
            most += op->status == CAIRN_OK || op->tries > 1 ? i : 0;
            most += again ? i : 0;
        }
    }
    if (sum < least || sum > most) {
        tw_fail(w, "lost", "the sum of k%" PRIu32 " is %" PRIu64 ", and not %" PRIu64 " to %" PRIu64, key, sum, least,
                most);
    }
}

static void judge_write(tw_world *w, uint32_t number)
{
    const tw_op *op = &w->ops[number];
    tw_values values = values_of(w, op->key);
    bool there = tw_in(&values, number);
    bool sure = op->status == CAIRN_OK && !tw_went_with_disk(w, op);

    if ((op->kind == TB_PUT || op->kind == TB_ADD) && sure && !there && !tw_was_told(w, number) &&
        !can_be_gone(w, number, UINT64_MAX)) {
        tw_fail(w, "lost", "the value of operation %" PRIu32 " was acknowledged by %" PRIu32 ", and is gone", number,
                op->by);
    }
    for (uint32_t i = 0; i < op->replaced.count && sure && op->tries == 1; i++) {
        uint32_t old = op->replaced.each[i].value;

        if (w->ops[old].tries == 1 && tw_in(&values, old)) {
            tw_fail(w, "back", "operation %" PRIu32 " replaced the value of %" PRIu32 ", which is there again", number,
                    old);
        }
    }
    if (w->merge == TB_LAST && values.count > 1) {
        tw_fail(w, "back", "a key has %" PRIu32 " values where the last one wins", values.count);
    }
}

void tw_judge_merged(tw_world *w)
{
    for (uint32_t key = 0; key < TW_SHARED && w->merge == TB_COUNTER; key++) {
        judge_sum(w, key);
    }
    for (uint32_t i = 1; i <= w->op_count && w->merge != TB_COUNTER; i++) {
        if (w->ops[i].writes) {
            judge_write(w, i);
        }
    }
}
