/* Turns the arguments of a system call into an operation (operation.h). */
#include "foundation/arch/lookups.h"
#include "transparent/journal/calls.h"

#include <fcntl.h>
#include <sys/inotify.h>

#define RESOLVE_IN_ROOT 0x10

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
jn_operation jn_decode_operation(const jn_request *request, cairn_arch_call call)
{
    const uint64_t *a = (const uint64_t *)call.arguments;
    const int fd = (int)a[0];
    /* Most calls begin with a directory and a path, and mean the name itself. */
    const jn_given_path name = {fd, a[1], AT_SYMLINK_NOFOLLOW};
    const jn_given_path new_name = {(int)a[2], a[3], AT_SYMLINK_NOFOLLOW};

    switch (call.number) {
    case SYS_openat:
        return decode_open(jn_only_reads((uint32_t)a[2]) ? JN_OP_READ : JN_OP_OPEN, fd, a[1], (uint32_t)a[2]);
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
    case SYS_ioctl: /* jn_decode_contents has dealt with all others */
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
