#include "transparent/companion/streams.h"

#include "foundation/base/parse.h"
#include "foundation/os/detour.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/given.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"
#include "transparent/companion/native.h"
#include "transparent/companion/streams/shared.h"

#include <errno.h>
#include <math.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* A write to a file waits for the copy to catch up, but must not hold up a snapshot for long. */
#define LAG_SECONDS 1.0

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
        failure = cairn_worker_start(&s->worker, streams_serve, s);
    }
    if (failure != 0) {
        return cairn_fail_errno(error, failure, "the program's standard streams", "start a thread");
    }
    s->has_thread = true;
    for (unsigned i = 0; status == CAIRN_OK && i < s->outlet_count; i++) {
        status = cairn_protect_callbacks(s->process, i == 0 ? "streams" : "errors", streams_save, streams_load,
                                         &s->states[i], 0, NULL);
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
    s->terminal.answers = -1;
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
        streams_ring(streams->wake);
        cairn_worker_join(&streams->worker);
    }
    for (unsigned i = 0; i < OUTLETS_MAX; i++) {
        outlet_close(&streams->outlets[i]);
    }
    given_close(streams->given);
    inlet_close(&streams->inlet);
    stream_disconnect(&streams->terminal.connection);
    cairn_close(&streams->terminal.answers);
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

void cairn_streams_rewind_terminal(cairn_streams *streams, uint64_t attempt, bool is_forced)
{
    streams->terminal.attempt = attempt;
    streams->terminal.drops_answers = is_forced;
}

void cairn_streams_cut_terminal(const cairn_streams *streams, uint64_t attempt)
{
    terminal_cut(&streams->terminal, attempt);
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
    terminal_begin(&s->terminal, first.has_terminal ? &first.terminal : NULL, s->outlets, given_keyboard(s->given),
                   &s->error);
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
    streams_ring(s->wake);
    return streams_unlock(s, error);
}

cairn_status cairn_streams_start_files(cairn_streams *streams, cairn_error *error)
{
    (void)pthread_mutex_lock(&streams->mutex);
    for (unsigned i = 0; i < streams->outlet_count; i++) {
        mirror_start(&streams->outlets[i], &streams->error);
    }
    streams_ring(streams->wake);
    return streams_unlock(streams, error);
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
    (void)streams_unlock(streams, NULL);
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
    streams_drain(streams);
    for (stream_outlet *o = streams->outlets; o < streams->outlets + streams->outlet_count; o++) {
        if (o->owes_notice) {
            outlet_flush(o, &streams->error);
        }
    }
    return streams_unlock(streams, error);
}

cairn_status cairn_streams_complete(cairn_streams *streams, cairn_error *error)
{
    (void)pthread_mutex_lock(&streams->mutex);
    streams_drain_stopped(streams);
    for (stream_outlet *o = streams->outlets; o < streams->outlets + streams->outlet_count; o++) {
        patches_finish(o, &streams->error);
        o->has_ended = o->has_ended || o->mirror.is_on;
    }
    return streams_unlock(streams, error);
}

bool cairn_streams_owe_patches(cairn_streams *streams)
{
    bool owes = false;

    (void)pthread_mutex_lock(&streams->mutex);
    for (const stream_outlet *o = streams->outlets; o < streams->outlets + streams->outlet_count; o++) {
        owes = owes || (mirror_has_proxy(o) && mirror_is_patched(o));
    }
    (void)streams_unlock(streams, NULL);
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
    streams_ring(streams->wake);
    (void)streams_unlock(streams, NULL);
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
    streams_ring(streams->wake);
    (void)streams_unlock(streams, NULL);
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
        streams_ring(s->wake);
    }
    mirror_note_change(o, *change, &s->error);
    while (mirror_lags(o, change->size) && !s->is_broken && s->error.status == CAIRN_OK &&
           cairn_monotonic() < now + LAG_SECONDS) {
        (void)pthread_mutex_unlock(&s->mutex);
        cairn_sleep(NAP_SECONDS);
        (void)pthread_mutex_lock(&s->mutex);
    }
    (void)streams_unlock(s, NULL);
}

void cairn_streams_before_move(cairn_streams *streams, const char *from, const char *to)
{
    char new_path[CAIRN_PATH_BYTES];

    for (unsigned i = 0; i < streams->outlet_count; i++) {
        if (streams->logs[i][0] != '\0' && cairn_path_is_within(streams->logs[i], from)) {
            (void)cairn_path_format(new_path, NULL, "%s%s", to, streams->logs[i] + strlen(from));
            (void)pthread_mutex_lock(&streams->mutex);
            mirror_note_rename(&streams->outlets[i], streams->logs[i], new_path, &streams->error);
            (void)streams_unlock(streams, NULL);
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
        streams_drain(s);
        const uint64_t lines = cairn_output_lines(&o->written);

        is_complete = streams_unlock(s, NULL) == CAIRN_OK && log_await(&o->file, lines) && is_complete;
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
        return streams_unlock(s, error);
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
    return streams_unlock(s, error);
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
