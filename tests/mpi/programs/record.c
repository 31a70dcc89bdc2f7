/* Reads and writes a few keys of the store and of a table of each mode, in every way that
 * CAIRN_RECORD records. For record.sh.
 *
 *   program_record all|diverge|die
 *
 * all: at the end each process reads until it finds what was written last.
 * diverge: each process writes to its own lazy copy, and reads there at once.
 * die: process 0 is killed while its writes are under way. */
#include <cairn/collective.h>
#include <cairn/coord.h> /* which has tables, too */
#include <cairn/snapshot.h>

#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static cairn_process *process;

/* Others change the same keys, so a key may be missing or another one. */
static void must(cairn_status status, const char *why)
{
    if (status != CAIRN_OK && status != CAIRN_E_NOT_FOUND && status != CAIRN_E_MISMATCH) {
        exit(cairn_leave(process, status, why)); // NOLINT(concurrency-mt-unsafe): the job has one thread
    }
}

static void use_store(const char *own)
{
    cairn_coord *c = NULL;
    cairn_kv found = {0};

    must(cairn_coord_open(process, 60, &c), NULL);
    const char *why = cairn_coord_error(c);

    must(cairn_coord_get(c, "k", &found, NULL), why);
    must(cairn_coord_put(c, "k", own, strlen(own), 0, NULL), why);
    must(cairn_coord_get(c, "k", &found, NULL), why);
    must(cairn_coord_cas(c, "k", found.modified, "swapped", 7, 0, NULL), why);
    must(cairn_coord_cas(c, "k", UINT32_MAX, "never", 5, 0, NULL), why);
    must(cairn_coord_delete(c, "k", NULL), why);
    must(cairn_coord_delete(c, "none", NULL), why);
    must(cairn_coord_begin_put(c, "k", "begun", 5, NULL, NULL), why);
    must(cairn_coord_begin_get(c, "k", NULL, NULL), why);
    must(cairn_coord_flush(c, 0), why);

    /* A key that goes with its lease is no write that was lost. */
    uint64_t lease = 0;
    must(cairn_coord_grant(c, 60, &lease), why);
    must(cairn_coord_put(c, own, "", 0, lease, NULL), why);
    must(cairn_coord_revoke(c, lease), why);

    must(cairn_barrier(process), NULL);
    for (uint32_t id = 0; id < cairn_count(process); id++) {
        char key[16];

        (void)snprintf(key, sizeof key, "of %u", id);
        must(cairn_coord_get(c, key, &found, NULL), why);
    }
    must(cairn_coord_get(c, "k", &found, NULL), why);
    must(cairn_coord_close(c), NULL);
}

static cairn_table *open_table(const char *name, cairn_table_mode mode)
{
    cairn_table *t = NULL;

    must(cairn_table_create(process, name, mode, mode == CAIRN_TABLE_LAZY_ANY ? CAIRN_TABLE_LAST : CAIRN_TABLE_SIBLINGS,
                            0),
         NULL);
    must(cairn_table_open(process, name, &t), NULL);
    return t;
}

static void use_table(const char *name, cairn_table_mode mode, cairn_table_level level, const char *own)
{
    cairn_table *t = open_table(name, mode);
    const char *why = cairn_table_error(t);
    const cairn_cell *cell = NULL;

    must(cairn_table_put(t, "k", own, strlen(own)), why);
    if (cairn_table_get(t, "k", level, &cell, NULL) == CAIRN_OK && mode != CAIRN_TABLE_LAZY_ANY) {
        must(cairn_table_cas(t, "k", cell->version, cell->replica, "swapped", 7), why);
    }
    must(cairn_table_delete(t, "k"), why);
    must(cairn_table_begin_put(t, "k", "begun", 5, NULL, NULL), why);
    must(cairn_table_begin_get(t, "k", level, NULL, NULL), why);
    must(cairn_table_flush(t, 0), why);
    must(cairn_barrier(process), NULL);
    if (cairn_id(process) == 0) {
        must(cairn_table_put(t, "k", "last", 4), why);
    }
    must(cairn_barrier(process), NULL);
    for (cell = NULL; cell == NULL || cell->bytes != 4 || memcmp(cell->value, "last", 4) != 0;) {
        cell = NULL;
        must(cairn_table_get(t, "k", level == CAIRN_TABLE_STRONG ? level : CAIRN_TABLE_WEAK, &cell, NULL), why);
    }
    cairn_table_close(t);
}

static void diverge(const char *own)
{
    cairn_table *t = open_table("lazy-any", CAIRN_TABLE_LAZY_ANY);
    const cairn_cell *cell = NULL;

    must(cairn_table_put(t, "k", own, strlen(own)), cairn_table_error(t));
    must(cairn_barrier(process), NULL);
    must(cairn_table_get(t, "k", CAIRN_TABLE_WEAK, &cell, NULL), cairn_table_error(t));
    must(cairn_barrier(process), NULL);
    cairn_table_close(t);
}

static void die(void)
{
    cairn_table *t = open_table("eager", CAIRN_TABLE_EAGER_PRIMARY);
    cairn_coord *c = NULL;

    must(cairn_coord_open(process, 60, &c), NULL);
    if (cairn_id(process) == 0) {
        must(cairn_coord_begin_put(c, "k", "open", 4, NULL, NULL), NULL);
        must(cairn_table_begin_put(t, "k", "open", 4, NULL, NULL), NULL);
        (void)raise(SIGKILL);
    }
    must(cairn_barrier(process), NULL);
}

int main(int argc, char **argv)
{
    cairn_status status = cairn_init(&process, &argc, &argv);
    char own[16];

    if (status != CAIRN_OK) {
        return cairn_exit_code(status);
    }
    must(argc == 2 ? cairn_restore(process, NULL) : CAIRN_E_INVALID, "all, diverge or die");
    (void)snprintf(own, sizeof own, "of %u", cairn_id(process));
    if (strcmp(argv[1], "die") == 0) {
        die();
    } else if (strcmp(argv[1], "diverge") == 0) {
        diverge(own);
    } else {
        use_store(own);
        use_table("eager", CAIRN_TABLE_EAGER_PRIMARY, CAIRN_TABLE_STRONG, own);
        use_table("eager-any", CAIRN_TABLE_EAGER_ANY, CAIRN_TABLE_STRONG, own);
        use_table("lazy", CAIRN_TABLE_LAZY_PRIMARY, CAIRN_TABLE_SESSION, own);
    }
    return cairn_leave(process, CAIRN_OK, NULL);
}
