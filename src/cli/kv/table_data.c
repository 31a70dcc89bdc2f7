/* cairn kv get, list, put, cas and del with --table. */
#include "cli/kv/table.h"

#include "base/json.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PAGE 1000 /* keys of one answer */

/* ---------------------------------------------------------------- reading */

/* N, or N.REPLICA: replicas that write at the same time may both take N. */
static void print_version(tb_version version)
{
    printf(version.replica == 0 ? "%" PRIu64 : "%" PRIu64 ".%" PRIu32, version.number, version.replica);
}

static void json_version(json_t *object, tb_version version)
{
    kv_json_number(object, "modified", version.number);
    if (version.replica != 0) {
        kv_json_number(object, "replica", version.replica);
    }
}

static json_t *json_of(const tb_value *value)
{
    json_t *object = json_object();

    kv_json_bytes(object, "key", value->key, value->key_bytes);
    kv_json_bytes(object, "value", value->value, value->bytes);
    json_version(object, value->version);
    return object;
}

static void add_facts(const kv *k, json_t *object, const tb_answer *answer)
{
    static const char *const levels[] = {"?", "strong", "session", "weak"};
    tb_level level = k->options->level == TB_USUAL ? answer->level : k->options->level;

    (void)json_object_set_new(object, "level", json_string(levels[level]));
    if (k->options->level == TB_WEAK) {
        (void)json_object_set_new(object, "age",
                                  answer->age == UINT64_MAX ? json_null() : json_real((double)answer->age * 1e-6));
    }
    if (answer->context_bytes > 0) {
        char *text = malloc(answer->context_bytes * 2 + 1);

        for (size_t i = 0; text != NULL && i < answer->context_bytes; i++) {
            (void)sprintf(text + 2 * i, "%02x", ((const uint8_t *)answer->context)[i]);
        }
        (void)json_object_set_new(object, "context", json_string(text));
        free(text);
    }
}

static int print_json_answer(const kv *k, const char *key, const tb_answer *answer)
{
    json_t *object = answer->value_count > 0 ? json_of(&answer->values[0]) : json_object();
    json_t *values = json_array();

    (void)json_object_set_new(object, "found", json_boolean(answer->value_count > 0));
    if (answer->value_count == 0) {
        kv_json_bytes(object, "key", key, strlen(key));
    }
    for (uint32_t i = 0; i < answer->value_count && answer->value_count > 1; i++) {
        (void)json_array_append_new(values, json_of(&answer->values[i]));
    }
    if (json_array_size(values) > 0) {
        (void)json_object_set(object, "siblings", values);
    }
    json_decref(values);
    add_facts(k, object, answer);
    return kv_print_json(object, answer->value_count > 0 ? CAIRN_EXIT_OK : CAIRN_EXIT_FAILURE);
}

static void say_age(const kv *k, const tb_answer *answer)
{
    if (k->options->level == TB_WEAK && !k->options->json && answer->age == UINT64_MAX) {
        fprintf(stderr, "cairn: kv: how old this is is not known\n");
    } else if (k->options->level == TB_WEAK && !k->options->json) {
        fprintf(stderr, "cairn: kv: this may be %.3f s old\n", (double)answer->age * 1e-6);
    }
}

static void print_value(const kv *k, const tb_value *value)
{
    if (k->options->revision) {
        print_version(value->version);
        (void)putchar('\t');
    }
    kv_print_bytes(value->value, value->bytes);
    (void)putchar('\n');
}

static int print_answer(const kv *k, const char *key, const tb_answer *answer)
{
    if (k->options->json) {
        return print_json_answer(k, key, answer);
    }
    say_age(k, answer);
    if (answer->value_count == 0) {
        fprintf(stderr, "cairn: kv: %s: no such key\n", key);
        return CAIRN_EXIT_FAILURE;
    }
    for (uint32_t i = 0; i < answer->value_count; i++) {
        print_value(k, &answer->values[i]);
    }
    if (answer->value_count > 1) {
        fprintf(stderr,
                "cairn: kv: %s: %" PRIu32 " values that were written at the same time; --json has the context with "
                "which a put replaces them\n",
                key, answer->value_count);
    }
    return kv_flush(CAIRN_EXIT_OK);
}

/* An answer that is good, or says that there is no such key. */
static int read_table(kv *k, tb_question *question, tb_answer *answer, const char *what)
{
    int code = kv_table_call(k, k->options->table, question, answer, what);

    if (code < 0 && answer->status == CAIRN_E_NOT_FOUND && answer->text != NULL && answer->text[0] != '\0') {
        return kv_table_refused(answer, k->options->table); /* the table itself */
    }
    if (code < 0 && answer->status != CAIRN_OK && answer->status != CAIRN_E_NOT_FOUND) {
        return kv_table_refused(answer, what);
    }
    return code;
}

int kv_table_get(kv *k)
{
    const char *key = k->options->words[0];
    tb_token token;
    uint64_t created;
    tb_question question = {.topic = TB_TOPIC_DATA, .at = TB_NOBODY};
    tb_answer answer;
    int code = kv_token_read(k, &token, &created);

    question.request =
        (tb_request){.level = k->options->level, .token = &token, .key = key, .key_bytes = strlen(key), .limit = 1};
    code = code < 0 ? kv_record_table_begin(k, NULL) : code;
    if (k->record >= 0 && k->recorded.revisions && k->options->level == TB_WEAK) {
        question.request.token = NULL; /* the answer is to say how far the copy is, and not what the client has seen */
    }
    code = code < 0 ? read_table(k, &question, &answer, key) : code;
    code = code < 0 ? kv_record_table_end(k, key, NULL, &answer) : code;
    if (code >= 0) {
        return code;
    }
    /* The token's file is written first: reading it again would make no difference to the answer. */
    code = question.request.token == NULL && token.epoch != 0 ? -1 : kv_token_write(k, &answer.token, created);
    return code >= 0 ? code : print_answer(k, key, &answer);
}

static int print_page(const kv *k, const tb_answer *answer)
{
    int code = CAIRN_EXIT_OK;

    for (uint32_t i = 0; i < answer->value_count && code == CAIRN_EXIT_OK; i++) {
        const tb_value *value = &answer->values[i];

        if (k->options->json) {
            code = kv_print_json(json_of(value), CAIRN_EXIT_OK);
            continue;
        }
        kv_print_bytes(value->key, value->key_bytes);
        (void)putchar('\t');
        print_value(k, value);
    }
    return kv_flush(code);
}

int kv_table_list_keys(kv *k)
{
    const char *prefix = k->options->word_count > 0 ? k->options->words[0] : "";
    uint64_t left = k->options->limit == 0 ? UINT64_MAX : k->options->limit;
    char last[TB_KEY_MAX];
    size_t last_bytes = 0;
    tb_token token;
    uint64_t created;
    int code = kv_token_read(k, &token, &created);
    bool more = true;

    while (code < 0 && more && left > 0) {
        tb_question question = {.topic = TB_TOPIC_DATA, .at = TB_NOBODY};
        tb_answer answer;

        question.request = (tb_request){.level = k->options->level,
                                        .token = &token,
                                        .key = prefix,
                                        .key_bytes = strlen(prefix),
                                        .prefix = true,
                                        .after = last_bytes > 0 ? last : NULL,
                                        .after_bytes = last_bytes,
                                        .limit = left < PAGE ? (uint32_t)left : PAGE};
        code = read_table(k, &question, &answer, prefix[0] == '\0' ? k->options->table : prefix);
        if (code >= 0) {
            return code;
        }
        code = print_page(k, &answer);
        code = code == CAIRN_EXIT_OK ? -1 : code;
        more = answer.more && answer.value_count > 0;
        left -= answer.value_count < left ? answer.value_count : left;
        token = answer.token;
        if (answer.value_count > 0) {
            const tb_value *value = &answer.values[answer.value_count - 1];

            last_bytes = value->key_bytes <= sizeof last ? value->key_bytes : sizeof last;
            memcpy(last, value->key, last_bytes);
        }
        if (!more) {
            say_age(k, &answer);
        }
    }
    code = code < 0 ? kv_token_write(k, &token, created) : code;
    return code < 0 ? CAIRN_EXIT_OK : code;
}

/* ---------------------------------------------------------------- writing */

/* Of --context: pairs of hex digits. NULL: none, or said in *code. */
static uint8_t *read_context(const kv *k, size_t *bytes, int *code)
{
    const char *text = k->options->context;
    size_t length = text == NULL ? 0 : strlen(text);
    uint8_t *data = length == 0 ? NULL : malloc(length / 2 + 1);

    *bytes = length / 2;
    if (length % 2 != 0 || strspn(text == NULL ? "" : text, "0123456789abcdef") != length) {
        *code = cairn_cli_usage_error("kv", "--context %s: not what get --json has shown", text);
    }
    for (size_t i = 0; data != NULL && *code < 0 && i < *bytes; i++) {
        const char digits[] = {text[2 * i], text[2 * i + 1], '\0'};

        data[i] = (uint8_t)strtoul(digits, NULL, 16);
    }
    return data;
}

/* The version that a write has made, for a cas; 0: not known, or the table has none. */
static tb_version version_of(const tb_answer *answer)
{
    if (answer->token.count != 1) {
        return (tb_version){0};
    }
    return answer->value_count > 0 ? answer->values[0].version : (tb_version){.number = answer->token.seen[0]};
}

static int print_written(const kv *k, const char *verb, const char *key, const tb_answer *answer)
{
    bool done = answer->status == CAIRN_OK;
    int code = done ? CAIRN_EXIT_OK : CAIRN_EXIT_FAILURE;
    tb_version version = version_of(answer);

    if (k->options->json) {
        json_t *object = json_object();

        kv_json_bytes(object, "key", key, strlen(key));
        (void)json_object_set_new(object, verb, json_boolean(done));
        if (done && version.number != 0) {
            json_version(object, version);
        }
        return kv_print_json(object, code);
    }
    if (done && version.number != 0) {
        print_version(version);
        (void)putchar('\n');
    } else if (!done) {
        fprintf(stderr, "cairn: kv: %s: %s\n", key,
                answer->status == CAIRN_E_MISMATCH ? "was changed since, or is not as expected" : "no such key");
    }
    return kv_flush(code);
}

static int write_one(kv *k, tb_write *write, const char *verb)
{
    const char *key = k->options->words[0];
    tb_token token;
    uint64_t created;
    tb_question question = {.topic = TB_TOPIC_DATA, .at = TB_NOBODY};
    tb_answer answer;
    int code = kv_token_read(k, &token, &created);

    write->key = key;
    write->key_bytes = strlen(key);
    question.request = (tb_request){.writes = true, .write_count = 1, .write = write, .token = &token};
    code = code < 0 ? kv_record_table_begin(k, write) : code;
    code = code < 0 ? kv_table_call(k, k->options->table, &question, &answer, key) : code;
    if (code >= 0) {
        return code;
    }
    if (answer.status != CAIRN_OK && answer.status != CAIRN_E_MISMATCH &&
        (answer.status != CAIRN_E_NOT_FOUND || (answer.text != NULL && answer.text[0] != '\0'))) {
        return kv_table_refused(&answer, key);
    }
    /* It is done: it is printed also if it cannot be noted. */
    int noted = kv_record_table_end(k, key, write, &answer);
    noted = noted < 0 && answer.status == CAIRN_OK ? kv_token_write(k, &answer.token, created) : noted;
    code = print_written(k, verb, key, &answer);
    return noted >= 0 ? noted : code;
}

int kv_table_put(kv *k, const char *value, size_t bytes)
{
    const kv_options *o = k->options;
    bool compares = o->absent || o->modified_given;
    tb_write write = {.kind = compares ? TB_CAS : TB_PUT, .value = value, .bytes = bytes};
    int code = -1;
    uint8_t *context;

    write.expected = (tb_version){.number = o->modified, .replica = (uint32_t)o->modified_replica};
    context = read_context(k, &write.context_bytes, &code);
    write.context = context;
    code = code < 0 ? write_one(k, &write, compares ? "held" : "put") : code;
    free(context);
    return code;
}

/* Counters and sets: what is done does not depend on what is there. */
static int change(kv *k, tb_write_kind kind, const char *verb)
{
    tb_write write = {.kind = kind, .value = k->options->words[1], .bytes = strlen(k->options->words[1])};

    if (k->options->table == NULL) {
        return cairn_cli_usage_error("kv", "%s: only for tables with --merge counter or set: --table is needed", verb);
    }
    return write_one(k, &write, verb);
}

int kv_add(kv *k)
{
    return change(k, TB_ADD, "added");
}

int kv_remove(kv *k)
{
    return change(k, TB_REMOVE, "removed");
}

int kv_table_delete(kv *k)
{
    tb_write write = {.kind = TB_DELETE};

    return write_one(k, &write, "deleted");
}
