/* The seccomp filter stops every system call that may change a file, until the journal has recorded
 * it. A process installs the filter once, and all its descendants inherit it. This header lists
 * those calls, and defines the form in which they reach the journal (channel.h). */
#ifndef CAIRN_JOURNAL_INTERCEPT_FILTER_H
#define CAIRN_JOURNAL_INTERCEPT_FILTER_H

#include "foundation/arch/attributes.h"
#include "transparent/journal/intercept/ioctls.h"

#include <stdbool.h>
#include <stdint.h>

/* The calls that are stopped whatever they ask for, and that never wait for a pipe or a socket.
 * Only a mark lets one pass (filter.c). */
/* clang-format off */
#define JN_FILE_CALLS(X)                                                                                               \
    X(SYS_pwrite64) X(SYS_pwritev) X(SYS_copy_file_range) X(SYS_io_submit) X(CAIRN_SYS_IO_URING_ENTER)                 \
    X(CAIRN_SYS_OPENAT2) X(SYS_truncate) X(SYS_ftruncate) X(SYS_fallocate)                                             \
    X(SYS_renameat) X(SYS_renameat2) X(SYS_linkat) X(SYS_symlinkat) X(SYS_mkdirat) X(SYS_mknodat) X(SYS_unlinkat)      \
    X(SYS_fchmod) X(SYS_fchmodat) X(CAIRN_SYS_FCHMODAT2) X(SYS_utimensat) X(SYS_bind)                                  \
    X(SYS_inotify_add_watch) X(SYS_inotify_rm_watch) X(SYS_acct) X(SYS_remap_file_pages)                               \
    CAIRN_ATTRIBUTE_CALLS(X) CAIRN_ARCH_FILE_CALLS(X)

/* The calls that make a descriptor which can be written to, and that never wait. They are stopped
 * where agents may remember descriptors (image/grants.h). So are accept, recvmsg, and the commands
 * of fcntl that duplicate or change O_APPEND. */
#define JN_DESCRIPTOR_CALLS(X)                                                                                         \
    X(SYS_dup) X(SYS_dup3) X(CAIRN_SYS_PIDFD_GETFD) X(SYS_open_by_handle_at) X(SYS_memfd_create)                       \
    X(SYS_pipe2) X(SYS_socket) X(SYS_socketpair) X(SYS_eventfd2) CAIRN_ARCH_DESCRIPTOR_CALLS(X)
/* clang-format on */

/* Whether the filter has stopped this call only because it may make or change a descriptor. */
bool jn_brings_descriptor(int number);

/* A call that waits for the journal, laid out as the kernel's seccomp_notif. The messages between
 * the journal and cairn-tracer have this form too. */
typedef struct jn_call {
    uint64_t id;
    int32_t thread;
    uint32_t flags;
    int32_t number;
    uint32_t architecture;
    uint64_t instruction;
    uint64_t arguments[6];
} jn_call;

/* The `flags` of a message to the tracer. It answers the last three when they are done, with 0 or
 * an errno in `number`. */
enum {
    JN_RESUME = 1,    /* let the thread make its call */
    JN_REPEAT,        /* let it take its signals, and then begin the call again */
    JN_COMPLETE,      /* let its call return arguments[0] without being made */
    JN_TRACE,         /* report the calls of this process and its descendants */
    JN_RESTART_CALLS, /* keep signals from failing this process's calls at the listener */
    /* The same for the next child of this thread of process arguments[0], and its descendants. */
    JN_FOLLOW_FORK
};

/* A process sends the journal a request by calling fchmod with a negative descriptor, which names
 * the request. The filter stops that call like any other fchmod. */
static inline bool jn_is_request(const jn_call *call, int request)
{
    return call->number == SYS_fchmod && (int)call->arguments[0] == request;
}

#define JN_TRACER_NAME "cairn-tracer"
/* With this argument it continues in an orphan, which first sends its pid as `thread`. */
#define JN_TRACER_DETACH "detach"
/* With this one it only prints cairn_features_lacking(), for a rank that must not fork. */
#define JN_TRACER_FEATURES "features"

/* Which of the calls that change nothing are stopped. */
typedef enum jn_reads {
    JN_READS_PASS,
    JN_READS_OPENS,    /* those that open a file for reading, or execute it; listen, connect, kill */
    JN_READS_LISTINGS, /* also those that list a directory */
    JN_READS_LOOKUPS   /* also those that show whether a name exists */
} jn_reads;

/* These install it in the calling thread, and are async-signal-safe. They return -1 with errno
 * set. */
/* Returns the listener. It needs Linux 5.5, and no other listener among the thread's filters.
 * `is_own`: for the journal's own process, which has no agent. It also stops calls that only read
 * the action of a signal (actions.h), and none that only bring a descriptor.
 * `stops_vforks`: also calls that may start a child in the caller's memory (forks.h). */
int jn_filter_with_listener(bool is_own, bool stops_vforks, jn_reads reads);
/* The calls stop for the thread's tracer. */
int jn_filter_with_tracer(jn_reads reads);

#endif
