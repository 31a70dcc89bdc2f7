#include "transparent/companion/streams/parts.h"

#include "foundation/base/fail.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/notify.h"
#include "foundation/os/path.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <math.h>
#include <sys/ioctl.h>
#include <unistd.h>

/* Between two looks at a program whose input is cut. */
#define CUT_PAUSE_SECONDS_MIN 0.02
#define CUT_PAUSE_SECONDS_MAX 10.0

void inlet_find(stream_inlet *in, const char *dir, const char *run, bool is_step)
{
    char path[CAIRN_PATH_BYTES];

    if (is_step || access(cairn_input_copy_dir(path, dir, run), F_OK) == 0) {
        cairn_input_copy_init(&in->feed.copy, is_step ? dir : path);
    } else {
        (void)cairn_rundir_of_run(path, dir, run, RUNDIR_KEPT_INPUT, NULL);
        cairn_input_copy_init_file(&in->feed.copy, path);
    }
    if (!is_step && in->feed.copy.dir[0] != '\0') {
        cairn_fs_refresh(AT_FDCWD, in->feed.copy.dir);
        in->is_cut = cairn_input_copy_is_cut(&in->feed.copy);
    }
}

double inlet_due(const stream_inlet *in)
{
    return in->connection.ours >= 0 ? cairn_input_feed_due(&in->feed) : (double)INFINITY;
}

bool inlet_is_at_cut(const stream_inlet *in)
{
    return in->is_cut && !in->feed.copy.is_complete && in->feed.fed >= in->feed.copy.bytes;
}

/* A launcher or ssh polls its input whether or not anything needs it, and so gets the end. */
bool inlet_watch_cut(stream_inlet *in, const cairn_tree *tree, cairn_error *error)
{
    const double now = cairn_monotonic();

    if (tree == NULL || now < in->cut_look_at || error->status != CAIRN_OK) {
        return false;
    }
    in->cut_since = in->cut_since > 0 ? in->cut_since : now;
    in->cut_look_at = now + cairn_pause_after(now - in->cut_since, CUT_PAUSE_SECONDS_MIN, CUT_PAUSE_SECONDS_MAX);
    const stream_wait wait = stream_find_wait(tree, in->connection.theirs);

    if (wait == STREAM_IS_READ) {
        (void)cairn_fail(error, CAIRN_E_CORRUPT,
                         "the program waits for standard input, which had not ended, and which nothing continues now. "
                         "Resume the run %s, or add --other-input to end the input there",
                         in->feed.copy.is_typed ? "on a terminal" : "in the same pipeline");
    }
    return wait == STREAM_IS_POLLED;
}

void inlet_move(stream_inlet *in, const cairn_tree *tree, cairn_error *error)
{
    if (error->status == CAIRN_OK) {
        (void)cairn_input_feed_move(&in->feed, &in->connection.ours, error);
    }
    if (in->connection.ours >= 0 && inlet_is_at_cut(in) && inlet_watch_cut(in, tree, error)) {
        cairn_close(&in->connection.ours);
    }
}

/* With the lower mark, the supervisor takes the missing blocks for damage, which the same input
 * repairs. The copy of a file has no checksums of blocks, and is made again as a whole. */
static void check_dropped(stream_inlet *in, uint64_t from, cairn_error *error)
{
    const cairn_input_copy *const copy = &in->feed.copy;
    char directory[CAIRN_PATH_BYTES];

    cairn_fs_refresh(AT_FDCWD, cairn_path_parent(directory, copy->path));
    const int64_t dropped = cairn_dropped_get(copy->path);

    in->spool = (cairn_spool){.start = dropped > 0 ? (uint64_t)dropped : 0};
    if (from >= in->spool.start) {
        return;
    }
    if (copy->dir[0] != '\0') {
        (void)cairn_dropped_set(copy->path, from - (from % CAIRN_INPUT_BLOCK_BYTES));
    }
    (void)cairn_fail(error, CAIRN_E_CORRUPT,
                     "the copy of standard input was dropped when the disk was nearly full. Free some space, and "
                     "repeat the command with the same input");
}

void inlet_begin(stream_inlet *in, uint64_t from, cairn_error *error)
{
    inlet_close(in);
    cairn_input_feed_begin(&in->feed, from);
    if (in->may_drop) {
        check_dropped(in, from, error);
    }
    if (in->has_input) {
        stream_open_pipe(&in->connection, true, error);
        inlet_move(in, NULL, error);
        return;
    }
    /* Writable, since a restore connects every descriptor of /dev/null to this one. */
    if ((in->connection.theirs = open("/dev/null", O_RDWR | O_CLOEXEC)) < 0) {
        stream_fail(error, "/dev/null", "open");
    }
}

uint64_t inlet_position(const stream_inlet *in, cairn_error *error)
{
    int unread = 0;

    if (in->has_input && in->connection.theirs >= 0 && ioctl(in->connection.theirs, FIONREAD, &unread) != 0) {
        stream_fail(error, "the program's standard input", "find its position");
    }
    return in->feed.fed - (uint64_t)unread;
}

double inlet_give_way(stream_inlet *in, cairn_error *error)
{
    const char *const path = in->feed.copy.path;

    if (!in->may_drop || in->feed.copy.is_typed || isinf(cairn_spool_due(&in->spool, in->feed.fed))) {
        return INFINITY;
    }
    const uint64_t end = inlet_position(in, error) / CAIRN_INPUT_BLOCK_BYTES * CAIRN_INPUT_BLOCK_BYTES;
    const bool must_shrink = cairn_spool_must_shrink(&in->spool, path, end);

    if (must_shrink && cairn_dropped_set(path, end)) {
        if (in->spool.start == 0) {
            cairn_notify(CAIRN_WARNING, "the disk of the snapshots is nearly full, so Cairn keeps no copy of standard "
                                        "input. After a failure, repeat the command with the same input");
        }
        cairn_spool_drop(&in->spool, path, end);
    }
    return cairn_spool_due(&in->spool, end);
}

void inlet_close(stream_inlet *in)
{
    stream_disconnect(&in->connection);
    cairn_input_copy_close(&in->feed.copy);
}
