#include "transparent/companion/streams.h"

#include "foundation/base/pack.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/thread.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/output.h"
#include "foundation/rundir/paths.h"

#include <cairn/snapshot.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <termios.h>
#include <unistd.h>

#define STATE_FORMAT 1
#define CHUNK_BYTES  65536
/* More than a pipe or a terminal holds, so that a drain ends even if the program still prints. */
#define DRAIN_BYTES ((uint64_t)4 << 20)
/* After so little output the thread pauses, or it would take the program's core for every line. */
#define GATHER_BYTES   1024
#define GATHER_SECONDS 0.001
/* Less than the silence after which a rank is replaced. */
#define FENCE_SECONDS 0.04

typedef struct saved_state {
    cairn_output_position output;
    uint64_t input; /* bytes that the program has read */
} saved_state;

/* A pipe or a terminal. The program's end stays open here too, so ours never sees a hangup. */
typedef struct connection {
    int ours, theirs;
} connection;

struct cairn_streams {
    cairn_process *process;
    uint32_t rank;
    double notice_interval;
    char input_path[CAIRN_PATH_BYTES];
    cairn_tree_external externals[3];
    saved_state loaded;
    int failed, wake; /* eventfds */
    pthread_t thread;
    bool has_thread;

    pthread_mutex_t mutex; /* for all below */
    bool is_closing;
    cairn_error error; /* the first one */
    connection output, input;
    cairn_output_file file; /* not open until there is output, so that a silent rank costs nothing */
    int input_file;
    cairn_output_position written;
    double fenced_at, notified_at;
    bool owes_notice, needs_sync, is_name_durable;
    uint64_t fed, input_bytes;
    char chunk[CHUNK_BYTES];
};

static void ring(int eventfd)
{
    (void)eventfd_write(eventfd, 1);
}

/* Keeps an error of the system call that has just failed. */
static void fail(cairn_streams *s, const char *path, const char *what)
{
    if (s->error.status == CAIRN_OK) {
        (void)cairn_fail_errno(&s->error, errno, path, what);
    }
}

static cairn_status unlock(cairn_streams *s, cairn_error *error)
{
    const cairn_status status = s->error.status;

    if (status != CAIRN_OK) {
        ring(s->failed);
        (void)cairn_fail(error, status, "%s", s->error.text);
    }
    (void)pthread_mutex_unlock(&s->mutex);
    return status;
}

static void disconnect(connection *c)
{
    cairn_close(&c->ours);
    cairn_close(&c->theirs);
}

/* ---------------------------------------------------------------- output */

static bool open_output_file(cairn_streams *s)
{
    if (s->file.fd < 0 && (s->file.fd = open(s->file.path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600)) < 0) {
        fail(s, s->file.path, "open");
    }
    return s->file.fd >= 0;
}

/* A companion that was taken for dead, and has been replaced, must not write to the file. */
static bool owns_output(cairn_streams *s)
{
    const double now = cairn_monotonic();
    cairn_output_rollback newest;

    if (now - s->fenced_at > FENCE_SECONDS &&
        cairn_output_read_rollback(s->file.directory, s->rank, &newest, &s->error) == CAIRN_OK) {
        s->fenced_at = now;
        if (newest.epoch != s->file.epoch) {
            (void)cairn_fail(&s->error, CAIRN_E_PEER, "another process has replaced rank %u", s->rank);
        }
    }
    return s->error.status == CAIRN_OK;
}

/* Moves output to the file until there is none, or `limit` bytes have been moved. */
static void move_output(cairn_streams *s, uint64_t limit)
{
    const uint64_t end = s->written.bytes + limit;
    bool has_more = s->output.ours >= 0;

    while (has_more && s->error.status == CAIRN_OK && s->written.bytes < end) {
        size_t bytes = 0;
        ssize_t got = 0;

        while (bytes < CHUNK_BYTES && (got = read(s->output.ours, s->chunk + bytes, CHUNK_BYTES - bytes)) > 0) {
            bytes += (size_t)got;
        }
        if (got < 0 && errno != EAGAIN) {
            fail(s, "the program's standard output", "read");
        }
        has_more = bytes == CHUNK_BYTES;
        if (bytes > 0 && owns_output(s) && open_output_file(s) &&
            cairn_write_at(s->file.fd, s->chunk, bytes, s->written.bytes, s->file.path, &s->error) == CAIRN_OK) {
            cairn_output_advance(&s->written, s->chunk, bytes);
            s->owes_notice = true;
            s->needs_sync = true;
        }
    }
}

static void flush_output(cairn_streams *s)
{
    if (!cairn_output_flush(&s->file)) {
        fail(s, s->file.path, "write");
    }
}

/* Under mpirun a program prints to a terminal that changes no byte, so stdio flushes each line. */
static bool open_terminal(connection *c)
{
    struct termios modes;

    if (tcgetattr(STDOUT_FILENO, &modes) != 0) {
        return false;
    }
    modes.c_oflag &= ~(tcflag_t)OPOST;
    c->ours = posix_openpt(O_RDWR | O_NOCTTY | O_NONBLOCK | O_CLOEXEC);
    /* If the peer were opened with O_CLOEXEC, /proc would show that flag for the program's copies
     * too, and a restore would set it. */
    if (c->ours < 0 || unlockpt(c->ours) != 0 || (c->theirs = ioctl(c->ours, TIOCGPTPEER, O_RDWR | O_NOCTTY)) < 0 ||
        fcntl(c->theirs, F_SETFD, FD_CLOEXEC) != 0 || tcsetattr(c->theirs, TCSANOW, &modes) != 0) {
        disconnect(c); /* mpirun also takes a pipe when the terminals run out */
    }
    return c->ours >= 0;
}

static void open_pipe(cairn_streams *s, connection *c, bool program_reads)
{
    int ends[2] = {-1, -1};
    const bool is_open = pipe2(ends, O_CLOEXEC) == 0;

    *c = (connection){.ours = ends[program_reads ? 1 : 0], .theirs = ends[program_reads ? 0 : 1]};
    if (!is_open || fcntl(c->ours, F_SETFL, O_NONBLOCK) != 0) {
        fail(s, "the program's standard streams", "create a pipe");
    }
}

/* ---------------------------------------------------------------- input */

static void move_input(cairn_streams *s)
{
    if (s->input.ours >= 0 && s->fed < s->input_bytes && s->error.status == CAIRN_OK) {
        const size_t bytes = s->input_bytes - s->fed < CHUNK_BYTES ? (size_t)(s->input_bytes - s->fed) : CHUNK_BYTES;

        if (cairn_read_at(s->input_file, s->chunk, bytes, s->fed, s->input_path, &s->error) != CAIRN_OK) {
            return;
        }
        const ssize_t written = write(s->input.ours, s->chunk, bytes);
        if (written < 0 && errno != EAGAIN) {
            fail(s, "the program's standard input", "write");
        }
        s->fed += written > 0 ? (uint64_t)written : 0;
    }
    if (s->fed == s->input_bytes) {
        cairn_close(&s->input.ours);
    }
}

/* The supervisor makes no copy of empty input. */
static void open_input(cairn_streams *s)
{
    struct stat file = {0};

    if (s->rank != 0) {
        /* Writable, since a restore connects every descriptor of /dev/null to this one. */
        if ((s->input.theirs = open("/dev/null", O_RDWR | O_CLOEXEC)) < 0) {
            fail(s, "/dev/null", "open");
        }
        return;
    }
    s->input_file = open(s->input_path, O_RDONLY | O_CLOEXEC);
    if (s->input_file < 0 ? errno != ENOENT || s->fed > 0 : fstat(s->input_file, &file) != 0) {
        fail(s, s->input_path, "open");
    } else if ((uint64_t)file.st_size < s->fed) {
        (void)cairn_fail(&s->error, CAIRN_E_CORRUPT, "%s: shorter than what the program has read", s->input_path);
    }
    s->input_bytes = (uint64_t)file.st_size;
    open_pipe(s, &s->input, true);
    move_input(s);
}

/* ---------------------------------------------------------------- the thread */

static void *serve(void *context)
{
    cairn_streams *const s = context;
    bool gathers = false;
    eventfd_t count;

    (void)pthread_mutex_lock(&s->mutex);
    while (!s->is_closing && s->error.status == CAIRN_OK) {
        struct pollfd fds[] = {{.fd = s->wake, .events = POLLIN},
                               {.fd = s->output.ours, .events = POLLIN},
                               {.fd = s->input.ours, .events = POLLOUT}};
        const int timeout = s->owes_notice ? cairn_ms_until(s->notified_at + s->notice_interval) : -1;

        (void)pthread_mutex_unlock(&s->mutex);
        if (gathers) {
            cairn_sleep(GATHER_SECONDS);
        }
        if (poll(fds, sizeof fds / sizeof fds[0], timeout) > 0 && fds[0].revents != 0) {
            (void)eventfd_read(s->wake, &count);
        }
        (void)pthread_mutex_lock(&s->mutex);
        const uint64_t before = s->written.bytes;
        move_output(s, CHUNK_BYTES);
        gathers = s->written.bytes > before && s->written.bytes - before < GATHER_BYTES;
        if (fds[2].revents != 0) {
            move_input(s);
        }
        if (s->owes_notice && cairn_monotonic() >= s->notified_at + s->notice_interval) {
            flush_output(s);
            s->notified_at = cairn_monotonic();
            s->owes_notice = !cairn_output_notify(&s->file, STDOUT_FILENO);
        }
    }
    (void)unlock(s, NULL);
    return NULL;
}

/* ---------------------------------------------------------------- the state */

static cairn_status save(void *context, cairn_sink *sink)
{
    cairn_streams *const s = context;
    cairn_pack pack = {0};
    int unread = 0;

    (void)pthread_mutex_lock(&s->mutex);
    move_output(s, DRAIN_BYTES);
    if (s->rank == 0 && s->input.theirs >= 0 && ioctl(s->input.theirs, FIONREAD, &unread) != 0) {
        fail(s, "the program's standard input", "find its position");
    }
    cairn_pack_u32(&pack, STATE_FORMAT);
    cairn_pack_u64(&pack, s->written.bytes);
    cairn_pack_u64(&pack, s->written.lines);
    cairn_pack_u64(&pack, s->written.column);
    cairn_pack_u64(&pack, s->written.letters);
    cairn_pack_u64(&pack, s->fed - (uint64_t)unread);
    if (s->owes_notice) {
        ring(s->wake);
    }
    cairn_status status = unlock(s, NULL);
    if (status == CAIRN_OK) {
        status = cairn_pack_ok(&pack) ? cairn_sink_write(sink, pack.data, pack.bytes) : CAIRN_E_NOMEM;
    }
    free(pack.data);
    return status;
}

static cairn_status load(void *context, const void *data, size_t bytes, uint32_t old_process, uint32_t old_count)
{
    cairn_streams *const s = context;
    cairn_unpack unpack = {.data = data, .bytes = bytes};
    saved_state state;

    (void)old_process;
    (void)old_count;
    if (cairn_unpack_u32(&unpack) > STATE_FORMAT) {
        return CAIRN_E_VERSION;
    }
    state.output.bytes = cairn_unpack_u64(&unpack);
    state.output.lines = cairn_unpack_u64(&unpack);
    state.output.column = cairn_unpack_u64(&unpack);
    state.output.letters = cairn_unpack_u64(&unpack);
    state.input = cairn_unpack_u64(&unpack);
    if (unpack.bad || cairn_unpack_left(&unpack) > 0 || state.output.bytes > INT64_MAX) {
        return CAIRN_E_CORRUPT;
    }
    s->loaded = state;
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- the interface */

static cairn_status set_up(cairn_streams *s, cairn_error *error)
{
    const char *const dir = cairn_config_text(CONFIG_DIR);
    const char *const run = cairn_config_text(CONFIG_RUN);

    if (dir == NULL || run == NULL) {
        return cairn_fail(error, CAIRN_E_STATE, "the companion must be started by `cairn run --transparent`");
    }
    /* A path that is too long fails when it is opened. */
    (void)cairn_rundir_of_run(s->input_path, dir, run, RUNDIR_KEPT_INPUT, NULL);
    cairn_output_name(&s->file, dir, run, s->rank);

    int failure = 0;
    if ((s->failed = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) < 0 ||
        (s->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) < 0) {
        failure = errno;
    } else {
        failure = cairn_thread_start(&s->thread, serve, s);
    }
    if (failure != 0) {
        return cairn_fail_errno(error, failure, "the program's standard streams", "start a thread");
    }
    s->has_thread = true;
    const cairn_status status = cairn_protect_callbacks(s->process, "streams", save, load, s, 0, NULL);
    return status == CAIRN_OK ? CAIRN_OK : cairn_fail(error, status, "%s", cairn_error_text(s->process));
}

cairn_status cairn_streams_open(cairn_streams **out, cairn_process *process, cairn_error *error)
{
    cairn_streams *const s = calloc(1, sizeof *s);

    if (s == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the program's standard streams");
    }
    s->process = process;
    s->rank = cairn_id(process);
    s->notice_interval = cairn_output_notice_interval(cairn_count(process));
    s->failed = s->wake = s->file.fd = s->input_file = -1;
    s->output = s->input = (connection){-1, -1};
    (void)pthread_mutex_init(&s->mutex, NULL);

    const cairn_status status = set_up(s, error);
    if (status != CAIRN_OK) {
        cairn_streams_close(s);
        return status;
    }
    *out = s;
    return CAIRN_OK;
}

void cairn_streams_close(cairn_streams *streams)
{
    if (streams == NULL) {
        return;
    }
    if (streams->has_thread) {
        (void)pthread_mutex_lock(&streams->mutex);
        streams->is_closing = true;
        (void)pthread_mutex_unlock(&streams->mutex);
        ring(streams->wake);
        (void)pthread_join(streams->thread, NULL);
    }
    disconnect(&streams->output);
    disconnect(&streams->input);
    cairn_close(&streams->file.fd);
    cairn_close(&streams->input_file);
    cairn_close(&streams->failed);
    cairn_close(&streams->wake);
    (void)pthread_mutex_destroy(&streams->mutex);
    free(streams);
}

cairn_status cairn_streams_begin(cairn_streams *streams, cairn_tree_externals *externals, cairn_error *error)
{
    cairn_streams *const s = streams;
    const bool is_repeated = cairn_incarnation(s->process) > 0;

    (void)pthread_mutex_lock(&s->mutex);
    disconnect(&s->output);
    disconnect(&s->input);
    cairn_close(&s->input_file);
    s->written = s->loaded.output;
    s->fed = s->loaded.input;
    s->loaded = (saved_state){0};
    if ((is_repeated || s->file.fd >= 0) && s->error.status == CAIRN_OK && open_output_file(s)) {
        (void)cairn_output_roll_back(&s->file, s->written, &s->error);
        s->owes_notice = s->written.bytes > 0;
    }
    if (!open_terminal(&s->output)) {
        open_pipe(s, &s->output, false);
    }
    open_input(s);
    s->externals[0] = (cairn_tree_external){STDIN_FILENO, s->input.theirs};
    s->externals[1] = (cairn_tree_external){STDOUT_FILENO, s->output.theirs};
    s->externals[2] = (cairn_tree_external){STDERR_FILENO, STDERR_FILENO};
    *externals = (cairn_tree_externals){s->externals, sizeof s->externals / sizeof s->externals[0]};
    ring(s->wake);
    return unlock(s, error);
}

int cairn_streams_descriptor(const cairn_streams *streams)
{
    return streams->failed;
}

cairn_status cairn_streams_drain(cairn_streams *streams, cairn_error *error)
{
    (void)pthread_mutex_lock(&streams->mutex);
    move_output(streams, DRAIN_BYTES);
    if (streams->owes_notice) {
        flush_output(streams);
        ring(streams->wake);
    }
    return unlock(streams, error);
}

cairn_status cairn_streams_sync(cairn_streams *streams, cairn_error *error)
{
    (void)pthread_mutex_lock(&streams->mutex);
    const int file = streams->needs_sync ? streams->file.fd : -1;
    const bool is_name_durable = streams->is_name_durable;
    streams->needs_sync = false;
    (void)pthread_mutex_unlock(&streams->mutex);
    if (file < 0) {
        return CAIRN_OK;
    }
    /* Without the mutex, so that the program can print meanwhile. A failure lasts, because the
     * kernel reports lost data only once. */
    const bool is_synced =
        fdatasync(file) == 0 && (is_name_durable || cairn_sync_directory(streams->file.directory, NULL) == CAIRN_OK);
    const int failure = errno;

    (void)pthread_mutex_lock(&streams->mutex);
    streams->is_name_durable = true;
    if (!is_synced) {
        errno = failure;
        fail(streams, streams->file.path, "sync");
    }
    return unlock(streams, error);
}
