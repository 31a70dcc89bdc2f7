/* The host's side of a guest.
 *
 *     host.c    guest.h: switches to the guest and back
 *     load.c    maps the guest's loader, and makes its stack
 *     start.c   runs the start in a child that shares the memory
 *     calls.c   decides on each system call of the guest
 *     owned.c   lists the guest's memory and descriptors
 *     verbs.c   descriptors that the RDMA driver returns
 *
 * The last four run with the guest's thread pointer: they must not use errno or other thread-local
 * storage. Their failures are negative errnos. */
#ifndef CAIRN_GUEST_HOST_PARTS_H
#define CAIRN_GUEST_HOST_PARTS_H

#include "transparent/guest/link.h"
#include "transparent/image/guest_table.h"

typedef struct guest_state {
    cairn_guest_table *table;
    void (*serve)(void *request);
    uint64_t entry;       /* of the loader */
    uint64_t first_stack; /* the pointer with which that begins */
    uint64_t call_stack;  /* the same for each call */
    uint64_t thread_pointer;
    bool is_starting;
    long pid, thread; /* of the caller of guest_start */
    char output[400]; /* the end of what the guest has printed */
    size_t output_bytes;
    const char *ending; /* how a start has failed, or NULL */
} guest_state;

extern guest_state guest;

static inline uint64_t guest_whole_pages(uint64_t bytes)
{
    return (bytes + CAIRN_PAGE_BYTES - 1) & -CAIRN_PAGE_BYTES;
}

/* load.c: sets `entry` and `first_stack`. Returns NULL, or the cause of a failure. */
const char *guest_load(const char *path, const char *const *environment);

/* start.c: returns when the guest serves or has ended. All signals must be blocked. */
long guest_run_start(void);

/* calls.c */
guest_system_call_function guest_system_call;

/* The one instruction that makes system calls during the start. */
#define GUEST_KERNEL(...) GUEST_KERNEL_6(__VA_ARGS__, 0, 0, 0, 0, 0, 0, 0)
#define GUEST_KERNEL_6(number, a, b, c, d, e, f, ...)                                                                  \
    cairn_arch_known_call(number, (long)(a), (long)(b), (long)(c), (long)(d), (long)(e), (long)(f))

/* owned.c: a call of at most five arguments, which the journal does not see. */
long guest_unjournaled(long number, const long arguments[5]);

long guest_map(uint64_t address, uint64_t bytes, int protection, int flags, int fd, uint64_t offset);
long guest_unmap(uint64_t address, uint64_t bytes);
long guest_remap(const long arguments[5]);
long guest_adopt_memory(uint64_t address, uint64_t bytes);
/* Takes a new descriptor or a failure, and returns the number that the guest is to use. */
long guest_adopt_descriptor(long fd);
long guest_close(int fd);
/* Of an adopted descriptor. */
bool guest_is_socket(int fd);

/* verbs.c: after a successful write or ioctl on a descriptor of the guest. */
void guest_verbs_after_write(int fd, const void *data, size_t bytes);
void guest_verbs_after_ioctl(unsigned request, void *argument);

#endif
