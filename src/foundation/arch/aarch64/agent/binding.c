/* The dynamic linker saves the same registers on every processor, so a move cannot disturb it. */
#include "foundation/arch/arch.h"

bool cairn_arch_widen_binding(void)
{
    return true;
}

bool cairn_arch_is_binding(const ucontext_t *context, bool (*is_readable)(const void *data, size_t bytes))
{
    (void)context;
    (void)is_readable;
    return false;
}
