/* cairn kv txn: its operations as they are typed, and what its files share.
 *
 *   get TABLE/KEY    put TABLE/KEY VALUE    del TABLE/KEY    add TABLE/KEY INTEGER
 *   append TABLE/KEY ELEMENT    if TABLE/KEY =|!=|<|<=|>|>= VALUE    if TABLE/KEY missing|exists */
#ifndef CAIRN_CLI_KV_TXN_H
#define CAIRN_CLI_KV_TXN_H

#include "extras/tables/cli/kv/kv.h"
#include "extras/tables/client/txn_program.h"

#define TXN_VERBS     "get put del add append if"
#define TXN_OPERATORS "= != < <= > >= missing exists"

/* From the operands, or from the lines of standard input, which the caller then frees in *input. Adds
 * the keys to the transaction. */
int kv_program_parse(kv *k, txn_program *program, char **input);

/* --- txn_record.c: --record. Each attempt is an operation of the history. --- */

json_t *kv_txn_key_json(const cairn_transaction_key *key);            /* its table and name */
json_t *kv_record_txn_reads(const kv *k, const txn_program *program); /* before the program runs */
int kv_record_txn_begin(const kv *k, const txn_program *program);     /* before the commit */
int kv_record_txn_end(const kv *k, const txn_program *program, json_t *reads);

#endif
