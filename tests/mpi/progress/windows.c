/* Pending operations and blocking calls on windows.
 *
 * A window is pending work in itself: the witness may access the subject's memory at any time, and
 * its epoch must end while the subject is in any call. In a blocking call the roles are reversed,
 * and the subject waits for the partner's lock, epoch or memory. Each window has one message's
 * length, and all its memory enters the digest before it is freed. */
#include "progress.h"

#include <sched.h>
#include <string.h>

enum { PUT, GET, ACCUMULATE, GET_ACCUMULATE, FETCH_AND_OP, COMPARE_AND_SWAP, RGET };
enum { WAIT, TEST };

/* ---------------------------------------------------------------- windows and their ranks */

static void create_window(operation *op)
{
    const size_t bytes = (size_t)op->span * sizeof(uint32_t);

    if (op->choice->is_allocated) {
        MPI_Win_allocate((MPI_Aint)bytes, sizeof(uint32_t), MPI_INFO_NULL, op->comm, (void *)&op->exposed, &op->window);
    } else {
        op->exposed = data_take(bytes);
        MPI_Win_create(op->exposed, (MPI_Aint)bytes, sizeof(uint32_t), MPI_INFO_NULL, op->comm, &op->window);
    }
    MPI_Win_lock(MPI_LOCK_EXCLUSIVE, op->rank, 0, op->window);
    memcpy(op->exposed, data_out(op), bytes);
    MPI_Win_unlock(op->rank, op->window);
}

static void free_window(operation *op)
{
    MPI_Win_free(&op->window);
}

static void close_window(operation *op)
{
    MPI_Barrier(op->comm);
    MPI_Win_lock(MPI_LOCK_SHARED, op->rank, 0, op->window);
    data_absorb(op->exposed, (size_t)op->span);
    MPI_Win_unlock(op->rank, op->window);
    data_absorb(op->in, op->in_words);
    free_window(op);
}

/* The group of the peer on the subject, and that of the subject on the peer. */
static MPI_Group other_group(const operation *op)
{
    const int other = world_rank == op->peer ? op->scenario->subject : op->peer;
    MPI_Group world, group;

    MPI_Comm_group(MPI_COMM_WORLD, &world);
    MPI_Group_incl(world, 1, &other, &group);
    MPI_Group_free(&world);
    return group;
}

/* The rank in the window of that group's member. */
static int other_rank(const operation *op)
{
    MPI_Group other = other_group(op), all;
    const int first = 0;
    int rank;

    MPI_Comm_group(op->comm, &all);
    MPI_Group_translate_ranks(other, 1, &first, all, &rank);
    MPI_Group_free(&all);
    MPI_Group_free(&other);
    return rank;
}

static void access_window(operation *op, int how, int target)
{
    const uint32_t *out = data_out(op);
    const int count = op->count;
    MPI_Datatype type = op->type;

    switch (how) {
    case PUT:
        MPI_Put(out, count, type, target, 0, count, type, op->window);
        break;
    case GET:
        MPI_Get(op->in, count, type, target, 0, count, type, op->window);
        break;
    case ACCUMULATE:
        MPI_Accumulate(out, count, type, target, 0, count, type, MPI_SUM, op->window);
        break;
    case GET_ACCUMULATE:
        MPI_Get_accumulate(out, count, type, op->in, count, type, target, 0, count, type, MPI_SUM, op->window);
        break;
    case FETCH_AND_OP:
        MPI_Fetch_and_op(out, op->in, MPI_UINT32_T, target, 0, MPI_SUM, op->window);
        break;
    case COMPARE_AND_SWAP:
        MPI_Compare_and_swap(out, &out[1], op->in, MPI_UINT32_T, target, 0, op->window);
        break;
    default:
        MPI_Rget(op->in, count, type, target, 0, count, type, op->window, op->requests);
        MPI_Wait(op->requests, MPI_STATUS_IGNORE);
    }
}

/* ---------------------------------------------------------------- passive targets */

static void access_under_lock(operation *op)
{
    const int target = other_rank(op);

    MPI_Win_lock(op->variant == GET ? MPI_LOCK_SHARED : MPI_LOCK_EXCLUSIVE, target, 0, op->window);
    access_window(op, op->variant, target);
    MPI_Win_unlock(target, op->window);
}

static void access_and_flush(operation *op)
{
    const int target = other_rank(op);

    MPI_Win_lock_all(0, op->window);
    access_window(op, op->variant, target);
    MPI_Win_flush(target, op->window);
    MPI_Win_unlock_all(op->window);
}

/* A lock on a rank's own memory has been granted when the call returns. */
static void create_locked_window(operation *op)
{
    create_window(op);
    if (world_rank == op->peer) {
        MPI_Win_lock(MPI_LOCK_EXCLUSIVE, op->rank, 0, op->window);
    }
}

static void unlock_own_memory(operation *op)
{
    MPI_Win_unlock(op->rank, op->window);
}

/* ---------------------------------------------------------------- active targets */

static void post_epoch(operation *op)
{
    MPI_Group origin = other_group(op);

    MPI_Win_post(origin, 0, op->window);
    MPI_Group_free(&origin);
}

static void await_epoch(operation *op)
{
    int is_over = 0;

    if (op->variant == WAIT) {
        MPI_Win_wait(op->window);
    }
    while (op->variant == TEST && !is_over) {
        MPI_Win_test(op->window, &is_over);
        (void)sched_yield();
    }
}

static void expose(operation *op)
{
    post_epoch(op);
    await_epoch(op);
}

static void access_in_epoch(operation *op, int how)
{
    MPI_Group target = other_group(op);

    MPI_Win_start(target, 0, op->window);
    access_window(op, how, other_rank(op));
    MPI_Win_complete(op->window);
    MPI_Group_free(&target);
}

static void put_in_epoch(operation *op)
{
    access_in_epoch(op, PUT);
}

static void get_in_epoch(operation *op)
{
    access_in_epoch(op, GET);
}

static void create_fenced_window(operation *op)
{
    create_window(op);
    MPI_Barrier(op->comm); /* No rank may hold a lock when the first one opens the epoch. */
    MPI_Win_fence(MPI_MODE_NOPRECEDE, op->window);
}

static void access_and_fence(operation *op)
{
    access_window(op, op->variant, (op->rank + 1) % op->size);
    MPI_Win_fence(MPI_MODE_NOSUCCEED, op->window);
}

#define WINDOW .open = create_window, .close = close_window
#define FENCED .open = create_fenced_window, .begin = access_and_fence, .close = close_window

const kind pending_window_kinds[] = {
    {"a window for MPI_Put", GROUP, PUT, WINDOW, .answer = access_under_lock},
    {"a window for MPI_Get", GROUP, GET, WINDOW, .answer = access_under_lock},
    {"a window for MPI_Accumulate", GROUP | CONTIGUOUS, ACCUMULATE, WINDOW, .answer = access_under_lock},
    {"a window for MPI_Get_accumulate", GROUP | CONTIGUOUS, GET_ACCUMULATE, WINDOW, .answer = access_and_flush},
    {"a window for MPI_Fetch_and_op", GROUP, FETCH_AND_OP, WINDOW, .answer = access_and_flush},
    {"a window for MPI_Compare_and_swap", GROUP, COMPARE_AND_SWAP, WINDOW, .answer = access_under_lock},
    {"a window for MPI_Rget", GROUP, RGET, WINDOW, .answer = access_and_flush},
    {"a window after MPI_Win_post for MPI_Put", GROUP, WAIT, WINDOW, .begin = post_epoch, .answer = put_in_epoch,
     .end = await_epoch},
    {"a window after MPI_Win_post for MPI_Get", GROUP, WAIT, WINDOW, .begin = post_epoch, .answer = get_in_epoch,
     .end = await_epoch},
    {0},
};

const kind window_calls[] = {
    {"MPI_Win_fence after MPI_Put", COLLECTIVE, PUT, FENCED},
    {"MPI_Win_fence after MPI_Get", COLLECTIVE, GET, FENCED},
    {"MPI_Win_lock of a locked window", GROUP, PUT, .open = create_locked_window, .begin = access_under_lock,
     .answer = unlock_own_memory, .close = close_window},
    {"MPI_Win_unlock after MPI_Put", GROUP, PUT, WINDOW, .begin = access_under_lock},
    {"MPI_Win_flush after MPI_Get", GROUP, GET, WINDOW, .begin = access_and_flush},
    {"MPI_Win_flush after MPI_Accumulate", GROUP | CONTIGUOUS, ACCUMULATE, WINDOW, .begin = access_and_flush},
    {"MPI_Win_wait", GROUP, WAIT, WINDOW, .begin = expose, .answer = put_in_epoch},
    {"MPI_Win_test", GROUP, TEST, WINDOW, .begin = expose, .answer = put_in_epoch},
    {"MPI_Win_complete", GROUP, WAIT, WINDOW, .begin = put_in_epoch, .answer = expose},
    {"the creation of a window", COLLECTIVE | CREATES, 0, .begin = create_window, .close = close_window},
    {"MPI_Win_free", COLLECTIVE, 0, .open = create_window, .begin = free_window},
    {0},
};
