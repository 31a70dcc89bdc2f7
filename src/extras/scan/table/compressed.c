/* Both libraries are used in the same way: input is refilled when they have taken all of it, until
 * there is as much text as was asked for. Between two members or frames the file may end; elsewhere
 * it must not. */
#include "extras/scan/table/compressed.h"

#include "extras/scan/table/foreign.h"
#include "extras/scan/table/hdf5/text.h"
#include "foundation/os/memory/available.h"

#include <errno.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <zlib.h>
#include <zstd.h>
#include <zstd_errors.h>

#define INPUT_BYTES     ((size_t)256 << 10)
#define GZIP_WINDOW     (15 + 16) /* the largest there is, and a gzip header */
#define ZSTD_WINDOW_LOG 27        /* of the frames that every reader takes */

struct cairn_compressed {
    cairn_compression compression;
    bool between; /* members or frames: none has begun since the last one ended */
    bool ended;   /* the file has */
    bool any;     /* a member has ended */
    bool padded;  /* gzip: zeros follow the last member, and nothing else may */
    bool dry;     /* the library has given all the text that its input made */
    z_stream gzip;
    ZSTD_DStream *zstd;
    cairn_compressed_part part;
    cairn_hdf5_text *hdf5; /* opened when something is read */
    uint64_t at, taken;
    size_t used, filled; /* of input */
    unsigned char input[INPUT_BYTES];
};

/* Where the first frame begins that is not to be skipped: pzstd, for one, writes such before its
 * data. They have one of 16 magic numbers and their length. */
static size_t skip_frames(const unsigned char *head, size_t bytes)
{
    static const unsigned char magic[] = {0x2a, 0x4d, 0x18};
    size_t at = 0;

    while (bytes >= at && bytes - at >= 8 && head[at] >> 4 == 5 && memcmp(head + at + 1, magic, sizeof magic) == 0) {
        at += 8 + ((size_t)head[at + 4] | (size_t)head[at + 5] << 8 | (size_t)head[at + 6] << 16 |
                   (size_t)head[at + 7] << 24);
    }
    return at;
}

cairn_compression cairn_compression_of(const void *head, size_t bytes)
{
    static const unsigned char gzip[] = {0x1f, 0x8b, 8};
    static const unsigned char zstd[] = {0x28, 0xb5, 0x2f, 0xfd};
    size_t at = skip_frames(head, bytes);

    if (bytes >= sizeof gzip && memcmp(head, gzip, sizeof gzip) == 0) {
        return CAIRN_GZIP;
    }
    if ((at > 0 && at + sizeof zstd > bytes) ||
        (at + sizeof zstd <= bytes && memcmp((const char *)head + at, zstd, sizeof zstd) == 0)) {
        return CAIRN_ZSTD;
    }
    return cairn_is_hdf5(head, bytes)                                   ? CAIRN_HDF5
           : cairn_foreign((const char *)head + at, bytes - at) != NULL ? CAIRN_FOREIGN
                                                                        : CAIRN_NOT_COMPRESSED;
}

/* The largest window, as a power of two, for which there is memory: several processes may read at
 * once. */
static int window_log(void)
{
    uint64_t free_bytes = cairn_memory_available("") / 2;
    int log = ZSTD_WINDOW_LOG, most = ZSTD_dParam_getBounds(ZSTD_d_windowLogMax).upperBound;

    while (log < most && free_bytes >> (log + 1) > 0) {
        log++;
    }
    return log;
}

cairn_status cairn_compressed_open(cairn_compressed **out, cairn_compression compression,
                                   const cairn_compressed_part *part)
{
    cairn_compressed *p = calloc(1, sizeof *p);
    bool begun = false;

    if (p == NULL) {
        return CAIRN_E_NOMEM;
    }
    p->compression = compression;
    p->between = true;
    p->dry = true;
    if (compression == CAIRN_HDF5) {
        p->part = *part;
        begun = true;
    } else if (compression == CAIRN_GZIP) {
        begun = inflateInit2(&p->gzip, GZIP_WINDOW) == Z_OK;
    } else if (compression == CAIRN_FOREIGN) {
        begun = true;
    } else {
        p->zstd = ZSTD_createDStream();
        begun = p->zstd != NULL && !ZSTD_isError(ZSTD_initDStream(p->zstd)) &&
                !ZSTD_isError(ZSTD_DCtx_setParameter(p->zstd, ZSTD_d_windowLogMax, window_log()));
    }
    if (!begun) {
        cairn_compressed_close(p);
        return CAIRN_E_NOMEM;
    }
    *out = p;
    return CAIRN_OK;
}

void cairn_compressed_close(cairn_compressed *p)
{
    if (p == NULL) {
        return;
    }
    cairn_hdf5_text_close(p->hdf5);
    if (p->compression == CAIRN_GZIP) {
        (void)inflateEnd(&p->gzip); /* nothing was begun: an error that says so */
    } else if (p->compression == CAIRN_ZSTD) {
        (void)ZSTD_freeDStream(p->zstd);
    }
    free(p);
}

static cairn_status refill(cairn_compressed *p, int fd, const char *path, cairn_error *error)
{
    const ssize_t got = TEMP_FAILURE_RETRY(pread(fd, p->input, sizeof p->input, (off_t)p->taken));

    if (got < 0) {
        return cairn_fail(error, CAIRN_E_IO, "%s: %s", path, strerror(errno));
    }
    p->used = 0;
    p->filled = (size_t)got;
    p->taken += (uint64_t)got;
    p->ended = got == 0;
    return CAIRN_OK;
}

static cairn_status damaged(const cairn_compressed *p, const char *path, const char *why, cairn_error *error)
{
    return cairn_fail(error, CAIRN_E_INVALID, "%s: damaged %s data before byte %llu, after %llu bytes of text: %s",
                      path, p->compression == CAIRN_GZIP ? "gzip" : "zstd", (unsigned long long)p->taken,
                      (unsigned long long)p->at, why);
}

/* Some files are filled up with zeros to whole blocks of a tape. */
static bool skip_padding(cairn_compressed *p)
{
    while (p->used < p->filled && p->input[p->used] == 0) {
        p->used++;
        p->padded = true;
    }
    return p->used == p->filled;
}

static cairn_status inflate_some(cairn_compressed *p, const char *path, unsigned char *to, size_t room, size_t *got,
                                 cairn_error *error)
{
    int code;

    *got = 0;
    if (p->between && p->any && skip_padding(p)) {
        return CAIRN_OK;
    }
    if (p->padded) {
        return damaged(p, path, "something follows its end", error);
    }
    p->between = false;
    p->gzip.next_in = p->input + p->used;
    p->gzip.avail_in = (uInt)(p->filled - p->used);
    p->gzip.next_out = to;
    p->gzip.avail_out = room < UINT32_MAX ? (uInt)room : UINT32_MAX;
    code = inflate(&p->gzip, Z_NO_FLUSH);
    *got = (size_t)(p->gzip.next_out - to);
    p->used = p->filled - p->gzip.avail_in;
    if (code == Z_STREAM_END) {
        p->between = true;
        p->any = true;
        code = inflateReset(&p->gzip);
    }
    if (code == Z_MEM_ERROR) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory to decompress it", path);
    }
    return code == Z_OK || code == Z_BUF_ERROR
               ? CAIRN_OK
               : damaged(p, path, p->gzip.msg != NULL ? p->gzip.msg : "not its format", error);
}

static cairn_status decompress_some(cairn_compressed *p, const char *path, void *to, size_t room, size_t *got,
                                    cairn_error *error)
{
    ZSTD_inBuffer in = {p->input, p->filled, p->used};
    ZSTD_outBuffer out = {to, room, 0};
    size_t code = ZSTD_decompressStream(p->zstd, &out, &in);

    /* Asked once more after the end of a frame it says how much of the next one it wants. */
    p->between = code == 0 || (p->between && in.pos == p->used && out.pos == 0);
    *got = out.pos;
    p->used = in.pos;
    if (ZSTD_getErrorCode(code) == ZSTD_error_frameParameter_windowTooLarge) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "%s: was compressed with a window (zstd --long) that is larger than half of the free memory, "
                          "%d MiB: compress it again with --long=27 or less",
                          path, (int)(((uint64_t)1 << window_log()) >> 20));
    }
    if (ZSTD_isError(code)) {
        return damaged(p, path, ZSTD_getErrorName(code), error);
    }
    return CAIRN_OK;
}

static cairn_status read_hdf5(cairn_compressed *p, const char *path, void *to, size_t room, size_t *got,
                              cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    if (p->hdf5 == NULL) {
        status =
            cairn_hdf5_text_open(&p->hdf5, path, p->part.inside, p->part.delimiter, p->part.first, p->part.rows, error);
        if (status == CAIRN_OK && p->part.wanted != NULL) {
            cairn_hdf5_text_want(p->hdf5, p->part.wanted);
        }
        if (status == CAIRN_OK && p->part.leaves_out) {
            cairn_hdf5_text_leave_out(p->hdf5);
        }
    }
    if (status == CAIRN_OK) {
        status = cairn_hdf5_text_read(p->hdf5, to, room, got, error);
        p->at += *got;
        p->taken = cairn_hdf5_text_taken(p->hdf5);
    }
    return status;
}

static cairn_status refuse_foreign(cairn_compressed *p, int fd, const char *path, cairn_error *error)
{
    cairn_status status = refill(p, fd, path, error);
    size_t at = skip_frames(p->input, p->filled);
    const char *what = at < p->filled ? cairn_foreign(p->input + at, p->filled - at) : NULL;

    return status == CAIRN_OK ? cairn_fail(error, CAIRN_E_INVALID, "%s: is %s", path,
                                           what == NULL ? "something else than it was" : what)
                              : status;
}

/* A table is expected in what was compressed, too. */
static cairn_status check_text(const char *path, const void *text, size_t bytes, cairn_error *error)
{
    const char *what = cairn_foreign(text, bytes);

    return what == NULL ? CAIRN_OK
                        : cairn_fail(error, CAIRN_E_INVALID, "%s: what is compressed in it is %s", path, what);
}

cairn_status cairn_compressed_read(cairn_compressed *p, int fd, const char *path, void *to, size_t room, size_t *got,
                                   cairn_error *error)
{
    bool is_first = p->at == 0;
    cairn_status status = CAIRN_OK;

    *got = 0;
    if (p->compression == CAIRN_HDF5) {
        return read_hdf5(p, path, to, room, got, error);
    }
    if (p->compression == CAIRN_FOREIGN) {
        return refuse_foreign(p, fd, path, error);
    }
    while (*got < room && status == CAIRN_OK) {
        unsigned char *here = (unsigned char *)to + *got;
        size_t some = 0;

        if (p->used == p->filled && p->dry && !p->ended) {
            status = refill(p, fd, path, error);
        }
        if (status == CAIRN_OK && p->ended && p->dry) {
            status = p->between ? CAIRN_OK : damaged(p, path, "it ends too early", error);
            break;
        }
        if (status == CAIRN_OK) {
            status = p->compression == CAIRN_GZIP ? inflate_some(p, path, here, room - *got, &some, error)
                                                  : decompress_some(p, path, here, room - *got, &some, error);
            p->dry = some < room - *got;
            *got += some;
            p->at += some;
        }
    }
    if (status == CAIRN_OK && is_first && *got > 0) {
        status = check_text(path, to, *got, error);
    }
    return status;
}

bool cairn_compressed_is_shard(const cairn_compressed *p)
{
    return p->hdf5 != NULL && cairn_hdf5_text_is_shard(p->hdf5);
}

const cairn_hdf5_text *cairn_compressed_hdf5(const cairn_compressed *p)
{
    return p->hdf5;
}

uint64_t cairn_compressed_at(const cairn_compressed *p)
{
    return p->at;
}

uint64_t cairn_compressed_rows(const cairn_compressed *p)
{
    return p->hdf5 == NULL ? 0 : cairn_hdf5_text_rows(p->hdf5);
}

uint64_t cairn_compressed_taken(const cairn_compressed *p)
{
    return p->taken;
}
