/* An outlet whose program writes to a regular file: the user's own in the first launch, and a proxy
 * in DIR afterwards (docs/internals/direct-output.md).
 *
 * The file's growth is read like a pipe, so the rank's file is a copy of each byte as it first
 * appeared. The journal reports all other changes, and patches.c saves those. */
#include "transparent/companion/streams/parts.h"

#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/space.h"
#include "foundation/os/notify.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <sys/stat.h>
#include <unistd.h>

#define POLL_SECONDS  0.02
#define IDLE_SECONDS  1.0                 /* then the gate shuts, so that the next write wakes the thread */
#define ALLOWED_BYTES ((uint64_t)1 << 20) /* pass the gate after each stopped write */
#define BACKLOG_BYTES ((uint64_t)4 << 20)
#define FULL_BYTES    ((uint64_t)64 << 10) /* a disk may refuse a write although so many are free */

uint64_t mirror_base(const stream_outlet *o)
{
    return o->mirror.record.last[CAIRN_DIRECT_FILE].at;
}

/* On NFS, fstat would wait for the program's writes to reach the server. */
uint64_t mirror_end(const stream_outlet *o)
{
    const off_t size = lseek(o->connection.ours, 0, SEEK_END);

    return cairn_direct_place_of(&o->mirror.record, size > 0 ? (uint64_t)size : 0);
}

static uint64_t next_place(const stream_outlet *o)
{
    return mirror_base(o) + o->written.bytes + o->held.bytes;
}

static void note_once(stream_mirror *m, cairn_direct_kind kind, cairn_error *error)
{
    if (cairn_direct_is_on(&m->record) && !m->record.has[kind] && error->status == CAIRN_OK) {
        (void)cairn_direct_add(&m->record, kind, (cairn_direct_span){0}, error);
    }
}

/* ---------------------------------------------------------------- the beginning */

int mirror_reopen(int fd, int flags)
{
    char path[CAIRN_PATH_BYTES];

    return open(cairn_proc_path(path, getpid(), "fd/%d", fd), flags | O_CLOEXEC);
}

/* The program may overwrite what the file has beyond its position, so that is saved first. */
static void connect_file(stream_outlet *o, int given, cairn_error *error)
{
    o->connection = (stream_connection){mirror_reopen(given, O_RDONLY), fcntl(given, F_DUPFD_CLOEXEC, 0)};
    if (o->connection.ours < 0 || o->connection.theirs < 0) {
        stream_fail(error, outlet_name(o), "open");
        return;
    }
    patches_keep_preceding(o, error);
    o->mirror.announced = mirror_base(o) + o->mirror.record.last[CAIRN_DIRECT_FILE].bytes;
    while (outlet_read(o, error) > 0) {
        outlet_store(o, error);
    }
    if (o->written.bytes > 0 &&
        (fdatasync(o->file.fd) != 0 || cairn_sync_directory(o->file.directory, NULL) != CAIRN_OK)) {
        stream_fail(error, o->file.path, "sync");
    }
}

/* The proxy has no name, so it goes with the launch. An image may have mapped the file, and can
 * then be restored only from a descriptor that can read. */
static void connect_proxy(stream_outlet *o, cairn_error *error)
{
    const int mode = o->mirror.loaded.bytes > 0 ? O_RDWR : (int)o->mirror.record.last[CAIRN_DIRECT_STARTED].bytes;
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, o->file.directory, RUNDIR_PROXY, 0, NULL);
    o->connection.ours = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    o->connection.theirs = open(path, mode | O_CLOEXEC);
    if (o->connection.ours < 0 || o->connection.theirs < 0 || unlink(path) != 0) {
        stream_fail(error, path, "create");
        return;
    }
    patches_restore(o, error);
    patches_check(o, error);
    o->mirror.announced = mirror_end(o);
}

void mirror_connect(stream_outlet *o, cairn_error *error)
{
    stream_mirror *const m = &o->mirror;
    struct stat about = {0};

    o->capacity = STREAM_HELD_BYTES;
    if (!cairn_direct_is_on(&m->record)) {
        connect_proxy(o, error);
    } else if (m->record.has[CAIRN_DIRECT_STARTED] || m->loaded.bytes > 0) {
        (void)cairn_fail(error, CAIRN_E_CORRUPT, "%s is incomplete", m->record.path);
    } else {
        connect_file(o, outlet_given(o), error);
    }
    (void)fstat(o->connection.ours, &about);
    m->device = about.st_dev;
    m->inode = about.st_ino;
    if (cairn_direct_is_on(&m->record) && error->status == CAIRN_OK) {
        const uint64_t mode = (unsigned)fcntl(o->connection.theirs, F_GETFL) & O_ACCMODE;

        (void)cairn_direct_add(&m->record, CAIRN_DIRECT_STARTED, (cairn_direct_span){about.st_ino, mode}, error);
    }
}

/* ---------------------------------------------------------------- following the file */

/* The place beyond which no write of the program has gone. */
static uint64_t own_end(const stream_mirror *m)
{
    return m->announced + (m->gate != NULL ? m->gate->passed : 0);
}

static bool is_disk_full(const stream_outlet *o)
{
    char path[CAIRN_PATH_BYTES];
    cairn_disk_space space;

    return cairn_proc_fd_path(o->connection.ours, path) && cairn_space_read(cairn_path_parent(path, path), &space) &&
           space.bytes.free < FULL_BYTES;
}

/* Most programs ignore a failed write, and no snapshot may keep the gap. Only an agent sees the
 * result of a write, so for other calls the file's size must tell. */
static void check_space(stream_outlet *o, cairn_error *error)
{
    stream_mirror *const m = &o->mirror;
    const uint64_t missing = own_end(m) - next_place(o);
    int failure = m->gate != NULL ? m->gate->failure : 0;

    if (failure == 0 && (int64_t)missing > (int64_t)m->excused && is_disk_full(o)) {
        failure = ENOSPC;
    }
    m->excused = cairn_monotonic() - m->active_at > IDLE_SECONDS ? missing : m->excused;
    if (failure != 0 && cairn_direct_is_on(&m->record)) {
        (void)cairn_fail(error, CAIRN_E_IO, "%s: %s", outlet_name(o), strerror(failure));
    } else if (failure != 0) {
        (void)cairn_fail_errno(error, failure, o->file.directory, "write");
    }
}

/* If something empties the file, the program's next write leaves a hole over what was not read. */
static void check_hole(stream_outlet *o, const char *chunk, size_t bytes)
{
    stream_mirror *const m = &o->mirror;
    char before = 1;

    if (chunk[0] == '\0' && m->last_byte != '\0' && m->changed_to == 0 &&
        cairn_direct_read(&m->record, o->connection.ours, &before, 1, next_place(o) - 1) == 1 && before == '\0') {
        cairn_notify(CAIRN_WARNING, "the file of %s was emptied, and its newest lines are missing from %s too",
                     outlet_name(o), o->file.path);
    }
    m->last_byte = chunk[bytes - 1];
}

ssize_t mirror_read(stream_outlet *o, char *chunk, cairn_error *error)
{
    stream_mirror *const m = &o->mirror;
    const size_t messages = m->record.message_count;
    const ssize_t got = cairn_direct_read(&m->record, o->connection.ours, chunk, STREAM_CHUNK_BYTES, next_place(o));

    if (got == 0) {
        check_space(o, error);
    }
    if (got <= 0) {
        return got;
    }
    if (m->gets_messages) { /* one that was read has its event once the lock is free */
        (void)cairn_direct_lock(&m->record);
        (void)cairn_direct_refresh(&m->record, error);
        cairn_direct_unlock(&m->record);
    }
    if (m->record.message_count != messages) {
        errno = EINTR;
        return -1;
    }
    check_hole(o, chunk, (size_t)got);
    if (next_place(o) + (uint64_t)got > own_end(m) && m->changed_to == 0) {
        note_once(m, CAIRN_DIRECT_MIXED, error);
    }
    m->active_at = cairn_monotonic();
    return got;
}

double mirror_due(stream_outlet *o)
{
    const stream_mirror *const m = &o->mirror;
    const double now = cairn_monotonic();

    if (!m->is_on || o->connection.ours < 0 || o->has_ended) {
        return INFINITY;
    }
    if (now - m->active_at < IDLE_SECONDS) {
        return o->read_at <= 0 && o->held.bytes < STREAM_HELD_BYTES && mirror_end(o) > next_place(o) + STREAM_HELD_BYTES
                   ? now
                   : now + POLL_SECONDS;
    }
    if (m->gate != NULL) {
        m->gate->allowed = 0;
    }
    return now + IDLE_SECONDS;
}

void mirror_note_change(stream_outlet *o, const cairn_stream_change *change, cairn_error *error)
{
    stream_mirror *const m = &o->mirror;
    const uint64_t from = cairn_direct_place_of(&m->record, change->offset);
    const uint64_t end = cairn_direct_place_of(&m->record, change->size);

    /* Another process may have appended since the journal has looked. A write beyond the end leaves
     * a hole, which one that has passed already may fill at any time. */
    if (change->is_mapping || from < end || (from > end && from > mirror_end(o) && from > next_place(o))) {
        const uint64_t to = change->bytes < INT64_MAX ? change->offset + change->bytes : INT64_MAX;
        const uint64_t first = from < end ? from : end;

        m->changed_from = m->changed_to == 0 || first < m->changed_from ? first : m->changed_from;
        m->changed_to = to > m->changed_to ? to : m->changed_to;
        note_once(m, CAIRN_DIRECT_PATCHED, error);
        patches_check(o, error);
    } else if (change->bytes < INT64_MAX) {
        m->announced += change->bytes;
    }
    if (m->gate != NULL) {
        m->gate->allowed = m->gate->passed + ALLOWED_BYTES;
    }
    m->active_at = cairn_monotonic();
}

bool mirror_lags(const stream_outlet *o, uint64_t size)
{
    return !o->has_ended && cairn_direct_place_of(&o->mirror.record, size) > next_place(o) + BACKLOG_BYTES;
}

void mirror_drop(const stream_outlet *o)
{
    if (o->mirror.is_on && !cairn_direct_is_on(&o->mirror.record) && o->mirror.changed_to == 0) {
        (void)fallocate(o->connection.ours, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0,
                        (off_t)(mirror_base(o) + o->spool.start));
    }
}
