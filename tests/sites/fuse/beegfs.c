/* mock_beegfs STORE MOUNT: a client of a file system that follows the rules which BeeGFS 7.4 has
 * shown with its default settings. Several clients may share the directory STORE.
 *
 *   - A file that was never linked does not move to another directory while any client has it open.
 *     Each such refusal appends the file's name to STORE.refused.
 *   - A rename takes no flags, and neither replaces a directory nor puts one in another's place.
 *   - A client trusts the name and the attributes of a directory for a second, and those of a file
 *     not at all.
 *   - Locks and appends exclude only the processes of one client.
 *   - Times have whole seconds, and there is no fallocate, O_TMPFILE or extended attribute.
 *
 * The id of a node is its descriptor with O_PATH. Each open holds a shared flock in STORE, and
 * the sticky bit there marks a file that was linked. */
#define FUSE_USE_VERSION 31
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fuse_lowlevel.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

enum { NODES = 1 << 14, BUFFER_BYTES = 1 << 20, LINK_BYTES = 32 };

static struct {
    ino_t inode;
    uint64_t lookups;
} nodes[NODES];

static int root, refusals, highest;
static char buffer[BUFFER_BYTES];

static int fd_of(fuse_ino_t node)
{
    return node == FUSE_ROOT_ID ? root : (int)node;
}

static const char *link_of(char link[static LINK_BYTES], fuse_ino_t node)
{
    (void)snprintf(link, LINK_BYTES, "/proc/self/fd/%d", fd_of(node));
    return link;
}

static void reply_result(fuse_req_t request, long result)
{
    (void)fuse_reply_err(request, result < 0 ? errno : 0);
}

/* Returns for how many seconds the client may trust what it has found. */
static double describe(int fd, struct stat *about)
{
    (void)fstat(fd, about);
    about->st_mode &= S_ISREG(about->st_mode) ? ~(mode_t)S_ISVTX : ~(mode_t)0;
    about->st_atim.tv_nsec = about->st_mtim.tv_nsec = about->st_ctim.tv_nsec = 0;
    return S_ISDIR(about->st_mode) ? 1 : 0;
}

/* ---------------------------------------------------------------- names */

static bool find_entry(fuse_ino_t parent, const char *name, struct fuse_entry_param *entry)
{
    int fd = openat(fd_of(parent), name, O_PATH | O_NOFOLLOW);

    if (fd < 0) {
        return false;
    }
    *entry = (struct fuse_entry_param){0};
    entry->entry_timeout = entry->attr_timeout = describe(fd, &entry->attr);
    for (int known = 0; known <= highest; known++) {
        if (nodes[known].lookups > 0 && nodes[known].inode == entry->attr.st_ino) {
            (void)close(fd);
            fd = known;
            break;
        }
    }
    highest = fd > highest ? fd : highest;
    nodes[fd].inode = entry->attr.st_ino;
    nodes[fd].lookups++;
    entry->ino = (fuse_ino_t)fd;
    return true;
}

/* Answers a call that was to make the name, and has had this result. */
static void reply_entry(fuse_req_t request, fuse_ino_t parent, const char *name, int result)
{
    struct fuse_entry_param entry;

    (void)(result == 0 && find_entry(parent, name, &entry) ? fuse_reply_entry(request, &entry)
                                                           : fuse_reply_err(request, errno));
}

static void on_lookup(fuse_req_t request, fuse_ino_t parent, const char *name)
{
    reply_entry(request, parent, name, 0);
}

static void on_forget(fuse_req_t request, fuse_ino_t node, uint64_t lookups)
{
    nodes[node].lookups -= lookups;
    if (node != FUSE_ROOT_ID && nodes[node].lookups == 0) {
        (void)close((int)node);
    }
    fuse_reply_none(request);
}

static void on_mknod(fuse_req_t request, fuse_ino_t parent, const char *name, mode_t mode, dev_t device)
{
    reply_entry(request, parent, name, mknodat(fd_of(parent), name, mode, device));
}

static void on_mkdir(fuse_req_t request, fuse_ino_t parent, const char *name, mode_t mode)
{
    reply_entry(request, parent, name, mkdirat(fd_of(parent), name, mode));
}

static void on_symlink(fuse_req_t request, const char *target, fuse_ino_t parent, const char *name)
{
    reply_entry(request, parent, name, symlinkat(target, fd_of(parent), name));
}

static void on_link(fuse_req_t request, fuse_ino_t node, fuse_ino_t parent, const char *name)
{
    char link[LINK_BYTES];
    struct stat about;
    const int result = linkat(fd_of(node), "", fd_of(parent), name, AT_EMPTY_PATH);

    if (result == 0 && fstat(fd_of(node), &about) == 0 && S_ISREG(about.st_mode)) {
        (void)chmod(link_of(link, node), about.st_mode | S_ISVTX);
    }
    reply_entry(request, parent, name, result);
}

static void on_unlink(fuse_req_t request, fuse_ino_t parent, const char *name)
{
    reply_result(request, unlinkat(fd_of(parent), name, 0));
}

static void on_rmdir(fuse_req_t request, fuse_ino_t parent, const char *name)
{
    reply_result(request, unlinkat(fd_of(parent), name, AT_REMOVEDIR));
}

static bool is_open(fuse_ino_t parent, const char *name)
{
    const int fd = openat(fd_of(parent), name, O_RDONLY);
    const bool is_locked = fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0;

    (void)close(fd);
    return is_locked;
}

static void on_rename(fuse_req_t request, fuse_ino_t parent, const char *name, fuse_ino_t new_parent,
                      const char *new_name, unsigned flags)
{
    struct stat moved = {0};
    struct stat replaced = {0};

    (void)fstatat(fd_of(parent), name, &moved, AT_SYMLINK_NOFOLLOW);
    (void)fstatat(fd_of(new_parent), new_name, &replaced, AT_SYMLINK_NOFOLLOW);
    if (flags != 0) {
        (void)fuse_reply_err(request, EINVAL);
    } else if (S_ISDIR(replaced.st_mode) || (S_ISDIR(moved.st_mode) && replaced.st_mode != 0)) {
        (void)fuse_reply_err(request, EEXIST);
    } else if (parent != new_parent && (moved.st_mode & (S_IFMT | S_ISVTX)) == S_IFREG && is_open(parent, name)) {
        (void)dprintf(refusals, "%s\n", name);
        (void)fuse_reply_err(request, EBUSY);
    } else {
        reply_result(request, renameat(fd_of(parent), name, fd_of(new_parent), new_name));
    }
}

static void on_readlink(fuse_req_t request, fuse_ino_t node)
{
    const ssize_t bytes = readlinkat(fd_of(node), "", buffer, PATH_MAX);

    buffer[bytes < 0 ? 0 : bytes] = '\0';
    (void)(bytes < 0 ? fuse_reply_err(request, errno) : fuse_reply_readlink(request, buffer));
}

static void on_readdir(fuse_req_t request, fuse_ino_t node, size_t room, off_t offset, struct fuse_file_info *file)
{
    _Alignas(struct dirent64) char entries[2048];
    const ssize_t bytes =
        lseek((int)file->fh, offset, SEEK_SET) < 0 ? -1 : getdents64((int)file->fh, entries, sizeof entries);
    size_t used = 0;

    (void)node;
    for (ssize_t at = 0; at < bytes;) {
        const struct dirent64 *const entry = (const void *)(entries + at);
        const struct stat about = {.st_ino = entry->d_ino, .st_mode = DTTOIF((mode_t)entry->d_type)};
        const size_t needed =
            fuse_add_direntry(request, buffer + used, room - used, entry->d_name, &about, entry->d_off);

        if (needed > room - used) {
            break;
        }
        used += needed;
        at += entry->d_reclen;
    }
    (void)(bytes < 0 ? fuse_reply_err(request, errno) : fuse_reply_buf(request, buffer, used));
}

/* ---------------------------------------------------------------- attributes */

static void on_getattr(fuse_req_t request, fuse_ino_t node, struct fuse_file_info *file)
{
    struct stat about;
    const double seconds = describe(fd_of(node), &about);

    (void)file;
    (void)fuse_reply_attr(request, &about, seconds);
}

static void on_setattr(fuse_req_t request, fuse_ino_t node, struct stat *wanted, int which, struct fuse_file_info *file)
{
    char link[LINK_BYTES];
    const struct timespec same = {.tv_nsec = UTIME_OMIT};
    const struct timespec times[] = {(which & FUSE_SET_ATTR_ATIME) != 0 ? wanted->st_atim : same,
                                     (which & FUSE_SET_ATTR_MTIME) != 0 ? wanted->st_mtim : same};

    if (((which & FUSE_SET_ATTR_MODE) != 0 && chmod(link_of(link, node), wanted->st_mode) != 0) ||
        ((which & FUSE_SET_ATTR_SIZE) != 0 && truncate(link_of(link, node), wanted->st_size) != 0) ||
        utimensat(fd_of(node), "", times, AT_EMPTY_PATH) != 0) {
        (void)fuse_reply_err(request, errno);
    } else {
        on_getattr(request, node, file);
    }
}

static void on_statfs(fuse_req_t request, fuse_ino_t node)
{
    struct statvfs about = {0};

    (void)fstatvfs(fd_of(node), &about);
    (void)fuse_reply_statfs(request, &about);
}

/* ---------------------------------------------------------------- contents */

/* Without O_APPEND, an append goes where this client takes the end to be. */
static bool open_in_store(int directory, const char *path, mode_t mode, struct fuse_file_info *file)
{
    const int fd = openat(directory, path, file->flags & (O_ACCMODE | O_CREAT | O_EXCL | O_TRUNC), mode);

    file->fh = (uint64_t)fd;
    return fd >= 0 && flock(fd, LOCK_SH) == 0;
}

static void on_open(fuse_req_t request, fuse_ino_t node, struct fuse_file_info *file)
{
    char link[LINK_BYTES];

    (void)(open_in_store(AT_FDCWD, link_of(link, node), 0, file) ? fuse_reply_open(request, file)
                                                                 : fuse_reply_err(request, errno));
}

static void on_create(fuse_req_t request, fuse_ino_t parent, const char *name, mode_t mode, struct fuse_file_info *file)
{
    struct fuse_entry_param entry;

    (void)(open_in_store(fd_of(parent), name, mode, file) && find_entry(parent, name, &entry)
               ? fuse_reply_create(request, &entry, file)
               : fuse_reply_err(request, errno));
}

static void on_release(fuse_req_t request, fuse_ino_t node, struct fuse_file_info *file)
{
    (void)node;
    reply_result(request, close((int)file->fh));
}

static void on_read(fuse_req_t request, fuse_ino_t node, size_t bytes, off_t offset, struct fuse_file_info *file)
{
    const ssize_t got = pread((int)file->fh, buffer, bytes < sizeof buffer ? bytes : sizeof buffer, offset);

    (void)node;
    (void)(got < 0 ? fuse_reply_err(request, errno) : fuse_reply_buf(request, buffer, (size_t)got));
}

static void on_write(fuse_req_t request, fuse_ino_t node, const char *data, size_t bytes, off_t offset,
                     struct fuse_file_info *file)
{
    const ssize_t written = pwrite((int)file->fh, data, bytes, offset);

    (void)node;
    (void)(written < 0 ? fuse_reply_err(request, errno) : fuse_reply_write(request, (size_t)written));
}

static const struct fuse_lowlevel_ops operations = {
    .lookup = on_lookup,
    .forget = on_forget,
    .getattr = on_getattr,
    .setattr = on_setattr,
    .readlink = on_readlink,
    .mknod = on_mknod,
    .mkdir = on_mkdir,
    .unlink = on_unlink,
    .rmdir = on_rmdir,
    .symlink = on_symlink,
    .rename = on_rename,
    .link = on_link,
    .open = on_open,
    .read = on_read,
    .write = on_write,
    .release = on_release,
    .opendir = on_open,
    .readdir = on_readdir,
    .releasedir = on_release,
    .statfs = on_statfs,
    .create = on_create,
};

int main(int argc, char **argv)
{
    struct fuse_args arguments = FUSE_ARGS_INIT(1, argv);

    if (argc != 3) {
        (void)fputs("usage: mock_beegfs STORE MOUNT\n", stderr);
        return 2;
    }
    (void)umask(0);
    (void)snprintf(buffer, sizeof buffer, "%s.refused", argv[1]);
    refusals = open(buffer, O_WRONLY | O_CREAT | O_APPEND, 0666);
    root = open(argv[1], O_PATH | O_DIRECTORY);
    if (refusals < 0 || root < 0 || setrlimit(RLIMIT_NOFILE, &(struct rlimit){NODES, NODES}) != 0) {
        perror(argv[1]);
        return 1;
    }
    struct fuse_session *const session = fuse_session_new(&arguments, &operations, sizeof operations, NULL);

    return session == NULL || fuse_session_mount(session, argv[2]) != 0 || fuse_daemonize(0) != 0 ||
           fuse_session_loop(session) != 0;
}
