/* The supervisor of the script or of a step, as the driver of the cores launch_end.h and
 * restart_count.h. */
#include "world.h"

#define TAKE_OVER_TICKS 12

static const cairn_run_kind script_kind = {.is_script = true};
static const cairn_run_kind step_kind = {.is_step = true};

static saved_step *saved_of(const part *p)
{
    return &w.dir.steps[p->step];
}

static cairn_run_reach reach_of(const part *p)
{
    const saved_step *const step = saved_of(p);

    if (p->step == 0) {
        return (cairn_run_reach){.snapshot = w.dir.snapshot};
    }
    return (cairn_run_reach){
        .snapshot = step->snapshot, .saved_steps = step->snapshot > 0 ? step->saved + 1 : 0, .steps = p->work + 1};
}

bool is_alive(const part *p)
{
    return p->phase != GONE && p->phase != ZOMBIE;
}

void begin_part(part *p, start *s, unsigned step)
{
    *p = (part){.phase = QUEUED, .start = s, .step = step, .began = w.now, .until = w.now + between(0, 2)};
    if (step > 0 && !s->has_shrunk && fault(10)) { /* a job step that is not Cairn's has the processors */
        p->until += between(3, 40);
        w.seen->long_queues++;
    }
}

/* The peers of a part that is interrupted see the end of their input. */
static void mislead_peers(const part *p)
{
    if (w.dir.holder != p->start) {
        return;
    }
    if (p->step > 0) {
        p->start->run.script.is_misled |= saved_of(p)->marks.tie != 0 && saved_of(p)->result == NO_STATUS;
        return;
    }
    for (saved_step *step = w.dir.steps + 1; step <= w.dir.steps + w.dir.step_count; step++) {
        step->is_misled |= step->marks.tie == UINT64_MAX;
    }
}

static void exit_part(part *p, int exit_status)
{
    mislead_peers(p);
    p->phase = ZOMBIE;
    p->exit_status = exit_status;
    if (p->step > 0) {
        return;
    }
    w.dir.holder = w.dir.holder == p->start ? NULL : w.dir.holder;
    for (unsigned n = 1; n <= w.dir.step_count; n++) {
        require(p->signal != 0 || !is_alive(&p->start->run.children[n]), "kept", "the supervisor exits before a step");
        p->start->run.children[n].phase = GONE;
    }
}

void kill_part(part *p)
{
    if (is_alive(p)) {
        p->signal = SIGKILL;
        exit_part(p, 0);
    }
}

/* ---------------------------------------------------------------- after a launch */

static void move_trial(part *p, cairn_trial_move move)
{
    saved_step *const step = saved_of(p);
    const cairn_run_reach now = reach_of(p);

    if (move == CAIRN_TRIAL_GO_BACK && p->step > 0 && step->older != 0) {
        require(step->saved > p->tried || p->tried == 0, "kept", "a second trial goes back from the same place");
        w.seen->trials++;
        cairn_trial_found(&p->restarts, &now);
        p->tried = step->aside_saved = step->saved;
        step->snapshot = step->older;
        step->saved = step->older_saved;
        step->older = 0;
        cairn_trial_moved(&p->restarts, step->highest);
    } else if (move == CAIRN_TRIAL_RETURN) {
        require(step->saved <= step->aside_saved, "kept", "a trial that is ahead returns");
        w.seen->returns++;
        step->snapshot = p->restarts.trial.left.snapshot;
        step->saved = step->aside_saved;
        step->older = 0;
    }
}

static bool count_failure(part *p)
{
    const cairn_run_reach now = reach_of(p);
    const bool has_snapshot = now.snapshot > p->snapshot_at_failure;
    const bool is_further = p->step == 0 || p->work > p->work_at_failure;

    p->failures = has_snapshot ? 1 : p->failures + 1;
    p->setbacks = has_snapshot && is_further && p->step > 0 ? 1 : p->setbacks + 1;
    p->snapshot_at_failure = has_snapshot ? now.snapshot : p->snapshot_at_failure;
    p->work_at_failure = is_further ? p->work : p->work_at_failure;
    move_trial(p, cairn_restarts_count(&p->restarts, &now, p->crash, false));
    return cairn_restarts_allow_launch(&p->restarts);
}

static void check_no_trial_behind(const part *p)
{
    require(saved_of(p)->saved >= p->tried, "kept", "a run that fails stays behind its newest snapshot");
}

static int act(part *p)
{
    supervisor *const run = &p->start->run;
    const bool is_new = !p->has_begun_action;

    p->has_begun_action = true;
    switch (p->end.action) {
    case CAIRN_END_RECORD_FAILURE:
        w.dir.has_own_failure = true;
        return 0;
    case CAIRN_END_SYNC_OUTPUT:
        saved_of(p)->is_synced = !fault(10);
        w.seen->failed_syncs += !saved_of(p)->is_synced;
        w.excuses.error = w.excuses.error || !saved_of(p)->is_synced;
        return saved_of(p)->is_synced ? CAIRN_EXIT_OK : CAIRN_EXIT_IO;
    case CAIRN_END_CLOSE_FAILURE: {
        const cairn_run_reach now = reach_of(p);

        move_trial(p, cairn_trial_end(&p->restarts, &now));
        check_no_trial_behind(p);
        return 0;
    }
    case CAIRN_END_FINISH:
        require(saved_of(p)->is_synced, "result", "a run finishes before its output is durable");
        require(p->verdict.outcome == CAIRN_OUTCOME_DONE, "result", "a run finishes that is not done");
        w.dir.is_finished = w.dir.is_finished || p->step == 0;
        return p->step == 0 && await_steps(run, true) ? WAIT : CAIRN_EXIT_OK;
    case CAIRN_END_AWAIT_STEPS:
        if (p->step > 0) {
            return 0;
        }
        return await_steps(run, false) ? WAIT : run->set.exit_status;
    case CAIRN_END_ANNOUNCE_STOP:
        require(p->step > 0 || run->set.failed == 0 || p->end.exit_status == run->set.exit_status, "excuse",
                "a step that cannot continue looks like a stop");
        return 0;
    case CAIRN_END_COUNT_FAILURE:
        return count_failure(p);
    case CAIRN_END_GIVE_UP:
        w.seen->given_up++;
        w.excuses.error = true;
        require(p->setbacks > w.restarts, "excuse", "the run gives up before the limit of --restarts");
        check_no_trial_behind(p);
        return 0;
    case CAIRN_END_CHECK_HOSTS:
        return !p->has_lost_host || p->step == 0 || between(0, 1) == 0;
    case CAIRN_END_PAUSE:
        w.seen->pauses += is_new;
        p->until = is_new ? w.now + 1 + (p->end.backoff / 10) : p->until;
        return w.now < p->until && !p->is_stopping ? WAIT : 0;
    case CAIRN_END_CHECK_INPUT:
        return true;
    default:
        return 0;
    }
}

static cairn_end_facts facts_of(const part *p)
{
    return (cairn_end_facts){.kind = p->step > 0 ? &step_kind : &script_kind,
                             .verdict = &p->verdict,
                             .is_stopping = p->is_stopping,
                             .has_run = p->has_run,
                             .is_cluster_at_fault = p->has_lost_host};
}

static void write_result(part *p)
{
    saved_step *const step = saved_of(p);

    require(step->result == NO_STATUS, "once", "a step gets a second result");
    require(step->is_synced, "result", "a step gets a result before its output is durable");
    require(p->end.exit_status == (p->verdict.is_requested ? KILLED : w.commands[step->command].status), "result",
            "a step's result is not its program's");
    step->result = p->end.exit_status;
    effect(p->start, p->step, "write the result");
    if (is_alive(p)) {
        step->has_state = step->marks.tie != 0;
        exit_part(p, CAIRN_EXIT_OK);
    }
}

static void leave(part *p)
{
    if (p->step == 0 && await_steps(&p->start->run, false)) {
        return;
    }
    if (!is_alive(p)) {
        return;
    }
    require(p->end.exit_status != CAIRN_EXIT_OK || p->end.has_result, "excuse", "a supervisor exits with 0 too early");
    if (p->step > 0 && p->end.has_result) {
        write_result(p);
    } else {
        exit_part(p, p->end.exit_status);
    }
}

static void conclude(part *p)
{
    while (p->phase == CONCLUDING && w.outcome->broken == NULL) {
        const char *broken = NULL;

        if (!cairn_launch_end_check(&p->end, &broken)) {
            require(false, "invariant", broken);
        }
        if (p->end.action == CAIRN_END_EXIT) {
            leave(p);
            return;
        }
        if (p->end.action == CAIRN_END_RELAUNCH) {
            require(!p->is_stopping, "order", "a launch follows a request to stop");
            require(p->failures <= w.restarts, "order", "a launch is beyond the limit of --restarts");
            w.seen->relaunches++;
            p->phase = LAUNCHING;
            return;
        }
        const int answer = act(p);
        if (answer == WAIT) {
            return;
        }
        effect(p->start, p->step, cairn_end_action_text(p->end.action));
        const cairn_end_facts facts = facts_of(p);

        p->has_begun_action = false;
        cairn_launch_end_step(&p->end, &facts, answer);
    }
}

static void end_launch(part *p, cairn_outcome outcome, int exit_status)
{
    const bool was_launched = p->phase == WATCHING;

    if (!is_alive(p)) {
        return;
    }
    if (outcome == CAIRN_OUTCOME_RESTART) {
        check_allocation(p);
    }
    const cairn_end_facts facts = facts_of(p);

    p->verdict.outcome = outcome;
    p->verdict.exit_status = exit_status;
    p->verdict.is_own = outcome == CAIRN_OUTCOME_ENDED;
    p->verdict.is_requested = exit_status == KILLED;
    p->phase = CONCLUDING;
    if (was_launched) {
        cairn_launch_end_begin(&p->end, &facts);
    } else {
        cairn_launch_end_cancel(&p->end, &facts);
    }
    if (p->step == 0) {
        mislead_peers(p);
        forget_script(&p->start->run);
    }
}

static void end_program(part *p, int status)
{
    end_launch(p, status == CAIRN_EXIT_OK ? CAIRN_OUTCOME_DONE : CAIRN_OUTCOME_ENDED, status);
}

/* ---------------------------------------------------------------- a launch */

static void save_step(part *p)
{
    saved_step *const step = saved_of(p);

    if (p->work == step->saved || step->marks.tie != 0) {
        return;
    }
    step->older = step->snapshot;
    step->older_saved = step->saved;
    step->snapshot = ++step->highest;
    step->saved = p->work;
    step->poisoned = fault(3) ? step->snapshot : step->poisoned;
}

static void watch_step(part *p)
{
    const saved_step *const step = saved_of(p);
    const script_command *const program = &w.commands[step->command];

    require(step->result == NO_STATUS, "once", "a step that has ended runs");
    if (step->is_told_to_end) {
        end_launch(p, CAIRN_OUTCOME_ENDED, KILLED);
    } else if (p->is_stopping && fault(1)) { /* the stop's SIGTERM has ended the program */
        w.seen->failures_in_stops++;
        end_launch(p, CAIRN_OUTCOME_ENDED, 128 + SIGTERM);
    } else if (p->is_stopping) {
        save_step(p);
        end_launch(p, CAIRN_OUTCOME_STOPPED, 0);
    } else if ((step->poisoned != 0 && step->poisoned == step->snapshot && w.now < w.calm) || fault(20)) {
        p->crash = SIGSEGV;
        end_launch(p, CAIRN_OUTCOME_RESTART, 0);
    } else if (step->is_misled || ++p->work >= program->work) {
        end_program(p, program->status);
    } else if (between(0, 1) == 0) {
        save_step(p);
    } else {
        tie_now_and_then(&p->start->run, saved_of(p));
    }
}

/* The script lingers until the supervisor knows how its tied steps stand. */
static void end_script(part *p)
{
    supervisor *const run = &p->start->run;

    serve_steps(run);
    if (run->set.torn != 0) {
        w.seen->void_ends++;
        end_launch(p, CAIRN_OUTCOME_RESTART, 0);
    } else if (is_alive(p)) {
        require(!run->script.is_misled, "together", "a script ends after the failure of its peer");
        end_program(p, w.script_status);
    }
}

static void watch_script(part *p)
{
    supervisor *const run = &p->start->run;

    if (run->is_script_killed) {
        end_launch(p, CAIRN_OUTCOME_RESTART, 0);
    } else if (p->is_stopping) {
        (void)save_script(run);
        end_launch(p, CAIRN_OUTCOME_STOPPED, 0);
    } else if (run_script(run)) {
        end_script(p);
    } else {
        serve_steps(run);
        watch_queued_steps(run);
    }
}

static void watch(part *p)
{
    const bool loses_host = p->step > 0 && (fault(30) || (p->start->is_cut_off && between(0, 3) == 0));

    if (loses_host) {
        lose_other_node(p->start);
    }
    if (loses_host || (p->step > 0 && is_revoked(p->start)) || fault(p->has_lost_host && !p->has_run ? 1 : 10)) {
        p->has_lost_host = p->has_lost_host || loses_host;
        end_launch(p, CAIRN_OUTCOME_RESTART, 0);
    } else if (fault(200)) {
        w.excuses.error = true;
        end_launch(p, CAIRN_OUTCOME_FAILED, CAIRN_EXIT_CANNOT_WRITE);
    } else if (p->step > 0) {
        p->has_run = true;
        watch_step(p);
    } else {
        p->has_run = true;
        watch_script(p);
    }
}

static void launch(part *p)
{
    saved_step *const step = saved_of(p);

    if (step->marks.tie != 0 || step->is_reopened) {
        step->is_reopened = false;
        exit_part(p, CAIRN_EXIT_AGAIN);
        return;
    }
    if (step->is_told_to_end) {
        end_launch(p, CAIRN_OUTCOME_ENDED, KILLED);
        return;
    }
    p->phase = WATCHING;
    p->work = step->saved;
    p->has_run = step->is_synced = false;
    p->crash = 0;
    if (p->step == 0) {
        roll_back_steps(&p->start->run);
        forget_script(&p->start->run);
    }
    effect(p->start, p->step, "launch");
}

/* Returns whether the script's supervisor has DIR, and is to run. */
static bool take_dir(part *p)
{
    const start *const holder = w.dir.holder;

    if (holder != NULL) {
        if (holder->job == p->start->job && w.dir.stop == CAIRN_STOP_NONE) {
            w.dir.stop = CAIRN_STOP_YIELD;
        }
        if (w.now > p->began + TAKE_OVER_TICKS) {
            w.excuses.error = true;
            exit_part(p, CAIRN_EXIT_USAGE);
        }
        return false;
    }
    if (w.dir.stop == CAIRN_STOP_FOR_GOOD || w.dir.is_finished) {
        exit_part(p, w.dir.stop == CAIRN_STOP_FOR_GOOD ? CAIRN_EXIT_STOPPED : CAIRN_EXIT_OK);
        return false;
    }
    w.seen->takeovers += w.dir.stop == CAIRN_STOP_YIELD;
    w.dir.stop = CAIRN_STOP_NONE;
    w.dir.holder = p->start;
    w.dir.has_own_failure = false;
    return true;
}

static void set_up(part *p)
{
    if (p->step > 0 && !gets_processors(p) && p->is_stopping) {
        exit_part(p, CAIRN_EXIT_STOPPED);
        return;
    }
    if (p->step > 0 ? !gets_processors(p) : !take_dir(p)) {
        return;
    }
    saved_of(p)->has_begun = true;
    p->phase = LAUNCHING;
    p->restarts = (cairn_restarts){.allowed = w.restarts, .best = reach_of(p)};
    p->snapshot_at_failure = p->restarts.best.snapshot;
}

void run_part(part *p)
{
    supervisor *const run = &p->start->run;

    if (p->step == 0 && is_alive(p) && p->phase != QUEUED) {
        if (p->start->is_told_to_stop || w.dir.stop != CAIRN_STOP_NONE || run->set.stopper > 0) {
            p->is_stopping = true;
            stop_steps(run);
        }
        for (unsigned n = 1; n <= w.dir.step_count; n++) {
            if (is_alive(&run->children[n])) {
                run_part(&run->children[n]);
            }
        }
    }
    if (p->step > 0 && fault(25)) {
        kill_part(p);
    }
    if (p->phase == QUEUED) {
        set_up(p);
    }
    if (p->phase == LAUNCHING) {
        launch(p);
    } else if (p->phase == WATCHING) {
        watch(p);
    }
    conclude(p);
}
