/* Writing a log in groups (paxos/log/log.h): one group is written and synced while the next one is
 * gathered. A thread does it; or whoever waits anyhow, which saves waking that thread and being woken
 * by it, when the group is small and the disk has been fast of late. */
#ifndef CAIRN_PROCESS_LOG_THREAD_H
#define CAIRN_PROCESS_LOG_THREAD_H

#include <cairn/process.h>
#include <cairn/status.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* Writes and syncs the group that waits. In any thread. */
typedef cairn_status (*cairn_log_write_group)(void *context, cairn_error *error);

typedef struct cairn_log_thread {
    cairn_process *process;
    cairn_log_write_group write;
    void *context;
    pthread_t thread;
    bool started;
    pthread_mutex_t mutex;
    pthread_cond_t wake;
    bool wanted, stop; /* under mutex */
    atomic_bool done;
    bool urgent;          /* the owner's, before a write: the thread is to go before others on a busy core */
    uint64_t slow_writes; /* a bit for each of the last writes */
    /* Of the last group, once it is written. */
    cairn_status status;
    cairn_error error;
} cairn_log_thread;

CAIRN_MUST_CHECK cairn_status cairn_log_thread_start(cairn_process *p, cairn_log_thread *l, cairn_log_write_group write,
                                                     void *context, cairn_error *error);
/* Ends what it is writing first; *l is zeros then. Safe when it was not started. */
void cairn_log_thread_end(cairn_log_thread *l);
/* Have the group of so many bytes written. The one before must have been told of. */
void cairn_log_thread_write(cairn_log_thread *l, size_t bytes);
/* Would the caller write that group itself? */
bool cairn_log_thread_is_spared(const cairn_log_thread *l, size_t bytes);
/* Has it been written, also in vain? Told once for each. */
bool cairn_log_thread_has_written(cairn_log_thread *l);

#endif
