/* After a rollback the supervisor writes the user's file, but the program still needs a regular file
 * that it can measure, read and change. It gets a *proxy*: a file in DIR without a name, so that it
 * goes with the launch. The proxy is made of three things:
 *
 *   1. the text that precedes the program's own in the user's file, from RUNDIR_PRECEDING;
 *   2. the copy, as it has rolled back;
 *   3. the patches of the snapshot (patches.c).
 *
 * What DIR has no space for reads as zeros. The run fails if the program changes such bytes of its
 * own output. */
#include "transparent/companion/streams/parts.h"

#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/notify.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define PRECEDING_BYTES_MAX ((uint64_t)4 << 20) /* more is most likely a long log, which nobody reads back */

/* ---------------------------------------------------------------- the preceding text */

void proxy_keep_preceding(const stream_outlet *o, cairn_error *error)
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

/* Returns text to be freed, or NULL if it was not kept. */
static char *read_preceding(const stream_outlet *o, cairn_error *error)
{
    size_t bytes = 0;
    char *const text = outlet_read_checked(o, RUNDIR_PRECEDING, &bytes, error);

    if (bytes != mirror_base(o)) {
        free(text);
        return NULL;
    }
    return text;
}

static int reopen_users_file(const stream_outlet *o)
{
    struct stat given;
    const bool is_same =
        fstat(outlet_given(o), &given) == 0 && S_ISREG(given.st_mode) && given.st_ino == o->mirror.record.start.inode;

    return is_same ? mirror_reopen(outlet_given(o), O_RDWR) : -1;
}

/* A repeated command line may have made that text anew, so only the changed bytes are replaced. */
void proxy_pass_preceding(const stream_outlet *o, cairn_error *error)
{
    const size_t bytes = stream_least(mirror_base(o), mirror_end(o));
    int file = reopen_users_file(o);
    char *const old = read_preceding(o, error);
    char *const in_proxy = malloc(bytes + 1);
    char *const in_file = malloc(bytes + 1);

    if (old != NULL && in_proxy != NULL && in_file != NULL &&
        cairn_read_at(o->connection.ours, in_proxy, bytes, 0, "", NULL) == CAIRN_OK &&
        cairn_read_at(file, in_file, bytes, 0, "", NULL) == CAIRN_OK) {
        for (size_t i = 0; i < bytes; i++) {
            if (in_proxy[i] != old[i]) {
                in_file[i] = in_proxy[i];
            }
        }
        (void)cairn_write_at(file, in_file, bytes, 0, outlet_name(o), error);
    } else {
        cairn_notify(CAIRN_WARNING, "%s may lack what the program has written over the text before its own output",
                     outlet_name(o));
    }
    cairn_close(&file);
    free(in_file);
    free(in_proxy);
    free(old);
}

/* ---------------------------------------------------------------- the proxy */

/* A copy that does not fit twice is left out, unless the program is known to go back in its file. */
static void fill(stream_outlet *o, cairn_error *error)
{
    const bool goes_back = mirror_is_patched(o) || o->mirror.record.file.old_bytes > 0;
    const bool gets_copy = goes_back || cairn_spool_fits(o->file.path, o->written.bytes - o->spool.start);
    char *const preceding = read_preceding(o, error);
    char chunk[STREAM_CHUNK_BYTES];

    if (preceding != NULL) {
        (void)cairn_write_at(o->connection.ours, preceding, mirror_base(o), 0, o->file.directory, error);
    }
    free(preceding);
    o->mirror.left_out = gets_copy ? o->spool.start : o->written.bytes;
    for (uint64_t at = o->mirror.left_out; at < o->written.bytes && error->status == CAIRN_OK; at += sizeof chunk) {
        const size_t bytes = stream_least(o->written.bytes - at, sizeof chunk);

        if (cairn_read_at(o->file.fd, chunk, bytes, at, o->file.path, error) == CAIRN_OK) {
            (void)cairn_write_at(o->connection.ours, chunk, bytes, mirror_base(o) + at, o->file.directory, error);
        }
    }
}

/* An image may have mapped the file, and can then be restored only from a descriptor that can read. */
void proxy_connect(stream_outlet *o, cairn_error *error)
{
    stream_mirror *const m = &o->mirror;
    const int mode = m->loaded.bytes > 0 ? O_RDWR : (int)m->record.start.access_mode;
    const off_t position = (off_t)patches_load(o);
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_child(path, o->file.directory, RUNDIR_PROXY, 0, NULL);
    o->connection.ours = open(path, O_RDWR | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    o->connection.theirs = open(path, mode | O_CLOEXEC);
    if (o->connection.ours < 0 || o->connection.theirs < 0 || unlink(path) != 0 ||
        ftruncate(o->connection.ours, (off_t)mirror_copy_end(o)) != 0 ||
        lseek(o->connection.theirs, position, SEEK_SET) < 0) {
        stream_fail(error, path, "create");
        return;
    }
    fill(o, error);
    patches_restore(o, error);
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
