/* Calls of MPI whose outcome the standard fixes, on communicators of 1, 2, 3, 5 and 8 processes. A
 * line says what every process got. layer.sh runs this with Open MPI alone and with libcairnmpi:
 * the lines must be the same. With a word it asks for what libcairnmpi does not have, a function;
 * "nobody" sends to a process that is not there.
 * CALLS_ROUNDS=N repeats all calls N times. CALLS_NOT_ALONE leaves out the communicator of one
 * process, since MPICH does not buffer a message to its sender. */
#include "calls/calls.h"

#include <mpi.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

MPI_Comm on;
int rank, size, next, before;
static uint64_t digest = 1; /* of what this process has got since the last line */

void add(const void *data, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++) {
        digest = (digest ^ ((const unsigned char *)data)[i]) * UINT64_C(0x100000001b3);
    }
}

void add_int(int value)
{
    add(&value, sizeof value);
}

void add_status(const MPI_Status *status, MPI_Datatype type)
{
    int count;

    MPI_Get_count(status, type, &count);
    add_int(status->MPI_SOURCE);
    add_int(status->MPI_TAG);
    add_int(count);
}

void say(const char *what)
{
    uint64_t all[8];

    MPI_Gather(&digest, 1, MPI_UINT64_T, all, 1, MPI_UINT64_T, 0, on);
    if (rank == 0) {
        printf("%d %s", size, what);
        for (int i = 0; i < size; i++) {
            printf(" %016llx", (unsigned long long)all[i]);
        }
        printf("\n");
    }
    digest = 1;
}

/* ---------------------------------------------------------------- point to point */

static void tags_and_wildcards(void)
{
    int out[20];
    int in[20];
    MPI_Request requests[20];
    MPI_Status statuses[20];

    for (int i = 0; i < 10; i++) {
        out[i] = rank * 100 + i;
        MPI_Send(&out[i], 1, MPI_INT, next, i, on);
    }
    for (int i = 9; i >= 0; i--) {
        MPI_Recv(in, 20, MPI_INT, before, i, on, statuses);
        add_int(in[0]);
        add_status(statuses, MPI_INT);
    }
    say("tags out of order");
    for (int i = 0; i < 10; i++) {
        MPI_Irecv(&in[i], 1, MPI_INT, i % 2 == 0 ? MPI_ANY_SOURCE : before, i % 3 == 0 ? MPI_ANY_TAG : 2000000 + i, on,
                  &requests[i]);
    }
    for (int i = 0; i < 10; i++) {
        MPI_Isend(&out[i], 1, MPI_INT, next, 2000000 + i, on, &requests[10 + i]);
    }
    MPI_Waitall(20, requests, statuses);
    for (int i = 0; i < 10; i++) {
        add_int(in[i]);
        add_status(&statuses[i], MPI_INT);
        add_int(requests[i] == MPI_REQUEST_NULL);
    }
    say("wildcards, long tags");
}

static void probes(void)
{
    int out[3] = {rank, 7, 9};
    int in[3] = {0};
    int flag = 0;
    MPI_Status status;
    MPI_Message message;
    MPI_Request request;

    MPI_Send(out, 3, MPI_INT, next, 5, on);
    MPI_Probe(MPI_ANY_SOURCE, MPI_ANY_TAG, on, &status);
    add_status(&status, MPI_INT);
    MPI_Iprobe(before, 6, on, &flag, &status);
    add_int(flag);
    MPI_Mprobe(before, 5, on, &message, &status);
    MPI_Iprobe(before, 5, on, &flag, &status);
    add_int(flag);
    MPI_Mrecv(in, 3, MPI_INT, &message, &status);
    add(in, sizeof in);
    add_int(message == MPI_MESSAGE_NULL);
    MPI_Send(out, 2, MPI_INT, next, 8, on);
    for (flag = 0; !flag;) {
        MPI_Improbe(before, 8, on, &flag, &message, &status);
    }
    MPI_Imrecv(in, 3, MPI_INT, &message, &request);
    MPI_Wait(&request, &status);
    add_status(&status, MPI_INT);
    MPI_Probe(MPI_PROC_NULL, 5, on, &status);
    add_status(&status, MPI_INT);
    say("probes");
}

static void completion(void)
{
    int in[3] = {0};
    int index;
    int flag;
    int count;
    int indices[3];
    MPI_Request requests[3];
    MPI_Status status;
    MPI_Status statuses[3];

    MPI_Irecv(&in[0], 1, MPI_INT, before, 77, on, &requests[0]);
    MPI_Irecv(&in[1], 1, MPI_INT, before, 6, on, &requests[1]);
    requests[2] = MPI_REQUEST_NULL;
    MPI_Testany(3, requests, &index, &flag, &status);
    MPI_Barrier(on);
    MPI_Send(&rank, 1, MPI_INT, next, 6, on);
    MPI_Waitany(3, requests, &index, &status);
    add_int(index);
    add_status(&status, MPI_INT);
    MPI_Test(&requests[0], &flag, &status);
    add_int(flag);
    MPI_Cancel(&requests[0]);
    MPI_Wait(&requests[0], &status);
    MPI_Test_cancelled(&status, &flag);
    add_int(flag);
    MPI_Testall(3, requests, &flag, statuses);
    add_int(flag);
    MPI_Waitany(3, requests, &index, &status);
    add_int(index == MPI_UNDEFINED);
    MPI_Request_get_status(MPI_REQUEST_NULL, &flag, &status);
    add_status(&status, MPI_INT);
    for (int i = 0; i < 3; i++) {
        MPI_Irecv(&in[i], 1, MPI_INT, before, i, on, &requests[i]);
    }
    MPI_Send(&rank, 1, MPI_INT, next, 1, on);
    MPI_Waitsome(3, requests, &count, indices, statuses);
    add_int(count * 10 + indices[0]);
    MPI_Barrier(on);
    MPI_Send(&rank, 1, MPI_INT, next, 0, on);
    MPI_Send(&rank, 1, MPI_INT, next, 2, on);
    for (flag = 0; !flag;) {
        MPI_Testall(3, requests, &flag, MPI_STATUSES_IGNORE);
    }
    add(in, sizeof in);
    say("waits and tests");
}

#define LONG_MESSAGES 6
#define LONG_BYTES    40000 /* of the longest */

/* They come faster than they are received, and a buffer is used again as soon as it may be. */
static void many_long_messages(void)
{
    static char out[LONG_MESSAGES][LONG_BYTES];
    static char in[LONG_MESSAGES][LONG_BYTES];
    MPI_Request requests[2 * LONG_MESSAGES];

    for (int round = 0; round < 30; round++) {
        for (int i = 0; i < LONG_MESSAGES; i++) {
            const int bytes = LONG_BYTES / (1 + (i + round) % 5);

            memset(out[i], rank + 10 * i + round, (size_t)bytes);
            MPI_Isend(out[i], bytes, MPI_CHAR, next, i, on, &requests[i]);
        }
        for (int i = 0; i < LONG_MESSAGES; i++) {
            const int tag = round % 3 == 0 ? i : LONG_MESSAGES - 1 - i;

            MPI_Irecv(in[tag], LONG_BYTES, MPI_CHAR, before, tag, on, &requests[LONG_MESSAGES + i]);
        }
        MPI_Waitall(LONG_MESSAGES, requests, MPI_STATUSES_IGNORE);
        memset(out, -1, sizeof out);
        MPI_Waitall(LONG_MESSAGES, requests + LONG_MESSAGES, MPI_STATUSES_IGNORE);
        add(in, sizeof in);
    }
    say("many long messages");
}

static void persistent_and_synchronous(void)
{
    int in = 0;
    int out = rank;
    MPI_Request requests[2];

    MPI_Recv_init(&in, 1, MPI_INT, before, 8, on, &requests[0]);
    MPI_Ssend_init(&out, 1, MPI_INT, next, 8, on, &requests[1]);
    for (int i = 0; i < 3; i++) {
        out = rank + 100 * i;
        MPI_Startall(2, requests);
        MPI_Waitall(2, requests, MPI_STATUSES_IGNORE);
        add_int(in);
    }
    MPI_Request_free(&requests[0]);
    MPI_Request_free(&requests[1]);
    /* The receive of this one is posted, but its process waits for somebody else. */
    MPI_Irecv(&in, 1, MPI_INT, before, 9, on, &requests[0]);
    if (rank % 2 == 0) {
        MPI_Ssend(&out, 1, MPI_INT, next, 9, on);
        MPI_Wait(&requests[0], MPI_STATUS_IGNORE);
    } else {
        MPI_Wait(&requests[0], MPI_STATUS_IGNORE);
        MPI_Ssend(&out, 1, MPI_INT, next, 9, on);
    }
    add_int(in);
    say("persistent, synchronous");
}

static void datatypes(void)
{
    struct pair {
        char c;
        double d;
    } pairs[3] = {{'a', rank}, {'b', 2.5}, {'c', 3}}, got[3] = {{0}};
    const MPI_Aint at[2] = {offsetof(struct pair, c), offsetof(struct pair, d)};
    double out[20];
    double in[20] = {0};
    double *big = malloc(3000 * sizeof *big);
    MPI_Datatype column;
    MPI_Datatype pair;
    MPI_Datatype whole;
    MPI_Request request;
    MPI_Status status;

    for (int i = 0; i < 20; i++) {
        out[i] = rank + i * 0.5;
    }
    MPI_Type_vector(5, 1, 4, MPI_DOUBLE, &column);
    MPI_Type_commit(&column);
    MPI_Irecv(in, 1, column, before, 3, on, &request);
    MPI_Send(out, 1, column, next, 3, on);
    MPI_Type_free(&column); /* the receive may still need it */
    MPI_Wait(&request, &status);
    add_status(&status, MPI_DOUBLE);
    add(in, sizeof in);
    MPI_Type_create_struct(2, (int[]){1, 1}, at, (MPI_Datatype[]){MPI_CHAR, MPI_DOUBLE}, &pair);
    MPI_Type_create_resized(pair, 0, sizeof(struct pair), &whole);
    MPI_Type_commit(&whole);
    MPI_Sendrecv(pairs, 3, whole, next, 3, got, 3, whole, before, 3, on, &status);
    add_status(&status, whole);
    for (int i = 0; i < 3; i++) {
        add(&got[i].d, sizeof got[i].d);
        add_int(got[i].c);
    }
    memset(got, 0, sizeof got);
    MPI_Sendrecv(pairs, 2, whole, next, 3, got, 3, whole, before, 3, on, &status);
    add_status(&status, whole);
    add(&got[2].d, sizeof got[2].d);
    MPI_Type_vector(1000, 1, 3, MPI_DOUBLE, &column);
    MPI_Type_commit(&column);
    for (int i = 0; i < 3000; i++) {
        big[i] = rank * i;
    }
    MPI_Sendrecv_replace(big, 1, column, next, 4, before, 4, on, &status);
    add(big, 3000 * sizeof *big);
    free(big);
    MPI_Type_free(&column);
    MPI_Type_free(&pair);
    MPI_Type_free(&whole);
    say("datatypes");
}

static void long_messages(void)
{
    enum { BYTES = 1 << 20 };
    char *out = malloc(BYTES);
    char *in = malloc(BYTES);
    MPI_Request requests[4];

    memset(out, rank + 1, BYTES);
    for (int i = 0; i < 2; i++) { /* the second one comes before its receive */
        MPI_Isend(out, BYTES / 2, MPI_BYTE, next, i, on, &requests[i]);
    }
    MPI_Recv(in + BYTES / 2, BYTES / 2, MPI_BYTE, before, 1, on, MPI_STATUS_IGNORE);
    MPI_Recv(in, BYTES / 2, MPI_BYTE, before, 0, on, MPI_STATUS_IGNORE);
    MPI_Waitall(2, requests, MPI_STATUSES_IGNORE);
    add(in, BYTES);
    free(out);
    free(in);
    say("long messages");
}

static void truncation(void)
{
    int out[2000] = {1, 2, 3};
    int in[2];
    int class;
    MPI_Errhandler handler;
    MPI_Comm apart;

    MPI_Comm_dup(on, &apart);
    MPI_Comm_get_errhandler(apart, &handler);
    add_int(handler == MPI_ERRORS_ARE_FATAL);
    MPI_Comm_set_errhandler(apart, MPI_ERRORS_RETURN);
    for (int count = 3; count <= 2000; count += 1997) {
        MPI_Request request;

        MPI_Isend(out, count, MPI_INT, next, 1, apart, &request);
        MPI_Error_class(MPI_Recv(in, 2, MPI_INT, before, 1, apart, MPI_STATUS_IGNORE), &class);
        add_int(class);
        MPI_Wait(&request, MPI_STATUS_IGNORE);
    }
    MPI_Error_class(MPI_Send(out, 1, MPI_INT, size, 1, apart), &class);
    add_int(class);
    MPI_Error_class(MPI_Send(out, -1, MPI_INT, 0, 1, apart), &class);
    add_int(class);
    MPI_Comm_free(&apart);
    say("errors that return");
}

/* ---------------------------------------------------------------- collective calls */

static void matrix_product(void *in, void *inout, int *count, MPI_Datatype *type)
{
    const int *a = in;
    int *b = inout;

    (void)type;
    for (int i = 0; i < *count; i++, a += 4, b += 4) { /* associative, but does not commute */
        const int c[4] = {(a[0] * b[0] + a[1] * b[2]) % 1009, (a[0] * b[1] + a[1] * b[3]) % 1009,
                          (a[2] * b[0] + a[3] * b[2]) % 1009, (a[2] * b[1] + a[3] * b[3]) % 1009};

        memcpy(b, c, sizeof c);
    }
}

#define MATRICES 10000 /* so many that each process multiplies a part of them */

static void reductions(void)
{
    const int lengths[] = {1, 7, 30000};
    long long *in = malloc(30000 * sizeof *in);
    long long *out = malloc(30000 * sizeof *out);
    int matrix[8] = {rank + 1, 2, 3, rank + 4, 1, rank, 5, 7};
    int product[8] = {0};
    struct {
        double value;
        int at;
    } pair = {-(double)(rank * 3 % size), rank}, least;
    MPI_Datatype four;
    MPI_Op op;

    for (int k = 0; k < 3; k++) {
        const int n = lengths[k];

        for (int i = 0; i < n; i++) {
            in[i] = (rank + 2) * (i + 1);
            out[i] = 0;
        }
        MPI_Allreduce(in, out, n, MPI_LONG_LONG, MPI_SUM, on);
        add(out, (size_t)n * sizeof *out);
        MPI_Reduce(in, out, n, MPI_LONG_LONG, MPI_MAX, size - 1, on);
        if (rank == size - 1) {
            add(out, (size_t)n * sizeof *out);
        }
        MPI_Scan(in, out, n, MPI_LONG_LONG, MPI_SUM, on);
        add(out, (size_t)n * sizeof *out);
        MPI_Exscan(in, out, n, MPI_LONG_LONG, MPI_SUM, on);
        if (rank > 0) {
            add(out, (size_t)n * sizeof *out);
        }
        MPI_Allreduce(MPI_IN_PLACE, in, n, MPI_LONG_LONG, MPI_BXOR, on);
        add(in, (size_t)n * sizeof *in);
    }
    MPI_Reduce(rank == 0 ? MPI_IN_PLACE : in, in, 7, MPI_LONG_LONG, MPI_SUM, 0, on);
    if (rank == 0) {
        add(in, 7 * sizeof *in);
    }
    say("reductions");
    MPI_Allreduce(&pair, &least, 1, MPI_DOUBLE_INT, MPI_MINLOC, on);
    add_int(least.at);
    MPI_Type_contiguous(4, MPI_INT, &four);
    MPI_Type_commit(&four);
    MPI_Op_create(matrix_product, 0, &op);
    MPI_Allreduce(matrix, product, 2, four, op, on);
    add(product, sizeof product);
    MPI_Reduce(matrix, product, 2, four, op, size / 2, on);
    if (rank == size / 2) {
        add(product, sizeof product);
    }
    MPI_Scan(matrix, product, 2, four, op, on);
    add(product, sizeof product);
    for (int i = 0; i < 4 * MATRICES; i++) {
        ((int *)(void *)in)[i] = (i * 7 + rank * 13) % 1009;
    }
    MPI_Allreduce(in, out, MATRICES, four, op, on);
    add(out, MATRICES * 4 * sizeof(int));
    MPI_Allreduce(MPI_IN_PLACE, in, MATRICES, four, op, on);
    add(in, MATRICES * 4 * sizeof(int));
    MPI_Op_free(&op);
    MPI_Type_free(&four);
    say("operations of the program");
    for (int i = 0; i < 2 * size; i++) {
        in[i] = rank * 10 + i;
    }
    MPI_Reduce_scatter_block(in, out, 2, MPI_LONG_LONG, MPI_SUM, on);
    add(out, 2 * sizeof *out);
    say("reduce and scatter");
    free(in);
    free(out);
}

static void moving(void)
{
    enum { LONG = 3000 };
    int counts[8];
    int places[8];
    MPI_Datatype types[8];
    int *in = calloc((size_t)LONG * 8, sizeof *in);
    int *out = calloc((size_t)LONG * 8, sizeof *out);

    for (int n = 1; n <= LONG; n += LONG - 1) {
        for (int i = 0; i < n * size; i++) {
            in[i] = rank * 100000 + i;
        }
        MPI_Bcast(rank == size - 1 ? in : out, n, MPI_INT, size - 1, on);
        add(rank == size - 1 ? in : out, (size_t)n * sizeof *in);
        MPI_Allgather(in, n, MPI_INT, out, n, MPI_INT, on);
        add(out, (size_t)(n * size) * sizeof *out);
        MPI_Alltoall(in, n, MPI_INT, out, n, MPI_INT, on);
        add(out, (size_t)(n * size) * sizeof *out);
        MPI_Alltoall(MPI_IN_PLACE, 0, MPI_INT, out, n, MPI_INT, on);
        add(out, (size_t)(n * size) * sizeof *out);
        MPI_Scatter(in, n, MPI_INT, out, n, MPI_INT, 0, on);
        add(out, (size_t)n * sizeof *out);
        MPI_Gather(in, n, MPI_INT, out, n, MPI_INT, size - 1, on);
        if (rank == size - 1) {
            add(out, (size_t)(n * size) * sizeof *out);
        }
    }
    say("pieces of one size");
    memset(out, 0, (size_t)LONG * 8 * sizeof *out);
    for (int i = 0, at = 0; i < size; i++) {
        counts[i] = i + 1;
        places[i] = at;
        at += i + 3;
    }
    MPI_Allgatherv(in, rank + 1, MPI_INT, out, counts, places, MPI_INT, on);
    add(out, 100 * sizeof *out);
    MPI_Gatherv(in, rank + 1, MPI_INT, out, counts, places, MPI_INT, 0, on);
    MPI_Scatterv(in, counts, places, MPI_INT, out, rank + 1, MPI_INT, 0, on);
    add(out, 100 * sizeof *out);
    for (int i = 0; i < size; i++) {
        counts[i] = 2;
    }
    MPI_Alltoallv(in, counts, places, MPI_INT, out, counts, places, MPI_INT, on);
    add(out, 100 * sizeof *out);
    for (int i = 0; i < size; i++) { /* a type for each pair of processes */
        types[i] = (rank + i) % 2 == 0 ? MPI_INT : MPI_FLOAT;
        places[i] *= (int)sizeof *in;
    }
    MPI_Alltoallw(in, counts, places, types, out, counts, places, types, on);
    add(out, 100 * sizeof *out);
    say("pieces of any size");
    free(in);
    free(out);
}

static void nonblocking(void)
{
    const int values[3] = {rank, rank + 1, rank + 2};
    int sums[3] = {0};
    int told = rank + 5;
    int sent = 0;
    int got = 0;
    MPI_Request requests[5];

    /* Four at the same time, while their processes send and receive. */
    MPI_Iallreduce(values, sums, 3, MPI_INT, MPI_SUM, on, &requests[0]);
    MPI_Ibcast(&told, 1, MPI_INT, 0, on, &requests[1]);
    MPI_Ibarrier(on, &requests[2]);
    MPI_Iscan(&rank, &got, 1, MPI_INT, MPI_SUM, on, &requests[3]);
    MPI_Irecv(&sent, 1, MPI_INT, before, 0, on, &requests[4]);
    MPI_Send(&rank, 1, MPI_INT, next, 0, on);
    MPI_Wait(&requests[4], MPI_STATUS_IGNORE);
    MPI_Waitall(4, requests, MPI_STATUSES_IGNORE);
    add(sums, sizeof sums);
    add_int(told);
    add_int(sent);
    add_int(got);
    say("nonblocking collective calls");
}

/* ---------------------------------------------------------------- communicators */

static int copied;

static int copy_attribute(MPI_Comm from, int key, void *extra, void *in, void *out, int *flag)
{
    (void)from;
    (void)key;
    (void)extra;
    copied++;
    memcpy(out, &in, sizeof in);
    *flag = 1;
    return MPI_SUCCESS;
}

static void communicators(void)
{
    int key;
    int flag;
    int result;
    int got[2] = {0};
    int half_rank;
    int half_size;
    int *value;
    MPI_Comm half;
    MPI_Comm twin;
    MPI_Comm some;
    MPI_Group all;
    MPI_Group ends;
    MPI_Group others;
    MPI_Request requests[2];

    MPI_Comm_split(on, rank % 2, -rank, &half);
    MPI_Comm_rank(half, &half_rank);
    MPI_Comm_size(half, &half_size);
    add_int(half_rank * 100 + half_size);
    MPI_Comm_create_keyval(copy_attribute, MPI_COMM_NULL_DELETE_FN, &key, NULL);
    MPI_Comm_set_attr(half, key, &half_size);
    MPI_Comm_dup(half, &twin);
    MPI_Comm_get_attr(twin, key, &value, &flag);
    add_int(flag && value == &half_size);
    add_int(copied);
    MPI_Comm_compare(half, twin, &result);
    add_int(result == MPI_CONGRUENT);
    /* The same processes and tags: only the communicator says which is which. */
    MPI_Isend(&rank, 1, MPI_INT, half_rank, 9, twin, &requests[0]);
    MPI_Isend(&size, 1, MPI_INT, half_rank, 9, half, &requests[1]);
    MPI_Recv(&got[0], 1, MPI_INT, half_rank, 9, half, MPI_STATUS_IGNORE);
    MPI_Recv(&got[1], 1, MPI_INT, half_rank, 9, twin, MPI_STATUS_IGNORE);
    MPI_Waitall(2, requests, MPI_STATUSES_IGNORE);
    add(got, sizeof got);
    MPI_Comm_free(&half);
    MPI_Comm_free(&twin);
    MPI_Comm_free_keyval(&key);
    copied = 0;
    say("split, dup, attributes");
    MPI_Comm_group(on, &all);
    MPI_Group_incl(all, size > 1 ? 2 : 1, (int[]){size - 1, 0}, &ends);
    MPI_Group_difference(all, ends, &others);
    MPI_Group_size(others, &result);
    add_int(result);
    MPI_Group_translate_ranks(ends, 1, (int[]){0}, all, &result);
    add_int(result);
    MPI_Group_compare(all, ends, &result);
    add_int(result == MPI_UNEQUAL);
    MPI_Comm_create(on, ends, &some);
    add_int(some == MPI_COMM_NULL);
    if (some != MPI_COMM_NULL) {
        MPI_Allreduce(&rank, &result, 1, MPI_INT, MPI_SUM, some);
        add_int(result);
        MPI_Comm_free(&some);
    }
    MPI_Group_rank(others, &result);
    if (result != MPI_UNDEFINED) { /* the ends do not call */
        MPI_Comm_create_group(on, others, 3, &some);
        MPI_Allreduce(&rank, &result, 1, MPI_INT, MPI_SUM, some);
        add_int(result);
        MPI_Comm_free(&some);
    }
    MPI_Group_free(&all);
    MPI_Group_free(&ends);
    MPI_Group_free(&others);
    say("groups");
}

static void grids(void)
{
    int sizes[2] = {0, 0};
    int at[2];
    int from;
    int to;
    MPI_Comm grid;
    MPI_Comm row;

    MPI_Dims_create(size, 2, sizes);
    MPI_Cart_create(on, 2, sizes, (int[]){1, 0}, 0, &grid);
    for (int dimension = 0; dimension < 2; dimension++) {
        MPI_Cart_shift(grid, dimension, 1, &from, &to);
        add_int(from);
        add_int(to);
    }
    MPI_Cart_coords(grid, rank, 2, at);
    add(at, sizeof at);
    MPI_Cart_rank(grid, at, &to);
    add_int(to);
    MPI_Cart_sub(grid, (int[]){0, 1}, &row);
    MPI_Allreduce(&rank, &to, 1, MPI_INT, MPI_SUM, row);
    add_int(to);
    MPI_Comm_free(&row);
    MPI_Comm_free(&grid);
    say("grids");
}

/* In MPI_Finalize, those of MPI_COMM_SELF first. */
static int deleted(MPI_Comm from, int key, void *value, void *extra)
{
    (void)from;
    (void)key;
    (void)extra;
    printf("%s is gone\n", (const char *)value);
    return MPI_SUCCESS;
}

static void attributes_at_the_end(void)
{
    static char names[3][20] = {"the world", "the first", "the second"};
    int keys[3];

    for (int i = 0; i < 3; i++) {
        MPI_Comm_create_keyval(MPI_COMM_NULL_COPY_FN, deleted, &keys[i], NULL);
        MPI_Comm_set_attr(i == 0 ? MPI_COMM_WORLD : MPI_COMM_SELF, keys[i], names[i]);
    }
}

static int clean_up(MPI_Comm self, int key, void *value, void *extra)
{
    int one = 1, sum, finalized;

    (void)key;
    (void)value;
    (void)extra;
    MPI_Finalized(&finalized);
    MPI_Allreduce(&one, &sum, 1, MPI_INT, MPI_SUM, MPI_COMM_WORLD);
    if (rank == 0) {
        printf("%d processes clean up: %d %d\n", sum, self == MPI_COMM_SELF, finalized);
    }
    return MPI_SUCCESS;
}

/* As a library does it, which needs its key no more. */
static void clean_up_at_the_end(void)
{
    int key;

    MPI_Comm_create_keyval(MPI_COMM_NULL_COPY_FN, clean_up, &key, NULL);
    MPI_Comm_set_attr(MPI_COMM_SELF, key, NULL);
    MPI_Comm_free_keyval(&key);
}

int main(int argc, char **argv)
{
    enum { SIZES = 5 };
    static const int sizes[SIZES] = {1, 2, 3, 5, 8};
    const char *repeat = getenv("CALLS_ROUNDS");
    const long rounds = repeat == NULL ? 1 : strtol(repeat, NULL, 10);
    int everybody;

    MPI_Init(&argc, &argv);
    if (argc > 1) { /* layer_calls missing */
        MPI_Comm more;

        if (strcmp(argv[1], "nobody") == 0) {
            MPI_Send(&rank, 1, MPI_INT, 99, 1, MPI_COMM_WORLD);
        }
        MPI_Comm_spawn("true", MPI_ARGV_NULL, 1, MPI_INFO_NULL, 0, MPI_COMM_SELF, &more, MPI_ERRCODES_IGNORE);
        return 0;
    }
    MPI_Comm_size(MPI_COMM_WORLD, &everybody);
    for (long step = 0; step < rounds * SIZES; step++) {
        const long i = step % SIZES;

        if (sizes[i] > everybody || (sizes[i] == 1 && getenv("CALLS_NOT_ALONE") != NULL)) {
            continue;
        }
        MPI_Comm_rank(MPI_COMM_WORLD, &rank);
        MPI_Comm_split(MPI_COMM_WORLD, rank < sizes[i] ? 0 : MPI_UNDEFINED, rank, &on);
        if (on != MPI_COMM_NULL) {
            MPI_Comm_size(on, &size);
            next = (rank + 1) % size;
            before = (rank + size - 1) % size;
            tags_and_wildcards();
            probes();
            completion();
            many_long_messages();
            persistent_and_synchronous();
            datatypes();
            long_messages();
            truncation();
            reductions();
            moving();
            nonblocking();
            communicators();
            grids();
            arguments();
            digits();
            nested_datatypes();
            topologies();
            persistent_collectives();
            intercommunicators();
            files();
            if (getenv("CALLS_ON_HOSTS") == NULL) { /* Open MPI has no windows over TCP */
                windows();
                releases();
            }
            newer_calls();
            profiling();
            MPI_Comm_free(&on);
        }
        MPI_Barrier(MPI_COMM_WORLD);
    }
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    clean_up_at_the_end();
    if (rank == 0) {
        attributes_at_the_end();
    }
    MPI_Finalize();
    return 0;
}
