/* Attributes, error handlers, completion calls and resources, for layer_semantics.sh. The program
 * checks itself, on three ranks.
 *
 *   layer_semantics DIRECTORY    all checks; DIRECTORY/input has the ints 10, 11, ... and is read-only
 *   layer_semantics fatal WHAT   makes one error under MPI_ERRORS_ARE_FATAL */
#include <mpi.h>
#include <pthread.h>
#include <sched.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

#define CHECK(condition) check(condition, #condition, __LINE__)

enum { RANKS = 3 };

static int rank;

static void check(bool holds, const char *condition, int line)
{
    if (!holds) {
        fprintf(stderr, "rank %d, line %d: not true: %s\n", rank, line, condition);
        MPI_Abort(MPI_COMM_WORLD, 1);
    }
}

/* Two messages with one tag, received in the other order, keep to their communicators. */
static void check_contexts_differ(MPI_Comm first, MPI_Comm second)
{
    const int sent[2] = {1, 2};
    int received[2] = {0};
    MPI_Request sends[2];

    MPI_Isend(&sent[0], 1, MPI_INT, (rank + 1) % RANKS, 0, first, &sends[0]);
    MPI_Isend(&sent[1], 1, MPI_INT, (rank + 1) % RANKS, 0, second, &sends[1]);
    MPI_Recv(&received[1], 1, MPI_INT, MPI_ANY_SOURCE, 0, second, MPI_STATUS_IGNORE);
    MPI_Recv(&received[0], 1, MPI_INT, MPI_ANY_SOURCE, 0, first, MPI_STATUS_IGNORE);
    MPI_Waitall(2, sends, MPI_STATUSES_IGNORE);
    CHECK(received[0] == 1 && received[1] == 2);
}

/* ---------------------------------------------------------------- error handlers */

static struct {
    int calls, code;
    MPI_Comm comm;
    MPI_File file;
} handled;

static void note_comm_error(MPI_Comm *comm, int *code, ...)
{
    handled.calls++;
    handled.code = *code;
    handled.comm = *comm;
}

static void note_file_error(MPI_File *file, int *code, ...)
{
    handled.calls++;
    handled.code = *code;
    handled.file = *file;
}

static MPI_Comm noting_duplicate(void)
{
    MPI_Errhandler handler;
    MPI_Comm comm;

    MPI_Comm_dup(MPI_COMM_WORLD, &comm);
    MPI_Comm_create_errhandler(note_comm_error, &handler);
    MPI_Comm_set_errhandler(comm, handler);
    MPI_Errhandler_free(&handler);
    handled.calls = 0;
    return comm;
}

/* MPI_COMM_WORLD has MPI_ERRORS_ARE_FATAL meanwhile. */
static void errors_of_requests(void)
{
    MPI_Comm comm = noting_duplicate();
    MPI_Comm before_free = comm;
    int numbers[2] = {1, 2};
    int one;
    MPI_Request requests[2];
    MPI_Status statuses[2];

    MPI_Isend(numbers, 2, MPI_INT, (rank + 1) % RANKS, 0, comm, &requests[0]);
    MPI_Irecv(&one, 1, MPI_INT, MPI_ANY_SOURCE, 0, comm, &requests[1]);
    MPI_Comm_free(&comm);
    CHECK(MPI_Waitall(2, requests, statuses) == MPI_ERR_IN_STATUS);
    CHECK(statuses[1].MPI_ERROR == MPI_ERR_TRUNCATE);
    CHECK(handled.calls == 1 && handled.code == MPI_ERR_TRUNCATE && handled.comm == before_free);
}

static void errors_of_arguments(void)
{
    MPI_Comm comm = noting_duplicate();
    MPI_Datatype uncommitted;
    MPI_Datatype types[RANKS];
    const int ones[RANKS] = {1, 1, 1};
    const int places[RANKS] = {0};
    int numbers[2 * RANKS] = {0};

    MPI_Type_contiguous(2, MPI_INT, &uncommitted);
    types[0] = types[1] = types[2] = uncommitted;
    CHECK(MPI_Send(numbers, 1, uncommitted, 0, 0, comm) == MPI_ERR_TYPE);
    CHECK(MPI_Recv(numbers, 1, uncommitted, 0, 0, comm, MPI_STATUS_IGNORE) == MPI_ERR_TYPE);
    CHECK(MPI_Bcast(numbers, 1, uncommitted, 0, comm) == MPI_ERR_TYPE);
    CHECK(MPI_Alltoall(MPI_IN_PLACE, 0, MPI_INT, numbers, 1, uncommitted, comm) == MPI_ERR_TYPE);
    CHECK(MPI_Send(NULL, 1, MPI_INT, 0, 0, comm) == MPI_ERR_BUFFER);
    CHECK(MPI_Alltoallw(numbers, ones, places, types, numbers + RANKS, ones, places, types, comm) == MPI_ERR_TYPE);
    CHECK(MPI_Allgatherv(&rank, 1, MPI_INT, numbers, (int[]){-1, -1, -1}, places, MPI_INT, comm) == MPI_ERR_COUNT);
    CHECK(MPI_Comm_size(comm, NULL) == MPI_ERR_ARG && MPI_Comm_dup(comm, NULL) == MPI_ERR_ARG);
    CHECK(handled.calls == 9 && handled.comm == comm);
    MPI_Comm_set_errhandler(MPI_COMM_WORLD, MPI_ERRORS_RETURN);
    CHECK(MPI_Group_size(MPI_GROUP_EMPTY, NULL) == MPI_ERR_ARG);
    CHECK(MPI_Group_size((MPI_Group)(void *)comm, numbers) == MPI_ERR_GROUP);
    MPI_Comm_set_errhandler(MPI_COMM_WORLD, MPI_ERRORS_ARE_FATAL);
    MPI_Type_free(&uncommitted);
    MPI_Comm_free(&comm);
}

static void errors_of_files(void)
{
    MPI_Errhandler handler;
    MPI_File file;

    MPI_File_set_errhandler(MPI_FILE_NULL, MPI_ERRORS_ARE_FATAL);
    MPI_File_get_errhandler(MPI_FILE_NULL, &handler);
    CHECK(handler == MPI_ERRORS_ARE_FATAL);
    MPI_Errhandler_free(&handler);
    MPI_File_create_errhandler(note_file_error, &handler);
    MPI_File_set_errhandler(MPI_FILE_NULL, handler);
    MPI_Errhandler_free(&handler);
    handled.calls = 0;
    CHECK(MPI_File_open(MPI_COMM_WORLD, "/nonexistent/file", MPI_MODE_RDONLY, MPI_INFO_NULL, &file) != MPI_SUCCESS);
    CHECK(handled.calls == 1 && handled.file == MPI_FILE_NULL);
    MPI_File_set_errhandler(MPI_FILE_NULL, MPI_ERRORS_RETURN);
}

/* ---------------------------------------------------------------- attributes */

static MPI_Comm copied_from, deleted_from;
static int deletions;
static int callback_result = MPI_SUCCESS;

/* As a library does that keeps a private duplicate of each communicator. */
static int copy_private(MPI_Comm from, int key, void *extra, void *original, void *copy, int *flag)
{
    MPI_Comm *duplicate = malloc(sizeof(MPI_Comm));

    (void)key;
    (void)extra;
    copied_from = from;
    *flag = 1;
    *(MPI_Comm **)copy = duplicate;
    return MPI_Comm_dup(*(MPI_Comm *)original, duplicate);
}

static int delete_private(MPI_Comm from, int key, void *value, void *extra)
{
    (void)key;
    (void)extra;
    deleted_from = from;
    deletions++;
    MPI_Barrier(from);
    MPI_Comm_free(value);
    free(value);
    return MPI_SUCCESS;
}

static int copy_as_told(MPI_Comm from, int key, void *extra, void *original, void *copy, int *flag)
{
    (void)MPI_COMM_DUP_FN(from, key, extra, original, copy, flag);
    return callback_result;
}

static int delete_as_told(MPI_Comm from, int key, void *value, void *extra)
{
    (void)MPI_COMM_NULL_DELETE_FN(from, key, value, extra);
    return callback_result;
}

static void attach_private(MPI_Comm comm, int key)
{
    MPI_Comm *duplicate = malloc(sizeof(MPI_Comm));

    MPI_Comm_split(comm, 0, rank, duplicate);
    MPI_Comm_set_attr(comm, key, duplicate);
}

static void callbacks_communicate(int private_key)
{
    attach_private(MPI_COMM_WORLD, private_key);
    for (int nonblocking = 0; nonblocking < 2; nonblocking++) {
        MPI_Request request = MPI_REQUEST_NULL;
        MPI_Comm duplicate;
        MPI_Comm *inner;
        int found;

        (void)(nonblocking ? MPI_Comm_idup(MPI_COMM_WORLD, &duplicate, &request)
                           : MPI_Comm_dup(MPI_COMM_WORLD, &duplicate));
        MPI_Wait(&request, MPI_STATUS_IGNORE);
        MPI_Comm_get_attr(duplicate, private_key, (void *)&inner, &found);
        CHECK(found && copied_from == MPI_COMM_WORLD);
        check_contexts_differ(*inner, duplicate);
        MPI_Comm_free(&duplicate);
    }
    MPI_Comm_delete_attr(MPI_COMM_WORLD, private_key);
    CHECK(deletions == 3 && deleted_from == MPI_COMM_WORLD);
}

static void callbacks_fail(int private_key)
{
    MPI_Comm comm = noting_duplicate();
    MPI_Comm duplicate;
    void *value;
    int key;
    int found;

    attach_private(comm, private_key);
    MPI_Comm_create_keyval(copy_as_told, delete_as_told, &key, NULL);
    MPI_Comm_set_attr(comm, key, &key);
    callback_result = MPI_ERR_OTHER;
    deletions = 0;
    CHECK(MPI_Comm_dup(comm, &duplicate) == MPI_ERR_OTHER && duplicate == MPI_COMM_NULL);
    CHECK(deletions == 1); /* what was copied before the failure */
    CHECK(MPI_Comm_free(&comm) == MPI_ERR_OTHER && comm != MPI_COMM_NULL);
    CHECK(MPI_Comm_set_attr(comm, MPI_TAG_UB, &key) != MPI_SUCCESS);
    CHECK(handled.calls == 3 && handled.comm == comm);
    MPI_Comm_get_attr(comm, key, (void *)&value, &found);
    CHECK(found && value == &key);
    callback_result = MPI_SUCCESS;
    MPI_Comm_free_keyval(&key);
    CHECK(MPI_Comm_free(&comm) == MPI_SUCCESS && deletions == 2);
}

/* ---------------------------------------------------------------- completion */

static int query_request(void *result, MPI_Status *status)
{
    MPI_Status_set_elements(status, MPI_INT, 7);
    return *(int *)result;
}

static int free_request(void *result)
{
    return *(int *)result;
}

static int cancel_request(void *result, int complete)
{
    (void)complete;
    return *(int *)result;
}

static pthread_t helper;

/* The helper thread can end only by calling MPI. */
static int cancel_and_join(void *result, int complete)
{
    (void)complete;
    MPI_Send(NULL, 0, MPI_INT, 1, 0, MPI_COMM_WORLD);
    pthread_join(helper, NULL);
    return *(int *)result;
}

static void *complete_later(void *request)
{
    MPI_Recv(NULL, 0, MPI_INT, 1, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    MPI_Grequest_complete(*(MPI_Request *)request);
    return NULL;
}

static void generalized_requests(bool has_threads)
{
    int result = MPI_ERR_OTHER;
    MPI_Request request;
    MPI_Request same;
    MPI_Status status;
    int index;

    MPI_Comm_set_errhandler(MPI_COMM_WORLD, MPI_ERRORS_RETURN);
    MPI_Grequest_start(query_request, free_request, cancel_request, &result, &request);
    CHECK(MPI_Cancel(&request) == MPI_ERR_OTHER);
    MPI_Grequest_complete(request);
    CHECK(MPI_Wait(&request, MPI_STATUS_IGNORE) == MPI_ERR_OTHER);
    MPI_Comm_set_errhandler(MPI_COMM_WORLD, MPI_ERRORS_ARE_FATAL);
    result = MPI_SUCCESS;
    if (has_threads && rank == 0) {
        MPI_Grequest_start(query_request, free_request, cancel_request, &result, &request);
        same = request;
        pthread_create(&helper, NULL, complete_later, (void *)&same);
        MPI_Send(NULL, 0, MPI_INT, 1, 0, MPI_COMM_WORLD);
        MPI_Waitany(1, &request, &index, &status);
        pthread_join(helper, NULL);
        MPI_Get_count(&status, MPI_INT, &index);
        CHECK(index == 7);
        MPI_Grequest_start(query_request, free_request, cancel_and_join, &result, &request);
        same = request;
        pthread_create(&helper, NULL, complete_later, (void *)&same);
        MPI_Cancel(&request);
        MPI_Wait(&request, MPI_STATUS_IGNORE);
    }
    for (int round = 0; has_threads && rank == 1 && round < 2; round++) {
        MPI_Recv(NULL, 0, MPI_INT, 0, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
        MPI_Ssend(NULL, 0, MPI_INT, 0, 0, MPI_COMM_WORLD);
    }
}

/* Only the second of two synchronous sends can complete. Rank 2 first makes 200 round trips with
 * rank 1, so that rank 0 is waiting by then. */
static void wait_for_some(void)
{
    MPI_Request sends[2];
    int indices[2];
    int done;

    MPI_Barrier(MPI_COMM_WORLD);
    if (rank == 0) {
        MPI_Issend(NULL, 0, MPI_INT, 1, 1, MPI_COMM_WORLD, &sends[0]);
        MPI_Issend(NULL, 0, MPI_INT, 2, 1, MPI_COMM_WORLD, &sends[1]);
        MPI_Waitsome(2, sends, &done, indices, MPI_STATUSES_IGNORE);
        CHECK(done == 1 && indices[0] == 1);
        MPI_Send(NULL, 0, MPI_INT, 1, 2, MPI_COMM_WORLD);
        MPI_Wait(&sends[0], MPI_STATUS_IGNORE);
        return;
    }
    MPI_Probe(0, 1, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    for (int trip = 0; trip < 200; trip++) {
        MPI_Sendrecv(NULL, 0, MPI_INT, 3 - rank, 3, NULL, 0, MPI_INT, 3 - rank, 3, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    }
    if (rank == 1) {
        MPI_Recv(NULL, 0, MPI_INT, 0, 2, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    }
    MPI_Recv(NULL, 0, MPI_INT, 0, 1, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
}

/* The only message comes while MPI_Waitany is going through the other requests. */
static void wait_among_many(void)
{
    enum { REQUESTS = 200, ROUNDS = 10 };
    MPI_Request receives[REQUESTS];
    int index;

    for (int round = 0; rank == 1 && round < ROUNDS; round++) {
        MPI_Recv(NULL, 0, MPI_INT, 0, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
        MPI_Send(NULL, 0, MPI_INT, 0, 100, MPI_COMM_WORLD);
    }
    if (rank != 0) {
        return;
    }
    for (int i = 1; i < REQUESTS; i++) {
        MPI_Irecv(NULL, 0, MPI_INT, 1, 100 + i, MPI_COMM_WORLD, &receives[i]);
    }
    for (int round = 0; round < ROUNDS; round++) {
        MPI_Irecv(NULL, 0, MPI_INT, 1, 100, MPI_COMM_WORLD, &receives[0]);
        MPI_Send(NULL, 0, MPI_INT, 1, 0, MPI_COMM_WORLD);
        MPI_Waitany(REQUESTS, receives, &index, MPI_STATUS_IGNORE);
        CHECK(index == 0);
    }
    for (int i = 1; i < REQUESTS; i++) {
        MPI_Cancel(&receives[i]);
    }
    MPI_Waitall(REQUESTS, receives, MPI_STATUSES_IGNORE);
}

/* ---------------------------------------------------------------- resources */

/* Each rank has used up another amount of contexts when they make communicators together. */
static void many_communicators(void)
{
    enum { MOST = 2100 };
    static MPI_Comm own[MOST];
    const int count = MOST * rank / (RANKS - 1);
    MPI_Comm shared[2];

    for (int i = 0; i < count; i++) {
        MPI_Comm_dup(MPI_COMM_SELF, &own[i]);
    }
    MPI_Comm_dup(MPI_COMM_WORLD, &shared[0]);
    MPI_Comm_split(MPI_COMM_WORLD, 0, rank, &shared[1]);
    check_contexts_differ(shared[0], shared[1]);
    check_contexts_differ(shared[1], MPI_COMM_WORLD);
    MPI_Barrier(shared[0]);
    MPI_Comm_free(&shared[0]);
    MPI_Comm_free(&shared[1]);
    for (int i = 0; i < count; i++) {
        MPI_Comm_free(&own[i]);
    }
}

/* The loop lasts long enough for libcairnmpi to ask whether a snapshot holds a message back. A thread
 * of Cairn's may make it wait for a lock now and then. */
static void probes_do_not_sleep(void)
{
    struct rusage before;
    struct rusage after;
    const double began = MPI_Wtime();
    int found;

    getrusage(RUSAGE_THREAD, &before);
    while (rank == 0 && MPI_Wtime() - began < 0.6) {
        MPI_Iprobe(MPI_ANY_SOURCE, 99, MPI_COMM_WORLD, &found, MPI_STATUS_IGNORE);
    }
    getrusage(RUSAGE_THREAD, &after);
    CHECK(after.ru_nvcsw - before.ru_nvcsw < 10);
}

static _Thread_local unsigned yields;

/* Counts the calls of libcairnmpi, too. */
__attribute__((visibility("default"))) int sched_yield(void)
{
    yields++;
    return (int)syscall(SYS_sched_yield);
}

/* A rank that computes between its probes keeps the core. */
static void probes_do_not_yield(void)
{
    int found;

    yields = 0;
    for (int probe = 0; rank == 0 && probe < 200; probe++) {
        for (const double began = MPI_Wtime(); MPI_Wtime() - began < 100e-6;) {
        }
        MPI_Iprobe(MPI_ANY_SOURCE, 99, MPI_COMM_WORLD, &found, MPI_STATUS_IGNORE);
    }
    CHECK(yields < 10);
}

/* Open MPI 5's MPI_COMM_TYPE_HW_UNGUIDED and MPI_COMM_TYPE_HW_GUIDED. */
enum { UNGUIDED = OMPI_COMM_TYPE_CLUSTER + 1, GUIDED };

/* 0: this rank gets no communicator. */
static int size_of_guided_split(int type, const char *resource)
{
    MPI_Comm part;
    MPI_Info info;
    int size = 0;

    MPI_Info_create(&info);
    if (resource != NULL) {
        MPI_Info_set(info, "mpi_hw_resource_type", resource);
    }
    MPI_Comm_split_type(MPI_COMM_WORLD, type, 0, info, &part);
    if (part != MPI_COMM_NULL) {
        MPI_Comm_size(part, &size);
        MPI_Comm_free(&part);
    }
    MPI_Info_free(&info);
    return size;
}

static int size_of_split(int type)
{
    return size_of_guided_split(type, NULL);
}

/* Ranks 0 and 1 move to the first CPU that rank 0 may use, and rank 2 to the last one. */
static void split_types(void)
{
    cpu_set_t allowed;
    cpu_set_t one;
    int ends[2] = {-1, -1};

    sched_getaffinity(0, sizeof allowed, &allowed);
    for (int cpu = 0; cpu < CPU_SETSIZE; cpu++) {
        if (CPU_ISSET((size_t)cpu, &allowed)) {
            ends[0] = ends[0] < 0 ? cpu : ends[0];
            ends[1] = cpu;
        }
    }
    MPI_Bcast(ends, 2, MPI_INT, 0, MPI_COMM_WORLD);
    CPU_ZERO(&one);
    CPU_SET((size_t)ends[rank / 2], &one);
    CHECK(sched_setaffinity(0, sizeof one, &one) == 0);
    CHECK(size_of_split(OMPI_COMM_TYPE_HWTHREAD) == (ends[0] == ends[1] ? RANKS : 2 - rank / 2));
    CHECK(size_of_split(OMPI_COMM_TYPE_NUMA) >= 2 - rank / 2);
    CHECK(size_of_split(OMPI_COMM_TYPE_SOCKET) >= 2 - rank / 2);
    CHECK(size_of_split(OMPI_COMM_TYPE_HOST) == RANKS && size_of_split(OMPI_COMM_TYPE_CLUSTER) == RANKS);
    CHECK(size_of_guided_split(GUIDED, "hwloc://PU") == (ends[0] == ends[1] ? RANKS : 2 - rank / 2));
    CHECK(size_of_split(UNGUIDED) == (ends[0] == ends[1] ? 0 : 2 - rank / 2));
    sched_setaffinity(0, sizeof allowed, &allowed);
    CHECK(ends[0] == ends[1] || size_of_guided_split(GUIDED, "hwthread") == 0);
}

static void read_only_directory(const char *directory, int mode)
{
    char path[4096];
    MPI_File file;
    MPI_Offset position;
    int number = 0;
    int sum = 0;

    (void)snprintf(path, sizeof path, "%s/input", directory);
    CHECK(MPI_File_open(MPI_COMM_WORLD, path, mode, MPI_INFO_NULL, &file) == MPI_SUCCESS);
    CHECK(MPI_File_read_ordered(file, &number, 1, MPI_INT, MPI_STATUS_IGNORE) == MPI_SUCCESS && number == 10 + rank);
    MPI_File_set_atomicity(file, 1);
    CHECK(MPI_File_read_shared(file, &number, 1, MPI_INT, MPI_STATUS_IGNORE) == MPI_SUCCESS);
    MPI_Allreduce(&number, &sum, 1, MPI_INT, MPI_SUM, MPI_COMM_WORLD);
    MPI_File_get_position_shared(file, &position);
    CHECK(sum == 13 + 14 + 15 && position == 6 * sizeof number);
    MPI_File_close(&file);
}

/* ---------------------------------------------------------------- fatal errors */

static void fail_fatally(const char *what)
{
    MPI_Comm duplicate;
    MPI_File file;
    int number = 0;

    MPI_Comm_dup(MPI_COMM_WORLD, &duplicate);
    MPI_File_set_errhandler(MPI_FILE_NULL, MPI_ERRORS_ARE_FATAL);
    MPI_File_open(MPI_COMM_WORLD, strcmp(what, "open") == 0 ? "/nonexistent/file" : "/proc/self/exe", MPI_MODE_RDONLY,
                  MPI_INFO_NULL, &file);
    if (strcmp(what, "seek") == 0) {
        MPI_File_seek(file, 0, -1);
    } else if (strcmp(what, "pack") == 0) {
        MPI_Pack(&rank, 1, MPI_INT, &number, 1, &(int){0}, duplicate);
    } else if (strcmp(what, "self") == 0) {
        MPI_Send(&number, 1, MPI_INT, 1, 0, MPI_COMM_SELF);
    }
}

int main(int argc, char **argv)
{
    const bool wants_threads = getenv("SEMANTICS_THREADS") != NULL;
    int level;
    int private_key;

    MPI_Init_thread(&argc, &argv, wants_threads ? MPI_THREAD_MULTIPLE : MPI_THREAD_SINGLE, &level);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    if (argc == 3) {
        fail_fatally(argv[2]);
        return MPI_Finalize();
    }
    MPI_Comm_create_keyval(copy_private, delete_private, &private_key, NULL);
    callbacks_communicate(private_key);
    callbacks_fail(private_key);
    errors_of_requests();
    errors_of_arguments();
    errors_of_files();
    generalized_requests(level == MPI_THREAD_MULTIPLE);
    wait_for_some();
    wait_among_many();
    many_communicators();
    split_types();
    read_only_directory(argv[1], MPI_MODE_RDONLY);
    read_only_directory(argv[1], MPI_MODE_RDWR);
    if (!wants_threads) {
        probes_do_not_sleep();
        probes_do_not_yield();
    }
    MPI_Barrier(MPI_COMM_WORLD);
    if (rank == 0) {
        printf("all checks hold\n");
    }
    return MPI_Finalize();
}
