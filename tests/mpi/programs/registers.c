/* Asks the processor after each public call, and in each callback, whether the upper halves of
 * vector registers are in use (arch/core.h).
 *
 *   registers probe          whether this processor can be asked: 0, or 1
 *   registers calls          every function of include/cairn, while snapshots are taken; two
 *                            processes
 *   registers recover        a process dies, and a spare takes its place
 *   registers stop           the job requests a stop
 *
 * A function is only asked about as ASK(...); registers.sh compares that with the headers. */
#include "support/program.h"

#include <cairn/transfer.h>
#include <unistd.h>
#ifdef __x86_64__
#include <cpuid.h>
#endif

#define UPPER_YMM (1U << 2)
#define UPPER_ZMM (1U << 6)

static bool can_ask(void)
{
#ifdef __x86_64__
    unsigned a;
    unsigned b;
    unsigned c;
    unsigned d;

    return __get_cpuid(1, &a, &b, &c, &d) != 0 && (c & bit_OSXSAVE) != 0 && (c & bit_AVX) != 0 &&
           __get_cpuid_count(13, 1, &a, &b, &c, &d) != 0 && (a & (1U << 2)) != 0;
#else
    return false;
#endif
}

static unsigned in_use(void)
{
    unsigned low = 0;

#ifdef __x86_64__
    unsigned high;

    __asm__ volatile("xgetbv" : "=a"(low), "=d"(high) : "c"(1));
#endif
    return low & (UPPER_YMM | UPPER_ZMM);
}

static int probe(void)
{
    unsigned used = 0;
    unsigned clean = 1;

    if (can_ask()) {
#ifdef __x86_64__
        __asm__ volatile("vpcmpeqd %%ymm15, %%ymm15, %%ymm15" ::: "xmm15");
        used = in_use();
        __asm__ volatile("vzeroupper");
        clean = in_use();
#endif
    }
    return used != 0 && clean == 0 ? 0 : 1;
}

static void look(const char *call)
{
    unsigned used = in_use();

    if (used != 0) {
        program_failures++;
        fprintf(stderr, "registers: in use (%#x) after: %s\n", used, call);
    }
}

/* The statement, and then the question, with nothing in between. */
#define ASK(...)                                                                                                       \
    do {                                                                                                               \
        __VA_ARGS__;                                                                                                   \
        look(#__VA_ARGS__);                                                                                            \
    } while (0)

static void expect(cairn_status status, const char *what)
{
    if (status != CAIRN_OK) {
        exit(cairn_leave(program_process, status, what));
    }
}

/* ---------------------------------------------------------------- callbacks */

static cairn_status save(void *context, cairn_sink *sink)
{
    cairn_status status;

    look("the begin of save");
    ASK(status = cairn_sink_write(sink, context, sizeof(uint64_t)));
    return status;
}

static cairn_status load(void *context, const void *data, size_t bytes, uint32_t old_process, uint32_t old_count)
{
    look("the begin of load");
    (void)old_process;
    (void)old_count;
    if (bytes != sizeof(uint64_t)) {
        return CAIRN_E_CORRUPT;
    }
    cairn_cursor cursor = {data, bytes};
    cairn_status status;

    ASK(status = cairn_cursor_read(&cursor, context, bytes));
    return status;
}

static void transfer(void *context, cairn_stream *stream)
{
    static double *allocated;
    bool is_loading;

    look("the begin of a transfer function");
    ASK(is_loading = cairn_stream_loading(stream));
    ASK(cairn_transfer_array(stream, context, 4096, sizeof(double)));
    ASK(cairn_transfer_allocated(stream, (void *)&allocated, 0, 512, sizeof *allocated));
    CHECK(!is_loading || allocated != NULL);
}

static cairn_status locate(void *context, bool resize, cairn_layout *layout, void **data)
{
    look("the begin of locate");
    (void)resize;
    layout->shape[0] = 4096;
    *data = context;
    return CAIRN_OK;
}

static cairn_status prepare(void *context, cairn_process *p)
{
    cairn_layout layout;
    cairn_status status;

    look("the begin of prepare");
    (void)context;
    ASK(status = cairn_stored_layout(p, "slab", &layout));
    expect(status, "cairn_stored_layout");
    ASK(status = cairn_stored_layout_at(p, 0, &layout));
    return status;
}

static cairn_status transact(cairn_transaction *t, void *context)
{
    const void *value;
    cairn_status status;

    look("the begin of a transaction");
    (void)context;
    ASK(status = cairn_transaction_put(t, "eager", "a", "1", 1));
    expect(status, "cairn_transaction_put");
    ASK(status = cairn_transaction_get(t, "eager", "a", &value, NULL));
    expect(status, "cairn_transaction_get");
    ASK(status = cairn_transaction_delete(t, "eager", "a"));
    return status;
}

static cairn_status on_lost(cairn_process *p, uint32_t id, void *context)
{
    look("the begin of a handler of losses");
    (void)p;
    (void)id;
    (void)context;
    return CAIRN_OK;
}

static void on_answer(void *context, cairn_status status, const cairn_kv *kv, uint64_t revision)
{
    look("the begin of an answer");
    (void)kv;
    (void)revision;
    *(cairn_status *)context = status;
}

static cairn_next on_message(cairn_process *p, const cairn_message *m, const void *payload, void *context,
                             cairn_status *status)
{
    look("the begin of on_message");
    (void)p;
    (void)m;
    (void)payload;
    (void)context;
    (void)status;
    return CAIRN_STOP;
}

static cairn_next on_idle(cairn_process *p, void *context, cairn_status *status)
{
    look("the begin of on_idle");
    (void)p;
    (void)context;
    (void)status;
    return CAIRN_WAIT;
}

/* ---------------------------------------------------------------- calls */

static void ask_without_a_job(void)
{
    uint64_t one[2] = {1, 2};
    uint64_t other[2] = {2, 1};
    cairn_error error = {0};
    cairn_order order;
    cairn_status status;
    const char *text;
    size_t bytes;
    int code;

    ASK(text = cairn_version());
    ASK(text = cairn_status_text(CAIRN_E_IO));
    ASK(text = cairn_type_text(CAIRN_F64));
    ASK(text = cairn_order_text(CAIRN_BEFORE));
    ASK(bytes = cairn_type_bytes(CAIRN_F64));
    ASK(status = cairn_fail(&error, CAIRN_E_IO, "%g", 1.5));
    ASK(status = cairn_wrap(&error, CAIRN_E_IO, "%g", 2.5));
    ASK(code = cairn_exit_code(status));
    ASK(cairn_vector_local(one, 2, 0));
    ASK(cairn_vector_receive(one, other, 2, 0));
    ASK(order = cairn_vector_compare(one, other, 2));
    ASK(order = cairn_lamport_compare(1, 0, 2, 1));
    ASK(cairn_hdf5_begin());
    ASK(cairn_hdf5_end());
    CHECK(text != NULL && bytes == 8 && code == CAIRN_EXIT_IO && order == CAIRN_BEFORE);
}

static void ask_what_is_known(cairn_process *p)
{
    char key[CAIRN_LOST_KEY_BYTES];
    const uint64_t *vector;
    const char *text;
    uint64_t clock;
    uint32_t number;
    bool is;

    ASK(number = cairn_id(p));
    ASK(number += cairn_count(p));
    ASK(number += cairn_incarnation(p));
    ASK(clock = cairn_lamport(p));
    ASK(vector = cairn_vector(p));
    ASK(cairn_event(p));
    ASK(cairn_event_labelled(p, "asked"));
    ASK(text = cairn_error_text(p));
    ASK(is = cairn_survives(p));
    ASK(is = is || cairn_alive(p, 0));
    ASK(cairn_lost_key(p, 0, key));
    ASK(cairn_lost_handler(p, on_lost, NULL));
    ASK(cairn_mpi_begin(p));
    ASK(cairn_mpi_end(p));
    CHECK(number > 0 && clock < UINT64_MAX && vector == NULL && text != NULL && is && key[0] != '\0');
}

/* Between two processes, short messages and long ones. */
static void ask_channels(cairn_process *p, size_t bytes)
{
    char *out = program_memory(bytes);
    char *in = program_memory(bytes);
    uint32_t peer = 1 - cairn_id(p);
    cairn_request *requests[2] = {NULL, NULL};
    cairn_handlers handlers = {on_message, on_idle};
    cairn_message m;
    cairn_status status;

    memset(out, 1, bytes);
    ASK(status = cairn_irecv(p, peer, in, bytes, &requests[0]));
    expect(status, "cairn_irecv");
    ASK(status = cairn_isend(p, peer, 1, out, bytes, &requests[1]));
    expect(status, "cairn_isend");
    do {
        ASK(status = cairn_test(p, &requests[0], &m));
    } while (status == CAIRN_E_AGAIN);
    expect(status, "cairn_test");
    ASK(status = cairn_wait(p, &requests[1], &m));
    expect(status, "cairn_wait");
    if (peer == 1) {
        for (int i = 0; i < 3; i++) {
            ASK(status = cairn_send(p, peer, 2, out, bytes));
            expect(status, "cairn_send");
        }
    } else {
        ASK(status = cairn_probe(p, peer, &m));
        expect(status, "cairn_probe");
        ASK(status = cairn_recv(p, peer, in, bytes, &m));
        expect(status, "cairn_recv");
        do {
            ASK(status = cairn_try_probe(p, peer, &m));
        } while (status == CAIRN_E_AGAIN);
        do {
            ASK(status = cairn_try_recv(p, peer, in, bytes, &m));
        } while (status == CAIRN_E_AGAIN);
        expect(status, "cairn_try_recv");
        ASK(status = cairn_serve(p, &handlers, NULL));
        expect(status, "cairn_serve");
    }
    MUST(cairn_irecv(p, peer, in, bytes, &requests[0]));
    MUST(cairn_isend(p, peer, 1, out, bytes, &requests[1]));
    ASK(status = cairn_wait_all(p, requests, 2));
    expect(status, "cairn_wait_all");
    free(in);
    free(out);
}

static void ask_collectives(cairn_process *p)
{
    double values[100] = {1.0};
    uint64_t sizes[2];
    void *all = NULL;
    cairn_status status;

    ASK(status = cairn_barrier(p));
    expect(status, "cairn_barrier");
    ASK(status = cairn_broadcast(p, 1, values, sizeof values));
    expect(status, "cairn_broadcast");
    ASK(status = cairn_reduce(p, 1, values, values, 100, CAIRN_F64, CAIRN_SUM));
    expect(status, "cairn_reduce");
    ASK(status = cairn_allreduce(p, values, values, 100, CAIRN_F64, CAIRN_MAX));
    expect(status, "cairn_allreduce");
    ASK(status = cairn_gather(p, 0, values, sizeof values, &all, sizes));
    expect(status, "cairn_gather");
    free(all);
}

static void ask_keys(cairn_coord *c)
{
    const cairn_kv *found;
    cairn_kv kv;
    cairn_status status;
    uint64_t revision;
    uint64_t lease;
    size_t count;
    bool more;
    const char *text;
    cairn_status answered = CAIRN_E_BUG;
    cairn_do get = {.kind = CAIRN_DO_GET, .key = "a"};
    cairn_txn txn = {.then = &get, .then_count = 1};

    ASK(status = cairn_coord_deadline(c, 60.0));
    ASK(text = cairn_coord_error(c));
    ASK(revision = cairn_coord_begun(c));
    ASK(status = cairn_coord_put(c, "a", "1", 1, 0, &revision));
    expect(status, "cairn_coord_put");
    ASK(status = cairn_coord_get(c, "a", &kv, &revision));
    ASK(status = cairn_coord_range(c, "", 10, &found, &count, &more));
    ASK(status = cairn_coord_cas(c, "b", 0, "2", 1, 0, &revision));
    ASK(status = cairn_coord_transact(c, &txn, &more, &revision, &found, &count));
    ASK(status = cairn_coord_grant(c, 30.0, &lease));
    expect(status, "cairn_coord_grant");
    ASK(status = cairn_coord_revoke(c, lease));
    ASK(status = cairn_coord_begin_put(c, "a", "3", 1, on_answer, &answered));
    ASK(status = cairn_coord_begin_get(c, "a", on_answer, &answered));
    ASK(status = cairn_coord_flush(c, 0));
    ASK(status = cairn_coord_delete(c, "a", &revision));
    CHECK(text != NULL && answered == CAIRN_OK);
}

static void on_cell(void *context, cairn_status status, const cairn_cell *cell)
{
    look("the begin of a table's answer");
    (void)cell;
    *(cairn_status *)context = status;
}

static void ask_tables(cairn_process *p)
{
    cairn_table *t = NULL;
    const cairn_cell *cell = NULL;
    cairn_status status;
    cairn_status answered = CAIRN_E_BUG;
    cairn_seen seen;
    size_t count = 0;
    bool more = false;
    const char *text;
    double age;

    ASK(status = cairn_table_create(p, "registers", CAIRN_TABLE_LAZY_ANY, CAIRN_TABLE_SET, 0));
    expect(status, "cairn_table_create");
    ASK(status = cairn_table_create_merged(p, "merged", "cat", 0));
    expect(status, "cairn_table_create_merged");
    ASK(status = cairn_table_open(p, "registers", &t));
    expect(status, "cairn_table_open");
    ASK(status = cairn_table_add(t, "a", "1", 1));
    expect(status, "cairn_table_add");
    ASK(status = cairn_table_begin_get(t, "a", CAIRN_TABLE_WEAK, on_cell, &answered));
    ASK(status = cairn_table_flush(t, 0));
    expect(status, "cairn_table_flush");
    CHECK(answered == CAIRN_OK);
    ASK(status = cairn_table_get(t, "a", CAIRN_TABLE_SESSION, &cell, &count));
    expect(status, "cairn_table_get");
    ASK(status = cairn_table_list(t, "", NULL, 10, CAIRN_TABLE_SESSION, &cell, &count, &more));
    ASK(age = cairn_table_age(t));
    ASK(cairn_table_seen(t, &seen));
    ASK(cairn_table_see(t, &seen));
    ASK(status = cairn_table_remove(t, "a", "1", 1));
    ASK(status = cairn_table_delete(t, "a"));
    /* A set takes none of these. */
    ASK(status = cairn_table_put(t, "a", "1", 1));
    ASK(status = cairn_table_cas(t, "a", 0, 0, "1", 1));
    ASK(status = cairn_table_resolve(t, "a", "1", 1));
    ASK(status = cairn_table_begin_put(t, "a", "1", 1, on_cell, &answered));
    ASK(text = cairn_table_error(t));
    ASK(cairn_table_close(t));
    ASK(status = cairn_table_drop(p, "registers"));
    CHECK(text != NULL && age >= 0.0);
    MUST(cairn_table_create(p, "eager", CAIRN_TABLE_EAGER_PRIMARY, CAIRN_TABLE_SIBLINGS, 0));
    ASK(status = cairn_transact(p, CAIRN_TWO_PHASE_COMMIT, transact, NULL));
    expect(status, "cairn_transact");
}

static void ask_coordination(cairn_process *p)
{
    cairn_coord *c = NULL;
    cairn_watch *watch = NULL;
    cairn_change change;
    cairn_status status;
    cairn_kv kv;
    uint64_t token;

    ASK(status = cairn_coord_open(p, 30.0, &c));
    expect(status, "cairn_coord_open");
    if (cairn_id(p) == 0) {
        ask_keys(c);
        ask_tables(p);
        ASK(status = cairn_coord_watch(c, "w", false, 0, &watch));
        expect(status, "cairn_coord_watch");
        MUST(cairn_coord_put(c, "w", "1", 1, 0, NULL));
        ASK(status = cairn_watch_next(watch, 60.0, &change));
        expect(status, "cairn_watch_next");
        ASK(cairn_watch_close(watch));
        ASK(status = cairn_coord_lock(c, "l", 60.0, &token));
        expect(status, "cairn_coord_lock");
        ASK(status = cairn_coord_notify(c, "l", "told", 1));
        expect(status, "cairn_coord_notify");
        ASK(status = cairn_coord_await(c, "l", "told", 0.01, &token));
        CHECK(status == CAIRN_E_TIMEOUT); /* and the lock is given back */
        MUST(cairn_coord_lock(c, "l", 60.0, &token));
        ASK(status = cairn_coord_unlock(c, "l", token));
        ASK(status = cairn_coord_acquire(c, "s", 2, 60.0, &token));
        expect(status, "cairn_coord_acquire");
        ASK(status = cairn_coord_release(c, "s", token));
        ASK(status = cairn_coord_campaign(c, "e", "me", 2, 60.0, &token));
        expect(status, "cairn_coord_campaign");
        ASK(status = cairn_coord_leader(c, "e", &kv));
        ASK(status = cairn_coord_resign(c, "e", token));
    }
    ASK(status = cairn_coord_barrier(c, "all", 2, 60.0));
    expect(status, "cairn_coord_barrier");
    ASK(status = cairn_coord_close(c));
}

/* ---------------------------------------------------------------- the job */

typedef struct job {
    uint64_t step;
    uint64_t value;
    double slab[4096];
} job;

static void protect_changing(cairn_process *p, job *j)
{
    static int counter;
    const uint64_t shape = 4096;
    cairn_region *region = NULL;
    cairn_status status;
    bool is_loaded;

    MUST(cairn_protect_array(p, "tracked", CAIRN_F64, 1, &shape, j->slab, NULL));
    ASK(region = cairn_region_named(p, "tracked"));
    ASK(status = cairn_region_resize(region, &shape, j->slab));
    expect(status, "cairn_region_resize");
    ASK(status = cairn_region_track(region, locate, j->slab));
    expect(status, "cairn_region_track");
    ASK(cairn_region_optional(region));
    ASK(is_loaded = cairn_region_loaded(region));
    CHECK(!is_loaded);
    ASK(status = cairn_ignore_stored(p, "gone"));
    expect(status, "cairn_ignore_stored");
    ASK(cairn_on_restore(p, prepare, NULL));
    ASK(status = cairn_protect_transfer(p, "transferred", transfer, j->slab, NULL));
    expect(status, "cairn_protect_transfer");
    ASK(status = cairn_protect_scalars(p, (const cairn_scalar[]){{"counter", CAIRN_I32, &counter}, {0}}));
    expect(status, "cairn_protect_scalars");
}

static void ask_about_stops(cairn_process *p)
{
    cairn_status status;
    double left;
    bool stops;

    ASK(stops = cairn_stop_requested(p));
    ASK(left = cairn_seconds_left(p));
    CHECK(!stops && left > 0);
    ASK(status = cairn_should_stop(p, 0, &stops, &left));
    expect(status, "cairn_should_stop");
}

static void protect(cairn_process *p, job *j)
{
    uint64_t one = 1;
    uint64_t global = 2 * 4096;
    uint64_t offset = cairn_id(p) * UINT64_C(4096);
    uint64_t shape = 4096;
    cairn_region *region = NULL;
    cairn_status status;

    ASK(status = cairn_protect_replicated(p, "step", CAIRN_U64, 1, &one, &j->step, NULL));
    ASK(status = cairn_protect_slab(p, "slab", CAIRN_F64, 1, &global, &offset, &shape, j->slab, &region));
    expect(status, "cairn_protect_slab");
    ASK(cairn_region_move(region, j->slab));
    ASK(status = cairn_protect_array(p, "gone", CAIRN_F64, 1, &shape, j->slab, &region));
    expect(status, "cairn_protect_array");
    ASK(cairn_region_drop(region));
    ASK(status = cairn_protect_callbacks(p, "value", save, load, &j->value, 0, NULL));
    expect(status, "cairn_protect_callbacks");
}

/* Steps until two snapshots are committed, and, if somebody is to die, until he has been
 * replaced. */
static void steps(cairn_process *p, job *j, bool recovers)
{
    cairn_snapshot_stats stats;
    cairn_status status;

    for (uint64_t goes_on = 1; goes_on != 0;) {
        ASK(status = cairn_safepoint(p, j->step));
        if (status == CAIRN_OK) {
            ASK(cairn_snapshot_get_stats(p, &stats));
            goes_on = stats.last < 2 || (recovers && cairn_incarnation(p) == 0);
            ASK(cairn_progress(p, stats.last < 2 ? 0 : 60, 100)); /* CAIRN_KILL is for 50 % */
            ASK(status = cairn_allreduce(p, &goes_on, &goes_on, 1, CAIRN_U64, CAIRN_MAX));
            j->step++;
        }
        if (status == CAIRN_E_ROLLBACK) {
            ASK(status = cairn_recover(p, NULL));
            goes_on = 1;
        }
        expect(status, "a step");
    }
}

int main(int argc, char **argv)
{
    static job j;
    const char *mode = argc > 1 ? argv[1] : "";
    bool recovers = strcmp(mode, "recover") == 0;
    cairn_status status;
    int code;

    if (strcmp(mode, "probe") == 0) {
        return probe();
    }
    ASK(status = cairn_init(&program_process, &argc, &argv));
    if (status != CAIRN_OK) {
        return 1;
    }
    protect(program_process, &j);
    protect_changing(program_process, &j);
    ASK(status = cairn_restore(program_process, NULL));
    expect(status, "cairn_restore");
    if (strcmp(mode, "stop") == 0) {
        ASK(status = cairn_request_stop(program_process));
        while (status == CAIRN_OK) {
            ASK(status = cairn_safepoint(program_process, j.step++));
        }
        printf("registers: %lu failures\n", program_failures);
        return cairn_leave(program_process, status, NULL);
    }
    if (!recovers) {
        ask_without_a_job();
        ask_what_is_known(program_process);
        ask_channels(program_process, 100);
        ask_channels(program_process, 1000000);
        ask_collectives(program_process);
        ask_about_stops(program_process);
        ask_coordination(program_process);
        ASK(status = cairn_set_deadline(program_process, 200.0));
        ASK(status = cairn_snapshot(program_process));
        expect(status, "cairn_snapshot");
    }
    steps(program_process, &j, recovers);
    if (recovers) {
        ASK(code = cairn_leave(program_process, CAIRN_OK, NULL));
    } else {
        ASK(code = (int)cairn_finalize(program_process));
    }
    printf("registers: %lu failures\n", program_failures);
    return code != 0 || program_failures != 0;
}
