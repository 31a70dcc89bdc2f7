/* cairn kv txn: its operations as they are typed, and what its files share.
 *
 *   get TABLE/KEY    put TABLE/KEY VALUE    del TABLE/KEY    add TABLE/KEY INTEGER
 *   append TABLE/KEY ELEMENT    if TABLE/KEY =|!=|<|<=|>|>= VALUE    if TABLE/KEY missing|exists
 *
 * For `append`, a value is a JSON array of strings, and a missing key is an empty one. */
#ifndef CAIRN_CLI_KV_TXN_H
#define CAIRN_CLI_KV_TXN_H

#include "cli/kv/kv.h"
#include "client/txn/transaction.h"

#define KV_VERBS     "get put del add append if"
#define KV_OPERATORS "= != < <= > >= missing exists"

typedef enum kv_verb { KV_GET = 1, KV_PUT, KV_DELETE, KV_ADD, KV_APPEND, KV_IF } kv_verb;
typedef enum kv_operator { KV_EQ = 1, KV_NE, KV_LT, KV_LE, KV_GT, KV_GE, KV_MISSING, KV_EXISTS } kv_operator;

typedef struct kv_step {
    const char *text; /* as typed */
    kv_verb verb;
    kv_operator comparison;
    cairn_transaction_key *key;
    const char *operand; /* or NULL */
    char *result;        /* of a get; NULL: no such key */
    size_t result_bytes;
} kv_step;

typedef struct kv_program {
    cairn_transaction *transaction;
    kv_step *steps;
    size_t count, capacity;
    char *input;           /* standard input, if the steps came from there */
    const kv_step *failed; /* a condition that does not hold; then nothing is changed */
} kv_program;

/* --- txn_program.c --- */

/* From the operands, or from the lines of standard input. Adds the keys to the transaction. */
int kv_program_parse(kv *k, kv_program *program);
/* Applies the steps in order to the keys, which have been read. */
int kv_program_run(kv *k, kv_program *program);
void kv_program_free(kv_program *program);
/* Returns the value as an array, or NULL if it is not a list. */
json_t *kv_list_of(const cairn_transaction_key *key);

/* --- txn_record.c: --record. Each attempt is an operation of the history. --- */

json_t *kv_txn_key_json(const cairn_transaction_key *key);           /* its table and name */
json_t *kv_record_txn_reads(const kv *k, const kv_program *program); /* before the program runs */
int kv_record_txn_begin(const kv *k, const kv_program *program);     /* before the commit */
int kv_record_txn_end(const kv *k, const kv_program *program, json_t *reads);

#endif
