/* Writes a file under signals, with a handler from each of the ways to install one. It prints
 * whether it is traced before and after the last, which bypasses the C library. */
#include "../../support/signalled.h"

#include <stdint.h>
#include <sys/syscall.h>

#pragma GCC diagnostic ignored "-Wdeprecated-declarations"

#define SA_RESTORER 0x04000000

void return_from_handler(void);
__asm__(".pushsection .text\nreturn_from_handler: movq $15, %rax; syscall\n.popsection");

int main(void)
{
    const uint64_t raw[] = {(uint64_t)count_signal, SA_RESTORER, (uint64_t)return_from_handler, 0};

    MUST(sigaction(SIGTERM, &(struct sigaction){.sa_handler = count_signal}, NULL) == 0);
    write_under_signal(SIGTERM);
    MUST(signal(SIGHUP, count_signal) != SIG_ERR && siginterrupt(SIGHUP, 1) == 0);
    write_under_signal(SIGHUP);
    MUST(sigset(SIGALRM, count_signal) != SIG_ERR);
    write_under_signal(SIGALRM);
    printf("traced: %d", is_traced());
    MUST(syscall(SYS_rt_sigaction, SIGXCPU, raw, NULL, sizeof raw[3]) == 0);
    write_under_signal(SIGXCPU);
    printf(" %d\n", is_traced());
    return 0;
}
