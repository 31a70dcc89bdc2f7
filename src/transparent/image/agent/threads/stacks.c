/* Gives each thread a stack for the agent's handlers, so that they write nothing below the stack
 * pointer of the program, where a coroutine has other data or a full stack has ended.
 *
 * The kernel knows that stack as the thread's alternate one. The program's own alternate stack is
 * only recorded here, and the frames of its handlers are moved to where the kernel would have put
 * them. A stack that the program sets by a raw system call replaces the agent's, and serves
 * both. */
#include "transparent/image/agent/parts.h"

#include <limits.h>
#include <pthread.h>
#include <setjmp.h>
#include <sys/mman.h>

/* Only touched pages cost memory. The kernel piles up a frame for each pending signal, and Go runs
 * its handlers here. */
#define STACK_BYTES ((size_t)256 << 10)
#define AUTODISARM  INT32_MIN /* SS_AUTODISARM */

static const stack_t disabled = {.ss_flags = SS_DISABLE};

static _Thread_local char *own;
static _Thread_local stack_t program;

static pthread_key_t key;
static bool has_key;
static _Atomic bool is_adopted;

static stack_t own_stack(void)
{
    return (stack_t){.ss_sp = own, .ss_size = STACK_BYTES};
}

static bool is_own(const stack_t *stack)
{
    return own != NULL && stack->ss_sp == own;
}

static bool is_armed(void)
{
    stack_t now = {0};

    return CAIRN_SYSTEM_CALL(SYS_sigaltstack, NULL, &now) == 0 && is_own(&now);
}

/* These two exchange the agent's stack and the program's in the kernel. */
static void arm(void)
{
    const stack_t stack = own_stack();

    (void)cairn_arch_exchange_stack(&stack, &program);
}

static void disarm(void)
{
    if (cairn_arch_exchange_stack(&program, NULL) != 0) {
        (void)cairn_arch_exchange_stack(&disabled, NULL);
    }
}

static bool is_on_own_stack(uintptr_t address)
{
    return own != NULL && address - (uintptr_t)own < STACK_BYTES;
}

static bool is_on_program_stack(uintptr_t pointer)
{
    return (program.ss_flags & AUTODISARM) == 0 && pointer - 1 - (uintptr_t)program.ss_sp < program.ss_size;
}

/* ---------------------------------------------------------------- the life of a stack */

/* The value counts the passes over the destructors, which are still the program's code. */
static void on_exit_of_thread(void *pass)
{
    if ((uintptr_t)pass < PTHREAD_DESTRUCTOR_ITERATIONS) {
        (void)pthread_setspecific(key, (void *)((uintptr_t)pass + 1));
        return;
    }
    const uint64_t mask = cairn_agent_set_mask(UINT64_MAX);
    if (is_armed()) {
        disarm();
    }
    cairn_stack_free(own);
    own = NULL;
    (void)cairn_agent_set_mask(mask);
}

static void create_key(void)
{
    has_key = pthread_key_create(&key, on_exit_of_thread) == 0;
}

void *cairn_stack_new(void)
{
    const long address = CAIRN_SYSTEM_CALL(SYS_mmap, 0, STACK_BYTES, PROT_READ | PROT_WRITE,
                                           MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | MAP_STACK, -1);

    if (address < 0) {
        return NULL;
    }
    /* Adjacent stacks would otherwise share a huge page, all of which an image would hold. */
    (void)CAIRN_SYSTEM_CALL(SYS_madvise, address, STACK_BYTES, MADV_NOHUGEPAGE);
    return (void *)address;
}

void cairn_stack_free(void *stack)
{
    (void)CAIRN_SYSTEM_CALL(SYS_munmap, stack, STACK_BYTES);
}

void *cairn_stack_top(void *stack, size_t bytes)
{
    return (char *)stack + STACK_BYTES - bytes;
}

void cairn_stack_use(void *stack)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;

    if (pthread_once(&once, create_key) == 0 && has_key) {
        (void)pthread_setspecific(key, (void *)1);
    }
    const uint64_t mask = cairn_agent_set_mask(UINT64_MAX);
    own = stack;
    arm();
    (void)cairn_agent_set_mask(mask);
}

void cairn_stack_note_adoption(void)
{
    is_adopted = true;
}

/* ---------------------------------------------------------------- the program's handlers */

ucontext_t *cairn_stack_deliver(ucontext_t *context, bool wants_alternate)
{
    const uintptr_t pointer = cairn_arch_stack_pointer(context);

    if (!is_own(&context->uc_stack) || is_on_own_stack(pointer)) {
        return context;
    }
    if (is_on_own_stack((uintptr_t)context)) {
        if (is_adopted) {
            return context;
        }
        const bool is_nested = is_on_program_stack(pointer - CAIRN_ARCH_RED_ZONE);
        const bool enters = wants_alternate && program.ss_size > 0 && !is_nested;
        const uintptr_t bottom = enters || is_nested ? (uintptr_t)program.ss_sp : 0;

        context =
            cairn_arch_move_frame(context, enters ? bottom + program.ss_size : pointer - CAIRN_ARCH_RED_ZONE, bottom);
    }
    if (context != NULL) {
        context->uc_stack = program;
        program = (program.ss_flags & AUTODISARM) != 0 ? disabled : program;
    }
    return context;
}

/* The kernel takes the alternate stack from the frame when a handler returns. */
static void take_stack_from(ucontext_t *context)
{
    stack_t *saved = &context->uc_stack;

    if (is_own(saved) || !is_armed()) {
        return;
    }
    if (saved->ss_sp != program.ss_sp || saved->ss_size != program.ss_size || saved->ss_flags != program.ss_flags) {
        disarm();
        (void)CAIRN_SYSTEM_CALL(SYS_sigaltstack, saved, NULL);
        arm();
    }
    *saved = own_stack();
}

/* No restore must come after the frame has been fitted. The return sets the mask again. */
void cairn_stack_return(ucontext_t *context)
{
    (void)cairn_agent_set_mask(UINT64_MAX);
    take_stack_from(context);
    cairn_arch_fit_frame(context);
}

/* ---------------------------------------------------------------- what the program sees */

/* The kernel answers, while it has the program's stack. A child of vfork must leave its parent's
 * record alone. */
long cairn_stack_change(const stack_t *next, stack_t *old)
{
    const uint64_t mask = cairn_agent_set_mask(UINT64_MAX);
    const bool was_armed = is_armed();

    if (was_armed) {
        disarm();
    }
    const long result = CAIRN_SYSTEM_CALL(SYS_sigaltstack, next, old);
    if (own != NULL && (was_armed || (next != NULL && result == 0)) &&
        CAIRN_SYSTEM_CALL(SYS_getpid) == cairn_self.pid) {
        arm();
    }
    (void)cairn_agent_set_mask(mask);
    return cairn_agent_result(result);
}

CAIRN_WRAPPER int sigaltstack(const stack_t *next, stack_t *old)
{
    return (int)cairn_stack_change(next, old);
}

/* With _FORTIFY_SOURCE this is longjmp. glibc allows a jump to a lower address only from the
 * alternate stack, about which it asks the kernel. */
// NOLINTBEGIN(readability-identifier-naming): glibc's
void __longjmp_chk(sigjmp_buf target, int value);

CAIRN_WRAPPER void __longjmp_chk(sigjmp_buf target, int value)
{
    if (is_on_program_stack((uintptr_t)__builtin_frame_address(0))) {
        CAIRN_NEXT(siglongjmp)(target, value);
    }
    CAIRN_NEXT(__longjmp_chk)(target, value);
}
// NOLINTEND(readability-identifier-naming)
