#include "transparent/companion/streams/parts.h"

#include "foundation/rundir/paths.h"

#include <fcntl.h>
#include <math.h>
#include <sys/ioctl.h>
#include <unistd.h>

void inlet_find(stream_inlet *in, const char *dir, const char *run, bool is_step)
{
    char path[CAIRN_PATH_BYTES];

    if (is_step || access(cairn_input_copy_dir(path, dir, run), F_OK) == 0) {
        cairn_input_copy_init(&in->feed.copy, is_step ? dir : path);
    } else {
        (void)cairn_rundir_of_run(path, dir, run, RUNDIR_KEPT_INPUT, NULL);
        cairn_input_copy_init_file(&in->feed.copy, path);
    }
}

double inlet_due(const stream_inlet *in)
{
    return in->connection.ours >= 0 ? cairn_input_feed_due(&in->feed) : (double)INFINITY;
}

void inlet_move(stream_inlet *in, cairn_error *error)
{
    if (error->status == CAIRN_OK) {
        (void)cairn_input_feed_move(&in->feed, &in->connection.ours, error);
    }
}

void inlet_begin(stream_inlet *in, uint64_t from, cairn_error *error)
{
    inlet_close(in);
    cairn_input_feed_begin(&in->feed, from);
    if (in->has_input) {
        stream_open_pipe(&in->connection, true, error);
        inlet_move(in, error);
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

void inlet_close(stream_inlet *in)
{
    stream_disconnect(&in->connection);
    cairn_input_copy_close(&in->feed.copy);
}
