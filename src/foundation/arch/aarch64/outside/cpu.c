/* The section is a cpu_description as little-endian u64 values. */
#include "foundation/arch/arch.h"

#include "foundation/base/pack.h"
#include "foundation/base/text.h"

#include <pthread.h>
#include <sys/auxv.h>

enum { CAPABILITY_WORDS = 3, AT_THIRD_WORD = 29 };

/* The hardware capabilities by their names in /proc/cpuinfo, in the order of their bits. A dash
 * stands for a hint or a mitigation, without which no program fails. */
static const char *const NAMES[CAPABILITY_WORDS] = {
    "fp asimd - aes pmull sha1 sha2 crc32 atomics fphp asimdhp cpuid asimdrdm jscvt fcma lrcpc dcpop sha3 sm3 sm4 "
    "asimddp sha512 sve asimdfhm dit uscat ilrcpc flagm - sb paca pacg gcs cmpbr fprcvt f8mm8 f8mm4 svef16mm "
    "sveeltperm "
    "sveaes2 svebfscale sve2p2 sme2p2 smesbitperm smeaes smesfexpa smestmop smesmop4 ",
    "dcpodp sve2 sveaes svepmull svebitperm svesha3 svesm4 flagm2 frint svei8mm svef32mm svef64mm svebf16 i8mm bf16 - "
    "rng bti mte ecv afp rpres mte3 sme smei16i64 smef64f64 smei8i32 smef16f32 smeb16f32 smef32f32 smefa64 wfxt ebf16 "
    "sveebf16 cssc - sve2p1 sme2 sme2p1 smei16i32 smebi32i32 smeb16b16 smef16f16 mops hbc sveb16b16 lrcpc3 lse128 fpmr "
    "lut faminmax f8cvt f8fma f8dp4 f8dp2 f8e4m3 f8e5m2 smelutv2 smef8f16 smef8f32 smesf8fma smesf8dp4 smesf8dp2 poe ",
    "mtefar mtestoreonly lsfe "};

#define HAS_CPUID (UINT64_C(1) << 11U)
#define HAS_KEYS  (UINT64_C(1) << 30U)
/* In the second word: SME, FPMR and POE. Like SVE, each adds a record to every signal frame. */
#define ADDS_REGISTERS (UINT64_C(1) << 23U | UINT64_C(1) << 48U | UINT64_C(1) << 63U)

typedef struct cpu_description {
    uint64_t capabilities[CAPABILITY_WORDS];
    uint64_t sve_bytes;      /* with which programs start; 0: it has no SVE */
    uint64_t zeroed_bytes;   /* by DC ZVA, for which memset has chosen its code */
    uint64_t signature_bits; /* of a signed pointer; they depend on the size of addresses */
    uint64_t cipher;         /* which computes the signatures */
} cpu_description;

/* The standard ciphers are QARMA5 and QARMA3. Any other one is its manufacturer's. The kernel
 * emulates these instructions; the second reads ID_AA64ISAR2_EL1. */
static uint64_t read_cipher(void)
{
    enum { QARMA5 = 1, QARMA3 = 2 };
    uint64_t first = 0;
    uint64_t second = 0;
    uint64_t model = 0;

    __asm__ volatile("mrs %0, id_aa64isar1_el1; mrs %1, s3_0_c0_c6_2; mrs %2, midr_el1"
                     : "=r"(first), "=r"(second), "=r"(model));
    if ((first >> 4U & 15U) != 0) {
        return QARMA5;
    }
    return (second >> 12U & 15U) != 0 ? QARMA3 : model & 0xff000000U;
}

static cpu_description describe_host(void)
{
    const long length = arm_control(ARM_GET_SVE_LENGTH, 0, 0);
    const uint64_t low_half = (UINT64_C(1) << 55U) - 1;
    cpu_description host = {{getauxval(AT_HWCAP), getauxval(AT_HWCAP2), getauxval(AT_THIRD_WORD)},
                            .sve_bytes = length > 0 ? (uint64_t)length & ARM_LENGTH_MASK : 0};
    uint64_t zeroing = 0;

    __asm__ volatile("mrs %0, dczid_el0" : "=r"(zeroing));
    host.zeroed_bytes = (zeroing & 16U) != 0 ? 0 : UINT64_C(4) << (zeroing & 15U);
    if ((host.capabilities[0] & HAS_KEYS) != 0) {
        host.signature_bits = low_half ^ arm_strip(low_half);
        host.cipher = (host.capabilities[0] & HAS_CPUID) != 0 ? read_cipher() : 0;
    }
    return host;
}

void cairn_cpu_pack(cairn_pack *pack)
{
    const cpu_description host = describe_host();

    cairn_pack_bytes(pack, &host, sizeof host);
}

/* ---------------------------------------------------------------- the comparison */

/* A capability that is newer than the names is called by its word and bit. */
static void name_lacking(size_t word, uint64_t lacking, char names[static CAIRN_CPU_NAMES_BYTES])
{
    const char *name = NAMES[word];

    for (unsigned bit = 0; bit < 64; bit++) {
        const int length = (int)strcspn(name, " ");

        if ((lacking >> bit & 1U) != 0 && length == 0) {
            (void)cairn_text_append(names, CAIRN_CPU_NAMES_BYTES, " hwcap%zu.%u", word + 1, bit);
        } else if ((lacking >> bit & 1U) != 0 && *name != '-') {
            (void)cairn_text_append(names, CAIRN_CPU_NAMES_BYTES, " %.*s", length, name);
        }
        name += length > 0 ? length + 1 : 0;
    }
}

/* Returns false if the section is damaged. Signatures that this host cannot verify count as the
 * lack of a feature, since a program may have made none. */
static bool read_section(const void *section, size_t bytes, cpu_description *saved,
                         char lacking[static CAIRN_CPU_NAMES_BYTES])
{
    const cpu_description host = describe_host();

    lacking[0] = '\0';
    if (bytes != sizeof *saved) {
        return false;
    }
    memcpy(saved, section, sizeof *saved);
    for (size_t i = 0; i < CAPABILITY_WORDS; i++) {
        name_lacking(i, saved->capabilities[i] & ~host.capabilities[i], lacking);
    }
    if ((saved->capabilities[0] & host.capabilities[0] & HAS_KEYS) != 0) {
        (void)cairn_text_append(
            lacking, CAIRN_CPU_NAMES_BYTES, "%s%s", saved->cipher != host.cipher ? " paca (with the same cipher)" : "",
            saved->signature_bits != host.signature_bits ? " paca (with the same address size)" : "");
    }
    return saved->sve_bytes <= ARM_LENGTH_MASK;
}

static void *try_length(void *bytes)
{
    return (void *)arm_control(ARM_SET_SVE_LENGTH, (long)bytes, 0);
}

/* The kernel tells only by setting it, so a thread is made for that. */
static uint64_t nearest_length(uint64_t bytes)
{
    pthread_t thread;
    void *result = NULL;

    if (pthread_create(&thread, NULL, try_length, (void *)bytes) != 0 || pthread_join(thread, &result) != 0) {
        return bytes; /* the agent checks it again */
    }
    return (long)result > 0 ? (uint64_t)result & ARM_LENGTH_MASK : 0;
}

static cairn_status check_registers(const cpu_description *saved, cairn_error *error)
{
    static const char other[] = "this host's processor differs from the one on which the program ran";
    const cpu_description host = describe_host();
    char lacking[CAIRN_CPU_NAMES_BYTES] = "";

    if (saved->sve_bytes != 0 && saved->sve_bytes != host.sve_bytes &&
        nearest_length(saved->sve_bytes) != saved->sve_bytes) {
        return cairn_fail(error, CAIRN_E_MISMATCH, "%s: it lacks SVE vectors of %u bits", other,
                          (unsigned)saved->sve_bytes * 8);
    }
    name_lacking(1, saved->capabilities[1] & ~host.capabilities[1] & ADDS_REGISTERS, lacking);
    if (lacking[0] != '\0') {
        return cairn_fail(error, CAIRN_E_MISMATCH, "%s: it lacks the registers of%s", other, lacking);
    }
    if (saved->zeroed_bytes != 0 && saved->zeroed_bytes != host.zeroed_bytes) {
        return cairn_fail(error, CAIRN_E_MISMATCH, "%s: its instruction DC ZVA clears %u bytes, not %u", other,
                          (unsigned)host.zeroed_bytes, (unsigned)saved->zeroed_bytes);
    }
    return CAIRN_OK;
}

bool cairn_cpu_lacks(const void *section, size_t bytes, char names[static CAIRN_CPU_NAMES_BYTES])
{
    cpu_description saved;

    return read_section(section, bytes, &saved, names) && names[0] != '\0';
}

/* The registers come first, since no option overrides that refusal. */
cairn_status cairn_cpu_check(const void *section, size_t bytes, unsigned allowances, cairn_error *error)
{
    const bool ignores_features = (allowances & CAIRN_CPU_IGNORES_FEATURES) != 0;
    char lacking[CAIRN_CPU_NAMES_BYTES];
    cpu_description saved;

    if (!read_section(section, bytes, &saved, lacking)) {
        return cairn_fail(error, CAIRN_E_CORRUPT, CAIRN_CPU_DAMAGED);
    }
    const cairn_status status = check_registers(&saved, error);

    return status == CAIRN_OK && lacking[0] != '\0' && !ignores_features
               ? cairn_fail(error, CAIRN_E_MISMATCH, CAIRN_CPU_LACKS, lacking)
               : status;
}
