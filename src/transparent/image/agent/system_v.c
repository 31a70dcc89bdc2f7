/* The calls for System V shared memory, message queues and semaphores. They note each object in the
 * control block (ipc/table.h), translate its id, and continue after a cut. The program's pointers
 * are used only after the kernel has accepted them. */
#include "transparent/image/agent/system_v.h"

#include "transparent/image/agent/parts.h"
#include "transparent/image/agent/timing.h"

#include <pthread.h>
#include <stdarg.h>
#include <sys/msg.h>
#include <sys/sem.h>
#include <sys/shm.h>

#define STAT_ANY_SEGMENT 15 /* SHM_STAT_ANY, MSG_STAT_ANY and SEM_STAT_ANY, which older headers lack */
#define STAT_ANY_QUEUE   13
#define STAT_ANY_SET     20

typedef union object_status {
    struct ipc_perm permissions;
    struct shmid_ds segment;
    struct msqid_ds queue;
    struct semid_ds set;
} object_status;

static const struct {
    long get, control;
    int info, by_index, any_by_index;
} calls[CAIRN_IPC_KINDS] = {{SYS_shmget, SYS_shmctl, SHM_INFO, SHM_STAT, STAT_ANY_SEGMENT},
                            {SYS_msgget, SYS_msgctl, MSG_INFO, MSG_STAT, STAT_ANY_QUEUE},
                            {SYS_semget, SYS_semctl, SEM_INFO, SEM_STAT, STAT_ANY_SET}};

static cairn_ipc_table *table(void)
{
    return &cairn_self.control->ipc;
}

static long read_status(cairn_ipc_kind kind, int32_t id, object_status *status)
{
    return kind == CAIRN_IPC_SET ? CAIRN_SYSTEM_CALL(SYS_semctl, id, 0, IPC_STAT, status)
                                 : CAIRN_SYSTEM_CALL(calls[kind].control, id, IPC_STAT, status);
}

void cairn_system_v_add_user(void)
{
    const int32_t pid = (int32_t)CAIRN_SYSTEM_CALL(SYS_getpid);

    if (!cairn_ipc_is_user(table(), pid)) {
        table()->users[pid / 64] |= UINT64_C(1) << (pid % 64);
    }
}

/* Returns the real id of an object that the program is about to use, which the first argument
 * names. */
static long use(cairn_ipc_kind kind, const long *a)
{
    const int32_t id = cairn_ipc_translate(table(), kind, (int32_t)a[0], false);
    object_status status;

    cairn_system_v_add_user();
    if (cairn_ipc_flags(table(), kind, id) == 0) {
        const long result = read_status(kind, id, &status);

        if (result == 0 || result == -EACCES) {
            cairn_ipc_mark(table(), kind, id, 0);
        }
    }
    return id;
}

/* ---------------------------------------------------------------- what the owner has
 * overwritten */

/* In a PID namespace the kernel shows the owner as 0. */
static bool is_owner_or_none(int32_t pid)
{
    return pid == 0 || (pid == cairn_self.control->owner && !cairn_ipc_is_user(table(), pid));
}

/* Returns whether it has taken the earlier pid. */
static bool correct_pid(pid_t *pid, int32_t earlier)
{
    const bool is_earlier = is_owner_or_none(*pid);

    *pid = is_earlier ? earlier : cairn_ids_stable(*pid);
    return is_earlier;
}

/* Returns the history that it has put into the status. */
static cairn_ipc_history correct_status(cairn_ipc_kind kind, int32_t id, object_status *status)
{
    const uint32_t flags = cairn_ipc_flags(table(), kind, id);
    const cairn_ipc_history earlier =
        flags != 0 ? cairn_ipc_entry_of(table(), kind, id)->history : (cairn_ipc_history){0};
    const bool has_earlier_change = (flags & (CAIRN_IPC_OWN | CAIRN_IPC_CHANGED)) == CAIRN_IPC_OWN;
    const int32_t stable = cairn_ipc_translate(table(), kind, id, true);

    if (stable != id) {
        status->permissions.__seq = (unsigned short)(stable / CAIRN_IPC_SLOTS);
    }
    if (kind == CAIRN_IPC_SEGMENT) {
        struct shmid_ds *segment = &status->segment;

        (void)correct_pid(&segment->shm_cpid, earlier.pids[0]);
        if (correct_pid(&segment->shm_lpid, earlier.pids[1]) && (flags & CAIRN_IPC_OWN) != 0) {
            segment->shm_atime = earlier.times[0];
            segment->shm_dtime = earlier.times[1];
        }
        segment->shm_ctime = has_earlier_change ? earlier.times[2] : segment->shm_ctime;
        return (cairn_ipc_history){{segment->shm_atime, segment->shm_dtime, segment->shm_ctime},
                                   {segment->shm_cpid, segment->shm_lpid}};
    }
    if (kind == CAIRN_IPC_QUEUE) {
        struct msqid_ds *queue = &status->queue;

        if (correct_pid(&queue->msg_lspid, earlier.pids[0]) && (flags & CAIRN_IPC_OWN) != 0) {
            queue->msg_stime = earlier.times[0];
        }
        if (correct_pid(&queue->msg_lrpid, earlier.pids[1]) && (flags & CAIRN_IPC_OWN) != 0) {
            queue->msg_rtime = earlier.times[1];
        }
        queue->msg_ctime = has_earlier_change ? earlier.times[2] : queue->msg_ctime;
        return (cairn_ipc_history){{queue->msg_stime, queue->msg_rtime, queue->msg_ctime},
                                   {queue->msg_lspid, queue->msg_lrpid}};
    }
    struct semid_ds *set = &status->set;
    set->sem_otime = set->sem_otime == 0 ? earlier.times[0] : set->sem_otime;
    set->sem_ctime = has_earlier_change ? earlier.times[2] : set->sem_ctime;
    return (cairn_ipc_history){.times = {set->sem_otime, 0, set->sem_ctime}};
}

long cairn_system_v_history(cairn_ipc_kind kind, int32_t id, cairn_ipc_history *history, bool is_inside[2])
{
    object_status status = {.segment = {.shm_segsz = 0}};
    const long result = read_status(kind, id, &status);

    if (result < 0) {
        return result;
    }
    is_inside[0] = kind == CAIRN_IPC_QUEUE && cairn_ipc_is_user(table(), status.queue.msg_lspid);
    is_inside[1] = kind == CAIRN_IPC_QUEUE && cairn_ipc_is_user(table(), status.queue.msg_lrpid);
    *history = correct_status(kind, id, &status);
    return kind == CAIRN_IPC_SET ? (long)status.set.sem_nsems : 0;
}

int32_t cairn_system_v_last_user(int32_t id, uint32_t number, int32_t pid)
{
    const uint32_t first = cairn_ipc_flags(table(), CAIRN_IPC_SET, id) != 0
                               ? cairn_ipc_entry_of(table(), CAIRN_IPC_SET, id)->first_restored
                               : 0;

    (void)correct_pid(&pid, first != 0 ? table()->restored_pids[first - 1 + number] : 0);
    return pid;
}

/* ---------------------------------------------------------------- calls that do not wait */

/* Only IPC_EXCL tells whether a call has created the object. */
static long get(cairn_ipc_kind kind, const long *a)
{
    const int flags = (int)a[kind == CAIRN_IPC_QUEUE ? 1 : 2];
    const bool may_create = (key_t)a[0] == IPC_PRIVATE || (flags & IPC_CREAT) != 0;
    bool creates = !may_create;
    long id;

    do {
        creates = !creates;
        const long now = creates ? flags | IPC_EXCL : flags & ~IPC_CREAT;
        id = CAIRN_SYSTEM_CALL(calls[kind].get, a[0], kind == CAIRN_IPC_QUEUE ? now : a[1], now);
    } while (may_create && (creates ? id == -EEXIST && (flags & IPC_EXCL) == 0 : id == -ENOENT));
    if (id < 0) {
        return id;
    }
    cairn_ipc_mark(table(), kind, (int32_t)id, creates ? CAIRN_IPC_OWN | CAIRN_IPC_CHANGED : 0);
    return cairn_ipc_translate(table(), kind, (int32_t)id, true);
}

static long control(cairn_ipc_kind kind, const long *a)
{
    const bool is_set = kind == CAIRN_IPC_SET;
    const int command = (int)a[is_set ? 2 : 1];
    const bool has_index = command == calls[kind].by_index || command == calls[kind].any_by_index;
    int32_t id = (int32_t)a[0];

    if (command == IPC_STAT) { /* looking at an object, as ipcs does, is no use of it */
        id = cairn_ipc_translate(table(), kind, id, false);
    } else if (!has_index && command != IPC_INFO && command != calls[kind].info) {
        id = (int32_t)use(kind, a);
    }
    const long result = CAIRN_SYSTEM_CALL(calls[kind].control, id, a[1], a[2], a[3]);
    if (result < 0) {
        return result;
    }
    if (has_index || command == IPC_STAT) {
        (void)correct_status(kind, has_index ? (int32_t)result : id, (object_status *)a[is_set ? 3 : 2]);
        return has_index ? cairn_ipc_translate(table(), kind, (int32_t)result, true) : result;
    }
    if (command == IPC_RMID) {
        /* The entry may be a new object's already. */
        cairn_ipc_entry *entry = cairn_ipc_entry_of(table(), kind, id);

        for (uint64_t word = entry->word; cairn_ipc_id_in(word) == id && (word & CAIRN_IPC_REMOVED) == 0;) {
            (void)atomic_compare_exchange_strong(&entry->word, &word, word | CAIRN_IPC_REMOVED);
        }
    } else if (command == IPC_SET || (is_set && (command == SETVAL || command == SETALL))) {
        cairn_ipc_mark(table(), kind, id, CAIRN_IPC_CHANGED);
    }
    return is_set && command == GETPID ? cairn_system_v_last_user(id, (uint32_t)a[1], (int32_t)result) : result;
}

static long attach(cairn_ipc_kind kind, const long *a)
{
    const int32_t id = (int32_t)use(kind, a);
    const long result = CAIRN_SYSTEM_CALL(SYS_shmat, id, a[1], a[2]);

    if (result >= 0) {
        cairn_ipc_mark(table(), kind, id, CAIRN_IPC_ATTACHED);
    }
    return result;
}

/* Neither a stop nor a handler of the program comes between a call and its entry in the table. */
static long atomically(long (*function)(cairn_ipc_kind, const long *), cairn_ipc_kind kind, const long *a)
{
    const uint64_t all = UINT64_MAX;
    uint64_t mask = 0;

    (void)CAIRN_SYSTEM_CALL(SYS_rt_sigprocmask, SIG_BLOCK, &all, &mask, sizeof mask);
    const long result = function(kind, a);
    (void)CAIRN_SYSTEM_CALL(SYS_rt_sigprocmask, SIG_SETMASK, &mask, NULL, sizeof mask);
    return result;
}

/* ---------------------------------------------------------------- calls that wait */

/* A thread must be able to stop in these, so a restore may come between the translation of an id
 * and the call. So the call is made only if the number of restores is still the same, and returns
 * -ERESTART otherwise. So it does in a thread that is restored after that test. */

/* msgsnd and msgrcv of the C library are cancellation points. */
static long enter_or_cancel(long number, const long *a, uint32_t restores)
{
    int type = PTHREAD_CANCEL_DEFERRED;

    // NOLINTNEXTLINE(cert-pos47-c,concurrency-thread-canceltype-asynchronous): as glibc does around a call
    (void)pthread_setcanceltype(PTHREAD_CANCEL_ASYNCHRONOUS, &type);
    const long result = cairn_arch_call_if(number, a, &cairn_self.restores, restores);
    (void)pthread_setcanceltype(type, NULL);
    return result;
}

static long wait_in(long number, cairn_ipc_kind kind, const long *given, bool may_cancel)
{
    const struct timespec *timeout = number == SYS_semtimedop ? (const struct timespec *)given[3] : NULL;
    const int64_t began = timeout != NULL ? cairn_clock_now() : 0;
    long a[5] = {0, given[1], given[2], given[3], given[4]};
    struct timespec left;

    for (bool has_waited = false;;) {
        const uint32_t restores = cairn_self.restores;

        cairn_system_v_add_user();
        a[0] = cairn_ipc_translate(table(), kind, (int32_t)given[0], false);
        if (cairn_ipc_flags(table(), kind, (int32_t)a[0]) == 0) {
            a[0] = atomically(use, kind, given);
        }
        if (has_waited && timeout != NULL) {
            left = cairn_time_plus(*timeout, began - cairn_clock_now());
            a[3] = (long)&left;
        }
        const cairn_watch watch = cairn_watch_begin();
        const long result = may_cancel ? enter_or_cancel(number, a, restores)
                                       : cairn_arch_call_if(number, a, &cairn_self.restores, restores);
        const bool is_cut = cairn_watch_end(&watch, cairn_agent_result(result)) && result == -EINTR;

        errno = watch.error_number;
        has_waited |= is_cut;
        /* The last case: the restore came in a handler of the program, which had interrupted the
         * stub. */
        if (!is_cut && result != -ERESTART && (result != -EINVAL || restores == cairn_self.restores)) {
            /* The object was removed between two repetitions, while the program thought it
             * waited. */
            return has_waited && result == -EINVAL ? -EIDRM : result;
        }
    }
}

/* ---------------------------------------------------------------- the wrappers */

/* Returns a negative errno after a failure. */
static long dispatch(long number, const long *a, bool is_library)
{
    const bool is_queue = number == SYS_msgsnd || number == SYS_msgrcv;

    if (cairn_agent_attach() == NULL) {
        return is_queue && is_library ? enter_or_cancel(number, a, cairn_self.restores)
                                      : CAIRN_SYSTEM_CALL(number, a[0], a[1], a[2], a[3], a[4]);
    }
    for (cairn_ipc_kind kind = 0; kind < CAIRN_IPC_KINDS; kind++) {
        if (number == calls[kind].get || number == calls[kind].control) {
            return atomically(number == calls[kind].get ? get : control, kind, a);
        }
    }
    if (number == SYS_shmat) {
        return atomically(attach, CAIRN_IPC_SEGMENT, a);
    }
    return wait_in(number, is_queue ? CAIRN_IPC_QUEUE : CAIRN_IPC_SET, a, is_queue && is_library);
}

#define CALL(number, ...) cairn_agent_result(dispatch(number, (const long[5]){__VA_ARGS__}, true))

bool cairn_system_v_syscall(long number, const long arguments[6], long *result)
{
    /* clang-format off */
    switch (number) { /* shmdt takes no id */
    case SYS_shmget: case SYS_shmctl: case SYS_shmat:
    case SYS_msgget: case SYS_msgctl: case SYS_msgsnd: case SYS_msgrcv:
    case SYS_semget: case SYS_semctl: case SYS_semop: case SYS_semtimedop:
        *result = cairn_agent_result(dispatch(number, arguments, false));
        return true;
    default:
        return false;
    }
    /* clang-format on */
}

CAIRN_WRAPPER int shmget(key_t key, size_t bytes, int flags)
{
    return (int)CALL(SYS_shmget, key, (long)bytes, flags);
}

CAIRN_WRAPPER void *shmat(int id, const void *address, int flags)
{
    return (void *)CALL(SYS_shmat, id, (long)address, flags);
}

CAIRN_WRAPPER int shmctl(int id, int command, struct shmid_ds *status)
{
    return (int)CALL(SYS_shmctl, id, command, (long)status);
}

CAIRN_WRAPPER int msgget(key_t key, int flags)
{
    return (int)CALL(SYS_msgget, key, flags);
}

CAIRN_WRAPPER int msgsnd(int id, const void *message, size_t bytes, int flags)
{
    return (int)CALL(SYS_msgsnd, id, (long)message, (long)bytes, flags);
}

CAIRN_WRAPPER ssize_t msgrcv(int id, void *message, size_t capacity, long type, int flags)
{
    return CALL(SYS_msgrcv, id, (long)message, (long)capacity, type, flags);
}

CAIRN_WRAPPER int msgctl(int id, int command, struct msqid_ds *status)
{
    return (int)CALL(SYS_msgctl, id, command, (long)status);
}

CAIRN_WRAPPER int semget(key_t key, int count, int flags)
{
    return (int)CALL(SYS_semget, key, count, flags);
}

CAIRN_WRAPPER int semtimedop(int id, struct sembuf *operations, size_t count, const struct timespec *timeout)
{
    return (int)CALL(SYS_semtimedop, id, (long)operations, (long)count, (long)timeout);
}

CAIRN_WRAPPER int semop(int id, struct sembuf *operations, size_t count)
{
    return (int)CALL(SYS_semtimedop, id, (long)operations, (long)count);
}

/* The kernel ignores the last argument where the command has none. */
CAIRN_WRAPPER int semctl(int id, int number, int command, ...)
{
    va_list rest;

    va_start(rest, command);
    const long argument = va_arg(rest, long);
    va_end(rest);
    return (int)CALL(SYS_semctl, id, number, command, argument);
}
