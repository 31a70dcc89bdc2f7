/* Every kind of call that changes a file is undone: through the listener and through the tracer,
 * with removed files kept by hard links and by copies. */
#include "support/journal_bed.h"

#include <linux/aio_abi.h>
#include <pthread.h>
#include <sched.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/sendfile.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <sys/un.h>

#define SETUP                                                                                                          \
    "mkdir -p d/e empty; for f in a b c d/f d/e/g; do seq -f \"$f %g\" 3000 >$f; done; seq 400000 >large; "            \
    "ln a hard; ln -s a soft; ln -s d/e down; ln -s absent dangling; mkfifo fifo; : >nothing"

static void roll_back(unsigned flags, void (*function)(void), const char *command)
{
    bed_begin(flags, SETUP);
    bed_resume(START);
    const cairn_journal_position position = bed_snapshot();
    char *picture = bed_picture();

    bed_send(function, command);
    CU_ASSERT_TRUE(bed_await());
    char *changed = bed_picture();
    CU_ASSERT_STRING_NOT_EQUAL(changed, picture);
    CU_ASSERT_EQUAL(bed_undo(position), CAIRN_OK);
    CU_ASSERT_TRUE(bed_contains("", bed.error.text) && bed_contains("", bed.warning) && bed_shows(picture));
    free(picture);
    free(changed);
    bed_end();
}

static void roll_back_both_ways(void (*function)(void), const char *command)
{
    roll_back(0, function, command);
    roll_back(BED_TRACER | BED_APART, function, command);
}

static int opened(const char *path, int flags)
{
    const int fd = open(path, flags | O_CLOEXEC, 0644);

    MUST(fd >= 0);
    return fd;
}

/* Each call goes to a part of the file that no other has saved. */
#define PART(n) ((off_t)(n)*200000)

static void write_in_all_ways(void)
{
    const struct iovec parts[] = {{"one", 3}, {"", 0}, {"two", 3}};
    const int fd = opened("large", O_RDWR);
    const int from = opened("b", O_RDONLY);
    off_t offset = PART(6);
    int ends[2];

    MUST(write(fd, "x", 1) == 1 && lseek(fd, PART(1), SEEK_SET) > 0 && writev(fd, parts, 3) == 6);
    MUST(pwrite(fd, "x", 1, PART(2)) == 1 && pwritev(fd, parts, 3, PART(3)) == 6);
    MUST(lseek(fd, PART(4), SEEK_SET) > 0 && pwritev2(fd, parts, 3, -1, 0) == 6 &&
         pwritev2(fd, parts, 3, 0, RWF_APPEND) == 6);
    MUST(lseek(fd, PART(5), SEEK_SET) > 0 && sendfile(fd, from, NULL, 100) == 100);
    MUST(copy_file_range(from, NULL, fd, &offset, 100, 0) == 100);
    offset = PART(7);
    MUST(pipe(ends) == 0 && write(ends[1], "piped", 5) == 5 && splice(ends[0], NULL, fd, &offset, 5, 0) == 5);
    MUST(fallocate(fd, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, PART(8), 9000) == 0);
    (void)fallocate(fd, FALLOC_FL_COLLAPSE_RANGE, 4096 * 600, 4096); /* not on every file system */
    MUST(pwrite(opened("a", O_WRONLY | O_APPEND), "at the end", 10, 0) == 10);
    MUST(fallocate(opened("nothing", O_WRONLY), 0, 0, 5000) == 0);
    MUST(truncate("c", 100) == 0 && ftruncate(opened("d/f", O_WRONLY), 7) == 0 && truncate("d/f", 90000) == 0);
#ifdef SYS_open
    MUST(syscall(SYS_creat, "d/e/g", 0644) >= 0 && syscall(SYS_open, "b", O_WRONLY | O_TRUNC) >= 0);
#else
    MUST(creat("d/e/g", 0644) >= 0 && open("b", O_WRONLY | O_TRUNC) >= 0);
#endif
    MUST(syscall(437, AT_FDCWD, "by-openat2", (uint64_t[]){O_WRONLY | O_CREAT, 0600, 0}, 24) >= 0 || errno == ENOSYS);
}

static void write_without_calls(void)
{
    const int fd = opened("large", O_RDWR);
    char *memory = mmap(NULL, 8192, PROT_READ, MAP_SHARED, opened("a", O_RDWR), 0);
    struct iocb block = {.aio_lio_opcode = IOCB_CMD_PWRITE,
                         .aio_fildes = (uint32_t)fd,
                         .aio_buf = (uint64_t) "aio",
                         .aio_nbytes = 3,
                         .aio_offset = 5};
    aio_context_t context = 0;

    MUST(memory != MAP_FAILED && mprotect(memory, 8192, PROT_WRITE) == 0);
    memory[5000] = '!';
    if (syscall(SYS_io_setup, 2, &context) == 0) {
        MUST(syscall(SYS_io_submit, context, 1, (struct iocb *[]){&block}) == 1);
        block.aio_offset = PART(20);
        MUST(syscall(SYS_io_submit, context, 1, (struct iocb *[]){&block}) == 1 &&
             syscall(SYS_io_destroy, context) == 0);
    }
}

static void contents(void)
{
    roll_back_both_ways(write_in_all_ways, NULL);
    roll_back_both_ways(write_without_calls, NULL);
}

static void change_names(void)
{
    const int d = opened("d", O_PATH);
    const int open_file = opened("d/e/g", O_WRONLY);
    const int removed = opened("c", O_WRONLY);
    const int unnamed = opened(".", O_TMPFILE | O_WRONLY);
    char link[64];

    MUST(renameat2(AT_FDCWD, "b", d, "e", RENAME_EXCHANGE) == 0 && rename("d", "b/d") == 0 &&
         write(open_file, "moved", 5) == 5);
    MUST(mkdirat(d, "new", 0700) == 0 && symlinkat("x", d, "new/link") == 0 &&
         mknodat(d, "new/fifo", S_IFIFO | 0600, 0) == 0);
    MUST(linkat(d, "f", AT_FDCWD, "second", 0) == 0 && unlinkat(d, "f", 0) == 0 && fchmod(open_file, 0400) == 0);
    MUST(unlink("c") == 0 && write(removed, "too late", 8) == 8 &&
         futimens(open_file, (struct timespec[]){{1, 0}, {2, 0}}) == 0);
    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", unnamed);
    MUST(write(unnamed, "text", 4) == 4 && linkat(AT_FDCWD, link, AT_FDCWD, "c", AT_SYMLINK_FOLLOW) == 0);
}

/* The probe for io_uring must not end the recording. */
static void bind_sockets(void)
{
    const struct sockaddr_un addresses[] = {{AF_UNIX, "socket"}, {AF_UNIX, "down/socket"}, {AF_UNIX, "c"}};

    MUST(syscall(425, 1, (uint64_t[32]){0}) < 0 && errno == ENOSYS && unlink("c") == 0);
    for (size_t i = 0; i < 3; i++) {
        MUST(bind(socket(AF_UNIX, SOCK_STREAM, 0), (const struct sockaddr *)&addresses[i], sizeof *addresses) == 0);
    }
}

static void names(void)
{
    roll_back_both_ways(bind_sockets, NULL);
    roll_back_both_ways(NULL, "echo >t; chmod 600 t; cp -p t a");
    roll_back_both_ways(change_names, NULL);
    roll_back_both_ways(
        NULL, "mv a t; mv b a; mv t b; echo new >t; mv t c; rm large fifo soft nothing; rmdir empty; echo x >empty");
    roll_back_both_ways(
        NULL, "rm -r d; mkdir -p d/e/deeper; echo other >d/e/g; ln -sfn b soft; cp -p large d/f; chmod 555 d");
    roll_back_both_ways(NULL, "for i in 1 2 3; do echo $i >t; mv t c; rm b; seq $i >b; done; sed -i s/1/2/ d/f; touch "
                              "a; chmod 0 empty; chmod 700 empty");
}

static void links(void)
{
    roll_back_both_ways(NULL, "echo 1 >>soft; echo 2 1<>hard; echo 3 >dangling; echo 4 >down/../f; cd down; echo 5 >g; "
                              "(echo 6 >/dev/stdout; echo 7 >/dev/fd/1) 1<>../../b");
}

static void fail_in_all_ways(void)
{
    const int fd = opened("a", O_RDWR);

    MUST(open("b", O_WRONLY | O_CREAT | O_EXCL | O_TRUNC, 0600) < 0 && mkdir("d", 0700) < 0 && symlink("x", "c") < 0);
    MUST(link("a", "b") < 0 && unlink("absent") < 0 && unlink("d") < 0 && rmdir("d") < 0 && rmdir("c") < 0);
    MUST(rename("absent", "b") < 0 && rename("b", "d") < 0 && rename("empty", "d") < 0 && rename("d", "d/e/in") < 0);
    MUST(renameat2(AT_FDCWD, "b", AT_FDCWD, "c", RENAME_NOREPLACE) < 0 && rename("a", "hard") == 0);
    MUST(open("absent/file", O_WRONLY | O_CREAT, 0600) < 0 && open("directory/", O_WRONLY | O_CREAT, 0600) < 0);
    MUST(syscall(SYS_write, fd, 8, 100) < 0 && ftruncate(fd, -1) < 0 && write(opened("b", O_RDONLY), "x", 1) < 0);
    MUST(write(999, "x", 1) < 0 && syscall(SYS_unlinkat, AT_FDCWD, 8, 0) < 0 && write(fd, "x", 1) == 1);

    /* Writes that fail, and that fall short, as on a full disk. */
    MUST(signal(SIGXFSZ, SIG_IGN) != SIG_ERR && setrlimit(RLIMIT_FSIZE, &(struct rlimit){1001, 1001}) == 0);
    MUST(pwrite(fd, "refused", 7, 5000) < 0 && pwrite(fd, "in part", 7, 998) == 3);
    MUST(pwrite(opened("nothing", O_WRONLY), "in part", 7, 998) == 3 &&
         write(opened("c", O_WRONLY | O_APPEND), "x", 1) < 0);
}

static void failures(void)
{
    roll_back_both_ways(fail_in_all_ways, NULL);
}

static void descend(bool creates)
{
    char name[201] = "";

    memset(name, 'n', sizeof name - 1);
    for (int depth = 0; depth < 25; depth++) {
        MUST((!creates || mkdir(name, 0755) == 0) && chdir(name) == 0);
    }
}

static void create_deep(void)
{
    descend(true);
    MUST(write(opened("kept", O_WRONLY | O_CREAT), "kept", 4) == 4 &&
         write(opened("gone", O_WRONLY | O_CREAT), "gone", 4) == 4);
}

static void change_deep(void)
{
    const int fd = opened("kept", O_WRONLY);

    MUST(write(fd, "overwritten", 11) == 11 && fchmod(fd, 0600) == 0 && unlink("gone") == 0 && mkdir("new", 0755) == 0);
}

static void long_paths(void)
{
    bed_begin(BED_APART, "");
    bed_resume(START);
    CALL(create_deep);
    const cairn_journal_position position = bed_snapshot();
    char *picture = bed_picture();

    CALL(change_deep);
    bed_resume(position);
    CU_ASSERT_TRUE(bed_shows(picture) && bed_contains("", bed.warning));
    bed_resume(START);
    CU_ASSERT_TRUE(bed_shows(""));
    free(picture);
    bed_end();
}

static void *write_lines(void *fd)
{
    for (int i = 0; i < 200; i++) {
        MUST(write(((int *)fd)[i % 2], "a line of one of the threads\n", 29) == 29);
    }
    return NULL;
}

static void write_in_threads(void)
{
    int fds[] = {opened("a", O_WRONLY), opened("b", O_WRONLY | O_APPEND)};
    pthread_t threads[4];

    for (size_t i = 0; i < 4; i++) {
        MUST(pthread_create(&threads[i], NULL, write_lines, fds) == 0);
    }
    for (size_t i = 0; i < 4; i++) {
        MUST(pthread_join(threads[i], NULL) == 0);
    }
}

static void threads(void)
{
    roll_back_both_ways(write_in_threads, NULL);
}

/* The kernel counts a write before it moves the position. No thread can be held between the two, so
 * one imitates that state: it seeks back after its write, and keeps running. It seeks forward when
 * the journal has read the position for the write of another thread. */
enum { POSITION_IS_RIGHT, POSITION_LAGS, POSITION_WAS_READ };
static _Atomic int *lag; /* shared by the journal and the program */

static void await_lag(int state)
{
    while (*lag != state) {
        (void)sched_yield();
    }
}

static void *write_with_lag(void *descriptor)
{
    const int fd = *(int *)descriptor;

    *lag = POSITION_IS_RIGHT; /* a page fault must not stop the thread later */
    MUST(write(fd, "first\n", 6) == 6 && lseek(fd, -6, SEEK_CUR) >= 0);
    *lag = POSITION_LAGS;
    await_lag(POSITION_WAS_READ);
    MUST(lseek(fd, 6, SEEK_CUR) >= 0);
    *lag = POSITION_IS_RIGHT;
    return NULL;
}

static void end_lag(void *context, const char *path, cairn_change_kind kind, uint64_t end)
{
    (void)context, (void)path, (void)kind;
    (void)end;
    if (*lag == POSITION_LAGS) {
        *lag = POSITION_WAS_READ;
        await_lag(POSITION_IS_RIGHT);
    }
}

/* In the second round, calls on the file have overlapped before. */
static void write_beside_lag(void)
{
    int fd = opened("a", O_WRONLY);
    pthread_t thread;

    for (int round = 0; round < 2; round++) {
        MUST(pthread_create(&thread, NULL, write_with_lag, &fd) == 0);
        await_lag(POSITION_LAGS);
        MUST(write(fd, "second\n", 7) == 7 && pthread_join(thread, NULL) == 0);
    }
}

static void lagging_position(void)
{
    lag = mmap(NULL, sizeof *lag, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    MUST(lag != MAP_FAILED);
    bed_begin(0, SETUP);
    bed_close();
    bed.options.before_change = end_lag;
    bed_open();
    char *picture = bed_picture();

    bed_resume(START);
    CALL(write_beside_lag);
    CU_ASSERT_EQUAL(bed_undo(START), CAIRN_OK);
    CU_ASSERT_TRUE(bed_contains("", bed.error.text) && bed_shows(picture));

    bed_start();
    CALL(write_beside_lag);
    USER("printf X | dd of=a bs=1 seek=100 conv=notrunc status=none");
    CU_ASSERT_TRUE(bed_refuses(START, CAIRN_E_MISMATCH, "has other contents"));
    free(picture);
    bed_end();
}

static volatile sig_atomic_t alarms;

static void count_alarm(int signal)
{
    (void)signal;
    alarms++;
}

/* The signals must not fail writes that would not wait, and must still end one that does. */
static void write_under_signals(void)
{
    static char block[1 << 16];
    const int fd = opened("a", O_WRONLY | O_APPEND);
    int ends[2];

    MUST(pipe(ends) == 0 && sigaction(SIGALRM, &(struct sigaction){.sa_handler = count_alarm}, NULL) == 0);
    MUST(setitimer(ITIMER_REAL, &(struct itimerval){{0, 500}, {0, 500}}, NULL) == 0);
    while (alarms < 200) {
        MUST(write(fd, "x", 1) == 1 && write(ends[1], "x", 1) == 1 && read(ends[0], block, 1) == 1);
    }
    while (write(ends[1], block, sizeof block) > 0) {
    }
    MUST(errno == EINTR && setitimer(ITIMER_REAL, &(struct itimerval){0}, NULL) == 0);
}

static void signals(void)
{
    roll_back_both_ways(write_under_signals, NULL);
}

static void write_many_pieces(void)
{
    const int log = opened("a", O_WRONLY);
    const int large = opened("large", O_WRONLY);
    static const char page[4096] = "new";

    MUST(lseek(log, 0, SEEK_END) >= 0);
    for (int i = 0; i < 9000; i++) {
        MUST(write(log, "piece\n", 6) == 6 && (i >= 600 || write(large, page, sizeof page) == sizeof page));
    }
}

/* The journal holds the old bytes once, and a bounded number of entries for a file. */
static void size_of_the_journal(void)
{
    bed_begin(0, SETUP);
    char *picture = bed_picture();
    bed_resume(START);
    CALL(write_many_pieces);
    USER("test $(cat $JOURNAL/segment-* | wc -c) -lt $(($(wc -c <large) + 5000 * 128))");
    USER("test $(stat -c %a $JOURNAL/segment-*) = 600");
    SHELL("rm large; echo >/dev/null; mkdir ompi.host.$(id -u); echo session >ompi.host.$(id -u)/file");
    USER("test $(stat -c %h $JOURNAL/kept-*/*) = 1; ! grep -q ompi.host $JOURNAL/segment-*; rm -r ompi.*");
    bed_resume(START);
    CU_ASSERT_TRUE(bed_shows(picture));
    free(picture);
    bed_end();
}

UNIT_MAIN("journal_calls", {"contents", contents}, {"names", names}, {"links", links}, {"calls that fail", failures},
          {"paths longer than PATH_MAX", long_paths}, {"threads", threads}, {"a position that lags", lagging_position},
          {"signals", signals}, {"size of the journal", size_of_the_journal})
