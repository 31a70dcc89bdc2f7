/* The guest's side. During the start the host sees every system call (host/start.c). Afterwards it
 * must still see those that allocate something or could change the program. So these functions of
 * the guest's own copy of the C library are overwritten with jumps. Unlike interposed symbols, that
 * also catches the library's calls to itself, such as those of malloc and fopen. */
#include "transparent/guest/guest.h"

#include "foundation/arch/arch.h"
#include "transparent/guest/link.h"

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <gnu/lib-names.h>
#include <link.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/mman.h>
#include <unistd.h>

static guest_system_call_function *host;
static void (*served)(void *request);
static const struct link_map *last_object;

bool guest_is_hosted(void)
{
    return getauxval(GUEST_AT_HOST) != 0;
}

/* ---------------------------------------------------------------- the replacements */

/* cairn_arch_forward_entry calls it. */
long guest_forward(long a, long b, long c, long d, long e, long f, long number);

long guest_forward(long a, long b, long c, long d, long e, long f, long number)
{
    const long result = host(number, (const long[]){a, b, c, d, e, f});

    if (result < 0 && result > -4096) {
        errno = (int)-result;
        return -1;
    }
    return result;
}

static long forward_syscall(long number, long a, long b, long c, long d, long e, long f)
{
    return guest_forward(a, b, c, d, e, f, number);
}

static long forward_send(long fd, long data, long bytes, long flags)
{
    return guest_forward(fd, data, bytes, flags, 0, 0, SYS_sendto);
}

static long forward_open(long path, long flags, long mode)
{
    return guest_forward(AT_FDCWD, path, flags, mode, 0, 0, SYS_openat);
}

static long forward_creat(long path, long mode)
{
    return forward_open(path, O_WRONLY | O_CREAT | O_TRUNC, mode);
}

static long forward_pipe(long pair)
{
    return guest_forward(pair, 0, 0, 0, 0, 0, SYS_pipe2);
}

static long forward_epoll_create(void)
{
    return guest_forward(0, 0, 0, 0, 0, 0, SYS_epoll_create1);
}

/* malloc then uses mmap. */
static long refuse_memory(void)
{
    errno = ENOMEM;
    return -1;
}

static int refuse_task(void)
{
    return EAGAIN;
}

static int ignore(void)
{
    return 0;
}

static int ignore_action(int signal, const struct sigaction *action, struct sigaction *old)
{
    (void)signal;
    (void)action;
    if (old != NULL) {
        *old = (struct sigaction){0};
    }
    return 0;
}

typedef struct replacement {
    const char *name;
    uint32_t number;
    void (*target)(void);
} replacement;

/* clang-format off */
#define AS(name, call)   {#name, SYS_##call, cairn_arch_forward_entry}
#define CALL(name)       {#name, SYS_##name, cairn_arch_forward_entry}
#define BY(name, target) {#name, 0, (void (*)(void))(target)}

static const replacement replacements[] = {
    CALL(mmap), CALL(munmap), CALL(mremap), CALL(madvise), CALL(shmat), BY(brk, refuse_memory), BY(sbrk, refuse_memory),
    BY(open, forward_open), CALL(openat), BY(creat, forward_creat), CALL(socket), CALL(socketpair), CALL(accept),
    CALL(accept4), BY(pipe, forward_pipe), CALL(pipe2), BY(epoll_create, forward_epoll_create), CALL(epoll_create1),
    AS(eventfd, eventfd2), CALL(timerfd_create), CALL(memfd_create), CALL(inotify_init1), CALL(dup), AS(dup2, dup3),
    CALL(dup3), CALL(fcntl), CALL(ioctl), CALL(close), AS(__close_nocancel, close), CALL(bind), CALL(write),
    CALL(writev), BY(send, forward_send), CALL(sendto), CALL(sendmsg), CALL(recvmsg), BY(syscall, forward_syscall),
    AS(_exit, exit_group), AS(abort, tgkill), AS(raise, tgkill), CALL(kill), AS(fork, clone), AS(vfork, clone),
    CALL(execve), BY(pthread_create, refuse_task), BY(posix_spawn, refuse_task), BY(posix_spawnp, refuse_task),
    BY(sigaction, ignore_action), BY(sigprocmask, ignore), BY(pthread_sigmask, ignore), CALL(sigaltstack),
    BY(alarm, ignore), CALL(setitimer), CALL(timer_create), BY(sched_setaffinity, ignore),
    BY(pthread_setaffinity_np, ignore), CALL(setrlimit), AS(prlimit, prlimit64), CALL(setpriority), CALL(mlockall),
    CALL(chdir), CALL(fchdir),
};
/* clang-format on */

static _Noreturn void fail(const char *name, const char *cause)
{
    (void)fprintf(stderr, "cannot replace %s in the C library: %s\n", name, cause);
    _exit(1);
}

static void replace(void *function, const replacement *by)
{
    unsigned char jump[CAIRN_ARCH_FORWARD_BYTES];
    char *page = (char *)function - ((uintptr_t)function % CAIRN_PAGE_BYTES);
    const size_t bytes = (size_t)((char *)function - page) + sizeof jump;
    const Elf64_Sym *symbol = NULL;
    Dl_info about;

    if (dladdr1(function, &about, (void **)&symbol, RTLD_DL_SYMENT) == 0 || symbol == NULL) {
        fail(by->name, "it has no symbol");
    }
    if (symbol->st_size < sizeof jump) { /* it only calls another one, as pipe does */
        return;
    }
    cairn_arch_write_forward(jump, by->number, by->target);
    if (mprotect(page, bytes, PROT_READ | PROT_WRITE | PROT_EXEC) != 0) {
        fail(by->name, strerror(errno));
    }
    memcpy(function, jump, sizeof jump);
    cairn_arch_flush_code((uintptr_t)function, sizeof jump);
    (void)mprotect(page, bytes, PROT_READ | PROT_EXEC);
}

/* Before glibc 2.34, libpthread has functions of its own for some of the names. */
static void replace_in(const char *name)
{
    void *library = dlopen(name, RTLD_NOW);

    if (library == NULL) {
        fail("functions", dlerror());
    }
    for (size_t i = 0; i < sizeof replacements / sizeof *replacements; i++) {
        void *function = dlsym(library, replacements[i].name);

        if (function != NULL) {
            replace(function, &replacements[i]);
        }
    }
}

/* ---------------------------------------------------------------- libraries */

static int adopt_object(struct dl_phdr_info *object, size_t bytes, void *wanted)
{
    uintptr_t start = UINTPTR_MAX;
    uintptr_t end = 0;

    (void)bytes;
    if (object->dlpi_addr != ((const struct link_map *)wanted)->l_addr) {
        return 0;
    }
    for (const Elf64_Phdr *part = object->dlpi_phdr; part < object->dlpi_phdr + object->dlpi_phnum; part++) {
        if (part->p_type == PT_LOAD) {
            start = part->p_vaddr < start ? part->p_vaddr & -CAIRN_PAGE_BYTES : start;
            end = part->p_vaddr + part->p_memsz;
        }
    }
    (void)host(GUEST_CALL_ADOPT, (const long[6]){(long)(object->dlpi_addr + start), (long)(end - start)});
    return 1;
}

/* The loader makes its system calls itself, so after the start the host has to be told of new
 * libraries. They are never unloaded, which it would not see either. */
static void keep_new_objects(bool are_unknown)
{
    while (last_object->l_next != NULL) {
        last_object = last_object->l_next;
        (void)dlopen(last_object->l_name, RTLD_LAZY | RTLD_NOLOAD | RTLD_NODELETE);
        if (are_unknown) {
            (void)dl_iterate_phdr(adopt_object, (void *)(uintptr_t)last_object);
        }
    }
}

static void serve_request(void *request)
{
    served(request);
    if (last_object->l_next != NULL) {
        keep_new_objects(true);
    }
}

void guest_serve(void (*serve)(void *request))
{
    host = (guest_system_call_function *)getauxval(GUEST_AT_HOST);
    if (host == NULL) {
        (void)fputs("this program runs only within another one\n", stderr);
        _exit(1);
    }
    served = serve;
    replace_in(LIBC_SO);
#if !__GLIBC_PREREQ(2, 34)
    replace_in(LIBPTHREAD_SO);
#endif
    if (dlinfo(dlopen(NULL, RTLD_LAZY), RTLD_DI_LINKMAP, (void *)&last_object) != 0) {
        fail("functions", dlerror());
    }
    keep_new_objects(false);
    (void)host(GUEST_CALL_SERVE, (const long[6]){(long)serve_request});
    __builtin_unreachable();
}
