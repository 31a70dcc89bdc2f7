#include "transparent/companion/streams/parts.h"

#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/requests/news.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <unistd.h>

/* Less than the silence after which a rank is replaced. */
#define FENCE_SECONDS 0.04

static bool open_file(stream_outlet *o, cairn_error *error)
{
    if (o->file.fd < 0 && (o->file.fd = open(o->file.path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600)) < 0) {
        stream_fail(error, o->file.path, "open");
    }
    return o->file.fd >= 0;
}

/* Without spares only a supervisor replaces a companion, and one on this host kills it first. */
static bool is_near(void)
{
    return !cairn_config_is_set(CONFIG_SPARES) && cairn_news_is_trusted();
}

/* A companion that was taken for dead, and has been replaced, must not write to the file. */
static bool owns_file(stream_outlet *o, cairn_error *error)
{
    const double now = cairn_monotonic();
    cairn_output_rollback newest;

    if (now - o->fenced_at > FENCE_SECONDS && !is_near() &&
        cairn_output_read_rollback(o->file.directory, o->file.rank, &newest, error) == CAIRN_OK) {
        o->fenced_at = now;
        if (newest.epoch != o->file.epoch) {
            (void)cairn_fail(error, CAIRN_E_PEER, "another process has replaced rank %u", o->file.rank);
        }
    }
    return error->status == CAIRN_OK;
}

void outlet_begin(stream_outlet *o, cairn_output_position from, bool is_repeated, bool may_be_terminal,
                  cairn_error *error)
{
    stream_disconnect(&o->connection);
    o->has_ended = false;
    o->written = from;
    if ((is_repeated || o->file.fd >= 0) && error->status == CAIRN_OK && open_file(o, error)) {
        (void)cairn_output_roll_back(&o->file, &o->written, error);
        o->owes_notice = o->written.bytes > 0;
    }
    if (!may_be_terminal || !stream_open_terminal(&o->connection)) {
        stream_open_pipe(&o->connection, false, error);
    }
}

static void look_for_bypass(stream_outlet *o, const char *chunk, size_t bytes)
{
    const size_t kept = CAIRN_BYPASS_SIGN_BYTES;
    const size_t head = bytes < kept ? bytes : kept;

    memcpy(o->seam + kept, chunk, head);
    if (cairn_shows_bypass(o->seam, kept + head) || cairn_shows_bypass(chunk, bytes)) {
        o->shows_bypass = true;
    }
    memmove(o->seam, bytes > kept ? chunk + bytes - kept : o->seam + head, kept);
}

size_t outlet_read(stream_outlet *o, char chunk[static STREAM_CHUNK_BYTES], cairn_error *error)
{
    const size_t before = o->held.bytes;
    ssize_t got = 0;

    while (o->connection.ours >= 0 && !o->has_ended && error->status == CAIRN_OK && o->held.bytes < STREAM_HELD_BYTES &&
           cairn_pack_ok(&o->held) && (got = read(o->connection.ours, chunk, STREAM_CHUNK_BYTES)) > 0) {
        cairn_pack_bytes(&o->held, chunk, (size_t)got);
        look_for_bypass(o, chunk, (size_t)got);
    }
    if ((got < 0 && errno != EAGAIN) || !cairn_pack_ok(&o->held)) {
        stream_fail(error, "the program's output", "read");
    }
    return o->held.bytes - before;
}

void outlet_store(stream_outlet *o, cairn_error *error)
{
    const cairn_pack held = o->held;

    o->held.bytes = 0;
    if (held.bytes > 0 && error->status == CAIRN_OK && owns_file(o, error) && open_file(o, error) &&
        cairn_write_at(o->file.fd, held.data, held.bytes, o->written.bytes, o->file.path, error) == CAIRN_OK) {
        cairn_output_advance(&o->written, (const char *)held.data, held.bytes);
        o->owes_notice = true;
        o->needs_sync = true;
    }
}

void outlet_note_synced(stream_outlet *o, cairn_output_position synced, cairn_error *error)
{
    if (owns_file(o, error)) {
        cairn_output_note_synced(&o->file, synced);
    }
}

void outlet_flush(stream_outlet *o, cairn_error *error)
{
    if (!cairn_output_flush(&o->file)) {
        stream_fail(error, o->file.path, "write");
    }
}

void outlet_notify(stream_outlet *o, cairn_error *error)
{
    outlet_flush(o, error);
    o->notified_at = cairn_monotonic();
    o->file.is_near = is_near();
    o->owes_notice = !cairn_output_notify(&o->file, STDOUT_FILENO);
}

void outlet_close(stream_outlet *o)
{
    stream_disconnect(&o->connection);
    free(o->held.data);
    cairn_close(&o->file.fd);
}
