/* cairn/transaction.h, for tests/mpi/coord/transact.sh. All ranks move money between accounts in two
 * tables, by both protocols, and audit them meanwhile.
 *
 *   transact TRANSFERS */
#include "support/program.h"

#include "foundation/base/parse.h"

#define TOTAL 1000

typedef struct transfer {
    const char *from, *to;
    int64_t amount;
    int64_t sum, count; /* as audited */
} transfer;

static int64_t get_number(cairn_transaction *t, const char *table, const char *key)
{
    const void *value = NULL;

    return cairn_transaction_get(t, table, key, &value, NULL) == CAIRN_OK ? cairn_leading_i64(value, 0) : 0;
}

static cairn_status add(cairn_transaction *t, const char *table, const char *key, int64_t amount)
{
    char text[24];
    const int length = snprintf(text, sizeof text, "%lld", (long long)get_number(t, table, key) + amount);

    return cairn_transaction_put(t, table, key, text, (size_t)length);
}

static cairn_status open_accounts(cairn_transaction *t, void *context)
{
    const void *value = NULL;

    (void)context;
    return cairn_transaction_get(t, "north", "money", &value, NULL) == CAIRN_E_NOT_FOUND
               ? add(t, "north", "money", TOTAL)
               : CAIRN_OK;
}

static cairn_status move_money(cairn_transaction *t, void *context)
{
    const transfer *order = context;

    (void)add(t, order->from, "money", -order->amount);
    (void)add(t, order->to, "money", order->amount);
    return add(t, "south", "count", 1);
}

static cairn_status audit(cairn_transaction *t, void *context)
{
    transfer *found = context;

    found->sum = get_number(t, "north", "money") + get_number(t, "south", "money");
    found->count = get_number(t, "south", "count");
    return found->sum == TOTAL ? CAIRN_OK : CAIRN_E_CORRUPT;
}

static cairn_status change_mind(cairn_transaction *t, void *context)
{
    const void *value = NULL;

    (void)context;
    MUST(cairn_transaction_delete(t, "north", "money"));
    GIVES(cairn_transaction_get(t, "north", "money", &value, NULL), CAIRN_E_NOT_FOUND);
    return CAIRN_E_RANGE;
}

static cairn_status ignore_failure(cairn_transaction *t, void *table)
{
    (void)add(t, "north", "money", 5);
    (void)add(t, table, "money", -5);
    return CAIRN_OK;
}

static void try_failures(cairn_process *p)
{
    char missing[] = "missing";
    char lazy[] = "lazy";

    GIVES(cairn_transact(p, CAIRN_TWO_PHASE_COMMIT, change_mind, NULL), CAIRN_E_RANGE);
    GIVES(cairn_transact(p, CAIRN_TWO_PHASE_COMMIT, ignore_failure, missing), CAIRN_E_INVALID);
    CHECK(strstr(cairn_error_text(p), "no such table") != NULL);
    GIVES(cairn_transact(p, CAIRN_PAXOS_COMMIT, ignore_failure, lazy), CAIRN_E_INVALID);
    CHECK(strstr(cairn_error_text(p), "eager primary") != NULL);
    GIVES(cairn_transact(p, CAIRN_PAXOS_COMMIT, NULL, NULL), CAIRN_E_INVALID);
}

int main(int argc, char **argv)
{
    transfer found = {0};

    if (cairn_init(&program_process, &argc, &argv) != CAIRN_OK) {
        return 1;
    }
    cairn_process *p = program_process;
    const int64_t transfers = argc > 1 ? cairn_leading_i64(argv[1], 0) : 0;

    MUST(cairn_table_create(p, "north", CAIRN_TABLE_EAGER_PRIMARY, CAIRN_TABLE_SIBLINGS, 2));
    MUST(cairn_table_create(p, "south", CAIRN_TABLE_EAGER_PRIMARY, CAIRN_TABLE_SIBLINGS, 2));
    MUST(cairn_table_create(p, "lazy", CAIRN_TABLE_LAZY_PRIMARY, CAIRN_TABLE_SIBLINGS, 2));
    MUST(cairn_transact(p, CAIRN_TWO_PHASE_COMMIT, open_accounts, NULL));
    for (int64_t i = 0; i < transfers; i++) {
        const bool is_southward = (i + cairn_id(p)) % 2 == 0;
        transfer order = {
            .from = is_southward ? "north" : "south", .to = is_southward ? "south" : "north", .amount = i};

        MUST(cairn_transact(p, i % 3 == 0 ? CAIRN_PAXOS_COMMIT : CAIRN_TWO_PHASE_COMMIT, move_money, &order));
        MUST(cairn_transact(p, CAIRN_TWO_PHASE_COMMIT, audit, &found));
    }
    try_failures(p);
    MUST(cairn_barrier(p));
    MUST(cairn_transact(p, CAIRN_TWO_PHASE_COMMIT, audit, &found));
    printf("sum %lld, %lld transfers, %lu failures\n", (long long)found.sum, (long long)found.count, program_failures);
    return cairn_leave(p, CAIRN_OK, NULL);
}
