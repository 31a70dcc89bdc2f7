/* Decides whether a call concerns a file that rolls back, and describes a change of its contents to
 * the recorder (core/recorder.h), which makes the entries. names.c does that for changes of names.
 *
 * A call such as write(3, data, 100) does not say what it will change. So this file asks /proc for
 * the file, the position and the flags of descriptor 3, and reads the data for a digest. It needs
 * the file's path only if the recorder does not know the file yet. The change then has to pass the
 * steps of changes.h, and counts as running until the call has returned (running.c).
 *
 * The *owner* is the code that has opened the journal, usually the companion. It hears of each
 * change through the callbacks in cairn_journal_options. A *stream* is a file that gets the job's
 * output. It does not roll back here, so its changes are only passed on to the owner.
 * journal->sharing is NULL except in a job script and its steps. */
#include "transparent/journal/changes.h"

#include "foundation/base/text.h"
#include "foundation/os/detour.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/input_files/places.h"
#include "transparent/journal/copies.h"
#include "transparent/journal/doubts.h"
#include "transparent/journal/intercept/memory.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/uio.h>
#include <unistd.h>

#define WRITE_MAX (INT32_MAX & -CAIRN_PAGE_BYTES) /* the kernel writes no more at once */

/* Whether the recording of the call goes on. */
static bool is_active(const jn_request *request)
{
    return request->failure == 0 && !request->must_wait;
}

/* ---------------------------------------------------------------- before a record */

/* The errors in `fails_too` will also fail the program's call, which then needs no record. */
bool jn_succeeds(jn_request *request, int failure)
{
    const bool fails_too = failure == ENOENT || failure == ENOTDIR || failure == EACCES || failure == ELOOP ||
                           failure == EFAULT || failure == ESRCH;

    if (request->failure == 0 && !fails_too) {
        request->failure = failure;
    }
    return failure == 0;
}

/* The call will run without a record. The files then cannot roll back to earlier snapshots, but
 * later ones can still be taken. */
void jn_leave_undecoded(jn_request *request, const char *kind)
{
    request->failure = ENOTSUP;
    request->undecoded = kind;
}

/* The journal is *holding* from a cut until its release, and the call must wait then. The first
 * call of each thread in a segment also records its process, which an undo must end before it
 * changes any file (writers.c). */
bool jn_may_note(jn_request *request, const char *path)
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

void jn_announce_change(const jn_request *request, const char *path, cairn_change_kind kind, uint64_t end)
{
    const cairn_journal_options *options = &request->journal->options;

    if (options->before_change != NULL && path != NULL) {
        options->before_change(options->context, path, kind, end);
    }
}

static bool is_refused(const cairn_journal *journal, const char *path, cairn_error *error)
{
    const cairn_journal_options *options = &journal->options;

    return options->check_change != NULL && options->check_change(options->context, path, error) != CAIRN_OK;
}

/* A call runs only if the owner of the journal allows it, and if it stays within the copy that
 * `cairn debug` runs. `cairn rehearse` must first have saved what is at the path. Otherwise the
 * reason becomes the channel's `obstacle`, and serve.c halts the journal. */
bool jn_may_change(jn_request *request, const char *path, cairn_path_change change)
{
    cairn_journal *journal = request->journal;
    cairn_error error;

    if (path == NULL) {
        return is_active(request);
    }
    const bool is_forbidden = (change != CAIRN_PATH_APPEND && is_refused(journal, path, &error)) ||
                              jn_check_debugged_path(journal, path, &error) != CAIRN_OK;

    if (is_forbidden || cairn_originals_save(journal->directory, path, change, &error) != CAIRN_OK) {
        journal->channel.obstacle = error;
        request->failure = EPERM;
    }
    return is_active(request);
}

bool jn_may_rename(jn_request *request, const jn_location *from, const jn_location *to)
{
    cairn_journal *journal = request->journal;
    cairn_error error;
    const bool is_forbidden = is_refused(journal, from->path, &error) || is_refused(journal, to->path, &error) ||
                              jn_check_debugged_path(journal, from->path, &error) != CAIRN_OK ||
                              jn_check_debugged_path(journal, to->path, &error) != CAIRN_OK;

    if (is_forbidden || cairn_originals_save_rename(journal->directory, from->path, to->path, &error) != CAIRN_OK) {
        journal->channel.obstacle = error;
        request->failure = EPERM;
    }
    return is_active(request);
}

bool jn_claims(jn_request *request, const char *path, jn_claim_mode mode)
{
    cairn_journal *journal = request->journal;
    bool is_fresh = false;

    if (journal->sharing == NULL || path == NULL) {
        return true;
    }
    request->must_wait |= journal->is_holding;
    if (is_active(request)) {
        request->must_wait = !jn_sharing_claim(journal, path, mode, &is_fresh);
        /* If the claim is new, another part may have changed the file since the journal's look.
         * ESTALE has the call decoded again. */
        request->failure = is_fresh && !request->must_wait ? ESTALE : 0;
    }
    return is_active(request);
}

/* ---------------------------------------------------------------- what rolls back */

bool jn_is_owners_stream(const cairn_journal *journal, const jn_state *state)
{
    const cairn_journal_options *options = &journal->options;

    return options->is_stream != NULL && options->is_stream(options->context, state->device, state->inode);
}

/* A call that only makes a stream longer is reported as an append of the new bytes. */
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

/* Whether the file is the standard output or error of the journal's process. */
static bool is_own_output(const cairn_journal *journal, const jn_state *state)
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

/* NFS renames a file that is removed while it is open to ".nfs" and 24 digits. */
static bool is_stand_in(const char *path)
{
    return cairn_starts_with(jn_base(path), ".nfs") && strlen(jn_base(path)) == 28;
}

/* Whether the path belongs to Cairn itself, or the owner has exempted it. */
static bool is_exempt(const cairn_journal *journal, const char *path)
{
    const cairn_journal_options *options = &journal->options;

    if (cairn_path_is_within(path, journal->directory) || jn_sharing_owns(journal->sharing, path)) {
        return true;
    }
    return options->is_exempt != NULL && options->is_exempt(options->context, path);
}

/* Nothing rolls back once the run has lost DIR, and has taken the *detour* to a substitute. */
bool jn_rolls_back(const cairn_journal *journal, const jn_location *location)
{
    const char *path = location->path;

    if (cairn_detour_is_taken() || is_own_output(journal, &location->state) ||
        jn_is_owners_stream(journal, &location->state)) {
        return false;
    }
    if (path == NULL) {
        return S_ISREG(location->state.mode) && location->state.links > 0;
    }
    if (cairn_place_is_in_session(path) || path[1] == '\0' || is_exempt(journal, path)) {
        return false;
    }
    if (is_stand_in(path) && location->state.links == 1) {
        return false;
    }
    return jn_kind_above(&journal->disk, path, &(uint64_t){0}) != CAIRN_FS_VIRTUAL;
}

/* ---------------------------------------------------------------- changes of contents */

/* /proc cannot name a file whose path is longer than a page, so names.c remembers such paths. */
int jn_find_open_file(cairn_journal *journal, const char *link, jn_location *location)
{
    const jn_files *files = &journal->disk.files;
    const int failure = jn_resolve_link(files, link, location);

    for (size_t i = journal->long_paths.count; failure == ENAMETOOLONG && i-- > 0;) {
        const char *path = journal->long_paths.items[i].path;
        jn_state state;

        if (files->look(files->context, path, false, &state) == 0 && jn_is_at_location(&state, location)) {
            location->path = jn_copy(path);
            break;
        }
    }
    /* A file without a path can still be recorded, since a hard link can stand for it. */
    return failure == ENAMETOOLONG ? 0 : failure;
}

/* Returns what the recorder knows of the file, or NULL. */
static const jn_known *find_known(cairn_journal *journal, const jn_state *state)
{
    return jn_know(&journal->recorder, NULL, state, (jn_id){0}, 0);
}

/* The path of a descriptor is not looked up if the recorder has one. */
static const char *path_of(const jn_target *target, const jn_known *known)
{
    return target->path != NULL || known == NULL ? target->path : known->path;
}

/* Step 1 of changes.h. Any write at the file's end is claimed as an append. */
static bool claims_change(jn_request *request, const jn_target *target, const jn_entry *change)
{
    if (request->journal->sharing == NULL) {
        return true;
    }
    const jn_known *known = find_known(request->journal, &target->state);
    const bool appends =
        (change->flags & JN_WRITE) != 0 && ((change->flags & JN_APPEND) != 0 || change->offset >= target->state.size);

    return jn_claims(request, path_of(target, known), appends ? JN_CLAIM_APPEND : JN_CLAIM_WRITE);
}

static void announce_contents(const jn_request *request, const char *path, const jn_state *state,
                              const jn_entry *change)
{
    const cairn_change_kind kind = (change->flags & JN_APPEND) != 0 ? CAIRN_CHANGE_APPENDS : CAIRN_CHANGE_WRITES;

    if ((change->flags & JN_UNTIMED) != 0) { /* the call sets only the time */
        jn_announce_change(request, path, CAIRN_CHANGE_SETS_MODE, 0);
        return;
    }
    if (state->links > 1) {
        jn_announce_change(request, path, CAIRN_CHANGE_ALIASES, state->inode);
    }
    jn_announce_change(request, path, kind, state->size + change->length);
}

/* Renews target->state, since jn_may_note may just have found that other calls on the file have
 * returned. A file that the rank has not changed since the cut (`is_touched`) is passed over. So is
 * one that is named by its descriptor, unless its last entry is settled: only then does the
 * recorder compare the time. Returns 0 or an errno. */
static int look_again(cairn_journal *journal, jn_target *target)
{
    const jn_known *known = find_known(journal, &target->state);
    const uint64_t inode = target->state.inode;

    if (known == NULL || !known->is_touched) {
        return 0;
    }
    if (target->path == NULL && (known->last.flags & JN_SETTLED) == 0) {
        return 0;
    }
    const bool with_time = !known->is_remote;
    const int failure = journal->disk.files.look(&journal->disk, target->access, with_time, &target->state);

    return failure == 0 && target->state.inode != inode ? ESTALE : failure;
}

/* Makes the entry, and lists the call as running. Returns 0 or an errno. */
static int record_change(cairn_journal *journal, jn_target *target, jn_entry change, jn_running *running)
{
    const bool maps = (change.flags & JN_MAPPED) != 0;
    const int failure = maps ? jn_note_mapping(journal, target, change, true, &running->file)
                             : jn_note_change(&journal->recorder, target, change, &running->file);

    if (failure != 0) {
        return failure;
    }
    if (!jn_add_running(journal, *running)) {
        return ENOMEM;
    }
    return !maps || jn_table_set(&journal->writable, target->state.inode, 0, 1) ? 0 : ENOMEM;
}

/* Takes the steps of changes.h, and records the change. jn_track_* tell temporary/ which files the
 * next snapshot must copy. `fd` is -1 if the call names its file by a path. */
static void note_change(jn_request *request, jn_target *target, jn_entry change, int fd)
{
    cairn_journal *journal = request->journal;
    const jn_call *call = request->call;
    const bool appends = (change.flags & JN_APPEND) != 0;
    const bool has_digest = (change.flags & JN_DIGEST) != 0;
    jn_running running = {.thread = call->number == SYS_io_submit ? 0 : call->thread,
                          .number = call->number,
                          .bytes = change.length,
                          .fd = (change.flags & JN_POSITION) != 0 && !appends ? fd : -1,
                          .position = change.offset};

    if (!claims_change(request, target, &change) || !jn_may_note(request, target->path)) {
        return;
    }
    const jn_known *known = find_known(journal, &target->state);
    const char *const path = path_of(target, known);

    if (!jn_may_change(request, path, appends ? CAIRN_PATH_APPEND : CAIRN_PATH_WRITE)) {
        return;
    }
    announce_contents(request, path, &target->state, &change);
    if ((change.flags & JN_WRITE) != 0) {
        jn_make_space(journal, &target->state, appends ? target->state.size : change.offset,
                      jn_min(change.length, jn_copied_bytes(request)));
    }
    jn_track_change(journal, target->path, known, change.flags);
    /* `known` is not valid after this. */
    request->failure = jn_track_other_names(journal, path, &target->state);
    if (request->failure != 0) {
        return;
    }
    request->failure = look_again(journal, target);
    /* The thread's counters will show whether the write has succeeded entirely. */
    running.before = journal->counters;
    running.is_counted = has_digest && (journal->waiting == call->thread ||
                                        jn_read_counters(&journal->caller, call->thread, &running.before));
    if (request->failure == 0) {
        request->failure = record_change(journal, target, change, &running);
    }
}

/* Sets the length of a write, and the digest of its start if that can be read. */
static void read_data(jn_request *request, const jn_data *data, jn_entry *change)
{
    cairn_journal *journal = request->journal;
    const pid_t thread = request->call->thread;
    struct iovec parts[IOV_MAX];
    const size_t vectors = data->count <= IOV_MAX ? data->count : 0; /* the kernel refuses more */
    const size_t count = data->is_vector ? vectors : 1;
    size_t used = 0;
    bool is_read = true;

    parts[0] = (struct iovec){(void *)data->address, data->count};
    change->length = 0;
    if (data->is_vector && !jn_succeeds(request, jn_peek_vectors(request, data->address, parts, count))) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        const size_t bytes = jn_min(parts[i].iov_len, JN_PAYLOAD_BYTES - used);

        if (is_read && bytes > 0) {
            is_read = jn_peek(&journal->channel, thread, (uint64_t)parts[i].iov_base, journal->data + used, bytes) == 0;
        }
        used += bytes;
        change->length = jn_min(change->length + jn_min(parts[i].iov_len, WRITE_MAX), WRITE_MAX);
    }
    if (is_read && request->call->number != SYS_io_submit) {
        change->flags |= JN_DIGEST;
        change->digest = journal->disk.files.digest(journal->data, used);
        jn_describe_long_write(request, parts, change);
    }
}

/* Returns true if the write is an append that a rollback has left in the file, and needs no
 * record. */
static bool is_repeated(jn_request *request, jn_target *target, const jn_entry *change, const jn_data *data)
{
    if (request->journal->ahead.count == 0 || (change->flags & JN_APPEND) == 0 || !is_active(request)) {
        return false;
    }
    const jn_known *known = find_known(request->journal, &target->state);

    return jn_repeat_append(request, target, path_of(target, known), data, change->length);
}

/* Finds the location of a descriptor, and returns whether its file rolls back. The path stays NULL
 * if another call has removed the name since the file was opened. */
static bool find_written_file(jn_request *request, const char *link, jn_location *location)
{
    cairn_journal *journal = request->journal;

    if (!jn_succeeds(request, jn_find_open_file(journal, link, location))) {
        return false;
    }
    if (!jn_rolls_back(journal, location)) {
        jn_mark_if_log(journal, location->path);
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
 * may name any number of files. It therefore takes none. JN_READING_NONE means that the record
 * reads neither size nor bytes. */
static bool is_change_in_turn(jn_request *request, const jn_location *location, jn_target file, const jn_entry *change)
{
    jn_recorder *recorder = &request->journal->recorder;
    const jn_reading reading = jn_reading_by_change(recorder, &file.state, change);

    if ((location->path == NULL && reading == JN_READING_NONE) || request->call->number == SYS_io_submit) {
        return true;
    }
    file.path = path_of(&file, find_known(request->journal, &file.state));
    return jn_ask_for_file(request, location, &file, reading);
}

/* Examines the file of a descriptor once the rank's earlier writes to it are finished, as far as
 * they have returned. Its size and its position must be read after that. Returns 0 or an errno. */
static int look_after_writes(cairn_journal *journal, const char *link, jn_state *state)
{
    const int failure = jn_look_through(link, false, state);
    const jn_known *known = failure == 0 ? jn_knows(&journal->recorder, state) : NULL;

    if (known == NULL || known->unfinished == 0) {
        return failure;
    }
    jn_close_grants(journal, known);
    jn_finish_calls(journal, false);
    return jn_look_through(link, false, state);
}

/* Whether the kernel refuses the change on a descriptor that was opened with these flags. */
static bool is_bound_to_fail(const jn_entry *change, const jn_data *data, uint64_t flags)
{
    const bool is_copy = data == NULL && (change->flags & JN_POSITION) != 0;

    if ((flags & O_ACCMODE) == O_RDONLY && (change->flags & JN_UNTIMED) == 0) {
        return true;
    }
    return is_copy && (flags & O_APPEND) != 0; /* cat tries that first */
}

void jn_change_descriptor(jn_request *request, int fd, jn_entry change, const jn_data *data)
{
    cairn_journal *journal = request->journal;
    char link[JN_LINK_BYTES];
    jn_target target = {.access = jn_link_of(link, request->call->thread, fd)};
    uint64_t position;
    uint64_t flags;
    const int failure = fd < 0 ? ENOENT : look_after_writes(journal, link, &target.state);
    const bool is_stream = failure == 0 && jn_is_owners_stream(journal, &target.state);

    if (failure == ESTALE) { /* another host has removed the file */
        return;
    }
    /* EACCES means that /proc hides the caller, and not that its call will fail. */
    if (!jn_succeeds(request, failure == EACCES ? EPERM : failure)) {
        return;
    }
    if (!S_ISREG(target.state.mode) || (target.state.links == 0 && !is_stream)) {
        return;
    }
    if (!jn_succeeds(request, jn_read_position(&journal->caller, request->call->thread, fd, &position, &flags)) ||
        is_bound_to_fail(&change, data, flags)) {
        return;
    }
    JN_SCOPED_LOCATION(location);

    if (!is_stream && !jn_knows_id(&journal->recorder, &target.state) && !find_written_file(request, link, &location)) {
        return;
    }
    target.path = location.path;
    change.offset = (change.flags & JN_POSITION) != 0 ? position : change.offset;
    if (data != NULL) {
        change.flags |= (flags & O_APPEND) != 0 && !data->ignores_append ? JN_APPEND : 0;
        read_data(request, data, &change);
    } else {
        jn_describe_copy(request, &change);
    }
    if (is_stream) {
        announce_to_stream(request, &target.state, &change);
        return;
    }
    const bool is_new = data == NULL || (change.length > 0 && !is_repeated(request, &target, &change, data));

    if (is_new && is_change_in_turn(request, &location, target, &change)) {
        note_change(request, &target, change, fd);
    }
}

/* ---------------------------------------------------------------- calls with a path */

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

bool jn_name_rolls_back(const jn_request *request, const jn_location *location)
{
    return location->path != NULL && jn_rolls_back(request->journal, location);
}

/* Spares the entries and syncs of calls that fail, as when Python tries to cache a module in /usr.
 * The result is false only if the permissions or the mount forbid the change. */
static bool is_writable(const char *path)
{
    return path == NULL || access(path, W_OK) == 0 || (errno != EACCES && errno != EROFS);
}

static bool may_create(cairn_journal *journal, const jn_location *location)
{
    if (find_known(journal, &location->directory) != NULL) {
        return true;
    }
    char *parent = parent_of(location->path);
    const bool may = is_writable(parent);

    free(parent);
    return may;
}

/* One name that rolls back is enough for the call to need its turn. */
bool jn_is_in_turn(jn_request *request, const jn_intent *intent)
{
    for (size_t i = 0; i < JN_NAMES_MAX; i++) {
        const jn_location *location = intent->locations[i];

        if (location == NULL || !jn_name_rolls_back(request, location)) {
            continue;
        }
        if (location->state.mode == 0 && !may_create(request->journal, location)) {
            return false;
        }
        return jn_ask_for_turn(request, intent);
    }
    return true;
}

/* A read needs no entry, so a path that cannot be examined is no failure of the request. */
void jn_read_path(jn_request *request, const jn_given_path *given)
{
    cairn_journal *journal = request->journal;
    const pid_t thread = request->call->thread;
    char text[CAIRN_PATH_BYTES];
    jn_location location = {0};

    request->read = *given;
    if (journal->sharing == NULL || jn_peek_string(&journal->channel, thread, given->address, text) != 0) {
        return;
    }
    if (journal->options.before_open != NULL) {
        journal->options.before_open(journal->options.context, text);
    }
    /* A script that had no running step at its last cut *is alone*, and claims nothing. */
    const bool may_claim = !journal->sharing->is_alone && is_active(request) && !jn_is_software(journal->sharing, text);
    const bool is_file = may_claim &&
                         jn_resolve(&journal->disk, thread, given->directory, text, true, &location) == 0 &&
                         S_ISREG(location.state.mode);

    if (is_file && jn_name_rolls_back(request, &location) && jn_claims_read(journal->sharing, location.path)) {
        (void)jn_claims(request, location.path, JN_CLAIM_READ);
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
    if (!S_ISREG(location->state.mode) || !jn_rolls_back(request->journal, location)) {
        return;
    }
    if ((change.flags & JN_UNTIMED) != 0 || is_writable(location->path)) {
        note_change(request, &target, change, -1);
    }
}
