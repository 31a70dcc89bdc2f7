/* Decides whether a call concerns a file that rolls back, and describes it to the recorder. */
#include "foundation/base/text.h"
#include "foundation/os/detour.h"
#include "foundation/os/host/mount_table.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/originals.h"
#include "transparent/image/container/holder.h"
#include "transparent/journal/claims/moves.h"
#include "transparent/journal/copies.h"
#include "transparent/journal/intercept/memory.h"
#include "transparent/journal/open_moves.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/uio.h>
#include <unistd.h>

#define WRITE_MAX      (INT32_MAX & -CAIRN_PAGE_BYTES) /* the kernel writes no more at once */
#define SPOT(location) (&(jn_spot){(location)->path, (location)->state, (location)->directory})

static bool is_active(const jn_request *request)
{
    return request->failure == 0 && !request->must_wait;
}

bool jn_succeeds(jn_request *request, int failure)
{
    const bool fails_too = failure == ENOENT || failure == ENOTDIR || failure == EACCES || failure == ELOOP ||
                           failure == EFAULT || failure == ESRCH;

    request->failure = request->failure != 0 || fails_too ? request->failure : failure;
    return failure == 0;
}

/* Precedes every use of the recorder. */
static bool may_note(jn_request *request, const char *path)
{
    cairn_journal *journal = request->journal;
    const pid_t thread = request->call->thread;

    request->must_wait |= journal->is_holding;
    if (!is_active(request)) {
        return false;
    }
    if (path != NULL) {
        const size_t length = strlen(path);

        jn_check_view(journal);
        (void)snprintf(request->subject, sizeof request->subject, "%s", path + length - jn_min(length, 200));
        jn_finish_calls(journal, false);
    }
    if (jn_table_get(&journal->threads, (uint64_t)thread, 0) == 0) {
        jn_writer_add_process(journal->writer, jn_process_of(thread));
        request->failure = jn_table_set(&journal->threads, (uint64_t)thread, 0, 1) ? 0 : ENOMEM;
    }
    request->is_noted = journal->has_new_calls = true;
    return is_active(request);
}

static void announce(const jn_request *request, const char *path, cairn_change_kind kind, uint64_t end)
{
    const cairn_journal_options *options = &request->journal->options;

    if (options->before_change != NULL && path != NULL) {
        options->before_change(options->context, path, kind, end);
    }
}

static void announce_rename(const jn_request *request, const jn_location *from, const jn_location *to, bool exchanges)
{
    if (S_ISDIR(from->state.mode) || (exchanges && S_ISDIR(to->state.mode))) {
        announce(request, from->path, CAIRN_CHANGE_MOVES_TREE, 0);
        announce(request, to->path, CAIRN_CHANGE_MOVES_TREE, 0);
        return;
    }
    announce(request, from->path, exchanges ? CAIRN_CHANGE_WRITES : CAIRN_CHANGE_REMOVES, 0);
    announce(request, to->path, to->state.mode != 0 ? CAIRN_CHANGE_WRITES : CAIRN_CHANGE_CREATES, 0);
}

static bool is_refused(const cairn_journal *journal, const char *path, cairn_error *error)
{
    const cairn_journal_options *options = &journal->options;

    return options->check_change != NULL && options->check_change(options->context, path, error) != CAIRN_OK;
}

/* A call runs only if the owner of the journal allows it, and in a rehearsal only if the originals
 * of its paths are saved. */
static bool may_change(jn_request *request, const char *path, cairn_path_change change)
{
    cairn_journal *journal = request->journal;
    cairn_error error;

    if (path == NULL) {
        return is_active(request);
    }
    if ((change != CAIRN_PATH_APPEND && is_refused(journal, path, &error)) ||
        jn_check_debugged_path(journal, path, &error) != CAIRN_OK ||
        cairn_originals_save(journal->directory, path, change, &error) != CAIRN_OK) {
        journal->channel.obstacle = error;
        request->failure = EPERM;
    }
    return is_active(request);
}

static bool may_rename(jn_request *request, const jn_location *from, const jn_location *to)
{
    cairn_journal *journal = request->journal;
    cairn_error error;

    if (is_refused(journal, from->path, &error) || is_refused(journal, to->path, &error) ||
        jn_check_debugged_path(journal, from->path, &error) != CAIRN_OK ||
        jn_check_debugged_path(journal, to->path, &error) != CAIRN_OK ||
        cairn_originals_save_rename(journal->directory, from->path, to->path, &error) != CAIRN_OK) {
        journal->channel.obstacle = error;
        request->failure = EPERM;
    }
    return is_active(request);
}

/* In a script or a step, this precedes may_note. */
static bool claims(jn_request *request, const char *path, jn_claim_mode mode)
{
    cairn_journal *journal = request->journal;
    bool is_fresh = false;

    if (journal->sharing == NULL || path == NULL) {
        return true;
    }
    request->must_wait |= journal->is_holding;
    if (is_active(request)) {
        request->must_wait = !jn_sharing_claim(journal, path, mode, &is_fresh);
        request->failure = is_fresh && !request->must_wait ? ESTALE : 0; /* the call is decoded again */
    }
    return is_active(request);
}

bool jn_is_owners_stream(const cairn_journal *journal, const jn_state *state)
{
    const cairn_journal_options *options = &journal->options;

    return options->is_stream != NULL && options->is_stream(options->context, state->device, state->inode);
}

/* To its owner, a file that is made longer gets an append. */
static void announce_to_stream(const jn_request *request, const jn_state *state, const jn_entry *change)
{
    const cairn_journal_options *options = &request->journal->options;
    cairn_stream_change told = {.device = state->device,
                                .inode = state->inode,
                                .size = state->size,
                                .offset = (change->flags & JN_APPEND) != 0 ? state->size : change->offset,
                                .bytes = jn_min(change->length, jn_copied_bytes(request)),
                                .is_mapping = (change->flags & JN_MAPPED) != 0};
    const bool sets_size = (change->flags & JN_RESIZE) != 0 || (change->flags == JN_WRITE && change->length == 0);

    if (sets_size && told.offset >= told.size) {
        told.bytes = told.offset - told.size;
        told.offset = told.size;
    }
    if (told.bytes > 0 && told.offset <= JN_END) {
        options->before_stream_change(options->context, &told);
    }
}

static bool is_stream(const cairn_journal *journal, const jn_state *state)
{
    for (size_t i = 0; i < 2; i++) {
        if (S_ISREG(journal->streams[i].mode) && journal->streams[i].device == state->device &&
            journal->streams[i].inode == state->inode) {
            return true;
        }
    }
    return false;
}

/* Returns the directory of a path, to be freed, or NULL. */
static char *parent_of(const char *path)
{
    char *parent = jn_copy(path);

    if (parent != NULL) {
        parent[jn_max((size_t)(jn_base(parent) - parent) - 1, 1)] = '\0';
    }
    return parent;
}

/* NFS gives such a name to a removed file until it is closed. */
static bool is_stand_in(const char *path)
{
    return cairn_starts_with(jn_base(path), ".nfs") && strlen(jn_base(path)) == 28;
}

bool jn_rolls_back(const cairn_journal *journal, const jn_location *location)
{
    const char *path = location->path;

    if (cairn_detour_is_taken() || is_stream(journal, &location->state) ||
        jn_is_owners_stream(journal, &location->state)) {
        return false;
    }
    if (path == NULL) {
        return S_ISREG(location->state.mode) && location->state.links > 0;
    }
    for (const char *at = path; at != NULL; at = strchr(at + 1, '/')) {
        if (jn_is_session(at + 1, strcspn(at + 1, "/"))) {
            return false;
        }
    }
    if (path[1] == '\0' || cairn_path_is_within(path, journal->directory) || jn_sharing_owns(journal->sharing, path) ||
        (journal->options.is_exempt != NULL && journal->options.is_exempt(journal->options.context, path)) ||
        (is_stand_in(path) && location->state.links == 1)) {
        return false;
    }
    return jn_kind_above(&journal->disk, path, &(uint64_t){0}) != CAIRN_FS_VIRTUAL;
}

int jn_find_open_file(cairn_journal *journal, const char *link, jn_location *location)
{
    const jn_files *files = &journal->disk.files;
    const int failure = jn_resolve_link(files, link, location);

    for (size_t i = journal->long_paths.count; failure == ENAMETOOLONG && i-- > 0;) {
        const char *path = journal->long_paths.items[i].path;
        jn_state state;

        if (files->look(files->context, path, false, &state) == 0 && state.mode != 0 &&
            state.device == location->state.device && state.inode == location->state.inode) {
            location->path = jn_copy(path);
            break;
        }
    }
    return failure == ENAMETOOLONG ? 0 : failure; /* if it has no path, a hard link can stand for it */
}

static int remember_if_long(cairn_journal *journal, const jn_location *location)
{
    bool is_new = location->path != NULL && strlen(location->path) >= CAIRN_PATH_BYTES - 1;

    for (size_t i = 0; is_new && i < journal->long_paths.count; i++) {
        is_new = strcmp(journal->long_paths.items[i].path, location->path) != 0;
    }
    return !is_new || jn_add_named(&journal->long_paths, location->path, &location->state, false) ? 0 : ENOMEM;
}

static bool claims_change(jn_request *request, const jn_target *target, const jn_entry *change)
{
    if (request->journal->sharing == NULL) {
        return true;
    }
    const jn_known *known = jn_know(&request->journal->recorder, NULL, &target->state, (jn_id){0}, 0);
    const bool appends =
        (change->flags & JN_WRITE) != 0 && ((change->flags & JN_APPEND) != 0 || change->offset >= target->state.size);

    return claims(request, target->path != NULL || known == NULL ? target->path : known->path,
                  appends ? JN_CLAIM_APPEND : JN_CLAIM_WRITE);
}

/* `fd` is -1 if the call names its file by a path. */
static void note_change(jn_request *request, jn_target *target, jn_entry change, int fd)
{
    cairn_journal *journal = request->journal;
    const jn_call *call = request->call;
    const bool is_counted = (change.flags & JN_DIGEST) != 0;
    jn_running running = {.thread = call->number == SYS_io_submit ? 0 : call->thread,
                          .number = call->number,
                          .bytes = change.length,
                          .fd = (change.flags & (JN_POSITION | JN_APPEND)) == JN_POSITION ? fd : -1,
                          .position = change.offset};

    if (!claims_change(request, target, &change) || !may_note(request, target->path)) {
        return;
    }
    const jn_known *named = jn_know(&journal->recorder, NULL, &target->state, (jn_id){0}, 0);
    const char *const path = target->path != NULL || named == NULL ? target->path : named->path;

    if (!may_change(request, path, (change.flags & JN_APPEND) != 0 ? CAIRN_PATH_APPEND : CAIRN_PATH_WRITE)) {
        return;
    }
    if ((change.flags & JN_UNTIMED) == 0) {
        if (target->state.links > 1) {
            announce(request, path, CAIRN_CHANGE_ALIASES, target->state.inode);
        }
        announce(request, path, (change.flags & JN_APPEND) != 0 ? CAIRN_CHANGE_APPENDS : CAIRN_CHANGE_WRITES,
                 target->state.size + change.length);
    }
    if ((change.flags & JN_WRITE) != 0) {
        jn_make_space(journal, &target->state, (change.flags & JN_APPEND) != 0 ? target->state.size : change.offset,
                      jn_min(change.length, jn_copied_bytes(request)));
    }
    jn_track_change(journal, target->path, named, change.flags);
    request->failure = jn_track_other_names(journal, path, &target->state);
    if (request->failure != 0) {
        return;
    }
    named = jn_know(&journal->recorder, NULL, &target->state, (jn_id){0}, 0); /* that may have moved it */
    /* Other calls may just have been found to have returned. The time is needed only after a
     * pause. */
    if (named != NULL && named->is_touched && (target->path != NULL || (named->last.flags & JN_SETTLED) != 0)) {
        const bool with_time = !named->is_remote;
        const uint64_t inode = target->state.inode;

        request->failure = journal->disk.files.look(&journal->disk, target->access, with_time, &target->state);
        request->failure = request->failure == 0 && target->state.inode != inode ? ESTALE : request->failure;
    }
    running.before = journal->counters;
    running.is_counted = is_counted && (journal->waiting == call->thread ||
                                        jn_read_counters(&journal->caller, call->thread, &running.before));
    if (request->failure == 0) {
        request->failure = (change.flags & JN_MAPPED) != 0
                               ? jn_note_mapping(journal, target, change, true, &running.file)
                               : jn_note_change(&journal->recorder, target, change, &running.file);
    }
    if (request->failure == 0 &&
        (!jn_add_running(journal, running) ||
         ((change.flags & JN_MAPPED) != 0 && !jn_table_set(&journal->writable, target->state.inode, 0, 1)))) {
        request->failure = ENOMEM;
    }
}

/* Sets the length of a write, and the digest of its start if that can be read. */
static void read_data(jn_request *request, const jn_data *data, jn_entry *change)
{
    cairn_journal *journal = request->journal;
    const pid_t thread = request->call->thread;
    struct iovec parts[IOV_MAX];
    const size_t count = !data->is_vector ? 1 : data->count <= IOV_MAX ? data->count : 0;
    size_t used = 0;
    bool is_read = true;

    parts[0] = (struct iovec){(void *)data->address, data->count};
    change->length = 0;
    if (data->is_vector && !jn_succeeds(request, jn_peek_vectors(request, data->address, parts, count))) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        const size_t bytes = jn_min(parts[i].iov_len, JN_PAYLOAD_BYTES - used);

        is_read = is_read && (bytes == 0 || jn_peek(&journal->channel, thread, (uint64_t)parts[i].iov_base,
                                                    journal->data + used, bytes) == 0);
        used += bytes;
        change->length = jn_min(change->length + jn_min(parts[i].iov_len, WRITE_MAX), WRITE_MAX);
    }
    if (is_read && request->call->number != SYS_io_submit) {
        change->flags |= JN_DIGEST;
        change->digest = journal->disk.files.digest(journal->data, used);
        jn_describe_long_write(request, parts, change);
    }
}

static bool is_repeated(jn_request *request, jn_target *target, const jn_entry *change, const jn_data *data)
{
    if (request->journal->ahead.count == 0 || (change->flags & JN_APPEND) == 0 || !is_active(request)) {
        return false;
    }
    const jn_known *known = jn_know(&request->journal->recorder, NULL, &target->state, (jn_id){0}, 0);

    return jn_repeat_append(request, target, target->path != NULL || known == NULL ? target->path : known->path, data,
                            change->length);
}

/* Returns whether the file rolls back. Another call may have removed its name since it was opened. */
static bool find_written_file(jn_request *request, const char *link, jn_location *location)
{
    cairn_journal *journal = request->journal;

    if (!jn_succeeds(request, jn_find_open_file(journal, link, location)) || !jn_rolls_back(journal, location)) {
        return false;
    }
    if (location->path != NULL && !is_stand_in(location->path)) {
        return true;
    }
    free(location->path);
    location->path = NULL;
    const int failure = journal->disk.files.look(&journal->disk, link, true, &location->state);

    return failure != ESTALE && jn_succeeds(request, failure) && location->state.links > 0;
}

/* A change needs a turn if its record has the file's path, or its old size or bytes. One io_submit
 * may name any number of files. */
static bool is_change_in_turn(jn_request *request, const jn_location *location, jn_target file, const jn_entry *change)
{
    jn_recorder *recorder = &request->journal->recorder;
    const jn_reading reading = jn_reading_by_change(recorder, &file.state, change);

    if ((location->path == NULL && reading == JN_READING_NONE) || request->call->number == SYS_io_submit) {
        return true;
    }
    const jn_known *known = jn_know(recorder, NULL, &file.state, (jn_id){0}, 0);

    if (file.path == NULL && known != NULL) {
        file.path = known->path;
    }
    return jn_ask_for_file(request, location, &file, reading);
}

void jn_change_descriptor(jn_request *request, int fd, jn_entry change, const jn_data *data)
{
    cairn_journal *journal = request->journal;
    char link[JN_LINK_BYTES];
    jn_location location = {0};
    jn_target target = {.access = jn_link_of(link, request->call->thread, fd)};
    uint64_t position;
    uint64_t flags;
    int failure = fd < 0 ? ENOENT : jn_look_through(link, false, &target.state);
    const jn_known *known = failure == 0 ? jn_knows(&journal->recorder, &target.state) : NULL;

    if (known != NULL && known->unfinished > 0) { /* the size and the position must be read after this */
        jn_close_grants(journal, known);
        jn_finish_calls(journal, false);
        failure = jn_look_through(link, false, &target.state);
    }
    const bool is_of_stream = failure == 0 && jn_is_owners_stream(journal, &target.state);

    if (failure == ESTALE) { /* another host has removed the file */
        return;
    }
    if (!jn_succeeds(request, failure == EACCES ? EPERM : failure) || !S_ISREG(target.state.mode) ||
        (target.state.links == 0 && !is_of_stream) ||
        !jn_succeeds(request, jn_read_position(&journal->caller, request->call->thread, fd, &position, &flags)) ||
        ((flags & O_ACCMODE) == O_RDONLY && (change.flags & JN_UNTIMED) == 0)) {
        return;
    }
    if ((flags & O_APPEND) != 0 && data == NULL && (change.flags & JN_POSITION) != 0) {
        return; /* the kernel copies into no such file; cat tries that first */
    }
    if (is_of_stream || jn_knows_id(&journal->recorder, &target.state) || find_written_file(request, link, &location)) {
        target.path = location.path;
        change.offset = (change.flags & JN_POSITION) != 0 ? position : change.offset;
        if (data != NULL) {
            change.flags |= (flags & O_APPEND) != 0 && !data->ignores_append ? JN_APPEND : 0;
            read_data(request, data, &change);
        } else {
            jn_describe_copy(request, &change);
        }
        if (is_of_stream) {
            announce_to_stream(request, &target.state, &change);
            return;
        }
        const bool is_new = data == NULL || (change.length > 0 && !is_repeated(request, &target, &change, data));

        if (is_new && is_change_in_turn(request, &location, target, &change)) {
            note_change(request, &target, change, fd);
        }
    }
    jn_location_free(&location);
}

/* Whether a path may have failed to resolve because another call is changing one of its names. */
static bool is_transient(int failure)
{
    return failure != 0 && failure != EACCES && failure != EPERM && failure != ESRCH;
}

bool jn_find_location(jn_request *request, const jn_given_path *given, jn_location *location)
{
    const int directory = given->directory;
    const pid_t thread = request->call->thread;
    char text[CAIRN_PATH_BYTES] = "";

    *location = (jn_location){0};
    if (!is_active(request)) {
        return false;
    }
    if (given->address != 0 &&
        !jn_succeeds(request, jn_peek_string(&request->journal->channel, thread, given->address, text))) {
        return false;
    }
    if (text[0] == '\0' && (given->at_flags & AT_EMPTY_PATH) == 0) {
        return false;
    }
    (void)snprintf(request->subject, sizeof request->subject, "%.200s", text);
    const bool follows = (given->at_flags & AT_SYMLINK_NOFOLLOW) == 0;
    const int failure = jn_resolve(&request->journal->disk, thread, directory, text, follows, location);

    /* Only the caller's link leads to its mount namespace, in which a hard link must be made. */
    if (failure == 0 && text[0] == '\0' && directory >= 0) {
        (void)jn_link_of(location->link, thread, directory);
    }
    if (failure == ENAMETOOLONG && S_ISREG(location->state.mode) && text[0] == '\0') {
        return jn_succeeds(request,
                           jn_find_open_file(request->journal, jn_link_of(text, thread, directory), location)) &&
               location->path != NULL;
    }
    request->is_unresolved = text[0] != '\0' && is_transient(failure);
    return jn_succeeds(request, failure);
}

static bool is_named(const jn_request *request, const jn_location *location)
{
    return location->path != NULL && jn_rolls_back(request->journal, location);
}

/* Spares the entries and syncs of calls that fail, as when Python tries to cache a module in
 * /usr. */
static bool is_writable(const char *path)
{
    return path == NULL || access(path, W_OK) == 0 || (errno != EACCES && errno != EROFS);
}

static bool may_create(cairn_journal *journal, const jn_location *location)
{
    if (jn_know(&journal->recorder, NULL, &location->directory, (jn_id){0}, 0) != NULL) {
        return true;
    }
    char *parent = parent_of(location->path);
    const bool may = is_writable(parent);

    free(parent);
    return may;
}

bool jn_is_in_turn(jn_request *request, const jn_intent *intent)
{
    for (size_t i = 0; i < JN_NAMES_MAX; i++) {
        const jn_location *location = intent->locations[i];

        if (location == NULL || !is_named(request, location)) {
            continue;
        }
        if (location->state.mode == 0 && !may_create(request->journal, location)) {
            return false;
        }
        return jn_ask_for_turn(request, intent);
    }
    return true;
}

static void announce_read(const jn_request *request, int directory, const char *text)
{
    const cairn_journal_options *options = &request->journal->options;
    char link[JN_LINK_BYTES];
    char path[CAIRN_PATH_BYTES] = "";
    char outside[CAIRN_PATH_BYTES];
    const ssize_t length =
        text[0] != '/' ? readlink(jn_link_of(link, request->call->thread, directory), path, sizeof path) : 0;

    if (length < 0 ||
        cairn_path_format(path, NULL, "%.*s%s%s", (int)length, path, length > 0 ? "/" : "", text) != CAIRN_OK) {
        return;
    }
    if (cairn_holder_at(cairn_proc_path(outside, request->call->thread, "ns/mnt")) == 0) {
        options->before_read(options->context, path);
    } else if (cairn_mount_find_outside(request->call->thread, path, outside)) {
        options->before_read(options->context, outside);
    }
}

/* A read that cannot be examined costs no snapshot. */
void jn_read_path(jn_request *request, const jn_given_path *given)
{
    cairn_journal *journal = request->journal;
    const pid_t thread = request->call->thread;
    char text[CAIRN_PATH_BYTES];
    jn_location location = {0};

    if (journal->sharing == NULL || jn_peek_string(&journal->channel, thread, given->address, text) != 0) {
        return;
    }
    const bool is_data = jn_may_claim_read(journal->sharing, text);

    if (journal->options.before_open != NULL) {
        journal->options.before_open(journal->options.context, text);
    }
    if (journal->options.before_read != NULL && is_data) {
        announce_read(request, given->directory, text);
    }
    if (!journal->sharing->is_alone && is_active(request) && is_data &&
        jn_resolve(&journal->disk, thread, given->directory, text, true, &location) == 0 &&
        S_ISREG(location.state.mode) && is_named(request, &location) &&
        jn_claims_read(journal->sharing, location.path)) {
        (void)claims(request, location.path, JN_CLAIM_READ);
    }
    jn_before_fifo(request, &location);
    jn_location_free(&location);
}

void jn_change_location(jn_request *request, const jn_location *location, jn_entry change)
{
    jn_target target = {location->path, location->link[0] != '\0' ? location->link : location->path, location->state};

    if (jn_is_owners_stream(request->journal, &location->state)) {
        announce_to_stream(request, &location->state, &change);
    }
    if (S_ISREG(location->state.mode) && jn_rolls_back(request->journal, location) &&
        ((change.flags & JN_UNTIMED) != 0 || is_writable(location->path))) {
        note_change(request, &target, change, -1);
    }
}

static bool may_write_name(jn_request *request, const char *path, cairn_path_change change)
{
    if (!claims(request, path, JN_CLAIM_WRITE)) {
        return false;
    }
    if (!may_note(request, path)) {
        return false;
    }
    return may_change(request, path, change);
}

void jn_create_location(jn_request *request, const jn_location *location, jn_creation creation)
{
    if (location->state.mode != 0 || !request->has_turn) {
        return;
    }
    cairn_journal *journal = request->journal;

    if (!may_write_name(request, location->path, CAIRN_PATH_WRITE)) {
        return;
    }
    request->failure = jn_note_create(&journal->recorder, SPOT(location), &creation);
    if (request->failure == 0) {
        request->failure = jn_confirm_create(&journal->recorder, location->path, &creation);
    }
    if (request->failure == ESTALE) {
        return;
    }
    announce(request, location->path, CAIRN_CHANGE_CREATES, 0);
    const bool is_temporary =
        jn_track(journal, location->path, JN_USAGE_CHANGES | (creation.truncates ? JN_USAGE_REWRITES : 0));

    if (request->failure != 0) {
        return;
    }
    jn_expect_creation(request, &creation, is_temporary);
    if (is_temporary) {
        jn_begin_creation(journal, location->path);
    }
}

void jn_mkdir_location(jn_request *request, const jn_location *location)
{
    if (jn_repeat_mkdir(request, location)) {
        return;
    }
    if (S_ISDIR(location->state.mode) && location->path != NULL) {
        jn_announce_use(request->journal, location->path);
    }
    jn_create_location(request, location, (jn_creation){.type = S_IFDIR});
}

void jn_open_location(jn_request *request, const jn_location *location, uint64_t flags)
{
    if (request->journal->options.before_open != NULL && location->path != NULL) {
        request->journal->options.before_open(request->journal->options.context, location->path);
    }
    (void)jn_succeeds(request, remember_if_long(request->journal, location));
    /* The descriptor would lead to a removed file if another part undid its creation. */
    if (request->journal->sharing != NULL && S_ISREG(location->state.mode) && (flags & O_TRUNC) == 0 &&
        is_named(request, location) && claims(request, location->path, JN_CLAIM_PATH) &&
        (flags & O_ACCMODE) != O_WRONLY) {
        (void)claims(request, location->path, JN_CLAIM_READ);
    }
    if ((flags & O_APPEND) != 0 && (location->state.mode == 0 || S_ISREG(location->state.mode)) &&
        is_named(request, location)) {
        (void)jn_track(request->journal, location->path, JN_USAGE_APPENDS);
    }
    const bool is_exclusive = (flags & (O_CREAT | O_EXCL)) == (O_CREAT | O_EXCL);
    const bool appends = (flags & O_APPEND) != 0 && !is_exclusive;

    if (S_ISREG(location->state.mode) && location->path != NULL) {
        jn_review_known(&request->journal->recorder, location->path, &location->state);
        jn_announce_open(request->journal, location, flags);
    }
    if ((flags & O_CREAT) != 0) {
        jn_create_location(request, location,
                           (jn_creation){.type = S_IFREG,
                                         .truncates = (flags & O_TRUNC) != 0,
                                         .appends = appends,
                                         .is_exclusive = is_exclusive});
    }
    if ((flags & O_TRUNC) != 0 && !is_exclusive && !jn_refuse_truncation(request, location)) {
        jn_change_location(request, location, (jn_entry){.flags = JN_RESIZE, .length = JN_END});
    }
}

void jn_remove_location(jn_request *request, const jn_location *location)
{
    if (location->state.mode != 0 && location->link[0] == '\0' && is_named(request, location) &&
        may_write_name(request, location->path, CAIRN_PATH_REMOVE)) {
        announce(request, location->path, S_ISDIR(location->state.mode) ? CAIRN_CHANGE_PRUNES : CAIRN_CHANGE_REMOVES,
                 0);
        jn_count_names(request->journal, &location->state, false);
        (void)jn_track(request->journal, location->path, JN_USAGE_REMOVES);
        request->failure = jn_note_remove(&request->journal->recorder, SPOT(location));
        if (request->failure == 0) {
            jn_follow_removal(request->journal, &location->state);
        }
    }
}

static void follow_rename(cairn_journal *journal, const jn_location *from, const jn_location *to, bool exchanges)
{
    if (to->state.mode != 0 && (to->state.device != from->state.device || to->state.inode == from->state.inode)) {
        return; /* the call fails, or does nothing */
    }
    if (to->state.mode != 0 && exchanges) {
        jn_follow_name(journal, &to->state, NULL, from->path);
    } else if (to->state.mode != 0) {
        jn_follow_removal(journal, &to->state);
    }
    jn_end_use(journal, from);
    jn_follow_name(journal, &from->state, from->path, to->path);
}

/* Another part may have the node open, or a file below it. */
static bool announce_move(jn_request *request, const jn_location *from, const jn_location *to)
{
    if (from->path != NULL) {
        request->failure = jn_note_move(request->journal, from->path, to->path, S_ISDIR(from->state.mode));
    }
    return request->failure == 0;
}

void jn_rename_location(jn_request *request, const jn_location *from, const jn_location *to, uint64_t flags)
{
    if (from->state.mode == 0 || from->link[0] != '\0' || to->link[0] != '\0' ||
        ((flags & RENAME_NOREPLACE) != 0 && to->state.mode != 0) ||
        !(is_named(request, from) || is_named(request, to))) {
        return;
    }
    if (jn_succeeds(request, remember_if_long(request->journal, to)) && claims(request, from->path, JN_CLAIM_WRITE) &&
        claims(request, to->path, JN_CLAIM_WRITE) && may_note(request, from->path) && may_rename(request, from, to) &&
        announce_move(request, from, to) &&
        ((flags & RENAME_EXCHANGE) == 0 || (may_rename(request, to, from) && announce_move(request, to, from)))) {
        announce_rename(request, from, to, (flags & RENAME_EXCHANGE) != 0);
        request->failure = jn_track_rename(request->journal, from, to, (flags & RENAME_EXCHANGE) != 0);
        if (request->failure != 0) {
            return;
        }
        if ((flags & RENAME_EXCHANGE) == 0) {
            jn_count_names(request->journal, &to->state, false);
        }
        request->failure =
            jn_note_rename(&request->journal->recorder, SPOT(from), SPOT(to), (flags & RENAME_EXCHANGE) != 0);
        if (request->failure == 0) {
            follow_rename(request->journal, from, to, (flags & RENAME_EXCHANGE) != 0);
            jn_make_movable(request, from, to);
        }
    }
}

void jn_link_location(jn_request *request, const jn_location *from, const jn_location *to)
{
    if (from->state.mode != 0 && to->state.mode == 0 && is_named(request, to) &&
        claims(request, from->path, JN_CLAIM_READ) && claims(request, to->path, JN_CLAIM_WRITE) &&
        may_note(request, to->path) && may_change(request, from->path, CAIRN_PATH_WRITE) &&
        may_change(request, to->path, CAIRN_PATH_WRITE) && announce_move(request, from, to)) {
        jn_state state = from->state;

        if (from->path != NULL || jn_succeeds(request, jn_look_through(from->link, true, &state))) {
            announce(request, from->path, CAIRN_CHANGE_LINKS, 0);
            announce(request, to->path, CAIRN_CHANGE_CREATES, 0);
            (void)jn_track(request->journal, to->path, JN_USAGE_CHANGES);
            if (from->path != NULL && jn_is_from_image(request->journal, from->path)) { /* a restore must link both */
                (void)jn_track(request->journal, from->path, JN_USAGE_CHANGES);
            }
            jn_count_names(request->journal, &state, true);
            if (state.links == 0) { /* it may have been mapped unseen */
                (void)jn_table_set(&request->journal->writable, state.inode, 0, 1);
            }
            request->failure = jn_track_new_name(request->journal, from, to, true);
            if (request->failure == 0) {
                request->failure = jn_note_link(&request->journal->recorder, from->path, &state, to->path);
            }
            jn_follow_name(request->journal, &state, NULL, to->path);
        }
    }
}

void jn_chmod_location(jn_request *request, const jn_location *location)
{
    if (location->state.mode != 0 && !S_ISLNK(location->state.mode) && is_named(request, location) &&
        may_write_name(request, location->path, CAIRN_PATH_WRITE)) {
        announce(request, location->path, CAIRN_CHANGE_SETS_MODE, 0);
        if (S_ISDIR(location->state.mode)) {
            jn_warn_of_directory_mode(request->journal, location->path);
        }
        (void)jn_track(request->journal, location->path, JN_USAGE_CHANGES);
        request->failure = jn_track_other_names(request->journal, location->path, &location->state);
        if (request->failure == 0) {
            request->failure = jn_note_mode(&request->journal->recorder, location->path);
        }
    }
}
