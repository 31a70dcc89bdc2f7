/* Decodes a call on the contents of an open file, such as write or ftruncate, and passes it to
 * changes.c. It becomes an entry with the range that it may touch, and these flags:
 *
 *   JN_WRITE     The file grows to the end of the range.
 *   JN_POSITION  The range begins at the descriptor's position, or with JN_APPEND at the end.
 *   JN_RESIZE    The size becomes `offset`. With JN_ANY_SIZE instead, nothing is known of it.
 *   JN_MAPPED    The range may change at any time until the next cut.
 *   JN_UNTIMED   The call sets the modification time.
 *
 * JN_END lies beyond every offset, so as a length it means all that follows. */
#include "transparent/journal/calls.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/aio_abi.h>
#include <linux/ioctl.h>

#define WRITE_APPEND    0x10 /* RWF_APPEND */
#define WRITE_NO_APPEND 0x20 /* RWF_NOAPPEND */

/* A negative offset stands for the file position. */
static jn_entry write_at(uint64_t offset)
{
    return offset > JN_END ? (jn_entry){.flags = JN_WRITE | JN_POSITION}
                           : (jn_entry){.flags = JN_WRITE, .offset = offset};
}

static void write_data(jn_request *request, int fd, jn_data data, uint64_t offset, uint64_t flags)
{
    jn_entry change = write_at(offset);

    change.flags |= (flags & WRITE_APPEND) != 0 ? JN_APPEND : 0;
    data.ignores_append = (flags & WRITE_NO_APPEND) != 0;
    jn_change_descriptor(request, fd, change, &data);
}

/* sendfile, splice and copy_file_range write as much as their source has. */
static void copy_data(jn_request *request, int fd, uint64_t offset_address, uint64_t length)
{
    uint64_t offset = UINT64_MAX;

    if (offset_address == 0 || jn_fetch(request, offset_address, &offset, sizeof offset)) {
        jn_entry change = write_at(offset);

        change.length = length;
        jn_change_descriptor(request, fd, change, NULL);
    }
}

/* io_submit takes a list of pointers to requests, of which only the writes matter. */
static void submit(jn_request *request, int64_t count, uint64_t list)
{
    struct iocb block;
    uint64_t address;

    for (int64_t i = 0; i < count; i++) {
        if (!jn_fetch(request, list + ((uint64_t)i * sizeof address), &address, sizeof address) ||
            !jn_fetch(request, address, &block, sizeof block)) {
            return;
        }
        if (block.aio_lio_opcode == IOCB_CMD_PWRITE || block.aio_lio_opcode == IOCB_CMD_PWRITEV) {
            const jn_data data = {block.aio_buf, block.aio_nbytes, block.aio_lio_opcode == IOCB_CMD_PWRITEV, false};

            write_data(request, (int)block.aio_fildes, data, (uint64_t)block.aio_offset, (uint64_t)block.aio_rw_flags);
        }
    }
}

jn_entry jn_resize_to(uint64_t size)
{
    return (jn_entry){.flags = size > JN_END ? 0 : JN_RESIZE, .offset = size, .length = JN_END};
}

/* Describes a call of fallocate. The plain one changes no bytes, and at most the size. One that
 * inserts or removes a range shifts all that follows. */
static jn_entry allocation(uint64_t mode, uint64_t offset, uint64_t length)
{
    const uint32_t grows = (mode & FALLOC_FL_KEEP_SIZE) == 0 ? JN_WRITE : 0;
    const uint64_t kind = mode & ~(uint64_t)FALLOC_FL_KEEP_SIZE;

    if (kind == 0) {
        return (jn_entry){.flags = grows, .offset = offset + length};
    }
    if (kind == FALLOC_FL_PUNCH_HOLE || kind == FALLOC_FL_ZERO_RANGE) {
        return (jn_entry){.flags = grows, .offset = offset, .length = length};
    }
    return (jn_entry){.flags = JN_ANY_SIZE, .offset = offset, .length = JN_END};
}

/* The ioctls FICLONE and FICLONERANGE give a file the blocks of another. */
static void clone_blocks(jn_request *request, int fd, uint32_t command, uint64_t address)
{
    /* The source, its offset, the length or 0 for all, and the destination's offset. */
    uint64_t range[4] = {0};

    if (command == JN_FICLONE || jn_fetch(request, address, range, sizeof range)) {
        const jn_entry change = {.flags = JN_WRITE, .offset = range[3], .length = range[2] == 0 ? JN_END : range[2]};

        jn_change_descriptor(request, fd, change, NULL);
    }
}

/* The older form of fallocate. A range that is relative, or that a 32-bit program has laid out, is
 * taken to be the whole file. */
static void clear_blocks(jn_request *request, int fd, uint32_t command, uint64_t address)
{
    struct {
        int16_t type, whence;
        uint64_t start, length, unused[3];
    } range = {.whence = SEEK_END};

    if (_IOC_SIZE(command) == sizeof range && !jn_fetch(request, address, &range, sizeof range)) {
        return;
    }
    if (range.whence == SEEK_SET) {
        jn_change_descriptor(request, fd, (jn_entry){.offset = range.start, .length = range.length}, NULL);
    } else {
        jn_change_descriptor(request, fd, (jn_entry){.length = JN_END}, NULL);
    }
}

/* An unknown request counts only on a file or directory that rolls back. */
static void control_unknown(jn_request *request, int fd, uint32_t command)
{
    char link[JN_LINK_BYTES];
    jn_state state;
    JN_SCOPED_LOCATION(location);
    const int failure = jn_look_through(jn_link_of(link, request->call->thread, fd), false, &state);

    /* EACCES means that /proc hides the caller, and not that its call will fail. */
    if (!jn_succeeds(request, failure == EACCES ? EPERM : failure) || (!S_ISREG(state.mode) && !S_ISDIR(state.mode))) {
        return;
    }
    const uint32_t type = cairn_fs_type_at(link);

    if (cairn_fs_kind_of(type) == CAIRN_FS_VIRTUAL || !jn_may_know_ioctl(type, command)) {
        return;
    }
    if (jn_find_location(request, &(jn_given_path){fd, 0, AT_EMPTY_PATH}, &location) &&
        jn_rolls_back(request->journal, &location)) {
        jn_leave_undecoded(request, "an unknown ioctl");
    }
}

/* Returns false if the request sets flags. */
static bool control(jn_request *request, int fd, uint32_t command, uint64_t address)
{
    const jn_ioctl_kind kind = jn_ioctl_kind_of(command);

    if (kind == JN_IOCTL_CLONES) {
        clone_blocks(request, fd, command, address);
    } else if (kind == JN_IOCTL_RESERVES) {
        jn_change_descriptor(request, fd, allocation(FALLOC_FL_KEEP_SIZE, 0, 0), NULL);
    } else if (kind == JN_IOCTL_CLEARS) {
        clear_blocks(request, fd, command, address);
    } else if (kind == JN_IOCTL_UNKNOWN) {
        control_unknown(request, fd, command);
    }
    return kind != JN_IOCTL_SETS_FLAGS && kind != JN_IOCTL_SETS_XFLAGS;
}

bool jn_decode_contents(jn_request *request, long number, const uint64_t *a)
{
    const int fd = (int)a[0];

    switch (number) {
    case SYS_write:
    case SYS_writev:
        write_data(request, fd, (jn_data){a[1], a[2], number == SYS_writev, false}, UINT64_MAX, 0);
        break;
    case SYS_pwrite64:
    case SYS_pwritev:
    case SYS_pwritev2:
        write_data(request, fd, (jn_data){a[1], a[2], number != SYS_pwrite64, false}, a[3],
                   number == SYS_pwritev2 ? a[5] : 0);
        break;
    case SYS_sendfile:
        copy_data(request, fd, 0, a[3]);
        break;
    case SYS_splice:
    case SYS_copy_file_range:
        copy_data(request, (int)a[2], a[3], a[4]);
        break;
    case SYS_io_submit:
        submit(request, (int64_t)a[1], a[2]);
        break;
    case SYS_ftruncate:
        jn_change_descriptor(request, fd, jn_resize_to(a[1]), NULL);
        break;
    case SYS_fallocate:
        jn_change_descriptor(request, fd, allocation((uint32_t)a[1], a[2], a[3]), NULL);
        break;
    case SYS_ioctl:
        return control(request, fd, (uint32_t)a[1], a[2]);
    case SYS_mmap: /* mprotect may make it writable, and mremap longer */
        jn_change_descriptor(request, (int)a[4], (jn_entry){.flags = JN_MAPPED, .offset = a[5], .length = JN_END},
                             NULL);
        break;
    default:
        return false;
    }
    return true;
}
