/* image/descriptors: what is saved and restored, with real processes. */
#include "support/open_files.h"

#include "foundation/base/array.h"
#include "foundation/os/memory/group.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"
#include "transparent/image/descriptors/kinds.h"

#include <dirent.h>
#include <poll.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/inotify.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/timerfd.h>
#include <sys/un.h>
#include <termios.h>

#define GIB ((off_t)1 << 30)

static bool has_flags(int fd, int flags)
{
    return (fcntl(fd, F_GETFL) & (O_ACCMODE | O_APPEND | O_NONBLOCK | O_PATH)) == flags;
}

static bool would_block(int fd)
{
    return poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, 0) == 0;
}

static void open_named(void)
{
    make_file("input", "0123456789");
    put(open("input", O_RDONLY), 10);
    MUST(gives(10, "01") && fcntl(10, F_DUPFD_CLOEXEC, 11) == 11);
    put(open("input", O_RDONLY | O_NONBLOCK), 12);
    put(open("input", O_RDONLY), 13); /* equal to 10, but not the same */
    MUST(gives(13, "01"));
    put(open("log", O_WRONLY | O_CREAT | O_APPEND, 0600), 0);
    (void)unlink("protected");
    put(open("protected", O_RDWR | O_CREAT, 0400), 14);
    put(open(".", O_RDONLY | O_DIRECTORY), 15);
    put(open("input", O_PATH), 16);
    put(open("/dev/null", O_WRONLY), 17);
    put(open("/dev/urandom", O_RDONLY), 18);
    put(open("/proc/self/stat", O_RDONLY), 19);
    put(open("/proc/thread-self/stat", O_RDONLY), 20);
    put(open("/sys/devices/system/cpu/online", O_RDONLY), 21);
    make_file("odd\n (deleted)", "odd");
    put(open("odd\n (deleted)", O_RDONLY), 22);
    put(open("/proc/net/dev", O_RDONLY), 23);
    MUST(access("/proc/net/dev", R_OK) == 0);
}

static void check_named(void)
{
    struct stat about;
    char pid[16];

    MUST(gives(10, "23") && gives(11, "45") && gives(10, "6") && gives(12, "01") && gives(13, "23"));
    MUST(fcntl(10, F_GETFD) == 0 && fcntl(11, F_GETFD) == FD_CLOEXEC && fcntl(1, F_GETFD) == -1);
    MUST(has_flags(10, O_RDONLY) && has_flags(12, O_RDONLY | O_NONBLOCK) && has_flags(0, O_WRONLY | O_APPEND));
    MUST(takes(14, "x") && fstat(14, &about) == 0 && (about.st_mode & 0777) == 0400);
    MUST(faccessat(15, "input", R_OK, 0) == 0 && has_flags(16, O_PATH));
    MUST(takes(17, "gone") && read(18, pid, 8) == 8 && gives(21, "0"));
    (void)snprintf(pid, sizeof pid, "%d (", (int)getpid());
    MUST(gives(19, pid) && gives(20, pid));
    MUST(fstat(22, &about) == 0 && about.st_nlink == 1 && gives(22, "odd") && gives(23, "Inter"));
}

static void named_files(void)
{
    bed_round_trip(open_named, check_named);
}

static void open_for_two(void)
{
    int ends[2];

    make_file("input", "0123456789");
    put(open("input", O_RDONLY), 10);
    MUST(pipe(ends) == 0 && takes(ends[1], "before"));
    put(ends[0], 11);
    put(ends[1], 12);
    put(open("/proc/self/stat", O_RDONLY), 13);
}

static void rearrange_in_second(void)
{
    put(10, 30);
    MUST(close(12) == 0 && close(13) == 0);
}

static void check_first(void)
{
    MUST(gives(10, "012") && takes(12, ", after"));
}

static void check_second(void)
{
    MUST(gives(30, "345") && fcntl(10, F_GETFD) == -1 && gives(11, "before, after") && read(11, &(char){0}, 1) == 0);
}

static void shared_by_fork(void)
{
    bed b = {
        .prepare = open_for_two, .in_second = rearrange_in_second, .check = check_first, .check_second = check_second};

    bed_expect(&b, bed_save(&b, false), CAIRN_OK, NULL);
    bed_expect(&b, bed_restore(&b), CAIRN_OK, NULL);
    free(b.section);
}

static void use_externals(void)
{
    MUST(dup2(51, 1) == 1 && dup2(1, 10) == 10 && close(51) == 0);
    put(open("/dev/stdout", O_WRONLY), 11);
    put(50, 0);
    put(open("/dev/null", O_RDONLY), 12);
}

static void check_externals(void)
{
    MUST(takes(1, "a") && takes(10, "b") && takes(11, "c") && gives(0, "new input") && read(12, &(char){0}, 1) == 0);
}

static void externals(void)
{
    const cairn_tree_external items[] = {{0, 50}, {1, 51}};
    bed b = {.prepare = use_externals, .check = check_externals, .externals = {items, 2}};
    int ends[2];

    put(open("/dev/null", O_RDONLY), 50);
    MUST(pipe(ends) == 0);
    put(ends[1], 51);
    bed_expect(&b, bed_save(&b, false), CAIRN_OK, NULL);
    make_file("stdin", "new input");
    put(open("stdin", O_RDONLY), 50);
    MUST(close(ends[0]) == 0 && pipe(ends) == 0);
    put(ends[1], 51);
    bed_expect(&b, bed_restore(&b), CAIRN_OK, NULL);
    MUST(close(51) == 0);
    CU_ASSERT(gives(ends[0], "abc"));
    b.externals.count = 1;
    bed_expect(&b, bed_restore(&b), CAIRN_E_MISMATCH, "external file 1");
    MUST(close(ends[0]) == 0 && close(50) == 0);
    free(b.section);
}

static void make_pipe(int number)
{
    int ends[2];

    MUST(pipe(ends) == 0);
    put(ends[0], number);
    put(ends[1], number + 1);
}

static char block[256 << 10];

static void open_pipes(void)
{
    make_pipe(10);
    memset(block, 'p', sizeof block);
    MUST(fcntl(10, F_SETPIPE_SZ, sizeof block) == sizeof block && write(11, block, sizeof block) == sizeof block);
    MUST(fcntl(11, F_SETFL, O_NONBLOCK) == 0);
    make_pipe(12);
    MUST(takes(13, "last") && close(13) == 0);
    make_pipe(14);
    MUST(close(14) == 0);
    MUST(mkfifo("fifo", 0600) == 0 || errno == EEXIST);
    put(open("fifo", O_RDWR), 16);
    MUST(takes(16, "named"));
}

static void check_pipes(void)
{
    MUST(fcntl(10, F_GETPIPE_SZ) == sizeof block && write(11, "x", 1) == -1 && errno == EAGAIN &&
         has_flags(10, O_RDONLY));
    memset(block, 0, sizeof block);
    MUST(read(10, block, sizeof block) == sizeof block && block[0] == 'p' && block[sizeof block - 1] == 'p');
    MUST(would_block(10) && takes(11, "more") && gives(10, "more") && close(11) == 0 && read(10, block, 1) == 0);
    MUST(gives(12, "last") && !would_block(12) && read(12, block, 1) == 0);
    MUST(write(15, "x", 1) == -1 && errno == EPIPE);
    put(open("fifo", O_WRONLY), 17);
    MUST(takes(17, "!") && gives(16, "named!"));
}

static void open_fifo(const char *name, int reader, int writer)
{
    MUST(mkfifo(name, 0600) == 0 || errno == EEXIST);
    put(open(name, O_RDONLY | O_NONBLOCK), reader);
    if (writer >= 0) {
        put(open(name, O_WRONLY), writer);
    }
}

static void open_fifos_with_one_end(void)
{
    open_fifo("fed", 10, 11);
    MUST(takes(11, "last") && close(11) == 0);
    open_fifo("removed", 12, 13);
    MUST(takes(13, "gone") && close(13) == 0 && unlink("removed") == 0);
    open_fifo("unread", 14, 15);
    MUST(close(14) == 0);
    open_fifo("awaiting", 16, -1);
}

static bool has_hung_up(int fd)
{
    return poll(&(struct pollfd){.fd = fd}, 1, 0) == 1;
}

static void check_fifos_with_one_end(void)
{
    MUST(gives(10, "last") && read(10, block, 1) == 0 && has_hung_up(10));
    MUST(gives(12, "gone") && read(12, block, 1) == 0 && has_hung_up(12));
    MUST(write(15, "x", 1) == -1 && errno == EPIPE);
    MUST(!has_hung_up(16));
    put(open("awaiting", O_WRONLY), 17);
    MUST(takes(17, "first") && gives(16, "first"));
}

static void share_fifo(void)
{
    put(open("shared", O_RDONLY | O_NONBLOCK), 10);
    put(open("shared", O_WRONLY), 11);
    MUST(takes(11, "once") && close(11) == 0);
}

static void pipes(void)
{
    MUST(mkfifo("shared", 0600) == 0 || errno == EEXIST);
    const pid_t reader = fork();
    if (reader == 0) {
        put(open("shared", O_RDONLY), 10);
        MUST(raise(SIGSTOP) == 0);
    }
    put(open("shared", O_WRONLY), 60);
    MUST(waitpid(reader, NULL, WUNTRACED) == reader && close(60) == 0);
    bed_defers(share_fifo, NULL, "may read too");
    MUST(kill(reader, SIGKILL) == 0 && waitpid(reader, NULL, 0) == reader);
    bed_round_trip(open_fifos_with_one_end, check_fifos_with_one_end);
    bed_round_trip(open_pipes, check_pipes);
}

static void make_pair(int type, int number)
{
    int ends[2];

    MUST(socketpair(AF_UNIX, type, 0, ends) == 0);
    put(ends[0], number);
    put(ends[1], number + 1);
}

static bool gives_message(int fd, const char *text)
{
    return recv(fd, block, sizeof block, MSG_DONTWAIT) == (ssize_t)strlen(text) &&
           memcmp(block, text, strlen(text)) == 0;
}

static void open_sockets(void)
{
    make_pair(SOCK_STREAM, 10);
    MUST(takes(10, "one ") && takes(10, "two"));
    make_pair(SOCK_DGRAM, 12);
    MUST(takes(13, "a") && takes(13, "bc") && takes(13, "def"));
    make_pair(SOCK_SEQPACKET | SOCK_NONBLOCK, 14);
    MUST(takes(14, "gh") && takes(14, "i"));
    make_pair(SOCK_STREAM, 16);
    MUST(takes(17, "bye") && close(17) == 0);
    make_pair(SOCK_STREAM, 18);
    MUST(shutdown(18, SHUT_WR) == 0 && setsockopt(18, SOL_SOCKET, SO_SNDBUF, &(int){30000}, sizeof(int)) == 0);
}

static void check_sockets(void)
{
    int size = 0;

    MUST(gives(11, "one two") && would_block(11) && would_block(10) && takes(11, "back") && gives(10, "back"));
    MUST(gives_message(12, "a") && gives_message(12, "bc") && gives_message(12, "def") && would_block(12));
    MUST(takes(12, "z") && gives_message(13, "z"));
    MUST(gives_message(15, "gh") && gives_message(15, "i") && has_flags(15, O_RDWR | O_NONBLOCK));
    MUST(gives(16, "bye") && read(16, block, 1) == 0 && write(16, "x", 1) == -1);
    MUST(!would_block(19) && read(19, block, 1) == 0 && write(18, "x", 1) == -1 && takes(19, "half") &&
         gives(18, "half"));
    MUST(getsockopt(18, SOL_SOCKET, SO_SNDBUF, &size, &(socklen_t){sizeof size}) == 0 && size == 60000);
}

static void sockets(void)
{
    bed_round_trip(open_sockets, check_sockets);
}

static void fill_both_directions(void)
{
    make_pair(SOCK_STREAM | SOCK_NONBLOCK, 10);
    MUST(takes(11, "reply"));
    for (uint32_t i = 0; write(10, (uint32_t[1024]){i}, 4096) > 0;) {
        i++;
    }
    make_pair(SOCK_DGRAM, 12);
    MUST(write(13, block, 70000) == 70000 && takes(13, "b") && takes(12, "c"));
}

static void check_both_directions(void)
{
    uint32_t count = 0;

    for (uint32_t page[1024]; read(11, page, sizeof page) == sizeof page; count++) {
        MUST(page[0] == count);
    }
    MUST(count > 8 && gives(10, "reply"));
    MUST(read(12, block, sizeof block) == 70000);
    MUST(gives_message(12, "b") && would_block(12) && gives_message(13, "c"));
}

static void full_sockets(void)
{
    bed_round_trip(fill_both_directions, check_both_directions);
}

/* A server of this test stands for the system log. */
static const struct sockaddr_un log_address = {AF_UNIX, "./dev/log"};

static void connect_to_log(void)
{
    put(socket(AF_UNIX, SOCK_DGRAM, 0), 10);
    MUST(connect(10, (const struct sockaddr *)&log_address, sizeof log_address) == 0);
}

static void check_log_is_closed(void)
{
    MUST(send(10, "x", 1, MSG_NOSIGNAL) == -1 && errno == ECONNREFUSED);
}

static void system_log(void)
{
    bed b = {.prepare = connect_to_log, .check = check_log_is_closed};
    const int server = socket(AF_UNIX, SOCK_DGRAM, 0);

    MUST(mkdir("dev", 0700) == 0 && bind(server, (const struct sockaddr *)&log_address, sizeof log_address) == 0);
    bed_expect(&b, bed_save(&b, false), CAIRN_OK, NULL);
    bed_expect(&b, bed_restore(&b), CAIRN_OK, NULL);
    CU_ASSERT(would_block(server) && close(server) == 0);
    free(b.section);
}

static void watch(int set, int fd, uint32_t events, uint64_t data)
{
    MUST(epoll_ctl(set, EPOLL_CTL_ADD, fd, &(struct epoll_event){events, {.u64 = data}}) == 0);
}

static sigset_t only_user_signal(void)
{
    sigset_t set;

    MUST(sigemptyset(&set) == 0 && sigaddset(&set, SIGUSR1) == 0);
    return set;
}

static void open_events(void)
{
    const sigset_t signals = only_user_signal();
    struct epoll_event event;

    put(eventfd(0, EFD_NONBLOCK), 10);
    MUST(eventfd_write(10, UINT64_C(1) << 40) == 0 && dup2(10, 20) == 20);
    put(eventfd(2, EFD_SEMAPHORE | EFD_NONBLOCK), 11);
    put(eventfd(1, 0), 12);
    put(signalfd(-1, &signals, SFD_NONBLOCK), 13);
    put(timerfd_create(CLOCK_MONOTONIC, 0), 14);
    MUST(timerfd_settime(14, 0, &(struct itimerspec){{500, 0}, {0, 1}}, NULL) == 0);
    MUST(poll(&(struct pollfd){.fd = 14, .events = POLLIN}, 1, -1) == 1);
    put(timerfd_create(CLOCK_REALTIME, 0), 15);
    MUST(timerfd_settime(15, TFD_TIMER_ABSTIME, &(struct itimerspec){.it_value = {time(NULL) + 9000, 0}}, NULL) == 0);
    put(epoll_create1(0), 16);
    watch(16, 12, EPOLLIN | EPOLLONESHOT, 1);
    MUST(epoll_wait(16, &event, 1, 0) == 1);
    watch(16, 13, EPOLLIN, UINT64_MAX - 1);
    put(epoll_create1(0), 17);
    watch(17, 16, EPOLLIN, 3);
}

static void check_events(void)
{
    const sigset_t signals = only_user_signal();
    struct signalfd_siginfo signal;
    struct epoll_event event;
    struct itimerspec times;
    uint64_t value = 0;

    MUST(eventfd_read(20, &value) == 0 && value == UINT64_C(1) << 40 && would_block(10));
    MUST(eventfd_read(11, &value) == 0 && value == 1 && eventfd_read(11, &value) == 0 && would_block(11));
    MUST(epoll_wait(16, &event, 1, 0) == 0 && would_block(17));
    MUST(sigprocmask(SIG_BLOCK, &signals, NULL) == 0 && raise(SIGUSR1) == 0);
    MUST(epoll_wait(17, &event, 1, 0) == 1 && event.data.u64 == 3);
    MUST(epoll_wait(16, &event, 1, 0) == 1 && event.data.u64 == UINT64_MAX - 1);
    MUST(read(13, &signal, sizeof signal) == sizeof signal && signal.ssi_signo == SIGUSR1);
    MUST(epoll_ctl(16, EPOLL_CTL_MOD, 12, &(struct epoll_event){EPOLLIN, {0}}) == 0 && !would_block(16));
    MUST(!would_block(14) && read(14, &value, sizeof value) == sizeof value && value == 1);
    MUST(timerfd_gettime(14, &times) == 0 && times.it_interval.tv_sec == 500 && times.it_value.tv_sec > 0);
    MUST(timerfd_gettime(15, &times) == 0 && times.it_value.tv_sec > 5000 && times.it_value.tv_sec <= 9000);
}

static void events(void)
{
    bed_round_trip(open_events, check_events);
}

static void open_spent_watches(void)
{
    struct epoll_event events[2];

    put(epoll_create1(0), 10);
    make_pair(SOCK_STREAM, 12);
    make_pipe(14);
    MUST(takes(13, "a") && takes(15, "b"));
    watch(10, 12, EPOLLIN | EPOLLONESHOT, 1);
    watch(10, 14, EPOLLIN | EPOLLET, 2);
    MUST(epoll_wait(10, events, 2, 0) == 2 && close(13) == 0);
    put(inotify_init1(IN_NONBLOCK), 16);
}

static void check_spent_watches(void)
{
    struct epoll_event event;

    MUST(epoll_wait(10, &event, 1, 0) == 0 && takes(15, "c"));
    MUST(epoll_wait(10, &event, 1, 0) == 1 && event.data.u64 == 2);
    MUST(inotify_add_watch(16, ".", IN_CREATE) == 1);
}

static void spent_watches(void)
{
    bed_round_trip(open_spent_watches, check_spent_watches);
}

static void open_terminal(int number)
{
    put(posix_openpt(O_RDWR | O_NOCTTY), number);
    MUST(unlockpt(number) == 0);
    put(open(ptsname(number), O_RDWR | O_NOCTTY), number + 1);
}

static void open_terminals(void)
{
    struct termios raw;

    open_terminal(10);
    MUST(ioctl(10, TIOCSWINSZ, &(struct winsize){.ws_row = 11, .ws_col = 22}) == 0);
    MUST(takes(10, "one\ntwo\4\4ha") && gives(10, "o") && takes(11, "out\n"));
    open_terminal(12);
    MUST(tcgetattr(13, &raw) == 0);
    cfmakeraw(&raw);
    MUST(tcsetattr(13, TCSANOW, &raw) == 0 && takes(12, "\3\r\26\177"));
    open_terminal(14);
    MUST(takes(15, "last") && close(15) == 0);
    open_terminal(16);
    MUST(close(16) == 0);
}

static void check_terminals(void)
{
    struct winsize size;

    MUST(ioctl(11, TIOCGWINSZ, &size) == 0 && size.ws_row == 11 && size.ws_col == 22);
    for (const char *rest = "ne\r\ntwohaout\r\n"; *rest != '\0'; rest++) {
        MUST(gives(10, (char[]){*rest, '\0'}));
    }
    MUST(would_block(10) && read(11, block, 99) == 4 && read(11, block, 99) == 3 && read(11, block, 99) == 0);
    MUST(would_block(11) && takes(10, "lf\r") && gives(11, "half\n"));
    MUST(gives(13, "\3\r\26\177") && would_block(13) && would_block(12));
    MUST(gives(14, "last") && read(14, block, 1) == -1 && errno == EIO);
    MUST(read(17, block, 1) == 0 && write(17, "x", 1) == -1 && errno == EIO);
}

static void terminals(void)
{
    bed_round_trip(open_terminals, check_terminals);
}

static void open_name_and_list(void)
{
    char entries[64]; /* for two of the five */

    open_terminal(10);
    MUST(mkdir("list", 0700) == 0);
    make_file("list/a", "");
    make_file("list/b", "");
    make_file("list/c", "");
    put(open("list", O_RDONLY | O_DIRECTORY), 12);
    MUST(syscall(SYS_getdents64, 12, entries, sizeof entries) > 0);
}

static void warnings(void)
{
    bed b = {.prepare = open_name_and_list};
    cairn_descriptors *first = NULL;
    cairn_tree_external externals[4];
    const cairn_status status = bed_save(&b, false);

    if (status == CAIRN_E_AGAIN) {
        bed_expect(&b, status, status, "has read a part of the directory"); /* on a tmpfs */
        return;
    }
    /* This copy takes the terminal's number, unless some other process has been faster. */
    MUST(cairn_descriptors_read(&first, b.section, b.bytes, 0, 1, NULL) == CAIRN_OK);
    MUST(cairn_descriptors_open(first, bed_externals(&b, externals), NULL, NULL) == CAIRN_OK);
    const bool has_number = cairn_descriptors_warning(first, CAIRN_DESCRIPTORS_TERMINAL_NAME)[0] == '\0';

    CU_ASSERT_STRING_EQUAL(cairn_descriptors_warning(first, CAIRN_DESCRIPTORS_DIRECTORY_POSITION), "");
    for (char name[] = "list/d"; name[5] <= 'z'; name[5]++) { /* as other jobs do */
        make_file(name, "");
    }
    bed_expect(&b, bed_restore(&b), CAIRN_OK, NULL);
    CU_ASSERT(!has_number || strstr(b.warnings[CAIRN_DESCRIPTORS_TERMINAL_NAME], "the old name may lead") != NULL);
    CU_ASSERT_STRING_EQUAL(b.warnings[CAIRN_DESCRIPTORS_DIRECTORY_POSITION], "");
    cairn_descriptors_free(first);
    free(b.section);
}

/* Kernels before 6.5 do not show the flag. */
static void semaphore_probe(void)
{
    for (unsigned i = 0; i < 8; i++) {
        const unsigned count = i / 2;
        const bool is_semaphore = i % 2 == 1;
        const int fd = eventfd(count, EFD_NONBLOCK | (is_semaphore ? EFD_SEMAPHORE : 0));
        bool found = !is_semaphore;
        uint64_t sum = 0;

        CU_ASSERT(cairn_fd_probe_semaphore(fd, count, &found) && found == is_semaphore);
        for (uint64_t value = 0; eventfd_read(fd, &value) == 0;) {
            sum += value;
        }
        CU_ASSERT(sum == count && close(fd) == 0);
    }
}

static void open_unnamed(void)
{
    make_file("scratch", "0123456789");
    put(open("scratch", O_RDWR), 10);
    put(open("scratch", O_RDONLY), 11);
    (void)unlink("kept");
    MUST(gives(10, "01") && link("scratch", "kept") == 0 && unlink("scratch") == 0); /* as the journal does */
    make_file("scratch", "another");
    put(open("mapped", O_RDWR | O_CREAT, 0600), 15);
    (void)mkdir("journal", 0700);
    (void)unlink("journal/mapped");
    MUST(link("mapped", "journal/mapped") == 0 && unlink("mapped") == 0);
    put(open(".", O_TMPFILE | O_RDWR, 0), 12);
    MUST(pwrite(12, "far", 3, 5 * GIB) == 3 && takes(12, "near") && ftruncate(12, 9 * GIB) == 0);
    put(memfd_create("sealed", MFD_ALLOW_SEALING), 13);
    MUST(takes(13, "fixed") && fcntl(13, F_ADD_SEALS, F_SEAL_WRITE | F_SEAL_GROW) == 0 && lseek(13, 1, SEEK_SET) == 1);
    put(memfd_create(CAIRN_TREE_DISPOSABLE, 0), 14);
    MUST(write(14, block, sizeof block) == sizeof block);
}

static void check_unnamed(void)
{
    char path[CAIRN_PATH_BYTES];
    struct stat about;

    MUST(takes(10, "xy") && gives(11, "01xy456789"));
    MUST(cairn_proc_fd_path(10, path) && cairn_path_is_within(path, bed_directory));
    MUST(fstat(12, &about) == 0 && about.st_size == 9 * GIB && about.st_blocks < 1000 && (about.st_mode & 0777) == 0);
    MUST(lseek(12, -4, SEEK_CUR) == 0 && gives(12, "near") && lseek(12, 5 * GIB, SEEK_SET) > 0 && gives(12, "far"));
    MUST(gives(13, "ixed") && fcntl(13, F_GET_SEALS) == (F_SEAL_WRITE | F_SEAL_GROW));
    MUST(cairn_proc_fd_path(13, path) && strcmp(path, "/memfd:sealed (deleted)") == 0);
    MUST(fstat(14, &about) == 0 && about.st_size == sizeof block);
}

/* On btrfs a mapping has another device, and a file of another subvolume may have its inode. */
static void expect_mapping_found(const bed *b)
{
    char path[CAIRN_PATH_BYTES];
    cairn_descriptors *model = NULL;
    struct stat about;
    uint32_t index = 0;

    MUST(stat("journal/mapped", &about) == 0);
    MUST(cairn_descriptors_read(&model, b->section, b->bytes, 0, 1, NULL) == CAIRN_OK);
    (void)cairn_path_join(path, bed_directory, "mapped (deleted)");
    CU_ASSERT(cairn_descriptors_find_unnamed(model, path, about.st_dev + 1, about.st_ino, &index));
    CU_ASSERT(!cairn_descriptors_find_unnamed(model, "/home/mapped (deleted)", about.st_dev + 1, about.st_ino, &index));
    cairn_descriptors_free(model);
}

static void unnamed_files(void)
{
    bed b = {.prepare = open_unnamed, .check = check_unnamed};

    bed_expect(&b, bed_save(&b, true), CAIRN_OK, NULL);
    CU_ASSERT(b.bytes < sizeof block);
    expect_mapping_found(&b);
    bed_expect(&b, bed_restore(&b), CAIRN_OK, NULL);
    free(b.section);
}

static bool set_lock(int fd, int command, short type, off_t start, off_t length)
{
    return fcntl(fd, command, &(struct flock){.l_type = type, .l_start = start, .l_len = length}) == 0;
}

static void take_locks(void)
{
    put(open("flocked", O_RDWR | O_CREAT, 0600), 10);
    put(open("ranges", O_RDWR | O_CREAT, 0600), 11);
    put(open("ranges", O_RDWR), 12);
    MUST(dup2(11, 13) == 13 && flock(10, LOCK_EX) == 0 && set_lock(12, F_OFD_SETLK, F_WRLCK, 50, 1));
    MUST(set_lock(11, F_SETLK, F_WRLCK, 10, 5) && set_lock(11, F_SETLK, F_RDLCK, 100, 0));
}

static bool is_locked(int fd, off_t at, short type, off_t start, off_t length, pid_t holder)
{
    struct flock found = {.l_type = F_WRLCK, .l_start = at, .l_len = 1};

    return fcntl(fd, F_OFD_GETLK, &found) == 0 && found.l_type == type && found.l_start == start &&
           found.l_len == length && found.l_pid == holder;
}

static void check_locks(void)
{
    const int flocked = open("flocked", O_RDONLY);
    const int ranges = open("ranges", O_RDWR);

    MUST(flock(flocked, LOCK_SH | LOCK_NB) == -1 && close(10) == 0 && flock(flocked, LOCK_SH | LOCK_NB) == 0);
    MUST(is_locked(ranges, 12, F_WRLCK, 10, 5, getpid()) && is_locked(ranges, 9999, F_RDLCK, 100, 0, getpid()));
    MUST(is_locked(ranges, 50, F_WRLCK, 50, 1, -1) && set_lock(ranges, F_OFD_SETLK, F_WRLCK, 15, 35));
}

static void locks(void)
{
    bed b = {.prepare = take_locks, .check = check_locks};

    bed_expect(&b, bed_save(&b, true), CAIRN_OK, NULL);
    CU_ASSERT(b.holds_locks);
    bed_expect(&b, bed_restore(&b), CAIRN_OK, NULL);
    free(b.section);
}

#define MANY 1500

static void raise_limit(void)
{
    struct rlimit limit;

    MUST(getrlimit(RLIMIT_NOFILE, &limit) == 0);
    MUST(setrlimit(RLIMIT_NOFILE, &(struct rlimit){limit.rlim_max, limit.rlim_max}) == 0);
}

static void open_many(void)
{
    for (int i = 0; i < MANY; i++) {
        put(eventfd((unsigned)i + 1, 0), 100 + (2 * i));
    }
}

static void check_many(void)
{
    for (uint64_t i = 0, value = 0; i < MANY; i++) {
        MUST(eventfd_read(100 + (2 * (int)i), &value) == 0 && value == i + 1);
    }
}

static void many_descriptors(void)
{
    raise_limit();
    bed_round_trip(open_many, check_many);
}

#define PAIRS 200

static void open_pairs(void)
{
    make_file("input", "");
    for (int i = 0; i < PAIRS; i++) {
        put(open("input", O_RDONLY), 100 + i);
        put(dup(100 + i), 600 - i);
    }
}

static void check_pairs(void)
{
    for (int i = 0; i < PAIRS; i++) {
        MUST(lseek(100 + i, 1, SEEK_CUR) == 1 && lseek(600 - i, 0, SEEK_CUR) == 1);
        MUST((fcntl(100 + i, F_GETFL) & O_NONBLOCK) == 0);
    }
}

/* Comparing each with each would take more than 600 reads for a pair. */
static void many_duplicates(void)
{
    uint64_t before = 0;
    uint64_t after = 0;

    (void)cairn_counter_read("/proc/thread-self", "io", "syscr", &before);
    bed_round_trip(open_pairs, check_pairs);
    (void)cairn_counter_read("/proc/thread-self", "io", "syscr", &after);
    CU_ASSERT((after - before) / PAIRS < 200);
}

static void open_everything(void)
{
    open_pipes();
    make_pair(SOCK_DGRAM, 30);
    MUST(takes(30, "message") && fcntl(10, F_SETPIPE_SZ, sizeof block) > 0 && read(10, block, sizeof block - 9) > 0);
    put(memfd_create("small", 0), 32);
    open_terminal(34);
    MUST(takes(34, "line\n") && bed_send_descriptor(30, 32));
    put(epoll_create1(0), 33);
    watch(33, 30, EPOLLIN, 0);
    MUST(takes(32, "contents") && flock(32, LOCK_SH) == 0);
}

/* The reader refuses a section that is cut short, and survives any changed byte. */
static void damaged_sections(void)
{
    bed b = {.prepare = open_everything};
    unsigned refused = 0;

    bed_expect(&b, bed_save(&b, false), CAIRN_OK, NULL);
    CU_ASSERT(!b.holds_locks);
    for (size_t i = 0; i < b.bytes; i++) {
        cairn_descriptors *read = NULL;

        CU_ASSERT_EQUAL(cairn_descriptors_read(&read, b.section, i, 0, 1, NULL), CAIRN_E_CORRUPT);
        b.section[i] ^= 0x81;
        refused += cairn_descriptors_read(&read, b.section, b.bytes, 0, 1, NULL) == CAIRN_E_CORRUPT;
        b.section[i] ^= 0x81;
        cairn_descriptors_free(read);
    }
    CU_ASSERT(refused > 100);
    free(b.section);
}

static void on_an_old_kernel(void)
{
    bed_imitate_old_kernel();
    named_files();
    shared_by_fork();
    externals();
    pipes();
    sockets();
    events();
    spent_watches();
    many_duplicates();
}

UNIT_MAIN("descriptors", {"begin", bed_enter}, {"named files", named_files}, {"shared by fork", shared_by_fork},
          {"externals", externals}, {"pipes", pipes}, {"sockets", sockets}, {"full sockets", full_sockets},
          {"the system log", system_log}, {"events", events}, {"spent watches", spent_watches},
          {"terminals", terminals}, {"warnings", warnings}, {"semaphore probe", semaphore_probe},
          {"unnamed files", unnamed_files}, {"locks", locks}, {"many descriptors", many_descriptors},
          {"damaged sections", damaged_sections}, {"on an old kernel", on_an_old_kernel})
