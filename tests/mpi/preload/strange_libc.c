/* Makes the C library differ from what the agent needs, in the way that the variable STRANGE names.
 * A program is linked with it, so that it comes between the agent and glibc. */
#include "foundation/arch/arch.h"

#include <dlfcn.h>
#include <pthread.h>
#include <signal.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define NEXT(name) (__extension__(__typeof__(&(name))) dlsym(RTLD_NEXT, #name))
#define UNREGISTER 1

#pragma GCC visibility push(default)

static bool is_strange(const char *what)
{
    return getenv("STRANGE") != NULL && strcmp(getenv("STRANGE"), what) == 0;
}

/* As if the id were not in the thread's structure. */
int pthread_getcpuclockid(pthread_t thread, clockid_t *clock)
{
    return NEXT(pthread_getcpuclockid)(is_strange("id") ? pthread_self() : thread, clock);
}

int sigfillset(sigset_t *set)
{
    memset(set, 0xff, sizeof *set);
    return is_strange("signals") ? 0 : NEXT(sigfillset)(set);
}

int pthread_condattr_setclock(pthread_condattr_t *attributes, clockid_t clock)
{
    return is_strange("clock") ? 0 : NEXT(pthread_condattr_setclock)(attributes, clock);
}

static void change_signature(void)
{
    const ptrdiff_t *offset = dlsym(RTLD_NEXT, "__rseq_offset");
    const unsigned *size = dlsym(RTLD_NEXT, "__rseq_size");

    if (size == NULL || *size == 0) {
        _exit(77);
    }
    const uint64_t area = cairn_arch_thread_pointer() + (uint64_t)*offset;
    const unsigned bytes = *size < 32 ? 32 : *size;

    (void)NEXT(syscall)(CAIRN_SYS_RSEQ, area, bytes, UNREGISTER, CAIRN_ARCH_RSEQ_SIGNATURE);
    (void)NEXT(syscall)(CAIRN_SYS_RSEQ, area, bytes, 0, CAIRN_ARCH_RSEQ_SIGNATURE + 1);
}

__attribute__((constructor)) static void start(void)
{
    static int zero;

    if (is_strange("exits")) {
        (void)NEXT(syscall)(SYS_set_tid_address, &zero);
    } else if (is_strange("rseq")) {
        change_signature();
    }
}

#pragma GCC visibility pop
