/* One-sided calls whose outcome cannot be compared line by line with Open MPI's: progress, threads,
 * costs and fatal errors. On 2 ranks.
 *
 *     layer_window CASE...
 *
 * Rank 0 prints "CASE: ok" for each. A case that fails ends the run, or hangs. */
#include <mpi.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

enum { CELLS = 8, THREADS = 4, ROUNDS = 100 };

static int rank, other;
static long cells[CELLS];
static MPI_Win window;

static void require(int condition, const char *what)
{
    if (!condition) {
        fprintf(stderr, "rank %d: wrong: %s\n", rank, what);
        MPI_Abort(MPI_COMM_WORLD, 1);
    }
}

static long cell(int index)
{
    return __atomic_load_n(&cells[index], __ATOMIC_ACQUIRE);
}

static void put(long value, int index)
{
    MPI_Put(&value, 1, MPI_LONG, other, index, 1, MPI_LONG, window);
    MPI_Win_flush(other, window);
}

/* Each rank waits for the other's put with no call of MPI, or with flushes only. */
static void polling(void)
{
    MPI_Win_lock_all(0, window);
    for (long round = 1; round <= 6; round++) {
        if (rank == 0) {
            put(round, 0);
        }
        while (cell(0) != round) {
            if (round > 3) {
                MPI_Win_flush_local(rank, window);
            }
            (void)sched_yield();
        }
        if (rank == 1) {
            put(round, 0);
        }
    }
    MPI_Win_unlock_all(window);
}

/* The events of Fortran coarrays: an epoch with MPI_MODE_NOCHECK keeps no exclusive lock away. */
static void nocheck(void)
{
    if (rank == 0) {
        MPI_Win_lock(MPI_LOCK_SHARED, 0, MPI_MODE_NOCHECK, window);
    }
    MPI_Barrier(MPI_COMM_WORLD);
    if (rank == 1) {
        MPI_Win_lock(MPI_LOCK_EXCLUSIVE, 0, 0, window);
        put(1, 0);
        MPI_Win_unlock(0, window);
    }
    MPI_Barrier(MPI_COMM_WORLD);
    if (rank == 0) {
        MPI_Win_unlock(0, window);
        require(cell(0) == 1, "the put under the exclusive lock");
    }
}

/* A flush and an unlock complete calls that have a request, before any wait for it. */
static void requests(void)
{
    for (long round = 1; round <= 5; round++) {
        MPI_Request request;
        long got = 0;

        MPI_Win_lock(MPI_LOCK_SHARED, other, round == 5 ? MPI_MODE_NOCHECK : 0, window);
        put(round, 1);
        MPI_Rget(&got, 1, MPI_LONG, other, 1, 1, MPI_LONG, window, &request);
        if (round <= 2) {
            (round == 1 ? MPI_Win_flush : MPI_Win_flush_local)(other, window);
        } else if (round <= 4) {
            (round == 3 ? MPI_Win_flush_all : MPI_Win_flush_local_all)(window);
        }
        require(round == 5 || got == round, "MPI_Rget after a flush");
        MPI_Win_unlock(other, window);
        require(got == round, "MPI_Rget after an unlock");
        MPI_Wait(&request, MPI_STATUS_IGNORE);
    }
}

/* Pairs with padding, in a datatype with gaps; and none at all. */
static void pairs(void)
{
    typedef struct pair {
        short value;
        int index;
    } pair;
    const pair in[] = {{5, 50}, {-1, 10}, {0, -3}};
    pair got[5];
    MPI_Datatype every_second;
    MPI_Datatype empty;

    MPI_Type_contiguous(0, MPI_SHORT_INT, &empty);
    MPI_Type_commit(&empty);
    MPI_Type_vector(3, 1, 2, MPI_SHORT_INT, &every_second);
    MPI_Type_commit(&every_second);
    MPI_Win_lock(MPI_LOCK_EXCLUSIVE, other, 0, window);
    MPI_Accumulate(in, 3, MPI_SHORT_INT, other, 0, 1, every_second, MPI_MAXLOC, window);
    MPI_Accumulate(in, 1, empty, other, 0, 1, empty, MPI_MINLOC, window);
    MPI_Get_accumulate(NULL, 0, MPI_SHORT_INT, got, 5, MPI_SHORT_INT, other, 0, 5, MPI_SHORT_INT, MPI_NO_OP, window);
    MPI_Win_unlock(other, window);
    MPI_Type_free(&every_second);
    MPI_Type_free(&empty);
    for (int i = 0; i < 5; i++) {
        require(got[i].value == (i == 0 ? 5 : 0) && got[i].index == (i == 0 ? 50 : i == 4 ? -3 : 0), "MPI_MAXLOC");
    }
}

static void *count_up(void *own_cell)
{
    const MPI_Aint index = (long *)own_cell - cells;
    const long one = 1;

    for (long round = 1; round <= ROUNDS; round++) {
        long got = -1;

        MPI_Accumulate(&one, 1, MPI_LONG, other, index, 1, MPI_LONG, MPI_SUM, window);
        MPI_Get_accumulate(NULL, 0, MPI_DATATYPE_NULL, &got, 1, MPI_LONG, other, index, 1, MPI_LONG, MPI_NO_OP, window);
        if (index % 2 == 0) {
            MPI_Win_flush(other, window);
        } else {
            MPI_Win_flush_all(window);
        }
        require(got == round, "a thread's value after its flush");
    }
    return NULL;
}

static void threads(void)
{
    pthread_t all[THREADS];

    MPI_Win_lock_all(0, window);
    for (int i = 0; i < THREADS; i++) {
        require(pthread_create(&all[i], NULL, count_up, &cells[i]) == 0, "pthread_create");
    }
    for (int i = 0; i < THREADS; i++) {
        (void)pthread_join(all[i], NULL);
    }
    MPI_Win_unlock_all(window);
}

static long peak_mib(void)
{
    struct rusage usage;

    (void)getrusage(RUSAGE_SELF, &usage);
    return usage.ru_maxrss / 1024;
}

/* Nothing touches memory in proportion to the extent of a column, or keeps any for each datatype. */
static void costs(void)
{
    const size_t row = (size_t)32 << 20;
    const long column[CELLS] = {1, 2, 3, 4, 5, 6, 7, 8};
    const int types = 20000;
    const long before = peak_mib();
    char *matrix = mmap(NULL, CELLS * row, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);
    MPI_Win wide;

    require(matrix != MAP_FAILED, "mmap");
    (void)madvise(matrix, CELLS * row, MADV_NOHUGEPAGE);
    MPI_Win_create(matrix, (MPI_Aint)(CELLS * row), 1, MPI_INFO_NULL, MPI_COMM_WORLD, &wide);
    MPI_Win_lock_all(0, wide);
    for (int i = 0; i < types; i++) {
        MPI_Datatype half;
        MPI_Datatype whole;

        MPI_Type_create_hvector(CELLS / 2, 1, (MPI_Aint)row, MPI_LONG, &half);
        MPI_Type_create_hvector(2, 1, (MPI_Aint)(CELLS / 2 * row), half, &whole);
        MPI_Type_commit(&whole);
        MPI_Accumulate(column, CELLS, MPI_LONG, rank, 0, 1, whole, MPI_SUM, wide);
        MPI_Win_flush(rank, wide);
        MPI_Type_free(&whole);
        MPI_Type_free(&half);
        require(i % 1000 != 0 || peak_mib() - before < 8, "the peak of memory");
    }
    MPI_Win_unlock_all(wide);
    MPI_Win_free(&wide);
    require(*(long *)(void *)(matrix + 5 * row) == column[5] * types, "the column");
    (void)munmap(matrix, CELLS * row);
}

/* Puts do not pile up, even if their target has no time for them: here it is busy making them. */
static void flood(void)
{
    const long before = peak_mib();

    MPI_Win_lock_all(0, window);
    for (long i = 0; i < 300000; i++) {
        MPI_Put(&i, 1, MPI_LONG, rank, 0, 1, MPI_LONG, window);
    }
    MPI_Win_unlock_all(window);
    require(cell(0) == 300000 - 1 && peak_mib() - before < 12, "the peak of memory");
}

/* Rank 1 is stopped, so rank 0 has to do everything by itself. */
static void stopped(void)
{
    const long sent[CELLS] = {1, 2, 3, 4, 5, 6, 7, 8};
    long got[CELLS] = {0};
    long *memory;
    int pid = (int)getpid();
    MPI_Datatype alternate;
    MPI_Win allocated;

    MPI_Win_allocate(sizeof sent, sizeof *sent, MPI_INFO_NULL, MPI_COMM_WORLD, (void *)&memory, &allocated);
    MPI_Type_vector(CELLS / 2, 1, 2, MPI_LONG, &alternate);
    MPI_Type_commit(&alternate);
    MPI_Win_lock_all(0, allocated);
    MPI_Bcast(&pid, 1, MPI_INT, 1, MPI_COMM_WORLD);
    if (rank == 0) {
        require(kill(pid, SIGSTOP) == 0, "SIGSTOP");
        MPI_Put(sent, CELLS, MPI_LONG, 1, 0, CELLS, MPI_LONG, allocated);
        MPI_Win_flush(1, allocated);
        for (int i = 0; i < ROUNDS * ROUNDS; i++) {
            MPI_Accumulate(sent, CELLS / 2, MPI_LONG, 1, 1, 1, alternate, MPI_SUM, allocated);
            MPI_Win_flush(1, allocated);
        }
        MPI_Compare_and_swap(&sent[6], &sent[0], got, MPI_LONG, 1, 0, allocated);
        MPI_Get(got + 1, CELLS / 2, MPI_LONG, 1, 1, 1, alternate, allocated);
        MPI_Win_flush(1, allocated);
        require(got[0] == 1 && got[4] == 8 + (4L * ROUNDS * ROUNDS), "what was read");
        require(kill(pid, SIGCONT) == 0, "SIGCONT");
    }
    MPI_Win_unlock_all(allocated);
    MPI_Barrier(MPI_COMM_WORLD);
    require(rank == 0 || (memory[0] == 7 && memory[2] == 3 && memory[3] == 4 + (2L * ROUNDS * ROUNDS)), "the memory");
    MPI_Type_free(&alternate);
    MPI_Win_free(&allocated);
}

/* Both ranks add to one cell at the same time. */
static void contended(void)
{
    const long additions = 200000;
    const long one = 1;
    long *memory;
    long before;
    MPI_Win allocated;

    MPI_Win_allocate(sizeof one, sizeof one, MPI_INFO_NULL, MPI_COMM_WORLD, (void *)&memory, &allocated);
    *memory = 0;
    MPI_Win_fence(0, allocated);
    for (long i = 0; i < additions; i++) {
        MPI_Fetch_and_op(&one, &before, MPI_LONG, 0, 0, MPI_SUM, allocated);
    }
    MPI_Win_fence(0, allocated);
    require(rank == 1 || *memory == 2 * additions, "the sum");
    MPI_Win_free(&allocated);
}

/* Rank 0 goes straight on to MPI_Finalize. The window is never freed. */
static void unfreed(void)
{
    for (long round = 1; rank == 1 && round <= ROUNDS; round++) {
        MPI_Win_lock(MPI_LOCK_EXCLUSIVE, 0, 0, window);
        put(round, 0);
        MPI_Win_unlock(0, window);
    }
    window = MPI_WIN_NULL;
}

/* The lock shows that the fence has begun no epoch. */
static void outside_epoch(void)
{
    MPI_Win_fence(0, window);
    MPI_Win_lock_all(0, window);
    MPI_Win_unlock_all(window);
    if (rank == 1) {
        put(1, 0);
    }
}

/* The window's handler counts, not the communicator's, and it is fatal again when it is put back. */
static void out_of_range(void)
{
    MPI_Errhandler first;
    MPI_Request request;
    long got[2];

    MPI_Comm_set_errhandler(MPI_COMM_WORLD, MPI_ERRORS_RETURN);
    MPI_Win_get_errhandler(window, &first);
    require(first == MPI_ERRORS_ARE_FATAL, "the default error handler");
    MPI_Win_set_errhandler(window, MPI_ERRORS_RETURN);
    MPI_Win_lock_all(0, window);
    require(MPI_Get(got, 2, MPI_LONG, other, CELLS - 1, 2, MPI_LONG, window) == MPI_ERR_RMA_RANGE, "the range");
    require(MPI_Get(got, 2, MPI_LONG, other, CELLS - 2, 2, MPI_LONG, window) == MPI_SUCCESS, "the last cells");
    MPI_Win_set_errhandler(window, first);
    MPI_Errhandler_free(&first);
    if (rank == 1) {
        MPI_Rget(got, 2, MPI_LONG, other, CELLS - 1, 2, MPI_LONG, window, &request);
    }
    MPI_Win_unlock_all(window);
}

/* An error that MPI finds itself. */
static void no_name(void)
{
    if (rank == 1) {
        MPI_Win_set_name(window, NULL);
    }
}

static const struct {
    const char *name;
    void (*run)(void);
} cases[] = {{"polling", polling},
             {"nocheck", nocheck},
             {"requests", requests},
             {"pairs", pairs},
             {"threads", threads},
             {"costs", costs},
             {"flood", flood},
             {"stopped", stopped},
             {"contended", contended},
             {"unfreed", unfreed},
             {"outside_epoch", outside_epoch},
             {"out_of_range", out_of_range},
             {"no_name", no_name}};

static void run(const char *name)
{
    size_t i = 0;

    while (strcmp(cases[i].name, name) != 0) {
        require(++i < sizeof cases / sizeof cases[0], "the name of the case");
    }
    memset(cells, 0, sizeof cells);
    MPI_Win_create(cells, sizeof cells, sizeof cells[0], MPI_INFO_NULL, MPI_COMM_WORLD, &window);
    cases[i].run();
    if (window != MPI_WIN_NULL) {
        MPI_Win_free(&window);
    }
    if (rank == 0) {
        printf("%s: ok\n", name);
    }
}

int main(int argc, char **argv)
{
    const int wanted = argc > 1 && strcmp(argv[1], "threads") == 0 ? MPI_THREAD_MULTIPLE : MPI_THREAD_SINGLE;
    int level;

    MPI_Init_thread(&argc, &argv, wanted, &level);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    require(level == wanted, "the level of threads");
    other = 1 - rank;
    for (int i = 1; i < argc; i++) {
        run(argv[i]);
    }
    return MPI_Finalize();
}
