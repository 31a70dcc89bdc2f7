#include "foundation/base/modes.h"

#include <stdatomic.h>

static atomic_bool shared;

void cairn_modes_share(bool is_shared)
{
    shared = is_shared;
}

bool cairn_modes_are_shared(void)
{
    return shared;
}
