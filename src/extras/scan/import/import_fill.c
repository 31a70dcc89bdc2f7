/* The second reading puts the rows into shards.
 *
 * The first reading has found each piece's place in the table. So each worker puts the rows of the
 * pieces that it takes where they belong. Whoever completes a shard writes it, while the others
 * fill the next ones.
 *
 * Shard s is filled in buffer s % count. So there are never more than `count` shards under way, and
 * a worker may have to wait for a buffer. That wait ends: all pieces before one that is taken were
 * taken as well, so the first shard under way waits for nobody. */
#include "extras/scan/import/import_parts.h"
#include "extras/scan/import/import_value.h"
#include "extras/scan/import/import_vectors.h"
#include "foundation/os/durable.h"
#include "foundation/os/path.h"

#include <math.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

/* All buffers take so many bytes. There are two at least. */
#define BUFFERS_BYTES (UINT64_C(16) * CAIRN_IMPORT_BYTES)
#define LARGE_PAGE    ((uint64_t)2 << 20)

/* The long texts of a shard. The place of each is counted from the first one of the piece that the
 * shard begins in. */
typedef struct long_texts {
    char *bytes;
    uint64_t *ends;
    uint64_t skipped; /* bytes that come before those of the shard */
    cairn_shard_texts written;
} long_texts;

typedef struct buffer {
    uint64_t shard;  /* that it is for */
    uint64_t filled; /* rows */
    cairn_shard_column *columns;
    long_texts *texts; /* [columns] */
} buffer;

typedef struct filling {
    const import_job *job;
    cairn_pieces *pieces;
    import_cut *cuts; /* [shards + 1] */
    uint64_t shards;
    uint64_t rows;   /* of the largest shard */
    uint64_t *texts; /* [columns]: bytes of long ones, of the shard that has most */
    pthread_mutex_t mutex;
    pthread_cond_t moved;  /* a buffer was emptied, or it has failed */
    pthread_mutex_t write; /* where HDF5 is for one thread at a time */
    uint32_t count;
    buffer *buffers; /* [count] */
    cairn_status status;
    cairn_error *error; /* of the one that failed first */
} filling;

static void fail(filling *f, cairn_status status, const cairn_error *error)
{
    (void)pthread_mutex_lock(&f->mutex);
    if (f->status == CAIRN_OK) {
        f->status = status;
        *f->error = *error;
    }
    (void)pthread_cond_broadcast(&f->moved);
    (void)pthread_mutex_unlock(&f->mutex);
    cairn_pieces_stop(f->pieces);
}

static uint64_t rows_of(const filling *f, uint64_t shard)
{
    return f->cuts[shard + 1].row - f->cuts[shard].row;
}

/* Now that all are there. */
static void take_texts(const filling *f, buffer *b, uint64_t rows)
{
    for (uint32_t i = 0; i < f->job->plan->columns.count; i++) {
        long_texts *t = &b->texts[i];

        if (b->columns[i].type == CAIRN_SHARD_LONG) {
            for (uint64_t k = 0; k < rows; k++) {
                t->ends[k] -= t->skipped;
            }
            t->written = (cairn_shard_texts){t->ends, t->bytes + t->skipped, rows > 0 ? t->ends[rows - 1] : 0};
        }
    }
}

static cairn_status write_shard(filling *f, buffer *b, cairn_error *error)
{
    const import_job *job = f->job;
    cairn_catalogue_shard *shard = &job->import->catalogue.shards[b->shard];
    bool alone = !cairn_shard_is_for_threads();
    char path[CAIRN_PATH_BYTES];

    if (cairn_path_format(path, error, "%s/%s", job->folder, shard->file) != CAIRN_OK) {
        return CAIRN_E_INVALID;
    }
    take_texts(f, b, shard->rows);
    if (alone) {
        (void)pthread_mutex_lock(&f->write);
    }
    cairn_status status =
        cairn_shard_write(path, b->columns, job->plan->columns.count, shard->rows, &shard->seal, error);
    if (alone) {
        (void)pthread_mutex_unlock(&f->write);
    }
    return status;
}

/* NULL: it has failed. */
static buffer *buffer_of(filling *f, uint64_t shard)
{
    buffer *b = &f->buffers[shard % f->count];

    (void)pthread_mutex_lock(&f->mutex);
    while (f->status == CAIRN_OK && b->shard != shard) {
        (void)pthread_cond_wait(&f->moved, &f->mutex);
    }
    b = f->status == CAIRN_OK ? b : NULL;
    (void)pthread_mutex_unlock(&f->mutex);
    return b;
}

/* So many more rows are in it. */
static cairn_status complete(filling *f, buffer *b, uint64_t rows, cairn_error *error)
{
    cairn_status status;

    (void)pthread_mutex_lock(&f->mutex);
    b->filled += rows;
    bool whole = b->filled == rows_of(f, b->shard);
    (void)pthread_mutex_unlock(&f->mutex);
    if (!whole) {
        return CAIRN_OK;
    }
    status = write_shard(f, b, error);
    (void)pthread_mutex_lock(&f->mutex);
    b->filled = 0;
    b->shard += f->count;
    (void)pthread_cond_broadcast(&f->moved);
    (void)pthread_mutex_unlock(&f->mutex);
    return status;
}

/* ---------------------------------------------------------------- values */

typedef import_fields fields;

/* false: one of those that are odd is none. */
static bool put_odd_wholes(int64_t *to, const fields *f, const uint8_t *odd)
{
    bool good = true;

    for (size_t i = 0; i < f->count && good; i++) {
        good = !odd[i] || import_whole(f->text + f->begin[i], f->bytes[i], &to[i]);
    }
    return good;
}

static bool put_odd_reals(double *to, const fields *f, const uint8_t *odd)
{
    bool good = true;

    for (size_t i = 0; i < f->count && good; i++) {
        if (odd[i] && import_real_of(f->text + f->begin[i], f->bytes[i], &to[i]) == IMPORT_NO_REAL) {
            good = cairn_is_absent((cairn_field){f->text + f->begin[i], f->bytes[i]});
            to[i] = NAN;
        }
    }
    return good;
}

static bool put_numbers(const cairn_shard_column *column, uint64_t at, fields f, const import_vectors *vectors)
{
    uint8_t odd[IMPORT_FIELDS_MAX];
    bool good = true;

    for (size_t all = f.count; all > 0 && good; all -= f.count) {
        int64_t *wholes = (int64_t *)(uintptr_t)column->data + at;
        double *reals = (double *)(uintptr_t)column->data + at;

        f.count = all < IMPORT_FIELDS_MAX ? all : IMPORT_FIELDS_MAX;
        if (column->type == CAIRN_SHARD_I64) {
            good = !vectors->wholes(&f, wholes, odd) || put_odd_wholes(wholes, &f, odd);
        } else {
            good = !vectors->reals(&f, reals, odd) || put_odd_reals(reals, &f, odd);
        }
        at += f.count;
        f.begin += f.count;
        f.bytes += f.count;
    }
    return good;
}

/* Long ones, from `at` of the buffer on, and where they end; *at goes on. */
static bool put_long(uint64_t *ends, char *texts, uint64_t *at, uint64_t end, const fields *f)
{
    for (size_t i = 0; i < f->count; i++) {
        if (f->bytes[i] > end - *at) {
            return false;
        }
        memcpy(texts + *at, f->text + f->begin[i], f->bytes[i]);
        *at += f->bytes[i];
        ends[i] = *at;
    }
    return true;
}

/* false: they do not fit any more, so the file is another one than it was. */
static bool put_column(const cairn_shard_column *column, uint64_t at, const fields *f, const import_vectors *vectors)
{
    return column->type == CAIRN_SHARD_TEXT
               ? vectors->texts(f, column->width, (char *)(uintptr_t)column->data + at * column->width)
               : put_numbers(column, at, *f, vectors);
}

/* ---------------------------------------------------------------- workers */

typedef struct worker {
    filling *all;
    cairn_rows rows;
    const import_vectors *vectors;
    uint64_t shard;  /* that the last row went to */
    uint64_t *texts; /* [columns]: the place of the next long text, as import_texts_at counts */
} worker;

static cairn_status changed(const worker *w, const cairn_piece *piece, cairn_error *error)
{
    return cairn_fail(error, CAIRN_E_MISMATCH, "%s: was changed while it was read",
                      w->all->job->plan->files[piece->file].path);
}

static bool put_texts(worker *w, buffer *b, uint32_t column, uint64_t row, const fields *some)
{
    const import_job *job = w->all->job;
    uint64_t begin = import_texts_at(job, w->all->cuts[b->shard].piece, column);
    uint64_t end = import_texts_at(job, w->rows.piece->number + 1, column) - begin, at = w->texts[column] - begin;

    long_texts *t = &b->texts[column];

    if (row == 0) {
        t->skipped = at;
    }
    bool fits = put_long(t->ends + row, t->bytes, &at, end, some);
    w->texts[column] = at + begin;
    return fits;
}

/* Rows of a piece, which are those from `row` on of the table. */
static cairn_status put_rows(worker *w, size_t count, uint64_t row, cairn_error *error)
{
    filling *f = w->all;
    const cairn_rows *r = &w->rows;
    cairn_status status = CAIRN_OK;

    for (size_t from = 0; from < count && status == CAIRN_OK;) {
        while (row + from >= f->cuts[w->shard + 1].row) {
            w->shard++;
        }
        uint64_t at = row + from - f->cuts[w->shard].row, left = rows_of(f, w->shard) - at;
        size_t some = count - from < left ? count - from : (size_t)left;
        buffer *b = buffer_of(f, w->shard);

        if (b == NULL) {
            return CAIRN_E_STOPPED;
        }
        for (uint32_t i = 0; i < r->columns; i++) {
            size_t first = i * r->room + from;
            fields all = {r->text, r->begin + first, r->bytes + first, some};

            if (b->columns[i].type == CAIRN_SHARD_LONG ? !put_texts(w, b, i, at, &all)
                                                       : !put_column(&b->columns[i], at, &all, w->vectors)) {
                return changed(w, r->piece, error);
            }
        }
        status = complete(f, b, some, error);
        from += some;
    }
    return status;
}

/* The long texts of a piece are as many bytes as they were. */
static bool is_through(const worker *w, uint64_t piece)
{
    const import_job *job = w->all->job;
    bool same = true;

    for (uint32_t i = 0; i < job->plan->columns.count; i++) {
        same = same &&
               (job->import->columns[i].type != CAIRN_SHARD_LONG || w->texts[i] == import_texts_at(job, piece + 1, i));
    }
    return same;
}

static cairn_status put_piece(worker *w, const cairn_piece *piece, cairn_error *error)
{
    const import_job *job = w->all->job;
    cairn_status status = CAIRN_OK;

    if (piece->number >= job->piece_count) {
        return changed(w, piece, error);
    }
    for (uint32_t i = 0; i < job->plan->columns.count; i++) {
        w->texts[i] = import_texts_at(job, piece->number, i);
    }
    uint64_t row = job->pieces[piece->number].first, end = job->pieces[piece->number + 1].first;
    cairn_rows_begin(&w->rows, piece);
    for (size_t some; status == CAIRN_OK && (some = cairn_rows_next(&w->rows)) > 0; row += some) {
        status = some > end - row ? changed(w, piece, error) : put_rows(w, some, row, error);
    }
    bool same = row == end && w->rows.fault == CAIRN_ROW_GOOD && is_through(w, piece->number);
    return status == CAIRN_OK && !same ? changed(w, piece, error) : status;
}

static void *fill(void *argument)
{
    worker w = {.all = *(filling **)argument, .vectors = import_vectors_best()};
    cairn_piece piece = {0};
    cairn_error error = {CAIRN_OK, ""};
    cairn_status status = cairn_rows_open(&w.rows, w.all->job->plan);

    w.texts = calloc(w.all->job->plan->columns.count, sizeof *w.texts);
    status = w.texts == NULL ? CAIRN_E_NOMEM : status;
    while (status == CAIRN_OK && (status = cairn_pieces_next(w.all->pieces, &piece, &error)) == CAIRN_OK &&
           piece.bytes > 0) {
        status = put_piece(&w, &piece, &error);
    }
    if (status != CAIRN_OK) {
        fail(w.all, status, &error);
    }
    free(w.texts);
    cairn_rows_close(&w.rows);
    cairn_piece_free(&piece);
    return NULL;
}

/* ---------------------------------------------------------------- shards */

/* How much room the largest of them need; returns the bytes of a buffer. */
static uint64_t find_room(filling *f)
{
    const import_job *job = f->job;
    uint64_t bytes = 0;

    for (uint64_t s = 0; s < f->shards; s++) {
        f->rows = rows_of(f, s) > f->rows ? rows_of(f, s) : f->rows;
    }
    f->rows = f->rows > 0 ? f->rows : 1;
    for (uint32_t i = 0; i < job->plan->columns.count; i++) {
        bytes += f->rows * import_width(&job->import->columns[i]);
        for (uint64_t s = 0; s < f->shards && job->import->columns[i].type == CAIRN_SHARD_LONG; s++) {
            const import_cut *cut = &f->cuts[s];
            uint64_t last = cut[1].piece; /* some of its rows may be of this shard */
            uint64_t behind = last < job->piece_count ? last + 1 : last;
            uint64_t some = import_texts_at(job, behind, i) - import_texts_at(job, cut->piece, i);

            f->texts[i] = some > f->texts[i] ? some : f->texts[i];
        }
        bytes += f->texts[i];
    }
    return bytes;
}

/* Large pages are used where the kernel has them. To get a buffer in small ones takes as long as to
 * fill it. */
static void *make_elements(uint64_t bytes)
{
    uint64_t whole = (bytes / LARGE_PAGE + 1) * LARGE_PAGE;
    void *made = bytes < LARGE_PAGE ? malloc((size_t)bytes + 1) : aligned_alloc(LARGE_PAGE, (size_t)whole);

    if (made != NULL && bytes >= LARGE_PAGE) {
        (void)madvise(made, (size_t)whole, MADV_HUGEPAGE);
    }
    return made;
}

static cairn_status make_buffer(const filling *f, buffer *b)
{
    const import_job *job = f->job;
    uint32_t count = job->plan->columns.count;
    bool made;

    b->columns = calloc(count, sizeof *b->columns);
    b->texts = calloc(count, sizeof *b->texts);
    made = b->columns != NULL && b->texts != NULL;
    for (uint32_t i = 0; made && i < count; i++) {
        const cairn_import_column *c = &job->import->columns[i];
        void *elements = make_elements(f->rows * import_width(c));
        long_texts *t = &b->texts[i];

        b->columns[i] = (cairn_shard_column){job->plan->columns.name[i], c->type, import_width(c), elements};
        if (c->type == CAIRN_SHARD_LONG) {
            t->ends = elements;
            t->bytes = make_elements(f->texts[i]);
            b->columns[i].data = &t->written;
        }
        made = elements != NULL && (c->type != CAIRN_SHARD_LONG || t->bytes != NULL);
    }
    return made ? CAIRN_OK : CAIRN_E_NOMEM;
}

static void free_buffer(buffer *b, uint32_t count)
{
    for (uint32_t i = 0; b->columns != NULL && b->texts != NULL && i < count; i++) {
        free(b->columns[i].type == CAIRN_SHARD_LONG ? b->texts[i].ends : (void *)(uintptr_t)b->columns[i].data);
        free(b->texts[i].bytes);
    }
    free(b->columns);
    free(b->texts);
}

static void free_buffers(filling *f)
{
    for (uint32_t i = 0; f->buffers != NULL && i < f->count; i++) {
        free_buffer(&f->buffers[i], f->job->plan->columns.count);
    }
    free(f->buffers);
}

static cairn_status name_shards(const filling *f, uint64_t count)
{
    cairn_catalogue *c = &f->job->import->catalogue;
    char name[40];

    c->shards = calloc(count, sizeof *c->shards);
    for (; c->shards != NULL && c->shard_count < count; c->shard_count++) {
        (void)snprintf(name, sizeof name, "shard-%06u.h5", c->shard_count);
        c->shards[c->shard_count] = (cairn_catalogue_shard){strdup(name), rows_of(f, c->shard_count), {0}};
        if (c->shards[c->shard_count].file == NULL) {
            return CAIRN_E_NOMEM;
        }
    }
    c->rows = f->job->import->rows;
    return c->shards == NULL ? CAIRN_E_NOMEM : CAIRN_OK;
}

static cairn_status fill_with(filling *f, uint64_t buffers, cairn_error *error)
{
    const import_job *job = f->job;
    filling **workers = calloc(job->jobs, sizeof *workers);
    cairn_status status = name_shards(f, f->shards);

    f->buffers = calloc(buffers, sizeof *f->buffers);
    status = workers == NULL || f->buffers == NULL ? CAIRN_E_NOMEM : status;
    for (; status == CAIRN_OK && f->count < buffers; f->count++) {
        f->buffers[f->count].shard = f->count;
        status = make_buffer(f, &f->buffers[f->count]);
    }
    if (status == CAIRN_E_NOMEM) {
        (void)cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory for %llu rows", job->folder, (unsigned long long)f->rows);
    }
    if (status == CAIRN_OK && job->import->rows == 0) { /* a table without rows has a shard, too */
        status = write_shard(f, &f->buffers[0], error);
    }
    if (status == CAIRN_OK) {
        for (uint32_t i = 0; i < job->jobs; i++) {
            workers[i] = f;
        }
        import_work(job->jobs, workers, sizeof *workers, fill);
        status = f->status;
    }
    free(workers);
    return status;
}

static cairn_status fill_shards(filling *f, cairn_error *error)
{
    const import_job *job = f->job;
    cairn_status status = import_find_cuts(job, &f->cuts, &f->shards);
    uint64_t buffers;

    f->texts = calloc(job->plan->columns.count, sizeof *f->texts);
    if (status != CAIRN_OK || f->texts == NULL) {
        return CAIRN_E_NOMEM;
    }
    if (f->shards > UINT32_MAX) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s: more than %u shards", job->folder, UINT32_MAX);
    }
    buffers = BUFFERS_BYTES / find_room(f);
    buffers = buffers < 2 ? 2 : buffers > job->jobs + UINT64_C(1) ? job->jobs + UINT64_C(1) : buffers;
    return fill_with(f, buffers < f->shards ? buffers : f->shards, error);
}

cairn_status import_fill(const import_job *job, cairn_error *error)
{
    filling f = {.job = job,
                 .mutex = PTHREAD_MUTEX_INITIALIZER,
                 .moved = PTHREAD_COND_INITIALIZER,
                 .write = PTHREAD_MUTEX_INITIALIZER,
                 .error = error};
    cairn_status status = cairn_pieces_open(&f.pieces, job->plan);

    if (status == CAIRN_OK) {
        status = fill_shards(&f, error);
        free_buffers(&f);
        cairn_pieces_close(f.pieces);
    }
    free(f.cuts);
    free(f.texts);
    return status;
}
