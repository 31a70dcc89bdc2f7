/* When glibc's dynamic linker binds a function at its first call, or finds a thread-local variable,
 * it saves the vector registers on the stack:
 *
 *     and $-64, %rsp;  sub SIZE(%rip), %rsp;  ...  mov $MASK, %eax;  xor %edx, %edx;  ...  xsave
 *
 * It computes SIZE when the process starts, so wider registers would overwrite the caller's stack
 * after a move. SIZE is private and has another place in each release, but this code points to
 * it. */
#include "foundation/arch/x86_64/xsave.h"

#include <link.h>
#include <sys/mman.h>

/* The largest areas, which are Intel's, with the linker's other registers. Both are multiples of
 * 64. */
#define ROOM_BYTES            2880
#define ROOM_WITH_TILES_BYTES 11264

#define MAX_ROUTINES  16
#define ROUTINE_BYTES 320  /* from the `and` to beyond the xrstor */
#define CALLEE_BYTES  2048 /* more stack than the linker's search for a symbol takes */

static const unsigned char RESERVE[] = {0x48, 0x83, 0xe4, 0xc0, 0x48, 0x2b, 0x25};
static const unsigned char CLEAR_EDX[] = {0x31, 0xd2};
static const unsigned char MOVE_TO_EAX = 0xb8;

typedef struct address_range {
    uintptr_t start, bytes;
} address_range;

static address_range code, read_only;
static const unsigned char *routines[MAX_ROUTINES];
static size_t routine_count;

static void find_segments(uintptr_t base)
{
    const Elf64_Ehdr *header = (const Elf64_Ehdr *)base;
    const Elf64_Phdr *segments = (const Elf64_Phdr *)(base + header->e_phoff);

    for (const Elf64_Phdr *segment = segments; segment < segments + header->e_phnum; segment++) {
        const uintptr_t start = base + segment->p_vaddr;
        const uintptr_t first_page = start & -(uintptr_t)CAIRN_PAGE_BYTES;

        if (segment->p_type == PT_LOAD && (segment->p_flags & (PF_R | PF_X)) == (PF_R | PF_X)) {
            code = (address_range){start, segment->p_filesz};
        } else if (segment->p_type == PT_GNU_RELRO) {
            read_only.start = first_page;
            read_only.bytes = ((start + segment->p_memsz) & -(uintptr_t)CAIRN_PAGE_BYTES) - first_page;
        }
    }
}

static bool protect(int protection)
{
    return cairn_system_call(SYS_mprotect, (long)read_only.start, (long)read_only.bytes, protection, 0, 0, 0) == 0;
}

static bool widen(const unsigned char *routine)
{
    const unsigned char *behind = routine + sizeof RESERVE + sizeof(int32_t);
    const unsigned char *clear = memmem(behind, ROUTINE_BYTES / 2, CLEAR_EDX, sizeof CLEAR_EDX);
    int32_t distance = 0;
    uint32_t mask = 0;

    if (clear == NULL || *(clear - sizeof mask - 1) != MOVE_TO_EAX) {
        return false;
    }
    memcpy(&distance, routine + sizeof RESERVE, sizeof distance);
    memcpy(&mask, clear - sizeof mask, sizeof mask);
    uint64_t *size = (uint64_t *)((uintptr_t)behind + (uintptr_t)(intptr_t)distance);
    const uint64_t room = (mask & XSAVE_AMX) != 0 ? ROOM_WITH_TILES_BYTES : ROOM_BYTES;
    const bool is_read_only = (uintptr_t)size - read_only.start < read_only.bytes;

    if (*size == 0 || *size >= room) { /* with 0 the linker uses fxsave, whose size is fixed */
        return true;
    }
    if (is_read_only && !protect(PROT_READ | PROT_WRITE)) {
        return false;
    }
    *size = room;
    return !is_read_only || protect(PROT_READ);
}

bool cairn_arch_widen_binding(void)
{
    if (_r_debug.r_ldbase == 0) {
        return false;
    }
    find_segments(_r_debug.r_ldbase);
    for (uintptr_t at = code.start, end = code.start + code.bytes; at + ROUTINE_BYTES < end; at++) {
        const unsigned char *routine = memmem((const void *)at, end - ROUTINE_BYTES - at, RESERVE, sizeof RESERVE);

        if (routine == NULL) {
            break;
        }
        if (routine_count == MAX_ROUTINES || !widen(routine)) {
            return false;
        }
        routines[routine_count++] = routine;
        at = (uintptr_t)routine;
    }
    return routine_count > 0;
}

static bool is_in_routine(uintptr_t address)
{
    for (size_t i = 0; i < routine_count; i++) {
        if (address - (uintptr_t)routines[i] < ROUTINE_BYTES) {
            return true;
        }
    }
    return false;
}

/* A routine's return address lies just below a multiple of 64. A stale one only delays the stop,
 * since a thread that waits in a system call is not taken for binding. */
bool cairn_arch_is_binding(const ucontext_t *context, bool (*is_readable)(const void *data, size_t bytes))
{
    const uintptr_t at = CAIRN_ARCH_INSTRUCTION(context);
    const uintptr_t stack = cairn_arch_stack_pointer(context);

    if (at - code.start >= code.bytes || (uintptr_t)context->uc_mcontext.gregs[REG_RCX] - at <= 2) {
        return false;
    }
    for (uintptr_t word = (stack | 63) - 7; word < stack + CALLEE_BYTES; word += 64) {
        if (is_readable((const void *)word, sizeof word) && is_in_routine(*(const uintptr_t *)word)) {
            return true;
        }
    }
    return is_in_routine(at);
}
