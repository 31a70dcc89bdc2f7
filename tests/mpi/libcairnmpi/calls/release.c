/* What a program lets go of while others still use it. */
#include "calls.h"

enum { LONG = 200000 };

/* The second message of a process shows that its first one has been received. */
static void requests(void)
{
    static int in[LONG], out[LONG];
    int later = -1;
    MPI_Request request;

    for (int i = 0; i < LONG; i++) {
        out[i] = rank * 7 + i;
        in[i] = 0;
    }
    MPI_Irecv(in, 20, MPI_INT, before, 5, on, &request);
    MPI_Request_free(&request);
    add_int(request == MPI_REQUEST_NULL);
    MPI_Isend(out, 20, MPI_INT, next, 5, on, &request);
    MPI_Request_free(&request);
    MPI_Sendrecv(&rank, 1, MPI_INT, next, 6, &later, 1, MPI_INT, before, 6, on, MPI_STATUS_IGNORE);
    add_int(later);
    add(in, 20 * sizeof *in);

    MPI_Isend(out, LONG, MPI_INT, next, 7, on, &request);
    MPI_Request_free(&request);
    MPI_Recv(in, LONG, MPI_INT, before, 7, on, MPI_STATUS_IGNORE);
    add(in, sizeof in);
    MPI_Barrier(on); /* all are received, so `out` is free */
    say("requests that are let go");
}

/* The last process has a lock at the first one, which frees the window meanwhile. */
static void windows_in_use(void)
{
    int *mine;
    MPI_Win window;

    MPI_Win_allocate(sizeof *mine, sizeof *mine, MPI_INFO_NULL, on, &mine, &window);
    MPI_Win_set_errhandler(window, MPI_ERRORS_RETURN);
    if (size > 1 && rank == size - 1) {
        MPI_Win_lock(MPI_LOCK_EXCLUSIVE, 0, 0, window);
        MPI_Send(&rank, 1, MPI_INT, 0, 8, on);
        MPI_Win_unlock(0, window);
    } else if (size > 1 && rank == 0) {
        MPI_Recv(&(int){0}, 1, MPI_INT, size - 1, 8, on, MPI_STATUS_IGNORE);
    }
    add_int(MPI_Win_free(&window));
    add_int(window == MPI_WIN_NULL);
    say("windows that others still use");
}

/* An operation that is not for this type: an error, and no result. */
static void wrong_operation(void)
{
    MPI_Errhandler before_it;
    char all[2] = {0};
    int class = MPI_ERR_OP;

    MPI_Comm_get_errhandler(MPI_COMM_WORLD, &before_it);
    MPI_Comm_set_errhandler(MPI_COMM_WORLD, MPI_ERRORS_RETURN);
    MPI_Comm_set_errhandler(on, MPI_ERRORS_RETURN);
    if (size > 1) {
        MPI_Error_class(MPI_Allreduce("ab", all, 2, MPI_BYTE, MPI_SUM, on), &class);
    }
    add_int(class == MPI_ERR_OP);
    MPI_Comm_set_errhandler(MPI_COMM_WORLD, before_it);
    MPI_Comm_set_errhandler(on, before_it);
    MPI_Errhandler_free(&before_it);
    say("an operation that is not for the type");
}

/* MPI counts who has one, and ends badly if that is wrong. */
static void error_handlers(void)
{
    MPI_Errhandler handler;

    for (int i = 0; i < 20; i++) {
        MPI_Comm_get_errhandler(i % 2 == 0 ? MPI_COMM_SELF : MPI_COMM_WORLD, &handler);
        add_int(handler == MPI_ERRORS_ARE_FATAL);
        MPI_Errhandler_free(&handler);
    }
    say("error handlers");
}

static MPI_Datatype pair;
static int copies, deletions; /* of its attribute */

/* NOLINTNEXTLINE(readability-non-const-parameter): MPI_User_function */
static void add_pairs(void *in, void *inout, int *count, MPI_Datatype *type)
{
    for (int i = 0; *type == pair && i < 2 * *count; i++) {
        ((int *)inout)[i] += ((const int *)in)[i];
    }
}

static int copied(MPI_Datatype type, int key, void *extra, void *in, void *out, int *flag)
{
    (void)type;
    (void)key;
    (void)extra;
    *(void **)out = in;
    *flag = 1;
    copies++;
    return MPI_SUCCESS;
}

static int deleted(MPI_Datatype type, int key, void *value, void *extra)
{
    (void)type;
    (void)key;
    (void)value;
    (void)extra;
    deletions++;
    return MPI_SUCCESS;
}

/* A request uses the program's own type, and no copy of it. */
static void types_in_use(void)
{
    const int mine[2] = {rank + 1, 10};
    int got[2] = {0};
    int key;
    MPI_Op op;
    MPI_Request request;

    copies = deletions = 0;
    MPI_Type_contiguous(2, MPI_INT, &pair);
    MPI_Type_commit(&pair);
    MPI_Type_create_keyval(copied, deleted, &key, NULL);
    MPI_Type_set_attr(pair, key, NULL);
    MPI_Op_create(add_pairs, 1, &op);
    MPI_Iallreduce(mine, got, 1, pair, op, on, &request);
    MPI_Wait(&request, MPI_STATUS_IGNORE);
    add(got, sizeof got);
    say("an operation that knows its type");

    MPI_Irecv(got, 1, pair, before, 9, on, &request);
    MPI_Type_free(&pair);
    add_int(pair == MPI_DATATYPE_NULL);
    MPI_Send(mine, 2, MPI_INT, next, 9, on);
    MPI_Wait(&request, MPI_STATUS_IGNORE);
    add(got, sizeof got);
    add_int(copies);
    add_int(deletions);
    MPI_Op_free(&op);
    MPI_Type_free_keyval(&key);
    say("a type that is freed while a receive uses it");
}

void releases(void)
{
    types_in_use();
    error_handlers();
    requests();
    windows_in_use();
    wrong_operation();
}
