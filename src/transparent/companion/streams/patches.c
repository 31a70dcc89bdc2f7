/* What a program has changed in its output other than by appending, such as a header.
 *
 * All snapshots rely on the rank's file, which therefore only grows while the program runs. Each
 * snapshot has the *patches* that turn it into the program's file. They are applied to it only at
 * the program's end, after the opposite patches have been stored for a later rollback. To the
 * supervisor that looks like a rollback after which the output has differed.
 *
 * A list of patches is the place of the file's end, followed by places with their bytes. */
#include "transparent/companion/streams/parts.h"

#include "foundation/base/checksum.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/notify.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define BLOCK_BYTES         16384
#define PRECEDING_BYTES_MAX ((uint64_t)4 << 20) /* more is most likely a long log, which nobody reads back */

static uint64_t least(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static uint64_t copy_end(const stream_outlet *o)
{
    return mirror_base(o) + o->written.bytes;
}

static uint64_t position_of(const stream_outlet *o)
{
    return cairn_direct_place_of(&o->mirror.record, (uint64_t)lseek(o->connection.theirs, 0, SEEK_CUR));
}

/* ---------------------------------------------------------------- lists of patches */

static void add_patch(cairn_pack *list, uint64_t place, const char *data, size_t bytes)
{
    if (list != NULL && bytes > 0) {
        cairn_pack_u64(list, place);
        cairn_pack_text(list, data, bytes);
    }
}

static void compare_range(const stream_outlet *o, uint64_t place, uint64_t to, cairn_pack *patches,
                          cairn_pack *opposite, cairn_error *error)
{
    const uint64_t base = mirror_base(o);
    char now[BLOCK_BYTES];
    char copied[BLOCK_BYTES];

    for (size_t bytes = 0; place < to && error->status == CAIRN_OK; place += bytes) {
        bytes = least(least(to - place, BLOCK_BYTES), cairn_direct_locate(&o->mirror.record, place).bytes);
        bytes = place < base ? least(bytes, base - place) : bytes;
        const bool has_copy = place >= base && place < copy_end(o);
        const ssize_t got = cairn_direct_read(&o->mirror.record, o->connection.ours, now, bytes, place);
        const ssize_t had = has_copy ? cairn_pread_all(o->file.fd, copied, bytes, place - base) : 0;

        if (got < 0 || had < 0) {
            stream_fail(error, outlet_name(o), "read");
        } else if (got != had || memcmp(now, copied, (size_t)got) != 0) {
            add_patch(patches, place, now, (size_t)got);
            add_patch(opposite, place, copied, (size_t)had);
        }
    }
}

/* Returns the place of the end. A file that somebody else has shortened keeps its size. `opposite`
 * may be NULL. */
static uint64_t compare(const stream_outlet *o, cairn_pack *patches, cairn_pack *opposite, cairn_error *error)
{
    const stream_mirror *const m = &o->mirror;
    const uint64_t found = mirror_end(o);
    const uint64_t end = found < copy_end(o) && m->changed_to < copy_end(o) ? copy_end(o) : found;

    cairn_pack_u64(patches, end);
    if (opposite != NULL) {
        cairn_pack_u64(opposite, copy_end(o));
    }
    compare_range(o, m->changed_from, least(m->changed_to, copy_end(o)), patches, opposite, error);
    compare_range(o, copy_end(o), end, patches, opposite, error);
    return end;
}

/* Applies what lies at the place `base` or later to a file that begins there. */
static void apply(cairn_unpack list, int fd, uint64_t base, const char *path, cairn_error *error)
{
    const uint64_t end = cairn_unpack_u64(&list);

    if (error->status == CAIRN_OK && ftruncate(fd, (off_t)(end - least(base, end))) != 0) {
        stream_fail(error, path, "resize");
    }
    while (cairn_unpack_left(&list) > 0 && error->status == CAIRN_OK) {
        const uint64_t place = cairn_unpack_u64(&list);
        size_t bytes = 0;
        const uint8_t *const data = cairn_unpack_text(&list, &bytes);

        if (place >= base) {
            (void)cairn_write_at(fd, data, bytes, place - base, path, error);
        }
    }
}

/* Applies them to the rank's file, and makes the supervisor compare all of it again. */
static void patch_copy(stream_outlet *o, cairn_unpack list, cairn_error *error)
{
    const cairn_output_position start = cairn_output_read_start(o->file.directory, o->file.rank);

    cairn_output_note_synced(&o->file, start);
    apply(list, o->file.fd, mirror_base(o), o->file.path, error);
    if (fdatasync(o->file.fd) != 0) {
        stream_fail(error, o->file.path, "sync");
    }
    if (error->status == CAIRN_OK) {
        (void)cairn_output_write_rollback(o->file.directory, o->file.rank, start, &o->file.epoch, error);
    }
}

/* ---------------------------------------------------------------- the text before the base */

void patches_keep_preceding(const stream_outlet *o, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    const uint64_t bytes = mirror_base(o);
    cairn_pack text = {0};

    (void)cairn_rundir_child(path, o->file.directory, RUNDIR_PRECEDING, 0, NULL);
    if (bytes > 0 && bytes <= PRECEDING_BYTES_MAX && cairn_pack_extend(&text, bytes) != NULL &&
        cairn_pread_all(o->connection.ours, text.data, bytes, 0) == (ssize_t)bytes) {
        cairn_pack_u64(&text, cairn_digest_of(text.data, bytes).low);
        (void)cairn_replace_file(path, text.data, text.bytes, error);
    }
    free(text.data);
}

/* Reads a file that ends with its checksum. Returns the rest, to be freed, or NULL. */
static char *read_checked(const char *path, size_t *bytes, cairn_error *error)
{
    char *data = NULL;
    size_t size = 0;

    if (access(path, F_OK) != 0 || cairn_file_read(path, SIZE_MAX, &data, &size, error) != CAIRN_OK) {
        return NULL;
    }
    *bytes = size - least(size, sizeof(uint64_t));
    cairn_unpack checksum = {.data = (uint8_t *)data, .bytes = size, .at = *bytes};

    if (cairn_unpack_u64(&checksum) != cairn_digest_of(data, *bytes).low) {
        (void)cairn_fail(error, CAIRN_E_CORRUPT, "%s is damaged", path);
        free(data);
        return NULL;
    }
    return data;
}

static char *read_preceding(const stream_outlet *o, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    size_t bytes = 0;

    (void)cairn_rundir_child(path, o->file.directory, RUNDIR_PRECEDING, 0, NULL);
    char *const text = read_checked(path, &bytes, error);

    if (bytes != mirror_base(o)) {
        free(text);
        return NULL;
    }
    return text;
}

/* That text is not the run's, so the supervisor never writes it. A repeated command line may have
 * made it anew, so only the bytes that the program has changed are replaced. */
static void patch_preceding(const stream_outlet *o, cairn_error *error)
{
    struct stat given;
    const bool is_same = fstat(outlet_given(o), &given) == 0 && S_ISREG(given.st_mode) &&
                         given.st_ino == o->mirror.record.last[CAIRN_DIRECT_STARTED].at;
    int fd = is_same ? mirror_reopen(outlet_given(o), O_RDWR) : -1;
    const size_t bytes = least(mirror_base(o), mirror_end(o));
    char *const old = read_preceding(o, error);
    char *const both = old != NULL ? calloc(2, bytes + 1) : NULL;

    if (both != NULL && cairn_pread_all(o->connection.ours, both, bytes, 0) == (ssize_t)bytes &&
        cairn_pread_all(fd, both + bytes, bytes, 0) == (ssize_t)bytes) {
        for (size_t i = 0; i < bytes; i++) {
            if (both[i] != old[i]) {
                both[bytes + i] = both[i];
            }
        }
        (void)cairn_write_at(fd, both + bytes, bytes, 0, outlet_name(o), error);
    } else {
        cairn_notify(CAIRN_WARNING, "%s may lack what the program has written over the text before its own output",
                     outlet_name(o));
    }
    cairn_close(&fd);
    free(both);
    free(old);
}

/* ---------------------------------------------------------------- snapshots */

void patches_save(const stream_outlet *o, cairn_pack *state, cairn_error *error)
{
    cairn_pack_u8(state, o->mirror.is_final);
    cairn_pack_u64(state, position_of(o));
    cairn_pack_u64(state, o->mirror.changed_from);
    cairn_pack_u64(state, o->mirror.changed_to);
    (void)compare(o, state, NULL, error);
}

static void take_back_end(stream_outlet *o, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    size_t bytes = 0;

    (void)cairn_rundir_child(path, o->file.directory, RUNDIR_UNPATCHED, 0, NULL);
    char *const data = read_checked(path, &bytes, error);

    if (data == NULL) {
        return;
    }
    patch_copy(o, (cairn_unpack){.data = (uint8_t *)data, .bytes = bytes}, error);
    if (error->status == CAIRN_OK && (unlink(path) != 0 || cairn_sync_directory(o->file.directory, NULL) != CAIRN_OK)) {
        stream_fail(error, path, "remove");
    }
    free(data);
}

void patches_prepare_rollback(stream_outlet *o, cairn_error *error)
{
    stream_mirror *const m = &o->mirror;
    const uint64_t old_bytes = m->record.last[CAIRN_DIRECT_FILE].bytes;

    m->is_final = m->loaded.bytes > 0 && m->loaded.data[0] != 0;
    if (!m->is_on || cairn_direct_is_on(&m->record) || m->is_final) {
        return;
    }
    take_back_end(o, error);
    if (m->loaded.bytes == 0 && old_bytes > 0 && error->status == CAIRN_OK &&
        (cairn_output_read_start(o->file.directory, o->file.rank).bytes > 0 ||
         !cairn_output_measure(o->file.directory, o->file.rank, old_bytes, &o->written))) {
        (void)cairn_fail(error, CAIRN_E_CORRUPT, "%s lacks the old contents of %s", o->file.path, outlet_name(o));
    }
}

/* A copy that does not fit twice is left out, unless the program is known to go back in its file. */
static void fill_proxy(stream_outlet *o, cairn_error *error)
{
    stream_mirror *const m = &o->mirror;
    const bool is_needed = m->changed_to > 0 || m->record.last[CAIRN_DIRECT_FILE].bytes > 0;
    char *const preceding = read_preceding(o, error);
    char chunk[STREAM_CHUNK_BYTES];

    if (preceding != NULL) {
        (void)cairn_write_at(o->connection.ours, preceding, mirror_base(o), 0, o->file.directory, error);
    }
    free(preceding);
    m->left_out = is_needed || cairn_spool_fits(o->file.path, o->written.bytes - o->spool.start) ? o->spool.start
                                                                                                 : o->written.bytes;
    for (uint64_t at = m->left_out; at < o->written.bytes && error->status == CAIRN_OK; at += sizeof chunk) {
        const size_t bytes = least(o->written.bytes - at, sizeof chunk);

        if (cairn_read_at(o->file.fd, chunk, bytes, at, o->file.path, error) == CAIRN_OK) {
            (void)cairn_write_at(o->connection.ours, chunk, bytes, mirror_base(o) + at, o->file.directory, error);
        }
    }
}

void patches_restore(stream_outlet *o, cairn_error *error)
{
    stream_mirror *const m = &o->mirror;
    cairn_unpack state = {.data = m->loaded.data, .bytes = m->loaded.bytes};

    (void)cairn_unpack_u8(&state);
    const uint64_t position = state.bytes > 0 ? cairn_unpack_u64(&state) : mirror_base(o);

    m->changed_from = cairn_unpack_u64(&state);
    m->changed_to = cairn_unpack_u64(&state);
    if (ftruncate(o->connection.ours, (off_t)copy_end(o)) != 0 ||
        lseek(o->connection.theirs, (off_t)position, SEEK_SET) < 0) {
        stream_fail(error, o->file.directory, "write");
    }
    fill_proxy(o, error);
    if (state.bytes > 0) {
        apply(state, o->connection.ours, 0, o->file.directory, error);
    }
    free(m->loaded.data);
    m->loaded = (cairn_pack){0};
}

/* ---------------------------------------------------------------- the program's end */

static void apply_for_good(stream_outlet *o, const cairn_pack *patches, cairn_pack *opposite, cairn_error *error)
{
    const cairn_unpack list = {.data = patches->data, .bytes = patches->bytes};
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, o->file.directory, RUNDIR_UNPATCHED, 0, NULL);
    cairn_pack_u64(opposite, cairn_digest_of(opposite->data, opposite->bytes).low);
    if (!cairn_pack_ok(patches) || !cairn_pack_ok(opposite)) {
        (void)cairn_fail_errno(error, ENOMEM, path, "write");
        return;
    }
    if (!cairn_direct_is_on(&o->mirror.record) && o->mirror.changed_from < mirror_base(o)) {
        patch_preceding(o, error);
    }
    if (error->status != CAIRN_OK || cairn_replace_file(path, opposite->data, opposite->bytes, error) != CAIRN_OK) {
        return;
    }
    patch_copy(o, list, error);
    o->written = cairn_output_read_start(o->file.directory, o->file.rank);
    if (!cairn_output_measure(o->file.directory, o->file.rank, (uint64_t)lseek(o->file.fd, 0, SEEK_END), &o->written)) {
        stream_fail(error, o->file.path, "read");
    }
}

void patches_finish(stream_outlet *o, cairn_error *error)
{
    stream_mirror *const m = &o->mirror;
    cairn_pack patches = {0};
    cairn_pack opposite = {0};

    if (!m->is_on || m->is_final || error->status != CAIRN_OK) {
        return;
    }
    const uint64_t end = m->changed_to > 0 ? compare(o, &patches, &opposite, error) : copy_end(o);

    if ((patches.bytes > sizeof end || patches.failed || end != copy_end(o)) && error->status == CAIRN_OK) {
        apply_for_good(o, &patches, &opposite, error);
    }
    free(patches.data);
    free(opposite.data);
    m->is_final = true;
    if (error->status == CAIRN_OK) {
        (void)cairn_direct_add(&m->record, CAIRN_DIRECT_ENDED, (cairn_direct_span){position_of(o), end}, error);
    }
}

void patches_check(const stream_outlet *o, cairn_error *error)
{
    const stream_mirror *const m = &o->mirror;
    const uint64_t missing = m->left_out > o->spool.start ? m->left_out : o->spool.start;

    if (!cairn_direct_is_on(&m->record) && m->changed_to > 0 && missing > 0 &&
        m->changed_from < mirror_base(o) + missing && error->status == CAIRN_OK) {
        (void)cairn_fail(error, CAIRN_E_FULL, "the program changes earlier bytes of %s, for whose copy %s had no space",
                         outlet_name(o), o->file.directory);
    }
}
