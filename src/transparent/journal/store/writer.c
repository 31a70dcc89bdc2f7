/* Writes a segment, or the log of an undo. segment.h has their format.
 *
 * The core uses a writer as a jn_log (core/entry.h). Before a file changes, it calls `put` for each
 * entry that says how to undo the change, and then `commit`. Only if that succeeds may the change
 * be made. `put` reports no error: the first failure is remembered, and `commit` returns it.
 *
 * A written entry survives a kill. To survive a crash of the host it must be synced too, which is
 * slow. So after the first time, `commit` syncs only if the core asks for it, or if the last sync
 * is JN_LEASE (10 s) old. It also looks for the *fence* of a later undo, if it has not done so for
 * JN_FENCE_SECONDS. A rank that was taken for dead finds that, and can change no more files.
 *
 * After its call an entry may be rewritten with the result, at the same log offset. While the
 * writer *gathers*, it keeps small records in its `tail`, so that neighbours go out in one
 * write.
 *
 * A segment is *broken* once it has been given up, for lack of space or because a change cannot be
 * recorded. Its file becomes "broken-G-A-R", which no undo passes. Later entries are dropped, and
 * `commit` lets the program go on. The writer's `owner` watches the disk space (../space.c). */
#include "foundation/base/checksum.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/host/lustre.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "foundation/rundir/spool.h"
#include "transparent/journal/store/disk.h"
#include "transparent/journal/store/loans.h"
#include "transparent/journal/store/segment.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

#define TAIL_BYTES ((size_t)512 << 10)
#define NEAR_BYTES 4096  /* writing this many again costs less than another call */
#define LAG_BYTES  16384 /* of synced records that the header may not count yet */

/* Advances the rank's Lamport clock, and returns it. The clock is never behind the time of day. */
static uint64_t stamp(void *context)
{
    const jn_writer *writer = context;
    const uint64_t now = cairn_wall_ns();
    uint64_t seen = atomic_load(writer->clock);

    while (!atomic_compare_exchange_weak(writer->clock, &seen, jn_max(seen + 1, now))) {
    }
    return jn_max(seen + 1, now);
}

/* Writes all of the buffers, or sets writer->failure. It changes the array. */
static void write_parts(jn_writer *writer, struct iovec *parts, int count, uint64_t log_offset)
{
    while (writer->failure == 0 && count > 0) {
        const ssize_t result = TEMP_FAILURE_RETRY(pwritev(writer->fd, parts, count, (off_t)log_offset));
        size_t written = result > 0 ? (size_t)result : 0;

        if (result > 0) {
            writer->failure = cairn_lustre_unpin(writer->fd, log_offset, written);
        } else {
            writer->failure = result < 0 ? errno : ENOSPC;
        }
        log_offset += written;
        for (; count > 0 && written >= parts->iov_len; count--) {
            written -= parts++->iov_len;
        }
        if (count > 0) {
            *parts = (struct iovec){(char *)parts->iov_base + written, parts->iov_len - written};
        }
    }
}

static void write_header(jn_writer *writer)
{
    writer->announced = writer->header.durable;
    writer->header.check = jn_header_check(&writer->header);
    write_parts(writer, &(struct iovec){&writer->header, sizeof writer->header}, 1, 0);
}

/* Creates the file, unless it exists. */
static void create(jn_writer *writer)
{
    char path[CAIRN_PATH_BYTES];

    if (writer->fd < 0 && writer->failure == 0) {
        writer->fd =
            open(jn_path(path, writer->directory, writer->name), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        writer->failure = writer->fd < 0 ? errno : 0;
        writer->header.mount = cairn_fs_mount_id(writer->directory);
        write_header(writer);
    }
}

void jn_writer_flush(jn_writer *writer)
{
    const jn_range range = writer->unwritten;

    if (range.from < range.to && !writer->is_broken) {
        write_parts(writer, &(struct iovec){writer->tail + (range.from - writer->in_tail.from), range.to - range.from},
                    1, range.from);
    }
    writer->unwritten = (jn_range){0};
}

/* Returns the address in the tail for the record at this range, and counts it as unwritten. Returns
 * NULL if the record must be written directly: it is older than the tail, or is new and is not
 * gathered. */
static char *reserve_in_tail(jn_writer *writer, jn_range range)
{
    jn_range *tail = &writer->in_tail;
    jn_range *unwritten = &writer->unwritten;

    if (range.from >= tail->to) { /* it lies behind the tail */
        if (!writer->is_gathering || range.to - range.from > NEAR_BYTES) {
            return NULL;
        }
        if (writer->tail == NULL) {
            writer->tail = malloc(TAIL_BYTES);
        }
        if (writer->tail == NULL) {
            return NULL;
        }
        if (range.from > tail->to || range.to - tail->from > TAIL_BYTES) { /* a new tail begins */
            jn_writer_flush(writer);
            tail->from = range.from;
        }
        tail->to = range.to;
    } else if (range.from < tail->from) {
        return NULL;
    }
    /* What is unwritten stays one range, so a record that is far from it sends it out first. */
    if (range.from > unwritten->to + NEAR_BYTES || range.to + NEAR_BYTES < unwritten->from) {
        jn_writer_flush(writer);
    }
    *unwritten = (jn_range){unwritten->to == 0 ? range.from : jn_min(unwritten->from, range.from),
                            jn_max(unwritten->to, range.to)};
    return writer->tail + (range.from - tail->from);
}

static void write_record(jn_writer *writer, struct iovec *parts, int count, jn_range range)
{
    char *at = reserve_in_tail(writer, range);

    for (int i = 0; at != NULL && i < count; at += parts[i++].iov_len) {
        memcpy(at, parts[i].iov_base, parts[i].iov_len);
    }
    /* Earlier records go out before a direct write, so that the file never has a gap. */
    if (at == NULL || !writer->is_gathering) {
        jn_writer_flush(writer);
    }
    if (at == NULL) {
        write_parts(writer, parts, count, range.from);
    }
}

void jn_writer_gather(jn_writer *writer, bool gathers)
{
    if (writer != NULL) {
        jn_writer_flush(writer);
        writer->is_gathering = gathers;
    }
}

/* Appends an entry if `log_offset` is 0, and otherwise rewrites the one there. Returns its log
 * offset. */
static uint64_t put(void *context, const jn_entry *entry, const void *payload, uint64_t log_offset)
{
    static const char zeros[sizeof(jn_record)];
    jn_writer *writer = context;
    jn_record record = {.entry = *entry,
                        .payload_check =
                            cairn_digest_of(entry->payload_bytes > 0 ? payload : "", entry->payload_bytes).low};

    /* If a snapshot's copy of a temporary file has these old bytes, the entry only refers to it,
     * and loses its payload (loans.h). */
    jn_borrow(writer, &record.entry, payload);
    entry = &record.entry;
    const size_t bytes = entry->payload_bytes;
    struct iovec parts[] = {{&record, sizeof record},
                            {(void *)payload, bytes},
                            {(void *)zeros, jn_record_bytes(entry) - sizeof record - bytes}};
    const bool is_new = log_offset == 0;
    const bool is_working = !writer->is_broken && writer->failure == 0;

    if (entry->kind == JN_BYTES && writer->owner.context != NULL && is_working) {
        writer->owner.before_saving(writer->owner.context, jn_record_bytes(entry));
    }
    if (is_new) {
        /* A JN_NAME without a node announces a new name. See announce_sync. */
        writer->ends_in_new_name = entry->kind == JN_NAME && entry->node.volume == 0 && (entry->flags & JN_APPEND) == 0;
        log_offset = writer->end;
        writer->end += jn_record_bytes(entry);
    }
    writer->is_dirty = true;
    if (!writer->is_broken) {
        record.check = jn_record_check(&record, log_offset);
        create(writer);
        write_record(writer, parts, bytes > 0 ? 3 : 1, (jn_range){log_offset, log_offset + jn_record_bytes(entry)});
        writer->held += is_new && writer->failure == 0 ? jn_record_bytes(entry) : 0;
    }
    return log_offset;
}

/* Adds a name to the index (segment.h). That is not synced, since it matters only if the file
 * itself, which is durable, gets lost. */
static int add_to_index(const char *directory, jn_name name)
{
    char index[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    int fd = open(jn_path(path, jn_index_path(index, directory), name), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);

    if (fd < 0 && errno == ENOENT && (mkdir(index, 0700) == 0 || errno == EEXIST)) {
        fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    }
    return fd < 0 || close(fd) != 0 ? errno : 0;
}

int jn_publish_name(const char *directory, jn_name name)
{
    const int failure = jn_sync_path(directory);

    return failure != 0 ? failure : add_to_index(directory, name);
}

static void sync_file(jn_writer *writer)
{
    create(writer);
    if (writer->failure == 0 && fdatasync(writer->fd) != 0) {
        writer->failure = errno;
    }
    if (writer->failure == 0 && !writer->is_named) {
        writer->failure = jn_publish_name(writer->directory, writer->name);
        writer->is_named = true;
    }
    writer->is_dirty = false;
    writer->synced_at = cairn_monotonic();
    writer->header.durable = writer->end;
}

/* Writes to the header how far the file is synced. After the entry of a new name that may wait: the
 * header would be a second block for the next sync to write, and on NFS two more requests. The
 * field serves to notice damage, which can lose no old data among the records of new names. */
static void announce_sync(jn_writer *writer)
{
    if (!writer->ends_in_new_name || writer->announced == 0 || writer->end - writer->announced > LAG_BYTES) {
        write_header(writer);
    }
}

int jn_writer_check_fence(const jn_writer *writer)
{
    char path[CAIRN_PATH_BYTES];
    jn_state state;
    int failure = writer->files->look(
        writer->files->context, jn_fence_path(path, writer->directory, writer->name.generation + 1), true, &state);

    if (failure != 0 || writer->ignores_fence) {
        return failure;
    }
    if (state.mode != 0) {
        return ECANCELED;
    }
    /* An old fence may have been pruned, and the size of `fences.dropped` then stands for it. That
     * is set before the fence is removed, so it must be read after the fence. */
    failure = writer->files->look(
        writer->files->context, cairn_path_join(path, writer->directory, JN_FENCES CAIRN_DROPPED_SUFFIX), true, &state);
    return failure == 0 && state.mode != 0 && state.size > writer->name.generation ? ECANCELED : failure;
}

static bool is_sync_due(const jn_writer *writer, bool is_requested)
{
    if (is_requested && writer->is_dirty) {
        return true;
    }
    return writer->synced_at == 0 || cairn_monotonic() - writer->synced_at > JN_LEASE / 1e9;
}

/* Returns 0 if the change that the entries announce may be made, and otherwise an errno. */
static int commit(void *context, bool sync)
{
    jn_writer *writer = context;

    jn_writer_flush(writer);
    if (!writer->is_broken && is_sync_due(writer, sync)) {
        sync_file(writer);
        announce_sync(writer);
    }
    const double now = cairn_monotonic();

    if (writer->checked_at == 0 || now - writer->checked_at > JN_FENCE_SECONDS) {
        const int failure = jn_writer_check_fence(writer);

        if (failure != 0) {
            return failure;
        }
        writer->checked_at = now;
    }
    const bool has_overflowed = writer->failure == ENOSPC || writer->failure == EDQUOT;

    if (has_overflowed && writer->owner.context != NULL && !writer->is_broken) {
        writer->owner.after_overflow(writer->owner.context); /* this may give the segment up */
    }
    return writer->is_broken ? 0 : writer->failure;
}

static jn_name sibling(jn_name name, const char *kind)
{
    name.kind = kind;
    return name;
}

/* Returns the space that only this link will hold. The file still has the name that it is about to
 * lose, so two links mean that it has no other. */
static uint64_t bytes_kept_by(const char *link)
{
    struct stat about;

    return stat(link, &about) == 0 && about.st_nlink <= 2 ? (uint64_t)about.st_blocks * S_BLKSIZE : 0;
}

/* Keeps a file that is about to lose its name, by a durable hard link in the directory kept-G-A-R.
 * Returns the path of the link, or NULL if there is none. */
static const char *keep(void *context, const char *path, uint64_t inode)
{
    jn_writer *writer = context;
    const jn_files *files = writer->files;
    char directory[CAIRN_PATH_BYTES];
    jn_state state;

    if (writer->is_broken) {
        return NULL;
    }
    (void)jn_path(directory, writer->directory, sibling(writer->name, "kept"));
    if (!writer->has_kept &&
        ((mkdir(directory, 0700) != 0 && errno != EEXIST) || jn_sync_path(writer->directory) != 0)) {
        return NULL;
    }
    writer->has_kept = true;
    (void)cairn_path_format(writer->kept, NULL, "%s/%016" PRIx64, directory, inode);
    const int failure = files->link(files->context, path, writer->kept);
    if ((failure != 0 && failure != EEXIST) || files->look(files->context, writer->kept, false, &state) != 0) {
        return NULL;
    }
    if (state.inode != inode) { /* the name has got another file meanwhile */
        (void)unlink(writer->kept);
        return NULL;
    }
    /* A link that has existed already may be to another file. One on another device cannot be
     * linked, but may have the same inode number. */
    jn_state original;
    if (files->look(files->context, path, false, &original) != 0 ||
        (original.mode != 0 && original.device != state.device)) {
        return NULL;
    }
    writer->held += failure == 0 ? bytes_kept_by(writer->kept) : 0;
    return jn_sync_path(directory) == 0 ? writer->kept : NULL;
}

jn_writer *jn_writer_new(const char *directory, jn_name name, _Atomic uint64_t *clock, const jn_files *files)
{
    jn_writer *writer = calloc(1, sizeof *writer);

    if (writer != NULL) {
        writer->log = (jn_log){.context = writer, .stamp = stamp, .put = put, .commit = commit, .keep = keep};
        writer->directory = directory;
        writer->clock = clock;
        writer->files = files;
        writer->name = name;
        writer->header = (jn_header){.version = JN_VERSION,
                                     .flags = JN_SYNCS_NAMES,
                                     .generation = name.generation,
                                     .attempt = name.attempt,
                                     .rank = name.rank,
                                     .boot = cairn_place_host(),
                                     .pid_space = cairn_place()};
        memcpy(writer->header.magic, JN_MAGIC, sizeof writer->header.magic);
        cairn_host_name(writer->header.host);
        writer->fd = -1;
        writer->end = sizeof writer->header;
    }
    return writer;
}

/* The next commit looks for the fence, after this entry is written. So either an undo finds the
 * entry and ends the process, or the writer finds the fence. */
void jn_writer_add_process(jn_writer *writer, int64_t pid)
{
    cairn_proc_stat about;

    if (cairn_proc_read_stat(pid, pid, &about) == CAIRN_OK) {
        const jn_entry entry = {
            .kind = JN_PROCESS, .stamp = stamp(writer), .offset = (uint64_t)pid, .length = about.started};

        (void)put(writer, &entry, NULL, 0);
    }
    writer->checked_at = 0;
}

int jn_writer_mark(jn_writer *writer, uint32_t flags)
{
    create(writer);
    writer->header.flags |= flags;
    writer->is_dirty = true;
    write_header(writer);
    writer->checked_at = 0;
    writer->owner = (jn_space_owner){0}; /* no change of the program waits for this */
    return commit(writer, true);
}

int jn_break_segment(const char *directory, jn_name name, const char *reason)
{
    char segment[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    /* The disk may be full, and a rename needs no space. The file then gets the reason as its
     * text. */
    (void)rename(jn_path(segment, directory, name), jn_path(path, directory, sibling(name, "broken")));
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    const int failure = fd < 0 ? errno : jn_sync_path(directory);

    if (failure == 0) {
        (void)cairn_remove_tree(jn_path(path, directory, sibling(name, "kept")), NULL);
        if (ftruncate(fd, 0) == 0) {
            (void)cairn_write_all(fd, reason, strlen(reason));
        }
        (void)fsync(fd); /* some file systems free the space only then */
        (void)add_to_index(directory, name);
    }
    cairn_close(&fd);
    return failure;
}

int jn_writer_break(jn_writer *writer, const char *reason)
{
    const int failure = jn_break_segment(writer->directory, writer->name, reason);

    if (failure == 0) {
        writer->is_broken = true;
        cairn_close(&writer->fd);
    }
    return failure;
}

void jn_writer_take_back(jn_writer *writer, uint64_t end)
{
    struct stat about;

    if (writer->failure == 0 || writer->fd < 0) {
        return;
    }
    if (fstat(writer->fd, &about) == 0 && (uint64_t)about.st_size > end) {
        (void)!ftruncate(writer->fd, (off_t)end);
    }
}

bool jn_writer_start_over(jn_writer *writer)
{
    char path[CAIRN_PATH_BYTES];

    if (writer->failure == 0 || writer->synced_at != 0) {
        return false;
    }
    if (writer->fd >= 0 && unlink(jn_path(path, writer->directory, writer->name)) != 0) {
        return false;
    }
    cairn_close(&writer->fd);
    writer->failure = 0;
    writer->end = sizeof writer->header;
    writer->in_tail = writer->unwritten = (jn_range){0};
    return true;
}

void jn_writer_end(jn_writer *writer)
{
    if (writer == NULL) {
        return;
    }
    jn_writer_flush(writer);
    if (writer->fd >= 0) {
        if (writer->is_dirty) {
            sync_file(writer);
        }
        writer->header.flags |= JN_ENDED;
        write_header(writer);
        cairn_close(&writer->fd);
    }
    jn_free_loans(writer->loans);
    free(writer->tail);
    free(writer);
}
