#include "transparent/companion/streams/parts.h"

#include "foundation/base/checksum.h"
#include "foundation/os/detour.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/given.h"
#include "foundation/os/notify.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/requests/news.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <math.h>
#include <string.h>
#include <unistd.h>

/* Less than the silence after which a rank is replaced. */
#define FENCE_SECONDS 0.04

#define DROP_BYTES ((uint64_t)512 << 10) /* fewer are not worth a sync */
/* Between two looks at the supervisor's progress. */
#define PAUSE_SECONDS_MIN 0.005
#define PAUSE_SECONDS_MAX 1.0
#define PAUSE_SHARE       0.1

#define TERMINAL_BYTES 8192
#define WIDE_PIPES_MAX 8 /* in a job; by default Linux allows a user 64 of that size */

const char *outlet_name(const stream_outlet *o)
{
    return o->file.is_errors ? "standard error" : "standard output";
}

int outlet_given(const stream_outlet *o)
{
    return cairn_given_fd(o->file.is_errors ? STDERR_FILENO : STDOUT_FILENO);
}

static bool open_file(stream_outlet *o, cairn_error *error)
{
    if (o->file.fd < 0 && (o->file.fd = cairn_detour_open(
                               o->file.path, (o->mirror.is_on ? O_RDWR : O_WRONLY) | O_CREAT | O_CLOEXEC, 0600)) < 0) {
        stream_fail(error, o->file.path, "open");
    }
    return o->file.fd >= 0;
}

/* Without spares only a supervisor replaces a companion, and one on this host kills it first. */
static bool is_near(void)
{
    return !cairn_config_is_set(CONFIG_SPARES) && cairn_news_is_trusted();
}

/* A companion that was taken for dead, and has been replaced, must not write to the file. */
static bool owns_file(stream_outlet *o, cairn_error *error)
{
    const double now = cairn_monotonic();
    cairn_output_rollback newest;

    if (now - o->fenced_at > FENCE_SECONDS && !is_near() &&
        cairn_output_read_rollback(o->file.directory, o->file.rank, &newest, error) == CAIRN_OK) {
        o->fenced_at = now;
        if (newest.epoch != o->file.epoch) {
            (void)cairn_fail(error, CAIRN_E_PEER, "another process has replaced rank %u", o->file.rank);
        }
    }
    return error->status == CAIRN_OK;
}

void outlet_begin(stream_outlet *o, cairn_output_position from, bool is_repeated, bool may_be_terminal,
                  cairn_error *error)
{
    stream_disconnect(&o->connection);
    o->has_ended = false;
    o->written = from;
    o->spool = (cairn_spool){.peers = o->spool.peers};
    o->backlog_since = o->read_at = 0;
    if (is_repeated && o->is_merged && o->repeat == NULL) {
        o->repeat = repeat_begin(&o->file, error);
    }
    if (o->mirror.is_on && error->status == CAIRN_OK && open_file(o, error)) {
        patches_prepare_rollback(o, error);
    }
    if ((is_repeated || o->file.fd >= 0) && error->status == CAIRN_OK && open_file(o, error)) {
        (void)cairn_output_roll_back(&o->file, &o->written, error);
        o->owes_notice = o->written.bytes > 0;
        o->spool.start = cairn_output_read_start(o->file.directory, o->file.rank).bytes;
    }
    if (o->mirror.is_on && error->status == CAIRN_OK) {
        mirror_connect(o, error);
        return;
    }
    if (stream_open_socket(&o->connection, outlet_given(o))) {
        o->capacity = TERMINAL_BYTES;
        return;
    }
    if (may_be_terminal && stream_open_terminal(&o->connection)) {
        o->capacity = TERMINAL_BYTES;
        return;
    }
    stream_open_pipe(&o->connection, false, error);
    const int capacity = fcntl(o->connection.ours, F_GETPIPE_SZ);

    o->capacity = capacity > 0 ? (size_t)capacity : PIPE_BUF;
}

/* A program that prints fast can then continue while its output is being stored. */
static void widen_pipe(stream_outlet *o)
{
    if (o->capacity < STREAM_HELD_BYTES && o->file.rank < WIDE_PIPES_MAX &&
        fcntl(o->connection.ours, F_SETPIPE_SZ, (int)STREAM_HELD_BYTES) > 0) {
        o->capacity = STREAM_HELD_BYTES;
    }
}

static void look_for_bypass(stream_outlet *o, const char *chunk, size_t bytes)
{
    const size_t kept = CAIRN_BYPASS_SIGN_BYTES;
    const size_t head = bytes < kept ? bytes : kept;

    memcpy(o->seam + kept, chunk, head);
    if (cairn_shows_bypass(o->seam, kept + head) || cairn_shows_bypass(chunk, bytes)) {
        o->shows_bypass = true;
    }
    memmove(o->seam, bytes > kept ? chunk + bytes - kept : o->seam + head, kept);
}

/* Returns whether there was any output. */
static bool read_chunk(stream_outlet *o, cairn_error *error)
{
    const size_t before = o->held.bytes;
    char *const chunk = (char *)cairn_pack_extend(&o->held, STREAM_CHUNK_BYTES);
    ssize_t got = -1;

    o->held.bytes = before;
    for (bool is_due = chunk != NULL; is_due; is_due = got < 0 && errno == EINTR) {
        got = o->mirror.is_on ? mirror_read(o, chunk, error) : read(o->connection.ours, chunk, STREAM_CHUNK_BYTES);
    }
    if (chunk == NULL || (got < 0 && errno != EAGAIN)) {
        stream_fail(error, "the program's output", "read");
    }
    if (got == 0 && !o->mirror.is_on) { /* only a socket can end */
        cairn_close(&o->connection.ours);
    }
    if (got <= 0) {
        return false;
    }
    o->held.bytes += (size_t)got;
    look_for_bypass(o, chunk, (size_t)got);
    return true;
}

double outlet_read(stream_outlet *o, cairn_error *error)
{
    const size_t before = o->held.bytes;

    if (o->connection.ours < 0 || o->has_ended || error->status != CAIRN_OK) {
        return 0;
    }
    while (o->held.bytes < STREAM_HELD_BYTES && read_chunk(o, error)) {
        o->read_at = 0;
    }
    if (o->held.bytes >= STREAM_HELD_BYTES) {
        widen_pipe(o);
    }
    return (double)(o->held.bytes - before) / (double)o->capacity;
}

void outlet_store(stream_outlet *o, cairn_error *error)
{
    if (o->repeat != NULL) {
        repeat_take(o->repeat, &o->held);
    }
    const cairn_pack held = o->held;

    o->held.bytes = 0;
    if (held.bytes > 0 && error->status == CAIRN_OK && owns_file(o, error) && open_file(o, error) &&
        cairn_write_at(o->file.fd, held.data, held.bytes, o->written.bytes, o->file.path, error) == CAIRN_OK) {
        cairn_output_advance(&o->written, (const char *)held.data, held.bytes);
        o->owes_notice = true;
        o->needs_sync = true;
    }
}

double outlet_end_repeat(stream_outlet *o, double now, cairn_error *error)
{
    const cairn_pack unchecked = o->held;

    if (o->repeat == NULL || now < repeat_due(o->repeat)) {
        return o->repeat != NULL ? repeat_due(o->repeat) : (double)INFINITY;
    }
    o->held = (cairn_pack){0};
    repeat_end(o->repeat, &o->held, error);
    o->repeat = NULL;
    outlet_store(o, error);
    free(o->held.data);
    o->held = unchecked;
    return INFINITY;
}

/* The supervisor does not record its way through repeated lines, and needs only their hash. */
static cairn_output_position passed_on(const stream_outlet *o)
{
    const cairn_output_reader reader = cairn_output_read_shown(o->file.directory, o->file.rank);
    const uint64_t goes_back = CAIRN_READER_REPEATS | CAIRN_READER_RESTARTS | CAIRN_READER_IS_VOID;
    const bool skips_repeats = (reader.flags & goes_back) == 0;

    if (skips_repeats && !cairn_output_is_before(&reader.shown, &o->written)) {
        return o->written;
    }
    if (reader.epoch == o->file.epoch && reader.read.bytes <= o->written.bytes) {
        return reader.read;
    }
    return (cairn_output_position){0};
}

/* After a crash, the supervisor must not take itself to be behind the start. */
static bool sync_shown(const stream_outlet *o)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, o->file.directory, RUNDIR_SHOWN, 0, NULL);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    const bool is_synced = fd >= 0 && cairn_sync_descriptor(fd) == 0;

    cairn_close(&fd);
    return is_synced && cairn_sync_directory(o->file.directory, NULL) == CAIRN_OK;
}

static bool drop(stream_outlet *o, cairn_output_position end, cairn_error *error)
{
    /* The directory's mark keeps other ranks from repeating this. A step's output goes to DIR. */
    if (!cairn_config_is_set(CONFIG_STEP) && cairn_dropped_get(o->file.directory) < 0) {
        if (!cairn_dropped_set(o->file.directory, 0)) {
            return false;
        }
        cairn_notify(CAIRN_WARNING,
                     "the disk of the snapshots is nearly full, so Cairn keeps no copy of standard %s. If that goes "
                     "to a file, resume with >> and not with >",
                     o->file.is_errors ? "error" : "output");
    }
    bool may_drop = sync_shown(o);

    may_drop = may_drop && owns_file(o, error);
    may_drop = may_drop && cairn_output_note_start(&o->file, end);
    if (may_drop) {
        cairn_spool_drop(&o->spool, o->file.path, end.bytes);
        proxy_drop(o);
    }
    return may_drop;
}

/* A link leads to the user's own file, which nobody passes on. Patches of a proxy reach that file
 * only by way of the whole copy. */
static bool must_stay(const stream_outlet *o)
{
    const bool is_patched = mirror_has_proxy(o) && mirror_is_patched(o);
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, o->file.directory, RUNDIR_OWED, 0, NULL);
    return is_patched || access(path, F_OK) == 0 || readlink(o->file.path, &(char){0}, 1) > 0;
}

static double let_flow(stream_outlet *o)
{
    o->backlog_since = o->read_at = 0;
    return cairn_spool_due(&o->spool, o->written.bytes);
}

/* The program waits for a slow reader, as it would without Cairn. In case the supervisor has only
 * failed to record its progress, some output is taken each time that the wait has doubled. */
double outlet_give_way(stream_outlet *o, cairn_error *error)
{
    const double now = cairn_monotonic();

    if (o->backlog_since > 0) {
        o->spool.next_look = 0;
    }
    if (now < cairn_spool_due(&o->spool, o->written.bytes)) {
        return let_flow(o);
    }
    const bool must_shrink = cairn_spool_must_shrink(&o->spool, o->file.path, o->written.bytes);

    if (cairn_spool_can_pass(&o->spool, o->written.bytes) || must_stay(o)) {
        return let_flow(o);
    }
    const cairn_output_position passed = passed_on(o);

    /* Nobody drops anything after the program's end, so what is left by then must fit twice. */
    if (!must_shrink && cairn_spool_can_pass(&o->spool, o->written.bytes - passed.bytes)) {
        return let_flow(o);
    }
    if (must_shrink && passed.bytes >= o->spool.start + DROP_BYTES) {
        if (!drop(o, passed, error)) { /* waiting would not help */
            o->spool.next_look = now + PAUSE_SECONDS_MAX;
            return let_flow(o);
        }
        o->backlog_since = 0;
        o->read_at = now + PAUSE_SECONDS_MIN;
        return now;
    }
    if (o->backlog_since <= 0 || o->read_at <= 0) {
        o->backlog_since = o->backlog_since > 0 ? o->backlog_since : now;
        o->read_at = now + fmax(now - o->backlog_since, PAUSE_SECONDS_MAX);
    }
    return now + fmin(fmax(PAUSE_SHARE * (now - o->backlog_since), PAUSE_SECONDS_MIN), PAUSE_SECONDS_MAX);
}

/* Ctrl-C ends the reader too, and the program must then live until its snapshot. Only the supervisor
 * knows which case it is. */
double outlet_follow_reader(stream_outlet *o)
{
    char path[CAIRN_PATH_BYTES];

    if (!o->has_lost_reader || o->has_ended || o->connection.ours < 0) {
        return INFINITY;
    }
    (void)cairn_rundir_child(path, o->file.directory, RUNDIR_UNREAD, 0, NULL);
    if (unlink(path) != 0) {
        return cairn_monotonic() + PAUSE_SECONDS_MIN;
    }
    cairn_close(&o->connection.ours);
    return INFINITY;
}

void outlet_note_synced(stream_outlet *o, cairn_output_position synced, cairn_error *error)
{
    if (owns_file(o, error)) {
        cairn_output_note_synced(&o->file, synced);
    }
}

void outlet_flush(stream_outlet *o, cairn_error *error)
{
    if (!cairn_output_flush(&o->file)) {
        stream_fail(error, o->file.path, "write");
    }
}

void outlet_notify(stream_outlet *o, cairn_error *error)
{
    outlet_flush(o, error);
    o->notified_at = cairn_monotonic();
    o->file.is_near = is_near();
    o->owes_notice = !cairn_output_notify(&o->file, STDOUT_FILENO);
}

void outlet_write_checked(const stream_outlet *o, cairn_rundir_entry entry, cairn_pack *data, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    if (error->status != CAIRN_OK) {
        return;
    }
    (void)cairn_rundir_child(path, o->file.directory, entry, 0, NULL);
    cairn_pack_u64(data, cairn_digest_of(data->data, data->bytes).low);
    if (!cairn_pack_ok(data)) {
        (void)cairn_fail_errno(error, ENOMEM, path, "write");
        return;
    }
    (void)cairn_replace_file(path, data->data, data->bytes, error);
}

char *outlet_read_checked(const stream_outlet *o, cairn_rundir_entry entry, size_t *bytes, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char *data = NULL;
    size_t size = 0;

    (void)cairn_rundir_child(path, o->file.directory, entry, 0, NULL);
    if (access(path, F_OK) != 0 || cairn_file_read(path, SIZE_MAX, &data, &size, error) != CAIRN_OK) {
        return NULL;
    }
    *bytes = size - stream_least(size, sizeof(uint64_t));
    cairn_unpack checksum = {.data = (uint8_t *)data, .bytes = size, .at = *bytes};

    if (cairn_unpack_u64(&checksum) != cairn_digest_of(data, *bytes).low) {
        (void)cairn_fail(error, CAIRN_E_CORRUPT, "%s is damaged", path);
        free(data);
        return NULL;
    }
    return data;
}

void outlet_close(stream_outlet *o)
{
    repeat_free(o->repeat);
    stream_disconnect(&o->connection);
    cairn_direct_close(&o->mirror.record);
    cairn_close(&o->mirror.progress);
    free(o->mirror.loaded.data);
    free(o->held.data);
    cairn_close(&o->file.fd);
}
