/* Builds and installs the seccomp filter (filter.h). That is a program in classic BPF, which the
 * kernel runs at each system call. It sees the call's number and arguments, but no memory.
 *
 * The program is a list of rules, with the most frequent calls first. IS(value, y, n) and HAS(bits,
 * y, n) test the word that was loaded last, and skip y instructions if the test holds, and
 * otherwise n. For example, this rule stops an fcntl only if it is F_SETFL:
 *
 *     IS(SYS_fcntl, 0, 4), LOAD(args[1]), IS(F_SETFL, 0, 1), STOP, ALLOW
 *
 * IF(false, call) yields a number that never matches, and so turns a rule off without changing any
 * distance. A *mark* is a constant in the upper half of an argument, which the kernel ignores. By a
 * mark the agent lets one of its own calls pass (image/grants.h). An *arrival* is a call that may
 * give a descriptor another file, which agents with grants must know. */
#include "transparent/journal/intercept/filter.h"

#include "foundation/arch/lookups.h"
#include "foundation/base/array.h"
#include "transparent/image/grants.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <unistd.h>

/* The oldest supported headers lack these. */
#define FLAG_ALL_THREADS   (1U << 0)
#define FLAG_SPEC_ALLOW    (1U << 2) /* no sandbox, so the processor need not be slowed down */
#define FLAG_NEW_LISTENER  (1U << 3)
#define FLAG_WAIT_KILLABLE (1U << 5)
#define RETURN_USER_NOTIF  0x7fc00000U

#define LOAD(field)     BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define IS(value, y, n) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, y, n)
#define HAS(bits, y, n) BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, bits, y, n)
/* STOP jumps to the last rules, and `install` sets the distance. */
#define STOP            BPF_STMT(BPF_JMP | BPF_JA, 0)
#define ALLOW           BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW)
#define ABSENT          BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | ENOSYS)
#define INVALID         BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EINVAL)
#define ALWAYS(call)    IS(call, 0, 1), STOP
#define RULE(call)      ALWAYS(call),
#define IF(is_on, call) ((is_on) ? (call) : CAIRN_ARCH_NO_CALL) /* an early rule stops that bit */
#define LOAD_MARK(n)    BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args[n]) + 4)
#define ARRIVAL(call)   ALWAYS(IF(stops_arrivals, call)),
#define LOOKUP(call)    ALWAYS(IF(stops_lookups, call)),
#define LISTING(call)   ALWAYS(IF(reads >= JN_READS_LISTINGS, call)),
#define ABOVE(n, y, no) BPF_JUMP(BPF_JMP | BPF_JGT | BPF_K, n, y, no)
#define MASK(bits)      BPF_STMT(BPF_ALU | BPF_AND | BPF_K, bits)
#define DEVICE(type)    IS((type) << 8, 0, 1), ALLOW,
#define DEVICE_RULES    (sizeof((struct sock_filter[]){JN_DEVICE_IOCTLS(DEVICE)}) / sizeof(struct sock_filter))
#define WRITES          (O_WRONLY | O_RDWR | O_CREAT | O_TRUNC)

/* `action` is what a stop means. `stops_queries` includes the calls of rt_sigaction that only read.
 * It is set for the journal's own process, which has no agent and so needs no arrivals. */
static int install(uint32_t action, unsigned flags, bool stops_queries, bool stops_vforks, jn_reads reads)
{
    const bool stops_arrivals = action == RETURN_USER_NOTIF && !stops_queries;
    const bool stops_reads = reads >= JN_READS_OPENS;
    const bool stops_lookups = reads == JN_READS_LOOKUPS;
    const uint32_t passing_opens = stops_lookups ? O_DIRECTORY : O_PATH | O_DIRECTORY;
    /* clang-format off */
    struct sock_filter rules[] = {
        /* All calls of another architecture, such as those of a 32-bit program. */
        LOAD(arch), IS(CAIRN_ARCH_AUDIT, 1, 0), STOP,
        /* Calls that are newer than this filter, and those with CAIRN_ARCH_NO_CALL. */
        LOAD(nr), IS(UINT32_MAX, 2, 0), ABOVE(CAIRN_SYS_LAST_KNOWN, 0, 1), STOP,
        /* Writes, unless the agent has marked them. */
        IS(SYS_write, 2, 0), IS(SYS_writev, 1, 0), IS(SYS_pwrite64, 0, 4),
            LOAD_MARK(0), IS(CAIRN_MARK_PASS, 1, 0), STOP, ALLOW,
        ALWAYS(SYS_pwritev2), ALWAYS(SYS_sendfile),
        /* Opens for writing, and on request those for reading. */
        IS(SYS_openat, 0, 9), LOAD(args[2]), HAS(WRITES, 3, stops_reads ? 0 : 6), HAS(passing_opens, 5, 0),
            LOAD_MARK(0), IS(CAIRN_MARK_PASS, 3, 0),
            LOAD_MARK(0), IS(CAIRN_MARK_AGENT, 1, 0), STOP, ALLOW,
        IS(CAIRN_ARCH_SYS_OPEN, 0, 5), LOAD(args[1]), HAS(WRITES, 1, stops_reads ? 0 : 2),
            HAS(passing_opens, 1, 0), STOP, ALLOW,
        /* The commands that duplicate a descriptor, or may change its O_APPEND. */
        IS(IF(stops_arrivals, SYS_fcntl), 0, 8), LOAD_MARK(0), IS(CAIRN_MARK_PASS, 5, 0),
            LOAD(args[1]), IS(F_DUPFD, 2, 0), IS(F_DUPFD_CLOEXEC, 1, 0), IS(F_SETFL, 0, 1), STOP, ALLOW,
        /* The calls by which one part of a job script may reach another. */
        ALWAYS(IF(stops_reads, SYS_execve)), ALWAYS(IF(stops_reads, SYS_listen)),
        ALWAYS(IF(stops_reads, SYS_connect)),
        IS(IF(stops_reads, SYS_kill), 0, 4), LOAD_MARK(1), IS(CAIRN_MARK_AGENT, 1, 0), STOP, ALLOW,
        /* Shared mappings of files, and the ioctls that may be a file system's. */
        IS(SYS_mmap, 0, 7), LOAD(args[3]), HAS(MAP_ANONYMOUS, 4, 0), HAS(MAP_SHARED, 0, 3),
            LOAD_MARK(4), IS(CAIRN_MARK_AGENT, 1, 0), STOP, ALLOW,
        IS(SYS_ioctl, 0, DEVICE_RULES + 3), LOAD(args[1]), MASK(0xff00), JN_DEVICE_IOCTLS(DEVICE) STOP,
        /* New signal handlers (actions.h), and new children (forks.h). */
        IS(SYS_rt_sigaction, 0, 6),
            LOAD_MARK(0), IS(CAIRN_MARK_AGENT, 3, 0), LOAD(args[1]), IS(0, !stops_queries, 0), STOP, ALLOW,
        ALWAYS(IF(stops_vforks, CAIRN_ARCH_SYS_VFORK)), ALWAYS(IF(stops_vforks, CAIRN_SYS_CLONE3)),
        IS(IF(stops_vforks, SYS_clone), 0, 4), LOAD(args[0]), HAS(CLONE_VFORK, 0, 1), STOP, ALLOW,
        /* io_uring changes files without system calls, so it gets ENOSYS. Libraries then do without
         * it, as on an old kernel. */
        IS(CAIRN_SYS_IO_URING_SETUP, 0, 1), ABSENT,
        /* A filter for all threads would bring this one to the journal's, which would wait for themselves. */
        IS(IF(stops_queries, SYS_seccomp), 0, 4), LOAD(args[1]), HAS(FLAG_ALL_THREADS, 0, 1), INVALID, ALLOW,
        IS(SYS_open_by_handle_at, 0, 4), LOAD(args[2]), HAS(O_TRUNC, 0, !stops_arrivals), STOP, ALLOW,
        ALWAYS(SYS_splice), JN_FILE_CALLS(RULE)
        IS(IF(stops_arrivals, SYS_recvmsg), 0, 4), LOAD_MARK(0), IS(CAIRN_MARK_AGENT, 1, 0), STOP, ALLOW,
        /* Lookups, while files are hidden. With AT_EMPTY_PATH the C library examines a
         * descriptor. */
        IS(IF(stops_lookups, SYS_newfstatat), 0, 4), LOAD(args[3]), HAS(AT_EMPTY_PATH, 1, 0), STOP, ALLOW,
        IS(IF(stops_lookups, SYS_statx), 0, 4), LOAD(args[2]), HAS(AT_EMPTY_PATH, 1, 0), STOP, ALLOW,
        CAIRN_LOOKUPS(LOOKUP)
        /* Listings. The agent's mark does not count while files are hidden. */
        IS(IF(!stops_lookups, SYS_getdents64), 0, 5), LOAD(args[2]), MASK(CAIRN_MARK_LISTING_BITS),
            IS(CAIRN_MARK_LISTING, 1, reads >= JN_READS_LISTINGS ? 0 : 1), STOP, ALLOW,
        CAIRN_LISTINGS(LISTING)
        ARRIVAL(SYS_recvmmsg) JN_DESCRIPTOR_CALLS(ARRIVAL)
        /* These arrivals may also begin a conversation with the outside. */
        ALWAYS(IF(stops_arrivals || stops_reads, SYS_accept)), ALWAYS(IF(stops_arrivals || stops_reads, SYS_accept4)),
        ALLOW,
        /* The last rules: each STOP leads here, and only the calls of a guest still pass. */
        LOAD_MARK(5), IS(CAIRN_MARK_GUEST, 0, 1), ALLOW, BPF_STMT(BPF_RET | BPF_K, action),
    };
    /* clang-format on */
    const uint32_t last_rules = CAIRN_COUNT_OF(rules) - 4;
    const struct sock_fprog program = {CAIRN_COUNT_OF(rules), rules};

    for (uint32_t i = 0; i < last_rules; i++) {
        rules[i].k = rules[i].code == (BPF_JMP | BPF_JA) ? last_rules - i - 1 : rules[i].k;
    }
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0) {
        return -1;
    }
    return (int)syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, flags, &program);
}

bool jn_brings_descriptor(int number)
{
#define OR_IS(call) || number == (call)
    return number == SYS_fcntl || number == SYS_accept || number == SYS_accept4 || number == SYS_recvmsg ||
           number == SYS_recvmmsg JN_DESCRIPTOR_CALLS(OR_IS);
}

int jn_filter_with_listener(bool is_own, bool stops_vforks, jn_reads reads)
{
    const int listener = install(RETURN_USER_NOTIF, FLAG_NEW_LISTENER | FLAG_SPEC_ALLOW | FLAG_WAIT_KILLABLE, is_own,
                                 stops_vforks, reads);

    if (listener < 0 && errno == EINVAL) { /* Linux before 5.19 lacks FLAG_WAIT_KILLABLE */
        return install(RETURN_USER_NOTIF, FLAG_NEW_LISTENER | FLAG_SPEC_ALLOW, is_own, stops_vforks, reads);
    }
    return listener;
}

int jn_filter_with_tracer(jn_reads reads)
{
    const int result = install(SECCOMP_RET_TRACE, FLAG_SPEC_ALLOW, false, false, reads);

    return result < 0 && errno == EINVAL ? install(SECCOMP_RET_TRACE, 0, false, false, reads) : result;
}
