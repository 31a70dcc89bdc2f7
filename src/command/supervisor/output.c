#include "command/supervisor/output.h"

#include "foundation/base/checksum.h"
#include "foundation/base/parse.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/output.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define CHUNK_BYTES      (1 << 20) /* a longer line is shown before it is complete */
#define FILE_WRITE_BYTES 65536
#define STEPS            256 /* reads and writes in one call */
#define CHUNKS           8   /* of these, reads that fill the chunk */
/* How long other ranks wait for more of a line that is shown in part. */
#define OPEN_LINE_SECONDS 2.0
#define NO_RANK           UINT32_MAX

/* RUNDIR_SHOWN is an array of these. A missing or damaged one means that nothing was shown. */
typedef struct stored_reader {
    cairn_output_reader reader;
    uint64_t checksum;
} stored_reader;

typedef struct rank_output {
    cairn_output_reader reader;
    bool has_news, is_queued;
    bool has_skipped; /* in this epoch */
} rank_output;

struct cairn_output {
    cairn_console *console;
    char directory[CAIRN_PATH_BYTES], shown_path[CAIRN_PATH_BYTES], unsynced_path[CAIRN_PATH_BYTES];
    int shown_file; /* open only while it is written, so that a server of NFS gets it */
    bool is_terminal, is_file, is_unsynced, passes_others;
    size_t write_bytes; /* that standard output takes without blocking, once it is writable */
    cairn_output_phase phase;
    bool has_warned_of_difference, has_warned_of_record, has_warned_of_removal;

    uint32_t count;
    rank_output *ranks;
    uint32_t *queue; /* a ring of the ranks with news, in the order of their notices */
    uint32_t queue_start, queue_length;
    uint32_t open_rank; /* its last line is shown in part */
    double open_until;

    char line[256]; /* of the launcher's standard output */
    size_t line_bytes;

    uint32_t chunk_rank;
    size_t chunk_at, chunk_end; /* what is left to show */
    char chunk[CHUNK_BYTES];
};

/* ---------------------------------------------------------------- the record of what was shown */

static cairn_status load_readers(cairn_output *o, cairn_error *error)
{
    char *data = NULL;
    size_t bytes = 0;
    const cairn_status status = cairn_file_read(o->shown_path, SIZE_MAX, &data, &bytes, error);

    for (size_t i = 0; status == CAIRN_OK && i < o->count && i < bytes / sizeof(stored_reader); i++) {
        stored_reader stored;

        memcpy(&stored, data + (i * sizeof stored), sizeof stored);
        if (stored.checksum == cairn_digest_of(&stored, sizeof stored.reader).low) {
            o->ranks[i].reader = stored.reader;
        }
    }
    free(data);
    return status == CAIRN_E_NOT_FOUND ? CAIRN_OK : status;
}

/* A failure is no reason to hold output back, which may explain it. */
static void store_reader(cairn_output *o, uint32_t rank)
{
    stored_reader stored = {.reader = o->ranks[rank].reader};
    cairn_error error;

    stored.checksum = cairn_digest_of(&stored, sizeof stored.reader).low;
    if (o->shown_file < 0) {
        o->shown_file = open(o->shown_path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    }
    const cairn_status status = o->shown_file < 0 ? cairn_fail_errno(&error, errno, o->shown_path, "open")
                                                  : cairn_write_at(o->shown_file, &stored, sizeof stored,
                                                                   rank * sizeof stored, o->shown_path, &error);
    if (status != CAIRN_OK && !o->has_warned_of_record) {
        o->has_warned_of_record = true;
        cairn_console_print(o->console, "warning: %s; a resumed run may repeat output", error.text);
    }
}

/* ---------------------------------------------------------------- a failure of this host */

static bool is_file(int fd)
{
    struct stat about;

    return fstat(fd, &about) == 0 && S_ISREG(about.st_mode);
}

/* The path is empty if it is unknown. */
static const char *path_of(char path[static CAIRN_PATH_BYTES], int fd)
{
    char link[CAIRN_PATH_BYTES];

    (void)cairn_path_format(link, NULL, "%s/%d", cairn_proc_path(link, getpid(), "fd"), fd);
    const ssize_t length = readlink(link, path, CAIRN_PATH_BYTES - 1);

    path[length > 0 ? length : 0] = '\0';
    return path;
}

/* A failure costs only the message of report_unsynced. */
static void mark_unsynced(cairn_output *o)
{
    char path[CAIRN_PATH_BYTES];
    char text[CAIRN_PATH_BYTES + 32];
    const int length =
        snprintf(text, sizeof text, "%" PRIu64 " %s", cairn_place_host(), path_of(path, o->console->out));

    o->is_unsynced = true;
    (void)cairn_replace_file(o->unsynced_path, text, (size_t)length, NULL);
}

static void report_unsynced(cairn_output *o)
{
    char text[CAIRN_PATH_BYTES + 32];
    const char *at = text;
    uint64_t host = 0;

    if (cairn_file_read_start(o->unsynced_path, text, sizeof text) > 0 && cairn_take_u64(&at, &host) &&
        cairn_take_text(&at, " ") && host != cairn_place_host()) {
        cairn_console_print(o->console,
                            "%s was not synced: if its host has failed, its last lines may be lost or come again. "
                            "The exact output is in %s",
                            at, o->directory);
        (void)unlink(o->unsynced_path);
    }
}

/* The shell has made the file's name, and has not synced it. Its directory may not be readable. */
static int sync_standard_output(int fd)
{
    char path[CAIRN_PATH_BYTES];
    const int failure = cairn_sync_descriptor(fd);

    if (failure == 0 && path_of(path, fd)[0] == '/') {
        (void)cairn_sync_directory(cairn_path_parent(path, path), NULL);
    }
    return failure;
}

cairn_status cairn_output_sync(cairn_output *output, const cairn_console *console, cairn_error *error)
{
    const int failure = is_file(console->out) ? sync_standard_output(console->out) : 0;

    if (output != NULL) {
        int fd = failure == 0 ? open(output->shown_path, O_RDONLY | O_CLOEXEC) : -1;

        if (failure != 0) {
            (void)unlink(output->shown_path);
        }
        if (fd < 0 || cairn_sync_descriptor(fd) == 0) { /* a lost record only repeats output */
            (void)unlink(output->unsynced_path);
            (void)cairn_sync_directory(output->directory, NULL);
            output->is_unsynced = false;
        }
        cairn_close(&fd);
    }
    return failure == 0 ? CAIRN_OK : cairn_fail_errno(error, failure, "standard output", "sync");
}

/* ---------------------------------------------------------------- the ranks with news */

static void enqueue(cairn_output *o, uint32_t rank)
{
    o->ranks[rank].has_news = true;
    if (!o->ranks[rank].is_queued) {
        o->ranks[rank].is_queued = true;
        o->queue[(o->queue_start + o->queue_length++) % o->count] = rank;
    }
}

static bool awaits_open_line(const cairn_output *o, double now)
{
    return o->open_rank != NO_RANK && !o->ranks[o->open_rank].has_news && o->phase == CAIRN_OUTPUT_RUNNING &&
           now < o->open_until;
}

static uint32_t next_rank(cairn_output *o)
{
    if (o->open_rank != NO_RANK && o->ranks[o->open_rank].has_news) {
        return o->open_rank;
    }
    const uint32_t rank = o->queue[o->queue_start];
    o->queue_start = (o->queue_start + 1) % o->count;
    o->queue_length--;
    o->ranks[rank].is_queued = false;
    return rank;
}

static void take_line(cairn_output *o)
{
    o->line[o->line_bytes] = '\0';

    const char *at = strstr(o->line, CAIRN_OUTPUT_NOTICE);
    uint32_t rank;
    if (o->passes_others) { /* a notice may follow an incomplete line */
        const size_t bytes = at == NULL ? o->line_bytes : (size_t)(at - o->line);

        (void)(bytes == 0 || cairn_console_write_out(o->console, o->line, bytes)); /* the next write reports it */
    } else if (at == NULL) {
        cairn_console_write_err(o->console, o->line, o->line_bytes);
    }
    if (at != NULL && cairn_take_text(&at, CAIRN_OUTPUT_NOTICE) && cairn_take_u32(&at, &rank) && rank < o->count) {
        enqueue(o, rank);
    }
    o->line_bytes = 0;
}

void cairn_output_pass_others(cairn_output *output, bool passes_others)
{
    output->passes_others = passes_others;
}

void cairn_output_take_notices(cairn_output *output, const char *data, size_t bytes)
{
    for (size_t i = 0; i < bytes; i++) {
        output->line[output->line_bytes++] = data[i];
        if (data[i] == '\n' || output->line_bytes == sizeof output->line - 1) {
            take_line(output);
        }
    }
}

cairn_status cairn_output_enter(cairn_output *output, cairn_output_phase phase, cairn_error *error)
{
    uint64_t *ranks = NULL;
    size_t count = 0;

    output->phase = phase;
    output->line_bytes = 0;
    if (phase == CAIRN_OUTPUT_RUNNING) {
        return CAIRN_OK;
    }
    const cairn_status status = cairn_rundir_list(output->directory, RUNDIR_RANK_OUTPUT, &ranks, &count, error);
    while (count-- > 0) {
        if (ranks[count] < output->count) {
            enqueue(output, (uint32_t)ranks[count]);
        }
    }
    free(ranks);
    return status;
}

/* ---------------------------------------------------------------- reading and showing */

static void warn_of_difference(cairn_output *o, uint32_t rank, const char *how)
{
    char path[CAIRN_PATH_BYTES];

    if (!o->has_warned_of_difference) {
        o->has_warned_of_difference = true;
        (void)cairn_rundir_child(path, o->directory, RUNDIR_RANK_OUTPUT, rank, NULL);
        cairn_console_print(o->console,
                            "warning: after a rollback rank %u printed %s, so lines may be missing here; its exact "
                            "output is in %s",
                            rank, how, path);
    }
}

/* Reads what follows the reader's position. *bytes is 0 if a rollback has come in between. */
static cairn_status read_chunk(cairn_output *o, uint32_t rank, size_t *bytes, cairn_error *error)
{
    rank_output *const r = &o->ranks[rank];
    char path[CAIRN_PATH_BYTES];
    cairn_output_rollback rollback;

    (void)cairn_rundir_child(path, o->directory, RUNDIR_RANK_OUTPUT, rank, NULL);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    const ssize_t got = fd < 0 ? -1 : cairn_pread_all(fd, o->chunk, CHUNK_BYTES, r->reader.read.bytes);
    cairn_close(&fd);
    if (got < 0 && errno != ENOENT) {
        return cairn_fail_errno(error, errno, path, "read");
    }
    if (got < 0 && !o->has_warned_of_removal) {
        o->has_warned_of_removal = true;
        cairn_console_print(o->console, "warning: %s was removed, so that rank's output cannot be shown", path);
    }
    /* The reader's epoch was read earlier, and no epoch returns. */
    const cairn_status status = cairn_output_read_rollback(o->directory, rank, &rollback, error);
    if (status == CAIRN_OK && rollback.epoch != r->reader.epoch) {
        cairn_output_follow(&r->reader, &rollback);
        r->has_skipped = false;
        enqueue(o, rank);
    } else if (status == CAIRN_OK && got > 0) {
        *bytes = (size_t)got;
    }
    return status;
}

static size_t skip_repeated(cairn_output *o, uint32_t rank, size_t bytes)
{
    rank_output *const r = &o->ranks[rank];
    const size_t skipped = cairn_output_skip(&r->reader.read, &r->reader.shown, o->chunk, bytes);

    r->has_skipped = r->has_skipped || skipped > 0;
    if (skipped > 0 && !cairn_output_is_before(&r->reader.read, &r->reader.shown)) {
        if (r->reader.read.letters != r->reader.shown.letters) {
            warn_of_difference(o, rank, "other words than before");
        }
        r->reader.shown = r->reader.read;
    }
    return skipped;
}

/* An incomplete line may end differently after a rollback, and other ranks must wait for it. So it
 * is shown early only where somebody is watching. */
static cairn_status fill_chunk(cairn_output *o, uint32_t rank, size_t *bytes, cairn_error *error)
{
    if (!o->ranks[rank].has_news) {
        return CAIRN_OK;
    }
    o->ranks[rank].has_news = false;

    const cairn_status status = read_chunk(o, rank, bytes, error);
    const size_t start = skip_repeated(o, rank, *bytes);
    const char *const newline = memrchr(o->chunk + start, '\n', *bytes - start);
    const bool is_full = *bytes == CHUNK_BYTES;
    const bool shows_part = o->phase == CAIRN_OUTPUT_ENDED || (o->is_terminal && o->phase == CAIRN_OUTPUT_RUNNING);

    o->chunk_rank = rank;
    o->chunk_at = start;
    if (newline != NULL) {
        o->chunk_end = (size_t)(newline + 1 - o->chunk);
    } else {
        o->chunk_end = shows_part || rank == o->open_rank || (is_full && start == 0) ? *bytes : start;
    }
    if (is_full || (shows_part && o->chunk_end < *bytes)) {
        enqueue(o, rank);
    }
    return status;
}

/* Ends a write with a line if possible, since standard error may go to the same place. */
static cairn_status write_some(cairn_output *o, double now, cairn_error *error)
{
    cairn_output_reader *const reader = &o->ranks[o->chunk_rank].reader;
    const char *const data = o->chunk + o->chunk_at;
    size_t bytes = o->chunk_end - o->chunk_at;

    if (bytes > o->write_bytes) {
        const char *const newline = memrchr(data, '\n', o->write_bytes);

        bytes = newline != NULL ? (size_t)(newline + 1 - data) : o->write_bytes;
    }
    if (o->is_file && !o->is_unsynced) {
        mark_unsynced(o);
    }
    cairn_output_position next = reader->read;
    cairn_output_advance(&next, data, bytes);
    if (!cairn_console_write_out(o->console, data, bytes)) {
        return cairn_fail(error, CAIRN_E_IO, "standard output: %s", strerror(errno));
    }
    reader->read = reader->shown = next;
    store_reader(o, o->chunk_rank);
    o->chunk_at += bytes;
    o->open_rank = next.column > 0 ? o->chunk_rank : NO_RANK;
    o->open_until = now + OPEN_LINE_SECONDS;
    return CAIRN_OK;
}

bool cairn_output_is_pending(const cairn_output *output, double now)
{
    return output->chunk_at < output->chunk_end || (output->queue_length > 0 && !awaits_open_line(output, now));
}

cairn_status cairn_output_show(cairn_output *output, double now, cairn_error *error)
{
    struct pollfd out = {.fd = output->console->out, .events = POLLOUT};
    cairn_status status = CAIRN_OK;
    unsigned chunks = 0;

    for (unsigned step = 0; status == CAIRN_OK && step < STEPS && chunks < CHUNKS; step++) {
        size_t bytes = 0;

        if (!cairn_output_is_pending(output, now) || poll(&out, 1, 0) <= 0) {
            break;
        }
        status = output->chunk_at < output->chunk_end ? write_some(output, now, error)
                                                      : fill_chunk(output, next_rank(output), &bytes, error);
        chunks += bytes == CHUNK_BYTES;
    }
    cairn_close(&output->shown_file);
    return status;
}

/* ---------------------------------------------------------------- beginning and end */

cairn_status cairn_output_open(cairn_output **out, const char *directory, uint32_t ranks, cairn_console *console,
                               cairn_error *error)
{
    cairn_output *const o = calloc(1, sizeof *o);

    if (o == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the output of %u ranks", ranks);
    }
    o->console = console;
    o->shown_file = -1;
    o->is_terminal = isatty(console->out);
    o->is_file = is_file(console->out);
    o->write_bytes = o->is_file ? FILE_WRITE_BYTES : PIPE_BUF;
    o->count = ranks;
    o->ranks = calloc(ranks, sizeof *o->ranks);
    o->queue = calloc(ranks, sizeof *o->queue);
    o->open_rank = NO_RANK;
    (void)cairn_path_format(o->directory, NULL, "%s", directory);
    (void)cairn_rundir_child(o->shown_path, directory, RUNDIR_SHOWN, 0, NULL);
    (void)cairn_path_format(o->unsynced_path, NULL, "%s.unsynced", o->shown_path);

    if (o->ranks == NULL || o->queue == NULL) {
        cairn_output_close(o);
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the output of %u ranks", ranks);
    }
    cairn_status status = cairn_format_claim_directory(directory, CAIRN_OUTPUT_FORMAT, error);
    status = status == CAIRN_OK ? load_readers(o, error) : status;
    if (status != CAIRN_OK) {
        cairn_output_close(o);
        return status;
    }
    report_unsynced(o);
    *out = o;
    return CAIRN_OK;
}

void cairn_output_close(cairn_output *output)
{
    if (output != NULL) {
        free(output->ranks);
        free(output->queue);
        free(output);
    }
}

bool cairn_output_has_shown(const cairn_output *output)
{
    for (uint32_t i = 0; i < output->count; i++) {
        if (output->ranks[i].reader.shown.bytes > 0) {
            return true;
        }
    }
    return false;
}

void cairn_output_check_end(cairn_output *output)
{
    for (uint32_t i = 0; i < output->count; i++) {
        const rank_output *const r = &output->ranks[i];

        if (r->has_skipped && cairn_output_is_before(&r->reader.read, &r->reader.shown)) {
            warn_of_difference(output, i, "fewer lines than before");
        }
    }
}

void cairn_output_allow_repeats(cairn_output *output)
{
    for (uint32_t i = 0; i < output->count; i++) {
        if (output->ranks[i].reader.shown.bytes > 0) {
            output->ranks[i].reader.repeats = 1;
            store_reader(output, i);
        }
    }
    cairn_close(&output->shown_file);
}
