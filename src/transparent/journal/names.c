/* Records the calls that open a file, that make, remove or move a name, or that set a mode or an
 * attribute. paths.c has resolved their paths into locations, and has waited for their turn
 * (turns.h), so what a location says is still true when the kernel makes the call.
 *
 * Each function first leaves out the calls that will fail, or whose name does not roll back. It
 * then takes the steps of changes.h, and lets the recorder make the entries (core/note_names.c).
 * Other files follow names too, and are told here: temporary/ through jn_track, deleted.c through
 * jn_count_names, and sync.c through jn_follow_name and jn_follow_removal.
 *
 * jn_announce_change tells the journal's owner. jn_announce_use, jn_announce_open and jn_end_use
 * follow what this job shares with others (neighbours.c). jn_repeat_mkdir and jn_refuse_truncation
 * take over a call whose effect a rollback has left in place (repeats.c). */
#include "foundation/os/host/attributes.h"
#include "transparent/journal/changes.h"
#include "transparent/journal/claims/moves.h"
#include "transparent/journal/open_moves.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>

#define SPOT(location) (&(jn_spot){(location)->path, (location)->state, (location)->directory})

/* Remembers a path that is too long for /proc, for jn_find_open_file. Returns 0 or an errno. */
static int remember_if_long(cairn_journal *journal, const jn_location *location)
{
    if (location->path == NULL || strlen(location->path) < CAIRN_PATH_BYTES - 1) {
        return 0;
    }
    for (size_t i = 0; i < journal->long_paths.count; i++) {
        if (strcmp(journal->long_paths.items[i].path, location->path) == 0) {
            return 0;
        }
    }
    return jn_add_named(&journal->long_paths, location->path, &location->state, false) ? 0 : ENOMEM;
}

/* Whether the location is a name that exists. A path like /proc/self/fd/3 leads to none. */
static bool is_existing_name(const jn_location *location)
{
    return location->state.mode != 0 && location->link[0] == '\0';
}

/* Takes steps 1 to 3 of changes.h. */
static bool may_write_name(jn_request *request, const char *path, cairn_path_change change)
{
    if (!jn_claims(request, path, JN_CLAIM_WRITE)) {
        return false;
    }
    if (!jn_may_note(request, path)) {
        return false;
    }
    return jn_may_change(request, path, change);
}

/* A call has a turn only if its name rolls back. jn_confirm_create syncs the entry, and returns
 * ESTALE if another job has taken the name meanwhile. turns.c records the new node later. */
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
    if (request->failure == ESTALE) { /* the call is decoded again */
        return;
    }
    jn_announce_change(request, location->path, CAIRN_CHANGE_CREATES, 0);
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
        jn_announce_use(request->journal, location);
    }
    jn_create_location(request, location, (jn_creation){.type = S_IFDIR});
}

/* In a job script or a step, claims an existing file that is opened without O_TRUNC. The descriptor
 * would lead to a removed file if another part undid its creation. */
static void claim_opened(jn_request *request, const jn_location *location, uint64_t flags)
{
    const bool keeps_contents = S_ISREG(location->state.mode) && (flags & O_TRUNC) == 0;

    if (request->journal->sharing == NULL || !keeps_contents || !jn_name_rolls_back(request, location)) {
        return;
    }
    if (jn_claims(request, location->path, JN_CLAIM_PATH) && (flags & O_ACCMODE) != O_WRONLY) {
        (void)jn_claims(request, location->path, JN_CLAIM_READ);
    }
}

void jn_open_location(jn_request *request, const jn_location *location, uint64_t flags)
{
    cairn_journal *journal = request->journal;
    const bool is_file = S_ISREG(location->state.mode);
    const bool will_be_file = is_file || location->state.mode == 0;
    const bool is_exclusive = (flags & (O_CREAT | O_EXCL)) == (O_CREAT | O_EXCL);

    if (journal->options.before_open != NULL && location->path != NULL) {
        journal->options.before_open(journal->options.context, location->path);
    }
    (void)jn_succeeds(request, remember_if_long(journal, location));
    claim_opened(request, location, flags);
    if ((flags & O_APPEND) != 0 && will_be_file && jn_name_rolls_back(request, location)) {
        (void)jn_track(journal, location->path, JN_USAGE_APPENDS);
    }
    if (is_file && location->path != NULL) {
        /* An inode that the recorder knows under another path may be a new file by now. */
        jn_review_known(&journal->recorder, location->path, &location->state);
        jn_announce_open(journal, location, flags);
    }
    if ((flags & O_CREAT) != 0) {
        jn_create_location(request, location,
                           (jn_creation){.type = S_IFREG,
                                         .truncates = (flags & O_TRUNC) != 0,
                                         .appends = (flags & O_APPEND) != 0 && !is_exclusive,
                                         .is_exclusive = is_exclusive});
    }
    if ((flags & O_TRUNC) != 0 && !is_exclusive && !jn_refuse_truncation(request, location)) {
        jn_change_location(request, location, (jn_entry){.flags = JN_RESIZE, .length = JN_END});
    }
}

void jn_remove_location(jn_request *request, const jn_location *location)
{
    cairn_journal *journal = request->journal;
    const cairn_change_kind kind = S_ISDIR(location->state.mode) ? CAIRN_CHANGE_PRUNES : CAIRN_CHANGE_REMOVES;

    if (!is_existing_name(location) || !jn_name_rolls_back(request, location)) {
        return;
    }
    if (!may_write_name(request, location->path, CAIRN_PATH_REMOVE)) {
        return;
    }
    jn_announce_change(request, location->path, kind, 0);
    jn_count_names(journal, &location->state, false);
    (void)jn_track(journal, location->path, JN_USAGE_REMOVES);
    request->failure = jn_note_remove(&journal->recorder, SPOT(location));
    if (request->failure == 0) {
        jn_follow_removal(journal, &location->state);
    }
}

static void announce_rename(const jn_request *request, const jn_location *from, const jn_location *to, bool exchanges)
{
    const cairn_journal_options *options = &request->journal->options;

    if (options->before_rename != NULL && from->path != NULL && to->path != NULL) {
        options->before_rename(options->context, from->path, to->path);
    }
    if (S_ISDIR(from->state.mode) || (exchanges && S_ISDIR(to->state.mode))) {
        jn_announce_change(request, from->path, CAIRN_CHANGE_MOVES_TREE, 0);
        jn_announce_change(request, to->path, CAIRN_CHANGE_MOVES_TREE, 0);
        return;
    }
    if (S_ISREG(from->state.mode)) {
        jn_announce_change(request, from->path, CAIRN_CHANGE_RENAMES, 0);
    }
    jn_announce_change(request, from->path, exchanges ? CAIRN_CHANGE_WRITES : CAIRN_CHANGE_REMOVES, 0);
    jn_announce_change(request, to->path, to->state.mode != 0 ? CAIRN_CHANGE_WRITES : CAIRN_CHANGE_CREATES, 0);
}

/* Tells sync.c where the nodes of a rename will be. */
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

/* Tells the other parts of a job script, which may have the node open, or a file below it. */
static bool announce_move(jn_request *request, const jn_location *from, const jn_location *to)
{
    if (from->path != NULL) {
        request->failure = jn_note_move(request->journal, from->path, to->path, S_ISDIR(from->state.mode));
    }
    return request->failure == 0;
}

/* Takes the steps of changes.h for both names. An exchange is a move in each direction. */
static bool prepare_rename(jn_request *request, const jn_location *from, const jn_location *to, bool exchanges)
{
    if (!jn_claims(request, from->path, JN_CLAIM_WRITE) || !jn_claims(request, to->path, JN_CLAIM_WRITE)) {
        return false;
    }
    if (!jn_may_note(request, from->path) || !jn_may_rename(request, from, to) || !announce_move(request, from, to)) {
        return false;
    }
    if (exchanges && (!jn_may_rename(request, to, from) || !announce_move(request, to, from))) {
        return false;
    }
    announce_rename(request, from, to, exchanges);
    return true;
}

/* RENAME_WHITEOUT creates a device with the number 0 in the slot that the node has just left. */
static void note_whiteout(jn_request *request, const jn_location *from)
{
    jn_creation creation = {.type = S_IFCHR};
    const jn_spot vacated = {.path = from->path, .directory = from->directory};

    request->failure = jn_note_create(&request->journal->recorder, &vacated, &creation);
    if (request->failure == 0) {
        jn_expect_whiteout(request, &creation);
    }
}

void jn_rename_location(jn_request *request, const jn_location *from, const jn_location *to, uint64_t flags)
{
    cairn_journal *journal = request->journal;
    const bool exchanges = (flags & RENAME_EXCHANGE) != 0;
    const bool is_taken = (flags & RENAME_NOREPLACE) != 0 && to->state.mode != 0;

    if (!is_existing_name(from) || to->link[0] != '\0' || is_taken) { /* the call fails */
        return;
    }
    if (!jn_name_rolls_back(request, from) && !jn_name_rolls_back(request, to)) {
        return;
    }
    if (!jn_succeeds(request, remember_if_long(journal, to)) || !prepare_rename(request, from, to, exchanges)) {
        return;
    }
    request->failure = jn_track_rename(journal, from, to, exchanges);
    if (request->failure != 0) {
        return;
    }
    if (!exchanges) {
        jn_count_names(journal, &to->state, false);
    }
    request->failure = jn_note_rename(&journal->recorder, SPOT(from), SPOT(to), exchanges);
    if (request->failure == 0) {
        follow_rename(journal, from, to, exchanges);
        jn_make_movable(request, from, to);
    }
    if (request->failure == 0 && (flags & RENAME_WHITEOUT) != 0) {
        note_whiteout(request, from);
    }
}

static bool may_link(jn_request *request, const jn_location *from, const jn_location *to)
{
    if (!jn_claims(request, from->path, JN_CLAIM_READ) || !jn_claims(request, to->path, JN_CLAIM_WRITE)) {
        return false;
    }
    if (!jn_may_note(request, to->path)) {
        return false;
    }
    return jn_may_change(request, from->path, CAIRN_PATH_WRITE) && jn_may_change(request, to->path, CAIRN_PATH_WRITE);
}

/* `from` has no path if the file has no name, as after an open with O_TMPFILE. */
void jn_link_location(jn_request *request, const jn_location *from, const jn_location *to)
{
    cairn_journal *journal = request->journal;
    jn_state state = from->state;

    if (from->state.mode == 0 || to->state.mode != 0 || !jn_name_rolls_back(request, to)) {
        return;
    }
    if (!may_link(request, from, to) || !announce_move(request, from, to)) {
        return;
    }
    if (from->path == NULL && !jn_succeeds(request, jn_look_through(from->link, true, &state))) {
        return;
    }
    jn_announce_change(request, from->path, CAIRN_CHANGE_LINKS, 0);
    jn_announce_change(request, to->path, CAIRN_CHANGE_CREATES, 0);
    (void)jn_track(journal, to->path, JN_USAGE_CHANGES);
    /* If the file is from the container's image, the snapshot needs both names to link them
     * again. */
    if (from->path != NULL && jn_is_from_image(journal, from->path)) {
        (void)jn_track(journal, from->path, JN_USAGE_CHANGES);
    }
    jn_count_names(journal, &state, true);
    if (state.links == 0) { /* the journal does not record the mappings of a file without a name */
        (void)jn_table_set(&journal->writable, state.inode, 0, 1);
    }
    request->failure = jn_track_new_name(journal, from, to, true);
    if (request->failure == 0) {
        request->failure = jn_note_link(&journal->recorder, from->path, &state, to->path);
    }
    jn_follow_name(journal, &state, NULL, to->path);
}

/* The file has lost the name by which it was opened, but has another, which may be the journal's
 * link. Unless the recorder knows it, an entry that changes nothing gives the undo a way to it. */
static void mark_nameless(jn_request *request, const jn_location *location, const char *attribute)
{
    jn_recorder *recorder = &request->journal->recorder;
    const jn_known *known = jn_know(recorder, NULL, &location->state, (jn_id){0}, 0);

    if (known == NULL || known->needs_name) {
        jn_change_location(request, location, (jn_entry){.flags = JN_UNTIMED});
        known = jn_know(recorder, NULL, &location->state, (jn_id){0}, 0);
    }
    if (known == NULL || !jn_claims(request, known->path, JN_CLAIM_WRITE) || !jn_may_note(request, NULL)) {
        return;
    }
    if (jn_may_change(request, known->path, CAIRN_PATH_WRITE)) {
        request->failure = jn_note_attribute(recorder, &(jn_target){NULL, location->link, location->state}, attribute);
    }
}

/* Tells those who follow the node. The journal's owner needs to know only who may use it. The time
 * of a directory is no reason to copy it. Returns 0 or an errno. */
static int announce_mark(jn_request *request, const jn_location *location, const char *attribute)
{
    cairn_journal *journal = request->journal;

    if (attribute == NULL || cairn_attribute_grants_access(attribute)) {
        jn_announce_change(request, location->path, CAIRN_CHANGE_SETS_MODE, 0);
    } else if (strcmp(attribute, CAIRN_ATTRIBUTE_TIME) == 0) {
        return 0;
    }
    if (S_ISDIR(location->state.mode)) {
        jn_warn_of_directory_mode(journal, location->path);
    }
    (void)jn_track(journal, location->path, JN_USAGE_CHANGES);
    return jn_track_other_names(journal, location->path, &location->state);
}

void jn_mark_location(jn_request *request, const jn_location *location, const char *attribute)
{
    const jn_target target = {location->path, location->path, location->state};
    const bool fails = location->state.mode == 0 || (attribute == NULL && S_ISLNK(location->state.mode));

    if (fails || !jn_rolls_back(request->journal, location)) {
        return;
    }
    if (location->path == NULL) {
        mark_nameless(request, location, attribute);
        return;
    }
    if (!may_write_name(request, location->path, CAIRN_PATH_WRITE)) {
        return;
    }
    request->failure = announce_mark(request, location, attribute);
    if (request->failure == 0) {
        request->failure = jn_note_attribute(&request->journal->recorder, &target, attribute);
    }
}
