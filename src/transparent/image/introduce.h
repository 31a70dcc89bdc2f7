/* Yama limits who may read and trace a process, but the process itself can allow both. So every
 * process of a tree introduces itself to the journal, as soon as it has new memory. The request is
 * a call that the journal's filter stops, and that fails with EBADF where no listener answers:
 *
 *     fchmod(CAIRN_INTRODUCTION, the thread's id, a readable address or 0)
 *
 * The answer's low bits name the process that is to be allowed to trace, or are 0. If the journal
 * cannot read the address, the high bits name an abstract socket, to which the process sends its
 * memory as a descriptor (journal/intercept/memory.h).
 *
 * Images contain this code, so the protocol may be extended but not changed. It needs no C library. */
#ifndef CAIRN_IMAGE_INTRODUCE_H
#define CAIRN_IMAGE_INTRODUCE_H

#include "foundation/os/host/passing.h"
#include "transparent/image/system_call.h"

#include <fcntl.h>
#include <signal.h>
#include <stdbool.h>
#include <sys/prctl.h>
#include <sys/un.h>

#define CAIRN_INTRODUCTION            (-0xca1)
#define CAIRN_INTRODUCTION_PID_BITS   22U
#define CAIRN_INTRODUCTION_NAME_BYTES 5 /* of an address that the kernel has chosen, after its NUL */

static inline void cairn_send_memory(uint64_t name)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    struct msghdr message = CAIRN_PASS_MESSAGE("", 1, CAIRN_PASS_FDS(1));
    const long socket = CAIRN_SYSTEM_CALL(SYS_socket, AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    const int memory = (int)CAIRN_SYSTEM_CALL(SYS_openat, AT_FDCWD, "/proc/thread-self/mem", O_RDONLY | O_CLOEXEC);

    memcpy(address.sun_path + 1, &name, CAIRN_INTRODUCTION_NAME_BYTES);
    message.msg_name = &address;
    message.msg_namelen = sizeof address.sun_family + 1 + CAIRN_INTRODUCTION_NAME_BYTES;
    (void)CAIRN_SYSTEM_CALL(SYS_sendmsg, socket, cairn_pass_attach(&message, &memory, 1), MSG_NOSIGNAL);
    (void)CAIRN_SYSTEM_CALL(SYS_close, memory);
    (void)CAIRN_SYSTEM_CALL(SYS_close, socket);
}

/* A child of vfork has no memory of its own. Signals are blocked, so that no cut sees the
 * descriptors. */
static inline void cairn_introduce(bool has_own_memory)
{
    const uint64_t all = UINT64_MAX;
    uint64_t mask = 0;

    (void)CAIRN_SYSTEM_CALL(SYS_rt_sigprocmask, SIG_SETMASK, &all, &mask, sizeof all);
    const long result =
        CAIRN_SYSTEM_CALL(SYS_fchmod, CAIRN_INTRODUCTION, CAIRN_SYSTEM_CALL(SYS_gettid), has_own_memory ? &all : NULL);
    const uint64_t answer = result > 0 ? (uint64_t)result : 0;
    const uint64_t tracer = answer & ((1U << CAIRN_INTRODUCTION_PID_BITS) - 1);

    if (tracer != 0) {
        (void)CAIRN_SYSTEM_CALL(SYS_prctl, PR_SET_PTRACER, tracer);
    }
    if (answer >> CAIRN_INTRODUCTION_PID_BITS != 0) {
        cairn_send_memory(answer >> CAIRN_INTRODUCTION_PID_BITS);
    }
    (void)CAIRN_SYSTEM_CALL(SYS_rt_sigprocmask, SIG_SETMASK, &mask, NULL, sizeof mask);
}

#endif
