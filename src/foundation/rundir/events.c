#include "foundation/rundir/events.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/format.h"
#include "foundation/os/file.h"
#include "foundation/os/line_log.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>

#define FILE_BYTES_MAX ((size_t)1 << 30)
#define SECONDS_MAX    1e11 /* for times and durations: until the year 5138 */

const char *const cairn_run_event_names[] = {"start", "launch", "computing", "snapshot", "progress",  "failure",
                                             "stop",  "end",    "went_back", "branched", "fell_back", "went_on"};
const char *const cairn_run_state_names[] = {"running", "stopped", "failed", "finished"};
const char *const cairn_run_recovery_names[] = {"none", "relaunch", "in_place", "survived"};
const char *const cairn_run_level_names[] = {"shared", "local", "memory"};
const char *const cairn_run_transfer_names[] = {"none", "saving", "checking", "restoring", "rollback"};

typedef struct member {
    const char *name;
    size_t offset;
} member;

/* clang-format off */
#define MEMBER(name) {#name, offsetof(cairn_run_event, name)}
/* clang-format on */
static const member reals[] = {MEMBER(time), MEMBER(duration), MEMBER(pause),        MEMBER(left),
                               MEMBER(next), MEMBER(cost),     MEMBER(transfer.left)};
static const member integers[] = {MEMBER(launch),        MEMBER(ranks),         MEMBER(spares),
                                  MEMBER(hosts),         MEMBER(snapshot),      MEMBER(count),
                                  MEMBER(done),          MEMBER(total),         MEMBER(exit_status),
                                  MEMBER(job),           MEMBER(bytes),         MEMBER(transfer.snapshot),
                                  MEMBER(transfer.done), MEMBER(transfer.total)};

/* ---------------------------------------------------------------- lists */

/* Texts end up in JSON and on terminals. */
static char *printable_copy(const char *text)
{
    json_t *const string = json_string(text);
    char *const copy = strdup(text);

    for (unsigned char *c = (unsigned char *)copy; c != NULL && *c != '\0'; c++) {
        if (*c < ' ' || *c == 0x7f || (*c > 0x7f && string == NULL)) {
            *c = '?';
        }
    }
    json_decref(string);
    return copy;
}

bool cairn_run_events_add(cairn_run_events *events, const cairn_run_event *event)
{
    const double earliest = events->count > 0 ? events->of[events->count - 1].time : 0;
    cairn_run_event copy = *event;

    copy.time = event->time > 0 ? event->time : (double)cairn_wall_ms() / 1000;
    copy.time = copy.time > earliest ? copy.time : earliest;
    if (!CAIRN_RESERVE(events->of, events->capacity, events->count + 1)) {
        return false;
    }
    copy.text = copy.text != NULL && copy.text[0] != '\0' ? printable_copy(copy.text) : NULL;
    copy.warning = copy.warning != NULL && copy.warning[0] != '\0' ? printable_copy(copy.warning) : NULL;
    copy.message = copy.message != NULL ? printable_copy(copy.message) : NULL;
    events->of[events->count++] = copy;
    return true;
}

void cairn_run_event_release(const cairn_run_event *event)
{
    char *strings[3];

    memcpy((void *)&strings[0], (const void *)&event->text, sizeof strings[0]);
    memcpy((void *)&strings[1], (const void *)&event->message, sizeof strings[1]);
    memcpy((void *)&strings[2], (const void *)&event->warning, sizeof strings[2]);
    for (size_t i = 0; i < CAIRN_COUNT_OF(strings); i++) {
        free(strings[i]);
    }
}

void cairn_run_events_free(cairn_run_events *events)
{
    for (size_t i = 0; i < events->count; i++) {
        cairn_run_event_release(&events->of[i]);
    }
    free(events->of);
    *events = (cairn_run_events){0};
}

const cairn_run_event *cairn_run_events_last(const cairn_run_events *events, cairn_run_event_kind kind)
{
    for (size_t i = events->count; i-- > 0;) {
        if (events->of[i].kind == kind) {
            return &events->of[i];
        }
    }
    return NULL;
}

void cairn_run_events_conclude(cairn_run_events *events)
{
    if (events->count == 0 || events->of[events->count - 1].kind == RUN_EVENT_END) {
        return;
    }
    const cairn_run_event *const start = cairn_run_events_last(events, RUN_EVENT_START);
    const cairn_run_event *const launch = cairn_run_events_last(events, RUN_EVENT_LAUNCH);
    const double time = events->of[events->count - 1].time;
    char cause[400];

    (void)snprintf(cause, sizeof cause, "cairn (%.300s) was killed, or its host has failed",
                   start != NULL && start->text != NULL ? start->text : "unknown process");
    (void)cairn_run_events_add(events, &(cairn_run_event){.kind = RUN_EVENT_FAILURE,
                                                          .time = time,
                                                          .launch = launch != NULL ? launch->launch : 0,
                                                          .text = cause});
    (void)cairn_run_events_add(
        events, &(cairn_run_event){.kind = RUN_EVENT_END, .time = time, .state = RUN_FAILED, .text = cause});
}

/* ---------------------------------------------------------------- lines */

static json_t *integer(uint64_t value)
{
    return json_integer(value < INT64_MAX ? (json_int_t)value : INT64_MAX);
}

static void put_text(json_t *object, const char *name, bool is_wanted, const char *text)
{
    if (is_wanted) {
        (void)json_object_set_new(object, name, json_string(text));
    }
}

json_t *cairn_run_event_json(const cairn_run_event *event)
{
    json_t *const object = json_pack("{s:s}", "event", cairn_run_event_names[event->kind]);

    for (size_t i = 0; i < CAIRN_COUNT_OF(reals); i++) {
        double value;

        memcpy(&value, (const char *)event + reals[i].offset, sizeof value);
        if (value > 0 && value < SECONDS_MAX) {
            (void)json_object_set_new(object, reals[i].name, json_real((double)(uint64_t)((value * 1e6) + 0.5) / 1e6));
        }
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(integers); i++) {
        uint64_t value;

        memcpy(&value, (const char *)event + integers[i].offset, sizeof value);
        if (value > 0) {
            (void)json_object_set_new(object, integers[i].name, integer(value));
        }
    }
    if (event->steps > 0) {
        (void)json_object_set_new(object, "step", integer(event->steps - 1));
    }
    put_text(object, "state", event->kind == RUN_EVENT_END, cairn_run_state_names[event->state]);
    put_text(object, "recovery", event->kind == RUN_EVENT_FAILURE, cairn_run_recovery_names[event->recovery]);
    put_text(object, "level", event->level != RUN_LEVEL_SHARED, cairn_run_level_names[event->level]);
    put_text(object, "transfer", event->transfer.kind != RUN_TRANSFER_NONE,
             cairn_run_transfer_names[event->transfer.kind]);
    put_text(object, "text", event->text != NULL, event->text);
    put_text(object, "warning", event->warning != NULL, event->warning);
    put_text(object, "message", event->message != NULL, event->message);
    return object;
}

/* Returns the index of the member's value among `names`, or `fallback`. */
static unsigned take_choice(const json_t *object, const char *name, const char *const *names, unsigned count,
                            unsigned fallback)
{
    const char *const value = json_string_value(json_object_get(object, name));

    for (unsigned i = 0; value != NULL && i < count; i++) {
        if (strcmp(value, names[i]) == 0) {
            return i;
        }
    }
    return fallback;
}

/* The event borrows its strings. Returns false if the object is no event. */
static bool take_event(const json_t *object, cairn_run_event *event)
{
    const json_t *const step = json_object_get(object, "step");

    *event = (cairn_run_event){
        .kind = take_choice(object, "event", cairn_run_event_names, RUN_EVENT_KINDS, RUN_EVENT_KINDS),
        .state = take_choice(object, "state", cairn_run_state_names, RUN_STATES, RUN_RUNNING),
        .recovery = take_choice(object, "recovery", cairn_run_recovery_names, RUN_RECOVERIES, RUN_RECOVERY_NONE),
        .level = take_choice(object, "level", cairn_run_level_names, RUN_LEVELS, RUN_LEVEL_SHARED),
        .transfer.kind =
            take_choice(object, "transfer", cairn_run_transfer_names, RUN_TRANSFER_KINDS, RUN_TRANSFER_NONE),
        .steps = json_is_integer(step) && json_integer_value(step) >= 0 ? (uint64_t)json_integer_value(step) + 1 : 0,
        .text = json_string_value(json_object_get(object, "text")),
        .warning = json_string_value(json_object_get(object, "warning")),
        .message = json_string_value(json_object_get(object, "message"))};
    for (size_t i = 0; i < CAIRN_COUNT_OF(reals); i++) {
        const double value = json_number_value(json_object_get(object, reals[i].name));

        if (value < 0 || value >= SECONDS_MAX) {
            return false;
        }
        memcpy((char *)event + reals[i].offset, &value, sizeof value);
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(integers); i++) {
        const int64_t value = json_integer_value(json_object_get(object, integers[i].name));

        if (value < 0) {
            return false;
        }
        memcpy((char *)event + integers[i].offset, &value, sizeof value);
    }
    return event->kind != RUN_EVENT_KINDS && event->time > 0 && event->exit_status <= UINT8_MAX &&
           (event->kind != RUN_EVENT_END || event->state != RUN_RUNNING);
}

/* ---------------------------------------------------------------- files */

typedef struct lines {
    char path[CAIRN_PATH_BYTES];
    cairn_lines text;
} lines;

/* It does not block on a FIFO of this name. */
static cairn_status load(lines *file, const char *dir, cairn_rundir_entry entry, cairn_error *error)
{
    struct stat found;

    (void)cairn_rundir_path(file->path, dir, entry, NULL);
    int fd = open(file->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) {
        return cairn_fail_errno(error, errno, file->path, "open");
    }
    const cairn_status status =
        fstat(fd, &found) == 0 && S_ISREG(found.st_mode) && (size_t)found.st_size <= FILE_BYTES_MAX
            ? cairn_file_read_fd(fd, file->path, FILE_BYTES_MAX, &file->text.data, &file->text.bytes, error)
            : cairn_fail(error, CAIRN_E_CORRUPT, "%s: not a file that Cairn wrote", file->path);
    cairn_close(&fd);
    return status;
}

/* Returns NULL for a damaged line. After a crash, a file may have zeros in place of lost lines. */
static json_t *parse_line(const cairn_lines *text)
{
    const char *begin = text->data + text->begin;
    const char *const end = text->data + text->end;
    const char *const zero = memrchr(begin, '\0', (size_t)(end - begin));

    begin = zero != NULL ? zero + 1 : begin;
    return json_loadb(begin, (size_t)(end - begin), 0, NULL);
}

static cairn_status check_header(lines *file, const char *run_id, cairn_error *error)
{
    json_t *const header = cairn_lines_next(&file->text) ? parse_line(&file->text) : NULL;
    const json_int_t format = json_integer_value(json_object_get(header, "format"));
    const char *const run = json_string_value(json_object_get(header, "run"));
    cairn_status status = cairn_format_check(file->path, format > 0 ? (uint64_t)format : 0, CAIRN_EVENTS_FORMAT, error);

    if (status == CAIRN_OK && (format < 1 || run == NULL)) {
        status = cairn_fail(error, CAIRN_E_CORRUPT, "%s: the first line is damaged", file->path);
    } else if (status == CAIRN_OK && strcmp(run, run_id) != 0) {
        status = cairn_fail(error, CAIRN_E_NOT_FOUND, "%s: of another run", file->path);
    }
    json_decref(header);
    return status;
}

/* Adds the events that are later than `after`. */
static cairn_status add_lines(cairn_run_events *events, lines *file, double after, cairn_error *error)
{
    bool has_memory = true;

    while (has_memory && cairn_lines_next(&file->text)) {
        json_t *const object = parse_line(&file->text);
        cairn_run_event event;

        has_memory = !take_event(object, &event) || event.time <= after || cairn_run_events_add(events, &event);
        json_decref(object);
    }
    return has_memory ? CAIRN_OK : cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", file->path);
}

/* The event of RUNDIR_ALIVE is not outdated by what has happened within its launch. */
static double outdated_until(const cairn_run_events *events)
{
    for (size_t i = events->count; i-- > 0;) {
        const cairn_run_event_kind kind = events->of[i].kind;

        if (kind == RUN_EVENT_START || kind == RUN_EVENT_LAUNCH || kind == RUN_EVENT_PROGRESS ||
            kind == RUN_EVENT_END) {
            return events->of[i].time;
        }
    }
    return 0;
}

cairn_status cairn_run_events_read(const char *dir, const char *run_id, cairn_run_events *events, cairn_error *error)
{
    lines alive = {.text = {0}};
    lines record = {.text = {0}};

    /* In this order, so that no event before that of RUNDIR_ALIVE is missed. */
    (void)load(&alive, dir, RUNDIR_ALIVE, NULL);
    cairn_status status = load(&record, dir, RUNDIR_EVENTS, error);

    *events = (cairn_run_events){0};
    status = status == CAIRN_OK ? check_header(&record, run_id, error) : status;
    status = status == CAIRN_OK ? add_lines(events, &record, 0, error) : status;
    events->stored = events->count;
    if (status == CAIRN_OK && alive.text.data != NULL && events->count > 0) {
        status = add_lines(events, &alive, outdated_until(events), error);
    }
    if (status != CAIRN_OK) {
        cairn_run_events_free(events);
    }
    free(alive.text.data);
    free(record.text.data);
    return status;
}
