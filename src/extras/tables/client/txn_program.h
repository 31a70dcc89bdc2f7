/* A transaction that is given as a list of operations, by `cairn kv txn` or over HTTP. For `append`, a
 * value is a JSON array of strings, and a missing key is an empty one. */
#ifndef CAIRN_CLIENT_TXN_PROGRAM_H
#define CAIRN_CLIENT_TXN_PROGRAM_H

#include "extras/tables/client/txn/transaction.h"

#include <jansson.h>

typedef enum txn_verb { TXN_GET = 1, TXN_PUT, TXN_DELETE, TXN_ADD, TXN_APPEND, TXN_IF } txn_verb;
typedef enum txn_operator { TXN_EQ = 1, TXN_NE, TXN_LT, TXN_LE, TXN_GT, TXN_GE, TXN_MISSING, TXN_EXISTS } txn_operator;

typedef struct txn_step {
    const char *text; /* names it in messages */
    txn_verb verb;
    txn_operator comparison;
    cairn_transaction_key *key;
    const char *operand; /* or NULL */
    char *result;        /* of a get; NULL: no such key */
    size_t result_bytes;
} txn_step;

typedef struct txn_program {
    cairn_transaction *transaction;
    txn_step *steps;
    size_t count, capacity;
    const txn_step *failed; /* a condition that does not hold; then nothing is changed */
} txn_program;

/* Returns a new step for the caller to fill in, or NULL without memory. */
txn_step *txn_program_add(txn_program *program);
/* Returns what is wrong with its operand, or NULL. */
const char *txn_step_check(const txn_step *step);
/* Applies the steps in order to the keys, which have been read. */
cairn_status txn_program_run(txn_program *program, cairn_error *error);
void txn_program_free(txn_program *program); /* and its transaction */
/* Returns the value as an array, or NULL if it is not a list. */
json_t *txn_list_of(const cairn_transaction_key *key);

#endif
