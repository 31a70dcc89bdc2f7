#include "transparent/companion/streams/parts.h"

#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/time.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/step.h"

#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

/* Between two looks for more input. A terminal may give none for days, so the wait grows. */
#define LOOK_SECONDS_MIN 0.01
#define LOOK_SECONDS_MAX 0.25
#define LOOK_GROWTH      1.2

/* The end is looked for first, so that the size is final if it is there. The file is opened anew,
 * since only that makes a client of NFS see it grow. Missing input is empty. */
static void look(stream_inlet *in, cairn_error *error)
{
    char end[CAIRN_PATH_BYTES];
    struct stat file = {0};

    in->is_complete = true;
    if (in->step != NULL) {
        cairn_fs_refresh(AT_FDCWD, in->step);
        (void)cairn_rundir_child(end, in->step, RUNDIR_STEP_INPUT_END, 0, NULL);
        in->is_complete = access(end, F_OK) == 0;
    }
    cairn_close(&in->file);
    in->file = open(in->path, O_RDONLY | O_CLOEXEC);
    if (in->file < 0 ? errno != ENOENT || (in->is_complete && in->fed > 0) : fstat(in->file, &file) != 0) {
        stream_fail(error, in->path, "open");
    } else if (in->is_complete && (uint64_t)file.st_size < in->fed) {
        (void)cairn_fail(error, CAIRN_E_CORRUPT, "%s: shorter than what the program has read", in->path);
    }
    /* After a crash the stand-in writes the lost part again. */
    in->bytes = (uint64_t)file.st_size > in->fed ? (uint64_t)file.st_size : in->fed;
    in->look_seconds = in->bytes > in->fed ? 0 : in->look_seconds * LOOK_GROWTH;
    in->look_seconds = fmin(fmax(in->look_seconds, LOOK_SECONDS_MIN), LOOK_SECONDS_MAX);
    in->looked_at = cairn_monotonic();
    if (!in->is_complete && error->status == CAIRN_OK && (in->wanted == UINT64_MAX || in->wanted < in->fed)) {
        in->wanted = in->fed;
        (void)cairn_step_input_want(in->step, in->fed, error);
    }
}

double inlet_due(const stream_inlet *in)
{
    return in->connection.ours >= 0 && in->fed == in->bytes ? in->looked_at + in->look_seconds : (double)INFINITY;
}

void inlet_move(stream_inlet *in, char chunk[static STREAM_CHUNK_BYTES], cairn_error *error)
{
    if (error->status == CAIRN_OK && cairn_monotonic() >= inlet_due(in) && !in->is_complete) {
        look(in, error);
    }
    if (in->connection.ours >= 0 && in->fed < in->bytes && error->status == CAIRN_OK) {
        const uint64_t left = in->bytes - in->fed;
        const size_t bytes = left < STREAM_CHUNK_BYTES ? (size_t)left : STREAM_CHUNK_BYTES;

        if (cairn_read_at(in->file, chunk, bytes, in->fed, in->path, error) != CAIRN_OK) {
            return;
        }
        const ssize_t written = write(in->connection.ours, chunk, bytes);
        if (written < 0 && errno != EAGAIN) {
            stream_fail(error, "the program's standard input", "write");
        }
        in->fed += written > 0 ? (uint64_t)written : 0;
    }
    if (in->is_complete && in->fed == in->bytes) {
        cairn_close(&in->connection.ours);
    }
}

void inlet_begin(stream_inlet *in, uint64_t from, char chunk[static STREAM_CHUNK_BYTES], cairn_error *error)
{
    inlet_close(in);
    in->fed = from;
    in->wanted = UINT64_MAX;
    if (!in->has_input) {
        /* Writable, since a restore connects every descriptor of /dev/null to this one. */
        if ((in->connection.theirs = open("/dev/null", O_RDWR | O_CLOEXEC)) < 0) {
            stream_fail(error, "/dev/null", "open");
        }
        return;
    }
    if (error->status == CAIRN_OK) {
        look(in, error);
    }
    stream_open_pipe(&in->connection, true, error);
    inlet_move(in, chunk, error);
}

uint64_t inlet_position(const stream_inlet *in, cairn_error *error)
{
    int unread = 0;

    if (in->has_input && in->connection.theirs >= 0 && ioctl(in->connection.theirs, FIONREAD, &unread) != 0) {
        stream_fail(error, "the program's standard input", "find its position");
    }
    return in->fed - (uint64_t)unread;
}

void inlet_close(stream_inlet *in)
{
    stream_disconnect(&in->connection);
    cairn_close(&in->file);
}
