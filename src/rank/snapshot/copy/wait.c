/* A rank whose arrays are lent to the writer stays at its safe point until they are returned. This
 * is that wait, and what it means for the waits of the other ranks. */
#include "rank/snapshot/checkpoint_parts.h"

#include "foundation/os/notify.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"

#include <inttypes.h>

#define HOPELESS_SECONDS 0.005 /* of a wait that most likely cannot end during this attempt */
#define DOUBTFUL_SECONDS 2.0   /* of one that may; doubled each time, since a step may be longer */
#define DOUBLINGS_MAX    16
#define HANG_SHARE       0.25 /* of --hang-timeout, between two signs of the writer's progress */

/* With --no-copy a rank stays until the attempt has ended. One that continued earlier could send
 * into a pending receive of the program's own MPI, whose buffer another is still writing. */
static bool must_wait(const checkpoint *own)
{
    const cut *c = own->cut;

    return c != NULL && c->is_partial && own->captured == NULL && !own->undecided &&
           (own->copying.is_off || cairn_copy_get_status(c->copy).returned_at <= 0.0);
}

/* For what cairn_lenders_block cannot see, such as a wait in the program's own MPI. The other rank
 * must get its message before its wait times out. */
static void check_others(cairn_process *p)
{
    const checkpoint *own = p->checkpoint;
    const double limit = p->deadline / 2;

    if (cl_get_standing(own->core) == CL_RECORDED && cairn_monotonic() - own->recorded_at > limit) {
        cairn_notify(CAIRN_WARNING,
                     "rank %" PRIu32 ": snapshot %" PRIu64 " abandoned: without a whole copy, every rank must reach "
                     "its safe point while this one waits at its own, and one has not within %.3g s",
                     p->self, cl_attempt(own->core), limit);
        cairn_core_event(p, CL_FAILED, cl_attempt(own->core));
    }
}

/* A long write is no hang. More frequent signs would look like a livelock. */
static void show_progress(cairn_process *p, double period, uint64_t *reads, double *shown_at)
{
    const cut *c = p->checkpoint->cut;
    const double now = cairn_monotonic();

    if (c != NULL && period > 0.0 && now > *shown_at + period && cairn_copy_get_status(c->copy).reads != *reads) {
        *reads = cairn_copy_get_status(c->copy).reads;
        *shown_at = now;
        cairn_note_activity(p);
    }
}

cairn_status cairn_await_returned(cairn_process *p)
{
    checkpoint *own = p->checkpoint;

    if (!must_wait(own)) {
        return CAIRN_OK;
    }
    const double blocked_before = own->stats.blocked_total - own->stats.blocked;
    const double period = cairn_config_number(CONFIG_HANG_TIMEOUT, 0) * HANG_SHARE;
    double shown_at = own->recorded_at;
    uint64_t reads = 0;
    waiting w = {0};
    cairn_status status = CAIRN_OK;

    while (must_wait(own) && status == CAIRN_OK) {
        show_progress(p, period, &reads, &shown_at);
        check_others(p);
        status = cairn_pause(p, &w);
        if (status == CAIRN_E_TIMEOUT) { /* writing takes as long as it takes */
            w = (waiting){0};
            status = CAIRN_OK;
        }
    }
    if (status == CAIRN_E_STOPPED) {
        cairn_core_event(p, CL_FAILED, cl_attempt(own->core));
    }
    if (status != CAIRN_OK) {
        cairn_cut_forget(p); /* the program may free its arrays */
    }
    own->stats.blocked = cairn_monotonic() - own->recorded_at;
    own->stats.blocked_total = blocked_before + own->stats.blocked;
    return status;
}

/* ---------------------------------------------------------------- the other ranks */

/* A companion does not wait with its program. */
bool cairn_lenders_exist(const cairn_process *p)
{
    const checkpoint *own = p->checkpoint;

    return own->captured == NULL && cl_attempt(own->core) != 0 &&
           (own->copying.is_off || own->copying.lending == cl_attempt(own->core));
}

/* What a rank sends after its marker would be held. Ranks in cairn_serve record at once, and one
 * that has left it may be waiting for them, as in a closing reduction. */
bool cairn_lenders_block(cairn_process *p, uint32_t from, double since)
{
    checkpoint *own = p->checkpoint;

    cairn_tentative_waits(p, from, since);
    if ((!cairn_lenders_exist(p) && own->files == NULL) || cl_get_standing(own->core) != CL_AWAITED || since <= 0.0) {
        return false;
    }
    const double waited = cairn_monotonic() - since;
    const bool has_sender_recorded = from != CAIRN_ANY && cl_holds(own->core, cairn_channel_snapshot(p, from));

    if (has_sender_recorded) { /* with a journal of files it stays until all have recorded */
        return waited > (cairn_lenders_exist(p) ? HOPELESS_SECONDS : DOUBTFUL_SECONDS);
    }
    if (cairn_lenders_exist(p) && cl_is_unaligned(own->core)) {
        return waited > HOPELESS_SECONDS;
    }
    if (from != CAIRN_ANY) { /* it may stay without having had a reason to send its marker here */
        return own->files != NULL && waited > cairn_config_number(CONFIG_WAIT_TIMEOUT, CAIRN_WAIT_TIMEOUT_DEFAULT) / 2;
    }
    if (waited < DOUBTFUL_SECONDS * (double)(1U << own->copying.doubts)) {
        return false;
    }
    own->copying.doubts += own->copying.doubts < DOUBLINGS_MAX;
    return true;
}

/* A timeout that the program has shortened keeps its meaning. */
bool cairn_lenders_excuse_wait(const cairn_process *p)
{
    const checkpoint *own = p->checkpoint;

    if (own->core == NULL ||
        !((cairn_lenders_exist(p) && cl_get_standing(own->core) == CL_ALL_RECORDED) ||
          (own->copying.lenders_ended_at > 0.0 && cairn_monotonic() < own->copying.lenders_ended_at + p->deadline))) {
        return false;
    }
    return p->deadline >= cairn_config_number(CONFIG_WAIT_TIMEOUT, CAIRN_WAIT_TIMEOUT_DEFAULT);
}
