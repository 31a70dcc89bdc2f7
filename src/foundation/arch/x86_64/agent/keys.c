/* This processor signs no pointers. */
#include "foundation/arch/arch.h"

bool cairn_arch_keys_are_off(void)
{
    return true;
}
