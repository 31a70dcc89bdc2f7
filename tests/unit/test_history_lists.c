/* Goal: lists that are appended to show each anomaly without revisions, and last reads show whether
 * a history converges.
 * Method: histories by hand, as lines; small random ones, also judged by trying all orders; and a
 * long one. */
#include "extras/tables/history/history.h"
#include "support/unit.h"

#include <stdlib.h>
#include <string.h>

/* Lines are written with ' in the place of ". */
#define AT(client, begin, end, rest) "{'client':'" client "','begin':" #begin ",'end':" #end "," rest "}"
#define DONE(rest)                   AT("a", 1, 2, rest)
#define OPEN(rest)                   "{'client':'b','begin':1," rest "}"
#define READ(entries)                "'read':[" entries "]"
#define WRITE(entries)               "'write':[" entries "]"
#define LIST(key, elements)          "{'key':'" key "','list':[" elements "]}"
#define ADD(key, elements)           "{'key':'" key "','append':[" elements "]}"
#define VALUE(key, value)            "{'key':'" key "','value':'" value "'}"

static bool add(history *h, const char *line, uint64_t number)
{
    char text[1000];
    char why[HISTORY_WHY];

    (void)snprintf(text, sizeof text, "%s", line);
    for (char *at = strchr(text, '\''); at != NULL; at = strchr(at, '\'')) {
        *at = '"';
    }
    return history_add_line(h, text, strlen(text), number, why);
}

/* Frees the history. */
static bool answers(history *h, history_model model, history_verdict verdict, const char *blamed, const char *why)
{
    history_answer answer;
    char found[100] = "";

    history_check(h, model, &answer);
    for (size_t i = 0; i < answer.count; i++) {
        size_t at = strlen(found);

        (void)snprintf(found + at, sizeof found - at, "%s%llu", i == 0 ? "" : " ", (unsigned long long)answer.lines[i]);
    }
    history_free(h);
    if (answer.verdict == verdict && (blamed == NULL || strcmp(found, blamed) == 0) &&
        strstr(answer.why, why) != NULL) {
        return true;
    }
    fprintf(stderr, "verdict %d, lines %s: %s\n", (int)answer.verdict, found, answer.why);
    return false;
}

static history *history_of(const char *const *lines)
{
    history *h = history_new();

    CU_ASSERT_FATAL(h != NULL);
    for (size_t i = 0; lines[i] != NULL; i++) {
        CU_ASSERT(add(h, lines[i], i + 1));
    }
    return h;
}

#define IS(verdict, blamed, why, ...)                                                                                  \
    CU_ASSERT(answers(history_of((const char *const[]){__VA_ARGS__, NULL}), model, verdict, blamed, why))
#define KEPT(...)                IS(HISTORY_KEPT, "", "", __VA_ARGS__)
#define BROKEN(blamed, why, ...) IS(HISTORY_BROKEN, blamed, why, __VA_ARGS__)
#define UNDECIDED(why, ...)      IS(HISTORY_UNDECIDED, "", why, __VA_ARGS__)

static void cycles(void)
{
    const history_model model = HISTORY_SERIALIZABLE;

    KEPT(DONE(WRITE(ADD("x", "'1','2'"))), DONE(READ(LIST("x", "'1','2'")) "," WRITE(ADD("x", "'3'"))),
         DONE(READ(LIST("x", ""))), DONE(READ(LIST("x", "'1','2'"))));
    BROKEN("1 2", "(G0)", DONE(WRITE(ADD("x", "'1'") "," ADD("y", "'1'"))),
           DONE(WRITE(ADD("x", "'2'") "," ADD("y", "'2'"))), DONE(READ(LIST("x", "'1','2'") "," LIST("y", "'2','1'"))));
    BROKEN("1 2", "(G1c)", DONE(READ(LIST("y", "'2'")) "," WRITE(ADD("x", "'1'"))),
           DONE(READ(LIST("x", "'1'")) "," WRITE(ADD("y", "'2'"))));
    BROKEN("1 2", "(G-single)", DONE(WRITE(ADD("x", "'1'") "," ADD("y", "'1'"))),
           DONE(READ(LIST("x", "'1'") "," LIST("y", ""))));
    /* Write skew, and a lost update. */
    BROKEN("1 2", "line 1 found key y without what line 2 appended (rw)",
           DONE(READ(LIST("y", "")) "," WRITE(ADD("x", "'1'"))), DONE(READ(LIST("x", "")) "," WRITE(ADD("y", "'2'"))));
    BROKEN("1 2", "(G2)", DONE(READ(LIST("x", "")) "," WRITE(ADD("x", "'1'"))),
           DONE(READ(LIST("x", "")) "," WRITE(ADD("x", "'2'"))));
    /* Of unknown outcome: not done, or done as a whole. */
    KEPT(OPEN(WRITE(ADD("x", "'1'") "," ADD("y", "'1'"))), DONE(READ(LIST("x", "") "," LIST("y", ""))));
    BROKEN("1 2", "(G-single)", OPEN(WRITE(ADD("x", "'1'") "," ADD("y", "'1'"))),
           DONE(READ(LIST("x", "") "," LIST("y", "'1'"))));
    /* Revisions that are in order hide nothing, and wrong ones do no harm. */
    BROKEN("1 2", "(G-single)", DONE("'revision':1," WRITE(ADD("x", "'1'") "," ADD("y", "'1'"))),
           DONE("'revision':1," READ("{'key':'x','modified':1,'list':['1']},{'key':'y','modified':1,'list':[]}")));
    KEPT(DONE("'revision':1," WRITE(ADD("x", "'1'"))), DONE("'revision':1," WRITE(ADD("x", "'2'"))));
}

static void lists(void)
{
    const history_model model = HISTORY_SERIALIZABLE;

    BROKEN("1 2", "incompatible", DONE(READ(LIST("x", "'1','2'"))), DONE(READ(LIST("x", "'2'"))));
    BROKEN("1 2", "twice", DONE(WRITE(ADD("x", "'1'"))), DONE(READ(LIST("x", "'1','1'"))));
    BROKEN("1 2", "G1a", DONE("'aborted':[" ADD("x", "'1'") "]"), DONE(READ(LIST("x", "'1'"))));
    KEPT(DONE("'aborted':[" ADD("x", "'1'") "]"), DONE(WRITE(ADD("x", "'1'"))), DONE(READ(LIST("x", "'1'"))));
    BROKEN("1 2", "G1b", DONE(WRITE(ADD("x", "'1','2'"))), DONE(READ(LIST("x", "'1'"))));
    BROKEN("1 2", "reorders", DONE(WRITE(ADD("x", "'1','2'"))), DONE(READ(LIST("x", "'2','1'"))));
    BROKEN("1", "its own", DONE(READ(LIST("x", "'1'")) "," WRITE(ADD("x", "'1'"))));
    KEPT(DONE(WRITE(ADD("x", "'1'"))), DONE(READ(LIST("x", "'of others','1'"))));
    UNDECIDED("not unique", DONE(WRITE(ADD("x", "'1'"))), DONE(WRITE(ADD("x", "'1'"))));
    UNDECIDED("lacks a revision", DONE(WRITE(ADD("x", "'1'"))), DONE(WRITE(VALUE("y", "1"))));

    history *h = history_new();
    CU_ASSERT(!add(h, DONE(WRITE(ADD("x", ""))), 1));
    CU_ASSERT(!add(h, DONE(WRITE(ADD("x", "1"))), 1));
    CU_ASSERT(!add(h, DONE(READ("{'key':'x','list':'1'}")), 1));
    CU_ASSERT(!add(h, DONE(READ("{'key':'x','list':[],'found':false}")), 1));
    history_free(h);
}

/* --- against brute force --- */

enum { TXNS = 4, KEYS = 2 };

/* Transaction i appends element i. A list is a text of such digits. */
typedef struct small {
    bool reads[KEYS], appends[KEYS];
    char found[KEYS][TXNS + 1];
} small;

static uint32_t draw(uint32_t below)
{
    static uint64_t state = 1;

    state = state * 6364136223846793005U + 1442695040888963407U;
    return (uint32_t)(state >> 33) % below;
}

static bool has_order(const small *all)
{
    for (uint32_t order = 0; order < 1U << (2 * TXNS); order++) {
        char state[KEYS][TXNS + 1] = {""};
        uint32_t used = 0;
        bool fits = true;

        for (uint32_t i = 0; i < TXNS; i++) {
            uint32_t t = order >> (2 * i) & 3;

            used |= 1U << t;
            for (int k = 0; k < KEYS; k++) {
                fits = fits && (!all[t].reads[k] || strcmp(state[k], all[t].found[k]) == 0);
                state[k][strlen(state[k])] = all[t].appends[k] ? "0123"[t] : '\0';
            }
        }
        if (fits && used == (1U << TXNS) - 1) {
            return true;
        }
    }
    return false;
}

/* The key gets an order of its own, and each reader finds some beginning of it. */
static void draw_key(small *all, int k)
{
    char list[TXNS + 1] = "";
    uint32_t count = 0;

    for (uint32_t t = 0; t < TXNS; t++) {
        all[t].appends[k] = draw(2) == 0;
        if (all[t].appends[k]) {
            uint32_t at = draw(count + 1);

            list[count++] = list[at];
            list[at] = "0123"[t];
        }
    }
    for (uint32_t t = 0; t < TXNS; t++) {
        all[t].reads[k] = draw(2) == 0;
        memcpy(all[t].found[k], list, draw(count + 1));
    }
}

static void add_small(history *h, const small *one, uint32_t t)
{
    static const char *const digits[] = {"0", "1", "2", "3"};
    const char *found[KEYS][TXNS];
    history_access accesses[KEYS];
    history_op op = {.client = "a", .clock = "", .line = t + 1, .revision = HISTORY_UNDATED, .accesses = accesses};

    for (int k = 0; k < KEYS; k++) {
        size_t count = one->reads[k] ? strlen(one->found[k]) : 0;

        for (size_t i = 0; i < count; i++) {
            found[k][i] = digits[one->found[k][i] - '0'];
        }
        accesses[op.count] = (history_access){.key = digits[k],
                                              .reads = one->reads[k],
                                              .writes = one->appends[k],
                                              .list = {found[k], count},
                                              .appended = {&digits[t], one->appends[k]}};
        op.count += one->reads[k] || one->appends[k];
    }
    CU_ASSERT(history_add(h, &op));
}

static void random_histories(void)
{
    enum { ROUNDS = 3000 };
    int kept = 0;

    for (int round = 0; round < ROUNDS; round++) {
        small all[TXNS] = {0};
        history *h = history_new();

        for (int k = 0; k < KEYS; k++) {
            draw_key(all, k);
        }
        for (uint32_t t = 0; t < TXNS; t++) {
            add_small(h, &all[t], t);
        }
        bool expected = has_order(all);

        kept += expected;
        CU_ASSERT_FATAL(answers(h, HISTORY_SERIALIZABLE, expected ? HISTORY_KEPT : HISTORY_BROKEN, NULL, ""));
    }
    CU_ASSERT(kept > ROUNDS / 20 && kept < ROUNDS - ROUNDS / 20);
}

/* Half of them find the list empty, and half append: that is no product of edges. */
static void long_history(void)
{
    enum { COUNT = 100000 };
    history *h = history_new();

    for (uint32_t i = 0; i < COUNT; i++) {
        char text[16];
        const char *element = text;
        history_access one = {.key = "x", .reads = i % 2 == 0, .writes = i % 2 == 1, .appended = {&element, i % 2}};
        history_op op = {
            .client = "a", .clock = "", .line = i + 1, .revision = HISTORY_UNDATED, .accesses = &one, .count = 1};

        (void)snprintf(text, sizeof text, "%u", i);
        CU_ASSERT_FATAL(history_add(h, &op));
    }
    CU_ASSERT(add(h, DONE(WRITE(ADD("x", "'last'") "," ADD("y", "'last'"))), COUNT + 1));
    CU_ASSERT(add(h, DONE(READ(LIST("x", "") "," LIST("y", "'last'"))), COUNT + 2));
    CU_ASSERT(answers(h, HISTORY_SERIALIZABLE, HISTORY_BROKEN, "100001 100002", "G-single"));
}

static void convergence(void)
{
    const history_model model = HISTORY_CONVERGENT;

#define WRITES              AT("a", 1, 4, WRITE(VALUE("x", "1"))), AT("b", 2, 5, WRITE(VALUE("x", "2")))
#define FINDS(who, at, it)  AT(who, at, at, READ(VALUE("x", it)))
#define BOTH(who, one, two) AT(who, 6, 6, READ(VALUE("x", one) "," VALUE("x", two)))
    KEPT(WRITES, FINDS("a", 6, "1"), FINDS("b", 6, "2"), FINDS("a", 7, "2"));
    BROKEN("4 5", "differ", WRITES, FINDS("a", 6, "2"), FINDS("b", 6, "2"), FINDS("a", 7, "1"));
    BROKEN("3 4", "differ", WRITES, FINDS("a", 6, "2"), AT("b", 6, 6, READ("{'key':'x','found':false}")));
    KEPT(WRITES, BOTH("a", "1", "2"), BOTH("b", "2", "1"));
    BROKEN("3 4", "differ", WRITES, FINDS("a", 6, "2"), BOTH("b", "2", "1"));
    UNDECIDED("nobody has read", WRITES, FINDS("a", 3, "1"), FINDS("b", 4, "1"));
    UNDECIDED("only one client", WRITES, FINDS("a", 6, "1"), FINDS("a", 7, "1"));
    UNDECIDED("key y", WRITES, FINDS("a", 6, "1"), FINDS("b", 6, "1"), DONE(WRITE(VALUE("y", "1"))));
    UNDECIDED("unknown outcome", WRITES, OPEN(WRITE(VALUE("x", "3"))), FINDS("a", 6, "2"), FINDS("b", 7, "3"));
    BROKEN("4 5", "differ", WRITES, OPEN(WRITE(VALUE("x", "3"))), FINDS("a", 6, "2"), FINDS("b", 7, "1"));
    UNDECIDED("no key", "");

#define MAKES(at, made) AT("a", at, at, "'revision':" #made "," WRITE("{'key':'x'}"))
#define HAS(who, seen)  AT(who, 1, 1, "'clock':'" who "','revision':2," READ("{'key':'x','modified':" #seen "}"))
    KEPT(MAKES(5, 1), MAKES(6, 2), HAS("b", 2), HAS("c", 2));
    UNDECIDED("one clock", MAKES(5, 1), MAKES(6, 2), HAS("b", 1), HAS("c", 2));
    UNDECIDED("nor versions", MAKES(5, 1), MAKES(6, 2), HAS("b", 1), HAS("c", 1));
}

UNIT_MAIN("history_lists", {"cycles", cycles}, {"lists that cannot be", lists},
          {"against brute force", random_histories}, {"100,000 operations", long_history}, {"convergence", convergence})
