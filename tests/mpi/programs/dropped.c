/* Handles and tokens outlive their table: it is dropped and created again, in each mode in turn.
 * What is put at once after that must be in the new table, and no session may wait for the old one.
 * For tables.sh. */
#include <cairn/cairn.h>

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { ROUNDS = 24, PUTS = 20 };

static cairn_process *process;
static cairn_table *table;

static void expect(cairn_status got, cairn_status wanted, const char *what)
{
    if (got != wanted) {
        fprintf(stderr, "process %" PRIu32 ": %s: %s instead of %s (%s)\n", cairn_id(process), what,
                cairn_status_text(got), cairn_status_text(wanted), table == NULL ? "" : cairn_table_error(table));
        exit(1);
    }
}

static cairn_status get(const char *key)
{
    const cairn_cell *cell;

    return cairn_table_get(table, key, CAIRN_TABLE_SESSION, &cell, NULL);
}

static void one_round(int round)
{
    static cairn_seen old;
    char first[32];
    char later[32];

    (void)snprintf(first, sizeof first, "first/%" PRIu32 "/%d", cairn_id(process), round);
    (void)snprintf(later, sizeof later, "later/%" PRIu32, cairn_id(process));
    if (round % 3 == 0 || cairn_id(process) == 0) { /* else it learns of the table by itself */
        expect(cairn_table_create(process, "again", (cairn_table_mode)(round / 2 % 4 + 1), CAIRN_TABLE_SIBLINGS, 0),
               CAIRN_OK, "creating");
    }
    expect(cairn_barrier(process), CAIRN_OK, "a barrier");
    expect(cairn_table_put(table, first, "v", 1), CAIRN_OK, "the first put");
    expect(get(first), CAIRN_OK, "reading the first put");
    expect(get(later), CAIRN_E_NOT_FOUND, "a key of the old table");
    cairn_table_see(table, &old);
    expect(get(later), CAIRN_E_NOT_FOUND, "the same with a token of the old table");
    for (int i = 0; i < PUTS; i++) {
        expect(cairn_table_put(table, later, "v", 1), CAIRN_OK, "a later put");
    }
    expect(get(first), CAIRN_OK, "reading the first put again");
    cairn_table_seen(table, &old);
    expect(cairn_barrier(process), CAIRN_OK, "a barrier");
    if (cairn_id(process) == (uint32_t)round % cairn_count(process)) {
        expect(cairn_table_drop(process, "again"), CAIRN_OK, "dropping");
    }
    expect(cairn_barrier(process), CAIRN_OK, "a barrier");
    expect(cairn_table_put(table, first, "v", 1), CAIRN_E_NOT_FOUND, "a put to a dropped table");
    expect(cairn_barrier(process), CAIRN_OK, "a barrier");
}

int main(int argc, char **argv)
{
    cairn_status status = cairn_init(&process, &argc, &argv);

    if (status != CAIRN_OK) {
        return cairn_exit_code(status);
    }
    expect(cairn_table_open(process, "again", &table), CAIRN_OK, "opening");
    for (int round = 0; round < ROUNDS; round++) {
        one_round(round);
    }
    cairn_table_close(table);
    return cairn_leave(process, CAIRN_OK, "program_dropped");
}
