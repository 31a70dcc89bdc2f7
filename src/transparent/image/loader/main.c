/* cairn-loader: an executable without any library, which the owner turns into a saved process
 * (orders.h). It moves by starting a copy of its code, so it must have no absolute address and no
 * initialised variable. */
#include "foundation/os/host/passing.h"
#include "transparent/image/container/holder.h"
#include "transparent/image/descriptors/receive.h"
#include "transparent/image/introduce.h"
#include "transparent/image/loader/orders.h"
#include "transparent/image/next_id.h"

#include <elf.h>
#include <errno.h>
#include <signal.h>
#include <stdbool.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <unistd.h>

/* The entry calls it on a stack of the loader's own (arch/arch.h). */
_Noreturn void cairn_loader_main(const uint64_t *initial_stack);
__attribute__((visibility("hidden"))) void cairn_loader_entry(void) __asm__("_start");

static cairn_order orders[CAIRN_BATCH_ORDERS];
static int fds[CAIRN_BATCH_FDS];
static size_t fd_count;
static int owner;
static volatile bool is_copy;

static _Noreturn void fail(void)
{
    for (;;) {
        (void)CAIRN_SYSTEM_CALL(SYS_exit_group, 1);
    }
}

static void reply(long result, size_t index)
{
    const cairn_order_reply message = {result, (uint32_t)index, (int32_t)CAIRN_SYSTEM_CALL(SYS_getpid)};

    if (CAIRN_SYSTEM_CALL(SYS_sendto, owner, &message, sizeof message, MSG_NOSIGNAL) != (long)sizeof message) {
        fail();
    }
}

/* Returns the number of orders. */
static size_t receive(void)
{
    struct msghdr message = CAIRN_PASS_MESSAGE(orders, sizeof orders, CAIRN_PASS_FDS(CAIRN_BATCH_FDS));
    const long bytes = CAIRN_SYSTEM_CALL(SYS_recvmsg, owner, &message, 0);

    if (bytes <= 0 || (message.msg_flags & (MSG_TRUNC | MSG_CTRUNC)) != 0) {
        fail();
    }
    fd_count = cairn_pass_take(&message, fds, CAIRN_BATCH_FDS);
    return (size_t)bytes / sizeof *orders;
}

static long fill(uint64_t address, uint64_t bytes)
{
    while (bytes > 0) {
        const long got = CAIRN_SYSTEM_CALL(SYS_read, CAIRN_LOADER_PIPE, address, bytes);

        if (got <= 0) {
            return got < 0 ? got : -EPIPE;
        }
        address += (uint64_t)got;
        bytes -= (uint64_t)got;
    }
    return 0;
}

/* The child's reply to this order is its first. */
static long fork_loader(uint64_t flags)
{
    const long pid = CAIRN_SYSTEM_CALL(SYS_clone, flags | SIGCHLD);

    if (pid == 0 && CAIRN_SYSTEM_CALL(SYS_dup3, fds[0], owner) < 0) {
        fail();
    }
    if (pid == 0) {
        cairn_introduce(true);
    }
    return pid;
}

static void set_executable(struct prctl_mm_map *bounds, uint64_t index)
{
    if (index < fd_count) {
        bounds->exe_fd = (uint32_t)fds[index];
        (void)CAIRN_SYSTEM_CALL(SYS_prctl, PR_SET_MM, PR_SET_MM_MAP, bounds, sizeof *bounds);
    }
}

static void receive_descriptors(void)
{
    (void)CAIRN_SYSTEM_CALL(SYS_close, CAIRN_LOADER_PIPE);
    (void)CAIRN_SYSTEM_CALL(SYS_close, STDERR_FILENO);
    owner = cairn_descriptors_receive(owner);
    if (owner < 0) {
        fail();
    }
}

static _Noreturn void start_copy(uint64_t distance)
{
    *(volatile bool *)((uintptr_t)&is_copy + distance) = true;
    ((void (*)(void))((uintptr_t)cairn_loader_entry + distance))();
    fail();
}

static long execute(const cairn_order *order)
{
    const uint64_t *with = order->arguments;

    switch (order->kind) {
    case CAIRN_ORDER_CALL:
    case CAIRN_ORDER_TRY: {
        const long result = CAIRN_SYSTEM_CALL(order->number, with[0], with[1], with[2], with[3], with[4], with[5]);
        return order->kind == CAIRN_ORDER_TRY ? 0 : result;
    }
    case CAIRN_ORDER_MAP:
        return with[4] < fd_count
                   ? CAIRN_SYSTEM_CALL(SYS_mmap, with[0], with[1], with[2], with[3], fds[with[4]], with[5])
                   : -EBADF;
    case CAIRN_ORDER_FILL:
        return fill(with[0], with[1]);
    case CAIRN_ORDER_FORK:
        return fork_loader(with[0]);
    case CAIRN_ORDER_NEXT_ID:
        return cairn_set_next_id((int32_t)with[0]);
    case CAIRN_ORDER_EXECUTABLE:
        set_executable((struct prctl_mm_map *)with[0], with[1]);
        return 0;
    case CAIRN_ORDER_TERMINAL:
        return with[0] < fd_count ? CAIRN_SYSTEM_CALL(SYS_ioctl, fds[with[0]], TIOCSCTTY, 0) : -EBADF;
    case CAIRN_ORDER_JOIN:
        return with[0] < fd_count && with[1] < fd_count ? cairn_holder_join(fds[with[0]], fds[with[1]]) : -EBADF;
    case CAIRN_ORDER_DESCRIPTORS:
        receive_descriptors();
        return 0;
    case CAIRN_ORDER_POINTER:
        return cairn_arch_set_thread_pointer(with[0]);
    case CAIRN_ORDER_FLUSH:
        cairn_arch_flush_code(with[0], with[1]);
        return 0;
    case CAIRN_ORDER_MOVE:
        start_copy(with[0]);
    case CAIRN_ORDER_ENTER:
        (void)CAIRN_SYSTEM_CALL(SYS_close, owner);
        ((void (*)(uint64_t, uint64_t))with[0])(with[1], with[2]);
        fail();
    default:
        return -EINVAL;
    }
}

/* The stack has the number of arguments, then arguments, variables and pairs, each list ending with
 * 0. */
static uint64_t find_vdso(const uint64_t *at)
{
    at += at[0] + 2;
    while (*at++ != 0) {
    }
    while (at[0] != AT_NULL && at[0] != AT_SYSINFO_EHDR) {
        at += 2;
    }
    return at[0] == AT_NULL ? 0 : at[1];
}

_Noreturn void cairn_loader_main(const uint64_t *initial_stack)
{
    const uint64_t all = UINT64_MAX;

    owner = CAIRN_LOADER_SOCKET;
    if (is_copy) {
        reply(0, 0);
    } else {
        (void)CAIRN_SYSTEM_CALL(SYS_rt_sigprocmask, SIG_SETMASK, &all, NULL, sizeof all);
        cairn_introduce(true);
        reply((long)find_vdso(initial_stack), 0);
    }
    for (;;) {
        const size_t count = receive();
        long result = 0;
        size_t done = 0;

        while (done < count && result >= 0) {
            result = execute(&orders[done++]);
        }
        while (fd_count > 0) {
            (void)CAIRN_SYSTEM_CALL(SYS_close, fds[--fd_count]);
        }
        if (orders[0].kind != CAIRN_ORDER_DESCRIPTORS) {
            reply(result, done - 1);
        }
    }
}
