/* XXH3 by the widest vectors that this machine has, where the library can choose among several. The
 * digests are the same.
 *
 * The functions that choose return with the upper halves of vector registers in use (arch/core.h). So these four
 * names stand for wrappers that clean up after them; the library's other XXH3 functions do not choose. */
#ifndef CAIRN_BASE_XXH3_H
#define CAIRN_BASE_XXH3_H

#include "foundation/arch/core.h"

#ifdef CAIRN_HAVE_XXH_DISPATCH
#define XXH_DISPATCH_DISABLE_REPLACE
#include <xxh_x86dispatch.h>
#define CAIRN_XXH3(name) name##_dispatch
#else
#include <xxhash.h>
#define CAIRN_XXH3(name) name
#endif

static inline XXH64_hash_t cairn_xxh3_64bits(const void *data, size_t bytes)
{
    XXH64_hash_t hash = CAIRN_XXH3(XXH3_64bits)(data, bytes);

    cairn_registers_clean();
    return hash;
}

static inline XXH_errorcode cairn_xxh3_64bits_update(XXH3_state_t *state, const void *data, size_t bytes)
{
    XXH_errorcode code = CAIRN_XXH3(XXH3_64bits_update)(state, data, bytes);

    cairn_registers_clean();
    return code;
}

static inline XXH128_hash_t cairn_xxh3_128bits(const void *data, size_t bytes)
{
    XXH128_hash_t hash = CAIRN_XXH3(XXH3_128bits)(data, bytes);

    cairn_registers_clean();
    return hash;
}

static inline XXH_errorcode cairn_xxh3_128bits_update(XXH3_state_t *state, const void *data, size_t bytes)
{
    XXH_errorcode code = CAIRN_XXH3(XXH3_128bits_update)(state, data, bytes);

    cairn_registers_clean();
    return code;
}

#undef XXH3_64bits
#undef XXH3_64bits_update
#undef XXH3_128bits
#undef XXH3_128bits_update
#define XXH3_64bits         cairn_xxh3_64bits
#define XXH3_64bits_update  cairn_xxh3_64bits_update
#define XXH3_128bits        cairn_xxh3_128bits
#define XXH3_128bits_update cairn_xxh3_128bits_update

#endif
