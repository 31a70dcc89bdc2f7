/* The children of `cairn check`. Any of them may hang in the kernel, so none is waited for without
 * a deadline, and none has this process's standard streams. */
#include "command/cli/check/check.h"

#include "command/supervisor/launcher/launcher.h"
#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <math.h>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#define POLL_SECONDS    0.02
#define END_SHARE       0.04 /* of --timeout: for `cairn run` to end its ranks on all hosts */
#define REMOVE_ATTEMPTS 20   /* NFS keeps the files of a killed rank for a moment */

static const int stop_signals[] = {SIGINT, SIGTERM, SIGHUP};
static volatile sig_atomic_t caught;

static void note_signal(int number)
{
    caught = number;
}

void check_catch_signals(void)
{
    const struct sigaction noting = {.sa_handler = note_signal};
    struct sigaction before;

    (void)prctl(PR_SET_CHILD_SUBREAPER, 1); /* so that the orphans of a launch can be found */
    for (size_t i = 0; i < CAIRN_COUNT_OF(stop_signals); i++) {
        if (sigaction(stop_signals[i], NULL, &before) == 0 &&
            (stop_signals[i] != SIGHUP || before.sa_handler != SIG_IGN)) {
            (void)sigaction(stop_signals[i], &noting, NULL);
        }
    }
}

int check_caught_signal(void)
{
    return caught;
}

static bool await_exit(pid_t pid, double deadline, int *wait_status)
{
    while (waitpid(pid, wait_status, WNOHANG) == 0) {
        if (cairn_monotonic() > deadline) {
            return false;
        }
        cairn_sleep(POLL_SECONDS / 4);
    }
    return true;
}

/* ---------------------------------------------------------------- cairn run */

static void build_command(const check *c, const check_run *run, cairn_command *command)
{
    /* These would change what the trials do, or make them write outside their directory. */
    static const cairn_config unwanted[] = {CONFIG_LOCAL,    CONFIG_COPIES, CONFIG_FINAL_SNAPSHOT, CONFIG_FINAL_FROM,
                                            CONFIG_END_TIME, CONFIG_WATCH,  CONFIG_TRACE,          CONFIG_RECORD,
                                            CONFIG_NO_COPY,  CONFIG_PLAN};
    const cairn_run_options *const options = &c->settings->run.run;
    cairn_strings *const words = &command->arguments;

    cairn_command_add(command, CAIRN_ARGV("cairn", "run", "--quiet", "--interval=off", "--grace=0", "--dir", run->dir,
                                          "--launcher", options->launcher->name));
    if (run->ranks > 0) {
        cairn_strings_add(words, "--processes=%u", run->ranks);
    }
    if (options->hostfile != NULL) {
        cairn_strings_add(words, "--hostfile=%s", options->hostfile);
    }
    if (c->maps_by_node || options->launcher_arguments != NULL) {
        cairn_strings_add(words, "--%s-args=%s%s%s", options->launcher->name,
                          c->maps_by_node ? options->launcher->one_per_host : "", c->maps_by_node ? " " : "",
                          options->launcher_arguments != NULL ? options->launcher_arguments : "");
    }
    if (run->container != NULL) {
        cairn_strings_add(words, "--container=%s", run->container);
    }
    cairn_command_add(command, run->arguments);
    for (size_t i = 0; i < CAIRN_COUNT_OF(unwanted); i++) {
        cairn_command_unsetenv(command, cairn_config_name(unwanted[i]));
    }
}

/* The first messages name the cause, and those of a relaunch repeat them. */
static void keep_message(check_run *run, const char *line)
{
    const char *const own = strstr(line, "cairn: run: "); /* a time may precede it */

    line = own != NULL ? own + strlen("cairn: run: ") : line + strspn(line, " \t-");
    /* The run's directory is about to be removed, so advice that names it would mislead. */
    if (line[0] != '\0' && !cairn_starts_with(line, SITE_WARNING) &&
        !cairn_starts_with(line, "the full output is in") && strstr(line, "cairn resume") == NULL &&
        strstr(run->messages, line) == NULL) {
        (void)cairn_text_append(run->messages, sizeof run->messages, "%s%s", run->messages[0] != '\0' ? "\n" : "",
                                line);
    }
}

/* Closes the pipe at its end. `pending` keeps an incomplete line. */
static void read_lines(check_run *run, int *fd, cairn_pack *pending)
{
    char chunk[16384];
    const ssize_t bytes = read(*fd, chunk, sizeof chunk);

    if (bytes == 0 || (bytes < 0 && errno != EINTR)) {
        cairn_close(fd);
    }
    for (ssize_t i = 0; i < bytes; i++) {
        if (chunk[i] != '\n') {
            cairn_pack_bytes(pending, &chunk[i], 1);
            continue;
        }
        const char *const line = cairn_pack_string(pending);

        if (line != NULL && !run->take_line(run, line)) {
            keep_message(run, line);
        }
        pending->bytes = 0;
    }
}

/* Returns whether both pipes have ended. */
static bool read_streams(check_run *run, struct pollfd streams[2])
{
    cairn_pack pending[2] = {{0}};

    while ((streams[0].fd >= 0 || streams[1].fd >= 0) && !run->is_abandoned && caught == 0 &&
           cairn_monotonic() < run->deadline) {
        const int ready = poll(streams, 2, (int)(POLL_SECONDS * 1000));

        for (size_t i = 0; ready > 0 && i < 2; i++) {
            if (streams[i].revents != 0) {
                read_lines(run, &streams[i].fd, &pending[i]);
            }
        }
    }
    free(pending[0].data);
    free(pending[1].data);
    return streams[0].fd < 0 && streams[1].fd < 0;
}

/* Ends what a launch has left on this host, such as a launcher that ignores signals, or its ssh. */
static void kill_descendants(const check *c)
{
    size_t count = 0;
    pid_t *const pids = cairn_descendants(getpid(), &count);

    for (size_t i = 0; i < count; i++) {
        if (pids[i] != c->in_dir.remover && pids[i] != c->on_host.remover) {
            (void)kill(pids[i], SIGKILL);
        }
    }
    free(pids);
}

static void watch(const check *c, check_run *run, struct pollfd streams[2])
{
    int wait_status = 0;

    if (read_streams(run, streams) && await_exit(run->pid, run->deadline, &wait_status)) {
        run->exit_status = WIFEXITED(wait_status) ? WEXITSTATUS(wait_status) : 128 + WTERMSIG(wait_status);
        return;
    }
    (void)kill(run->pid, SIGTERM);
    if (!await_exit(run->pid, cairn_monotonic() + END_SHARE * c->settings->timeout, &wait_status)) {
        kill_descendants(c);
        (void)kill(-run->pid, SIGKILL);
    }
    kill_descendants(c);
}

/* If this process is killed, the remover must wait for the end of `cairn run`. */
static cairn_child_fd share_socket(const check_scratch *scratch)
{
    return scratch->remover != 0 ? (cairn_child_fd){scratch->socket, scratch->socket} : (cairn_child_fd){0};
}

void check_launch(const check *c, check_run *run)
{
    cairn_command command = {0};
    int out[2] = {-1, -1};
    int err[2] = {-1, -1};
    cairn_error error = {.text = "out of memory or descriptors"};

    run->exit_status = -1;
    build_command(c, run, &command);
    bool has_started = !command.arguments.has_failed && !command.environment.has_failed && pipe2(out, O_CLOEXEC) == 0 &&
                       pipe2(err, O_CLOEXEC) == 0;
    const cairn_child child = {.program = "/proc/self/exe",
                               .argv = (const char *const *)command.arguments.items,
                               .env = (const char *const *)command.environment.items,
                               .fds = {{STDIN_FILENO, CAIRN_CHILD_NULL},
                                       {STDOUT_FILENO, out[1]},
                                       {STDERR_FILENO, err[1]},
                                       share_socket(&c->on_host),
                                       share_socket(&c->in_dir)},
                               .new_group = true,
                               .death_signal = SIGTERM};

    has_started = has_started && cairn_child_start(&child, &run->pid, &error) == CAIRN_OK;
    struct pollfd streams[] = {{.fd = out[0], .events = POLLIN}, {.fd = err[0], .events = POLLIN}};

    cairn_close(&out[1]);
    cairn_close(&err[1]);
    if (has_started) {
        watch(c, run, streams);
    } else {
        run->exit_status = CAIRN_EXIT_FAILURE;
        keep_message(run, error.text);
    }
    cairn_close(&streams[0].fd);
    cairn_close(&streams[1].fd);
    cairn_command_free(&command);
}

/* ---------------------------------------------------------------- files */

/* A child that outlives Ctrl-C, and does not keep the reader of a pipeline waiting. */
static pid_t fork_detached(void)
{
    const pid_t pid = cairn_fork(0);

    if (pid == 0) {
        int null = open("/dev/null", O_RDWR);

        (void)setsid();
        for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) {
            (void)dup2(null, fd);
        }
        cairn_close(&null);
        for (size_t i = 0; i < CAIRN_COUNT_OF(stop_signals); i++) {
            (void)signal(stop_signals[i], SIG_IGN);
        }
    }
    return pid;
}

bool check_file_responds(const char *path, double deadline)
{
    const pid_t pid = fork_detached();

    if (pid == 0) {
        (void)cairn_hostfile_check(path, NULL);
        _exit(0);
    }
    if (pid < 0 || await_exit(pid, deadline, NULL)) {
        return true;
    }
    (void)kill(pid, SIGKILL);
    return false;
}

/* What the remover sends once it has tried to create the directory. */
typedef struct creation {
    char path[CAIRN_PATH_BYTES];
    cairn_error error;
} creation;

static void create(creation *result, const char *wanted, const char *name)
{
    char parent[CAIRN_PATH_BYTES];

    (void)cairn_path_format(parent, NULL, "%s", wanted);
    while (mkdir(cairn_path_join(result->path, parent, name), 0700) != 0) {
        if (errno != ENOENT || strlen(parent) <= 1) {
            (void)cairn_fail_errno(&result->error, errno, parent, "cannot be written");
            return;
        }
        (void)cairn_path_parent(parent, parent);
    }
}

/* The parent sends a byte when it is done. If it dies, the socket ends with its last launch. */
static _Noreturn void create_and_remove(int socket, const char *parent, const char *name)
{
    creation result = {0};
    char byte;

    create(&result, parent, name);
    (void)send(socket, &result, sizeof result, MSG_NOSIGNAL);
    if (result.error.status != CAIRN_OK) {
        _exit(0);
    }
    (void)cairn_read_all(socket, &byte, 1);
    for (int i = 0; i < REMOVE_ATTEMPTS; i++) {
        if (cairn_remove_tree(result.path, NULL) == CAIRN_OK) {
            _exit(0);
        }
        cairn_sleep(0.25);
    }
    _exit(1);
}

cairn_status check_scratch_create(check_scratch *scratch, const char *parent, double deadline, cairn_error *error)
{
    const double seconds = deadline - cairn_monotonic();
    creation result;
    uint64_t id = 0;
    char name[40];
    int ends[2];

    if (cairn_random(&id, sizeof id, error) != CAIRN_OK) {
        return CAIRN_E_IO;
    }
    (void)snprintf(name, sizeof name, "cairn-check-%012" PRIx64, id >> 16);
    (void)cairn_path_join(scratch->path, parent, name);
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) != 0) {
        return cairn_fail_errno(error, errno, parent, "create a socket");
    }
    const pid_t pid = fork_detached();

    if (pid == 0) {
        cairn_close(&ends[0]);
        create_and_remove(ends[1], parent, name);
    }
    cairn_close(&ends[1]);
    if (pid < 0) {
        cairn_close(&ends[0]);
        return cairn_fail_errno(error, errno, parent, "start a process");
    }
    scratch->remover = pid;
    scratch->socket = ends[0];
    if (poll(&(struct pollfd){.fd = ends[0], .events = POLLIN}, 1, cairn_ms_until(deadline)) != 1 ||
        recv(ends[0], &result, sizeof result, 0) != (ssize_t)sizeof result) {
        return cairn_fail(error, CAIRN_E_TIMEOUT, "%s: the file system has not answered in %.0f s", parent,
                          ceil(seconds));
    }
    memcpy(scratch->path, result.path, sizeof result.path);
    *error = result.error;
    return result.error.status;
}

bool check_scratch_remove(check_scratch *scratch, double deadline)
{
    int wait_status = 0;

    if (scratch->remover == 0) {
        return true;
    }
    (void)send(scratch->socket, "", 1, MSG_NOSIGNAL);
    cairn_close(&scratch->socket);
    return await_exit(scratch->remover, deadline, &wait_status) && wait_status == 0;
}
