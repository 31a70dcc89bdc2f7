/* Lets the C library's writes pass the journal's filter (image/grants.h).
 *
 *     grant.c     the journal's table, and the writes that it counts
 *     writes.c    the wrappers; what each descriptor is
 *     stdio.c     leads stdio here
 *
 * All of it is async-signal-safe. */
#ifndef CAIRN_IMAGE_AGENT_WRITES_H
#define CAIRN_IMAGE_AGENT_WRITES_H

#include "foundation/rundir/direct.h"
#include "transparent/image/agent/continue.h"
#include "transparent/image/agent/parts.h"
#include "transparent/image/grants.h"

#include <sys/uio.h>

typedef struct cairn_write {
    long number;
    int fd;
    const struct iovec *parts; /* readable; one, unless the call is writev */
    int count;
    off_t offset; /* of pwrite64 */
    uint64_t bytes;
} cairn_write;

/* What a thread had seen before it examined a descriptor. Its findings hold while both are the
 * same. */
typedef struct cairn_write_moment {
    uint64_t interruptions, epoch;
    bool has_asked; /* the journal has just opened a grant for this write */
    bool appends;   /* a finding: it is a file with O_APPEND */
} cairn_write_moment;

/* A signal handler may give a descriptor another file, and a cut ends all grants. So a call may
 * pass the filter only if neither has come since the descriptor was examined. These make a call
 * with a mark unless cairn_interruptions has changed. They return what the kernel does, or
 * CAIRN_NOT_MADE. */
static inline long cairn_gate_call(long number, uint32_t mark, int fd, const long rest[static 3],
                                   uint64_t interruptions)
{
    const uint64_t descriptor = cairn_marked(mark, fd);

    return CAIRN_NAMED(number, fd, rest[0],
                       cairn_arch_gate(descriptor, rest[0], rest[1], rest[2], interruptions, number));
}

static inline long cairn_gate_write(const cairn_write *call, uint32_t mark, uint64_t interruptions)
{
    const bool is_vector = call->number == SYS_writev;
    const long rest[] = {is_vector ? (long)call->parts : (long)call->parts->iov_base,
                         is_vector ? call->count : (long)call->bytes, call->offset};

    return cairn_gate_call(call->number, mark, call->fd, rest, interruptions);
}

/* grant.c: the table's epoch, continued over all tables. It is even while there is none. */
uint64_t cairn_grants_epoch(void);
bool cairn_grants_are_mapped(void);
/* A call that the filter has not stopped has brought descriptors. */
void cairn_grants_advance(void);
/* A write has found the epoch even. After many, the process asks the journal for the table. */
void cairn_grants_miss(bool is_file);
/* Where a write that passes this output gate is to be noted. NULL: that is not mapped yet. */
volatile cairn_direct_progress *cairn_grants_progress(unsigned gate);
/* Which opens of this path for reading may pass until the next cut, as a CAIRN_ADMITS value. The path
 * is readable. */
uint64_t cairn_grants_admit_read(const char *path);
/* A call has been stopped that the table might have admitted. After a few, the table is mapped. */
void cairn_grants_want_table(void);
/* Whether listings may pass until the next cut. */
bool cairn_grants_admit_listings(void);
/* Returns the index of a file's grant, or CAIRN_GRANTS. */
unsigned cairn_grant_find(uint64_t device, uint64_t inode);
/* Makes the write and counts it, or returns CAIRN_NOT_MADE. */
long cairn_grant_write(unsigned index, const cairn_write *call, cairn_write_moment moment);

/* writes.c: false if the C library is to make the call. Otherwise *result is the kernel's. */
bool cairn_write_try(const cairn_write *call, long *result);

/* stdio.c */
void cairn_stdio_redirect(void);

#endif
