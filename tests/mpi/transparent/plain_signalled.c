/* Writes a file under signals, with a handler from each of the ways to install one. It prints
 * whether it is traced before and after the last, which bypasses the C library. */
#include "../../support/raw_call.h"
#include "../../support/signalled.h"

#include <stdint.h>
#include <sys/syscall.h>

#pragma GCC diagnostic ignored "-Wdeprecated-declarations"

RAW_RESTORER();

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
    printf(" %d\n", is_traced());
    return 0;
}
