/* Enters the guest's memory and descriptors in the table (image/guest_table.h), and removes
 * them. */
#include "transparent/guest/host/parts.h"
#include "transparent/image/grants.h"

#include <errno.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/select.h>
#include <sys/stat.h>

guest_state guest;
static bool is_socket[CAIRN_GUEST_DESCRIPTORS];

long guest_unjournaled(long number, const long arguments[5])
{
    return GUEST_KERNEL(number, arguments[0], arguments[1], arguments[2], arguments[3], arguments[4],
                        cairn_marked(CAIRN_MARK_GUEST, 0));
}

/* ---------------------------------------------------------------- memory */

/* mremap adds two ranges at most, and the other calls one. */
static bool is_table_full(void)
{
    return guest.table->range_count + 2 > CAIRN_GUEST_RANGES;
}

/* Replaces all ranges that overlap or touch this one by their union with it, or by what is left of
 * them without it. */
static void change_ranges(uint64_t start, uint64_t bytes, bool adds)
{
    cairn_guest_table *table = guest.table;
    cairn_guest_range *ranges = table->ranges;
    const uint64_t end = start + guest_whole_pages(bytes);
    uint32_t first = 0;

    while (first < table->range_count && ranges[first].end < start) {
        first++;
    }
    uint32_t behind = first;
    while (behind < table->range_count && ranges[behind].start <= end) {
        behind++;
    }
    const uint64_t low = first < behind && ranges[first].start < start ? ranges[first].start : start;
    const uint64_t high = first < behind && ranges[behind - 1].end > end ? ranges[behind - 1].end : end;
    const uint32_t count = adds ? 1U : (uint32_t)(low < start) + (uint32_t)(high > end);

    memmove(ranges + first + count, ranges + behind, (table->range_count - behind) * sizeof *ranges);
    table->range_count += count - (behind - first);
    if (adds || low < start) {
        ranges[first++] = (cairn_guest_range){low, adds ? high : start};
    }
    if (!adds && high > end) {
        ranges[first] = (cairn_guest_range){end, high};
    }
}

static bool owns(uint64_t address, uint64_t bytes)
{
    return cairn_guest_lists_range(guest.table, address, address + bytes);
}

long guest_adopt_memory(uint64_t address, uint64_t bytes)
{
    if (is_table_full()) {
        return -ENOMEM;
    }
    (void)GUEST_KERNEL(SYS_madvise, address, bytes, MADV_DONTFORK);
    change_ranges(address, bytes, true);
    return (long)address;
}

long guest_map(uint64_t address, uint64_t bytes, int protection, int flags, int fd, uint64_t offset)
{
    if (is_table_full() || ((flags & MAP_FIXED) != 0 && !owns(address, bytes))) {
        return -ENOMEM;
    }
    const long result =
        GUEST_KERNEL(SYS_mmap, address, bytes, protection, flags, cairn_marked(CAIRN_MARK_AGENT, fd), offset);
    return result < 0 ? result : guest_adopt_memory((uint64_t)result, bytes);
}

long guest_unmap(uint64_t address, uint64_t bytes)
{
    const long result = is_table_full() ? -ENOMEM : GUEST_KERNEL(SYS_munmap, address, bytes);

    if (result == 0) {
        change_ranges(address, bytes, false);
    }
    return result;
}

long guest_remap(const long arguments[5])
{
    const uint64_t address = (uint64_t)arguments[0];
    const int flags = (int)arguments[3];

    if (is_table_full() || !owns(address, (uint64_t)arguments[1]) || (flags & ~MREMAP_MAYMOVE) != 0) {
        return -ENOMEM;
    }
    const long result = GUEST_KERNEL(SYS_mremap, address, arguments[1], arguments[2], flags);
    if (result >= 0) {
        change_ranges(address, (uint64_t)arguments[1], false);
        change_ranges((uint64_t)result, (uint64_t)arguments[2], true);
    }
    return result;
}

/* ---------------------------------------------------------------- descriptors */

/* The program keeps the numbers that select can take, or the lower half of a smaller limit. */
static long lowest_number(void)
{
    struct rlimit limit = {0};

    (void)GUEST_KERNEL(SYS_getrlimit, RLIMIT_NOFILE, &limit);
    return limit.rlim_cur / 2 < FD_SETSIZE ? (long)(limit.rlim_cur / 2) : FD_SETSIZE;
}

long guest_adopt_descriptor(long fd)
{
    cairn_guest_table *table = guest.table;
    struct stat about = {0};

    if (fd < 0) {
        return fd;
    }
    const long moved = guest_unjournaled(SYS_fcntl, (const long[5]){fd, F_DUPFD_CLOEXEC, lowest_number()});
    (void)GUEST_KERNEL(SYS_close, fd);
    if (moved < 0 || moved >= CAIRN_GUEST_DESCRIPTORS ||
        GUEST_KERNEL(SYS_fcntl, moved, F_SETSIG, CAIRN_GUEST_MARK) != 0) {
        (void)GUEST_KERNEL(SYS_close, moved);
        return -EMFILE;
    }
    table->descriptor_end = moved >= table->descriptor_end ? (uint32_t)moved + 1 : table->descriptor_end;
    table->descriptors[moved / 64] |= UINT64_C(1) << (moved % 64);
    is_socket[moved] = GUEST_KERNEL(SYS_fstat, moved, &about) == 0 && S_ISSOCK(about.st_mode);
    return moved;
}

bool guest_is_socket(int fd)
{
    return is_socket[fd];
}

/* A low number that is not listed is one that the C library has opened by itself, as opendir
 * does. */
long guest_close(int fd)
{
    const bool is_listed = cairn_guest_lists_descriptor(guest.table, fd);
    const bool is_own =
        is_listed ? GUEST_KERNEL(SYS_fcntl, fd, F_GETSIG) == CAIRN_GUEST_MARK : fd > 2 && fd < lowest_number();

    if (is_listed) {
        guest.table->descriptors[fd / 64] &= ~(UINT64_C(1) << (fd % 64));
    }
    return is_own ? GUEST_KERNEL(SYS_close, fd) : -EBADF;
}
