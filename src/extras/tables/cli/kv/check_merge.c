/* cairn kv table check-merge: tests whether a command can merge the values of a table. Replicas
 * converge only if it is commutative, associative and idempotent. All pairs and triples of the samples
 * are tried, and the first counterexample to each property is printed. */
#include "extras/tables/cli/kv/kv.h"

#include "extras/tables/replication/merger/merge_command.h"
#include "foundation/base/array.h"
#include "foundation/os/file.h"

#include <ctype.h>

#define TABLE_SAMPLES 8   /* at most, with those of files */
#define TABLE_KEYS    200 /* from which they are chosen */
#define SHOWN_BYTES   40  /* of a value */
#define RUN_SECONDS   5.0

typedef cairn_merge_value value;
typedef enum property { COMMUTATIVE, ASSOCIATIVE, IDEMPOTENT, PROPERTIES } property;

static const char *const property_names[] = {"commutative", "associative", "idempotent"};

typedef struct trial {
    kv *k;
    const char *command;
    value *samples;
    size_t count, capacity;
    value *pairs; /* [i * count + j] for i < j: samples i and j, merged */
    uint64_t runs;
    bool refuted[PROPERTIES];
} trial;

static bool equal(value a, value b)
{
    return a.bytes == b.bytes && (a.bytes == 0 || memcmp(a.data, b.data, a.bytes) == 0);
}

/* --- Samples --- */

/* Skips duplicates: a table never merges equal values. */
static int add_sample(trial *t, const void *data, size_t bytes)
{
    for (size_t i = 0; i < t->count; i++) {
        if (equal(t->samples[i], (value){data, bytes})) {
            return CAIRN_EXIT_OK;
        }
    }
    void *copy = CAIRN_RESERVE(t->samples, t->capacity, t->count + 1) ? malloc(bytes + 1) : NULL;

    if (copy == NULL) {
        return kv_report(CAIRN_EXIT_FAILURE, "out of memory");
    }
    t->samples[t->count++] = (value){memcpy(copy, data, bytes), bytes};
    return CAIRN_EXIT_OK;
}

static int add_file(trial *t, const char *path)
{
    char *data;
    size_t bytes;
    const int code = cairn_file_read(path, TB_VALUE_MAX, &data, &bytes, &t->k->error) == CAIRN_OK
                         ? add_sample(t, data, bytes)
                         : cairn_cli_fail("kv", &t->k->error);

    free(data);
    return code;
}

static bool same_key(const tb_value *a, const tb_value *b)
{
    return equal((value){a->key, a->key_bytes}, (value){b->key, b->key_bytes});
}

/* Siblings first, then other values. */
static int add_from_table(trial *t)
{
    kv *k = t->k;
    cairn_scan scan = {.prefix = "", .limit = TABLE_KEYS};
    tb_answer page;
    int code = CAIRN_EXIT_OK;

    if (cairn_client_table_scan(&k->client, k->options.table, TB_WEAK, NULL, &scan, &page, &k->error) != CAIRN_OK) {
        return kv_fail(k, k->options.table);
    }
    for (int pass = 0; pass < 2; pass++) {
        for (uint32_t i = 0; i < page.value_count && t->count < TABLE_SAMPLES && code == CAIRN_EXIT_OK; i++) {
            const tb_value *v = &page.values[i];
            const bool is_sibling = (i > 0 && same_key(v, v - 1)) || (i + 1 < page.value_count && same_key(v, v + 1));

            code = is_sibling == (pass == 0) ? add_sample(t, v->value, v->bytes) : code;
        }
    }
    return code;
}

/* --- Trials. Functions that return bool return false if the command has failed. --- */

static void print_value(const char *before, value v)
{
    const unsigned char *data = v.data;

    printf("%s\"", before);
    for (size_t i = 0; i < v.bytes && i < SHOWN_BYTES; i++) {
        if (data[i] == '\n') {
            printf("\\n");
        } else {
            printf(isprint(data[i]) ? "%c" : "\\x%02x", data[i]);
        }
    }
    printf(v.bytes > SHOWN_BYTES ? "\"..." : "\"");
}

/* The caller frees merged->data, also after a failure. */
static bool merge(trial *t, value a, value b, value *merged)
{
    cairn_pack output = {0};
    const cairn_status status = cairn_merge_run(t->command, a, b, TB_VALUE_MAX, RUN_SECONDS, &output, &t->k->error);

    t->runs++;
    *merged = (value){output.data, output.bytes};
    return status == CAIRN_OK;
}

/* The property demands that `a` and `b` merge to `expected`. samples: the two or three behind them. */
static bool expect(trial *t, property p, value a, value b, value expected, const value *samples)
{
    value merged;

    if (t->refuted[p]) {
        return true;
    }
    const bool ran = merge(t, a, b, &merged);

    t->refuted[p] = ran && !equal(merged, expected);
    if (t->refuted[p] && !t->k->options.json) {
        printf("not %s:", property_names[p]);
        for (int i = 0; i < (p == ASSOCIATIVE ? 3 : 2); i++) {
            print_value(" ", samples[i]);
        }
        print_value(" become ", expected);
        print_value(" or ", merged);
        (void)putchar('\n');
    }
    free((void *)merged.data);
    return ran;
}

static value *pair(const trial *t, size_t i, size_t j)
{
    return &t->pairs[i * t->count + j];
}

static bool try_pair(trial *t, size_t i, size_t j)
{
    const value s[] = {t->samples[i], t->samples[j]};
    value *both = pair(t, i, j);

    return merge(t, s[0], s[1], both) && expect(t, COMMUTATIVE, s[1], s[0], *both, s) &&
           expect(t, IDEMPOTENT, *both, s[0], *both, s) && expect(t, IDEMPOTENT, *both, s[1], *both, s);
}

static bool try_triple(trial *t, size_t i, size_t j, size_t l)
{
    const value s[] = {t->samples[i], t->samples[j], t->samples[l]};
    value all;
    const bool ran = merge(t, *pair(t, i, j), s[2], &all) && expect(t, ASSOCIATIVE, s[0], *pair(t, j, l), all, s) &&
                     expect(t, ASSOCIATIVE, *pair(t, i, l), s[1], all, s);

    free((void *)all.data);
    return ran;
}

static bool try_all(trial *t)
{
    bool ran = true;

    for (size_t i = 0; i < t->count; i++) {
        for (size_t j = i + 1; j < t->count && ran; j++) {
            ran = try_pair(t, i, j);
        }
    }
    for (size_t i = 0; i < t->count; i++) {
        for (size_t j = i + 1; j < t->count; j++) {
            for (size_t l = j + 1; l < t->count && ran && !t->refuted[ASSOCIATIVE]; l++) {
                ran = try_triple(t, i, j, l);
            }
        }
    }
    return ran;
}

static int print_verdict(const trial *t)
{
    const bool passed = !t->refuted[COMMUTATIVE] && !t->refuted[ASSOCIATIVE] && !t->refuted[IDEMPOTENT];
    const int code = passed ? CAIRN_EXIT_OK : CAIRN_EXIT_DAMAGED;

    if (t->k->options.json) {
        json_t *object = json_object();

        for (property p = COMMUTATIVE; p < PROPERTIES; p++) {
            kv_json_bool(object, property_names[p], !t->refuted[p]);
        }
        kv_json_number(object, "samples", t->count);
        kv_json_number(object, "runs", t->runs);
        return kv_print_json(object, code);
    }
    if (passed) {
        printf("commutative, associative and idempotent: %zu samples, %" PRIu64 " runs\n", t->count, t->runs);
    }
    return kv_flush(code);
}

static int judge(trial *t)
{
    if (t->count < 2) {
        return cairn_cli_usage_error("kv", "table check-merge needs at least two different values: name files, or a "
                                           "--table that has some");
    }
    t->pairs = calloc(t->count * t->count, sizeof *t->pairs);
    if (t->pairs == NULL) {
        return kv_report(CAIRN_EXIT_FAILURE, "out of memory");
    }
    const int code = try_all(t) ? print_verdict(t)
                                : kv_report(CAIRN_EXIT_FAILURE, "check-merge: %s: %s", t->command, t->k->error.text);

    for (size_t i = 0; i < t->count * t->count; i++) {
        free((void *)t->pairs[i].data);
    }
    free(t->pairs);
    return code;
}

int kv_check_merge(kv *k)
{
    const kv_options *o = &k->options;
    tb_record record = {.command = ""};
    trial t = {.k = k, .command = o->operand_count > 0 ? o->operands[0] : record.command};
    int code = CAIRN_EXIT_OK;

    if (o->table != NULL && cairn_client_table_describe(&k->client, o->table, &record, &k->error) != CAIRN_OK) {
        return kv_fail(k, o->table);
    }
    if (t.command[0] == '\0') {
        return cairn_cli_usage_error("kv", "table check-merge needs a COMMAND, or a --table that merges by one");
    }
    for (int i = 1; i < o->operand_count && code == CAIRN_EXIT_OK; i++) {
        code = add_file(&t, o->operands[i]);
    }
    code = code == CAIRN_EXIT_OK && o->table != NULL ? add_from_table(&t) : code;
    code = code == CAIRN_EXIT_OK ? judge(&t) : code;
    for (size_t i = 0; i < t.count; i++) {
        free((void *)t.samples[i].data);
    }
    free(t.samples);
    return code;
}
