/* Saves and restores the attributes of a node (attributes.h).
 *
 * The kernel has other calls for each kind of attribute. `get` and `set` hide that, so that all are
 * names with values. A restore sets only what differs, and so may be repeated after an
 * interruption. It goes through *stages*, since one attribute may clear or forbid another.
 *
 * Most calls refuse a descriptor with O_PATH. They get its link in /proc, which leads to the node
 * itself even if that is a symbolic link. */
#include "foundation/os/host/attributes.h"

#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/fs.h>
#include <linux/limits.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#define ACCESS_LIST  "system.posix_acl_access"
#define DEFAULT_LIST "system.posix_acl_default"
#define NFS_LIST     "system.nfs4_acl"
#define CAPABILITIES "security.capability"

/* The flags that users choose, for FS_IOC_SETFLAGS and FS_IOC_FSSETXATTR. The others are the file
 * system's own, or make a file immutable or append-only. */
#define CHOSEN_FLAGS  0x6283c4cfU
#define CHOSEN_XFLAGS 0x0001ffe1U

enum { ABSENT, PRESENT, PRESENT_IF_ALLOWED };

typedef struct row {
    uint32_t state;
    const char *name;
    const void *value;
    size_t bytes;
} row;

typedef struct subject {
    char link[48];
    struct stat about;
    char *value; /* XATTR_SIZE_MAX bytes, for the result of `get` */
    size_t bytes;
    char *names; /* XATTR_LIST_MAX bytes, for the result of list_names */
    size_t names_bytes;
} subject;

/* The value of CAIRN_ATTRIBUTE_FLAGS. */
typedef struct flags_value {
    uint32_t flags, xflags, extent_bytes, project, copied_extent_bytes;
} flags_value;

static bool is(const char *name, const char *other)
{
    return strcmp(name, other) == 0;
}

static bool is_list(const char *name)
{
    return is(name, ACCESS_LIST) || is(name, DEFAULT_LIST) || is(name, NFS_LIST);
}

static bool is_of_user(const char *name)
{
    return cairn_starts_with(name, "user.");
}

bool cairn_attribute_grants_access(const char *name)
{
    return is_list(name) || is(name, CAIRN_ATTRIBUTE_OWNER);
}

static int result_of(int returned)
{
    return returned < 0 ? errno : 0;
}

/* Free s->value whatever the result is. */
static int examine(subject *s, int node)
{
    *s = (subject){.value = malloc(XATTR_SIZE_MAX + XATTR_LIST_MAX)};
    if (s->value == NULL) {
        return ENOMEM;
    }
    s->names = s->value + XATTR_SIZE_MAX;
    (void)snprintf(s->link, sizeof s->link, "/proc/thread-self/fd/%d", node);
    return result_of(fstat(node, &s->about));
}

/* ---------------------------------------------------------------- one attribute */

/* Only files and directories have flags, and to open anything else may have effects. */
static int open_for_flags(const subject *s)
{
    if (!S_ISREG(s->about.st_mode) && !S_ISDIR(s->about.st_mode)) {
        errno = ENODATA;
        return -1;
    }
    return open(s->link, O_RDONLY | O_NONBLOCK | O_CLOEXEC);
}

/* What the file system lacks counts as 0. */
static void read_flags(int fd, unsigned *flags, struct fsxattr *more)
{
    long word = 0; /* the kernel writes an int, but FUSE may write what the request declares */

    *more = (struct fsxattr){0};
    (void)ioctl(fd, FS_IOC_GETFLAGS, &word);
    (void)ioctl(fd, FS_IOC_FSGETXATTR, more);
    *flags = (unsigned)word;
}

static flags_value chosen_part(unsigned flags, const struct fsxattr *more)
{
    return (flags_value){flags & CHOSEN_FLAGS, more->fsx_xflags & CHOSEN_XFLAGS, more->fsx_extsize, more->fsx_projid,
                         more->fsx_cowextsize};
}

static int put_value(subject *s, const void *value, size_t bytes)
{
    memcpy(s->value, value, bytes);
    s->bytes = bytes;
    return 0;
}

static int get_flags(subject *s)
{
    int fd = open_for_flags(s);
    struct fsxattr more;
    unsigned flags;

    if (fd < 0) {
        return errno;
    }
    read_flags(fd, &flags, &more);
    cairn_close(&fd);
    const flags_value value = chosen_part(flags, &more);

    return put_value(s, &value, sizeof value);
}

static int write_flags(int fd, flags_value wanted)
{
    struct fsxattr more;
    unsigned flags;

    read_flags(fd, &flags, &more);
    const long word = (flags & ~CHOSEN_FLAGS) | wanted.flags;

    if (word != flags && ioctl(fd, FS_IOC_SETFLAGS, &word) != 0) {
        return errno;
    }
    read_flags(fd, &flags, &more); /* the two sets overlap */
    const flags_value found = chosen_part(flags, &more);

    if (memcmp(&found, &wanted, sizeof found) == 0) {
        return 0;
    }
    more.fsx_xflags = (more.fsx_xflags & ~CHOSEN_XFLAGS) | wanted.xflags;
    more.fsx_extsize = wanted.extent_bytes;
    more.fsx_projid = wanted.project;
    more.fsx_cowextsize = wanted.copied_extent_bytes;
    return result_of(ioctl(fd, FS_IOC_FSSETXATTR, &more));
}

/* Copies a value of a fixed size, and returns whether it has that size. */
static bool take_value(const row *r, void *value, size_t bytes)
{
    if (r->bytes != bytes) {
        return false;
    }
    memcpy(value, r->value, bytes);
    return true;
}

static int set_flags(const subject *s, const row *r)
{
    flags_value wanted;

    if (!take_value(r, &wanted, sizeof wanted)) {
        return EBADMSG;
    }
    int fd = open_for_flags(s);
    const int failure = fd < 0 ? errno : write_flags(fd, wanted);

    cairn_close(&fd);
    return failure;
}

/* Only root can give a node away, so the group is set first and by itself. */
static int set_owner(const subject *s, const row *r)
{
    uint32_t ids[2];

    if (!take_value(r, ids, sizeof ids)) {
        return EBADMSG;
    }
    if (ids[1] != s->about.st_gid && chown(s->link, (uid_t)-1, ids[1]) != 0) {
        return errno;
    }
    return ids[0] == s->about.st_uid ? 0 : result_of(chown(s->link, ids[0], (gid_t)-1));
}

static int set_time(const subject *s, const row *r)
{
    int64_t time[2];

    if (!take_value(r, time, sizeof time)) {
        return EBADMSG;
    }
    const struct timespec times[] = {{.tv_nsec = UTIME_OMIT}, {time[0], time[1]}};

    return result_of(utimensat(AT_FDCWD, s->link, times, 0));
}

/* Sets s->value. ENODATA: the node has no such attribute. */
static int get(subject *s, const char *name)
{
    const uint32_t ids[] = {s->about.st_uid, s->about.st_gid};
    const int64_t time[] = {s->about.st_mtim.tv_sec, s->about.st_mtim.tv_nsec};

    if (is(name, CAIRN_ATTRIBUTE_OWNER)) {
        return put_value(s, ids, sizeof ids);
    }
    if (is(name, CAIRN_ATTRIBUTE_TIME)) {
        return put_value(s, time, sizeof time);
    }
    if (is(name, CAIRN_ATTRIBUTE_FLAGS)) {
        return get_flags(s);
    }
    const ssize_t bytes = getxattr(s->link, name, s->value, XATTR_SIZE_MAX);

    if (bytes >= 0) {
        s->bytes = (size_t)bytes;
        return 0;
    }
    /* The last two mean that no attribute can have this name. */
    return errno == ENOTSUP || errno == ERANGE || errno == EINVAL ? ENODATA : errno;
}

static int set(const subject *s, const row *r)
{
    if (r->state == ABSENT) {
        return result_of(removexattr(s->link, r->name));
    }
    if (is(r->name, CAIRN_ATTRIBUTE_OWNER)) {
        return set_owner(s, r);
    }
    if (is(r->name, CAIRN_ATTRIBUTE_TIME)) {
        return set_time(s, r);
    }
    if (is(r->name, CAIRN_ATTRIBUTE_FLAGS)) {
        return set_flags(s, r);
    }
    return result_of(setxattr(s->link, r->name, r->value, r->bytes, 0));
}

/* Sets s->names to the names of the extended attributes, each with its NUL. */
static int list_names(subject *s)
{
    const ssize_t bytes = listxattr(s->link, s->names, XATTR_LIST_MAX);

    s->names_bytes = bytes < 0 ? 0 : (size_t)bytes;
    return bytes >= 0 || errno == ENOTSUP ? 0 : errno;
}

/* ---------------------------------------------------------------- saving */

/* `state` is the row's if the attribute is present. */
static int save_one(subject *s, const char *name, uint32_t state, cairn_pack *rows)
{
    const int failure = get(s, name);

    if (failure != 0 && failure != ENODATA) {
        return state == PRESENT_IF_ALLOWED ? 0 : failure;
    }
    cairn_pack_u32(rows, failure == 0 ? state : ABSENT);
    cairn_pack_text(rows, name, strlen(name) + 1);
    cairn_pack_text(rows, s->value, failure == 0 ? s->bytes : 0);
    return 0;
}

/* A new node inherits lists from its directory, so their absence is saved too. */
static int save_all(subject *s, cairn_pack *rows)
{
    if ((S_ISCHR(s->about.st_mode) || S_ISBLK(s->about.st_mode)) && s->about.st_rdev != 0) {
        return ENOTSUP;
    }
    (void)save_one(s, CAIRN_ATTRIBUTE_OWNER, PRESENT_IF_ALLOWED, rows);
    (void)save_one(s, CAIRN_ATTRIBUTE_FLAGS, PRESENT_IF_ALLOWED, rows);
    if (!S_ISREG(s->about.st_mode) && !S_ISDIR(s->about.st_mode)) { /* their contents set the time */
        (void)save_one(s, CAIRN_ATTRIBUTE_TIME, PRESENT_IF_ALLOWED, rows);
    }
    int failure = save_one(s, ACCESS_LIST, PRESENT, rows);

    if (failure == 0 && S_ISDIR(s->about.st_mode)) {
        failure = save_one(s, DEFAULT_LIST, PRESENT, rows);
    }
    if (failure == 0) {
        failure = list_names(s);
    }
    for (const char *name = s->names; failure == 0 && name < s->names + s->names_bytes; name += strlen(name) + 1) {
        if (!is(name, ACCESS_LIST) && !is(name, DEFAULT_LIST)) {
            failure = save_one(s, name, is_of_user(name) || is_list(name) ? PRESENT : PRESENT_IF_ALLOWED, rows);
        }
    }
    return failure;
}

static int save_named(subject *s, const char *name, cairn_pack *rows)
{
    if (is(name, CAIRN_ATTRIBUTE_OWNER)) { /* a new owner clears them */
        (void)save_one(s, CAPABILITIES, PRESENT_IF_ALLOWED, rows);
    }
    /* Whoever may write to a node can give it the present time, but only its owner an old one. */
    return save_one(s, name, is(name, CAIRN_ATTRIBUTE_TIME) ? PRESENT_IF_ALLOWED : PRESENT, rows);
}

int cairn_attributes_save(int node, const char *name, cairn_pack *rows)
{
    subject s;
    int failure = examine(&s, node);

    if (failure == 0 && name == NULL) {
        failure = save_all(&s, rows);
    } else if (failure == 0) {
        failure = save_named(&s, name, rows);
    }
    free(s.value);
    return failure == 0 && !cairn_pack_ok(rows) ? ENOMEM : failure;
}

/* ---------------------------------------------------------------- restoring */

typedef struct row_list {
    row *items; /* a name occurs once */
    size_t count, capacity;
} row_list;

/* A new owner clears capabilities. A node has little space for extended attributes, so all that go
 * are removed before any is set. A list may take away the permission to set the others. */
typedef enum stage { OWNER, REMOVALS, VALUES, LISTS, STAGES } stage;

static stage stage_of(const row *r)
{
    if (is(r->name, CAIRN_ATTRIBUTE_OWNER)) {
        return OWNER;
    }
    if (r->state == ABSENT) {
        return REMOVALS;
    }
    return is_list(r->name) ? LISTS : VALUES;
}

static int add_if_first(row_list *list, row r)
{
    for (size_t i = 0; i < list->count; i++) {
        if (is(list->items[i].name, r.name)) {
            return 0;
        }
    }
    row *added = CAIRN_APPEND(list->items, list->count, list->capacity);

    if (added == NULL) {
        return ENOMEM;
    }
    *added = r;
    return 0;
}

static int parse(cairn_unpack rows, row_list *list)
{
    int failure = 0;

    while (failure == 0 && cairn_unpack_left(&rows) > 0) {
        row r = {.state = cairn_unpack_u32(&rows)};
        size_t name_bytes = 0;

        r.name = (const char *)cairn_unpack_text(&rows, &name_bytes);
        r.value = cairn_unpack_text(&rows, &r.bytes);
        if (rows.bad || r.state > PRESENT_IF_ALLOWED || name_bytes == 0 || r.name[name_bytes - 1] != '\0') {
            return EBADMSG;
        }
        failure = add_if_first(list, r);
    }
    return failure;
}

/* Adds a removal for each present attribute without a row. Those in "security." and "system." may
 * have come from the kernel, which does not let them go. */
static int add_removals(subject *s, row_list *list)
{
    int failure = list_names(s);

    for (const char *name = s->names; failure == 0 && name < s->names + s->names_bytes; name += strlen(name) + 1) {
        if (is_of_user(name) || cairn_starts_with(name, "trusted.") || is(name, CAPABILITIES)) {
            failure = add_if_first(list, (row){.state = ABSENT, .name = name});
        }
    }
    return failure;
}

static bool differs(subject *s, const row *r)
{
    const int failure = get(s, r->name);

    if (r->state == ABSENT) {
        return failure != ENODATA;
    }
    return failure != 0 || s->bytes != r->bytes || memcmp(s->value, r->value, r->bytes) != 0;
}

static int restore_stage(subject *s, const row_list *list, stage now)
{
    for (const row *r = list->items; r < list->items + list->count; r++) {
        int failure = 0;

        if (now == REMOVALS && r->state != ABSENT && is_of_user(r->name) && differs(s, r)) {
            (void)removexattr(s->link, r->name); /* the present value may be the longer one */
        } else if (stage_of(r) == now && differs(s, r)) {
            failure = set(s, r);
        }
        if (failure != 0 && r->state != PRESENT_IF_ALLOWED) {
            return failure;
        }
    }
    return 0;
}

/* Even its owner needs the permissions to read and to write for the attributes of a node. */
static void unlock(const subject *s)
{
    const mode_t needed = S_IRUSR | S_IWUSR;

    if (!S_ISLNK(s->about.st_mode) && (s->about.st_mode & needed) != needed) {
        (void)chmod(s->link, (s->about.st_mode & ALLPERMS) | needed);
    }
}

int cairn_attributes_restore(int node, const void *rows, size_t bytes, bool complete)
{
    row_list list = {0};
    subject s;
    int failure = examine(&s, node);

    if (failure == 0) {
        unlock(&s);
        failure = parse((cairn_unpack){.data = rows, .bytes = bytes}, &list);
    }
    if (failure == 0 && complete) {
        failure = add_removals(&s, &list);
    }
    for (stage now = OWNER; failure == 0 && list.count > 0 && now < STAGES; now++) {
        failure = restore_stage(&s, &list, now);
    }
    free(list.items);
    free(s.value);
    return failure;
}
