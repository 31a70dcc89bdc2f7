/* Where the program cannot have the user's file, as in a resume into a pipe, it still needs a regular
 * file that it can measure, read and change. It gets a *proxy*: a file in DIR without a name, so that
 * it goes with the launch. The supervisor passes its growth on.
 *
 * What DIR has no space for reads as zeros. The run fails if the program changes such bytes of its
 * own output. */
#include "transparent/companion/streams/parts.h"

#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <unistd.h>

/* A copy that does not fit twice is left out, unless the program is known to go back in its file. */
static void fill(stream_outlet *o, cairn_error *error)
{
    const bool goes_back = mirror_is_patched(o) || o->mirror.record.file.old_bytes > 0;
    const bool gets_copy = goes_back || cairn_spool_fits(o->file.path, o->written.bytes - o->spool.start);

    o->mirror.left_out = gets_copy ? o->spool.start : o->written.bytes;
    (void)restore_preceding(o, o->connection.ours, error);
    restore_copy(o, o->connection.ours, o->mirror.left_out, error);
}

void proxy_connect(stream_outlet *o, cairn_error *error)
{
    stream_mirror *const m = &o->mirror;
    char path[CAIRN_PATH_BYTES];

    m->record.message_count = 0; /* they are in the user's file */
    (void)patches_load(o);
    (void)cairn_rundir_child(path, o->file.directory, RUNDIR_PROXY, 0, NULL);
    o->connection.ours = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    o->connection.theirs = open(path, (int)m->record.start.access_mode | O_CLOEXEC);
    if (o->connection.ours < 0 || o->connection.theirs < 0 || unlink(path) != 0 ||
        ftruncate(o->connection.ours, (off_t)mirror_copy_end(o)) != 0) {
        stream_fail(error, path, "create");
        return;
    }
    fill(o, error);
    patches_restore(o, o->connection.ours, error);
    proxy_check(o, error);
}

void proxy_check(const stream_outlet *o, cairn_error *error)
{
    const stream_mirror *const m = &o->mirror;
    const uint64_t missing = m->left_out > o->spool.start ? m->left_out : o->spool.start;
    const bool changes_missing = mirror_is_patched(o) && missing > 0 && m->changed_from < mirror_base(o) + missing;

    if (mirror_has_proxy(o) && changes_missing && error->status == CAIRN_OK) {
        (void)cairn_fail(error, CAIRN_E_FULL, "the program changes earlier bytes of %s, for whose copy %s had no space",
                         outlet_name(o), o->file.directory);
    }
}

void proxy_drop(const stream_outlet *o)
{
    if (mirror_has_proxy(o) && !mirror_is_patched(o)) {
        (void)fallocate(o->connection.ours, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, 0,
                        (off_t)(mirror_base(o) + o->spool.start));
    }
}
