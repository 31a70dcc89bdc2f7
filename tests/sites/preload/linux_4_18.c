/* Linux 4.18 without backports, the oldest kernel that Cairn supports. */
#include "old_kernel.h"

__attribute__((constructor)) static void start(void)
{
    imitate((old_kernel){LINUX_4_18});
}
