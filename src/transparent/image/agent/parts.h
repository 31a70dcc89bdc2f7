/* The inside of the agent, which is preloaded into every process of a tree.
 *
 *     attach.c     finds the control block          cut.c       stops and restores threads
 *     state.c      what only the kernel knows       settings.c  nice values, prctl and such
 *     timers.c     POSIX timers                     lend.c      descriptors for the owner
 *     handlers.c   the program's handlers; filter   peers.c     the id of a socket's peer
 *     guest.c      the table of a guest             dlopen.c    $ORIGIN
 *     listings.c   entries of directories           library.c   examines the C library
 *     addresses.c  those of earlier hosts           moves.c     renames of files that Cairn has open
 *
 * Time, and calls that a cut interrupts:
 *
 *     clocks.c     continues the clocks             deadlines.c absolute times; syscall(2)
 *     waits.c      repeats sleeps and polls         continue.c  continues all other calls
 *     remainder.c  what is left of such a call      transfers.c names the calls that move bytes
 *     calendar.c   the time of day, and of files
 *
 * New processes and programs:
 *
 *     forks.c      _Fork and clone                  exec.c      keeps the signal from a new program
 *     shell.c      system and popen                 preload.c   keeps LD_PRELOAD complete
 *     shield.c     signals during an exec           launchers.c mpirun and srun
 *
 * System V objects:
 *
 *     system_v.c   their calls                      system_v_state.c  histories and SEM_UNDO
 *
 * In threads/:
 *
 *     threads.c    new threads, and their ids       stacks.c    the agent's own stacks
 *     notify.c     threads that glibc starts        robust.c    robust mutexes
 *
 * In ids/:
 *
 *     ids.c        ids in calls                     children.c  fork, spawn and wait
 *     clone.c      the ids of restored threads      paths.c     paths in /proc
 *     proc.c       the contents of /proc            owners.c    other users and groups
 *     broker.c     asks the keeper outside          members.c   ids within arguments
 *     inodes.c     the numbers of restored files    linker.c    those of loaded libraries
 *     raw.c        reports ids that raw calls would miss
 *
 * reads/ tells the owner which files are read, and writes/ lets writes pass the journal's filter.
 * Each has a map of its own. The assembly is in the processor's directory (foundation/arch/arch.h).
 *
 * It uses only the C library. Its handler runs at any instruction, so that part makes its system
 * calls itself and allocates by mmap. */
#ifndef CAIRN_IMAGE_AGENT_PARTS_H
#define CAIRN_IMAGE_AGENT_PARTS_H

#include "transparent/image/agent/agent.h"
#include "transparent/image/agent/hooks.h"
#include "transparent/image/agent/ids.h"
#include "transparent/image/agent/library.h"
#include "transparent/image/grants.h"
#include "transparent/image/guest_table.h"
#include "transparent/image/system_call.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stddef.h>

/* Some files are also built into the bare agent (image/bare/), which has no C library to wrap. */
#ifndef CAIRN_IS_BARE
#define CAIRN_IS_BARE 0
#endif

#define CAIRN_WRAPPER __attribute__((visibility("default")))

/* The function of this name that the agent's hides. All are looked up when the agent starts: dlsym
 * is not async-signal-safe, changes what dlerror returns, and waits while another thread is in
 * dlopen. Without a version, it is the function's default one. */
#define CAIRN_NEXT(name) CAIRN_NEXT_VERSION(name, NULL)
#if CAIRN_IS_BARE
#define CAIRN_NEXT_VERSION(name, version)                                                                              \
    __extension__({                                                                                                    \
        extern __typeof__(name) cairn_next_##name;                                                                     \
        &cairn_next_##name;                                                                                            \
    })
#else
#define CAIRN_NEXT_VERSION(name, version)                                                                              \
    __extension__({                                                                                                    \
        static cairn_hidden_function next_                                                                             \
            __attribute__((section("cairn_hidden"), aligned(8))) = {#name, version, NULL};                             \
        (__typeof__(&(name)))(next_.address != NULL ? next_.address : cairn_agent_look_up(&next_));                    \
    })
#endif

/* Calls a function that an older C library lacks. A program that looks for it at run time finds the
 * wrapper even there, and gets `absent`: ENOSYS, or CAIRN_ABSENT if the function sets errno. */
#define CAIRN_NEXT_OR(absent, name, ...)                                                                               \
    __extension__({                                                                                                    \
        const __typeof__(&(name)) found_ = CAIRN_NEXT(name);                                                           \
        found_ != NULL ? found_(__VA_ARGS__) : (absent);                                                               \
    })
#define CAIRN_ABSENT ((int)cairn_agent_result(-ENOSYS))

typedef struct cairn_hidden_function {
    const char *name, *version;
    void *address;
} cairn_hidden_function;

void *cairn_agent_look_up(cairn_hidden_function *function);
/* Once is enough. Another library's constructor may create a thread before the agent starts. */
void cairn_agent_look_up_all(void);

typedef struct cairn_agent_process {
    cairn_tree_control *control; /* NULL outside a tree */
    pid_t pid;                   /* differs from the kernel's in a child of vfork, which shares this memory */
    _Atomic uint32_t restores;
    const char *_Atomic refusal; /* what the program has that cannot be saved, and never goes away */
} cairn_agent_process;

typedef struct cairn_agent_thread {
    volatile uint32_t deferrals;
    volatile uint32_t deferred_slot; /* plus 1; 0: no stop is waiting for the thread */
    /* Set by a restore, and 0 in a thread that has not been through one. */
    int32_t real_id, library_id;
    int32_t *exit_word;    /* the kernel clears it when the thread exits; NULL in a child of clone */
    cairn_rseq rseq;       /* what the program has registered through syscall(2) */
    bool dispatches_calls; /* PR_SET_SYSCALL_USER_DISPATCH is on */
} cairn_agent_thread;

extern cairn_agent_process cairn_self;
extern _Thread_local cairn_agent_thread cairn_this_thread;

/* Returns the control block, or NULL. Other libraries' constructors may call before the agent's. */
cairn_tree_control *cairn_agent_attach(void);
/* Whether the process with this id of the kernel's descends from the tree's keeper. */
bool cairn_agent_is_member(int32_t pid);
/* Finds the first process from `pid` upwards whose name is given as " (NAME) ". Returns 0 if there
 * is none, and -1 if one of them has ended meanwhile. */
int32_t cairn_agent_find_ancestor(int32_t pid, const char *name);
/* Opens the control block that this process has at CAIRN_KEEPER_CONTROL, or returns -errno. */
long cairn_agent_open_control(int32_t keeper);
/* Whether the main thread of this process has exited. */
bool cairn_agent_has_main_exited(void);

/* The result of CAIRN_SYSTEM_CALL as the C library returns it. */
static inline long cairn_agent_result(long result)
{
    if (result < 0 && result > -4096) {
        errno = (int)-result;
        return -1;
    }
    return result;
}

#define CAIRN_CANCEL_SIGNAL 32 /* glibc's, also for its timers */

/* Sets the thread's signal mask, also for glibc's own signals, and returns the old one. */
static inline uint64_t cairn_agent_set_mask(uint64_t mask)
{
    uint64_t old = 0;

    (void)CAIRN_SYSTEM_CALL(SYS_rt_sigprocmask, SIG_SETMASK, &mask, &old, 8);
    return old;
}

/* rt_sigaction for an action that fails no call with EINTR, which the journal need not see. */
static inline long cairn_agent_set_action(int signal, const cairn_kernel_action *action, cairn_kernel_action *old)
{
    return CAIRN_SYSTEM_CALL(SYS_rt_sigaction, cairn_marked(CAIRN_MARK_AGENT, signal), action, old, 8);
}

/* Reads the start of a file as a string. Returns its length, or a negative errno. */
long cairn_agent_read(const char *path, char *text, size_t capacity);
/* The digits with which the text begins, in a base up to 16. */
uint64_t cairn_agent_number(const char *text, unsigned base);
/* Writes a positive number without a terminator, and returns its end. */
char *cairn_agent_digits(char *at, int32_t number);
/* Writes "/proc/ID" and `rest` as a string. `path` needs 17 bytes more than the length of
 * `rest`. */
char *cairn_agent_proc_path(char *path, int32_t id, const char *rest);

/* Memory that a signal handler can allocate. It is never released. */
typedef struct cairn_agent_buffer {
    void *data;
    size_t capacity;
} cairn_agent_buffer;

bool cairn_agent_reserve(cairn_agent_buffer *buffer, size_t bytes);

/* Tells the owner that a restore has failed, if `result` is a negative errno, and exits then. */
void cairn_agent_require(long result, const char *step);
/* The entry of the thread that had this id when the image was taken. */
cairn_tree_control_id *cairn_agent_entry(int32_t previous);

/* cut.c: makes the agent's handler that of the signal, and passes glibc's uses of it on. */
void cairn_cut_claim(void);
/* The parts that the bare agent uses too. The first makes the process ready for a stop. The second
 * sets *replaced unless the kernel has that handler already. The third stops the thread within the
 * handler, and returns whether it has been restored. */
void cairn_cut_start(uint64_t vdso);
void cairn_cut_install(void (*handler)(int, siginfo_t *, void *), cairn_kernel_action *replaced);
bool cairn_cut_serve(const siginfo_t *info, ucontext_t *context);
/* In a new process with a copy of its parent's memory. Async-signal-safe. */
void cairn_cut_after_fork(void);
/* The address of this kernel's vDSO. */
uint64_t cairn_cut_vdso(void);

/* guest.c */
extern cairn_guest_table cairn_guest;
/* Removes from the table the descriptors that the program has closed or replaced. */
void cairn_guest_verify(void);
/* Empties the table. */
void cairn_guest_forget(void);
/* In place of any handler, in a thread that has the guest's thread pointer. */
void cairn_guest_on_signal(int signal, siginfo_t *info, ucontext_t *context);

/* forks.c: for syscall(2), like cairn_agent_syscall. */
bool cairn_forks_call(long number, const long arguments[6], long *result);

/* settings.c: NULL in place of a thread's settings means those of the process. Saving returns what
 * cannot be saved, or NULL. */
#define CAIRN_SETTINGS 24
typedef struct cairn_settings {
    long values[CAIRN_SETTINGS]; /* negative: as the launch has passed it on */
} cairn_settings;

void cairn_settings_start(void);
const char *cairn_settings_save(cairn_settings *of_thread);
void cairn_settings_restore(const cairn_settings *of_thread);
/* For syscall(2), like cairn_agent_syscall. */
bool cairn_settings_call(long number, const long arguments[6], long *result);

/* threads.c: glibc takes the agent's signal when it starts its first thread. After
 * cairn_threads_prepare that has happened. */
void cairn_threads_prepare(void);
bool cairn_threads_start_own(void *(*function)(void *), pthread_t *thread);
/* The agent's signal with this code asks a restored thread to change its credentials. */
#define CAIRN_CODE_CREDENTIALS (-100)
void cairn_threads_follow(void *change);

/* notify.c */
void cairn_notify_after_fork(void);

/* state.c: what is saved of a thread, on the stack of its handler. */
typedef struct cairn_thread_state {
    cairn_stopped_thread shown;
    struct cairn_thread_state *next;
    void *stack; /* where it waits */
    uint32_t round;
    uint32_t slot;
    bool is_main;
    const ucontext_t *context;
    int death_signal;
    int32_t *exit_word;
    cairn_arch_thread registers;
    uint64_t robust_list, robust_list_bytes;
    char name[16];
    cairn_rseq rseq;
    cairn_settings settings;
} cairn_thread_state;

extern cairn_stopped_process cairn_shown_process;

/* One thread at a time saves, and the first one saves the process too. */
void cairn_state_save(cairn_thread_state *thread, bool is_first);
void cairn_state_restore_process(void);
void cairn_state_restore_thread(const cairn_thread_state *thread);

/* linker.c: finds where the dynamic linker keeps the device and inode of each object. */
bool cairn_linker_examine(void);
/* In a restore, before any of these threads runs. Returns false if the mappings cannot be read. All
 * numbers are cleared then. */
bool cairn_linker_correct(const cairn_thread_state *stopped);
/* Before dlopen. */
void cairn_linker_settle(void);

/* timers.c: returns what cannot be saved, or NULL. They are restored when all threads exist. */
const char *cairn_timers_save(void);
void cairn_timers_restore(void);

/* First in the handler of a cut, and before each handler of the program (writes/writes.h). The rest
 * of an interrupted write goes to the journal. */
static inline void cairn_gate_interrupt(ucontext_t *context)
{
    cairn_arch_interrupt_gate(context, CAIRN_MARK_PASS);
}

/* grant.c: while all threads are stopped. No image has the journal's table. */
void cairn_grants_drop(void);

/* peers.c: the value of a socket's option, or -1. */
int cairn_socket_number(int fd, int level, int name);
/* addresses.c: corrects the address of a bind or connect that the thread is about to make. */
void cairn_addresses_restore_thread(void);

/* links.c: sums `count_of` over the entries of a directory, which it gets with the directory's
 * descriptor. Async-signal-safe. */
uint64_t cairn_agent_count_in(long base, const char *directory, uint64_t inode,
                              uint64_t (*count_of)(long, const char *, uint64_t));

/* lend.c: serves the request in the control block. */
void cairn_lend(const cairn_tree_control *control);

/* handlers.c: the program's actions. The kernel has cairn_arch_handler_entry in their place. */
extern cairn_kernel_action cairn_program_actions[];
/* cairn_arch_handler_entry calls these two. */
ucontext_t *cairn_handler_place(int signal, ucontext_t *context);
void cairn_handler_run(int signal, ucontext_t *context, uint64_t mask);
/* Takes over the handlers that the kernel has. */
void cairn_handlers_start(void);
void cairn_handlers_restore(void);
/* Takes over glibc's handler of CAIRN_CANCEL_SIGNAL too. */
void cairn_handlers_take_cancel(void);
/* From now on SIGSEGV comes to the entry, with its siginfo, also if it has its default action. */
void cairn_handlers_take_faults(void);
void cairn_handlers_after_fork(void);
/* Go's runtime is known by its action for SIGURG. */
bool cairn_is_action_of_go(int signal, const cairn_kernel_action *action);
bool cairn_signal_filter_drops(const siginfo_t *info);

/* stacks.c: a new stack is NULL if there is no memory. The thread that uses it frees it at its
 * exit. Until then its last `bytes` may carry something to that thread. */
void *cairn_stack_new(void);
void cairn_stack_free(void *stack);
void *cairn_stack_top(void *stack, size_t bytes);
void cairn_stack_use(void *stack);
/* The program has taken the agent's stacks for its own, so its handlers stay on them. */
void cairn_stack_note_adoption(void);
/* Before a handler of the program, with all signals blocked: returns the frame on which it is to
 * run, or NULL if its alternate stack is too small. And last after the handler, from which it may
 * return. */
ucontext_t *cairn_stack_deliver(ucontext_t *context, bool wants_alternate);
void cairn_stack_return(ucontext_t *context);
/* sigaltstack, for syscall(2) too. */
long cairn_stack_change(const stack_t *next, stack_t *old);

/* children.c: a wait that has returned must learn its child's stable id before a stop. */
void cairn_children_settle(void);
/* No stop comes between these two, around the creation of a child. The second takes the result of
 * the system call, and returns what the program is to see. */
void cairn_before_child(void);
pid_t cairn_after_vfork(long result);

/* robust.c: makes the kernel release the robust mutexes of this restored thread when it exits. */
void cairn_robust_restore(void);

/* preload.c: the environment for a new program, with Cairn's libraries at the end of
 * LD_PRELOAD. It is on the caller's stack, because a child of vfork can allocate nothing else. */
#define CAIRN_WITH_LIBRARIES(environment)                                                                              \
    cairn_preload_add(environment, __builtin_alloca(cairn_preload_bytes(environment) + 1))
size_t cairn_preload_bytes(char *const *environment);
char *const *cairn_preload_add(char *const *environment, void *space);

/* shield.c: the signal mask with which to execute a program instead of `mask`. With `searches`, a
 * name without a slash is looked up in PATH. The new program's agent lowers the shield. */
uint64_t cairn_shield_mask(uint64_t mask, const char *path, bool searches);
void cairn_shield_lower(void);
/* A child has died of this signal. If that should have been filtered, or has come from outside a
 * job script, this returns only if the owner accepts the death. Otherwise the owner ends the tree,
 * and the parent must not act first. */
void cairn_shield_note_death(int32_t real_id, int signal);

/* exec.c: makes execve or execveat, and returns -1 with errno set. */
int cairn_exec(long number, const long arguments[6]);

#endif
