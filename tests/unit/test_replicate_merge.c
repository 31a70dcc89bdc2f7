/* Goal: merging what replicas have of a key is commutative, associative and idempotent, and gives what
 * they would have if each had taken every write; for every merge rule.
 * Method: random writes at four replicas, each of which reaches the others sooner or later, in the order
 * of its replica. Cells are compared as the bytes that they pack to. */
#include "extras/tables/replication/common/merge.h"
#include "support/unit.h"

#include <stdlib.h>
#include <string.h>

enum { REPLICAS = 4, WRITES = 24, ROUNDS = 1500 };

typedef struct write {
    tb_change change;
    char value[TB_NUMBER_TEXT];
    tb_dot seen[REPLICAS * WRITES];
} write;

typedef struct copy {
    tb_cell cell;
    tb_vector have;
} copy;

static uint64_t rng_state;
static write writes[WRITES];
static uint32_t write_count;
static uint64_t drops;

static uint32_t rng(uint32_t below)
{
    rng_state ^= rng_state << 13;
    rng_state ^= rng_state >> 7;
    rng_state ^= rng_state << 17;
    return (uint32_t)(rng_state >> 20) % below;
}

static void drop(void *context, const tb_part *part)
{
    (void)context, (void)part;
    drops++;
}

static void take(tb_merge rule, copy *to, const write *w)
{
    CU_ASSERT_FATAL(tb_cell_apply(rule, &to->cell, &w->change, &to->have, drop, NULL));
    CU_ASSERT_FATAL(tb_vector_raise(&to->have, &w->change.part.dot));
}

/* Also a delete, or taking a member away, of what is there. */
static void make(tb_merge rule, copy *at, uint32_t id)
{
    write *w = &writes[write_count];
    bool removes = rule != TB_COUNTER && rng(4) == 0;
    size_t bytes = tb_number_write(rule == TB_COUNTER ? (int64_t)rng(100) - 50 : rng(4), w->value);
    uint64_t number = 1;

    for (uint32_t i = 0; i < at->have.count; i++) {
        number = at->have.dots[i].number >= number ? at->have.dots[i].number + 1 : number;
    }
    w->change = (tb_change){.seen = w->seen};
    w->change.part = (tb_part){.dot = {id, 1, number}, .data = (uint8_t *)w->value, .bytes = removes ? 0 : bytes};
    w->change.part.kind = !removes ? TB_VALUE : rule == TB_LAST ? TB_GONE : (tb_part_kind)0;
    for (uint32_t i = 0; i < at->have.count && rule == TB_LAST; i++) {
        w->seen[w->change.seen_count++] = at->have.dots[i];
    }
    for (uint32_t i = 0; i < at->cell.count && rule != TB_LAST; i++) {
        const tb_part *part = &at->cell.parts[i];
        bool same = part->bytes == bytes && memcmp(part->data, w->value, bytes) == 0;
        bool goes = rule == TB_COUNTER ? part->dot.id == id : rule == TB_SET ? same : rng(4) > 0;

        if (part->kind == TB_VALUE && goes) {
            w->seen[w->change.seen_count++] = part->dot;
        }
    }
    write_count++;
    take(rule, at, w);
}

/* The next write of replica `from`, if there is one. */
static void deliver(tb_merge rule, copy *to, uint32_t from)
{
    for (uint32_t i = 0; i < write_count; i++) {
        const tb_dot *dot = &writes[i].change.part.dot;

        if (dot->id == from && !tb_vector_has(&to->have, dot)) {
            take(rule, to, &writes[i]);
            return;
        }
    }
}

static copy merged(tb_merge rule, const copy *a, const copy *b)
{
    copy result = {0};

    CU_ASSERT_FATAL(tb_cell_merge(rule, &result.cell, &result.have, &a->cell, &a->have, drop, NULL));
    for (uint32_t i = 0; i < a->have.count; i++) {
        CU_ASSERT_FATAL(tb_vector_raise(&result.have, &a->have.dots[i]));
    }
    CU_ASSERT_FATAL(tb_cell_merge(rule, &result.cell, &result.have, &b->cell, &b->have, drop, NULL));
    for (uint32_t i = 0; i < b->have.count; i++) {
        CU_ASSERT_FATAL(tb_vector_raise(&result.have, &b->have.dots[i]));
    }
    return result;
}

static void free_copy(copy *c)
{
    tb_cell_free(&c->cell);
    free(c->have.dots);
    *c = (copy){0};
}

static bool same(const copy *a, const copy *b)
{
    cairn_pack one = {0};
    cairn_pack other = {0};
    bool equal = false;

    tb_cell_save(&a->cell, &one);
    tb_cell_save(&b->cell, &other);
    equal = one.bytes == other.bytes && memcmp(one.data, other.data, one.bytes) == 0;
    free(one.data);
    free(other.data);
    return equal;
}

static void check_laws(tb_merge rule, const copy *r)
{
    copy ab = merged(rule, &r[0], &r[1]);
    copy ba = merged(rule, &r[1], &r[0]);
    copy bc = merged(rule, &r[1], &r[2]);
    copy left = merged(rule, &ab, &r[2]);
    copy right = merged(rule, &r[0], &bc);
    copy again = merged(rule, &left, &left);
    copy with_old = merged(rule, &left, &r[1]);
    copy all = merged(rule, &left, &r[3]);
    copy each = {0};

    CU_ASSERT(same(&ab, &ba));
    CU_ASSERT(same(&left, &right));
    CU_ASSERT(same(&left, &again));
    CU_ASSERT(same(&left, &with_old));
    for (uint32_t i = 0; i < write_count * REPLICAS; i++) {
        deliver(rule, &each, i % REPLICAS);
    }
    CU_ASSERT(same(&all, &each));
    for (copy *c[] = {&ab, &ba, &bc, &left, &right, &again, &with_old, &all, &each}, **at = c; at < c + 9; at++) {
        free_copy(*at);
    }
}

static void test_laws(void)
{
    for (uint32_t round = 0; round < ROUNDS; round++) {
        tb_merge rule = (tb_merge)(TB_SIBLINGS + round % 4);
        copy r[REPLICAS] = {0};

        rng_state = 0x9e3779b97f4a7c15U + round;
        write_count = 0;
        while (write_count < WRITES) {
            uint32_t at = rng(REPLICAS);

            if (rng(3) == 0) {
                make(rule, &r[at], at);
            } else {
                deliver(rule, &r[at], rng(REPLICAS));
            }
        }
        check_laws(rule, r);
        for (uint32_t i = 0; i < REPLICAS; i++) {
            free_copy(&r[i]);
        }
    }
    CU_ASSERT(drops > 0);
}

static void test_numbers(void)
{
    static const char *const wrong[] = {
        "", "-", "+", "1 ", " 1", "1.5", "0x1", "99999999999999999999", "72057594037927937"};
    static const int64_t right[] = {0, 1, -1, 42, -1000, TB_NUMBER_MOST, -TB_NUMBER_MOST};
    char text[TB_NUMBER_TEXT];
    int64_t number = 0;

    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        CU_ASSERT(!tb_number_read(wrong[i], strlen(wrong[i]), &number));
    }
    for (size_t i = 0; i < sizeof right / sizeof right[0]; i++) {
        CU_ASSERT(tb_number_read(text, tb_number_write(right[i], text), &number) && number == right[i]);
    }
    CU_ASSERT(tb_number_write(INT64_MIN, text) == 20 && memcmp(text, "-9223372036854775808", 20) == 0);
}

/* A client's tokens of several answers: one number, or one for each replica. */
static void test_tokens(void)
{
    tb_token token = {0};
    tb_token other = {.epoch = 3, .count = 1, .seen = {7}};

    tb_token_join(&token, &other);
    tb_token_join(&token, &(tb_token){.epoch = 4, .count = 1, .seen = {5}});
    tb_token_join(&token, &(tb_token){0});
    CU_ASSERT(token.epoch == 4 && token.count == 1 && token.seen[0] == 7);

    token = other = (tb_token){.epoch = 1};
    tb_token_see(&token, 1000, 1, 5);
    tb_token_see(&other, 1000, 1, 9);
    tb_token_see(&other, 1000, 2, 3);
    tb_token_join(&token, &other);
    CU_ASSERT(token.count == 4 && token.seen[1] == 9 && token.seen[3] == 3);
    for (uint32_t i = 0; i < 31; i++) {
        CU_ASSERT(token.epoch == 1);
        tb_token_see(&token, i, 1, 1);
    }
    CU_ASSERT(token.epoch == TB_TOKEN_FULL);
}

UNIT_MAIN("merging", {"laws", test_laws}, {"whole numbers", test_numbers}, {"tokens", test_tokens})
