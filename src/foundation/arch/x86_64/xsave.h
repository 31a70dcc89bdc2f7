/* The XSAVE area, in which a signal frame has the registers of the floating-point unit. It consists
 * of numbered components. Processors differ in which they have, and in where they put them. */
#ifndef CAIRN_ARCH_X86_64_XSAVE_H
#define CAIRN_ARCH_X86_64_XSAVE_H

#include "foundation/arch/arch.h"

#include <cpuid.h>
#include <string.h>

#define XSAVE_LEAF        0xd
#define XSAVE_ENABLED_BIT 27 /* OSXSAVE */
#define XSAVE_COMPONENTS  64
#define XSAVE_MPX         (UINT64_C(3) << 3)
#define XSAVE_AVX512      (UINT64_C(7) << 5)
#define XSAVE_PKRU        (UINT64_C(1) << 9)
#define XSAVE_TILE_NUMBER 18
#define XSAVE_TILE_DATA   (UINT64_C(1) << XSAVE_TILE_NUMBER)
#define XSAVE_AMX         (UINT64_C(3) << 17)
#define XSAVE_FIRST_MAGIC 0x46505853U
#define XSAVE_LAST_MAGIC  0x46505845U

/* The start of the area in a frame, with the components 0 and 1. The others follow, and then
 * XSAVE_LAST_MAGIC. */
typedef struct xsave_area {
    unsigned char registers[464];
    uint32_t magic, bytes_with_magic;
    uint64_t components;
    uint32_t bytes, unused[7];
    uint64_t in_use, rest_of_header[7];
} xsave_area;

typedef struct xsave_layout {
    uint64_t components;
    uint32_t bytes;
    uint32_t offsets[XSAVE_COMPONENTS], sizes[XSAVE_COMPONENTS];
} xsave_layout;

/* Fills a layout of zeros with that of this processor. */
static inline void xsave_read_layout(xsave_layout *layout)
{
    unsigned a, b, c, d; // NOLINT(readability-isolate-declaration): the registers of CPUID

    __cpuid(1, a, b, c, d);
    if ((c >> XSAVE_ENABLED_BIT & 1) == 0) {
        return;
    }
    __asm__("xgetbv" : "=a"(a), "=d"(d) : "c"(0));
    layout->components = (uint64_t)d << 32 | a;
    __cpuid_count(XSAVE_LEAF, 0, a, layout->bytes, c, d);
    for (unsigned i = 2; i < XSAVE_COMPONENTS; i++) {
        if ((layout->components >> i & 1) != 0) {
            __cpuid_count(XSAVE_LEAF, i, layout->sizes[i], layout->offsets[i], c, d);
        }
    }
}

/* The kernel leaves the tiles out of the frames of a thread that has never used them. So these two
 * tell what it would give to a thread whose frame has the components `had`. */
static inline uint64_t xsave_components(const xsave_layout *layout, uint64_t had)
{
    return layout->components & (had | ~XSAVE_TILE_DATA);
}

static inline uint32_t xsave_bytes(const xsave_layout *layout, uint64_t had)
{
    const uint64_t components = xsave_components(layout, had);
    uint32_t bytes = sizeof(xsave_area);

    for (unsigned i = 2; i < XSAVE_COMPONENTS; i++) {
        if ((components >> i & 1) != 0 && layout->offsets[i] + layout->sizes[i] > bytes) {
            bytes = layout->offsets[i] + layout->sizes[i];
        }
    }
    return components == layout->components && layout->bytes > bytes ? layout->bytes : bytes;
}

static inline bool xsave_has_layout(const xsave_area *area, const xsave_layout *layout)
{
    return area->components == xsave_components(layout, area->components) &&
           area->bytes == xsave_bytes(layout, area->components);
}

/* `area` needs room for xsave_bytes and the last magic. A component that only `to` has gets its
 * initial state. So does PKRU, which is left to the caller. */
static inline void xsave_convert(xsave_area *area, const xsave_layout *to, const xsave_area *old,
                                 const xsave_layout *from)
{
    const uint32_t bytes = xsave_bytes(to, old->components);

    memcpy(memset(area, 0, bytes), old, sizeof *area);
    memcpy((char *)area + bytes, &(uint32_t){XSAVE_LAST_MAGIC}, sizeof(uint32_t));
    area->bytes = bytes;
    area->bytes_with_magic = bytes + (uint32_t)sizeof(uint32_t);
    area->components = xsave_components(to, old->components);
    area->in_use &= old->components & area->components & ~XSAVE_PKRU;
    for (unsigned i = 2; i < XSAVE_COMPONENTS; i++) {
        if ((area->in_use >> i & 1) != 0) {
            memcpy((char *)area + to->offsets[i], (const char *)old + from->offsets[i],
                   from->sizes[i] < to->sizes[i] ? from->sizes[i] : to->sizes[i]);
        }
    }
}

/* ---------------------------------------------------------------- outside/cpu.c */

typedef struct cairn_x86_cpu {
    char names[2048]; /* of its features, each followed by a space */
    xsave_layout layout;
} cairn_x86_cpu;

/* These are cairn_cpu_pack and cairn_cpu_check on any processor. */
void cairn_cpu_pack_of(const cairn_x86_cpu *cpu, struct cairn_pack *pack);
cairn_status cairn_cpu_check_on(const cairn_x86_cpu *cpu, const void *section, size_t bytes, unsigned allowances,
                                cairn_error *error);

#endif
