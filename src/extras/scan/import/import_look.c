/* The first reading finds what every column can become.
 *
 * Each worker looks at the pieces that it takes. What it finds does not depend on their order. So
 * the sum of all is the same however the pieces were divided. */
#include "extras/scan/import/import_parts.h"
#include "extras/scan/import/import_value.h"
#include "extras/scan/import/import_vectors.h"
#include "extras/scan/read/reader.h"
#include "foundation/base/array.h"
#include "foundation/base/text.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* A row that is told of. */
typedef struct place {
    uint64_t piece, row; /* row: in the piece, from 0 */
} place;

typedef struct guess {
    bool whole, real;   /* all are whole numbers; all are doubles */
    bool may_be_absent; /* NA is a missing value */
    uint64_t present, missing, absent;
    size_t longest;
    uint64_t bytes; /* of all */
    place first;    /* of those that are no doubles */
    const char *what;
    char text[41];
} guess;

typedef enum fault_is { NO_FAULT, FAILED, TOO_MANY, UNCLOSED, ENDLESS, HAS_ZERO } fault_is;

typedef struct fault {
    fault_is is;
    place at;
    uint32_t column; /* TOO_MANY: how many there are */
    size_t bytes;
    cairn_status status; /* FAILED */
    cairn_error error;
} fault;

typedef struct looking {
    import_job *job;
    cairn_pieces *pieces;
    pthread_mutex_t mutex; /* of what follows, and of job->pieces */
    uint64_t room;
    fault fault; /* the first one */
} looking;

typedef struct looker {
    looking *all;
    guess *guess;    /* [columns] */
    uint64_t *bytes; /* [columns]: in the piece */
    uint64_t few;
    uint64_t behind; /* fields with text behind their closing quote, */
    place first_behind;
    uint64_t comments; /* rows that begin with # */
    const import_vectors *vectors;
} looker;

static bool is_before(place a, place b)
{
    return a.piece < b.piece || (a.piece == b.piece && a.row < b.row);
}

/* All pieces before this one were taken, so the first fault of all is found, whoever finds it. */
static void stop_at(looking *l, const fault *f)
{
    (void)pthread_mutex_lock(&l->mutex);
    if (l->fault.is == NO_FAULT || is_before(f->at, l->fault.at)) {
        l->fault = *f;
    }
    (void)pthread_mutex_unlock(&l->mutex);
    cairn_pieces_stop(l->pieces);
}

static void blame(guess *g, place at, const char *text, size_t length)
{
    size_t bytes = length < sizeof g->text ? length : sizeof g->text - 1;
    int64_t whole;

    g->real = false;
    g->first = at;
    g->what = import_whole(text, length, &whole) ? "more digits than a double has"
              : import_is_odd(text, length)      ? "would change if printed as a number"
                                                 : "not representable as a double";
    for (size_t i = 0; i < bytes; i++) {
        g->text[i] = text[i];
        g->text[i] = (unsigned char)g->text[i] < ' ' ? '?' : g->text[i];
    }
    g->text[bytes] = '\0';
}

/* What the vectors have left. */
static void look_at_number(guess *g, place at, const char *text, size_t bytes)
{
    import_real real;
    int64_t whole;
    double value;

    if (bytes == 0) {
        return;
    }
    if (g->may_be_absent && cairn_field_clean((cairn_field){text, bytes}, CAIRN_CLEAN_ABSENT).bytes == 0) {
        g->whole = false;
        g->absent++;
        return;
    }
    if (g->whole) {
        g->whole = import_whole(text, bytes, &whole);
        if (g->whole && whole > -IMPORT_EXACT_END && whole < IMPORT_EXACT_END) {
            return;
        }
    }
    if (g->real && !import_short_real(text, bytes, &whole)) {
        real = import_any_real(text, bytes, &value);
        if (real == IMPORT_NO_REAL || (real == IMPORT_CLOSE_REAL && !import_prints_same(text, bytes, value))) {
            blame(g, at, text, bytes);
        }
    }
}

static void look_at_numbers(guess *g, place at, import_fields fields, const import_vectors *vectors)
{
    union {
        int64_t whole[IMPORT_FIELDS_MAX];
        double real[IMPORT_FIELDS_MAX];
    } value; /* nobody wants it yet */
    uint8_t odd[IMPORT_FIELDS_MAX];

    for (size_t all = fields.count; all > 0 && (g->whole || g->real); all -= fields.count) {
        fields.count = all < IMPORT_FIELDS_MAX ? all : IMPORT_FIELDS_MAX;
        bool any = g->whole ? vectors->wholes(&fields, value.whole, odd) : vectors->reals(&fields, value.real, odd);

        for (size_t i = 0; any && i < fields.count && (g->whole || g->real); i++) {
            if (odd[i]) {
                look_at_number(g, (place){at.piece, at.row + i}, fields.text + fields.begin[i], fields.bytes[i]);
            }
        }
        at.row += fields.count;
        fields.begin += fields.count;
        fields.bytes += fields.count;
    }
}

/* With a missing value it is no column of whole numbers, which have no way to say so. */
static void look_at_lengths(looker *l, uint32_t column, const uint32_t *bytes, size_t rows)
{
    guess *g = &l->guess[column];
    import_lengths some = l->vectors->lengths(bytes, rows);

    g->longest = some.longest > g->longest ? some.longest : g->longest;
    g->missing += some.missing;
    g->present += rows - some.missing;
    g->bytes += some.sum;
    g->whole = g->whole && g->missing == 0;
    l->bytes[column] += some.sum;
}

/* The first text that cannot be in a column. */
static bool find_bad_text(const cairn_rows *r, size_t rows, fault *f)
{
    for (size_t i = 0; i < rows * r->columns; i++) {
        size_t at = i % r->columns * r->room + i / r->columns;

        if (memchr(r->text + r->begin[at], '\0', r->bytes[at]) != NULL) {
            f->is = HAS_ZERO;
            f->at.row += i / r->columns;
            f->column = (uint32_t)(i % r->columns);
            f->bytes = r->bytes[at];
            return true;
        }
    }
    return false;
}

/* false: it has a fault. */
static bool look_at_piece(looker *l, cairn_rows *rows, const cairn_piece *piece, uint64_t *count)
{
    bool zeros = memchr(piece->text, '\0', piece->bytes) != NULL;
    bool has_hash = memchr(piece->text, '#', piece->bytes) != NULL;
    fault f = {.at.piece = piece->number};

    cairn_rows_begin(rows, piece);
    for (size_t some; (some = cairn_rows_next(rows)) > 0; f.at.row += some) {
        if (rows->behind > 0 && l->behind == 0) {
            l->first_behind = (place){f.at.piece, f.at.row + rows->first_behind};
        }
        l->behind = rows->behind;
        for (uint32_t i = 0; i < rows->columns; i++) {
            look_at_lengths(l, i, rows->bytes + i * rows->room, some);
        }
        if (zeros && find_bad_text(rows, some, &f)) {
            stop_at(l->all, &f);
            return false;
        }
        for (uint32_t i = 0; i < rows->columns; i++) {
            import_fields fields = {rows->text, rows->begin + i * rows->room, rows->bytes + i * rows->room, some};

            look_at_numbers(&l->guess[i], f.at, fields, l->vectors);
        }
        for (size_t i = 0; i < some && !l->guess[0].real && has_hash; i++) { /* such a row makes its column text */
            l->comments += rows->bytes[i] > 0 && rows->text[rows->begin[i]] == '#';
        }
    }
    *count = f.at.row;
    if (rows->fault != CAIRN_ROW_GOOD) {
        f.is = rows->fault == CAIRN_ROW_UNCLOSED ? UNCLOSED : TOO_MANY;
        f.column = rows->found;
        stop_at(l->all, &f);
    }
    return rows->fault == CAIRN_ROW_GOOD;
}

static bool make_room(looking *l, uint64_t pieces)
{
    import_job *job = l->job;
    size_t columns = job->plan->columns.count;
    uint64_t room = 2 * pieces;

    if (pieces <= l->room) {
        return true;
    }
    if (!CAIRN_RESIZE(job->pieces, room) || !CAIRN_RESIZE(job->texts, room * columns)) {
        return false;
    }
    memset(job->pieces + l->room, 0, (room - l->room) * sizeof *job->pieces);
    memset(job->texts + l->room * columns, 0, (room - l->room) * columns * sizeof *job->texts);
    l->room = room;
    return true;
}

/* Counts first, sums later. */
static cairn_status note_piece(looker *one, const cairn_piece *piece, uint64_t rows)
{
    looking *l = one->all;
    import_job *job = l->job;
    size_t columns = job->plan->columns.count;

    (void)pthread_mutex_lock(&l->mutex);
    bool has_room = make_room(l, piece->number + 2);
    if (has_room) {
        job->pieces[piece->number] = (import_piece){piece->file, rows};
        job->piece_count = piece->number + 1 > job->piece_count ? piece->number + 1 : job->piece_count;
        memcpy(job->texts + piece->number * columns, one->bytes, columns * sizeof *job->texts);
    }
    (void)pthread_mutex_unlock(&l->mutex);
    memset(one->bytes, 0, columns * sizeof *one->bytes);
    return has_room ? CAIRN_OK : CAIRN_E_NOMEM;
}

/* Which row it is that is too long, and where in it the most is. */
static cairn_status look_at_endless(looker *l, cairn_rows *rows, const cairn_piece *piece)
{
    fault f = {.is = ENDLESS, .at.piece = piece->number};
    size_t last = 0;

    cairn_rows_begin(rows, piece);
    for (size_t some; (some = cairn_rows_next(rows)) > 0; f.at.row += some) {
        last = some - 1;
    }
    if (rows->fault != CAIRN_ROW_GOOD) {
        f.is = rows->fault == CAIRN_ROW_TOO_MANY ? TOO_MANY : ENDLESS;
        f.column = rows->found - (f.is == ENDLESS);
    } else {
        f.at.row--;
        for (uint32_t i = 0; i < rows->columns; i++) {
            f.column = rows->bytes[i * rows->room + last] > rows->bytes[f.column * rows->room + last] ? i : f.column;
        }
    }
    cairn_status status = note_piece(l, piece, f.at.row);
    stop_at(l->all, &f);
    return status;
}

static void *look(void *argument)
{
    looker *l = argument;
    cairn_piece piece = {0};
    cairn_rows rows;
    fault f = {.is = FAILED, .error.status = CAIRN_OK};

    f.status = cairn_rows_open(&rows, l->all->job->plan);
    while (f.status == CAIRN_OK && (f.status = cairn_pieces_next(l->all->pieces, &piece, &f.error)) == CAIRN_OK &&
           piece.bytes > 0) {
        uint64_t count = 0;

        (void)look_at_piece(l, &rows, &piece, &count);
        f.status = note_piece(l, &piece, count);
    }
    if (f.status == CAIRN_E_INVALID && piece.endless) {
        f.status = look_at_endless(l, &rows, &piece);
    }
    if (f.status != CAIRN_OK) {
        f.at = (place){piece.number, 0};
        stop_at(l->all, &f);
    }
    l->few = rows.few;
    cairn_rows_close(&rows);
    cairn_piece_free(&piece);
    return NULL;
}

/* ---------------------------------------------------------------- what all have found */

/* As people count them in a file. */
static unsigned long long row_of(const import_job *job, place at)
{
    const import_piece *piece = &job->pieces[at.piece];
    uint64_t first = at.piece;

    while (first > 0 && job->pieces[first - 1].file == piece->file) {
        first--;
    }
    return piece->first - job->pieces[first].first + at.row + 1;
}

static void sum_pieces(import_job *job)
{
    size_t columns = job->plan->columns.count;
    uint64_t rows = 0;

    for (uint64_t i = 0; i < job->piece_count; i++) {
        uint64_t some = job->pieces[i].first;

        job->pieces[i].first = rows;
        rows += some;
    }
    for (size_t k = 0; k < columns && job->texts != NULL; k++) {
        uint64_t bytes = 0;

        for (uint64_t i = 0; i <= job->piece_count; i++) {
            uint64_t some = job->texts[i * columns + k];

            job->texts[i * columns + k] = bytes;
            bytes += some;
        }
    }
    if (job->pieces != NULL) {
        job->pieces[job->piece_count] = (import_piece){UINT32_MAX, rows};
    }
    job->import->rows = rows;
}

static cairn_status tell(const import_job *job, const fault *f, cairn_error *error)
{
    const cairn_plan *plan = job->plan;

    if (f->is == FAILED) {
        *error = f->error;
        return f->status;
    }
    const char *path = plan->files[job->pieces[f->at.piece].file].path;
    unsigned long long row = row_of(job, f->at);
    switch (f->is) {
    case TOO_MANY:
        return cairn_fail(error, CAIRN_E_INVALID, "%s: row %llu has %u field%s, but the header has %u", path, row,
                          f->column, cairn_plural(f->column), plan->columns.count);
    case UNCLOSED:
        return cairn_fail(error, CAIRN_E_INVALID, "%s: row %llu: its quotes never end", path, row);
    case ENDLESS:
        return cairn_fail(error, CAIRN_E_INVALID,
                          "%s: row %llu, column %s: this row does not end within %zu MiB, the most that one can have",
                          path, row, plan->columns.name[f->column], CAIRN_ROW_BYTES_MAX >> 20);
    default:
        return cairn_fail(error, CAIRN_E_INVALID,
                          "%s: row %llu, column %s: a string of %zu bytes that contains a NUL byte", path, row,
                          plan->columns.name[f->column], f->bytes);
    }
}

static void add_guess(guess *sum, const guess *g)
{
    if (!g->real && (sum->real || is_before(g->first, sum->first))) {
        sum->first = g->first;
        sum->what = g->what;
        memcpy(sum->text, g->text, sizeof sum->text);
    }
    sum->whole = sum->whole && g->whole;
    sum->real = sum->real && g->real;
    sum->present += g->present;
    sum->missing += g->missing;
    sum->absent += g->absent;
    sum->bytes += g->bytes;
    sum->longest = g->longest > sum->longest ? g->longest : sum->longest;
}

static void decide(const import_job *job, const guess *g, cairn_import_column *c)
{
    c->missing = g->missing + (g->real ? g->absent : 0);
    c->type = g->whole && g->missing == 0 && g->present > 0                        ? CAIRN_SHARD_I64
              : g->real                                                            ? CAIRN_SHARD_F64
              : cairn_shard_is_long(g->longest, g->present + g->missing, g->bytes) ? CAIRN_SHARD_LONG
                                                                                   : CAIRN_SHARD_TEXT;
    c->width = c->type >= CAIRN_SHARD_TEXT ? (uint32_t)g->longest : 8;
    if (c->type >= CAIRN_SHARD_TEXT) {
        (void)snprintf(c->why, sizeof c->why, "%s: '%s' in row %llu of %.80s", g->what, g->text, row_of(job, g->first),
                       job->plan->files[job->pieces[g->first.piece].file].path);
    }
}

static void tell_of_quotes(import_job *job, const looker *lookers)
{
    cairn_import *import = job->import;
    place first = {0, 0};

    for (uint32_t i = 0; i < job->jobs; i++) {
        if (lookers[i].behind > 0 && (import->behind == 0 || is_before(lookers[i].first_behind, first))) {
            first = lookers[i].first_behind;
        }
        import->behind += lookers[i].behind;
    }
    if (import->behind > 0) {
        (void)snprintf(import->first_behind, sizeof import->first_behind, "%.200s: row %llu",
                       job->plan->files[job->pieces[first.piece].file].path, row_of(job, first));
    }
}

static cairn_status look_with(looking *l, looker *lookers, cairn_error *error)
{
    import_job *job = l->job;
    uint32_t columns = job->plan->columns.count;

    for (uint32_t i = 0; i < job->jobs; i++) {
        lookers[i] = (looker){.all = l,
                              .vectors = import_vectors_best(),
                              .guess = calloc(columns, sizeof *lookers[i].guess),
                              .bytes = calloc(columns, sizeof *lookers[i].bytes)};
        if (lookers[i].guess == NULL || lookers[i].bytes == NULL) {
            return CAIRN_E_NOMEM;
        }
        for (uint32_t k = 0; k < columns; k++) {
            lookers[i].guess[k] =
                (guess){.whole = true,
                        .real = true,
                        .may_be_absent = (cairn_plan_cleaning(job->plan, k) & CAIRN_CLEAN_ABSENT) != 0};
        }
    }
    import_work(job->jobs, lookers, sizeof *lookers, look);
    sum_pieces(job);
    if (l->fault.is != NO_FAULT) {
        return tell(job, &l->fault, error);
    }
    for (uint32_t i = 0; i < job->jobs; i++) {
        job->import->few += lookers[i].few;
        job->import->comments += lookers[i].comments;
        for (uint32_t k = 0; k < columns && i > 0; k++) {
            add_guess(&lookers[0].guess[k], &lookers[i].guess[k]);
        }
    }
    tell_of_quotes(job, lookers);
    for (uint32_t k = 0; k < columns; k++) {
        decide(job, &lookers[0].guess[k], &job->import->columns[k]);
    }
    return CAIRN_OK;
}

cairn_status import_look(import_job *job, cairn_error *error)
{
    looking l = {.job = job};
    looker *lookers = calloc(job->jobs, sizeof *lookers);
    cairn_status status = lookers == NULL || pthread_mutex_init(&l.mutex, NULL) != 0
                              ? CAIRN_E_NOMEM
                              : cairn_pieces_open(&l.pieces, job->plan);

    if (status == CAIRN_OK) {
        status = look_with(&l, lookers, error);
        cairn_pieces_close(l.pieces);
        (void)pthread_mutex_destroy(&l.mutex);
    }
    for (uint32_t i = 0; lookers != NULL && i < job->jobs; i++) {
        free(lookers[i].guess);
        free(lookers[i].bytes);
    }
    free(lookers);
    return status;
}
