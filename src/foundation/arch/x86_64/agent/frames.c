/* The floating-point state in signal frames. The kernel accepts that of a frame only if it has the
 * size that the kernel would give it, and otherwise drops the vector registers without a word. So a
 * frame is rebuilt if a restore has brought it to a processor with other registers, and a thread
 * whose frame has the tiles of AMX is made one for which the kernel keeps them. */
#include "foundation/arch/arch.h"

#include <alloca.h>
#include <cpuid.h>
#include <errno.h>
#include <string.h>

#define XSAVE_LEAF  0xd
#define OSXSAVE_BIT 27
#define PKRU        (UINT64_C(1) << 9)
#define TILE_CONFIG (UINT64_C(1) << 17)
#define TILE_NUMBER 18
#define TILE_DATA   (UINT64_C(1) << TILE_NUMBER)
#define FIRST_MAGIC 0x46505853U
#define LAST_MAGIC  0x46505845U

/* Of arch_prctl; the headers of Linux 4.18 lack them. */
enum { GET_PERMITTED = 0x1022, REQUEST_PERMISSION };

/* The start of the state. Further components follow at offsets that CPUID tells, then
 * LAST_MAGIC. */
typedef struct xsave_area {
    unsigned char registers[464];
    uint32_t magic, bytes_with_magic;
    uint64_t components;
    uint32_t bytes, unused[7];
    uint64_t in_use, rest_of_header[7];
} xsave_area;

typedef struct xsave_layout {
    uint64_t components;
    uint32_t bytes, bytes_without_tiles;
} xsave_layout;

static xsave_layout host;
static bool has_changed;
static uint64_t permitted;

static xsave_area *area_of(const ucontext_t *context)
{
    xsave_area *area = (xsave_area *)(void *)context->uc_mcontext.fpregs;

    return area->magic == FIRST_MAGIC ? area : NULL;
}

static size_t state_bytes_of(const ucontext_t *context)
{
    const xsave_area *area = area_of(context);

    return area != NULL ? area->bytes_with_magic : offsetof(xsave_area, in_use);
}

/* A frame is the return address, the context, the siginfo, and then the state of the
 * floating-point unit, which is aligned to 64. */
ucontext_t *cairn_arch_move_frame(ucontext_t *context, uintptr_t top, uintptr_t limit)
{
    const uintptr_t state = (uintptr_t)context->uc_mcontext.fpregs;
    const size_t state_bytes = state_bytes_of(context);
    const uintptr_t new_state = (top - state_bytes) & ~(uintptr_t)63;
    const uintptr_t distance = new_state - state;
    ucontext_t *moved = (ucontext_t *)((uintptr_t)context + distance);
    uintptr_t from = (uintptr_t)context - sizeof(void *);
    uintptr_t to = from + distance;
    size_t bytes = state + state_bytes - from;

    if (to <= limit) {
        return NULL;
    }
    /* A sanitizer's memcpy would object to the target. If that is not writable, the process dies
     * of SIGSEGV, as when the kernel cannot write a frame. */
    __asm__ volatile("rep movsb" : "+D"(to), "+S"(from), "+c"(bytes) : : "memory");
    moved->uc_mcontext.fpregs = (fpregset_t)new_state;
    return moved;
}

static bool uses_tiles(const ucontext_t *context)
{
    const xsave_area *area = area_of(context);

    return area != NULL && (area->in_use & area->components & (TILE_CONFIG | TILE_DATA)) != 0;
}

static xsave_layout read_layout(void)
{
    xsave_layout layout = {.bytes_without_tiles = sizeof(xsave_area)};
    unsigned a, b, c, d; // NOLINT(readability-isolate-declaration): the registers of CPUID

    __cpuid(1, a, b, c, d);
    if ((c >> OSXSAVE_BIT & 1) == 0) {
        return layout;
    }
    __asm__("xgetbv" : "=a"(a), "=d"(d) : "c"(0));
    layout.components = (uint64_t)d << 32 | a;
    __cpuid_count(XSAVE_LEAF, 0, a, layout.bytes, c, d);
    if ((layout.components & TILE_DATA) == 0) {
        layout.bytes_without_tiles = layout.bytes;
        return layout;
    }
    for (unsigned i = 2; i < 64; i++) {
        if (i != TILE_NUMBER && (layout.components >> i & 1) != 0) {
            __cpuid_count(XSAVE_LEAF, i, a, b, c, d);
            layout.bytes_without_tiles = a + b > layout.bytes_without_tiles ? a + b : layout.bytes_without_tiles;
        }
    }
    return layout;
}

void cairn_arch_start_frames(void)
{
    host = read_layout();
}

/* A permission outlasts a stay on a processor without AMX. */
void cairn_arch_save_frames(void)
{
    uint64_t now = 0;

    (void)cairn_system_call(SYS_arch_prctl, GET_PERMITTED, (long)&now, 0, 0, 0, 0);
    permitted |= now;
}

const char *cairn_arch_check_frame(const ucontext_t *context)
{
    (void)context;
    return NULL;
}

/* No thread has an alternate stack yet, so none can be too small for the permission. */
void cairn_arch_restore_frames(cairn_arch_require *require)
{
    const xsave_layout before = host;

    host = read_layout();
    has_changed |= host.components != before.components || host.bytes != before.bytes;
    if ((permitted & host.components & TILE_DATA) != 0) {
        require(cairn_system_call(SYS_arch_prctl, REQUEST_PERMISSION, TILE_NUMBER, 0, 0, 0, 0), "cannot enable AMX");
    }
}

/* The kernel enlarges a thread's state when the thread first uses a tile. The instructions are
 * ldtilecfg (%rax), tilezero %tmm0 and tilerelease, which older assemblers lack. */
static void use_a_tile(void)
{
    /* Palette 1, whose first tile has one row of four bytes. */
    static _Alignas(64) const unsigned char config[64] = {[0] = 1, [16] = 4, [48] = 1};

    __asm__ volatile(".byte 0xc4, 0xe2, 0x78, 0x49, 0x00\n"
                     ".byte 0xc4, 0xe2, 0x7b, 0x49, 0xc0\n"
                     ".byte 0xc4, 0xe2, 0x78, 0x49, 0xc0\n"
                     :
                     : "a"(config)
                     : "memory");
}

void cairn_arch_restore_frame(const ucontext_t *context, cairn_arch_require *require)
{
    const xsave_area *area = area_of(context);

    if (uses_tiles(context) && (host.components & TILE_DATA) == 0) {
        require(-ENOTSUP, "a thread is using the tiles of AMX");
    }
    if (area != NULL && (area->components & host.components & TILE_DATA) != 0) {
        use_a_tile();
    }
}

/* The owner has checked that all components but PKRU have their old offsets. PKRU keeps its present
 * value, since no memory with a protection key is saved. */
void cairn_arch_fit_frame(ucontext_t *context)
{
    const xsave_area *old = has_changed ? area_of(context) : NULL;

    if (old == NULL) {
        return;
    }
    const uint64_t components = host.components & (old->components | ~TILE_DATA);
    const uint32_t bytes = (components & TILE_DATA) != 0 ? host.bytes : host.bytes_without_tiles;
    if (old->components == components && old->bytes == bytes) {
        return;
    }
    char *space = (char *)(((uintptr_t)alloca(bytes + sizeof(uint32_t) + 63) + 63) & ~(uintptr_t)63);
    xsave_area *area = memcpy(memset(space, 0, bytes), old, old->bytes < bytes ? old->bytes : bytes);
    memcpy(space + bytes, &(uint32_t){LAST_MAGIC}, sizeof(uint32_t));
    area->bytes = bytes;
    area->bytes_with_magic = bytes + (uint32_t)sizeof(uint32_t);
    area->components = components;
    area->in_use &= components & ~PKRU;
    context->uc_mcontext.fpregs = (fpregset_t)(void *)area;
    __asm__ volatile("xsave64 (%0); mov %1, %%rsp; jmp cairn_arch_sigreturn"
                     :
                     : "r"(area), "r"(context), "a"((uint32_t)PKRU), "d"(0)
                     : "memory");
    __builtin_unreachable();
}
