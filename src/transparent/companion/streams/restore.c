/* Makes a file as the program had it at the snapshot. That file is made of three things:
 *
 *   1. the text that precedes the program's own, which RUNDIR_PRECEDING keeps;
 *   2. the copy, as it has rolled back;
 *   3. the patches of the snapshot (patches.c).
 *
 * The user's file mostly has the first two already, as the snapshot's hash of the copy shows, and is
 * then only shortened. The supervisor has proved that the file's text is the job's, or has kept it. */
#include "transparent/companion/streams/parts.h"

#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/notify.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/inexact.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#define PRECEDING_BYTES_MAX ((uint64_t)4 << 20) /* more is most likely a long log, which nobody reads back */

/* ---------------------------------------------------------------- the parts of any file */

void restore_keep_preceding(const stream_outlet *o, cairn_error *error)
{
    const uint64_t bytes = mirror_base(o);
    cairn_pack text = {0};

    if (bytes == 0 || bytes > PRECEDING_BYTES_MAX || cairn_pack_extend(&text, bytes) == NULL) {
        return;
    }
    if (cairn_read_at(o->connection.ours, text.data, bytes, 0, "", NULL) == CAIRN_OK) {
        outlet_write_checked(o, RUNDIR_PRECEDING, &text, error);
    }
    free(text.data);
}

bool restore_preceding(const stream_outlet *o, int fd, cairn_error *error)
{
    size_t bytes = 0;
    char *const text = outlet_read_checked(o, RUNDIR_PRECEDING, &bytes, error);
    const bool is_kept = text != NULL && bytes == mirror_base(o);

    if (is_kept) {
        (void)cairn_write_at(fd, text, bytes, 0, outlet_name(o), error);
    }
    free(text);
    return is_kept;
}

void restore_copy(const stream_outlet *o, int fd, uint64_t from, cairn_error *error)
{
    const char *const name = mirror_has_proxy(o) ? o->file.directory : outlet_name(o);
    char chunk[STREAM_CHUNK_BYTES];

    for (uint64_t at = from; at < o->written.bytes && error->status == CAIRN_OK; at += sizeof chunk) {
        const size_t bytes = stream_least(o->written.bytes - at, sizeof chunk);
        const uint64_t offset = cairn_direct_locate(&o->mirror.record, mirror_base(o) + at).offset;

        if (cairn_read_at(o->file.fd, chunk, bytes, at, o->file.path, error) == CAIRN_OK) {
            (void)cairn_write_at(fd, chunk, bytes, offset, name, error);
        }
    }
}

/* ---------------------------------------------------------------- the user's file */

/* Advances `at` over the file, and returns whether it arrives at that position of the copy. */
static bool file_reaches(const stream_outlet *o, cairn_output_position *at, const cairn_output_position *goal)
{
    char chunk[STREAM_CHUNK_BYTES];

    for (ssize_t got = 1; got > 0 && at->bytes < goal->bytes;) {
        got = cairn_direct_read(&o->mirror.record, o->connection.ours, chunk,
                                stream_least(goal->bytes - at->bytes, sizeof chunk), mirror_base(o) + at->bytes);
        cairn_output_advance(at, chunk, got > 0 ? (size_t)got : 0);
    }
    return cairn_output_is_same(at, goal);
}

/* Returns how many bytes of the copy the file has. It fails unless the copy can supply the rest. */
static uint64_t count_intact(const stream_outlet *o, cairn_error *error)
{
    const cairn_output_position start = cairn_output_read_start(o->file.directory, o->file.rank);
    cairn_output_position in_file = {0};
    cairn_output_position in_copy = start;

    if (!file_reaches(o, &in_file, &start)) {
        (void)cairn_fail(error, CAIRN_E_FULL, "the program changes earlier bytes of %s, for whose copy %s had no space",
                         outlet_name(o), o->file.directory);
        return 0;
    }
    if (file_reaches(o, &in_file, &o->written)) {
        return o->written.bytes;
    }
    if (!cairn_output_measure(o->file.directory, o->file.rank, o->written.bytes, &in_copy) ||
        !cairn_output_is_same(&in_copy, &o->written)) {
        (void)cairn_fail(error, CAIRN_E_CORRUPT, "%s is damaged, so %s cannot roll back", o->file.path, outlet_name(o));
    }
    return start.bytes;
}

/* The caller may have gone on after starting the command, as in `cairn ./solver >>f & date >>f`.
 * Returns the size up to which the file may be removed. */
static uint64_t keep_late_text(const stream_outlet *o, uint64_t removable, cairn_error *error)
{
    const int fd = o->connection.ours;
    const uint64_t size = (uint64_t)lseek(fd, 0, SEEK_END);
    char kept[CAIRN_PATH_BYTES];

    if (size > removable && cairn_direct_keep(fd, removable, cairn_config_text(CONFIG_DIR), kept, error) == CAIRN_OK) {
        cairn_notify(CAIRN_WARNING, CAIRN_DIRECT_KEPT, outlet_name(o), removable, kept);
    }
    return size;
}

/* It writes through the program's descriptor, since the user may have no right to open the file for
 * that, as in `sudo -u USER cairn ./solver >log`. */
void restore_users_file(stream_outlet *o, cairn_error *error)
{
    const int fd = o->connection.theirs;
    cairn_direct *const record = &o->mirror.record;
    const uint64_t end = patches_load(o);
    const uint64_t kept = stream_least(mirror_base(o) + count_intact(o, error), end);

    if (error->status != CAIRN_OK) {
        return;
    }
    const uint64_t removable = keep_late_text(o, record->offer.size, error);
    /* Nobody computes offsets in standard error, so messages that no removed text precedes can stay. */
    const bool keeps_messages = o->file.is_errors && o->written.column == 0 && !record->has[CAIRN_DIRECT_PATCHED];
    const cairn_direct_event shortened = {CAIRN_DIRECT_SHORTENED, .cut = {kept, keeps_messages ? kept + 1 : kept}};

    if (error->status != CAIRN_OK || cairn_direct_add(record, shortened, error) != CAIRN_OK) {
        return;
    }
    (void)keep_late_text(o, removable, error); /* the event has taken a while */

    const off_t size = (off_t)cairn_direct_locate(record, kept).offset;

    if (error->status == CAIRN_OK && lseek(fd, 0, SEEK_END) != size && ftruncate(fd, size) != 0) {
        stream_fail(error, outlet_name(o), "shorten");
    }
    if (error->status != CAIRN_OK) {
        return;
    }
    if (record->has[CAIRN_DIRECT_PATCHED_FRONT] && !restore_preceding(o, fd, error)) {
        cairn_inexact_record(&(cairn_inexact){.dir = cairn_config_text(CONFIG_DIR)},
                             "the text before the program's own in %s is too long to roll back", outlet_name(o));
    }
    if (kept < end) {
        restore_copy(o, fd, kept - mirror_base(o), error);
    }
    patches_restore(o, fd, error);
    if (error->status == CAIRN_OK && (errno = cairn_sync_descriptor(fd)) != 0) {
        stream_fail(error, outlet_name(o), "sync");
    }
}
