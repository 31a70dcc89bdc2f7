/* The kernel of RHEL 8.9: Linux 4.18 with time namespaces, close_range and openat2, but without a
 * seccomp listener and pidfds. */
#include "old_kernel.h"

enum { CLOSE_RANGE = 436, OPENAT2 = 437 };

__attribute__((constructor)) static void start(void)
{
    imitate((old_kernel){LINUX_4_18, .backported_calls = {CLOSE_RANGE, OPENAT2}, .has_time_namespaces = true});
}
