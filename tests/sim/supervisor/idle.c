/* Allocations in which nothing works, and the three drivers of the core idle.h. */
#include "world.h"

#include <string.h>

/* The longest that a job may idle while Slurm answers. */
#define QUEUED_TICKS_MAX ((unsigned)((CAIRN_IDLE_LOOK_SECONDS + CAIRN_IDLE_LAST_SECONDS) / TICK_SECONDS) + 2)
#define GUARD_TICKS_MAX  GUARDS

bool is_silent(const start *s)
{
    return s->is_cut_off || w.now < w.silent_until;
}

bool is_revoked(const start *s)
{
    const batch_job *const job = &w.jobs[s->job];

    return s->is_interactive && (job->state != RUNNING || job->restarts != s->restarts);
}

static cairn_allocation_state state_of(const start *s)
{
    if (is_silent(s)) {
        return CAIRN_ALLOCATION_UNKNOWN;
    }
    if (is_revoked(s)) {
        return CAIRN_ALLOCATION_ENDED;
    }
    return s->has_shrunk ? CAIRN_ALLOCATION_SHRUNK : CAIRN_ALLOCATION_WHOLE;
}

void lose_other_node(start *s)
{
    const unsigned damage = between(0, 2);

    s->has_shrunk = true;
    if (damage < 2) {
        s->bookings = damage == 0 ? WEDGED : LEAKING;
    }
}

bool gets_processors(const part *p)
{
    const start *const s = p->start;

    return w.now >= p->until && (s->bookings == SOUND || (s->bookings == LEAKING && p->overlaps));
}

/* ---------------------------------------------------------------- the supervisors */

static unsigned find_queued(const supervisor *run)
{
    unsigned first = 0;

    for (unsigned n = run->known; n > 0; n--) {
        if (is_alive(&run->children[n]) && run->children[n].phase != QUEUED) {
            return 0;
        }
        first = is_alive(&run->children[n]) ? n : first;
    }
    return first;
}

void watch_queued_steps(supervisor *run)
{
    const unsigned queued = find_queued(run);
    const cairn_allocation_state state = state_of(run->own.start);
    const bool is_stuck = queued != 0 && queued == run->idle.queued && state == CAIRN_ALLOCATION_SHRUNK;

    run->idle_ticks = is_stuck ? run->idle_ticks + 1 : 0;
    require(run->idle_ticks <= QUEUED_TICKS_MAX, "idle", "all steps wait in an allocation that has shrunk");
    if (!is_alive(&run->own) || !cairn_idle_note(&run->idle, queued, TICK_SECONDS * w.now)) {
        return;
    }
    const cairn_idle_action action = cairn_idle_decide(&run->idle, state, TICK_SECONDS * w.now);

    if (action == CAIRN_IDLE_WAIT) {
        return;
    }
    require(queued != 0 && state > CAIRN_ALLOCATION_WHOLE, "idle", "a job is disturbed that works, or may wait");
    if (action == CAIRN_IDLE_ASK_ANEW) {
        w.seen->asked_anew++;
        run->children[queued].overlaps = true;
    } else {
        require(state == CAIRN_ALLOCATION_ENDED || run->idle.asked == queued, "idle",
                "an allocation is given up before the step has asked anew");
        w.seen->idle_stops += state == CAIRN_ALLOCATION_SHRUNK;
        run->own.is_stopping = true;
        stop_steps(run);
    }
    effect(run->own.start, 0, run->idle.why);
}

void check_allocation(part *p)
{
    const cairn_allocation_state state = state_of(p->start);
    cairn_idle idle = {0};

    if (p->start->is_interactive && cairn_idle_decide(&idle, state, 0) == CAIRN_IDLE_GIVE_UP) {
        require(state == CAIRN_ALLOCATION_ENDED, "idle", "a failed launch gives up an allocation that lasts");
        w.seen->revoked_allocations++;
        p->is_stopping = true;
    }
    require(p->is_stopping || state != CAIRN_ALLOCATION_ENDED, "idle", "a launch goes into an allocation that is gone");
}

/* ---------------------------------------------------------------- the guards */

static bool is_guard_acting(unsigned job)
{
    for (const start *s = w.starts; s < w.starts + STARTS_MAX; s++) {
        if (s->phase != DEAD && s->is_guard && s->job == job) {
            return true;
        }
    }
    return false;
}

/* One is left, since Slurm itself ends a job that has no node. */
void lose_guards(batch_job *job)
{
    const unsigned left = between(0, GUARDS - 1);

    memset(job->guards, 0, sizeof job->guards);
    for (unsigned i = 0; i < GUARDS; i++) {
        job->guards[i].down = i != left && fault(2) ? job->node_down + between(0, 6) - 3 : 0;
    }
}

/* Returns whether the guard acts. A period is one tick. */
static bool run_guard(batch_job *job, unsigned index, cairn_allocation_state state)
{
    cairn_idle idle = {0};
    uint32_t ahead = 0;

    if (job->guards[index].down != 0 || w.now < job->guards[index].due) {
        return false;
    }
    for (unsigned i = 0; i < index; i++) {
        ahead += job->guards[i].down == 0 || w.now < job->guards[i].down;
    }
    job->guards[index].due = w.now + cairn_idle_guard_periods(ahead);
    return cairn_idle_decide_as_guard(&idle, state, ahead) == CAIRN_IDLE_GIVE_UP;
}

void run_guards(unsigned id)
{
    batch_job *const job = &w.jobs[id];
    const bool is_headless = job->node_down != 0 && w.now >= job->node_down;
    const bool answers = w.now >= w.silent_until;
    const cairn_allocation_state known = is_headless ? CAIRN_ALLOCATION_HEADLESS : CAIRN_ALLOCATION_WHOLE;
    bool knows_losses = true;

    if (is_guard_acting(id)) {
        return;
    }
    for (unsigned i = 0; i < GUARDS; i++) {
        knows_losses = knows_losses && w.now >= job->guards[i].down;
    }
    job->idle_ticks = is_headless && answers && knows_losses ? job->idle_ticks + 1 : 0;
    for (unsigned i = 0, acting = 0; i < GUARDS; i++) {
        if (run_guard(job, i, answers ? known : CAIRN_ALLOCATION_UNKNOWN)) {
            require(is_headless, "idle", "a guard acts on a job that has its script");
            require(acting++ == 0, "idle", "two guards act at once");
            w.seen->later_guards += i > 0;
            job->idle_ticks = 0;
            w.silent_until = fault(2) ? w.now + between(1, 30) : w.silent_until;
            begin_start(id, true);
        }
    }
    require(job->idle_ticks <= GUARD_TICKS_MAX, "idle", "a job stays in its allocation without its script");
}
