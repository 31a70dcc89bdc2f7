/* Which process keeps the copy of which part: a pure function of the processes' hosts, in linear time.
 *
 * Partner copies are as in SCR, and in Zheng, Shi and Kale, "FTC-Charm++: An In-Memory
 * Checkpoint-Based Fault Tolerant Runtime", 2004. Besides its own part, each process keeps that of
 * another one, so that a process or a whole host can be replaced without a file.
 *
 *  - A process is never its own holder, and its holder is on another host if there is one.
 *  - If no host has more than half of the processes, each holds exactly one copy. Otherwise the
 *    processes of the other hosts hold the copies of the large one, as evenly as possible.
 *  - The result depends on which processes share a host, and not on the hosts' numbers. */
#ifndef CAIRN_PARTNER_PLACEMENT_H
#define CAIRN_PARTNER_PLACEMENT_H

#include <stddef.h>
#include <stdint.h>

#define PL_NONE UINT32_MAX

typedef struct pl_hosts {
    uint32_t count;       /* of processes */
    const uint32_t *host; /* [count], each below `limit` */
    uint32_t limit;
    uint32_t *scratch; /* [pl_scratch_count] */
} pl_hosts;

static inline size_t pl_scratch_count(uint32_t count, uint32_t limit)
{
    return count + (2 * (size_t)limit);
}

/* Writes holder[count]. A single process has PL_NONE. */
void pl_partners(const pl_hosts *hosts, uint32_t *holder);

/* Writes group[count], numbered from 0, for two or more processes. Groups have 2 to `size` processes,
 * or three if `size` is two and one is left over. As few as possible have two processes of one host. */
void pl_groups(const pl_hosts *hosts, uint32_t size, uint32_t *group);

#endif
