/* image/host/files.h: copies of mapped files. */
#include "foundation/os/host/file_time.h"
#include "foundation/os/time.h"
#include "support/open_files.h"
#include "transparent/image/host/copies.h"
#include "transparent/image/host/files.h"
#include "transparent/image/host/identity.h"

#include <sched.h>
#include <sys/inotify.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/resource.h>

#define OLD_LIBRARY "\177ELF version 1"
#define NEW_LIBRARY "\177ELF version 2"

static cairn_error error;
static cairn_pack section;

static const char *absolute(const char *name)
{
    static char path[CAIRN_PATH_BYTES];

    return cairn_path_join(path, bed_directory, name);
}

static void set_old_time(const char *name)
{
    MUST(utimensat(AT_FDCWD, name, (struct timespec[]){{1000, 0}, {1000, 0}}, 0) == 0);
}

/* As a package manager does it. All versions have the same size and time. */
static void install(const char *name, const char *text)
{
    make_file("new", text);
    set_old_time("new");
    MUST(rename("new", name) == 0);
}

static uint64_t inode_of(const char *name)
{
    struct stat about;

    MUST(stat(name, &about) == 0);
    return about.st_ino;
}

static cairn_tree_files *capture(const char *name)
{
    cairn_tree_files *files = NULL;
    uint32_t index = 9;

    MUST(cairn_mapped_files_begin(&files, "copies", NULL) == CAIRN_OK);
    for (int mapping = 0; mapping < 2; mapping++) {
        MUST(cairn_mapped_files_add(files, absolute(name), inode_of(name), &index, NULL) == CAIRN_OK && index == 0);
    }
    section.bytes = 0;
    cairn_mapped_files_pack(files, &section);
    return files;
}

static cairn_status keep(cairn_tree_files *files)
{
    const cairn_status status = cairn_tree_files_keep(files, &error);

    cairn_tree_files_free(files);
    return status;
}

/* Returns the inode that a restore would map, which must begin with `text`; or 0. */
static uint64_t restore(const char *text)
{
    cairn_mapped_files_opened opened = {0};
    struct stat about = {0};

    error = (cairn_error){0};
    if (cairn_mapped_files_open(&opened, "copies", section.data, section.bytes, true, &error) == CAIRN_OK) {
        char *mapped = mmap(NULL, strlen(text), PROT_READ | PROT_EXEC, MAP_PRIVATE, opened.fds[0], 0);

        MUST(opened.count == 1 && mapped != MAP_FAILED && fstat(opened.fds[0], &about) == 0);
        MUST(memcmp(mapped, text, strlen(text)) == 0 && munmap(mapped, strlen(text)) == 0);
    }
    cairn_mapped_files_close(&opened);
    return about.st_ino;
}

static bool fails(cairn_status status, const char *text)
{
    return restore("?") == 0 && error.status == status && strstr(error.text, text) != NULL;
}

static const char *copy_of(const char *text)
{
    static char path[CAIRN_PATH_BYTES];

    return cairn_copy_path(path, "copies", cairn_digest_of(text, strlen(text)));
}

static size_t count_copies(void)
{
    size_t count = 0;

    CAIRN_DIR_EACH(entry, "copies") {
        count += strncmp(entry.name, "list-", 5) != 0;
    }
    return count;
}

static void begin_anew(void)
{
    MUST(cairn_remove_tree("copies", NULL) == CAIRN_OK && mkdir("copies", 0700) == 0);
    install("library", OLD_LIBRARY);
}

static int watch(const char *path, uint32_t events)
{
    const int fd = inotify_init1(IN_NONBLOCK);

    MUST(inotify_add_watch(fd, path, events) >= 0);
    return fd;
}

/* Closes the watch, and returns the number of its events whose names end with `ending`. */
static size_t count_events(int fd, const char *ending)
{
    _Alignas(struct inotify_event) static char events[1 << 16];
    const ssize_t bytes = read(fd, events, sizeof events);
    size_t count = 0;

    for (ssize_t at = 0; at < bytes;) {
        const struct inotify_event *event = (const struct inotify_event *)(events + at);

        count += strstr(event->len > 0 ? event->name : "", ending) != NULL;
        at += (ssize_t)(sizeof *event + event->len);
    }
    MUST(close(fd) == 0);
    return count;
}

static bool is_settled(const char *name)
{
    struct stat about;

    MUST(stat(name, &about) == 0);
    return cairn_file_time_is_settled(cairn_file_identity_of(&about).changed_ns, cairn_wall_ns());
}

static void updated_library(void)
{
    begin_anew();
    CU_ASSERT_EQUAL(keep(capture("library")), CAIRN_OK);
    const int reads = watch("library", IN_ACCESS);
    CU_ASSERT_EQUAL(keep(capture("library")), CAIRN_OK);
    CU_ASSERT_EQUAL(restore(OLD_LIBRARY), inode_of("library"));
    CU_ASSERT_EQUAL(count_events(reads, ""), 0);

    while (!is_settled(copy_of(OLD_LIBRARY))) {
        cairn_sleep(0.05);
    }
    install("library", NEW_LIBRARY);
    CU_ASSERT_EQUAL(restore(OLD_LIBRARY), inode_of(copy_of(OLD_LIBRARY)));
    const int reads_of_copy = watch(copy_of(OLD_LIBRARY), IN_ACCESS);
    MUST(unlink("library") == 0);
    CU_ASSERT_EQUAL(restore(OLD_LIBRARY), inode_of(copy_of(OLD_LIBRARY)));
    CU_ASSERT_EQUAL(count_events(reads_of_copy, ""), 0);
    install("library", OLD_LIBRARY); /* as on another host */
    CU_ASSERT_EQUAL(restore(OLD_LIBRARY), inode_of("library"));
    CU_ASSERT_EQUAL(keep(capture("library")), CAIRN_OK);
    CU_ASSERT_EQUAL(count_copies(), 1);
    CU_ASSERT_EQUAL(cairn_copies_verify("copies", NULL), CAIRN_OK);
}

/* A second store into a dirty page leaves the file's times as they are, as does a second write
 * within a second on Lustre. */
static void changed_within_a_second(void)
{
    const size_t bytes = strlen(NEW_LIBRARY);
    cairn_digest digest;

    begin_anew();
    const int fd = open("library", O_RDWR);
    char *mapped = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    MUST(mapped != MAP_FAILED);
    mapped[bytes - 1] = '0';
    cairn_sleep(0.03); /* longer than a tick */
    CU_ASSERT_EQUAL(keep(capture("library")), CAIRN_OK);
    const bool may_be_remembered = is_settled("library");
    mapped[bytes - 1] = '2';
    MUST(cairn_file_identity_digest(fd, "library", &digest, NULL) == CAIRN_OK);
    CU_ASSERT(may_be_remembered || cairn_digest_equal(digest, cairn_digest_of(NEW_LIBRARY, bytes)));
    MUST(munmap(mapped, bytes) == 0 && close(fd) == 0);
}

static void replaced_early(void)
{
    uint32_t index = 0;

    begin_anew();
    const uint64_t mapped = inode_of("library");
    cairn_tree_files *files = capture("library");
    install("library", NEW_LIBRARY);
    CU_ASSERT_EQUAL(keep(files), CAIRN_OK);
    CU_ASSERT(restore(OLD_LIBRARY) != 0);

    MUST(cairn_mapped_files_begin(&files, "copies", NULL) == CAIRN_OK);
    CU_ASSERT(cairn_mapped_files_add(files, absolute("library"), mapped, &index, NULL) == CAIRN_OK &&
              index == CAIRN_MAPPED_FILES_NONE);
    CU_ASSERT(cairn_mapped_files_add(files, absolute("library (deleted)"), mapped, &index, NULL) == CAIRN_OK &&
              index == CAIRN_MAPPED_FILES_NONE);
    CU_ASSERT(cairn_mapped_files_add(files, "/dev/zero", inode_of("/dev/zero"), &index, NULL) == CAIRN_OK &&
              index == CAIRN_MAPPED_FILES_NONE);
    cairn_tree_files_free(files);

    files = capture("library");
    make_file("library", "\177ELF version 3");
    CU_ASSERT(keep(files) == CAIRN_E_AGAIN && strstr(error.text, "/library, which the program has mapped") != NULL);
}

static void flip(const char *path, off_t at)
{
    const int fd = open(path, O_RDWR);
    char byte = 0;

    MUST(pread(fd, &byte, 1, at) == 1 && pwrite(fd, &(char){(char)(byte ^ 1)}, 1, at) == 1 && close(fd) == 0);
}

static void damage(void)
{
    char list[CAIRN_PATH_BYTES];
    char id[CAIRN_DIGEST_TEXT_BYTES];

    begin_anew();
    CU_ASSERT_EQUAL(keep(capture("library")), CAIRN_OK);
    MUST(unlink("library") == 0);
    CU_ASSERT(restore(OLD_LIBRARY) != 0);
    flip(copy_of(OLD_LIBRARY), 7);
    CU_ASSERT(fails(CAIRN_E_CORRUPT, "is damaged") && cairn_copies_verify("copies", NULL) == CAIRN_E_CORRUPT);
    flip(copy_of(OLD_LIBRARY), 7);
    cairn_digest_print(cairn_digest_of(section.data, section.bytes), id);
    (void)cairn_path_format(list, NULL, "copies/list-%s", id);
    for (off_t at = 0; at < 36; at++) {
        flip(list, at);
        CU_ASSERT(fails(CAIRN_E_CORRUPT, "list of mapped files") &&
                  cairn_copies_verify("copies", NULL) == CAIRN_E_CORRUPT);
        flip(list, at);
    }
    CU_ASSERT(restore(OLD_LIBRARY) != 0 && unlink(copy_of(OLD_LIBRARY)) == 0);
    CU_ASSERT(fails(CAIRN_E_CORRUPT, "/library has changed or is missing, and its copy"));
    CU_ASSERT_EQUAL(cairn_copies_verify("copies", NULL), CAIRN_E_CORRUPT);
    while (section.bytes-- > 0) {
        CU_ASSERT(fails(CAIRN_E_CORRUPT, "the image's list of mapped files"));
    }
}

static void data_files(void)
{
    begin_anew();
    install("table", "old table");
    CU_ASSERT_EQUAL(keep(capture("table")), CAIRN_OK);
    install("table", "new table");
    CU_ASSERT(restore("old table") != 0 && count_copies() == 1);

    MUST(truncate("table", (off_t)100 << 30) == 0);
    set_old_time("table");
    CU_ASSERT_EQUAL(keep(capture("table")), CAIRN_OK);
    set_old_time("table");
    CU_ASSERT(restore("new table") == inode_of("table") && count_copies() == 1);
    flip("table", 50);
    CU_ASSERT(fails(CAIRN_E_MISMATCH, "/table, a data file that the program has mapped, has changed"));
    cairn_mapped_files_force(true);
    CU_ASSERT(restore("new table") == inode_of("table") && truncate("table", 9) == 0);
    CU_ASSERT(fails(CAIRN_E_MISMATCH, "has changed") && strstr(error.text, "--force") == NULL);
    cairn_mapped_files_force(false);

    make_file("table", "written by the job");
    CU_ASSERT(keep(capture("table")) == CAIRN_OK && count_copies() == 1 && unlink("table") == 0);
    CU_ASSERT(fails(CAIRN_E_MISMATCH, "is missing"));
}

/* Each snapshot maps another shard, so only the directory can know the total. */
static void data_has_a_limit(void)
{
    char text[] = "shard 0";

    begin_anew();
    install("table", "large");
    MUST(truncate("table", (16 << 20) + 1) == 0);
    set_old_time("table");
    CU_ASSERT(keep(capture("table")) == CAIRN_OK && count_copies() == 0);
    for (size_t i = 1; i <= 5; i++) {
        text[strlen("shard ")] = (char)('0' + i);
        install("table", text);
        MUST(truncate("table", 16 << 20) == 0);
        set_old_time("table");
        CU_ASSERT(keep(capture("table")) == CAIRN_OK && count_copies() == (i < 4 ? i : 4));
    }
    CU_ASSERT(restore("shard 5") == inode_of("table"));
    flip("table", 50);
    CU_ASSERT(fails(CAIRN_E_MISMATCH, "/table, a data file that the program has mapped, has changed"));
    CU_ASSERT(keep(capture("library")) == CAIRN_OK && count_copies() == 5);
}

static void many_ranks(void)
{
    pid_t ranks[12];
    int gate[2];

    begin_anew();
    MUST(truncate("library", 4 << 20) == 0 && pipe(gate) == 0);
    const int renames = watch("copies", IN_MOVED_TO);
    const int lists = watch("copies", IN_MOVED_TO);
    for (size_t i = 0; i < sizeof ranks / sizeof ranks[0]; i++) {
        if ((ranks[i] = fork()) == 0) {
            cairn_tree_files *files = capture("library");

            MUST(close(gate[1]) == 0 && read(gate[0], &(char){0}, 1) == 0 && keep(files) == CAIRN_OK);
            MUST(cairn_copies_verify("copies", NULL) == CAIRN_OK);
            _exit(0);
        }
    }
    MUST(close(gate[0]) == 0 && close(gate[1]) == 0);
    for (size_t i = 0; i < sizeof ranks / sizeof ranks[0]; i++) {
        CU_ASSERT(bed_succeeds(ranks[i]));
    }
    CU_ASSERT_EQUAL(count_events(renames, "") - count_events(lists, "list-"), 1);
    CU_ASSERT_EQUAL(count_copies(), 1);
}

/* A limit on the size of files stands for a full disk, and its signal for a rank that dies. */
static void interrupted_copies(void)
{
    begin_anew();
    MUST(truncate("library", 3 << 20) == 0);
    for (int dies = 0; dies < 2; dies++) {
        const pid_t rank = fork();

        if (rank == 0) {
            MUST(signal(SIGXFSZ, dies ? SIG_DFL : SIG_IGN) != SIG_ERR &&
                 setrlimit(RLIMIT_CORE, &(struct rlimit){0}) == 0);
            MUST(setrlimit(RLIMIT_FSIZE, &(struct rlimit){1 << 20, 1 << 20}) == 0);
            MUST(keep(capture("library")) == CAIRN_E_IO && strstr(error.text, "cannot copy /") != NULL);
            _exit(0);
        }
        CU_ASSERT(bed_succeeds(rank) != dies && count_copies() == (dies ? 2 : 0));
    }
    CU_ASSERT(keep(capture("library")) == CAIRN_OK && count_copies() == 1 && unlink("library") == 0);
    CU_ASSERT(restore(OLD_LIBRARY) != 0);
}

static bool write_map(const char *path, unsigned id)
{
    const int fd = open(path, O_WRONLY);

    return fd >= 0 && dprintf(fd, "0 %u 1", id) > 0 && close(fd) == 0;
}

static _Noreturn void use_small_noexec_disk(void)
{
    const uid_t user = getuid();
    const gid_t group = getgid();

    if (unshare(CLONE_NEWUSER | CLONE_NEWNS) != 0 || !takes(open("/proc/self/setgroups", O_WRONLY), "deny") ||
        !write_map("/proc/self/uid_map", user) || !write_map("/proc/self/gid_map", group) ||
        mount("none", "copies", "tmpfs", MS_NOEXEC, "size=64k") != 0) {
        dprintf(1, "(skipped: no user namespaces) ");
        _exit(0);
    }
    MUST(keep(capture("library")) == CAIRN_OK && unlink("library") == 0 && restore(OLD_LIBRARY) != 0);
    install("library", NEW_LIBRARY);
    MUST(truncate("library", 1 << 20) == 0 && keep(capture("library")) == CAIRN_E_FULL && count_copies() == 1);

    /* Without a reserve, the disk shows its limit as late as a hidden quota does. */
    MUST(setenv("CAIRN_DISK_RESERVE", "0", 1) == 0);
    install("small", NEW_LIBRARY);
    cairn_tree_files *files = capture("small");

    MUST(cairn_mapped_files_add(files, absolute("library"), inode_of("library"), &(uint32_t){0}, NULL) == CAIRN_OK);
    MUST(cairn_tree_files_keep(files, &error) == CAIRN_E_FULL);
    MUST(count_copies() == 2);
    cairn_mapped_files_take_back(files);
    MUST(count_copies() == 1);
    _exit(0);
}

static void small_noexec_disk(void)
{
    begin_anew();
    const pid_t child = fork();
    if (child == 0) {
        use_small_noexec_disk();
    }
    CU_ASSERT(bed_succeeds(child));
}

UNIT_MAIN("host files", {"begin", bed_enter}, {"an updated library", updated_library},
          {"changed within a second", changed_within_a_second}, {"replaced early", replaced_early}, {"damage", damage},
          {"data files", data_files}, {"data has a limit", data_has_a_limit}, {"many ranks", many_ranks},
          {"interrupted copies", interrupted_copies}, {"a small noexec disk", small_noexec_disk})
