/* The kernel of RHEL 9.5: Linux 5.14, whose seccomp listener lacks WAIT_KILLABLE_RECV. */
#include "old_kernel.h"

__attribute__((constructor)) static void start(void)
{
    imitate((old_kernel){.call = 448,
                         .advice = 24,
                         .prctl = 63,
                         .arch_prctl = 0x1020,
                         .wait_type = 4,
                         .barrier = 1 << 9,
                         .socket_option = 72,
                         .seccomp_flag = 1 << 5,
                         .has_time_namespaces = true});
}
