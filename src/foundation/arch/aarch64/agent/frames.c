/* The records of a signal frame, which have the registers of the floating-point unit, SVE and SME.
 * The kernel accepts a frame only if it knows every record, and if the vector lengths are the
 * thread's. Otherwise it kills the process. */
#include "foundation/arch/arch.h"

#include <sys/auxv.h>

/* Of asm/sigcontext.h, where old headers lack most. */
enum {
    EXTRA_RECORD = 0x45585401,
    SVE_RECORD = 0x53564501,
    ZA_RECORD = 0x54366345,
    TPIDR2_RECORD = 0x54504902,
    FPMR_RECORD = 0x46504d52,
    POE_RECORD = 0x504f4530,
    IGNORED_RECORD = 0x45535201 /* the cause of a fault, which the kernel does not read back */
};
#define SVE_IS_STREAMING 1U

/* The start of each record. All have a multiple of 16 bytes. */
typedef struct frame_record {
    uint32_t magic, bytes;
    union {
        struct {
            uint16_t length, flags;
        } vector;
        uint64_t value; /* TPIDR2, or the address of the extra space */
    };
} frame_record;

/* What does not fit into the context follows it, and this record tells where. */
typedef struct extra_record {
    frame_record head;
    uint32_t bytes;
} extra_record;

/* The records that only some processors have, with the word and the bit of their capability. */
static const struct {
    uint32_t magic, word, bit;
} optional[] = {
    {SVE_RECORD, 0, 22}, {ZA_RECORD, 1, 23}, {TPIDR2_RECORD, 1, 23}, {FPMR_RECORD, 1, 48}, {POE_RECORD, 1, 63}};

static uint64_t first_capabilities[2]; /* of the processor on which the process has started */
static uint64_t process_signature;

/* The extra space begins behind the terminator that follows its record. */
static frame_record *find_record(const ucontext_t *context, uint32_t magic)
{
    const unsigned char *at = context->uc_mcontext.__reserved;

    for (frame_record *record = NULL; (record = (frame_record *)(uintptr_t)at)->magic != 0;) {
        if (record->magic == magic) {
            return record;
        }
        at += record->bytes + (record->magic == EXTRA_RECORD ? sizeof *record : 0);
    }
    return NULL;
}

/* A frame is the siginfo, the context, its extra space, and a frame pointer with a return address.
 * If the target is not writable, the process dies of SIGSEGV, as when the kernel cannot write. */
ucontext_t *cairn_arch_move_frame(ucontext_t *context, uintptr_t top, uintptr_t limit)
{
    const extra_record *extra = (const extra_record *)find_record(context, EXTRA_RECORD);
    const uintptr_t from = (uintptr_t)cairn_arch_signal_info(context);
    const uintptr_t end = extra != NULL ? extra->head.value + extra->bytes : 0;
    const uintptr_t bytes = (end > (uintptr_t)(context + 1) ? end : (uintptr_t)(context + 1)) + 16 - from;
    const uintptr_t to = (top & ~(uintptr_t)15) - bytes;

    if (to <= limit) {
        return NULL;
    }
    for (size_t i = 0; i < bytes / sizeof(uint64_t); i++) { /* a sanitizer's memcpy would object */
        ((volatile uint64_t *)to)[i] = ((const volatile uint64_t *)from)[i];
    }
    ucontext_t *moved = (ucontext_t *)(to + sizeof(siginfo_t));

    if (extra != NULL) {
        find_record(moved, EXTRA_RECORD)->value += to - from;
    }
    return moved;
}

/* Of four values with each key for code, since one signature may have only three bits. The hints
 * are pacia1716 and pacib1716. */
static uint64_t signature(void)
{
    uint64_t sum = 0;

    for (uint64_t i = 0; i < 8; i++) {
        register uint64_t x17 __asm__("x17") = 0;
        register uint64_t x16 __asm__("x16") = i;

        __asm__ volatile("tbz x16, 0, 1f; hint 8; b 2f; 1: hint 10; 2:" : "+r"(x17) : "r"(x16));
        sum = sum >> 8U | x17 << 8U;
    }
    return sum;
}

void cairn_arch_start_frames(void)
{
    first_capabilities[0] = getauxval(AT_HWCAP);
    first_capabilities[1] = getauxval(AT_HWCAP2);
}

void cairn_arch_save_frames(void)
{
    process_signature = signature();
}

const char *cairn_arch_check_frame(const ucontext_t *context)
{
    const frame_record *sve = find_record(context, SVE_RECORD);
    const frame_record *matrix = find_record(context, ZA_RECORD);
    const frame_record *lazy_save = find_record(context, TPIDR2_RECORD);
    uint64_t shadow_stack = 0;

    if ((sve != NULL && (sve->vector.flags & SVE_IS_STREAMING) != 0) ||
        (matrix != NULL && matrix->bytes > sizeof *matrix) || (lazy_save != NULL && lazy_save->value != 0)) {
        return "has a thread that is using the matrix extension (SME)";
    }
    if (arm_control(ARM_GET_SHADOW_STACK, (long)&shadow_stack, 0) == 0 && (shadow_stack & 1U) != 0) {
        return "has a guarded control stack (GLIBC_TUNABLES=glibc.cpu.aarch64_gcs=0 turns it off)";
    }
    return signature() != process_signature ? "has threads with different keys for pointer authentication" : NULL;
}

void cairn_arch_restore_frames(cairn_arch_require *require)
{
    (void)require;
}

static long fit_length(const ucontext_t *context, uint32_t magic, int setting)
{
    const frame_record *record = find_record(context, magic);

    return record != NULL && record->vector.length != 0 ? cairn_arch_set_setting(setting, record->vector.length) : 0;
}

/* A program may have kept its vector length in memory, so it keeps that length on any processor. */
void cairn_arch_restore_frame(const ucontext_t *context, cairn_arch_require *require)
{
    cairn_arch_fit_frame((ucontext_t *)(uintptr_t)context);
    require(fit_length(context, SVE_RECORD, ARM_SVE_LENGTH), "cannot set its SVE vector length");
    require(fit_length(context, ZA_RECORD, ARM_SME_LENGTH), "cannot set its SME vector length");
}

/* A stay on a newer processor leaves empty records for registers that the process does not know of.
 * They would keep it from moving back, and every kernel accepts a frame without them. */
void cairn_arch_fit_frame(ucontext_t *context)
{
    for (size_t i = 0; i < sizeof optional / sizeof *optional; i++) {
        const bool is_known = (first_capabilities[optional[i].word] >> optional[i].bit & 1U) != 0;
        frame_record *record = is_known ? NULL : find_record(context, optional[i].magic);

        if (record != NULL && record->bytes == sizeof *record) {
            record->magic = IGNORED_RECORD;
        }
    }
}
