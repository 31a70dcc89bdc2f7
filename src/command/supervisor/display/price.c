#include "command/supervisor/display/price.h"

#include "foundation/base/duration.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/path.h"

#include <math.h>
#include <sys/stat.h>

typedef struct price {
    uint64_t snapshots, written;
    double paused;
    double seconds; /* from the first event that was counted to the last */
} price;

static price price_of(const cairn_run_events *events, double since)
{
    price sum = {0};
    double first = 0;

    for (size_t i = 0; i < events->count; i++) {
        const cairn_run_event *const event = &events->of[i];

        if (event->time >= since) {
            first = first > 0 ? first : event->time;
            sum.seconds = event->time - first;
            sum.snapshots += event->kind == RUN_EVENT_SNAPSHOT;
            sum.written += event->bytes;
            sum.paused += event->pause;
        }
    }
    return sum;
}

static price price_of_step(const char *step, double since)
{
    cairn_run_record *record = NULL;
    cairn_run_events events = {0};

    if (cairn_run_record_read(step, &record, NULL) == CAIRN_OK) {
        (void)cairn_run_events_read(step, record->run, &events, NULL);
    }
    const price found = price_of(&events, since);

    cairn_run_events_free(&events);
    cairn_run_record_free(record);
    return found;
}

/* Steps that run side by side are paused at the same time, so they count by their average. */
static void add_steps(price *sum, const char *dir, double since, double seconds)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t *numbers = NULL;
    size_t count = 0;
    price steps = {0};

    (void)cairn_rundir_path(path, dir, RUNDIR_STEPS, NULL);
    (void)cairn_rundir_list(path, RUNDIR_STEP, &numbers, &count, NULL);
    for (size_t i = 0; i < count; i++) {
        (void)cairn_rundir_numbered(path, dir, RUNDIR_STEP, numbers[i], NULL);
        const price one = price_of_step(path, since);

        sum->snapshots += one.snapshots;
        sum->written += one.written;
        steps.paused += one.paused;
        steps.seconds += one.seconds;
    }
    free(numbers);
    sum->paused += steps.seconds > seconds ? steps.paused * seconds / steps.seconds : steps.paused;
}

/* Incremental snapshots share files, so each link counts for its share. */
static uint64_t bytes_below(const char *directory)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t bytes = 0;
    struct stat file;

    CAIRN_DIR_EACH(entry, directory) {
        if (lstat(cairn_path_join(path, directory, entry.name), &file) == 0 && file.st_nlink > 0) {
            bytes += S_ISDIR(file.st_mode) ? bytes_below(path) : (uint64_t)file.st_blocks * S_BLKSIZE / file.st_nlink;
        }
    }
    return bytes;
}

/* DIR may hold the user's own files too. The rest of Cairn's are small. */
static uint64_t bytes_kept(const char *dir)
{
    char snapshots[CAIRN_PATH_BYTES];
    char transparent[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(snapshots, dir, RUNDIR_SNAPSHOTS, NULL);
    (void)cairn_rundir_path(transparent, dir, RUNDIR_TRANSPARENT, NULL);
    return bytes_below(snapshots) + bytes_below(transparent);
}

const char *cairn_price_text(char text[CAIRN_PRICE_TEXT_BYTES], const cairn_run *run, double seconds)
{
    const cairn_run_events *const events = &run->console->record.events;
    const cairn_run_event *const start = cairn_run_events_last(events, RUN_EVENT_START);
    const double since = start != NULL ? start->time : 0;
    char paused[CAIRN_DURATION_BYTES];
    char size[CAIRN_SIZE_TEXT_BYTES];
    price sum = price_of(events, since);

    if (run->options->script) {
        add_steps(&sum, run->options->dir, since, seconds);
    }
    (void)snprintf(text, CAIRN_PRICE_TEXT_BYTES, "Cairn ");
    if (sum.snapshots == 0) {
        (void)cairn_text_append(text, CAIRN_PRICE_TEXT_BYTES, "never paused the job and ");
    } else if (sum.paused > 0) { /* the first release reports no pauses, and no released one its bytes */
        (void)cairn_text_append(text, CAIRN_PRICE_TEXT_BYTES, "paused the job for %s (%.1f%%)%s",
                                cairn_format_duration(paused, sum.paused), 100 * fmin(sum.paused / seconds, 1),
                                sum.written > 0 ? ", " : " and ");
    }
    if (sum.written > 0) {
        (void)cairn_text_append(text, CAIRN_PRICE_TEXT_BYTES, "wrote %s and ", cairn_format_bytes(size, sum.written));
    }
    (void)cairn_text_append(text, CAIRN_PRICE_TEXT_BYTES, "keeps %s on disk",
                            cairn_format_bytes(size, bytes_kept(run->options->dir)));
    return text;
}
