/* Extended attributes, access control lists, flags, times and reserved blocks roll back, also those
 * of removed nodes. A call that the journal does not know prevents the rollback. */
#include "foundation/arch/attributes.h"
#include "foundation/os/host/filesystem.h"
#include "support/journal_bed.h"

#include <linux/fs.h>
#include <linux/magic.h>
#include <sys/ioctl.h>
#include <sys/xattr.h>

#define SETUP                                                                                                          \
    "mkdir -p d/e empty; for f in a b c d/f; do seq 30000 >$f; done; ln -s a soft; mkfifo fifo; ln c twin; chmod u+s " \
    "c"

#define ACCESS_LIST  "system.posix_acl_access"
#define DEFAULT_LIST "system.posix_acl_default"
#define MIB          ((off_t)1 << 20)

/* The owner may do all, user 1 may read and enter, and nobody else may do anything. */
static const uint32_t list[] = {2, 0x70001, -1U, 0x50002, 1, 0x4, -1U, 0x50010, -1U, 0x20, -1U};

typedef struct space {
    int16_t type, whence;
    int64_t start, length, unused[3];
} space;

static int opened(const char *path, int flags)
{
    const int fd = open(path, flags | O_CLOEXEC, 0644);

    MUST(fd >= 0);
    return fd;
}

static void mark(const char *path, const char *name, const char *value)
{
    MUST(setxattr(path, name, value, strlen(value), 0) == 0);
}

static void describe(cairn_pack *text, const char *path)
{
    static const char *const names[] = {"user.old", "user.other", "user.new", ACCESS_LIST, DEFAULT_LIST};
    struct stat about;
    long flags = 0;

    if (lstat(path, &about) != 0) {
        return;
    }
    cairn_pack_printf(text, "%s:", path);
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        char value[4096];
        const ssize_t bytes = lgetxattr(path, names[i], value, sizeof value);

        if (bytes >= 0) {
            cairn_pack_printf(text, " %s=%" PRIx64, names[i], cairn_digest_of(value, (size_t)bytes).low);
        }
    }
    if (S_ISREG(about.st_mode) || S_ISDIR(about.st_mode)) {
        const int fd = opened(path, O_RDONLY);

        (void)ioctl(fd, FS_IOC_GETFLAGS, &flags);
        MUST(close(fd) == 0);
        cairn_pack_printf(text, " flags %lx, %ld MiB\n", flags, about.st_blocks * S_BLKSIZE / MIB);
    } else {
        cairn_pack_printf(text, " time %ld.%09ld\n", about.st_mtim.tv_sec, about.st_mtim.tv_nsec);
    }
}

/* What bed_picture leaves out. To be freed. */
static char *picture_of_attributes(void)
{
    static const char *const paths[] = {"a", "b", "c", "twin", "d", "d/e", "d/f", "empty", "soft", "fifo"};
    cairn_pack text = {0};

    for (size_t i = 0; i < sizeof paths / sizeof *paths; i++) {
        describe(&text, paths[i]);
    }
    return cairn_pack_string(&text);
}

/* Returns false if the file system lacks something that these tests need. */
static bool give_attributes(void)
{
    const int a = opened("a", O_RDWR);
    const int empty = opened("empty", O_RDONLY);
    long flags = 0;
    const bool has_all = fsetxattr(a, "user.old", "1", 1, 0) == 0 && ioctl(empty, FS_IOC_GETFLAGS, &flags) == 0 &&
                         fallocate(a, FALLOC_FL_KEEP_SIZE, 0, 4 * MIB) == 0 &&
                         fsetxattr(empty, ACCESS_LIST, list, sizeof list, 0) == 0;

    if (has_all) {
        MUST(ioctl(empty, FS_IOC_SETFLAGS, &(long){flags | FS_NODUMP_FL}) == 0);
        mark("a", "user.other", "2");
        mark("d", "user.old", "3");
        mark("d/f", "user.old", "4");
        MUST(setxattr("d", DEFAULT_LIST, list, sizeof list, 0) == 0); /* d/e and d/f have not inherited it */
    } else {
        printf("SKIPPED: /tmp lacks extended attributes, access control lists, flags or reserved blocks\n");
    }
    MUST(close(a) == 0 && close(empty) == 0);
    return has_all;
}

/* The program makes its changes twice, so the second rollback meets what the first has made. */
static void roll_back(unsigned flags, void (*function)(void))
{
    bed_begin(flags, SETUP);
    if (!give_attributes()) {
        bed_end();
        return;
    }
    char *picture = bed_picture();
    char *attributes = picture_of_attributes();

    for (int round = 0; round < 2; round++) {
        bed_resume(START);
        CALL(function);
        CU_ASSERT_EQUAL(bed_undo(START), CAIRN_OK);
        CU_ASSERT_TRUE(bed_contains("", bed.error.text) && bed_contains("", bed.warning) && bed_shows(picture));
        char *found = picture_of_attributes();

        CU_ASSERT_TRUE(bed_contains(found, attributes));
        free(found);
    }
    free(picture);
    free(attributes);
    bed_end();
}

static void roll_back_both_ways(void (*function)(void))
{
    roll_back(0, function);
    roll_back(BED_TRACER | BED_APART, function);
}

static void change_attributes(void)
{
    static const char large[3000] = "x";
    const uint64_t value[] = {(uintptr_t) "5", 1};
    const struct timespec long_ago[] = {{1, 0}, {1, 0}};
    const int b = opened("b", O_RDONLY);
    long flags = 0;

    MUST(removexattr("a", "user.old") == 0 && lsetxattr("a", "user.other", large, sizeof large, 0) == 0);
    mark("soft", "user.old", "again");
    MUST(fsetxattr(b, "user.new", "", 0, 0) == 0 && chmod("b", 0600) == 0);
    MUST(fsetxattr(b, ACCESS_LIST, list, sizeof list, 0) == 0 && chmod("b", 0400) == 0);
    MUST(lremovexattr("empty", ACCESS_LIST) == 0 && fremovexattr(opened("d", O_RDONLY), DEFAULT_LIST) == 0);
    MUST(syscall(CAIRN_SYS_SETXATTRAT, AT_FDCWD, "d/e", 0, "user.new", value, sizeof value) == 0 || errno == ENOSYS);
    MUST(syscall(CAIRN_SYS_REMOVEXATTRAT, AT_FDCWD, "d/f", 0, "user.old") == 0 || errno == ENOSYS);
    MUST(ioctl(b, FS_IOC_GETFLAGS, &flags) == 0 && ioctl(b, FS_IOC_SETFLAGS, &(long){flags | FS_NOATIME_FL}) == 0);
    MUST(ioctl(opened("empty", O_RDONLY), FS_IOC_FSSETXATTR, &(struct fsxattr){.fsx_xflags = FS_XFLAG_SYNC}) == 0);
    MUST(syscall(CAIRN_SYS_FILE_SETATTR, AT_FDCWD, "c", (uint64_t[3]){FS_XFLAG_NODUMP}, 24, 0) == 0 || errno == ENOSYS);
    MUST(utimensat(AT_FDCWD, "soft", long_ago, AT_SYMLINK_NOFOLLOW) == 0);
    MUST(futimens(opened("fifo", O_RDWR), long_ago) == 0);
}

static void changed(void)
{
    roll_back_both_ways(change_attributes);
}

static void remove_all(void)
{
    mark("d", "user.old", "changed first");
    mark("d", "user.new", "added first");
    MUST(chmod("empty", 0700) == 0 && rmdir("d") != 0);
    MUST(bed_system("rm -r a d empty soft fifo") == 0);
}

static void removed(void)
{
    roll_back_both_ways(remove_all);
}

static void change_without_name(void)
{
    const int fd = opened("a", O_RDONLY);

    MUST(unlink("a") == 0 && fremovexattr(fd, "user.old") == 0 && fchmod(fd, 0600) == 0);
}

static void without_name(void)
{
    roll_back_both_ways(change_without_name);
}

/* The two names of a symbolic link and of a FIFO stay names of one node. */
static void special_files_with_two_names(void)
{
    bed_begin(0, "ln -s a soft; mkfifo fifo; ln soft soft-2; ln fifo fifo-2; touch -hd @5 soft fifo");
    bed_resume(START);
    SHELL("touch -h soft fifo; rm soft fifo");
    CU_ASSERT_EQUAL(bed_undo(START), CAIRN_OK);
    USER("for f in soft fifo; do test \"$(stat -c '%i %Y' $f)\" = \"$(stat -c '%i 5' $f-2)\"; done");
    bed_end();
}

static void change_blocks(void)
{
    const int b = opened("b", O_RDWR);
    const int c = opened("c", O_RDWR);

    MUST(bed_system("echo line >>a") == 0);
    MUST(ioctl(b, _IOW('X', 43, space), &(space){.start = 4096, .length = 8192}) == 0);
    MUST(ioctl(b, _IOW('X', 42, space), &(space){.length = 2 * MIB}) == 0);
    MUST(lseek(c, 100000, SEEK_SET) >= 0);
    MUST(ioctl(c, _IOW('X', 57, space), &(space){.whence = SEEK_CUR, .length = 100}) == 0);
    MUST(fallocate(opened("d/f", O_RDWR), FALLOC_FL_KEEP_SIZE, MIB, 2 * MIB) == 0);
}

static void empty_reserved_file(void)
{
    MUST(truncate("a", 0) == 0);
}

/* Changing `c` also clears its set-user-ID bit. */
static void blocks(void)
{
    roll_back_both_ways(change_blocks);
    roll_back_both_ways(empty_reserved_file);
}

/* Linux before 5.8 lets only root make a whiteout. */
static void leave_whiteouts(void)
{
    if (renameat2(AT_FDCWD, "b", AT_FDCWD, "moved", RENAME_WHITEOUT) == 0) {
        MUST(renameat2(AT_FDCWD, "d", AT_FDCWD, "d/e/inside", RENAME_WHITEOUT) != 0);
        MUST(rename("b", "whiteout") == 0 && renameat2(AT_FDCWD, "d", AT_FDCWD, "empty", RENAME_WHITEOUT) == 0);
    }
}

static void whiteouts(void)
{
    roll_back_both_ways(leave_whiteouts);
}

static void mark_a(void)
{
    mark("a", "user.old", "by the job");
}

/* The rollback touches only the attributes that the job has set. */
static void set_by_user(void)
{
    char value[8] = "";

    bed_begin(0, SETUP);
    if (give_attributes()) {
        bed_resume(START);
        CALL(mark_a);
        mark("a", "user.new", "mine");
        CU_ASSERT_EQUAL(bed_undo(START), CAIRN_OK);
        CU_ASSERT_TRUE(getxattr("a", "user.old", value, sizeof value) == 1 && value[0] == '1');
        CU_ASSERT_EQUAL(getxattr("a", "user.new", value, sizeof value), 4);
    }
    bed_end();
}

#define UNKNOWN_REQUEST _IOW('f', 230, long)

static void control_no_file(void)
{
    const int a = opened("a", O_RDWR);
    int ends[2];
    long word = 0;

    MUST(pipe(ends) == 0 && ioctl(ends[0], UNKNOWN_REQUEST, &word) != 0 && ioctl(bed.socket, UNKNOWN_REQUEST) != 0);
    MUST(ioctl(opened("/dev/null", O_RDWR), UNKNOWN_REQUEST, &word) != 0);
    MUST(ioctl(opened("/proc/self/stat", O_RDONLY), UNKNOWN_REQUEST, &word) != 0);
    MUST(ioctl(a, FIONREAD, &word) == 0 && isatty(a) == 0 && fchown(a, geteuid(), getegid()) == 0);
    (void)ioctl(a, FS_IOC_GETVERSION, &word);
    (void)syscall(1008); /* as Julia looks for rr */
    (void)ioctl(a, FIDEDUPERANGE, &(struct file_dedupe_range){0});
}

static void harmless_calls(void)
{
    roll_back_both_ways(control_no_file);
}

static void control_directory(void)
{
    (void)ioctl(opened("d", O_RDONLY), UNKNOWN_REQUEST, &(long){0});
}

static void make_future_call(void)
{
    (void)syscall(CAIRN_SYS_LAST_KNOWN + 5000);
}

static void prevents_rollback(void (*function)(void), const char *reason)
{
    bed_begin(0, SETUP);
    bed_resume(START);
    SHELL("echo line >>a");
    CALL(function);
    CU_ASSERT_TRUE(bed_contains(bed.warning, reason) && bed_refuses(START, CAIRN_E_MISMATCH, reason));
    bed_end();
}

static void unknown_calls(void)
{
    const uint32_t type = cairn_fs_type_at("/tmp");

    prevents_rollback(make_future_call, "a system call that is newer than Cairn");
    if (type != TMPFS_MAGIC && type != NFS_SUPER_MAGIC) { /* these have no requests of their own */
        prevents_rollback(control_directory, "an unknown ioctl");
    }
}

UNIT_MAIN("journal_attributes", {"changed", changed}, {"of removed nodes", removed}, {"without a name", without_name},
          {"reserved blocks", blocks}, {"whiteouts", whiteouts}, {"set by the user", set_by_user},
          {"special files with two names", special_files_with_two_names}, {"harmless calls", harmless_calls},
          {"unknown calls", unknown_calls})
