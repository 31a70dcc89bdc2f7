/* System calls by the program's own instruction, which no wrapper of the agent sees. They use no
 * stack, and return a negative errno. */
#ifndef CAIRN_TESTS_SUPPORT_RAW_CALL_H
#define CAIRN_TESTS_SUPPORT_RAW_CALL_H

#include <signal.h>
#include <stdint.h>
#include <sys/syscall.h>

#ifdef __x86_64__

#define RAW_RETURN_FROM_HANDLER "movq $15, %rax; syscall"

__attribute__((always_inline)) static inline long raw_call(long number, long a, long b, long c, long d)
{
    register long r10 __asm__("r10") = d;

    __asm__ volatile("syscall" : "+a"(number) : "D"(a), "S"(b), "d"(c), "r"(r10) : "rcx", "r11", "memory");
    return number;
}

#else

#define RAW_RETURN_FROM_HANDLER "mov x8, 139; svc 0"

__attribute__((always_inline)) static inline long raw_call(long number, long a, long b, long c, long d)
{
    register long x8 __asm__("x8") = number;
    register long x0 __asm__("x0") = a;
    register long x1 __asm__("x1") = b;
    register long x2 __asm__("x2") = c;
    register long x3 __asm__("x3") = d;

    __asm__ volatile("svc 0" : "+r"(x0) : "r"(x8), "r"(x1), "r"(x2), "r"(x3) : "memory");
    return x0;
}

#endif

/* The kernel's sigaction for a handler without SA_RESTART. */
#define RAW_ACTION(handler)                                                                                            \
    {                                                                                                                  \
        (uintptr_t)(handler), 0x04000000 /* SA_RESTORER */, (uintptr_t)raw_restorer, 0                                 \
    }
#define RAW_RESTORER()                                                                                                 \
    void raw_restorer(void);                                                                                           \
    __asm__(".pushsection .text\n.balign 4\n.globl raw_restorer\nraw_restorer: " RAW_RETURN_FROM_HANDLER               \
            "\n.popsection")

#endif
