/* One-sided calls, under fences, locks, and post and start. */
#include "calls.h"

enum { COUNT = 24 };

static int *mine; /* of the window, COUNT of them */

static MPI_Win make(void)
{
    MPI_Win window;

    MPI_Win_allocate(COUNT * (MPI_Aint)sizeof *mine, sizeof *mine, MPI_INFO_NULL, on, &mine, &window);
    for (int i = 0; i < COUNT; i++) {
        mine[i] = rank * 100 + i;
    }
    MPI_Barrier(on);
    return window;
}

/* Every second number of the neighbour's is set, and what it has is fetched. */
static void fences(void)
{
    const int out[4] = {rank, rank + 1, rank + 2, rank + 3};
    int in[6] = {0};
    MPI_Datatype second;
    MPI_Win window = make();

    MPI_Type_vector(2, 1, 2, MPI_INT, &second);
    MPI_Type_commit(&second);
    MPI_Win_fence(0, window);
    MPI_Put(out, 4, MPI_INT, next, 1, 2, second, window);
    MPI_Get(in, 1, second, before, 10, 2, MPI_INT, window);
    MPI_Put(out, 4, MPI_INT, MPI_PROC_NULL, 1, 4, MPI_INT, window);
    MPI_Put(out, 2, MPI_INT, next, 14, 4, MPI_INT, window); /* less than there is room for */
    MPI_Type_free(&second);                                 /* the answer may still need it */
    MPI_Win_fence(0, window);
    add(in, sizeof in);
    add(mine, COUNT * sizeof *mine);
    MPI_Win_fence(0, window);
    for (int i = 0; i < size; i++) { /* all to each */
        MPI_Accumulate(out, 3, MPI_INT, i, 5, 3, MPI_INT, MPI_SUM, window);
        MPI_Accumulate(out, 1, MPI_INT, i, 9, 1, MPI_INT, MPI_MAX, window);
    }
    MPI_Win_fence(0, window);
    add(mine, COUNT * sizeof *mine);
    MPI_Win_free(&window);
    add_int(window == MPI_WIN_NULL);
    say("fences");
}

static void keep(void *in, void *inout, int *count, MPI_Datatype *type)
{
    (void)in;
    (void)inout;
    (void)count;
    (void)type;
}

/* Pairs with a hole; and an operation that no other process knows. */
static void operations(void)
{
    struct {
        double value;
        int at;
    } pair = {(rank * 5 + 2) % 7, rank}, *best;
    int class;
    MPI_Op op;
    MPI_Win window;

    MPI_Win_allocate(sizeof *best, 1, MPI_INFO_NULL, on, (void *)&best, &window);
    best->value = best->at = -1;
    MPI_Win_set_errhandler(window, MPI_ERRORS_RETURN);
    MPI_Op_create(keep, 1, &op);
    MPI_Win_fence(0, window);
    for (int i = 0; i < size; i++) {
        MPI_Accumulate(&pair, 1, MPI_DOUBLE_INT, i, 0, 1, MPI_DOUBLE_INT, MPI_MAXLOC, window);
    }
    MPI_Error_class(MPI_Accumulate(&pair, 1, MPI_DOUBLE_INT, next, 0, 1, MPI_DOUBLE_INT, op, window), &class);
    MPI_Win_fence(0, window);
    add(&best->value, sizeof best->value);
    add_int(best->at);
    add_int(class == MPI_ERR_OP);
    MPI_Op_free(&op);
    MPI_Win_free(&window);
    say("operations on windows");
}

/* A counter at the first process: each number is drawn once. */
static void locks(void)
{
    const int one = 1;
    int drawn[5];
    int sum = 0;
    int all = 0;
    int old;
    int two[2] = {0};
    MPI_Win window = make();
    MPI_Request request;

    for (int i = 0; i < 5; i++) {
        MPI_Win_lock(MPI_LOCK_SHARED, 0, 0, window);
        MPI_Fetch_and_op(&one, &drawn[i], MPI_INT, 0, 0, MPI_SUM, window);
        MPI_Win_unlock(0, window);
        sum += drawn[i] * drawn[i];
    }
    MPI_Allreduce(&sum, &all, 1, MPI_INT, MPI_SUM, on);
    add_int(all);
    for (int i = 0; i < 5; i++) { /* read and written by hand: the lock keeps others away */
        MPI_Win_lock(MPI_LOCK_EXCLUSIVE, size - 1, 0, window);
        MPI_Get(&old, 1, MPI_INT, size - 1, 3, 1, MPI_INT, window);
        MPI_Win_flush(size - 1, window);
        old += 2;
        MPI_Put(&old, 1, MPI_INT, size - 1, 3, 1, MPI_INT, window);
        MPI_Win_unlock(size - 1, window);
    }
    MPI_Barrier(on);
    MPI_Win_lock_all(0, window);
    MPI_Compare_and_swap(&rank, &(int){next * 100 + 7}, &old, MPI_INT, next, 7, window);
    MPI_Win_flush_all(window);
    add_int(old);
    MPI_Get_accumulate(&one, 1, MPI_INT, two, 2, MPI_INT, next, 7, 2, MPI_INT, MPI_NO_OP, window);
    MPI_Win_flush_local(next, window);
    add(two, sizeof two);
    MPI_Rget(two, 2, MPI_INT, next, 12, 2, MPI_INT, window, &request);
    MPI_Wait(&request, MPI_STATUS_IGNORE);
    add(two, sizeof two);
    MPI_Rput(&rank, 1, MPI_INT, next, 20, 1, MPI_INT, window, &request);
    MPI_Wait(&request, MPI_STATUS_IGNORE);
    MPI_Win_unlock_all(window);
    MPI_Barrier(on);
    MPI_Win_lock(MPI_LOCK_SHARED, next, 0, window);
    MPI_Get(&old, 1, MPI_INT, next, 20, 1, MPI_INT, window);
#ifdef OPEN_MPI
    add_int(old); /* too early by the standard, but OpenCoarrays does it */
#endif
    MPI_Win_unlock(next, window);
    MPI_Win_lock(MPI_LOCK_SHARED, rank, 0, window);
    add(mine, COUNT * sizeof *mine);
    MPI_Win_unlock(rank, window);
    MPI_Win_free(&window);
    say("locks");
}

/* Each process opens its memory for the one before it alone. */
static void post_and_start(void)
{
    int flag = 0;
    MPI_Group all;
    MPI_Group to;
    MPI_Group from;
    MPI_Win window = make();

    MPI_Win_get_group(window, &all);
    MPI_Group_incl(all, 1, &next, &to);
    MPI_Group_incl(all, 1, &before, &from);
    for (int i = 0; i < 2; i++) {
        MPI_Win_post(from, 0, window);
        MPI_Win_start(to, 0, window);
        MPI_Put(&rank, 1, MPI_INT, next, i, 1, MPI_INT, window);
        MPI_Win_complete(window);
        if (i == 0) {
            MPI_Win_wait(window);
        }
        while (i == 1 && !flag) {
            MPI_Win_test(window, &flag);
        }
        add(mine, COUNT * sizeof *mine);
    }
    MPI_Group_free(&all);
    MPI_Group_free(&to);
    MPI_Group_free(&from);
    MPI_Win_free(&window);
    say("post and start");
}

/* Memory that is read and written without a call. */
static void shared(void)
{
    int *own;
    int *theirs;
    int unit;
    MPI_Aint bytes;
    MPI_Info apart;
    MPI_Win window;

    MPI_Win_allocate_shared((MPI_Aint)sizeof(int) * (rank + 1), sizeof(int), MPI_INFO_NULL, on, &own, &window);
    MPI_Win_fence(0, window);
    own[rank] = rank * 7;
    MPI_Win_fence(0, window);
    MPI_Win_shared_query(window, next, &bytes, &unit, &theirs);
    add_int(theirs[next]);
    add_int((int)bytes + unit);
    add_int((int)(theirs - own)); /* one after the other */
    MPI_Win_fence(0, window);
    MPI_Put(&rank, 1, MPI_INT, next, next, 1, MPI_INT, window);
    MPI_Win_fence(0, window);
    add_int(own[rank]);
    MPI_Win_free(&window);
    MPI_Info_create(&apart);
    MPI_Info_set(apart, "alloc_shared_noncontig", "true");
    MPI_Win_allocate_shared(rank == 1 ? 0 : 8, 1, apart, on, &own, &window);
    MPI_Win_shared_query(window, next, &bytes, &unit, &theirs);
    add_int(theirs == NULL);
    MPI_Win_free(&window);
    MPI_Info_free(&apart);
    say("shared windows");
}

/* Memory that is attached later. */
static void dynamic(void)
{
    int values[2] = {rank + 50, 0};
    MPI_Aint address;
    MPI_Aint there;
    MPI_Win window;

    MPI_Win_create_dynamic(MPI_INFO_NULL, on, &window);
    MPI_Win_attach(window, values, sizeof values);
    MPI_Get_address(&values[1], &address);
    MPI_Sendrecv(&address, 1, MPI_AINT, before, 0, &there, 1, MPI_AINT, next, 0, on, MPI_STATUS_IGNORE);
    MPI_Win_fence(0, window);
    MPI_Put(&rank, 1, MPI_INT, next, there, 1, MPI_INT, window);
    MPI_Win_fence(0, window);
    add(values, sizeof values);
    MPI_Win_detach(window, values);
    MPI_Win_free(&window);
    say("dynamic windows");
}

/* Every constructor, over a part that has gaps itself. */
static int make_types(MPI_Datatype *types, MPI_Datatype part)
{
    const int lengths[] = {2, 0, 1, 3};
    const int places[] = {9, 4, 7, 1};
    const int sizes[] = {3, 5, 2};
    const int parts[] = {2, 3, 1};
    const int starts[] = {1, 1, 1};
    const int spread[] = {MPI_DISTRIBUTE_BLOCK, MPI_DISTRIBUTE_CYCLIC, MPI_DISTRIBUTE_NONE};
    const int blocks[] = {MPI_DISTRIBUTE_DFLT_DARG, 2, MPI_DISTRIBUTE_DFLT_DARG};
    const int grid[] = {2, 2, 1};
    const MPI_Datatype members[] = {part, part, part, part};
    MPI_Aint offsets[4];
    MPI_Aint first;
    MPI_Aint extent;
    int count = 0;

    MPI_Type_get_extent(part, &first, &extent);
    for (int i = 0; i < 4; i++) {
        offsets[i] = (places[i] - 3) * extent;
    }
    MPI_Type_dup(part, &types[count++]);
    MPI_Type_contiguous(3, part, &types[count++]);
    MPI_Type_vector(3, 2, 4, part, &types[count++]);
    MPI_Type_create_hvector(3, 1, -2 * extent, part, &types[count++]);
    MPI_Type_indexed(4, lengths, places, part, &types[count++]);
    MPI_Type_create_hindexed(4, lengths, offsets, part, &types[count++]);
    MPI_Type_create_indexed_block(4, 2, places, part, &types[count++]);
    MPI_Type_create_hindexed_block(4, 2, offsets, part, &types[count++]);
    MPI_Type_create_struct(4, lengths, offsets, members, &types[count++]);
    MPI_Type_create_resized(part, -extent, 3 * extent, &types[count++]);
    for (int i = 0; i < 2; i++) {
        const int order = i == 0 ? MPI_ORDER_C : MPI_ORDER_FORTRAN;

        MPI_Type_create_subarray(3, sizes, parts, starts, order, part, &types[count++]);
        MPI_Type_create_darray(4, 2 - i, 3, sizes, spread, blocks, grid, order, part, &types[count++]);
    }
    return count;
}

/* Two elements of a type in the neighbour's window are set, accumulated into, and read. */
static void use_type(MPI_Datatype type, MPI_Op op, MPI_Win window, const int *memory, int cells)
{
    int out[400];
    int in[400] = {0};

    for (int i = 0; i < 400; i++) {
        out[i] = (rank + 3) * i % 17;
    }
    MPI_Type_commit(&type);
    MPI_Win_lock(MPI_LOCK_EXCLUSIVE, next, 0, window);
    MPI_Put(out + 100, 2, type, next, 100, 2, type, window);
    MPI_Win_flush(next, window);
    MPI_Accumulate(out + 102, 2, type, next, 100, 2, type, op, window);
    MPI_Win_flush(next, window);
    MPI_Get(in + 100, 2, type, next, 100, 2, type, window);
    MPI_Win_unlock(next, window);
    MPI_Type_free(&type);
    MPI_Barrier(on);
    add(in, sizeof in);
    add(memory, (size_t)cells * sizeof *memory);
    MPI_Barrier(on);
}

static void derived_types(void)
{
    enum { CELLS = 400 };
    MPI_Datatype parts[3] = {MPI_INT, MPI_SHORT_INT};
    int *memory;
    MPI_Win window;

    MPI_Type_vector(2, 1, 2, MPI_INT, &parts[2]);
    MPI_Win_allocate(CELLS * sizeof *memory, sizeof *memory, MPI_INFO_NULL, on, &memory, &window);
    for (int i = 0; i < CELLS; i++) {
        memory[i] = -i;
    }
    MPI_Barrier(on);
    for (int p = 0; p < 3; p++) {
        MPI_Datatype types[14];
        const int count = make_types(types, parts[p]);

        for (int i = 0; i < count; i++) { /* Open MPI 4 reduces arrays of padded pairs wrongly */
            use_type(types[i], p == 1 ? MPI_REPLACE : MPI_SUM, window, memory, CELLS);
        }
    }
    MPI_Type_free(&parts[2]);
    MPI_Win_free(&window);
    say("derived types in windows");
}

static void add_class(int code)
{
    int class;

    MPI_Error_class(code, &class);
    add_int(class);
}

/* Wrong arguments come back to a program that has asked for that. */
static void errors(void)
{
    MPI_Datatype uncommitted;
    MPI_Win window = make();

    MPI_Type_contiguous(2, MPI_INT, &uncommitted);
    MPI_Win_set_errhandler(window, MPI_ERRORS_RETURN);
#ifdef OPEN_MPI /* MPICH calls these MPI_ERR_ARG */
    add_class(MPI_Win_fence(MPI_MODE_NOCHECK, window));
    add_class(MPI_Win_lock(-1, next, 0, window));
    add_class(MPI_Win_lock(MPI_LOCK_SHARED, next, MPI_MODE_NOPUT, window));
#endif
    add_class(MPI_Win_wait(window));
    MPI_Win_fence(0, window);
    add_class(MPI_Put(mine, 1, uncommitted, next, 0, 2, MPI_INT, window));
    add_class(MPI_Get(mine, 1, MPI_INT, next, 0, 1, MPI_DATATYPE_NULL, window));
    add_class(MPI_Put(mine, 1, MPI_INT, next, -1, 1, MPI_INT, window));
    add_class(MPI_Put(mine, 1, MPI_INT, size, 0, 1, MPI_INT, window));
#ifdef OPEN_MPI /* MPICH does not check this */
    add_class(MPI_Accumulate(mine, 1, MPI_FLOAT, next, 0, 1, MPI_FLOAT, MPI_BXOR, window));
#endif
    add_class(MPI_Accumulate(mine, 1, MPI_INT, next, 0, 1, MPI_INT, MPI_NO_OP, window));
    MPI_Win_fence(0, window);
    MPI_Type_free(&uncommitted);
    MPI_Win_free(&window);
    say("errors on windows");
}

void windows(void)
{
    derived_types();
    errors();
    fences();
    operations();
    locks();
    post_and_start();
    shared();
    if (size > 1) { /* Open MPI has none of one process */
        dynamic();
    }
}
