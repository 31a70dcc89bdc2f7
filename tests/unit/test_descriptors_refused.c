/* image/descriptors: what cannot be saved, and what cannot be restored, is named. */
#include "support/open_files.h"
#include "transparent/image/descriptors/kinds.h"

#include <arpa/inet.h>
#include <limits.h>
#include <linux/netlink.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/file.h>
#include <sys/inotify.h>
#include <sys/resource.h>
#include <sys/un.h>

#define SYS_IO_URING_SETUP 425

static struct sockaddr_in server;
static const struct sockaddr_un local_server = {AF_UNIX, "server"};

static int listen_on_loopback(struct sockaddr_in *address)
{
    const int fd = socket(AF_INET, SOCK_STREAM, 0);

    *address = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    MUST(bind(fd, (struct sockaddr *)address, sizeof *address) == 0 && listen(fd, 4) == 0);
    MUST(getsockname(fd, (struct sockaddr *)address, &(socklen_t){sizeof *address}) == 0);
    return fd;
}

static void own_socket(void)
{
    put(socket(AF_UNIX, SOCK_STREAM, 0), 10);
    MUST(fcntl(10, F_SETOWN, getpid()) == 0);
}

static void open_connection(void)
{
    put(socket(AF_INET, SOCK_STREAM, 0), 10);
    MUST(connect(10, (struct sockaddr *)&server, sizeof server) == 0);
}

static void open_local_connection(void)
{
    put(socket(AF_UNIX, SOCK_STREAM, 0), 10);
    MUST(connect(10, (const struct sockaddr *)&local_server, sizeof local_server) == 0);
}

static void open_netlink(void)
{
    put(socket(AF_NETLINK, SOCK_DGRAM, NETLINK_GENERIC), 10);
}

static void ask_for_routes(void)
{
    put(socket(AF_NETLINK, SOCK_RAW, NETLINK_ROUTE), 10);
}

static void ask_name_server(void)
{
    put(socket(AF_INET, SOCK_DGRAM, 0), 10);
    MUST(connect(10, (const struct sockaddr *)&server, sizeof server) == 0);
}

static void lookups(void)
{
    const int name_server = socket(AF_INET, SOCK_DGRAM, 0);

    server = (struct sockaddr_in){.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    MUST(bind(name_server, (const struct sockaddr *)&server, sizeof server) == 0);
    MUST(getsockname(name_server, (struct sockaddr *)&server, &(socklen_t){sizeof server}) == 0);
    bed_defers(ask_for_routes, NULL, "is a netlink socket; close it between uses");
    bed_defers(ask_name_server, NULL, "is a UDP socket connected to 127.0.0.1:");
    MUST(close(name_server) == 0);
}

static void send_empty_message(void)
{
    int ends[2];

    MUST(socketpair(AF_UNIX, SOCK_DGRAM, 0, ends) == 0 && takes(ends[0], "first") && takes(ends[0], ""));
}

static void sockets(void)
{
    const int listener = listen_on_loopback(&server);
    const int local = socket(AF_UNIX, SOCK_STREAM, 0);
    char text[64];

    MUST(bind(local, (const struct sockaddr *)&local_server, sizeof local_server) == 0 && listen(local, 4) == 0);
    (void)snprintf(text, sizeof text, "is a TCP socket connected to 127.0.0.1:%u,", ntohs(server.sin_port));
    bed_refuses(open_connection, text);
    bed_refuses(open_connection, "descriptor 10 of unit_descriptor");
    bed_refuses(own_socket, "(F_SETOWN)");
    bed_refuses(open_local_connection, "is a Unix socket connected to server,");
    bed_refuses(open_netlink, "is a netlink socket");
    bed_defers(send_empty_message, NULL, "an empty message");
    MUST(close(listener) == 0 && close(local) == 0);
}

/* The test keeps its pipe at 60 and 61. */
static void open_owners_pipe(int number, int flags)
{
    char path[64];

    (void)snprintf(path, sizeof path, "/proc/%d/fd/%d", (int)getppid(), number);
    put(open(path, flags), 10);
}

static void read_from_outside(void)
{
    open_owners_pipe(60, O_RDONLY);
}

static void write_to_outside(void)
{
    open_owners_pipe(61, O_WRONLY);
}

static void open_fifo(void)
{
    put(open("commands", O_RDONLY | O_NONBLOCK), 10);
}

static void write_packets(void)
{
    int ends[2];

    MUST(pipe2(ends, O_DIRECT) == 0 && takes(ends[1], "a") && takes(ends[1], "b") && close(ends[1]) == 0);
}

static void pipes(void)
{
    int ends[2];

    MUST(pipe(ends) == 0);
    put(ends[0], 60);
    put(ends[1], 61);
    bed_refuses(read_from_outside, "is a pipe whose other end is outside the program");
    bed_refuses(write_to_outside, "is a pipe whose other end is outside the program");
    MUST(mkfifo("commands", 0600) == 0);
    put(open("commands", O_RDWR), 62);
    bed_refuses(open_fifo, "/commands whose other end is outside the program, which cannot be saved; start both ends");
    MUST(close(62) == 0);
    bed_refuses(write_packets, "packets");
    MUST(close(60) == 0 && close(61) == 0);
}

static void open_terminal(void)
{
    put(open("/dev/ptmx", O_RDWR | O_NOCTTY), 10);
}

static void open_inotify(void)
{
    put(inotify_init(), 10);
    MUST(inotify_add_watch(10, ".", IN_CREATE) >= 0);
}

static void open_message_queue(void)
{
    char name[32];

    (void)snprintf(name, sizeof name, "cairn-test-%d", (int)getpid());
    put((int)syscall(SYS_mq_open, name, O_RDWR | O_CREAT | O_EXCL, 0600, NULL), 10);
    MUST(syscall(SYS_mq_unlink, name) == 0);
}

static int create_ring(void)
{
    return (int)syscall(SYS_IO_URING_SETUP, 1, (uint64_t[32]){0});
}

static void open_ring(void)
{
    put(create_ring(), 10);
}

static void watch_closed(void)
{
    put(epoll_create1(0), 10);
    put(eventfd(0, 0), 11);
    MUST(epoll_ctl(10, EPOLL_CTL_ADD, 11, &(struct epoll_event){EPOLLIN, {0}}) == 0);
    put(11, 12);
    put(eventfd(0, 0), 11);
}

static void watch_closed_and_open(void)
{
    watch_closed();
    MUST(epoll_ctl(10, EPOLL_CTL_ADD, 11, &(struct epoll_event){EPOLLIN, {0}}) == 0);
}

static void check_not_watched(void)
{
    MUST(epoll_ctl(10, EPOLL_CTL_DEL, 11, NULL) != 0 && errno == ENOENT);
}

static void closed_watches(void)
{
    bed b = {.prepare = watch_closed, .check = check_not_watched};

    bed_expect(&b, bed_save(&b, true), CAIRN_E_STATE, "watches the closed descriptor 11");
    free(b.section);
    bed_refuses(watch_closed_and_open, "watches the closed descriptor 11");
}

static void without_kcmp(void)
{
    bed_imitate_old_kernel();
    closed_watches();
}

static void open_other_process(void)
{
    char path[64];

    (void)snprintf(path, sizeof path, "/proc/%d/stat", (int)getppid());
    put(open(path, O_RDONLY), 10);
}

static void link_temporary_file(void)
{
    put(open(".", O_TMPFILE | O_WRONLY, 0600), 10);
    MUST(linkat(AT_FDCWD, "/proc/self/fd/10", AT_FDCWD, "linked", AT_SYMLINK_FOLLOW) == 0);
}

static void take_lease(void)
{
    make_file("leased", "");
    put(open("leased", O_RDONLY), 10);
    MUST(fcntl(10, F_SETLEASE, F_RDLCK) == 0);
}

/* The second process stands for another rank, because it is left out of the tree. */
static void share_deleted_file(void)
{
    int alive[2];

    put(open("common", O_RDWR | O_CREAT, 0600), 10);
    MUST(unlink("common") == 0 && pipe(alive) == 0);
    if (fork() == 0) {
        _exit(close(alive[1]) != 0 || read(alive[0], &(char){0}, 1) != 0);
    }
}

static void others(void)
{
    int ring = create_ring();

    if (ring >= 0) {
        bed_refuses(open_ring, "is an io_uring,");
    }
    cairn_close(&ring);
    bed_defers(open_terminal, NULL, "whose other end is not open in the program");
    bed_refuses(open_message_queue, "is the POSIX message queue /cairn-test-");
    bed_refuses(open_inotify, "is an inotify instance that watches a file whose path is unknown,");
    closed_watches();
    bed_refuses(open_other_process, "of another program");
    bed_refuses(link_temporary_file, "linked to an unknown name");
    bed_defers(share_deleted_file, NULL, "/common (deleted) that it shares with process ");
    bed_refuses(take_lease, "lease");
}

/* Another rank may rename a file between the scan and its description. That obstacle passes. */
static void moved_after_scan(void)
{
    char path[PATH_MAX];
    cairn_error error;
    fd_scan scan = {0};

    make_file("moving", "1");
    MUST(realpath("moving", path) != NULL);
    const fd_entry entry = {.pid = getpid(), .number = open(path, O_RDONLY), .link = path, .mode = S_IFREG};

    MUST(rename("moving", "moved") == 0);
    CU_ASSERT_EQUAL(cairn_fd_describe_named(&scan, &entry, false, &error), CAIRN_E_AGAIN);
    CU_ASSERT_PTR_NOT_NULL(strstr(error.text, "is no longer at its path"));
    MUST(close(entry.number) == 0);
}

static void open_inputs(void)
{
    put(open("small", O_RDONLY), 10);
    put(open("large", O_RDONLY), 11);
    put(open("output", O_WRONLY | O_CREAT, 0600), 12);
}

static void set_time(const char *path, time_t seconds)
{
    MUST(utimensat(AT_FDCWD, path, (struct timespec[]){{seconds, 0}, {seconds, 0}}, 0) == 0);
}

static void make_large(time_t modified)
{
    (void)unlink("large");
    make_file("large", "");
    MUST(truncate("large", 2 << 20) == 0);
    set_time("large", modified);
}

static void changed_files(void)
{
    bed b = {.prepare = open_inputs};

    make_file("small", "steps 100");
    set_time("small", 1000);
    make_large(1000);
    bed_expect(&b, bed_save(&b, false), CAIRN_OK, NULL);
    make_file("small", "steps 200");
    set_time("small", 1000);
    bed_expect(&b, bed_restore(&b), CAIRN_OK, NULL);
    CU_ASSERT(strstr(b.warnings[CAIRN_DESCRIPTORS_KEPT_INPUT], "/small, which the program has open, has") != NULL);
    MUST(unlink("small") == 0);
    bed_expect(&b, bed_restore(&b), CAIRN_OK, NULL);
    CU_ASSERT(strstr(b.warnings[CAIRN_DESCRIPTORS_KEPT_INPUT], "cannot be opened again") != NULL);
    make_file("small", "steps 100");
    make_file("large", "steps 1000");
    bed_expect(&b, bed_restore(&b), CAIRN_E_MISMATCH, "its size was 2097152 and is 10");
    MUST(unlink("large") == 0);
    bed_expect(&b, bed_restore(&b), CAIRN_E_MISMATCH, "/large, which the program had open on ");
    MUST(mkfifo("large", 0600) == 0);
    bed_expect(&b, bed_restore(&b), CAIRN_E_MISMATCH, "is now another type of file");
    make_large(1001);
    bed_expect(&b, bed_restore(&b), CAIRN_E_MISMATCH, "its modification time differs");
    /* As after an undo: new inodes, and the old contents. */
    make_large(1000);
    MUST(rename("output", "moved") == 0);
    bed_expect(&b, bed_restore(&b), CAIRN_E_MISMATCH, "/output, which the program had open on ");
    make_file("output", "");
    MUST(chmod("output", 0400) == 0);
    bed_expect(&b, bed_restore(&b), CAIRN_E_MISMATCH, "Permission denied");
    MUST(chmod("output", 0600) == 0);
    bed_expect(&b, bed_restore(&b), CAIRN_OK, NULL);

    /* The section begins with the host's name and the id of its boot. */
    b.section[4] ^= 1;
    b.section[4 + b.section[0] + 4] ^= 1;
    bed_expect(&b, bed_restore(&b), CAIRN_E_MISMATCH,
               "/output, which the program has open for writing, is on a local disk");
    MUST(rename("moved", "output") == 0);
    bed_expect(&b, bed_restore(&b), CAIRN_OK, NULL);
    free(b.section);
}

static void take_lock(void)
{
    make_file("locked", "1");
    put(open("locked", O_RDONLY), 10);
    MUST(flock(10, LOCK_SH) == 0);
}

static void check_lock(void)
{
    MUST(access("released", F_OK) == 0 && flock(open("locked", O_RDONLY), LOCK_EX | LOCK_NB) != 0);
}

/* The holder changes the file, and ends only when the restore has opened it. */
static void foreign_lock(void)
{
    bed b = {.prepare = take_lock, .check = check_lock};

    bed_expect(&b, bed_save(&b, false), CAIRN_OK, NULL);
    make_file("locked", "2");
    const int fd = open("locked", O_RDONLY);
    const int openings = inotify_init();

    MUST(flock(fd, LOCK_EX) == 0 && inotify_add_watch(openings, "locked", IN_OPEN) >= 0);
    const pid_t holder = fork();

    if (holder == 0) {
        _exit(read(openings, (char[256]){0}, 256) <= 0 || creat("released", 0600) < 0);
    }
    MUST(close(fd) == 0 && close(openings) == 0);
    bed_expect(&b, bed_restore(&b), CAIRN_OK, NULL);
    CU_ASSERT(bed_succeeds(holder));
    free(b.section);
}

static void open_high_number(void)
{
    put(open("/dev/null", O_RDONLY), 900);
}

static void lower_limit(void)
{
    bed b = {.prepare = open_high_number};

    bed_expect(&b, bed_save(&b, false), CAIRN_OK, NULL);
    MUST(setrlimit(RLIMIT_NOFILE, &(struct rlimit){500, 500}) == 0);
    bed_expect(&b, bed_restore(&b), CAIRN_E_MISMATCH, "the descriptor 900, and the limit of open files");
    free(b.section);
}

UNIT_MAIN("descriptors refused", {"begin", bed_enter}, {"sockets", sockets}, {"the sockets of a lookup", lookups},
          {"pipes", pipes}, {"others", others}, {"moved after the scan", moved_after_scan},
          {"changed files", changed_files}, {"a foreign lock", foreign_lock}, {"a lower limit", lower_limit},
          {"without kcmp", without_kcmp})
