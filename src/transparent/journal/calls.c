/* Finds out what a system call that the filter has stopped is about to do, while its thread waits.
 * Begin at jn_decode, at the end of this file.
 *
 * A call on the contents of an open file, such as write or ftruncate, becomes the entry that
 * describes its range, and goes straight to changes.c. Any other call on files becomes an operation
 * (operation.h). lookups.c may answer that, if it meets a hidden file. Otherwise its paths are
 * resolved, it waits for the turn of their names (turns.h), and names.c records it.
 *
 * For example, open("log", O_WRONLY | O_TRUNC) becomes JN_OP_OPEN. If "log" is a file, the call
 * takes a turn to resize it, and the old bytes are saved. serve.c then lets the kernel make the
 * call.
 *
 * The results are in the *request*, the state of one decoding (state.h). Its `failure` says why the
 * call cannot be recorded, and is not the call's own result. A call that has to wait is decoded
 * again from the start. */
#include "foundation/arch/compat.h"
#include "foundation/arch/lookups.h"
#include "foundation/base/fail.h"
#include "foundation/os/host/features.h"
#include "transparent/journal/doubts.h"
#include "transparent/journal/hidden.h"
#include "transparent/journal/intercept/actions.h"
#include "transparent/journal/intercept/caller.h"
#include "transparent/journal/intercept/memory.h"
#include "transparent/journal/finding.h"
#include "transparent/journal/state.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <linux/audit.h>
#include <linux/ioctl.h>
#include <signal.h>
#include <stdio.h>
#include <sys/inotify.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/un.h>

#define WRITE_APPEND    0x10 /* RWF_APPEND */
#define WRITE_NO_APPEND 0x20 /* RWF_NOAPPEND */
#define RESOLVE_IN_ROOT 0x10

/* Reads the caller's memory, and returns whether it could. */
static bool fetch(jn_request *request, uint64_t address, void *data, size_t bytes)
{
    return jn_succeeds(request, jn_peek(&request->journal->channel, request->call->thread, address, data, bytes));
}

/* ---------------------------------------------------------------- changes of contents
 *
 * A change is described as an entry, with the range that it may touch and these flags:
 *
 *   JN_WRITE     The file grows to the end of the range.
 *   JN_POSITION  The range begins at the descriptor's position, or with JN_APPEND at the end.
 *   JN_RESIZE    The size becomes `offset`. With JN_ANY_SIZE instead, nothing is known of it.
 *   JN_MAPPED    The range may change at any time until the next cut.
 *   JN_UNTIMED   The call sets the modification time.
 *
 * JN_END lies beyond every offset, so as a length it means all that follows. */

/* A negative offset stands for the file position. */
static jn_entry write_at(uint64_t offset)
{
    return offset > JN_END ? (jn_entry){.flags = JN_WRITE | JN_POSITION}
                           : (jn_entry){.flags = JN_WRITE, .offset = offset};
}

static void write_data(jn_request *request, int fd, jn_data data, uint64_t offset, uint64_t flags)
{
    jn_entry change = write_at(offset);

    change.flags |= (flags & WRITE_APPEND) != 0 ? JN_APPEND : 0;
    data.ignores_append = (flags & WRITE_NO_APPEND) != 0;
    jn_change_descriptor(request, fd, change, &data);
}

/* sendfile, splice and copy_file_range write as much as their source has. */
static void copy_data(jn_request *request, int fd, uint64_t offset_address, uint64_t length)
{
    uint64_t offset = UINT64_MAX;

    if (offset_address == 0 || fetch(request, offset_address, &offset, sizeof offset)) {
        jn_entry change = write_at(offset);

        change.length = length;
        jn_change_descriptor(request, fd, change, NULL);
    }
}

/* io_submit takes a list of pointers to requests, of which only the writes matter. */
static void submit(jn_request *request, int64_t count, uint64_t list)
{
    struct iocb block;
    uint64_t address;

    for (int64_t i = 0; i < count; i++) {
        if (!fetch(request, list + ((uint64_t)i * sizeof address), &address, sizeof address) ||
            !fetch(request, address, &block, sizeof block)) {
            return;
        }
        if (block.aio_lio_opcode == IOCB_CMD_PWRITE || block.aio_lio_opcode == IOCB_CMD_PWRITEV) {
            const jn_data data = {block.aio_buf, block.aio_nbytes, block.aio_lio_opcode == IOCB_CMD_PWRITEV, false};

            write_data(request, (int)block.aio_fildes, data, (uint64_t)block.aio_offset, (uint64_t)block.aio_rw_flags);
        }
    }
}

static jn_entry resize_to(uint64_t size)
{
    return (jn_entry){.flags = size > JN_END ? 0 : JN_RESIZE, .offset = size, .length = JN_END};
}

/* Describes a call of fallocate. The plain one changes no bytes, and at most the size. One that
 * inserts or removes a range shifts all that follows. */
static jn_entry allocation(uint64_t mode, uint64_t offset, uint64_t length)
{
    const uint32_t grows = (mode & FALLOC_FL_KEEP_SIZE) == 0 ? JN_WRITE : 0;
    const uint64_t kind = mode & ~(uint64_t)FALLOC_FL_KEEP_SIZE;

    if (kind == 0) {
        return (jn_entry){.flags = grows, .offset = offset + length};
    }
    if (kind == FALLOC_FL_PUNCH_HOLE || kind == FALLOC_FL_ZERO_RANGE) {
        return (jn_entry){.flags = grows, .offset = offset, .length = length};
    }
    return (jn_entry){.flags = JN_ANY_SIZE, .offset = offset, .length = JN_END};
}

/* The ioctls FICLONE and FICLONERANGE give a file the blocks of another. */
static void clone_blocks(jn_request *request, int fd, uint32_t command, uint64_t address)
{
    /* The source, its offset, the length or 0 for all, and the destination's offset. */
    uint64_t range[4] = {0};

    if (command == JN_FICLONE || fetch(request, address, range, sizeof range)) {
        const jn_entry change = {.flags = JN_WRITE, .offset = range[3], .length = range[2] == 0 ? JN_END : range[2]};

        jn_change_descriptor(request, fd, change, NULL);
    }
}

/* The older form of fallocate. A range that is relative, or that a 32-bit program has laid out, is
 * taken to be the whole file. */
static void clear_blocks(jn_request *request, int fd, uint32_t command, uint64_t address)
{
    struct {
        int16_t type, whence;
        uint64_t start, length, unused[3];
    } range = {.whence = SEEK_END};

    if (_IOC_SIZE(command) == sizeof range && !fetch(request, address, &range, sizeof range)) {
        return;
    }
    if (range.whence == SEEK_SET) {
        jn_change_descriptor(request, fd, (jn_entry){.offset = range.start, .length = range.length}, NULL);
    } else {
        jn_change_descriptor(request, fd, (jn_entry){.length = JN_END}, NULL);
    }
}

/* An unknown request counts only on a file or directory that rolls back. */
static void control_unknown(jn_request *request, int fd, uint32_t command)
{
    char link[JN_LINK_BYTES];
    jn_state state;
    JN_SCOPED_LOCATION(location);
    const int failure = jn_look_through(jn_link_of(link, request->call->thread, fd), false, &state);

    /* EACCES means that /proc hides the caller, and not that its call will fail. */
    if (!jn_succeeds(request, failure == EACCES ? EPERM : failure) || (!S_ISREG(state.mode) && !S_ISDIR(state.mode))) {
        return;
    }
    const uint32_t type = cairn_fs_type_at(link);

    if (cairn_fs_kind_of(type) == CAIRN_FS_VIRTUAL || !jn_may_know_ioctl(type, command)) {
        return;
    }
    if (jn_find_location(request, &(jn_given_path){fd, 0, AT_EMPTY_PATH}, &location) &&
        jn_rolls_back(request->journal, &location)) {
        jn_leave_undecoded(request, "an unknown ioctl");
    }
}

/* Returns false if the request sets flags. */
static bool control(jn_request *request, int fd, uint32_t command, uint64_t address)
{
    const jn_ioctl_kind kind = jn_ioctl_kind_of(command);

    if (kind == JN_IOCTL_CLONES) {
        clone_blocks(request, fd, command, address);
    } else if (kind == JN_IOCTL_RESERVES) {
        jn_change_descriptor(request, fd, allocation(FALLOC_FL_KEEP_SIZE, 0, 0), NULL);
    } else if (kind == JN_IOCTL_CLEARS) {
        clear_blocks(request, fd, command, address);
    } else if (kind == JN_IOCTL_UNKNOWN) {
        control_unknown(request, fd, command);
    }
    return kind != JN_IOCTL_SETS_FLAGS && kind != JN_IOCTL_SETS_XFLAGS;
}

/* Returns false if the call is of another kind. `a` has its arguments. */
static bool decode_contents(jn_request *request, long number, const uint64_t *a)
{
    const int fd = (int)a[0];

    switch (number) {
    case SYS_write:
    case SYS_writev:
        write_data(request, fd, (jn_data){a[1], a[2], number == SYS_writev, false}, UINT64_MAX, 0);
        break;
    case SYS_pwrite64:
    case SYS_pwritev:
    case SYS_pwritev2:
        write_data(request, fd, (jn_data){a[1], a[2], number != SYS_pwrite64, false}, a[3],
                   number == SYS_pwritev2 ? a[5] : 0);
        break;
    case SYS_sendfile:
        copy_data(request, fd, 0, a[3]);
        break;
    case SYS_splice:
    case SYS_copy_file_range:
        copy_data(request, (int)a[2], a[3], a[4]);
        break;
    case SYS_io_submit:
        submit(request, (int64_t)a[1], a[2]);
        break;
    case SYS_ftruncate:
        jn_change_descriptor(request, fd, resize_to(a[1]), NULL);
        break;
    case SYS_fallocate:
        jn_change_descriptor(request, fd, allocation((uint32_t)a[1], a[2], a[3]), NULL);
        break;
    case SYS_ioctl:
        return control(request, fd, (uint32_t)a[1], a[2]);
    case SYS_mmap: /* mprotect may make it writable, and mremap longer */
        jn_change_descriptor(request, (int)a[4], (jn_entry){.flags = JN_MAPPED, .offset = a[5], .length = JN_END},
                             NULL);
        break;
    default:
        return false;
    }
    return true;
}

/* ---------------------------------------------------------------- changes of names */

static bool only_reads(uint64_t flags)
{
    return (flags & (O_WRONLY | O_RDWR | O_CREAT | O_TRUNC | O_PATH | O_DIRECTORY)) == 0;
}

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
static void read_file(jn_request *request, const jn_operation *open)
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
    if (only_reads(open->flags)) { /* by openat2 */
        read_file(request, open);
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

    if (bytes > sizeof name.address || !fetch(request, address, &name, bytes)) {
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
        jn_change_location(request, &location, resize_to(size));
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
static void record_names(jn_request *request, const jn_operation *operation)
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

/* ---------------------------------------------------------------- calls that change no file */

/* A signal whose handler lacks SA_RESTART would make a call that waits for the journal fail with
 * EINTR. So the tracer attaches to a process that installs one, and restarts such calls.
 *
 * The agent and actions.c add that flag themselves. So this is only for static programs, raw system
 * calls, children of a rank with --undo-files, and images of earlier releases. */
static void install_handler(jn_request *request, int signal, uint64_t address)
{
    cairn_journal *journal = request->journal;
    const pid_t thread = request->call->thread;
    jn_channel *channel = &journal->channel;
    jn_action handler = {.handler = UINT64_MAX}; /* the worst case, if it cannot be read */
    char text[300];
    const int unread = address != 0 ? jn_peek(channel, thread, address, &handler, sizeof handler) : EFAULT;
    const bool is_bad_address = unread != 0 && unread != EPERM;

    if (is_bad_address || !jn_action_interrupts(signal, &handler) || channel->listener < 0) {
        return;
    }
    const int failure = unread != 0 ? unread : jn_channel_restart_calls(channel, thread);

    if (failure == 0 || !jn_channel_is_waiting(channel, request->call)) {
        return;
    }
    const unsigned scope = cairn_yama_scope();

    if (unread == 0 && scope > 1) {
        (void)cairn_fail(&channel->obstacle, CAIRN_E_STATE,
                         "process %d handles signal %d without SA_RESTART, so its writes could fail, and "
                         "kernel.yama.ptrace_scope is %u: install the handler with SA_RESTART, or use scope 1",
                         (int)jn_process_of(thread), signal, scope);
    }
    if (!channel->has_warned && (unread == 0 || scope > 0)) {
        channel->has_warned = true;
        (void)snprintf(text, sizeof text,
                       "process %d %s signal %d without SA_RESTART, and cannot be traced (%s). If that signal "
                       "comes, a write to a file may fail with EINTR: install the handler with SA_RESTART",
                       (int)jn_process_of(thread), unread == 0 ? "handles" : "may handle", signal,
                       scope > 1 ? "Yama's ptrace_scope" : strerror(failure));
        journal->options.warn(journal->options.context, text);
    }
}

/* Tells the companion of an inotify watch that is added, or with address 0 of one that is
 * removed. */
static void announce_watch(jn_request *request, uint64_t address, uint32_t mask)
{
    cairn_journal *journal = request->journal;
    const pid_t thread = request->call->thread;
    char text[CAIRN_PATH_BYTES];
    JN_SCOPED_LOCATION(location);

    if (journal->options.before_watch == NULL) {
        return;
    }
    if (address == 0) {
        journal->options.before_watch(journal->options.context, NULL, 0);
        return;
    }
    if (jn_peek_string(&journal->channel, thread, address, text) != 0) {
        return;
    }
    const bool follows = (mask & IN_DONT_FOLLOW) == 0;

    if (jn_resolve(&journal->disk, thread, AT_FDCWD, text, follows, &location) == 0 && location.path != NULL) {
        journal->options.before_watch(journal->options.context, location.path, mask);
    }
}

static void announce_exec(const jn_request *request, uint64_t address)
{
    cairn_journal *journal = request->journal;
    char text[CAIRN_PATH_BYTES];

    if (journal->options.before_exec != NULL &&
        jn_peek_string(&journal->channel, request->call->thread, address, text) == 0) {
        journal->options.before_exec(journal->options.context, request->call->thread, text);
    }
}

/* Signal 0 asks whether a process exists. The kernel would deny that of an emulated id, so the
 * journal asks on the caller's behalf. It sends no real signal, which would have the wrong sender.
 * Such a signal misses its process, so the run is not exact.
 * An id is *emulated* if a restored program still uses one that the kernel no longer knows. */
static void announce_kill(jn_request *request, pid_t target, int signal)
{
    cairn_journal *journal = request->journal;

    if (journal->options.before_kill == NULL) {
        return;
    }
    const pid_t real = journal->options.before_kill(jn_process_of(request->call->thread), target, signal);

    if (signal == 0 && real != target) {
        (void)jn_channel_complete(&journal->channel, request->call, kill(real, 0) == 0 ? 0 : -errno);
        request->is_answered = true;
    } else if (real != target) {
        const cairn_inexact finding = jn_finding_of(&journal->options, NULL);

        cairn_inexact_record(&finding,
                             "a program has sent signal %d without the C library to a process id from before a resume, "
                             "which Cairn emulates, so the signal has missed its process",
                             signal);
    }
}

/* Deals with an operation that changes no file and brings no descriptor that can be written to.
 * Returns false for any other. */
static bool announce_if_harmless(jn_request *request, const jn_operation *operation)
{
    if (operation->kind == JN_OP_READ) {
        read_file(request, operation);
    } else if (operation->kind == JN_OP_EXECUTE) {
        jn_read_path(request, &operation->path);
        request->executes = true;
        announce_exec(request, operation->path.address);
    } else if (operation->kind == JN_OP_KILL) {
        announce_kill(request, operation->target, operation->signal);
    } else if (operation->kind == JN_OP_LISTEN) {
        jn_before_listen(request, operation->fd, operation->backlog);
    } else if (operation->kind == JN_OP_CONNECT) {
        jn_before_connect(request, operation->fd, operation->address, operation->bytes);
    } else if (operation->kind == JN_OP_WATCH) {
        announce_watch(request, operation->path.address, (uint32_t)operation->flags);
    } else {
        return operation->kind == JN_OP_LOOK_UP || operation->kind == JN_OP_LIST;
    }
    return true;
}

/* ---------------------------------------------------------------- from a call to an operation */

static jn_operation decode_open(jn_operation_kind kind, int directory, uint64_t address, uint64_t flags)
{
    const bool follows = (flags & O_NOFOLLOW) == 0 && (flags & (O_CREAT | O_EXCL)) != (O_CREAT | O_EXCL);

    return (jn_operation){kind, .path = {directory, address, follows ? 0 : AT_SYMLINK_NOFOLLOW}, .flags = flags};
}

static jn_operation decode_openat2(const jn_request *request, int directory, uint64_t address, uint64_t how_address)
{
    struct {
        uint64_t flags, mode, resolve;
    } how;
    const int failure = jn_peek(&request->journal->channel, request->call->thread, how_address, &how, sizeof how);

    if (failure != 0) {
        return (jn_operation){JN_OP_OPEN, .read_failure = failure};
    }
    jn_operation open = decode_open(JN_OP_OPEN, directory, address, how.flags);

    open.is_in_root = (how.resolve & RESOLVE_IN_ROOT) != 0;
    return open;
}

/* The call has its common form (foundation/arch): `open` has become `openat`, for example, and
 * every lookup `newfstatat`. So these cases serve all processors. */
static jn_operation decode_operation(const jn_request *request, cairn_arch_call call)
{
    const uint64_t *a = (const uint64_t *)call.arguments;
    const int fd = (int)a[0];
    /* Most calls begin with a directory and a path, and mean the name itself. */
    const jn_given_path name = {fd, a[1], AT_SYMLINK_NOFOLLOW};
    const jn_given_path new_name = {(int)a[2], a[3], AT_SYMLINK_NOFOLLOW};

    switch (call.number) {
    case SYS_openat:
        return decode_open(only_reads((uint32_t)a[2]) ? JN_OP_READ : JN_OP_OPEN, fd, a[1], (uint32_t)a[2]);
    case CAIRN_SYS_OPENAT2:
        return decode_openat2(request, fd, a[1], a[2]);
    case SYS_newfstatat:
        return (jn_operation){JN_OP_LOOK_UP, .path = {fd, a[1], (int)a[3]}};
    case SYS_getdents64:
        return (jn_operation){JN_OP_LIST, .fd = fd, .address = a[1], .bytes = (uint32_t)a[2],
                              .name_offset = (uint32_t)a[3]};
    case SYS_execve:
        return (jn_operation){JN_OP_EXECUTE, .path = {AT_FDCWD, a[0], 0}};
    case SYS_inotify_add_watch:
        return (jn_operation){JN_OP_WATCH, .flags = (uint32_t)a[2],
                              .path = {AT_FDCWD, a[1], (a[2] & IN_DONT_FOLLOW) != 0 ? AT_SYMLINK_NOFOLLOW : 0}};
    case SYS_inotify_rm_watch:
        return (jn_operation){.kind = JN_OP_WATCH};
    case SYS_kill:
        return (jn_operation){JN_OP_KILL, .target = (pid_t)a[0], .signal = (int)a[1]};
    case SYS_listen:
        return (jn_operation){JN_OP_LISTEN, .fd = fd, .backlog = (int)a[1]};
    case SYS_connect:
        return (jn_operation){JN_OP_CONNECT, .fd = fd, .address = a[1], .bytes = (uint32_t)a[2]};
    case SYS_bind:
        return (jn_operation){JN_OP_BIND, .fd = fd, .address = a[1], .bytes = (uint32_t)a[2]};
    case SYS_mknodat:
        return (jn_operation){JN_OP_MKNOD, .path = name};
    case SYS_mkdirat:
        return (jn_operation){JN_OP_MKDIR, .path = name};
    case SYS_symlinkat:
        return (jn_operation){JN_OP_SYMLINK, .path = {(int)a[1], a[2], AT_SYMLINK_NOFOLLOW}};
    case SYS_unlinkat:
        return (jn_operation){(a[2] & AT_REMOVEDIR) != 0 ? JN_OP_RMDIR : JN_OP_UNLINK, .path = name};
    case SYS_renameat:
        return (jn_operation){JN_OP_RENAME, .path = name, .new_path = new_name};
    case SYS_renameat2:
        return (jn_operation){JN_OP_RENAME, .path = name, .new_path = new_name, .flags = a[4]};
    case SYS_linkat: {
        const int at_flags = ((int)a[4] & AT_EMPTY_PATH) | ((a[4] & AT_SYMLINK_FOLLOW) != 0 ? 0 : AT_SYMLINK_NOFOLLOW);

        return (jn_operation){JN_OP_LINK, .path = {fd, a[1], at_flags}, .new_path = new_name};
    }
    case SYS_truncate:
        return (jn_operation){JN_OP_TRUNCATE, .path = {AT_FDCWD, a[0], 0}, .size = a[1]};
    case SYS_fchmod:
        return (jn_operation){JN_OP_SET_MODE, .path = {fd, 0, AT_EMPTY_PATH}, .mode = a[1]};
    case SYS_fchmodat:
        return (jn_operation){JN_OP_SET_MODE, .path = {fd, a[1], 0}, .mode = a[2]};
    case CAIRN_SYS_FCHMODAT2:
        return (jn_operation){JN_OP_SET_MODE, .path = {fd, a[1], (int)a[3]}, .mode = a[2]};
    case SYS_utimensat:
        return (jn_operation){JN_OP_SET_TIME, .path = {fd, a[1], (int)a[3]}};
    case SYS_fchownat:
        return (jn_operation){JN_OP_SET_OWNER, .path = {fd, a[1], (int)a[4]}, .user = (uint32_t)a[2],
                              .group = (uint32_t)a[3]};
    case SYS_ioctl: /* decode_contents has dealt with all others */
        return (jn_operation){jn_ioctl_kind_of((uint32_t)a[1]) == JN_IOCTL_SETS_FLAGS ? JN_OP_SET_FLAGS
                                                                                      : JN_OP_SET_XFLAGS,
                              .path = {fd, 0, AT_EMPTY_PATH}, .address = a[2]};
    case CAIRN_SYS_FILE_SETATTR:
        return (jn_operation){JN_OP_SET_XFLAGS, .path = {fd, a[1], (int)a[4]}, .address = a[2]};
    case CAIRN_SYS_SETXATTRAT:
        return (jn_operation){JN_OP_SET_ATTRIBUTE, .path = {fd, a[1], (int)a[2]}, .address = a[3]};
    default:
        return (jn_operation){.kind = JN_OP_OTHER};
    }
}

/* Linux has no such calls. Julia makes one at its start, to learn whether the debugger rr records it. */
static bool is_call_of_rr(long number)
{
    return number >= 1000 && number < 1100;
}

/* Returns the name of a call that changes files in a way which no entry describes, or NULL. */
static const char *name_if_undecodable(cairn_arch_call call)
{
    if (call.number > CAIRN_SYS_LAST_KNOWN && !is_call_of_rr(call.number)) {
        return "a system call that is newer than Cairn";
    }
    if (call.number == SYS_open_by_handle_at && (call.arguments[2] & O_TRUNC) != 0) {
        return "open_by_handle_at with O_TRUNC";
    }
    if (call.number == SYS_remap_file_pages) { /* it may map bytes that were not saved */
        return "remap_file_pages";
    }
    return call.number == SYS_acct ? "process accounting" : NULL;
}

static void decode_file_call(jn_request *request, cairn_arch_call call)
{
    if (name_if_undecodable(call) != NULL) {
        jn_leave_undecoded(request, name_if_undecodable(call));
        return;
    }
    if (decode_contents(request, call.number, (const uint64_t *)call.arguments)) {
        return;
    }
    const jn_operation operation =
        decode_operation(request, cairn_arch_common_attribute_call(cairn_arch_common_lookup(call)));

    jn_check_doubts(request, &operation);
    if (jn_give_input(request, &operation) || jn_hide_files(request, &operation) ||
        announce_if_harmless(request, &operation)) {
        return;
    }
    /* An *arrival* may give a descriptor another file, which the agents must know (grants.c). */
    if (operation.kind == JN_OP_OPEN) {
        jn_add_arrival(request->journal, request->call);
    }
    jn_close_grants(request->journal, NULL); /* a path may lead to any of their files */
    record_names(request, &operation);
    if (request->is_unresolved) { /* another call may be about to make its path valid */
        (void)jn_ask_for_turn(request, &(jn_intent){.scope = JN_SCOPE_UNKNOWN});
    }
}

/* The filter stops all calls of a 32-bit program. */
static void decode_compat_call(jn_request *request)
{
    const jn_call *given = request->call;
    const cairn_arch_call call = cairn_arch_compat_call(given->architecture, given->number, given->arguments);

    if (call.number == CAIRN_COMPAT_UNKNOWN) {
        jn_leave_undecoded(request, "a 32-bit system call");
    } else if (call.number != CAIRN_COMPAT_HARMLESS) {
        decode_file_call(request, call);
    }
}

void jn_decode(jn_request *request)
{
    const jn_call *call = request->call;

    if (call->architecture != CAIRN_ARCH_AUDIT || (call->number & CAIRN_ARCH_NO_CALL) != 0) {
        decode_compat_call(request);
    } else if (call->number == CAIRN_SYS_IO_URING_ENTER) {
        /* The filter refuses new rings, so this one is older than the filter. */
        (void)cairn_fail(
            &request->journal->cannot_record, CAIRN_E_STATE,
            "the program uses io_uring, which changes files without system calls; let it use plain reads and "
            "writes");
    } else if (call->number == SYS_rt_sigaction) {
        install_handler(request, (int)call->arguments[0], call->arguments[1]);
    } else if (call->number == SYS_open_by_handle_at) {
        jn_add_arrival(request->journal, call);
        decode_file_call(request, cairn_arch_common_call(call->number, (const long *)call->arguments));
    } else if (call->number == SYS_accept || call->number == SYS_accept4) {
        jn_add_arrival(request->journal, call);
        jn_before_accept(request, (int)call->arguments[0]);
    } else if (jn_brings_descriptor(call->number)) {
        jn_add_arrival(request->journal, call);
    } else {
        decode_file_call(request, cairn_arch_common_call(call->number, (const long *)call->arguments));
    }
}
