/* The process that Slurm starts, and its guard, as drivers of the core cli/sbatch/job/course.h. */
#include "world.h"

#include "command/scheduler/job.h"

#include <string.h>

#define CALL_TICKS    3  /* until a command of Slurm times out */
#define REQUEUE_TICKS 21 /* a silent batch system has used up all tries to requeue by then */
#define PAUSES_MAX    3  /* they stand for the day after which a start that is cut off gives up */
#define LEAD_TICKS    5  /* of the stop before the time limit */

/* Returns whether Slurm replies. A reply may be slow, but a missing one takes longer. */
static bool call(start *s, unsigned timeout)
{
    const bool replies = !is_silent(s) && !fault(20);

    s->until = w.now + (replies ? fault(2) : timeout);
    w.excuses.silence = w.excuses.silence || !replies;
    return replies;
}

static cairn_scheduler_fate fate_of(const start *s)
{
    const batch_job *const job = &w.jobs[s->job];

    if (job->restarts != s->restarts) {
        return FATE_REQUEUED;
    }
    if (job->state == RUNNING) {
        return FATE_RUNNING;
    }
    return job->is_interrupted ? FATE_INTERRUPTED : FATE_CANCELLED;
}

static cairn_scheduler_fate try_requeue(start *s)
{
    const bool replies = call(s, REQUEUE_TICKS);
    const cairn_scheduler_fate fate = fate_of(s);
    const bool acts = !is_silent(s) && !w.forbids_requeue && (fate == FATE_RUNNING || fate == FATE_INTERRUPTED);

    if (acts) {
        w.seen->lost_replies += !replies;
        requeue(s->job);
    }
    s->is_unanswered = !replies;
    if (!replies) {
        return FATE_SILENT;
    }
    return acts ? FATE_REQUEUED : fate;
}

static bool submit_successor(start *s)
{
    const bool replies = call(s, CALL_TICKS);

    if (!is_silent(s)) {
        w.seen->lost_replies += !replies;
        submit(s->job);
    }
    s->state.next = replies ? w.job_count : s->state.next;
    return replies;
}

/* A successor that ends the run without beginning has no serial number. */
static void save(const start *s)
{
    require(s->serial == 0 || s->serial == w.dir.author, "holder", "a start overwrites the record of a later one");
    w.dir.state = s->state;
}

static uint64_t progress(void)
{
    uint64_t ended = 0;
    uint64_t snapshots = 0;
    bool has_live_step = false;

    for (const saved_step *step = w.dir.steps + 1; step <= w.dir.steps + w.dir.step_count; step++) {
        const bool is_live = step->result == NO_STATUS && step->is_requested;

        ended += step->result != NO_STATUS;
        snapshots += is_live ? step->snapshot : 0;
        has_live_step = has_live_step || is_live;
    }
    return 1 + has_live_step + (ended << 32) + (2 * (has_live_step ? snapshots : w.dir.snapshot));
}

static void record_start(start *s)
{
    const batch_job *const job = &w.jobs[s->job];
    const uint64_t now = progress();
    record *const state = &s->state;
    const bool is_new_link = job->follows != 0 && state->job != s->job;

    require(!is_new_link || state->job == job->follows, "holder", "a stale successor takes the run");
    require(state->status == NO_STATUS || s->is_first || (!is_new_link && state->status != 0), "order",
            "a run that has ended starts again");
    require(!w.excuses.must_obey || w.excuses.silence, "order", "a run that was cancelled starts again");
    w.seen->links += is_new_link;
    *state = (record){.token = job->token,
                      .job = s->job,
                      .restarts = s->restarts,
                      .status = NO_STATUS,
                      .starts = state->starts + 1,
                      .began = state->starts == 0 ? w.now : state->began,
                      .idle = state->is_unfit          ? state->idle
                              : state->progress == now ? state->idle + 1
                                                       : 0,
                      .unfit_starts = state->is_unfit ? state->unfit_starts : 0,
                      .progress = now};
    s->is_out_of_time = w.now - state->began >= w.total_time;
    s->serial = w.dir.author = ++w.serials;
    save(s);
}

static void record_end(start *s)
{
    const excuses *const e = &w.excuses;
    const int status = s->course.exit_status;
    const bool is_own = status == w.script_status && (w.dir.is_finished || w.dir.has_own_failure);
    const bool is_at_limit = s->state.starts > w.requeues_max;
    const bool is_idle = s->state.idle >= JOB_IDLE_STARTS_MAX;

    w.seen->limits += is_at_limit && status == CAIRN_EXIT_GAVE_UP;
    const bool lacks_nodes = s->lacks_nodes || (s->is_unfit && s->state.unfit_starts >= JOB_UNFIT_STARTS_MAX);

    w.seen->idle_ends += is_idle;
    w.seen->unfit_ends += lacks_nodes;
    w.seen->total_ends += s->is_out_of_time && status == CAIRN_EXIT_GAVE_UP;
    require(status != CAIRN_EXIT_AGAIN || !s->is_unanswered || s->pauses == PAUSES_MAX, "excuse",
            "the run ends because Slurm is away");
    require(is_own || s->has_announced, "excuse", "the run ends in silence");
    require(is_own || is_at_limit || is_idle || lacks_nodes || s->is_out_of_time || e->cancelled || e->stopped ||
                e->silence || e->error,
            "excuse", "the run ends without a reason");
    s->state.status = status;
    s->state.continues = false;
    save(s);
}

static bool is_superseded(const start *s)
{
    const record *const stored = &w.dir.state;
    const bool is = stored->job != s->job || stored->continues || stored->restarts != s->restarts;

    w.seen->superseded += is;
    w.seen->superseded_late += is && s->course.asked != JOB_ASK_FATE && s->course.asked != JOB_NOTHING;
    return is;
}

/* The run is about to be requeued, or left to a successor. */
static void check_continuation(const start *s)
{
    if (s->is_guard) {
        return;
    }
    require(s->state.starts <= w.requeues_max, "order", "the run continues beyond CAIRN_REQUEUES");
    require(!s->lacks_nodes && s->state.unfit_starts <= JOB_UNFIT_STARTS_MAX, "order",
            "the run continues although no node can resume it");
    require(!s->is_out_of_time, "order", "the run continues beyond its total time");
    require(!s->has_seen_stop || w.jobs[s->job].is_interrupted, "order", "the run continues after `cairn stop`");
}

static bool cancel_own_job(start *s)
{
    const bool replies = call(s, CALL_TICKS);

    if (replies && w.jobs[s->job].state == RUNNING) {
        require(s->state.continues || s->has_announced, "excuse", "the guard cancels the job in silence");
        w.jobs[s->job].is_cancelled = true;
        end_job(s->job);
    }
    return replies;
}

static int act(start *s)
{
    const batch_job *const before = &w.jobs[w.jobs[s->job].follows];

    switch (s->course.action) {
    case JOB_REFUSE_STALE:
    case JOB_REFUSE_ENDED:
        w.seen->refusals++;
        require(s->course.exit_status != 0 || w.dir.is_finished, "excuse", "a job refuses to start with status 0");
        return 0;
    case JOB_ASK_PREDECESSOR:
        return call(s, CALL_TICKS) && before->is_cancelled && !before->is_interrupted;
    case JOB_FORGET_SUCCESSOR:
        s->state.next = 0;
        return 0;
    case JOB_ASK_TO_YIELD:
        w.dir.stop = w.dir.holder != NULL && w.dir.stop == CAIRN_STOP_NONE ? CAIRN_STOP_YIELD : w.dir.stop;
        return 0;
    case JOB_STORE_SUBMISSION:
        s->state.starts = s->state.idle = s->state.progress = 0;
        s->state.is_unfit = false;
        return 0;
    case JOB_RECORD_START:
        record_start(s);
        return 0;
    case JOB_ASK_IF_CHAINED:
        require(!s->is_out_of_time, "order", "a start runs beyond the total time");
        require(s->state.idle < JOB_IDLE_STARTS_MAX, "order", "starts that save no work go on");
        return call(s, CALL_TICKS) && w.forbids_requeue;
    case JOB_SUBMIT_SUCCESSOR:
        return submit_successor(s);
    case JOB_RECORD_SUCCESSOR:
        save(s);
        return 0;
    case JOB_HAND_OVER:
        require(w.dir.state.next == s->state.next, "order", "dependent jobs wait for a job that is not recorded");
        (void)call(s, CALL_TICKS);
        return 0;
    case JOB_CHECK_SUPERSEDED:
        return is_superseded(s);
    case JOB_ASK_FATE:
        return call(s, CALL_TICKS) ? (int)fate_of(s) : FATE_SILENT;
    case JOB_CHECK_OWN_STATUS:
        s->has_seen_stop = s->run_status == CAIRN_EXIT_STOPPED && w.dir.stop == CAIRN_STOP_FOR_GOOD;
        return w.dir.has_own_failure && s->run_status == w.script_status;
    case JOB_READ_STOP:
        return (int)w.dir.stop;
    case JOB_CHECK_HELD:
        return w.dir.holder != NULL;
    case JOB_REQUEUE:
        check_continuation(s);
        return (int)try_requeue(s);
    case JOB_AWAIT_SYSTEM:
        w.seen->outages++;
        s->until = w.now + 1;
        return !s->is_cut_off || ++s->pauses < PAUSES_MAX;
    case JOB_ASK_SUCCESSOR:
        check_continuation(s);
        return call(s, CALL_TICKS) && w.jobs[s->state.next].state == OVER;
    case JOB_CHOOSE_NODES:
        s->lacks_nodes = call(s, CALL_TICKS) && fault(8);
        return !s->lacks_nodes;
    case JOB_RECORD_UNFIT:
        s->state.is_unfit = true;
        s->state.unfit_starts++;
        save(s);
        return 0;
    case JOB_EXCLUDE_NODES:
        require(s->state.continues || w.jobs[s->job].restarts != s->restarts, "order", "a running job is changed");
        w.seen->exclusions++;
        s->has_excluded = true;
        (void)call(s, CALL_TICKS);
        return 0;
    case JOB_RECORD_CONTINUES:
        s->state.continues = true;
        save(s);
        return 0;
    case JOB_ANNOUNCE_END:
        s->has_announced = true;
        return 0;
    case JOB_RECORD_END:
        record_end(s);
        return 0;
    case JOB_END_CHAIN:
        require(w.dir.state.status != NO_STATUS, "excuse", "the successor is cancelled before the end is recorded");
        if (s->state.next != 0 && call(s, CALL_TICKS)) {
            end_job(s->state.next);
        }
        return 0;
    case JOB_REMOVE_BULK:
        require(w.dir.is_finished, "kept", "the snapshots of an unfinished run are removed");
        return 0;
    case JOB_READ_STATE:
        s->state = w.dir.state;
        return s->state.job == s->job;
    case JOB_CANCEL_JOB:
        return cancel_own_job(s);
    default:
        return 0;
    }
}

static job_facts facts_of(const start *s)
{
    const unsigned before = w.jobs[s->job].follows;

    return (job_facts){.is_first_start = s->is_first,
                       .is_new_link = before != 0 && s->state.job != s->job,
                       .names_predecessor = before != 0 && s->state.job == before,
                       .is_told_to_continue = s->state.continues,
                       .has_successor = s->state.next != 0,
                       .status = s->state.status,
                       .starts = s->state.starts,
                       .idle_starts = s->state.idle,
                       .unfit_starts = s->state.unfit_starts,
                       .has_unfit_nodes = s->is_unfit,
                       .requeues_max = w.requeues_max,
                       .is_out_of_time = s->is_out_of_time,
                       .forbids_requeue = w.forbids_requeue,
                       .run_status = s->run_status};
}

static void tell(start *s, job_event event)
{
    const job_facts facts = facts_of(s);

    job_course_begin(&s->course, &facts, event);
}

/* Returns whether the event is dealt with, and the process lives. */
static bool drive(start *s)
{
    while (s->phase != DEAD && s->course.action != JOB_NOTHING && w.outcome->broken == NULL) {
        const char *broken = NULL;

        if (!s->has_acted) {
            s->answer = act(s);
            s->has_acted = true;
            effect(s, 0, job_action_text(s->course.action));
        }
        if (w.now < s->until) {
            return false;
        }
        const job_facts facts = facts_of(s);

        s->has_acted = false;
        job_course_step(&s->course, &facts, s->answer);
        if (!job_course_check(&s->course, &broken)) {
            require(false, "invariant", broken);
        }
    }
    return s->phase != DEAD;
}

void begin_start(unsigned job, bool is_guard)
{
    start *s = w.starts;

    while (s < w.starts + STARTS_MAX - 1 && s->phase != DEAD) {
        s++;
    }
    require(s->phase == DEAD, "liveness", "old starts do not end");
    memset(s, 0, sizeof *s);
    s->phase = is_guard ? ENDING : BEGINNING;
    s->job = job;
    s->restarts = w.jobs[job].restarts;
    s->is_guard = is_guard;
    s->is_interactive = !is_guard && fault(4);
    s->state = w.dir.state;
    s->is_first = s->state.token != w.jobs[job].token;
    s->course.exit_status = JOB_UNDECIDED;
    w.seen->guards += is_guard;
    tell(s, is_guard ? JOB_ON_NODE_LOST : JOB_ON_BEGIN);
}

void kill_start(start *s)
{
    kill_part(&s->run.own);
    s->phase = DEAD;
}

static void exit_start(start *s)
{
    batch_job *const job = &w.jobs[s->job];

    s->phase = DEAD;
    if (s->is_guard) {
        require(s->course.must_repeat || job->state != RUNNING || job->restarts != s->restarts, "idle",
                "the guard leaves the job running without its script");
        w.seen->repeated_guards += s->course.must_repeat;
        return;
    }
    require(s->course.exit_status != 0 || w.dir.is_finished, "excuse", "an unfinished run's job exits with 0");
    require(!s->is_unfit || !s->state.is_unfit || s->has_excluded || s->has_announced || is_superseded(s), "order",
            "the next start may get the same unfit nodes");
    if (!s->is_cut_off) {
        end_job(s->job);
        job->due = w.now;
    }
}

static void supervise(start *s)
{
    part *const own = &s->run.own;

    if (s->has_sigterm) {
        s->has_sigterm = false;
        s->is_told_to_stop = true;
        tell(s, JOB_ON_SIGTERM);
    } else if (own->phase == ZOMBIE) {
        s->run_status = own->signal != 0 ? KILLED : own->exit_status;
        s->phase = ENDING;
        tell(s, JOB_ON_RUN_ENDED);
    }
    if (s->course.action == JOB_NOTHING && w.now - s->state.began >= w.total_time) {
        s->is_out_of_time = true;
    }
    s->is_told_to_stop = s->is_told_to_stop || s->is_out_of_time || w.now + LEAD_TICKS >= s->limit;
}

void run_start(start *s)
{
    if (s->phase == SUPERVISING) {
        run_part(&s->run.own);
    }
    if (!drive(s)) {
        return;
    }
    if (s->phase == SUPERVISING) {
        supervise(s);
        (void)drive(s);
    } else if (s->phase == BEGINNING && s->course.exit_status == JOB_UNDECIDED && w.unfit_kinds > 0) {
        w.unfit_kinds--;
        w.seen->unfit_starts++;
        s->is_unfit = true;
        s->run_status = CAIRN_EXIT_NO_SNAPSHOT;
        s->phase = ENDING;
        tell(s, JOB_ON_RUN_ENDED);
    } else if (s->phase == BEGINNING && s->course.exit_status == JOB_UNDECIDED) {
        s->phase = SUPERVISING;
        s->limit = w.jobs[s->job].limit;
        s->run.set.restarts = w.restarts;
        begin_part(&s->run.own, s, 0);
    } else {
        exit_start(s);
    }
}
