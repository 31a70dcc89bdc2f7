/* Finds the sockets for whose data a thread waits. The program runs meanwhile, so one may be missed.
 * That does no harm, since the restored program's read is noticed (sockets/closed.h). */
#include "transparent/companion/connections/parts.h"

#include "foundation/arch/arch.h"
#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/host/peek.h"
#include "foundation/os/proc.h"

#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <sys/select.h>
#include <unistd.h>

uint64_t readers_socket_of(const char *target)
{
    uint64_t inode = 0;

    return cairn_take_text(&target, "socket:[") && cairn_take_u64(&target, &inode) ? inode : 0;
}

static void add(awaited_sockets *list, pid_t thread, int fd)
{
    char path[CAIRN_PATH_BYTES];
    char target[40] = "";

    (void)!readlink(cairn_proc_path(path, thread, "fd/%d", fd), target, sizeof target - 1);
    const uint64_t inode = readers_socket_of(target);

    if (inode != 0 && CAIRN_RESERVE(list->inodes, list->capacity, list->count + 1)) {
        list->inodes[list->count++] = inode;
    }
}

static void add_polled(awaited_sockets *list, pid_t thread, uint64_t address, size_t count)
{
    struct pollfd fds[FD_SETSIZE];

    if (count == 0 || count > FD_SETSIZE || cairn_peek(thread, address, fds, count * sizeof *fds) != 0) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        if ((fds[i].events & (POLLIN | POLLRDNORM | POLLRDHUP)) != 0) {
            add(list, thread, fds[i].fd);
        }
    }
}

static void add_selected(awaited_sockets *list, pid_t thread, uint64_t address, size_t count)
{
    unsigned char bits[FD_SETSIZE / CHAR_BIT];

    if (count == 0 || count > FD_SETSIZE || cairn_peek(thread, address, bits, (count + CHAR_BIT - 1) / CHAR_BIT) != 0) {
        return;
    }
    for (size_t i = 0; i < count; i++) {
        if ((bits[i / CHAR_BIT] >> (i % CHAR_BIT) & 1) != 0) {
            add(list, thread, (int)i);
        }
    }
}

static bool read_call(pid_t thread, cairn_arch_call *call)
{
    char path[CAIRN_PATH_BYTES];
    char line[256];
    const char *at = line;
    uint64_t number = 0;
    long arguments[6];

    if (!cairn_file_read_line(cairn_proc_path(path, thread, "syscall"), line, sizeof line) ||
        !cairn_take_u64(&at, &number)) {
        return false;
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(arguments); i++) {
        uint64_t argument = 0;

        if (!cairn_take_text(&at, " 0x") || !cairn_take_hex(&at, &argument)) {
            return false;
        }
        arguments[i] = (long)argument;
    }
    *call = cairn_arch_common_call((long)number, arguments);
    return true;
}

static void add_thread(awaited_sockets *list, pid_t thread)
{
    cairn_arch_call call;

    if (!read_call(thread, &call)) {
        return;
    }
    switch (call.number) {
    case SYS_read:
    case SYS_readv:
    case SYS_recvfrom:
    case SYS_recvmsg:
    case SYS_splice:
        add(list, thread, (int)call.arguments[0]);
        break;
    case CAIRN_ARCH_SYS_POLL:
    case SYS_ppoll:
        add_polled(list, thread, (uint64_t)call.arguments[0], (uint32_t)call.arguments[1]);
        break;
    case SYS_pselect6:
        add_selected(list, thread, (uint64_t)call.arguments[1], (uint32_t)call.arguments[0]);
        break;
    default:
        break;
    }
}

void readers_find(awaited_sockets *list, pid_t keeper)
{
    size_t count = 0;
    pid_t *const pids = cairn_descendants(keeper, &count);

    list->count = 0;
    for (size_t i = 0; i < count; i++) {
        cairn_dir threads = cairn_proc_threads(pids[i]);

        for (pid_t thread; (thread = cairn_proc_next(&threads)) > 0;) {
            add_thread(list, thread);
        }
        cairn_dir_close(&threads);
    }
    free(pids);
}
