/* cairn lab partition: hosts simulated on this machine, with a job on them.
 *
 * A host has its own network, name, processes and /dev/shm. All are created from within one more, the
 * hub, which holds the bridge between them, mpirun and the drill. The drill is the hub's first process:
 * when it or its parent ends, the kernel ends all others, and their networks go with them. A process
 * that outlives them all removes the files. */
#define _GNU_SOURCE 1 // NOLINT(bugprone-reserved-identifier): unshare
#include "extras/tables/cli/lab/lab.h"

#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { SERVES_WITHIN = 60, ENDS_WITHIN = 20, HUB = 1, FIRST = 10 }; /* HUB, FIRST: last parts of addresses */

/* --- Commands --- */

static bool run(const char *const *argv)
{
    cairn_error error;
    pid_t child;

    if (cairn_child_start(&(cairn_child){.argv = argv}, &child, &error) != CAIRN_OK) {
        fprintf(stderr, "cairn: lab: %s\n", error.text);
        return false;
    }
    return cairn_child_wait_reported(child, argv[0]) == 0;
}

/* In the network of the host whose first process is pid; 0: here. */
static bool run_in(pid_t pid, const char *command)
{
    char target[16];

    (void)snprintf(target, sizeof target, "%d", (int)pid);
    return pid == 0 ? run(CAIRN_ARGV("/bin/sh", "-c", command))
                    : run(CAIRN_ARGV("nsenter", "--net", "--target", target, "/bin/sh", "-c", command));
}

static bool passes(const lab_plan *plan, unsigned from, unsigned to)
{
    unsigned a = plan->side_of[from], b = plan->side_of[to];

    return a == b || (plan->one_way && !(a == 1 && b == 0));
}

bool lab_cut(const lab_plan *plan)
{
    bool good = true;

    if (plan->cut != NULL) {
        return run_in(0, plan->cut);
    }
    for (unsigned to = 0; to < plan->ranks; to++) {
        for (unsigned from = 0; from < plan->ranks && good; from++) {
            char command[120];

            (void)snprintf(command, sizeof command, "iptables -A INPUT -s 10.79.0.%u -j DROP", FIRST + from);
            good = passes(plan, from, to) || run_in(plan->hosts[to], command);
        }
    }
    return good;
}

bool lab_heal(const lab_plan *plan)
{
    bool good = true;

    if (plan->heal != NULL) {
        return run_in(0, plan->heal);
    }
    for (unsigned i = 0; i < plan->ranks; i++) {
        good = run_in(plan->hosts[i], "iptables -F INPUT") && good;
    }
    return good;
}

/* --- Hosts --- */

#define NAMESPACES (CLONE_NEWNET | CLONE_NEWUTS | CLONE_NEWNS | CLONE_NEWPID)

/* Sets up new namespaces. */
static bool settle(const char *name)
{
    return sethostname(name, strlen(name)) == 0 && mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0 &&
           mount("proc", "/proc", "proc", 0, NULL) == 0 && mount("tmpfs", "/dev/shm", "tmpfs", 0, NULL) == 0;
}

/* The first process of a host writes 0 to `report` when it is ready, and then reaps orphans. */
static _Noreturn void be_host(const char *name, int report)
{
    if (!settle(name)) {
        perror("cairn: lab: a host");
        _exit(1);
    }
    (void)!write(report, &(pid_t){0}, sizeof(pid_t));
    for (;;) {
        if (waitpid(-1, NULL, 0) < 0) {
            cairn_sleep(0.1);
        }
    }
}

/* Returns the host's first process, or 0. Only its parent knows its id in the hub, and reports that. */
static pid_t make_host(const char *name)
{
    pid_t reports[2]; /* in either order */
    int ends[2];

    if (pipe2(ends, O_CLOEXEC) != 0) {
        return 0;
    }
    if (cairn_fork(SIGKILL) == 0) {
        const pid_t first = unshare(NAMESPACES) == 0 ? cairn_fork(SIGKILL) : -1;

        if (first == 0) {
            be_host(name, ends[1]);
        }
        if (first < 0 || !cairn_write_all(ends[1], &first, sizeof first) || close(ends[1]) != 0) {
            perror("cairn: lab: a host");
            _exit(1);
        }
        _exit(cairn_child_wait(first));
    }
    (void)close(ends[1]);
    const bool ready = cairn_read_all(ends[0], reports, sizeof reports) == sizeof reports;

    (void)close(ends[0]);
    return ready ? reports[0] + reports[1] : 0;
}

/* After a long partition TCP would wait for seconds before it retransmits. With a shorter timeout it
 * must try more often before it gives up a connection. Linux has this setting from 6.15 on. */
static bool limit_retransmission_timeout(const lab_plan *plan, pid_t host)
{
    const double tries = 255; /* the maximum */
    double pause = plan->seconds * 2000 / tries;
    char command[200];

    (void)snprintf(command, sizeof command,
                   "cd /proc/sys/net/ipv4 && { [ ! -e tcp_rto_max_ms ] || "
                   "{ echo %.0f >tcp_rto_max_ms && echo %.0f >tcp_retries2; }; }",
                   pause > 1000 ? pause : 1000, tries);
    return run_in(host, command);
}

static bool make_network(lab_plan *plan)
{
    char command[400];

    (void)snprintf(command, sizeof command,
                   "ip link set lo up && ip link add name bridge0 type bridge && "
                   "ip address add 10.79.0.%d/24 dev bridge0 && ip link set bridge0 up",
                   HUB);
    if (!run_in(0, command)) {
        return false;
    }
    for (unsigned i = 0; i < plan->ranks; i++) {
        char name[16];

        (void)snprintf(name, sizeof name, "lab%u", i);
        plan->hosts[i] = make_host(name);
        (void)snprintf(command, sizeof command,
                       "ip link add to-%s type veth peer name net netns %d && ip link set to-%s master bridge0 up",
                       name, (int)plan->hosts[i], name);
        if (plan->hosts[i] == 0 || !run_in(0, command)) {
            return false;
        }
        (void)snprintf(command, sizeof command,
                       "ip link set lo up && ip address add 10.79.0.%u/24 dev net && ip link set net up", FIRST + i);
        if (!run_in(plan->hosts[i], command) || !limit_retransmission_timeout(plan, plan->hosts[i])) {
            return false;
        }
    }
    return true;
}

/* --- The job --- */

/* How mpirun starts a daemon on a host, in place of ssh; and the list of hosts. */
static bool write_files(const lab_plan *plan)
{
    char path[CAIRN_PATH_BYTES];
    FILE *enter, *hosts;
    bool good;

    enter = fopen(cairn_path_join(path, plan->scratch, "enter"), "we");
    (void)chmod(path, 0700);
    hosts = fopen(cairn_path_join(path, plan->scratch, "hosts"), "we");
    if (enter == NULL || hosts == NULL) {
        return false;
    }
    fprintf(enter, "#!/bin/sh\n[ \"$1\" != -x ] || shift\ncase $1 in\n");
    for (unsigned i = 0; i < plan->ranks; i++) {
        fprintf(enter, "10.79.0.%u) pid=%d ;;\n", FIRST + i, (int)plan->hosts[i]);
        fprintf(hosts, "10.79.0.%u slots=1\n", FIRST + i);
    }
    fprintf(enter,
            "esac\nshift\nexport TMPDIR='%s'\n"
            "exec nsenter --net --uts --mount --pid --target \"$pid\" --wd=\"$PWD\" -- sh -c \"$*\"\n",
            plan->scratch);
    good = fclose(enter) == 0;
    return fclose(hosts) == 0 && good;
}

/* Returns 0 if it cannot be started. `log` gets its output. */
static pid_t start_job(const lab_plan *plan, const char *log)
{
    char path[CAIRN_PATH_BYTES], ranks[16];
    const int output = open(log, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    pid_t job = 0;

    (void)setenv("OMPI_MCA_plm_rsh_agent", cairn_path_join(path, plan->scratch, "enter"), 1);
    (void)setenv("PRTE_MCA_plm_ssh_agent", path, 1);
    (void)setenv("HYDRA_LAUNCHER_EXEC", path, 1);
    (void)setenv("TMPDIR", plan->scratch, 1); /* Open MPI leaves directories there when it is killed */
    (void)snprintf(ranks, sizeof ranks, "%u", plan->ranks);
    /* All hosts and clients share this machine, so a leader is often late. Each new leader gives all
     * leases their full time again, and many elections would keep a dead primary in its place. */
    cairn_config_set_default(CONFIG_ELECTION, "1.0");
    if (output >= 0) {
        const cairn_child child = {.argv = CAIRN_ARGV(plan->self, "run", "--quiet", "--dir", plan->dir, "-n", ranks,
                                                      "--hostfile", cairn_path_join(path, plan->scratch, "hosts"), "--",
                                                      "coord", "--quiet"),
                                   .fds = {{STDOUT_FILENO, output}, {STDERR_FILENO, output}}};

        (void)cairn_child_start(&child, &job, NULL);
        (void)close(output);
    }
    return job;
}

bool lab_link_sides(const lab_plan *plan)
{
    bool good = true;

    for (unsigned i = 0; i < plan->ranks && good; i++) {
        char dir[CAIRN_PATH_BYTES], link[CAIRN_PATH_BYTES], target[CAIRN_PATH_BYTES];

        (void)cairn_rundir_numbered(link, lab_side_dir(dir, plan, plan->side_of[i]), RUNDIR_SOCKET, i, NULL);
        (void)cairn_rundir_numbered(target, plan->dir, RUNDIR_SOCKET, i, NULL);
        good = (mkdir(dir, 0700) == 0 || errno == EEXIST) && symlink(target, link) == 0;
    }
    return good;
}

static bool wait_for_job(const lab_plan *plan, pid_t job)
{
    for (double end = cairn_monotonic() + SERVES_WITHIN; cairn_monotonic() < end && waitpid(job, NULL, WNOHANG) == 0;) {
        if (lab_kv(plan, 0, NULL, CAIRN_ARGV("--timeout", "1", "put", "lab/begins", "1")) == 0) {
            return true;
        }
        cairn_sleep(0.1);
    }
    return false;
}

static int drill_on_job(lab_plan *plan, int (*drill)(lab_plan *plan))
{
    char log[CAIRN_PATH_BYTES];
    const pid_t job = start_job(plan, cairn_path_join(log, plan->scratch, "output"));
    int status;

    if (job == 0 || !wait_for_job(plan, job)) {
        fprintf(stderr, "cairn: lab: the job does not start:\n");
        (void)run(CAIRN_ARGV("/bin/sh", "-c", "tail -n 20 \"$0\" >&2", log));
        return CAIRN_EXIT_FAILURE;
    }
    status = drill(plan);
    (void)lab_kv(plan, 0, NULL, CAIRN_ARGV("put", "coord/stop", "now"));
    for (double end = cairn_monotonic() + ENDS_WITHIN; cairn_monotonic() < end && waitpid(job, NULL, WNOHANG) == 0;) {
        cairn_sleep(0.02);
    }
    return status;
}

/* --- Around all of it --- */

void lab_sweep(const char *scratch)
{
    for (int tries = 0; tries < 50 && cairn_remove_tree(scratch, NULL) != CAIRN_OK; tries++) {
        cairn_sleep(0.1); /* a process still writes there */
    }
}

bool lab_leave_sweeper(const char *scratch)
{
    int ends[2];
    pid_t sweeper = pipe2(ends, O_CLOEXEC) == 0 ? cairn_fork(0) : -1;

    if (sweeper == 0) {
        char nothing;

        (void)setsid();
        (void)signal(SIGINT, SIG_IGN);
        (void)signal(SIGTERM, SIG_IGN);
        (void)close(ends[1]);
        while (read(ends[0], &nothing, 1) < 0 && errno == EINTR) {
        }
        lab_sweep(scratch);
        _exit(0);
    }
    return sweeper > 0 && close(ends[0]) == 0; /* the other end is open for as long as this process lives */
}

static _Noreturn void be_hub(lab_plan *plan, int (*drill)(lab_plan *plan))
{
    int status = CAIRN_EXIT_FAILURE;

    if (!settle("lab") || !make_network(plan) || !write_files(plan) || !lab_link_sides(plan)) {
        fprintf(stderr, "cairn: lab: cannot set up network namespaces for the hosts\n");
    } else {
        status = drill_on_job(plan, drill);
    }
    (void)fflush(stdout);
    _exit(status);
}

int lab_on_hosts(lab_plan *plan, int (*drill)(lab_plan *plan))
{
    char dir[CAIRN_PATH_BYTES];
    pid_t hub;

    if (geteuid() != 0) {
        fprintf(stderr, "cairn: lab: only root can simulate hosts. For a running job, give --dir, --cut and --heal\n");
        return CAIRN_EXIT_CANNOT_WRITE;
    }
    plan->dir = cairn_path_join(dir, plan->scratch, "D");
    if (unshare(NAMESPACES) != 0) {
        fprintf(stderr, "cairn: lab: cannot set up network namespaces for the hosts: %s\n", strerror(errno));
        return CAIRN_EXIT_CANNOT_WRITE;
    }
    hub = cairn_fork(SIGKILL);
    if (hub == 0) {
        be_hub(plan, drill);
    }
    const int status = hub > 0 ? cairn_child_wait(hub) : -1;

    return status >= 0 && status < 128 ? status : CAIRN_EXIT_FAILURE;
}
