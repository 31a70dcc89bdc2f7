/* Whether the program's other threads all sleep until one of its own threads wakes them: in
 * pthread_join, or on a mutex, condition, semaphore or barrier of this process, without a timeout.
 * An idle OpenMP pool does. The threads of Cairn and of MPI do not count. */
#ifndef CAIRN_OS_RANK_ASLEEP_H
#define CAIRN_OS_RANK_ASLEEP_H

#include <stdbool.h>
#include <sys/types.h>

typedef struct cairn_sleepers cairn_sleepers;

/* The threads that the calling one starts between these two calls are a library's. NULL and false:
 * there is no memory; the second accepts NULL. */
cairn_sleepers *cairn_sleepers_begin(void);
bool cairn_sleepers_adopt(cairn_sleepers *sleepers);

/* The next check leaves this thread out, as it does the calling one. */
void cairn_sleepers_except(cairn_sleepers *sleepers, pid_t thread);
/* True if there is no other thread, or if all have slept since the last check. In doubt, false. */
bool cairn_sleepers_check(cairn_sleepers *sleepers);

#endif
