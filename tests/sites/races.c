/* races STEPS CALLS SEED [GATES]: threads, processes and ranks race for a few names, and never sleep.
 *
 * In each round, three workers of every rank take CALLS random turns in ./out, or in the directory
 * that RACES_DIR names. Who wins is not repeatable, so each worker keeps a ledger of its successes.
 * After each round the ledgers must explain the files. They cannot if a rollback has left the files
 * in another state than the memory, and the program then ends with status 9.
 *
 * Steps and GATES are those of churn.c, but the races go on at a closed gate. They also go on while
 * the file that HOLD names exists. At the end the program removes all the names that it knows. */
#include <errno.h>
#include <fcntl.h>
#include <mpi.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { WORKERS = 3, NAMES = 2, PUBLISHED_WORDS = 1500, FAILURE = 9 };

typedef enum race { LOCK, DIRECTORY, LINK, TOKEN, PUBLISHED, TRUNCATED, RACES } race;

static const char *const race_names[RACES] = {"lock", "directory", "link", "token", "published", "truncated"};

typedef struct worker {
    int id;
    unsigned random;
    int ledger[RACES][NAMES]; /* creations less removals; for TOKEN and PUBLISHED, the uses */
} worker;

typedef struct path {
    char text[512];
} path;

static const char *arena = "out";
static long calls;
static int rank;

static path path_of(const char *name, int number)
{
    path made;

    (void)snprintf(made.text, sizeof made.text, "%s/%s-%d", arena, name, number);
    return made;
}

static void require(bool holds, const char *what, const char *name)
{
    if (!holds) {
        fprintf(stderr, "races: rank %d: %s: %s (errno: %s)\n", rank, name, what, strerror(errno));
        _exit(FAILURE);
    }
}

/* Returns 1 if the call has won its race, and 0 if it has lost. */
static int has_won(long result, const char *name)
{
    require(result >= 0 || errno == ENOENT || errno == EEXIST || errno == ESTALE, "a call has failed", name);
    return result >= 0;
}

/* Returns whether the file could be opened. Another host may remove it before the write. */
static int write_file(const char *name, int flags, const void *data, size_t bytes)
{
    const int fd = open(name, O_WRONLY | flags, 0666);

    if (!has_won(fd, name)) {
        return 0;
    }
    (void)has_won(write(fd, data, bytes), name);
    (void)has_won(close(fd), name);
    return 1;
}

/* ---------------------------------------------------------------- the races */

/* Returns the number of bytes, which differs between versions. */
static size_t make_version(int words[PUBLISHED_WORDS], int author, int serial)
{
    const int count = 2 + (((author * 131) + (serial * 977 % 9973)) % (PUBLISHED_WORDS - 2));

    for (int i = 0; i < count; i++) {
        words[i] = i == 0 ? author : serial + i;
    }
    return (size_t)count * sizeof *words;
}

static int publish(const worker *w, const char *name, int serial)
{
    const path draft = path_of("draft", w->id);
    int words[PUBLISHED_WORDS];
    const size_t bytes = make_version(words, w->id, serial);

    require(write_file(draft.text, O_CREAT | O_EXCL, words, bytes), "it exists already", draft.text);
    require(rename(draft.text, name) == 0, "it cannot be renamed", draft.text);
    return 1;
}

/* Whoever takes the token away appends a byte, and puts it back. */
static int use_token(const worker *w, const char *name)
{
    const path taken = path_of("taken", w->id);

    if (!has_won(rename(name, taken.text), name)) {
        return 0;
    }
    require(write_file(taken.text, O_APPEND, "x", 1), "it is gone", taken.text);
    require(rename(taken.text, name) == 0, "it cannot be put back", taken.text);
    return 1;
}

/* Returns the change of the ledger. */
static int take_turn(worker *w, race kind, int number)
{
    const path place = path_of(race_names[kind], number);
    const char *const name = place.text;
    const int choice = rand_r(&w->random) % 4;

    if (kind == TOKEN) {
        return use_token(w, name);
    }
    if (kind == PUBLISHED || (kind == TRUNCATED && choice == 0)) {
        return publish(w, name, abs(w->ledger[kind][number]) + 1);
    }
    if (choice < 2) {
        return -has_won(kind == DIRECTORY ? rmdir(name) : unlink(name), name);
    }
    if (kind == DIRECTORY) {
        return has_won(mkdir(name, 0777), name);
    }
    if (kind == LINK) {
        return has_won(choice == 2 ? symlink("nowhere", name) : link(path_of("own", rank).text, name), name);
    }
    return write_file(name, O_CREAT | (kind == LOCK ? O_EXCL : O_TRUNC), name, 1 + ((size_t)w->id % 8));
}

static void *work(void *context)
{
    worker *const w = context;

    for (long i = 0; i < calls; i++) {
        const race kind = (race)(rand_r(&w->random) % RACES);
        const int number = rand_r(&w->random) % NAMES;
        const int change = take_turn(w, kind, number);

        w->ledger[kind][number] += change;
    }
    return NULL;
}

static void run_round(worker *workers)
{
    pthread_t thread;
    int status = -1;
    const pid_t child = fork();

    if (child == 0) {
        work(&workers[0]);
        _exit(0);
    }
    require(child > 0, "it cannot be started", "the child");
    require(pthread_create(&thread, NULL, work, &workers[1]) == 0, "it cannot be started", "the thread");
    work(&workers[2]);
    pthread_join(thread, NULL);
    (void)waitpid(child, &status, 0);
    require(status == 0, "it has failed", "the child");
}

/* ---------------------------------------------------------------- the check */

/* The file is whole, and the last version that its author has published. */
static void check_published(const char *name, int number, const worker *all, int count)
{
    int found[PUBLISHED_WORDS] = {-1};
    int expected[PUBLISHED_WORDS];
    const int fd = open(name, O_RDONLY);

    require(fd >= 0, "it is missing", name);
    const ssize_t bytes = read(fd, found, sizeof found);

    close(fd);
    require(found[0] >= 0 && found[0] < count, "it has no author", name);
    const size_t expected_bytes = make_version(expected, found[0], all[found[0]].ledger[PUBLISHED][number]);

    require(bytes == (ssize_t)expected_bytes, "it has the size of another version", name);
    require(memcmp(found, expected, expected_bytes) == 0, "it is another version", name);
}

static void check_name(race kind, int number, const worker *all, int count)
{
    const path name = path_of(race_names[kind], number);
    struct stat found;
    int sum = 0;

    for (int i = 0; i < count; i++) {
        sum += all[i].ledger[kind][number];
    }
    if (kind == TOKEN) {
        const int fd = open(name.text, O_RDONLY);

        require(fd >= 0, "it is missing", name.text);
        require(lseek(fd, 0, SEEK_END) == sum, "its size is not the number of its uses", name.text);
        close(fd);
    } else if (kind == PUBLISHED && sum > 0) {
        check_published(name.text, number, all, count);
    } else if (kind != TRUNCATED) {
        require((lstat(name.text, &found) == 0) == sum, "creations and removals do not explain it", name.text);
    }
}

static void check_all(const worker *all, int count)
{
    const path probe = path_of("probe", 0);

    /* A change of the directory makes a client of NFS forget the names that it has cached. */
    require(mkdir(probe.text, 0777) == 0, "it exists already", probe.text);
    require(rmdir(probe.text) == 0, "it is gone", probe.text);
    for (int i = 0; i < RACES * NAMES; i++) {
        check_name((race)(i / NAMES), i % NAMES, all, count);
    }
}

/* ---------------------------------------------------------------- the job */

static bool is_gate_closed(const char *gates, long step)
{
    const char *const hold = getenv("HOLD");
    path gate = {""};

    if (gates != NULL) {
        (void)snprintf(gate.text, sizeof gate.text, "%s/%ld", gates, step);
    }
    if (access(gate.text, F_OK) != 0) {
        return hold != NULL && access(hold, F_OK) == 0;
    }
    fprintf(stderr, "gate %ld\n", step); /* in each round, so that a resumed run says it too */
    return true;
}

static void prepare_arena(int ranks)
{
    require(mkdir(arena, 0777) == 0, "it cannot be made", arena);
    for (int i = 0; i < NAMES; i++) {
        require(write_file(path_of("token", i).text, O_CREAT | O_EXCL, "", 0), "it has a token", arena);
    }
    for (int i = 0; i < ranks; i++) {
        require(write_file(path_of("own", i).text, O_CREAT | O_EXCL, "own", 3), "it has a file", arena);
    }
}

int main(int argc, char **argv)
{
    int ranks = 0;
    int level = 0;

    require(argc == 4 || argc == 5, "races STEPS CALLS SEED [GATES]", "usage");
    const long steps = strtol(argv[1], NULL, 10);
    const char *const elsewhere = getenv("RACES_DIR");

    calls = strtol(argv[2], NULL, 10);
    arena = elsewhere != NULL ? elsewhere : arena;
    MPI_Init_thread(&argc, &argv, MPI_THREAD_FUNNELED, &level);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &ranks);
    const int bytes = WORKERS * sizeof(worker);
    worker *const workers = mmap(NULL, (size_t)bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    worker *const all = calloc((size_t)ranks * WORKERS, sizeof *all);

    require(workers != MAP_FAILED && all != NULL, "there is no memory", "the ledgers");
    for (int i = 0; i < WORKERS; i++) {
        workers[i].id = (rank * WORKERS) + i;
        workers[i].random = ((unsigned)strtoul(argv[3], NULL, 10) * 1009) + (unsigned)workers[i].id;
    }
    if (rank == 0) {
        prepare_arena(ranks);
    }
    MPI_Barrier(MPI_COMM_WORLD);
    for (long step = 0; step < steps;) {
        run_round(workers);
        MPI_Gather(workers, bytes, MPI_BYTE, all, bytes, MPI_BYTE, 0, MPI_COMM_WORLD);
        if (rank == 0) {
            check_all(all, ranks * WORKERS);
        }
        if (rank == 0 && !is_gate_closed(argv[4], step)) {
            printf("%ld is explained\n", step);
            fflush(stdout);
            fprintf(stderr, "step %ld\n", step++);
        }
        MPI_Bcast(&step, 1, MPI_LONG, 0, MPI_COMM_WORLD);
    }
    for (int i = 0; rank == 0 && i < RACES * NAMES; i++) {
        (void)remove(path_of(race_names[i / NAMES], i % NAMES).text);
    }
    free(all);
    MPI_Finalize();
    return 0;
}
