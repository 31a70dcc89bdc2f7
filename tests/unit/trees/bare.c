/* The program of test_tree_bare.c, without any library. The first byte of its input says what it
 * does. */
#include "transparent/image/system_call.h"

#include <errno.h>
#include <sys/prctl.h>

#define OWN_SLACK 12345 /* a setting from before its first stop, which it has not inherited */

_Noreturn void begin(void);

static volatile int signals;
static cairn_kernel_action action;
static char byte;

static void count_signal(int signal)
{
    (void)signal;
    signals++;
}

static bool run(void)
{
    static const char *const arguments[] = {"./image_subject", NULL};
    const long pid = CAIRN_SYSTEM_CALL(SYS_getpid);

    (void)CAIRN_SYSTEM_CALL(SYS_read, 0, &byte, 1);
    if (byte == 'e') {
        return CAIRN_SYSTEM_CALL(SYS_execve, arguments[0], arguments, arguments + 1) == 0;
    }
    (void)CAIRN_SYSTEM_CALL(SYS_prctl, PR_SET_TIMERSLACK, OWN_SLACK);
    action.handler = (uint64_t)count_signal;
    action.flags = SA_RESTART | CAIRN_SA_RESTORER;
    action.restorer = (uint64_t)cairn_arch_sigreturn;
    (void)CAIRN_SYSTEM_CALL(SYS_rt_sigaction, SIGUSR1, &action, NULL, 8);
    (void)CAIRN_SYSTEM_CALL(SYS_write, 1, "gate\n", 5);
    if (byte == 'w' && (CAIRN_SYSTEM_CALL(SYS_ppoll, NULL) != -EINTR || signals != 1)) {
        return false;
    }
    return CAIRN_SYSTEM_CALL(SYS_read, 0, &byte, 1) == 1 && CAIRN_SYSTEM_CALL(SYS_getpid) == pid &&
           CAIRN_SYSTEM_CALL(SYS_prctl, PR_GET_TIMERSLACK) == OWN_SLACK;
}

_Noreturn void begin(void)
{
    for (;;) {
        (void)CAIRN_SYSTEM_CALL(SYS_exit_group, !run());
    }
}
