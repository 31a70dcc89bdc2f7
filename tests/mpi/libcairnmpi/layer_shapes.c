/* State whose shape differs in every step, for shapes.sh and no_copy.sh. Each value follows from
 * the step, and is checked in every step. The words of $SHAPES choose the states, and what happens
 * after two snapshots: "kill" ends rank 1, and "stop" the job. A restored job ends after three
 * steps; "early" kills rank 1 in the second of them, in the second launch. */
#include <cairn/mpi.h>
#include <mpi.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#define LARGE_WORDS ((uint64_t)4 << 20)
#define PAGE_WORDS  512
#define BLOCKS      4 /* at most, at a time */

typedef struct vector {
    uint64_t *data;
    uint64_t length, offset, total;
} vector;

static cairn_process *process;
static uint64_t rank, size, step, extra;
static vector tracked, resized, slab, list, blocks[BLOCKS];
static uint64_t fixed[120], fixed_length, *large;
static uint64_t asked_length; /* of "tracked" or "slab", by cairn_stored_layout */

static bool has(const char *word)
{
    const char *words = getenv("SHAPES");

    return words != NULL && strstr(words, word) != NULL;
}

static void must(cairn_status status)
{
    if (status != CAIRN_OK) {
        exit(cairn_leave(process, status, "shapes"));
    }
}

static void expect(bool holds, const char *what)
{
    if (!holds) {
        fprintf(stderr, "WRONG: %s, rank %d, step %d\n", what, (int)rank, (int)step);
        MPI_Abort(MPI_COMM_WORLD, 9);
    }
}

/* ---------------------------------------------------------------- what each step has */

static void allocate(vector *v, uint64_t length)
{
    uint64_t *data = calloc(length + 1, sizeof *data); /* at another address than the old one */

    expect(data != NULL, "memory");
    free(v->data);
    v->data = data;
    v->length = length;
}

static uint64_t length_now(void)
{
    return 5 + (step * 701 % 1009);
}

static void divide(vector *v, uint64_t total)
{
    v->total = total;
    v->offset = total * rank / size;
    allocate(v, (total * (rank + 1) / size) - v->offset);
}

static void fill(const vector *v)
{
    for (uint64_t i = 0; i < v->length; i++) {
        v->data[i] = (step << 16) + v->offset + i;
    }
}

static void check(const vector *v, uint64_t length, const char *what)
{
    expect(v->length == length, what);
    for (uint64_t i = 0; i < length; i++) {
        expect(v->data[i] == (step << 16) + v->offset + i, what);
    }
}

static uint64_t block_count(void)
{
    return rank == 0 ? 0 : 1 + (step % BLOCKS);
}

/* ---------------------------------------------------------------- callbacks */

static cairn_status locate(void *context, bool resize, cairn_layout *layout, void **data)
{
    vector *v = context;

    if (resize && layout->kind == CAIRN_STATE_SLAB && has("careless")) {
        v->total = layout->global_shape[0];
    } else if (resize && layout->kind == CAIRN_STATE_SLAB) {
        divide(v, layout->global_shape[0]);
    } else if (resize) {
        allocate(v, layout->shape[0]);
    }
    layout->shape[0] = v->length;
    layout->offset[0] = v->offset;
    layout->global_shape[0] = v->total;
    *data = v->data;
    return CAIRN_OK;
}

static cairn_status save_list(void *context, cairn_sink *sink)
{
    const vector *v = context;
    const cairn_status status = cairn_sink_write(sink, &v->length, sizeof v->length);

    return status != CAIRN_OK ? status : cairn_sink_write(sink, v->data, v->length * sizeof *v->data);
}

static cairn_status load_list(void *context, const void *data, size_t bytes, uint32_t old_process, uint32_t old_count)
{
    cairn_cursor cursor = {data, bytes};
    vector *v = context;
    uint64_t length = 0;
    const cairn_status status = cairn_cursor_read(&cursor, &length, sizeof length);

    (void)old_process;
    (void)old_count;
    allocate(v, length);
    return status != CAIRN_OK ? status : cairn_cursor_read(&cursor, v->data, (length + has("overrun")) * sizeof length);
}

static cairn_region *block_regions[BLOCKS];

static void drop_blocks(void)
{
    for (size_t i = 0; i < BLOCKS && block_regions[i] != NULL; i++) {
        cairn_region_drop(block_regions[i]);
        block_regions[i] = NULL;
        blocks[i].length = 0;
    }
}

static cairn_status add_block(size_t i, const char *name, uint64_t length)
{
    allocate(&blocks[i], length);
    return cairn_protect_array(process, name, CAIRN_U64, 1, &length, blocks[i].data, &block_regions[i]);
}

static cairn_status prepare_blocks(void *context, cairn_process *same)
{
    cairn_layout layout;
    cairn_status status = CAIRN_OK;
    size_t count = 0;

    (void)context;
    drop_blocks();
    for (size_t i = 0; status == CAIRN_OK && cairn_stored_layout_at(same, i, &layout) == CAIRN_OK; i++) {
        expect(strncmp(layout.name, "mpi.", 4) != 0, "the library's state is listed");
        if (strncmp(layout.name, "block.", 6) == 0) {
            status = add_block(count++, layout.name, layout.shape[0]);
        }
    }
    return status;
}

/* ---------------------------------------------------------------- the steps */

static void make_blocks(void)
{
    char name[CAIRN_NAME_MAX];

    drop_blocks();
    for (size_t i = 0; i < block_count(); i++) {
        (void)snprintf(name, sizeof name, "block.%d.%zu", (int)step, i);
        must(add_block(i, name, length_now() + i));
        fill(&blocks[i]);
    }
}

static void compute(void)
{
    vector *const all[] = {&tracked, &resized, &list};

    for (size_t i = 0; i < 3; i++) {
        allocate(all[i], length_now() + rank);
        fill(all[i]);
    }
    divide(&slab, length_now());
    fill(&slab);
    fill(&(vector){.data = fixed, .length = fixed_length, .offset = fixed_length * rank});
    for (uint64_t i = 0; large != NULL && i < LARGE_WORDS; i += PAGE_WORDS) {
        large[i] = i + (i < LARGE_WORDS / 2 ? step : 0);
    }
    if (has("blocks")) {
        make_blocks();
    }
    if (cairn_region_named(process, "resized") != NULL) {
        must(cairn_region_resize(cairn_region_named(process, "resized"), &resized.length, resized.data));
    }
}

static void check_all(void)
{
    const struct {
        const char *name;
        const vector *state;
        uint64_t length;
    } all[] = {
        {"tracked", &tracked, length_now() + rank},
        {"resized", &resized, length_now() + rank},
        {"list", &list, length_now() + rank},
        {"slab", &slab, (length_now() * (rank + 1) / size) - (length_now() * rank / size)},
        {"fixed", &(vector){.data = fixed, .length = fixed_length, .offset = fixed_length * rank}, fixed_length}};

    for (size_t i = 0; i < sizeof all / sizeof *all; i++) {
        if (has(all[i].name)) {
            check(all[i].state, all[i].length, all[i].name);
        }
    }
    for (size_t i = 0; has("blocks") && i < BLOCKS; i++) {
        check(&blocks[i], i < block_count() ? length_now() + i : 0, "blocks");
    }
    for (uint64_t i = 0; large != NULL && i < LARGE_WORDS; i += PAGE_WORDS) {
        expect(large[i] == i + (i < LARGE_WORDS / 2 ? step : 0), "large");
    }
}

static void ask(void)
{
    cairn_layout layout;
    cairn_status status = cairn_stored_layout(process, has("slab") ? "slab" : "tracked", &layout);

    must(status == CAIRN_E_NOT_FOUND ? CAIRN_OK : status);
    if (status == CAIRN_OK) {
        expect(layout.type == CAIRN_U64 && layout.rank == 1, "the stored type");
        asked_length = has("slab") ? layout.global_shape[0] : layout.shape[0] - rank;
    }
    if (cairn_stored_layout(process, "resized", &layout) == CAIRN_OK) {
        allocate(&resized, layout.shape[0]);
    }
}

static void protect_changing(void)
{
    const uint64_t none = 0;
    cairn_region *region = NULL;

    if (has("tracked")) {
        must(cairn_protect_array(process, "tracked", CAIRN_U64, 1, &none, NULL, &region));
        must(cairn_region_track(region, locate, &tracked));
    }
    if (has("slab")) {
        must(cairn_protect_slab(process, "slab", CAIRN_U64, 1, &none, &none, &none, NULL, &region));
        must(cairn_region_track(region, locate, &slab));
    }
    if (has("resized")) {
        must(cairn_protect_array(process, "resized", CAIRN_U64, 1, &resized.length, resized.data, NULL));
    }
    if (has("list")) {
        must(cairn_protect_callbacks(process, "list", save_list, load_list, &list, 0, NULL));
    }
    if (has("blocks")) {
        cairn_on_restore(process, prepare_blocks, NULL);
    }
}

static void protect_others(void)
{
    const uint64_t total = fixed_length * size;
    const uint64_t offset = fixed_length * rank;
    const uint64_t words = LARGE_WORDS;
    cairn_region *region = NULL;

    must(cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &step, NULL));
    if (has("fixed")) {
        must(cairn_protect_slab(process, "fixed", has("real") ? CAIRN_F64 : CAIRN_U64, 1, &total, &offset,
                                &fixed_length, fixed, NULL));
    }
    if (has("extra")) {
        must(cairn_protect_replicated(process, "extra", CAIRN_U64, 0, NULL, &extra, &region));
    }
    if (has("optional")) {
        cairn_region_optional(region);
    }
    if (has("ignore")) {
        must(cairn_ignore_stored(process, "fixed"));
    }
    if (has("large")) {
        must(cairn_protect_array(process, "large", CAIRN_U64, 1, &words, large, NULL));
    }
}

static double peak_bytes(void)
{
    struct rusage usage;

    return getrusage(RUSAGE_SELF, &usage) == 0 ? (double)usage.ru_maxrss * 1024 : 0;
}

/* With "flight", rank 0 always has a message on its way to the last rank. With "arrived" that rank
 * takes it out of its channel, while it waits for the collective. */
static void exchange(bool is_first)
{
    const bool in_flight = has("flight") || has("arrived");
    int value = 0;

    if (in_flight && rank == size - 1 && !is_first) {
        MPI_Recv(&value, 1, MPI_INT, 0, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    }
    if (has("flight")) {
        MPI_Barrier(MPI_COMM_WORLD);
    }
    if (in_flight && rank == 0) {
        MPI_Send(&value, 1, MPI_INT, (int)size - 1, 0, MPI_COMM_WORLD);
    }
    if (has("arrived")) {
        MPI_Barrier(MPI_COMM_WORLD);
    }
}

/* With "behind", rank 0 reaches its safe point only when rank 1 has passed its own. */
static void pass_safepoint(void)
{
    if (has("behind") && rank == 0) {
        MPI_Recv(NULL, 0, MPI_INT, 1, 2, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    }
    must(cairn_safepoint(process, step));
    if (has("behind") && rank == 1) {
        MPI_Send(NULL, 0, MPI_INT, 0, 2, MPI_COMM_WORLD);
    }
}

static void run(bool is_restored)
{
    const uint64_t first = step;
    uint64_t end = is_restored ? step + 3 : UINT64_MAX;

    for (; step < end; step++, compute()) {
        cairn_snapshot_stats stats;

        check_all();
        extra++;
        if (has("early") && rank == 1 && step == first + 1 && cairn_incarnation(process) == 1) {
            (void)raise(SIGKILL);
        }
        pass_safepoint();
        cairn_snapshot_get_stats(process, &stats);
        stats.committed = has("behind") ? stats.abandoned / 10 : stats.committed;
        MPI_Allreduce(MPI_IN_PLACE, &stats.committed, 1, MPI_UINT64_T, MPI_MIN, MPI_COMM_WORLD);
        exchange(step == first && !is_restored);
        if (end == UINT64_MAX && stats.committed >= 2 && !has("stop")) {
            end = step + 2;
        } else if (!is_restored && rank == 1 && (has("kill") ? step + 1 == end : has("stop") && stats.committed >= 2)) {
            (void)raise(has("kill") ? SIGKILL : SIGUSR2);
        }
        (void)usleep(1000);
    }
    MPI_Barrier(MPI_COMM_WORLD);
}

int main(int argc, char **argv)
{
    static cairn_restored restored;
    static double peak;
    cairn_layout layout;

    MPI_Init(&argc, &argv);
    process = cairn_mpi_process();
    rank = cairn_id(process);
    size = cairn_count(process);
    fixed_length = (has("smaller") ? 60 : 120) / size;
    large = has("large") ? calloc(LARGE_WORDS, sizeof *large) : NULL;
    for (uint64_t i = 0; large != NULL && i < LARGE_WORDS; i += PAGE_WORDS) {
        large[i] = 1;
    }
    peak = peak_bytes();
    if (has("ask")) {
        ask();
    }
    protect_changing();
    protect_others();
    if (has("primed") && rank == 0) { /* nobody receives it, and a restart drops it */
        MPI_Send(&argc, 1, MPI_INT, (int)size - 1, 1, MPI_COMM_WORLD);
    }
    must(cairn_mpi_restore(process, &restored));
    expect(cairn_stored_layout(process, "step", &layout) == CAIRN_E_STATE, "a layout after cairn_restore");
    expect(asked_length == 0 || asked_length == length_now(), "the layout is of another snapshot");
    expect(cairn_region_loaded(cairn_region_named(process, "step")) == restored.restored, "cairn_region_loaded");
    expect(!has("extra") || extra == 0 || cairn_region_loaded(cairn_region_named(process, "extra")), "extra");
    if (!restored.restored) {
        compute();
    } else {
        printf("rank %d: snapshot %d of %d ranks%s%s\n", (int)rank, (int)restored.number, (int)restored.old_count,
               asked_length != 0 ? ", as asked" : "",
               has("extra") && !cairn_region_loaded(cairn_region_named(process, "extra")) ? ", without extra" : "");
    }
    run(restored.restored);
    if (has("primed")) {
        int is_there = 0;

        MPI_Iprobe(0, 1, MPI_COMM_WORLD, &is_there, MPI_STATUS_IGNORE);
        expect(!is_there, "a message of the setup phase has outlived the restart");
    }
    if (large != NULL) {
        printf("copies %.0f\n", (peak_bytes() - peak) / (double)(LARGE_WORDS * sizeof *large));
    }
    MPI_Finalize();
    return 0;
}
