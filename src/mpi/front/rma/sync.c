/* Epochs: when one-sided calls may be made, and when they are complete. */
#include "mpi/front/claims.h"
#include "mpi/front/coll/collective.h"
#include "mpi/front/coll/schedule.h"
#include "mpi/front/p2p/await.h"
#include "mpi/front/rma/window.h"
#include "mpi/front/waits.h"

/* The window of a call whose assertion has no other bits than `allowed`, and whose rank is one of
 * the window's. NULL: the call ends with *code, which is MPI_SUCCESS for MPI_PROC_NULL. */
static inline window *check(MPI_Win handle, int rank, int assertion, int allowed, const char *call, int *code)
{
    window *w = window_of(handle, call);

    *code = MPI_SUCCESS;
    if (w == NULL) {
        *code = MPI_ERR_WIN;
    } else if ((assertion & ~allowed) != 0) {
        *code = window_error(w, fault_because(MPI_ERR_ASSERT, "the assertion is %d", assertion), call);
    } else if (rank != MPI_PROC_NULL && (rank < 0 || rank >= w->all->size)) {
        *code = window_error(w, fault_rank(MPI_ERR_RANK, rank, w->all), call);
    }
    return *code == MPI_SUCCESS && rank != MPI_PROC_NULL ? w : NULL;
}

/* The call completes this rank's accesses to that one, or to all (CLAIMS_ALL). */
static inline void end_claims(const window *w, int rank)
{
    if (finding_checks_mpi()) {
        claims_end(w, rank, true);
    }
}

/* All operations are complete when each rank has the confirmations of its targets. */
int MPI_Win_fence(int assertion, MPI_Win handle)
{
    ENTER;
    const int allowed = MPI_MODE_NOSTORE | MPI_MODE_NOPUT | MPI_MODE_NOPRECEDE | MPI_MODE_NOSUCCEED;
    int code;
    window *w = check(handle, 0, assertion, allowed, __func__, &code);
    schedule *s;

    if (w == NULL) {
        return code;
    }
    if ((w->epochs.locks > 0 || w->epochs.started) && window_checks_epochs(w)) {
        return window_error(w, MPI_ERR_RMA_SYNC, __func__);
    }
    if ((assertion & MPI_MODE_NOPRECEDE) != 0) {
        window_check_complete(w, "MPI_Win_fence with MPI_MODE_NOPRECEDE");
    }
    end_claims(w, CLAIMS_ALL);
    window_flush(w, MPI_ANY_SOURCE);
    w->epochs.fenced = (assertion & MPI_MODE_NOSUCCEED) == 0;
    s = schedule_new(w->all);
    collective_barrier(s);
    return schedule_do(s, __func__);
}

/* ---------------------------------------------------------------- locks */

/* With MPI_MODE_NOCHECK no lock is taken. Fortran coarrays depend on that: one image waits in such
 * an epoch while another takes an exclusive lock. */
static void lock(window *w, int rank, order_kind kind, int assertion)
{
    window_peer *peer = &w->peers[rank];

    w->epochs.fenced = false; /* the last fence has begun no epoch after all */
    w->epochs.locks++;
    if ((assertion & MPI_MODE_NOCHECK) != 0) {
        peer->lock = LOCK_ASSUMED;
        return;
    }
    peer->lock = LOCK_REQUESTED;
    peer->is_exclusive = kind == ORDER_LOCK_EXCLUSIVE;
    peer->lock_reply = peer->awaited + 1;
    window_tell(w, rank, kind, true);
    window_await(w, rank);
    peer->lock = LOCK_HELD;
}

/* Ends the epochs of the ranks from `first` to `last`. */
static void unlock(window *w, int first, int last)
{
    end_claims(w, first == last ? first : CLAIMS_ALL);
    for (int i = first; i <= last; i++) {
        if (w->peers[i].lock == LOCK_HELD) {
            window_tell(w, i, ORDER_UNLOCK, true);
        }
        w->peers[i].lock = LOCK_NONE;
        w->epochs.locks--;
    }
    window_flush(w, first == last ? first : MPI_ANY_SOURCE);
    __atomic_thread_fence(__ATOMIC_SEQ_CST); /* after MPI_MODE_NOCHECK no message gives order */
    (void)back_serve();
}

int MPI_Win_lock(int type, int rank, int assertion, MPI_Win handle)
{
    ENTER;
    int code;
    window *w = check(handle, rank, assertion, MPI_MODE_NOCHECK, __func__, &code);

    if (w == NULL) {
        return code;
    }
    if (type != MPI_LOCK_EXCLUSIVE && type != MPI_LOCK_SHARED) {
        return window_error(w, fault_because(MPI_ERR_LOCKTYPE, "the type is %d", type), __func__);
    }
    if (w->peers[rank].lock != LOCK_NONE || (w->epochs.started && window_checks_epochs(w))) {
        return window_error(w, MPI_ERR_RMA_SYNC, __func__);
    }
    w->epochs.locked_all = false;
    lock(w, rank, type == MPI_LOCK_EXCLUSIVE ? ORDER_LOCK_EXCLUSIVE : ORDER_LOCK_SHARED, assertion);
    return MPI_SUCCESS;
}

int MPI_Win_unlock(int rank, MPI_Win handle)
{
    ENTER;
    int code;
    window *w = check(handle, rank, 0, 0, __func__, &code);

    if (w == NULL) {
        return code;
    }
    if (w->peers[rank].lock == LOCK_NONE) {
        return window_error(w, MPI_ERR_RMA_SYNC, __func__);
    }
    unlock(w, rank, rank);
    return MPI_SUCCESS;
}

/* One lock after the other: in any other order two ranks could wait for each other, each behind a
 * request for an exclusive lock. */
int MPI_Win_lock_all(int assertion, MPI_Win handle)
{
    ENTER;
    int code;
    window *w = check(handle, 0, assertion, MPI_MODE_NOCHECK, __func__, &code);

    if (w == NULL) {
        return code;
    }
    if (w->epochs.locks > 0 || (w->epochs.started && window_checks_epochs(w))) {
        return window_error(w, MPI_ERR_RMA_SYNC, __func__);
    }
    w->epochs.locked_all = true;
    for (int i = 0; i < w->all->size; i++) {
        lock(w, i, ORDER_LOCK_SHARED, assertion);
    }
    return MPI_SUCCESS;
}

int MPI_Win_unlock_all(MPI_Win handle)
{
    ENTER;
    window *w = window_of(handle, __func__);

    if (w == NULL) {
        return MPI_ERR_WIN;
    }
    if (w->epochs.locks != w->all->size) {
        return window_error(w, MPI_ERR_RMA_SYNC, __func__);
    }
    unlock(w, 0, w->all->size - 1);
    return MPI_SUCCESS;
}

/* ---------------------------------------------------------------- flushes */

/* Local flushes complete operations at the target as well, as Open MPI's do on one host. A program
 * may poll its own memory between flushes, so each also serves the other ranks. */
static int flush(MPI_Win handle, int rank, bool to_all, const char *call)
{
    int code;
    window *w = check(handle, rank, 0, 0, call, &code);

    if (w == NULL) {
        return code;
    }
    if (w->epochs.locks == 0 && window_checks_epochs(w)) {
        return window_error(w, MPI_ERR_RMA_SYNC, call);
    }
    end_claims(w, to_all ? CLAIMS_ALL : rank);
    if (to_all || w->peers[rank].unconfirmed || w->peers[rank].first != NULL) {
        window_flush(w, to_all ? MPI_ANY_SOURCE : rank);
    }
    __atomic_thread_fence(__ATOMIC_SEQ_CST);
    if (w->is_direct) {
        direct_serve();
    } else {
        (void)back_serve();
    }
    return MPI_SUCCESS;
}

int MPI_Win_flush(int rank, MPI_Win handle)
{
    ENTER;

    return flush(handle, rank, false, __func__);
}

int MPI_Win_flush_all(MPI_Win handle)
{
    ENTER;

    return flush(handle, 0, true, __func__);
}

int MPI_Win_flush_local(int rank, MPI_Win handle)
{
    ENTER;

    return flush(handle, rank, false, __func__);
}

int MPI_Win_flush_local_all(MPI_Win handle)
{
    ENTER;

    return flush(handle, 0, true, __func__);
}

/* A program that waits for a change of its memory calls this in a loop. */
int MPI_Win_sync(MPI_Win handle)
{
    ENTER;

    if (window_of(handle, __func__) == NULL) {
        return MPI_ERR_WIN;
    }
    (void)await_poll(BACK_ANY);
    __atomic_thread_fence(__ATOMIC_SEQ_CST);
    return MPI_SUCCESS;
}

/* ---------------------------------------------------------------- post and start */

static void end_epoch(window *w, bool is_access)
{
    for (int i = 0; i < w->all->size; i++) {
        *(is_access ? &w->peers[i].started : &w->peers[i].posted) = false;
    }
    *(is_access ? &w->epochs.started : &w->epochs.posted) = false;
}

/* Begins an access epoch or an exposure epoch with the ranks of a group. */
static int begin_epoch(window *w, MPI_Group group, bool is_access)
{
    bool *is_open = is_access ? &w->epochs.started : &w->epochs.posted;
    MPI_Group everybody;
    int size = 0;
    int rank = 0;

    if (group == MPI_GROUP_NULL) {
        return MPI_ERR_GROUP;
    }
    if (*is_open || (is_access && w->epochs.locks > 0 && window_checks_epochs(w))) {
        return MPI_ERR_RMA_SYNC;
    }
    (void)MPI_Group_size(group, &size);
    (void)MPI_Comm_group(w->all->own, &everybody);
    for (int i = 0; i < size && rank != MPI_UNDEFINED; i++) {
        (void)MPI_Group_translate_ranks(group, 1, &i, everybody, &rank);
        if (rank != MPI_UNDEFINED) {
            *(is_access ? &w->peers[rank].started : &w->peers[rank].posted) = true;
        }
    }
    (void)MPI_Group_free(&everybody);
    if (rank == MPI_UNDEFINED) {
        end_epoch(w, is_access);
        return MPI_ERR_GROUP;
    }
    *is_open = true;
    return MPI_SUCCESS;
}

int MPI_Win_post(MPI_Group group, int assertion, MPI_Win handle)
{
    ENTER;
    int code;
    window *w = check(handle, 0, assertion, MPI_MODE_NOCHECK | MPI_MODE_NOSTORE | MPI_MODE_NOPUT, __func__, &code);

    if (w == NULL) {
        return code;
    }
    code = begin_epoch(w, group, false);
    if (code != MPI_SUCCESS) {
        return window_error(w, code, __func__);
    }
    for (int i = 0; i < w->all->size; i++) {
        if (w->peers[i].posted) {
            window_tell(w, i, ORDER_POST, false);
        }
    }
    return MPI_SUCCESS;
}

static void await_posts(window *w)
{
    WAIT_FOR(.kind = WAIT_POSTS, .window = {.of = w});

    for (int i = 0; i < w->all->size; i++) {
        while (w->peers[i].posts < 0) {
            await_message(w->all->members[i]);
        }
    }
}

int MPI_Win_start(MPI_Group group, int assertion, MPI_Win handle)
{
    ENTER;
    int code;
    window *w = check(handle, 0, assertion, MPI_MODE_NOCHECK, __func__, &code);

    if (w == NULL) {
        return code;
    }
    code = begin_epoch(w, group, true);
    if (code != MPI_SUCCESS) {
        return window_error(w, code, __func__);
    }
    w->epochs.fenced = false;
    for (int i = 0; i < w->all->size; i++) {
        w->peers[i].posts -= w->peers[i].started;
    }
    if ((assertion & MPI_MODE_NOCHECK) == 0) {
        await_posts(w);
    }
    return MPI_SUCCESS;
}

int MPI_Win_complete(MPI_Win handle)
{
    ENTER;
    window *w = window_of(handle, __func__);

    if (w == NULL) {
        return MPI_ERR_WIN;
    }
    if (!w->epochs.started && window_checks_epochs(w)) {
        return window_error(w, MPI_ERR_RMA_SYNC, __func__);
    }
    end_claims(w, CLAIMS_ALL);
    for (int i = 0; i < w->all->size; i++) {
        if (w->peers[i].started) {
            window_tell(w, i, ORDER_COMPLETE, false);
        }
    }
    for (int i = 0; i < w->all->size; i++) {
        if (w->peers[i].started) {
            window_await(w, i);
        }
    }
    await_posts(w); /* after MPI_MODE_NOCHECK: no post may be in flight at a safe point */
    end_epoch(w, true);
    return MPI_SUCCESS;
}

static void await_completes(window *w)
{
    WAIT_FOR(.kind = WAIT_COMPLETES, .window = {.of = w});

    for (int i = 0; i < w->all->size; i++) {
        while (w->peers[i].posted && w->peers[i].completes == 0) {
            await_message(w->all->members[i]);
        }
    }
}

/* Ends the exposure epoch if all its origins have completed. `wait`: until they have. */
static int end_exposure(MPI_Win handle, bool wait, int *ended, const char *call)
{
    window *w = window_of(handle, call);

    if (w == NULL) {
        return MPI_ERR_WIN;
    }
    if (!w->epochs.posted) {
        return window_error(w, MPI_ERR_RMA_SYNC, call);
    }
    *ended = 0;
    if (wait) {
        await_completes(w);
    }
    for (int i = 0; i < w->all->size; i++) {
        while (w->peers[i].posted && w->peers[i].completes == 0) {
            if (!await_poll(w->all->members[i])) {
                return MPI_SUCCESS;
            }
        }
    }
    for (int i = 0; i < w->all->size; i++) {
        w->peers[i].completes -= w->peers[i].posted;
    }
    end_epoch(w, false);
    *ended = 1;
    return MPI_SUCCESS;
}

int MPI_Win_wait(MPI_Win handle)
{
    ENTER;
    int ended;

    return end_exposure(handle, true, &ended, __func__);
}

int MPI_Win_test(MPI_Win handle, int *flag)
{
    ENTER;

    if (flag == NULL) {
        return window_null(handle);
    }
    return end_exposure(handle, false, flag, __func__);
}
