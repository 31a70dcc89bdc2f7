/* The control block: memory that the owner, the keeper and all agents of one tree share.
 *
 * An image contains its agent, and images of all releases are restored. So the layouts and
 * protocols in this file may be extended, but not changed: one tree may have agents of several
 * releases. */
#ifndef CAIRN_IMAGE_CONTROL_H
#define CAIRN_IMAGE_CONTROL_H

#include "foundation/base/clock_gaps.h"
#include "transparent/image/addresses.h"
#include "transparent/image/connects.h"
#include "transparent/image/hold_gate.h"
#include "transparent/image/ipc/table.h"
#include "transparent/image/output_gate.h"
#include "transparent/image/pause.h"
#include "transparent/image/reads.h"
#include "transparent/image/renumbered.h"
#include "transparent/image/tethers.h"

#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define CAIRN_CONTROL_VERSION 1

/* The signal that stops a thread is the one with which glibc runs setuid in all threads. glibc lets
 * no program handle or block it, and leaves it unblocked in its own threads. */
#define CAIRN_CUT_SIGNAL 33

#define CAIRN_AGENT_NAME   "libcairn-agent.so"
#define CAIRN_KEEPER_NAME  "cairn-keeper"
#define CAIRN_CONTROL_NAME "cairn-control" /* of the memfd */

/* The keeper's descriptors. An agent finds the control block as that of its nearest keeper. */
enum {
    CAIRN_KEEPER_SOCKET = 3,
    CAIRN_KEEPER_CONTROL = 4,
    CAIRN_KEEPER_COMMAND = 5 /* the number of arguments, the arguments, the environment; each ends with NUL */
};

#define CAIRN_CONTROL_THREADS     32768 /* in all processes together */
#define CAIRN_CONTROL_RING        64
#define CAIRN_CONTROL_CLOCK_BYTES 64
#define CAIRN_ID_LIMIT            (1 << 22) /* the kernel's ids are lower */
#define CAIRN_VDSO_FUNCTIONS      6

/* The ids of a restored thread or process. */
typedef struct cairn_tree_control_id {
    int32_t stable;   /* as the program knows it */
    int32_t real;     /* the kernel's */
    int32_t previous; /* the kernel's when the image was taken */
    int32_t library;  /* glibc's, which it stores in the locks that the thread holds */
} cairn_tree_control_id;

/* The newest events. Each is a signal times CAIRN_ID_LIMIT plus a process id. */
typedef struct cairn_tree_control_ring {
    _Atomic uint32_t count;
    _Atomic uint32_t events[CAIRN_CONTROL_RING];
} cairn_tree_control_ring;

/* A stop has two steps. The owner writes cairn_slot_wanted into a slot and sends its index with the
 * signal; the thread replaces it by the address of its cairn_stopped_thread. When all have done so
 * the owner sets `saving`, and each thread saves what only the kernel knows and adds
 * CAIRN_SLOT_SAVED. They continue when `round` changes. */
#define CAIRN_SLOT_WANTED   1U
#define CAIRN_SLOT_SAVED    2U
#define CAIRN_SLOT_DECLINED 4U /* with WANTED: the signal must be sent again */
#define CAIRN_SLOT_FLAGS    7U

#define CAIRN_LEND_MEMORY    (-1)
#define CAIRN_LEND_RESIDENCY (-2) /* nothing is sent: the answer is in the control block */

/* The arguments and the result of mincore. Agents of image versions 1 and 2 never answer. */
typedef struct cairn_tree_control_residency {
    uint64_t start, bytes;
    uint32_t is_answered;
    unsigned char pages[1 << 16];
} cairn_tree_control_residency;

/* A restored tree has its old ids for real if the keeper can give it a PID namespace
 * (keeper/namespace.h). The table of ids is then empty once it runs. All ids in the control block
 * are those inside the namespace, but for `owner` and `outer_program`. */
typedef struct cairn_tree_control_namespace {
    /* The owner's request. */
    int32_t parent_id; /* for the program's parent; 0: no namespace is wanted */
    int32_t loader_id, highest_id;
    int32_t first_new_id; /* for the first process or thread that the program creates */
    int64_t clocks[2];    /* CLOCK_MONOTONIC and CLOCK_BOOTTIME continue from here, in nanoseconds */

    /* The keeper's answer. */
    int32_t is_active;
    int32_t has_user_namespace; /* the loaders then have CAP_SYS_ADMIN, which the agents must drop */
    int32_t error;              /* the errno of `step`, if there is no namespace */
    char step[64];
    int64_t clock_shifts[2]; /* the tree's clocks minus the owner's */
    uint32_t broker_bytes;
    char broker[16];        /* an abstract socket (keeper/broker.h) */
    uint32_t groups[65536]; /* what getgroups returns outside */

    _Atomic int32_t outer_program;
    _Atomic uint32_t clone_lock; /* held from choosing an id until a thread has it */
} cairn_tree_control_namespace;

#define CAIRN_NS_PER_TICK 10000000 /* of the times in /proc/PID/stat */

/* The start times of the restored processes, by which psutil and Java recognise them. */
typedef struct cairn_tree_control_births {
    uint64_t restored_at; /* in ticks; a process that has started later only has the same id */
    uint32_t count;
    struct {
        int32_t stable;
        uint64_t ticks;
    } items[CAIRN_CONTROL_THREADS];
} cairn_tree_control_births;

#define CAIRN_CONTROL_EXTERNALS     16
#define CAIRN_CONTROL_RENEWAL_BYTES 65536

typedef struct cairn_tree_control {
    uint32_t version;
    int32_t owner, keeper;
    int32_t has_signal_filter;
    char tools[4096]; /* the directory of Cairn's libraries */
    _Atomic int32_t program;
    _Atomic int32_t start_error; /* the errno of executing the program */
    _Atomic int32_t has_ended, wait_status;

    _Atomic uint32_t round, saving;
    _Atomic uint32_t to_threads, to_owner; /* futexes, which count changes */

    /* A request to one stopped thread: send a descriptor, or CAIRN_LEND_MEMORY, to this abstract
     * socket. */
    _Atomic int32_t lender;
    int32_t lent;
    uint32_t address_bytes;
    char address[16];

    _Atomic uint32_t restored; /* counts the threads and processes that are ready */
    _Atomic int32_t restore_error;
    char restore_step[64];

    cairn_tree_control_ring sent_to_groups; /* by the tree; the id is the group's, or 0 for any */
    cairn_tree_control_ring senders;        /* of any signal, in the tree */
    cairn_tree_control_ring deaths;         /* by signals that the tree has not sent */
    _Alignas(8) unsigned char clocks[CAIRN_CONTROL_CLOCK_BYTES];

    uint32_t id_count; /* the ids do not change while the tree runs */
    cairn_tree_control_id ids[CAIRN_CONTROL_THREADS];
    _Atomic uint64_t slots[CAIRN_CONTROL_THREADS];

    /* By process id, and sparse. The low half has the signals that the tree has sent to the
     * process, as cairn_sent_bit; the high half has sent_to_groups.count from when the process was
     * created. */
    _Atomic uint32_t sent[CAIRN_ID_LIMIT];

    /* Agents of image version 1 know nothing from here on. */
    cairn_tree_control_namespace namespace;
    int32_t session, real_session; /* around the tree: its first id, and the kernel's now */
    struct {
        uint64_t id;
        int32_t fd; /* the owner's */
    } externals[CAIRN_CONTROL_EXTERNALS];
    uint32_t external_count;
    cairn_tree_control_births births;
    struct {
        char directory[4096]; /* "": there are none */
        uint64_t device;
        int64_t since;                  /* by that file system's clock, in seconds: no link is older */
    } kept_links;                       /* cairn_tree_options.journal */
    _Atomic int32_t has_library_failed; /* cairn_agent_note_failure */
    /* What this launch has passed on to the program, such as its nice value (agent/settings.c). */
    _Atomic uint32_t has_inherited[2]; /* for a process, for a thread */
    _Atomic int64_t inherited[2][24];
    cairn_ipc_table ipc;
    /* The processor time that restored threads and processes had used, by their clocks' ids. */
    _Atomic uint32_t used_count;
    struct {
        int32_t clock;
        int64_t ns;
    } used[2 * CAIRN_CONTROL_THREADS];
    struct {
        _Atomic int32_t is_begun, is_complete;
        char text[500];
    } refusal; /* cairn_agent_note_refusal */
    cairn_tree_control_residency residency;
    int32_t refusal_status; /* cairn_agent_end_run; 0: CAIRN_EXIT_USAGE */
    struct {
        char dir[4096]; /* "": the program is none */
        int32_t is_step;
    } script;                        /* as in cairn_tree_options */
    _Atomic int32_t has_wrong_form;  /* the refusal names another command line */
    _Atomic int32_t starting_guests; /* cairn_agent_note_guest_start */
    int32_t forbids_guests;          /* the tree has agents of image version 1, so no table is looked for */
    int32_t notes_reads;             /* the owner empties the slots that follow */
    cairn_reads reads;
    cairn_pauses pauses;
    char renewals[CAIRN_CONTROL_RENEWAL_BYTES]; /* cairn_tree_options.renewals, each with a NUL; then "" */
    _Atomic int32_t can_accept_deaths;          /* the program's agent knows cairn_tree_accept_death */
    struct {
        uint32_t address_bytes; /* 0: the owner starts none */
        char address[16];       /* the abstract socket for container/request.h */
    } containers;
    cairn_addresses addresses;
    uint32_t renumbered_count;
    cairn_renumbered renumbered[CAIRN_RENUMBERED_MAX]; /* cairn_tree_options.renumbered */
    cairn_clock_gaps clock_gaps;
    _Atomic uint32_t clock_followers; /* the restored processes whose agents know `clock_gaps` */
    cairn_connects connects;
    _Atomic uint64_t injection_failure; /* a thread's id in the upper half, and an errno (bare/) */
    /* cairn_tree_options.outlives_program. The keeper then reaps the program and sets `wait_status`
     * and `is_program_gone`, but sets `has_ended` only when the tree is empty. */
    int32_t outlives_program;
    _Atomic int32_t is_program_gone;
    _Atomic int32_t needs_own_mpi; /* that would avoid the refusal */
    char native_gap[4096];         /* as in cairn_tree_options, or "" */
    cairn_output_gate output_gates[CAIRN_OUTPUT_GATES];
    int32_t commands_keep_mpi;          /* as in cairn_tree_options */
    _Atomic int32_t has_lone_front;     /* cairn_tree_take_lone_front */
    _Atomic int32_t has_met_time_limit; /* a process has (time_limit.h) */
    char detour[4096];                  /* as in cairn_tree_options, or "" */
    _Atomic uint32_t resumes;           /* the restores in the history of this tree; its agents remember that */
    _Atomic int32_t owes_snapshot;      /* cairn_tree_note_attempt */
    _Atomic int32_t awaits_refusal;     /* cairn_agent_await_refusal, until the next attempt */
    cairn_tethers tethers;
    cairn_hold_gate hold_gate;
} cairn_tree_control;

/* The part of it that every agent has mapped. */
#define CAIRN_CONTROL_FIRST_BYTES (offsetof(cairn_tree_control, sent) + (CAIRN_ID_LIMIT * sizeof(uint32_t)))

/* Whether a process can take its signal frames to a processor with another layout of registers. */
enum {
    CAIRN_FRAMES_FIXED, /* it never could, as with the bare agent and those up to 0.4.0 */
    CAIRN_FRAMES_CONVERTED,
    CAIRN_FRAMES_OF_THIS_HOST /* it could, but now has a handler that the agent does not see return */
};

/* What the owner reads in the memory of a stopped process. */
typedef struct cairn_stopped_process {
    uint64_t entry; /* void entry(vdso, vdso_bytes), which the loader calls */
    uint64_t brk;
    uint64_t first_vdso; /* the one that glibc knows */
    uint64_t vdso_functions[CAIRN_VDSO_FUNCTIONS];
    char refusal[127]; /* what it has that cannot be saved, or "" */
    uint8_t frames;    /* CAIRN_FRAMES_... */

    /* Agents of image version 1 have nothing from here on. */
    uint32_t restores;
    char executable[4096];

    uint16_t has_guest_table; /* older agents have zeros here as padding, and nothing behind it */
    uint16_t has_keys;        /* with which it signs pointers */
    uint64_t guest_table;     /* the address of its cairn_guest_table */
} cairn_stopped_process;

_Static_assert(offsetof(cairn_stopped_process, has_guest_table) % 8 == 4, "it must lie in the padding");

typedef struct cairn_stopped_thread {
    uint64_t process; /* the address of its cairn_stopped_process */
    uint64_t thread_pointer;
    int32_t id, library_id;
} cairn_stopped_thread;

static inline uint64_t cairn_slot_wanted(uint32_t round, int32_t thread)
{
    return (uint64_t)round << 32 | (uint64_t)thread << 3 | CAIRN_SLOT_WANTED;
}

static inline int32_t cairn_slot_thread(uint64_t wanted)
{
    return (int32_t)((uint32_t)wanted >> 3);
}

static inline int32_t cairn_id_real(const cairn_tree_control *control, int32_t stable)
{
    for (uint32_t i = 0; i < control->id_count; i++) {
        if (control->ids[i].stable == stable) {
            return control->ids[i].real;
        }
    }
    return stable % CAIRN_ID_LIMIT;
}

/* A new process has the kernel's id, unless that is the stable id of a restored one. It then gets
 * an id that the kernel never gives. */
static inline int32_t cairn_id_stable(const cairn_tree_control *control, int32_t real)
{
    for (uint32_t i = 0; i < control->id_count; i++) {
        if (control->ids[i].real == real) {
            return control->ids[i].stable;
        }
    }
    int32_t stable = real;
    while (cairn_id_real(control, stable) != real && stable < INT32_MAX - CAIRN_ID_LIMIT) {
        stable += CAIRN_ID_LIMIT;
    }
    return stable;
}

/* Whether a restore must not use this id, so that a system call with an old id reaches no other
 * thread of the tree. */
static inline bool cairn_id_is_taken(const cairn_tree_control *control, int32_t real)
{
    for (uint32_t i = 0; i < control->id_count; i++) {
        const cairn_tree_control_id *id = &control->ids[i];

        if (id->stable == real || id->previous == real || id->library == real) {
            return true;
        }
    }
    return false;
}

/* `shown` is the start time in the process's /proc/PID/stat, as the tree sees it. */
static inline uint64_t cairn_tree_control_birth(const cairn_tree_control *control, int32_t stable, uint64_t shown)
{
    for (uint32_t i = 0; i < control->births.count && shown <= control->births.restored_at; i++) {
        if (control->births.items[i].stable == stable) {
            return control->births.items[i].ticks;
        }
    }
    return shown;
}

static inline void cairn_ring_add(cairn_tree_control_ring *ring, int32_t pid, int signal)
{
    ring->events[ring->count++ % CAIRN_CONTROL_RING] = ((uint32_t)signal * CAIRN_ID_LIMIT) + (uint32_t)pid;
}

static inline bool cairn_ring_has(const cairn_tree_control_ring *ring, int32_t pid, int signal)
{
    for (uint32_t i = 0; i < CAIRN_CONTROL_RING; i++) {
        if (ring->events[i] == ((uint32_t)signal * CAIRN_ID_LIMIT) + (uint32_t)pid) {
            return true;
        }
    }
    return false;
}

static inline bool cairn_signal_is_crash(int signal)
{
    return signal == SIGILL || signal == SIGTRAP || signal == SIGABRT || signal == SIGBUS || signal == SIGFPE ||
           signal == SIGSEGV || signal == SIGSYS;
}

/* Whether a user, a batch system or a lack of memory ends a process with this signal. The others
 * come from the program's own timers, limits, pipes and terminals. */
static inline bool cairn_signal_is_kill(int signal)
{
    return signal == SIGKILL || signal == SIGTERM || signal == SIGINT || signal == SIGQUIT || signal == SIGUSR1 ||
           signal == SIGUSR2;
}

/* The rare signals above SIGTERM share a bit. */
static inline uint32_t cairn_sent_bit(int signal)
{
    return signal <= SIGTERM ? 1U << signal : 1U;
}

/* In `sent`, in place of a signal that never counts: the C library has created the process. A
 * parent that does without it, as Go does, also kills its children where no agent sees that. */
#define CAIRN_SENT_IS_WATCHED (1U << SIGPIPE)

/* The signals that the tree has sent to a process, or to its group while the process existed. A
 * `group` that is not positive is unknown, and then the signals to all groups count. */
static inline uint32_t cairn_tree_control_sent_to(const cairn_tree_control *control, int32_t pid, int32_t group)
{
    const uint32_t entry = control->sent[pid];
    const uint32_t count = control->sent_to_groups.count;
    const uint32_t since = (count - (entry >> 16)) & UINT16_MAX;
    uint32_t sent = entry & UINT16_MAX;

    for (uint32_t i = 1; i <= since && i <= CAIRN_CONTROL_RING; i++) {
        const uint32_t event = control->sent_to_groups.events[(count - i) % CAIRN_CONTROL_RING];
        const int32_t target = (int32_t)(event % CAIRN_ID_LIMIT);

        if (target == 0 || group <= 0 || target == group) {
            sent |= cairn_sent_bit((int)(event / CAIRN_ID_LIMIT));
        }
    }
    return sent;
}

/* Records that a signal has killed a process, unless that is the program's own business. Returns
 * whether it is news, of which the keeper must be told by SIGCHLD. */
static inline bool cairn_tree_control_note_death(cairn_tree_control *control, int32_t pid, int32_t group, int signal)
{
    const bool is_failure = cairn_signal_is_crash(signal) || signal == CAIRN_CUT_SIGNAL ||
                            (cairn_signal_is_kill(signal) && (control->sent[pid] & CAIRN_SENT_IS_WATCHED) != 0);

    if (!is_failure || (cairn_tree_control_sent_to(control, pid, group) & cairn_sent_bit(signal)) != 0 ||
        cairn_ring_has(&control->deaths, pid, signal)) {
        return false;
    }
    cairn_ring_add(&control->deaths, pid, signal);
    return true;
}

#endif
