/* Follows a program that writes to a regular file: the user's own, or else a proxy in DIR
 * (docs/internals/direct-output.md).
 *
 * A snapshot needs that output in the rank's file, which is called the *copy* here. So the file's
 * growth is read like a pipe, and the copy has each byte as it first appeared. Appends pass the gate
 * (image/output_gate.h), and the journal reports every other change before it is made. From the two
 * the mirror keeps:
 *
 *   - one range that covers all changes other than appends, which patches.c saves;
 *   - the *own end*, where the program's calls have left the end of the file. A longer file has
 *     another writer, and a shorter one may have met a full disk. */
#include "transparent/companion/streams/parts.h"

#include "foundation/base/checksum.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/host/space.h"
#include "foundation/os/notify.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define POLL_SECONDS  0.02
#define IDLE_SECONDS  1.0                 /* then the gate shuts, so that the next write wakes the thread */
#define ALLOWED_BYTES ((uint64_t)1 << 20) /* pass the gate after each stopped write */
#define BACKLOG_BYTES ((uint64_t)4 << 20)
#define FULL_BYTES    ((uint64_t)64 << 10) /* a disk may refuse a write although so many are free */

/* On NFS, fstat would wait for the program's writes to reach the server. */
static uint64_t file_size(const stream_outlet *o)
{
    const off_t size = lseek(o->connection.ours, 0, SEEK_END);

    return size > 0 ? (uint64_t)size : 0;
}

uint64_t mirror_end(const stream_outlet *o)
{
    return cairn_direct_place_of(&o->mirror.record, file_size(o));
}

static uint64_t next_place(const stream_outlet *o)
{
    return mirror_base(o) + o->written.bytes + o->held.bytes;
}

static uint64_t own_end(const stream_mirror *m)
{
    return m->announced + (m->gate != NULL ? m->gate->passed : 0);
}

static void note_once(stream_mirror *m, cairn_direct_kind kind, cairn_error *error)
{
    if (!m->record.has[kind] && error->status == CAIRN_OK) {
        (void)cairn_direct_add(&m->record, (cairn_direct_event){.kind = kind}, error);
    }
}

/* A record that is missing or out of date only proves nothing, so a failure is ignored. */
static void note_progress(const stream_mirror *m, uint64_t from)
{
    const cairn_direct_progress progress = {from, own_end(m), m->progress_host};

    if (m->progress >= 0) {
        (void)cairn_write_at(m->progress, &progress, sizeof progress, 0, "", NULL);
    }
}

/* ---------------------------------------------------------------- the beginning */

/* The program may overwrite what the file has beyond its position, so that is saved first. */
static void copy_old_contents(stream_outlet *o, cairn_error *error)
{
    while (outlet_read(o, error) > 0) {
        outlet_store(o, error);
    }
    if (o->written.bytes > 0 &&
        (fdatasync(o->file.fd) != 0 || cairn_sync_directory(o->file.directory, NULL) != CAIRN_OK)) {
        stream_fail(error, o->file.path, "sync");
    }
}

/* Agents map the file only where a store into it cannot raise SIGBUS. */
static void create_progress(stream_mirror *m, const char *directory)
{
    (void)cairn_rundir_child(m->shared_progress, directory, RUNDIR_PROGRESS, 0, NULL);
    m->progress = open(m->shared_progress, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    note_progress(m, own_end(m));
    if (!cairn_fs_overwrites_in_place(cairn_fs_type(m->progress))) {
        m->shared_progress[0] = '\0';
    }
}

static void connect_file(stream_outlet *o, cairn_error *error)
{
    stream_mirror *const m = &o->mirror;
    const int given = outlet_given(o);

    if (m->record.has[CAIRN_DIRECT_STARTED] || (cairn_direct_is_first(&m->record) && m->loaded.bytes > 0)) {
        (void)cairn_fail(error, CAIRN_E_CORRUPT, "%s is incomplete", m->record.path); /* it lacks a takeover */
        return;
    }
    o->connection = (stream_connection){stream_reopen(given, O_RDONLY), fcntl(given, F_DUPFD_CLOEXEC, 0)};
    if (o->connection.ours < 0 || o->connection.theirs < 0) {
        stream_fail(error, outlet_name(o), "open");
        return;
    }
    o->has_ended = m->awaits_start = true;
    create_progress(m, o->file.directory);
}

void mirror_connect(stream_outlet *o, cairn_error *error)
{
    stream_mirror *const m = &o->mirror;
    struct stat about = {0};

    o->capacity = STREAM_HELD_BYTES;
    if (cairn_direct_is_on(&m->record)) {
        connect_file(o, error);
    } else {
        proxy_connect(o, error);
        m->announced = mirror_end(o);
    }
    (void)fstat(o->connection.ours, &about);
    m->device = about.st_dev;
    m->inode = about.st_ino;
}

void mirror_start(stream_outlet *o, cairn_error *error)
{
    stream_mirror *const m = &o->mirror;
    cairn_direct_start start = {m->inode, m->record.start.access_mode};

    if (!m->awaits_start || error->status != CAIRN_OK) {
        return;
    }
    o->has_ended = m->awaits_start = false;
    if (cairn_direct_is_first(&m->record)) {
        start.access_mode = (unsigned)fcntl(o->connection.theirs, F_GETFL) & O_ACCMODE;
        m->announced = mirror_base(o) + m->record.file.old_bytes;
        restore_keep_preceding(o, error);
        copy_old_contents(o, error);
    } else {
        restore_users_file(o, error);
        m->announced = mirror_end(o);
        o->owes_notice = true;
    }
    if (error->status != CAIRN_OK) {
        return;
    }
    m->progress_host = m->shared_progress[0] != '\0' ? cairn_place_host() : 0;
    note_progress(m, own_end(m));
    (void)cairn_direct_add(&m->record, (cairn_direct_event){CAIRN_DIRECT_STARTED, .start = start}, error);
}

/* ---------------------------------------------------------------- reading the growth */

/* Returns whether the supervisor has written new messages to the file. Each one that has been seen
 * there has its event once the lock is free. */
static bool learn_of_messages(stream_mirror *m, cairn_error *error)
{
    const size_t known = m->record.message_count;

    if (m->gets_messages) {
        (void)cairn_direct_lock(&m->record);
        (void)cairn_direct_refresh(&m->record, error);
        cairn_direct_unlock(&m->record);
    }
    return m->record.message_count != known;
}

/* The size is read first, since a write is counted before it is made. */
void mirror_look_for_others(stream_outlet *o, cairn_error *error)
{
    stream_mirror *const m = &o->mirror;

    if (!m->is_on || o->has_ended) {
        return;
    }
    const uint64_t size = file_size(o);

    if (cairn_direct_place_of(&m->record, size) <= own_end(m) || size == m->size_before_cut) {
        return;
    }
    if (m->gate != NULL) {
        m->gate->next_offset = 0;
    }
    (void)learn_of_messages(m, error);
    if (cairn_direct_place_of(&m->record, size) > own_end(m)) {
        note_once(m, CAIRN_DIRECT_MIXED, error);
    }
}

static bool is_disk_full(const stream_outlet *o)
{
    char path[CAIRN_PATH_BYTES];
    cairn_disk_space space;

    return cairn_proc_fd_path(o->connection.ours, path) && cairn_space_read(cairn_path_parent(path, path), &space) &&
           space.bytes.free < FULL_BYTES;
}

/* Most programs ignore a failed write, and no snapshot may keep the gap. Only an agent sees the
 * result of a write, so for other calls the file's size must tell. All of the file has been read. */
static void check_space(stream_outlet *o, cairn_error *error)
{
    stream_mirror *const m = &o->mirror;
    const int64_t missing = (int64_t)(own_end(m) - next_place(o));
    int failure = m->gate != NULL ? m->gate->failure : 0;

    if (failure == 0 && missing > m->excused && is_disk_full(o)) {
        failure = ENOSPC;
    }
    if (cairn_monotonic() - m->active_at > IDLE_SECONDS) {
        m->excused = missing;
    }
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
    const bool may_be_hole = chunk[0] == '\0' && m->last_byte != '\0' && !mirror_is_patched(o);
    char before = m->last_byte;

    if (may_be_hole && cairn_direct_read(&m->record, o->connection.ours, &before, 1, next_place(o) - 1) == 1 &&
        before == '\0') {
        cairn_notify(CAIRN_WARNING, "the file of %s was emptied, and its newest lines are missing from %s too",
                     outlet_name(o), o->file.path);
    }
    m->last_byte = chunk[bytes - 1];
}

ssize_t mirror_read(stream_outlet *o, char *chunk, cairn_error *error)
{
    stream_mirror *const m = &o->mirror;
    ssize_t got;

    do {
        got = cairn_direct_read(&m->record, o->connection.ours, chunk, STREAM_CHUNK_BYTES, next_place(o));
    } while (got > 0 && learn_of_messages(m, error));
    if (got < 0) {
        return got;
    }
    mirror_look_for_others(o, error);
    if (got == 0) {
        check_space(o, error);
        return 0;
    }
    check_hole(o, chunk, (size_t)got);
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
        const bool can_read = o->read_at <= 0 && o->held.bytes < STREAM_HELD_BYTES;

        return can_read && mirror_end(o) > next_place(o) + STREAM_HELD_BYTES ? now : now + POLL_SECONDS;
    }
    if (m->gate != NULL) {
        m->gate->allowed = 0;
    }
    return now + IDLE_SECONDS;
}

bool mirror_lags(const stream_outlet *o, uint64_t size)
{
    return !o->has_ended && cairn_direct_place_of(&o->mirror.record, size) > next_place(o) + BACKLOG_BYTES;
}

/* ---------------------------------------------------------------- the calls that are stopped */

/* Another process may have appended since the journal has looked at the size. But a write beyond the
 * present end leaves a hole, which one that has passed already may fill at any time. */
static bool is_append(const stream_outlet *o, const cairn_stream_change *change)
{
    const uint64_t from = cairn_direct_place_of(&o->mirror.record, change->offset);
    const uint64_t end = cairn_direct_place_of(&o->mirror.record, change->size);

    if (change->is_mapping || from < end) {
        return false;
    }
    return from == end || from <= mirror_end(o) || from <= next_place(o);
}

static void note_patch(stream_outlet *o, const cairn_stream_change *change, cairn_error *error)
{
    stream_mirror *const m = &o->mirror;
    const bool reaches_end = change->bytes >= INT64_MAX;
    const uint64_t to = reaches_end ? INT64_MAX : change->offset + change->bytes;
    const uint64_t from = cairn_direct_place_of(&m->record, stream_least(change->offset, change->size));

    m->changed_from = mirror_is_patched(o) ? stream_least(from, m->changed_from) : from;
    m->changed_to = to > m->changed_to ? to : m->changed_to;
    if (reaches_end && !change->is_mapping) {
        m->announced -= cairn_direct_place_of(&m->record, change->size) - from;
        m->size_before_cut = change->size;
    } else if (to > change->size && !change->is_mapping) {
        m->announced += to - change->size;
    }
    note_once(m, CAIRN_DIRECT_PATCHED, error);
    if (from < mirror_base(o)) {
        note_once(m, CAIRN_DIRECT_PATCHED_FRONT, error);
    }
    proxy_check(o, error);
}

/* In a resume with `>>`, the program's descriptor does not append, as it did not before. So if another
 * process has appended, the program's position is moved past that text. */
static void step_over_others(stream_outlet *o, cairn_stream_change *change, cairn_error *error)
{
    stream_mirror *const m = &o->mirror;
    const bool continues_own_text = !change->is_mapping && change->bytes < INT64_MAX &&
                                    cairn_direct_place_of(&m->record, change->offset) == own_end(m);

    if (!mirror_is_appended(o) || change->offset >= change->size || !continues_own_text ||
        lseek(o->connection.theirs, 0, SEEK_CUR) != (off_t)change->offset) {
        return;
    }
    mirror_look_for_others(o, error);
    change->offset = change->size = (uint64_t)lseek(o->connection.theirs, 0, SEEK_END);
    m->announced += cairn_direct_place_of(&m->record, change->size) - own_end(m);
}

void mirror_note_change(stream_outlet *o, cairn_stream_change change, cairn_error *error)
{
    stream_mirror *const m = &o->mirror;

    step_over_others(o, &change, error);

    const uint64_t end_before = own_end(m);

    if (!is_append(o, &change)) {
        mirror_look_for_others(o, error); /* the patch may hide their text */
        note_patch(o, &change, error);
    } else if (change.bytes < INT64_MAX) {
        m->announced += change.bytes;
    }
    note_progress(m, end_before);
    if (m->gate != NULL) {
        m->gate->announced = m->announced;
        m->gate->next_offset = 0;
        m->gate->allowed = m->gate->passed + ALLOWED_BYTES;
    }
    m->active_at = cairn_monotonic();
}

/* Only the first name counts, since a repeated command line has that. The link serves if the
 * supervisor is killed before it has seen the new one. */
void mirror_note_rename(stream_outlet *o, const char *path, const char *new_path, cairn_error *error)
{
    cairn_direct *const record = &o->mirror.record;
    const cairn_direct_event renamed = {CAIRN_DIRECT_RENAMED, .name_hash = cairn_digest_of(path, strlen(path)).low};
    char link[CAIRN_PATH_BYTES];

    if (!o->mirror.is_on || error->status != CAIRN_OK) {
        return;
    }
    (void)cairn_rundir_child(link, o->file.directory, RUNDIR_RENAMED, 0, NULL);
    (void)unlink(link);
    (void)!symlink(new_path, link);
    if (!record->has[CAIRN_DIRECT_RENAMED]) {
        (void)cairn_direct_add(record, renamed, error);
    }
}
