/* A job that commits one snapshot after each of its phases, and fails as the environment tells it.
 *
 *   phases COUNT [TERM]
 *
 * With `--interval off`, snapshot N of a new run has the state after phase N. The answer depends on
 * COUNT and TERM alone; TERM is not saved. The last rank carries out PHASES_FAULT, "KIND PHASE":
 *   poison   this phase spoils the saved state, until the first failure; the next one crashes on it
 *   crash    this phase crashes, and so does the start of every later launch
 *   kill     the rank is killed whenever this phase begins
 *   each     the rank is killed after every phase up to this one
 *   stop     the job ends with status 3 before this phase */
#include "foundation/base/parse.h"
#include "foundation/os/time.h"

#include <cairn/cairn.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

enum { STEP, PHASE, VALUE, POISON, STATES };
enum { STOPPED = 3 };

static uint64_t state[STATES];

/* The phase of the fault if it is of this kind, or else UINT64_MAX. */
static uint64_t fault_at(const char *kind)
{
    const char *at = getenv("PHASES_FAULT");

    return at != NULL && cairn_take_text(&at, kind) ? cairn_leading_u64(at, UINT64_MAX) : UINT64_MAX;
}

static void fail_if(const cairn_process *p, bool condition, int signal)
{
    if (condition && cairn_id(p) + 1 == cairn_count(p)) {
        (void)raise(signal);
    }
}

static cairn_status take_snapshot(cairn_process *p)
{
    cairn_snapshot_stats before;
    cairn_snapshot_stats now;
    uint64_t committed = 0;

    cairn_snapshot_get_stats(p, &before);
    cairn_status status = cairn_barrier(p);

    status = status == CAIRN_OK && cairn_id(p) == 0 ? cairn_snapshot(p) : status;
    for (; status == CAIRN_OK && committed < cairn_count(p); state[STEP]++) {
        status = cairn_safepoint(p, state[STEP]);
        cairn_sleep(0.002);
        cairn_snapshot_get_stats(p, &now);
        committed = now.committed > before.committed;
        status = status == CAIRN_OK ? cairn_allreduce(p, &committed, &committed, 1, CAIRN_U64, CAIRN_SUM) : status;
    }
    return status;
}

static cairn_status run_phase(cairn_process *p, uint64_t term)
{
    const uint64_t phase = ++state[PHASE];
    const bool has_failed = cairn_incarnation(p) > 0;

    fail_if(p, state[POISON] != 0 || phase == fault_at("crash") || (has_failed && fault_at("crash") != UINT64_MAX),
            SIGSEGV);
    fail_if(p, phase == fault_at("kill"), SIGKILL);
    state[POISON] = phase == fault_at("poison") && !has_failed;
    state[VALUE] = (state[VALUE] * 10) + term;

    const cairn_status status = take_snapshot(p);
    fail_if(p, status == CAIRN_OK && fault_at("each") != UINT64_MAX && phase <= fault_at("each"), SIGKILL);
    return status;
}

int main(int argc, char **argv)
{
    cairn_process *p = NULL;
    cairn_status status = cairn_init(&p, &argc, &argv);

    if (status != CAIRN_OK) {
        return cairn_exit_code(status);
    }
    const uint64_t count = cairn_leading_u64(argv[1], 0);
    const uint64_t term = argc > 2 ? cairn_leading_u64(argv[2], 1) : 1;

    status = cairn_protect_replicated(p, "state", CAIRN_U64, 1, &(uint64_t){STATES}, state, NULL);
    status = status == CAIRN_OK ? cairn_restore(p, NULL) : status;
    while (status == CAIRN_OK && state[PHASE] < count && state[PHASE] + 1 != fault_at("stop")) {
        status = run_phase(p, term);
        while (status == CAIRN_E_ROLLBACK) {
            status = cairn_recover(p, NULL);
        }
    }
    if (status == CAIRN_OK && state[PHASE] < count) {
        (void)cairn_leave(p, status, "phases");
        return STOPPED;
    }
    if (status == CAIRN_OK && cairn_id(p) == 0) {
        printf("%" PRIu64 "\n", state[VALUE]);
    }
    return cairn_leave(p, status, "phases");
}
