/* The system calls behind jn_files, through which the pure core reads and changes files.
 * core/entry.h says what each function must do. They return 0 or an errno, and their `context` is a
 * jn_disk.
 *
 * Most are a single call. Three things make them longer:
 *
 *   - A program can nest directories beyond the longest path that the kernel accepts. So a
 *     path is first turned into a `spot`: an open directory, and a rest that is short enough.
 *   - The core reads or writes a file in many pieces, so the last file stays open. Whatever changes
 *     a name closes it first (jn_disk_forget).
 *   - Network file systems answer from caches, which a *fresh* look must bypass.
 *
 * No symbolic link at the end of a path is followed, except that of a descriptor in /proc. */
#include "transparent/journal/store/disk.h"

#include "foundation/base/checksum.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/host/attributes.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/host/lustre.h"
#include "foundation/os/host/preallocated.h"
#include "foundation/os/links.h"
#include "foundation/os/path.h"
#include "foundation/rundir/disks.h"
#include "transparent/journal/core/ahead.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define NS            INT64_C(1000000000)
#define STALE_SECONDS 90 /* by default, NFS caches attributes for up to 60 s */

/* A path as a directory and a rest that the kernel accepts. */
typedef struct spot {
    int directory; /* -1: errno says why not */
    const char *rest;
} spot;

static void leave(spot *at)
{
    if (at->directory != AT_FDCWD) {
        cairn_close(&at->directory);
    }
}

/* Declares a spot, whose directory is closed at the end of the block. */
#define SPOT(name, path) __attribute__((cleanup(leave))) spot name = reach(path)

/* Opens as much of the beginning of an absolute path as it must. For most paths that is nothing. */
static spot reach(const char *path)
{
    spot at = {path[0] == '/' ? AT_FDCWD : -1, path};

    errno = EINVAL; /* for a relative path */
    while (at.directory != -1 && strlen(at.rest) >= CAIRN_PATH_BYTES) {
        char part[CAIRN_PATH_BYTES];
        const char *slash = memrchr(at.rest + 1, '/', sizeof part - 2);
        const size_t length = slash == NULL ? sizeof part - 1 : (size_t)(slash - at.rest);

        memcpy(part, at.rest, length);
        part[length] = '\0';
        const int next = openat(at.directory, part, O_PATH | O_DIRECTORY | O_CLOEXEC);
        leave(&at);
        at = (spot){next, at.rest + length + 1};
    }
    return at;
}

static int result_of(int returned)
{
    return returned < 0 ? errno : 0;
}

int jn_open(const char *path, int flags)
{
    SPOT(at, path);

    return at.directory == -1 ? -1 : openat(at.directory, at.rest, flags | O_CLOEXEC, 0600);
}

void jn_revalidate(const char *path)
{
    SPOT(at, path);

    cairn_fs_revalidate(at.directory, at.rest);
}

static uint32_t type_of(const char *directory)
{
    int fd = jn_open(directory, O_PATH);
    const uint32_t type = cairn_fs_type(fd);

    cairn_close(&fd);
    return type;
}

static uint64_t digest(const void *data, size_t bytes)
{
    return cairn_digest_of(data, bytes).low;
}

/* Whether the file was read since its last change. Even with `relatime`, the first such read sets
 * the access time. */
static bool was_read(const struct statx *about)
{
    const struct statx_timestamp used = about->stx_atime;
    const struct statx_timestamp changed = about->stx_ctime;

    if ((about->stx_mask & STATX_ATIME) == 0) {
        return false;
    }
    return used.tv_sec != changed.tv_sec ? used.tv_sec > changed.tv_sec : used.tv_nsec > changed.tv_nsec;
}

/* Whether a lingering file has this path, which the check of an undo must not see. disk->unseen
 * lists such files, and those without an inode there do not count. */
static bool is_unseen(const jn_disk *disk, const char *path)
{
    const jn_ahead_node *node = disk != NULL && disk->unseen != NULL ? jn_ahead_find_hidden(disk->unseen, path) : NULL;

    return node != NULL && node->inode != 0;
}

/* A time that does not fit into 64 bits of nanoseconds becomes 0. */
static int64_t nanoseconds_of(struct statx_timestamp time)
{
    return time.tv_sec > -(INT64_MAX / NS) && time.tv_sec < INT64_MAX / NS ? (time.tv_sec * NS) + time.tv_nsec : 0;
}

/* Fills `state` by statx. Times are asked for only if needed, since NFS first flushes the file for
 * them. */
static int examine(int directory, const char *name, int flags, bool with_time, jn_state *state)
{
    const unsigned mask = STATX_TYPE | STATX_MODE | STATX_NLINK | STATX_INO | STATX_SIZE |
                          (with_time ? STATX_MTIME | STATX_ATIME | STATX_CTIME : 0);
    struct statx about;

    *state = (jn_state){0};
    if (directory == -1 || statx(directory, name, flags, mask, &about) != 0) {
        return errno;
    }
    *state = (jn_state){.device = makedev(about.stx_dev_major, about.stx_dev_minor),
                        .inode = about.stx_ino,
                        .size = about.stx_size,
                        .mode = about.stx_mode,
                        .links = about.stx_nlink,
                        .was_read = with_time && was_read(&about)};
    if (with_time) {
        state->mtime = nanoseconds_of(about.stx_mtime);
        state->ctime = nanoseconds_of(about.stx_ctime);
    }
    return 0;
}

int jn_look_through(const char *link, bool with_time, jn_state *state)
{
    return examine(AT_FDCWD, link, 0, with_time, state);
}

/* No file that rolls back is in /proc, so such a path is the link of a descriptor. */
static bool is_descriptor(const char *path)
{
    return cairn_path_is_within(path, JN_PROC) && strstr(path, "/fd/") != NULL;
}

/* Whether a fresh look must first open the path's directory, which makes NFS check its cached
 * names. A local file system needs no such thing, and on FUSE it costs a request and refreshes
 * nothing. But the type is known only for a remembered directory, and an undo that distrusts the
 * caches (`revalidates`) always refreshes. */
static bool needs_refresh(const jn_disk *disk, const char *path)
{
    const jn_directory *parent = jn_directory_of(disk, path);

    if (parent == NULL || disk->revalidates) {
        return true;
    }
    return parent->type != CAIRN_FS_FUSE && cairn_fs_kind_of(parent->type) == CAIRN_FS_OTHER;
}

/* Brings the host's caches up to date for a path. `disk` may be NULL. */
static void refresh(const jn_disk *disk, const char *path, const spot *at)
{
    char parent[CAIRN_PATH_BYTES];

    if (at->directory == -1 || is_descriptor(path) || !needs_refresh(disk, path)) {
        return;
    }
    cairn_fs_refresh(at->directory, cairn_path_parent(parent, at->rest));
    if (disk != NULL && disk->revalidates) {
        cairn_fs_revalidate(at->directory, at->rest);
    }
}

/* A missing node is no failure, and has the mode 0. `context` may be NULL. */
static int look(void *context, const char *path, bool fresh, jn_state *state)
{
    const int flags = (is_descriptor(path) ? 0 : AT_SYMLINK_NOFOLLOW) | (fresh ? AT_STATX_FORCE_SYNC : 0);
    SPOT(at, path);

    if (is_unseen(context, path)) {
        *state = (jn_state){0};
        return 0;
    }
    if (fresh) {
        refresh(context, path, &at);
    }
    int failure = examine(at.directory, at.rest, flags, fresh, state);
    const bool may_wait = fresh && context != NULL;

    /* During an undo, a name that may come from an outdated cache causes a wait (stale_names.c). It
     * is then looked up again, until it leads to the same inode twice. */
    while (failure == 0 && may_wait && jn_await_stale_name(context, at.directory, at.rest, state)) {
        const uint64_t inode = state->inode;

        cairn_fs_revalidate(at.directory, at.rest);
        failure = examine(at.directory, at.rest, flags, fresh, state);
        if (state->inode == inode) {
            break;
        }
    }
    /* A link with another target counts as another node, even if it has the inode of the old
     * one. */
    if (failure == 0 && S_ISLNK(state->mode)) {
        char target[CAIRN_PATH_BYTES];
        const ssize_t length = readlinkat(at.directory, at.rest, target, sizeof target);

        failure = length < 0 ? errno : 0;
        state->inode ^= digest(target, length < 0 ? 0 : (size_t)length);
    }
    state->mode = failure == 0 ? state->mode : 0;
    /* An undo makes the directory readable for now (permissions.c). */
    if (context != NULL && S_ISDIR(state->mode) && (~state->mode & (S_IRUSR | S_IXUSR)) != 0) {
        (void)jn_lend_permissions(context, path, state->mode);
    }
    return failure == ENOENT || failure == ENOTDIR ? 0 : failure;
}

int jn_look(const char *path, jn_state *state)
{
    return look(NULL, path, false, state);
}

/* A file system is JN_REMOTE, and then JN_BY_PATH if each client invents its own inode numbers. Or
 * it is a disk that other hosts cannot reach (JN_PRIVATE), and then perhaps JN_IN_MEMORY. */
static int classify(void *context, const char *path, uint32_t *flags)
{
    const jn_disk *disk = context;
    jn_state state;
    const int failure = look(context, path, false, &state);
    const uint32_t type = type_of(path);

    if (cairn_fs_kind_of(type) != CAIRN_FS_LOCAL) {
        *flags = JN_REMOTE | (cairn_fs_invents_inodes(path) ? JN_BY_PATH : 0);
    } else if (state.device != disk->shared_device) {
        *flags = JN_PRIVATE | (type == CAIRN_FS_TMPFS ? JN_IN_MEMORY : 0);
    } else { /* the local disk of DIR */
        *flags = 0;
    }
    return failure;
}

/* Records in the journal that this host has this local disk, so that others can recognise it. */
static int note_disk(void *context, const char *path)
{
    return cairn_disk_note(((const jn_disk *)context)->run_journal, path);
}

void jn_disk_forget(jn_disk *disk)
{
    cairn_close(&disk->fd);
    free(disk->path);
    disk->path = NULL;
    disk->reached = NULL;
}

/* Makes disk->fd a descriptor of this file, unless it is one already. */
static int open_file(jn_disk *disk, const char *path, bool writes)
{
    if (disk->path != NULL && disk->is_writable == writes && strcmp(disk->path, path) == 0) {
        return 0;
    }
    jn_disk_forget(disk);
    disk->fd = jn_open(path, (writes ? O_WRONLY : O_RDONLY) | (is_descriptor(path) ? 0 : O_NOFOLLOW) | O_NONBLOCK);
    if (disk->fd < 0) {
        return errno;
    }
    /* The journal's own reads must not show in was_read. This fails only for other users' files. */
    if (!writes) {
        (void)fcntl(disk->fd, F_SETFL, O_NONBLOCK | O_NOATIME);
    }
    disk->path = jn_copy(path);
    disk->is_writable = writes;
    return 0;
}

static int read_file(void *context, const char *path, uint64_t offset, void *data, size_t bytes, size_t *got)
{
    jn_disk *disk = context;
    const int failure = open_file(disk, path, false);
    ssize_t result;

    if (failure == ELOOP) { /* a symbolic link, whose contents are its target */
        SPOT(at, path);

        result = readlinkat(at.directory, at.rest, data, bytes);
    } else if (failure == 0) {
        result = cairn_pread_all(disk->fd, data, bytes, offset);
    } else {
        return failure;
    }
    *got = result < 0 ? 0 : (size_t)result;
    return result < 0 ? errno : 0;
}

/* The kernel drops only whole pages, and keeps those that are dirty or mapped. */
static void uncache(void *context, const char *path, jn_range range)
{
    const uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE);
    const uint64_t from = range.from / page * page;
    const uint64_t to = (range.to + page - 1) / page * page;
    jn_disk *disk = context;

    if (range.from < range.to && open_file(disk, path, false) == 0) {
        (void)posix_fadvise(disk->fd, (off_t)from, (off_t)(to - from), POSIX_FADV_DONTNEED);
    }
}

static int write_file(void *context, const char *path, uint64_t offset, const void *data, size_t bytes)
{
    jn_disk *disk = context;
    const int failure = open_file(disk, path, true);

    if (failure != 0) {
        return failure;
    }
    if (lseek(disk->fd, (off_t)offset, SEEK_SET) < 0) {
        return errno;
    }
    return cairn_write_all(disk->fd, data, bytes) ? cairn_lustre_unpin(disk->fd, offset, bytes) : errno;
}

/* Does `find_data` for the file that is open. */
static int seek_data(const jn_disk *disk, uint64_t offset, jn_range *data)
{
    const off_t from = lseek(disk->fd, (off_t)offset, SEEK_DATA);

    if (from < 0 && errno != ENXIO) { /* ENXIO: no data follows */
        return errno;
    }
    const off_t to = from >= 0 ? lseek(disk->fd, from, SEEK_HOLE) : lseek(disk->fd, 0, SEEK_END);

    if (to < 0) {
        return errno;
    }
    *data = (jn_range){from >= 0 ? (uint64_t)from : (uint64_t)to, (uint64_t)to};
    return 0;
}

static int find_data(void *context, const char *path, uint64_t offset, jn_range *data)
{
    const int failure = open_file(context, path, false);

    return failure != 0 ? failure : seek_data(context, offset, data);
}

/* Punches a hole. If the file system cannot, this writes zeros over the data in the range, and
 * leaves its holes as they are. */
static int clear(void *context, const char *path, jn_range range)
{
    static const char zeros[1 << 16];
    const jn_disk *disk = context;
    int failure = open_file(context, path, true);
    jn_range data = {0};

    if (failure != 0 || fallocate(disk->fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, (off_t)range.from,
                                  (off_t)(range.to - range.from)) == 0) {
        return failure;
    }
    for (; failure == 0 && range.from < range.to; range.from = data.to) {
        failure = seek_data(disk, range.from, &data);
        data.to = jn_min(data.to, range.to);
        if (data.from >= data.to) {
            break;
        }
        for (uint64_t at = data.from; failure == 0 && at < data.to; at += sizeof zeros) {
            failure = write_file(context, path, at, zeros, jn_min(data.to - at, sizeof zeros));
        }
    }
    return failure;
}

static int resize(void *context, const char *path, uint64_t size)
{
    jn_disk *disk = context;
    const int failure = open_file(disk, path, true);

    return failure != 0 ? failure : result_of(ftruncate(disk->fd, (off_t)size));
}

/* Moves a pack's bytes to `data`, which has space for `bytes`. */
static int hand_over(cairn_pack *pack, void *data, size_t bytes, size_t *got)
{
    int failure = 0;

    *got = 0;
    if (!cairn_pack_ok(pack)) {
        failure = ENOMEM;
    } else if (pack->bytes > bytes) {
        failure = E2BIG;
    } else if (pack->bytes > 0) {
        memcpy(data, pack->data, pack->bytes);
        *got = pack->bytes;
    }
    free(pack->data);
    return failure;
}

static int open_node(const char *path)
{
    return jn_open(path, O_PATH | (is_descriptor(path) ? 0 : O_NOFOLLOW));
}

static int read_attributes(void *context, const char *path, const char *name, void *data, size_t bytes, size_t *got)
{
    cairn_pack rows = {0};
    int fd = open_node(path);
    const int failure = fd < 0 ? errno : cairn_attributes_save(fd, name, &rows);
    const int overflow = hand_over(&rows, data, bytes, got);

    (void)context;
    cairn_close(&fd);
    return failure != 0 ? failure : overflow;
}

static int set_attributes(void *context, const char *path, const void *data, size_t bytes)
{
    int fd = open_node(path);
    const int failure = fd < 0 ? errno : cairn_attributes_restore(fd, data, bytes, false);

    (void)context;
    cairn_close(&fd);
    return failure;
}

static size_t read_reserved(void *context, const char *path, void *data, size_t bytes)
{
    jn_disk *disk = context;
    cairn_pack saved = {0};
    size_t got;

    if (open_file(disk, path, false) == 0) {
        cairn_preallocated_save(disk->fd, &saved);
    }
    (void)hand_over(&saved, data, bytes, &got);
    return got;
}

/* A file that cannot be opened for writing has had only its time set, as any other change has just
 * been undone. */
static int set_reserved(void *context, const char *path, const void *data, size_t bytes, bool releases)
{
    jn_disk *disk = context;

    return open_file(disk, path, true) != 0 ? 0 : cairn_preallocated_restore(disk->fd, data, bytes, releases);
}

/* During an undo, a directory that this would make unreadable gets the mode only at the end. */
static int set_mode(void *context, const char *path, uint32_t mode)
{
    SPOT(at, path);

    if (jn_lend_permissions(context, path, mode)) {
        return 0;
    }
    return at.directory == -1 ? errno : result_of(fchmodat(at.directory, at.rest, mode, 0));
}

/* The open file is closed first, since NFS writes its data only then. That sets the time, and may
 * fail. */
static int set_time(void *context, const char *path, int64_t mtime)
{
    jn_disk *disk = context;
    const int64_t rest = ((mtime % NS) + NS) % NS;
    const struct timespec times[] = {{.tv_nsec = UTIME_OMIT}, {(mtime / NS) - (mtime % NS < 0), rest}};
    const int failure = disk->fd >= 0 ? result_of(close(disk->fd)) : 0;

    disk->fd = -1;
    jn_disk_forget(disk);
    SPOT(at, path);
    if (failure != 0) {
        return failure;
    }
    if (at.directory == -1) {
        return errno;
    }
    return result_of(utimensat(at.directory, at.rest, times, AT_SYMLINK_NOFOLLOW));
}

static int make(void *context, const char *path, uint32_t mode, const char *target)
{
    jn_disk_forget(context);
    SPOT(at, path);

    if (at.directory == -1) {
        return errno;
    }
    if (S_ISLNK(mode)) {
        return result_of(symlinkat(target, at.directory, at.rest));
    }
    if (S_ISREG(mode)) {
        const int fd = openat(at.directory, at.rest, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, mode & 07777);

        return fd < 0 ? errno : result_of(close(fd));
    }
    return result_of(S_ISDIR(mode) ? mkdirat(at.directory, at.rest, mode & 07777)
                                   : mknodat(at.directory, at.rest, mode, 0));
}

static int link_once(const char *from, const char *to)
{
    SPOT(source, from);
    SPOT(goal, to);

    return result_of(
        linkat(source.directory, source.rest, goal.directory, goal.rest, is_descriptor(from) ? AT_SYMLINK_FOLLOW : 0));
}

/* Makes a link or a rename. A moved run sees its working directory through a mount view: a bind
 * mount at the old path, which neither call can cross. So after EXDEV this tries the directory's
 * present path, which may be on the same mount as the other path, unless the mount view covers
 * it. */
static int across_mount_view(void *context, int (*call)(const char *from, const char *to), const char *from,
                             const char *to)
{
    const jn_disk *const disk = context;
    char source[CAIRN_PATH_BYTES];
    char goal[CAIRN_PATH_BYTES];

    jn_disk_forget(context);
    const int failure = call(from, to);

    if (failure != EXDEV || disk->workdir == NULL || is_descriptor(from) || cairn_workdir_is_hidden(disk->workdir)) {
        return failure;
    }
    return call(cairn_workdir_outside(disk->workdir, from, source), cairn_workdir_outside(disk->workdir, to, goal));
}

/* A restored program opens its files in a mount namespace of its own. To link one of its
 * descriptors, the new name must be reached through that namespace too, by /proc/PID/root. */
static int link_file(void *context, const char *from, const char *to)
{
    char inside[CAIRN_PATH_BYTES];
    const int failure = across_mount_view(context, link_once, from, to);

    if (failure != EXDEV || !is_descriptor(from)) {
        return failure;
    }
    if (cairn_path_format(inside, NULL, "%.*s/root%s", (int)(strstr(from, "/fd/") - from), from, to) != CAIRN_OK) {
        return failure;
    }
    return link_once(from, inside);
}

/* Never replaces anything, on file systems that can promise it. */
static int rename_once(const char *from, const char *to)
{
    SPOT(source, from);
    SPOT(goal, to);
    const int failure =
        result_of(renameat2(source.directory, source.rest, goal.directory, goal.rest, RENAME_NOREPLACE));

    if (failure != EINVAL && failure != ENOSYS) {
        return failure;
    }
    return result_of(renameat(source.directory, source.rest, goal.directory, goal.rest));
}

static int replace_once(const char *from, const char *to)
{
    SPOT(source, from);
    SPOT(goal, to);

    return result_of(renameat(source.directory, source.rest, goal.directory, goal.rest));
}

static int replace_file(void *context, const char *from, const char *to)
{
    return across_mount_view(context, replace_once, from, to);
}

/* Calls `each` for the names in a directory, except for litter (disk.h) and lingering files. If
 * `each` is NULL, it removes the litter instead. The directory is read through /proc, since its own
 * path may be too long. */
static int list(void *context, const char *path, bool (*each)(void *argument, const char *name), void *argument)
{
    char link[64];
    char child[CAIRN_PATH_BYTES];
    int fd = jn_open(path, O_PATH | O_DIRECTORY | O_NOFOLLOW);

    if (fd < 0) {
        return errno;
    }
    (void)snprintf(link, sizeof link, JN_PROC "/thread-self/fd/%d", fd);
    if (each == NULL) {
        jn_remove_litter(link);
    }
    cairn_dir dir = cairn_dir_open(link);
    for (bool more = each != NULL; more && cairn_dir_next(&dir);) {
        (void)cairn_path_join(child, path, dir.name);
        more = jn_is_litter(&dir) || is_unseen(context, child) || each(argument, dir.name);
    }
    cairn_dir_close(&dir);
    cairn_close(&fd);
    return dir.error;
}

static int remove_file(void *context, const char *path)
{
    jn_disk_forget(context);
    SPOT(at, path);
    const int failure = at.directory == -1 ? errno : result_of(unlinkat(at.directory, at.rest, 0));

    if (failure != EISDIR) {
        return failure;
    }
    (void)list(context, path, NULL, NULL); /* removes the litter */
    const jn_disk *disk = context;
    const int result = result_of(unlinkat(at.directory, at.rest, AT_REMOVEDIR));

    if (result == 0 && disk->note_removed_directory != NULL) {
        disk->note_removed_directory(disk->owner, path);
    }
    return result;
}

/* If a rename is refused, this makes a link and a removal. BeeGFS moves no open file to another
 * directory, and keeps those of a lost host open for half an hour, but it does link them. An undo
 * that is interrupted between the two calls finds the second name. */
static int rename_file(void *context, const char *from, const char *to)
{
    const int failure = across_mount_view(context, rename_once, from, to);
    const bool is_linked = (failure == EBUSY || failure == EXDEV) && link_file(context, from, to) == 0;

    return is_linked ? remove_file(context, from) : failure;
}

static int sync_file(void *context, const char *path)
{
    (void)context;
    return jn_sync_path(path);
}

void jn_disk_init(jn_disk *disk, uint64_t shared_device)
{
    *disk = (jn_disk){.shared_device = shared_device, .fd = -1, .stale_seconds = STALE_SECONDS};
    disk->files = (jn_files){.context = disk,
                             .host = cairn_disk_host(NULL),
                             .digest = digest,
                             .look = look,
                             .classify = classify,
                             .note_disk = note_disk,
                             .mount_id = cairn_fs_mount_id,
                             .uncache = uncache,
                             .read = read_file,
                             .find_data = find_data,
                             .clear = clear,
                             .list = list,
                             .read_attributes = read_attributes,
                             .read_reserved = read_reserved,
                             .set_attributes = set_attributes,
                             .set_reserved = set_reserved,
                             .is_stale_socket = cairn_link_is_stale_socket,
                             .write = write_file,
                             .resize = resize,
                             .cut_back = jn_cut_back,
                             .set_mode = set_mode,
                             .set_time = set_time,
                             .make = make,
                             .link = link_file,
                             .rename = rename_file,
                             .replace = replace_file,
                             .remove = remove_file,
                             .sync = sync_file};
}
