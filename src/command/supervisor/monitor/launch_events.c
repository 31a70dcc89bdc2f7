#include "command/supervisor/monitor/launch_events.h"

#include "foundation/base/text.h"
#include "foundation/os/time.h"

#include <math.h>

#define HOSTS_NAMED 4

void cairn_launch_events_name_hosts(cairn_run_event *event, const cairn_nodelist *hosts,
                                    char text[CAIRN_HOST_NAMES_BYTES])
{
    text[0] = '\0';
    for (uint32_t i = 0; i < hosts->count && i < HOSTS_NAMED; i++) {
        (void)cairn_text_append(text, CAIRN_HOST_NAMES_BYTES, "%s%s", i > 0 ? ", " : "", hosts->names[i]);
    }
    if (hosts->count > HOSTS_NAMED) {
        (void)cairn_text_append(text, CAIRN_HOST_NAMES_BYTES, " and %u more", hosts->count - HOSTS_NAMED);
    }
    event->hosts = hosts->count;
    event->text = text;
}

static int by_host(const void *left, const void *right)
{
    return strverscmp(((const cairn_heartbeat *)left)->host, ((const cairn_heartbeat *)right)->host);
}

/* Reads the file of each host, so it is done only when the ranks begin to compute. */
static cairn_nodelist hosts_in_use(const cairn_launch_plan *plan)
{
    const cairn_heartbeats list = cairn_heartbeats_read(plan->options->dir, plan->number);
    cairn_nodelist hosts = {0};
    size_t count = 0;

    for (size_t i = 0; i < list.count; i++) {
        if (!cairn_heartbeats_is_replaced(&list, i)) {
            list.of[count++] = list.of[i];
        }
    }
    if (count > 1) {
        qsort(list.of, count, sizeof *list.of, by_host);
    }
    for (size_t i = 0; i < count; i++) {
        if (i == 0 || by_host(&list.of[i - 1], &list.of[i]) != 0) {
            (void)cairn_nodelist_add(&hosts, list.of[i].host);
        }
    }
    free(list.of);
    return hosts;
}

static void add_computing(cairn_launch_events_watch *watch, const cairn_launch_plan *plan, double time,
                          uint64_t snapshot)
{
    cairn_run_event event = {.kind = RUN_EVENT_COMPUTING, .time = time, .launch = plan->number, .snapshot = snapshot};
    cairn_nodelist hosts = hosts_in_use(plan);
    char names[CAIRN_HOST_NAMES_BYTES];

    cairn_launch_events_name_hosts(&event, &hosts, names);
    cairn_event_log_add(watch->log, &event);
    cairn_nodelist_free(&hosts);
    watch->is_computing = true;
    watch->snapshot = snapshot > watch->snapshot ? snapshot : watch->snapshot;
}

/* The ranks have printed this themselves. `process` is one of the `count` that were lost. */
static void add_loss(const cairn_launch_events_watch *watch, cairn_run_event event, uint32_t process, uint32_t count)
{
    char cause[64];

    if (count > 1) {
        (void)snprintf(cause, sizeof cause, "rank %u and %u more were lost", process, count - 1);
    } else {
        (void)snprintf(cause, sizeof cause, "rank %u was lost", process);
    }
    event.kind = RUN_EVENT_FAILURE;
    event.text = cause;
    cairn_event_log_add(watch->log, &event);
}

static void take_start(cairn_launch_events_watch *watch, const cairn_launch_plan *plan, const beat_start *start)
{
    if (start->at <= 0 || (watch->is_computing && start->view <= watch->view)) {
        return;
    }
    if (start->view > 0) {
        add_loss(watch,
                 (cairn_run_event){.time = start->failed_at + watch->offset,
                                   .launch = plan->number,
                                   .recovery = RUN_RECOVERY_IN_PLACE,
                                   .snapshot = start->snapshot},
                 start->first_replaced, start->replaced);
    }
    watch->view = start->view;
    add_computing(watch, plan, start->at + watch->offset, start->snapshot);
}

static void take_commits(cairn_launch_events_watch *watch, const launch_history *history)
{
    const beat_commits *const commits = &history->commits;
    const beat_commits *const before = &watch->seen.commits;

    if (commits->count > before->count) {
        const uint64_t written =
            history->written_bytes > watch->seen.written_bytes ? history->written_bytes - watch->seen.written_bytes : 0;

        cairn_event_log_add(watch->log, &(cairn_run_event){.kind = RUN_EVENT_SNAPSHOT,
                                                           .time = commits->at + watch->offset,
                                                           .snapshot = commits->number,
                                                           .steps = commits->steps,
                                                           .level = (cairn_run_level)(commits->level % RUN_LEVELS),
                                                           .count = commits->count - before->count,
                                                           .duration = commits->duration - before->duration,
                                                           .pause = commits->pause - before->pause,
                                                           .bytes = written});
        watch->snapshot = commits->number;
        watch->seen.commits = *commits;
    }
}

/* The root may have been killed before it could publish a commit. That came right after its last
 * publication, which is long ago if its host has frozen. */
static void add_unpublished(cairn_launch_events_watch *watch, uint64_t snapshot, bool has_root)
{
    const double time = has_root && watch->seen.now > 0 ? watch->seen.now + watch->offset : 0;

    if (watch->is_computing && snapshot > watch->snapshot) {
        watch->snapshot = snapshot;
        cairn_event_log_add(
            watch->log, &(cairn_run_event){.kind = RUN_EVENT_SNAPSHOT, .time = time, .snapshot = snapshot, .count = 1});
    }
}

static void take_history(cairn_launch_events_watch *watch, const cairn_launch_plan *plan, const launch_history *history)
{
    if (islessgreater(history->first.at, watch->seen.first.at)) { /* another process publishes now */
        add_unpublished(watch, history->first.snapshot, true);
        watch->seen = (launch_history){.now = 0};
    }
    if (!islessgreater(history->now, watch->seen.now)) {
        return;
    }
    watch->offset = ((double)cairn_wall_ms() / 1000) - history->now;
    take_start(watch, plan, &history->first);
    if (history->commits.at < history->latest.at) {
        take_commits(watch, history);
    }
    take_start(watch, plan, &history->latest);
    take_commits(watch, history);
    if (history->survived > watch->survived) {
        add_loss(watch, (cairn_run_event){.launch = plan->number, .recovery = RUN_RECOVERY_SURVIVED},
                 history->last_survived, history->survived - watch->survived);
        watch->survived = history->survived;
    }
    watch->seen = *history;
}

void cairn_launch_events_update(cairn_launch_events_watch *watch, const cairn_evidence *evidence, bool has_ended)
{
    const cairn_ranks *const ranks = &evidence->ranks;
    const bool is_published = ranks->published.report.all.ranks > 0;

    /* Such a program restarts from its own files, if at all, so a failure's cost is unknown. */
    if (evidence->plan->program->kind == CAIRN_PROGRAM_UNMODIFIED) {
        return;
    }
    if (is_published) {
        take_history(watch, evidence->plan, &ranks->published.history);
    }
    /* The root may not have published yet, and a job need not call cairn_restore. */
    if (!watch->is_computing && (ranks->summary.most_steps > 0 || ranks->summary.done > 0) &&
        (!is_published || (ranks->summary.most_steps > 1 && ranks->summary.fewest_steps > 1))) {
        add_computing(watch, evidence->plan, 0, watch->snapshot);
    }
    if (!is_published || has_ended) {
        add_unpublished(watch, ranks->newest_snapshot, is_published);
    }
}
