/* Resolves the paths of an operation (operation.h), waits for the turn of their names (turns.h),
 * and lets names.c record it.
 *
 * For example, open("log", O_WRONLY | O_TRUNC) is a JN_OP_OPEN. If "log" is a file, the call takes
 * a turn to resize it, and the old bytes are saved. */
#include "transparent/journal/calls.h"

#include <fcntl.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>

/* Asks for the turn of a call with one path, whose `address` is 0 if it has only a descriptor.
 * Returns whether the call may be recorded now. */
static bool is_in_turn(jn_request *request, uint64_t address, const jn_location *location, jn_effect effect)
{
    const jn_scope scope = address == 0 ? JN_SCOPE_DESCRIPTOR : JN_SCOPE_NAMES;

    /* The file may have lost its name during the look, and then the path leads to another. */
    if (address != 0 && location->path == NULL && S_ISREG(location->state.mode)) {
        return jn_ask_for_turn(request, &(jn_intent){.scope = JN_SCOPE_UNKNOWN});
    }
    return jn_is_in_turn(request, &(jn_intent){scope, {location}, {effect}});
}

/* An *effect* is what a call does to a name if it succeeds: it gives the name another node or none
 * (REPLACES), truncates the file (RESIZES), or sets an attribute (MARKS). An *intent* has the
 * locations of a call with their effects. */
static jn_effect replaces_if(bool may_succeed)
{
    return may_succeed ? JN_EFFECT_REPLACES : JN_EFFECT_NONE;
}

static jn_effect effect_of_open(const jn_state *state, uint64_t flags)
{
    if (state->mode == 0) {
        return replaces_if((flags & O_CREAT) != 0);
    }
    const bool truncates = (flags & (O_TRUNC | O_EXCL)) == O_TRUNC;

    return truncates && S_ISREG(state->mode) ? JN_EFFECT_RESIZES : JN_EFFECT_NONE;
}

/* A read needs no entry. But it may need a claim, and must not see bytes that are ahead. */
void jn_read_file(jn_request *request, const jn_operation *open)
{
    jn_read_path(request, &open->path);
    jn_hide_ahead(request, &open->path, open->flags);
}

static void open_for_writing(jn_request *request, const jn_given_path *path, uint64_t flags)
{
    const bool may_change = (flags & (O_CREAT | O_TRUNC)) != 0;
    JN_SCOPED_LOCATION(location);

    if (!jn_find_location(request, path, &location)) {
        request->is_unresolved &= may_change || request->failure != 0;
        if ((flags & O_CREAT) != 0) {
            jn_review_lost_directory(request, path->directory, path->address);
        }
        return;
    }
    /* The open of a FIFO or a device may block, and must not hold a turn meanwhile. */
    const bool may_block = S_ISFIFO(location.state.mode) || S_ISCHR(location.state.mode);
    const bool needs_turn = may_change && !may_block;

    if (S_ISREG(location.state.mode) && (flags & (O_ACCMODE | O_TRUNC | O_EXCL)) == O_RDWR) {
        request->read = *path; /* that is how Fortran opens its input */
    }
    jn_before_fifo(request, &location);
    if (!needs_turn || is_in_turn(request, path->address, &location, effect_of_open(&location.state, flags))) {
        jn_open_location(request, &location, flags);
    }
}

static void open_file(jn_request *request, const jn_operation *open)
{
    if (!jn_succeeds(request, open->read_failure)) {
        return;
    }
    if (jn_only_reads(open->flags)) { /* by openat2 */
        jn_read_file(request, open);
    } else if (open->is_in_root && (open->flags & (O_CREAT | O_TRUNC)) != 0) {
        jn_leave_undecoded(request, "openat2 with RESOLVE_IN_ROOT");
    } else if ((open->flags & (O_PATH | O_DIRECTORY)) == 0) {
        open_for_writing(request, &open->path, open->flags);
    }
}

static jn_effect effect_of(jn_operation_kind kind, const jn_state *state)
{
    if (kind == JN_OP_UNLINK || kind == JN_OP_RMDIR) { /* remove(3) tries both */
        return replaces_if(state->mode != 0 && S_ISDIR(state->mode) == (kind == JN_OP_RMDIR));
    }
    return replaces_if(state->mode == 0);
}

/* Records an operation that makes or removes one name. */
static void change_name(jn_request *request, jn_operation_kind kind, const jn_given_path *path)
{
    JN_SCOPED_LOCATION(location);

    if (!jn_find_location(request, path, &location)) {
        if (kind == JN_OP_MKNOD || kind == JN_OP_SYMLINK || kind == JN_OP_MKDIR) {
            jn_review_lost_directory(request, path->directory, path->address);
        }
        return;
    }
    const jn_effect effect = effect_of(kind, &location.state);

    if (!is_in_turn(request, path->address, &location, effect)) {
        return;
    }
    if (kind == JN_OP_MKNOD) {
        jn_before_new_end(request, &location);
        jn_create_location(request, &location, (jn_creation){0});
    } else if (kind == JN_OP_SYMLINK) {
        jn_create_location(request, &location, (jn_creation){.type = S_IFLNK});
    } else if (kind == JN_OP_MKDIR) {
        jn_mkdir_location(request, &location);
    } else if (effect == JN_EFFECT_REPLACES) { /* a removal that can succeed */
        jn_end_use(request->journal, &location);
        jn_remove_location(request, &location);
    }
}

/* Binding a Unix socket to a path creates that name. The path in an address need not be
 * terminated. */
static void bind_socket(jn_request *request, uint64_t address, uint32_t bytes)
{
    struct {
        struct sockaddr_un address;
        char end;
    } name = {0};
    const char *path = name.address.sun_path;
    JN_SCOPED_LOCATION(location);

    if (bytes > sizeof name.address || !jn_fetch(request, address, &name, bytes)) {
        return;
    }
    if (name.address.sun_family != AF_UNIX || path[0] == '\0') {
        return;
    }
    const int failure = jn_resolve(&request->journal->disk, request->call->thread, AT_FDCWD, path, false, &location);

    if (!jn_succeeds(request, failure)) {
        return;
    }
    if (is_in_turn(request, address, &location, effect_of(JN_OP_BIND, &location.state))) {
        jn_before_new_end(request, &location);
        jn_create_location(request, &location, (jn_creation){0});
    }
}

/* Records an operation that sets the mode, the time or another attribute. */
static void mark_node(jn_request *request, const jn_operation *operation)
{
    JN_SCOPED_LOCATION(location);

    if (!jn_find_location(request, &operation->path, &location)) {
        return;
    }
    const jn_effect effect = location.state.mode != 0 ? JN_EFFECT_MARKS : JN_EFFECT_NONE;

    if (!is_in_turn(request, operation->path.address, &location, effect)) {
        return;
    }
    if (operation->kind == JN_OP_SET_MODE) {
        jn_mark_location(request, &location, NULL);
    } else if (operation->kind == JN_OP_SET_TIME && S_ISREG(location.state.mode)) {
        jn_change_location(request, &location, (jn_entry){.flags = JN_UNTIMED});
    } else {
        jn_change_attribute(request, &location, operation);
    }
}

/* A regular file that has just been written needs no search for its path. */
static void set_time_of_descriptor(jn_request *request, jn_operation operation)
{
    const int fd = operation.path.directory;
    char link[JN_LINK_BYTES];
    jn_state state;

    if (jn_look_through(jn_link_of(link, request->call->thread, fd), false, &state) != 0 || S_ISREG(state.mode)) {
        jn_change_descriptor(request, fd, (jn_entry){.flags = JN_UNTIMED}, NULL);
    } else {
        operation.path.at_flags = AT_EMPTY_PATH;
        mark_node(request, &operation);
    }
}

static void truncate_file(jn_request *request, const jn_given_path *path, uint64_t size)
{
    JN_SCOPED_LOCATION(location);

    if (!jn_find_location(request, path, &location)) {
        return;
    }
    const jn_effect effect = S_ISREG(location.state.mode) ? JN_EFFECT_RESIZES : JN_EFFECT_NONE;

    if (is_in_turn(request, path->address, &location, effect)) {
        jn_change_location(request, &location, jn_resize_to(size));
    }
}

static jn_intent intent_to_link(const jn_location *from, const jn_location *to)
{
    const jn_effect effect = replaces_if(from->state.mode != 0 && to->state.mode == 0);

    return (jn_intent){JN_SCOPE_NAMES, {from, to}, {JN_EFFECT_NONE, effect}};
}

static jn_intent intent_to_rename(const jn_location *from, const jn_location *to, uint64_t flags)
{
    const bool is_taken = (flags & RENAME_NOREPLACE) != 0 && to->state.mode != 0;
    const bool may_succeed = from->state.mode != 0 && !is_taken;
    const bool has_directory = S_ISDIR(from->state.mode) || S_ISDIR(to->state.mode);
    const jn_effect effect = replaces_if(may_succeed);

    return (jn_intent){may_succeed && has_directory ? JN_SCOPE_TREE : JN_SCOPE_NAMES, {from, to}, {effect, effect}};
}

static void rename_or_link(jn_request *request, const jn_operation *operation)
{
    const bool links = operation->kind == JN_OP_LINK;
    JN_SCOPED_LOCATION(from);
    JN_SCOPED_LOCATION(to);

    if (!jn_find_location(request, &operation->path, &from)) {
        return;
    }
    if (!jn_find_location(request, &operation->new_path, &to)) {
        jn_review_lost_directory(request, operation->new_path.directory, operation->new_path.address);
        return;
    }
    const jn_intent intent = links ? intent_to_link(&from, &to) : intent_to_rename(&from, &to, operation->flags);

    if (!jn_is_in_turn(request, &intent)) {
        return;
    }
    jn_before_second_name(request, &from, &to);
    if (links) {
        jn_link_location(request, &from, &to);
    } else {
        jn_rename_location(request, &from, &to, operation->flags);
    }
}

/* The functions jn_before_* notice when two parts of a run begin to talk (contacts.c). */
void jn_record_names(jn_request *request, const jn_operation *operation)
{
    const jn_given_path *path = &operation->path;

    if (operation->kind == JN_OP_OPEN) {
        open_file(request, operation);
    } else if (operation->kind == JN_OP_TRUNCATE) {
        truncate_file(request, path, operation->size);
    } else if (operation->kind == JN_OP_BIND) {
        jn_before_bind(request, operation->fd, operation->address, operation->bytes);
        bind_socket(request, operation->address, operation->bytes);
    } else if (operation->kind == JN_OP_RENAME || operation->kind == JN_OP_LINK) {
        rename_or_link(request, operation);
    } else if (operation->kind == JN_OP_SET_TIME && path->address == 0) {
        set_time_of_descriptor(request, *operation);
    } else if (operation->kind >= JN_OP_SET_MODE) {
        mark_node(request, operation);
    } else if (operation->kind != JN_OP_OTHER) {
        change_name(request, operation->kind, path);
    }
}
