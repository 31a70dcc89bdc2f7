/* The proxy's first packet has the numbers of its descriptors. Attached are those descriptors, and
 * then a file with one task. The holder replies with 0 once the rank runs. Each later packet is an
 * int: a signal for the rank, or the rank's wait status for the proxy. */
#include "transparent/task/holder.h"

#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/file.h"
#include "foundation/os/host/passing.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/signalfd.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#define NAME_BYTES 64
#define BACKLOG    8
#define OF_STEP    "SLINGSHOT_"

/* An abstract address needs no file, and ends with its process. */
static socklen_t address_of(const char *name, struct sockaddr_un *address)
{
    const size_t length = strnlen(name, NAME_BYTES);

    *address = (struct sockaddr_un){.sun_family = AF_UNIX};
    memcpy(address->sun_path + 1, name, length);
    return (socklen_t)(offsetof(struct sockaddr_un, sun_path) + 1 + length);
}

/* Any user of the host can reach such an address. */
static bool is_own_user(int connection)
{
    struct ucred peer;

    return getsockopt(connection, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer}) == 0 &&
           peer.uid == geteuid();
}

static bool send_number(int connection, int number)
{
    return send(connection, &number, sizeof number, MSG_NOSIGNAL) == (ssize_t)sizeof number;
}

static bool receive_number(int connection, int *number)
{
    return recv(connection, number, sizeof *number, 0) == (ssize_t)sizeof *number;
}

/* Waits for input on one of two descriptors, and returns whether the first has any. */
static bool awaits_first(int first, int second)
{
    struct pollfd fds[] = {{.fd = first, .events = POLLIN}, {.fd = second, .events = POLLIN}};

    while (poll(fds, CAIRN_COUNT_OF(fds), -1) < 0 && errno == EINTR) {
    }
    return fds[0].revents != 0;
}

static int take_signal(int signals)
{
    struct signalfd_siginfo info;

    return read(signals, &info, sizeof info) == (ssize_t)sizeof info ? (int)info.ssi_signo : 0;
}

/* ---------------------------------------------------------------- the holder */

int holder_listen(cairn_step_task *task)
{
    char name[NAME_BYTES];
    struct sockaddr_un address;
    int listener = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);

    (void)snprintf(name, sizeof name, CAIRN_TASK_TOOL "-%d-%llu", (int)getpid(), (unsigned long long)cairn_wall_ms());
    const socklen_t length = address_of(name, &address);

    if (bind(listener, (const struct sockaddr *)&address, length) != 0 || listen(listener, BACKLOG) != 0) {
        cairn_close(&listener);
    }
    cairn_task_add(task, TASK_HOLDER, "%s", name); /* if it is not there, the proxy says so */
    return listener;
}

static bool adopt_settings(const cairn_step_task *request)
{
    const char *const workdir = cairn_task_get(request, TASK_WORKDIR);

    (void)umask((mode_t)cairn_leading_u64(cairn_task_get(request, TASK_UMASK), 022));
    for (size_t i = 0; i < request->count; i++) {
        if (request->items[i][0] == TASK_LIMIT) {
            cairn_task_set_limit(request->items[i] + 1);
        }
    }
    return workdir == NULL || chdir(workdir) == 0;
}

/* Slurm gives each job step a virtual network of its own on Slingshot. The rank gets that of this
 * step. The carrier has another one, and none at all on the host of its mpirun. */
static void list_variables(const cairn_step_task *request, cairn_strings *environment)
{
    cairn_strings_add(environment, "*");
    for (size_t i = 0; i < request->count; i++) {
        if (request->items[i][0] == TASK_VARIABLE && !cairn_starts_with(request->items[i] + 1, OF_STEP)) {
            cairn_strings_add(environment, "%s", request->items[i] + 1);
        }
    }
    for (char **at = environ; *at != NULL; at++) {
        if (cairn_starts_with(*at, OF_STEP)) {
            cairn_strings_add(environment, "%s", *at);
        }
    }
}

/* Returns the rank's pid, or 0. */
static pid_t start_task(int file, cairn_child *child)
{
    char path[CAIRN_PATH_BYTES];
    cairn_step_task request = {0};
    cairn_strings arguments = {0};
    cairn_strings environment = {0};
    pid_t pid = 0;
    const cairn_status status =
        cairn_task_read(cairn_proc_path(path, getpid(), "fd/%d", file), 0, &request, NULL, NULL);

    list_variables(&request, &environment);
    cairn_task_list(&request, TASK_ARGUMENT, &arguments);
    child->argv = (const char *const *)arguments.items;
    child->env = (const char *const *)environment.items;
    child->program = cairn_task_get(&request, TASK_FOUND);
    if (status == CAIRN_OK && !arguments.has_failed && !environment.has_failed && adopt_settings(&request)) {
        (void)cairn_child_start(child, &pid, NULL);
    }
    cairn_strings_free(&request);
    cairn_strings_free(&arguments);
    cairn_strings_free(&environment);
    return pid;
}

static pid_t start_rank(int connection)
{
    int numbers[CAIRN_CHILD_FDS];
    int fds[CAIRN_CHILD_FDS + 1];
    struct msghdr message = CAIRN_PASS_MESSAGE(numbers, sizeof numbers, CAIRN_PASS_FDS(CAIRN_CHILD_FDS + 1));
    const ssize_t bytes = recvmsg(connection, &message, MSG_CMSG_CLOEXEC);
    const size_t count = bytes > 0 ? cairn_pass_take(&message, fds, CAIRN_COUNT_OF(fds)) : 0;
    cairn_child child = {.close_others = true, .new_group = true, .default_signals = true, .death_signal = SIGKILL};

    if (count == 0 || (size_t)bytes != (count - 1) * sizeof *numbers) {
        return 0;
    }
    for (size_t i = 0; i + 1 < count; i++) {
        child.fds[i] = (cairn_child_fd){.child = numbers[i], .parent = fds[i]};
    }
    const pid_t pid = start_task(fds[count - 1], &child);

    for (size_t i = 0; i < count; i++) {
        cairn_close(&fds[i]);
    }
    return pid;
}

/* In a process of its own, so that the next launch need not wait for the end of this rank. */
static void serve_proxy(int connection)
{
    sigset_t child_ended;
    int status = 0;

    (void)signal(SIGCHLD, SIG_DFL);
    (void)sigemptyset(&child_ended);
    (void)sigaddset(&child_ended, SIGCHLD);
    (void)sigprocmask(SIG_BLOCK, &child_ended, NULL);
    const int signals = signalfd(-1, &child_ended, SFD_CLOEXEC);
    const pid_t pid = signals >= 0 ? start_rank(connection) : 0;

    if (pid == 0) {
        return;
    }
    (void)send_number(connection, 0);
    while (waitpid(pid, &status, WNOHANG) == 0) {
        int number = 0;

        if (awaits_first(signals, connection)) {
            (void)take_signal(signals);
        } else if (receive_number(connection, &number)) {
            (void)kill(pid, number);
        } else {
            (void)kill(-pid, SIGKILL);
            cairn_close(&connection);
        }
    }
    (void)send_number(connection, status);
}

static void reap(int number)
{
    const int saved = errno;

    (void)number;
    while (waitpid(-1, NULL, WNOHANG) > 0) {
    }
    errno = saved;
}

int holder_serve(int listener)
{
    uint8_t exit_status = 0;

    /* A rank's processor time is booked only if each of its ancestors is waited for. */
    (void)sigaction(SIGCHLD, &(struct sigaction){.sa_handler = reap, .sa_flags = SA_RESTART}, NULL);
    for (;;) {
        if (awaits_first(STDIN_FILENO, listener)) {
            if (cairn_read_all(STDIN_FILENO, &exit_status, 1) <= 0) {
                break;
            }
            continue;
        }
        int connection = accept4(listener, NULL, NULL, SOCK_CLOEXEC);

        if (is_own_user(connection) && cairn_fork(SIGKILL) == 0) {
            cairn_close(&listener);
            serve_proxy(connection);
            _exit(0);
        }
        cairn_close(&connection);
    }
    cairn_close(&listener);
    while (wait(NULL) > 0) { /* srun may end before the last snapshot of a job does */
    }
    return exit_status;
}

/* ---------------------------------------------------------------- the proxy */

/* The script's `ulimit` is for the program, and not for its companion. But Slurm tells the step's
 * memory limit by RLIMIT_RSS. */
static void describe(cairn_step_task *request, const char *program, char *const *command)
{
    char path[CAIRN_PATH_BYTES];
    const mode_t mask = umask(0);
    struct rlimit limit;

    (void)umask(mask);
    cairn_task_add(request, TASK_UMASK, "%u", mask);
    if (getcwd(path, sizeof path) != NULL) {
        cairn_task_add(request, TASK_WORKDIR, "%s", path);
    }
    cairn_task_add(request, TASK_FOUND, "%s", program);
    for (unsigned i = 0; i < RLIMIT_NLIMITS; i++) {
        if (i != RLIMIT_RSS && getrlimit(i, &limit) == 0) {
            cairn_task_add(request, TASK_LIMIT, "%u=%llu", i, (unsigned long long)limit.rlim_cur);
        }
    }
    for (char *const *at = command; *at != NULL; at++) {
        cairn_task_add(request, TASK_ARGUMENT, "%s", *at);
    }
    for (char **at = environ; *at != NULL; at++) {
        cairn_task_add(request, TASK_VARIABLE, "%s", *at);
    }
}

/* Returns a file with the request, or -1. */
static int write_request(const char *program, char *const *command)
{
    cairn_step_task request = {0};
    cairn_pack pack = {0};
    int file = memfd_create(CAIRN_TASK_TOOL, MFD_CLOEXEC);

    describe(&request, program, command);
    cairn_tasks_pack(&pack, &request, 1);
    if (!cairn_pack_ok(&pack) || !cairn_write_all(file, pack.data, pack.bytes)) {
        cairn_close(&file);
    }
    free(pack.data);
    cairn_strings_free(&request);
    return file;
}

/* The standard streams, and the launcher's connection to the rank if it has one. */
static size_t list_descriptors(int fds[CAIRN_CHILD_FDS])
{
    const int wanted[] = {STDIN_FILENO, STDOUT_FILENO, STDERR_FILENO, (int)cairn_leading_i64(getenv("PMI_FD"), -1)};
    size_t count = 0;

    for (size_t i = 0; i < CAIRN_COUNT_OF(wanted); i++) {
        if (fcntl(wanted[i], F_GETFD) == 0) {
            fds[count++] = wanted[i];
        }
    }
    return count;
}

static bool request_start(int connection, const char *program, char *const *command)
{
    int fds[CAIRN_CHILD_FDS + 1];
    const size_t count = list_descriptors(fds);
    struct msghdr message = CAIRN_PASS_MESSAGE(fds, count * sizeof *fds, CAIRN_PASS_FDS(CAIRN_CHILD_FDS + 1));

    fds[count] = write_request(program, command);
    const bool is_sent = sendmsg(connection, cairn_pass_attach(&message, fds, count + 1), MSG_NOSIGNAL) > 0;

    cairn_close(&fds[count]);
    return is_sent && receive_number(connection, &(int){0});
}

static _Noreturn void end_as(int status)
{
    sigset_t only;

    if (WIFSIGNALED(status)) {
        (void)prctl(PR_SET_DUMPABLE, 0); /* the core file is the rank's */
        (void)signal(WTERMSIG(status), SIG_DFL);
        (void)sigemptyset(&only);
        (void)sigaddset(&only, WTERMSIG(status));
        (void)sigprocmask(SIG_UNBLOCK, &only, NULL);
        (void)raise(WTERMSIG(status));
    }
    exit(WIFEXITED(status) ? WEXITSTATUS(status) : CAIRN_EXIT_FAILURE);
}

static _Noreturn void follow_rank(int connection, int signals)
{
    int status = 0;

    while (!awaits_first(connection, signals)) {
        (void)send_number(connection, take_signal(signals));
    }
    end_as(receive_number(connection, &status) ? status : W_EXITCODE(0, SIGKILL));
}

void holder_enter(const cairn_step_task *task, const char *program, char *const *command)
{
    struct sockaddr_un address;
    const socklen_t length = address_of(cairn_task_get(task, TASK_HOLDER), &address);
    sigset_t all;
    sigset_t before;

    (void)sigfillset(&all);
    (void)sigprocmask(SIG_BLOCK, &all, &before);
    int signals = signalfd(-1, &all, SFD_CLOEXEC);
    int connection = signals >= 0 ? socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0) : -1;
    const bool is_connected = connect(connection, (const struct sockaddr *)&address, length) == 0;

    if (is_connected && is_own_user(connection) && request_start(connection, program, command)) {
        follow_rank(connection, signals);
    }
    cairn_close(&connection);
    cairn_close(&signals);
    (void)sigprocmask(SIG_SETMASK, &before, NULL);
}
