/* Creating children and waiting for them, with ids that stay the same over restores. A wait also
 * tells the owner of a child that was killed, which a wrapper script would turn into an exit
 * status. */
#include "transparent/image/agent/parts.h"
#include "transparent/image/agent/pause.h"
#include "transparent/image/sent.h"
#include "transparent/image/time_limit.h"

#include <pthread.h>
#include <pty.h>
#include <spawn.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <unistd.h>

/* ---------------------------------------------------------------- creating */

static _Thread_local uint32_t group_signals_before;

void cairn_before_child(void)
{
    const cairn_tree_control *control = cairn_agent_attach();

    cairn_agent_defer();
    group_signals_before = control != NULL ? control->sent_to_groups.count : 0;
}

/* Takes what fork returns, and returns what the program is to see. */
static pid_t after_child(pid_t real)
{
    const pid_t stable = cairn_ids_stable(real);

    if (real > 0 && cairn_self.control != NULL) {
        _Atomic uint32_t *sent = &cairn_self.control->sent[real];

        *sent &= UINT16_MAX; /* the child may have sent itself a signal already */
        *sent |= group_signals_before << 16 | CAIRN_SENT_IS_WATCHED;
    }
    cairn_agent_allow();
    return stable;
}

CAIRN_WRAPPER pid_t fork(void)
{
    cairn_before_child();
    return after_child(CAIRN_NEXT(fork)());
}

/* Before glibc 2.34 it calls the wrapper of fork. It then is in libutil, which a plugin may have
 * loaded out of the agent's sight. */
CAIRN_WRAPPER int forkpty(int *master, char *name, const struct termios *modes, const struct winsize *size)
{
    if (!cairn_library_is_at_least("2.34")) {
        void *library = dlopen("libutil.so.1", RTLD_NOW);

        return library != NULL ? ((__typeof__(&forkpty))dlsym(library, "forkpty"))(master, name, modes, size)
                               : CAIRN_ABSENT;
    }
    cairn_before_child();
    return after_child(CAIRN_NEXT(forkpty)(master, name, modes, size));
}

/* forkpty and daemon call the C library's fork directly. */
static void note_watched(void)
{
    if (cairn_self.control != NULL) {
        cairn_self.control->sent[cairn_agent_pid()] |= CAIRN_SENT_IS_WATCHED;
        cairn_tethers_remove(&cairn_self.control->tethers, cairn_agent_pid()); /* of an earlier process */
    }
}

__attribute__((constructor)) static void watch_forks(void)
{
    (void)pthread_atfork(NULL, NULL, note_watched);
}

pid_t cairn_after_vfork(long result)
{
    return after_child((pid_t)cairn_agent_result(result));
}

/* Sets the signal mask for the new program. After actions, a relative path may name another file;
 * it is nearly always the same. */
static void shield(posix_spawnattr_t *attributes, const char *path, bool searches)
{
    sigset_t set = {0};
    short flags = 0;

    (void)posix_spawnattr_getflags(attributes, &flags);
    (void)((flags & POSIX_SPAWN_SETSIGMASK) != 0 ? posix_spawnattr_getsigmask(attributes, &set)
                                                 : CAIRN_SYSTEM_CALL(SYS_rt_sigprocmask, SIG_BLOCK, NULL, &set, 8));
    const uint64_t mask = set.__val[0];

    set.__val[0] = cairn_shield_mask(mask, path, searches);
    if (set.__val[0] != mask) {
        (void)posix_spawnattr_setsigmask(attributes, &set);
        (void)posix_spawnattr_setflags(attributes, (short)(flags | POSIX_SPAWN_SETSIGMASK));
    }
}

enum { SEARCHES = 1, RETURNS_PIDFD = 2 };

/* `child` gets an id or a pidfd, both of which are an int. */
static int spawn(__typeof__(&posix_spawn) next, unsigned kind, int *child, const char *path,
                 const posix_spawn_file_actions_t *actions, const posix_spawnattr_t *given, char *const argv[],
                 char *const environment[])
{
    char buffer[CAIRN_PROC_PATH_BYTES];
    posix_spawnattr_t attributes = given != NULL ? *given : (posix_spawnattr_t){0};
    pid_t group = 0;
    int result = 0;

    if (next == NULL) {
        return ENOSYS;
    }
    cairn_pause_before_exec(path, (kind & SEARCHES) != 0);
    shield(&attributes, path, (kind & SEARCHES) != 0);
    environment = CAIRN_WITH_LIBRARIES(environment);
    cairn_before_child();
    (void)posix_spawnattr_getpgroup(&attributes, &group);
    (void)posix_spawnattr_setpgroup(&attributes, cairn_ids_real(group));
    const int failure = next(&result, cairn_paths_translate(path, buffer), actions, &attributes, argv, environment);
    const bool has_pidfd = (kind & RETURNS_PIDFD) != 0;
    const pid_t stable = after_child(failure != 0 ? 0 : has_pidfd ? cairn_ids_of_descriptor(result) : result);
    if (failure == 0 && child != NULL) {
        *child = has_pidfd ? result : stable;
    }
    return failure;
}

#define WRAP_SPAWN(name, version, kind)                                                                                \
    CAIRN_WRAPPER int name(int *child, const char *path, const posix_spawn_file_actions_t *actions,                    \
                           const posix_spawnattr_t *attributes, char *const argv[], char *const environment[])         \
    {                                                                                                                  \
        return spawn(CAIRN_NEXT_VERSION(name, version), kind, child, path, actions, attributes, argv, environment);    \
    }

WRAP_SPAWN(posix_spawn, CAIRN_ARCH_GLIBC("2.15"), 0)
WRAP_SPAWN(posix_spawnp, CAIRN_ARCH_GLIBC("2.15"), SEARCHES)
WRAP_SPAWN(pidfd_spawn, NULL, RETURNS_PIDFD)
WRAP_SPAWN(pidfd_spawnp, NULL, SEARCHES | RETURNS_PIDFD)

/* ---------------------------------------------------------------- waiting */

/* A stop may come right after the kernel has reaped a child, which then is in no image and in no
 * later table of ids. So the kernel writes its result here, where the handler can translate it. */
typedef struct wait_result {
    siginfo_t info;
    pid_t stable;
} wait_result;

static _Thread_local wait_result newest;

static void note_death(cairn_tree_control *control, const siginfo_t *info, int32_t group)
{
    if (control == NULL) {
        return;
    }
    cairn_tether_judge(control, info->si_pid);
    if (cairn_tree_control_note_death(control, info->si_pid, group, info->si_status)) {
        (void)cairn_kill_directly(control->keeper, SIGCHLD);
    }
}

/* A parent may end without a wait, as when a killed worker's pipe has closed. After that, the kill
 * would pass for the worker's parent-death signal. */
__attribute__((destructor)) static void note_dying_workers(void)
{
    cairn_tree_control *const control = cairn_self.control;

    if (control == NULL || !control->tethers.were_used) {
        return;
    }
    cairn_agent_defer();
    for (size_t i = 0; i < CAIRN_TETHERS_MAX; i++) {
        const int32_t pid = control->tethers.items[i].pid;
        const int32_t thread = control->tethers.items[i].parent_thread;

        if (pid != 0 && CAIRN_SYSTEM_CALL(SYS_tgkill, cairn_agent_pid(), thread, 0) == 0) {
            cairn_ids_note_dying(control, pid, (int32_t)CAIRN_SYSTEM_CALL(SYS_getpgid, pid));
        }
    }
    cairn_agent_allow();
}

void cairn_children_settle(void)
{
    cairn_tree_control *control = cairn_agent_attach();
    const siginfo_t *info = &newest.info;

    if (info->si_pid == 0 || newest.stable != 0) {
        return;
    }
    if (info->si_code == CLD_KILLED || info->si_code == CLD_DUMPED) {
        note_death(control, info, 0);
    }
    newest.stable = cairn_ids_stable(info->si_pid);
}

/* Waits nest, because signal handlers wait too. */
static wait_result exchange(const wait_result *next)
{
    cairn_agent_defer();
    cairn_children_settle();
    const wait_result old = newest;
    newest = *next;
    cairn_agent_allow();
    return old;
}

/* Waits for a child without reaping it, and records if it was killed. So the owner always finds
 * such a death, in /proc or in the record (tree_deaths.c). Returns the result of waitid. */
static long await_child(idtype_t type, pid_t real, int options, bool *has_child)
{
    const uint32_t restores = cairn_self.restores;
    siginfo_t info = {0};
    const long result = CAIRN_SYSTEM_CALL(SYS_waitid, type, real, &info, options | WNOWAIT, NULL);

    *has_child = info.si_pid != 0;
    if (*has_child && info.si_code == CLD_KILLED) {
        cairn_agent_defer();
        cairn_tree_control *const control = restores == cairn_self.restores ? cairn_agent_attach() : NULL;

        if (control != NULL) {
            cairn_note_time_limit(control, info.si_pid, info.si_pid, info.si_status);
        }
        note_death(control, &info, (int32_t)CAIRN_SYSTEM_CALL(SYS_getpgid, info.si_pid));
        cairn_agent_allow();
    }
    return result;
}

/* A call that a restore has restarted has an old id, which no new child has. */
static int wait_for(idtype_t type, pid_t id, siginfo_t *info, int options, struct rusage *usage)
{
    const wait_result outer = exchange(&(wait_result){0});
    const int64_t began = cairn_pause_before_child_ends();
    uint32_t restores;
    long result;
    int cancel_type;

    (void)pthread_setcanceltype(PTHREAD_CANCEL_ASYNCHRONOUS, &cancel_type); /* it is a cancellation point */
    do {
        restores = cairn_self.restores;
        const pid_t real = type == P_PID || type == P_PGID ? cairn_ids_real(id) : id;
        bool has_child = false;

        result = await_child(type, real, options, &has_child);
        if (has_child) {
            result = CAIRN_SYSTEM_CALL(SYS_waitid, type, real, &newest.info, options, usage);
        }
    } while (result == -ECHILD && restores != cairn_self.restores);
    (void)pthread_setcanceltype(cancel_type, NULL);
    const wait_result own = exchange(&outer);
    const int code = own.info.si_code;
    if (code == CLD_KILLED) {
        cairn_shield_note_death(own.info.si_pid, own.info.si_status);
    }
    if (cairn_self.control != NULL && restores == cairn_self.restores && (options & WNOWAIT) == 0 &&
        (code == CLD_EXITED || code == CLD_KILLED || code == CLD_DUMPED)) {
        cairn_self.control->sent[own.info.si_pid] = 0; /* for the next process with this id */
        cairn_tethers_remove(&cairn_self.control->tethers, own.info.si_pid);
        cairn_pause_after_child(began);
    }
    if (info != NULL && result == 0) {
        *info = own.info;
        info->si_pid = own.stable;
    }
    return (int)cairn_agent_result(result);
}

CAIRN_WRAPPER int waitid(idtype_t type, id_t id, siginfo_t *info, int options)
{
    return wait_for(type, (pid_t)id, info, options, NULL);
}

static int status_of(const siginfo_t *info)
{
    switch (info->si_code) {
    case CLD_EXITED:
        return W_EXITCODE(info->si_status, 0);
    case CLD_KILLED:
        return info->si_status;
    case CLD_DUMPED:
        return info->si_status | WCOREFLAG;
    case CLD_CONTINUED:
        return __W_CONTINUED;
    default:
        return W_STOPCODE(info->si_status);
    }
}

CAIRN_WRAPPER pid_t wait4(pid_t pid, int *status, int options, struct rusage *usage)
{
    const idtype_t type = pid > 0 ? P_PID : pid == -1 ? P_ALL : P_PGID;
    siginfo_t info = {0};

    if ((options & (WEXITED | WNOWAIT)) != 0 || pid == INT32_MIN) {
        return (pid_t)cairn_agent_result(pid == INT32_MIN ? -ESRCH : -EINVAL);
    }
    if (wait_for(type, pid == 0 ? getpgrp() : pid > 0 ? pid : -pid, &info, options | WEXITED, usage) != 0) {
        return -1;
    }
    if (info.si_pid != 0 && status != NULL) {
        *status = status_of(&info);
    }
    return info.si_pid;
}

CAIRN_WRAPPER pid_t wait3(int *status, int options, struct rusage *usage)
{
    return wait4(-1, status, options, usage);
}

CAIRN_WRAPPER pid_t waitpid(pid_t pid, int *status, int options)
{
    return wait4(pid, status, options, NULL);
}

CAIRN_WRAPPER pid_t wait(int *status)
{
    return wait4(-1, status, 0, NULL);
}
