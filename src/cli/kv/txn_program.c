/* cairn kv txn: parses the operations, and applies them to the keys of a transaction. */
#include "cli/kv/txn.h"

#include "base/array.h"
#include "base/parse.h"
#include "os/file.h"

#include <unistd.h>

#define INPUT_MAX (16u << 20)

/* Unlike cairn_parse_i64 it takes no white space, and no NUL within `bytes`. */
static bool parse_integer(const char *text, size_t bytes, int64_t *number)
{
    const char *at = text;

    return text != NULL && cairn_take_i64(&at, number) && at == text + bytes;
}

json_t *kv_list_of(const cairn_transaction_key *key)
{
    json_t *list = key->exists ? json_loadb(key->value, key->bytes, 0, NULL) : NULL;
    bool valid = json_is_array(list);

    for (size_t i = 0; valid && i < json_array_size(list); i++) {
        valid = json_is_string(json_array_get(list, i));
    }
    if (!valid) {
        json_decref(list);
    }
    return valid ? list : NULL;
}

/* --- Parsing --- */

/* Returns the position in `list` of the word at *at, or 0. Moves *at past its space, or to NULL. */
static int take_choice(const char **at, const char *list)
{
    const size_t length = strcspn(*at, " ");
    char word[16];

    (void)snprintf(word, sizeof word, "%.*s", (int)length, *at);
    *at = (*at)[length] == ' ' ? *at + length + 1 : NULL;
    return kv_word_index(word, list);
}

/* Returns what is wrong with the rest of the step after its key, or NULL. */
static const char *parse_operand(kv_step *s)
{
    bool needs_operand = s->verb != KV_GET && s->verb != KV_DELETE;
    int64_t number;

    if (s->verb == KV_IF) {
        s->comparison = s->operand == NULL ? 0 : (kv_operator)take_choice(&s->operand, KV_OPERATORS);
        if (s->comparison == 0) {
            return "the key must be followed by =, !=, <, <=, >, >=, missing or exists";
        }
        needs_operand = s->comparison < KV_MISSING;
    }
    if (s->operand == NULL || !needs_operand) {
        return needs_operand ? "the value is missing" : s->operand != NULL ? "this operation takes no value" : NULL;
    }
    if (s->verb == KV_ADD && !parse_integer(s->operand, strlen(s->operand), &number)) {
        return "only integers can be added";
    }
    if (s->verb == KV_APPEND) {
        json_t *element = json_string(s->operand);

        if (element == NULL) {
            return "an element is text in UTF-8";
        }
        json_decref(element);
    }
    return strlen(s->operand) <= TB_VALUE_MAX ? NULL : "a value has at most " USAGE_NUMBER(TB_VALUE_MAX) " bytes";
}

static const char *parse_step(kv *k, cairn_transaction *t, kv_step *s)
{
    const char *at = s->text;
    char table[TB_NAME_MAX + 2]; /* a name that is too long stays too long */

    s->verb = (kv_verb)take_choice(&at, KV_VERBS);
    if (s->verb == 0) {
        return "an operation is get, put, del, add, append or if";
    }
    const char *slash = at == NULL ? "" : at + strcspn(at, "/ ");
    if (*slash != '/') {
        return "a key is TABLE/KEY";
    }
    const char *end = slash + strcspn(slash, " ");

    (void)snprintf(table, sizeof table, "%.*s", (int)(slash - at), at);
    s->operand = *end == ' ' ? end + 1 : NULL;
    return cairn_transaction_add_key(t, table, slash + 1, (size_t)(end - slash - 1), &s->key, &k->error) == CAIRN_OK
               ? parse_operand(s)
               : k->error.text;
}

static int add_step(kv *k, kv_program *p, const char *text)
{
    kv_step *step = CAIRN_APPEND(p->steps, p->count, p->capacity);

    if (step == NULL) {
        return kv_report(CAIRN_EXIT_FAILURE, "txn: out of memory");
    }
    *step = (kv_step){.text = text};
    const char *problem = parse_step(k, p->transaction, step);

    return problem == NULL ? CAIRN_EXIT_OK : cairn_cli_usage_error("kv", "txn: '%s': %s", text, problem);
}

static int add_input(kv *k, kv_program *p)
{
    size_t bytes;
    char *rest = NULL;
    int code = CAIRN_EXIT_OK;
    const cairn_status status =
        cairn_file_read_fd(STDIN_FILENO, "standard input", INPUT_MAX, &p->input, &bytes, &k->error);

    if (status == CAIRN_E_INVALID || (status == CAIRN_OK && strlen(p->input) != bytes)) {
        return kv_report(CAIRN_EXIT_USAGE, "txn: standard input must be lines of text, at most 16 MiB");
    }
    if (status != CAIRN_OK) {
        return kv_report(CAIRN_EXIT_IO, "txn: %s", k->error.text);
    }
    for (char *line = strtok_r(p->input, "\n", &rest); line != NULL && code == CAIRN_EXIT_OK;
         line = strtok_r(NULL, "\n", &rest)) {
        code = add_step(k, p, line);
    }
    return code;
}

int kv_program_parse(kv *k, kv_program *p)
{
    int code = k->options.operand_count == 0 ? add_input(k, p) : CAIRN_EXIT_OK;

    for (int i = 0; i < k->options.operand_count && code == CAIRN_EXIT_OK; i++) {
        code = add_step(k, p, k->options.operands[i]);
    }
    if (code == CAIRN_EXIT_OK && p->count == 0) {
        return cairn_cli_usage_error("kv", "txn needs operations, as arguments or as lines of standard input");
    }
    return code;
}

void kv_program_free(kv_program *p)
{
    for (size_t i = 0; i < p->count; i++) {
        free(p->steps[i].result);
    }
    free(p->steps);
    free(p->input);
    cairn_transaction_free(p->transaction);
}

/* --- Running --- */

static cairn_status get(kv_step *s, cairn_error *error)
{
    free(s->result);
    s->result = s->key->exists ? malloc(s->key->bytes + 1) : NULL;
    s->result_bytes = s->key->bytes;
    if (s->result != NULL) {
        memcpy(s->result, s->key->value, s->key->bytes);
    }
    return s->result != NULL || !s->key->exists ? CAIRN_OK : cairn_fail(error, CAIRN_E_NOMEM, "out of memory");
}

static cairn_status add(const kv_step *s, cairn_error *error)
{
    int64_t sum = 0;
    char text[24];

    if (s->key->exists && !parse_integer(s->key->value, s->key->bytes, &sum)) {
        return cairn_fail(error, CAIRN_E_INVALID, "its value is not an integer");
    }
    if (__builtin_add_overflow(sum, cairn_leading_i64(s->operand, 0), &sum)) {
        return cairn_fail(error, CAIRN_E_INVALID, "the sum does not fit 64 bits");
    }
    return cairn_transaction_put(s->key, text, (size_t)snprintf(text, sizeof text, "%" PRId64, sum), error);
}

static cairn_status append(const kv_step *s, cairn_error *error)
{
    json_t *list = s->key->exists ? kv_list_of(s->key) : json_array();
    char *text = json_array_append_new(list, json_string(s->operand)) == 0 ? json_dumps(list, JSON_COMPACT) : NULL;
    cairn_status status;

    if (list == NULL && s->key->exists) {
        status = cairn_fail(error, CAIRN_E_INVALID, "its value is not a list");
    } else if (text == NULL) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "out of memory");
    } else if (strlen(text) > TB_VALUE_MAX) {
        status = cairn_fail(error, CAIRN_E_INVALID, "a list has at most %d bytes", TB_VALUE_MAX);
    } else {
        status = cairn_transaction_put(s->key, text, strlen(text), error);
    }
    json_decref(list);
    free(text);
    return status;
}

/* As numbers if both are integers, otherwise as bytes. */
static int compare(const cairn_transaction_key *key, const char *operand)
{
    const size_t bytes = strlen(operand);
    int64_t a, b;

    if (parse_integer(key->value, key->bytes, &a) && parse_integer(operand, bytes, &b)) {
        return (a > b) - (a < b);
    }
    const int order = memcmp(key->value, operand, key->bytes < bytes ? key->bytes : bytes);

    return order != 0 ? order : (key->bytes > bytes) - (key->bytes < bytes);
}

static bool holds(const kv_step *s)
{
    const kv_operator op = s->comparison;

    if (!s->key->exists) {
        return op == KV_MISSING || op == KV_NE;
    }
    if (op >= KV_MISSING) {
        return op == KV_EXISTS;
    }
    const int order = compare(s->key, s->operand);

    return order == 0  ? op == KV_EQ || op == KV_LE || op == KV_GE
           : order < 0 ? op == KV_NE || op == KV_LT || op == KV_LE
                       : op == KV_NE || op == KV_GT || op == KV_GE;
}

static cairn_status run_step(kv_program *p, kv_step *s, cairn_error *error)
{
    switch (s->verb) {
    case KV_GET:
        return get(s, error);
    case KV_PUT:
        return cairn_transaction_put(s->key, s->operand, strlen(s->operand), error);
    case KV_DELETE:
        return cairn_transaction_put(s->key, NULL, 0, error);
    case KV_ADD:
        return add(s, error);
    case KV_APPEND:
        return append(s, error);
    case KV_IF:
        p->failed = holds(s) ? NULL : s;
    }
    return CAIRN_OK;
}

int kv_program_run(kv *k, kv_program *p)
{
    p->failed = NULL;
    for (kv_step *s = p->steps; s < p->steps + p->count && p->failed == NULL; s++) {
        if (run_step(p, s, &k->error) != CAIRN_OK) {
            return kv_report(CAIRN_EXIT_FAILURE, "txn: '%s': nothing was done: %s", s->text, k->error.text);
        }
    }
    /* The commit still validates what was read: that the condition fails is a result too. */
    for (uint32_t i = 0; i < p->transaction->key_count && p->failed != NULL; i++) {
        p->transaction->keys[i].changed = false;
    }
    return CAIRN_EXIT_OK;
}
