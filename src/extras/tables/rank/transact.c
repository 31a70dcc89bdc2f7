/* cairn/transaction.h. The coordinator is that of `cairn kv txn`, on a transport within the rank. A key
 * is read when the function first names it. */
#include "extras/tables/client/txn/transaction.h"
#include "extras/tables/rank/transport.h"
#include "foundation/arch/core.h"
#include "rank/runtime/runtime.h"

/* A failure is kept, so that a function which ignores it cannot commit a part of its writes. */
static cairn_status use_key(cairn_transaction *t, const char *table, const char *name, cairn_transaction_key **key)
{
    const uint32_t known = t->key_count;

    if (t->failure.status != CAIRN_OK) {
        return t->failure.status;
    }
    if (table == NULL || name == NULL) {
        (void)cairn_fail(&t->failure, CAIRN_E_INVALID, "a table or a key is NULL");
        return CAIRN_E_INVALID;
    }
    cairn_error error;
    cairn_status status = cairn_transaction_add_key(t, table, name, strlen(name), key, &error);

    if (status == CAIRN_OK && t->key_count > known) {
        status = cairn_transaction_read_last(t, &error);
    }
    if (status != CAIRN_OK) {
        (void)cairn_fail(&t->failure, status, "%.128s/%.100s: %.250s", table, name, error.text);
    }
    cairn_registers_clean();
    return status;
}

cairn_status cairn_transaction_get(cairn_transaction *transaction, const char *table, const char *key,
                                   const void **value, size_t *bytes)
{
    cairn_transaction_key *found = NULL;
    const cairn_status status = use_key(transaction, table, key, &found);

    if (status != CAIRN_OK || !found->exists) {
        return status != CAIRN_OK ? status : CAIRN_E_NOT_FOUND;
    }
    *value = found->value;
    if (bytes != NULL) {
        *bytes = found->bytes;
    }
    return CAIRN_OK;
}

static cairn_status write_key(cairn_transaction *t, const char *table, const char *key, const char *value, size_t bytes)
{
    cairn_transaction_key *found = NULL;
    cairn_status status = use_key(t, table, key, &found);

    status = status == CAIRN_OK ? cairn_transaction_set(found, value, bytes, &t->failure) : status;
    cairn_registers_clean();
    return status;
}

cairn_status cairn_transaction_put(cairn_transaction *transaction, const char *table, const char *key,
                                   const void *value, size_t bytes)
{
    if (transaction->failure.status == CAIRN_OK && (bytes > TB_VALUE_MAX || (value == NULL && bytes > 0))) {
        return cairn_fail(&transaction->failure, CAIRN_E_INVALID, "a value is NULL, or has more than %d bytes",
                          TB_VALUE_MAX);
    }
    return write_key(transaction, table, key, bytes > 0 ? value : "", bytes);
}

cairn_status cairn_transaction_delete(cairn_transaction *transaction, const char *table, const char *key)
{
    return write_key(transaction, table, key, NULL, 0);
}

/* An error of the function counts only if the commit confirms that its reads were consistent. */
static cairn_status run(cairn_transaction *t, cairn_transaction_function function, void *context, cairn_error *error)
{
    for (;;) {
        cairn_transaction_drop_keys(t);
        t->attempts++;
        cairn_registers_clean();
        const cairn_status result = function(t, context);

        if (t->failure.status != CAIRN_OK) {
            return cairn_fail(error, t->failure.status, "nothing was done: %.480s", t->failure.text);
        }
        if (result != CAIRN_OK) {
            cairn_transaction_drop_changes(t);
        }
        cairn_status status = t->key_count > 0 ? cairn_transaction_commit(t, error) : CAIRN_OK;

        if (status == CAIRN_OK && (t->committed || t->key_count == 0)) {
            return result == CAIRN_OK ? CAIRN_OK
                                      : cairn_fail(error, result, "nothing was done: the function returned: %s",
                                                   cairn_status_text(result));
        }
        status = status == CAIRN_OK ? cairn_transaction_back_off(t, error) : status;
        if (status != CAIRN_OK) {
            return status;
        }
    }
}

cairn_status cairn_transact(cairn_process *process, cairn_commit_protocol protocol, cairn_transaction_function function,
                            void *context)
{
    cairn_enter(process);
    if (process->fatal != CAIRN_OK) {
        cairn_exit_call(process);
        return process->fatal;
    }
    if (process->stopped) {
        return cairn_say(process, CAIRN_E_STOPPED, "cairn_transact: this run was stopped on request");
    }
    if (function == NULL || (protocol != CAIRN_TWO_PHASE_COMMIT && protocol != CAIRN_PAXOS_COMMIT)) {
        return cairn_say(process, CAIRN_E_INVALID, "cairn_transact: no function, or no such protocol");
    }
    if (process->dir[0] == '\0') {
        return cairn_say(process, CAIRN_E_STATE, "cairn_transact: this run has no DIR");
    }
    cairn_exit_call(process);

    cairn_client client;
    cairn_error error;
    cairn_status status = cairn_client_open_in_rank(&client, process, &error);

    if (status == CAIRN_OK) {
        cairn_transaction *t = cairn_transaction_new(&client, protocol == CAIRN_PAXOS_COMMIT ? TXN_PAXOS : TXN_2PC);

        status = t != NULL ? run(t, function, context, &error) : cairn_fail(&error, CAIRN_E_NOMEM, "out of memory");
        cairn_transaction_free(t);
        cairn_client_close(&client);
    }
    cairn_enter(process);
    if (status != CAIRN_OK) {
        return cairn_say(process, status, "cairn_transact: %s", error.text);
    }
    cairn_exit_call(process);
    return CAIRN_OK;
}
