/* The batch system: its queue, time limits, lost nodes and cancellations. */
#include "world.h"

#include <string.h>

#define KILL_WAIT 4 /* ticks between SIGTERM and SIGKILL */

void submit(unsigned follows)
{
    require(w.job_count + 1 < JOBS_MAX, "liveness", "jobs are submitted without end");
    w.job_count += w.job_count + 1 < JOBS_MAX;
    w.jobs[w.job_count] = (batch_job){
        .token = follows != 0 ? w.jobs[follows].token : w.token, .follows = follows, .due = w.now + between(1, 3)};
}

/* Slurm's signals do not reach a node that is cut off. */
static void signal_job(unsigned id, int signal)
{
    for (start *s = w.starts; s < w.starts + STARTS_MAX; s++) {
        if (s->phase == DEAD || s->job != id || s->is_cut_off) {
            continue;
        }
        if (s->is_interactive) { /* its user has to resume it */
            w.excuses.error = true;
            continue;
        }
        if (signal == SIGKILL) {
            w.excuses.error = w.excuses.error || (s->course.exit_status == JOB_UNDECIDED && !w.jobs[id].is_requeued);
            kill_start(s);
        }
        s->has_sigterm = true;
    }
}

void end_job(unsigned id)
{
    batch_job *const job = &w.jobs[id];

    if (job->state == RUNNING) {
        job->state = COMPLETING;
        job->due = w.now + KILL_WAIT;
        signal_job(id, SIGTERM);
    } else if (job->state == PENDING) {
        job->state = OVER;
    }
}

void requeue(unsigned id)
{
    w.seen->requeues++;
    w.jobs[id].is_requeued = true;
    w.jobs[id].restarts++;
    end_job(id);
}

void cancel(unsigned job)
{
    if (w.jobs[job].state == OVER) {
        return;
    }
    w.seen->cancellations++;
    w.excuses.cancelled = true;
    /* A start that is ending may have asked for its fate already. */
    for (const start *s = w.starts; s < w.starts + STARTS_MAX; s++) {
        w.excuses.must_obey = w.excuses.must_obey || (s->phase == SUPERVISING && s->job == job && !s->is_cut_off &&
                                                      w.jobs[job].state == RUNNING && s->serial == w.dir.author);
    }
    w.jobs[job].is_cancelled = true;
    w.jobs[job].is_requeued = false;
    end_job(job);
}

void lose_node(start *s, bool is_cut_off)
{
    batch_job *const job = &w.jobs[s->job];

    if (s->phase == DEAD) {
        return;
    }
    if (!s->is_cut_off && job->state == RUNNING) {
        job->node_down = w.now + between(8, 30);
        lose_guards(job);
    }
    /* Nothing can continue a chain whose link is lost before it has a successor. */
    w.excuses.error = w.excuses.error || job->state != RUNNING ||
                      (w.forbids_requeue && (w.dir.state.job != s->job || w.dir.state.next == 0));
    w.seen->cut_offs += is_cut_off;
    s->is_cut_off = true;
    if (!is_cut_off) {
        kill_start(s);
    }
}

static void run_job(unsigned id)
{
    batch_job *const job = &w.jobs[id];
    const bool is_down = w.now == job->node_down;

    if (job->state == PENDING && w.now >= job->due && (job->follows == 0 || w.jobs[job->follows].state == OVER)) {
        job->state = RUNNING;
        job->limit = w.now + (fault(4) ? between(3, w.time_limit) : w.time_limit);
        begin_start(id, false);
    } else if (job->state == COMPLETING && w.now >= job->due) {
        signal_job(id, SIGKILL);
        job->state = job->is_requeued ? PENDING : OVER;
        job->is_interrupted = job->is_interrupted && !job->is_requeued;
        job->is_requeued = false;
        job->node_down = job->idle_ticks = 0;
        memset(job->guards, 0, sizeof job->guards);
        job->due = w.now + between(1, 6);
    } else if (job->state == RUNNING && is_down && !w.has_guard && !w.forbids_requeue) {
        requeue(id);
    } else if (job->state == RUNNING && ((is_down && !w.has_guard) || w.now >= job->limit || fault(200))) {
        w.excuses.error = w.excuses.error || (job->node_down != 0 && !w.forbids_requeue); /* nobody requeues it */
        job->is_interrupted = true;
        end_job(id);
    } else if (job->state == RUNNING && w.has_guard) {
        run_guards(id);
    }
}

void run_batch_system(void)
{
    for (unsigned id = w.first_job; id <= w.job_count; id++) {
        run_job(id);
    }
}

bool is_queue_empty(void)
{
    for (unsigned id = w.first_job; id <= w.job_count; id++) {
        if (w.jobs[id].state != OVER) {
            return false;
        }
    }
    return true;
}
