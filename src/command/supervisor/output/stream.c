#include "command/supervisor/output/stream.h"

#include "command/supervisor/output/amend.h"
#include "command/supervisor/output/offer.h"
#include "command/supervisor/output/pattern.h"
#include "command/supervisor/output/rewind.h"
#include "command/supervisor/output/takeover.h"
#include "foundation/base/fail.h"
#include "foundation/os/detour.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <math.h>
#include <unistd.h>

#define CHUNK_BYTES (1 << 20) /* a longer line is shown before it is complete */
#define STEPS       256       /* reads and writes in one call */
#define CHUNKS      8         /* of these, reads that fill the chunk */
/* How long other ranks wait for more of a line that is shown in part. */
#define OPEN_LINE_SECONDS 2.0
#define HOLD_SECONDS      0.5  /* for the rest of an incomplete line */
#define BUFFER_BYTES      4096 /* the least that a program writes because its buffer is full */
#define SLACK_BYTES       4096 /* by which the lines of a plan's step may have grown */
#define NO_RANK           UINT32_MAX
/* Output is binary data if one byte in so many is no text. Of random bytes it is one in eight. */
#define BINARY_SHARE 256

typedef struct rank_output {
    bool has_news, is_queued;
    bool has_begun;                   /* a notice has come, so the file is not about to be rolled back for the resume */
    uint64_t skipped, skipped_binary; /* bytes in this epoch */
    uint64_t seen;                    /* the size of its file at the last read */
    double held_until;                /* its incomplete line is shown then; 0: it has none */
} rank_output;

typedef struct rank_files {
    int output, rollback; /* -1: not open */
} rank_files;

struct cairn_stream {
    cairn_stream_setup setup;
    char directory[CAIRN_PATH_BYTES];
    cairn_destination destination;
    cairn_output_phase phase;
    bool has_warned_of_removal;
    bool may_prompt; /* the input of this step may still grow */

    rank_output *ranks;
    uint32_t *queue; /* a ring of the ranks with news, in the order of their notices */
    uint32_t queue_start, queue_length;
    uint32_t open_rank; /* its last line is shown in part */
    double open_until;
    double now;
    double release_at; /* no held line is due earlier */

    uint32_t near_rank;
    rank_files near_files;

    uint32_t chunk_rank;
    size_t chunk_at, chunk_end; /* what is left to show */
    char chunk[CHUNK_BYTES];
};

/* ---------------------------------------------------------------- the ranks with news */

void cairn_stream_notice(cairn_stream *stream, uint32_t rank)
{
    stream->ranks[rank].has_news = true;
    if (!stream->ranks[rank].is_queued) {
        stream->ranks[rank].is_queued = true;
        stream->queue[(stream->queue_start + stream->queue_length++) % stream->setup.ranks] = rank;
    }
}

static void close_files(rank_files *files)
{
    cairn_close(&files->output);
    cairn_close(&files->rollback);
}

void cairn_stream_set_near(cairn_stream *stream, uint32_t rank, bool is_near)
{
    stream->ranks[rank].has_begun = true;
    if (is_near != (rank == stream->near_rank)) {
        close_files(&stream->near_files);
        stream->near_rank = is_near ? rank : NO_RANK;
    }
}

static bool awaits_open_line(const cairn_stream *s, double now)
{
    return s->open_rank != NO_RANK && !s->ranks[s->open_rank].has_news && s->phase == CAIRN_OUTPUT_RUNNING &&
           now < s->open_until;
}

static uint32_t next_rank(cairn_stream *s)
{
    if (s->open_rank != NO_RANK && s->ranks[s->open_rank].has_news) {
        return s->open_rank;
    }
    const uint32_t rank = s->queue[s->queue_start];
    s->queue_start = (s->queue_start + 1) % s->setup.ranks;
    s->queue_length--;
    s->ranks[rank].is_queued = false;
    return rank;
}

cairn_status cairn_stream_take_over(cairn_stream *stream, cairn_error *error)
{
    if (!cairn_takeover_is_due(&stream->destination)) {
        return CAIRN_OK;
    }
    stream->chunk_at = stream->chunk_end;
    return cairn_takeover(&stream->destination, false, error);
}

cairn_status cairn_stream_offer(cairn_stream *stream, int number, cairn_error *error)
{
    const cairn_status status = cairn_offer(&stream->destination, number, error);

    if (cairn_destination_is_direct(&stream->destination)) {
        stream->chunk_at = stream->chunk_end;
    }
    return status;
}

cairn_status cairn_stream_enter(cairn_stream *stream, cairn_output_phase phase, cairn_error *error)
{
    uint64_t *ranks = NULL;
    size_t count = 0;

    if (stream->near_rank != NO_RANK) { /* the listing would miss a file that was removed while it was open */
        cairn_stream_notice(stream, stream->near_rank);
        cairn_stream_set_near(stream, stream->near_rank, false);
    }
    stream->phase = phase;
    cairn_destination_set_urgent(&stream->destination, phase != CAIRN_OUTPUT_RUNNING);
    if (phase == CAIRN_OUTPUT_RUNNING) {
        return CAIRN_OK;
    }
    const cairn_status status = cairn_rundir_list(stream->directory, RUNDIR_RANK_OUTPUT, &ranks, &count, error);
    while (count-- > 0) {
        if (ranks[count] < stream->setup.ranks) {
            cairn_stream_notice(stream, (uint32_t)ranks[count]);
        }
    }
    free(ranks);
    return status;
}

/* ---------------------------------------------------------------- repeats */

/* Control characters that no terminal's text has, and bytes that are never part of UTF-8. NULs are
 * left out, since Fortran pads strings with them. */
static size_t count_binary(const char *data, size_t bytes)
{
    size_t count = 0;

    for (size_t i = 0; i < bytes; i++) {
        const unsigned char byte = (unsigned char)data[i];

        count += byte != '\0' && (byte < '\a' || (byte > '\r' && byte < ' ' && byte != '\033') || byte > 0xf4);
    }
    return count;
}

static void note_difference(cairn_stream *s, uint32_t rank)
{
    const rank_output *const r = &s->ranks[rank];
    const bool is_data = s->setup.may_be_data && r->skipped_binary > r->skipped / BINARY_SHARE;

    s->destination.readers[rank].flags |=
        (s->destination.is_file ? CAIRN_READER_DIFFERS_IN_FILE : CAIRN_READER_DIFFERS_IN_PIPE) |
        (is_data ? CAIRN_READER_IS_DATA : 0);
}

/* The repeat has reached the end of what was shown, or has ended before it. Returns false if the
 * readers have gone back, so that the chunk is of no use. */
static bool end_repeat(cairn_stream *s, uint32_t rank)
{
    cairn_destination *const d = &s->destination;
    cairn_output_reader *const reader = &d->readers[rank];

    if (!cairn_output_is_same(&reader->read, &reader->shown) && !cairn_destination_is_direct(d)) {
        if (cairn_rewind_correct(d, rank) == CAIRN_REWIND_DONE) {
            s->open_rank = NO_RANK;
            cairn_stream_notice(s, rank);
            return false;
        }
        note_difference(s, rank);
        if (d->is_file && !d->only_grows && cairn_output_fd_appends(d->fd) && !d->has_damaged_source &&
            (reader->flags & CAIRN_READER_IS_DATA) == 0) {
            cairn_amend(d, rank, s->setup.label);
        }
    }
    d->agreed[rank] = reader->shown = reader->read;
    return true;
}

/* After the program's own failure, and when the user has gone back, the lines since the snapshot
 * are not expected to come again. */
static void take_back(cairn_stream *s, uint32_t rank, cairn_output_position to)
{
    cairn_destination *const d = &s->destination;
    cairn_output_reader *const reader = &d->readers[rank];

    if (!cairn_output_is_before(&to, &reader->shown)) {
        return;
    }
    if ((reader->flags & CAIRN_READER_RESTARTS) == 0 && d->is_file) {
        if (cairn_rewind_correct(d, rank) != CAIRN_REWIND_REFUSED) {
            return;
        }
        if (cairn_destination_lacks_copy(d)) { /* the file is still exact if the lines do come again */
            return;
        }
        note_difference(s, rank);
    }
    reader->shown = to;
}

static void follow(cairn_stream *s, uint32_t rank, const cairn_output_rollback *rollback)
{
    cairn_output_reader *const reader = &s->destination.readers[rank];
    cairn_output_position *const agreed = &s->destination.agreed[rank];
    const uint64_t repeats = CAIRN_READER_REPEATS | CAIRN_READER_RESTARTS;

    if (rollback->previous_epoch != reader->epoch) { /* one that was missed may have gone further back */
        *agreed = (cairn_output_position){0};
    } else if (rollback->to.bytes < agreed->bytes) {
        *agreed = cairn_output_has_hash(&rollback->to) ? rollback->to : (cairn_output_position){0};
    }
    s->ranks[rank].skipped = s->ranks[rank].skipped_binary = 0;
    cairn_output_follow(reader, rollback);
    if ((reader->flags & CAIRN_READER_IS_MIXED) != 0) {
        if (cairn_output_is_before(&rollback->to, &reader->shown)) {
            cairn_destination_record_inexact(
                &s->destination, "has lines twice, since another process has also written to it without >>");
        }
        reader->flags = CAIRN_READER_RESTARTS;
    }
    reader->flags &= ~(uint64_t)CAIRN_READER_IS_VOID;
    if ((reader->flags & repeats) != 0) {
        take_back(s, rank, rollback->to);
        reader->flags &= ~repeats;
        if (cairn_output_is_before(&rollback->to, &reader->shown)) { /* the rank may drop the repeat */
            (void)cairn_destination_flush(&s->destination, NULL);
            (void)cairn_destination_settle(&s->destination, NULL);
        }
    }
    cairn_stream_notice(s, rank);
}

/* ---------------------------------------------------------------- reading */

/* The rank's file has dropped the bytes before `start`. */
static cairn_status skip_dropped(cairn_stream *s, uint32_t rank, cairn_output_position start, cairn_error *error)
{
    cairn_output_reader *const reader = &s->destination.readers[rank];

    if (cairn_output_is_before(&reader->shown, &start)) {
        if (!s->ranks[rank].has_begun && s->phase != CAIRN_OUTPUT_ENDED) {
            return CAIRN_OK;
        }
        if (!s->setup.is_forced) {
            return cairn_destination_refuse(&s->destination, error);
        }
        cairn_console_print(s->setup.console, CAIRN_WARNING,
                            "%s lacks the first %" PRIu64 " bytes of rank %u, or a part of them", s->setup.name,
                            start.bytes, rank);
        reader->shown = start;
    }
    reader->read = start;
    cairn_stream_notice(s, rank);
    return CAIRN_OK;
}

/* Reads at most `wanted` bytes after the reader's position. *is_valid is false if the file is gone,
 * or a rollback has come in between. */
static cairn_status read_chunk(cairn_stream *s, uint32_t rank, size_t wanted, size_t *bytes, bool *is_valid,
                               cairn_error *error)
{
    const cairn_output_reader *const reader = &s->destination.readers[rank];
    char path[CAIRN_PATH_BYTES];
    cairn_output_rollback rollback;
    rank_files once = {-1, -1};
    rank_files *const files = rank == s->near_rank ? &s->near_files : &once;

    if (!cairn_takeover_follow(&s->destination)) {
        return cairn_destination_wait(&s->destination, error);
    }
    (void)cairn_rundir_child(path, s->directory, RUNDIR_RANK_OUTPUT, rank, NULL);
    files->output = files->output >= 0 ? files->output : cairn_detour_open(path, O_RDONLY | O_CLOEXEC, 0);
    const ssize_t got = files->output < 0 ? -1 : cairn_pread_all(files->output, s->chunk, wanted, reader->read.bytes);
    close_files(&once);
    if (got < 0 && errno != ENOENT) {
        return cairn_fail_errno(error, errno, path, "read");
    }
    if (got < 0 && !s->has_warned_of_removal) {
        s->has_warned_of_removal = true;
        cairn_console_print(s->setup.console, CAIRN_WARNING, "%s was removed, so that rank's output cannot be shown",
                            path);
    }
    const bool may_be_hole = got > 0 && memchr(s->chunk, '\0', (size_t)got) != NULL;
    const cairn_output_position start =
        may_be_hole ? cairn_output_read_start(s->directory, rank) : (cairn_output_position){0};
    /* The reader's epoch was read earlier, and no epoch returns. */
    const cairn_status status = cairn_output_reread_rollback(s->directory, rank, &files->rollback, &rollback, error);
    close_files(&once);
    if (status == CAIRN_OK && rollback.epoch != reader->epoch) {
        close_files(files);
        follow(s, rank, &rollback);
    } else if ((reader->flags & CAIRN_READER_IS_VOID) != 0) {
        return status;
    } else if (status == CAIRN_OK && reader->read.bytes < start.bytes) {
        return skip_dropped(s, rank, start, error);
    } else if (status == CAIRN_OK && got >= 0) {
        *bytes = (size_t)got;
        *is_valid = true;
    }
    return status;
}

/* An incomplete line does not wait if no other rank, job or message can cut into it, if somebody
 * is watching, or if a script may have to answer it. */
static bool shows_incomplete(cairn_stream *s)
{
    char path[CAIRN_PATH_BYTES];

    if (s->may_prompt) {
        (void)cairn_rundir_child(path, s->setup.step, RUNDIR_STEP_INPUT_END, 0, NULL);
        s->may_prompt = access(path, F_OK) != 0;
    }
    const cairn_destination *const d = &s->destination;
    const bool is_alone = s->setup.ranks == 1 && !d->is_shared && !(d->is_file && d->has_errors);

    return is_alone || d->is_terminal || s->setup.is_watched || s->may_prompt;
}

/* Any other incomplete line waits for a moment. In a file, one that a full buffer has cut waits for
 * its rest, and so does one that other jobs would print into. `size` is that of the rank's file. */
static bool has_waited(cairn_stream *s, rank_output *r, uint64_t size, bool is_new_line)
{
    const bool is_cut = s->destination.is_file && size >= r->seen + BUFFER_BYTES;

    if (is_cut || cairn_destination_has_neighbours(&s->destination)) {
        r->held_until = INFINITY;
    } else if (is_new_line || r->held_until <= 0 || (isinf(r->held_until) && size != r->seen)) {
        r->held_until = s->now + HOLD_SECONDS;
    }
    if (s->now >= r->held_until) {
        r->held_until = 0;
        return true;
    }
    s->release_at = fmin(s->release_at, r->held_until);
    return false;
}

static void release_lines(cairn_stream *s)
{
    s->release_at = INFINITY;
    for (uint32_t rank = 0; rank < s->setup.ranks; rank++) {
        const double due = s->ranks[rank].held_until;

        if (due > s->now) {
            s->release_at = fmin(s->release_at, due);
        } else if (due > 0) {
            cairn_stream_notice(s, rank);
        }
    }
}

/* Whether this end of an incomplete line redraws it, as a progress bar does. Such a line may last
 * for hours, so it is shown anywhere, and no other rank waits for it. A first carriage return that
 * nothing follows may be half of a line's end. */
static bool is_bar(const char *text, size_t bytes, bool begins_line)
{
    return bytes > 0 && memchr(text, '\r', bytes - begins_line) != NULL && count_binary(text, bytes) == 0;
}

/* Leaves out what the chunk repeats, and sets the part of it that is to be shown. `is_all`: it has
 * all that the file has. */
static void take_chunk(cairn_stream *s, uint32_t rank, size_t bytes, bool is_all)
{
    rank_output *const r = &s->ranks[rank];
    cairn_output_reader *const reader = &s->destination.readers[rank];
    const uint64_t size = reader->read.bytes + bytes;
    const size_t start = cairn_output_skip(&reader->read, &reader->shown, s->chunk, bytes);
    const bool is_repeat_over =
        !cairn_output_is_before(&reader->read, &reader->shown) || (is_all && s->phase == CAIRN_OUTPUT_ENDED);

    r->skipped += start;
    r->skipped_binary += count_binary(s->chunk, start);
    if (is_repeat_over && !end_repeat(s, rank)) {
        return;
    }
    const char *const newline = memrchr(s->chunk + start, '\n', bytes - start);
    const size_t rest = newline != NULL ? (size_t)(newline + 1 - s->chunk) : start;
    const bool has_bar = is_bar(s->chunk + rest, bytes - rest, newline != NULL || reader->read.column == 0);
    bool shows_part = s->phase == CAIRN_OUTPUT_ENDED;

    if (rest == bytes) {
        r->held_until = 0;
    } else if (s->phase == CAIRN_OUTPUT_RUNNING && is_all) {
        shows_part = shows_incomplete(s) || has_bar || has_waited(s, r, size, newline != NULL);
    }
    r->seen = is_all ? size : r->seen;
    s->chunk_rank = rank;
    s->chunk_at = start;
    if (newline != NULL) {
        s->chunk_end = rest;
    } else {
        const bool is_long = bytes == CHUNK_BYTES && start == 0;

        s->chunk_end = (shows_part && is_all) || rank == s->open_rank || is_long ? bytes : start;
    }
    if (!is_all || (shows_part && s->chunk_end < bytes)) {
        cairn_stream_notice(s, rank);
    }
}

static cairn_status fill_chunk(cairn_stream *s, uint32_t rank, size_t *bytes, cairn_error *error)
{
    bool is_valid = false;

    if (!s->ranks[rank].has_news) {
        return CAIRN_OK;
    }
    s->ranks[rank].has_news = false;

    const cairn_status status = read_chunk(s, rank, CHUNK_BYTES, bytes, &is_valid, error);
    if (is_valid) {
        take_chunk(s, rank, *bytes, *bytes < CHUNK_BYTES);
    }
    return status;
}

/* A plan only gives the order. A step that cannot be taken is dropped, and its lines come later. */
static cairn_status fill_by_plan(cairn_stream *s, size_t *bytes, cairn_error *error)
{
    cairn_output_plan *const plan = &s->destination.plan;
    const cairn_output_plan_step step = plan->steps[plan->next];
    const cairn_output_reader before = s->destination.readers[step.rank];
    const uint64_t lines = cairn_output_lines(&before.read);
    const uint64_t left = (step.bytes > before.read.bytes ? step.bytes - before.read.bytes : 0) + SLACK_BYTES;
    cairn_status status = CAIRN_OK;
    bool is_valid = false;

    cairn_stream_notice(s, step.rank);
    if (lines < step.lines) {
        status = read_chunk(s, step.rank, left < CHUNK_BYTES ? (size_t)left : CHUNK_BYTES, bytes, &is_valid, error);
    }
    if (is_valid && (*bytes == CHUNK_BYTES || memchr(s->chunk, '\n', *bytes) != NULL)) {
        take_chunk(s, step.rank, cairn_output_first_lines(s->chunk, *bytes, step.lines - lines), false);
    } else if (s->destination.readers[step.rank].epoch == before.epoch) {
        plan->next++;
    }
    return status;
}

/* ---------------------------------------------------------------- showing */

/* Ends a write with a line if possible, since standard error may go to the same place. */
static cairn_status write_some(cairn_stream *s, size_t capacity, double now, cairn_error *error)
{
    cairn_destination *const d = &s->destination;
    cairn_output_reader *const reader = &d->readers[s->chunk_rank];
    const cairn_output_position from = reader->read;
    const char *const data = s->chunk + s->chunk_at;
    const size_t start = d->text.bytes;
    size_t bytes = s->chunk_end - s->chunk_at;

    if (bytes > capacity) {
        const char *const newline = memrchr(data, '\n', capacity);

        bytes = newline != NULL ? (size_t)(newline + 1 - data) : capacity;
    }
    cairn_pattern_label(&d->text, s->setup.label, s->chunk_rank, data, bytes, from.column == 0);
    cairn_output_advance(&reader->read, data, bytes);
    d->agreed[s->chunk_rank] = reader->shown = reader->read;
    s->chunk_at += bytes;

    /* A row of dots must not keep other ranks waiting for as long as it grows. */
    const bool delays_others = s->open_rank == s->chunk_rank && reader->read.column < CHUNK_BYTES &&
                               s->queue_length > (s->ranks[s->chunk_rank].is_queued ? 1U : 0U);

    s->open_rank = reader->read.column > 0 ? s->chunk_rank : NO_RANK;
    if (s->open_rank != NO_RANK && is_bar(data, bytes, from.column == 0)) {
        s->open_until = now;
    } else if (!delays_others) {
        s->open_until = now + OPEN_LINE_SECONDS;
    }
    return cairn_destination_add(d, s->chunk_rank, from, start, error);
}

static bool has_work(const cairn_stream *s, double now)
{
    return s->chunk_at < s->chunk_end || (s->queue_length > 0 && !awaits_open_line(s, now));
}

bool cairn_stream_is_pending(const cairn_stream *stream, double now)
{
    return stream->destination.is_busy || has_work(stream, now) || now >= stream->release_at;
}

cairn_status cairn_stream_show(cairn_stream *stream, double now, cairn_error *error)
{
    cairn_stream *const s = stream;
    cairn_status status = CAIRN_OK;
    unsigned chunks = 0;

    s->now = now;
    if (now >= s->release_at) {
        release_lines(s);
    }
    for (unsigned step = 0; status == CAIRN_OK && step < STEPS && chunks < CHUNKS; step++) {
        size_t capacity = 0;
        size_t bytes = 0;

        status =
            cairn_stream_is_pending(s, now) ? cairn_destination_capacity(&s->destination, &capacity, error) : status;
        if (capacity == 0 || !has_work(s, now)) {
            break;
        }
        if (s->chunk_at < s->chunk_end) {
            status = write_some(s, capacity, now, error);
        } else if (s->destination.plan.next < s->destination.plan.count) {
            status = fill_by_plan(s, &bytes, error);
        } else {
            status = fill_chunk(s, next_rank(s), &bytes, error);
        }
        chunks += bytes == CHUNK_BYTES;
    }
    s->destination.may_gather = !s->setup.is_of_script && !s->setup.is_watched && !s->may_prompt;
    /* Also after a failure to read, since the readers count what has been added. */
    const cairn_status flushed = cairn_destination_flush(&s->destination, status == CAIRN_OK ? error : NULL);

    return status == CAIRN_OK ? flushed : status;
}

/* ---------------------------------------------------------------- beginning and end */

cairn_status cairn_stream_open(cairn_stream **out, const cairn_stream_setup *setup, cairn_error *error)
{
    cairn_stream *const s = calloc(1, sizeof *s);

    if (s == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the output of %u ranks", setup->ranks);
    }
    s->setup = *setup;
    s->setup.directory = s->directory;
    (void)cairn_path_format(s->directory, NULL, "%s", setup->directory);
    s->may_prompt = setup->step != NULL;
    s->open_rank = s->near_rank = NO_RANK;
    s->release_at = INFINITY;
    s->near_files = (rank_files){-1, -1};
    s->ranks = calloc(setup->ranks, sizeof *s->ranks);
    s->queue = calloc(setup->ranks, sizeof *s->queue);
    s->destination = (cairn_destination){.console = setup->console,
                                         .directory = s->directory,
                                         .name = setup->name,
                                         .fd = setup->fd,
                                         .count = setup->ranks,
                                         .is_forced = setup->is_forced,
                                         .direct = setup->direct,
                                         .messages = setup->messages,
                                         .only_grows = setup->only_grows};

    cairn_status status = cairn_destination_open(&s->destination, error);
    if (status == CAIRN_OK && (s->ranks == NULL || s->queue == NULL)) {
        status = CAIRN_E_NOMEM;
        (void)cairn_fail(error, status, "no memory for the output of %u ranks", setup->ranks);
    }
    if (status == CAIRN_OK && cairn_takeover_is_due(&s->destination)) {
        status = cairn_takeover(&s->destination, true, error);
    }
    if (status == CAIRN_OK) {
        status = s->destination.is_file ? cairn_rewind_begin(&s->destination, setup->is_optional, error)
                                        : cairn_pipe_begin(&s->destination, setup->wish, error);
    }
    if (status != CAIRN_OK) {
        cairn_stream_close(s);
        return status;
    }
    *out = s;
    return CAIRN_OK;
}

void cairn_stream_close(cairn_stream *stream)
{
    if (stream == NULL) {
        return;
    }
    cairn_destination_close(&stream->destination);
    close_files(&stream->near_files);
    free(stream->ranks);
    free(stream->queue);
    free(stream);
}

cairn_destination *cairn_stream_destination(cairn_stream *stream)
{
    return &stream->destination;
}
