/* Programs whose descriptors refer to processes. */
#include "../subject/subject.h"

#include <poll.h>
#include <pty.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <termios.h>

#define PIDFD_OPEN        434
#define PIDFD_SEND_SIGNAL 424

static void await_byte(int fd)
{
    char byte = 0;

    CHECK(read(fd, &byte, 1) == 1);
}

static pid_t peer_of(int fd)
{
    struct ucred peer;

    CHECK(getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer}) == 0);
    return peer.pid;
}

static void case_peers(void)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    socklen_t bytes = sizeof address;
    const int listener = socket(AF_UNIX, SOCK_STREAM, 0);

    CHECK(bind(listener, (struct sockaddr *)&address, sizeof(sa_family_t)) == 0 && listen(listener, 1) == 0);
    CHECK(getsockname(listener, (struct sockaddr *)&address, &bytes) == 0);
    const pid_t child = fork();
    if (child == 0) {
        for (int i = 0; i < 2; i++) {
            const int client = socket(AF_UNIX, SOCK_STREAM, 0);

            CHECK(connect(client, (struct sockaddr *)&address, bytes) == 0);
            await_byte(client);
            CHECK(peer_of(client) == getppid());
        }
        _exit(0);
    }
    const int first = accept(listener, NULL, NULL);
    gate();
    CHECK(peer_of(first) == child && write(first, "x", 1) == 1);
    const int second = accept(listener, NULL, NULL);
    CHECK(peer_of(second) == child && write(second, "x", 1) == 1 && reap(child) == 0);
}

/* A session whose foreground group is not its leader's. */
static void case_terminal(void)
{
    int master = -1;
    const pid_t leader = forkpty(&master, NULL, NULL, NULL);

    if (leader == 0) {
        const pid_t job = fork();

        if (job == 0) {
            _exit(pause());
        }
        CHECK(setpgid(job, job) == 0 && signal(SIGTTOU, SIG_IGN) != SIG_ERR && tcsetpgrp(STDIN_FILENO, job) == 0);
        CHECK(open("/dev/tty", O_RDWR) >= 0 && write(STDOUT_FILENO, "x", 1) == 1);
        CHECK(reap(job) == SIGINT && open("/dev/tty", O_RDWR) >= 0);
        _exit(0);
    }
    await_byte(master);
    gate();
    CHECK(write(master, "\3", 1) == 1 && reap(leader) == 0);
}

static int start_child(bool stays, pid_t *pid)
{
    *pid = fork();
    while (*pid == 0 && stays) {
        (void)pause();
    }
    if (*pid == 0) {
        _exit(7);
    }
    return (int)syscall(PIDFD_OPEN, *pid, 0);
}

static bool has_ended(int pidfd, int ms)
{
    return poll(&(struct pollfd){.fd = pidfd, .events = POLLIN}, 1, ms) == 1;
}

static void case_pidfds(void)
{
    pid_t pids[2];
    const int running = start_child(true, &pids[0]);
    const int zombie = start_child(false, &pids[1]);

    if (running < 0 && errno == ENOSYS) {
        gate();
        CHECK(kill(pids[0], SIGKILL) == 0 && reap(pids[0]) == SIGKILL);
        return;
    }
    CHECK(has_ended(zombie, -1));
    gate();
    CHECK(has_ended(zombie, 0) && syscall(PIDFD_SEND_SIGNAL, zombie, 0, NULL, 0) == 0);
    CHECK(WEXITSTATUS(reap(pids[1])) == 7 && syscall(PIDFD_SEND_SIGNAL, zombie, 0, NULL, 0) == -1);
    CHECK(!has_ended(running, 0) && kill(pids[0], SIGTERM) == 0 && has_ended(running, -1) && reap(pids[0]) == SIGTERM);
}

int main(int argc, char **argv)
{
    static const struct {
        const char *name;
        void (*run)(void);
    } cases[] = {{"peers", case_peers}, {"terminal", case_terminal}, {"pidfds", case_pidfds}};

    for (size_t i = 0; argc == 2 && i < sizeof cases / sizeof *cases; i++) {
        if (strcmp(argv[1], cases[i].name) == 0) {
            cases[i].run();
            return 0;
        }
    }
    return 2;
}
