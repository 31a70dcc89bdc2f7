#include "foundation/sealed/seal.h"
#include "foundation/base/format.h"
#include "foundation/base/meter.h"
#include "foundation/base/parse.h"
#include "foundation/base/xxh3.h"
#include "foundation/os/durable.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define TAIL_BYTES 23 /* "xxh64 " 16 digits "\n" */
#define BODY_BYTES (CAIRN_SEAL_BYTES - TAIL_BYTES)

static const struct {
    const char *text;
    unsigned format;  /* that is written */
    unsigned known;   /* the newest that is read */
    const char *name; /* for errors in reading */
} kinds[] = {
    [CAIRN_SEALED_PART] = {"part", CAIRN_FORMAT, CAIRN_FORMAT_INDEXED, "part of a snapshot"},
    [CAIRN_SEALED_SNAPSHOT] = {"snapshot", CAIRN_FORMAT, CAIRN_FORMAT_RECORD_2, "commit record of a snapshot"},
    [CAIRN_SEALED_IMAGE] = {"image", CAIRN_FORMAT, CAIRN_FORMAT, "image of the coordination service"},
    [CAIRN_SEALED_SHARD] = {"shard", CAIRN_FORMAT, CAIRN_FORMAT, "shard of a table"},
    [CAIRN_SEALED_DEADLOCK] = {"deadlock", CAIRN_FORMAT, CAIRN_FORMAT, "state of a process in a deadlock"},
    [CAIRN_SEALED_CAPTURED_PART] = {"part", CAIRN_FORMAT_CAPTURED, 0, ""},
    [CAIRN_SEALED_INDEXED_PART] = {"part", CAIRN_FORMAT_INDEXED, 0, ""},
    [CAIRN_SEALED_SNAPSHOT_2] = {"snapshot", CAIRN_FORMAT_RECORD_2, 0, ""},
};

static void end_block(char block[CAIRN_SEAL_BYTES], size_t length)
{
    char tail[TAIL_BYTES + 1];

    memset(block + length, ' ', BODY_BYTES - length);
    (void)snprintf(tail, sizeof tail, "xxh64 %016" PRIx64 "\n", XXH64(block, BODY_BYTES, 0));
    memcpy(block + BODY_BYTES, tail, TAIL_BYTES);
}

static void make(char block[CAIRN_SEAL_BYTES], cairn_sealed_kind kind, unsigned format, cairn_part_seal seal)
{
    char digest[CAIRN_DIGEST_TEXT_BYTES];
    char body[BODY_BYTES];
    int length;

    cairn_digest_print(seal.digest, digest);
    length = snprintf(body, sizeof body, "cairn %s %u\nbytes %" PRIu64 "\nxxh3 %s\n", kinds[kind].text, format,
                      seal.bytes, digest);
    memcpy(block, body, (size_t)length);
    end_block(block, (size_t)length);
}

void cairn_seal_make(char block[CAIRN_SEAL_BYTES], cairn_sealed_kind kind, cairn_part_seal seal)
{
    make(block, kind, kinds[kind].format, seal);
}

void cairn_seal_end(char block[CAIRN_SEAL_BYTES])
{
    end_block(block, BODY_BYTES);
}

/* The block is whole: nobody and nothing changed it since it was written, in whatever format. */
static bool is_whole(const char block[CAIRN_SEAL_BYTES])
{
    char again[CAIRN_SEAL_BYTES];

    memcpy(again, block, CAIRN_SEAL_BYTES);
    end_block(again, BODY_BYTES);
    return memcmp(again, block, CAIRN_SEAL_BYTES) == 0;
}

static cairn_status no_seal(const char block[CAIRN_SEAL_BYTES], const char *path, const char *kind, cairn_error *error)
{
    if (memcmp(block, "\211HDF\r\n\032\n", 8) == 0) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: an HDF5 file, but not written by Cairn (it has no seal)", path);
    }
    return cairn_fail(error, CAIRN_E_CORRUPT, "%s: not the %s: no seal in its first 512 bytes", path, kind);
}

static cairn_status parse(const char block[CAIRN_SEAL_BYTES], const char *path, cairn_sealed_kind kind,
                          cairn_part_seal *seal, unsigned *format, cairn_error *error)
{
    char text[CAIRN_SEAL_BYTES + 1];
    char again[CAIRN_SEAL_BYTES];
    char prefix[32];
    const char *at;
    uint64_t version = 0;
    int length = snprintf(prefix, sizeof prefix, "cairn %s ", kinds[kind].text);

    memcpy(text, block, CAIRN_SEAL_BYTES);
    text[CAIRN_SEAL_BYTES] = '\0';
    if (strncmp(text, "cairn ", 6) != 0) {
        return no_seal(block, path, kinds[kind].name, error);
    }
    if (!is_whole(block)) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: its seal (the first 512 bytes) is damaged", path);
    }
    if (strncmp(text, prefix, (size_t)length) != 0) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: another kind of file (\"%.*s\")", path, (int)strcspn(text, "\n"),
                          text);
    }
    at = text + length;
    if (!cairn_take_u64(&at, &version) || version == 0 || !cairn_take_text(&at, "\n")) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: its seal names no format", path);
    }
    const unsigned known = kinds[kind].known;

    if (version > known) {
        return cairn_format_check(path, version, known, error);
    }
    if (!cairn_take_text(&at, "bytes ") || !cairn_take_u64(&at, &seal->bytes)) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: its seal tells no size", path);
    }
    if (!cairn_take_text(&at, "\nxxh3 ") || !cairn_digest_parse(at, &seal->digest)) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: its seal tells no checksum", path);
    }
    *format = (unsigned)version;
    make(again, kind, *format, *seal);
    if (memcmp(again, block, CAIRN_SEAL_BYTES) != 0) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: its seal is not as Cairn writes it", path);
    }
    return CAIRN_OK;
}

int cairn_seal_create(const char *path, bool is_private)
{
    if (!is_private) {
        return open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, CAIRN_FILE_MODE);
    }
    return unlink(path) != 0 && errno != ENOENT ? -1 : open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
}

cairn_status cairn_seal_open(int *fd, const char *path, cairn_error *error)
{
    struct stat found;

    *fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
    if (*fd < 0) {
        return cairn_fail_errno(error, errno, path, "open");
    }
    if (fstat(*fd, &found) != 0 || !S_ISREG(found.st_mode)) {
        (void)close(*fd);
        *fd = -1;
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: not a regular file", path);
    }
    return CAIRN_OK;
}

static cairn_status read_seal(int fd, const char *path, cairn_sealed_kind kind, cairn_part_seal *seal, unsigned *format,
                              cairn_error *error)
{
    char block[CAIRN_SEAL_BYTES];
    cairn_status status;
    struct stat found;

    if (fstat(fd, &found) != 0) {
        return cairn_fail_errno(error, errno, path, "ask for its size");
    }
    if (found.st_size < CAIRN_SEAL_BYTES) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: %lld bytes, shorter than a seal", path,
                          (long long)found.st_size);
    }
    status = cairn_read_at(fd, block, sizeof block, 0, path, error);
    if (status == CAIRN_OK) {
        status = parse(block, path, kind, seal, format, error);
    }
    if (status == CAIRN_OK && seal->bytes != (uint64_t)found.st_size) {
        status = cairn_fail(error, CAIRN_E_CORRUPT, "%s: has %lld bytes, %llu were written", path,
                            (long long)found.st_size, (unsigned long long)seal->bytes);
    }
    return status;
}

cairn_status cairn_seal_read(int fd, const char *path, cairn_sealed_kind kind, cairn_part_seal *seal,
                             cairn_error *error)
{
    unsigned format;

    return read_seal(fd, path, kind, seal, &format, error);
}

bool cairn_seal_is_newer(const char *path, cairn_sealed_kind kind, cairn_error *error)
{
    cairn_part_seal seal;
    int fd = -1;
    cairn_status status = cairn_seal_open(&fd, path, NULL);

    if (status == CAIRN_OK) {
        status = cairn_seal_read(fd, path, kind, &seal, error);
        (void)close(fd);
    }
    return status == CAIRN_E_VERSION;
}

cairn_status cairn_seal_check(int fd, const char *path, cairn_sealed_kind kind, const cairn_part_seal *expected,
                              bool whole, cairn_part_seal *seal, cairn_error *error)
{
    unsigned format = 0;

    return cairn_seal_check_format(fd, path, kind, expected, whole, seal, &format, error);
}

cairn_status cairn_seal_check_format(int fd, const char *path, cairn_sealed_kind kind, const cairn_part_seal *expected,
                                     bool whole, cairn_part_seal *seal, unsigned *format, cairn_error *error)
{
    cairn_digest digest;
    uint64_t bytes = 0;
    cairn_status status = read_seal(fd, path, kind, seal, format, error);

    if (status != CAIRN_OK) {
        return status;
    }
    if (expected != NULL && (expected->bytes != seal->bytes || !cairn_digest_equal(expected->digest, seal->digest))) {
        return cairn_fail(
            error, CAIRN_E_CORRUPT,
            "%s: not the file that was committed here (swapped, or of another snapshot): its seal differs", path);
    }
    if (!whole || *format == CAIRN_FORMAT_INDEXED) {
        return CAIRN_OK;
    }
    cairn_meter_add(CAIRN_METER_TO_CHECK, seal->bytes - CAIRN_SEAL_BYTES);
    status = cairn_digest_fd(fd, CAIRN_SEAL_BYTES, &digest, &bytes, path, error);
    if (status == CAIRN_OK && (bytes != seal->bytes - CAIRN_SEAL_BYTES || !cairn_digest_equal(digest, seal->digest))) {
        status = cairn_fail(error, CAIRN_E_CORRUPT, "%s: checksum of the whole file does not match its seal", path);
    }
    return status;
}
