/* The subject of test_tree_pages.c: processes that share pages, and memory with holes. */
#include "../subject/subject.h"

#include <sys/shm.h>

#define READ_WRITE (PROT_READ | PROT_WRITE)
#define MIB        ((size_t)1 << 20)
#define FILE_PAGES ((size_t)64)
#define FILE_BYTE  'f'

static unsigned char *map(size_t bytes, int flags, int fd)
{
    unsigned char *address = mmap(NULL, bytes, READ_WRITE, flags | (fd < 0 ? MAP_ANONYMOUS : 0), fd, 0);

    CHECK(address != MAP_FAILED);
    return address;
}

/* ---------------------------------------------------------------- forks */

/* Private memory that begins with a mapped file, and the value that this process expects in each
 * page of it. */
static unsigned char *table;
static unsigned char values[8192];
static size_t page_count;
static bool is_unmapped[8192];
static int ready[2], go[2], done[2];
static _Atomic int *unverified; /* processes */

static unsigned char first_value(size_t page)
{
    return page < FILE_PAGES ? FILE_BYTE : 0;
}

/* The kernel gives out the highest or the lowest free addresses. With room on both sides, a small
 * buffer of the agent never lands in a page that the test has unmapped. */
static unsigned char *map_between_gaps(size_t bytes)
{
    const size_t gap = 16 * MIB;
    unsigned char *all = map(gap + bytes + gap, MAP_PRIVATE, -1);

    CHECK(munmap(all, gap) == 0 && munmap(all + gap + bytes, gap) == 0);
    return all + gap;
}

static void begin(size_t pages)
{
    const int fd = open("table", O_RDWR | O_CREAT | O_TRUNC, 0600);

    page_count = pages;
    table = map_between_gaps(pages * PAGE);
    memset(table, FILE_BYTE, FILE_PAGES * PAGE);
    memset(values, FILE_BYTE, FILE_PAGES);
    CHECK(write(fd, table, FILE_PAGES * PAGE) == (ssize_t)(FILE_PAGES * PAGE));
    CHECK(mmap(table, FILE_PAGES * PAGE, READ_WRITE, MAP_PRIVATE | MAP_FIXED, fd, 0) == table && close(fd) == 0);
    CHECK(pipe(ready) == 0 && pipe(go) == 0 && pipe(done) == 0);
    unverified = (void *)map(PAGE, MAP_SHARED, -1);
}

static void set(size_t first, size_t end, size_t step, unsigned char value)
{
    for (size_t page = first; page < end; page += step) {
        if (!is_unmapped[page]) {
            memset(table + (page * PAGE), values[page] = value, PAGE);
        }
    }
}

static void drop(size_t page)
{
    CHECK(is_unmapped[page] || madvise(table + (page * PAGE), PAGE, MADV_DONTNEED) == 0);
    values[page] = first_value(page);
}

static void verify(void)
{
    unsigned char resident = 0;

    for (size_t page = 0; page < page_count; page++) {
        const unsigned char *at = table + (page * PAGE);

        CHECK(is_unmapped[page] ? mincore(table + (page * PAGE), PAGE, &resident) != 0
                                : at[0] == values[page] && memcmp(at, at + 1, PAGE - 1) == 0);
    }
}

static bool is_child(void)
{
    ++*unverified;
    const pid_t pid = fork();

    CHECK(pid >= 0);
    return pid == 0;
}

static void await_end(int ends[2])
{
    CHECK(close(ends[1]) == 0 && read(ends[0], &(char){0}, 1) == 0);
}

/* Its writes after the gate must reach no other process. */
static _Noreturn void finish_child(void)
{
    CHECK(close(ready[1]) == 0);
    await_end(go);
    verify();
    set(0, page_count, 17, 0xff);
    verify();
    --*unverified;
    _exit(0);
}

static void finish_root(void)
{
    await_end(ready);
    gate();
    CHECK(close(go[1]) == 0);
    await_end(done);
    verify();
    CHECK(*unverified == 0);
}

/* Of four quarters of 8 MiB, all have the first. The second has three versions: of two pairs of
 * workers, and of their parent. A worker shares the third with its child, and the last stays
 * empty. That is 40 MiB, and 104 MiB with a copy for each. */
static void pool(void)
{
    const size_t quarter = 8 * MIB / PAGE;

    begin(4 * quarter);
    (void)madvise(table, page_count * PAGE, MADV_NOHUGEPAGE); /* khugepaged would change the sizes */
    set(0, quarter, 1, 1);
    for (unsigned char worker = 0; worker < 4; worker++) {
        if (worker % 2 == 0) {
            set(quarter, 2 * quarter, 1, 2 + worker);
        }
        if (is_child()) {
            set(worker, 2 * quarter, 401, 10 + worker);
            drop(20 + worker);
            drop(100 + worker);
            if (worker == 1) {
                set(2 * quarter, 3 * quarter, 1, 20);
                (void)is_child();
            }
            finish_child();
        }
    }
    set(quarter, 2 * quarter, 1, 30);
    finish_root();
}

/* The few values make equal pages in processes that are not related, which no order of forks can
 * share. */
static void change_at_random(unsigned *seed)
{
    for (int i = 0; i < 6; i++) {
        const size_t first = (size_t)rand_r(seed) % page_count;
        const size_t end = first + ((size_t)rand_r(seed) % (page_count - first));

        set(first, end, 1 + ((size_t)rand_r(seed) % 3), (unsigned char)(rand_r(seed) % 3));
        drop((size_t)rand_r(seed) % page_count);
    }
    const size_t page = (size_t)rand_r(seed) % page_count;
    if (rand_r(seed) % 2 == 0) {
        (void)madvise(table + (page * PAGE), (page_count - page) * PAGE, MADV_NOHUGEPAGE);
    } else {
        is_unmapped[page] = true;
        CHECK(munmap(table + (page * PAGE), PAGE) == 0);
    }
}

/* Some processes begin a session between their forks, and some leave their children as orphans. */
// NOLINTNEXTLINE(misc-no-recursion): three levels
static void fork_at_random(unsigned seed, int levels)
{
    for (int i = 0; i < 3 && levels > 0; i++) {
        change_at_random(&seed);
        const unsigned of_child = (unsigned)rand_r(&seed);

        if (rand_r(&seed) % 6 == 0) {
            (void)setsid();
        }
        if (is_child()) {
            fork_at_random(of_child, levels - 1);
            if (of_child % 5 == 0) {
                --*unverified;
                _exit(0);
            }
            finish_child();
        }
    }
    change_at_random(&seed);
}

/* ---------------------------------------------------------------- holes */

#define SPARSE_BYTES (320 * MIB) /* more than the agent looks at in one step */

static size_t resident_pages(unsigned char *memory, size_t bytes)
{
    static unsigned char pages[SPARSE_BYTES / 4096];
    size_t count = 0;

    CHECK(mincore(memory, bytes, pages) == 0);
    for (size_t i = 0; i < bytes / PAGE; i++) {
        count += pages[i] & 1;
    }
    return count;
}

static unsigned char *map_closed(int fd)
{
    CHECK(fd >= 0 && ftruncate(fd, SPARSE_BYTES) == 0);
    unsigned char *memory = map(SPARSE_BYTES, MAP_SHARED, fd);
    CHECK(close(fd) == 0);
    return memory;
}

/* A child that has ended has written the pages, so no page table has them. The bounds allow for
 * hosts that give shared memory huge pages. */
static void holes(void)
{
    const int segment = shmget(IPC_PRIVATE, SPARSE_BYTES, 0600 | SHM_NORESERVE);
    unsigned char *const shared[] = {map(SPARSE_BYTES, MAP_SHARED | MAP_NORESERVE, -1),
                                     map_closed(memfd_create("closed", 0)),
                                     map_closed(open("/dev/shm", O_TMPFILE | O_RDWR, 0600)),
                                     map_closed(dup(memfd_create("open", 0))), shmat(segment, NULL, 0)};
    const size_t count = sizeof shared / sizeof *shared;
    const size_t place = SPARSE_BYTES - MIB;

    CHECK((intptr_t)shared[count - 1] != -1 && shmctl(segment, IPC_RMID, NULL) == 0);
    const pid_t child = fork();
    for (size_t i = 0; child == 0 && i < count; i++) {
        shared[i][place] = 'c';
    }
    if (child == 0) {
        _exit(0);
    }
    CHECK(reap(child) == 0);
    gate();
    for (size_t i = 0; i < count; i++) {
        CHECK(resident_pages(shared[i], SPARSE_BYTES) <= 2 * MIB / PAGE);
        CHECK(shared[i][place] == 'c' && shared[i][0] == 0);
    }
}

/* The advice comes after the writes, so that they get small pages. khugepaged may merge a few. */
static void scattered(void)
{
    unsigned char *memory = map(SPARSE_BYTES, MAP_PRIVATE | MAP_NORESERVE, -1);

    (void)madvise(memory, SPARSE_BYTES, MADV_NOHUGEPAGE);
    for (size_t at = 0; at < SPARSE_BYTES; at += 2 * MIB) {
        memory[at] = 's';
    }
    (void)madvise(memory, SPARSE_BYTES, MADV_HUGEPAGE);
    gate();
    CHECK(resident_pages(memory, SPARSE_BYTES) < SPARSE_BYTES / PAGE / 2 && memory[SPARSE_BYTES - (2 * MIB)] == 's');
}

/* ---------------------------------------------------------------- bulk */

static unsigned char pattern(size_t kind, size_t at)
{
    return (unsigned char)(1 + ((kind + (at / 1000)) % 251));
}

/* Each kind has more than a restore reads at a time, and ends within a page. */
static void bulk(void)
{
    const size_t bytes = (2 * MIB) + 5;
    const int fds[] = {memfd_create("bulk", 0), open(".", O_TMPFILE | O_RDWR, 0600)};
    const int segment = shmget(IPC_PRIVATE, bytes, 0600);

    CHECK(ftruncate(fds[0], (off_t)bytes) == 0 && ftruncate(fds[1], (off_t)bytes) == 0);
    unsigned char *const all[] = {map(bytes, MAP_SHARED, fds[0]), map(bytes, MAP_SHARED, fds[1]),
                                  map(bytes, MAP_SHARED, -1), map(bytes, MAP_PRIVATE, -1), shmat(segment, NULL, 0)};
    const size_t count = sizeof all / sizeof *all;

    CHECK((intptr_t)all[count - 1] != -1 && shmctl(segment, IPC_RMID, NULL) == 0);
    for (size_t i = 0; i < count * bytes; i++) {
        all[i / bytes][i % bytes] = pattern(i / bytes, i % bytes);
    }
    gate();
    for (size_t i = 0; i < count * bytes; i++) {
        CHECK(all[i / bytes][i % bytes] == pattern(i / bytes, i % bytes));
    }
}

int main(int argc, char **argv)
{
    CHECK(argc >= 2);
    if (strcmp(argv[1], "random") == 0) {
        begin(256);
        fork_at_random((unsigned)strtoul(argv[2], NULL, 10), 3);
        finish_root();
    } else if (strcmp(argv[1], "pool") == 0) {
        pool();
    } else {
        (strcmp(argv[1], "holes") == 0 ? holes : strcmp(argv[1], "bulk") == 0 ? bulk : scattered)();
    }
    return 0;
}
