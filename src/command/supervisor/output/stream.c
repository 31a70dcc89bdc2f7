#include "command/supervisor/output/stream.h"

#include "command/supervisor/output/pattern.h"
#include "command/supervisor/output/pool.h"
#include "foundation/base/fail.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define CHUNK_BYTES (1 << 20) /* a longer line is shown before it is complete */
#define STEPS       256       /* reads and writes in one call */
#define CHUNKS      8         /* of these, reads that fill the chunk */
/* How long other ranks wait for more of a line that is shown in part. */
#define OPEN_LINE_SECONDS 2.0
#define NO_RANK           UINT32_MAX
/* Output is binary data if one byte in so many is no text. Of random bytes it is one in eight. */
#define BINARY_SHARE 256

typedef struct rank_output {
    bool has_news, is_queued;
    uint64_t skipped, skipped_binary; /* bytes in this epoch */
    /* Release 0.2.0 hashed only letters, and exponents too. So the writer's hash is adopted at the
     * place of its last rollback, and a stored one may fail to match without a cause. */
    cairn_output_position anchor;
    bool has_own_hash;
    cairn_recent_lines *recent; /* of a script or a step, once it has printed */
} rank_output;

struct cairn_stream {
    cairn_stream_setup setup;
    char directory[CAIRN_PATH_BYTES];
    cairn_destination destination;
    cairn_output_phase phase;
    bool has_warned_of_text, has_warned_of_binary, has_warned_of_removal;
    char exact[CAIRN_PATH_BYTES]; /* the contents of RUNDIR_SPOILED, or "" */
    cairn_pool pool;              /* of a script, which is one rank */
    bool is_held;                 /* until the pool's hold_until */
    bool may_prompt;              /* the input of this step may still grow */

    rank_output *ranks;
    uint32_t *queue; /* a ring of the ranks with news, in the order of their notices */
    uint32_t queue_start, queue_length;
    uint32_t open_rank; /* its last line is shown in part */
    double open_until;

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

cairn_status cairn_stream_enter(cairn_stream *stream, cairn_output_phase phase, cairn_error *error)
{
    uint64_t *ranks = NULL;
    size_t count = 0;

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

/* Writes a lasting path of the rank's file. Those of a step are removed at its end. */
static void keep_exact(const cairn_stream *s, uint32_t rank, char path[static CAIRN_PATH_BYTES])
{
    const cairn_rundir_entry entry = s->setup.is_errors ? RUNDIR_STEP_EXACT_ERRORS : RUNDIR_STEP_EXACT_OUTPUT;
    char kept[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, s->directory, RUNDIR_RANK_OUTPUT, rank, NULL);
    if (s->setup.step != NULL && cairn_rundir_child(kept, s->setup.step, entry, rank, NULL) == CAIRN_OK &&
        (link(path, kept) == 0 || errno == EEXIST)) {
        memcpy(path, kept, sizeof kept);
    }
}

static bool is_binary(const rank_output *r)
{
    return r->skipped_binary > r->skipped / BINARY_SHARE;
}

/* The run continues, since its exact output is then complete. A log is never spoiled. */
static void spoil(cairn_stream *s, const char *exact)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_path_format(s->exact, NULL, "%s", exact);
    (void)cairn_rundir_child(path, s->directory, RUNDIR_SPOILED, 0, NULL);
    (void)cairn_replace_file(path, exact, strlen(exact), NULL);
}

const char *cairn_stream_spoiled(const cairn_stream *stream)
{
    return stream->exact[0] != '\0' ? stream->exact : NULL;
}

static void warn_of_difference(cairn_stream *s, uint32_t rank, const char *how)
{
    const bool is_comparable =
        s->ranks[rank].has_own_hash || cairn_output_is_binary(&s->destination.readers[rank].shown);
    const bool is_data = s->setup.may_be_data && is_comparable && is_binary(&s->ranks[rank]);
    bool *const has_warned = is_data ? &s->has_warned_of_binary : &s->has_warned_of_text;
    char path[CAIRN_PATH_BYTES];
    char printer[32] = "the script";

    if (*has_warned) {
        return;
    }
    *has_warned = true;
    if (!s->setup.is_script) {
        (void)snprintf(printer, sizeof printer, "rank %u", rank);
    }
    keep_exact(s, rank, path);
    if (is_data) {
        spoil(s, path);
    }
    cairn_console_print(s->setup.console, CAIRN_WARNING, "after a rollback %s printed %s; its exact output is in %s",
                        printer,
                        is_data ? "other binary data than before, so what came out is a WRONG mix of both" : how, path);
}

/* Whether the script may read the output of several steps, whose lines it repeats in any order. */
static bool has_several_printers(const cairn_stream *s)
{
    char path[CAIRN_PATH_BYTES];
    uint64_t *steps = NULL;
    size_t count = 0;
    size_t printers = 0;
    struct stat file;

    (void)cairn_rundir_path(path, s->setup.dir, RUNDIR_STEPS, NULL);
    (void)cairn_rundir_list(path, RUNDIR_STEP, &steps, &count, NULL);
    for (size_t i = 0; i < count && printers < 2; i++) {
        (void)cairn_rundir_numbered(path, s->setup.dir, RUNDIR_STEP, steps[i], NULL);
        (void)cairn_rundir_child(path, path, s->setup.is_errors ? RUNDIR_STEP_ERRORS : RUNDIR_STEP_OUTPUT, 0, NULL);
        printers += stat(path, &file) == 0 && file.st_size > 0;
    }
    free(steps);
    return printers > 1;
}

/* *bytes becomes the result if the reader has gone back, to show lines after all. */
static size_t skip_repeated(cairn_stream *s, uint32_t rank, size_t *bytes)
{
    rank_output *const r = &s->ranks[rank];
    cairn_output_reader *const reader = &s->destination.readers[rank];
    const size_t skipped = r->recent != NULL ? cairn_recent_skip(r->recent, reader, s->chunk, *bytes)
                                             : cairn_output_skip(&reader->read, &reader->shown, s->chunk, *bytes);
    const bool has_caught_up = !cairn_output_is_before(&reader->read, &reader->shown);
    const bool is_exhausted = s->phase != CAIRN_OUTPUT_RUNNING && *bytes < CHUNK_BYTES;

    /* Without a pool, lines are left out by their count. */
    if (s->setup.is_script && r->skipped == 0 && skipped > 0 && has_several_printers(s)) {
        warn_of_difference(s, rank, "lines of several steps again, so some may be missing or doubled here");
    }
    r->skipped += skipped;
    r->skipped_binary += cairn_output_count_binary(s->chunk, skipped);
    if (skipped > 0 && has_caught_up && r->recent != NULL && !is_binary(r) && cairn_recent_is_in_step(r->recent)) {
        if (reader->read.letters != reader->shown.letters) { /* a part's console only logs this */
            cairn_console_print(s->setup.console, CAIRN_NOTE,
                                "rank %u has repeated its lines with other words or in another order", rank);
        }
        cairn_recent_begin(r->recent);
        reader->shown = reader->read;
    } else if (r->recent != NULL && r->recent->differs && !is_binary(r) && (has_caught_up || is_exhausted)) {
        warn_of_difference(s, rank, "other words than before, so both versions are shown");
        r->recent->differs = false;
        reader->read = reader->shown = r->recent->since;
        cairn_stream_notice(s, rank);
        *bytes = skipped;
    } else if (skipped > 0 && has_caught_up) {
        if (reader->read.letters != reader->shown.letters) {
            warn_of_difference(s, rank, "other words than before, so lines may be missing here");
        }
        reader->shown = reader->read;
    }
    return skipped;
}

/* The lines that are left in the pool have not come again. */
static void end_pool(cairn_stream *s)
{
    if (s->setup.may_be_data) {
        warn_of_difference(s, 0, "other words than before, so both versions are shown");
    } else { /* a part's console only logs this */
        cairn_console_print(s->setup.console, CAIRN_NOTE,
                            "some lines of the script have not come again after a rollback");
    }
    s->destination.readers[0].shown = s->destination.readers[0].read;
    s->pool = (cairn_pool){0};
}

void cairn_stream_check_end(cairn_stream *stream)
{
    for (uint32_t i = 0; i < stream->setup.ranks; i++) {
        const cairn_output_reader *const reader = &stream->destination.readers[i];

        if (stream->ranks[i].skipped > 0 && cairn_output_is_before(&reader->read, &reader->shown)) {
            warn_of_difference(stream, i, "fewer lines than before, so lines may be missing here");
        }
    }
}

/* ---------------------------------------------------------------- reading */

/* Reads what follows the reader's position. *bytes is 0 if a rollback has come in between. */
static cairn_status read_chunk(cairn_stream *s, uint32_t rank, size_t *bytes, cairn_error *error)
{
    rank_output *const r = &s->ranks[rank];
    cairn_output_reader *const reader = &s->destination.readers[rank];
    char path[CAIRN_PATH_BYTES];
    cairn_output_rollback rollback;

    (void)cairn_rundir_child(path, s->directory, RUNDIR_RANK_OUTPUT, rank, NULL);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    const ssize_t got = fd < 0 ? -1 : cairn_pread_all(fd, s->chunk, CHUNK_BYTES, reader->read.bytes);
    cairn_close(&fd);
    if (got < 0 && errno != ENOENT) {
        return cairn_fail_errno(error, errno, path, "read");
    }
    if (got < 0 && !s->has_warned_of_removal) {
        s->has_warned_of_removal = true;
        cairn_console_print(s->setup.console, CAIRN_WARNING, "%s was removed, so that rank's output cannot be shown",
                            path);
    }
    /* The reader's epoch was read earlier, and no epoch returns. */
    const cairn_status status = cairn_output_read_rollback(s->directory, rank, &rollback, error);
    if (status == CAIRN_OK && rollback.epoch != reader->epoch) {
        const cairn_output_position before = reader->read;
        /* The lines up to the snapshot may be new, although the count says otherwise. */
        const bool stays = s->pool.is_on && rollback.previous_epoch == reader->epoch &&
                           before.bytes <= rollback.to.bytes && reader->repeats == 0;

        cairn_output_follow(reader, &rollback);
        reader->read = stays ? before : reader->read;
        s->pool = s->setup.is_script && r->recent != NULL ? cairn_pool_begin(r->recent, reader) : (cairn_pool){0};
        r->anchor = rollback.to;
        r->skipped = r->skipped_binary = 0;
        if (r->recent != NULL) {
            cairn_recent_begin(r->recent);
        }
        cairn_stream_notice(s, rank);
    } else if (status == CAIRN_OK && got > 0) {
        *bytes = (size_t)got;
    }
    return status;
}

/* An incomplete line may end differently after a rollback, a stop lets others print into it, and
 * other ranks must wait for it. So it is shown early only where somebody is watching, or where a
 * script may have to answer it. */
static bool shows_incomplete(cairn_stream *s)
{
    char path[CAIRN_PATH_BYTES];

    if (s->may_prompt) {
        (void)cairn_rundir_child(path, s->setup.step, RUNDIR_STEP_INPUT_END, 0, NULL);
        s->may_prompt = access(path, F_OK) != 0;
    }
    return s->phase == CAIRN_OUTPUT_ENDED ||
           (s->phase == CAIRN_OUTPUT_RUNNING && (s->destination.is_terminal || s->setup.is_watched || s->may_prompt));
}

static cairn_status fill_chunk(cairn_stream *s, uint32_t rank, size_t *bytes, cairn_error *error)
{
    if (!s->ranks[rank].has_news) {
        return CAIRN_OK;
    }
    s->ranks[rank].has_news = false;

    const cairn_status status = read_chunk(s, rank, bytes, error);
    const bool has_line = memchr(s->chunk, '\n', *bytes) != NULL;
    const bool is_last = s->phase == CAIRN_OUTPUT_ENDED || (s->phase == CAIRN_OUTPUT_PAUSED && s->pool.new_since > 0);

    if (s->pool.is_on && !has_line && !s->ranks[rank].has_news && (is_last || *bytes == CHUNK_BYTES)) {
        end_pool(s);
    }
    s->pool.has_looked_ahead = false;
    const size_t start = s->pool.is_on ? 0 : skip_repeated(s, rank, bytes);
    const char *const newline = memrchr(s->chunk + start, '\n', *bytes - start);
    const bool is_full = *bytes == CHUNK_BYTES;
    const bool shows_part = !s->pool.is_on && shows_incomplete(s);

    s->chunk_rank = rank;
    s->chunk_at = start;
    if (newline != NULL) {
        s->chunk_end = (size_t)(newline + 1 - s->chunk);
    } else {
        s->chunk_end = shows_part || rank == s->open_rank || (is_full && start == 0) ? *bytes : start;
    }
    if (is_full || (s->pool.is_on && has_line) || (shows_part && s->chunk_end < *bytes)) {
        cairn_stream_notice(s, rank);
    }
    return status;
}

/* ---------------------------------------------------------------- showing */

static void add_labelled(cairn_stream *s, const char *data, size_t bytes, bool begins_line)
{
    cairn_pack *const text = &s->destination.text;

    for (size_t at = 0; at < bytes; begins_line = true) {
        const char *const newline = memchr(data + at, '\n', bytes - at);
        const size_t length = newline != NULL ? (size_t)(newline + 1 - data) - at : bytes - at;

        if (begins_line) {
            (void)cairn_pattern_expand(text, s->setup.label, s->chunk_rank, false);
        }
        cairn_pack_bytes(text, data + at, length);
        at += length;
    }
}

/* Ends a write with a line if possible, since standard error may go to the same place. */
static cairn_status write_some(cairn_stream *s, size_t capacity, double now, cairn_error *error)
{
    rank_output *const r = &s->ranks[s->chunk_rank];
    cairn_output_reader *const reader = &s->destination.readers[s->chunk_rank];
    const cairn_output_position start = reader->read;
    const char *const data = s->chunk + s->chunk_at;
    size_t bytes = s->chunk_end - s->chunk_at;

    if (bytes > capacity) {
        const char *const newline = memrchr(data, '\n', capacity);

        bytes = newline != NULL ? (size_t)(newline + 1 - data) : capacity;
    }
    if (s->setup.label != NULL) {
        add_labelled(s, data, bytes, start.column == 0);
    } else {
        cairn_pack_bytes(&s->destination.text, data, bytes);
    }
    if (r->anchor.bytes > start.bytes && r->anchor.bytes <= start.bytes + bytes) {
        reader->read = r->anchor;
    }
    const size_t counted = (size_t)(reader->read.bytes - start.bytes);

    cairn_output_advance(&reader->read, data + counted, bytes - counted);
    r->has_own_hash = true;
    reader->shown = reader->read;
    if (r->recent == NULL && (s->setup.is_script || s->setup.step != NULL)) {
        r->recent = cairn_recent_new(s->setup.is_script);
    }
    if (r->recent != NULL) {
        cairn_recent_remember(r->recent, &start, &reader->read, data);
    }
    s->chunk_at += bytes;
    s->open_rank = reader->read.column > 0 ? s->chunk_rank : NO_RANK;
    s->open_until = now + OPEN_LINE_SECONDS;
    return cairn_destination_add(&s->destination, s->chunk_rank, error);
}

/* Shows or leaves out the next line. */
static cairn_status offer_line(cairn_stream *s, double now, cairn_error *error)
{
    const char *const line = s->chunk + s->chunk_at;
    const char *const newline = memchr(line, '\n', s->chunk_end - s->chunk_at);
    char path[CAIRN_PATH_BYTES];

    if (newline == NULL || cairn_pool_is_stale(&s->pool, now)) {
        end_pool(s);
        return CAIRN_OK;
    }
    const size_t bytes = (size_t)(newline + 1 - line);

    (void)cairn_rundir_child(path, s->directory, RUNDIR_RANK_OUTPUT, 0, NULL);
    const cairn_pool_verdict verdict = cairn_pool_offer(&s->pool, s->ranks[0].recent, &s->destination.readers[0], path,
                                                        line, bytes, now, s->phase == CAIRN_OUTPUT_RUNNING);
    s->is_held = verdict == CAIRN_POOL_UNDECIDED;
    s->chunk_at += s->is_held ? 0 : bytes;
    if (verdict != CAIRN_POOL_NEW) {
        /* The next supervisor finds the pool only through a reader of this epoch. */
        const bool has_caught_up = !s->pool.is_on && s->destination.text.bytes == 0;

        return has_caught_up ? cairn_destination_settle(&s->destination, error) : CAIRN_OK;
    }
    cairn_pack_bytes(&s->destination.text, line, bytes);
    return cairn_destination_add(&s->destination, 0, error);
}

static bool has_work(const cairn_stream *s, double now)
{
    if (s->is_held && s->phase == CAIRN_OUTPUT_RUNNING && now < s->pool.hold_until) {
        return false;
    }
    return s->chunk_at < s->chunk_end || (s->queue_length > 0 && !awaits_open_line(s, now));
}

bool cairn_stream_is_pending(const cairn_stream *stream, double now)
{
    return stream->destination.is_busy || has_work(stream, now);
}

cairn_status cairn_stream_show(cairn_stream *stream, double now, cairn_error *error)
{
    cairn_stream *const s = stream;
    cairn_status status = CAIRN_OK;
    unsigned chunks = 0;

    for (unsigned step = 0; status == CAIRN_OK && step < STEPS && chunks < CHUNKS; step++) {
        size_t capacity = 0;
        size_t bytes = 0;

        status =
            cairn_stream_is_pending(s, now) ? cairn_destination_capacity(&s->destination, &capacity, error) : status;
        if (capacity == 0 || !has_work(s, now)) {
            break;
        }
        if (s->chunk_at == s->chunk_end) {
            status = fill_chunk(s, next_rank(s), &bytes, error);
        } else {
            status = s->pool.is_on ? offer_line(s, now, error) : write_some(s, capacity, now, error);
        }
        chunks += bytes == CHUNK_BYTES;
    }
    /* Also after a failure to read, since the readers count what has been added. */
    const cairn_status flushed = cairn_destination_flush(&s->destination, status == CAIRN_OK ? error : NULL);

    return status == CAIRN_OK ? flushed : status;
}

/* ---------------------------------------------------------------- beginning and end */

cairn_status cairn_stream_open(cairn_stream **out, const cairn_stream_setup *setup, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    cairn_stream *const s = calloc(1, sizeof *s);

    if (s == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the output of %u ranks", setup->ranks);
    }
    s->setup = *setup;
    s->setup.directory = s->directory;
    (void)cairn_path_format(s->directory, NULL, "%s", setup->directory);
    (void)cairn_rundir_child(path, s->directory, RUNDIR_SPOILED, 0, NULL);
    (void)cairn_file_read_start(path, s->exact, sizeof s->exact);
    s->may_prompt = setup->step != NULL;
    s->open_rank = NO_RANK;
    s->ranks = calloc(setup->ranks, sizeof *s->ranks);
    s->queue = calloc(setup->ranks, sizeof *s->queue);
    s->destination = (cairn_destination){.console = setup->console,
                                         .directory = s->directory,
                                         .name = setup->name,
                                         .fd = setup->fd,
                                         .count = setup->ranks};

    cairn_status status = cairn_destination_open(&s->destination, error);
    if (status == CAIRN_OK && (s->ranks == NULL || s->queue == NULL)) {
        status = CAIRN_E_NOMEM;
        (void)cairn_fail(error, status, "no memory for the output of %u ranks", setup->ranks);
    }
    if (status != CAIRN_OK) {
        cairn_stream_close(s);
        return status;
    }
    for (uint32_t i = 0; (setup->is_script || setup->step != NULL) && i < setup->ranks; i++) {
        if (s->destination.readers[i].read.bytes > 0 &&
            (s->ranks[i].recent = cairn_recent_new(setup->is_script)) != NULL) {
            cairn_recent_load(s->ranks[i].recent, s->directory, i, &s->destination.readers[i]);
        }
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
    for (uint32_t i = 0; stream->ranks != NULL && i < stream->setup.ranks; i++) {
        free(stream->ranks[i].recent);
    }
    free(stream->ranks);
    free(stream->queue);
    free(stream);
}

cairn_destination *cairn_stream_destination(cairn_stream *stream)
{
    return &stream->destination;
}
