/* What the agent must know of the C library with which the program runs. That may be another
 * release than the one with which Cairn was built. docs/internals/c-library.md has more. */
#ifndef CAIRN_IMAGE_AGENT_LIBRARY_H
#define CAIRN_IMAGE_AGENT_LIBRARY_H

#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <spawn.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/epoll.h>

typedef struct cairn_rseq {
    uint64_t area; /* 0: none */
    uint32_t bytes, signature;
} cairn_rseq;

/* Examines the library at the start of a process. If it is not as the agent needs it, this ends the
 * run with a message. The following functions about threads must not be called before. */
void cairn_library_verify(void);

/* `release` is a text such as "2.41". */
bool cairn_library_is_at_least(const char *release);

/* The id by which glibc knows a thread. It may be 0 once the thread has begun to exit. */
int32_t cairn_library_thread_id(pthread_t thread);

/* Makes a copy of glibc's structure of a thread, with another id, for functions that only read it.
 * CAIRN_SPACE_FOR_THREAD allocates the space on the caller's stack. */
pthread_t cairn_library_copy_thread(pthread_t thread, int32_t id, void *space);
size_t cairn_library_thread_bytes(void);
#define CAIRN_SPACE_FOR_THREAD() __builtin_alloca_with_align(cairn_library_thread_bytes(), 512 /* bits */)

/* The area that glibc has registered for the restartable sequences of this thread. */
cairn_rseq cairn_library_rseq(void);

/* The clock of a condition variable, which no function of the library tells. */
clockid_t cairn_library_clock_of(const pthread_cond_t *condition);

/* The functions that glibc has gained since 2.28, and that the agent wraps whichever headers it is
 * built with. */
struct open_how;
struct sched_attr;
// NOLINTBEGIN(readability-redundant-declaration,readability-identifier-naming): newer headers have them
pid_t gettid(void);
int tgkill(pid_t pid, pid_t thread, int signal);
int sem_clockwait(sem_t *semaphore, clockid_t clock, const struct timespec *time);
int pthread_cond_clockwait(pthread_cond_t *condition, pthread_mutex_t *mutex, clockid_t clock,
                           const struct timespec *time);
int pthread_mutex_clocklock(pthread_mutex_t *mutex, clockid_t clock, const struct timespec *time);
int pthread_rwlock_clockrdlock(pthread_rwlock_t *lock, clockid_t clock, const struct timespec *time);
int pthread_rwlock_clockwrlock(pthread_rwlock_t *lock, clockid_t clock, const struct timespec *time);
int pthread_clockjoin_np(pthread_t thread, void **value, clockid_t clock, const struct timespec *time);
pid_t _Fork(void);
int execveat(int directory, const char *path, char *const argv[], char *const environment[], int flags);
int epoll_pwait2(int fd, struct epoll_event *events, int capacity, const struct timespec *timeout, const sigset_t *set);
int pidfd_open(pid_t pid, unsigned flags);
int pidfd_send_signal(int fd, int signal, siginfo_t *info, unsigned flags);
pid_t pidfd_getpid(int fd);
int pidfd_spawn(int *fd, const char *path, const posix_spawn_file_actions_t *actions,
                const posix_spawnattr_t *attributes, char *const argv[], char *const environment[]);
int pidfd_spawnp(int *fd, const char *file, const posix_spawn_file_actions_t *actions,
                 const posix_spawnattr_t *attributes, char *const argv[], char *const environment[]);
int sched_getattr(pid_t thread, struct sched_attr *attributes, unsigned bytes, unsigned flags);
int sched_setattr(pid_t thread, struct sched_attr *attributes, unsigned flags);
pid_t pthread_gettid_np(pthread_t thread);
int openat2(int directory, const char *path, const struct open_how *how, size_t bytes);
// NOLINTEND(readability-redundant-declaration,readability-identifier-naming)

#endif
