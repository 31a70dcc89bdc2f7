#include "foundation/arch/core.h"
#include "subject.h"
#include "transparent/image/tree.h"

#include <limits.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/stat.h>

#define READ_WRITE           (PROT_READ | PROT_WRITE)
#define ADVICE_GUARD_INSTALL 102
#define MAPPING_DROPPABLE    0x08

static char *map(size_t bytes, int protection, int flags, int fd)
{
    char *address = mmap(NULL, bytes, protection, flags | (fd < 0 ? MAP_ANONYMOUS : 0), fd, 0);

    CHECK(address != MAP_FAILED);
    return address;
}

static bool is_readable(const char *address)
{
    int ends[2];

    CHECK(pipe(ends) == 0);
    const bool result = write(ends[1], address, 1) == 1;
    CHECK(close(ends[0]) == 0 && close(ends[1]) == 0);
    return result;
}

static bool has_flag(const void *address, const char *flag)
{
    FILE *file = fopen("/proc/self/smaps", "r");
    char line[512];
    bool is_inside = false;
    bool has = false;

    CHECK(file != NULL);
    while (fgets(line, sizeof line, file) != NULL) {
        char *end = NULL;
        const uintptr_t start = strtoul(line, &end, 16);

        if (*end == '-') {
            is_inside = start <= (uintptr_t)address && (uintptr_t)address < strtoul(end + 1, NULL, 16);
        }
        has |= is_inside && strncmp(line, "VmFlags:", 8) == 0 && strstr(line, flag) != NULL;
    }
    CHECK(fclose(file) == 0);
    return has;
}

/* Maps three pages of a file that has two, filled with 'f', and changes the second. */
static char *map_file(const char *path)
{
    const int fd = open(path, O_RDWR | O_CREAT | O_TRUNC, 0600);
    static char contents[2 * CAIRN_MOST_PAGE_BYTES];

    memset(contents, 'f', sizeof contents);
    CHECK(write(fd, contents, 2 * PAGE) == (ssize_t)(2 * PAGE));
    char *address = map(3 * PAGE, READ_WRITE, MAP_PRIVATE, fd);
    address[PAGE] = 'c';
    CHECK(close(fd) == 0);
    return address;
}

static __attribute__((noinline)) void use_stack(void)
{
    volatile char deep[3 << 20];

    for (size_t i = sizeof deep; i > 0; i -= PAGE) {
        deep[i - 1] = 1;
    }
}

void case_memory(void)
{
    char *heap = sbrk((intptr_t)(3 * PAGE));
    char *hidden = map(4 * PAGE, READ_WRITE, MAP_PRIVATE, -1);
    char *advised = map(2 * PAGE, READ_WRITE, MAP_PRIVATE, -1);
    char *guarded = map(3 * PAGE, READ_WRITE, MAP_PRIVATE, -1);
    char *striped = map(6000 * PAGE, READ_WRITE, MAP_PRIVATE, -1);
    char *sealed = map(PAGE, READ_WRITE, MAP_PRIVATE, -1);
    char *droppable = mmap(NULL, PAGE, READ_WRITE, MAPPING_DROPPABLE | MAP_ANONYMOUS, -1, 0);
    char *named = map_file("named");
    char *deleted = map_file("deleted");

    heap[PAGE] = 'h';
    hidden[PAGE] = 'n';
    hidden[3 * PAGE] = 'r';
    guarded[2 * PAGE] = 'g';
    for (size_t i = 0; i < 6000; i += 2) { /* more runs than one system call or one batch takes */
        striped[i * PAGE] = (char)(i % 101);
    }
    CHECK(mprotect(hidden, 2 * PAGE, PROT_NONE) == 0 && mprotect(hidden + (2 * PAGE), 2 * PAGE, PROT_READ) == 0);
    CHECK(madvise(advised, PAGE, MADV_DONTDUMP) == 0 && madvise(advised + PAGE, PAGE, MADV_WIPEONFORK) == 0);
    const bool has_guard = madvise(guarded + PAGE, PAGE, ADVICE_GUARD_INSTALL) == 0;
    sealed[0] = 's';
    const bool has_seal = mprotect(sealed, PAGE, PROT_READ) == 0 && syscall(CAIRN_SYS_MSEAL, sealed, PAGE, 0) == 0;
    CHECK(unlink("deleted") == 0);
    char *end = sbrk(0);
    gate();
    CHECK(heap[PAGE] == 'h' && syscall(SYS_brk, 0) == (long)end && sbrk(1 << 20) == end);
    end[(1 << 20) - 1] = 1;
    CHECK(!is_readable(hidden + PAGE) && hidden[3 * PAGE] == 'r' && !has_flag(hidden + (3 * PAGE), "wr"));
    CHECK(mprotect(hidden, 2 * PAGE, PROT_READ) == 0 && hidden[0] == 0 && hidden[PAGE] == 'n');
    CHECK(has_flag(advised, "dd") && !has_flag(advised, "wf") && has_flag(advised + PAGE, "wf"));
    CHECK(is_readable(guarded + PAGE) != has_guard && guarded[2 * PAGE] == 'g');
    CHECK(sealed[0] == 's' && (munmap(sealed, PAGE) != 0) == has_seal);
    CHECK(droppable == MAP_FAILED || has_flag(droppable, "dp"));
    for (size_t i = 0; i < 6000; i++) {
        CHECK(striped[i * PAGE] == (char)(i % 2 == 0 ? i % 101 : 0));
    }
    CHECK(named[0] == 'f' && named[PAGE] == 'c' && named[PAGE + 1] == 'f' && !is_readable(named + (2 * PAGE)));
    CHECK(deleted[0] == 'f' && deleted[PAGE] == 'c' && !is_readable(deleted + (2 * PAGE)));
    use_stack();
}

/* Lisp systems are linked at the lowest addresses. These include those at which the loader starts,
 * and a restore must leave them free too. */
void case_low_memory(void)
{
    char *const start = (char *)0x20000;
    const size_t bytes = 2 << 20;
    char resident = 0;

    gate();
    for (size_t i = 0; i < bytes; i += PAGE) {
        CHECK(mincore(start + i, PAGE, (unsigned char *)&resident) != 0 && errno == ENOMEM);
    }
    CHECK(mmap(start, bytes, READ_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED, -1, 0) == start);
    memset(start, 'l', bytes);
    gate();
    for (size_t i = 0; i < bytes; i++) {
        CHECK(start[i] == 'l');
    }
}

/* The test checks that the image is small. */
void case_sparse(void)
{
    const size_t huge = (size_t)8 << 40;
    char *reserved = map(huge, PROT_NONE, MAP_PRIVATE | MAP_NORESERVE, -1);
    char *used = map((size_t)4 << 30, READ_WRITE, MAP_PRIVATE | MAP_NORESERVE, -1);
    const volatile char *zeros = map(64 << 20, READ_WRITE, MAP_PRIVATE, -1);

    CHECK(madvise(used, (size_t)4 << 30, MADV_NOHUGEPAGE) == 0 || errno == EINVAL);
    used[(size_t)3 << 30] = 'u';
    for (size_t i = 0; i < 64 << 20; i += PAGE) {
        CHECK(zeros[i] == 0);
    }
    gate();
    CHECK(used[(size_t)3 << 30] == 'u' && zeros[PAGE] == 0 && has_flag(reserved + huge - 1, "mr"));
}

static char *map_memfd(const char *name, int *kept)
{
    const int fd = memfd_create(name, 0);

    CHECK(ftruncate(fd, (off_t)(2 * PAGE)) == 0);
    char *address = map(2 * PAGE, READ_WRITE, MAP_SHARED, fd);
    CHECK(kept != NULL ? (*kept = fd) >= 0 : close(fd) == 0);
    address[PAGE] = 'a';
    return address;
}

void case_shared(void)
{
    int fd = -1;
    int ends[2];
    char byte = 0;
    char *anonymous = map(2 * PAGE, READ_WRITE, MAP_SHARED, -1);
    char *closed = map_memfd("closed", NULL);
    char *open_one = map_memfd("open", &fd);
    char *disposable = map_memfd(CAIRN_TREE_DISPOSABLE, NULL);
    _Atomic uint64_t *external = map_external(((size_t)1 << 40) / PAGE);

    anonymous[PAGE] = 'a';
    *external = 1;
    CHECK(pipe(ends) == 0);
    const pid_t child = fork();
    if (child == 0) {
        CHECK(read(ends[0], &byte, 1) == 1 && anonymous[PAGE] == 'a' && closed[PAGE] == 'a' && open_one[PAGE] == 'a');
        anonymous[0] = closed[0] = open_one[0] = 'b';
        _exit(0);
    }
    gate();
    CHECK(write(ends[1], "", 1) == 1 && reap(child) == 0);
    CHECK(anonymous[0] == 'b' && closed[0] == 'b' && pread(fd, &byte, 1, 0) == 1 && byte == 'b' &&
          disposable[PAGE] == 0);
    CHECK(*external == 0); /* the test has given it a new one */
    *external = 2;
    CHECK(*map_external(((size_t)1 << 40) / PAGE) == 2);
}

/* The test has a /run of its own. */
void case_name_cache(void)
{
    (void)map_file("/run/nscd/passwd");
    const int fd = open("/run/nscd/passwd", O_RDONLY);
    const char *cache = map(PAGE, PROT_READ, MAP_SHARED, fd);

    CHECK(close(fd) == 0 && cache[0] == 'f');
    gate();
    CHECK(cache[0] == 0);
}

static size_t read_own(const char *file, char *text, size_t capacity)
{
    char path[64];

    (void)snprintf(path, sizeof path, "/proc/%d/%s", (int)getpid(), file);
    const int fd = open(path, O_RDONLY);
    const ssize_t bytes = read(fd, text, capacity - 1);
    CHECK(bytes > 0 && close(fd) == 0);
    text[bytes] = '\0';
    return (size_t)bytes;
}

void case_attributes(void)
{
    char line[2][PATH_MAX];
    char program[2][PATH_MAX] = {"", ""};
    char directory[2][PATH_MAX];
    const struct rlimit limits[] = {{3 << 20, 3 << 20}, {100, 200}, {1 << 30, RLIM_INFINITY}};
    const unsigned resources[] = {RLIMIT_STACK, RLIMIT_NOFILE, RLIMIT_FSIZE};
    const pid_t ids[] = {getpid(), getppid(), getpgrp(), (pid_t)syscall(SYS_gettid)};
    struct rlimit limit;

    CHECK((mkdir("inner", 0700) == 0 || errno == EEXIST) && chdir("inner") == 0 &&
          getcwd(directory[0], PATH_MAX) != NULL);
    (void)umask(0135);
    CHECK(prctl(PR_SET_NAME, "renamed") == 0 && readlink("/proc/self/exe", program[0], PATH_MAX - 1) > 0);
    for (size_t i = 0; i < 3; i++) {
        CHECK(setrlimit(resources[i], &limits[i]) == 0);
    }
    const size_t bytes = read_own("cmdline", line[0], sizeof line[0]);
    gate();
    CHECK(getcwd(directory[1], PATH_MAX) != NULL && strcmp(directory[0], directory[1]) == 0 && umask(0) == 0135);
    CHECK(read_own("cmdline", line[1], sizeof line[1]) == bytes && memcmp(line[0], line[1], bytes) == 0);
    CHECK(read_own("comm", line[1], sizeof line[1]) > 0 && strcmp(line[1], "renamed\n") == 0);
    CHECK(readlink("/proc/self/exe", program[1], PATH_MAX - 1) > 0 && strcmp(program[0], program[1]) == 0);
    for (size_t i = 0; i < 3; i++) {
        CHECK(getrlimit(resources[i], &limit) == 0 && memcmp(&limit, &limits[i], sizeof limit) == 0);
    }
    CHECK(getpid() == ids[0] && getppid() == ids[1] && getpgrp() == ids[2] && syscall(SYS_gettid) == ids[3]);
    for (int fd = 3; fd < 100; fd++) {
        CHECK(fcntl(fd, F_GETFD) < 0);
    }
}
