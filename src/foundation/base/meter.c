#include "foundation/base/meter.h"

#include <stdatomic.h>

static atomic_uint_least64_t counters[CAIRN_METERS]; /* they are relaxed, being only for display */

void cairn_meter_add(cairn_meter meter, uint64_t bytes)
{
    atomic_fetch_add_explicit(&counters[meter], bytes, memory_order_relaxed);
}

uint64_t cairn_meter_get(cairn_meter meter)
{
    return atomic_load_explicit(&counters[meter], memory_order_relaxed);
}
