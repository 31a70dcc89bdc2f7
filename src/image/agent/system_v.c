/* System V shared memory, message queues and semaphores. */
#include "image/agent/system_v.h"

#include "image/agent/parts.h"
#include "image/agent/timing.h"

#include <sys/sem.h>

CAIRN_WRAPPER int semtimedop(int id, struct sembuf *operations, size_t count, const struct timespec *timeout)
{
    cairn_countdown countdown = CAIRN_COUNTDOWN(timeout);

    return CAIRN_REPEAT(CAIRN_NEXT(semtimedop)(id, operations, count, cairn_countdown_next(&countdown)));
}

CAIRN_WRAPPER int semop(int id, struct sembuf *operations, size_t count)
{
    return semtimedop(id, operations, count, NULL);
}

bool cairn_system_v_syscall(long number, const long arguments[6], long *result)
{
    (void)number;
    (void)arguments;
    (void)result;
    return false;
}

const char *cairn_system_v_save(void)
{
    return NULL;
}

void cairn_system_v_restore(void)
{
}

void cairn_system_v_continue(ucontext_t *context)
{
    (void)context;
}
