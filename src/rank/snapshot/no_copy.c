/* Snapshots without a copy of the state (CAIRN_NO_COPY). The cut borrows the program's arrays, and
 * the program stays at its safe point until the cut is given back.
 *
 * That is when the attempt has ended, not when this rank's part is written. A rank that continued
 * earlier could send into a pending receive of one that is still writing that very buffer. */
#include "rank/snapshot/checkpoint_parts.h"

#include "foundation/rundir/config.h"

#include <inttypes.h>
#include <string.h>

#define WRITER_PAUSE_SECONDS 0.001
#define STOP_ORDER_SECONDS   2.0 /* from the commit of a last snapshot */

cairn_status cairn_no_copy_start(cairn_process *p, cairn_error *error)
{
    const char *copies = cairn_config_text(CONFIG_COPIES);
    double value = 0.0;

    if (cairn_config_read(CONFIG_NO_COPY, &value, error) != CAIRN_OK) {
        return CAIRN_E_INVALID;
    }
    p->checkpoint->no_copy = value > 0.0;
    if (p->checkpoint->no_copy && copies != NULL && strcmp(copies, "none") != 0) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s does not work with %s=%s, which keeps copies in memory",
                          cairn_config_name(CONFIG_NO_COPY), cairn_config_name(CONFIG_COPIES), copies);
    }
    return CAIRN_OK;
}

/* A rank may need a message of this one to reach its safe point. It must get it before its own wait
 * times out. */
static void check_others(cairn_process *p)
{
    const checkpoint *own = p->checkpoint;
    const double limit = p->deadline / 2;

    if (cl_get_standing(own->core) == CL_RECORDED && cairn_monotonic() - own->recorded_at > limit) {
        fprintf(stderr,
                "cairn: rank %" PRIu32 ": snapshot %" PRIu64 " abandoned: with --no-copy every rank must reach its "
                "safe point while the others wait at theirs, and one has not within %.3g s\n",
                p->self, cl_attempt(own->core), limit);
        cairn_core_event(p, CL_FAILED, cl_attempt(own->core));
    }
}

/* Ranks in cairn_serve record at once, and then send nothing until the attempt has ended. A rank
 * that has left cairn_serve may be waiting for them, as in a closing reduction. */
bool cairn_no_copy_stops_others(const cairn_process *p)
{
    return p->checkpoint->no_copy && cl_is_unaligned(p->checkpoint->core);
}

/* After the last snapshot another step would be thrown away, and might outlast the grace period. */
static cairn_status await_stop_order(cairn_process *p, uint64_t attempt)
{
    const checkpoint *own = p->checkpoint;
    const double limit = cairn_monotonic() + STOP_ORDER_SECONDS;
    waiting w = {0};
    cairn_status status = CAIRN_OK;

    while (status == CAIRN_OK && own->stop_heard_at > 0.0 && own->stats.last == attempt &&
           cl_latest(own->core) == attempt && cairn_monotonic() < limit) {
        status = cairn_pause(p, &w);
    }
    return status == CAIRN_E_TIMEOUT ? CAIRN_OK : status;
}

cairn_status cairn_await_written(cairn_process *p)
{
    checkpoint *own = p->checkpoint;
    const double blocked_before = own->stats.blocked_total - own->stats.blocked;
    waiting w = {0};
    cairn_status status = CAIRN_OK;

    if (own->borrowing_cuts == 0) {
        return CAIRN_OK;
    }
    const uint64_t attempt = cl_attempt(own->core);

    while (own->borrowing_cuts > 0 && !own->undecided && status == CAIRN_OK) {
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
    cairn_cut_forget(p);
    while (own->borrowing_cuts > 0) { /* the program may free its arrays, so the writer must let go */
        cairn_sleep(WRITER_PAUSE_SECONDS);
        cairn_drive(p);
    }
    own->stats.blocked = cairn_monotonic() - own->recorded_at;
    own->stats.blocked_total = blocked_before + own->stats.blocked;
    return status == CAIRN_OK ? await_stop_order(p, attempt) : status;
}
