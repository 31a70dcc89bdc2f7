/* All that --transparent and --undo-files need of the processor. A port defines these functions in
 * its directory, and its arch.h has the constants (docs/internals/processors.md). The headings name
 * the port's files.
 *
 * Except for those of outside/, the functions are async-signal-safe and do not use errno. A failure
 * is a negative errno. A `context` is that of a signal handler.
 *
 * These are the constants of a port, here without their prefix CAIRN_ARCH_:
 *
 * - ELF_MACHINE, AUDIT and PLATFORM name the processor in executables, in seccomp filters and in
 *   the auxiliary vector.
 * - GLIBC... and VERSIONED give glibc's symbol versions, and RSEQ_SIGNATURE its signature for rseq.
 * - VDSO_FUNCTIONS lists the vDSO's functions, with getrandom as the sixth and last.
 * - FILE_CALLS, DESCRIPTOR_CALLS and SYS_... are older system calls, which the journal's filter has
 *   to stop by their own numbers. A port without them has empty lists, and defines SYS_... as
 *   NO_CALL.
 * - PROCESS_SETTINGS and THREAD_SETTINGS list what a restore brings back, or a snapshot refuses.
 * - LIBRARY_FLAGS are the flags that glibc adds to every signal action. Without CONTEXT_FLAGS a
 *   handler gets no context.
 * - PROT_LANDING_PADS is the protection of code whose indirect branches are checked.
 * - The names that end in _BYTES are the sizes of the code that a port writes at run time.
 *
 * CAIRN_USER_END is only an upper bound of user space, whose true end a restore finds out.
 * CAIRN_SYS_... are numbers of system calls that old headers lack. */
#ifndef CAIRN_ARCH_ARCH_H
#define CAIRN_ARCH_ARCH_H

#include "foundation/arch/core.h"

#include <cairn/status.h>

#include <signal.h>
#include <stdbool.h>
#include <sys/syscall.h>
#include <sys/types.h>

typedef struct cairn_arch_call {
    long number;
    long arguments[6];
} cairn_arch_call;

/* ---------------------------------------------------------------- arch.h */

static inline long cairn_system_call(long number, long a, long b, long c, long d, long e, long f);
/* Some processors have older calls, such as open, that others lack. This returns the common call
 * with the same effect, such as openat, and any other call as it is. The result is for decoding
 * only: it lacks the times and timeouts of an older call. */
static inline cairn_arch_call cairn_arch_common_call(long number, const long a[static 6]);

/* First in a handler: removes what cairn_arch_restart_traced may have left in the frame. */
static inline void cairn_arch_clean_frame(ucontext_t *context);
/* Whether the kernel has set the thread back to a system call, to restart it afterwards. */
static inline bool cairn_arch_is_before_restart(const ucontext_t *context);
/* Whether a system call has just returned, perhaps because of the signal. */
static inline bool cairn_arch_is_after_call(const ucontext_t *context);
/* In either case: the call. After a call its result has replaced the number or the first argument;
 * CAIRN_ARCH_KEEPS_FIRST_ARGUMENT tells which. */
static inline cairn_arch_call cairn_arch_call_of(const ucontext_t *context);
static inline long cairn_arch_result_of(const ucontext_t *context);
/* Before a restart: the call returns this instead. */
static inline void cairn_arch_cancel_restart(ucontext_t *context, long result);
/* For a call that a seccomp filter has turned into SIGSYS. */
static inline void cairn_arch_set_result(ucontext_t *context, long result);

static inline uintptr_t cairn_arch_stack_pointer(const ucontext_t *context);
/* The thread continues at this address when the handler returns. */
static inline void cairn_arch_continue_at(ucontext_t *context, uintptr_t address);
/* The siginfo of a frame that the kernel has made. */
static inline siginfo_t *cairn_arch_signal_info(ucontext_t *context);

static inline uint64_t cairn_arch_thread_pointer(void);
/* A function that changes the thread pointer must have no stack protector, and must not use
 * thread-local storage itself: the compiler takes the pointer for a constant. */
static inline long cairn_arch_set_thread_pointer(uint64_t pointer);
/* The same without a system call, if cairn_arch_try_pointer has succeeded. */
static inline void cairn_arch_write_thread_pointer(uint64_t pointer);

/* Lets all cores execute the code that this process has written there. It must be readable. */
static inline void cairn_arch_flush_code(uintptr_t start, size_t bytes);

/* ---------------------------------------------------------------- sigreturn.c */

/* Where a handler returns to that is installed without the C library. */
#define CAIRN_SA_RESTORER 0x04000000
void cairn_arch_sigreturn(void);

/* ---------------------------------------------------------------- agent/continue.c */

/* The rest of an interrupted call is made in steps, by code that uses no stack and no vector
 * register. So any program can be continued, and further signals may interrupt a step. */
typedef struct cairn_arch_rest {
    long return_address;
    long kept;         /* the register that points here meanwhile */
    long arguments[6]; /* the program's */
    long number;
    long done;      /* what the call has transferred so far; if it is positive, it is the result */
    long expected;  /* if a step returns this, another follows with `second`; 0: none does */
    long second[2]; /* its second and third argument */
    long stack;     /* the program's stack pointer; 0: the call is over */
} cairn_arch_rest;

/* For a thread before a restart or after a call. */
cairn_arch_rest cairn_arch_begin_rest(const ucontext_t *context, const cairn_arch_call *call);
/* Sets the thread before a restart of the call with these arguments. */
void cairn_arch_take_step(ucontext_t *context, cairn_arch_rest *rest, const long arguments[static 6]);
/* Returns from the call to the program. */
void cairn_arch_end_rest(ucontext_t *context, cairn_arch_rest *rest, long result);
/* NULL unless the thread is just before a step, or just after one. */
cairn_arch_rest *cairn_arch_rest_before_step(const ucontext_t *context);
cairn_arch_rest *cairn_arch_rest_after_step(const ucontext_t *context);
/* After a step: later signals will not find the thread after it. The same holds after a call of the
 * program, if the port has a register in which to note that. */
void cairn_arch_forget_call(ucontext_t *context);
/* After a call: its number, or -1 if neither the registers nor the program's code show it. */
long cairn_arch_find_number(const ucontext_t *context, bool (*is_readable)(const void *data, size_t bytes));

/* ---------------------------------------------------------------- agent/gate.c */

/* These two test a value and make a call, as a restartable sequence does. */

#define CAIRN_NOT_MADE (-4001)
extern _Thread_local volatile uint64_t cairn_interruptions;

/* Returns CAIRN_NOT_MADE unless cairn_interruptions is still `interruptions`. No later call
 * inherits the upper half of `descriptor`. */
long cairn_arch_gate(uint64_t descriptor, long second, long third, long fourth, uint64_t interruptions, long number);
/* Counts an interruption, and sets a thread that is between the test and the call back to the test.
 * No call is restarted or continued with an upper half of its descriptor that equals `mark`. */
void cairn_arch_interrupt_gate(ucontext_t *context, uint32_t mark);

/* Returns -ERESTART unless *word is still `expected`. */
long cairn_arch_call_if(long number, const long arguments[5], const _Atomic uint32_t *word, uint32_t expected);
/* A thread that has passed the test, and would make or restart the call, gets -ERESTART too. */
void cairn_arch_abort_call_if(ucontext_t *context);

/* ---------------------------------------------------------------- agent/entries.c */

/* The handler that the kernel has in place of the program's. It blocks all signals, which tells it
 * the mask that the kernel has chosen. It then calls cairn_handler_place, and continues in
 * cairn_handler_run on the frame that this returns, unless that is NULL. A thread with the guest's
 * thread pointer goes to cairn_guest_on_signal instead. If the entry is called as a function, it
 * jumps to the handler in cairn_program_actions. */
extern const char cairn_arch_handler_entry[];
/* If the signal has interrupted the entry before that has blocked signals, returns the frame of the
 * entry and sets *signal. Otherwise returns NULL. */
ucontext_t *cairn_arch_interrupted_entry(const ucontext_t *context, int *signal);
/* That entry begins again, on a frame that may have moved. */
void cairn_arch_repeat_entry(ucontext_t *context, int signal, ucontext_t *frame);

/* The file also has two wrappers. vfork calls cairn_before_child, and the parent ends in
 * cairn_after_vfork. dlopen jumps to the function that cairn_prepare_dlopen returns, so that the C
 * library sees the program's return address. */

/* ---------------------------------------------------------------- agent/threads.c */

/* Saves the registers that a function must keep, sets *stack, calls the function and returns false.
 * cairn_arch_resume makes that call return true, in any thread. */
bool cairn_arch_suspend(void *argument, void (*function)(void *argument), void **stack);
_Noreturn void cairn_arch_resume(void *stack);
/* sigaltstack as if the thread were on no alternate stack. All signals must be blocked. */
long cairn_arch_exchange_stack(const stack_t *next, stack_t *old);

/* The registers of a thread that no signal frame has. The port defines the structure. Saving
 * returns the thread pointer. */
typedef struct cairn_arch_thread cairn_arch_thread;
uint64_t cairn_arch_save_thread(cairn_arch_thread *thread);
void cairn_arch_restore_thread(const cairn_arch_thread *thread);

/* `which` is from CAIRN_ARCH_PROCESS_SETTINGS or CAIRN_ARCH_THREAD_SETTINGS. */
long cairn_arch_get_setting(int which);
long cairn_arch_set_setting(int which, long value);

/* ---------------------------------------------------------------- agent/frames.c */

/* The extended state in signal frames. The first three are for the process. `require` ends the
 * restore if its result is negative. */
typedef void cairn_arch_require(long result, const char *step);

void cairn_arch_start_frames(void);
void cairn_arch_save_frames(void);
void cairn_arch_restore_frames(cairn_arch_require *require);
/* After cairn_arch_save_frames, in each thread: what it has that cannot be saved, or NULL. */
const char *cairn_arch_check_frame(const ucontext_t *context);
/* Prepares a restored thread for the return from this frame. */
void cairn_arch_restore_frame(const ucontext_t *context, cairn_arch_require *require);
/* The last step of a handler that may have lived through a restore, with all signals blocked. It
 * may return from the handler. */
void cairn_arch_fit_frame(ucontext_t *context);
/* Copies a frame to where the kernel would put it below `top`. Returns NULL if it would reach
 * `limit`. */
ucontext_t *cairn_arch_move_frame(ucontext_t *context, uintptr_t top, uintptr_t limit);

/* ---------------------------------------------------------------- agent/binding.c */

/* Gives the dynamic linker room to save the registers of any processor, when a process starts.
 * Returns false if that is not possible. */
bool cairn_arch_widen_binding(void);
/* Whether the linker has registers of this thread on the stack, in this processor's layout. */
bool cairn_arch_is_binding(const ucontext_t *context, bool (*is_readable)(const void *data, size_t bytes));

/* ---------------------------------------------------------------- agent/keys.c, outside/keys.c */

/* A processor may sign pointers with keys that only the kernel has. An image has
 * CAIRN_ARCH_KEY_WORDS for those of each process, which are zeros if they are off. */
bool cairn_arch_keys_are_off(void);
/* These are for the owner, and return 0 or an errno. The thread or loader must be waiting. */
int cairn_arch_read_keys(pid_t thread, uint64_t *words);
int cairn_arch_write_keys(pid_t loader, const uint64_t *words);

/* ---------------------------------------------------------------- guest_host.c */

/* Calls the function on another stack. It returns true, or false through cairn_arch_abandon. */
bool cairn_arch_switch(void *argument, void (*function)(void *argument), uint64_t stack);
_Noreturn void cairn_arch_abandon(void);
/* A system call whose instruction a seccomp filter can recognise by the address behind it. No later
 * call inherits its last two arguments. */
long cairn_arch_known_call(long number, long a, long b, long c, long d, long e, long f);
extern const char cairn_arch_known_return[];
/* The child runs the function, which must not return. */
long cairn_arch_clone(long flags, uint64_t stack, void (*function)(void));
/* Jumps to the entry of an executable as the kernel does. */
_Noreturn void cairn_arch_start_program(uint64_t stack, uint64_t entry);
/* Raises SIGILL if the kernel does not allow cairn_arch_write_thread_pointer. For that signal
 * cairn_arch_skip_try returns true, and lets the thread continue. */
void cairn_arch_try_pointer(void);
bool cairn_arch_skip_try(ucontext_t *context);

/* ---------------------------------------------------------------- guest.c, chooser.c, loader.c */

/* Writes CAIRN_ARCH_FORWARD_BYTES of code, which jumps to `target` wherever it is. A target of
 * cairn_arch_forward_entry calls guest_forward with the caller's six arguments and `number`. */
void cairn_arch_write_forward(unsigned char *code, uint32_t number, void (*target)(void));
void cairn_arch_forward_entry(void);

/* Functions of CAIRN_ARCH_STUB_BYTES each, which call chooser_stub_called with their index. */
#define CAIRN_ARCH_STUBS 2048 /* MPICH 5 has 1,500 names */
extern char cairn_arch_stubs[] __attribute__((visibility("hidden")));

/* loader.c has memcpy, memset and _start, which calls cairn_loader_main with the kernel's stack
 * pointer, on a stack of its own. */

/* ---------------------------------------------------------------- outside/vdso.c */

/* Writes CAIRN_ARCH_JUMP_BYTES of code for the address `from`, which is near `to`. */
void cairn_arch_write_jump(unsigned char *code, uint64_t from, uint64_t to);
/* Writes CAIRN_ARCH_VDSO_STUB_BYTES of code for the address `at`. It jumps to `function`, or makes
 * the system call if that is 0. */
void cairn_arch_write_vdso_stub(unsigned char *code, uint64_t at, uint64_t function, uint32_t number);

/* ---------------------------------------------------------------- outside/traced.c */

/* These are for a thread that ptrace has stopped in a system call. */
typedef struct cairn_arch_traced {
    cairn_arch_call call;
    bool may_restart; /* a signal has ended it, and the handler's SA_RESTART decides */
    uint32_t audit;   /* AUDIT_ARCH_..., as a seccomp filter sees it */
} cairn_arch_traced;

/* Returns false if the thread is gone. */
bool cairn_arch_read_traced(pid_t thread, cairn_arch_traced *traced);
/* With `may_restart`: the call restarts, whatever the handler's flags are. */
void cairn_arch_restart_traced(pid_t thread);
/* These prevent the call: the thread returns to its instruction, or gets this result. */
void cairn_arch_repeat_traced(pid_t thread);
void cairn_arch_skip_traced(pid_t thread, long result);

/* ---------------------------------------------------------------- outside/cpu.c */

/* The processor on which a program has started is a section of its image. Libraries choose their
 * code by the processor's features when they start, so a restored program needs all that it had. */

#define CAIRN_CPU_NAMES_BYTES 300
#define CAIRN_CPU_DAMAGED     "the image's description of the processor is damaged"
#define CAIRN_CPU_LACKS                                                                                                \
    "this host's processor lacks features that the program may use:%s; if it uses none of them, resume with "          \
    "--ignore-cpu-features"

/* The allowances of a check. */
#define CAIRN_CPU_IGNORES_FEATURES 1U /* only the registers count */
#define CAIRN_CPU_CONVERTS         2U /* each process fits all its frames, and has widened its binding */

struct cairn_pack;

/* Appends the section for this host. */
void cairn_cpu_pack(struct cairn_pack *pack);
/* CAIRN_E_MISMATCH: this host cannot run the image, and the error names what it lacks.
 * CAIRN_E_CORRUPT: the section is damaged. */
cairn_status cairn_cpu_check(const void *section, size_t bytes, unsigned allowances, cairn_error *error);
/* Whether this host lacks features of the section. Each of their names follows a space. */
bool cairn_cpu_lacks(const void *section, size_t bytes, char names[static CAIRN_CPU_NAMES_BYTES]);

#include CAIRN_ARCH_PORT

#endif
