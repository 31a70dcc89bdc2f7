/* Keeps the program from finding a hidden file (hidden.h). The file is on the disk for other jobs,
 * but to the program its name must look free, as it was at the snapshot. So each operation
 * (operation.h) passes through jn_hide_files before it is recorded:
 *
 *   - One that needs the name, such as stat or unlink, gets ENOENT.
 *   - One that lists the directory gets the other entries.
 *   - One that creates the name finds it free, since the journal removes the file first.
 *   - A rename to the name is made by the journal.
 *   - One that moves or removes a directory above the file runs after the file is removed.
 *
 * For example, `[ -e mesh ] || generate >mesh` does not find the mesh from before the rollback, and
 * the `>` then replaces it. The recording resolves the paths anew, since a file may be gone by
 * then.
 *
 * A lingering file (JN_LEFT_LINGERING) is one whose removal the undo has only put off, so it goes
 * without an entry. jn_ahead_catch_up ends the hiding of a file. The scope JN_SCOPE_TREE asks for a
 * turn that keeps all other calls on names out. */
#include "foundation/base/invariant.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "foundation/os/pid_handle.h"
#include "foundation/rundir/paths.h"
#include "transparent/journal/finding.h"
#include "transparent/journal/hidden.h"
#include "transparent/journal/intercept/memory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/uio.h>
#include <unistd.h>

/* ---------------------------------------------------------------- listings */

/* Removes the hidden files from the directory entries in journal->data. Returns the bytes left. */
static size_t drop_hidden_entries(cairn_journal *journal, const char *directory, size_t bytes, size_t name_at)
{
    char path[CAIRN_PATH_BYTES];
    unsigned short length = 0;
    size_t left = 0;

    for (size_t at = 0; at < bytes; at += length) {
        const char *entry = journal->data + at;

        memcpy(&length, entry + offsetof(struct dirent64, d_reclen), sizeof length);
        CAIRN_ASSERT(length > name_at);
        if (jn_find_hidden(journal, cairn_path_join(path, directory, entry + name_at)) == NULL) {
            memmove(journal->data + left, entry, length);
            left += length;
        }
    }
    return left;
}

/* Makes the call on a copy of the caller's descriptor, which shares its position. An empty result
 * would mean the end of the directory, so it reads on if all entries were hidden. */
static bool list_for_caller(jn_request *request, int fd, const char *directory, const jn_operation *list)
{
    cairn_journal *journal = request->journal;
    const jn_call *call = request->call;
    size_t left = 0;

    for (long got = 1; got > 0 && left == 0;) {
        got = syscall(call->number, fd, journal->data, jn_min(list->bytes, JN_PAYLOAD_BYTES));
        if (got < 0) {
            return false;
        }
        left = drop_hidden_entries(journal, directory, (size_t)got, list->name_offset);
    }
    const struct iovec from = {journal->data, left};
    const struct iovec to = {(void *)list->address, left};

    if (!jn_channel_is_waiting(&journal->channel, call)) {
        return false;
    }
    if (process_vm_writev(call->thread, &from, 1, &to, 1, 0) != (ssize_t)left) {
        return false;
    }
    return jn_channel_complete(&journal->channel, call, (int64_t)left);
}

static void record_listing(const cairn_journal *journal, jn_ahead_node *node)
{
    char text[600];

    (void)snprintf(text, sizeof text,
                   "%.300s was not rolled back, since others use it too, and this host cannot leave it out when the "
                   "job lists a directory; if the job skips work for that reason, its results are incomplete",
                   node->path);
    jn_record_inexact(&journal->options, node->path, text);
    node->was_seen = true;
}

/* Answers a listing if a hidden file lies below its directory. If that fails, the kernel makes the
 * call, and the run is inexact. */
static void hide_in_listing(jn_request *request, const jn_operation *list)
{
    cairn_journal *journal = request->journal;
    const pid_t thread = request->call->thread;
    cairn_pid_handle process;
    JN_SCOPED_LOCATION(location);

    if (jn_resolve(&journal->disk, thread, list->fd, "", true, &location) != 0 || location.path == NULL) {
        return;
    }
    jn_ahead_node *node = jn_find_hidden_below(journal, location.path);

    if (node == NULL || !cairn_pid_open(&process, jn_process_of(thread))) {
        return;
    }
    int fd = cairn_pid_get_fd(&process, list->fd);
    const off_t position = fd >= 0 ? lseek(fd, 0, SEEK_CUR) : -1;

    request->is_answered = position >= 0 && list_for_caller(request, fd, location.path, list);
    if (!request->is_answered && position >= 0) {
        (void)lseek(fd, position, SEEK_SET);
    }
    if (!request->is_answered && !node->was_seen && jn_channel_is_waiting(&journal->channel, request->call)) {
        record_listing(journal, node);
    }
    cairn_close(&fd);
    cairn_pid_close(&process);
}

/* ---------------------------------------------------------------- calls on one name */

/* Returns false if the call has no path, or one that cannot be examined. The recording meets that
 * failure again, and deals with it. */
static bool resolve(const jn_request *request, const jn_given_path *given, jn_location *location)
{
    cairn_journal *journal = request->journal;
    const pid_t thread = request->call->thread;
    const bool follows = (given->at_flags & AT_SYMLINK_NOFOLLOW) == 0;
    char text[CAIRN_PATH_BYTES];

    if (given->address == 0 || jn_peek_string(&journal->channel, thread, given->address, text) != 0) {
        return false;
    }
    return text[0] != '\0' && jn_resolve(&journal->disk, thread, given->directory, text, follows, location) == 0;
}

static void answer(jn_request *request, int failure)
{
    (void)jn_channel_complete(&request->journal->channel, request->call, -failure);
    request->is_answered = true;
}

/* For a call that needs the name to exist: answers it with ENOENT if that is hidden. */
static void deny(jn_request *request, const jn_given_path *given)
{
    JN_SCOPED_LOCATION(location);

    if (resolve(request, given, &location) && jn_find_hidden(request->journal, location.path) != NULL) {
        answer(request, ENOENT);
    }
}

/* The journal is about to make a change itself. Commits its entries, and returns whether the change
 * may be made now. */
static bool commit(jn_request *request)
{
    const bool is_recorded = request->is_noted && request->failure == 0 && !request->must_wait;

    return is_recorded && jn_commit(&request->journal->recorder) == 0;
}

/* Returns the hidden file that has the name, or NULL. */
static jn_ahead_node *find_file(jn_request *request, const jn_given_path *given, jn_location *location)
{
    if (request->is_answered || !resolve(request, given, location)) {
        return NULL;
    }
    return jn_find_hidden(request->journal, location->path);
}

/* Removes a hidden file, and returns whether it has. Those who have the file open keep its bytes.
 * The removal is recorded like one of the program's, so another rollback brings the file back. */
static bool remove_hidden(jn_request *request, const jn_location *location)
{
    jn_disk *disk = &request->journal->disk;

    jn_remove_location(request, location);
    if (!commit(request)) {
        return false;
    }
    const int failure = disk->files.remove(disk, location->path);

    if (failure != 0 && failure != ENOENT) {
        answer(request, failure);
        return false;
    }
    return true;
}

/* The call creates the name, so the hidden file goes now. */
static void make_way(jn_request *request, const jn_given_path *given)
{
    JN_SCOPED_LOCATION(location);
    jn_ahead_node *node = find_file(request, given, &location);

    if (node == NULL || !jn_is_in_turn(request, &(jn_intent){JN_SCOPE_NAMES, {&location}, {JN_EFFECT_REPLACES}})) {
        return;
    }
    if (node->left == JN_LEFT_LINGERING) {
        const int failure = jn_remove_lingering(request->journal, node);

        if (failure != 0) {
            answer(request, failure);
        }
    } else if (remove_hidden(request, &location)) {
        jn_ahead_catch_up(node);
    }
}

/* Whether the directory has only hidden files. */
static bool looks_empty(cairn_journal *journal, const char *directory)
{
    char path[CAIRN_PATH_BYTES];

    CAIRN_DIR_EACH(entry, directory) {
        if (jn_find_hidden(journal, cairn_path_join(path, directory, entry.name)) == NULL) {
            return false;
        }
    }
    return true;
}

static bool is_decided(const jn_request *request)
{
    return request->is_answered || request->must_wait || request->failure != 0;
}

/* Removes the hidden files below a directory, although the program has not made them again. */
static void remove_all_below(jn_request *request, const char *directory)
{
    cairn_journal *journal = request->journal;
    jn_spot spot;

    jn_end_lingering(journal, directory);
    for (jn_ahead_node *node = jn_find_hidden_below(journal, directory); node != NULL;
         node = jn_find_hidden_below(journal, directory)) {
        if (jn_look_at_spot(&journal->disk.files, node->path, &spot) != 0) {
            return;
        }
        const jn_location file = {.path = node->path, .state = spot.state, .directory = spot.directory};

        if (!remove_hidden(request, &file)) {
            return;
        }
        jn_give_up_hidden(journal, node);
    }
}

/* A step of a job script has another journal, which hides nothing. So all hidden files go when the
 * script makes the step's directory in DIR. They cannot wait for a cut, since a step may start
 * without one. */
static void clear_for_step(jn_request *request, const jn_given_path *given)
{
    const jn_sharing *sharing = request->journal->sharing;
    JN_SCOPED_LOCATION(location);

    if (sharing == NULL || !resolve(request, given, &location) || location.path == NULL) {
        return;
    }
    if (!jn_sharing_owns(sharing, location.path) || !cairn_rundir_match(jn_base(location.path), RUNDIR_STEP, NULL)) {
        return;
    }
    if (jn_ask_for_turn(request, &(jn_intent){JN_SCOPE_TREE, {&location}, {JN_EFFECT_NONE}})) {
        remove_all_below(request, "/");
        request->has_turn = false; /* the call itself is not recorded */
    }
}

typedef enum departure { IS_MOVED, IS_REMOVED_IF_EMPTY } departure;

/* The name is about to be moved or removed. If it is a directory's, other jobs lose the paths of
 * the hidden files below it. So nothing is gained by keeping those, and they go first. */
static void clear_out(jn_request *request, const jn_given_path *given, departure how)
{
    cairn_journal *journal = request->journal;
    JN_SCOPED_LOCATION(location);

    if (is_decided(request) || !resolve(request, given, &location)) {
        return;
    }
    if (!S_ISDIR(location.state.mode) || location.path == NULL) {
        return;
    }
    jn_ahead_node *node = jn_find_hidden_below(journal, location.path);

    if (node == NULL || (how == IS_REMOVED_IF_EMPTY && !looks_empty(journal, location.path))) {
        return;
    }
    if (jn_is_in_turn(request, &(jn_intent){JN_SCOPE_TREE, {&location}, {JN_EFFECT_REPLACES}})) {
        remove_all_below(request, location.path);
    }
}

/* A directory is about to get a mode that may forbid removals in it, so the lingering files below
 * it go now. */
static void clear_for_mode(jn_request *request, const jn_given_path *given, uint64_t mode)
{
    cairn_journal *journal = request->journal;
    JN_SCOPED_LOCATION(location);

    if (is_decided(request) || (mode & S_IRWXU) == S_IRWXU) {
        return;
    }
    const bool is_found = given->address != 0 ? resolve(request, given, &location)
                                              : jn_resolve(&journal->disk, request->call->thread, given->directory, "",
                                                           true, &location) == 0;

    if (!is_found || !S_ISDIR(location.state.mode) || location.path == NULL) {
        return;
    }
    if (jn_find_hidden_below(journal, location.path) != NULL &&
        jn_is_in_turn(request, &(jn_intent){JN_SCOPE_TREE, {&location}, {JN_EFFECT_MARKS}})) {
        jn_end_lingering(journal, location.path);
    }
}

/* The journal makes this rename, since RENAME_NOREPLACE, which `mv` sets, must not keep it from
 * replacing the hidden file. So other jobs never find the name missing. */
static void rename_onto_hidden(jn_request *request, const jn_operation *rename)
{
    cairn_journal *journal = request->journal;
    JN_SCOPED_LOCATION(from);
    JN_SCOPED_LOCATION(to);
    jn_ahead_node *node = find_file(request, &rename->new_path, &to);

    if (node == NULL || !resolve(request, &rename->path, &from) || from.path == NULL) {
        return;
    }
    if (S_ISDIR(from.state.mode)) { /* it cannot replace a file */
        make_way(request, &rename->new_path);
        return;
    }
    if (!jn_is_in_turn(request, &(jn_intent){JN_SCOPE_NAMES, {&from, &to}, {JN_EFFECT_REPLACES, JN_EFFECT_REPLACES}})) {
        return;
    }
    if (node->left == JN_LEFT_LINGERING) {
        if (jn_find_hidden(journal, to.path) == NULL) { /* another rank has had its turn first */
            return;
        }
        to.state = (jn_state){0}; /* for the journal the name is free */
    }
    jn_close_grants(journal, NULL);
    jn_rename_location(request, &from, &to, 0);
    if (!commit(request)) {
        return;
    }
    /* If a signal has ended the call's wait, the call will come again. */
    if (!jn_channel_is_waiting(&journal->channel, request->call)) {
        request->is_answered = true;
        return;
    }
    jn_use_turn(request);
    const int failure = journal->disk.files.replace(&journal->disk, from.path, to.path);

    if (failure == 0) {
        jn_ahead_catch_up(node);
    } else if (node->left == JN_LEFT_LINGERING) { /* it would otherwise be recorded as the result */
        (void)jn_remove_lingering(journal, node);
    }
    answer(request, failure);
}

static void hide_from_rename(jn_request *request, const jn_operation *rename)
{
    const bool exchanges = (rename->flags & RENAME_EXCHANGE) != 0;

    deny(request, &rename->path);
    if (!exchanges) {
        rename_onto_hidden(request, rename);
    } else if (!request->is_answered) {
        deny(request, &rename->new_path);
    }
    clear_out(request, &rename->path, IS_MOVED);
    if ((rename->flags & RENAME_NOREPLACE) == 0) {
        clear_out(request, &rename->new_path, exchanges ? IS_MOVED : IS_REMOVED_IF_EMPTY);
    }
}

/* ---------------------------------------------------------------- the operations */

static bool creates_name(const jn_operation *operation)
{
    if (operation->kind == JN_OP_OPEN) {
        return (operation->flags & (O_CREAT | O_PATH)) == O_CREAT;
    }
    return operation->kind == JN_OP_MKNOD || operation->kind == JN_OP_SYMLINK || operation->kind == JN_OP_MKDIR;
}

bool jn_hide_files(jn_request *request, const jn_operation *operation)
{
    const jn_given_path *path = &operation->path;

    if (!jn_has_hidden(request->journal)) {
        return false;
    }
    if (operation->kind == JN_OP_LIST) {
        hide_in_listing(request, operation);
    } else if (operation->kind == JN_OP_RENAME) {
        hide_from_rename(request, operation);
    } else if (creates_name(operation)) {
        if (operation->kind == JN_OP_MKDIR) {
            clear_for_step(request, path);
        }
        make_way(request, path);
    } else { /* any other operation needs its path to exist, if it has one */
        deny(request, path);
        if (operation->kind == JN_OP_LINK) {
            make_way(request, &operation->new_path);
        } else if (operation->kind == JN_OP_RMDIR) {
            clear_out(request, path, IS_REMOVED_IF_EMPTY);
        } else if (operation->kind == JN_OP_SET_MODE) {
            clear_for_mode(request, path, operation->mode);
        }
    }
    return is_decided(request);
}
