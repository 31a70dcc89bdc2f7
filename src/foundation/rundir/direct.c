#include "foundation/rundir/direct.h"

#include "foundation/base/array.h"
#include "foundation/base/checksum.h"
#include "foundation/base/format.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define FORMAT      1
#define CHUNK_BYTES 65536

/* Its size divides that of a sector, so a crash leaves it whole, missing or all zeros. */
typedef struct stored_event {
    uint32_t format, kind;
    cairn_direct_span details; /* any member of the event's union */
    uint64_t checksum;
} stored_event;

static uint64_t checksum_of(const stored_event *event)
{
    return cairn_digest_of(event, offsetof(stored_event, checksum)).low;
}

static void apply_offer(cairn_direct *record, cairn_direct_offer offer)
{
    bool *const has = record->has;

    record->offer = offer;
    has[CAIRN_DIRECT_TAKEN_OVER] = has[CAIRN_DIRECT_SHORTENED] = has[CAIRN_DIRECT_STARTED] = false;
    has[CAIRN_DIRECT_MIXED] = has[CAIRN_DIRECT_ENDED] = false;
    if (offer.is_empty) {
        record->message_count = 0;
    }
}

static void apply_shortening(cairn_direct *record, cairn_direct_cut cut)
{
    record->cut = cut;
    while (record->message_count > 0 &&
           cairn_direct_place_of(record, record->messages[record->message_count - 1].offset) >= cut.messages) {
        record->message_count--;
    }
}

static cairn_status apply(cairn_direct *record, cairn_direct_event event, cairn_error *error)
{
    record->has[event.kind] = true;
    if (event.kind == CAIRN_DIRECT_FILE) {
        record->file = event.file;
    } else if (event.kind == CAIRN_DIRECT_STARTED) {
        record->start = event.start;
    } else if (event.kind == CAIRN_DIRECT_ENDED) {
        record->end = event.end;
    } else if (event.kind == CAIRN_DIRECT_OFFERED) {
        apply_offer(record, event.offer);
    } else if (event.kind == CAIRN_DIRECT_SHORTENED) {
        apply_shortening(record, event.cut);
    } else if (event.kind == CAIRN_DIRECT_RENAMED) {
        record->name_hash = event.name_hash;
    } else if (event.kind == CAIRN_DIRECT_MESSAGE) {
        cairn_direct_span *const added =
            CAIRN_APPEND(record->messages, record->message_count, record->message_capacity);

        if (added == NULL) {
            return cairn_fail_errno(error, ENOMEM, record->path, "read");
        }
        *added = event.message;
    }
    return CAIRN_OK;
}

static cairn_status take_event(cairn_direct *record, const stored_event *event, cairn_error *error)
{
    if (memcmp(event, &(stored_event){0}, sizeof *event) == 0) {
        return CAIRN_OK;
    }
    const bool is_intact = event->checksum == checksum_of(event);

    if (is_intact && event->format > FORMAT) {
        return cairn_format_check(record->path, event->format, FORMAT, error);
    }
    if (!is_intact || event->kind >= CAIRN_DIRECT_KINDS) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s is damaged", record->path);
    }
    return apply(record, (cairn_direct_event){(cairn_direct_kind)event->kind, .message = event->details}, error);
}

cairn_status cairn_direct_refresh(cairn_direct *record, cairn_error *error)
{
    stored_event event;
    ssize_t got;

    while ((got = cairn_pread_all(record->fd, &event, sizeof event, record->read_bytes)) == (ssize_t)sizeof event) {
        const cairn_status status = take_event(record, &event, error);

        if (status != CAIRN_OK) {
            return status;
        }
        record->read_bytes += sizeof event;
    }
    if (got < 0) {
        return cairn_fail_errno(error, errno, record->path, "read");
    }
    return got == 0 ? CAIRN_OK : cairn_fail(error, CAIRN_E_CORRUPT, "%s is damaged", record->path);
}

cairn_status cairn_direct_open(cairn_direct *record, const char *directory, bool creates, cairn_error *error)
{
    *record = (cairn_direct){0};
    (void)cairn_rundir_child(record->path, directory, RUNDIR_DIRECT, 0, NULL);
    record->fd = open(record->path, O_RDWR | O_APPEND | O_CLOEXEC | (creates ? O_CREAT : 0), 0600);
    if (record->fd < 0) {
        return errno == ENOENT && !creates ? CAIRN_OK : cairn_fail_errno(error, errno, record->path, "open");
    }
    return cairn_direct_refresh(record, error);
}

void cairn_direct_close(cairn_direct *record)
{
    cairn_close(&record->fd);
    free(record->messages);
    *record = (cairn_direct){.fd = -1};
}

cairn_status cairn_direct_add(cairn_direct *record, cairn_direct_event event, cairn_error *error)
{
    stored_event stored = {.format = FORMAT, .kind = event.kind, .details = event.message};

    stored.checksum = checksum_of(&stored);
    const int failure = cairn_write_all(record->fd, &stored, sizeof stored) ? cairn_sync_descriptor(record->fd) : errno;

    return failure == 0 ? cairn_direct_refresh(record, error) : cairn_fail_errno(error, failure, record->path, "write");
}

bool cairn_direct_lock(const cairn_direct *record)
{
    return cairn_flock(record->fd, LOCK_EX);
}

void cairn_direct_unlock(const cairn_direct *record)
{
    (void)cairn_flock(record->fd, LOCK_UN);
}

bool cairn_direct_is_on(const cairn_direct *record)
{
    return record->has[CAIRN_DIRECT_FILE] && !record->has[CAIRN_DIRECT_TAKEN_OVER];
}

bool cairn_direct_is_first(const cairn_direct *record)
{
    return cairn_direct_is_on(record) && !record->has[CAIRN_DIRECT_OFFERED];
}

bool cairn_direct_is_device(int fd)
{
    struct stat about;

    return fstat(fd, &about) == 0 && S_ISCHR(about.st_mode) && !isatty(fd);
}

/* ---------------------------------------------------------------- places */

cairn_direct_span cairn_direct_locate(const cairn_direct *record, uint64_t place)
{
    uint64_t offset = place;

    for (size_t i = 0; i < record->message_count; i++) {
        if (record->messages[i].offset > offset) {
            return (cairn_direct_span){offset, record->messages[i].offset - offset};
        }
        offset += record->messages[i].bytes;
    }
    return (cairn_direct_span){offset, UINT64_MAX};
}

uint64_t cairn_direct_place_of(const cairn_direct *record, uint64_t offset)
{
    uint64_t place = offset;

    for (size_t i = 0; i < record->message_count && record->messages[i].offset < offset; i++) {
        const cairn_direct_span message = record->messages[i];

        place -= offset - message.offset < message.bytes ? offset - message.offset : message.bytes;
    }
    return place;
}

ssize_t cairn_direct_read(const cairn_direct *record, int fd, void *data, size_t bytes, uint64_t place)
{
    const cairn_direct_span span = cairn_direct_locate(record, place);

    return cairn_pread_all(fd, data, bytes < span.bytes ? bytes : (size_t)span.bytes, span.offset);
}

/* ---------------------------------------------------------------- text that may be another's */

static cairn_status copy_rest(int fd, uint64_t offset, const char *path, cairn_error *error)
{
    char chunk[CHUNK_BYTES];
    int copy = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    ssize_t got = copy >= 0 ? 1 : -1;

    for (; got > 0; offset += (uint64_t)got) {
        got = cairn_pread_all(fd, chunk, sizeof chunk, offset);
        if (got > 0 && !cairn_write_all(copy, chunk, (size_t)got)) {
            got = -1;
        }
    }
    const int failure = got < 0 ? errno : cairn_sync_descriptor(copy);

    cairn_close(&copy);
    return failure == 0 ? CAIRN_OK : cairn_fail_errno(error, failure, path, "write");
}

cairn_status cairn_direct_keep(int fd, uint64_t offset, const char *dir, char kept[static CAIRN_PATH_BYTES],
                               cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char parent[CAIRN_PATH_BYTES];
    cairn_error cause;

    (void)cairn_proc_fd_path(fd, path);
    (void)cairn_rundir_path(parent, dir, RUNDIR_UNCLAIMED, NULL);
    (void)cairn_path_format(kept, NULL, "%s/%" PRIu64 "-%.200s", parent, cairn_wall_ns(), cairn_path_base(path));
    if (cairn_make_directories(parent, &cause) != CAIRN_OK || copy_rest(fd, offset, kept, &cause) != CAIRN_OK ||
        cairn_sync_directory(parent, &cause) != CAIRN_OK) {
        (void)unlink(kept);
        return cairn_fail(error, CAIRN_E_FULL,
                          "%.200s. %.100s may have text that is not the job's, which cannot be kept in %.150s, so the "
                          "file stays as it is",
                          cause.text, cairn_path_base(path), parent);
    }
    return CAIRN_OK;
}
