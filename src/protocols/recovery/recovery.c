/*   SPARE -chosen-> RESTORING -restored-> GATHERING -children READY-> REPORTED -RESUME-> RUNNING
 *
 * The next view leads from each phase back to RESTORING, or to OUT. */
#include "protocols/recovery/recovery.h"

#include <string.h>

void rc_init(rc *core, uint32_t count, uint32_t ranks, uint32_t self)
{
    *core = (rc){.self = self,
                 .process = self < count ? self : RC_NONE,
                 .phase = self < count ? RC_RUNNING : RC_SPARE,
                 .current = {.count = count, .ranks = ranks},
                 .lost = RC_NONE};
}

/* ---------------------------------------------------------------- the leader */

/* The process that must move because of this suspect, or RC_NONE. */
static uint32_t lost_with(const rc *core, const rc_view *view, uint32_t suspect)
{
    return suspect == core->self ? RC_NONE : rc_carried(view, suspect);
}

static uint32_t lowest_lost(const rc *core, const rc_survey *survey)
{
    uint32_t lowest = RC_NONE;

    for (uint32_t i = 0; i < survey->suspect_count; i++) {
        const uint32_t process = lost_with(core, &core->current, survey->suspects[i]);

        lowest = process < lowest ? process : lowest;
    }
    return lowest;
}

static bool is_available(const rc *core, const rc_survey *survey, uint32_t rank)
{
    for (uint32_t i = 0; i < survey->suspect_count; i++) {
        if (survey->suspects[i] == rank && rank != core->self) {
            return false;
        }
    }
    return rc_is_spare(&core->current, rank);
}

/* Returns false if there are too few spares. */
static bool move_suspects(const rc *core, const rc_survey *survey, rc_view *view)
{
    uint32_t spare = view->count;

    for (uint32_t i = 0; i < survey->suspect_count; i++) {
        const uint32_t process = lost_with(core, view, survey->suspects[i]);

        if (process == RC_NONE) {
            continue;
        }
        while (spare < view->ranks && !is_available(core, survey, spare)) {
            spare++;
        }
        if (spare == view->ranks || view->move_count == survey->capacity) {
            return false;
        }
        view->moves[view->move_count++] = (rc_move){.process = process, .rank = spare++, .view = view->number};
    }
    return true;
}

static rc_obstacle build_proposal(const rc *core, const rc_survey *survey, rc_view *view)
{
    *view = core->current;
    view->number++;
    view->proposer = core->self;
    if (core->committed > view->snapshot || core->voided != 0) {
        view->snapshot = core->committed;
    }
    if (view->snapshot == 0) {
        return RC_NO_SNAPSHOT;
    }
    view->moves = survey->moves;
    for (uint32_t i = 0; i < view->move_count; i++) {
        view->moves[i] = core->current.moves[i];
    }
    return move_suspects(core, survey, view) ? RC_NO_OBSTACLE : RC_NO_SPARE;
}

static void take_survey(rc *core, const rc_survey *survey, rc_output *out)
{
    if (!core->leads || core->phase == RC_OUT) {
        return;
    }
    core->lost = lowest_lost(core, survey);
    if (core->lost == RC_NONE && core->voided == 0) {
        core->has_reported_obstacle = false;
        return;
    }
    if (core->is_proposing || !(survey->has_begun || core->current.number > 0)) {
        return;
    }
    const rc_obstacle obstacle = build_proposal(core, survey, &out->proposal);

    if (obstacle == RC_NO_OBSTACLE) {
        core->is_proposing = true;
        out->propose = true;
    } else if (!core->has_reported_obstacle) {
        core->has_reported_obstacle = true;
        out->obstacle = obstacle;
    }
}

static void take_void(rc *core, uint64_t number, uint64_t older)
{
    if (number == core->current.snapshot && older != 0 && older < number) {
        core->voided = number;
        core->committed = core->committed == number ? older : core->committed;
    }
}

/* ---------------------------------------------------------------- views */

static void install(rc *core, const rc_view *view, rc_output *out)
{
    if (view->number <= core->current.number || core->phase == RC_OUT) {
        return;
    }
    /* A newer snapshot that this rank knows of may have become void, also in a view that it skips. */
    if (view->number > core->current.number + 1 || view->snapshot < core->current.snapshot ||
        view->snapshot > core->committed) {
        core->committed = view->snapshot;
    }
    core->current = *view;
    core->process = rc_carried(view, core->self);
    core->voided = 0;
    core->lost = RC_NONE;
    core->is_proposing = core->has_reported_obstacle = false;
    out->install = true;
    if (rc_is_out(view, core->self)) {
        core->phase = RC_OUT;
        out->fenced = true;
    } else {
        core->phase = core->process == RC_NONE ? RC_SPARE : RC_RESTORING;
    }
}

/* ---------------------------------------------------------------- the two waves */

static spanning_range subtree_of(const rc *core)
{
    const spanning_tree tree = spanning_of(core->current.count);

    return (spanning_range){core->process, spanning_end(&tree, core->process)};
}

/* Keeps the sources of the lowest processes. */
static void add_source(rc_message *sum, rc_source source)
{
    uint32_t at = sum->source_count;

    if (at < RC_SOURCES_MAX) {
        sum->source_count++;
    }
    for (; at > 0 && sum->sources[at - 1].process > source.process; at--) {
        if (at < RC_SOURCES_MAX) {
            sum->sources[at] = sum->sources[at - 1];
        }
    }
    if (at < RC_SOURCES_MAX) {
        sum->sources[at] = source;
    }
}

/* A child may report before this rank has the view, or knows which process it will carry. A report
 * for a newer view shows that the older one is obsolete. */
static void gather(rc *core, const rc_message *report)
{
    rc_message *sum = &core->gathered;

    if (report->view < sum->view) {
        return;
    }
    if (report->view > sum->view) {
        *sum = (rc_message){.kind = RC_READY, .view = report->view};
    }
    sum->restored += report->restored;
    sum->resumed = report->resumed > sum->resumed ? report->resumed : sum->resumed;
    sum->latest = report->latest > sum->latest ? report->latest : sum->latest;
    for (uint32_t i = 0; i < report->source_count && i < RC_SOURCES_MAX; i++) {
        add_source(sum, report->sources[i]);
    }
}

static void resume(rc *core, const rc_message *all, rc_output *out)
{
    const spanning_range subtree = subtree_of(core);

    core->phase = RC_RUNNING;
    core->resumed = core->current.number;
    out->resume = true;
    out->message = *all;
    out->message.kind = RC_RESUME;
    for (uint32_t i = 0; i < SPANNING_FANOUT; i++) {
        const spanning_range branch = spanning_branch(subtree, SPANNING_FANOUT, i);

        if (branch.begin != branch.end) {
            out->receivers[out->receiver_count++] = branch.begin;
        }
    }
}

static void report_if_complete(rc *core, rc_output *out)
{
    if (core->phase != RC_GATHERING || core->gathered.view != core->current.number) {
        return;
    }
    const spanning_tree tree = spanning_of(core->current.count);
    const spanning_range subtree = subtree_of(core);

    if (core->gathered.restored < subtree.end - subtree.begin) {
        return;
    }
    if (core->process == 0) {
        resume(core, &core->gathered, out);
        return;
    }
    core->phase = RC_REPORTED;
    out->message = core->gathered;
    out->receivers[out->receiver_count++] = spanning_parent(&tree, core->process);
}

static void take_restored(rc *core, const rc_event *event, rc_output *out)
{
    if (core->phase != RC_RESTORING || event->number != core->current.number) {
        return;
    }
    const rc_message own = {.view = core->current.number,
                            .restored = 1,
                            .resumed = core->resumed,
                            .latest = event->latest,
                            .source_count = core->self != core->process && core->resumed == 0,
                            .sources = {{core->process, event->source}}};

    core->phase = RC_GATHERING;
    gather(core, &own);
    report_if_complete(core, out);
}

static void take_message(rc *core, const rc_message *message, rc_output *out)
{
    if (message->kind == RC_READY) {
        gather(core, message);
        report_if_complete(core, out);
    } else if (message->kind == RC_RESUME && message->view == core->current.number && core->phase == RC_REPORTED) {
        resume(core, message, out);
    }
}

void rc_step(rc *core, const rc_event *event, rc_output *out)
{
    memset(out, 0, sizeof *out);
    switch (event->kind) {
    case RC_LEADS:
        core->leads = event->yes;
        if (!event->yes) {
            core->is_proposing = false;
            core->lost = RC_NONE;
        }
        break;
    case RC_COMMITTED:
        if (event->number > core->committed && event->number != core->voided) {
            core->committed = event->number;
        }
        break;
    case RC_VOID:
        take_void(core, event->number, event->older);
        break;
    case RC_SURVEY:
        take_survey(core, event->survey, out);
        break;
    case RC_ANSWERED:
        core->is_proposing = false;
        break;
    case RC_CHOSEN:
        install(core, event->view, out);
        break;
    case RC_RESTORED:
        take_restored(core, event, out);
        break;
    case RC_MESSAGE:
        take_message(core, event->message, out);
        break;
    }
}

const rc_view *rc_current(const rc *core)
{
    return &core->current;
}

uint32_t rc_process(const rc *core)
{
    return core->process;
}

uint32_t rc_lost(const rc *core)
{
    return core->lost;
}

bool rc_running(const rc *core)
{
    return core->phase == RC_RUNNING;
}

static const char *broken_invariant(const rc *core)
{
    if (!rc_view_is_sound(&core->current)) {
        return "R1: the view is not sound";
    }
    if ((core->phase == RC_OUT) != rc_is_out(&core->current, core->self) ||
        (core->phase == RC_SPARE) != rc_is_spare(&core->current, core->self) ||
        core->process != rc_carried(&core->current, core->self)) {
        return "R2: the rank's role is not that of the view";
    }
    if (core->process == RC_NONE || core->current.number == 0 || core->gathered.view > core->current.number) {
        return NULL;
    }
    const spanning_range subtree = subtree_of(core);
    const uint32_t restored = core->gathered.view == core->current.number ? core->gathered.restored : 0;

    if (restored > subtree.end - subtree.begin) {
        return "R3: more processes are ready than the subtree has";
    }
    if ((core->phase == RC_REPORTED || core->phase == RC_RUNNING) && restored < subtree.end - subtree.begin) {
        return "R4: the rank reports or resumes before its subtree is ready";
    }
    return NULL;
}

bool rc_check(const rc *core, const char **broken)
{
    const char *name = broken_invariant(core);

    if (broken != NULL) {
        *broken = name;
    }
    return name == NULL;
}
