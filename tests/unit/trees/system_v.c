/* Programs with System V objects, for test_tree_system_v.c. The arguments are a case and a key. */
#include "../subject/subject.h"
#include "transparent/image/system_call.h"

#include <sys/msg.h>
#include <sys/sem.h>
#include <sys/shm.h>

typedef struct message {
    long type;
    char text[8];
} message;

static key_t key;
static int queue, set;

static char *attach(int id, int flags)
{
    char *memory = shmat(id, NULL, flags);

    CHECK((intptr_t)memory != -1);
    return memory;
}

/* The kernel clears the padding of what IPC_STAT returns. */
static bool is_same(const void *a, const void *b, size_t bytes)
{
    return memcmp(a, b, bytes) == 0;
}

static void send_text(long type, const char *text)
{
    message sent = {.type = type};

    memcpy(sent.text, text, strlen(text));
    CHECK(msgsnd(queue, &sent, strlen(text), 0) == 0);
}

static void receive_text(long wanted, long type, const char *text)
{
    message got = {0};

    CHECK(msgrcv(queue, &got, sizeof got.text, wanted, 0) == (ssize_t)strlen(text));
    CHECK(got.type == type && strcmp(got.text, text) == 0);
}

static void change(unsigned short number, short amount, short flags)
{
    CHECK(semop(set, &(struct sembuf){number, amount, flags}, 1) == 0);
}

static void case_segments(void)
{
    const size_t large = (size_t)1 << 30;
    const int keyed = shmget(key, (3 * PAGE) - 1, IPC_CREAT | 0640);
    const int removed = shmget(IPC_PRIVATE, PAGE, 0600);
    const int detached = shmget(IPC_PRIVATE, large, SHM_NORESERVE | 0600);
    char *first = attach(keyed, 0);
    char *second = attach(keyed, SHM_RDONLY);
    char *last = attach(removed, 0);
    char *sparse = attach(detached, 0);
    struct shmid_ds before;
    struct shmid_ds after;
    char id[16];

    first[0] = first[PAGE] = first[(3 * PAGE) - 1] = last[1] = sparse[large / 2] = 7;
    CHECK(mprotect(first + PAGE, PAGE, PROT_NONE) == 0 && shmctl(removed, IPC_RMID, NULL) == 0 && shmdt(sparse) == 0);
    CHECK(shmctl(keyed, IPC_STAT, &before) == 0);
    gate();
    CHECK(shmctl(keyed, IPC_STAT, &after) == 0 && is_same(&before, &after, sizeof after));
    CHECK(after.shm_cpid == getpid() && shmget(key, 0, 0) == keyed && syscall(SYS_shmget, key, 0, 0) == keyed);
    CHECK(++first[0] == 8 && *(volatile char *)second == 8 && second[PAGE] == 7 && second[(3 * PAGE) - 1] == 7);
    CHECK(mprotect(second, PAGE, PROT_READ | PROT_WRITE) != 0 && errno == EACCES);
    CHECK(shmctl(keyed, IPC_STAT, (void *)(first + PAGE)) != 0 && errno == EFAULT);
    CHECK(attach(detached, 0)[large / 2] == 7);

    bool is_listed = false;
    for (int index = shmctl(0, SHM_INFO, &after); index >= 0; index--) {
        is_listed |= shmctl(index, SHM_STAT, &after) == keyed && after.shm_perm.__key == key;
    }
    CHECK(is_listed);
    (void)snprintf(id, sizeof id, "%d", removed);
    const pid_t child = fork();
    if (child == 0) {
        CHECK(execl("./image_subject", "image_subject", "increment", id, NULL) == 0);
    }
    CHECK(reap(child) == 0 && last[1] == 8);
    CHECK(shmdt(last) == 0 && shmctl(removed, IPC_STAT, &after) != 0);
    CHECK(shmdt(first) == 0 && shmctl(keyed, IPC_STAT, &after) == 0 && after.shm_nattch == 1);
    CHECK(shmctl(keyed, IPC_RMID, NULL) == 0 && shmctl(detached, IPC_RMID, NULL) == 0);
}

static void case_increment(void)
{
    attach(key, 0)[1]++;
}

static void case_messages(void)
{
    struct msqid_ds before;
    struct msqid_ds after;

    queue = msgget(key, IPC_CREAT | 0620);
    send_text(9, "taken");
    send_text(3, "one");
    send_text(1, "");
    send_text(3, "three");
    receive_text(0, 9, "taken");
    CHECK(msgctl(queue, IPC_STAT, &before) == 0);
    before.msg_qbytes = 5; /* less than it holds */
    CHECK(msgctl(queue, IPC_SET, &before) == 0 && msgctl(queue, IPC_STAT, &before) == 0);
    gate();
    CHECK(syscall(SYS_msgctl, queue, IPC_STAT, &after) == 0 && is_same(&before, &after, sizeof after));
    CHECK(msgsnd(queue, (void *)8, 1, 0) != 0 && errno == EFAULT);
    receive_text(-2, 1, "");
    receive_text(0, 3, "one");
    receive_text(0, 3, "three");
    CHECK(msgctl(queue, IPC_RMID, NULL) == 0 && msgctl(queue, IPC_STAT, &after) != 0 && errno == EINVAL);
}

/* The child's adjustments survive exec, and SETVAL clears one. */
static void case_semaphores(void)
{
    unsigned short values[5] = {5, 0, 32767, 1, 9};
    int ends[2];
    char byte = 0;

    set = semget(key, 5, IPC_CREAT | 0600);
    CHECK(semctl(set, 0, SETALL, values) == 0 && pipe(ends) == 0);
    const pid_t child = fork();
    if (child == 0) {
        change(0, -2, SEM_UNDO);
        change(1, 20000, SEM_UNDO);
        change(2, -32767, SEM_UNDO);
        change(3, -1, SEM_UNDO);
        CHECK(dup2(ends[1], STDOUT_FILENO) >= 0 && execl("./image_subject", "image_subject", "pause", "0", NULL) == 0);
    }
    CHECK(read(ends[0], &byte, 1) == 1 && semctl(set, 3, SETVAL, 4) == 0);
    change(1, 1, 0);
    gate();
    CHECK(semctl(set, 0, GETALL, values) == 0 && memcmp(values, (unsigned short[]){3, 20001, 0, 4, 9}, 10) == 0);
    CHECK(semctl(set, 0, GETPID) == child && semctl(set, 1, GETPID) == getpid());
    CHECK(semtimedop(set, &(struct sembuf){2, -1, 0}, 1, (void *)8) != 0 && errno == EFAULT);
    CHECK(semop(set, (void *)8, 1) != 0 && errno == EFAULT);
    CHECK(kill(child, SIGKILL) == 0 && reap(child) == SIGKILL);
    CHECK(semctl(set, 0, GETALL, values) == 0 && memcmp(values, (unsigned short[]){5, 1, 32767, 4, 9}, 10) == 0);
    CHECK(semctl(set, 0, IPC_RMID) == 0);
}

static void case_pause(void)
{
    CHECK(write(STDOUT_FILENO, "", 1) == 1);
    (void)pause();
}

enum { RECEIVES, CANCELLED, SENDS, TAKES, TAKES_IN_TIME, WAITERS };
static _Atomic pid_t waiters[WAITERS];
static int full;

static void *wait_in_call(void *argument)
{
    const intptr_t which = (intptr_t)argument;
    struct sembuf take = {0, -1, 0};

    waiters[which] = (pid_t)syscall(SYS_gettid);
    if (which == RECEIVES || which == CANCELLED) {
        receive_text(which + 1, 1, "late");
    } else if (which == SENDS) {
        CHECK(msgsnd(full, &(message){.type = 1}, 8, 0) == 0);
    } else if (which == TAKES) {
        CHECK(syscall(SYS_semop, set, &take, 1) == 0);
    } else {
        CHECK(semtimedop(set, &take, 1, &(struct timespec){.tv_sec = 1000}) == 0);
    }
    return NULL;
}

static bool is_asleep(pid_t thread)
{
    char text[200] = "";

    (void)snprintf(text, sizeof text, "/proc/self/task/%d/stat", (int)thread);
    const int fd = open(text, O_RDONLY);
    return fd >= 0 && read(fd, text, sizeof text - 1) > 0 && close(fd) == 0 && strstr(text, ") S ") != NULL;
}

static void case_waits(void)
{
    pthread_t threads[WAITERS];
    struct msqid_ds status;

    queue = msgget(IPC_PRIVATE, 0600);
    full = msgget(IPC_PRIVATE, 0600);
    set = semget(IPC_PRIVATE, 1, 0600);
    CHECK(msgctl(full, IPC_STAT, &status) == 0);
    status.msg_qbytes = 8;
    CHECK(msgctl(full, IPC_SET, &status) == 0 && msgsnd(full, &(message){.type = 1}, 8, 0) == 0);
    for (intptr_t i = 0; i < WAITERS; i++) {
        threads[i] = start_thread(wait_in_call, (void *)i);
        while (!is_asleep(waiters[i])) {
            (void)sched_yield();
        }
    }
    gate();
    send_text(1, "late");
    change(0, 2, 0);
    CHECK(msgrcv(full, &(message){0}, 8, 0, 0) == 8 && pthread_cancel(threads[CANCELLED]) == 0);
    for (int i = 0; i < WAITERS; i++) {
        CHECK(join_thread(threads[i]) == (i == CANCELLED ? PTHREAD_CANCELED : NULL));
    }
    CHECK(msgctl(queue, IPC_RMID, NULL) == 0 && msgctl(full, IPC_RMID, NULL) == 0 && semctl(set, 0, IPC_RMID) == 0);
}

static _Atomic bool is_done;

static void *circulate(void *argument)
{
    for (long next = 1; !is_done; next++) {
        send_text(next, "round");
        change(0, 1, SEM_UNDO);
        receive_text(0, next, "round");
        change(0, -1, SEM_UNDO | IPC_NOWAIT);
    }
    return argument;
}

static void case_busy_calls(void)
{
    queue = msgget(IPC_PRIVATE, 0600);
    set = semget(IPC_PRIVATE, 1, 0600);
    const pthread_t thread = start_thread(circulate, NULL);
    gate();
    is_done = true;
    CHECK(join_thread(thread) == NULL && semctl(set, 0, GETVAL) == 0);
    CHECK(msgctl(queue, IPC_RMID, NULL) == 0 && semctl(set, 0, IPC_RMID) == 0);
}

/* Between its gates it replaces a queue by a set and a segment, which it leaves behind. */
static void case_replace(void)
{
    queue = msgget(key, IPC_CREAT | IPC_EXCL | 0600);
    send_text(1, "kept");
    gate();
    receive_text(0, 1, "kept");
    CHECK(msgctl(queue, IPC_RMID, NULL) == 0);
    CHECK(semget(key, 1, IPC_CREAT | IPC_EXCL | 0600) >= 0 && shmget(key, 1, IPC_CREAT | IPC_EXCL | 0600) >= 0);
    gate();
}

/* These create or find an object with the key. The test removes it. */
static void case_queue(void)
{
    CHECK(msgget(key, IPC_CREAT | 0600) >= 0);
    gate();
}

static void case_set(void)
{
    CHECK(semget(key, 1, IPC_CREAT | 0600) >= 0);
    gate();
}

static void case_segment(void)
{
    (void)attach(shmget(key, PAGE, IPC_CREAT | 0600), 0);
    gate();
}

static void case_part(void)
{
    CHECK(munmap(attach(shmget(key, 2 * PAGE, IPC_CREAT | 0600), 0), PAGE) == 0);
    gate();
}

static void case_raw_attach(void)
{
    CHECK(CAIRN_SYSTEM_CALL(SYS_shmat, shmget(key, PAGE, IPC_CREAT | 0600)) > 0);
    gate();
}

static void case_raw_queue(void)
{
    const message sent = {.type = 1};

    CHECK(CAIRN_SYSTEM_CALL(SYS_msgsnd, CAIRN_SYSTEM_CALL(SYS_msgget, key, IPC_CREAT | 0600), &sent, 1) == 0);
    gate();
}

static void case_raw_set(void)
{
    CHECK(CAIRN_SYSTEM_CALL(SYS_semctl, CAIRN_SYSTEM_CALL(SYS_semget, key, 1, IPC_CREAT | 0600), 0, SETVAL, 1) == 0);
    gate();
}

int main(int argc, char **argv)
{
#define CASE(name)                                                                                                     \
    {                                                                                                                  \
#name, case_##name                                                                                             \
    }
    static const struct {
        const char *name;
        void (*run)(void);
    } cases[] = {CASE(segments), CASE(increment),  CASE(messages),   CASE(semaphores), CASE(pause),
                 CASE(waits),    CASE(busy_calls), CASE(replace),    CASE(queue),      CASE(set),
                 CASE(segment),  CASE(part),       CASE(raw_attach), CASE(raw_queue),  CASE(raw_set)};

    for (size_t i = 0; argc == 3 && i < sizeof cases / sizeof cases[0]; i++) {
        if (strcmp(argv[1], cases[i].name) == 0) {
            key = (key_t)strtol(argv[2], NULL, 10);
            cases[i].run();
            return 0;
        }
    }
    return 2;
}
