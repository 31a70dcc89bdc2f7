/* plain_messages CASE...: cases of the message path of --transparent, for two ranks or more. Rank 0
 * prints "CASE: ok" for each. The cases that wait outside MPI use files in the working
 * directory. */
#include <fcntl.h>
#include <mpi.h>
#include <pthread.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define MIB     (1 << 20)
#define THREADS 3

static int rank, size;

static void require(bool holds, const char *what)
{
    if (!holds) {
        (void)fprintf(stderr, "rank %d: wrong: %s\n", rank, what);
        MPI_Abort(MPI_COMM_WORLD, 9);
        abort();
    }
}

static char *filled(size_t bytes, int value)
{
    char *data = malloc(bytes);

    require(data != NULL, "memory");
    return memset(data, value, bytes);
}

static void receive_filled(int bytes, int from, int tag, int value)
{
    char *data = filled((size_t)bytes, 0);

    MPI_Recv(data, bytes, MPI_CHAR, from, tag, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    require(data[0] == (char)value && memcmp(data, data + 1, (size_t)bytes - 1) == 0, "the bytes of a message");
    free(data);
}

static void nap(long milliseconds)
{
    (void)nanosleep(&(struct timespec){.tv_nsec = milliseconds * 1000000}, NULL);
}

static void create(const char *name)
{
    const int fd = open(name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

    require(fd >= 0 && close(fd) == 0, name);
}

static long peak_mib(void)
{
    struct rusage usage;

    require(getrusage(RUSAGE_SELF, &usage) == 0, "getrusage");
    return usage.ru_maxrss / 1024;
}

/* Rank 1 sends 200 MiB, while rank 0 waits for rank 2 and could take it all in. */
static void flood(void)
{
    enum { BYTES = 16384, COUNT = 200 * (MIB / BYTES) };
    const long before = peak_mib();
    char *data = filled(BYTES, 1);

    for (int i = 0; rank == 1 && i < COUNT; i++) {
        MPI_Send(data, BYTES, MPI_CHAR, 0, 0, MPI_COMM_WORLD);
    }
    if (rank == 2) {
        nap(400);
        MPI_Send(data, 1, MPI_CHAR, 0, 0, MPI_COMM_WORLD);
    } else if (rank == 0) {
        receive_filled(1, 2, 0, 1);
        for (int i = 0; i < COUNT; i++) {
            receive_filled(BYTES, 1, 0, 1);
        }
    }
    require(peak_mib() - before < 24, "the memory of a flood");
    free(data);
}

/* Rank 1 sends 160 MiB that no window holds back, while rank 0 is outside MPI. The test looks at
 * the companions before it creates the file "go". */
static void buffered(void)
{
    enum { COUNT = 160 };
    char *space = filled(2 * (size_t)MIB, 0);
    char *data = filled(MIB, 1);
    int bytes = 0;

    if (rank == 0) {
        nap(400);
    }
    for (int i = 0; rank < 2 && i < COUNT; i++) {
        if (rank == 0) {
            receive_filled(MIB, 1, 0, 1);
        } else {
            MPI_Buffer_attach(space, 2 * MIB);
            MPI_Bsend(data, MIB, MPI_CHAR, 0, 0, MPI_COMM_WORLD);
            MPI_Buffer_detach((void *)&space, &bytes);
        }
    }
    if (rank == 0) {
        create("received");
        while (unlink("go") != 0) {
            nap(5);
        }
    }
    free(space);
    free(data);
}

/* All send to the next rank before they receive, more than any window holds. */
static void cycle(void)
{
    enum { BYTES = 4000, COUNT = 2000 };
    char *data = filled(3 * (size_t)MIB, 2);

    for (int i = 0; i < COUNT; i++) {
        MPI_Send(data, BYTES, MPI_CHAR, (rank + 1) % size, 0, MPI_COMM_WORLD);
    }
    MPI_Send(data, 3 * MIB, MPI_CHAR, (rank + 1) % size, 1, MPI_COMM_WORLD);
    receive_filled(3 * MIB, (rank + size - 1) % size, 1, 2);
    for (int i = 0; i < COUNT; i++) {
        receive_filled(BYTES, (rank + size - 1) % size, 0, 2);
    }
    free(data);
}

/* The same where the receiver waits for any rank, so that only a census finds the cycle. */
static void any(void)
{
    enum { BYTES = 2000, COUNT = 2400 };
    char *data = filled(BYTES, 3);

    for (int i = 0; rank == 0 && i <= COUNT; i++) {
        MPI_Send(data, BYTES, MPI_CHAR, 1, i == COUNT, MPI_COMM_WORLD);
    }
    for (int i = 0; rank == 1 && i <= COUNT; i++) {
        receive_filled(BYTES, MPI_ANY_SOURCE, i == 0, 3);
    }
    free(data);
}

/* Long messages are received in the reverse order of their sends, while the sender is outside
 * MPI. */
static void away(void)
{
    static const int lengths[] = {700000, 100, 6 * MIB, 2 * MIB};
    enum { COUNT = sizeof lengths / sizeof *lengths };
    char *data = filled(6 * (size_t)MIB, 4);
    MPI_Request requests[COUNT];

    for (int i = 0; rank == 0 && i < COUNT; i++) {
        MPI_Isend(data, lengths[i], MPI_CHAR, 1, i, MPI_COMM_WORLD, &requests[i]);
    }
    if (rank == 0) {
        while (unlink("received") != 0) {
            nap(5);
        }
        MPI_Waitall(COUNT, requests, MPI_STATUSES_IGNORE);
    } else if (rank == 1) {
        for (int i = COUNT - 1; i >= 0; i--) {
            receive_filled(lengths[i], 0, i, 4);
        }
        create("received");
    }
    free(data);
}

/* Both only test. */
static void test(void)
{
    char *out = filled(4 * (size_t)MIB, 5);
    char *in = filled(4 * (size_t)MIB, 0);
    MPI_Request requests[2];
    int done = 0;

    MPI_Isend(out, 4 * MIB, MPI_CHAR, (rank + 1) % size, 0, MPI_COMM_WORLD, &requests[0]);
    MPI_Irecv(in, 4 * MIB, MPI_CHAR, (rank + size - 1) % size, 0, MPI_COMM_WORLD, &requests[1]);
    while (!done) {
        MPI_Testall(2, requests, &done, MPI_STATUSES_IGNORE);
    }
    require(memcmp(in, out, 4 * (size_t)MIB) == 0, "a tested message"); // NOLINT(*-mpi.MPI-Checker): it is complete
    free(out);
    free(in);
}

static void *exchange(void *argument)
{
    const int tag = *(const int *)argument;
    char *data = filled(2 * (size_t)MIB, tag);
    MPI_Request request;

    for (int bytes = 1; bytes <= 2 * MIB; bytes *= 2) {
        MPI_Isend(data, bytes, MPI_CHAR, (rank + 1) % size, tag, MPI_COMM_WORLD, &request);
        receive_filled(bytes, (rank + size - 1) % size, tag, tag);
        MPI_Wait(&request, MPI_STATUS_IGNORE);
    }
    free(data);
    return NULL;
}

static void threads(void)
{
    pthread_t ids[THREADS];
    int tags[THREADS];

    for (int i = 0; i < THREADS; i++) {
        tags[i] = i + 1;
        require(pthread_create(&ids[i], NULL, exchange, &tags[i]) == 0, "a thread");
    }
    for (int i = 0; i < THREADS; i++) {
        require(pthread_join(ids[i], NULL) == 0, "a thread");
    }
}

/* More than 2 GiB. The sender's pages are nearly all untouched. */
static void huge(void)
{
    const size_t count = ((size_t)1 << 28) + 1000;
    uint64_t *data = calloc(count, sizeof *data);

    require(data != NULL, "memory");
    if (rank == 0) {
        data[0] = 6;
        data[count - 1] = 7;
        MPI_Send(data, (int)count, MPI_UINT64_T, 1, 0, MPI_COMM_WORLD);
    } else if (rank == 1) {
        MPI_Recv(data, (int)count, MPI_UINT64_T, 0, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
        require(data[0] == 6 && data[count - 1] == 7, "a huge message");
    }
    free(data);
}

/* A child's exit is not the rank's, and another MPI program cannot join while this one runs. */
static void children(void)
{
    for (int executes = 0; executes < 2; executes++) {
        const pid_t child = fork();
        int status = 0;

        if (child == 0 && executes) {
            (void)execl("/proc/self/exe", "plain_messages", (char *)NULL);
        }
        if (child == 0) {
            exit(4);
        }
        require(child > 0 && waitpid(child, &status, 0) == child, "a child");
        require(WIFEXITED(status) && WEXITSTATUS(status) == (executes ? 1 : 4), "a child's status");
    }
}

/* Messages that nobody receives must disturb neither MPI_Finalize nor the rank's next program. */
static void litter(void)
{
    char *data = filled(1000, 8);

    for (int i = 0; i < 100; i++) {
        MPI_Send(data, 1000, MPI_CHAR, (rank + 1) % size, 9, MPI_COMM_WORLD);
    }
    free(data);
}

static void clean(void)
{
    int found = 0;

    MPI_Barrier(MPI_COMM_WORLD);
    MPI_Iprobe(MPI_ANY_SOURCE, MPI_ANY_TAG, MPI_COMM_WORLD, &found, MPI_STATUS_IGNORE);
    require(!found, "a message of an earlier program");
}

int main(int argc, char **argv)
{
    static const struct {
        const char *name;
        void (*run)(void);
    } cases[] = {{"flood", flood},       {"buffered", buffered}, {"cycle", cycle},     {"any", any},
                 {"away", away},         {"test", test},         {"threads", threads}, {"huge", huge},
                 {"children", children}, {"litter", litter},     {"clean", clean}};
    const bool has_threads = argc > 1 && strcmp(argv[1], "threads") == 0;
    int provided = 0;

    MPI_Init_thread(&argc, &argv, has_threads ? MPI_THREAD_MULTIPLE : MPI_THREAD_SINGLE, &provided);
    require(!has_threads || provided == MPI_THREAD_MULTIPLE, "the level of threads");
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    for (int i = 1; i < argc; i++) {
        size_t k = 0;

        while (strcmp(cases[k].name, argv[i]) != 0) {
            require(++k < sizeof cases / sizeof *cases, "the name of a case");
        }
        cases[k].run();
        MPI_Barrier(MPI_COMM_WORLD);
        if (rank == 0) {
            printf("%s: ok\n", argv[i]);
        }
    }
    return MPI_Finalize();
}
