/* Arguments that few programs give: MPI_IN_PLACE in each call that has it, counts of 0, MPI_BOTTOM,
 * datatypes with holes. */
#include "calls.h"

#include <string.h>

enum { EACH = 3, ALL = 8 * (8 + EACH) };

static int buffer[ALL];

/* As if each process had got it by a call before. */
static void fill(void)
{
    for (int i = 0; i < ALL; i++) {
        buffer[i] = rank * 1000 + i;
    }
}

static void took(void)
{
    add(buffer, sizeof buffer);
    fill();
}

/* Piece i has i elements of room more than it needs, and the first one has none at all. */
static void lay_out(int *counts, int *places, int width)
{
    for (int i = 0, at = 0; i < size; i++) {
        counts[i] = i == 0 ? 0 : EACH;
        places[i] = at * width;
        at += EACH + i;
    }
}

static void in_place(void)
{
    const int root = size - 1;
    const void *in = rank == root ? MPI_IN_PLACE : buffer;
    void *out = rank == root ? MPI_IN_PLACE : buffer;
    int counts[8];
    int places[8];
    int bytes[8];
    MPI_Datatype types[8];

    lay_out(counts, places, 1);
    lay_out(counts, bytes, sizeof(int));
    for (int i = 0; i < 8; i++) {
        types[i] = MPI_INT;
    }
    fill();
    MPI_Gather(in, EACH, MPI_INT, buffer, EACH, MPI_INT, root, on);
    took();
    MPI_Gatherv(in, counts[rank], MPI_INT, buffer, counts, places, MPI_INT, root, on);
    took();
    MPI_Scatter(buffer, EACH, MPI_INT, out, EACH, MPI_INT, root, on);
    took();
    MPI_Scatterv(buffer, counts, places, MPI_INT, out, counts[rank], MPI_INT, root, on);
    took();
    MPI_Allgather(MPI_IN_PLACE, 0, MPI_DATATYPE_NULL, buffer, EACH, MPI_INT, on);
    took();
    MPI_Allgatherv(MPI_IN_PLACE, 0, MPI_DATATYPE_NULL, buffer, counts, places, MPI_INT, on);
    took();
    for (int i = 0; i < size; i++) { /* as many as the other one has for this process */
        counts[i] = (i + rank) % EACH;
    }
    MPI_Alltoallv(MPI_IN_PLACE, NULL, NULL, MPI_DATATYPE_NULL, buffer, counts, places, MPI_INT, on);
    took();
    MPI_Alltoallw(MPI_IN_PLACE, NULL, NULL, NULL, buffer, counts, bytes, types, on);
    took();
    say("pieces in place");
    MPI_Reduce(in, buffer, EACH, MPI_INT, MPI_SUM, root, on);
    add(buffer, rank == root ? sizeof buffer : 0);
    fill();
    MPI_Scan(MPI_IN_PLACE, buffer, EACH, MPI_INT, MPI_SUM, on);
    took();
    MPI_Exscan(MPI_IN_PLACE, buffer, EACH, MPI_INT, MPI_SUM, on);
    add(buffer, rank > 0 ? EACH * sizeof(int) : 0);
    fill();
    MPI_Reduce_scatter_block(MPI_IN_PLACE, buffer, EACH, MPI_INT, MPI_SUM, on);
    add(buffer, EACH * sizeof(int));
    fill();
    lay_out(counts, places, 1);
    MPI_Reduce_scatter(MPI_IN_PLACE, buffer, counts, MPI_INT, MPI_SUM, on);
    add(buffer, (size_t)counts[rank] * sizeof(int));
    fill();
    say("sums in place");
}

static void nothing(void)
{
    const int none[8] = {0};
    MPI_Request request;
    MPI_Status status;

    fill();
    MPI_Bcast(NULL, 0, MPI_INT, 0, on);
    MPI_Allreduce(NULL, NULL, 0, MPI_INT, MPI_SUM, on);
    MPI_Reduce(buffer, buffer + 1, 0, MPI_INT, MPI_SUM, 0, on);
    MPI_Scan(buffer, buffer + 1, 0, MPI_INT, MPI_SUM, on);
    MPI_Allgather(buffer, 0, MPI_INT, buffer + 1, 0, MPI_INT, on);
    MPI_Alltoall(buffer, 0, MPI_INT, buffer + 1, 0, MPI_INT, on);
    MPI_Alltoallv(buffer, none, none, MPI_INT, buffer + 1, none, none, MPI_INT, on);
    MPI_Reduce_scatter(buffer, buffer + 1, none, MPI_INT, MPI_SUM, on);
    MPI_Irecv(NULL, 0, MPI_INT, before, 3, on, &request);
    MPI_Send(NULL, 0, MPI_INT, next, 3, on);
    MPI_Wait(&request, &status);
    add_status(&status, MPI_INT);
    took();
    say("counts of 0");
}

/* Two numbers at their addresses, with a hole between them that stays as it is. */
static void addresses(void)
{
    static int in[3];
    static int out[3];
    MPI_Aint at[2];
    MPI_Datatype from;
    MPI_Datatype to;

    for (int i = 0; i < 2; i++) {
        out[2 * i] = rank + 10 * i;
        MPI_Get_address(&out[2 * i], &at[i]);
    }
    MPI_Type_create_hindexed_block(2, 1, at, MPI_INT, &from);
    for (int i = 0; i < 2; i++) {
        MPI_Get_address(&in[2 * i], &at[i]);
    }
    MPI_Type_create_hindexed_block(2, 1, at, MPI_INT, &to);
    MPI_Type_commit(&from);
    MPI_Type_commit(&to);
    memset(in, -1, sizeof in);
    MPI_Sendrecv(MPI_BOTTOM, 1, from, next, 0, MPI_BOTTOM, 1, to, before, 0, on, MPI_STATUS_IGNORE);
    add(in, sizeof in);
    MPI_Bcast(MPI_BOTTOM, 1, rank == 0 ? from : to, 0, on);
    add(in, sizeof in);
    MPI_Gather(MPI_BOTTOM, 1, from, buffer, 2, MPI_INT, 0, on);
    MPI_Scatter(buffer, 2, MPI_INT, MPI_BOTTOM, 1, to, 0, on);
    add(in, sizeof in);
    MPI_Type_free(&from);
    MPI_Type_free(&to);
    say("addresses");
}

/* An element that reaches from static memory to the stack. */
static void far_apart(void)
{
    static int here;
    int there = 2 * rank;
    MPI_Aint at[2];
    MPI_Datatype both;

    here = rank;
    MPI_Get_address(&here, &at[0]);
    MPI_Get_address(&there, &at[1]);
    MPI_Type_create_hindexed_block(2, 1, at, MPI_INT, &both);
    MPI_Type_commit(&both);
    MPI_Sendrecv_replace(MPI_BOTTOM, 1, both, next, 0, before, 0, on, MPI_STATUS_IGNORE);
    add_int(here);
    add_int(there);
    MPI_Type_free(&both);
    say("far apart");
}

static void add_class(int code)
{
    int class;

    MPI_Error_class(code, &class);
    add_int(class);
}

/* All processes are told, also if there is one alone. */
static void wrong_operations(void)
{
    int in = 1;
    int out;
    MPI_Request request = MPI_REQUEST_NULL;
    MPI_Status status = {.MPI_ERROR = 42};

    MPI_Comm_set_errhandler(on, MPI_ERRORS_RETURN);
    add_class(MPI_Allreduce(&in, &out, 1, MPI_INT, MPI_OP_NULL, on));
    add_class(MPI_Allreduce(&in, &out, 1, MPI_CHAR, MPI_SUM, on));
    add_class(MPI_Reduce(&in, &out, 1, MPI_FLOAT, MPI_BAND, 0, on));
    add_class(MPI_Scan(&in, &out, 1, MPI_DOUBLE_INT, MPI_SUM, on));
    MPI_Comm_set_errhandler(on, MPI_ERRORS_ARE_FATAL);
    MPI_Irecv(&out, 1, MPI_INT, 0, 0, MPI_COMM_SELF, &request);
    MPI_Send(&in, 1, MPI_INT, 0, 0, MPI_COMM_SELF);
    MPI_Wait(&request, &status);
    add_int(status.MPI_ERROR); /* the call returns it, so it stays */
    say("wrong operations");
}

static MPI_Comm blamed;

/* NOLINTNEXTLINE(readability-non-const-parameter): MPI_Comm_errhandler_function */
static void note_error(MPI_Comm *comm, int *code, ...)
{
    add_int(*comm == blamed);
    add_class(*code);
}

/* The handler is told the program's handle, and returns. */
static void own_handler(void)
{
    MPI_Errhandler handler;

    MPI_Comm_create_errhandler(note_error, &handler);
    MPI_Comm_set_errhandler(MPI_COMM_WORLD, handler);
    blamed = MPI_COMM_WORLD;
    add_class(MPI_Send(buffer, 1, MPI_INT, 99, 0, MPI_COMM_WORLD));
    MPI_Comm_set_errhandler(MPI_COMM_WORLD, MPI_ERRORS_ARE_FATAL);
    say("a handler of MPI_COMM_WORLD");

    MPI_Comm_set_errhandler(on, handler);
    blamed = on;
    add_class(MPI_Bcast(buffer, 1, MPI_DATATYPE_NULL, 0, on));
    add_class(MPI_Gather(buffer, 1, MPI_DATATYPE_NULL, buffer + 1, 1, MPI_INT, 0, on));
    add_class(MPI_Scatter(buffer + 1, 1, MPI_INT, buffer, 1, MPI_DATATYPE_NULL, 0, on));
    add_class(MPI_Allgather(buffer, 1, MPI_DATATYPE_NULL, buffer + 1, 1, MPI_INT, on));
    add_class(MPI_Alltoall(buffer, 1, MPI_INT, buffer + 8, 1, MPI_DATATYPE_NULL, on));
    MPI_Comm_set_errhandler(on, MPI_ERRORS_ARE_FATAL);
    MPI_Errhandler_free(&handler);
    say("collective calls without a datatype");
}

void arguments(void)
{
    own_handler();
    far_apart();
    wrong_operations();
    in_place();
    nothing();
    addresses();
}
