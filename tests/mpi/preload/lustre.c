/* Makes the files below LUSTRE_ROOT follow the rules of Lustre that matter to Cairn.
 *
 * - statfs reports Lustre's type.
 * - Written pages stay pinned until their file is synced. A process that pins more than 16 MiB of
 *   a file reports "pinned PATH".
 * - A directory's layout is the attribute "lustre.lov". LUSTRE_DEFAULT is "TARGETS [POOL]", or
 *   "progressive". A new layout is checked as the metadata server does, and each of its components
 *   is reported as "layout PATH START TARGETS STRIPE [POOL]", with sizes in MiB. Directories
 *   below it inherit it.
 *
 * The reports are lines of the file LUSTRE_REPORTS. */
#undef _FORTIFY_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/vfs.h>
#include <sys/xattr.h>
#include <unistd.h>

#define EXPORTED __attribute__((visibility("default")))

enum { MIB = 1 << 20, PINNED_MAX = 16 * MIB, FILES = 4093, LINE_BYTES = PATH_MAX + 100 };
enum { TYPE = 0x0bd00bd0, PLAIN = 0x0bd10bd0, WITH_POOL = 0x0bd30bd0, PROGRESSIVE = 0x0bd60bd0 };

/* Sizes, and offsets of fields, in the structures of lustre_user.h. */
enum { PLAIN_BYTES = 32, POOL_BYTES = 16, AT_STRIPE = 24, AT_TARGETS = 28, AT_FIRST_TARGET = 30 };
enum { HEAD_BYTES = 32, AT_SIZE = 4, AT_COUNT = 14 };
enum { ENTRY_BYTES = 48, AT_START = 8, AT_END = 16, AT_LAYOUT = 24, AT_LAYOUT_SIZE = 28 };

static atomic_size_t pinned[FILES]; /* by inode */

static const char *setting(const char *name, const char *otherwise)
{
    const char *const value = getenv(name);

    return value != NULL ? value : otherwise;
}

static void report(const char *line)
{
    const int fd = open(setting("LUSTRE_REPORTS", ""), O_WRONLY | O_APPEND | O_CLOEXEC);

    if (fd < 0 || syscall(SYS_write, fd, line, strlen(line)) < 0) {
        abort();
    }
    (void)close(fd);
}

static bool is_below_root(const char *path)
{
    const char *const root = setting("LUSTRE_ROOT", "none");

    return strncmp(path, root, strlen(root)) == 0;
}

static bool is_on_lustre(int fd, char path[static PATH_MAX])
{
    char link[32];

    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    const ssize_t length = readlink(link, path, PATH_MAX - 1);

    path[length > 0 ? length : 0] = '\0';
    return is_below_root(path);
}

EXPORTED int statfs(const char *file, struct statfs *buf)
{
    const int result = (int)syscall(SYS_statfs, file, buf);

    if (result == 0 && is_below_root(file)) {
        buf->f_type = TYPE;
    }
    return result;
}

EXPORTED int fstatfs(int fildes, struct statfs *buf)
{
    char path[PATH_MAX];
    const int result = (int)syscall(SYS_fstatfs, fildes, buf);

    if (result == 0 && is_on_lustre(fildes, path)) {
        buf->f_type = TYPE;
    }
    return result;
}

/* --- pinned pages --- */

static atomic_size_t *pinned_of(int fd)
{
    struct stat about;

    return &pinned[fstat(fd, &about) == 0 ? about.st_ino % FILES : 0];
}

/* Small writes are not counted, since most of them go to the same few pages again and again. */
static ssize_t pin(int fd, ssize_t written)
{
    char path[PATH_MAX];
    char line[LINE_BYTES];

    if (written >= 4096 && is_on_lustre(fd, path) && atomic_fetch_add(pinned_of(fd), (size_t)written) > PINNED_MAX) {
        *pinned_of(fd) = 0;
        (void)snprintf(line, sizeof line, "pinned %s\n", path);
        report(line);
    }
    return written;
}

EXPORTED ssize_t write(int fd, const void *buf, size_t n)
{
    return pin(fd, syscall(SYS_write, fd, buf, n));
}

EXPORTED ssize_t pwrite(int fd, const void *buf, size_t n, off_t offset)
{
    return pin(fd, syscall(SYS_pwrite64, fd, buf, n, offset));
}

EXPORTED ssize_t pwritev(int fd, const struct iovec *iovec, int count, off_t offset)
{
    return pin(fd, syscall(SYS_pwritev, fd, iovec, count, offset, 0));
}

EXPORTED int fsync(int fd)
{
    *pinned_of(fd) = 0;
    return (int)syscall(SYS_fsync, fd);
}

EXPORTED int fdatasync(int fildes)
{
    *pinned_of(fildes) = 0;
    return (int)syscall(SYS_fdatasync, fildes);
}

/* --- layouts --- */

static uint64_t get(const char *at, size_t bytes)
{
    uint64_t value = 0;

    memcpy(&value, at, bytes);
    return value;
}

static void put(char *at, size_t bytes, uint64_t value)
{
    memcpy(at, &value, bytes);
}

static int refuse(int failure)
{
    errno = failure;
    return -1;
}

static bool is_layout(const char *path, const char *name)
{
    return is_below_root(path) && strcmp(name, "lustre.lov") == 0;
}

static bool inherits_layout(const char *path)
{
    FILE *const reports = fopen(setting("LUSTRE_REPORTS", ""), "re");
    char line[LINE_BYTES];
    bool inherits = false;

    if (reports == NULL) {
        abort();
    }
    while (!inherits && fgets(line, sizeof line, reports) != NULL) {
        const char *const directory = line + strlen("layout ");

        inherits =
            strncmp(line, "layout ", strlen("layout ")) == 0 && strncmp(path, directory, strcspn(directory, " ")) == 0;
    }
    (void)fclose(reports);
    return inherits;
}

EXPORTED ssize_t getxattr(const char *path, const char *name, void *value, size_t size)
{
    char layout[HEAD_BYTES + ENTRY_BYTES + PLAIN_BYTES] = {0};
    char *pool = NULL;

    if (!is_layout(path, name)) {
        return syscall(SYS_getxattr, path, name, value, size);
    }
    const uint64_t targets = strtoul(inherits_layout(path) ? "progressive" : setting("LUSTRE_DEFAULT", "1"), &pool, 10);
    const size_t bytes = targets == 0 ? sizeof layout : PLAIN_BYTES + (*pool == ' ' ? POOL_BYTES : 0);

    put(layout, 4, targets == 0 ? PROGRESSIVE : *pool == ' ' ? WITH_POOL : PLAIN);
    put(layout + AT_STRIPE, 4, (uint64_t)4 * MIB);
    put(layout + AT_TARGETS, 2, targets);
    (void)snprintf(layout + PLAIN_BYTES, POOL_BYTES, "%s", *pool == ' ' ? pool + 1 : "");
    if (size > 0 && size < bytes) {
        return refuse(ERANGE);
    }
    if (size > 0) {
        memcpy(value, layout, bytes);
    }
    return (ssize_t)bytes;
}

EXPORTED ssize_t fgetxattr(int fd, const char *name, void *value, size_t size)
{
    char path[PATH_MAX];

    return is_on_lustre(fd, path) && is_layout(path, name) ? getxattr(path, name, value, size)
                                                           : syscall(SYS_fgetxattr, fd, name, value, size);
}

/* The components must follow each other from 0 to the end, and each ends with a stripe. */
static int set_layout(const char *path, const char *head, size_t size)
{
    char line[LINE_BYTES];
    uint64_t end = 0;

    if (size < HEAD_BYTES || get(head, 4) != PROGRESSIVE || get(head + AT_SIZE, 4) != size) {
        return refuse(EINVAL);
    }
    for (uint64_t i = 0; i < get(head + AT_COUNT, 2); i++) {
        const char *const entry = head + HEAD_BYTES + (i * ENTRY_BYTES);
        const char *const layout = head + get(entry + AT_LAYOUT, 4);
        const bool has_pool = get(layout, 4) == WITH_POOL;
        const uint64_t stripe = get(layout + AT_STRIPE, 4);
        const uint64_t start = end;

        end = get(entry + AT_END, 8);
        if (get(entry + AT_START, 8) != start || (end != UINT64_MAX && stripe != 0 && end % stripe != 0) ||
            (!has_pool && get(layout, 4) != PLAIN) || get(layout + AT_FIRST_TARGET, 2) != UINT16_MAX ||
            get(entry + AT_LAYOUT_SIZE, 4) < PLAIN_BYTES + (has_pool ? POOL_BYTES : 0U)) {
            return refuse(EINVAL);
        }
        (void)snprintf(line, sizeof line, "layout %s %" PRIu64 " %" PRIu64 " %" PRIu64 "%s%s\n", path, start / MIB,
                       get(layout + AT_TARGETS, 2), stripe / MIB, has_pool ? " " : "",
                       has_pool ? layout + PLAIN_BYTES : "");
        report(line);
    }
    if (end != UINT64_MAX) {
        report("files cannot grow beyond the last component\n");
    }
    return 0;
}

EXPORTED int setxattr(const char *path, const char *name, const void *value, size_t size, int flags)
{
    return is_layout(path, name) ? set_layout(path, value, size)
                                 : (int)syscall(SYS_setxattr, path, name, value, size, flags);
}
