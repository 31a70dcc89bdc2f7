/* Writes files as simulations do, for files/undo_files.sh: layer_writer STEPS [VARIANT].
 *
 * EVENTS is a list such as "kill@5,stop@9,". Each happens once, in rank 1 before that step's safe
 * point, or at "setup" or "restored", which are the ends of a setup and of what follows cairn_restore
 * in a relaunch. After a stop the steps become ever slower, so that the job does not end before its
 * last snapshot, which may have to wait for the disk to finish the previous one. The variants:
 *
 *   lazy      opens a file with "w" in its first step
 *   end       has its safe point at the end of a step
 *   hdf5      keeps an HDF5 file open
 *   early     opens a file before MPI_Init
 *   replaced  rewrites a large file in each step */
#include <cairn/mpi.h>
#include <errno.h>
#include <fcntl.h>
#include <mpi.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define STEP_MICROSECONDS 2000
#define SLOW_MICROSECONDS 500000
#define LARGE_BYTES       300000

static int rank;
static const char *variant = "";
static uint64_t step;
static FILE *series, *appended, *backed_up, *after, *lazy;
static int table = -1;
static bool is_stopping;

static void require(int holds, const char *what)
{
    if (!holds) {
        printf("rank %d: %s: %s\n", rank, what, strerror(errno));
        exit(9);
    }
}

static int is_variant(const char *name)
{
    return strcmp(variant, name) == 0;
}

/* MARKERS is the start of a name directly in /dev/shm, which does not roll back. */
static int is_due(const char *event, const char *place)
{
    const char *events = getenv("EVENTS");
    char name[100];
    char path[300];

    (void)snprintf(name, sizeof name, "%s@%s,", event, place);
    (void)snprintf(path, sizeof path, "%s%s", getenv("MARKERS"), name);
    return events != NULL && strstr(events, name) != NULL && mkdir(path, 0700) == 0;
}

static void reach(const char *place)
{
    (void)fflush(series);
    MPI_Barrier(MPI_COMM_WORLD);
    if (rank == 1 && is_due("kill", place)) {
        (void)raise(SIGKILL);
    }
    if (rank == 1 && is_due("stop", place)) {
        (void)raise(SIGUSR2);
        is_stopping = true;
    }
    require(rank != 1 || !is_due("fail", place), "failing on purpose");
}

static FILE *open_own(const char *stem, const char *mode)
{
    char name[100];

    (void)snprintf(name, sizeof name, "%s.%d", stem, rank);
    FILE *file = fopen(name, mode);

    require(file != NULL, name);
    fprintf(file, "# %s of rank %d\n", stem, rank);
    return file;
}

static void set_up(void)
{
    char word[20] = "";
    FILE *input = fopen("input", "r");

    require(input != NULL && fgets(word, sizeof word, input) != NULL && fclose(input) == 0, "input");
    if (rank == 0) {
        printf("banner for %s", word);
        require(mkdir("frames", 0777) == 0 || errno == EEXIST, "frames");
        (void)rename("backup.0", "backup.old");
        backed_up = open_own("backup", "w");
        require(fclose(fopen("shared", "w")) == 0, "shared");
    }
    MPI_Barrier(MPI_COMM_WORLD);
    series = open_own("series", "w");
    appended = open_own("appended", "a");
    table = open("table", O_WRONLY | O_CREAT, 0666);
    require(table >= 0 && (!is_variant("hdf5") || write(open("h5", O_RDWR | O_CREAT, 0666), "\211HDF", 4) == 4),
            "table");
}

static void append_shared(int size)
{
    for (int turn = 0; turn < size; turn++) {
        if (turn == rank) {
            FILE *shared = fopen("shared", "a");

            require(shared != NULL && fprintf(shared, "%d %d\n", (int)step, rank) > 0 && fclose(shared) == 0, "shared");
        }
        MPI_Barrier(MPI_COMM_WORLD);
    }
}

static void write_frame(void)
{
    char name[100];
    FILE *frame = fopen("frames/new", "w");

    (void)snprintf(name, sizeof name, "frames/%d", (int)step);
    require(frame != NULL && fputs(name, frame) >= 0 && fclose(frame) == 0 && link("frames/new", name) == 0 &&
                unlink("frames/new") == 0,
            name);
    (void)snprintf(name, sizeof name, "frames/%d", (int)step - 3);
    require(unlink(name) == 0 || errno == ENOENT, name);
}

static void compute(int size)
{
    const uint64_t value = (step * 1000) + (uint64_t)rank;

    fprintf(series, "step %d at %ld\n", (int)step, ftell(series));
    fprintf(appended, "step %d\n", (int)step);
    if (after != NULL) {
        fprintf(after, "step %d\n", (int)step);
    }
    if (is_variant("lazy")) {
        lazy = lazy != NULL ? lazy : open_own("lazy", "w");
        fprintf(lazy, "step %d\n", (int)step);
    }
    require(pwrite(table, &value, sizeof value, (off_t)(((step % 6 * 8) + (uint64_t)rank) * sizeof value)) > 0,
            "table");
    append_shared(size);
    if (rank == 0) {
        printf("step %d\n", (int)step);
        fprintf(backed_up, "step %d\n", (int)step);
        write_frame();
    }
    if (rank == 0 && is_variant("replaced")) {
        FILE *large = fopen("large", "w");

        require(large != NULL && fprintf(large, "%*d", LARGE_BYTES, (int)step) > 0 && fclose(large) == 0, "large");
    }
}

static cairn_status pass(cairn_process *process, uint64_t steps)
{
    static useconds_t microseconds = STEP_MICROSECONDS;
    char place[30];

    (void)snprintf(place, sizeof place, "%d", (int)step);
    reach(place);
    cairn_progress(process, step, steps);
    microseconds *= is_stopping && microseconds < SLOW_MICROSECONDS ? 2 : 1;
    (void)usleep(microseconds);
    return cairn_safepoint(process, step);
}

static cairn_status run(cairn_process *process, uint64_t steps, int size)
{
    cairn_status status = CAIRN_OK;

    while (step < steps && status == CAIRN_OK) {
        status = is_variant("end") ? CAIRN_OK : pass(process, steps);
        if (status == CAIRN_OK) {
            compute(size);
            step++;
            status = is_variant("end") ? pass(process, steps) : CAIRN_OK;
        }
    }
    return status;
}

int main(int argc, char **argv)
{
    cairn_restored restored = {0};
    int size;

    variant = argc > 2 ? argv[2] : "";
    require(argc > 1 && (!is_variant("early") || fopen("early", "w") != NULL), "arguments");
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    const char *const launch = getenv("CAIRN_LAUNCH");
    const int is_relaunch = launch != NULL && strcmp(launch, "0") != 0;
    cairn_process *process = cairn_mpi_process();

    set_up();
    reach(is_relaunch ? "setup" : "");
    cairn_status status = cairn_protect_replicated(process, "step", CAIRN_U64, 0, NULL, &step, NULL);

    status = status == CAIRN_OK ? cairn_restore(process, &restored) : status;
    if (status == CAIRN_OK && !is_variant("end")) {
        after = open_own("after", "w");
        (void)(rank == 0 && printf("the loop begins\n"));
        reach(is_relaunch ? "restored" : "");
    }
    status = status == CAIRN_OK ? run(process, strtoull(argv[1], NULL, 10), size) : status;
    if (status != CAIRN_OK) {
        printf("rank %d leaves early\n", rank);
        return cairn_leave(process, status, "writing");
    }
    MPI_Finalize();
    fprintf(series, "the end\n");
    (void)(rank == 0 && printf("the end, without a newline"));
    return 0;
}
