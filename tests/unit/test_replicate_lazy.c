/* Goal: what only the lazy modes do, step by step: what a failover lost is told and taken back, and a
 * token of it is refused at once; a replica comes back from its image and its log; one that lacks too
 * much gets a copy. Everything else is the simulator's.
 * Method: three replicas whose messages, logs and clock are arrays here. */
#include "extras/tables/replication/common/map.h"
#include "extras/tables/replication/common/table.h"
#include "support/unit.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { COUNT = 3, ANSWERS = 4096 };

typedef struct bytes {
    void *data;
    size_t bytes;
} bytes;

typedef struct replica {
    tb_replica *r;
    uint32_t id, generation;
    bytes image;
    bytes *log;
    size_t log_count, log_durable;
    uint64_t losses;
} replica;

typedef struct parcel {
    uint32_t from, to;
    bytes what;
    uint64_t due;
} parcel;

static const tb_core *core;
static tb_merge merge;
static replica all[COUNT];
static parcel *parcels;
static size_t parcel_count, parcel_next;
static uint64_t now, epoch;
static uint64_t delay;  /* of messages, in microseconds */
static bool cut[COUNT]; /* from all others */
static tb_answer answers[ANSWERS];
static char values[ANSWERS][64];
static bool answered[ANSWERS];
static uint64_t tags;
static char read_context[4096]; /* of the newest read that had one */
static size_t read_context_bytes;

static bytes copied(const void *data, size_t size)
{
    bytes copy = {malloc(size + 1), size};

    memcpy(copy.data, data, size);
    return copy;
}

static void send_it(void *context, uint32_t to, const void *data, size_t size)
{
    const replica *from = context;

    parcels = realloc(parcels, (parcel_count + 1) * sizeof(parcel));
    parcels[parcel_count++] = (parcel){from->id, to, copied(data, size), now + delay};
}

static uint64_t log_it(void *context, const void *record, size_t size)
{
    replica *x = context;

    x->log = realloc(x->log, (x->log_count + 1) * sizeof(bytes));
    x->log[x->log_count++] = copied(record, size);
    return x->log_count;
}

static void answer_it(void *context, uint64_t tag, const tb_answer *answer)
{
    (void)context;
    CU_ASSERT_FATAL(tag < ANSWERS && !answered[tag]);
    answered[tag] = true;
    answers[tag] = *answer;
    if (answer->context_bytes > 0) {
        read_context_bytes = answer->context_bytes;
        memcpy(read_context, answer->context, read_context_bytes);
    }
    if (answer->value_count > 0) {
        snprintf(values[tag], sizeof values[tag], "%.*s", (int)answer->values[0].bytes,
                 (const char *)answer->values[0].value);
    }
}

static void lost_it(void *context, const tb_loss *loss)
{
    replica *x = context;

    CU_ASSERT(loss->write.key_bytes > 0);
    x->losses++;
}

static void caught_up(void *context, uint32_t id)
{
    (void)context, (void)id;
}

static void start(uint32_t id)
{
    replica *x = &all[id];
    tb_options options = {.self = id, .generation = x->generation, .merge = merge, .seed = id + 1};
    tb_host host = {x, send_it, log_it, answer_it, lost_it, caught_up, NULL, NULL};

    x->id = id;
    x->r = core->open(&options, &host);
    CU_ASSERT_FATAL(x->r != NULL);
    if (x->image.data != NULL) {
        CU_ASSERT_FATAL(core->load(x->r, x->image.data, x->image.bytes) == CAIRN_OK);
    }
    for (size_t i = 0; i < x->log_durable; i++) {
        CU_ASSERT_FATAL(core->redo(x->r, x->log[i].data, x->log[i].bytes) == CAIRN_OK);
    }
    for (size_t i = x->log_durable; i < x->log_count; i++) {
        free(x->log[i].data);
    }
    x->log_count = x->log_durable;
}

static void end(uint32_t id)
{
    core->close(all[id].r);
    all[id].r = NULL;
}

static void sync_all(void)
{
    for (uint32_t i = 0; i < COUNT; i++) {
        replica *x = &all[i];

        if (x->r != NULL && x->log_durable < x->log_count) {
            x->log_durable = x->log_count;
            CU_ASSERT(core->durable(x->r, x->log_durable, now));
        }
    }
}

/* Everything that is logged is durable, and every message arrives, for so many milliseconds. */
static void run(uint64_t milliseconds)
{
    const char *broken = "";

    for (uint64_t until = now + milliseconds * 1000; now < until; now += 1000) {
        for (size_t end_of = parcel_count; parcel_next < end_of && parcels[parcel_next].due <= now; parcel_next++) {
            parcel p = parcels[parcel_next];

            if (!cut[p.from] && !cut[p.to] && all[p.to].r != NULL) {
                CU_ASSERT(core->message(all[p.to].r, p.from, p.what.data, p.what.bytes, now));
            }
            free(p.what.data);
        }
        sync_all();
        for (uint32_t i = 0; i < COUNT; i++) {
            replica *x = &all[i];

            if (x->r == NULL) {
                continue;
            }
            if (core->next_tick(x->r) <= now) {
                CU_ASSERT(core->tick(x->r, now));
            }
        }
    }
    for (uint32_t i = 0; i < COUNT; i++) {
        if (all[i].r != NULL && !core->check(all[i].r, &broken)) {
            puts(broken);
            CU_FAIL_FATAL("an invariant is broken");
        }
    }
}

static void view(uint32_t primary, const char *members, const char *joining)
{
    tb_view next = {.epoch = ++epoch, .primary = primary};

    for (uint32_t i = 0; i < COUNT; i++) {
        char name = (char)('0' + i);

        if (strchr(members, name) != NULL) {
            next.members[next.count++] = (tb_member){i, all[i].generation, strchr(joining, name) != NULL};
        }
    }
    for (uint32_t i = 0; i < COUNT; i++) {
        if (all[i].r != NULL && !cut[i]) {
            CU_ASSERT(core->view(all[i].r, &next, now));
            core->lease(all[i].r, UINT64_MAX);
        }
    }
}

static void begin(const tb_core *which, tb_merge how)
{
    core = which;
    merge = how;
    now = 1000;
    epoch = delay = 0;
    tags = 0;
    memset(answered, 0, sizeof answered);
    for (uint32_t i = 0; i < COUNT; i++) {
        all[i] = (replica){.generation = 1};
        cut[i] = false;
        start(i);
    }
    view(which == &tb_primary_lazy ? 0 : TB_NOBODY, "012", "");
}

static void finish(void)
{
    for (uint32_t i = 0; i < COUNT; i++) {
        end(i);
        for (size_t j = 0; j < all[i].log_count; j++) {
            free(all[i].log[j].data);
        }
        free(all[i].log);
        free(all[i].image.data);
    }
    while (parcel_next < parcel_count) {
        free(parcels[parcel_next++].what.data);
    }
    free(parcels);
    parcels = NULL;
    parcel_count = parcel_next = 0;
}

static uint64_t ask(uint32_t id, tb_request request)
{
    request.tag = tags++;
    CU_ASSERT_FATAL(core->ask(all[id].r, &request, now));
    return request.tag;
}

static uint64_t put(uint32_t id, const char *key, const char *value)
{
    tb_write write = {.kind = TB_PUT, .key = key, .key_bytes = strlen(key), .value = value, .bytes = strlen(value)};

    return ask(id, (tb_request){.writes = true, .write_count = 1, .write = &write});
}

static uint64_t get(uint32_t id, const char *key, tb_level level, const tb_token *token)
{
    return ask(id, (tb_request){.key = key, .key_bytes = strlen(key), .level = level, .token = token});
}

static bool is(uint64_t tag, cairn_status status)
{
    return answered[tag] && answers[tag].status == status;
}

static bool equal(void)
{
    return core->digest(all[0].r) == core->digest(all[1].r) && core->digest(all[0].r) == core->digest(all[2].r);
}

/* --- a primary copy --- */

static void test_failover(void)
{
    uint64_t first = 0;
    uint64_t tail = 0;
    uint64_t waits = 0;

    begin(&tb_primary_lazy, TB_SIBLINGS);
    first = put(0, "a", "1");
    CU_ASSERT(!answered[first]); /* not durable yet */
    run(100);
    CU_ASSERT(is(first, CAIRN_OK) && equal());
    CU_ASSERT(is(put(1, "a", "2"), CAIRN_E_AGAIN) && answers[tags - 1].elsewhere == 0);
    CU_ASSERT(is(get(0, "a", TB_STRONG, NULL), CAIRN_E_STATE));

    /* Two writes that nobody else gets. */
    cut[0] = true;
    put(0, "a", "2");
    tail = put(0, "b", "2");
    run(20);
    CU_ASSERT(is(tail, CAIRN_OK));
    core->lease(all[0].r, now);
    CU_ASSERT(is(put(0, "c", "2"), CAIRN_E_AGAIN));
    view(TB_NOBODY, "12", "");
    CU_ASSERT(is(put(1, "a", "3"), CAIRN_E_AGAIN) && answers[tags - 1].elsewhere == TB_NOBODY);
    CU_ASSERT(core->position(all[0].r) > core->position(all[1].r));
    waits = get(1, "b", TB_SESSION, &answers[tail].token);
    CU_ASSERT(!answered[waits]);
    view(1, "12", "");
    run(100);
    CU_ASSERT(is(waits, CAIRN_E_ROLLBACK));
    CU_ASSERT(is(get(2, "b", TB_SESSION, &answers[tail].token), CAIRN_E_ROLLBACK));
    CU_ASSERT(is(get(2, "a", TB_SESSION, &answers[first].token), CAIRN_OK) && strcmp(values[tags - 1], "1") == 0);
    put(1, "c", "3");
    CU_ASSERT(core->position(all[0].r) > 0 && all[0].losses == 0);

    /* It comes back. */
    cut[0] = false;
    view(1, "012", "0");
    run(200);
    CU_ASSERT(all[0].losses == 2 && all[1].losses == 0 && equal());
    CU_ASSERT(is(get(0, "a", TB_WEAK, NULL), CAIRN_OK) && strcmp(values[tags - 1], "1") == 0);
    CU_ASSERT(answers[tags - 1].age > 0 && answers[tags - 1].age < 200000);
    CU_ASSERT(is(get(0, "b", TB_WEAK, NULL), CAIRN_E_NOT_FOUND));
    finish();
}

/* Image, log, and a replica that lost its disk; with more than is kept for those who come back. */
static void test_again(const tb_core *which, tb_merge how)
{
    char key[16];
    char *big = malloc(TB_VALUE_MAX + 1);
    cairn_pack image = {0};
    uint64_t before = 0;

    memset(big, 'x', TB_VALUE_MAX);
    big[TB_VALUE_MAX] = 0;
    begin(which, how);
    for (int i = 0; i < 400; i++) {
        snprintf(key, sizeof key, "k%d", i % 40);
        put(0, key, i < 200 ? big : key);
        if (i % 10 == 0) {
            run(10);
        }
    }
    CU_ASSERT(core->save(all[0].r, &image) == CAIRN_OK);
    all[0].image = (bytes){image.data, image.bytes};
    for (size_t i = 0; i < all[0].log_count; i++) {
        free(all[0].log[i].data);
    }
    all[0].log_count = all[0].log_durable = 0;
    end(0);
    start(0);
    view(which == &tb_primary_lazy ? 0 : TB_NOBODY, "012", "");
    put(0, "after", "1");
    run(200);
    before = core->digest(all[0].r);
    CU_ASSERT(equal());
    end(0);
    start(0);
    CU_ASSERT(core->digest(all[0].r) == before);
    view(which == &tb_primary_lazy ? 0 : TB_NOBODY, "012", "");

    end(2);
    for (size_t i = 0; i < all[2].log_count; i++) {
        free(all[2].log[i].data);
    }
    all[2].log_count = all[2].log_durable = 0;
    all[2].generation = 2;
    start(2);
    view(which == &tb_primary_lazy ? 0 : TB_NOBODY, "012", "2");
    run(500);
    CU_ASSERT(equal() && core->digest(all[0].r) == before);
    finish();
    free(big);
}

static void test_primary_again(void)
{
    test_again(&tb_primary_lazy, TB_SIBLINGS);
}

static void test_any_again(void)
{
    test_again(&tb_any_lazy, TB_SIBLINGS);
    test_again(&tb_any_lazy, TB_LAST);
}

/* --- any copy --- */

static uint64_t change(uint32_t id, tb_write_kind kind, const char *key, const char *value, const void *context,
                       size_t context_bytes)
{
    tb_write write = {.kind = kind,
                      .key = key,
                      .key_bytes = strlen(key),
                      .value = value,
                      .bytes = strlen(value),
                      .context = context,
                      .context_bytes = context_bytes};

    return ask(id, (tb_request){.writes = true, .write_count = 1, .write = &write});
}

static void cut_all(bool apart)
{
    cut[0] = cut[1] = cut[2] = apart;
}

/* Who reads two values replaces exactly these. */
static void test_siblings(void)
{
    begin(&tb_any_lazy, TB_SIBLINGS);
    put(0, "k", "1");
    run(200);
    cut_all(true);
    put(0, "k", "2");
    put(1, "k", "3");
    run(20);
    CU_ASSERT(is(tags - 2, CAIRN_OK) && is(tags - 1, CAIRN_OK) && !equal());
    cut_all(false);
    run(200);
    CU_ASSERT(equal());
    CU_ASSERT(is(get(2, "k", TB_WEAK, NULL), CAIRN_OK) && answers[tags - 1].value_count == 2);
    CU_ASSERT(read_context_bytes > 0);
    put(0, "k", "4"); /* replaces both as well */
    change(2, TB_PUT, "k", "5", read_context, read_context_bytes);
    run(200);
    CU_ASSERT(equal());
    get(1, "k", TB_WEAK, NULL);
    CU_ASSERT(answers[tags - 1].value_count == 2);
    change(1, TB_DELETE, "k", "", NULL, 0);
    run(200);
    CU_ASSERT(is(get(2, "k", TB_WEAK, NULL), CAIRN_E_NOT_FOUND) && equal());
    CU_ASSERT(is(change(0, TB_PUT, "k", "6", "no context", 10), CAIRN_E_STATE));
    CU_ASSERT(is(change(0, TB_ADD, "k", "6", NULL, 0), CAIRN_E_STATE));
    CU_ASSERT(is(change(0, TB_CAS, "k", "6", NULL, 0), CAIRN_E_STATE));
    finish();
}

/* With the context of an old read each write stays beside the others: up to a limit. */
static void test_many_siblings(void)
{
    char value[16];
    uint64_t refused = 0;

    begin(&tb_any_lazy, TB_SIBLINGS);
    get(0, "k", TB_WEAK, NULL);
    for (int i = 0; i < 40; i++) {
        snprintf(value, sizeof value, "%d", i);
        refused += is(change(0, TB_PUT, "k", value, read_context, read_context_bytes), CAIRN_E_STATE);
    }
    run(100);
    get(0, "k", TB_WEAK, NULL);
    CU_ASSERT(refused == 8 && answers[tags - 1].value_count == 32);
    finish();
}

static void test_counter_and_set(void)
{
    begin(&tb_any_lazy, TB_COUNTER);
    cut_all(true);
    change(0, TB_ADD, "n", "5", NULL, 0);
    change(0, TB_ADD, "n", "5", NULL, 0);
    change(1, TB_ADD, "n", "-12", NULL, 0);
    run(20);
    change(1, TB_ADD, "n", "+1", NULL, 0);
    cut_all(false);
    run(200);
    get(2, "n", TB_WEAK, NULL);
    CU_ASSERT(equal() && strcmp(values[tags - 1], "-1") == 0);
    CU_ASSERT(is(change(0, TB_ADD, "n", "1.5", NULL, 0), CAIRN_E_STATE));
    CU_ASSERT(is(put(0, "n", "1"), CAIRN_E_STATE));
    finish();

    begin(&tb_any_lazy, TB_SET);
    change(0, TB_ADD, "s", "a", NULL, 0);
    change(0, TB_ADD, "s", "b", NULL, 0);
    run(200);
    cut_all(true);
    change(1, TB_REMOVE, "s", "a", NULL, 0);
    change(1, TB_REMOVE, "s", "b", NULL, 0);
    change(2, TB_ADD, "s", "b", NULL, 0); /* at the same time: it stays */
    run(20);
    cut_all(false);
    run(200);
    get(0, "s", TB_WEAK, NULL);
    CU_ASSERT(equal() && answers[tags - 1].value_count == 1 && strcmp(values[tags - 1], "b") == 0);
    finish();
}

/* The older one of two is dropped, and told once; a delete leaves a mark until all have it. */
static void test_last(void)
{
    tb_stats stats;

    begin(&tb_any_lazy, TB_LAST);
    cut_all(true);
    put(0, "k", "1");
    run(5);
    put(1, "k", "2");
    run(5);
    cut_all(false);
    run(300);
    get(0, "k", TB_WEAK, NULL);
    CU_ASSERT(equal() && strcmp(values[tags - 1], "2") == 0);
    CU_ASSERT(all[0].losses == 1 && all[1].losses == 0 && all[2].losses == 0);
    put(0, "k", "3"); /* after it has seen the other one: nothing is dropped */
    run(300);
    CU_ASSERT(all[0].losses + all[1].losses + all[2].losses == 1);
    cut_all(true);
    put(0, "k", "4");
    put(1, "k", "4"); /* as a client does that had no answer: nothing is lost */
    run(5);
    cut_all(false);
    run(300);
    CU_ASSERT(all[0].losses + all[1].losses + all[2].losses == 1);

    cut[2] = true;
    change(0, TB_DELETE, "k", "", NULL, 0);
    run(300);
    core->stats(all[0].r, &stats);
    CU_ASSERT(stats.keys == 0 && stats.tombstones == 1);
    cut[2] = false;
    run(500);
    core->stats(all[0].r, &stats);
    CU_ASSERT(stats.tombstones == 0 && equal());
    CU_ASSERT(is(get(2, "k", TB_WEAK, NULL), CAIRN_E_NOT_FOUND));
    finish();
}

/* After a cut with 10,000 changed keys on both sides: equal within a second. */
static void test_after_cut(void)
{
    char key[16];
    uint64_t healed = 0;

    begin(&tb_any_lazy, TB_SIBLINGS);
    cut[2] = true;
    for (int i = 0; i < 10000; i++) {
        snprintf(key, sizeof key, "%d", i % 10000);
        tags = 0;
        answered[0] = answered[1] = false;
        put(i % 2 == 0 ? 0 : 1, key, "one side");
        put(2, key, "other side");
        if (i % 1000 == 999) {
            run(20);
        } else {
            sync_all();
        }
    }
    run(1000);
    CU_ASSERT(!equal());
    cut[2] = false;
    healed = now;
    while (!equal() && now < healed + 2000000) {
        run(10);
    }
    CU_ASSERT(now - healed <= 1050000);
    finish();
}

/* Nobody lacks a write of a table with one copy: its image does not grow with each. */
static void test_one_copy(void)
{
    static const tb_core *const both[] = {&tb_primary_lazy, &tb_any_lazy};

    for (size_t i = 0; i < 2; i++) {
        cairn_pack image = {0};

        begin(both[i], TB_SIBLINGS);
        view(i == 0 ? 0 : TB_NOBODY, "0", "");
        for (int j = 0; j < 2000; j++) {
            put(0, "k", "a value of some bytes");
            sync_all();
        }
        CU_ASSERT(is(1999, CAIRN_OK));
        CU_ASSERT(core->save(all[0].r, &image) == CAIRN_OK);
        CU_ASSERT(image.bytes > 0 && image.bytes < 2000);
        free(image.data);
        finish();
    }
}

/* All that three replicas send for a second of writes, while messages take `slower` microseconds
 * longer with each one. is_held: all of that second come at its end, as after a cut of TCP. */
static uint64_t bytes_sent(uint64_t slower, bool is_held)
{
    uint64_t sum = 0;

    begin(&tb_any_lazy, TB_SIBLINGS);
    run(100);
    for (int i = 0; i < 1000; i++) {
        delay = is_held ? (uint64_t)(1000 - i) * 1000 : delay;
        put(0, "k", "a value of some bytes");
        run(1);
        delay += slower;
    }
    run(1000);
    CU_ASSERT(equal());
    for (uint32_t i = 0; i < COUNT; i++) {
        tb_stats stats;

        core->stats(all[i].r, &stats);
        sum += stats.message_bytes;
    }
    finish();
    return sum;
}

/* Members that fall behind, and lose nothing, are not told everything several times. */
static void test_slow_members(void)
{
    uint64_t needed = bytes_sent(0, false);

    CU_ASSERT(bytes_sent(300, false) < needed + needed / 10);
    CU_ASSERT(bytes_sent(0, true) < 3 * needed);
}

/* 100 writes of 32 KiB to one key, which nobody else has. Their replica starts from its image. */
static size_t image_of_one_key(tb_merge how)
{
    static char big[TB_VALUE_MAX + 1];
    cairn_pack image = {0};

    memset(big, 'x', TB_VALUE_MAX);
    begin(&tb_any_lazy, how);
    run(100);
    cut_all(true);
    for (int i = 0; i < 100; i++) {
        put(0, "k", big);
        run(2);
    }
    put(0, "k", "not durable before the image");
    CU_ASSERT(core->save(all[0].r, &image) == CAIRN_OK);
    all[0].image = (bytes){image.data, image.bytes};
    for (size_t i = 0; i < all[0].log_count; i++) {
        free(all[0].log[i].data);
    }
    all[0].log_count = all[0].log_durable = 0;
    end(0);
    start(0);
    cut_all(false);
    view(TB_NOBODY, "012", "");
    run(1000);
    CU_ASSERT(equal());
    CU_ASSERT_STRING_EQUAL(values[get(2, "k", TB_WEAK, NULL)], "not durable before the image");
    finish();
    return image.bytes;
}

static void test_short_image(void)
{
    CU_ASSERT(image_of_one_key(TB_SIBLINGS) < (size_t)2 * TB_VALUE_MAX);
    CU_ASSERT(image_of_one_key(TB_LAST) > (size_t)100 * TB_VALUE_MAX);
}

/* Images and contexts that are stored end with this hash. */
static void test_stored_hash(void)
{
    uint64_t sum = 0;

    for (size_t length = 0; length <= 20; length++) {
        sum = sum * 31 + tb_hash("\xff\x80 the quick brown fox", length);
    }
    CU_ASSERT(sum == UINT64_C(0xd1747e7e17ddfdf3));
}

UNIT_MAIN("lazy tables", {"what a failover lost", test_failover}, {"primary: image, log and copy", test_primary_again},
          {"any: image, log and copy", test_any_again}, {"siblings", test_siblings},
          {"too many siblings", test_many_siblings}, {"counters and sets", test_counter_and_set},
          {"the last one wins", test_last}, {"10,000 keys on both sides of a cut", test_after_cut},
          {"one copy", test_one_copy}, {"slow members", test_slow_members}, {"a short image", test_short_image},
          {"the stored hash", test_stored_hash})
