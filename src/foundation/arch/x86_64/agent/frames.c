/* The floating-point state in signal frames. The kernel accepts that of a frame only if it has the
 * size that the kernel would give it, and otherwise drops the vector registers without a word. So a
 * frame is rebuilt if a restore has brought it to a processor with other registers, and a thread
 * whose frame has the tiles of AMX is made one for which the kernel keeps them. */
#include "foundation/arch/x86_64/xsave.h"

#include <alloca.h>
#include <errno.h>

#define MAX_LAYOUTS 12

/* Of arch_prctl; the headers of Linux 4.18 lack them. */
enum { GET_PERMITTED = 0x1022, REQUEST_PERMISSION };

/* A handler may outlast many moves, so the layouts of all processors so far are kept. A frame tells
 * its own by its components and its size. `host` is NULL before the first snapshot. */
static xsave_layout layouts[MAX_LAYOUTS + 1];
static size_t layout_count;
static const xsave_layout *host;
static uint64_t permitted;

static xsave_area *area_of(const ucontext_t *context)
{
    xsave_area *area = (xsave_area *)(void *)context->uc_mcontext.fpregs;

    return area->magic == XSAVE_FIRST_MAGIC ? area : NULL;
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

    return area != NULL && (area->in_use & area->components & XSAVE_AMX) != 0;
}

static const xsave_layout *layout_of(const xsave_area *area)
{
    for (size_t i = 0; i < layout_count; i++) {
        if (xsave_has_layout(area, &layouts[i])) {
            return &layouts[i];
        }
    }
    return NULL;
}

/* Returns false if the table is full, or if the frames of this processor could be taken for those
 * of one that has other offsets. */
static bool learn_host(void)
{
    xsave_layout *own = memset(&layouts[layout_count], 0, sizeof *own);

    xsave_read_layout(own);
    for (host = layouts; host < own; host++) {
        const bool is_alike =
            xsave_components(host, 0) == xsave_components(own, 0) && xsave_bytes(host, 0) == xsave_bytes(own, 0);
        bool is_same = host->components == own->components && host->bytes == own->bytes;

        for (unsigned i = 0; i < XSAVE_COMPONENTS; i++) {
            is_same &= host->offsets[i] == own->offsets[i];
            if (is_alike && i != XSAVE_TILE_NUMBER && host->offsets[i] != own->offsets[i]) {
                return false;
            }
        }
        if (is_same) {
            return true;
        }
    }
    return ++layout_count <= MAX_LAYOUTS;
}

/* CPUID is slow in a virtual machine, and most processes end before a snapshot. */
void cairn_arch_start_frames(void)
{
}

/* A permission outlasts a stay on a processor without AMX. */
void cairn_arch_save_frames(void)
{
    uint64_t now = 0;

    if (host == NULL) {
        (void)learn_host();
    }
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
    require(learn_host() ? 0 : -ENOTSUP, "cannot convert its registers for this processor");
    if ((permitted & host->components & XSAVE_TILE_DATA) != 0) {
        require(cairn_system_call(SYS_arch_prctl, REQUEST_PERMISSION, XSAVE_TILE_NUMBER, 0, 0, 0, 0),
                "cannot enable AMX");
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

    if (uses_tiles(context) && (host->components & XSAVE_TILE_DATA) == 0) {
        require(-ENOTSUP, "a thread is using the tiles of AMX");
    }
    if (area != NULL && layout_count > 1 && layout_of(area) == NULL) {
        require(-ENOTSUP, "the last host's kernel has saved its registers in an unknown layout");
    }
    if (area != NULL && (area->components & host->components & XSAVE_TILE_DATA) != 0) {
        use_a_tile();
    }
}

/* PKRU keeps its present value, since no memory with a protection key is saved. Registers that this
 * processor lacks are dropped: an instruction that would read them raises SIGILL. */
void cairn_arch_fit_frame(ucontext_t *context)
{
    const xsave_area *old = layout_count > 1 ? area_of(context) : NULL;
    const xsave_layout *from = old != NULL && !xsave_has_layout(old, host) ? layout_of(old) : NULL;

    if (from == NULL) {
        return;
    }
    const size_t bytes = xsave_bytes(host, old->components) + sizeof(uint32_t);
    xsave_area *area = (xsave_area *)(((uintptr_t)alloca(bytes + 63) + 63) & ~(uintptr_t)63);

    xsave_convert(area, host, old, from);
    context->uc_mcontext.fpregs = (fpregset_t)(void *)area;
    __asm__ volatile("xsave64 (%0); mov %1, %%rsp; jmp cairn_arch_sigreturn"
                     :
                     : "r"(area), "r"(context), "a"((uint32_t)XSAVE_PKRU), "d"(0)
                     : "memory");
    __builtin_unreachable();
}
