/* Saves what a program has changed in its output other than by appending, such as a header.
 *
 * All snapshots rely on the copy, which therefore only grows while the program runs. Each snapshot
 * has the *patches* that turn the copy into the program's file, and finds them by comparing the two
 * in the range that the mirror has noted. They are applied to the copy only at the program's end,
 * after the opposite patches have been stored for a later rollback. To the supervisor that looks like
 * a rollback after which the output has differed, so it passes the patches of a proxy on.
 *
 * A list of patches is the place of the file's end, followed by places with their bytes.
 *
 * A mapped file may change anywhere, so it is compared as a whole. The list is held in memory. */
#include "transparent/companion/streams/parts.h"

#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/notify.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/inexact.h"

#include <errno.h>
#include <unistd.h>

#define BLOCK_BYTES 16384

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

/* A block ends at a message, and where the copy begins. */
static size_t block_bytes(const stream_outlet *o, uint64_t place, uint64_t to)
{
    const uint64_t end = place < mirror_base(o) ? stream_least(to, mirror_base(o)) : to;

    return stream_least(stream_least(end - place, BLOCK_BYTES), cairn_direct_locate(&o->mirror.record, place).bytes);
}

static void compare_range(const stream_outlet *o, uint64_t place, uint64_t to, cairn_pack *patches,
                          cairn_pack *opposite, cairn_error *error)
{
    char found[BLOCK_BYTES];
    char copied[BLOCK_BYTES];

    while (place < to && error->status == CAIRN_OK) {
        const size_t bytes = block_bytes(o, place, to);
        const bool has_copy = place >= mirror_base(o) && place < mirror_copy_end(o);
        const ssize_t got = cairn_direct_read(&o->mirror.record, o->connection.ours, found, bytes, place);
        const ssize_t had = has_copy ? cairn_pread_all(o->file.fd, copied, bytes, place - mirror_base(o)) : 0;

        if (got < 0 || had < 0) {
            stream_fail(error, outlet_name(o), "read");
        } else if (got != had || memcmp(found, copied, (size_t)got) != 0) {
            add_patch(patches, place, found, (size_t)got);
            add_patch(opposite, place, copied, (size_t)had);
        }
        place += bytes;
    }
}

/* Lists the patches, and the opposite ones unless that is NULL. Returns the place of the file's end. */
static uint64_t compare(const stream_outlet *o, cairn_pack *patches, cairn_pack *opposite, cairn_error *error)
{
    const stream_mirror *const m = &o->mirror;
    const uint64_t copy_end = mirror_copy_end(o);
    const uint64_t found = mirror_end(o);
    const bool is_shortened_by_others = found < copy_end && m->changed_to < copy_end;
    const uint64_t end = is_shortened_by_others ? copy_end : found;

    cairn_pack_u64(patches, end);
    if (opposite != NULL) {
        cairn_pack_u64(opposite, copy_end);
    }
    compare_range(o, m->changed_from, stream_least(m->changed_to, copy_end), patches, opposite, error);
    compare_range(o, copy_end, end, patches, opposite, error);
    return end;
}

/* Applies what lies at the place `base` or later to a file that begins there, and has the messages of
 * `record`. No patch spans a message. */
static void apply(cairn_unpack list, int fd, const cairn_direct *record, uint64_t base, const char *path,
                  cairn_error *error)
{
    const uint64_t end = cairn_unpack_u64(&list);
    const off_t size = (off_t)cairn_direct_locate(record, end > base ? end - base : 0).offset;

    if (error->status == CAIRN_OK && lseek(fd, 0, SEEK_END) != size && ftruncate(fd, size) != 0) {
        stream_fail(error, path, "resize");
    }
    while (cairn_unpack_left(&list) > 0 && error->status == CAIRN_OK) {
        const uint64_t place = cairn_unpack_u64(&list);
        size_t bytes = 0;
        const uint8_t *const data = cairn_unpack_text(&list, &bytes);

        if (place >= base) {
            (void)cairn_write_at(fd, data, bytes, cairn_direct_locate(record, place - base).offset, path, error);
        }
    }
}

/* Applies a list to the copy, and makes the supervisor compare all of that again. */
static void patch_copy(stream_outlet *o, const void *list, size_t bytes, cairn_error *error)
{
    const cairn_output_position start = cairn_output_read_start(o->file.directory, o->file.rank);
    static const cairn_direct no_messages;

    cairn_output_note_synced(&o->file, start);
    apply((cairn_unpack){.data = list, .bytes = bytes}, o->file.fd, &no_messages, mirror_base(o), o->file.path, error);
    if (fdatasync(o->file.fd) != 0) {
        stream_fail(error, o->file.path, "sync");
    }
    if (error->status == CAIRN_OK) {
        (void)cairn_output_write_rollback(o->file.directory, o->file.rank, start, &o->file.epoch, error);
    }
}

/* ---------------------------------------------------------------- snapshots */

/* What precedes the list of patches in a snapshot. Without a snapshot it is all zeros. */
typedef struct saved_head {
    bool is_final;
    uint64_t position, changed_from, changed_to;
    cairn_unpack list;
} saved_head;

void patches_save(const stream_outlet *o, cairn_pack *state, cairn_error *error)
{
    cairn_pack_u8(state, o->mirror.is_final);
    cairn_pack_u64(state, position_of(o));
    cairn_pack_u64(state, o->mirror.changed_from);
    cairn_pack_u64(state, o->mirror.changed_to);
    (void)compare(o, state, NULL, error);
}

static saved_head read_head(const stream_mirror *m)
{
    saved_head head = {.list = {.data = m->loaded.data, .bytes = m->loaded.bytes}};

    head.is_final = cairn_unpack_u8(&head.list) != 0;
    head.position = cairn_unpack_u64(&head.list);
    head.changed_from = cairn_unpack_u64(&head.list);
    head.changed_to = cairn_unpack_u64(&head.list);
    return head;
}

/* Undoes patches_finish, if the program had got so far. */
static void unpatch_copy(stream_outlet *o, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    size_t bytes = 0;
    char *const opposite = outlet_read_checked(o, RUNDIR_UNPATCHED, &bytes, error);

    if (opposite == NULL) {
        return;
    }
    patch_copy(o, opposite, bytes, error);
    free(opposite);
    (void)cairn_rundir_child(path, o->file.directory, RUNDIR_UNPATCHED, 0, NULL);
    if (error->status == CAIRN_OK && (unlink(path) != 0 || cairn_sync_directory(o->file.directory, NULL) != CAIRN_OK)) {
        stream_fail(error, path, "remove");
    }
}

void patches_prepare_rollback(stream_outlet *o, cairn_error *error)
{
    stream_mirror *const m = &o->mirror;
    const uint64_t old_bytes = m->record.file.old_bytes;

    m->is_final = read_head(m).is_final;
    if (cairn_direct_is_first(&m->record) || m->is_final) {
        return;
    }
    unpatch_copy(o, error);
    if (m->loaded.bytes > 0 || old_bytes == 0 || error->status != CAIRN_OK) {
        return;
    }
    const bool has_dropped = cairn_output_read_start(o->file.directory, o->file.rank).bytes > 0;

    if (has_dropped || !cairn_output_measure(o->file.directory, o->file.rank, old_bytes, &o->written)) {
        (void)cairn_fail(error, CAIRN_E_CORRUPT, "%s lacks the old contents of %s", o->file.path, outlet_name(o));
    }
}

uint64_t patches_load(stream_outlet *o)
{
    stream_mirror *const m = &o->mirror;
    saved_head head = read_head(m);

    m->changed_from = head.changed_from;
    m->changed_to = head.changed_to;
    return m->loaded.bytes > 0 ? cairn_unpack_u64(&head.list) : mirror_copy_end(o);
}

void patches_restore(stream_outlet *o, int fd, cairn_error *error)
{
    stream_mirror *const m = &o->mirror;
    const uint64_t position = m->loaded.bytes > 0 ? read_head(m).position : mirror_base(o);

    if (m->loaded.bytes > 0) {
        apply(read_head(m).list, fd, &m->record, 0, outlet_name(o), error);
    }
    if (lseek(o->connection.theirs, (off_t)cairn_direct_locate(&m->record, position).offset, SEEK_SET) < 0) {
        stream_fail(error, outlet_name(o), "seek");
    }
    free(m->loaded.data);
    m->loaded = (cairn_pack){0};
}

/* ---------------------------------------------------------------- the program's end */

static void apply_for_good(stream_outlet *o, const cairn_pack *patches, cairn_pack *opposite, cairn_error *error)
{
    if (!cairn_pack_ok(patches)) {
        (void)cairn_fail_errno(error, ENOMEM, o->file.path, "write");
        return;
    }
    if (mirror_has_proxy(o) && o->mirror.changed_from < mirror_base(o)) {
        cairn_inexact_record(&(cairn_inexact){.dir = cairn_config_text(CONFIG_DIR)},
                             "%s lacks what the program has written over the text before its own output",
                             outlet_name(o));
    }
    outlet_write_checked(o, RUNDIR_UNPATCHED, opposite, error);
    if (error->status != CAIRN_OK) {
        return;
    }
    patch_copy(o, patches->data, patches->bytes, error);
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
    const uint64_t size = mirror_is_patched(o) ? compare(o, &patches, &opposite, error) : mirror_copy_end(o);
    const bool differs = size != mirror_copy_end(o) || patches.bytes > sizeof size || !cairn_pack_ok(&patches);

    if (differs && error->status == CAIRN_OK) {
        apply_for_good(o, &patches, &opposite, error);
    }
    free(patches.data);
    free(opposite.data);
    m->is_final = true;
    if (cairn_direct_is_on(&m->record) && error->status == CAIRN_OK) {
        (void)cairn_direct_add(&m->record, (cairn_direct_event){CAIRN_DIRECT_ENDED, .end = size}, error);
    }
}
