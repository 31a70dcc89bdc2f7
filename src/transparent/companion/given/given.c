/* The state at the start of the run is kept in DIR, in the form that snapshots have. So a start from
 * the beginning is a rollback like any other. A worker moves the data of all descriptors. */
#include "transparent/companion/given/given.h"

#include "foundation/base/array.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "foundation/os/worker.h"
#include "foundation/rundir/paths.h"
#include "transparent/companion/given/parts.h"

#include <errno.h>
#include <fcntl.h>
#include <math.h>
#include <sys/eventfd.h>
#include <unistd.h>

#define SAVED_FLAGS (O_ACCMODE | O_APPEND | O_NONBLOCK | O_SYNC | O_PATH)

struct given_set {
    int failed, wake; /* eventfds */
    cairn_worker worker;
    struct pollfd *waits; /* the worker's */
    cairn_tree_external *externals;

    pthread_mutex_t mutex; /* for all below */
    given_context context;
    given_item *items; /* standard input is the first */
    size_t count;
    cairn_given_message *signals; /* that wait for the program to start */
    size_t signal_count;
    bool is_loaded, is_running, is_closing;
};

static bool is_ok(const given_set *set)
{
    return set->context.error.status == CAIRN_OK;
}

static bool lock(given_set *set)
{
    return set != NULL && pthread_mutex_lock(&set->mutex) == 0;
}

static void unlock(given_set *set, cairn_error *error)
{
    if (error != NULL && error->status == CAIRN_OK) {
        *error = set->context.error;
    }
    (void)pthread_mutex_unlock(&set->mutex);
    (void)eventfd_write(set->wake, 1);
}

static void fail_without_memory(given_set *set)
{
    (void)cairn_fail(&set->context.error, CAIRN_E_NOMEM, "no memory for the command's descriptors");
}

static void free_items(given_set *set)
{
    for (size_t i = 0; i < set->count; i++) {
        inlet_close(&set->items[i].inlet);
        free(set->items[i].state.kept.data);
        free(set->items[i].held.data);
    }
    free(set->items);
    set->count = 0;
    set->is_running = false;
}

static bool make_items(given_set *set, size_t count)
{
    free_items(set);
    set->items = count > 0 ? calloc(count, sizeof *set->items) : NULL;
    for (; set->items != NULL && set->count < count; set->count++) {
        given_item *const item = &set->items[set->count];

        item->inlet.connection = (stream_connection){-1, -1};
        item->inlet.feed.copy.data = item->inlet.feed.copy.sums = item->follower = -1;
    }
    return set->items != NULL;
}

/* ---------------------------------------------------------------- the worker */

/* Passes the supervisor's signals on. Returns whether there was any message. */
static bool listen_to_bell(given_set *set)
{
    bool has_news = false;

    for (cairn_given_message message; cairn_given_listen(&message); has_news = true) {
        if (message.subject == CAIRN_GIVEN_NEWS) {
            continue;
        }
        if (CAIRN_RESIZE(set->signals, set->signal_count + 1)) {
            set->signals[set->signal_count++] = message;
        }
    }
    if (set->context.tree == NULL) {
        return has_news;
    }
    for (size_t i = 0; i < set->signal_count; i++) {
        const cairn_given_message signal = set->signals[i];

        cairn_tree_pass_signal(set->context.tree, (int)(uint32_t)signal.value, (int)(signal.value >> 32),
                               signal.subject == CAIRN_GIVEN_GROUP_SIGNAL);
    }
    set->signal_count = 0;
    return has_news;
}

/* Appends to the first *count waits, and returns until when. */
static double serve_items(given_set *set, size_t *count)
{
    const bool has_news = listen_to_bell(set);
    double due = INFINITY;

    for (size_t i = 0; i < set->count && set->is_running && is_ok(set); i++) {
        given_item *const item = &set->items[i];
        struct pollfd waits[2] = {{.fd = -1}, {.fd = -1}};

        item->has_news = item->has_news || has_news;
        if (item->way != NULL && item->way->serve != NULL) {
            due = fmin(due, item->way->serve(item, &set->context, waits));
        }
        item->has_news = false;
        for (size_t k = 0; k < CAIRN_COUNT_OF(waits); k++) {
            set->waits[*count] = waits[k];
            *count += waits[k].fd >= 0;
        }
    }
    return is_ok(set) ? due : 0;
}

static void *serve(void *context)
{
    given_set *const set = context;

    while (lock(set) && !set->is_closing && is_ok(set)) {
        size_t count = 2;

        if (!CAIRN_RESIZE(set->waits, count + (2 * set->count))) {
            fail_without_memory(set);
            break;
        }
        (void)eventfd_read(set->wake, &(eventfd_t){0});
        set->waits[0] = (struct pollfd){.fd = set->wake, .events = POLLIN};
        set->waits[1] = (struct pollfd){.fd = cairn_given_all()->bell, .events = POLLIN};
        const double due = serve_items(set, &count);

        (void)pthread_mutex_unlock(&set->mutex);
        if (cairn_worker_poll(&set->worker, set->waits, count, due - cairn_monotonic()) < 0) {
            return NULL;
        }
    }
    (void)eventfd_write(set->failed, !is_ok(set));
    unlock(set, NULL);
    return NULL;
}

given_set *given_open(const char *dir, const char *run, int failed)
{
    given_set *const set = malloc(sizeof *set);

    if (set == NULL) {
        return NULL;
    }
    *set = (given_set){.failed = failed, .context = {.dir = dir, .run = run}, .mutex = PTHREAD_MUTEX_INITIALIZER};
    set->wake = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (set->wake < 0 || (errno = cairn_worker_start(&set->worker, serve, set)) != 0) {
        cairn_close(&set->wake);
        free(set);
        return NULL;
    }
    return set;
}

void given_close(given_set *set)
{
    if (!lock(set)) {
        return;
    }
    set->is_closing = true;
    unlock(set, NULL);
    cairn_worker_join(&set->worker);
    free_items(set);
    cairn_close(&set->wake);
    free(set->waits);
    free(set->signals);
    free(set->externals);
    free(set);
}

/* ---------------------------------------------------------------- the state */

static void drain(given_set *set)
{
    for (size_t i = 0; i < set->count && set->is_running && is_ok(set); i++) {
        if (set->items[i].way != NULL && set->items[i].way->drain != NULL) {
            set->items[i].way->drain(&set->items[i], &set->context);
        }
    }
}

static void pack_items(given_set *set, cairn_pack *state)
{
    cairn_pack_u32(state, (uint32_t)set->count);
    for (given_item *item = set->items; item < set->items + set->count; item++) {
        if (item->way != NULL && item->way->save != NULL) {
            item->way->save(item, &set->context);
        }
        cairn_given_state_pack(state, &item->state);
    }
}

static bool unpack_items(given_set *set, cairn_unpack *state)
{
    const uint32_t count = cairn_unpack_u32(state);
    bool is_read = count <= cairn_unpack_left(state) && make_items(set, count);

    for (size_t i = 0; i < count && is_read; i++) {
        is_read = cairn_given_state_unpack(state, &set->items[i].state);
    }
    return is_read;
}

/* The program was whole when it stopped, and has written nothing since. */
void given_save(given_set *set, cairn_pack *state, cairn_error *error)
{
    if (lock(set)) {
        const cairn_tree *const tree = set->context.tree;

        set->context.tree = NULL;
        drain(set);
        set->context.tree = tree;
        pack_items(set, state);
        unlock(set, error);
    }
}

bool given_load(given_set *set, cairn_unpack *state)
{
    if (!lock(set)) {
        return false;
    }
    set->is_loaded = unpack_items(set, state);
    unlock(set, NULL);
    return set->is_loaded;
}

bool given_load_pipe(given_set *set, uint64_t position)
{
    if (!lock(set)) {
        return true;
    }
    set->is_loaded = make_items(set, 1);
    if (set->is_loaded) {
        set->items[0].state = (cairn_given_state){.kind = CAIRN_GIVEN_SOURCE, .position = position};
    }
    unlock(set, NULL);
    return set->is_loaded;
}

/* ---------------------------------------------------------------- the start */

static const char *start_path(const given_set *set, char path[static CAIRN_PATH_BYTES])
{
    (void)cairn_rundir_of_run(path, set->context.dir, set->context.run, RUNDIR_GIVEN, NULL);
    (void)cairn_rundir_child(path, path, RUNDIR_GIVEN_START, 0, NULL);
    return path;
}

/* Standard input alone needs no record, if `cairn resume` gives the same: a copy, or /dev/null. */
static void write_start(given_set *set)
{
    char path[CAIRN_PATH_BYTES];
    const cairn_given_state *const input = &set->items[0].state;
    const bool has_copy = input->kind == CAIRN_GIVEN_SOURCE || input->kind == CAIRN_GIVEN_TERMINAL;
    cairn_pack state = {0};

    if (set->count == 1 && (has_copy || strcmp(input->path, "/dev/null") == 0)) {
        return;
    }
    (void)cairn_make_directories(cairn_path_parent(path, start_path(set, path)), NULL);
    pack_items(set, &state);
    (void)cairn_given_start_write(start_path(set, path), &state, &set->context.error);
    free(state.data);
}

/* Returns false if there is none. */
static bool read_start(given_set *set)
{
    char path[CAIRN_PATH_BYTES];
    char *data = NULL;
    cairn_unpack state;
    cairn_error cause = {0};
    const cairn_status status = cairn_given_start_read(start_path(set, path), &data, &state, &cause);

    if (status == CAIRN_OK && !unpack_items(set, &state)) {
        fail_without_memory(set);
    } else if (status != CAIRN_OK && status != CAIRN_E_NOT_FOUND) {
        set->context.error = cause;
    }
    free(data);
    return status != CAIRN_E_NOT_FOUND;
}

/* Standard output and standard error belong to the streams. */
static void list_items(given_set *set)
{
    const cairn_given_list *const list = cairn_given_all();

    if (!make_items(set, list->count - 2)) {
        fail_without_memory(set);
    }
    for (size_t i = 0; i < set->count; i++) {
        const cairn_given *const given = &list->items[i == 0 ? 0 : i + 2];

        set->items[i].state = (cairn_given_state){.number = (uint32_t)given->number,
                                                  .kind = given->kind,
                                                  .original = (uint32_t)given->original,
                                                  .flags = (uint32_t)fcntl(given->fd, F_GETFL) & SAVED_FLAGS,
                                                  .is_named = given->is_named};
        (void)cairn_proc_fd_path(given->fd, set->items[i].state.path);
    }
}

static const given_item *find_earlier(const given_set *set, const given_item *item)
{
    for (const given_item *other = set->items; other < item; other++) {
        if (other->state.kind == item->state.kind) {
            return other;
        }
    }
    return NULL;
}

static bool connect_item(given_set *set, given_item *item)
{
    given_context *const context = &set->context;

    switch (item->state.kind) {
    case CAIRN_GIVEN_FILE:
        return given_connect_file(item, context);
    case CAIRN_GIVEN_STATELESS:
        return given_connect_stateless(item, context);
    case CAIRN_GIVEN_TERMINAL:
        if (item->state.number != STDIN_FILENO) {
            return given_share(item, given_counterpart(item));
        }
        if (given_connect_keyboard(item, context)) {
            return true;
        }
        item->state.kind = CAIRN_GIVEN_SOURCE; /* the terminals have run out */
        return given_connect_source(item, context);
    case CAIRN_GIVEN_SOURCE:
        return given_connect_source(item, context);
    case CAIRN_GIVEN_SINK:
        return given_connect_sink(item, context);
    case CAIRN_GIVEN_JOBSERVER:
        return given_connect_jobserver(item, find_earlier(set, item), context);
    case CAIRN_GIVEN_OTHER:
        return context->is_first && given_share(item, given_counterpart(item));
    default:
        return true;
    }
}

void given_begin(given_set *set, cairn_error *error)
{
    if (!lock(set)) {
        return;
    }
    set->context.is_first = !set->is_loaded && !read_start(set);
    if (set->context.is_first) {
        list_items(set);
    }
    for (size_t i = 0; i < set->count && is_ok(set); i++) {
        given_item *const item = &set->items[i];

        if (!connect_item(set, item)) {
            given_connect_trap(item, &set->context);
        }
        item->is_written = item->state.is_written;
        (void)fstat(item->inlet.connection.theirs, &item->file);
    }
    if (set->context.is_first && is_ok(set)) {
        write_start(set);
    }
    set->is_loaded = false;
    set->is_running = true;
    unlock(set, error);
}

bool given_will_refill(given_set *set, const char *path)
{
    bool will = false;

    if (!lock(set)) {
        return false;
    }
    set->is_loaded = set->is_loaded || read_start(set);
    for (size_t i = 0; set->is_loaded && i < set->count; i++) {
        will |= strcmp(set->items[i].state.path, path) == 0 && given_can_refill(&set->items[i].state);
    }
    unlock(set, NULL);
    return will;
}

int given_keyboard(const given_set *set)
{
    const bool has_one = set != NULL && set->count > 0 && set->items[0].state.kind == CAIRN_GIVEN_TERMINAL;

    return has_one ? set->items[0].inlet.connection.ours : -1;
}

static int descriptor_of(const given_set *set, const given_item *item, const cairn_tree_externals *streams)
{
    const uint32_t number = item->state.kind == CAIRN_GIVEN_ALIAS ? item->state.original : item->state.number;

    if (number == STDOUT_FILENO || number == STDERR_FILENO) {
        return streams->items[number].fd;
    }
    for (const given_item *other = set->items; other <= item; other++) {
        if (other->state.number == number && other->inlet.connection.theirs >= 0) {
            return other->inlet.connection.theirs;
        }
    }
    return CAIRN_CHILD_CLOSED;
}

void given_add_externals(given_set *set, cairn_tree_externals *externals, cairn_error *error)
{
    size_t count = externals->count;

    if (error->status != CAIRN_OK || !lock(set)) {
        return;
    }
    if (!CAIRN_RESIZE(set->externals, count + set->count)) {
        fail_without_memory(set);
        unlock(set, error);
        return;
    }
    memcpy(set->externals, externals->items, count * sizeof *set->externals);
    set->externals[STDIN_FILENO].fd = descriptor_of(set, set->items, externals);
    for (const given_item *item = set->items + 1; item < set->items + set->count; item++) {
        const uint64_t id = CAIRN_FURTHER_EXTERNAL | (item->state.is_locked ? CAIRN_LOCKED_EXTERNAL : 0);

        set->externals[count++] = (cairn_tree_external){id | item->state.number, descriptor_of(set, item, externals)};
    }
    *externals = (cairn_tree_externals){set->externals, count};
    unlock(set, error);
}

/* ---------------------------------------------------------------- while the program runs */

void given_watch(given_set *set, const cairn_tree *tree)
{
    if (lock(set)) {
        set->context.tree = tree;
        unlock(set, NULL);
    }
}

void given_drain(given_set *set, cairn_error *error)
{
    if (lock(set)) {
        drain(set);
        unlock(set, error);
    }
}

bool given_confirm_closed(given_set *set, int fd)
{
    bool is_closed = true;

    if (!lock(set)) {
        return true;
    }
    for (given_item *item = set->items; item < set->items + set->count; item++) {
        if (item->inlet.connection.theirs != fd) {
            continue;
        }
        if (item->state.kind == CAIRN_GIVEN_SOURCE || item->state.kind == CAIRN_GIVEN_SINK) {
            is_closed = stream_is_abandoned(&item->inlet.connection);
        }
        item->state.is_locked = false; /* later snapshots do not rely on the lock */
    }
    unlock(set, NULL);
    return is_closed;
}

void given_end(given_set *set)
{
    if (lock(set)) {
        set->context.tree = NULL;
        set->is_running = false;
        unlock(set, NULL);
    }
}

cairn_status given_finish(given_set *set, cairn_error *error)
{
    if (!lock(set)) {
        return CAIRN_OK;
    }
    for (const given_item *item = set->items; item < set->items + set->count; item++) {
        if (item->state.kind == CAIRN_GIVEN_SINK && item->state.position < item->inlet.feed.copy.bytes) {
            given_refuse(item, &set->context, "has passed on bytes that the program did not repeat after a rollback");
        }
    }
    *error = set->context.error;
    unlock(set, NULL);
    return error->status;
}

/* The items stay in place while there is a program, so these functions need no mutex. */
static bool is_at(const given_item *item, const char *path)
{
    struct stat file;

    return stat(path, &file) == 0 && file.st_dev == item->file.st_dev && file.st_ino == item->file.st_ino;
}

void given_note_write(given_set *set, const char *path)
{
    for (size_t i = 0; set != NULL && i < set->count; i++) {
        given_item *const item = &set->items[i];

        if (item->state.kind == CAIRN_GIVEN_FILE && !item->is_written && (item->state.flags & O_ACCMODE) != O_RDONLY &&
            is_at(item, path)) {
            item->is_written = true;
        }
    }
}

bool given_is_untouched(const given_set *set, const char *link)
{
    for (size_t i = 1; set != NULL && i < set->count; i++) {
        const given_item *const item = &set->items[i];

        if (!item->is_written && (item->state.flags & O_ACCMODE) != O_RDONLY && is_at(item, link)) {
            return true;
        }
    }
    return false;
}

void given_each_output(const given_set *set, void (*each)(void *context, const char *path), void *context)
{
    char path[CAIRN_PATH_BYTES];

    for (size_t i = 0; set != nullptr && i < set->count; i++) {
        const given_item *const item = &set->items[i];

        if (item->is_written && (item->state.flags & O_APPEND) == 0 &&
            cairn_proc_fd_path(item->inlet.connection.theirs, path) && is_at(item, path)) {
            each(context, path);
        }
    }
}
