/* layer_waits ring FILE | threads: MPI programs for waits.sh. Each first waits in ways that look like
 * a deadlock and are none, prints "no deadlock so far", and then deadlocks.
 *
 *     ring     each rank waits for the next one in another call, so all of them must be seen; one
 *              more rank keeps sending messages that match nothing
 *     threads  two ranks with MPI_THREAD_MULTIPLE */
#include <mpi.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { SENT, NEVER_SENT, UNWANTED };

typedef enum call {
    WAITALL,
    WAITANY,
    ANY_SOURCE,
    MPROBE,
    SSEND,
    ALLREDUCE,
    IBARRIER,
    COMM_SPLIT,
    FILE_WRITE,
    FENCE,
    WIN_START,
    WIN_WAIT,
    WIN_LOCK,
    RANKS
} call;

static int rank;

/* Long enough for a false alarm, which would take longer in a transparent run. */
static void compute(void)
{
    (void)nanosleep(&(struct timespec){getenv("COMPUTE_LONGER") != NULL ? 8 : 1, 200000000}, NULL);
}

static void send_to(int to, int tag)
{
    MPI_Send(NULL, 0, MPI_INT, to, tag, MPI_COMM_WORLD);
}

static void receive_from(int from, int tag)
{
    MPI_Recv(NULL, 0, MPI_INT, from, tag, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
}

static void report_progress(void)
{
    MPI_Barrier(MPI_COMM_WORLD);
    if (rank == 0) {
        printf("no deadlock so far\n");
        (void)fflush(stdout);
    }
    MPI_Barrier(MPI_COMM_WORLD);
}

/* ---------------------------------------------------------------- ring */

// NOLINTBEGIN(clang-analyzer-optin.mpi.MPI-Checker): it knows neither MPI_Waitany nor deadlocks

/* Ranks 1 and 2 wait for each other, and so do 3 and 4, but rank 0 ends both waits. */
static void wait_for_slow_rank(void)
{
    MPI_Request requests[2];
    int index;

    if (rank == 0) {
        compute();
        send_to(1, SENT);
        send_to(3, SENT);
    } else if (rank == 1) {
        MPI_Irecv(NULL, 0, MPI_INT, 2, SENT, MPI_COMM_WORLD, &requests[0]);
        MPI_Irecv(NULL, 0, MPI_INT, 0, SENT, MPI_COMM_WORLD, &requests[1]);
        MPI_Waitany(2, requests, &index, MPI_STATUS_IGNORE);
        send_to(2, SENT);
        MPI_Wait(&requests[0], MPI_STATUS_IGNORE);
    } else if (rank == 2) {
        receive_from(1, SENT);
        send_to(1, SENT);
    } else if (rank == 3) {
        receive_from(MPI_ANY_SOURCE, SENT);
        send_to(4, SENT);
    } else if (rank == 4) {
        receive_from(3, SENT);
    }
}

/* A rank and the next one, which is rank 1 here. */
typedef struct pair {
    MPI_Comm comm;
    MPI_Group next;
    MPI_Win window;
    MPI_File file;
} pair;

static pair make_pair(int first, const char *path)
{
    static int memory[RANKS];
    const int members[] = {first, (first + 1) % RANKS};
    MPI_Group world;
    MPI_Group both;
    pair p = {0};

    MPI_Comm_group(MPI_COMM_WORLD, &world);
    MPI_Group_incl(world, 2, members, &both);
    MPI_Group_incl(world, 1, &members[1], &p.next);
    MPI_Comm_create_group(MPI_COMM_WORLD, both, first, &p.comm);
    if (first == FILE_WRITE) {
        MPI_File_open(p.comm, path, MPI_MODE_CREATE | MPI_MODE_WRONLY, MPI_INFO_NULL, &p.file);
    } else if (first >= FENCE) {
        MPI_Win_create(&memory[first], sizeof(int), 1, MPI_INFO_NULL, p.comm, &p.window);
    }
    if (first == WIN_LOCK && rank != first) {
        MPI_Win_lock(MPI_LOCK_SHARED, 0, 0, p.window);
    }
    return p;
}

static void wait_for_next(const pair *p)
{
    MPI_Request requests[2];
    MPI_Message message;
    MPI_Comm half;
    int value = 0;

    switch ((call)rank) {
    case WAITALL:
    case WAITANY:
        MPI_Irecv(NULL, 0, MPI_INT, 1, NEVER_SENT, p->comm, &requests[0]);
        MPI_Issend(NULL, 0, MPI_INT, 1, UNWANTED, p->comm, &requests[1]);
        (void)(rank == WAITALL ? MPI_Waitall(2, requests, MPI_STATUSES_IGNORE)
                               : MPI_Waitany(2, requests, &value, MPI_STATUS_IGNORE));
        break;
    case ANY_SOURCE:
        MPI_Recv(NULL, 0, MPI_INT, MPI_ANY_SOURCE, NEVER_SENT, p->comm, MPI_STATUS_IGNORE);
        break;
    case MPROBE:
        MPI_Mprobe(1, MPI_ANY_TAG, p->comm, &message, MPI_STATUS_IGNORE);
        break;
    case SSEND:
        MPI_Ssend(NULL, 0, MPI_INT, 1, UNWANTED, p->comm);
        break;
    case ALLREDUCE:
        MPI_Allreduce(MPI_IN_PLACE, &value, 1, MPI_INT, MPI_SUM, p->comm);
        break;
    case IBARRIER:
        MPI_Ibarrier(p->comm, &requests[0]);
        MPI_Wait(&requests[0], MPI_STATUS_IGNORE);
        break;
    case COMM_SPLIT:
        MPI_Comm_split(p->comm, 0, 0, &half);
        break;
    case FILE_WRITE:
        MPI_File_write_ordered(p->file, &value, 1, MPI_INT, MPI_STATUS_IGNORE);
        break;
    case FENCE:
        MPI_Win_fence(0, p->window);
        break;
    case WIN_START:
        MPI_Win_start(p->next, 0, p->window);
        break;
    case WIN_WAIT:
        MPI_Win_post(p->next, 0, p->window);
        MPI_Win_wait(p->window);
        break;
    default:
        MPI_Win_lock(MPI_LOCK_EXCLUSIVE, 0, 0, p->window);
    }
}

// NOLINTEND(clang-analyzer-optin.mpi.MPI-Checker)

static void ring(const char *path)
{
    pair own = {0};

    wait_for_slow_rank();
    for (int first = 0; first < RANKS; first++) {
        if (rank == first) {
            own = make_pair(first, path);
        } else if (rank == (first + 1) % RANKS) {
            (void)make_pair(first, path);
        }
    }
    report_progress();
    for (int to = 0; rank == RANKS; to = (to + 1) % RANKS) {
        send_to(to, UNWANTED);
        (void)nanosleep(&(struct timespec){0, 2000000}, NULL);
    }
    send_to((rank + RANKS - 1) % RANKS, UNWANTED);
    wait_for_next(&own);
}

/* ---------------------------------------------------------------- threads */

static sem_t go;

static void *receive_in_thread(void *tag)
{
    receive_from(1 - rank, *(const int *)tag);
    return NULL;
}

static void *compute_then_wake(void *unused)
{
    compute();
    (void)sem_post(&go);
    return unused;
}

/* Sends when it is woken, and then sleeps like the thread of a pool. */
static void *send_when_woken(void *unused)
{
    while (sem_wait(&go) == 0) {
        send_to(1, SENT);
    }
    return unused;
}

static void threads(void)
{
    static int never_sent = NEVER_SENT;
    pthread_t thread;

    (void)sem_init(&go, 0, 0);
    (void)pthread_create(&thread, NULL, send_when_woken, NULL);
    if (rank == 0) {
        (void)pthread_create(&thread, NULL, compute_then_wake, NULL);
    }
    receive_from(1 - rank, SENT);
    if (rank == 1) {
        send_to(0, SENT);
    }
    report_progress();
    (void)pthread_create(&thread, NULL, receive_in_thread, &never_sent);
    if (rank == 0) {
        MPI_Request generalized;

        MPI_Grequest_start(NULL, NULL, NULL, NULL, &generalized);
        MPI_Wait(&generalized, MPI_STATUS_IGNORE); // NOLINT(clang-analyzer-optin.mpi.MPI-Checker): it is started
    }
    (void)pthread_join(thread, NULL);
}

int main(int argc, char **argv)
{
    const int has_threads = argc > 1 && strcmp(argv[1], "threads") == 0;
    int provided;

    MPI_Init_thread(&argc, &argv, has_threads ? MPI_THREAD_MULTIPLE : MPI_THREAD_SINGLE, &provided);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    if (has_threads) {
        threads();
    } else if (argc > 2) {
        ring(argv[2]);
    }
    printf("rank %d has returned\n", rank);
    MPI_Finalize();
    return 0;
}
