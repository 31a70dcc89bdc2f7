#include "extras/tables/client/txn_program.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"

#include <inttypes.h>
#include <stdio.h>

_Static_assert(TB_VALUE_MAX == 32768, "a message names it");

/* Unlike cairn_parse_i64 it takes no white space, and no NUL within `bytes`. */
static bool parse_integer(const char *text, size_t bytes, int64_t *number)
{
    const char *at = text;

    return text != NULL && cairn_take_i64(&at, number) && at == text + bytes;
}

json_t *txn_list_of(const cairn_transaction_key *key)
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

txn_step *txn_program_add(txn_program *p)
{
    return CAIRN_APPEND(p->steps, p->count, p->capacity);
}

const char *txn_step_check(const txn_step *s)
{
    const bool needs_operand =
        s->verb == TXN_IF ? s->comparison < TXN_MISSING : s->verb != TXN_GET && s->verb != TXN_DELETE;
    int64_t number;

    if (s->operand == NULL || !needs_operand) {
        return needs_operand ? "the value is missing" : s->operand != NULL ? "this operation takes no value" : NULL;
    }
    if (s->verb == TXN_ADD && !parse_integer(s->operand, strlen(s->operand), &number)) {
        return "only integers can be added";
    }
    if (s->verb == TXN_APPEND) {
        json_t *element = json_string(s->operand);

        if (element == NULL) {
            return "an element is text in UTF-8";
        }
        json_decref(element);
    }
    return strlen(s->operand) <= TB_VALUE_MAX ? NULL : "a value has at most 32768 bytes";
}

void txn_program_free(txn_program *p)
{
    for (size_t i = 0; i < p->count; i++) {
        free(p->steps[i].result);
    }
    free(p->steps);
    cairn_transaction_free(p->transaction);
}

/* --- Running --- */

static cairn_status get(txn_step *s, cairn_error *error)
{
    free(s->result);
    s->result = s->key->exists ? malloc(s->key->bytes + 1) : NULL;
    s->result_bytes = s->key->bytes;
    if (s->result != NULL) {
        memcpy(s->result, s->key->value, s->key->bytes);
    }
    return s->result != NULL || !s->key->exists ? CAIRN_OK : cairn_fail(error, CAIRN_E_NOMEM, "out of memory");
}

static cairn_status add(const txn_step *s, cairn_error *error)
{
    int64_t sum = 0;
    char text[24];

    if (s->key->exists && !parse_integer(s->key->value, s->key->bytes, &sum)) {
        return cairn_fail(error, CAIRN_E_INVALID, "its value is not an integer");
    }
    if (__builtin_add_overflow(sum, cairn_leading_i64(s->operand, 0), &sum)) {
        return cairn_fail(error, CAIRN_E_INVALID, "the sum does not fit 64 bits");
    }
    return cairn_transaction_set(s->key, text, (size_t)snprintf(text, sizeof text, "%" PRId64, sum), error);
}

static cairn_status append(const txn_step *s, cairn_error *error)
{
    json_t *list = s->key->exists ? txn_list_of(s->key) : json_array();
    char *text = json_array_append_new(list, json_string(s->operand)) == 0 ? json_dumps(list, JSON_COMPACT) : NULL;
    cairn_status status;

    if (list == NULL && s->key->exists) {
        status = cairn_fail(error, CAIRN_E_INVALID, "its value is not a list");
    } else if (text == NULL) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "out of memory");
    } else if (strlen(text) > TB_VALUE_MAX) {
        status = cairn_fail(error, CAIRN_E_INVALID, "a list has at most %d bytes", TB_VALUE_MAX);
    } else {
        status = cairn_transaction_set(s->key, text, strlen(text), error);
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

static bool holds(const txn_step *s)
{
    const txn_operator op = s->comparison;

    if (!s->key->exists) {
        return op == TXN_MISSING || op == TXN_NE;
    }
    if (op >= TXN_MISSING) {
        return op == TXN_EXISTS;
    }
    const int order = compare(s->key, s->operand);

    return order == 0  ? op == TXN_EQ || op == TXN_LE || op == TXN_GE
           : order < 0 ? op == TXN_NE || op == TXN_LT || op == TXN_LE
                       : op == TXN_NE || op == TXN_GT || op == TXN_GE;
}

static cairn_status run_step(txn_program *p, txn_step *s, cairn_error *error)
{
    switch (s->verb) {
    case TXN_GET:
        return get(s, error);
    case TXN_PUT:
        return cairn_transaction_set(s->key, s->operand, strlen(s->operand), error);
    case TXN_DELETE:
        return cairn_transaction_set(s->key, NULL, 0, error);
    case TXN_ADD:
        return add(s, error);
    case TXN_APPEND:
        return append(s, error);
    case TXN_IF:
        p->failed = holds(s) ? NULL : s;
    }
    return CAIRN_OK;
}

cairn_status txn_program_run(txn_program *p, cairn_error *error)
{
    p->failed = NULL;
    for (txn_step *s = p->steps; s < p->steps + p->count && p->failed == NULL; s++) {
        const cairn_status status = run_step(p, s, error);

        if (status != CAIRN_OK) {
            return cairn_wrap(error, status, "'%s': nothing was done", s->text);
        }
    }
    if (p->failed != NULL) { /* that the condition fails is a result too, which the commit validates */
        cairn_transaction_drop_changes(p->transaction);
    }
    return CAIRN_OK;
}
