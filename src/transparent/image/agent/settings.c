/* Settings that the kernel keeps for a process or a thread, such as its nice value. Those that the
 * tree has changed come back at a restore, or prevent a snapshot. The others are the batch
 * system's, and the next launch has its own. */
#include "transparent/image/agent/parts.h"
#include "transparent/image/container/holder.h"

#include <fcntl.h>
#include <linux/capability.h>
#include <linux/keyctl.h>
#include <sched.h>
#include <stdarg.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>

/* The headers of Linux 4.18 lack most of these. */
enum { GET_SPECULATION = 52, SET_SPECULATION, SET_USER_DISPATCH = 59, SET_MDWE = 65, GET_MDWE, SET_MERGE, GET_MERGE };
enum { MEMBARRIER_REGISTERS = 4 | 16 | 64 | 256, MEMBARRIER_GET_REGISTRATIONS = 512 };
enum { POLICY_DEADLINE = 6, LOCK_ON_FAULT = 4, PROTECTION_KEYS = 16 };

#define OOM_PATH   "/proc/thread-self/oom_score_adj"
#define OOM_OFFSET 1000 /* makes the score positive */
#define NODE_BITS  47   /* a memory policy for higher nodes is not kept */

/* `get` returns a value that is not negative, or an errno. */
typedef struct setting {
    long (*get)(const struct setting *);
    long (*set)(const struct setting *, long value); /* NULL: a change prevents snapshots */
    /* The refusal, or why a restore has failed. NULL for what only affects speed, and is given up
     * if the next launch does not allow it. */
    const char *text;
    int get_option, set_option; /* of prctl, or as the functions like */
} setting;

static _Atomic long barriers; /* the registrations that have passed through syscall(2) */
static cairn_settings of_process;

/* ---------------------------------------------------------------- reading and writing */

static long get_option(const setting *which)
{
    return CAIRN_SYSTEM_CALL(SYS_prctl, which->get_option);
}

static long get_option_by_pointer(const setting *which)
{
    int value = 0;
    const long result = CAIRN_SYSTEM_CALL(SYS_prctl, which->get_option, &value);

    return result < 0 ? result : value;
}

static long set_option(const setting *which, long value)
{
    return CAIRN_SYSTEM_CALL(SYS_prctl, which->set_option, value);
}

static long set_huge_pages(const setting *which, long value)
{
    return CAIRN_SYSTEM_CALL(SYS_prctl, which->set_option, value & 1, value & ~1);
}

static long set_machine_check(const setting *which, long value)
{
    return CAIRN_SYSTEM_CALL(SYS_prctl, which->set_option, PR_MCE_KILL_SET, value);
}

static long get_speculation(const setting *which)
{
    return CAIRN_SYSTEM_CALL(SYS_prctl, GET_SPECULATION, which->get_option);
}

/* The lowest bit only says that a thread can choose. */
static long set_speculation(const setting *which, long value)
{
    return CAIRN_SYSTEM_CALL(SYS_prctl, SET_SPECULATION, which->get_option, value & ~1);
}

static long get_of_processor(const setting *which)
{
    return cairn_is_under_valgrind() ? -ENOSYS : cairn_arch_get_setting(which->get_option);
}

static long set_of_processor(const setting *which, long value)
{
    return cairn_arch_set_setting(which->set_option, value);
}

#define GETTER(name, ...)                                                                                              \
    static long name(const setting *which)                                                                             \
    {                                                                                                                  \
        (void)which;                                                                                                   \
        return CAIRN_SYSTEM_CALL(__VA_ARGS__);                                                                         \
    }
#define SETTER(name, ...)                                                                                              \
    static long name(const setting *which, long value)                                                                 \
    {                                                                                                                  \
        (void)which;                                                                                                   \
        return CAIRN_SYSTEM_CALL(__VA_ARGS__);                                                                         \
    }

GETTER(get_nice, SYS_getpriority, PRIO_PROCESS, 0)
SETTER(set_nice, SYS_setpriority, PRIO_PROCESS, 0, 20 - value)
GETTER(get_io_priority, SYS_ioprio_get, 1, 0)
SETTER(set_io_priority, SYS_ioprio_set, 1, 0, value)
GETTER(get_personality, SYS_personality, UINT32_MAX)
SETTER(set_personality, SYS_personality, value)
SETTER(set_locking, SYS_mlockall, value)
SETTER(set_policy, SYS_sched_setscheduler, 0, value >> 8, &(struct sched_param){(int)(value & 0xff)})
SETTER(set_memory_policy, SYS_set_mempolicy, value & 0xffff, &(long){value >> 16}, NODE_BITS + 1)

static long get_policy(const setting *which)
{
    const long policy = CAIRN_SYSTEM_CALL(SYS_sched_getscheduler, 0);
    struct sched_param parameters = {0};

    (void)which;
    (void)CAIRN_SYSTEM_CALL(SYS_sched_getparam, 0, &parameters);
    return policy < 0 ? policy : policy << 8 | parameters.sched_priority;
}

static long get_deadline_policy(const setting *which)
{
    (void)which;
    return (CAIRN_SYSTEM_CALL(SYS_sched_getscheduler, 0) & ~SCHED_RESET_ON_FORK) == POLICY_DEADLINE;
}

static long get_memory_policy(const setting *which)
{
    uint64_t nodes[16] = {0};
    int mode = 0;
    const long result = CAIRN_SYSTEM_CALL(SYS_get_mempolicy, &mode, nodes, 8 * sizeof nodes);

    (void)which;
    return result < 0 || nodes[0] >> NODE_BITS != 0 ? -EINVAL : (long)(nodes[0] << 16) | mode;
}

static long get_oom_score(const setting *which)
{
    char text[16];
    const long bytes = cairn_agent_read(OOM_PATH, text, sizeof text);

    (void)which;
    if (bytes < 0) {
        return bytes;
    }
    return OOM_OFFSET + (*text == '-' ? -(long)cairn_agent_number(text + 1, 10) : (long)cairn_agent_number(text, 10));
}

static long set_oom_score(const setting *which, long value)
{
    const int32_t score = (int32_t)value - OOM_OFFSET;
    char text[16] = "-";
    const char *end = cairn_agent_digits(text + (score < 0), score < 0 ? -score : score);
    const long fd = CAIRN_SYSTEM_CALL(SYS_openat, AT_FDCWD, OOM_PATH, O_WRONLY | O_CLOEXEC);
    const long result = fd < 0 ? fd : CAIRN_SYSTEM_CALL(SYS_write, fd, text, end - text);

    (void)which;
    (void)CAIRN_SYSTEM_CALL(SYS_close, fd < 0 ? -1 : fd);
    return result;
}

/* Linux before 6.3 does not tell. */
static long get_barriers(const setting *which)
{
    const long registered = CAIRN_SYSTEM_CALL(SYS_membarrier, MEMBARRIER_GET_REGISTRATIONS);

    (void)which;
    return registered >= 0 ? registered : barriers;
}

static long set_barriers(const setting *which, long value)
{
    long result = 0;

    (void)which;
    barriers = value;
    for (; value != 0 && result == 0; value &= value - 1) {
        result = CAIRN_SYSTEM_CALL(SYS_membarrier, value & -value);
    }
    return result;
}

/* The flags of mlockall show in a new page: it cannot be discarded, and may be present already. */
static long get_locking(const setting *which)
{
    const long page = CAIRN_SYSTEM_CALL(SYS_mmap, 0, CAIRN_PAGE_BYTES, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1);
    unsigned char is_present = 0;

    (void)which;
    if (page < 0) {
        return page == -EAGAIN ? MCL_FUTURE : page;
    }
    (void)CAIRN_SYSTEM_CALL(SYS_mincore, page, CAIRN_PAGE_BYTES, &is_present);
    const bool is_locked = CAIRN_SYSTEM_CALL(SYS_madvise, page, CAIRN_PAGE_BYTES, MADV_DONTNEED) == -EINVAL;
    (void)CAIRN_SYSTEM_CALL(SYS_munmap, page, CAIRN_PAGE_BYTES);
    return is_locked ? MCL_FUTURE | ((is_present & 1) != 0 ? 0 : LOCK_ON_FAULT) : 0;
}

static bool can_inspect(int32_t process)
{
    uint64_t list[2];

    return CAIRN_SYSTEM_CALL(SYS_get_robust_list, process, &list[0], &list[1]) != -EPERM;
}

/* Whether the thread has joined the user namespace of a container's holder. */
static bool is_contained(void)
{
    const int32_t holder = can_inspect(cairn_self.control->keeper) ? 0 : cairn_holder_at("/proc/self/ns/mnt");

    return holder != 0 && can_inspect(holder);
}

/* A digest of the ids and the groups. Of very many groups only the number counts. A container's
 * namespace shows other groups than the host, and has only one user. */
static long get_credentials(const setting *which)
{
    uint32_t ids[128] = {(uint32_t)CAIRN_SYSTEM_CALL(SYS_setfsuid, -1), (uint32_t)CAIRN_SYSTEM_CALL(SYS_setfsgid, -1),
                         (uint32_t)CAIRN_SYSTEM_CALL(SYS_getgroups, 0)};
    uint64_t digest = 0;

    (void)which;
    (void)CAIRN_SYSTEM_CALL(SYS_getresuid, &ids[3], &ids[4], &ids[5]);
    (void)CAIRN_SYSTEM_CALL(SYS_getresgid, &ids[6], &ids[7], &ids[8]);
    (void)CAIRN_SYSTEM_CALL(SYS_getgroups, (sizeof ids / sizeof *ids) - 9, &ids[9]);
    for (size_t i = 0; i < sizeof ids / sizeof *ids; i++) {
        digest = (digest ^ ids[i]) * UINT64_C(0x100000001b3);
    }
    return is_contained() ? -1 : (long)(digest >> 1);
}

static long get_capabilities(const setting *which)
{
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[2] = {0};
    const long result = CAIRN_SYSTEM_CALL(SYS_capget, &header, sets);

    (void)which;
    return result < 0 ? result : (long)sets[1].effective << 32 | sets[0].effective;
}

/* No call shows a Landlock domain, but a thread in one cannot inspect a process outside it. */
static long get_access_to_keeper(const setting *which)
{
    (void)which;
    return can_inspect(cairn_self.control->keeper) || is_contained();
}

/* The keys of pkey_alloc, as bits. The kernel checks a key before it finds the address unmapped. */
static long get_keys(const setting *which)
{
    long keys = 0;

    (void)which;
    for (int key = 1; key < PROTECTION_KEYS; key++) {
        if (CAIRN_SYSTEM_CALL(SYS_pkey_mprotect, UINT64_C(1) << 63, CAIRN_PAGE_BYTES, PROT_NONE, key) == -ENOMEM) {
            keys |= 1L << key;
        }
    }
    return keys;
}

/* The kernel gives out the lowest free key. Each thread's rights are in its signal frame. */
static long set_keys(const setting *which, long value)
{
    long keys = 0;

    (void)which;
    for (long key; (value & ~keys) != 0; keys |= 1L << key) {
        if ((key = CAIRN_SYSTEM_CALL(SYS_pkey_alloc, 0, 0)) < 0) {
            return key;
        }
    }
    for (keys &= ~value; keys != 0; keys &= keys - 1) {
        (void)CAIRN_SYSTEM_CALL(SYS_pkey_free, __builtin_ctzl((unsigned long)keys));
    }
    return 0;
}

/* ---------------------------------------------------------------- the list */

#define KEPT(which, text)    {get_of_processor, set_of_processor, text, which, which},
#define REFUSED(which, text) {get_of_processor, NULL, text, which, 0},

/* clang-format off */
/* An undumpable process cannot write its files in /proc, and a policy resets the timer slack. */
static const setting process_settings[] = {
    {get_oom_score, set_oom_score, NULL, 0, 0},
    {get_option, set_huge_pages, NULL, PR_GET_THP_DISABLE, PR_SET_THP_DISABLE},
    {get_option, set_option, NULL, GET_MERGE, SET_MERGE},
    {get_locking, set_locking, NULL, 0, 0},
    {get_barriers, set_barriers, "cannot register for membarrier", 0, 0},
    {get_option, set_option, "cannot forbid writable code (PR_SET_MDWE)", GET_MDWE, SET_MDWE},
    {get_option, set_option, "cannot make it undumpable", PR_GET_DUMPABLE, PR_SET_DUMPABLE},
    {get_keys, set_keys, "cannot allocate its protection keys (pkey_alloc)", 0, 0},
    CAIRN_ARCH_PROCESS_SETTINGS(KEPT, REFUSED)
    {0},
};

static const setting thread_settings[] = {
    {get_nice, set_nice, NULL, 0, 0},
    {get_policy, set_policy, NULL, 0, 0},
    {get_option, set_option, NULL, PR_GET_TIMERSLACK, PR_SET_TIMERSLACK},
    {get_io_priority, set_io_priority, NULL, 0, 0},
    {get_memory_policy, set_memory_policy, NULL, 0, 0},
    {get_speculation, set_speculation, NULL, 0, 0}, /* of stores */
    {get_speculation, set_speculation, NULL, 1, 0}, /* of indirect branches */
    {get_personality, set_personality, "cannot set its personality", 0, 0},
    {get_option, set_machine_check, "cannot set PR_MCE_KILL", PR_MCE_KILL_GET, PR_MCE_KILL},
    {get_option, set_option, "cannot set PR_SET_NO_NEW_PRIVS", PR_GET_NO_NEW_PRIVS, PR_SET_NO_NEW_PRIVS},
    {get_option, set_option, "cannot set PR_SET_KEEPCAPS", PR_GET_KEEPCAPS, PR_SET_KEEPCAPS},
    {get_option_by_pointer, set_option, "cannot forbid rdtsc", PR_GET_TSC, PR_SET_TSC},
    CAIRN_ARCH_THREAD_SETTINGS(KEPT, REFUSED)
    {get_deadline_policy, NULL, "has a thread with the policy SCHED_DEADLINE; give it another policy", 0, 0},
    {get_credentials, NULL, "has changed its user or its groups; start Cairn as that user instead", 0, 0},
    {get_capabilities, NULL, "has given up capabilities; start Cairn without them instead", 0, 0},
    {get_access_to_keeper, NULL, "has restricted itself with Landlock; turn its sandbox off", 0, 0},
    {0},
};
/* clang-format on */

_Static_assert(sizeof thread_settings / sizeof *thread_settings <= CAIRN_SETTINGS &&
                   CAIRN_SETTINGS <= sizeof cairn_self.control->inherited[0] / sizeof(int64_t),
               "all settings fit");

#define KEYS_MAX 64
#define HAS_KEY  "has a key in a keyring of the kernel; let it revoke the key after use, or keep it in a file"

enum { OF_PROCESS, OF_THREAD };
static const setting *const lists[] = {process_settings, thread_settings};

/* The first agents of a launch do this, before they or the program change anything. */
static void note_inherited(int kind)
{
    cairn_tree_control *control = cairn_self.control;

    if (!control->has_inherited[kind]) {
        for (const setting *which = lists[kind]; which->get != NULL; which++) {
            control->inherited[kind][which - lists[kind]] = which->get(which);
        }
        control->has_inherited[kind] = true;
    }
}

static const char *save(int kind, cairn_settings *saved)
{
    for (size_t i = 0; lists[kind][i].get != NULL; i++) {
        const setting *which = &lists[kind][i];
        /* No exec passes registrations on. Before Linux 6.3 a restored agent has noted its own. */
        const long inherited = which->get == get_barriers ? 0 : cairn_self.control->inherited[kind][i];
        const long value = which->get(which);
        /* Only a loss of rights counts: in a user namespace root gains some by executing a
         * program. */
        const bool is_right = which->get == get_capabilities || which->get == get_access_to_keeper;
        const bool is_same = is_right ? (inherited & ~value) == 0 : value == inherited;

        saved->values[i] = is_same || inherited < 0 ? -1 : value;
        if (saved->values[i] >= 0 && which->set == NULL) {
            return which->text;
        }
    }
    return NULL;
}

static void restore(int kind, const cairn_settings *saved)
{
    note_inherited(kind);
    for (size_t i = 0; lists[kind][i].get != NULL; i++) {
        const setting *which = &lists[kind][i];
        const long result = saved->values[i] >= 0 ? which->set(which, saved->values[i]) : 0;

        cairn_agent_require(which->text != NULL ? result : 0, which->text);
    }
}

void cairn_settings_start(void)
{
    note_inherited(OF_PROCESS);
    note_inherited(OF_THREAD);
}

/* The keys that the program has added. A slot is free if its key has been removed or has expired. */
static _Atomic long added_keys[KEYS_MAX];

static bool key_exists(long key)
{
    return key != 0 && CAIRN_SYSTEM_CALL(SYS_keyctl, KEYCTL_DESCRIBE, key) >= 0;
}

static void note_key(long key)
{
    for (size_t i = 0; i < KEYS_MAX; i++) {
        long old = added_keys[i];

        if (old == key || (!key_exists(old) && atomic_compare_exchange_strong(&added_keys[i], &old, key))) {
            return;
        }
    }
    cairn_self.refusal = HAS_KEY;
}

const char *cairn_settings_save(cairn_settings *of_thread)
{
    if (of_thread != NULL) {
        return cairn_this_thread.dispatches_calls ? "uses syscall user dispatch; let it turn that off while it computes"
                                                  : save(OF_THREAD, of_thread);
    }
    for (size_t i = 0; i < KEYS_MAX; i++) {
        if (key_exists(added_keys[i])) {
            return HAS_KEY;
        }
        added_keys[i] = 0; /* on another host the number may be another key's */
    }
    return save(OF_PROCESS, &of_process);
}

void cairn_settings_restore(const cairn_settings *of_thread)
{
    restore(of_thread != NULL ? OF_THREAD : OF_PROCESS, of_thread != NULL ? of_thread : &of_process);
}

/* ---------------------------------------------------------------- what the kernel does not show */

static void note_option(long option)
{
    if (option == PR_SET_SECCOMP) {
        cairn_self.refusal = "has installed a seccomp filter; turn its sandbox off";
    }
}

static void note_call(long number, const long arguments[6], long result)
{
    switch (number) {
    case SYS_prctl:
        note_option((int)arguments[0]);
        break;
    case SYS_seccomp: /* the higher operations only ask */
        note_option((unsigned)arguments[0] <= 1 ? PR_SET_SECCOMP : 0);
        break;
    case SYS_membarrier:
        barriers |= arguments[0] & MEMBARRIER_REGISTERS;
        break;
    case CAIRN_SYS_RSEQ:
        cairn_this_thread.rseq = (cairn_rseq){(uint64_t)arguments[0], (uint32_t)arguments[1], (uint32_t)arguments[3]};
        if ((int)arguments[2] != 0) {
            cairn_this_thread.rseq.area = 0;
        }
        break;
    default:
        note_key(result);
    }
}

/* While the kernel dispatches a thread's system calls, those of the agent's handler would kill it.
 * So such a thread blocks the signal. */
static long dispatch_calls(const long arguments[6])
{
    const uint64_t signal = CAIRN_SIGNAL_BIT(CAIRN_CUT_SIGNAL);
    const bool enables = arguments[1] != 0;

    if (enables) {
        (void)CAIRN_SYSTEM_CALL(SYS_rt_sigprocmask, SIG_BLOCK, &signal, NULL, 8);
    }
    const long result =
        CAIRN_SYSTEM_CALL(SYS_prctl, arguments[0], arguments[1], arguments[2], arguments[3], arguments[4]);
    if (result == 0) {
        cairn_this_thread.dispatches_calls = enables;
    }
    if (!cairn_this_thread.dispatches_calls) {
        (void)CAIRN_SYSTEM_CALL(SYS_rt_sigprocmask, SIG_UNBLOCK, &signal, NULL, 8);
    }
    return result;
}

bool cairn_settings_call(long number, const long arguments[6], long *result)
{
    if (number == SYS_sigaltstack) {
        *result = cairn_stack_change((const stack_t *)arguments[0], (stack_t *)arguments[1]);
        return true;
    }
    if (number != SYS_prctl && number != SYS_seccomp && number != SYS_membarrier && number != SYS_add_key &&
        number != CAIRN_SYS_RSEQ) {
        return false;
    }
    const int option = number == SYS_prctl ? (int)arguments[0] : 0;
    if (option == SET_USER_DISPATCH) {
        *result = cairn_agent_result(dispatch_calls(arguments));
        return true;
    }
    cairn_agent_defer();
    if (option == PR_SET_PDEATHSIG) { /* the signal may come before the call returns */
        cairn_tether_note((int)arguments[1]);
    }
    const bool has_id = option == PR_SET_PTRACER && arguments[1] > 0 && arguments[1] <= INT32_MAX;
    const long second = has_id ? cairn_ids_real((int32_t)arguments[1]) : arguments[1];
    const long outcome =
        cairn_system_call(number, arguments[0], second, arguments[2], arguments[3], arguments[4], arguments[5]);
    if (outcome >= 0) {
        note_call(number, arguments, outcome);
    }
    cairn_agent_allow();
    *result = cairn_agent_result(outcome);
    return true;
}

CAIRN_WRAPPER int prctl(int option, ...)
{
    long arguments[6] = {option};
    long result = 0;
    va_list rest;

    va_start(rest, option);
    for (int i = 1; i < 5; i++) {
        arguments[i] = va_arg(rest, long);
    }
    va_end(rest);
    (void)cairn_settings_call(SYS_prctl, arguments, &result);
    return (int)result;
}
