/* Writes a file under signals, with a handler from each of the ways to install one. It prints
 * whether it is traced before and after the one that bypasses the C library. */
#include "../../../support/raw_call.h"
#include "../../../support/signalled.h"
#include "foundation/arch/arch.h"

#include <stdint.h>
#include <sys/syscall.h>

#pragma GCC diagnostic ignored "-Wdeprecated-declarations"

RAW_RESTORER();

/* What the tracer does to restart a call must not show. */
static void check_address(int signal, siginfo_t *info, void *context)
{
    (void)info;
    MUST(CAIRN_ARCH_INSTRUCTION((ucontext_t *)context) < CAIRN_USER_END);
    count_signal(signal);
}

int main(void)
{
    const uint64_t raw[] = RAW_ACTION(count_signal);

    MUST(sigaction(SIGTERM, &(struct sigaction){.sa_handler = count_signal}, NULL) == 0);
    write_under_signal(SIGTERM);
    MUST(signal(SIGHUP, count_signal) != SIG_ERR && siginterrupt(SIGHUP, 1) == 0);
    write_under_signal(SIGHUP);
    MUST(sigset(SIGALRM, count_signal) != SIG_ERR);
    write_under_signal(SIGALRM);
    printf("traced: %d", is_traced());
    MUST(syscall(SYS_rt_sigaction, SIGXCPU, raw, NULL, sizeof raw[3]) == 0);
    write_under_signal(SIGXCPU);
    MUST(sigaction(SIGINT, &(struct sigaction){.sa_sigaction = check_address, .sa_flags = SA_SIGINFO}, NULL) == 0);
    write_under_signal(SIGINT);
    printf(" %d\n", is_traced());
    return 0;
}
