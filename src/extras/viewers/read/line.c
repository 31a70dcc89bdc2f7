/* One file of a trace, read back. What was there before a kill is there; anything that no trace has
 * is an error. */
#include "extras/viewers/read/read.h"
#include "extras/viewers/read/tail.h"
#include "foundation/sealed/sealed.h"
#include "protocols/trace/packed.h"

#include <stdlib.h>
#include <string.h>

typedef struct reading {
    const char *path;
    cairn_error *error;
    hid_t file;
    uint32_t version;
    cairn_trace_state state;
    cairn_trace_line *line;
    cairn_trace_label_text *labels;
} reading;

static cairn_status damaged(const reading *r, const char *what)
{
    return cairn_fail(r->error, CAIRN_E_CORRUPT, "%s: %s", r->path, what);
}

/* ---------------------------------------------------------------- HDF5 */

/* Rows [from, from + count) of a dataset, as they lie in the file. Its shape must be this. */
static cairn_status read_rows(const reading *r, const char *name, size_t row_bytes, hsize_t from, hsize_t count,
                              hsize_t width, void *to)
{
    hid_t set = H5Dopen2(r->file, name, H5P_DEFAULT);
    hid_t type = set < 0 ? -1 : H5Dget_type(set);
    hid_t space = set < 0 ? -1 : H5Dget_space(set);
    hsize_t shape[2] = {0, 1};
    hsize_t first[2] = {from, 0};
    hsize_t some[2] = {count, width};
    int rank = space < 0 ? -1 : H5Sget_simple_extent_ndims(space);
    cairn_status status = CAIRN_OK;

    if (rank < 0 || rank > 2 || (rank > 0 && H5Sget_simple_extent_dims(space, shape, NULL) < 0)) {
        status = cairn_h5_fail(r->error, CAIRN_E_CORRUPT, r->path, name);
    } else if (H5Tget_size(type) * width != row_bytes || (rank > 0 && from + count > shape[0]) || shape[1] != width) {
        status = damaged(r, name);
    } else {
        hid_t memory = rank == 0 ? H5Screate(H5S_SCALAR) : H5Screate_simple(rank, some, NULL);

        if ((rank > 0 && H5Sselect_hyperslab(space, H5S_SELECT_SET, first, NULL, some, NULL) < 0) ||
            (count > 0 && H5Dread(set, type, memory, space, H5P_DEFAULT, to) < 0)) {
            status = cairn_h5_fail(r->error, CAIRN_E_IO, r->path, name);
        }
        (void)H5Sclose(memory);
    }
    if (set >= 0) {
        (void)H5Sclose(space);
        (void)H5Tclose(type);
        (void)H5Dclose(set);
    }
    return status;
}

static bool read_run(const reading *r, char *run, size_t bytes)
{
    hid_t attribute = H5Aopen(r->file, "run", H5P_DEFAULT);
    hid_t type = attribute < 0 ? -1 : H5Aget_type(attribute);
    bool good = type >= 0 && H5Tget_class(type) == H5T_STRING && H5Tget_size(type) < bytes;

    memset(run, 0, bytes);
    good = good && H5Aread(attribute, type, run) >= 0;
    if (attribute >= 0) {
        (void)H5Tclose(type);
        (void)H5Aclose(attribute);
    }
    return good;
}

/* shape: [2]. 0: there is no such dataset. */
static void read_shape(const reading *r, const char *name, hsize_t *shape)
{
    hid_t set = H5Dopen2(r->file, name, H5P_DEFAULT);
    hid_t space = set < 0 ? -1 : H5Dget_space(set);

    shape[0] = 0;
    shape[1] = 1;
    if (space >= 0) {
        int rank = H5Sget_simple_extent_ndims(space);

        if (rank == 1 || rank == 2) {
            (void)H5Sget_simple_extent_dims(space, shape, NULL);
        }
        (void)H5Sclose(space);
    }
    if (set >= 0) {
        (void)H5Dclose(set);
    }
}

/* Of a ring of `capacity` rows, those from the number `from` on: its end, then its beginning. */
static cairn_status read_ring(const reading *r, const char *name, size_t row_bytes, hsize_t width, uint64_t capacity,
                              uint64_t from, uint64_t count, char *to)
{
    uint64_t at = from % capacity;
    uint64_t rest = capacity - at < count ? capacity - at : count;
    cairn_status status = read_rows(r, name, row_bytes, at, rest, width, to);

    return status != CAIRN_OK || rest == count
               ? status
               : read_rows(r, name, row_bytes, 0, count - rest, width, to + rest * row_bytes);
}

/* ---------------------------------------------------------------- version 1: events as they are */

static cairn_status read_plain(reading *r)
{
    const cairn_trace_state *s = &r->state;
    cairn_trace_line *l = r->line;
    bool with_vectors = H5Lexists(r->file, "vectors", H5P_DEFAULT) > 0;
    hsize_t shape[2];

    read_shape(r, "events", shape);
    if (shape[0] == 0 || s->piece >= shape[0]) {
        return damaged(r, "its state is inconsistent");
    }
    l->dropped = s->written > shape[0] ? s->written - shape[0] + s->piece : 0;
    l->event_count = s->written - l->dropped;
    cairn_trace_event *events = malloc((size_t)(l->event_count + 1) * sizeof *events);
    uint64_t *vectors = with_vectors ? malloc((size_t)(l->event_count + 1) * l->count * sizeof *vectors) : NULL;

    l->events = events;
    l->vectors = vectors;
    if (events == NULL || (with_vectors && vectors == NULL)) {
        return cairn_fail(r->error, CAIRN_E_NOMEM, "%s: %llu events", r->path, (unsigned long long)l->event_count);
    }
    cairn_status status =
        read_ring(r, "events", sizeof *events, 1, shape[0], l->dropped, l->event_count, (char *)events);

    return status != CAIRN_OK || !with_vectors ? status
                                               : read_ring(r, "vectors", l->count * sizeof *vectors, l->count, shape[0],
                                                           l->dropped, l->event_count, (char *)vectors);
}

/* ---------------------------------------------------------------- pieces */

/* Pieces of which `bytes` are written. tail: NULL, or the one that has the last of these. */
static cairn_status unpack(const reading *r, const uint8_t *pieces, uint64_t piece_bytes, uint64_t bytes,
                           cairn_tail_copy *tail, cairn_trace_unpacked *all)
{
    const cairn_trace_state *s = &r->state;
    const uint64_t count = (bytes + piece_bytes - 1) / piece_bytes;
    cairn_trace_packer k = {.processes = s->processes};
    cairn_trace_unpack_result result = UNPACKED;

    if (s->vectors != 0) {
        k.vector = malloc(s->processes * sizeof *k.vector);
        result = k.vector != NULL ? UNPACKED : UNPACKED_NO_MEMORY;
    }
    for (uint64_t i = 0; i < count && result == UNPACKED; i++) {
        const uint8_t *piece = pieces + i * piece_bytes;
        cairn_trace_piece until = {.steps = s->steps, .time = s->time};

        if (i + 1 < count) {
            memcpy(&until, piece + piece_bytes, sizeof until);
        } else if (tail != NULL) {
            until = cairn_tail_until(tail, piece);
        }
        result = cairn_trace_unpack(all, &k, piece, i + 1 < count ? piece_bytes : bytes - i * piece_bytes, &until);
    }
    free(k.vector);
    if (result == UNPACKED_GAP) { /* a host that went down may have lost some of them: the trace ends before these */
        r->line->cut_off = true;
    }
    return result == UNPACKED_NO_MEMORY ? cairn_fail(r->error, CAIRN_E_NOMEM, "%s", r->path)
           : result == UNPACKED_DAMAGE
               ? cairn_fail(r->error, CAIRN_E_CORRUPT, "%s: the data after event %llu is not a valid event", r->path,
                            (unsigned long long)(all->first + all->count))
               : CAIRN_OK;
}

/* Only a file that was ended in order has sums: a kill may come between two writes. */
static bool has_sums(const reading *r)
{
    return r->state.ended == 1 && H5Lexists(r->file, "sums", H5P_DEFAULT) > 0;
}

/* Pieces [from, from + count) of a ring of `capacity`, of which `bytes` are written. */
static cairn_status check_sums(const reading *r, const uint8_t *pieces, uint64_t capacity, uint64_t from,
                               uint64_t count, uint64_t piece_bytes, uint64_t bytes)
{
    uint64_t *sums = malloc((size_t)(count + 1) * sizeof *sums);

    if (sums == NULL) {
        return cairn_fail(r->error, CAIRN_E_NOMEM, "%s", r->path);
    }
    cairn_status status = read_ring(r, "sums", sizeof *sums, 1, capacity, from, count, (char *)sums);
    for (uint64_t i = 0; i < count && status == CAIRN_OK; i++) {
        uint64_t at = i * piece_bytes;

        if (cairn_trace_sum(pieces + at, bytes - at < piece_bytes ? bytes - at : piece_bytes) != sums[i]) {
            status = damaged(r, "its events are damaged: their checksum does not match");
        }
    }
    free(sums);
    return status;
}

/* Unpacks the `bytes` of `pieces` together with those that only the tail has. false: there is no
 * tail that continues them, and *all is left empty. pieces: has space for a ring more. */
static bool unpack_with_tail(const reading *r, uint8_t *pieces, uint64_t piece_bytes, uint64_t bytes,
                             cairn_trace_unpacked *all)
{
    cairn_tail_copy tail;

    if (r->state.ended == 1 || !cairn_tail_read(&tail, r->path, r->state.written, piece_bytes, pieces + bytes)) {
        return false;
    }
    const bool fits = unpack(r, pieces, piece_bytes, bytes + tail.bytes, &tail, all) == CAIRN_OK &&
                      cairn_tail_finish(&tail, all, r->state.processes);

    if (!fits) {
        free(all->events);
        free(all->vectors);
        *all = (cairn_trace_unpacked){0};
    }
    return fits;
}

static cairn_status read_pieces(reading *r)
{
    const cairn_trace_state *s = &r->state;
    cairn_trace_unpacked all = {0};
    hsize_t shape[2];

    read_shape(r, "pieces", shape);
    if (shape[0] <= TRACE_RING_PIECES || shape[1] != cairn_trace_piece_bytes(s->processes, s->vectors != 0)) {
        return damaged(r, "its state is inconsistent");
    }
    uint64_t count = (s->written + shape[1] - 1) / shape[1];
    /* Whoever was killed may have been overwriting the oldest. */
    uint64_t room = s->ended == 1 ? shape[0] : shape[0] - TRACE_RING_PIECES;
    uint64_t from = count > room ? count - room : 0;
    uint8_t *pieces = calloc(count - from + TRACE_RING_PIECES + 1, shape[1]);

    if (pieces == NULL) {
        return cairn_fail(r->error, CAIRN_E_NOMEM, "%s", r->path);
    }
    cairn_status status =
        count == from ? CAIRN_OK
                      : read_ring(r, "pieces", shape[1], shape[1], shape[0], from, count - from, (char *)pieces);

    if (status == CAIRN_OK && count > from && has_sums(r)) {
        status = check_sums(r, pieces, shape[0], from, count - from, shape[1], s->written - from * shape[1]);
    }
    r->line->has_tail = status == CAIRN_OK && unpack_with_tail(r, pieces, shape[1], s->written - from * shape[1], &all);
    if (status == CAIRN_OK && !r->line->has_tail) {
        status = unpack(r, pieces, shape[1], s->written - from * shape[1], NULL, &all);
    }
    free(pieces);
    r->line->events = all.events;
    r->line->vectors = all.vectors;
    r->line->event_count = all.count;
    r->line->dropped = all.first;
    return status;
}

/* ---------------------------------------------------------------- a line */

static bool is_sound(const cairn_trace_line *l, const cairn_trace_event *e)
{
    switch ((cairn_trace_kind)e->kind) {
    case TRACE_READ:
    case TRACE_WRITE:
    case TRACE_ACQUIRE:
    case TRACE_RELEASE:
        return e->peer < TRACE_LABELS;
    case TRACE_MATCH:
    case TRACE_PAXOS_SEND:
    case TRACE_PAXOS_RECEIVE:
        return e->peer < l->count;
    case TRACE_TAG:
        return true; /* peer is no process */
    case TRACE_LOCAL:
        return e->peer < l->count && e->stream <= 1 && e->number < TRACE_LABELS;
    default:
        return e->kind < TRACE_KINDS && e->peer < l->count && e->stream <= 1;
    }
}

/* Version 1 may have the count of events that were lost when a host went down: the trace ends
 * before them. */
static cairn_status check_events(const reading *r)
{
    cairn_trace_line *l = r->line;
    cairn_trace_event *events = (cairn_trace_event *)(uintptr_t)l->events; /* which was made here */
    uint8_t *any = NULL;

    for (uint64_t i = 0; i < l->event_count; i++) {
        cairn_trace_event *e = &events[i];

        if (e->kind == TRACE_NONE) {
            l->event_count = i;
            l->cut_off = true;
            return CAIRN_OK;
        }
        if (e->kind == TRACE_RECEIVE && e->stream == TRACE_STREAM_ANY) {
            any = any != NULL ? any : calloc((size_t)l->event_count, 1);
            l->any = any;
            if (any == NULL) {
                return cairn_fail(r->error, CAIRN_E_NOMEM, "%s", r->path);
            }
            any[i] = 1;
            e->stream = 0;
        }
        if (!is_sound(l, e)) {
            return cairn_fail(r->error, CAIRN_E_CORRUPT, "%s: event %llu is not a valid event", r->path,
                              (unsigned long long)(l->dropped + i + 1));
        }
    }
    return CAIRN_OK;
}

/* A new launch begins with empty clocks. Its consensus is at work before the job has its state
 * again, and these marks belong where it goes on, right behind the snapshot. */
static void settle_clocks(const cairn_trace_line *l)
{
    cairn_trace_event *events = (cairn_trace_event *)(uintptr_t)l->events; /* which was made here */
    uint64_t *vectors = (uint64_t *)(uintptr_t)l->vectors;
    uint64_t back = 0;

    while (back < l->event_count && events[back].kind != TRACE_RECOVERY) {
        if (cairn_trace_moves_clock(&events[back])) {
            return; /* a program that sends before it restores its state */
        }
        back++;
    }
    for (uint64_t i = 0; i < back && back < l->event_count; i++) {
        events[i].lamport = events[back].lamport;
        if (vectors != NULL) {
            memcpy(vectors + i * l->count, vectors + back * l->count, l->count * sizeof *vectors);
        }
    }
}

static cairn_status read_labels(reading *r)
{
    cairn_status status;

    r->labels = calloc(TRACE_LABELS, sizeof *r->labels);
    if (r->labels == NULL) {
        return cairn_fail(r->error, CAIRN_E_NOMEM, "%s", r->path);
    }
    status = read_rows(r, "labels", sizeof *r->labels, 0, TRACE_LABELS, 1, r->labels);
    for (int i = 0; i < TRACE_LABELS; i++) {
        r->labels[i][TRACE_LABEL_BYTES - 1] = '\0';
    }
    return status;
}

/* Of the state and the labels. */
static cairn_status check_state(const reading *r)
{
    uint64_t sum = 0;
    hsize_t shape[2];
    cairn_status status;

    read_shape(r, "sums", shape);
    status = shape[0] == 0 ? damaged(r, "its checksums are missing")
                           : read_rows(r, "sums", sizeof sum, shape[0] - 1, 1, 1, &sum);
    return status == CAIRN_OK && sum != cairn_trace_state_sum(&r->state, r->labels)
               ? damaged(r, "its state is damaged: its checksum does not match")
               : status;
}

static cairn_status read_line(reading *r)
{
    const cairn_trace_state *s = &r->state;
    cairn_status status =
        read_rows(r, "state", r->version == 1 ? TRACE_STATE_BYTES_1 : sizeof r->state, 0, 1, 1, &r->state);

    if (status != CAIRN_OK) {
        return status;
    }
    if (s->processes == 0 || s->processes > TRACE_PROCESSES_MAX || s->process >= s->processes) {
        return damaged(r, "its state is inconsistent");
    }
    *r->line = (cairn_trace_line){.process = s->process,
                                  .incarnation = s->incarnation,
                                  .count = s->processes,
                                  .version = r->version,
                                  .snapshot = s->snapshot,
                                  .cut_off = s->ended != 1};
    status = read_labels(r);
    if (status == CAIRN_OK && has_sums(r)) {
        status = check_state(r);
    }
    if (status == CAIRN_OK) {
        status = r->version == 1 ? read_plain(r) : read_pieces(r);
    }
    status = status == CAIRN_OK ? check_events(r) : status;
    if (status == CAIRN_OK && r->line->snapshot != 0 && r->line->dropped == 0) {
        settle_clocks(r->line);
    }
    return status;
}

cairn_status cairn_trace_read_line(const char *path, const char *run, cairn_trace_line *line,
                                   cairn_trace_label_text **labels, bool *wanted, cairn_error *error)
{
    reading r = {.path = path, .error = error, .line = line};
    cairn_quiet quiet = cairn_quiet_begin();
    cairn_status status;
    char of[64];

    *wanted = true;
    r.file = H5Fopen(path, H5F_ACC_RDONLY, H5P_DEFAULT);
    status = r.file < 0 ? cairn_h5_fail(error, CAIRN_E_CORRUPT, path, "cannot be opened")
                        : cairn_trace_read_version(r.file, path, &r.version, error);
    if (status == CAIRN_OK) {
        *wanted = read_run(&r, of, sizeof of) && (run == NULL || strcmp(run, of) == 0);
        status = *wanted ? read_line(&r) : CAIRN_OK;
    }
    if (r.file >= 0) {
        (void)H5Fclose(r.file);
    }
    cairn_quiet_end(quiet);
    *labels = r.labels;
    return status;
}
