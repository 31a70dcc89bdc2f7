/* Gives a thread of a bare process what the preloaded agent has from the start: a handler for the
 * signal of a cut, a stack for it, and thread-local storage. The program keeps its own alternate
 * stack and thread pointer, which are exchanged only for the time of a stop.
 *
 * Nothing here may use thread-local storage before that exchange, or a vector register at all. */
#include "transparent/image/bare/agent/parts.h"

#include <string.h>
#include <sys/mman.h>

#define CODE_PREPARED (-102)
#define STACK_BYTES   (128 << 10)

typedef struct bare_thread {
    char stack[STACK_BYTES];
    char storage[CAIRN_ARCH_STORAGE_BYTES];
    struct bare_thread *next;
    long id;
    uint64_t pointer;
    bool is_prepared; /* its signal is pending */
    long arguments[6];
    stack_t program_stack;
} bare_thread;

static bare_thread *threads;
static cairn_kernel_action program_action;

/* ---------------------------------------------------------------- the handler */

/* A function that changes the thread pointer cannot use it. */
__attribute__((noinline)) static bool stop(const long arguments[static 6], ucontext_t *context)
{
    const uint64_t form = (uint64_t)arguments[CAIRN_BARE_RSEQ_FORM];
    siginfo_t info = {0};

    info.si_value.sival_int = (int)arguments[CAIRN_BARE_SLOT];
    cairn_this_thread.rseq =
        (cairn_rseq){(uint64_t)arguments[CAIRN_BARE_RSEQ_AREA], (uint32_t)form, (uint32_t)(form >> 32)};
    cairn_bare_name_call(context, arguments[CAIRN_BARE_CALL]);
    const bool is_restored = cairn_cut_serve(&info, context);

    cairn_bare_interrupt_call(context);
    return is_restored;
}

/* The return from the handler gives a restored thread the mask and the stack of the frame. */
static void serve(bare_thread *thread, ucontext_t *context)
{
    const uint64_t program_pointer = cairn_arch_save_thread(&(cairn_arch_thread){0});

    thread->is_prepared = false;
    context->uc_sigmask.__val[0] = (uint64_t)thread->arguments[CAIRN_BARE_MASK];
    context->uc_stack = thread->program_stack;
    (void)cairn_arch_exchange_stack(&thread->program_stack, NULL);
    (void)cairn_arch_set_thread_pointer(thread->pointer);
    const bool is_restored = stop(thread->arguments, context);

    (void)cairn_arch_set_thread_pointer(program_pointer);
    if (is_restored) {
        cairn_arch_fit_frame(context);
    }
}

/* glibc, musl and Go have uses of their own for the signal. */
static void on_signal(int signal, siginfo_t *info, void *context)
{
    if (info->si_code == CODE_PREPARED) {
        serve(info->si_value.sival_ptr, context);
    } else if (info->si_code != CAIRN_CODE_INJECT && program_action.handler > (uint64_t)SIG_IGN) {
        ((void (*)(int, siginfo_t *, void *))program_action.handler)(signal, info, context);
    }
}

/* ---------------------------------------------------------------- the entry */

/* No exit of a thread is seen, so its memory serves a later one. */
static bare_thread *find_unused(void)
{
    for (bare_thread *thread = threads; thread != NULL; thread = thread->next) {
        if (CAIRN_SYSTEM_CALL(SYS_tkill, thread->id, 0) == -ESRCH) {
            memset(thread->storage, 0, sizeof thread->storage);
            return thread;
        }
    }
    const long address = CAIRN_SYSTEM_CALL(SYS_mmap, 0, sizeof(bare_thread), PROT_READ | PROT_WRITE,
                                           MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1);
    if (address < 0) {
        return NULL;
    }
    (void)CAIRN_SYSTEM_CALL(SYS_madvise, address, sizeof(bare_thread), MADV_NOHUGEPAGE);
    ((bare_thread *)address)->next = threads;
    threads = (bare_thread *)address;
    return threads;
}

static bare_thread *find_thread(long id)
{
    bare_thread *thread = threads;

    while (thread != NULL && thread->id != id) {
        thread = thread->next;
    }
    if (thread == NULL && (thread = find_unused()) != NULL) {
        thread->id = id;
        thread->is_prepared = false;
        thread->pointer = cairn_arch_make_storage(thread->storage);
    }
    return thread;
}

static bool prepare_process(uint64_t vdso)
{
    if (cairn_shown_process.entry == 0) {
        cairn_self.pid = 0; /* an earlier try may have failed */
        if (cairn_agent_attach() == NULL) {
            return false;
        }
        cairn_cut_start(vdso);
    }
    if (cairn_self.pid != cairn_agent_pid()) {
        cairn_cut_after_fork();
    }
    cairn_cut_install(on_signal, &program_action);
    return true;
}

static long prepare_thread(bare_thread *thread, const long arguments[static 6])
{
    const stack_t stack = {.ss_sp = thread->stack, .ss_size = sizeof thread->stack};
    siginfo_t info = {.si_signo = CAIRN_CUT_SIGNAL, .si_code = CODE_PREPARED};

    if (thread->is_prepared) {
        return -EALREADY;
    }
    info.si_value.sival_ptr = thread;
    const long result = CAIRN_SYSTEM_CALL(SYS_rt_tgsigqueueinfo, cairn_self.pid, thread->id, CAIRN_CUT_SIGNAL, &info);

    if (result == 0) {
        thread->is_prepared = true;
        memcpy(thread->arguments, arguments, sizeof thread->arguments);
        (void)cairn_arch_exchange_stack(&stack, &thread->program_stack);
    }
    return result;
}

/* The keeper executes this file before a bare program. By its first stop, the program's own
 * settings could no longer be told from those that it has inherited. */
static long run_as_program(void)
{
    if (cairn_agent_attach() != NULL) {
        cairn_settings_start();
    }
    return CAIRN_SYSTEM_CALL(SYS_exit_group, cairn_self.control == NULL);
}

long cairn_bare_main(const long arguments[static 6])
{
    if (arguments[CAIRN_BARE_VDSO] == 0) {
        return run_as_program();
    }
    if (!prepare_process((uint64_t)arguments[CAIRN_BARE_VDSO])) {
        return -EACCES;
    }
    bare_thread *const thread = find_thread(CAIRN_SYSTEM_CALL(SYS_gettid));

    return thread != NULL ? prepare_thread(thread, arguments) : -ENOMEM;
}
