/* Regular files. The program starts with the caller's own description. After a rollback it gets the
 * first of these that has the right contents: the file that the caller gives now, the file at the
 * saved path, and a copy. The journal has rolled back a file that the program has written to. But a
 * repeated `3>file` empties that, so the state has its contents too.
 *
 * The caller's position is never set back, since the caller may have moved it too. If it is not the
 * saved one, the program gets a description of its own, and the caller's follows that. */
#include "transparent/companion/given/parts.h"

#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/given_end.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/input_files/compare.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

/* The state has all of a small input, and the end of a larger one. */
#define SMALL_BYTES ((uint64_t)1 << 20)
#define TAIL_BYTES  4096
/* It has all of an output up to this size. A save needs three times as much memory. */
#define OUTPUT_BYTES ((uint64_t)16 << 20)
#define SECOND_NS    1000000000

static uint64_t position_of(int fd)
{
    return (uint64_t)lseek(fd, 0, SEEK_CUR);
}

static bool is_same_file(int fd, int other)
{
    struct stat one;
    struct stat two;

    return fstat(fd, &one) == 0 && fstat(other, &two) == 0 && one.st_dev == two.st_dev && one.st_ino == two.st_ino;
}

static bool is_input(const cairn_given_state *state)
{
    return (state->flags & O_ACCMODE) == O_RDONLY || (state->number == STDIN_FILENO && !state->is_written);
}

/* Opens the supervisor's copy of standard input. On a full disk that is only a link. */
static int open_copy(const given_item *item, const given_context *context)
{
    char path[CAIRN_PATH_BYTES];
    const bool is_whole = item->state.start == 0;

    (void)cairn_rundir_of_run(path, context->dir, context->run, is_whole ? RUNDIR_KEPT_INPUT : RUNDIR_GIVEN, NULL);
    if (!is_whole) {
        (void)cairn_rundir_child(path, path, RUNDIR_GIVEN_INPUT, 0, NULL);
    }
    return open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);
}

/* ---------------------------------------------------------------- saving */

static void drain(given_item *item, given_context *context)
{
    cairn_given_state *const state = &item->state;

    (void)context;
    state->position = position_of(item->inlet.connection.theirs);
    if (item->follower >= 0 && (state->position != item->followed || position_of(item->follower) == state->start)) {
        (void)lseek(item->follower, (off_t)state->position, SEEK_SET);
        item->followed = state->position;
    }
}

static void keep_last_bytes(cairn_given_state *state, int fd, size_t bytes)
{
    uint8_t *const kept = bytes > 0 ? cairn_pack_extend(&state->kept, bytes) : NULL;

    if (kept != NULL && cairn_pread_all(fd, kept, bytes, state->size - bytes) != (ssize_t)bytes) {
        state->kept.bytes = 0;
    }
}

static void keep_output(cairn_given_state *state, int fd)
{
    if (state->is_written && (state->flags & O_APPEND) == 0 && state->size <= OUTPUT_BYTES) {
        int readable = stream_reopen(fd, O_RDONLY);

        keep_last_bytes(state, readable, state->size);
        cairn_close(&readable);
    }
}

static void save(given_item *item, given_context *context)
{
    cairn_given_state *const state = &item->state;
    const int fd = item->inlet.connection.theirs;
    struct stat now = item->file;

    (void)context;
    (void)fstat(fd, &now);
    state->is_written = item->is_written;
    state->size = (uint64_t)now.st_size;
    state->modified_ns = cairn_facts_of(&now).modified_ns;
    state->is_copied = state->is_copied && !state->is_written && now.st_size == item->file.st_size &&
                       state->modified_ns == cairn_facts_of(&item->file).modified_ns;
    state->kept.bytes = 0;
    if (!is_input(state)) {
        (void)cairn_proc_fd_path(fd, state->path); /* it may have been renamed */
        keep_output(state, fd);
    } else if (!state->is_copied) {
        keep_last_bytes(state, fd, state->size <= SMALL_BYTES ? state->size : TAIL_BYTES);
    }
}

/* ---------------------------------------------------------------- finding the file again */

static bool has_contents(const cairn_given_state *state, int fd, bool may_have_grown)
{
    const size_t bytes = state->kept.bytes;
    cairn_digest digest;
    struct stat now;

    if (fstat(fd, &now) != 0 || !S_ISREG(now.st_mode)) {
        return false;
    }
    if (state->is_copied) {
        return cairn_digest_fd(fd, 0, &digest, NULL, "", NULL) == CAIRN_OK && cairn_digest_equal(digest, state->digest);
    }
    const bool is_retimed = bytes < state->size && cairn_facts_of(&now).modified_ns != state->modified_ns;

    if ((uint64_t)now.st_size == state->size ? is_retimed : !may_have_grown) {
        return false;
    }
    char *const found = malloc(bytes + 1);
    const bool is_equal = found != NULL && cairn_pread_all(fd, found, bytes, state->size - bytes) == (ssize_t)bytes &&
                          (bytes == 0 || memcmp(found, state->kept.data, bytes) == 0);

    free(found);
    return is_equal;
}

/* Gives the program a description of its own. */
static bool use_own(given_item *item, int fd, int flags)
{
    item->inlet.connection.theirs = stream_reopen(fd, flags);
    return lseek(item->inlet.connection.theirs, (off_t)item->state.position, SEEK_SET) >= 0;
}

static bool holds_lock(int fd)
{
    char name[32];

    (void)snprintf(name, sizeof name, "fdinfo/%d", fd);
    char *const information = cairn_proc_read(getpid(), name, NULL);
    const bool has_one = information != NULL && strstr(information, "\nlock:") != NULL;

    free(information);
    return has_one;
}

/* A description of its own would wait for a lock of the caller's. */
static bool use_given(given_item *item, int fd)
{
    const cairn_given_state *const state = &item->state;
    const bool is_alike = (((uint32_t)fcntl(fd, F_GETFL) ^ state->flags) & (O_ACCMODE | O_APPEND)) == 0;
    const bool is_shared = is_alike && (position_of(fd) == state->position || holds_lock(fd));

    if (!is_shared && use_own(item, fd, (int)state->flags)) {
        item->follower = fd;
        return true;
    }
    return is_alike && lseek(fd, (off_t)state->position, SEEK_SET) >= 0 && given_share(item, fd);
}

static bool use_copy(given_item *item, const given_context *context)
{
    const cairn_given_state *const state = &item->state;
    int copy = state->is_copied ? open_copy(item, context) : memfd_create("cairn-removed", MFD_CLOEXEC);
    const bool is_right = state->is_copied ? has_contents(state, copy, false)
                                           : state->kept.bytes == state->size &&
                                                 cairn_write_all(copy, state->kept.data, state->kept.bytes);
    const bool is_used = is_right && use_own(item, copy, O_RDONLY);

    cairn_close(&copy);
    return is_used;
}

/* A file that the program has read is not exchanged in silence. The supervisor sees to that for
 * standard input. */
static bool find_input(given_item *item, given_context *context, int given, int named)
{
    const cairn_given_state *const state = &item->state;
    const bool is_used = state->is_named || state->position != state->start;
    const bool is_meant = given >= 0 && state->number != STDIN_FILENO && !cairn_given_all()->is_resume;
    const bool is_at_path = is_same_file(given, named);

    if (has_contents(state, given, is_at_path) && use_given(item, given)) {
        return true;
    }
    if (is_meant && !is_at_path && is_used) {
        given_refuse(item, context, "is now another file: give it the same one, or use --start-over");
        return false;
    }
    if (is_meant && !is_at_path) {
        return given_share(item, given);
    }
    if ((has_contents(state, named, true) && use_own(item, named, (int)state->flags)) || use_copy(item, context)) {
        return true;
    }
    if (is_used || state->number == STDIN_FILENO) {
        given_refuse(item, context, "has changed or is missing: put the old file back, or use --start-over");
    }
    return false;
}

bool given_can_refill(const cairn_given_state *state)
{
    struct stat now;

    return state->kind == CAIRN_GIVEN_FILE && !is_input(state) && state->kept.bytes == state->size &&
           stat(state->path, &now) == 0 && S_ISREG(now.st_mode) && now.st_size == 0;
}

/* After a failure the file is empty again, so that the next resume can fill it. */
static void refill(const cairn_given_state *state, int fd, cairn_error *error)
{
    const struct timespec times[] = {
        {.tv_nsec = UTIME_OMIT}, {(time_t)(state->modified_ns / SECOND_NS), (long)(state->modified_ns % SECOND_NS)}};

    if (cairn_write_at(fd, state->kept.data, state->kept.bytes, 0, state->path, error) != CAIRN_OK) {
        (void)!ftruncate(fd, 0);
        return;
    }
    (void)futimens(fd, times);
    if ((errno = cairn_sync_descriptor(fd)) != 0) {
        stream_fail(error, state->path, "sync");
    }
}

static bool find_output(given_item *item, given_context *context, int given, int named)
{
    cairn_given_state *const state = &item->state;
    const bool is_at_path = is_same_file(given, named);
    struct stat now;

    if (given >= 0 && !is_at_path && !cairn_given_all()->is_resume) {
        if (state->is_written) {
            given_refuse(item, context, "is now another file: give it the same one, or use --start-over");
        }
        return given_share(item, given) && cairn_proc_fd_path(given, state->path);
    }
    if (state->size > 0 && given_can_refill(state)) {
        int writable = stream_reopen(named, O_WRONLY);

        refill(state, is_at_path ? given : writable, &context->error);
        cairn_close(&writable);
    }
    if (fstat(named, &now) != 0 || !S_ISREG(now.st_mode)) {
        return false;
    }
    if (state->is_written && (uint64_t)now.st_size < state->size) {
        given_refuse(item, context, "has been truncated: put the old file back, or use --start-over");
    }
    if (state->position == state->size) { /* what others have added must not be overwritten */
        state->position = (uint64_t)now.st_size;
    }
    return is_at_path ? use_given(item, given) : use_own(item, named, (int)state->flags);
}

static bool find_again(given_item *item, given_context *context)
{
    const int given = given_counterpart(item);
    const bool reads = is_input(&item->state);

    if (item->state.is_locked && cairn_given_has_ended((int)item->state.number) && !holds_lock(given)) {
        given_refuse(item, context, "has lost its lock, since the program had closed it: repeat the command");
    }
    int named = open(item->state.path, (reads ? O_RDONLY | O_NONBLOCK | O_NOCTTY : O_PATH) | O_CLOEXEC);
    const bool is_found = reads ? find_input(item, context, given, named) : find_output(item, context, given, named);

    cairn_close(&named);
    return is_found;
}

static bool begin(given_item *item, const given_context *context)
{
    cairn_given_state *const state = &item->state;
    const int given = given_counterpart(item);

    state->start = state->position = position_of(given);
    state->is_locked = holds_lock(given);
    if (state->number == STDIN_FILENO) {
        int copy = open_copy(item, context);

        state->is_copied = copy >= 0 && cairn_digest_fd(copy, 0, &state->digest, NULL, "", NULL) == CAIRN_OK;
        cairn_close(&copy);
    }
    return given_share(item, given);
}

bool given_connect_file(given_item *item, given_context *context)
{
    static const given_way way = {.drain = drain, .save = save};
    const bool is_connected = context->is_first ? begin(item, context) : find_again(item, context);

    item->way = &way;
    item->followed = item->state.position;
    return is_connected;
}
