/* This processor signs no pointers. */
#include "foundation/arch/arch.h"

int cairn_arch_read_keys(pid_t thread, uint64_t *words) // NOLINT(readability-non-const-parameter): others write it
{
    (void)thread, (void)words;
    return 0;
}

int cairn_arch_write_keys(pid_t loader, const uint64_t *words)
{
    (void)loader, (void)words;
    return 0;
}
