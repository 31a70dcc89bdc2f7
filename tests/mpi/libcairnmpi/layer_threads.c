/* Several threads of each process call MPI at once: messages in a ring and among themselves,
 * collective calls, communicators of their own, and callbacks that wait for each other.
 *
 *     layer_threads ROUNDS
 *
 * Process 0 prints whether all of them got what they should. */
#include <mpi.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

enum { THREADS = 4, LONG = 20000 };

typedef struct worker {
    pthread_t thread;
    MPI_Comm on; /* its own; another one is for all */
    MPI_Comm half;
    int number;
    int wrong;
} worker;

static int rank, size, rounds;
static MPI_Comm for_all;

static int ring(worker *w, int value)
{
    int *out = malloc(LONG * sizeof *out);
    int *in = calloc(LONG, sizeof *in);
    const int count = value % 7 == 0 ? LONG : 3;
    const int before = (rank + size - 1) % size;
    int wrong;
    MPI_Request requests[2];

    for (int i = 0; i < count; i++) {
        out[i] = rank * 1000 + value + i;
    }
    MPI_Irecv(in, count, MPI_INT, before, value, w->on, &requests[0]);
    MPI_Isend(out, count, MPI_INT, (rank + 1) % size, value, w->on, &requests[1]);
    MPI_Waitall(2, requests, MPI_STATUSES_IGNORE);
    wrong = in[0] != before * 1000 + value || in[count - 1] != before * 1000 + value + count - 1;
    free(out);
    free(in);
    return wrong;
}

/* To the next thread, of the next process: the tag says for whom it is. */
static int next_thread(const worker *w, int value)
{
    int got = -1;

    MPI_Send(&value, 1, MPI_INT, (rank + 1) % size, (w->number + 1) % THREADS, for_all);
    MPI_Recv(&got, 1, MPI_INT, MPI_ANY_SOURCE, w->number, for_all, MPI_STATUS_IGNORE);
    return got != value;
}

static int own_communicator(const worker *w, int value)
{
    int sum = 0;
    MPI_Comm half;

    MPI_Comm_split(w->on, (rank + w->number) % 2, rank, &half);
    MPI_Allreduce(&value, &sum, 1, MPI_INT, MPI_SUM, half);
    MPI_Comm_size(half, &value);
    MPI_Comm_free(&half);
    return value == 0 || sum % value != 0;
}

static int is_of_other_thread(const worker *w, MPI_Comm *made)
{
    int lowest = -1;
    int highest = -1;

    MPI_Allreduce(&w->number, &lowest, 1, MPI_INT, MPI_MIN, *made);
    MPI_Allreduce(&w->number, &highest, 1, MPI_INT, MPI_MAX, *made);
    MPI_Comm_free(made);
    return lowest != w->number || highest != w->number;
}

/* The threads' calls differ only in their peer communicators, or in the high bits of their tags. */
static int communicators_by_tags(const worker *w)
{
    const int high_tag = 5 + (w->number << 20);
    const int remote_leader = rank == 0;
    MPI_Group all;
    MPI_Comm made;
    int wrong;

    MPI_Comm_group(for_all, &all);
    MPI_Comm_create_group(for_all, all, high_tag, &made);
    MPI_Group_free(&all);
    wrong = is_of_other_thread(w, &made);
    MPI_Intercomm_create(w->half, 0, w->on, remote_leader, 5, &made);
    wrong += is_of_other_thread(w, &made);
    MPI_Intercomm_create(w->half, 0, MPI_COMM_WORLD, remote_leader, high_tag, &made);
    return wrong + is_of_other_thread(w, &made);
}

static void *ask_rank(void *answer)
{
    MPI_Comm_rank(MPI_COMM_WORLD, answer);
    return NULL;
}

/* As a callback does that needs a lock, such as Python's, while its holder calls MPI. */
static int await_call_of_other_thread(void)
{
    pthread_t other;
    int answer = -1;

    return pthread_create(&other, NULL, ask_rank, &answer) == 0 && pthread_join(other, NULL) == 0 && answer == rank;
}

// NOLINTNEXTLINE(readability-non-const-parameter): MPI fixes the type
static void add_slowly(void *in, void *inout, int *count, MPI_Datatype *type)
{
    (void)type;
    for (int i = 0; i < *count; i++) {
        ((int *)inout)[i] += ((const int *)in)[i] * await_call_of_other_thread();
    }
}

static _Thread_local int handled;

// NOLINTNEXTLINE(readability-non-const-parameter): MPI fixes the type
static void handle_slowly(MPI_Comm *comm, int *code, ...)
{
    (void)comm;
    (void)code;
    handled += await_call_of_other_thread();
}

static int callbacks(const worker *w)
{
    const int one = 1;
    int sums[2] = {0};
    MPI_Errhandler handler;
    MPI_Request request;
    MPI_Op add;

    MPI_Op_create(add_slowly, 1, &add);
    MPI_Iallreduce(&one, &sums[0], 1, MPI_INT, add, w->on, &request);
    MPI_Allreduce(&one, &sums[1], 1, MPI_INT, add, w->on);
    MPI_Wait(&request, MPI_STATUS_IGNORE);
    MPI_Op_free(&add);

    handled = 0;
    MPI_Comm_create_errhandler(handle_slowly, &handler);
    MPI_Comm_set_errhandler(w->half, handler);
    MPI_Errhandler_free(&handler);
    MPI_Send(&one, 1, MPI_INT, size, 0, w->half);
    MPI_Comm_set_errhandler(w->half, MPI_ERRORS_ARE_FATAL);
    return sums[0] != size || sums[1] != size || handled != 1;
}

static void *work(void *argument)
{
    worker *w = argument;
    int sum;

    for (int i = 0; i < rounds; i++) {
        w->wrong += ring(w, i);
        w->wrong += next_thread(w, i);
        w->wrong += own_communicator(w, i);
        w->wrong += communicators_by_tags(w);
        w->wrong += callbacks(w);
        MPI_Allreduce(&rank, &sum, 1, MPI_INT, MPI_SUM, w->on);
        w->wrong += sum != size * (size - 1) / 2;
    }
    return NULL;
}

int main(int argc, char **argv)
{
    worker workers[THREADS] = {0};
    int wrong = 0;
    int all = 0;
    int level;

    rounds = argc > 1 ? (int)strtol(argv[1], NULL, 10) : 100;
    MPI_Init_thread(&argc, &argv, MPI_THREAD_MULTIPLE, &level);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &size);
    MPI_Comm_dup(MPI_COMM_WORLD, &for_all);
    for (int i = 0; i < THREADS; i++) {
        workers[i].number = i;
        MPI_Comm_dup(MPI_COMM_WORLD, &workers[i].on);
        MPI_Comm_split(MPI_COMM_WORLD, rank == 0, rank, &workers[i].half);
    }
    for (int i = 0; i < THREADS && level == MPI_THREAD_MULTIPLE; i++) {
        if (pthread_create(&workers[i].thread, NULL, work, &workers[i]) != 0) {
            return 1;
        }
    }
    for (int i = 0; i < THREADS && level == MPI_THREAD_MULTIPLE; i++) {
        (void)pthread_join(workers[i].thread, NULL);
        wrong += workers[i].wrong;
    }
    MPI_Reduce(&wrong, &all, 1, MPI_INT, MPI_SUM, 0, MPI_COMM_WORLD);
    if (rank == 0) {
        printf("%d processes, %d threads: %s\n", size, level == MPI_THREAD_MULTIPLE ? THREADS : 1,
               all == 0 ? "all right" : "WRONG");
    }
    MPI_Finalize();
    return 0;
}
