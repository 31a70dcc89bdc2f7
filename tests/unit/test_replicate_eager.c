/* The eager modes of replicated tables, by hand: three replicas whose messages and disks move when a
 * test says so.
 *
 * Goal: what each mode promises in the plain cases, and what a write costs. What comes of losses,
 * cuts and crashes is the simulator's (tests/sim/tables/main.c). */
#include "extras/tables/replication/common/table.h"

#include "support/unit.h"

#include <stdlib.h>
#include <string.h>

enum { REPLICAS = 4, TAGS = 4096 };

typedef struct letter {
    struct letter *next;
    uint32_t from, to;
    size_t bytes;
    char data[];
} letter;

typedef struct logged {
    size_t bytes;
    char *data;
} logged;

typedef struct place {
    uint32_t id;
    tb_replica *replica; /* NULL: it is dead */
    logged *log;
    uint64_t log_count, log_begin; /* log_begin: what earlier lives have written */
    uint64_t synced;
    cairn_pack image;
    uint64_t image_at;
} place;

typedef struct kept {
    bool there;
    cairn_status status;
    uint32_t elsewhere, count;
    char value[64];
    tb_version version;
    uint64_t age;
    tb_token token;
} kept;

static const tb_core *core;
static place places[REPLICAS];
static letter *first, **last = &first;
static kept answers[TAGS];
static uint64_t now, next_tag, caught_up;
static uint32_t away; /* bits of who is cut off */
static uint32_t slow; /* bits of whose disk does not answer */

static void send(void *context, uint32_t to, const void *data, size_t bytes)
{
    letter *l = malloc(sizeof *l + bytes);

    *l = (letter){.from = ((place *)context)->id, .to = to, .bytes = bytes};
    memcpy(l->data, data, bytes);
    *last = l;
    last = &l->next;
}

static uint64_t append(void *context, const void *record, size_t bytes)
{
    place *p = context;

    p->log = realloc(p->log, (p->log_count + 1) * sizeof *p->log);
    p->log[p->log_count] = (logged){.bytes = bytes, .data = malloc(bytes)};
    memcpy(p->log[p->log_count].data, record, bytes);
    return ++p->log_count - p->log_begin;
}

static void answer(void *context, uint64_t tag, const tb_answer *a)
{
    kept *k = &answers[tag];

    (void)context;
    CU_ASSERT_FALSE(k->there);
    *k = (kept){.there = true, .status = a->status, .elsewhere = a->elsewhere, .count = a->value_count, .age = a->age};
    k->token = a->token;
    if (a->value_count > 0) {
        memcpy(k->value, a->values[0].value, a->values[0].bytes);
        k->version = a->values[0].version;
    }
}

static void lost(void *context, const tb_loss *loss)
{
    (void)context;
    (void)loss;
    CU_FAIL("an eager mode loses nothing");
}

static void has_caught_up(void *context, uint32_t id)
{
    (void)context;
    caught_up |= UINT64_C(1) << id;
}

static void sound(const place *p)
{
    const char *broken = NULL;

    if (p->replica != NULL && !core->check(p->replica, &broken)) {
        printf("\nreplica %u: %s\n", p->id, broken);
        CU_FAIL("invariant");
    }
}

/* One message of each that waits, or one sync of each. false: nothing is under way. */
static bool step(void)
{
    letter *l = first;
    bool any = false;

    if (l != NULL) {
        place *to = &places[l->to];

        first = l->next;
        last = first == NULL ? &first : last;
        if (to->replica != NULL && (away >> l->to & 1) == 0 && (away >> l->from & 1) == 0) {
            CU_ASSERT(core->message(to->replica, l->from, l->data, l->bytes, now));
            sound(to);
        }
        free(l);
        return true;
    }
    for (uint32_t i = 0; i < REPLICAS; i++) {
        place *p = &places[i];

        if (p->replica != NULL && p->synced < p->log_count && (slow >> i & 1) == 0) {
            p->synced = p->log_count;
            CU_ASSERT(core->durable(p->replica, p->synced - p->log_begin, now));
            sound(p);
            any = true;
        }
    }
    return any;
}

static void settle(void)
{
    while (step()) {
    }
}

/* Let time pass. */
static void pass(uint64_t microseconds)
{
    uint64_t end = now + microseconds;

    settle();
    while (now < end) {
        now += 1000;
        for (uint32_t i = 0; i < REPLICAS; i++) {
            if (places[i].replica != NULL && core->next_tick(places[i].replica) <= now) {
                CU_ASSERT(core->tick(places[i].replica, now));
                sound(&places[i]);
            }
        }
        settle();
    }
}

static void start(uint32_t id)
{
    place *p = &places[id];
    tb_host host = {p, send, append, answer, lost, has_caught_up, NULL, NULL};
    tb_options options = {.self = id, .generation = 1, .ship = 10000, .again = 50000, .seed = id + 1};

    p->id = id;
    p->replica = core->open(&options, &host);
    if (p->image.bytes > 0) {
        CU_ASSERT_EQUAL(core->load(p->replica, p->image.data, p->image.bytes), CAIRN_OK);
    }
    for (uint64_t i = p->image_at; i < p->log_count; i++) {
        CU_ASSERT_EQUAL(core->redo(p->replica, p->log[i].data, p->log[i].bytes), CAIRN_OK);
    }
    p->log_begin = p->log_count;
}

/* What was not synced is gone. */
static void kill(uint32_t id)
{
    place *p = &places[id];

    core->close(p->replica);
    p->replica = NULL;
    while (p->log_count > p->synced) {
        free(p->log[--p->log_count].data);
    }
}

static void lose_disk(uint32_t id)
{
    place *p = &places[id];

    p->synced = 0;
    kill(id);
    free(p->image.data);
    p->image = (cairn_pack){0};
    p->image_at = 0;
}

static void save(uint32_t id)
{
    place *p = &places[id];

    p->image.bytes = 0;
    CU_ASSERT_EQUAL(core->save(p->replica, &p->image), CAIRN_OK);
    p->image_at = p->synced = p->log_count;
}

/* A view of the members whose bits are set. */
static void view(uint64_t epoch, uint32_t primary, uint32_t members, uint32_t joining)
{
    tb_view v = {.epoch = epoch, .primary = primary};

    for (uint32_t i = 0; i < REPLICAS; i++) {
        if ((members >> i & 1) != 0) {
            v.members[v.count++] = (tb_member){.id = i, .generation = 1, .joining = (joining >> i & 1) != 0};
        }
    }
    for (uint32_t i = 0; i < REPLICAS; i++) {
        if (places[i].replica != NULL && (away >> i & 1) == 0) {
            CU_ASSERT(core->view(places[i].replica, &v, now));
            core->lease(places[i].replica, (members >> i & 1) != 0 ? now + 1000000000 : 0);
            sound(&places[i]);
        }
    }
    pass(1000);
}

static void begin(const tb_core *which, uint32_t count)
{
    core = which;
    now = 1000000;
    next_tag = 1;
    memset(answers, 0, sizeof answers);
    for (uint32_t i = 0; i < count; i++) {
        start(i);
    }
    view(1, 0, (1U << count) - 1, 0);
}

static void end(void)
{
    for (uint32_t i = 0; i < REPLICAS; i++) {
        place *p = &places[i];

        p->synced = 0;
        kill(i);
        free(p->log);
        free(p->image.data);
        *p = (place){0};
    }
    while (first != NULL) {
        letter *l = first;

        first = l->next;
        free(l);
    }
    last = &first;
    away = slow = 0;
    caught_up = 0;
}

static uint64_t ask_write(uint32_t at, tb_write write, uint64_t sequence)
{
    tb_request request = {.tag = next_tag++, .writes = true, .write_count = 1, .write = &write};

    request.client = sequence > 0 ? 7 : 0;
    request.sequence = sequence;
    CU_ASSERT(core->ask(places[at].replica, &request, now));
    sound(&places[at]);
    return request.tag;
}

static tb_write to_put(const char *key, const char *value)
{
    return (tb_write){.kind = TB_PUT, .key = key, .key_bytes = strlen(key), .value = value, .bytes = strlen(value)};
}

static cairn_status put(uint32_t at, const char *key, const char *value)
{
    uint64_t tag = ask_write(at, to_put(key, value), 0);

    settle();
    CU_ASSERT(answers[tag].there);
    return answers[tag].status;
}

static uint64_t ask_read(uint32_t at, const char *key, tb_level level, const tb_token *token)
{
    tb_request request = {.tag = next_tag++, .level = level, .token = token, .key = key, .key_bytes = strlen(key)};

    CU_ASSERT(core->ask(places[at].replica, &request, now));
    return request.tag;
}

static const kept *get(uint32_t at, const char *key, tb_level level)
{
    uint64_t tag = ask_read(at, key, level, NULL);

    settle();
    CU_ASSERT(answers[tag].there);
    return &answers[tag];
}

static void forget_answers(void)
{
    memset(answers, 0, next_tag * sizeof answers[0]);
    next_tag = 1;
}

static uint64_t messages(void)
{
    uint64_t sum = 0;

    for (uint32_t i = 0; i < REPLICAS; i++) {
        tb_stats s = {0};

        if (places[i].replica != NULL) {
            core->stats(places[i].replica, &s);
        }
        sum += s.messages;
    }
    return sum;
}

static void all_equal(uint32_t members)
{
    uint64_t digest = 0;

    for (uint32_t i = 0; i < REPLICAS; i++) {
        if ((members >> i & 1) != 0) {
            uint64_t own = core->digest(places[i].replica);

            CU_ASSERT(digest == 0 || digest == own);
            digest = own;
        }
    }
}

/* --- one primary --- */

static void test_primary_costs(void)
{
    for (uint32_t n = 1; n <= 3; n++) {
        uint64_t before;

        begin(&tb_primary_eager, n);
        before = messages();
        for (int i = 0; i < 100; i++) {
            CU_ASSERT_EQUAL(put(0, "key", "value"), CAIRN_OK);
        }
        CU_ASSERT_EQUAL(messages() - before, 100 * 2 * (n - 1));
        CU_ASSERT_STRING_EQUAL(get(0, "key", TB_STRONG)->value, "value");
        CU_ASSERT_EQUAL(messages() - before, 100 * 2 * (n - 1));
        pass(20000); /* the last commit number has nothing to ride on */
        CU_ASSERT_EQUAL(messages() - before, 100 * 2 * (n - 1) + (n - 1));
        all_equal((1U << n) - 1);
        pass(1000000);
        CU_ASSERT_EQUAL(messages() - before, 100 * 2 * (n - 1) + (n - 1));
        end();
    }
}

static void test_primary_reads(void)
{
    const kept *k;
    tb_token token;
    uint64_t tag;

    begin(&tb_primary_eager, 3);
    tag = ask_write(0, to_put("a", "1"), 0);
    CU_ASSERT_FALSE(answers[tag].there);
    settle();
    CU_ASSERT(answers[tag].there);
    token = answers[tag].token;
    k = get(1, "a", TB_WEAK);
    CU_ASSERT_EQUAL(k->status, CAIRN_E_NOT_FOUND);
    CU_ASSERT(k->age > 0);
    tag = ask_read(1, "a", TB_SESSION, &token);
    CU_ASSERT_FALSE(answers[tag].there);
    CU_ASSERT_STRING_EQUAL(get(1, "a", TB_STRONG)->value, "1");
    CU_ASSERT_STRING_EQUAL(answers[tag].value, "1");
    k = get(2, "a", TB_STRONG);
    CU_ASSERT_STRING_EQUAL(k->value, "1");
    CU_ASSERT_EQUAL(k->age, 0);
    now += 5000;
    k = get(2, "a", TB_WEAK);
    CU_ASSERT(k->age >= 5000 && k->age < 10000);
    CU_ASSERT_EQUAL(get(0, "a", TB_WEAK)->age, 0);
    k = &answers[ask_write(1, to_put("a", "2"), 0)];
    CU_ASSERT_EQUAL(k->status, CAIRN_E_AGAIN);
    CU_ASSERT_EQUAL(k->elsewhere, 0);
    core->lease(places[0].replica, now);
    CU_ASSERT_EQUAL(get(0, "a", TB_STRONG)->status, CAIRN_E_AGAIN);
    CU_ASSERT_EQUAL(put(0, "a", "2"), CAIRN_E_AGAIN);
    end();
}

static void test_primary_conditions(void)
{
    tb_write writes[3] = {to_put("a", "2"), to_put("b", "2"), {.kind = TB_DELETE, .key = "c", .key_bytes = 1}};
    tb_request request = {.writes = true, .write_count = 3, .write = writes};

    begin(&tb_primary_eager, 3);
    (void)put(0, "a", "1");
    (void)put(0, "c", "1");
    writes[0].kind = TB_CAS;
    writes[0].expected.number = 2;
    request.tag = next_tag++;
    CU_ASSERT(core->ask(places[0].replica, &request, now));
    settle();
    CU_ASSERT_EQUAL(answers[request.tag].status, CAIRN_E_MISMATCH);
    CU_ASSERT_EQUAL(get(0, "b", TB_STRONG)->status, CAIRN_E_NOT_FOUND);
    writes[0].expected.number = get(0, "a", TB_STRONG)->version.number;
    request.tag = next_tag++;
    CU_ASSERT(core->ask(places[0].replica, &request, now));
    settle();
    CU_ASSERT_EQUAL(answers[request.tag].status, CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(get(0, "a", TB_STRONG)->value, "2");
    CU_ASSERT_STRING_EQUAL(get(1, "b", TB_STRONG)->value, "2");
    CU_ASSERT_EQUAL(get(2, "c", TB_STRONG)->status, CAIRN_E_NOT_FOUND);
    end();
}

/* The primary dies when all others have the write, and only then. */
static void test_primary_dies(void)
{
    uint64_t tag;

    begin(&tb_primary_eager, 3);
    CU_ASSERT_EQUAL(put(0, "a", "1"), CAIRN_OK);
    tag = ask_write(0, to_put("a", "2"), 1);
    (void)step();
    (void)step(); /* both backups have it in memory */
    kill(0);
    settle();
    CU_ASSERT_FALSE(answers[tag].there);
    view(2, 1, 6, 0);
    CU_ASSERT_STRING_EQUAL(get(1, "a", TB_STRONG)->value, "2");
    CU_ASSERT_EQUAL(put(1, "a", "3"), CAIRN_OK);
    tag = ask_write(1, to_put("a", "2"), 1); /* the client asks again */
    settle();
    CU_ASSERT_EQUAL(answers[tag].status, CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(get(2, "a", TB_STRONG)->value, "3");
    start(0);
    view(3, 1, 7, 1);
    pass(100000);
    CU_ASSERT_EQUAL(caught_up, 1);
    all_equal(7);
    end();
}

/* A primary that is cut off takes no write, and what it had alone goes. */
static void test_primary_cut_off(void)
{
    uint64_t tag;

    begin(&tb_primary_eager, 3);
    CU_ASSERT_EQUAL(put(0, "a", "1"), CAIRN_OK);
    away = 1;
    tag = ask_write(0, to_put("a", "lost"), 0);
    pass(10000);
    CU_ASSERT_FALSE(answers[tag].there);
    view(2, 1, 6, 0);
    CU_ASSERT_EQUAL(put(1, "b", "1"), CAIRN_OK);
    away = 0;
    view(3, 1, 7, 1);
    CU_ASSERT_EQUAL(answers[tag].status, CAIRN_E_PEER);
    pass(100000);
    all_equal(7);
    CU_ASSERT_STRING_EQUAL(get(0, "a", TB_STRONG)->value, "1");
    end();
}

/* A disk is lost, and the others have no records from the beginning any more. */
static void test_primary_copies(void)
{
    char key[16], value[64] = "";

    begin(&tb_primary_eager, 3);
    for (int i = 0; i < 3000; i++) {
        (void)snprintf(key, sizeof key, "key%d", i);
        (void)snprintf(value, sizeof value, "%060d", i);
        CU_ASSERT_EQUAL(put(0, key, value), CAIRN_OK);
        forget_answers();
    }
    lose_disk(2);
    view(2, 0, 3, 0);
    start(2);
    view(3, 0, 7, 4);
    CU_ASSERT_EQUAL(put(0, "more", "1"), CAIRN_OK);
    pass(200000);
    CU_ASSERT_EQUAL(caught_up, 4);
    all_equal(7);
    kill(2);
    start(2);
    view(4, 2, 7, 0);
    CU_ASSERT_STRING_EQUAL(get(2, "key2999", TB_STRONG)->value, value);
    CU_ASSERT_STRING_EQUAL(get(2, "more", TB_STRONG)->value, "1");
    end();
}

/* All die at once, one with an image. */
static void test_primary_redo(void)
{
    begin(&tb_primary_eager, 3);
    CU_ASSERT_EQUAL(put(0, "a", "1"), CAIRN_OK);
    save(0);
    save(1);
    CU_ASSERT_EQUAL(put(0, "b", "1"), CAIRN_OK);
    for (uint32_t i = 0; i < 3; i++) {
        kill(i);
        start(i);
    }
    view(2, 2, 7, 0);
    CU_ASSERT_STRING_EQUAL(get(2, "a", TB_STRONG)->value, "1");
    CU_ASSERT_STRING_EQUAL(get(0, "b", TB_STRONG)->value, "1");
    pass(20000);
    all_equal(7);
    end();
}

/* --- any copy --- */

static void test_any_costs(void)
{
    for (uint32_t n = 1; n <= 3; n++) {
        uint64_t before;

        begin(&tb_any_eager, n);
        before = messages();
        for (uint32_t i = 0; i < 100; i++) {
            CU_ASSERT_EQUAL(put(i % n, "key", "value"), CAIRN_OK);
        }
        CU_ASSERT_EQUAL(messages() - before, 100 * 3 * (n - 1));
        for (uint32_t i = 0; i < n; i++) { /* strong reads are local everywhere */
            CU_ASSERT_STRING_EQUAL(get(i, "key", TB_STRONG)->value, "value");
            CU_ASSERT_EQUAL(get(i, "key", TB_WEAK)->age, 0);
        }
        pass(1000000);
        CU_ASSERT_EQUAL(messages() - before, 100 * 3 * (n - 1));
        all_equal((1U << n) - 1);
        end();
    }
}

/* Writes that begin at the same time: each ends, and all have the same value then. */
static void test_any_at_once(void)
{
    uint64_t tags[6];
    tb_write cas = to_put("a", "cas");

    begin(&tb_any_eager, 3);
    CU_ASSERT_EQUAL(put(0, "a", "0"), CAIRN_OK);
    for (uint32_t i = 0; i < 3; i++) {
        tags[i] = ask_write(i, to_put("a", i == 0 ? "x" : i == 1 ? "y" : "z"), 0);
    }
    for (uint32_t i = 0; i < 3; i++) {
        tags[3 + i] = ask_read(i, "a", TB_STRONG, NULL);
        CU_ASSERT_FALSE(answers[tags[3 + i]].there);
    }
    pass(200000);
    for (uint32_t i = 0; i < 6; i++) {
        CU_ASSERT(answers[tags[i]].there);
        CU_ASSERT_EQUAL(answers[tags[i]].status, CAIRN_OK);
    }
    all_equal(7);
    cas.kind = TB_CAS;
    cas.expected = get(0, "a", TB_STRONG)->version;
    tags[0] = ask_write(0, cas, 0);
    tags[1] = ask_write(1, cas, 0);
    pass(200000);
    CU_ASSERT_EQUAL((answers[tags[0]].status == CAIRN_OK) + (answers[tags[1]].status == CAIRN_OK), 1);
    CU_ASSERT_EQUAL((answers[tags[0]].status == CAIRN_E_MISMATCH) + (answers[tags[1]].status == CAIRN_E_MISMATCH), 1);
    all_equal(7);
    end();
}

/* The writer dies when another one has the value: who reads it there tells the rest. */
static void test_any_writer_dies(void)
{
    uint64_t tag;

    begin(&tb_any_eager, 3);
    CU_ASSERT_EQUAL(put(2, "a", "1"), CAIRN_OK);
    tag = ask_write(2, to_put("a", "2"), 1);
    (void)step(); /* replica 0 has it in memory */
    away = 4;
    settle();
    kill(2);
    CU_ASSERT_FALSE(answers[tag].there);
    CU_ASSERT_STRING_EQUAL(get(1, "a", TB_STRONG)->value, "1");
    CU_ASSERT_STRING_EQUAL(get(0, "a", TB_WEAK)->value, "1");
    view(2, 0, 3, 0);
    CU_ASSERT_STRING_EQUAL(get(0, "a", TB_STRONG)->value, "2");
    CU_ASSERT_STRING_EQUAL(get(1, "a", TB_STRONG)->value, "2");
    CU_ASSERT_EQUAL(put(1, "a", "3"), CAIRN_OK);
    tag = ask_write(1, to_put("a", "2"), 1); /* the client asks again, elsewhere */
    settle();
    CU_ASSERT_EQUAL(answers[tag].status, CAIRN_OK);
    CU_ASSERT_STRING_EQUAL(get(0, "a", TB_STRONG)->value, "3");
    end();
}

/* Who was away has an old value of a key that was deleted meanwhile. */
static void test_any_joins(void)
{
    tb_write gone = {.kind = TB_DELETE, .key = "a", .key_bytes = 1};
    char key[16], value[64];

    begin(&tb_any_eager, 3);
    CU_ASSERT_EQUAL(put(2, "a", "1"), CAIRN_OK);
    kill(2);
    view(2, 0, 3, 0);
    for (int i = 0; i < 3000; i++) {
        (void)snprintf(key, sizeof key, "key%d", i);
        (void)snprintf(value, sizeof value, "%060d", i);
        CU_ASSERT_EQUAL(put(i % 2 == 0, key, value), CAIRN_OK);
        forget_answers();
    }
    (void)ask_write(0, gone, 0);
    settle();
    start(2);
    view(3, 0, 7, 4);
    CU_ASSERT_EQUAL(get(2, "a", TB_STRONG)->status, CAIRN_E_AGAIN);
    CU_ASSERT_EQUAL(put(1, "more", "1"), CAIRN_OK);
    pass(200000);
    CU_ASSERT_EQUAL(caught_up, 4);
    view(4, 0, 7, 0);
    CU_ASSERT_EQUAL(get(2, "a", TB_STRONG)->status, CAIRN_E_NOT_FOUND);
    CU_ASSERT_STRING_EQUAL(get(2, "key2999", TB_STRONG)->value, value);
    CU_ASSERT_STRING_EQUAL(get(2, "more", TB_STRONG)->value, "1");
    all_equal(7);
    end();
}

/* Others write all the time, so some of the log of who joins is never on disk. */
static void test_any_joins_busy(void)
{
    place *joining = &places[2];
    char key[16];

    begin(&tb_any_eager, 3);
    kill(2);
    view(2, 0, 3, 0);
    CU_ASSERT_EQUAL(put(0, "a", "1"), CAIRN_OK);
    start(2);
    slow = 4;
    view(3, 0, 7, 4);
    for (int i = 0; i < 20; i++) {
        uint64_t written = joining->log_count;

        (void)snprintf(key, sizeof key, "key%d", i);
        (void)ask_write(0, to_put(key, "v"), 0);
        settle();
        CU_ASSERT(written < joining->log_count);
        joining->synced = written;
        CU_ASSERT(core->durable(joining->replica, written - joining->log_begin, now));
        pass(20000);
    }
    CU_ASSERT_EQUAL(caught_up, 4);
    end();
}

static void test_any_redo(void)
{
    begin(&tb_any_eager, 3);
    CU_ASSERT_EQUAL(put(0, "a", "1"), CAIRN_OK);
    save(0);
    save(1);
    CU_ASSERT_EQUAL(put(1, "b", "1"), CAIRN_OK);
    for (uint32_t i = 0; i < 3; i++) {
        kill(i);
        start(i);
    }
    view(2, 2, 7, 0);
    CU_ASSERT_STRING_EQUAL(get(2, "a", TB_STRONG)->value, "1");
    CU_ASSERT_STRING_EQUAL(get(0, "b", TB_STRONG)->value, "1");
    all_equal(7);
    end();
}

/* A member acknowledges a request when it is on disk there that it was asked for, also if its value was
 * overwritten before. */
static void test_any_remembers(void)
{
    uint64_t later, tag;

    begin(&tb_any_eager, 3);
    later = ask_write(1, to_put("a", "later"), 0);
    tag = ask_write(0, to_put("a", "earlier"), 1);
    (void)step();
    (void)step(); /* 0 and 2 have the later one */
    CU_ASSERT(core->durable(places[2].replica, places[2].log_count - places[2].log_begin, now));
    places[2].synced = places[2].log_count;
    slow = 4;
    settle();
    view(2, 0, 7, 0); /* the request is told again */
    CU_ASSERT(answers[later].there);
    CU_ASSERT_FALSE(answers[tag].there);
    slow = 0;
    pass(2000000);
    CU_ASSERT(answers[tag].there);
    CU_ASSERT_STRING_EQUAL(get(2, "a", TB_STRONG)->value, "later");
    end();
}

/* A compare-and-set fails at one replica, and nobody waits for that any more. Asked again elsewhere it
 * is done. */
static void test_any_forgets(void)
{
    tb_write gone = {.kind = TB_DELETE, .key = "a", .key_bytes = 1};
    tb_write cas = to_put("a", "2");
    uint64_t tag;

    begin(&tb_any_eager, 3);
    CU_ASSERT_EQUAL(put(0, "a", "1"), CAIRN_OK);
    cas.kind = TB_CAS; /* if there is no such key */
    away = 6;
    tag = ask_write(0, cas, 1);
    settle();
    CU_ASSERT_FALSE(answers[tag].there);
    core->forget(places[0].replica, tag);
    away = 0;
    (void)ask_write(2, gone, 0);
    settle();
    tag = ask_write(1, cas, 1);
    settle();
    CU_ASSERT_EQUAL(answers[tag].status, CAIRN_OK);
    pass(200000);
    kill(0);
    view(2, 0, 6, 0);
    tag = ask_write(1, cas, 1);
    pass(200000);
    CU_ASSERT_EQUAL(answers[tag].status, CAIRN_OK);
    end();
}

static void ask_as(uint64_t client, const char *key, const char *value)
{
    tb_write write = to_put(key, value);
    tb_request request = {.writes = true, .write_count = 1, .write = &write, .client = client, .sequence = 1};

    answers[0].there = false;
    CU_ASSERT(core->ask(places[0].replica, &request, now));
    settle();
    CU_ASSERT_EQUAL(answers[0].status, CAIRN_OK);
}

/* Versions are counted for each key. Whoever wrote last is remembered also if its key has a low one. */
static void test_any_many_clients(void)
{
    enum { MANY = 2 * 8192 }; /* one more, and the older half is forgotten */

    begin(&tb_any_eager, 1);
    for (uint64_t client = 1; client <= MANY; client++) {
        ask_as(client, "busy", "1");
    }
    ask_as(MANY + 1, "calm", "1");
    CU_ASSERT_EQUAL(put(0, "calm", "2"), CAIRN_OK);
    ask_as(MANY + 2, "busy", "1");
    ask_as(MANY + 1, "calm", "1"); /* again */
    CU_ASSERT_STRING_EQUAL(get(0, "calm", TB_STRONG)->value, "2");
    end();
}

/* All die while many keys are written. A read of them repairs all at once: one after the other took
 * seconds. */
static void test_any_repairs(void)
{
    enum { KEYS = 200, SYNCS = 6 };
    tb_request all = {.level = TB_STRONG, .key = "", .prefix = true};
    tb_view same = {.epoch = 1, .count = 3, .members = {{0, 1, false}, {1, 1, false}, {2, 1, false}}};
    char key[16];
    uint32_t syncs = 0;

    begin(&tb_any_eager, 3);
    for (int i = 0; i < KEYS; i++) {
        (void)snprintf(key, sizeof key, "%03d", i);
        (void)ask_write(0, to_put(key, "v"), 0);
    }
    away = 7; /* nobody hears of it */
    settle();
    away = 0;
    for (uint32_t i = 0; i < 3; i++) {
        kill(i);
        start(i);
    }
    for (uint32_t i = 0; i < 3; i++) {
        CU_ASSERT(core->view(places[i].replica, &same, now));
        core->lease(places[i].replica, now + 1000000000);
    }
    settle();
    all.tag = next_tag++;
    CU_ASSERT(core->ask(places[0].replica, &all, now));
    CU_ASSERT(!answers[all.tag].there);
    do {
        syncs += first == NULL;
    } while (step());
    CU_ASSERT(answers[all.tag].there && answers[all.tag].status == CAIRN_OK && answers[all.tag].count == KEYS);
    CU_ASSERT(syncs <= SYNCS);
    end();
}

UNIT_MAIN("the eager modes of replicated tables", {"primary: messages of a write", test_primary_costs},
          {"primary: levels of reading", test_primary_reads}, {"primary: all writes or none", test_primary_conditions},
          {"primary: it dies", test_primary_dies}, {"primary: it is cut off", test_primary_cut_off},
          {"primary: a copy of the table", test_primary_copies}, {"primary: all die", test_primary_redo},
          {"any: messages of a write", test_any_costs}, {"any: writes at once", test_any_at_once},
          {"any: the writer dies", test_any_writer_dies}, {"any: a copy for who joins", test_any_joins},
          {"any: a copy while all write", test_any_joins_busy}, {"any: all die", test_any_redo},
          {"any: a slow disk", test_any_remembers}, {"any: nobody waits", test_any_forgets},
          {"any: many clients", test_any_many_clients}, {"any: a read of many keys after a restart", test_any_repairs})
