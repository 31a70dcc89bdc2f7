/* What belongs to the guest of a process (transparent/guest/guest.h). The agent has this table, the
 * guest's host fills it, and a capture leaves out what it lists. Like control.h, the layout may be
 * extended but not changed.
 *
 * The program may have replaced what the table lists. So memory also has to have MADV_DONTFORK to
 * count as the guest's, and a descriptor has to have CAIRN_GUEST_MARK. */
#ifndef CAIRN_IMAGE_GUEST_TABLE_H
#define CAIRN_IMAGE_GUEST_TABLE_H

#include "transparent/image/control.h"
#include "transparent/image/system_call.h"

#include <fcntl.h>

#define CAIRN_GUEST_START_SECONDS 30 /* then a start is given up */
#define CAIRN_GUEST_RANGES        4096
#define CAIRN_GUEST_DESCRIPTORS   65536 /* its numbers are lower */
/* The value of F_SETSIG, which belongs to the open file and has no effect without O_ASYNC. */
#define CAIRN_GUEST_MARK CAIRN_CUT_SIGNAL

typedef struct cairn_guest_range {
    uint64_t start, end;
} cairn_guest_range;

/* A fork and a restore empty it. */
typedef struct cairn_guest_table {
    volatile uint64_t thread_pointer; /* the guest's; 0: it cannot be called */
    volatile uint64_t host_pointer;   /* that of the thread which is calling it, or 0 */
    volatile uint64_t held_signals;   /* blocked during that call; the caller unblocks them */
    uint64_t vdso;                    /* this kernel's */
    uint32_t can_write_pointer;       /* without a system call */
    uint32_t range_count;
    uint32_t descriptor_end;                            /* no higher number has been listed */
    uint64_t descriptors[CAIRN_GUEST_DESCRIPTORS / 64]; /* a bit for each number */
    cairn_guest_range ranges[CAIRN_GUEST_RANGES];       /* ascending; no two are adjacent */
    uint64_t abandon;                                   /* the code at which a call continues after a crash */
} cairn_guest_table;

static inline bool cairn_guest_lists_descriptor(const cairn_guest_table *table, int fd)
{
    return fd >= 0 && fd < CAIRN_GUEST_DESCRIPTORS && (table->descriptors[fd / 64] >> (fd % 64) & 1U) != 0;
}

static inline bool cairn_guest_lists_range(const cairn_guest_table *table, uint64_t start, uint64_t end)
{
    for (uint32_t i = 0; i < table->range_count && i < CAIRN_GUEST_RANGES; i++) {
        if (table->ranges[i].start <= start && end <= table->ranges[i].end) {
            return true;
        }
    }
    return false;
}

/* Sets the thread pointer. A function that returns with another one must have no stack
 * protector. */
static inline void cairn_guest_set_pointer(const cairn_guest_table *table, uint64_t pointer)
{
    if (table->can_write_pointer) {
        cairn_arch_write_thread_pointer(pointer);
    } else {
        (void)cairn_arch_set_thread_pointer(pointer);
    }
}

#endif
