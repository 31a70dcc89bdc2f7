/* A source over bytes in memory. It copies them, so that its users cannot rely on a longer life of
 * a view than is promised. */
#ifndef CAIRN_TESTS_SUPPORT_MEMORY_SOURCE_H
#define CAIRN_TESTS_SUPPORT_MEMORY_SOURCE_H

#include "foundation/base/byte_source.h"

#include <string.h>

static inline const void *memory_source_view(void *context, uint64_t offset, size_t bytes, void *buffer,
                                             cairn_error *error)
{
    (void)error;
    return memcpy(buffer, (const char *)context + offset, bytes);
}

#define MEMORY_SOURCE(data) (&(cairn_byte_source){.view = memory_source_view, .context = (void *)(uintptr_t)(data)})

#endif
