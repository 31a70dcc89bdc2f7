#include "command/supervisor/output/batch.h"

#include "command/supervisor/output/file.h"
#include "command/supervisor/output/neighbours.h"
#include "foundation/base/checksum.h"
#include "foundation/base/format.h"
#include "foundation/os/detour.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/proc.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

/* The log has a block for each of two alternating headers, one for the marks, and then the bodies. A
 * batch overwrites nothing of its predecessor, so one of the two is always whole. */
#define FORMAT      1
#define BLOCK_BYTES ((uint64_t)4096)
#define MARK_AT     (2 * BLOCK_BYTES)
#define RECORDER_AT (MARK_AT + sizeof(mark))
#define BODIES_AT   (3 * BLOCK_BYTES)

/* What others may have appended between the record of a batch and its write. */
#define FOREIGN_BYTES ((size_t)1 << 20)
/* A match of this length is no accident, and ends the search. */
#define CERTAIN_BYTES 4096

/* The body is the file's path with its NUL, the state and the text. */
typedef struct header {
    uint64_t format, sequence;
    uint64_t body_start, path_bytes, state_bytes, text_bytes;
    uint64_t offset; /* in the file; the text begins there or later */
    uint64_t body_checksum, checksum;
} header;

typedef struct mark {
    uint64_t sequence, progress, host;
    uint64_t place; /* 0 in release 67d0f18d */
} mark;

/* The process that recorded a batch, and marks it before its write. Zeros in release 67d0f18d. */
typedef struct recorder {
    uint64_t sequence, host;
} recorder;

static uint64_t checksum_of(const header *h)
{
    return cairn_digest_of(h, offsetof(header, checksum)).low;
}

static uint64_t body_bytes(const header *h)
{
    return h->path_bytes + h->state_bytes + h->text_bytes;
}

static uint64_t body_checksum(const header *h, const void *path, const void *state, const void *text)
{
    const cairn_digest parts[] = {cairn_digest_of(path, h->path_bytes), cairn_digest_of(state, h->state_bytes),
                                  cairn_digest_of(text, h->text_bytes)};

    return cairn_digest_of(parts, sizeof parts).low;
}

static void adopt(cairn_batch_log *log, const header *h)
{
    log->sequence = h->sequence;
    log->place = log->offset = h->offset;
    log->text_bytes = h->text_bytes;
    log->body_start = h->body_start;
    log->body_end = h->body_start + body_bytes(h);
}

static cairn_status sync_name(const cairn_batch_log *log, cairn_error *error)
{
    char directory[CAIRN_PATH_BYTES];

    return cairn_sync_directory(cairn_path_parent(directory, log->path), error);
}

/* ---------------------------------------------------------------- recording */

cairn_status cairn_batch_record(cairn_batch_log *log, int fd, uint64_t offset, const cairn_pack *state,
                                const cairn_pack *text, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    if (log->is_private || !cairn_proc_fd_path(fd, path)) { /* a private file is always given again */
        path[0] = '\0';
    }
    header h = {.format = FORMAT,
                .sequence = log->sequence + 1,
                .path_bytes = strlen(path) + 1,
                .state_bytes = state->bytes,
                .text_bytes = text->bytes,
                .offset = offset};
    const recorder by = {h.sequence, cairn_place_host()};

    h.body_start = log->sequence == 0 || BODIES_AT + body_bytes(&h) <= log->body_start ? BODIES_AT : log->body_end;
    h.body_checksum = body_checksum(&h, path, state->data, text->data);
    h.checksum = checksum_of(&h);

    const struct {
        const void *data;
        size_t bytes;
        uint64_t at;
    } pieces[] = {{path, h.path_bytes, h.body_start},
                  {state->data, h.state_bytes, h.body_start + h.path_bytes},
                  {text->data, h.text_bytes, h.body_start + h.path_bytes + h.state_bytes},
                  {&by, sizeof by, RECORDER_AT},
                  {&h, sizeof h, h.sequence % 2 * BLOCK_BYTES}};

    if (log->fd < 0) {
        log->fd =
            cairn_detour_open(log->path, O_WRONLY | O_CREAT | O_CLOEXEC | (log->sequence == 0 ? O_TRUNC : 0), 0600);
    }
    cairn_status status = log->fd < 0 ? cairn_fail_errno(error, errno, log->path, "open") : CAIRN_OK;

    for (size_t i = 0; status == CAIRN_OK && i < sizeof pieces / sizeof pieces[0]; i++) {
        status = cairn_write_at(log->fd, pieces[i].data, pieces[i].bytes, pieces[i].at, log->path, error);
    }
    if (status == CAIRN_OK && fdatasync(log->fd) != 0 && errno != EINVAL) {
        status = cairn_fail_errno(error, errno, log->path, "sync");
    }
    status = status == CAIRN_OK && log->sequence == 0 ? sync_name(log, error) : status;
    if (status == CAIRN_OK) {
        adopt(log, &h);
    } else {
        cairn_close(&log->fd);
    }
    return status;
}

void cairn_batch_mark(const cairn_batch_log *log, cairn_batch_progress progress, bool is_durable)
{
    const mark m = {.sequence = log->sequence, .progress = progress, .host = cairn_place_host(), .place = log->place};

    if (cairn_write_at(log->fd, &m, sizeof m, MARK_AT, log->path, NULL) == CAIRN_OK && is_durable) {
        (void)fdatasync(log->fd);
    }
    (void)cairn_output_fd_flush(log->fd);
}

void cairn_batch_remove(cairn_batch_log *log)
{
    log->sequence = 0;
    cairn_close(&log->fd);
    if (unlink(log->path) == 0) {
        (void)sync_name(log, NULL);
    }
}

/* ---------------------------------------------------------------- what has arrived */

typedef struct match {
    size_t at, bytes;
} match;

/* A block that was lost with its host may read as zeros. If the text breaks off before another's
 * line, its own last line is to be written again as a whole. */
static size_t common_bytes(const uint8_t *found, size_t found_bytes, const uint8_t *text, size_t text_bytes)
{
    const size_t most = found_bytes < text_bytes ? found_bytes : text_bytes;
    size_t same = 0;

    while (same < most && (found[same] == text[same] || found[same] == 0)) {
        same++;
    }
    while (same < most && same > 0 && text[same - 1] != '\n') {
        same--;
    }
    return same;
}

/* Others append whole lines, so the text begins where a line does. */
static match find_text(const uint8_t *found, size_t found_bytes, const uint8_t *text, size_t text_bytes)
{
    match best = {0};

    for (size_t at = 0; at < found_bytes && at <= FOREIGN_BYTES && best.bytes < CERTAIN_BYTES; at++) {
        const size_t bytes =
            at == 0 || found[at - 1] == '\n' ? common_bytes(found + at, found_bytes - at, text, text_bytes) : 0;

        best = bytes > best.bytes ? (match){at, bytes} : best;
    }
    return best;
}

/* The newest batch, of which it is to be found out how much has arrived. */
typedef struct inquiry {
    int destination;
    const char *path;
    const uint8_t *text;
    cairn_piece_list *pieces;
    mark mark;
    recorder recorder;
    size_t arrived;
} inquiry;

static bool has_mark(const cairn_batch_log *log, const inquiry *batch, cairn_batch_progress progress)
{
    return batch->mark.sequence == log->sequence && batch->mark.progress == progress;
}

/* What is found gets written over itself. That fills blocks of zeros, and stores pages that a
 * failed sync has left in memory only. */
static cairn_status examine_file(cairn_batch_log *log, inquiry *batch, int fd, cairn_error *error)
{
    uint8_t *const found = malloc(FOREIGN_BYTES + log->text_bytes);
    const ssize_t got = found == NULL ? -1 : cairn_pread_all(fd, found, FOREIGN_BYTES + log->text_bytes, log->place);

    if (got < 0) {
        const int failure = errno;

        free(found);
        return cairn_fail_errno(error, failure, batch->path, "read");
    }
    const match m = find_text(found, (size_t)got, batch->text, log->text_bytes);
    const cairn_found_text text = {.recorded = log->offset,
                                   .offset = log->place + m.at,
                                   .bytes = m.bytes,
                                   .was_written = m.at == 0 && has_mark(log, batch, CAIRN_BATCH_WRITTEN),
                                   .is_shared = cairn_neighbours_may_append(batch->destination)};

    free(found);
    log->may_double = m.bytes > 0 && !log->is_private && cairn_output_fd_appends(batch->destination) &&
                      !cairn_neighbours_rule_out(fd, batch->pieces, &text);
    if (m.bytes == 0 || log->may_double) {
        return CAIRN_OK;
    }
    batch->arrived = m.bytes;
    log->place = text.offset;
    if ((fcntl(fd, F_GETFL) & O_ACCMODE) == O_RDONLY) {
        return CAIRN_OK;
    }
    const cairn_status status = cairn_write_at(fd, batch->text, m.bytes, log->place, batch->path, error);
    const int failure = status == CAIRN_OK ? cairn_sync_descriptor(fd) : 0;

    return failure == 0 ? status : cairn_fail_errno(error, failure, batch->path, "sync");
}

/* The recorded path may be that of the run's original, and so is never written to. */
static int open_file(int destination, const char *path)
{
    struct stat file;

    if (cairn_output_fd_is_file(destination)) {
        return cairn_output_fd_reopen(destination);
    }
    return stat(path, &file) == 0 && S_ISREG(file.st_mode) ? open(path, O_RDONLY | O_CLOEXEC) : -1;
}

/* No mark is lost while its host is up, or on NFS, where each is flushed to the server. */
static bool was_not_begun(const cairn_batch_log *log, const inquiry *batch)
{
    return batch->recorder.sequence == log->sequence && batch->mark.sequence < log->sequence &&
           (batch->recorder.host == cairn_place_host() || cairn_fs_type_at(log->path) == CAIRN_FS_NFS);
}

static cairn_status count_arrived(cairn_batch_log *log, inquiry *batch, cairn_error *error)
{
    if (batch->mark.sequence == log->sequence && batch->mark.place > log->place) {
        log->place = batch->mark.place;
    }
    if (batch->mark.sequence > log->sequence || has_mark(log, batch, CAIRN_BATCH_SYNCED)) {
        batch->arrived = log->text_bytes;
        return CAIRN_OK;
    }
    int fd = was_not_begun(log, batch) ? -1 : open_file(batch->destination, batch->path);

    (void)cairn_append_lock(fd, CAIRN_APPEND_LOCK_SECONDS);
    const cairn_status status = fd >= 0 ? examine_file(log, batch, fd, error) : CAIRN_OK;

    /* A host that is still up has lost nothing, so the user has moved or emptied the file. */
    if (has_mark(log, batch, CAIRN_BATCH_WRITTEN) && batch->mark.host == cairn_place_host()) {
        batch->arrived = log->text_bytes;
        log->may_double = false;
        (void)cairn_sync_descriptor(fd);
    }
    cairn_close(&fd);
    return status;
}

/* ---------------------------------------------------------------- recovering */

/* *h stays as it is unless the slot has a whole batch that is newer. */
static cairn_status read_slot(const cairn_batch_log *log, const uint8_t *data, size_t bytes, uint64_t slot, header *h,
                              cairn_error *error)
{
    header found;

    if (bytes < BODIES_AT) {
        return CAIRN_OK;
    }
    memcpy(&found, data + (slot * BLOCK_BYTES), sizeof found);
    if (found.checksum != checksum_of(&found)) {
        return CAIRN_OK;
    }
    if (found.format == FORMAT && found.sequence > h->sequence && found.body_start + body_bytes(&found) <= bytes) {
        const uint8_t *const path = data + found.body_start;
        const uint8_t *const state = path + found.path_bytes;

        *h = found.body_checksum == body_checksum(&found, path, state, state + found.state_bytes) ? found : *h;
    }
    return cairn_format_check(log->path, found.format, FORMAT, error);
}

cairn_status cairn_batch_recover(cairn_batch_log *log, int fd, cairn_piece_list *pieces, cairn_pack *state,
                                 cairn_pack *missing, cairn_error *error)
{
    char *contents = NULL;
    size_t bytes = 0;
    header h = {0};
    cairn_status status = cairn_file_read(log->path, SIZE_MAX, &contents, &bytes, error);
    const uint8_t *const data = (const uint8_t *)contents;

    for (uint64_t slot = 0; status == CAIRN_OK && slot < 2; slot++) {
        status = read_slot(log, data, bytes, slot, &h, error);
    }
    if (status != CAIRN_OK || h.sequence == 0) {
        free(contents);
        return status != CAIRN_OK ? status : CAIRN_E_NOT_FOUND;
    }
    const uint8_t *const text = data + h.body_start + h.path_bytes + h.state_bytes;
    inquiry batch = {.destination = fd, .path = contents + h.body_start, .text = text, .pieces = pieces};

    memcpy(&batch.mark, data + MARK_AT, sizeof batch.mark);
    memcpy(&batch.recorder, data + RECORDER_AT, sizeof batch.recorder);
    adopt(log, &h);
    status = count_arrived(log, &batch, error);
    if (status == CAIRN_OK) {
        cairn_pack_bytes(state, text - h.state_bytes, h.state_bytes);
        cairn_pack_bytes(missing, text + batch.arrived, h.text_bytes - batch.arrived);
    }
    free(contents);
    return cairn_pack_ok(state) && cairn_pack_ok(missing) ? status : cairn_fail_errno(error, ENOMEM, log->path, "read");
}
