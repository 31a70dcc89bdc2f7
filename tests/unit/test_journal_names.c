/* New names, and what a rollback keeps of files that may be another job's. A power cut is imitated
 * by cutting the segment back to what was synced. */
#include "foundation/base/fail.h"
#include "foundation/os/path.h"
#include "support/journal_bed.h"
#include "transparent/journal/state.h"
#include "transparent/journal/store/disk.h"
#include "transparent/journal/store/segment.h"

#include <sys/inotify.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/xattr.h>

#define SETUP "mkdir old gone; echo a >old/a; echo b >old/b; echo x >gone/x"
#define KEPT  "$JOURNAL/2*$PWD" /* the name of an undo's directory begins with the date */

#define OVERWRITE(text, file, offset) "printf " text " | dd of=" file " bs=1 seek=" offset " conv=notrunc status=none"

/* Of the last job, which is another process. Only the journal calls fdatasync. */
static struct {
    off_t bytes;
    unsigned count;
} * synced;

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): unistd.h's is reserved */
int fdatasync(int fd)
{
    if (synced != NULL) {
        synced->bytes = lseek(fd, 0, SEEK_END);
        synced->count++;
    }
    return (int)syscall(SYS_fdatasync, fd);
}

static void run_and_kill(void (*job)(void))
{
    synced = mmap(NULL, sizeof *synced, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    MUST(synced != MAP_FAILED);
    bed_kill_job(job);
}

typedef enum failure { HOST, STORAGE, HOST_OF_EARLIER_RELEASE } failure;

static void lose(failure what)
{
    const jn_name name = {"segment", 1, 0, 0};
    char path[CAIRN_PATH_BYTES];
    const int fd = open(jn_path(path, bed.directory, name), O_WRONLY | O_CLOEXEC);
    jn_header header;
    int64_t mtime;

    MUST(jn_read_header(bed.directory, name, &header, &mtime, NULL) == CAIRN_OK);
    if (what == HOST_OF_EARLIER_RELEASE) { /* it synced less often */
        header.flags &= ~(uint32_t)JN_SYNCS_NAMES;
        header.version = 2;
        synced->bytes = (off_t)header.durable;
    }
    header.boot += what != STORAGE;
    header.mount++;
    header.check = jn_header_check(&header);
    MUST(ftruncate(fd, synced->bytes) == 0 && pwrite(fd, &header, sizeof header, 0) > 0 && close(fd) == 0);
}

static void fill_new_directories(void)
{
    bed_resume(START);
    SHELL("rm -r gone; mkdir new; echo 1 >new/first; mv new/first old/out; mv old/a new/a");
    SHELL("mkdir -p new/x/y; for name in one two three; do echo $name >new/x/y/$name; done");
    SHELL("mv new/x/y/one new/one; ln -s one new/link; rm new/x/y/two; mkdir new/z; rmdir new/z");
}

static void new_directories(void)
{
    bed_begin(0, SETUP);
    char *picture = bed_picture();

    run_and_kill(fill_new_directories);
    lose(HOST);
    CU_ASSERT_TRUE(bed_undo(START) == CAIRN_OK && bed_shows(picture) && bed.warning[0] == '\0');
    USER("test ! -e $JOURNAL/2*");
    free(picture);
    bed_end();
}

static void make_series(void)
{
    bed_resume(START);
    SHELL("for i in $(seq 10 10 250); do echo $i >old/cell-$i; done");
}

/* Of the last file the journal has only the name, so that one is kept, by a link or as a copy. */
static void series(void)
{
    for (unsigned flags = 0; flags <= BED_APART; flags += BED_APART) {
        bed_begin(flags, SETUP);
        char *picture = bed_picture();

        run_and_kill(make_series);
        lose(HOST);
        USER("echo mine >old/cell-260; touch old/cell-270");
        CU_ASSERT_EQUAL(bed_undo(START), CAIRN_OK);
        CU_ASSERT_TRUE(bed_contains(bed.warning, "old/cell-250 is not as") && bed_contains(bed.warning, bed.directory));
        USER("grep -qx mine old/cell-260; rm old/cell-260 old/cell-270; test \"$(cat " KEPT "/old/*)\" = 250");
        CU_ASSERT_TRUE(bed_shows(picture));
        free(picture);
        bed_end();
    }
}

static void unpack(void)
{
    bed_resume(START);
    SHELL("mkdir -p new/sub; for i in $(seq 100); do echo $i >new/$i; echo $i >new/sub/tmp; mv new/sub/tmp new/sub/$i; "
          "done; ln -s 1 new/link");
}

/* A new directory costs one sync, and the names whose entries are lost are kept for the user. */
static void unrecorded_names(void)
{
    bed_begin(0, SETUP);
    char *picture = bed_picture();

    run_and_kill(unpack);
    CU_ASSERT_TRUE(synced->count < 10);
    lose(HOST);
    USER("echo mine >new/mine");
    CU_ASSERT_EQUAL(bed_undo(START), CAIRN_OK);
    CU_ASSERT_TRUE(bed_shows(picture) && bed_contains(bed.warning, "work/new/"));
    USER("cd " KEPT "/new; test $(cat mine) = mine -a $(cat sub/100) = 100 -a $(cat 100) = 100 -a -L link");
    free(picture);
    bed_end();
}

static char warnings[2000];

static void add_warning(void *context, const char *text)
{
    (void)context;
    (void)cairn_text_append(warnings, sizeof warnings, "%s\n", text);
}

static void earlier_release(void)
{
    bed_begin(0, SETUP);
    run_and_kill(make_series);
    lose(HOST_OF_EARLIER_RELEASE);
    bed_close();
    bed.options.warn = add_warning;
    bed_open();
    CU_ASSERT_EQUAL(bed_undo(START), CAIRN_OK);
    CU_ASSERT_TRUE(bed_contains(warnings, "work/old, because an earlier release"));
    USER("test ! -e old/cell-10; grep -qx 250 old/cell-250");
    bed_end();
}

static void fill_memory(void)
{
    bed_resume(START);
    SHELL("for i in $(seq 100); do echo $i >memory/$i; done");
}

/* Files in memory need no syncs. They are left over only if their host has outlived the storage. */
static void memory(void)
{
    char directory[] = "/dev/shm/cairn-journal-XXXXXX";

    bed_begin(0, "");
    MUST(mkdtemp(directory) != NULL && symlink(directory, "memory") == 0);
    run_and_kill(fill_memory);
    CU_ASSERT_TRUE(synced->count < 20);
    lose(STORAGE);
    USER("rm memory/1");
    CU_ASSERT_EQUAL(bed_undo(START), CAIRN_OK);
    CU_ASSERT_TRUE(bed_contains(bed.warning, directory) && bed_contains(bed.warning, "stay where they are"));
    (void)cairn_remove_tree(directory, NULL);
    bed_end();
}

#define LARGE "seq 1000000 >large; cp -p large .."

static void change_large(void)
{
    bed_resume(START);
    SHELL(OVERWRITE("own", "large", "3000000") "; " OVERWRITE("own", "large", "6888896") "; mkdir synced");
}

/* The other job's bytes are where the job has written, where it has only saved the old ones, or at
 * the end. The file's time shows nothing, as on a network file system. */
static void bytes_of_another_job(void)
{
    static const char *const cases[][2] = {
        {OVERWRITE("her", "large", "3000000"), "test $(cat " KEPT "/large/from-3000000) = her"},
        {OVERWRITE("her", "large", "3000100"), "test $(cat " KEPT "/large/from-3000100) = her"},
        {"echo her >>large", "test $(cat " KEPT "/large/from-6888899) = her"},
        {OVERWRITE("her", "large", "3000100") "; echo her >>large",
         "test $(du -k " KEPT "/large/from-3000100 | cut -f 1) -lt 100; "
         "test \"$(tr -d '\\0' <$(echo " KEPT "/large/*))\" = herher"},
        {"", "test ! -e $JOURNAL/2*"},
    };

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        bed_begin(0, LARGE);
        run_and_kill(change_large);
        lose(HOST);
        USER("touch -r large ../time");
        USER(cases[i][0]);
        USER("touch -r ../time large");
        CU_ASSERT_EQUAL(bed_undo(START), CAIRN_OK);
        CU_ASSERT_TRUE(cases[i][0][0] == '\0' ? bed.warning[0] == '\0' : bed_contains(bed.warning, "the two conflict"));
        USER("cmp large ../large");
        USER(cases[i][1]);
        bed_end();
    }
}

static void write_private(void)
{
    bed_resume(START);
    SHELL("echo own 1<>private/file");
}

/* A second rollback keeps its bytes elsewhere. The ACL lets user 1 read, and not the group. */
static void forced_and_private(void)
{
    static const uint32_t acl[] = {2, 0x60001, -1U, 0x40002, 1, 0x4, -1U, 0x40010, -1U, 0x20, -1U};
    uint32_t copy[sizeof acl / sizeof acl[0]];

    bed_begin(0, "mkdir -m 700 private; echo old >private/file");
    const bool has_acl = setxattr("private/file", "system.posix_acl_access", acl, sizeof acl, 0) == 0;

    USER("chmod 640 private/file");
    bed_kill_job(write_private);
    USER("echo 1st-user >private/file; touch $JOURNAL/force");
    bed_resume(START);
    CU_ASSERT_TRUE(bed_contains(bed.warning, "--force rolls it back") && bed_contains(bed.warning, bed.directory));
    SHELL("echo own 1<>private/file");
    USER("ln " KEPT "/private/file ../first; echo 2nd-user >private/file; touch $JOURNAL/force");
    CU_ASSERT_EQUAL(bed_undo(START), CAIRN_OK);
    USER("grep -qx old private/file; test \"$(sort " KEPT "/private/file | xargs)\" = '1st-user 2nd-user'");
    USER("test \"$(stat -c %a $JOURNAL/2* ../first | xargs)\" = '700 700 640'");
    CU_ASSERT_TRUE(!has_acl || (getxattr("../first", "system.posix_acl_access", copy, sizeof copy) == sizeof acl &&
                                memcmp(copy, acl, sizeof acl) == 0));
    bed_end();
}

/* A limit on the size of files stands for a full disk. */
static void no_space_to_keep(void)
{
    struct rlimit limit;

    bed_begin(0, LARGE);
    run_and_kill(change_large);
    lose(HOST);
    USER("seq 100000 >>large");
    MUST(signal(SIGXFSZ, SIG_IGN) != SIG_ERR && getrlimit(RLIMIT_FSIZE, &limit) == 0 &&
         setrlimit(RLIMIT_FSIZE, &(struct rlimit){100000, limit.rlim_max}) == 0);
    CU_ASSERT_TRUE(bed_refuses(START, cairn_errno_status(EFBIG), "nothing was taken away"));
    MUST(setrlimit(RLIMIT_FSIZE, &limit) == 0);
    USER("test ! -e $JOURNAL/2*");
    CU_ASSERT_EQUAL(bed_undo(START), CAIRN_OK);
    USER("cmp large ../large; seq 100000 | cmp - " KEPT "/large/*");
    bed_end();
}

/* The journal remembers where a path has led. */
static void paths_that_change(void)
{
    bed_begin(0, SETUP "; mkdir -p one/in two/in; echo 1 >one/in/f; echo 2 >two/in/f; ln -s ../../old/a two/in/link");
    char *picture = bed_picture();

    bed_resume(START);
    SHELL("cd one; echo x >in/g; cd ../two; echo y >in/f; echo z >in/link; cd ../one; echo w >in/f");
    SHELL("echo 1 >old/c; mv old moved; mkdir old; echo 2 >old/b; echo 3 >moved/b");
    SHELL("echo 1 >gone/y; mv gone away; ln -s away gone; echo 2 >gone/x");
    CU_ASSERT_TRUE(bed_undo(START) == CAIRN_OK && bed_shows(picture) && bed.warning[0] == '\0');
    free(picture);
    bed_end();
}

static void fail_to_replace(void)
{
    MUST(rename("gone", "old/a") != 0 && chmod("old/a", 0600) == 0 && unlink("old/a") == 0);
}

/* A copy could bring the name back, but the other link must get its old mode too. */
static void mode_after_failed_removal(void)
{
    bed_begin(BED_APART, SETUP "; ln old/a link");
    char *picture = bed_picture();

    bed_resume(START);
    CALL(fail_to_replace);
    CU_ASSERT_EQUAL(bed_undo(START), CAIRN_OK);
    CU_ASSERT_TRUE(bed_shows(picture));
    USER("test link -ef old/a");
    free(picture);
    bed_end();
}

/* The files on the disk are synced with their file system, and those in /dev/shm by threads. */
static void many_files(void)
{
    bed_begin(BED_APART, "mkdir $(dirname $JOURNAL)/shared");
    bed_resume(START);
    SHELL("mkdir new; for i in $(seq 300); do echo $i >new/$i; echo $i >$JOURNAL/../shared/$i; done; rm new/7");
    const cairn_journal_position position = bed_snapshot();
    char *picture = bed_picture();

    SHELL("for i in $(seq 290 310); do echo again >new/$i; done");
    CU_ASSERT_TRUE(bed_undo(position) == CAIRN_OK && bed_shows(picture));
    free(picture);
    bed_end();
}

static _Atomic ino_t unsynced_inode;

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name): unistd.h's is reserved */
int fsync(int fd)
{
    struct stat about;

    if (fstat(fd, &about) == 0 && about.st_ino == unsynced_inode) {
        unsynced_inode = 0;
    }
    return (int)syscall(SYS_fsync, fd);
}

static void unlink_in_vain(void)
{
    MUST(unlinkat(AT_FDCWD, "new", AT_SYMLINK_FOLLOW) != 0);
}

static void sync_after_failed_removal(void)
{
    struct stat about;

    bed_begin(0, ":");
    bed_resume(START);
    SHELL("echo text >new");
    CALL(unlink_in_vain);
    SHELL("mv new final");
    MUST(stat("final", &about) == 0);
    unsynced_inode = about.st_ino;
    (void)bed_snapshot();
    CU_ASSERT_EQUAL(unsynced_inode, 0);
    CU_ASSERT_EQUAL(bed_undo(START), CAIRN_OK);
    USER("test ! -e new -a ! -e final");
    bed_end();
}

/* A file that has been read lingers, also over a snapshot, until something ends that. */
static void lingering(void)
{
    enum { END, OLDER_SNAPSHOT, OTHER_HOST, MOVED_DIRECTORY, WAYS };

    for (int way = 0; way < WAYS && cairn_journal_can_hide(); way++) {
        bed_begin(0, ":");
        bed_close();
        bed.options.lets_files_linger = true;
        bed_open();
        bed_resume(START);
        SHELL("mkdir out");
        cairn_journal_position position = bed_snapshot();

        SHELL("cd out; echo 1 | tee read unread >taken; cp -p read dated");
        USER("cd out; touch -a -d '+1 min' read taken dated");
        bed_resume(position);
        position = bed_snapshot();
        bed_resume(position);
        SHELL("test -z \"$(ls out)\"");
        USER("cd out; test \"$(echo *)\" = 'read taken'; echo other >taken");
        if (way == END) {
            cairn_journal_end_leftovers(bed.journal, true);
        } else if (way == MOVED_DIRECTORY) {
            SHELL("mv out moved; mv moved out");
        } else {
            bed_kill();
            bed_close();
            bed.options.lets_files_linger = way != OTHER_HOST;
            bed_open();
            bed_resume(way == OTHER_HOST ? position : START);
        }
        USER("test \"$(cat out/*)\" = other");
        CU_ASSERT_STRING_EQUAL(bed.warning, "");
        bed_end();
    }
}

#define MUST_MISS(call) MUST((call) < 0 && errno == ENOENT)

/* An open_how has the flags, the mode, and the rules for resolving the path. */
static long open_by_how(const char *path, uint64_t flags)
{
    const uint64_t how[3] = {flags, (flags & O_CREAT) != 0 ? 0600 : 0};

    return syscall(CAIRN_SYS_OPENAT2, AT_FDCWD, path, how, sizeof how);
}

static void look_for_hidden(void)
{
    struct stat about;

    MUST_MISS(stat("a", &about));
    MUST_MISS(access("a", F_OK));
    MUST_MISS(open("a", O_RDONLY));
    MUST_MISS(open("a", O_WRONLY));
    MUST_MISS(open("a", O_PATH | O_CREAT, 0600));
    MUST_MISS(open_by_how("a", O_RDONLY));
    MUST_MISS(execl("a", "a", NULL));
    MUST_MISS(inotify_add_watch(inotify_init(), "a", IN_MODIFY));
    MUST_MISS(truncate("a", 0));
    MUST_MISS(chmod("a", 0600));
    MUST_MISS(utimensat(AT_FDCWD, "a", NULL, 0));
    MUST_MISS(setxattr("a", "user.test", "x", 1, 0));
    MUST_MISS(unlink("a"));
    MUST_MISS(rmdir("a"));
    MUST_MISS(link("a", "new"));
    MUST_MISS(rename("a", "new"));
    MUST_MISS(renameat2(AT_FDCWD, "old", AT_FDCWD, "a", RENAME_EXCHANGE));
    MUST_MISS(stat("soft", &about));
    MUST(lstat("soft", &about) == 0);
}

static void make_hidden_again(void)
{
    MUST(open("a", O_WRONLY | O_CREAT | O_EXCL, 0600) >= 0);
    MUST(open_by_how("b", O_WRONLY | O_CREAT | O_EXCL) >= 0);
    MUST(mkdir("c", 0700) == 0);
    MUST(mkfifo("d", 0600) == 0);
    MUST(symlink("old", "e") == 0);
    MUST(link("old", "f") == 0);
    MUST(renameat2(AT_FDCWD, "a", AT_FDCWD, "g", RENAME_NOREPLACE) == 0);
}

/* Each call that needs the name of a hidden file misses it, and each that makes the name finds it
 * free. */
static void calls_on_hidden_files(void)
{
    if (!cairn_journal_can_hide()) {
        return;
    }
    bed_begin(0, "echo old >old; ln -s a soft");
    bed_close();
    bed.options.lets_files_linger = true;
    bed_open();
    bed_resume(START);
    SHELL("echo 1 | tee a b c d e f >g");
    USER("touch -a -d '+1 min' a b c d e f g");
    bed_resume(START);
    CALL(look_for_hidden);
    USER("test \"$(cat a b c d e f g | xargs)\" = '1 1 1 1 1 1 1'");
    CALL(make_hidden_again);
    bed_resume(START);
    SHELL("test \"$(echo *)\" = 'old soft'");
    bed_end();
}

static void removed_by_both(void)
{
    char path[CAIRN_PATH_BYTES];
    jn_disk disk;

    bed_begin(0, ":");
    jn_disk_init(&disk, 0);
    (void)cairn_path_join(path, bed.top, "lock");
    CU_ASSERT_EQUAL(jn_cut_back(&disk, path, &(jn_state){0}, JN_END), 0);
    CU_ASSERT_EQUAL(jn_cut_back(&disk, path, &(jn_state){0}, 0), ENOENT);
    bed_end();
}

static void open_lock(void)
{
    (void)open("lock", O_WRONLY | O_APPEND);
}

/* The job that has made the lock file rolls back, and may make it again. */
static void lock_of_another_job(void)
{
    static const char *const rollbacks[] = {"rm lock", ": >new && mv new lock", "rm lock"};

    bed_begin(0, ": >lock");
    bed_resume(START);
    CALL(open_lock);
    const cairn_journal_position position = bed_snapshot();

    for (size_t i = 0; i < sizeof rollbacks / sizeof *rollbacks; i++) {
        CU_ASSERT_EQUAL(bed_system(rollbacks[i]), 0);
        CU_ASSERT_EQUAL(bed_undo(position), CAIRN_OK);
        CU_ASSERT_EQUAL(access("lock", F_OK), 0);
    }
    USER("rm lock");
    CU_ASSERT_EQUAL(bed_undo(START), CAIRN_OK);
    bed_end();
}

static void append_in_vain(void)
{
    char path[CAIRN_PATH_BYTES];
    jn_target target = {.path = realpath("log", path), .access = path};
    const jn_entry change = {
        .flags = JN_WRITE | JN_APPEND | JN_DIGEST, .length = 5, .digest = bed.journal->disk.files.digest("same\n", 5)};

    MUST(bed_undo(START) == CAIRN_OK);
    MUST(jn_look(path, &target.state) == 0);
    MUST(jn_note_change(&bed.journal->recorder, &target, change, &(uint32_t){0}) == 0);
}

/* The job is killed between the entry and its sync, and another one appends the same line. */
static void killed_in_sync(void)
{
    bed_begin(0, "echo old >log");
    bed_kill_job(append_in_vain);
    USER("echo same >>log");
    bed_resume(START);
    SHELL("echo same >>log");
    USER("[ $(grep -c same log) = 2 ]");
    bed_end();
}

UNIT_MAIN("journal_names", {"new directories", new_directories}, {"a series", series},
          {"unrecorded names", unrecorded_names}, {"an earlier release", earlier_release}, {"files in memory", memory},
          {"the bytes of another job", bytes_of_another_job}, {"forced, and private", forced_and_private},
          {"no space to keep them", no_space_to_keep}, {"paths that change", paths_that_change},
          {"a mode after a failed removal", mode_after_failed_removal}, {"many files", many_files},
          {"files that linger", lingering}, {"a sync after a failed removal", sync_after_failed_removal},
          {"the lock file of another job", lock_of_another_job}, {"a kill in the sync of an append", killed_in_sync},
          {"a file that two jobs remove", removed_by_both}, {"calls on hidden files", calls_on_hidden_files})
