#include "extras/scan/table/source.h"

#include "foundation/os/file.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define PIECE_BYTES ((size_t)64 << 10)

struct cairn_source {
    cairn_compressed *compressed; /* or NULL */
    cairn_recoder *recoder;       /* or NULL */
    uint64_t at, taken;           /* taken: without `compressed` */
    bool ended;                   /* all of the file was read */
    const char *made;             /* [made_bytes]: recoded, and not given yet */
    size_t made_bytes;
    char piece[PIECE_BYTES];
};

cairn_status cairn_source_open(cairn_source **out, const cairn_source_what *what, cairn_error *error)
{
    cairn_source *s = calloc(1, sizeof *s);
    cairn_status status = s == NULL ? CAIRN_E_NOMEM : CAIRN_OK;

    *out = NULL;
    if (status == CAIRN_OK && what->compression != CAIRN_NOT_COMPRESSED) {
        status = cairn_compressed_open(&s->compressed, what->compression, &what->part);
    }
    if (status == CAIRN_OK && !cairn_form_is_plain(what->form)) {
        status = cairn_recoder_open(&s->recoder, what->form, what->encoding, what->delimiter, error);
    }
    if (status == CAIRN_OK && what->form.edited) {
        cairn_recoder_edit(s->recoder, what->edits, what->data_start);
    }
    if (status != CAIRN_OK) {
        cairn_source_close(s);
        return status == CAIRN_E_NOMEM ? cairn_fail(error, status, "no memory to read a file") : status;
    }
    *out = s;
    return CAIRN_OK;
}

void cairn_source_close(cairn_source *s)
{
    if (s != NULL) {
        cairn_compressed_close(s->compressed);
        cairn_recoder_close(s->recoder);
        free(s);
    }
}

/* Fewer than room: the file ends there. */
static cairn_status read_file(cairn_source *s, int fd, const char *path, char *to, size_t room, size_t *got,
                              cairn_error *error)
{
    *got = 0;
    if (s->compressed != NULL) {
        return cairn_compressed_read(s->compressed, fd, path, to, room, got, error);
    }
    const ssize_t some = cairn_pread_all(fd, to, room, s->taken);
    if (some < 0) {
        return cairn_fail(error, CAIRN_E_IO, "%s: %s", path, strerror(errno));
    }
    *got = (size_t)some;
    s->taken += (uint64_t)some;
    return CAIRN_OK;
}

cairn_status cairn_source_read(cairn_source *s, int fd, const char *path, void *to, size_t room, size_t *got,
                               cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    if (s->recoder == NULL) {
        status = read_file(s, fd, path, to, room, got, error);
        s->at += *got;
        return status;
    }
    *got = 0;
    while (*got < room && status == CAIRN_OK && (s->made_bytes > 0 || !s->ended)) {
        size_t some = s->made_bytes < room - *got ? s->made_bytes : room - *got;

        if (some > 0) {
            memcpy((char *)to + *got, s->made, some);
            s->made += some;
            s->made_bytes -= some;
            *got += some;
            s->at += some;
            continue;
        }
        status = read_file(s, fd, path, s->piece, sizeof s->piece, &some, error);
        s->ended = some < sizeof s->piece;
        if (status == CAIRN_OK) {
            status = cairn_recoder_put(s->recoder, s->piece, some, s->ended, path, &s->made, &s->made_bytes, error);
        }
    }
    return status;
}

uint64_t cairn_source_at(const cairn_source *s)
{
    return s->at;
}

uint64_t cairn_source_taken(const cairn_source *s)
{
    return s->compressed == NULL ? s->taken : cairn_compressed_taken(s->compressed);
}
