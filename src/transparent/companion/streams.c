#include "transparent/companion/streams.h"

#include "foundation/base/pack.h"
#include "foundation/base/parse.h"
#include "foundation/os/detour.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/given.h"
#include "foundation/os/time.h"
#include "foundation/os/worker.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/streams.h"
#include "transparent/companion/given/given.h"
#include "transparent/companion/native.h"
#include "transparent/companion/streams/parts.h"
#include "transparent/image/descriptors/sockets/closed.h"
#include "transparent/image/terminal.h"

#include <cairn/snapshot.h>
#include <errno.h>
#include <math.h>
#include <poll.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define STATE_FORMAT    1
#define TERMINAL_FORMAT 2 /* the same, followed by a cairn_terminal_state */
#define GIVEN_FORMAT    3 /* the first, a byte that says whether the terminal follows, and given_save */
#define OUTLETS_MAX     2
/* More than a pipe or a terminal holds, so that a drain ends even if the program still prints. */
#define DRAIN_BYTES ((uint64_t)4 << 20)
/* While output flows, the thread lets this share of a connection fill, but for at most so long.
 * Otherwise it would take the program's core for every write. */
#define GATHER_SHARE   0.4
#define GATHER_SECONDS 0.001
/* Between two looks for a death in the tree: at least that time, and that multiple of the last
 * one's duration. */
#define DOUBT_SECONDS    0.1
#define LOOK_GAP_SECONDS 0.005
#define LOOK_GAP_FACTOR  20
/* Each store also wakes the launcher and the supervisor. So while output flows without a lull, stores
 * are that far apart, unless much is held. A rank that waits for a dead one has a lull, and stores
 * its last lines before the launcher kills it. */
#define LULL_SECONDS      0.003
#define STORE_GAP_SECONDS 0.1
/* A write to a file waits for the copy to catch up, but must not hold up a snapshot for long. */
#define LAG_SECONDS 1.0
#define NAP_SECONDS 0.001

/* Each outlet has a state in snapshots, and the first also has those of the input and /dev/tty. */
typedef struct saved_state {
    cairn_streams *streams;
    unsigned outlet;
    cairn_output_position output; /* as loaded */
    uint64_t input;               /* bytes that the program has read */
    bool is_loaded;
    bool has_terminal;
    cairn_terminal_state terminal;
} saved_state;

struct cairn_streams {
    cairn_process *process;
    double notice_interval;
    cairn_errors_mode errors;
    char logs[OUTLETS_MAX][CAIRN_PATH_BYTES]; /* of a script, or "" */
    cairn_tree_external externals[4];
    saved_state states[OUTLETS_MAX];
    unsigned outlet_count;
    int failed, wake; /* eventfds */
    given_set *given; /* of a script, which has no use for the inlet; or NULL */
    int readers;      /* an epoll for the ends of the user's pipes, which unlike poll keeps none open */
    cairn_worker worker;
    bool has_thread;

    pthread_mutex_t mutex; /* for all below */
    bool is_closing;
    cairn_error error;                  /* the first one */
    stream_outlet outlets[OUTLETS_MAX]; /* standard output, and standard error if it is apart */
    const cairn_tree *tree;             /* whose deaths end the output; or NULL */
    bool is_broken;                     /* it has had one, so the outlets keep what they hold */
    double next_look;
    double stored_at, printed_at;
    stream_inlet inlet;
    stream_terminal terminal;
};

static void ring(int eventfd)
{
    (void)eventfd_write(eventfd, 1);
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

/* ---------------------------------------------------------------- storing output */

static bool holds_output(const cairn_streams *s, size_t bytes)
{
    return s->outlets[0].held.bytes >= bytes || s->outlets[1].held.bytes >= bytes;
}

/* Output may be wrong once the program has read the end of a closed connection. If the program may
 * still recover from that, its output is only held back, and never so much that it has to wait. */
static bool holds_back(cairn_streams *s)
{
    const cairn_closed_use use = holds_output(s, 1) ? cairn_closed_glance() : CAIRN_CLOSED_HARMLESS;

    s->is_broken = s->is_broken || use == CAIRN_CLOSED_MISREAD;
    return use == CAIRN_CLOSED_UNREPLACED && !holds_output(s, STREAM_HELD_BYTES);
}

/* The tree is examined after the output has been read. If it is whole then, all of that output was
 * written before any death. */
static void store(cairn_streams *s)
{
    if (holds_back(s)) {
        s->next_look = cairn_monotonic() + DOUBT_SECONDS;
        return;
    }
    if (s->tree != NULL && !s->is_broken && holds_output(s, 1)) {
        const double began = cairn_monotonic();

        s->is_broken = cairn_tree_is_broken(s->tree);
        s->next_look = began + fmax(LOOK_GAP_SECONDS, LOOK_GAP_FACTOR * (cairn_monotonic() - began));
    }
    for (unsigned i = 0; i < s->outlet_count && !s->is_broken; i++) {
        outlet_store(&s->outlets[i], &s->error);
    }
}

/* Returns how full the fullest connection was. */
static double read_outlets(cairn_streams *s, double now)
{
    double filled = 0;

    for (unsigned i = 0; i < s->outlet_count; i++) {
        if (now >= s->outlets[i].read_at) {
            filled = fmax(filled, outlet_read(&s->outlets[i], &s->error));
        }
    }
    if (filled > 0) {
        s->printed_at = now;
    }
    return filled;
}

/* A file may be any distance ahead, so its copy must give way on a full disk meanwhile. */
static void drain_file(cairn_streams *s, stream_outlet *o)
{
    const uint64_t end = o->mirror.is_on && !o->has_ended ? mirror_end(o) : 0;

    while (mirror_copy_end(o) + STREAM_HELD_BYTES < end && !s->is_broken && s->error.status == CAIRN_OK) {
        (void)outlet_give_way(o, &s->error);
        if (cairn_monotonic() < o->read_at) {
            cairn_sleep(NAP_SECONDS);
        } else if (outlet_read(o, &s->error) > 0 || o->held.bytes >= STREAM_HELD_BYTES) {
            store(s);
            outlet_notify(o, &s->error);
        } else {
            return;
        }
    }
}

static void drain(cairn_streams *s)
{
    bool has_more = true;

    for (unsigned i = 0; i < s->outlet_count; i++) {
        drain_file(s, &s->outlets[i]);
    }
    for (uint64_t moved = 0; has_more && !s->is_broken && moved < DRAIN_BYTES; moved += STREAM_HELD_BYTES) {
        (void)read_outlets(s, INFINITY);
        has_more = holds_output(s, STREAM_HELD_BYTES);
        store(s);
    }
    ring(s->wake);
}

/* ---------------------------------------------------------------- the thread */

static double store_due(const cairn_streams *s)
{
    const double due = fmin(s->printed_at + LULL_SECONDS, s->stored_at + STORE_GAP_SECONDS);

    return !s->is_broken && holds_output(s, 1) ? fmax(s->next_look, due) : (double)INFINITY;
}

static void store_if_due(cairn_streams *s, double now)
{
    if (now >= store_due(s) || holds_output(s, STREAM_HELD_BYTES)) {
        store(s);
        s->stored_at = now;
    }
}

/* The time until the next read, if a connection has got so full in so many seconds. Output that
 * comes rarely would gain nothing by a pause. */
static double gather_seconds(double filled, double seconds)
{
    return filled > 0 && seconds < 2 * GATHER_SECONDS ? fmin(GATHER_SHARE * seconds / filled, GATHER_SECONDS) : 0;
}

static int readable_end(const cairn_streams *s, const stream_outlet *o)
{
    return s->is_broken || o->has_ended || o->read_at > 0 || o->mirror.is_on ? -1 : o->connection.ours;
}

static double notice_due(const cairn_streams *s, const stream_outlet *o)
{
    return o->owes_notice ? o->notified_at + s->notice_interval : (double)INFINITY;
}

/* Returns when to call it again. */
static double give_way(cairn_streams *s)
{
    double due = inlet_give_way(&s->inlet, &s->error);

    for (unsigned i = 0; i < s->outlet_count; i++) {
        due = fmin(due, outlet_end_repeat(&s->outlets[i], cairn_monotonic(), &s->error));
        due = fmin(due, outlet_give_way(&s->outlets[i], &s->error));
        due = fmin(due, fmin(mirror_due(&s->outlets[i]), outlet_follow_reader(&s->outlets[i])));
    }
    return s->error.status == CAIRN_OK ? due : 0;
}

static void *serve(void *context)
{
    cairn_streams *const s = context;
    double last_read = 0;
    double next_read = 0;
    eventfd_t count;
    struct epoll_event lost;

    (void)pthread_mutex_lock(&s->mutex);
    while (!s->is_closing && s->error.status == CAIRN_OK) {
        const double space_due = give_way(s);
        const double input_due = inlet_due(&s->inlet);
        const double due = fmin(fmin(fmin(input_due, space_due), store_due(s)),
                                fmin(notice_due(s, &s->outlets[0]), notice_due(s, &s->outlets[1])));
        struct pollfd fds[] = {{.fd = s->wake, .events = POLLIN},
                               {.fd = isinf(input_due) ? s->inlet.connection.ours : -1, .events = POLLOUT},
                               {.fd = readable_end(s, &s->outlets[0]), .events = POLLIN},
                               {.fd = readable_end(s, &s->outlets[1]), .events = POLLIN},
                               {.fd = s->readers, .events = POLLIN}};

        (void)pthread_mutex_unlock(&s->mutex);
        const double pause = next_read - cairn_monotonic();

        if (pause > 0) {
            cairn_sleep(pause);
        }
        if (cairn_worker_poll(&s->worker, fds, sizeof fds / sizeof fds[0], due - cairn_monotonic()) < 0) {
            return NULL;
        }
        if (fds[0].revents != 0) {
            (void)eventfd_read(s->wake, &count);
        }
        (void)pthread_mutex_lock(&s->mutex);
        const double now = cairn_monotonic();

        if (fds[4].revents != 0 && epoll_wait(s->readers, &lost, 1, 0) > 0) {
            s->outlets[lost.data.u32].has_lost_reader = true;
        }
        next_read = now + gather_seconds(read_outlets(s, now), now - last_read);
        last_read = now;
        store_if_due(s, now);
        for (stream_outlet *o = s->outlets; o < s->outlets + s->outlet_count; o++) {
            if (cairn_monotonic() >= notice_due(s, o)) {
                outlet_notify(o, &s->error);
            }
        }
        if (fds[1].revents != 0 || !isinf(input_due)) {
            inlet_move(&s->inlet, &s->error);
        }
    }
    (void)unlock(s, NULL);
    return NULL;
}

/* ---------------------------------------------------------------- the state */

/* The program was whole when it stopped, and has printed nothing since. */
static void drain_stopped(cairn_streams *s)
{
    const cairn_tree *const tree = s->tree;

    s->tree = NULL;
    s->is_broken = false;
    drain(s);
    s->tree = tree;
}

static cairn_status save(void *context, cairn_sink *sink)
{
    const saved_state *const state = context;
    cairn_streams *const s = state->streams;
    stream_outlet *const o = &s->outlets[state->outlet];
    cairn_pack pack = {0};

    (void)pthread_mutex_lock(&s->mutex);
    const bool has_terminal = state->outlet == 0 && s->terminal.connection.ours >= 0;
    const bool has_given = state->outlet == 0 && s->given != NULL;
    const uint32_t plain_format = has_terminal ? TERMINAL_FORMAT : STATE_FORMAT;

    drain_stopped(s);
    cairn_pack_u32(&pack, has_given ? GIVEN_FORMAT : plain_format);
    cairn_pack_u64(&pack, o->written.bytes);
    cairn_pack_u64(&pack, o->written.lines);
    cairn_pack_u64(&pack, o->written.column);
    cairn_pack_u64(&pack, o->written.hash);
    cairn_pack_u64(&pack, state->outlet == 0 ? inlet_position(&s->inlet, &s->error) : 0);
    if (has_given) {
        cairn_pack_u8(&pack, has_terminal);
    }
    if (has_terminal) {
        cairn_terminal_state_pack(&pack, cairn_terminal_state_of(s->terminal.connection.ours));
    }
    if (has_given) {
        given_save(s->given, &pack, &s->error);
    }
    if (o->mirror.is_on) {
        patches_save(o, &pack, &s->error);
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
    saved_state *const loaded = context;
    cairn_unpack unpack = {.data = data, .bytes = bytes};
    saved_state state = *loaded;
    const uint32_t format = cairn_unpack_u32(&unpack);

    (void)old_process;
    (void)old_count;
    if (format > GIVEN_FORMAT) {
        return CAIRN_E_VERSION;
    }
    state.output.bytes = cairn_unpack_u64(&unpack);
    state.output.lines = cairn_unpack_u64(&unpack);
    state.output.column = cairn_unpack_u64(&unpack);
    state.output.hash = cairn_unpack_u64(&unpack);
    state.input = cairn_unpack_u64(&unpack);
    state.has_terminal = format == GIVEN_FORMAT ? cairn_unpack_u8(&unpack) != 0 : format == TERMINAL_FORMAT;
    if (state.has_terminal) {
        state.terminal = cairn_terminal_state_unpack(&unpack);
    }
    given_set *const given = state.outlet == 0 ? state.streams->given : NULL;
    const bool has_given = format == GIVEN_FORMAT ? given_load(given, &unpack) : given_load_pipe(given, state.input);
    stream_mirror *const mirror = &state.streams->outlets[state.outlet].mirror;

    if (mirror->is_on) {
        const size_t rest = cairn_unpack_left(&unpack);

        mirror->loaded.bytes = 0;
        cairn_pack_bytes(&mirror->loaded, cairn_unpack_bytes(&unpack, rest), rest);
        if (rest == 0 || !cairn_pack_ok(&mirror->loaded)) {
            return rest == 0 ? CAIRN_E_CORRUPT : CAIRN_E_NOMEM;
        }
    }
    if (!has_given || unpack.bad || cairn_unpack_left(&unpack) > 0 || state.output.bytes > INT64_MAX) {
        return CAIRN_E_CORRUPT;
    }
    state.is_loaded = true;
    *loaded = state;
    return CAIRN_OK;
}

/* ---------------------------------------------------------------- the interface */

/* A path that is too long fails when it is opened. */
static cairn_status read_layout(cairn_streams *s, const char *dir, const char *run, cairn_error *error)
{
    const uint32_t rank = cairn_id(s->process);
    const bool is_step = cairn_config_is_set(CONFIG_STEP);
    cairn_stream_layout layout = {0};

    cairn_output_name(&s->outlets[0].file, dir, run, rank);
    cairn_output_name_errors(&s->outlets[1].file, dir, run, rank);
    if (cairn_config_flag(CONFIG_TASKS) || cairn_config_flag(CONFIG_SCRIPT)) {
        const cairn_status status = cairn_stream_layout_read(s->outlets[0].file.directory, &layout, error);

        if (status != CAIRN_OK) {
            return status;
        }
    }
    log_find(s->logs[0], STDOUT_FILENO);
    log_find(s->logs[1], STDERR_FILENO);
    s->errors = layout.errors;
    s->outlets[0].is_merged = s->outlets[1].is_merged = native_is_on();
    s->outlet_count = layout.errors == CAIRN_ERRORS_APART ? 2 : 1;
    s->inlet.has_input =
        !cairn_config_flag(CONFIG_SCRIPT) &&
        (layout.input == CAIRN_INPUT_ALL || (layout.input == CAIRN_INPUT_ONE && rank == layout.input_rank));
    s->inlet.may_drop = s->inlet.has_input && layout.input == CAIRN_INPUT_ONE && !is_step;
    inlet_find(&s->inlet, dir, run, is_step);
    return CAIRN_OK;
}

static cairn_status prepare_script(cairn_streams *s, cairn_error *error)
{
    s->readers = epoll_create1(EPOLL_CLOEXEC);
    for (unsigned i = 0; i < s->outlet_count; i++) {
        stream_outlet *const o = &s->outlets[i];
        const cairn_status status = cairn_direct_open(&o->mirror.record, o->file.directory, false, error);

        if (status != CAIRN_OK) {
            return status;
        }
        o->mirror.is_on = o->mirror.record.has[CAIRN_DIRECT_FILE];
        o->mirror.gets_messages = cairn_direct_is_on(&o->mirror.record);
        if (!o->mirror.is_on && !isatty(outlet_given(o))) {
            (void)epoll_ctl(s->readers, EPOLL_CTL_ADD, outlet_given(o),
                            &(struct epoll_event){.events = EPOLLONESHOT, .data.u32 = i});
        }
    }
    return CAIRN_OK;
}

static cairn_status set_up(cairn_streams *s, cairn_error *error)
{
    const char *const dir = cairn_config_text(CONFIG_DIR);
    const char *const run = cairn_config_text(CONFIG_RUN);

    if (dir == NULL || run == NULL) {
        return cairn_fail(error, CAIRN_E_STATE, "the companion must be started by `cairn run --transparent`");
    }
    cairn_status status = read_layout(s, dir, run, error);

    if (status == CAIRN_OK && cairn_config_flag(CONFIG_SCRIPT)) {
        status = prepare_script(s, error);
    }
    if (status != CAIRN_OK) {
        return status;
    }

    int failure = 0;
    if ((s->failed = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) < 0 ||
        (s->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) < 0 ||
        (cairn_config_flag(CONFIG_SCRIPT) && (s->given = given_open(dir, run, s->failed)) == NULL)) {
        failure = errno;
    } else {
        failure = cairn_worker_start(&s->worker, serve, s);
    }
    if (failure != 0) {
        return cairn_fail_errno(error, failure, "the program's standard streams", "start a thread");
    }
    s->has_thread = true;
    for (unsigned i = 0; status == CAIRN_OK && i < s->outlet_count; i++) {
        status = cairn_protect_callbacks(s->process, i == 0 ? "streams" : "errors", save, load, &s->states[i], 0, NULL);
    }
    return status == CAIRN_OK ? CAIRN_OK : cairn_fail(error, status, "%s", cairn_error_text(s->process));
}

cairn_status cairn_streams_open(cairn_streams **out, cairn_process *process, cairn_error *error)
{
    cairn_streams *const s = calloc(1, sizeof *s);

    if (s == NULL) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the program's standard streams");
    }
    s->process = process;
    s->notice_interval = cairn_output_notice_interval(cairn_count(process));
    s->failed = s->wake = s->readers = s->inlet.feed.copy.data = s->inlet.feed.copy.sums = -1;
    s->inlet.connection = s->terminal.connection = (stream_connection){-1, -1};
    for (unsigned i = 0; i < OUTLETS_MAX; i++) {
        s->outlets[i] = (stream_outlet){.connection = {-1, -1},
                                        .file.fd = -1,
                                        .mirror = {.record.fd = -1, .progress = -1},
                                        .spool.peers = cairn_count(process) - 1};
        s->states[i] = (saved_state){.streams = s, .outlet = i};
    }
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
        cairn_worker_join(&streams->worker);
    }
    for (unsigned i = 0; i < OUTLETS_MAX; i++) {
        outlet_close(&streams->outlets[i]);
    }
    given_close(streams->given);
    inlet_close(&streams->inlet);
    stream_disconnect(&streams->terminal.connection);
    cairn_close(&streams->failed);
    cairn_close(&streams->wake);
    cairn_close(&streams->readers);
    (void)pthread_mutex_destroy(&streams->mutex);
    free(streams);
}

/* A serial command has a terminal where the user has one, and a rank where its launcher gives it. */
static bool is_terminal(unsigned outlet, bool is_given_terminal)
{
    if (cairn_config_flag(CONFIG_SCRIPT)) {
        return (cairn_leading_u64(cairn_config_text(CONFIG_NO_TERMINAL), 0) >> outlet & 1) == 0;
    }
    return outlet == 0 && is_given_terminal;
}

/* What the program gets as descriptor 1 or 2. An image may need one that is closed only now. */
static int program_end_of(const stream_outlet *o, int number, bool is_restored)
{
    const int given = cairn_given_fd(number);
    const bool is_device =
        o->mirror.record.has[CAIRN_DIRECT_DEVICE] && (given < 0 ? !is_restored : cairn_direct_is_device(given));

    return is_device || cairn_direct_is_first(&o->mirror.record) ? given : o->connection.theirs;
}

cairn_status cairn_streams_begin(cairn_streams *streams, bool is_given_terminal, cairn_tree_externals *externals,
                                 cairn_error *error)
{
    cairn_streams *const s = streams;
    const bool is_repeated = cairn_incarnation(s->process) > 0;
    const saved_state first = s->states[0];

    (void)pthread_mutex_lock(&s->mutex);
    if (s->given != NULL) {
        given_begin(s->given, &s->error);
    } else {
        inlet_begin(&s->inlet, first.input, &s->error);
    }
    for (unsigned i = 0; i < s->outlet_count; i++) {
        outlet_begin(&s->outlets[i], s->states[i].output, is_repeated, is_terminal(i, is_given_terminal), &s->error);
        s->states[i] = (saved_state){.streams = s, .outlet = i};
        if (s->outlets[i].mirror.awaits_start) {
            log_follow(s->logs[i], s->outlets[i].connection.ours);
        }
    }
    terminal_begin(&s->terminal, first.has_terminal ? &first.terminal : NULL, s->outlets, given_keyboard(s->given));
    /* Only one connection keeps the order in which two streams were written. */
    const int errors = s->errors == CAIRN_ERRORS_PASSED
                           ? STDERR_FILENO
                           : program_end_of(&s->outlets[s->outlet_count - 1], STDERR_FILENO, first.is_loaded);

    s->externals[0] = (cairn_tree_external){STDIN_FILENO, s->inlet.connection.theirs};
    s->externals[1] =
        (cairn_tree_external){STDOUT_FILENO, program_end_of(&s->outlets[0], STDOUT_FILENO, first.is_loaded)};
    s->externals[2] = (cairn_tree_external){STDERR_FILENO, errors};
    s->externals[3] = (cairn_tree_external){CAIRN_TERMINAL_EXTERNAL, s->terminal.connection.theirs};
    *externals = (cairn_tree_externals){s->externals, s->terminal.connection.theirs >= 0 ? 4 : 3};
    given_add_externals(s->given, externals, &s->error);
    ring(s->wake);
    return unlock(s, error);
}

cairn_status cairn_streams_start_files(cairn_streams *streams, cairn_error *error)
{
    (void)pthread_mutex_lock(&streams->mutex);
    for (unsigned i = 0; i < streams->outlet_count; i++) {
        mirror_start(&streams->outlets[i], &streams->error);
    }
    ring(streams->wake);
    return unlock(streams, error);
}

struct given_set *cairn_streams_given(const cairn_streams *streams)
{
    return streams->given;
}

const char *cairn_streams_progress(const cairn_streams *streams, unsigned outlet)
{
    return streams->outlets[outlet].mirror.shared_progress;
}

bool cairn_streams_confirm_closed(cairn_streams *streams, int fd)
{
    (void)pthread_mutex_lock(&streams->mutex);
    bool is_closed = given_confirm_closed(streams->given, fd);

    for (const stream_outlet *o = streams->outlets; o < streams->outlets + streams->outlet_count; o++) {
        if (o->connection.theirs == fd && !o->mirror.is_on) {
            is_closed = stream_is_abandoned(&o->connection);
        }
    }
    (void)unlock(streams, NULL);
    return is_closed;
}

int cairn_streams_descriptor(const cairn_streams *streams)
{
    return streams->failed;
}

cairn_status cairn_streams_drain(cairn_streams *streams, cairn_error *error)
{
    (void)pthread_mutex_lock(&streams->mutex);
    given_drain(streams->given, &streams->error);
    drain(streams);
    for (stream_outlet *o = streams->outlets; o < streams->outlets + streams->outlet_count; o++) {
        if (o->owes_notice) {
            outlet_flush(o, &streams->error);
        }
    }
    return unlock(streams, error);
}

cairn_status cairn_streams_complete(cairn_streams *streams, cairn_error *error)
{
    (void)pthread_mutex_lock(&streams->mutex);
    drain_stopped(streams);
    for (stream_outlet *o = streams->outlets; o < streams->outlets + streams->outlet_count; o++) {
        patches_finish(o, &streams->error);
        o->has_ended = o->has_ended || o->mirror.is_on;
    }
    return unlock(streams, error);
}

bool cairn_streams_owe_patches(cairn_streams *streams)
{
    bool owes = false;

    (void)pthread_mutex_lock(&streams->mutex);
    for (const stream_outlet *o = streams->outlets; o < streams->outlets + streams->outlet_count; o++) {
        owes = owes || (mirror_has_proxy(o) && mirror_is_patched(o));
    }
    (void)unlock(streams, NULL);
    return owes;
}

void cairn_streams_watch(cairn_streams *streams, const cairn_tree *tree)
{
    (void)pthread_mutex_lock(&streams->mutex);
    if (tree != NULL) {
        terminal_announce_size(&streams->terminal);
        for (unsigned i = 0; i < streams->outlet_count; i++) {
            streams->outlets[i].mirror.gate = cairn_tree_output_gate(tree, i);
            streams->outlets[i].mirror.gate->checks_size = mirror_is_appended(&streams->outlets[i]);
        }
    }
    given_watch(streams->given, tree);
    streams->tree = tree;
    streams->is_broken = false;
    ring(streams->wake);
    (void)unlock(streams, NULL);
}

void cairn_streams_end_output(cairn_streams *streams)
{
    (void)pthread_mutex_lock(&streams->mutex);
    given_end(streams->given);
    streams->tree = NULL;
    streams->is_broken = false;
    for (unsigned i = 0; i < streams->outlet_count; i++) {
        mirror_look_for_others(&streams->outlets[i], &streams->error);
        streams->outlets[i].held.bytes = 0;
        streams->outlets[i].has_ended = true;
        streams->outlets[i].mirror.gate = NULL;
    }
    ring(streams->wake);
    (void)unlock(streams, NULL);
}

bool cairn_streams_show_bypass(const cairn_streams *streams)
{
    return streams->outlets[0].shows_bypass || streams->outlets[1].shows_bypass;
}

static bool has_file(const stream_outlet *o, uint64_t device, uint64_t inode)
{
    return inode != 0 && o->mirror.inode == inode && o->mirror.device == device;
}

/* The journal has just read the file's size, and reads the position next. A write that is under way
 * changes them in that order, and would make another process's append look like a patch. Asking for
 * the position here waits for that write. */
bool cairn_streams_has_file(const cairn_streams *streams, uint64_t device, uint64_t inode)
{
    for (const stream_outlet *o = streams->outlets; o < streams->outlets + OUTLETS_MAX; o++) {
        if (has_file(o, device, inode)) {
            (void)lseek(o->connection.theirs, 0, SEEK_CUR);
            return true;
        }
    }
    return false;
}

void cairn_streams_before_change(cairn_streams *streams, const cairn_stream_change *change)
{
    cairn_streams *const s = streams;
    stream_outlet *const o = &s->outlets[has_file(&s->outlets[0], change->device, change->inode) ? 0 : 1];
    const double now = cairn_monotonic();

    (void)pthread_mutex_lock(&s->mutex);
    if (now - o->mirror.active_at > STORE_GAP_SECONDS || mirror_lags(o, change->size)) {
        ring(s->wake);
    }
    mirror_note_change(o, *change, &s->error);
    while (mirror_lags(o, change->size) && !s->is_broken && s->error.status == CAIRN_OK &&
           cairn_monotonic() < now + LAG_SECONDS) {
        (void)pthread_mutex_unlock(&s->mutex);
        cairn_sleep(NAP_SECONDS);
        (void)pthread_mutex_lock(&s->mutex);
    }
    (void)unlock(s, NULL);
}

void cairn_streams_before_move(cairn_streams *streams, const char *path)
{
    for (unsigned i = 0; i < streams->outlet_count; i++) {
        if (streams->logs[i][0] != '\0' && cairn_path_is_within(streams->logs[i], path)) {
            (void)pthread_mutex_lock(&streams->mutex);
            mirror_note_rename(&streams->outlets[i], streams->logs[i], &streams->error);
            (void)unlock(streams, NULL);
        }
    }
}

const char *cairn_streams_log(const cairn_streams *streams, unsigned outlet)
{
    return streams->logs[outlet];
}

bool cairn_streams_is_log(const cairn_streams *streams, const char *path)
{
    return strcmp(path, streams->logs[0]) == 0 || strcmp(path, streams->logs[1]) == 0;
}

/* Only the names are compared, since this precedes every open. */
bool cairn_streams_before_open(cairn_streams *streams, const char *path)
{
    cairn_streams *const s = streams;
    bool is_complete = true;

    for (unsigned i = 0; i < s->outlet_count; i++) {
        stream_outlet *const o = &s->outlets[i];

        if (s->logs[i][0] == '\0' || cairn_direct_is_on(&o->mirror.record) ||
            strcmp(cairn_path_base(path), cairn_path_base(s->logs[i])) != 0) {
            continue;
        }
        (void)pthread_mutex_lock(&s->mutex);
        drain(s);
        const uint64_t lines = cairn_output_lines(&o->written);

        is_complete = unlock(s, NULL) == CAIRN_OK && log_await(&o->file, lines) && is_complete;
    }
    return is_complete;
}

static cairn_status sync_outlet(cairn_streams *s, stream_outlet *o, cairn_error *error)
{
    (void)pthread_mutex_lock(&s->mutex);
    (void)outlet_end_repeat(o, INFINITY, &s->error);
    const int file = o->needs_sync ? o->file.fd : -1;
    const bool is_name_durable = o->is_name_durable;
    const cairn_output_position written = o->written;
    const uint64_t epoch = o->file.epoch;
    o->needs_sync = false;
    if (file < 0) {
        return unlock(s, error);
    }
    (void)pthread_mutex_unlock(&s->mutex);
    /* Without the mutex, so that the program can print meanwhile. A failure lasts, because the
     * kernel reports lost data only once. */
    const bool is_synced =
        fdatasync(file) == 0 && (is_name_durable || cairn_sync_directory(o->file.directory, NULL) == CAIRN_OK ||
                                 cairn_detour_check(o->file.directory));
    const int failure = errno;

    (void)pthread_mutex_lock(&s->mutex);
    o->is_name_durable = true;
    if (!is_synced) {
        errno = failure;
        stream_fail(&s->error, o->file.path, "sync");
    } else if (o->file.epoch == epoch) {
        outlet_note_synced(o, written, &s->error);
    }
    return unlock(s, error);
}

cairn_status cairn_streams_sync(cairn_streams *streams, cairn_error *error)
{
    cairn_status status = CAIRN_OK;

    for (unsigned i = 0; status == CAIRN_OK && i < streams->outlet_count; i++) {
        status = sync_outlet(streams, &streams->outlets[i], error);
    }
    return status;
}

cairn_status cairn_streams_finish(cairn_streams *streams, cairn_error *error)
{
    return cairn_config_flag(CONFIG_SCRIPT) ? given_finish(streams->given, error) : cairn_streams_sync(streams, error);
}
