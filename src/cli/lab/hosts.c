/* cairn lab partition: hosts on this machine, with a job on them.
 *
 * A host has a network, a name, processes and a /dev/shm of its own. All are made from within one more,
 * the hub, which holds the bridge between them, mpirun and the drill. Its first process is the drill. So
 * when that ends, or whoever started it, the kernel ends all others, and their networks go with them.
 * What is on disk is removed by a process that outlives them all. */
#define _GNU_SOURCE 1 // NOLINT(bugprone-reserved-identifier): unshare, setns
#include "cli/lab/lab.h"

#include "rundir/environment.h"

#include <cairn/status.h>

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

enum { SERVES_WITHIN = 60, ENDS_WITHIN = 20, HUB = 1, FIRST = 10 }; /* HUB, FIRST: last parts of addresses */

/* --- commands ------------------------------------------------------------------------------------- */

/* In the network of the host whose first process is pid; 0: here. */
static bool run_in(pid_t pid, const char *command)
{
    int status = 0;
    pid_t child = fork();

    if (child == 0) {
        char path[64];
        int net = -1;

        (void)snprintf(path, sizeof path, "/proc/%d/ns/net", (int)pid);
        if (pid != 0 && ((net = open(path, O_RDONLY | O_CLOEXEC)) < 0 || setns(net, CLONE_NEWNET) != 0)) {
            perror("cairn: lab: the network of a host");
            _exit(126);
        }
        (void)execl("/bin/sh", "sh", "-c", command, (char *)NULL);
        _exit(127);
    }
    while (child > 0 && waitpid(child, &status, 0) < 0 && errno == EINTR) {
    }
    return child > 0 && WIFEXITED(status) && WEXITSTATUS(status) == 0;
}

static bool hears(const lab_plan *plan, unsigned from, unsigned to)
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
    for (unsigned to = 0; to < plan->processes; to++) {
        for (unsigned from = 0; from < plan->processes && good; from++) {
            char command[120];

            (void)snprintf(command, sizeof command, "iptables -A INPUT -s 10.79.0.%u -j DROP", FIRST + from);
            good = hears(plan, from, to) || run_in(plan->hosts[to], command);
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
    for (unsigned i = 0; i < plan->processes; i++) {
        good = run_in(plan->hosts[i], "iptables -F INPUT") && good;
    }
    return good;
}

/* --- hosts ---------------------------------------------------------------------------------------- */

/* Mounts of its own, and what a host does not share with others. */
static bool settle(const char *name)
{
    return sethostname(name, strlen(name)) == 0 && mount("none", "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0 &&
           mount("proc", "/proc", "proc", 0, NULL) == 0 && mount("tmpfs", "/dev/shm", "tmpfs", 0, NULL) == 0;
}

/* The first process of a host takes in orphans. */
static _Noreturn void be_host(const char *name, int ready)
{
    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (!settle(name)) {
        perror("cairn: lab: a host");
        _exit(1);
    }
    (void)!write(ready, "+", 1);
    (void)close(ready);
    for (;;) {
        if (waitpid(-1, NULL, 0) < 0) {
            (void)usleep(100000);
        }
    }
}

/* The process between the hub and a host's first one: it waits for that, and ends it by ending. */
static _Noreturn void be_outer(const char *name, int told, int ready)
{
    pid_t first;

    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (unshare(CLONE_NEWNET | CLONE_NEWUTS | CLONE_NEWNS | CLONE_NEWPID) != 0) {
        perror("cairn: lab: a host");
        _exit(1);
    }
    first = fork();
    if (first == 0) {
        (void)close(told);
        be_host(name, ready);
    }
    (void)close(ready);
    (void)!write(told, &first, sizeof first);
    (void)close(told);
    (void)waitpid(first, NULL, 0);
    _exit(0);
}

/* Its first process, as this one sees it; 0: none. */
static pid_t make_host(const char *name)
{
    int told[2], ready[2];
    pid_t first = 0;
    char word;

    if (pipe2(told, O_CLOEXEC) != 0 || pipe2(ready, O_CLOEXEC) != 0) {
        return 0;
    }
    if (fork() == 0) {
        (void)close(told[0]);
        (void)close(ready[0]);
        be_outer(name, told[1], ready[1]);
    }
    (void)close(told[1]);
    (void)close(ready[1]);
    if (read(told[0], &first, sizeof first) != sizeof first || read(ready[0], &word, 1) != 1) {
        first = 0;
    }
    (void)close(told[0]);
    (void)close(ready[0]);
    return first;
}

/* After a long cut TCP would wait for seconds before it sends again what was lost. With shorter pauses it
 * must try more often before it gives a connection up. Linux has this from 6.15 on. */
static bool repeat_soon(const lab_plan *plan, pid_t host)
{
    const double tries = 255; /* the most that there can be */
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
    for (unsigned i = 0; i < plan->processes; i++) {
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
        if (!run_in(plan->hosts[i], command) || !repeat_soon(plan, plan->hosts[i])) {
            return false;
        }
    }
    return true;
}

/* --- the job -------------------------------------------------------------------------------------- */

/* How mpirun starts a daemon on a host, in place of ssh; and the list of hosts. */
static bool write_files(const lab_plan *plan)
{
    char path[LAB_PATH + 32];
    FILE *enter, *hosts;
    bool good;

    (void)snprintf(path, sizeof path, "%s/enter", plan->room);
    enter = fopen(path, "we");
    (void)chmod(path, 0700);
    (void)snprintf(path, sizeof path, "%s/hosts", plan->room);
    hosts = fopen(path, "we");
    if (enter == NULL || hosts == NULL) {
        return false;
    }
    fprintf(enter, "#!/bin/sh\ncase $1 in\n");
    for (unsigned i = 0; i < plan->processes; i++) {
        fprintf(enter, "10.79.0.%u) pid=%d ;;\n", FIRST + i, (int)plan->hosts[i]);
        fprintf(hosts, "10.79.0.%u slots=1\n", FIRST + i);
    }
    fprintf(enter,
            "esac\nshift\nexport TMPDIR='%s'\n"
            "exec nsenter --net --uts --mount --pid --target \"$pid\" --wd=\"$PWD\" -- sh -c \"$*\"\n",
            plan->room);
    good = fclose(enter) == 0;
    return fclose(hosts) == 0 && good;
}

static pid_t start_job(const lab_plan *plan)
{
    char enter[LAB_PATH + 32], command[4 * LAB_PATH];
    pid_t child;

    (void)snprintf(enter, sizeof enter, "%s/enter", plan->room);
    (void)snprintf(command, sizeof command,
                   "exec '%s' run --quiet --dir '%s' -n %u --hostfile '%s/hosts' -- coord --quiet >'%s/log' 2>&1",
                   plan->self, plan->dir, plan->processes, plan->room, plan->room);
    child = fork();
    if (child == 0) {
        (void)setenv("OMPI_MCA_plm_rsh_agent", enter, 1);
        (void)setenv("PRTE_MCA_plm_ssh_agent", enter, 1);
        /* All hosts and clients share this machine, so a leader is often late. Each new leader
         * gives all leases their whole time again, and many elections would keep a dead primary in
         * its place. */
        (void)setenv(CAIRN_ENV_ELECTION, "1.0", 0);
        (void)setenv("TMPDIR", plan->room, 1); /* Open MPI leaves folders there when it is killed */
        (void)execl("/bin/sh", "sh", "-c", command, (char *)NULL);
        _exit(127);
    }
    return child;
}

bool lab_link_sides(const lab_plan *plan)
{
    bool good = true;

    for (unsigned i = 0; i < plan->processes && good; i++) {
        char folder[LAB_PATH + 32], name[LAB_PATH + 64], target[LAB_PATH + 64];

        (void)snprintf(folder, sizeof folder, "%s/side-%u", plan->room, plan->side_of[i]);
        (void)snprintf(name, sizeof name, "%s/coord-%06u.sock", folder, i);
        (void)snprintf(target, sizeof target, "%s/coord-%06u.sock", plan->dir, i);
        good = (mkdir(folder, 0700) == 0 || errno == EEXIST) && symlink(target, name) == 0;
    }
    return good;
}

static bool wait_for_job(const lab_plan *plan, pid_t job)
{
    for (double end = lab_now() + SERVES_WITHIN; lab_now() < end && waitpid(job, NULL, WNOHANG) == 0;) {
        if (lab_kv(plan, 0, NULL, (const char *const[]){"--timeout", "1", "put", "lab/begins", "1", NULL}) == 0) {
            return true;
        }
        (void)usleep(100000);
    }
    return false;
}

static int drill_on_job(lab_plan *plan, int (*drill)(lab_plan *plan))
{
    pid_t job = start_job(plan);
    int status;

    if (job < 0 || !wait_for_job(plan, job)) {
        char command[LAB_PATH + 32];

        fprintf(stderr, "cairn: lab: the job does not begin:\n");
        (void)snprintf(command, sizeof command, "tail -n 20 '%s/log' >&2", plan->room);
        (void)run_in(0, command);
        return CAIRN_EXIT_FAILURE;
    }
    status = drill(plan);
    (void)lab_kv(plan, 0, NULL, (const char *const[]){"put", "coord/stop", "now", NULL});
    for (double end = lab_now() + ENDS_WITHIN; lab_now() < end && waitpid(job, NULL, WNOHANG) == 0;) {
        (void)usleep(20000);
    }
    return status;
}

/* --- around all of it ----------------------------------------------------------------------------- */

static int remove_one(const char *path, const struct stat *file, int kind, struct FTW *at)
{
    (void)file, (void)kind, (void)at;
    return remove(path);
}

void lab_sweep(const char *room)
{
    for (int tries = 0; tries < 50 && nftw(room, remove_one, 16, FTW_DEPTH | FTW_PHYS) != 0 && errno != ENOENT;
         tries++) {
        (void)usleep(100000); /* somebody still writes */
    }
}

bool lab_leave_sweeper(const char *room)
{
    int ends[2];
    pid_t sweeper = pipe2(ends, O_CLOEXEC) == 0 ? fork() : -1;

    if (sweeper == 0) {
        char nothing;

        (void)setsid();
        (void)signal(SIGINT, SIG_IGN);
        (void)signal(SIGTERM, SIG_IGN);
        (void)close(ends[1]);
        while (read(ends[0], &nothing, 1) < 0 && errno == EINTR) {
        }
        lab_sweep(room);
        _exit(0);
    }
    return sweeper > 0 && close(ends[0]) == 0; /* the other end is open for as long as this process lives */
}

static _Noreturn void be_hub(lab_plan *plan, int (*drill)(lab_plan *plan))
{
    int status = CAIRN_EXIT_FAILURE;

    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (!settle("lab") || !make_network(plan) || !write_files(plan) || !lab_link_sides(plan)) {
        fprintf(stderr, "cairn: lab: hosts cannot be made here\n");
    } else {
        status = drill_on_job(plan, drill);
    }
    (void)fflush(stdout);
    _exit(status);
}

int lab_on_hosts(lab_plan *plan, int (*drill)(lab_plan *plan))
{
    char dir[LAB_PATH + 8];
    int status = 0;
    pid_t hub;

    if (geteuid() != 0) {
        fprintf(stderr, "cairn: lab: only root can make hosts. For a job that runs, give --dir, --cut and --heal\n");
        return CAIRN_EXIT_CANNOT_WRITE;
    }
    (void)snprintf(dir, sizeof dir, "%s/D", plan->room);
    plan->dir = dir;
    if (unshare(CLONE_NEWNET | CLONE_NEWUTS | CLONE_NEWNS | CLONE_NEWPID) != 0) {
        fprintf(stderr, "cairn: lab: hosts cannot be made here: %s\n", strerror(errno));
        return CAIRN_EXIT_CANNOT_WRITE;
    }
    hub = fork();
    if (hub == 0) {
        be_hub(plan, drill);
    }
    while (hub > 0 && waitpid(hub, &status, 0) < 0 && errno == EINTR) {
    }
    return hub > 0 && WIFEXITED(status) ? WEXITSTATUS(status) : CAIRN_EXIT_FAILURE;
}
