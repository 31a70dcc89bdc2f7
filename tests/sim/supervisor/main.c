/* The supervisor's cores together: what follows a launch's end, the count of restarts, the life of
 * a step, the course of a batch job's start, and the rule against idling.
 *
 * A script with up to five steps is submitted to a batch system. Until faults cease, ranks,
 * supervisors and whole jobs are killed, hosts are lost or cut off, Slurm is slow or silent or acts
 * without a reply, and the user cancels or stops the job. The user resumes a run that has ended
 * early. Some steps begin while the script cannot be saved, and some get tied to it.
 * These properties are checked at each event:
 *
 *   once       a step that has ended runs again only with its script, and has one supervisor
 *   holder     one start holds DIR, and none overwrites the record of a later one
 *   kept       no snapshot, stream or step is given up while the run may need it
 *   result     a result is the program's own, and follows its durable output
 *   together   nothing counts that a part has done after a failure or a stop has ended its peer
 *   excuse     a run ends early only on the user's order, at a stated limit or after an error, and
 *              then with a message and a status that is not 0
 *   order      the user's orders and limits are obeyed, and steps start in their order
 *   idle       no job stays long in an allocation in which nothing works, and none is disturbed
 *              in one that is whole
 *   invariant  those of the cores
 *   liveness   once faults cease, the run ends with the script's status, and leaves no job
 *
 * The drivers are modelled here; only the cores are the product's. DIR's lock is taken as given. */
#include "world.h"

#include <inttypes.h>
#include <string.h>

#define TICKS_AFTER_CALM 2500
#define SEEDS_TO_JUDGE   2000

world w;

void require(bool holds, const char *property, const char *what)
{
    if (!holds && w.outcome->broken == NULL) {
        w.outcome->broken = property;
        (void)snprintf(w.outcome->detail, sizeof w.outcome->detail, "at tick %u, %s", w.now, what);
    }
}

bool fault(unsigned times)
{
    return w.now < w.calm && chance_one_in(&w.random, (uint64_t)times * w.rarity);
}

unsigned between(unsigned low, unsigned high)
{
    return (unsigned)chance_between(&w.random, low, high);
}

static void check_dir(void)
{
    for (unsigned n = 1; n <= w.dir.step_count; n++) {
        const saved_step *const step = &w.dir.steps[n];

        require(step->has_state || step->result != NO_STATUS, "kept", "a step without a result has lost its snapshots");
    }
    for (const start *s = w.starts; s < w.starts + STARTS_MAX; s++) {
        require(s->phase == DEAD || s == w.dir.holder || !is_alive(&s->run.own) || s->run.own.phase == QUEUED, "holder",
                "two supervisors work in DIR");
    }
    require(w.dir.state.status != CAIRN_EXIT_OK || w.dir.is_finished, "excuse", "an unfinished run has status 0");
}

void effect(start *s, unsigned step, const char *what)
{
    w.seen->events++;
    w.outcome->digest = (w.outcome->digest * 1099511628211U) + (w.now * 64U) + step + strlen(what);
    if (w.trace != NULL) {
        fprintf(w.trace, "%4u job %u.%u%s step %u: %s\n", w.now, s->job, s->restarts, s->is_guard ? " guard" : "", step,
                what);
    }
    check_dir();
    if (s->is_guard || !fault(30)) {
        return;
    }
    const unsigned victim = between(0, 5);

    w.seen->kills_between_effects++;
    if (victim == 0) {
        lose_node(s, false);
    } else {
        kill_part(victim == 1 || step == 0 ? &s->run.own : &s->run.children[step]);
    }
}

static void choose_world(void)
{
    w.calm = between(0, 300);
    w.rarity = 1U << between(0, 4);
    w.command_count = between(1, COMMANDS_MAX);
    for (script_command *c = w.commands; c < w.commands + w.command_count; c++) {
        const unsigned kind = between(0, 5);

        c->kind = kind == 0 ? BACKGROUND : kind == 1 ? TIMED_OUT : AWAITED;
        c->is_obstacle = between(0, 4) == 0;
        c->talks = between(0, 2) == 0;
        c->work = between(1, 20);
        c->status = between(0, 4) == 0 ? OWN_FAILURE : CAIRN_EXIT_OK;
    }
    w.script_status = between(0, 5) == 0 ? OWN_FAILURE : CAIRN_EXIT_OK;
    w.restarts = between(0, 4);
    w.requeues_max = between(0, 3) == 0 ? between(0, 4) : UINT64_MAX;
    w.time_limit = between(20, 70);
    w.total_time = between(0, 3) == 0 ? between(80, 200) : UINT32_MAX;
    w.forbids_requeue = between(0, 1) == 0;
    w.has_guard = between(0, 2) == 0;
    w.dir.state.status = NO_STATUS;
    (void)snprintf(w.outcome->world, sizeof w.outcome->world, "%u commands, %s, faults until tick %u", w.command_count,
                   w.forbids_requeue ? "chained" : "requeued", w.calm);
}

/* `cairn sbatch`, or with --resume. */
static void submit_as_user(void)
{
    w.token++;
    w.excuses = (excuses){0};
    w.dir.stop = CAIRN_STOP_NONE;
    w.first_job = w.job_count + 1;
    submit(0);
}

static void disturb(void)
{
    if (fault(40)) {
        w.silent_until = w.now + between(1, 30);
    }
    if (fault(120)) {
        w.unfit_kinds = between(0, 9) == 0 ? JOB_UNFIT_STARTS_MAX + 2 : between(1, 7);
    }
    if (fault(150)) {
        w.dir.stop = CAIRN_STOP_FOR_GOOD;
        w.excuses.stopped = true;
        w.seen->stops++;
    }
    if (fault(100)) {
        cancel(between(w.first_job, w.job_count));
    }
    for (start *s = w.starts; s < w.starts + STARTS_MAX; s++) {
        if (s->phase != DEAD && !s->is_guard && fault(25)) {
            lose_node(s, between(0, 2) > 0);
        } else if (s->phase == SUPERVISING && fault(25)) {
            lose_other_node(s);
        }
    }
}

/* Returns whether the run is over. Otherwise the user must have a reason to resume it. */
static bool judge_end(void)
{
    const excuses *const e = &w.excuses;
    const record *const state = &w.dir.state;

    if (state->status == w.script_status && (w.dir.is_finished || w.dir.has_own_failure)) {
        return true;
    }
    require((state->token == w.token && state->status != NO_STATUS) || e->cancelled || e->silence || e->error, "excuse",
            "no job is left, and nothing says why");
    return false;
}

static void run(uint64_t seed, FILE *trace, void *seen, seeds_outcome *outcome)
{
    memset(&w, 0, offsetof(world, starts));
    for (start *s = w.starts; s < w.starts + STARTS_MAX; s++) {
        s->phase = DEAD;
    }
    w.random = chance_begin(seed);
    w.seen = seen;
    w.outcome = outcome;
    w.trace = trace;
    choose_world();
    submit_as_user();
    for (; outcome->broken == NULL; w.now++) {
        bool is_any_alive = false;

        disturb();
        run_batch_system();
        for (start *s = w.starts; s < w.starts + STARTS_MAX; s++) {
            run_start(s);
            is_any_alive = is_any_alive || s->phase != DEAD;
        }
        if (!is_any_alive && is_queue_empty()) {
            if (judge_end()) {
                return;
            }
            w.seen->resumes++;
            submit_as_user();
        }
        require(w.now < w.calm + TICKS_AFTER_CALM, "liveness", "the run has not ended");
    }
}

static void add(void *sum, const void *one)
{
    for (size_t i = 0; i < sizeof(totals) / sizeof(uint64_t); i++) {
        ((uint64_t *)sum)[i] += ((const uint64_t *)one)[i];
    }
}

#define CASE_NAME(name) #name,
static const char *const case_names[] = {CASES(CASE_NAME) "events"};

static void print(const void *sum)
{
    for (size_t i = 0; i < sizeof case_names / sizeof *case_names; i++) {
        printf("%10" PRIu64 " %s\n", ((const uint64_t *)sum)[i], case_names[i]);
    }
}

static void judge(const void *sum, uint64_t seeds, seeds_outcome *outcome)
{
    for (size_t i = 0; seeds >= SEEDS_TO_JUDGE && i < sizeof case_names / sizeof *case_names; i++) {
        if (((const uint64_t *)sum)[i] == 0) {
            outcome->broken = "coverage";
            (void)snprintf(outcome->detail, sizeof outcome->detail, "no seed has any %s", case_names[i]);
        }
    }
}

int main(int argc, char **argv)
{
    static const seeds_kind kind = {.name = "sim_supervisor",
                                    .help = "",
                                    .totals_bytes = sizeof(totals),
                                    .run = run,
                                    .add = add,
                                    .print = print,
                                    .judge = judge};

    return seeds_main(&kind, argc, argv);
}
