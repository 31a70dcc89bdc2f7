/* On x86-64, a signal handler sees the arguments of the system call that it has interrupted, but
 * not its number. So the owner reads that in /proc, and sends it with the signal of the cut. */
#ifndef CAIRN_IMAGE_BLOCKED_CALL_H
#define CAIRN_IMAGE_BLOCKED_CALL_H

#include <signal.h>
#include <stdint.h>

#define CAIRN_BLOCKED_CALL_WORDS 8 /* the six arguments, the stack pointer and the return address */

/* The thread may have gone to another call before the signal arrives. This tells them apart. */
static inline uint32_t cairn_blocked_call_checksum(const uint64_t words[static CAIRN_BLOCKED_CALL_WORDS])
{
    uint64_t sum = 0;

    for (int i = 0; i < CAIRN_BLOCKED_CALL_WORDS; i++) {
        sum = (sum + words[i] + (sum >> 32)) * UINT64_C(0x9e3779b97f4a7c15);
    }
    return (uint32_t)(sum >> 32);
}

/* If the thread waits in a system call, this sets si_errno to its number plus 1, and the upper half
 * of si_value to its checksum. */
void cairn_blocked_call_describe(pid_t thread, siginfo_t *info);

#endif
