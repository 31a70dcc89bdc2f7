/* Whether a table kept its word. By the name that a failing run prints:
 *
 *   invariant  of the core, after every event
 *   redo       a core takes back what it had written, after every crash
 *   durable    PRIMARY_LAZY: a replica is as far after a crash as it had said, unless its disk was lost
 *   once       each request has one answer; a write has one version, but for those that were lost
 *   validity   only what was written is read
 *   status     a mode does what it can, and refuses what it cannot
 *   prefix     PRIMARY_*: a table after the same last change is the same everywhere, at any time
 *   atomic     PRIMARY_*: who finds one write of a request finds its other one, or what replaced that
 *   session    who sends its token sees what it has seen
 *   age        what was answered longer ago than an answer says is in it
 *   linear     eager modes: strong reads and writes have one order for each key, that of real time
 *   lost       eager modes: nothing acknowledged is gone. PRIMARY_LAZY: exactly what was told to be lost
 *              ANY_LAZY: nothing acknowledged is gone that no other write replaced; sums are right
 *   back       ANY_LAZY: what a write replaced, or deleted, does not come back
 *   live       once all is healed, all is answered, and all copies are equal
 *
 * In the lazy modes all reads are tried as if they were strong. Over many seeds that must go wrong, or
 * the search for an order would find nothing in the eager ones either. */
#include "world.h"

#include "extras/tables/history/linear.h"

#include <inttypes.h>
#include <string.h>

enum { STEPS_MOST = 100000 };

static bool is_eager(const tw_world *w)
{
    return w->mode == TB_PRIMARY_EAGER || w->mode == TB_ANY_EAGER;
}

static bool has_primary(const tw_world *w)
{
    return w->mode == TB_PRIMARY_EAGER || w->mode == TB_PRIMARY_LAZY;
}

static bool is_before(tb_version a, tb_version b)
{
    return a.number < b.number || (a.number == b.number && a.replica < b.replica && b.replica != TB_NOBODY);
}

/* --- while it runs -------------------------------------------------------------------------------- */

void tw_probe(tw_replica *r)
{
    tw_world *w = r->world;
    tw_state now = {0};

    if (w->mode == TB_ANY_LAZY && w->merge != TB_LAST) {
        return; /* it has no versions to learn */
    }
    tw_read_all(r, "k");
    if (!w->was_read || !has_primary(w)) {
        return;
    }
    now.digest = w->core->digest(r->core);
    now.number = w->token.seen[0];
    now.epoch = w->mode == TB_PRIMARY_LAZY ? w->token.epoch : 0; /* eager: nobody takes a number back */
    for (uint32_t i = 0; i < w->state_count; i++) {
        if (w->states[i].number == now.number && w->states[i].epoch == now.epoch) {
            if (w->states[i].digest != now.digest) {
                tw_fail(w, "prefix", "replica %" PRIu32 " has another table after change %" PRIu64 " of epoch %" PRIu64,
                        r->id, now.number, now.epoch);
            }
            return;
        }
    }
    if (w->state_count < TW_STATES) {
        w->states[w->state_count++] = now;
    }
}

bool tw_is_settled(tw_world *w)
{
    const tb_view *view = &w->views[w->epoch];
    uint64_t digest = w->core->digest(w->replicas[0].core);

    if (view->count != w->count || (has_primary(w) && view->primary == TB_NOBODY)) {
        return false;
    }
    for (uint32_t i = 0; i < w->count; i++) {
        if (view->members[i].joining || w->replicas[i].epoch != w->epoch ||
            w->core->digest(w->replicas[i].core) != digest) {
            return false;
        }
    }
    return true;
}

/* --- an order of what clients saw ----------------------------------------------------------------- */

bool tw_touches(const tw_op *op, uint32_t key)
{
    return op->key == key || op->also == key;
}

/* A weak read of a copy that does not know yet what was valid may show a try of a write that does not count: the same
 * value, with another version. A compare-and-set from there fails, whatever the key has. */
static bool knew_another_try(const tw_world *w, const tw_op *op)
{
    const tb_version *counts = &w->versions[op->expected.value];

    return w->mode == TB_ANY_EAGER && op->kind == TB_CAS && op->status == CAIRN_E_MISMATCH &&
           op->expected.value != TW_ABSENT &&
           (counts->number != op->expected.version.number || counts->replica != op->expected.version.replica);
}

/* false: it says nothing about the key. */
static bool make_item(const tw_world *w, const tw_op *op, uint32_t key, linear_item *item)
{
    uint32_t number = (uint32_t)(op - w->ops);

    *item = (linear_item){.process = op->client, .begin = op->begin, .end = op->end, .value = number};
    if (!op->writes) {
        if ((!op->all && op->key != key) || (is_eager(w) && op->level != TB_STRONG) ||
            (op->status != CAIRN_OK && op->status != CAIRN_E_NOT_FOUND)) {
            return false;
        }
        item->kind = LINEAR_GET;
        item->value = op->found[key].count > 0 ? op->found[key].each[0].value : LINEAR_NONE;
        return true;
    }
    if (!tw_touches(op, key) || (op->status == CAIRN_E_ROLLBACK && op->tries == 1)) {
        return false;
    }
    if (key == op->also && op->kind == TB_CAS && op->status == CAIRN_E_MISMATCH) {
        return false; /* it was not written */
    }
    if (knew_another_try(w, op)) {
        return false;
    }
    item->unknown = op->status == CAIRN_E_ROLLBACK;
    item->kind = op->kind == TB_CAS && key == op->key ? LINEAR_CAS : LINEAR_PUT;
    item->value = op->kind == TB_DELETE ? LINEAR_NONE : number;
    item->expected = op->expected.value;
    item->done = op->status == CAIRN_OK;
    return true;
}

/* The final read is one more. */
static linear_verdict look_for_order(const tw_world *w, uint32_t key)
{
    linear_item items[TW_OPS + 1];
    size_t count = 0;
    uint64_t steps = STEPS_MOST;
    linear_item last = {.kind = LINEAR_GET, .begin = w->moment + 1, .end = w->moment + 2};

    for (uint32_t i = 1; i <= w->op_count; i++) {
        count += make_item(w, &w->ops[i], key, &items[count]) ? 1 : 0;
    }
    for (uint32_t i = 0; i < w->held_count; i++) {
        last.value = w->held[i].key == key ? w->held[i].found.value : last.value;
    }
    items[count++] = last;
    linear_sort(items, count);
    return linear_search(items, count, LINEAR_NONE, &steps);
}

static void judge_order(tw_world *w)
{
    for (uint32_t key = 0; key < TW_SHARED; key++) {
        w->totals->histories++;
        if (look_for_order(w, key) == LINEAR_NO) {
            w->totals->not_linear++;
            if (is_eager(w)) {
                tw_fail(w, "linear", "what clients saw of k%" PRIu32 " has no order", key);
            }
        }
    }
}

/* --- what is gone --------------------------------------------------------------------------------- */

static const tw_found *held(const tw_world *w, uint32_t key)
{
    for (uint32_t i = 0; i < w->held_count; i++) {
        if (w->held[i].key == key) {
            return &w->held[i].found;
        }
    }
    return NULL;
}

/* A delete has no value, and is known by its version. */
bool tw_was_told(const tw_world *w, uint32_t write)
{
    for (uint32_t i = 0; i < w->loss_count; i++) {
        const tw_loss *loss = &w->losses[i];

        if (loss->deletes ? tw_touches(&w->ops[write], loss->key) && loss->version.number == w->versions[write].number
                          : loss->value == write) {
            return true;
        }
    }
    return false;
}

/* The disk is gone that had it, and maybe had it alone. */
bool tw_went_with_disk(const tw_world *w, const tw_op *op)
{
    return !is_eager(w) && w->replicas[op->by].generation != op->generation;
}

static bool was_told_as(const tw_world *w, uint32_t write, uint64_t number)
{
    for (uint32_t i = 0; i < w->loss_count; i++) {
        if (w->losses[i].value == write && w->losses[i].version.number == number) {
            return true;
        }
    }
    return false;
}

/* A write that is asked for again is done again only if the first one was lost. */
static void judge_once(tw_world *w)
{
    for (uint32_t i = 0; i < w->count; i++) {
        if (w->replicas[i].generation > 1) {
            return; /* what was lost with its disk was not told */
        }
    }
    for (uint32_t i = 1; i <= w->op_count; i++) {
        uint32_t left = 0;

        for (uint32_t n = 0; n < w->numbers[i].count; n++) {
            left += was_told_as(w, i, w->numbers[i].each[n]) ? 0 : 1;
        }
        if (left > 1) {
            tw_fail(w, "once", "operation %" PRIu32 " was done %" PRIu32 " times", i, left);
        }
    }
}

static void judge_own_keys(tw_world *w)
{
    for (uint32_t i = 1; i <= w->op_count; i++) {
        const tw_op *op = &w->ops[i];
        bool told = tw_was_told(w, i);
        bool there = op->key < TW_SHARED || held(w, op->key) != NULL;

        if (op->writes && op->status == CAIRN_OK && !there && !told && !tw_went_with_disk(w, op)) {
            tw_fail(w, "lost", "the value of operation %" PRIu32 " was acknowledged by %" PRIu32 ", and is gone", i,
                    op->by);
        }
        if (op->writes && op->key >= TW_SHARED && there && told && op->tries == 1) {
            tw_fail(w, "lost", "the value of operation %" PRIu32 " is told to be lost, and is there", i);
        }
    }
    if (is_eager(w) && w->loss_count > 0) {
        tw_fail(w, "lost", "an eager table tells that it lost something");
    }
}

/* --- what a client had seen, and what was old ----------------------------------------------------- */

/* Is what this read found of the key older than what that write did, as this version? */
static bool is_older(const tw_world *w, const tw_op *read, uint32_t key, uint32_t write, tb_version version)
{
    const tw_values *values = &read->found[key];

    if (version.number == 0 || (values->count > 0 && values->each[0].value == write)) {
        return false;
    }
    if (values->count > 0) {
        return is_before(values->each[0].version, version);
    }
    for (uint32_t i = 1; i <= w->op_count; i++) { /* is there a delete that it may have seen? */
        const tw_op *op = &w->ops[i];

        if (op->kind == TB_DELETE && tw_touches(op, key) && op->begin < read->end &&
            (op->tries > 1 || w->versions[i].number == 0 || !is_before(w->versions[i], version))) {
            return false;
        }
    }
    return true;
}

static bool lacks(const tw_world *w, const tw_op *read, uint32_t key, uint32_t write)
{
    return w->mode == TB_ANY_LAZY && w->merge != TB_LAST ? tw_lacks(w, read, key, write)
                                                         : is_older(w, read, key, write, w->versions[write]);
}

static void judge_session(tw_world *w, const tw_op *op, uint32_t key)
{
    uint32_t before = op->before[key].value;

    /* A write that a failover has lost, and that was asked for again, has another version then: that
     * counts which the client has seen. */
    if (op->level == TB_SESSION && before != 0 &&
        (w->mode == TB_PRIMARY_LAZY ? is_older(w, op, key, before, op->before[key].version)
                                    : lacks(w, op, key, before))) {
        tw_fail(w, "session", "operation %d sees k%" PRIu32 " older than its client had, which is operation %" PRIu32,
                (int)(op - w->ops), key, before);
    }
}

static void judge_age(tw_world *w, const tw_op *op, uint32_t key)
{
    uint64_t age = op->age < UINT64_MAX / 2 ? op->age + op->age / 16 + 2 : UINT64_MAX; /* clocks differ */

    for (uint32_t i = 1; i <= w->op_count && op->level != TB_STRONG && age < op->answered_at; i++) {
        const tw_op *write = &w->ops[i];

        if (write->writes && !w->untold && write->status == CAIRN_OK && tw_touches(write, key) &&
            write->answered_at < op->answered_at - age && !tw_was_told(w, i) && !tw_went_with_disk(w, write) &&
            lacks(w, op, key, i)) {
            tw_fail(w, "age", "operation %d, %" PRIu64 " us old, does not have operation %" PRIu32 " of k%" PRIu32,
                    (int)(op - w->ops), op->age, i, key);
        }
    }
}

/* Has this read found the key as it was before record `number`? */
static bool is_before_record(const tw_world *w, const tw_op *read, uint32_t key, uint64_t number)
{
    if (read->found[key].count > 0) {
        return read->found[key].each[0].version.number < number;
    }
    for (uint32_t i = 1; i <= w->op_count; i++) { /* a later delete? One that was repeated had several versions */
        const tw_op *op = &w->ops[i];

        if (op->kind == TB_DELETE && op->key == key && op->begin < read->end &&
            (op->tries > 1 || w->versions[i].number == 0 || w->versions[i].number > number)) {
            return false;
        }
    }
    return true;
}

static void judge_request(tw_world *w, const tw_op *read, uint32_t key)
{
    const tw_found *found = &read->found[key].each[0];
    const tw_op *write = &w->ops[read->found[key].count > 0 ? found->value : 0];
    uint32_t other = write->key == key ? write->also : write->key;

    if (read->found[key].count > 0 && other != TW_NO_KEY && other < TW_SHARED &&
        is_before_record(w, read, other, found->version.number)) {
        tw_fail(w, "atomic",
                "operation %d finds what operation %" PRIu32 " wrote to k%" PRIu32 ", and not to k%" PRIu32,
                (int)(read - w->ops), found->value, key, other);
    }
}

static void judge_reads(tw_world *w)
{
    for (uint32_t i = 1; i <= w->op_count; i++) {
        const tw_op *op = &w->ops[i];

        for (uint32_t key = 0; key < TW_SHARED && op->all && has_primary(w) && op->status == CAIRN_OK; key++) {
            judge_request(w, op, key);
        }
        for (uint32_t key = 0; key < TW_SHARED && !op->writes; key++) {
            if ((op->all || op->key == key) && (op->status == CAIRN_OK || op->status == CAIRN_E_NOT_FOUND)) {
                judge_session(w, op, key);
                judge_age(w, op, key);
            }
        }
    }
}

void tw_judge(tw_world *w)
{
    tw_read_all(&w->replicas[0], "");
    if (!w->was_read) {
        tw_fail(w, "live", "replica 0 does not answer a read when all is healed");
        return;
    }
    if (w->merge != TB_COUNTER && w->merge != TB_SET) {
        judge_order(w);
    }
    if (w->mode == TB_ANY_LAZY) {
        tw_judge_merged(w);
    } else {
        judge_own_keys(w);
        judge_once(w);
    }
    judge_reads(w);
}
