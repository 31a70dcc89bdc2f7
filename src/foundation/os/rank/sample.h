/* Finds the instruction at which the main thread of this process is, from another thread.
 *
 * The kernel shows it for a thread that sleeps. A running thread gets a signal from a timer on its
 * CPU time, which the kernel delivers only between system calls, so that none fails with EINTR. The
 * handler notes one address. It does not unwind the stack, which can crash in assembly code. */
#ifndef CAIRN_OS_RANK_SAMPLE_H
#define CAIRN_OS_RANK_SAMPLE_H

#include <stdbool.h>
#include <stdint.h>

typedef struct cairn_sample {
    bool sleeps;       /* in a system call */
    uintptr_t address; /* 0: it is not known yet, or there is no safe way to find it */
} cairn_sample;

/* Returns the newest sample. Call it repeatedly, from one thread at a time. */
cairn_sample cairn_sample_take(void);
/* Removes the timer and the handler, if cairn_sample_take has installed them. */
void cairn_sample_end(void);

#endif
