/* Programs that would notice a signal frame of the agent's, or its alternate stack. All cases but
 * for their gates hold without the agent too. */
#include "../../support/raw_call.h"
#include "../subject/subject.h"
#include "foundation/arch/arch.h"

#include <setjmp.h>
#include <sys/resource.h>
#include <ucontext.h>

#define PATTERN    0x5a
#define AUTODISARM INT32_MIN
/* That sigaltstack accepts. */
#define SMALLEST_STACK (sizeof(ucontext_t) > 4096 ? 5120 : 2048)

void __longjmp_chk(sigjmp_buf target, int value); // NOLINT(readability-identifier-naming): glibc's

static char alternate[1 << 16];
static sigjmp_buf target;
static ucontext_t outside, inside;
static volatile int handled;

static bool is_untouched(const volatile char *memory, size_t bytes)
{
    while (bytes > 0 && memory[bytes - 1] == PATTERN) {
        bytes--;
    }
    return bytes == 0;
}

static bool is_on_alternate(void)
{
    return (uintptr_t)__builtin_frame_address(0) - (uintptr_t)alternate < sizeof alternate;
}

static void set_alternate(void *memory, size_t bytes, int flags)
{
    CHECK(sigaltstack(&(stack_t){.ss_sp = memory, .ss_size = bytes, .ss_flags = flags}, NULL) == 0);
}

static int alternate_flags(void)
{
    stack_t now;

    CHECK(sigaltstack(NULL, &now) == 0);
    return now.ss_flags;
}

static void handle(int signal, void (*handler)(int, siginfo_t *, void *), int flags)
{
    struct sigaction action = {.sa_sigaction = handler, .sa_flags = SA_SIGINFO | flags};

    CHECK(sigaction(signal, &action, NULL) == 0 && sigaction(signal, NULL, &action) == 0);
    CHECK(action.sa_sigaction == handler && (action.sa_flags & SA_ONSTACK) == (flags & SA_ONSTACK));
}

/* ---------------------------------------------------------------- untouched memory */

/* The gate, with next to no stack. */
static void bare_gate(void)
{
    static char byte;

    (void)raw_call(SYS_write, STDOUT_FILENO, (long)"gate\n", 5, 0);
    (void)raw_call(SYS_read, STDIN_FILENO, (long)&byte, 1, 0);
}

static void *wait_on_small_stack(void *unused)
{
    static struct {
        char below[1 << 14];
        char stack[512];
    } memory;

    memset(&memory, PATTERN, sizeof memory);
    CHECK(getcontext(&inside) == 0);
    inside.uc_stack = (stack_t){.ss_sp = memory.stack, .ss_size = sizeof memory.stack};
    inside.uc_link = &outside;
    makecontext(&inside, bare_gate, 0);
    CHECK(swapcontext(&outside, &inside) == 0 && is_untouched(memory.below, sizeof memory.below));
    return unused;
}

static void wait_in_handler(int signal, siginfo_t *info, void *context)
{
    (void)signal, (void)info, (void)context;
    bare_gate();
    CHECK(is_untouched(alternate, (uintptr_t)__builtin_frame_address(0) - (uintptr_t)alternate - 512));
    CHECK(alternate_flags() == SS_ONSTACK);
}

static void case_untouched(void)
{
    (void)wait_on_small_stack(NULL);
    (void)join_thread(start_thread(wait_on_small_stack, NULL));
    const pid_t child = fork();
    if (child == 0) {
        (void)wait_on_small_stack(NULL);
        _exit(0);
    }
    CHECK(reap(child) == 0 && alternate_flags() == SS_DISABLE);

    memset(alternate, PATTERN, sizeof alternate);
    set_alternate(alternate + sizeof alternate - SMALLEST_STACK, SMALLEST_STACK, 0);
    (void)wait_on_small_stack(NULL);
    CHECK(is_untouched(alternate, sizeof alternate));

    set_alternate(alternate, sizeof alternate, 0);
    handle(SIGHUP, wait_in_handler, SA_ONSTACK);
    CHECK(raise(SIGHUP) == 0);
}

static void case_dropped(void)
{
    handle(SIGUSR1, wait_in_handler, 0);
    (void)wait_on_small_stack(NULL);
}

/* ---------------------------------------------------------------- the program's handlers */

static void expect_ordinary(int signal, siginfo_t *info, void *context)
{
    CHECK(info->si_signo == signal && !is_on_alternate());
    CHECK(cairn_arch_stack_pointer(context) - (uintptr_t)context < (1 << 14));
    handled++;
}

static void expect_alternate(int signal, siginfo_t *info, void *context)
{
    sigset_t mask;

    CHECK(info->si_signo == signal && is_on_alternate() && alternate_flags() == SS_ONSTACK);
    CHECK(((ucontext_t *)context)->uc_stack.ss_sp == alternate);
    CHECK(sigaltstack(&(stack_t){.ss_flags = SS_DISABLE}, NULL) == -1 && errno == EPERM);
    CHECK(sigprocmask(SIG_BLOCK, NULL, &mask) == 0 && sigismember(&mask, signal) && !sigismember(&mask, SIGPIPE));
    CHECK(raise(SIGWINCH) == 0);
    handled++;
}

static void count(int signal, siginfo_t *info, void *context)
{
    (void)signal, (void)info, (void)context;
    handled++;
}

static void jump_out(int signal, siginfo_t *info, void *context)
{
    (void)signal, (void)info, (void)context;
    __longjmp_chk(target, 1);
}

static void switch_out(int signal, siginfo_t *info, void *context)
{
    (void)context;
    CHECK(is_on_alternate() && alternate_flags() == SS_DISABLE && swapcontext(&inside, &outside) == 0);
    CHECK(info->si_signo == signal);
}

static void wait_beside_handler(void)
{
    CHECK(raise(SIGWINCH) == 0 && alternate_flags() == SS_DISABLE);
    gate();
}

static int overflow(int depth) // NOLINT(misc-no-recursion): that is its purpose
{
    volatile char bytes[256] = {(char)depth};

    return depth < 0 ? 0 : overflow(depth + 1) + bytes[0];
}

/* Its alternate stack lies above its stack. */
static void *survive_overflow(void *memory)
{
    set_alternate(memory, 1 << 16, 0);
    if (sigsetjmp(target, 1) == 0) {
        (void)overflow(0);
    }
    CHECK(alternate_flags() == 0);
    return NULL;
}

/* The kernel piles up the frames of signals that are pending together. */
static void deliver_together(void)
{
    sigset_t set;
    sigset_t none;

    CHECK(sigfillset(&set) == 0 && sigdelset(&set, SIGWINCH) == 0 && sigemptyset(&none) == 0);
    CHECK(sigprocmask(SIG_BLOCK, &set, NULL) == 0);
    CHECK(raise(SIGHUP) == 0 && raise(SIGINT) == 0 && raise(SIGUSR1) == 0);
    CHECK(sigsuspend(&none) == -1 && errno == EINTR && sigprocmask(SIG_SETMASK, &none, NULL) == 0);
}

static void case_handlers(void)
{
    char above[1 << 16];

    gate();
    CHECK(sigaltstack((const stack_t *)8, NULL) == -1 && errno == EFAULT);
    CHECK(sigaltstack(NULL, (stack_t *)8) == -1 && errno == EFAULT);
    CHECK(sigaltstack(&(stack_t){.ss_sp = alternate, .ss_size = 100}, NULL) == -1 && errno == ENOMEM);
    handle(SIGHUP, expect_ordinary, SA_ONSTACK);
    handle(SIGINT, expect_ordinary, 0);
    handle(SIGUSR1, expect_ordinary, SA_ONSTACK);
    deliver_together();
    CHECK(handled == 3);

    set_alternate(alternate, sizeof alternate, 0);
    CHECK(raise(SIGINT) == 0 && handled == 4);
    handle(SIGWINCH, count, SA_ONSTACK);
    handle(SIGHUP, expect_alternate, SA_ONSTACK);
    handle(SIGINT, expect_alternate, 0);
    handle(SIGUSR1, expect_alternate, SA_ONSTACK | (int)SA_RESETHAND);
    deliver_together();
    CHECK(handled == 10 && alternate_flags() == 0 && signal(SIGUSR1, SIG_IGN) == SIG_DFL);

    handle(SIGSEGV, jump_out, SA_ONSTACK);
    (void)join_thread(start_thread(survive_overflow, above));

    set_alternate(alternate, sizeof alternate, AUTODISARM);
    handle(SIGHUP, switch_out, SA_ONSTACK);
    CHECK(getcontext(&outside) == 0);
    outside.uc_stack = (stack_t){.ss_sp = above, .ss_size = sizeof above};
    outside.uc_link = &inside;
    makecontext(&outside, wait_beside_handler, 0);
    CHECK(raise(SIGHUP) == 0 && alternate_flags() == AUTODISARM);
}

/* ---------------------------------------------------------------- what the stacks cost */

static void *end_at_once(void *exits)
{
    if (exits != NULL) {
        pthread_exit(NULL);
    }
    return NULL;
}

static long mapped_pages(void)
{
    char text[64] = {0};
    const int fd = open("/proc/self/statm", O_RDONLY);

    CHECK(fd >= 0 && read(fd, text, sizeof text - 1) > 0 && close(fd) == 0);
    return strtol(text, NULL, 10);
}

static void case_no_leak(void)
{
    gate();
    (void)join_thread(start_thread(end_at_once, &target));
    const long before = mapped_pages();
    for (int i = 0; i < 50; i++) {
        (void)join_thread(start_thread(end_at_once, i % 2 == 0 ? NULL : &target));
    }
    CHECK(mapped_pages() == before);
}

int main(int argc, char **argv)
{
    static const struct {
        const char *name;
        void (*run)(void);
    } cases[] = {{"untouched", case_untouched},
                 {"signal_filter", case_dropped},
                 {"handlers", case_handlers},
                 {"no leak", case_no_leak}};

    for (size_t i = 0; argc == 2 && i < sizeof cases / sizeof *cases; i++) {
        if (strcmp(argv[1], cases[i].name) == 0) {
            cases[i].run();
            return 0;
        }
    }
    return 2;
}
