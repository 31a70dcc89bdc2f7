/* Tables in their four modes, from inside process 0: puts one at a time and 256 at once, strong reads
 * and weak ones. Beside each slice of the puts: the same of the job's own store, and fdatasync of
 * 4 KiB by process 0 alone and by all at once. A disk that others use changes from one moment to the
 * next.
 *
 *   bench_tables SECONDS [MODE|all [one|many|reads]]
 *       SECONDS for each measurement, with CAIRN_DIR on the disk. The samples are "MODE what".
 *   bench_tables SECONDS MODE failover
 *       Under CAIRN_SURVIVE=1 rank 0, the table's primary and the store's leader, kills itself. The
 *       samples "table" and "store" are the longest times between two acknowledged puts. */
#include "bench.h"
#include "extras/tables/replication/common/map.h"

#include <cairn/coord.h>
#include <cairn/table.h>
#include <fcntl.h>
#include <signal.h>
#include <unistd.h>

#define OUTSTANDING 256
#define VALUE_BYTES 256
#define KEYS        1000
#define FILE_BYTES  (4u << 20)
#define SLICES      40
#define LONG_SLICES 5 /* of 256 at once: each is longer than other copies put off their writes */
#define VALUES      4096
#define LATE_US     120000 /* until other copies of a lazy table have written what they were told */

typedef struct load {
    cairn_table *table;
    cairn_coord *coord;
    uint64_t failed;
    cairn_status why; /* the last one */
} load;

static void on_table(void *context, cairn_status status, const cairn_cell *cell)
{
    load *l = context;

    (void)cell;
    l->failed += status == CAIRN_OK ? 0 : 1;
    l->why = status == CAIRN_OK ? l->why : status;
}

static void on_coord(void *context, cairn_status status, const cairn_kv *kv, uint64_t revision)
{
    (void)kv;
    (void)revision;
    ((load *)context)->failed += status == CAIRN_OK ? 0 : 1;
}

/* Another one each time, as jobs write them: a log that compresses such text gains what it gains for them. */
static const char *next_value(void)
{
    static char values[VALUES][VALUE_BYTES];
    static size_t at;
    char text[2 * VALUE_BYTES];

    for (size_t i = 0; values[VALUES - 1][0] == '\0' && i < VALUES; i++) {
        memset(text, ' ', sizeof text);
        (void)snprintf(
            text, sizeof text,
            "{\"sensor\":\"room-%ld\",\"time\":\"2026-12-%02ldT%02ld:%02ld:%02ld.%06ldZ\",\"temperature\":%ld.%02ld,"
            "\"humidity\":%ld.%02ld,\"pressure\":%ld.%ld,\"state\":\"%s\",\"checksum\":\"%08lx%08lx\"}",
            random() % 500, random() % 31 + 1, random() % 24, random() % 60, random() % 60, random() % 1000000,
            random() % 40, random() % 100, random() % 100, random() % 100, random() % 200 + 900, random() % 10,
            random() % 2 == 0 ? "running" : "waiting", random(), random());
        memcpy(values[i], text, VALUE_BYTES);
    }
    return values[at++ % VALUES];
}

static void put(cairn_process *p, load *l, const char *key, size_t outstanding)
{
    const char *value = next_value();

    if (l->table != NULL) {
        bench_must(p, cairn_table_flush(l->table, outstanding - 1), "waiting for room");
        bench_must(p, cairn_table_begin_put(l->table, key, value, VALUE_BYTES, on_table, l), "a put");
    } else {
        bench_must(p, cairn_coord_flush(l->coord, outstanding - 1), "waiting for room");
        bench_must(p, cairn_coord_begin_put(l->coord, key, value, VALUE_BYTES, on_coord, l), "a put");
    }
}

/* A second, of puts (level 0) or reads. */
static double measure(cairn_process *p, load *l, size_t outstanding, cairn_table_level level, double seconds)
{
    double begin = bench_now();
    uint64_t number = 0;

    while (bench_now() - begin < seconds) {
        char key[32];
        const cairn_cell *cell;

        (void)snprintf(key, sizeof key, "bench/%06llu", (unsigned long long)(number++ % KEYS));
        if (level == 0) {
            put(p, l, key, outstanding);
        } else {
            bench_must(p, cairn_table_get(l->table, key, level, &cell, NULL), "a read");
        }
    }
    bench_must(p, l->table != NULL ? cairn_table_flush(l->table, 0) : cairn_coord_flush(l->coord, 0), "the last ones");
    return (double)number / (bench_now() - begin);
}

/* A file of this process's own, to write and sync a block of it again and again. */
static int open_blocks(cairn_process *p)
{
    static const char zeros[FILE_BYTES];
    char path[4096];
    int fd;

    (void)snprintf(path, sizeof path, "%s/sync-%u", getenv("CAIRN_DIR"), cairn_id(p));
    fd = open(path, O_RDWR | O_CREAT | O_TRUNC, 0600);
    if (pwrite(fd, zeros, sizeof zeros, 0) != (ssize_t)sizeof zeros || fsync(fd) != 0) {
        exit(cairn_leave(p, CAIRN_E_IO, path));
    }
    (void)unlink(path);
    return fd;
}

static double sync_rate(cairn_process *p, int fd, double seconds)
{
    static const char block[4096] = "b";
    static uint64_t count;
    uint64_t first = count;
    double begin = bench_now();

    while (bench_now() - begin < seconds) {
        if (pwrite(fd, block, sizeof block, (off_t)(count++ * sizeof block % FILE_BYTES)) != (ssize_t)sizeof block ||
            fdatasync(fd) != 0) {
            exit(cairn_leave(p, CAIRN_E_IO, "a block"));
        }
    }
    return (double)(count - first) / (bench_now() - begin);
}

/* What a read is measured by: the same keys in a hash table of this program, by a function call. */
typedef struct entry {
    tb_entry entry;
    char value[VALUE_BYTES];
} entry;

static void fill(cairn_process *p, tb_map *map)
{
    for (int i = 0; i < KEYS; i++) {
        char key[32];

        (void)snprintf(key, sizeof key, "bench/%06d", i);
        bench_must(p, tb_map_make(map, key, strlen(key), sizeof(entry)) == NULL ? CAIRN_E_NOMEM : CAIRN_OK, "a key");
    }
}

static double look_up_rate(cairn_process *p, const tb_map *map, double seconds)
{
    static char value[VALUE_BYTES];
    double begin = bench_now();
    uint64_t number = 0;

    while (bench_now() - begin < seconds) {
        char key[32];
        const entry *found;

        (void)snprintf(key, sizeof key, "bench/%06llu", (unsigned long long)(number++ % KEYS));
        found = (entry *)tb_map_find(map, key, strlen(key));
        bench_must(p, found == NULL ? CAIRN_E_NOT_FOUND : CAIRN_OK, "a key");
        memcpy(value, found->value, sizeof value);
        __asm__ volatile("" : : "r"(value) : "memory"); /* it is wanted */
    }
    return (double)number / (bench_now() - begin);
}

/* Means of a second, over slices of equal length. */
typedef struct rates {
    double put, store, alone, all;
} rates;

/* All processes call this; process 0 is the client. The table and the store go first in turn. */
static rates beside_disk(cairn_process *p, load *table, load *store, int fd, double seconds)
{
    rates mean = {0};

    for (int i = 0; i < SLICES; i++) {
        for (int turn = i; turn < i + 2 && cairn_id(p) == 0; turn++) {
            if (turn % 2 == 0) {
                mean.put += measure(p, table, 1, 0, seconds / SLICES) / SLICES;
            } else {
                mean.store += measure(p, store, 1, 0, seconds / SLICES) / SLICES;
            }
        }
        if (cairn_id(p) == 0) {
            mean.alone += sync_rate(p, fd, seconds / 2 / SLICES) / SLICES;
        }
        bench_must(p, cairn_barrier(p), "a barrier");
        mean.all += sync_rate(p, fd, seconds / 2 / SLICES) / SLICES;
        bench_must(p, cairn_barrier(p), "a barrier");
    }
    return mean;
}

static void say(const char *mode, const char *what, double rate)
{
    char name[80];

    (void)snprintf(name, sizeof name, "%s %s", mode, what);
    bench_sample(name, rate);
}

static void one_at_a_time(cairn_process *p, load *table, load *store, const char *name, int fd, double seconds)
{
    rates mean = beside_disk(p, table, store, fd, seconds);

    say(name, "put", mean.put);
    say(name, "store", mean.store);
    say(name, "sync one", mean.alone);
    say(name, "sync all", mean.all);
}

static void many_at_once(cairn_process *p, load *table, load *store, const char *name, double seconds)
{
    rates mean = {0};

    /* Both logs have files to use again afterwards. */
    (void)measure(p, table, OUTSTANDING, 0, seconds);
    (void)measure(p, store, OUTSTANDING, 0, seconds);
    for (int i = 0; i < LONG_SLICES; i++) {
        mean.put += measure(p, table, OUTSTANDING, 0, seconds / LONG_SLICES) / LONG_SLICES;
        (void)usleep(LATE_US);
        mean.store += measure(p, store, OUTSTANDING, 0, seconds / LONG_SLICES) / LONG_SLICES;
    }
    say(name, "put", mean.put);
    say(name, "store", mean.store);
}

/* Reads and look-ups take turns, since the speed of a shared processor changes, too. */
static void reads(cairn_process *p, load *table, const char *name, bool has_strong, double seconds)
{
    const double slice = seconds / 2 / SLICES;
    double strong = 0.0;
    double weak = 0.0;
    double look_up = 0.0;
    tb_map map = {0};

    fill(p, &map);
    for (int i = 0; i < SLICES; i++) {
        strong += has_strong ? measure(p, table, 1, CAIRN_TABLE_STRONG, slice) / SLICES : 0.0;
        weak += measure(p, table, 1, CAIRN_TABLE_WEAK, slice) / SLICES;
        look_up += look_up_rate(p, &map, slice) / SLICES;
    }
    tb_map_free(&map);
    if (has_strong) {
        say(name, "strong", strong);
    }
    say(name, "weak", weak);
    say(name, "look-up", look_up);
}

static bool is_wanted(const char *only, const char *kind)
{
    return only == NULL || strcmp(only, kind) == 0;
}

static void one_mode(cairn_process *p, cairn_table_mode mode, const char *name, const char *only, int fd,
                     double seconds)
{
    load table = {.failed = 0};
    load store = {.failed = 0};

    if (cairn_id(p) != 0) {
        if (is_wanted(only, "one")) {
            (void)beside_disk(p, &table, &store, fd, seconds);
        }
        return;
    }
    bench_must(p, cairn_coord_open(p, 0, &store.coord), "a session");
    bench_must(p, cairn_table_create(p, name, mode, CAIRN_TABLE_SIBLINGS, 0), "a table");
    bench_must(p, cairn_table_open(p, name, &table.table), "a table");
    for (int i = 0; i < KEYS; i++) {
        char key[32];

        (void)snprintf(key, sizeof key, "bench/%06d", i);
        put(p, &table, key, OUTSTANDING);
        put(p, &store, key, OUTSTANDING);
    }
    bench_must(p, cairn_table_flush(table.table, 0), "all keys");
    bench_must(p, cairn_coord_flush(store.coord, 0), "all keys");
    if (is_wanted(only, "one")) {
        one_at_a_time(p, &table, &store, name, fd, seconds);
    }
    if (is_wanted(only, "many")) {
        many_at_once(p, &table, &store, name, seconds);
    }
    if (is_wanted(only, "reads")) {
        reads(p, &table, name, mode == CAIRN_TABLE_EAGER_PRIMARY || mode == CAIRN_TABLE_EAGER_ANY, seconds);
    }
    bench_must(p, table.failed + store.failed == 0 ? CAIRN_OK : CAIRN_E_BUG, cairn_status_text(table.why));
    cairn_table_close(table.table);
    bench_must(p, cairn_coord_close(store.coord), "a session");
}

/* --- a killed primary ---------------------------------------------------------------------------- */

static cairn_status on_lost(cairn_process *p, uint32_t who, void *context)
{
    (void)p;
    (void)who;
    (void)context;
    return CAIRN_OK;
}

static void put_one(cairn_process *p, const load *l)
{
    if (l->table != NULL) {
        cairn_status status = cairn_table_put(l->table, "bench/failover", "v", 1);

        while (status == CAIRN_E_ROLLBACK) { /* a lazy table lost what this handle had seen */
            status = cairn_table_put(l->table, "bench/failover", "v", 1);
        }
        bench_must(p, status, "a put");
    } else {
        bench_must(p, cairn_coord_put(l->coord, "bench/failover", "v", 1, 0, NULL), "a put");
    }
}

static double longest_gap(cairn_process *p, const load *l, double seconds)
{
    double begin = bench_now();
    double last = begin;
    double gap = 0.0;

    while (last < begin + 2.0 * seconds) {
        double now;

        put_one(p, l);
        now = bench_now();
        gap = now - last > gap ? now - last : gap;
        last = now;
    }
    return gap;
}

static void wait_for_both(cairn_process *p, cairn_coord *coord)
{
    static const char *const keys[] = {"bench/done/1", "bench/done/2"};
    char mine[32];

    (void)snprintf(mine, sizeof mine, "bench/done/%u", cairn_id(p));
    bench_must(p, cairn_coord_put(coord, mine, "v", 1, 0, NULL), "a put");
    for (int i = 0; i < 2; i++) {
        cairn_kv kv;
        cairn_status status = CAIRN_E_NOT_FOUND;

        while (status == CAIRN_E_NOT_FOUND) {
            status = cairn_coord_get(coord, keys[i], &kv, NULL);
            (void)usleep(20000);
        }
        bench_must(p, status, "waiting for the other client");
    }
}

static void failover(cairn_process *p, cairn_table_mode mode, const char *name, double seconds)
{
    load l = {.failed = 0};
    load store = {.failed = 0};
    double gap;

    cairn_lost_handler(p, on_lost, NULL);
    bench_must(p, cairn_coord_open(p, 0.0, &store.coord), "a session");
    if (cairn_id(p) == 0) {
        bench_must(p, cairn_table_create(p, name, mode, CAIRN_TABLE_SIBLINGS, 0), "a table");
    }
    bench_must(p, cairn_barrier(p), "a barrier");
    bench_must(p, cairn_table_open(p, name, &l.table), "a table");
    put_one(p, &l);
    bench_must(p, cairn_barrier(p), "a barrier");
    if (cairn_id(p) == 0) {
        (void)longest_gap(p, &l, seconds / 4.0);
        (void)kill(getpid(), SIGKILL);
    }
    gap = longest_gap(p, cairn_id(p) == 1 ? &store : &l, seconds);
    bench_sample(cairn_id(p) == 1 ? "store" : "table", gap);
    wait_for_both(p, store.coord);
}

int main(int argc, char **argv)
{
    static const struct {
        cairn_table_mode mode;
        const char *name;
    } modes[] = {{CAIRN_TABLE_EAGER_PRIMARY, "eager-primary"},
                 {CAIRN_TABLE_LAZY_PRIMARY, "lazy-primary"},
                 {CAIRN_TABLE_EAGER_ANY, "eager-any"},
                 {CAIRN_TABLE_LAZY_ANY, "lazy-any"}};
    cairn_process *p;
    cairn_status status = cairn_init(&p, &argc, &argv);
    double seconds = argc > 1 ? strtod(argv[1], NULL) : 1.0;
    const char *only = argc > 3 ? argv[3] : NULL;
    int fd;

    if (status != CAIRN_OK) {
        return cairn_exit_code(status);
    }
    for (size_t i = 0; only != NULL && strcmp(only, "failover") == 0 && i < sizeof modes / sizeof modes[0]; i++) {
        if (strcmp(argv[2], modes[i].name) == 0) {
            failover(p, modes[i].mode, modes[i].name, seconds);
            return cairn_leave(p, CAIRN_OK, NULL);
        }
    }
    fd = open_blocks(p);
    for (size_t i = 0; i < sizeof modes / sizeof modes[0]; i++) {
        if (argc < 3 || strcmp(argv[2], "all") == 0 || strcmp(argv[2], modes[i].name) == 0) {
            one_mode(p, modes[i].mode, modes[i].name, only, fd, seconds);
        }
    }
    (void)close(fd);
    (void)fflush(stdout);
    bench_must(p, cairn_barrier(p), "a barrier");
    return cairn_leave(p, CAIRN_OK, "bench_tables");
}
