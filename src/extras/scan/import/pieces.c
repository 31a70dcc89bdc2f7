/* The text of all files, in pieces of whole rows: see rows.h. */
#include "extras/scan/import/rows.h"
#include "extras/scan/read/reader.h"
#include "foundation/base/array.h"
#include "foundation/os/durable.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define PIECE_BYTES ((size_t)1 << 20)
#define AHEAD_BYTES ((size_t)1 << 14) /* in which the last row of a piece mostly ends */

struct cairn_pieces {
    pthread_mutex_t mutex;
    const cairn_plan *plan;
    uint32_t file; /* the one that is read */
    int fd;        /* of it, or -1 */
    char path[CAIRN_PLAN_PATH_BYTES];
    uint64_t at;          /* byte of its text where the next piece begins */
    uint64_t number;      /* of that piece */
    cairn_source *source; /* NULL: the file is text as it lies */
    char *rest;           /* source: text that was read already, from `at` on */
    size_t rest_bytes, rest_room;
    bool stopped;
};

cairn_status cairn_pieces_open(cairn_pieces **out, const cairn_plan *plan)
{
    cairn_pieces *p = calloc(1, sizeof *p);

    *out = NULL;
    if (p == NULL || pthread_mutex_init(&p->mutex, NULL) != 0) {
        free(p);
        return CAIRN_E_NOMEM;
    }
    p->plan = plan;
    p->fd = -1;
    *out = p;
    return CAIRN_OK;
}

static void close_file(cairn_pieces *p)
{
    if (p->fd >= 0) {
        (void)close(p->fd);
    }
    cairn_source_close(p->source);
    p->fd = -1;
    p->source = NULL;
    p->rest_bytes = 0;
}

void cairn_pieces_close(cairn_pieces *p)
{
    if (p != NULL) {
        close_file(p);
        free(p->rest);
        (void)pthread_mutex_destroy(&p->mutex);
        free(p);
    }
}

void cairn_pieces_stop(cairn_pieces *p)
{
    (void)pthread_mutex_lock(&p->mutex);
    p->stopped = true;
    (void)pthread_mutex_unlock(&p->mutex);
}

void cairn_piece_free(cairn_piece *piece)
{
    free(piece->text);
    *piece = (cairn_piece){0};
}

static cairn_status make_room(cairn_piece *piece, size_t bytes, const char *path, cairn_error *error)
{
    if (bytes + 2 * CAIRN_CSV_SLACK > piece->room) {
        size_t room = bytes + 2 * CAIRN_CSV_SLACK;
        if (!CAIRN_RESIZE(piece->text, 2 * room)) {
            return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory for its rows", path);
        }
        piece->room = room;
    }
    return CAIRN_OK;
}

/* Have `want` bytes of text from p->at on in the piece, or all that are left: *final. */
static cairn_status read_to(cairn_pieces *p, cairn_piece *piece, size_t want, bool *final, cairn_error *error)
{
    cairn_status status = make_room(piece, want, p->path, error);
    size_t got = 0;

    if (status != CAIRN_OK) {
        return status;
    }
    if (p->source == NULL) {
        uint64_t left = p->plan->files[p->file].bytes - p->at - piece->bytes;

        got = left < want - piece->bytes ? (size_t)left : want - piece->bytes;
        status = cairn_plan_read(p->fd, piece->text + piece->bytes, got, p->at + piece->bytes, p->path, error);
        *final = got == left;
        piece->bytes += got;
        return status;
    }
    if (piece->bytes == 0 && p->rest_bytes > 0) { /* never more than a piece wants */
        memcpy(piece->text, p->rest, p->rest_bytes);
        piece->bytes = p->rest_bytes;
        p->rest_bytes = 0;
    }
    if (piece->bytes < want) {
        status =
            cairn_source_read(p->source, p->fd, p->path, piece->text + piece->bytes, want - piece->bytes, &got, error);
        piece->bytes += got;
    }
    *final = piece->bytes < want;
    return status;
}

static cairn_status skip_header(cairn_pieces *p, cairn_piece *piece, cairn_error *error)
{
    size_t header = (size_t)p->plan->files[p->file].data_start;
    bool final;
    cairn_status status = p->source == NULL ? CAIRN_OK : read_to(p, piece, header, &final, error);

    piece->bytes = 0;
    p->at = header;
    return status;
}

/* At its beginning and at its end: so what was read of it is what the plan saw. */
static cairn_status check_file(const cairn_pieces *p, cairn_error *error)
{
    const cairn_plan_file *file = &p->plan->files[p->file];
    struct stat about;

    if (fstat(p->fd, &about) != 0 || (uint64_t)about.st_size != file->bytes ||
        about.st_mtim.tv_sec != file->modified_s || about.st_mtim.tv_nsec != file->modified_ns) {
        return cairn_fail(error, CAIRN_E_MISMATCH, "%s: was changed while it was read", p->path);
    }
    return CAIRN_OK;
}

static cairn_status open_file(cairn_pieces *p, cairn_piece *piece, cairn_error *error)
{
    const cairn_plan_file *file = &p->plan->files[p->file];
    cairn_status status;

    cairn_plan_place(p->plan, p->file, 0, p->path);
    p->fd = open(p->path, O_RDONLY | O_CLOEXEC);
    if (p->fd < 0) {
        return cairn_fail_errno(error, errno, p->path, "open");
    }
    status = check_file(p, error);
    if (status == CAIRN_OK && cairn_plan_is_stream(file)) {
        const cairn_source_what what = cairn_plan_source(p->plan, file->first_block);

        status = cairn_source_open(&p->source, &what, error);
    }
    return status == CAIRN_OK ? skip_header(p, piece, error) : status;
}

/* Where the row ends that is under way at PIECE_BYTES. */
static cairn_status find_end(cairn_pieces *p, cairn_piece *piece, bool final, size_t *end, cairn_error *error)
{
    const char delimiter = p->plan->delimiter;
    cairn_csv_state state = cairn_csv_scan(CAIRN_CSV_ROW, piece->text, PIECE_BYTES, delimiter);
    size_t at = PIECE_BYTES;

    for (;;) {
        size_t next = cairn_csv_next_row(state, piece->text + at, piece->bytes - at, delimiter);

        if (next != SIZE_MAX || final) {
            *end = next != SIZE_MAX ? at + next : piece->bytes;
            return CAIRN_OK;
        }
        if (piece->bytes > CAIRN_ROW_BYTES_MAX) {
            *end = piece->bytes;
            piece->endless = true;
            return cairn_fail(error, CAIRN_E_INVALID, "%s: a row after byte %llu is longer than %zu MiB", p->path,
                              (unsigned long long)p->at, CAIRN_ROW_BYTES_MAX >> 20);
        }
        state = cairn_csv_scan(state, piece->text + at, piece->bytes - at, delimiter);
        at = piece->bytes;
        cairn_status status = read_to(p, piece, piece->bytes * 2, &final, error);
        if (status != CAIRN_OK) {
            return status;
        }
    }
}

static cairn_status keep_rest(cairn_pieces *p, const char *rest, size_t bytes, cairn_error *error)
{
    if (!CAIRN_RESERVE(p->rest, p->rest_room, bytes)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory for its rows", p->path);
    }
    memcpy(p->rest, rest, bytes);
    p->rest_bytes = bytes;
    return CAIRN_OK;
}

/* Of the file that is open. It is closed at its end. */
static cairn_status take(cairn_pieces *p, cairn_piece *piece, cairn_error *error)
{
    bool final = false;
    size_t want = PIECE_BYTES + AHEAD_BYTES, end;
    cairn_status status;

    piece->bytes = 0;
    status = read_to(p, piece, want > p->rest_bytes ? want : p->rest_bytes, &final, error);
    end = piece->bytes;
    if (status == CAIRN_OK && piece->bytes > PIECE_BYTES) {
        status = find_end(p, piece, final, &end, error);
    }
    if (status == CAIRN_OK && p->source != NULL && end < piece->bytes) {
        status = keep_rest(p, piece->text + end, piece->bytes - end, error);
    }
    final = final && end == piece->bytes;
    piece->bytes = end;
    piece->file = p->file;
    p->at += end;
    if (final && status == CAIRN_OK) {
        status = check_file(p, error);
        close_file(p);
        p->file++;
    }
    return status;
}

cairn_status cairn_pieces_next(cairn_pieces *p, cairn_piece *piece, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    (void)pthread_mutex_lock(&p->mutex);
    piece->bytes = 0;
    piece->endless = false;
    while (status == CAIRN_OK && piece->bytes == 0 && p->file < p->plan->file_count && !p->stopped) {
        status = p->fd < 0 ? open_file(p, piece, error) : CAIRN_OK;
        status = status == CAIRN_OK ? take(p, piece, error) : status;
    }
    piece->number = p->number;
    p->number += piece->bytes > 0;
    p->stopped = p->stopped || status != CAIRN_OK;
    (void)pthread_mutex_unlock(&p->mutex);
    if (piece->bytes > 0) {
        memset(piece->text + piece->bytes, '\n', CAIRN_CSV_SLACK);
    }
    return status;
}
