#include "command/supervisor/output/exact.h"

#include "command/supervisor/output/pattern.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#define CHUNK_BYTES 16384

typedef struct joiner {
    cairn_destination *d;
    const char *label;
    char path[CAIRN_PATH_BYTES];
    int fd;
    cairn_output_position *copied; /* of each rank */
    cairn_pack text;
} joiner;

/* Continues a rank's output until so many of its lines are complete, or it ends. */
static cairn_status copy_lines(joiner *j, uint32_t rank, uint64_t lines, cairn_error *error)
{
    cairn_output_position *const at = &j->copied[rank];
    char path[CAIRN_PATH_BYTES];
    char chunk[CHUNK_BYTES];

    (void)cairn_rundir_child(path, j->d->directory, RUNDIR_RANK_OUTPUT, rank, NULL);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    cairn_status status = fd >= 0 || errno == ENOENT ? CAIRN_OK : cairn_fail_errno(error, errno, path, "open");

    for (ssize_t got = fd >= 0; status == CAIRN_OK && got > 0 && cairn_output_lines(at) < lines;) {
        if ((got = cairn_pread_all(fd, chunk, sizeof chunk, at->bytes)) < 0) {
            status = cairn_fail_errno(error, errno, path, "read");
            break;
        }
        const size_t bytes = cairn_output_first_lines(chunk, (size_t)got, lines - cairn_output_lines(at));

        j->text.bytes = 0;
        cairn_pattern_label(&j->text, j->label, rank, chunk, bytes, at->column == 0);
        cairn_output_advance(at, chunk, bytes);
        if (!cairn_pack_ok(&j->text) || !cairn_write_all(j->fd, j->text.data, j->text.bytes)) {
            status = cairn_fail_errno(error, errno, j->path, "write");
        }
    }
    cairn_close(&fd);
    return status;
}

static cairn_status join(joiner *j, cairn_error *error)
{
    cairn_destination *const d = j->d;
    cairn_status status = CAIRN_OK;
    cairn_output_piece piece;

    for (uint64_t i = 0; status == CAIRN_OK && i < d->pieces.count; i++) {
        if (cairn_piece_list_get(&d->pieces, i, &piece)) {
            const uint64_t now = cairn_output_lines(&d->readers[piece.rank].read);
            const uint64_t then = cairn_output_lines(&piece.to);

            status = copy_lines(j, (uint32_t)piece.rank, then < now ? then : now, error);
        }
    }
    /* Incomplete lines come last, so that no other is appended to one. */
    for (uint32_t rank = 0; status == CAIRN_OK && rank < d->count; rank++) {
        status = copy_lines(j, rank, cairn_output_lines(&d->readers[rank].read), error);
    }
    for (uint32_t rank = 0; status == CAIRN_OK && rank < d->count; rank++) {
        status = copy_lines(j, rank, UINT64_MAX, error);
    }
    return status;
}

cairn_status cairn_exact_write(cairn_destination *d, const char *label, const char *path, cairn_error *error)
{
    char parent[CAIRN_PATH_BYTES];
    joiner j = {.d = d, .label = label, .fd = -1, .copied = calloc(d->count, sizeof *j.copied)};

    (void)cairn_path_format(j.path, NULL, "%s.tmp", path);
    if (j.copied == NULL || (j.fd = open(j.path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600)) < 0) {
        (void)cairn_fail_errno(error, errno, j.path, "create");
        free(j.copied);
        return CAIRN_E_IO;
    }
    const cairn_status status = cairn_publish_file(j.fd, j.path, path, join(&j, error), error);

    free(j.copied);
    free(j.text.data);
    return status == CAIRN_OK ? cairn_sync_directory(cairn_path_parent(parent, path), error) : status;
}

cairn_status cairn_exact_refill(cairn_destination *d, const char *label, uint64_t offset, cairn_error *error)
{
    joiner j = {.d = d, .label = label, .fd = d->fd, .copied = calloc(d->count, sizeof *j.copied)};
    cairn_status status = CAIRN_OK;

    (void)cairn_path_format(j.path, NULL, "%s", d->name);
    if (j.copied == NULL || ftruncate(d->fd, (off_t)offset) != 0 || lseek(d->fd, (off_t)offset, SEEK_SET) < 0) {
        status = cairn_fail_errno(error, errno, d->name, "empty");
    } else {
        status = join(&j, error);
    }
    free(j.copied);
    free(j.text.data);
    return status;
}
