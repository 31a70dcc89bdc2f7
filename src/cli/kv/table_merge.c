/* cairn kv table check-merge: is a command fit to merge the values of a table? It must be commutative
 * and associative, and change nothing where a value is in already; else copies never become equal.
 * All pairs and triples of the samples are tried, and the first ones that show a fault are printed. */
#include "cli/kv/table.h"

#include "replication/merger/merge_command.h"

#include <ctype.h>
#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define TABLE_SAMPLES 8   /* that are taken out of a table */
#define PAGE          200 /* keys of it that are looked at */
#define SHOWN_BYTES   40  /* of a value */
#define MOST_SECONDS  5.0

typedef cairn_merge_value value;

typedef struct trial {
    const char *command;
    value *samples;
    size_t count, room;
    value *pairs; /* [i * count + j]: merged(i, j) for all i < j */
    uint64_t runs;
    cairn_error error;
} trial;

/* ---------------------------------------------------------------- samples */

/* Equal ones are never merged. */
static bool add_sample(trial *t, const void *data, size_t bytes)
{
    char *copy;

    for (size_t i = 0; i < t->count; i++) {
        if (t->samples[i].bytes == bytes && memcmp(t->samples[i].data, data, bytes) == 0) {
            return true;
        }
    }
    if (t->count == t->room) {
        value *samples = realloc(t->samples, (t->room * 2 + 8) * sizeof *samples);

        if (samples == NULL) {
            return false;
        }
        t->samples = samples;
        t->room = t->room * 2 + 8;
    }
    copy = malloc(bytes + 1);
    if (copy != NULL) {
        memcpy(copy, data, bytes);
        t->samples[t->count++] = (value){copy, bytes};
    }
    return copy != NULL;
}

static int add_file(trial *t, const char *path)
{
    static char data[TB_VALUE_MAX + 1];
    FILE *file = fopen(path, "re");
    size_t bytes = file == NULL ? 0 : fread(data, 1, sizeof data, file);
    bool failed = file == NULL || ferror(file) != 0;
    int why = errno;

    if (file != NULL) {
        (void)fclose(file);
    }
    if (failed) {
        (void)cairn_fail_errno(&t->error, why, path, "read");
    } else if (bytes > TB_VALUE_MAX) {
        (void)cairn_fail(&t->error, CAIRN_E_INVALID, "%s: a value has at most %d bytes", path, TB_VALUE_MAX);
    } else if (add_sample(t, data, bytes)) {
        return -1;
    } else {
        (void)cairn_fail(&t->error, CAIRN_E_NOMEM, "out of memory");
    }
    return cairn_cli_fail("kv", &t->error);
}

static bool same_key(const tb_value *a, const tb_value *b)
{
    return a->key_bytes == b->key_bytes && memcmp(a->key, b->key, a->key_bytes) == 0;
}

/* Siblings first, and then other values. */
static int add_from_table(kv *k, trial *t)
{
    tb_question question = {.topic = TB_TOPIC_DATA, .at = TB_NOBODY};
    tb_answer answer;
    int code;

    question.request = (tb_request){.level = TB_WEAK, .key = "", .prefix = true, .limit = PAGE};
    code = kv_table_call(k, k->options->table, &question, &answer, k->options->table);
    if (code < 0 && answer.status != CAIRN_OK) {
        code = kv_table_refused(&answer, k->options->table);
    }
    for (int siblings = 1; siblings >= 0 && code < 0; siblings--) {
        for (uint32_t i = 0; i < answer.value_count && t->count < TABLE_SAMPLES; i++) {
            const tb_value *v = &answer.values[i];
            bool split = (i > 0 && same_key(v, v - 1)) || (i + 1 < answer.value_count && same_key(v, v + 1));

            if (split == (siblings == 1) && !add_sample(t, v->value, v->bytes)) {
                (void)cairn_fail(&t->error, CAIRN_E_NOMEM, "out of memory");
                return cairn_cli_fail("kv", &t->error);
            }
        }
    }
    return code;
}

/* ---------------------------------------------------------------- trying */

static bool merge(trial *t, value a, value b, value *out)
{
    cairn_pack pack = {0};

    t->runs++;
    if (cairn_merge_run(t->command, a, b, TB_VALUE_MAX, MOST_SECONDS, &pack, &t->error) != CAIRN_OK) {
        free(pack.data);
        return false;
    }
    *out = (value){pack.data, pack.bytes};
    return true;
}

static bool equal(value a, value b)
{
    return a.bytes == b.bytes && (a.bytes == 0 || memcmp(a.data, b.data, a.bytes) == 0);
}

static void print_value(value v)
{
    const unsigned char *data = v.data;

    (void)putchar('"');
    for (size_t i = 0; i < v.bytes && i < SHOWN_BYTES; i++) {
        if (data[i] == '\n') {
            printf("\\n");
        } else {
            printf(isprint(data[i]) ? "%c" : "\\x%02x", data[i]);
        }
    }
    printf(v.bytes > SHOWN_BYTES ? "\"..." : "\"");
}

/* A fault: how what was merged from `of` differs. */
static void show(const char *what, const value *of, size_t count, value one, value other)
{
    printf("not %s:", what);
    for (size_t i = 0; i < count; i++) {
        (void)putchar(' ');
        print_value(of[i]);
    }
    printf(" become ");
    print_value(one);
    printf(" or ");
    print_value(other);
    (void)putchar('\n');
}

typedef struct verdict {
    bool commutative, associative, idempotent;
} verdict;

/* A result that has to be `want`. *good: it is, or one before was not already. false: it failed. */
static bool expect(trial *t, value a, value b, value want, const value *of, size_t count, const char *what, bool *good,
                   bool says)
{
    value got;

    if (!*good) {
        return true;
    }
    if (!merge(t, a, b, &got)) {
        return false;
    }
    *good = equal(got, want);
    if (!*good && says) {
        show(what, of, count, want, got);
    }
    free((void *)got.data);
    return true;
}

static bool try_pairs(trial *t, verdict *v, bool says)
{
    for (size_t i = 0; i < t->count; i++) {
        for (size_t j = i + 1; j < t->count; j++) {
            const value of[] = {t->samples[i], t->samples[j]};
            value *both = &t->pairs[i * t->count + j];

            if (!merge(t, of[0], of[1], both) ||
                !expect(t, of[1], of[0], *both, of, 2, "commutative", &v->commutative, says) ||
                !expect(t, *both, of[0], *both, of, 2, "idempotent", &v->idempotent, says) ||
                !expect(t, *both, of[1], *both, of, 2, "idempotent", &v->idempotent, says)) {
                return false;
            }
        }
    }
    return true;
}

static bool try_triples(trial *t, verdict *v, bool says)
{
    for (size_t i = 0; i < t->count; i++) {
        for (size_t j = i + 1; j < t->count; j++) {
            for (size_t l = j + 1; l < t->count && v->associative; l++) {
                const value of[] = {t->samples[i], t->samples[j], t->samples[l]};
                value all;
                bool good = merge(t, t->pairs[i * t->count + j], of[2], &all);

                good = good &&
                       expect(t, of[0], t->pairs[j * t->count + l], all, of, 3, "associative", &v->associative, says);
                good = good &&
                       expect(t, t->pairs[i * t->count + l], of[1], all, of, 3, "associative", &v->associative, says);
                free(good ? (void *)all.data : NULL);
                if (!good) {
                    return false;
                }
            }
        }
    }
    return true;
}

static int report(const kv *k, const trial *t, const verdict *v)
{
    bool good = v->commutative && v->associative && v->idempotent;
    int code = good ? CAIRN_EXIT_OK : CAIRN_EXIT_DAMAGED;

    if (k->options->json) {
        json_t *object = json_object();

        (void)json_object_set_new(object, "commutative", json_boolean(v->commutative));
        (void)json_object_set_new(object, "associative", json_boolean(v->associative));
        (void)json_object_set_new(object, "idempotent", json_boolean(v->idempotent));
        kv_json_number(object, "samples", t->count);
        kv_json_number(object, "runs", t->runs);
        return kv_print_json(object, code);
    }
    if (good) {
        printf("commutative, associative and idempotent: %zu samples, %" PRIu64 " runs\n", t->count, t->runs);
    }
    return kv_flush(code);
}

static int try_all(const kv *k, trial *t)
{
    verdict v = {true, true, true};
    bool says = !k->options->json;
    int code;

    t->pairs = calloc(t->count * t->count, sizeof *t->pairs);
    if (t->pairs == NULL) {
        (void)cairn_fail(&t->error, CAIRN_E_NOMEM, "out of memory");
        return cairn_cli_fail("kv", &t->error);
    }
    if (try_pairs(t, &v, says) && try_triples(t, &v, says)) {
        code = report(k, t, &v);
    } else {
        fprintf(stderr, "cairn: kv: check-merge: %s: %s\n", t->command, t->error.text);
        code = CAIRN_EXIT_FAILURE;
    }
    for (size_t i = 0; i < t->count * t->count; i++) {
        free((void *)t->pairs[i].data);
    }
    free(t->pairs);
    return code;
}

int kv_table_check_merge(kv *k)
{
    const kv_options *o = k->options;
    tb_record record = {.copies = 0};
    trial t = {.command = o->word_count > 1 ? o->words[1] : record.command};
    int code = -1;

    for (int i = 2; i < o->word_count && code < 0; i++) {
        code = add_file(&t, o->words[i]);
    }
    if (code < 0 && o->table != NULL) {
        code = kv_table_record(k, o->table, &record);
        code = code < 0 ? add_from_table(k, &t) : code;
    }
    if (code < 0 && t.command[0] == '\0') {
        code = cairn_cli_usage_error("kv", "table check-merge: table %s has no command: which one?", o->table);
    } else if (code < 0 && t.count < 2) {
        code = cairn_cli_usage_error("kv", "table check-merge: at least two different values are needed: name files, "
                                           "or a --table that has some");
    }
    code = code < 0 ? try_all(k, &t) : code;
    for (size_t i = 0; i < t.count; i++) {
        free((void *)t.samples[i].data);
    }
    free(t.samples);
    return code;
}
