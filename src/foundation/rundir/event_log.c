#include "foundation/rundir/event_log.h"

#include "foundation/base/array.h"
#include "foundation/base/checksum.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/line_log.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <math.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#define PULSE_SECONDS 1.0
#define IDLE_SECONDS  10.0 /* less than the timeout of the lease, after which readers have doubts */
#define ALIVE_BYTES   2048 /* within one page */
#define MERGE_AFTER   1000 /* snapshot events */
#define RECENT        200  /* events that are not merged */
#define PERIODS       300  /* of the run's time; each keeps a snapshot event */

/* ---------------------------------------------------------------- writing */

static void pack_line(cairn_pack *to, const cairn_run_event *event)
{
    json_t *const object = cairn_run_event_json(event);
    char *const line = json_dumps(object, JSON_COMPACT | JSON_REAL_PRECISION(15));

    cairn_pack_printf(to, "%s\n", line != NULL ? line : "");
    free(line);
    json_decref(object);
}

static bool may_write(const cairn_event_log *log)
{
    return log->dir != NULL && !cairn_lock_is_lost(log->lease);
}

/* A new record has nothing to lose, so the start of a run does not wait for the disk. */
static bool replace_unsynced(const char *path, const cairn_pack *text)
{
    char temporary[CAIRN_PATH_BYTES];

    (void)cairn_path_format(temporary, NULL, "%s.tmp", path);
    const int fd = open(temporary, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, CAIRN_FILE_MODE);
    const bool is_written = fd >= 0 && cairn_write_all(fd, text->data, text->bytes);
    if (fd >= 0 && close(fd) == 0 && is_written && rename(temporary, path) == 0) {
        return true;
    }
    (void)unlink(temporary);
    return false;
}

static bool rewrite(const cairn_event_log *log, const char *path)
{
    cairn_pack text = {0};

    cairn_pack_printf(&text, "{\"format\":%d,\"run\":\"%s\"}\n", CAIRN_EVENTS_FORMAT, log->run_id);
    for (size_t i = 0; i < log->events.count; i++) {
        pack_line(&text, &log->events.of[i]);
    }
    const bool is_done = cairn_pack_ok(&text) &&
                         (log->events.stored == 0 ? replace_unsynced(path, &text)
                                                  : cairn_replace_file(path, text.data, text.bytes, NULL) == CAIRN_OK);
    free(text.data);
    return is_done;
}

/* Writes all events that are not stored, or none. The file is closed each time, since only then
 * does NFS show the change to other hosts, or report a full disk. */
static bool append(cairn_event_log *log, const char *path)
{
    int fd = open(path, O_RDWR | O_APPEND | O_CLOEXEC | O_NONBLOCK);
    cairn_pack text = {0};
    struct stat file;

    if (fd < 0 || fstat(fd, &file) != 0 || file.st_size == 0) {
        log->needs_rewrite = true; /* it has been removed or emptied */
        cairn_close(&fd);
        return false;
    }
    for (size_t i = log->events.stored; i < log->events.count; i++) {
        pack_line(&text, &log->events.of[i]);
    }
    const bool is_written = cairn_pack_ok(&text) && cairn_line_log_append(fd, "\n", text.data, text.bytes);
    const bool is_done = close(fd) == 0 && is_written;
    free(text.data);
    if (!is_done && truncate(path, file.st_size) != 0) {
        log->needs_rewrite = true;
    }
    return is_done;
}

/* `prefers_rewrite`: events have been merged. Without space for a new file, the old one serves. */
static void store(cairn_event_log *log, bool prefers_rewrite)
{
    char path[CAIRN_PATH_BYTES];

    if (log->events.stored == log->events.count || !may_write(log)) {
        return;
    }
    (void)cairn_rundir_path(path, log->dir, RUNDIR_EVENTS, NULL);
    if ((prefers_rewrite && rewrite(log, path)) || (!log->needs_rewrite && append(log, path)) ||
        (log->needs_rewrite && rewrite(log, path))) {
        log->needs_rewrite = false;
        log->events.stored = log->events.count;
    }
}

static void write_alive(const cairn_event_log *log, cairn_run_event event)
{
    char path[CAIRN_PATH_BYTES];
    char line[ALIVE_BYTES];
    cairn_pack text = {0};

    event.message = NULL;
    pack_line(&text, &event);
    if (cairn_pack_ok(&text) && text.bytes < sizeof line && may_write(log)) {
        memset(line, ' ', sizeof line);
        memcpy(line, text.data, text.bytes - 1);
        line[sizeof line - 1] = '\n';
        (void)cairn_rundir_path(path, log->dir, RUNDIR_ALIVE, NULL);
        int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC | O_NONBLOCK, CAIRN_FILE_MODE);
        if (fd >= 0) {
            (void)cairn_write_at(fd, line, sizeof line, 0, path, NULL);
        }
        cairn_close(&fd);
    }
    free(text.data);
}

/* ---------------------------------------------------------------- merging */

/* The snapshots that the run has gone back to, highest first. The work that a failure has cost is
 * counted from their times, so they are not merged. */
typedef struct origins {
    uint64_t *numbers;
    size_t count;
} origins;

static origins find_origins(const cairn_run_events *events)
{
    origins found = {.numbers = calloc(events->count + 1, sizeof *found.numbers)};

    for (size_t i = 0; found.numbers != NULL && i < events->count; i++) {
        if (events->of[i].kind != RUN_EVENT_SNAPSHOT) {
            found.numbers[found.count++] = events->of[i].snapshot;
        }
    }
    if (found.numbers != NULL) {
        qsort(found.numbers, found.count, sizeof *found.numbers, cairn_descending_u64);
    }
    return found;
}

static bool may_merge(const cairn_run_event *event, const origins *kept)
{
    return event->kind == RUN_EVENT_SNAPSHOT && event->text == NULL && event->message == NULL &&
           bsearch(&event->snapshot, kept->numbers, kept->count, sizeof *kept->numbers, cairn_descending_u64) == NULL;
}

/* Merges neighbours within a period. An event that is stored is not merged with one that is not. */
static void merge_snapshots(cairn_run_events *events)
{
    const origins kept = find_origins(events);
    const double begin = events->of[0].time;
    const double period = ((events->of[events->count - 1].time - begin) / PERIODS) + 1e-3;
    const size_t stored = events->stored;
    size_t count = 1;

    if (kept.numbers == NULL) {
        return;
    }
    for (size_t i = 1; i < events->count; i++) {
        const cairn_run_event *const before = &events->of[count - 1];
        cairn_run_event event = events->of[i];

        if (i + RECENT < events->count && i != stored && may_merge(before, &kept) && may_merge(&event, &kept) &&
            (uint64_t)((before->time - begin) / period) == (uint64_t)((event.time - begin) / period)) {
            event.count += before->count;
            event.duration += before->duration;
            event.pause += before->pause;
            event.bytes += before->bytes;
            events->stored -= i < stored;
            count--;
        }
        events->of[count++] = event;
    }
    events->count = count;
    free(kept.numbers);
}

/* ---------------------------------------------------------------- the interface */

cairn_status cairn_event_log_open(cairn_event_log *log, const char *dir, const char *run_id, cairn_lock *lease,
                                  cairn_error *error)
{
    cairn_run_events all;
    const cairn_status status = cairn_run_events_read(dir, run_id, &all, error);

    if (status != CAIRN_OK && status != CAIRN_E_NOT_FOUND && status != CAIRN_E_CORRUPT) {
        return status;
    }
    cairn_run_events_conclude(&all);
    for (size_t i = 0; i < log->events.count; i++) {
        (void)cairn_run_events_add(&all, &log->events.of[i]);
    }
    cairn_run_events_free(&log->events);
    /* Each supervisor may take too few snapshots to reach MERGE_AFTER by itself. */
    *log = (cairn_event_log){
        .events = all, .dir = dir, .lease = lease, .needs_rewrite = status != CAIRN_OK, .unmerged = all.count};
    (void)snprintf(log->run_id, sizeof log->run_id, "%s", run_id);
    store(log, false);
    cairn_event_log_pulse(log, &(cairn_run_event){.kind = RUN_EVENT_PROGRESS});
    return CAIRN_OK;
}

void cairn_event_log_add(cairn_event_log *log, const cairn_run_event *event)
{
    if (!cairn_run_events_add(&log->events, event)) {
        return;
    }
    const bool merges = event->kind == RUN_EVENT_SNAPSHOT && ++log->unmerged >= MERGE_AFTER;
    if (merges) {
        log->unmerged = 0;
        merge_snapshots(&log->events);
    }
    store(log, merges);
    if (event->kind == RUN_EVENT_SNAPSHOT) { /* the progress is not to lag behind it */
        log->pulsed_at = 0;
    }
}

/* The pause doubles, so the record of a step that is killed young has at least half of its time. */
static bool is_renewal_due(cairn_look *renewals, double now)
{
    if (now - renewals->last < fmin(renewals->last - renewals->first, IDLE_SECONDS)) {
        return false;
    }
    renewals->first = renewals->first > 0 ? renewals->first : now;
    renewals->last = now;
    return true;
}

static bool is_idle(cairn_event_log *log, cairn_run_event progress)
{
    const uint64_t before = log->pulse_digest;
    cairn_pack text = {0};

    progress.time = progress.cost = 0;
    progress.next = progress.next > 0; /* these drift all the time */
    pack_line(&text, &progress);
    log->pulse_digest = cairn_digest_of(text.data, text.bytes).low;
    free(text.data);
    return log->pulse_digest == before && !is_renewal_due(&log->idle, log->pulsed_at);
}

void cairn_event_log_pulse(cairn_event_log *log, const cairn_run_event *progress)
{
    const double now = cairn_monotonic();
    cairn_run_event event = *progress;

    if (log->pulsed_at > 0 && now - log->pulsed_at < PULSE_SECONDS) {
        return;
    }
    log->pulsed_at = now;
    store(log, false);
    event.time = (double)cairn_wall_ms() / 1000;
    if (!log->is_of_step || !is_idle(log, event)) {
        write_alive(log, event);
    }
}

void cairn_event_log_close(cairn_event_log *log)
{
    store(log, false);
    if (log->events.count > 0) { /* otherwise a clock that was set back would make a pulse outlast the end */
        cairn_run_event last = log->events.of[log->events.count - 1];

        last.time += log->events.stored < log->events.count ? 1e-3 : 0; /* later than all that are stored */
        write_alive(log, last);
    }
    cairn_run_events_free(&log->events);
    *log = (cairn_event_log){.dir = NULL};
}
