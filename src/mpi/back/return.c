/* Where a program resumes after the failure of a rank. Any MPI call or safe point may notice the
 * failure, in the middle of the program's work. The program has chosen how to leave that call:
 *
 *   cairn_mpi_restore   its state is loaded here, and longjmp brings it back to that line
 *   cairn_mpi_unwind    a function of its own leaves the call, and the program calls cairn_recover
 *   neither             a safe point returns CAIRN_E_ROLLBACK; an MPI call ends the launch */
#include "foundation/os/notify.h"
#include "mpi/back/parts.h"

#include <cairn/cairn.h>
#include <cairn/mpi.h>
#include <setjmp.h>
#include <stdio.h>
#include <unwind.h>

/* A call of a function that has not returned: no other one has the same two at the same time. */
typedef struct call {
    uintptr_t function, end; /* of its frame */
} call;

/* The line of cairn_mpi_restore. */
static struct {
    bool is_set;
    jmp_buf at;
    call of;
    cairn_restored *restored;
    cairn_status status;
} place;

static cairn_mpi_unwinder unwinder;
static void *unwinder_context;

/* ---------------------------------------------------------------- is that line still there? */

typedef struct search {
    uintptr_t address; /* 0, or where the call that is wanted goes on */
    call wanted, before;
    bool before_has_address, found;
} search;

/* What is known of a frame tells where the one before it ends. */
static _Unwind_Reason_Code visit(struct _Unwind_Context *context, void *into)
{
    search *s = into;

    s->before.end = _Unwind_GetCFA(context);
    if (s->before_has_address) {
        s->wanted = s->before;
    }
    s->found = s->wanted.function != 0 && s->wanted.function == s->before.function && s->wanted.end == s->before.end;
    s->before.function = _Unwind_GetRegionStart(context);
    s->before_has_address = s->address != 0 && _Unwind_GetIP(context) == s->address;
    return s->found ? _URC_END_OF_STACK : _URC_NO_REASON;
}

static bool is_under_way(const call *one)
{
    search s = {.wanted = *one};

    (void)_Unwind_Backtrace(visit, &s);
    return s.found;
}

cairn_status cairn_mpi_restore_first(cairn_process *process, cairn_restored *restored)
{
    search caller = {.address = (uintptr_t)__builtin_return_address(0)};

    place.status = cairn_restore(process, restored);
    place.restored = restored;
    (void)_Unwind_Backtrace(visit, &caller);
    place.of = caller.wanted;
    place.is_set = place.status == CAIRN_OK && caller.found;
    return place.status;
}

jmp_buf *cairn_mpi_place(void)
{
    return &place.at;
}

cairn_status cairn_mpi_restore_status(void)
{
    return place.status;
}

void cairn_mpi_unwind(cairn_mpi_unwinder leave, void *context)
{
    unwinder = leave;
    unwinder_context = context;
}

void return_to_program(cairn_process *process, const back_events *front)
{
    if (!front->is_single_threaded()) { /* others are in the middle of something else */
        cairn_notify(CAIRN_ERROR, "rank %u: several threads have called MPI, so the job is relaunched", process->self);
        return;
    }
    if (unwinder != NULL) {
        front->rolled_back();
        unwinder(unwinder_context);
        cairn_notify(CAIRN_ERROR, "rank %u: the function given to cairn_mpi_unwind has returned, which it must not",
                     process->self);
        return;
    }
    if (!place.is_set) {
        return;
    }
    if (!is_under_way(&place.of)) {
        cairn_notify(CAIRN_ERROR,
                     "rank %u: the function that called cairn_mpi_restore has returned, so a rollback in place is "
                     "impossible: the job is relaunched",
                     process->self);
        return;
    }
    place.status = cairn_recover(process, place.restored);
    longjmp(place.at, 1); // NOLINT(cert-err52-cpp): the way that this file is about
}
