/* The script with its stand-ins and snapshots, and its supervisor as the driver of the core
 * step_life.h. */
#include "world.h"

static uint64_t bit(unsigned step)
{
    return UINT64_C(1) << step;
}

static uint64_t oldest_snapshot(void)
{
    const uint64_t kept = w.dir.snapshot < SAVES_MAX ? 0 : w.dir.snapshot - SAVES_MAX + 1;

    return kept > w.dir.floor ? kept : w.dir.floor;
}

/* Whether the script has the step's stand-in, or may roll back to where it had. */
static bool may_await(const supervisor *run, unsigned step)
{
    uint64_t standins = run->script.standins;

    for (uint64_t n = oldest_snapshot(); n <= w.dir.snapshot; n++) {
        standins |= w.dir.saves[n % SAVES_MAX].standins;
    }
    return (standins & bit(step)) != 0 && !w.dir.is_finished;
}

/* ---------------------------------------------------------------- the script */

/* A rollback may cost the whole command, and the numbers of steps must last. */
static bool has_fallbacks(void)
{
    return w.now < w.calm && w.dir.step_count < STEPS_MAX / 2;
}

static bool is_unfinished(const saved_step *step)
{
    return step->is_requested && step->result == NO_STATUS;
}

static bool has_unfinished_tie(void)
{
    for (unsigned n = 1; n <= w.dir.step_count; n++) {
        if (w.dir.steps[n].marks.tie != 0 && is_unfinished(&w.dir.steps[n])) {
            return true;
        }
    }
    return false;
}

/* A contact waits until the script runs. */
void tie_now_and_then(const supervisor *run, saved_step *step)
{
    if (w.commands[step->command].talks && run->is_script_restored && has_fallbacks() && between(0, 3) == 0) {
        step->marks.tie = UINT64_MAX;
    }
}

static bool is_held(const supervisor *run)
{
    for (unsigned n = 1; n <= w.dir.step_count; n++) {
        if (w.dir.steps[n].is_reopened && is_unfinished(&w.dir.steps[n])) {
            return run->is_script_restored;
        }
    }
    return false;
}

bool save_script(const supervisor *run)
{
    const bool has_obstacle = run->script.awaited != 0 && w.commands[run->script.at].is_obstacle && has_fallbacks();

    if (!run->is_script_restored || is_held(run) || has_obstacle || has_unfinished_tie()) {
        return false;
    }
    require(!run->script.is_misled, "together", "a script is saved after the failure of its peer");
    w.dir.saves[++w.dir.snapshot % SAVES_MAX] = run->script;
    for (saved_step *step = w.dir.steps + 1; step <= w.dir.steps + w.dir.step_count; step++) {
        step->marks.tie = step->marks.tie == UINT64_MAX ? w.dir.snapshot : step->marks.tie;
    }
    return true;
}

/* The newest snapshots may be damaged. */
static void restore_script(supervisor *run)
{
    w.dir.snapshot = fault(1) ? chance_between(&w.random, oldest_snapshot(), w.dir.snapshot) : w.dir.snapshot;
    w.dir.floor = w.dir.snapshot; /* the model keeps no older ones then */
    run->script = w.dir.saves[w.dir.snapshot % SAVES_MAX];
    run->is_script_restored = true;
    w.seen->replays += run->script.awaited != 0 && w.dir.steps[run->script.awaited].result != NO_STATUS;
}

static void call_launcher(supervisor *run)
{
    const unsigned step = ++w.dir.step_count;

    w.dir.steps[step] =
        (saved_step){.command = run->script.at, .has_state = true, .has_streams = true, .result = NO_STATUS};
    run->script.awaited = step;
    run->script.has_requested = false;
    run->script.standins |= bit(step);
    effect(run->own.start, step, "create the directory");
}

static void request_step(supervisor *run, saved_step *step)
{
    const bool is_saved = save_script(run);

    effect(run->own.start, 0, "save the script");
    if (!is_alive(&run->own)) {
        return;
    }
    if (is_saved) {
        w.dir.floor = w.dir.snapshot;
    } else {
        step->marks.provisional = w.dir.snapshot + 1;
    }
    for (unsigned n = 1; n <= w.dir.step_count; n++) {
        require(!w.dir.steps[n].is_requested || w.dir.steps[n].is_revoked || w.dir.steps[n].command != step->command,
                "once", "a command gets a second step");
    }
    step->is_requested = true;
}

static void run_standin(supervisor *run)
{
    script *const self = &run->script;
    saved_step *const step = &w.dir.steps[self->awaited];
    const script_command *const program = &w.commands[self->at];

    if (step->is_revoked) {
        require(!self->has_requested, "kept", "a step is revoked that the script waits for");
        self->standins &= ~bit(self->awaited);
        self->awaited = 0;
        return;
    }
    if (!step->is_requested) {
        request_step(run, step);
        return;
    }
    self->has_requested = true;
    require(!step->is_misled, "together", "the script waits for a step that has seen it die");
    require(step->has_streams, "kept", "the script waits for streams that are removed");
    require(step->result != KILLED || program->kind == BACKGROUND, "kept",
            "the script waits for a step that is killed");
    if (program->kind != BACKGROUND) {
        if (step->result == NO_STATUS && (program->kind == AWAITED || between(0, 5) > 0)) {
            return;
        }
        self->standins &= ~bit(self->awaited);
    }
    self->awaited = 0;
    self->at++;
}

bool run_script(supervisor *run)
{
    if (!run->is_script_restored) {
        if (between(0, 1) == 0) {
            restore_script(run);
        }
        return false;
    }
    if (is_held(run)) {
        return false;
    }
    if (run->request == REQUESTED || between(0, 7) == 0) {
        const bool commits = !fault(2) && save_script(run);

        if (run->request == REQUESTED) {
            run->request = commits ? COMMITTED : REFUSED;
            run->reply = w.dir.snapshot;
        }
    }
    if (run->script.is_misled && between(0, 1) == 0) {
        return true;
    }
    if (run->script.awaited != 0) {
        run_standin(run);
    } else if (run->script.at == w.command_count) {
        return true;
    } else if (w.dir.step_count < STEPS_MAX) {
        call_launcher(run);
    }
    return false;
}

/* ---------------------------------------------------------------- its steps */

static void tell(supervisor *run, unsigned step, cairn_step_event event);

static void find_directories(supervisor *run)
{
    while (run->known < w.dir.step_count) {
        const unsigned n = ++run->known;

        run->lives[n] = (cairn_step_life){.number = n};
        tell(run, n, (cairn_step_event){.kind = CAIRN_STEP_ON_FOUND, .has_result = w.dir.steps[n].result != NO_STATUS});
    }
}

static bool start_child(supervisor *run, unsigned step)
{
    part *const child = &run->children[step];
    const unsigned deaths = child->deaths;

    require(w.dir.steps[step].result == NO_STATUS, "once", "a step that has ended is started");
    require(w.dir.steps[step].marks.tie == 0, "together", "a tied step starts again without its script");
    require(!is_held(run) || w.dir.steps[step].is_reopened, "together", "a step starts among files that must go back");
    require(child->phase == GONE, "once", "a step gets a second supervisor");
    require(w.dir.steps[step].is_requested, "order", "a step starts without a request");
    require(run->is_script_restored, "order", "a step starts before the script is restored");
    require(!run->own.is_stopping && !run->has_stopped_step, "order", "a step starts during a stop");
    require(deaths <= w.restarts, "order", "a step's supervisor starts beyond the limit of --restarts");
    for (unsigned n = 1; n <= run->known && !w.dir.steps[step].has_begun; n++) {
        require(run->children[n].phase != QUEUED || !w.dir.steps[n].has_begun, "order",
                "a new step starts before one that had begun");
    }
    if (fault(100)) {
        w.excuses.error = run->has_stopped_step = true;
        return false;
    }
    w.seen->resumed_steps += w.dir.steps[step].has_begun;
    begin_part(child, run->own.start, step);
    child->deaths = deaths;
    return true;
}

static uint64_t act(supervisor *run, unsigned n, const cairn_step_event *event)
{
    saved_step *const step = &w.dir.steps[n];

    switch (event->action) {
    case CAIRN_STEP_DO_HAS_REQUEST:
        return step->marks.provisional != 0 ? CAIRN_STEP_PROVISIONAL : step->is_requested;
    case CAIRN_STEP_DO_HAS_BEGUN:
        return step->has_begun;
    case CAIRN_STEP_DO_HAS_LOCK:
        w.seen->queued_steps += run->children[n].phase == QUEUED;
        return is_alive(&run->children[n]) && run->children[n].phase != QUEUED;
    case CAIRN_STEP_DO_HAS_RESULT:
        return step->result != NO_STATUS;
    case CAIRN_STEP_DO_HAS_TIE:
        return step->marks.tie != 0;
    case CAIRN_STEP_DO_HAS_STANDIN:
        return (run->script.standins & bit(n)) != 0;
    case CAIRN_STEP_DO_NEXT_NUMBER:
        find_directories(run);
        return run->known + 1;
    case CAIRN_STEP_DO_START_CHILD:
        return start_child(run, n);
    case CAIRN_STEP_DO_END_SCRIPT:
        run->is_script_killed = true;
        return true;
    case CAIRN_STEP_DO_RAISE_FLOOR:
        if (fault(4)) {
            return false;
        }
        w.dir.floor = event->snapshot > w.dir.floor ? event->snapshot : w.dir.floor;
        return true;
    case CAIRN_STEP_DO_TELL_TO_END:
        require(!may_await(run, n) || step->marks.tie != 0, "kept",
                "a step is ended that the script may still wait for");
        w.seen->abandoned_steps += event->kind == CAIRN_STEP_ON_SNAPSHOT_COMMITTED;
        w.seen->unawaited_steps += event->kind == CAIRN_STEP_ON_SCRIPT_FINISHED;
        step->is_told_to_end = true;
        return true;
    case CAIRN_STEP_DO_WRITE_RESULT:
        require(step->result == NO_STATUS && !is_alive(&run->children[n]), "once", "a step gets a second result");
        step->result = KILLED;
        return true;
    case CAIRN_STEP_DO_DISCARD_STATE:
        step->has_state &= step->marks.tie != 0;
        return true;
    case CAIRN_STEP_DO_DISCARD_STREAMS:
        require(!may_await(run, n), "kept", "streams are removed that the script may still read");
        w.seen->forgotten_steps++;
        step->has_streams = false;
        return true;
    default:
        return true;
    }
}

static void tell(supervisor *run, unsigned step, cairn_step_event event)
{
    const char *broken = NULL;

    while (is_alive(&run->own) && w.outcome->broken == NULL &&
           cairn_step_life_step(&run->set, &run->lives[step], &event)) {
        event.answer = act(run, step, &event);
        if (event.action > CAIRN_STEP_DO_NEXT_NUMBER) {
            effect(run->own.start, step, cairn_step_action_text(event.action));
        }
    }
    if (!cairn_step_life_check(&run->lives[step], &broken)) {
        require(false, "invariant", broken);
    }
}

static void tell_each(supervisor *run, cairn_step_event_kind kind)
{
    for (unsigned n = 1; n <= run->known; n++) {
        if (run->lives[n].state != CAIRN_STEP_FORGOTTEN) {
            tell(run, n, (cairn_step_event){.kind = kind, .snapshot = run->reply});
        }
    }
}

static void reap(supervisor *run, unsigned n)
{
    part *const child = &run->children[n];
    const cairn_step_event event = {.kind = CAIRN_STEP_ON_CHILD_ENDED,
                                    .has_result = w.dir.steps[n].result != NO_STATUS,
                                    .is_tied = w.dir.steps[n].marks.tie != 0,
                                    .signal = child->signal,
                                    .exit_status = child->exit_status,
                                    .seconds = TICK_SECONDS * (w.now - child->began)};

    child->phase = GONE;
    if ((event.is_tied && event.signal != 0) || event.exit_status == CAIRN_EXIT_AGAIN) {
        tell(run, n, event);
        return;
    }
    if (!event.has_result && event.signal != 0) {
        w.seen->child_deaths++;
        child->deaths = event.seconds > 60 ? 1 : child->deaths + 1;
        w.excuses.error = w.excuses.error || (child->deaths > w.restarts && !run->own.is_stopping);
    }
    run->has_stopped_step = run->has_stopped_step || (!event.has_result && event.signal == 0);
    tell(run, n, event);
}

/* Returns whether any child is left. */
static bool reap_all(supervisor *run)
{
    bool is_any_left = false;

    for (unsigned n = 1; n <= run->known; n++) {
        if (run->children[n].phase == ZOMBIE) {
            reap(run, n);
        }
        is_any_left = is_any_left || run->lives[n].state == CAIRN_STEP_RUNNING;
    }
    return is_any_left;
}

static void find_requests(supervisor *run)
{
    find_directories(run);
    tell_each(run, CAIRN_STEP_ON_NEWS);
}

static void confirm(uint64_t *mark)
{
    if (*mark <= w.dir.snapshot) {
        w.dir.floor = *mark > w.dir.floor ? *mark : w.dir.floor;
        *mark = 0;
    }
}

static void roll_back_step(supervisor *run, unsigned n)
{
    saved_step *const step = &w.dir.steps[n];
    const cairn_step_fate fate = cairn_step_fate_of(step->marks, w.dir.snapshot);

    w.seen->confirmed_ties += step->marks.tie != 0 && fate == CAIRN_STEP_STAYS;
    confirm(&step->marks.provisional);
    confirm(&step->marks.tie);
    if (fate == CAIRN_STEP_STAYS) {
        return;
    }
    require(step->marks.provisional != 0 || step->marks.tie != 0, "once", "a confirmed step goes back");
    run->children[n] = (part){.phase = GONE};
    step->is_revoked = fate == CAIRN_STEP_IS_REVOKED;
    w.seen->revoked_steps += step->is_revoked;
    w.seen->reopened_steps += !step->is_revoked;
    w.seen->withdrawn_results += !step->is_revoked && step->result != NO_STATUS;
    step->is_told_to_end = false;
    step->is_reopened = !step->is_revoked;
    step->result = step->is_revoked ? KILLED : NO_STATUS;
    effect(run->own.start, n, step->is_revoked ? "revoke it" : "reopen it");
    if (is_alive(&run->own)) {
        step->marks = (cairn_step_marks){0};
        step->is_misled = false;
        cairn_step_life_roll_back(&run->set, &run->lives[n], fate);
    }
}

void roll_back_steps(supervisor *run)
{
    find_requests(run);
    for (unsigned n = 1; n <= run->known && is_alive(&run->own); n++) {
        roll_back_step(run, n);
    }
}

void forget_script(supervisor *run)
{
    find_requests(run);
    run->request = NO_REQUEST;
    run->script = (script){0};
    run->is_script_restored = run->is_script_killed = false;
    cairn_step_set_relaunch(&run->set);
    tell_each(run, CAIRN_STEP_ON_SCRIPT_LAUNCHED);
}

void serve_steps(supervisor *run)
{
    (void)reap_all(run);
    if (!cairn_step_set_tick(&run->set)) {
        return;
    }
    run->set.is_held = is_held(run);
    run->set.is_restored |= run->set.is_held;
    for (unsigned n = 1; n <= run->known; n++) {
        run->lives[n].is_reopened = w.dir.steps[n].is_reopened;
    }
    if (between(0, 3) > 0) { /* the news may be late */
        find_requests(run);
    }
    if (run->request >= COMMITTED) {
        run->set.is_restored = true;
        if (run->request == COMMITTED) {
            tell_each(run, CAIRN_STEP_ON_SNAPSHOT_COMMITTED);
        }
        run->request = NO_REQUEST;
    }
    tell_each(run, CAIRN_STEP_ON_RESUME);
    tell_each(run, CAIRN_STEP_ON_START);
    tell_each(run, CAIRN_STEP_ON_TIDY);
    if (run->request == NO_REQUEST) {
        tell_each(run, CAIRN_STEP_ON_SNAPSHOT_DUE);
        run->request = run->set.needs_snapshot ? REQUESTED : NO_REQUEST;
    }
}

void stop_steps(supervisor *run)
{
    run->set.is_stopping = true;
    for (unsigned n = 1; n <= run->known; n++) {
        run->children[n].is_stopping = true;
    }
}

bool await_steps(supervisor *run, bool is_finished)
{
    if (!is_finished) {
        stop_steps(run);
    } else if (!run->has_ended_steps) {
        run->has_ended_steps = true;
        tell_each(run, CAIRN_STEP_ON_SCRIPT_FINISHED);
    }
    return reap_all(run);
}
