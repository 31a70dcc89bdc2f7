/* Goal: each model of consistency is told from its violations, and the operations that break it are
 * named.
 * Method: histories by hand, one or more that keep and break each model; the lines of a file; and
 * small random histories, which are also judged by trying all orders, or all pairs. */
#include "extras/tables/history/history.h"
#include "support/unit.h"

#include <stdlib.h>
#include <string.h>

#define NEVER HISTORY_UNKNOWN
#define ROOM  8

/* Accesses: a key, and the revision as of which it was found (0: not there). */
#define GET(name, from)                                                                                                \
    {                                                                                                                  \
        .key = (name), .reads = true, .found = (from) > 0, .seen = (from)                                              \
    }
#define PUT(name)                                                                                                      \
    {                                                                                                                  \
        .key = (name), .writes = true                                                                                  \
    }
#define DEL(name)                                                                                                      \
    {                                                                                                                  \
        .key = (name), .writes = true, .deletes = true                                                                 \
    }
#define CAS(name, from)                                                                                                \
    {                                                                                                                  \
        .key = (name), .reads = true, .found = (from) > 0, .seen = (from), .writes = true                              \
    }

typedef struct operation {
    const char *client;
    uint64_t begin, end, revision;
    history_access accesses[2];
} operation;

static char said[HISTORY_WHY];

static history_verdict judge(history_model model, const operation *list, size_t count, char *lines, size_t bytes)
{
    history *h = history_new();
    history_answer answer;
    size_t at = 0;

    CU_ASSERT_FATAL(h != NULL);
    for (size_t i = 0; i < count; i++) {
        history_op op = {.client = list[i].client,
                         .clock = "",
                         .line = i + 1,
                         .begin = list[i].begin,
                         .end = list[i].end,
                         .revision = list[i].revision,
                         .accesses = list[i].accesses,
                         .count = list[i].accesses[1].key == NULL ? 1 : 2};

        CU_ASSERT_FATAL(history_add(h, &op));
    }
    history_check(h, model, &answer);
    memcpy(said, answer.why, sizeof said);
    lines[0] = '\0';
    for (size_t i = 0; i < answer.count && at < bytes; i++) {
        at +=
            (size_t)snprintf(lines + at, bytes - at, "%s%llu", i == 0 ? "" : " ", (unsigned long long)answer.lines[i]);
    }
    history_free(h);
    return answer.verdict;
}

static bool is_kept(history_model model, const operation *list, size_t count)
{
    char lines[100];

    return judge(model, list, count, lines, sizeof lines) == HISTORY_KEPT;
}

/* By exactly these lines, and for this reason? */
static bool is_broken(history_model model, const operation *list, size_t count, const char *lines, const char *why)
{
    char found[100];
    bool is = judge(model, list, count, found, sizeof found) == HISTORY_BROKEN && strcmp(found, lines) == 0 &&
              strstr(said, why) != NULL;

    if (!is) {
        fprintf(stderr, "lines %s: %s\n", found, said);
    }
    return is;
}

#define KEPT(model, ...)                                                                                               \
    do {                                                                                                               \
        const operation list[] = {__VA_ARGS__};                                                                        \
        CU_ASSERT(is_kept(model, list, sizeof list / sizeof list[0]));                                                 \
    } while (0)
#define BROKEN(model, lines, why, ...)                                                                                 \
    do {                                                                                                               \
        const operation list[] = {__VA_ARGS__};                                                                        \
        CU_ASSERT(is_broken(model, list, sizeof list / sizeof list[0], lines, why));                                   \
    } while (0)

static void linearizable(void)
{
    const history_model model = HISTORY_LINEARIZABLE;

    KEPT(model, {"a", 1, 2, 5, {PUT("k")}}, {"b", 3, 4, 5, {GET("k", 5)}});
    /* Beside a write, old and new may be found. */
    KEPT(model, {"a", 1, 2, 5, {PUT("k")}}, {"a", 3, 9, 6, {PUT("k")}}, {"b", 4, 5, 5, {GET("k", 5)}},
         {"b", 6, 7, 6, {GET("k", 6)}});
    /* What was there before, and what somebody else wrote. */
    KEPT(model, {"a", 1, 2, 9, {GET("k", 3)}}, {"a", 3, 4, 9, {GET("k", 7)}}, {"a", 5, 6, 10, {CAS("k", 7)}});
    /* Of unknown outcome: the deletion may have been late. */
    KEPT(model, {"a", 1, 2, 5, {PUT("k")}}, {"b", 3, NEVER, 0, {DEL("k")}}, {"a", 4, 5, 5, {GET("k", 5)}},
         {"a", 6, 7, 6, {GET("k", 0)}});

    BROKEN(model, "2 3", "key k", {"a", 1, 2, 5, {PUT("k")}}, {"a", 3, 4, 6, {PUT("k")}},
           {"b", 5, 6, 5, {GET("k", 5)}});
    BROKEN(model, "1 2", "key k", {"a", 1, 2, 5, {PUT("k")}}, {"b", 3, 4, 5, {GET("k", 0)}},
           {"b", 3, 4, 5, {GET("other", 0)}});
    /* Found before it was written. */
    BROKEN(model, "1 2", "revision 5 was found before", {"b", 1, 2, 5, {GET("k", 5)}}, {"a", 3, 4, 5, {PUT("k")}});
    /* Two that replaced the same version. */
    BROKEN(model, "2 3", "key k", {"a", 1, 2, 5, {PUT("k")}}, {"a", 3, 9, 6, {CAS("k", 5)}},
           {"b", 3, 9, 7, {CAS("k", 5)}});
}

static void sessions(void)
{
    const history_model model = HISTORY_SESSION;

    /* Others may read what is old. */
    KEPT(model, {"a", 1, 2, 5, {PUT("k")}}, {"b", 3, 4, 4, {GET("k", 0)}}, {"b", 5, 6, 5, {GET("k", 5)}});
    /* What one client does at once has no order. */
    KEPT(model, {"a", 1, 9, 6, {PUT("k")}}, {"a", 2, 8, 5, {PUT("k")}}, {"a", 3, 7, 4, {GET("k", 0)}});
    KEPT(model, {"a", 1, 2, 5, {PUT("k")}}, {"a", 3, 4, 6, {DEL("k")}}, {"a", 5, 6, 6, {GET("k", 0)}});

    BROKEN(model, "1 2", "read your writes", {"a", 1, 2, 5, {PUT("k")}}, {"a", 3, 4, 4, {GET("k", 0)}});
    BROKEN(model, "2 3", "monotonic reads", {"a", 1, 2, 5, {PUT("k")}}, {"b", 3, 4, 5, {GET("k", 5)}},
           {"b", 5, 6, 4, {GET("k", 0)}});
    BROKEN(model, "1 2", "monotonic writes", {"a", 1, 2, 6, {PUT("k")}}, {"a", 3, 4, 5, {PUT("l")}});
    BROKEN(model, "2 3", "writes follow reads", {"a", 1, 2, 6, {PUT("k")}}, {"b", 3, 4, 6, {GET("k", 6)}},
           {"b", 5, 6, 5, {PUT("l")}});
}

static void prefixes(void)
{
    const history_model model = HISTORY_PREFIX;

    /* Old, and whole as of then. */
    KEPT(model, {"a", 1, 2, 5, {PUT("k")}}, {"a", 3, 4, 6, {PUT("l")}}, {"a", 5, 6, 5, {GET("k", 5), GET("l", 0)}});
    KEPT(model, {"a", 1, 2, 5, {PUT("k")}}, {"a", 3, 4, 6, {CAS("k", 5)}}, {"a", 5, 6, 7, {DEL("k")}},
         {"b", 7, 8, 7, {GET("k", 0)}});

    /* A gap: the second change without the first. */
    BROKEN(model, "1 3", "lacks", {"a", 1, 2, 5, {PUT("k")}}, {"a", 3, 4, 6, {PUT("l")}},
           {"a", 5, 6, 6, {GET("k", 0), GET("l", 6)}});
    BROKEN(model, "3", "as of revision 6", {"a", 1, 2, 5, {PUT("k")}}, {"a", 3, 4, 6, {PUT("l")}},
           {"a", 5, 6, 5, {GET("k", 5), GET("l", 6)}});
    BROKEN(model, "2 3", "lacks", {"a", 1, 2, 5, {PUT("k")}}, {"a", 3, 4, 6, {DEL("k")}},
           {"a", 5, 6, 6, {GET("k", 5)}});
}

static void serializable(void)
{
    const history_model model = HISTORY_SERIALIZABLE;

    /* In another order than that of time. */
    KEPT(model, {"a", 1, 2, 5, {PUT("k")}}, {"b", 3, 4, 4, {GET("k", 0)}});
    KEPT(model, {"a", 1, 2, 5, {GET("l", 0), PUT("k")}}, {"b", 1, 2, 6, {GET("k", 5), PUT("l")}});

    /* Write skew: each found the other's key as it was before. Each key by itself is in order. */
    const operation skew[] = {{"a", 1, 9, 5, {GET("l", 0), PUT("k")}}, {"b", 1, 9, 6, {GET("k", 0), PUT("l")}}};
    CU_ASSERT(is_kept(HISTORY_LINEARIZABLE, skew, 2));
    CU_ASSERT(is_broken(model, skew, 2, "1 2", "line 1 found key l as it was before line 2 wrote it"));
    /* A lost update. */
    BROKEN(model, "2 3", "no serial order", {"a", 1, 2, 5, {PUT("k")}}, {"a", 3, 9, 6, {CAS("k", 5)}},
           {"b", 3, 9, 7, {CAS("k", 5)}});
    /* Half of what another one wrote. */
    BROKEN(model, "1 2", "as line 2 found it", {"a", 1, 2, 5, {PUT("k"), PUT("l")}},
           {"b", 1, 2, 5, {GET("k", 5), GET("l", 0)}});
    /* Two readers that saw two writers in different orders. */
    BROKEN(model, "1 2 3 4", "no serial order", {"a", 1, 9, 5, {PUT("k")}}, {"b", 1, 9, 6, {PUT("l")}},
           {"c", 1, 9, 5, {GET("k", 5), GET("l", 0)}}, {"d", 1, 9, 6, {GET("k", 0), GET("l", 6)}});
}

/* Whatever the model: revisions that cannot be. */
static void revisions(void)
{
    const history_access one = {.key = "k", .writes = true, .value = {"a", 1}};
    const history_access other = {.key = "k", .reads = true, .found = true, .seen = 5, .old = {"b", 1}};

    for (int model = HISTORY_LINEARIZABLE; model <= HISTORY_SERIALIZABLE; model++) {
        BROKEN((history_model)model, "1 2", "two operations made revision 5", {"a", 1, 2, 5, {PUT("k")}},
               {"b", 1, 2, 5, {PUT("l")}});
        BROKEN((history_model)model, "1 2", "two values", {"a", 1, 2, 5, {one}}, {"b", 3, 4, 5, {other}});
        BROKEN((history_model)model, "1 2", "was deleted", {"a", 1, 2, 5, {DEL("k")}}, {"b", 3, 4, 5, {GET("k", 5)}});
    }
}

/* --- lines --- */

static bool add(history *h, const char *text, uint64_t line)
{
    return history_add_line(h, text, strlen(text), line, said);
}

static void good_lines(void)
{
    static const char *const lines[] = {
        "{\"client\":\"a\",\"begin\":1,\"write\":[{\"key\":\"k\",\"value\":\"x\"}]}\n",
        "\n",
        "{\"client\":\"a\",\"clock\":\"\",\"begin\":1,\"end\":2,\"revision\":5,\"write\":[{\"key\":\"k\",\"value\":"
        "\"x\"}]}",
        "{\"client\":\"b\",\"begin\":3,\"end\":4,\"revision\":5,\"read\":[{\"key\":\"k\",\"found\":false},"
        "{\"key\":\"/w==\",\"key_encoding\":\"base64\",\"value\":\"\\u0000\",\"modified\":2}]}",
    };
    history *h = history_new();
    history_answer answer;

    for (size_t i = 0; i < 4; i++) {
        CU_ASSERT(add(h, lines[i], i + 1));
    }
    history_check(h, HISTORY_LINEARIZABLE, &answer);
    CU_ASSERT(answer.verdict == HISTORY_BROKEN && answer.count == 2 && answer.lines[0] == 3 && answer.lines[1] == 4);
    CU_ASSERT_EQUAL(history_operations(h), 2); /* the first line was only a begin */
    history_free(h);
}

static void bad_lines(void)
{
    static const char *const lines[][2] = {
        {"{", "not JSON"},
        {"[]", "object"},
        {"{\"client\":\"a\",\"begin\":1}", "neither reads nor writes"},
        {"{\"client\":\"a\",\"begin\":1,\"ends\":2,\"write\":[{\"key\":\"k\"}]}", "ends"},
        {"{\"client\":\"a\",\"begin\":3,\"end\":2,\"revision\":1,\"write\":[{\"key\":\"k\"}]}",
         "ends before it begins"},
        {"{\"client\":\"a\",\"begin\":1,\"end\":2,\"revision\":0,\"write\":[{\"key\":\"k\"}]}", "less than 1"},
        {"{\"client\":\"a\",\"begin\":1,\"end\":2,\"revision\":1,\"read\":[{\"key\":\"k\"}]}",
         "needs \"modified\" or \"value\""},
        {"{\"client\":\"a\",\"begin\":1,\"end\":2,\"revision\":1,\"read\":{\"key\":\"k\"}}", "no list"},
        {"{\"client\":\"a\",\"begin\":1,\"write\":[{\"key\":\"k\"},{\"key\":\"k\"}]}", "written twice"},
        {"{\"client\":\"a\",\"begin\":1,\"write\":[{\"key\":\"k\",\"value\":1}]}", "needs a text"},
    };
    history *h = history_new();

    for (size_t i = 0; i < sizeof lines / sizeof lines[0]; i++) {
        CU_ASSERT(!add(h, lines[i][0], 1));
        CU_ASSERT(strstr(said, lines[i][1]) != NULL);
    }
    CU_ASSERT_EQUAL(history_operations(h), 0);
    history_free(h);
}

/* Without revisions: what was found tells. */
static void values(void)
{
    static const char *const lines[] = {
        "{\"client\":\"a\",\"begin\":1,\"end\":2,\"write\":[{\"key\":\"k\",\"value\":\"x\"}]}",
        "{\"client\":\"a\",\"begin\":3,\"end\":9,\"write\":[{\"key\":\"k\",\"value\":\"y\"}]}",
        "{\"client\":\"b\",\"begin\":4,\"end\":5,\"read\":[{\"key\":\"k\",\"value\":\"y\"}]}",
        "{\"client\":\"b\",\"begin\":6,\"end\":7,\"read\":[{\"key\":\"k\",\"value\":\"x\"}]}",
        "{\"client\":\"b\",\"begin\":8,\"end\":9,\"revision\":3,\"write\":[{\"key\":\"k\"}]}",
    };
    static const history_verdict verdicts[] = {HISTORY_KEPT, HISTORY_KEPT, HISTORY_KEPT, HISTORY_BROKEN,
                                               HISTORY_UNDECIDED};

    for (size_t count = 1; count <= 5; count++) {
        history *h = history_new();
        history_answer answer;

        for (size_t i = 0; i < count; i++) {
            CU_ASSERT(add(h, lines[i], i + 1));
        }
        history_check(h, HISTORY_LINEARIZABLE, &answer);
        CU_ASSERT_EQUAL(answer.verdict, verdicts[count - 1]);
        CU_ASSERT(count != 4 || (answer.count == 3 && answer.lines[0] == 2 && answer.lines[2] == 4));
        CU_ASSERT(count != 5 || strstr(answer.why, "line 5 lacks a value") != NULL);
        history_check(h, HISTORY_SERIALIZABLE, &answer);
        CU_ASSERT(answer.verdict == HISTORY_UNDECIDED && strstr(answer.why, "line 1 lacks a revision") != NULL);
        history_free(h);
    }
}

/* --- tables whose keys have versions of their own --- */

#define OP(client, begin, what) "{\"client\":\"" client "\",\"begin\":" #begin ",\"end\":" #begin "," what "}\n"
#define READ(...)               "\"read\":[" __VA_ARGS__ "]"
#define WRITE(...)              "\"write\":[" __VA_ARGS__ "]"
#define KEY(name, more)         "{\"table\":\"t\",\"key\":\"" name "\"," more "}"
#define V(number, replica)      "\"modified\":" #number ",\"replica\":" #replica
#define NONE                    "\"found\":false"
#define GONE                    "\"deleted\":true,"

static history_verdict judge_lines(history_model model, const char *text)
{
    history *h = history_new();
    history_answer answer;
    uint64_t line = 0;

    for (const char *end; *text != '\0'; text = end + 1) {
        end = strchr(text, '\n');
        CU_ASSERT(history_add_line(h, text, (size_t)(end - text), ++line, said));
    }
    history_check(h, model, &answer);
    memcpy(said, answer.why, sizeof said);
    history_free(h);
    return answer.verdict;
}

static void own_versions(void)
{
    enum { K = HISTORY_KEPT, B = HISTORY_BROKEN, U = HISTORY_UNDECIDED };
    static const struct {
        const char *lines;
        int due[4]; /* linearizable, session, prefix, serializable */
        const char *why;
    } cases[] = {
        {OP("a", 1, WRITE(KEY("x", V(5, 1)))) OP("b", 2, READ(KEY("x", V(5, 1)))), {K, K, U, K}, ""},
        /* Somebody else's newer value is missed: with a lazy table. */
        {OP("a", 1, WRITE(KEY("x", V(5, 1)))) OP("a", 2, WRITE(KEY("x", V(5, 2)))) OP("b", 3, READ(KEY("x", V(5, 1)))),
         {B, K, U, K},
         "key x of table t was written at revision 5.2, and then found as of revision 5.1"},
        /* The own one is. */
        {OP("a", 1, WRITE(KEY("x", V(7, 2)))) OP("a", 2, READ(KEY("x", NONE))), {B, B, U, K}, "found as of revision 0"},
        {OP("a", 1, READ(KEY("x", V(7, 2)))) OP("a", 2, READ(KEY("x", V(5, 1)))), {B, B, U, K}, "revision 5.1"},
        /* A delete makes a key absent, and so may an older one: that says nothing of the next read. */
        {OP("a", 1, WRITE(KEY("x", V(5, 1)))) OP("b", 2, WRITE(KEY("x", GONE V(7, 2))))
             OP("a", 3, READ(KEY("x", NONE))),
         {K, K, U, K},
         ""},
        {OP("a", 1, WRITE(KEY("x", GONE V(5, 1)))) OP("a", 2, WRITE(KEY("x", V(7, 2))))
             OP("a", 3, READ(KEY("x", NONE))),
         {B, B, U, K},
         "found as of revision 5.1"},
        /* Each of two has missed what the other one wrote. */
        {OP("a", 1, READ(KEY("x", NONE)) "," WRITE(KEY("y", V(3, 1))))
             OP("b", 1, READ(KEY("y", NONE)) "," WRITE(KEY("x", V(4, 2)))),
         {K, K, U, B},
         "line 1 found key x of table t as it was before line 2 wrote it"},
        /* Values that were written at the same time are no register. */
        {OP("a", 1, READ(KEY("x", V(5, 1)) "," KEY("x", V(7, 2)))), {B, K, U, B}, "several values of key x"},
        {OP("a", 1, WRITE(KEY("x", V(9, 1)))) OP("a", 2, READ(KEY("x", V(5, 1)) "," KEY("x", V(7, 2)))),
         {B, B, U, B},
         "key x"},
        /* A delete that had not seen the first value leaves it. */
        {OP("a", 1, "\"siblings\":true," WRITE(KEY("x", V(5, 1))))
             OP("b", 2, "\"siblings\":true," WRITE(KEY("x", V(7, 2))))
                 OP("c", 3, "\"siblings\":true," WRITE(KEY("x", GONE V(9, 3)))) OP("b", 4, READ(KEY("x", V(5, 1)))),
         {K, K, U, K},
         ""},
        {OP("a", 1, WRITE(KEY("x", V(5, 1)))) OP("b", 2, WRITE(KEY("x", V(5, 1)))),
         {B, B, B, B},
         "two operations wrote"},
        /* Revisions of two tables, and of the store, are not compared. */
        {OP("a", 1, "\"revision\":5," WRITE(KEY("x", "\"value\":\"1\"")))
             OP("a", 2, "\"revision\":5," WRITE("{\"key\":\"x\"}"))
                 OP("a", 3, "\"revision\":4," WRITE("{\"key\":\"x\",\"table\":\"u\"}")),
         {K, K, K, K},
         ""},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        bool explained = cases[i].why[0] == '\0';

        for (int model = 0; model < 4; model++) {
            int verdict = (int)judge_lines((history_model)model, cases[i].lines);

            CU_ASSERT_EQUAL(verdict, cases[i].due[model]);
            if (verdict != cases[i].due[model]) {
                fprintf(stderr, "case %zu, model %d: verdict %d: %s\n", i, model, verdict, said);
            }
            explained = explained || strstr(said, cases[i].why) != NULL;
        }
        CU_ASSERT(explained);
    }
}

/* Times of two hosts cannot be compared. */
static void two_clocks(void)
{
    history *h = history_new();
    history_answer answer;

    CU_ASSERT(add(
        h, "{\"client\":\"a\",\"clock\":\"x\",\"begin\":1,\"end\":2,\"revision\":5,\"write\":[{\"key\":\"k\"}]}", 1));
    CU_ASSERT(add(h,
                  "{\"client\":\"b\",\"clock\":\"y\",\"begin\":3,\"end\":4,\"revision\":4,"
                  "\"read\":[{\"key\":\"k\",\"found\":false}]}",
                  2));
    history_check(h, HISTORY_LINEARIZABLE, &answer);
    CU_ASSERT(answer.verdict == HISTORY_UNDECIDED && strstr(answer.why, "several clocks") != NULL);
    history_check(h, HISTORY_SESSION, &answer);
    CU_ASSERT(answer.verdict == HISTORY_KEPT);
    history_free(h);
}

/* --- against brute force --- */

static uint64_t rng_state = 0x9e3779b97f4a7c15U;
static uint64_t rng(uint64_t below)
{
    rng_state ^= rng_state << 13;
    rng_state ^= rng_state >> 7;
    rng_state ^= rng_state << 17;
    return rng_state % below;
}

static const char *const keys[] = {"k", "l"};

/* Operations on up to two keys. What they write has revisions 1..; what they find is any version of
 * the history, or none. */
static size_t make(operation *list, size_t key_count, bool deletes)
{
    static const char *const clients[] = {"a", "b"};
    size_t count = 2 + rng(4);
    uint64_t revision = 0;

    memset(list, 0, ROOM * sizeof *list);
    for (size_t i = 0; i < count; i++) {
        uint64_t begin = 1 + rng(12);
        size_t used = key_count == 1 ? 1 : 1 + rng(2);
        size_t first = rng(key_count);

        list[i] = (operation){.client = clients[rng(2)], .begin = begin, .end = begin + rng(6)};
        for (size_t j = 0; j < used; j++) {
            history_access *one = &list[i].accesses[j];

            one->key = keys[(first + j) % key_count];
            one->writes = rng(2) == 0;
            one->reads = !one->writes || rng(3) == 0;
            one->deletes = one->writes && deletes && rng(3) == 0;
            list[i].revision = one->writes ? 1 : list[i].revision;
        }
        list[i].revision = list[i].revision == 0 ? 0 : ++revision;
    }
    for (size_t i = 0; i < count; i++) { /* in any order */
        operation *other = &list[rng(count)];
        uint64_t mine = list[i].revision;

        if (mine > 0 && other->revision > 0) {
            list[i].revision = other->revision;
            other->revision = mine;
        }
    }
    return count;
}

static const history_access *access_to(const operation *one, const char *key)
{
    for (size_t i = 0; i < 2; i++) {
        if (one->accesses[i].key == key) {
            return &one->accesses[i];
        }
    }
    return NULL;
}

/* Versions that were found; and at which revision who only read did so. */
static void find(operation *list, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        bool writes = list[i].revision > 0;

        list[i].revision = writes ? list[i].revision : rng(count + 1);
        for (size_t j = 0; j < 2; j++) {
            history_access *one = &list[i].accesses[j];
            const operation *from = &list[rng(count)];
            const history_access *made = one->reads ? access_to(from, one->key) : NULL;

            if (made != NULL && made->writes && !made->deletes && from != &list[i]) {
                one->found = true;
                one->seen = from->revision;
            }
        }
    }
}

/* Does this order fit, with the versions of each key in theirs? One of time: what ended before
 * another began is before it. */
static bool fits(const operation *list, const size_t *order, size_t count, bool of_time)
{
    uint64_t now[2] = {0, 0};

    for (size_t i = 0; i < count; i++) {
        const operation *one = &list[order[i]];

        for (size_t j = i + 1; j < count && of_time; j++) {
            if (list[order[j]].end < one->begin) {
                return false;
            }
        }
        for (size_t key = 0; key < 2; key++) {
            const history_access *access = access_to(one, keys[key]);

            if (access != NULL && access->reads && access->seen != now[key]) {
                return false;
            }
            if (access != NULL && access->writes) {
                if (one->revision < now[key]) {
                    return false;
                }
                now[key] = one->revision;
            }
        }
    }
    return true;
}

static bool any_order(const operation *list, size_t *order, size_t done, size_t count, bool of_time)
{
    if (done == count) {
        return fits(list, order, count, of_time);
    }
    for (size_t i = done; i < count; i++) {
        size_t mine = order[done];
        order[done] = order[i];
        order[i] = mine;
        bool does = any_order(list, order, done + 1, count, of_time);
        order[i] = order[done];
        order[done] = mine;
        if (does) {
            return true;
        }
    }
    return false;
}

/* The version of a key at a revision; 0: none. *there: and not deleted. */
static uint64_t newest(const operation *list, size_t count, const char *key, uint64_t revision, bool *there)
{
    uint64_t found = 0;

    *there = false;
    for (size_t i = 0; i < count; i++) {
        const history_access *one = access_to(&list[i], key);

        if (one != NULL && one->writes && list[i].revision <= revision && list[i].revision > found) {
            found = list[i].revision;
            *there = !one->deletes;
        }
    }
    return found;
}

static bool all_prefixes(const operation *list, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        bool writes = list[i].accesses[0].writes || list[i].accesses[1].writes;

        for (size_t j = 0; j < 2; j++) {
            const history_access *one = &list[i].accesses[j];
            bool there;

            if (one->reads) {
                uint64_t version = newest(list, count, one->key, list[i].revision - (writes ? 1 : 0), &there);

                if (one->found != there || (there && version != one->seen)) {
                    return false;
                }
            }
        }
    }
    return true;
}

/* Without deletions: an absent key is version 0. */
static bool keeps_pair(const operation *before, const operation *after)
{
    for (size_t i = 0; i < 2; i++) {
        for (size_t j = 0; j < 2; j++) {
            const history_access *a = &before->accesses[i];
            const history_access *b = &after->accesses[j];
            bool older = a->key != NULL && a->key == b->key && b->reads &&
                         ((a->writes && before->revision > b->seen) || (a->reads && a->seen > b->seen));
            bool earlier = b->writes && ((a->writes && before->revision > after->revision) ||
                                         (a->reads && a->seen >= after->revision));

            if (older || earlier) {
                return false;
            }
        }
    }
    return true;
}

static bool all_pairs(const operation *list, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        for (size_t j = 0; j < count; j++) {
            if (list[i].client == list[j].client && list[i].end < list[j].begin && !keeps_pair(&list[i], &list[j])) {
                return false;
            }
        }
    }
    return true;
}

static bool by_force(history_model model, const operation *list, size_t count)
{
    size_t order[ROOM] = {0, 1, 2, 3, 4, 5, 6, 7};

    switch (model) {
    case HISTORY_SESSION:
        return all_pairs(list, count);
    case HISTORY_PREFIX:
        return all_prefixes(list, count);
    default:
        return any_order(list, order, 0, count, model == HISTORY_LINEARIZABLE);
    }
}

static void random_histories(void)
{
    for (int model = HISTORY_LINEARIZABLE; model <= HISTORY_SERIALIZABLE; model++) {
        int kept = 0;
        int wrong = 0;
        const int rounds = 20000;

        for (int round = 0; round < rounds; round++) {
            operation list[ROOM];
            size_t count = make(list, model == HISTORY_LINEARIZABLE ? 1 : 2, model == HISTORY_PREFIX);

            find(list, count);
            bool expected = by_force((history_model)model, list, count);
            kept += expected;
            wrong += is_kept((history_model)model, list, count) != expected;
        }
        CU_ASSERT_EQUAL(wrong, 0);
        CU_ASSERT(kept > rounds / 20 && kept < rounds - rounds / 20);
    }
}

/* A long history that is in order, and the same with one stale answer. */
static void long_histories(void)
{
    enum { COUNT = 100000 };
    static operation list[COUNT];
    char lines[100];

    for (size_t i = 0; i < COUNT; i++) {
        uint64_t revision = i / 2 + 1;

        list[i] = (operation){i % 2 == 0 ? "a" : "b", 3 * i + 1, 3 * i + 2, revision, {PUT("k")}};
        if (i % 2 == 1) {
            list[i].accesses[0] = (history_access)GET("k", revision);
        }
    }
    for (int model = HISTORY_LINEARIZABLE; model <= HISTORY_SERIALIZABLE; model++) {
        CU_ASSERT(judge((history_model)model, list, COUNT, lines, sizeof lines) == HISTORY_KEPT);
    }
    list[COUNT / 2 + 1].accesses[0].seen -= 7;
    CU_ASSERT(is_broken(HISTORY_LINEARIZABLE, list, COUNT, "50001 50002", "key k was written"));
    CU_ASSERT(is_broken(HISTORY_SESSION, list, COUNT, "50000 50002", "monotonic reads"));
    CU_ASSERT(judge(HISTORY_PREFIX, list, COUNT, lines, sizeof lines) == HISTORY_BROKEN);
    CU_ASSERT(judge(HISTORY_SERIALIZABLE, list, COUNT, lines, sizeof lines) == HISTORY_KEPT);
}

UNIT_MAIN("history", {"linearizable", linearizable}, {"sessions", sessions}, {"prefixes", prefixes},
          {"serializable", serializable}, {"revisions that cannot be", revisions}, {"lines", good_lines},
          {"bad lines", bad_lines}, {"values", values}, {"versions of keys", own_versions}, {"two clocks", two_clocks},
          {"against brute force", random_histories}, {"100,000 operations", long_histories})
