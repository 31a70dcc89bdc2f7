/* The section: a text with the names of the features, each followed by a space; u64 XCR0; u32 the
 * size of the XSAVE area; and a u32 offset for each bit of XCR0. */
#include "foundation/arch/x86_64/xsave.h"

#include "foundation/base/array.h"
#include "foundation/base/pack.h"
#include "foundation/base/text.h"

#include <pthread.h>

enum { EAX, EBX, ECX, EDX };

/* The features that give a program instructions, by their names in /proc/cpuinfo.
 * Those for the kernel, for mitigations, and mere hints such as erms and hle are left out. */
static const struct {
    unsigned leaf, subleaf, reg;
    const char *names[32];
} FEATURES[] = {
    {1,
     0,
     EDX,
     {[4] = "tsc",
      [8] = "cx8",
      [15] = "cmov",
      [19] = "clflush",
      [23] = "mmx",
      [24] = "fxsr",
      [25] = "sse",
      [26] = "sse2"}},
    {1,
     0,
     ECX,
     {[0] = "pni",
      [1] = "pclmulqdq",
      [9] = "ssse3",
      [12] = "fma",
      [13] = "cx16",
      [19] = "sse4_1",
      [20] = "sse4_2",
      [22] = "movbe",
      [23] = "popcnt",
      [25] = "aes",
      [27] = "xsave",
      [28] = "avx",
      [29] = "f16c",
      [30] = "rdrand"}},
    {7,
     0,
     EBX,
     {[3] = "bmi1",
      [5] = "avx2",
      [8] = "bmi2",
      [11] = "rtm",
      [16] = "avx512f",
      [17] = "avx512dq",
      [18] = "rdseed",
      [19] = "adx",
      [21] = "avx512ifma",
      [23] = "clflushopt",
      [24] = "clwb",
      [26] = "avx512pf",
      [27] = "avx512er",
      [28] = "avx512cd",
      [29] = "sha_ni",
      [30] = "avx512bw",
      [31] = "avx512vl"}},
    {7,
     0,
     ECX,
     {[1] = "avx512vbmi",
      [4] = "ospke",
      [5] = "waitpkg",
      [6] = "avx512_vbmi2",
      [8] = "gfni",
      [9] = "vaes",
      [10] = "vpclmulqdq",
      [11] = "avx512_vnni",
      [12] = "avx512_bitalg",
      [14] = "avx512_vpopcntdq",
      [22] = "rdpid",
      [27] = "movdiri",
      [28] = "movdir64b"}},
    {7,
     0,
     EDX,
     {[2] = "avx512_4vnniw",
      [3] = "avx512_4fmaps",
      [8] = "avx512_vp2intersect",
      [14] = "serialize",
      [22] = "amx_bf16",
      [23] = "avx512_fp16",
      [24] = "amx_tile",
      [25] = "amx_int8"}},
    {7,
     1,
     EAX,
     {[0] = "sha512",
      [1] = "sm3",
      [2] = "sm4",
      [3] = "rao_int",
      [4] = "avx_vnni",
      [5] = "avx512_bf16",
      [7] = "cmpccxadd",
      [21] = "amx_fp16",
      [23] = "avx_ifma",
      [31] = "movrs"}},
    {7,
     1,
     EDX,
     {[4] = "avx_vnni_int8",
      [5] = "avx_ne_convert",
      [8] = "amx_complex",
      [10] = "avx_vnni_int16",
      [19] = "avx10",
      [21] = "apx"}},
    {XSAVE_LEAF, 1, EAX, {[0] = "xsaveopt", [1] = "xsavec", [2] = "xgetbv1"}},
    {0x80000001,
     0,
     ECX,
     {[0] = "lahf_lm",
      [5] = "abm",
      [6] = "sse4a",
      [7] = "misalignsse",
      [8] = "3dnowprefetch",
      [11] = "xop",
      [16] = "fma4",
      [21] = "tbm"}},
    {0x80000001, 0, EDX, {[27] = "rdtscp"}},
    {0x80000008, 0, EBX, {[0] = "clzero", [4] = "rdpru"}},
};

static const char *const COMPONENTS[XSAVE_COMPONENTS] = {
    "x87", "SSE", "AVX", "MPX", "MPX", "AVX-512", "AVX-512", "AVX-512", [9] = "PKRU", [17] = "AMX", "AMX", "APX"};

/* The components in which two processors may differ. An agent that does not convert frames still
 * rebuilds them for the first. MPX is obsolete: no compiler emits its instructions, and a processor
 * without it takes them for no-ops. agent/binding.c has room for all of these. */
#define MAY_BE_NEW           (XSAVE_PKRU | XSAVE_AMX)
#define MAY_DIFFER_CONVERTED (XSAVE_PKRU | XSAVE_AMX | XSAVE_MPX | XSAVE_AVX512)

/* In a virtual machine each CPUID takes many microseconds, so it is asked once. */
static pthread_once_t once = PTHREAD_ONCE_INIT;
static cairn_x86_cpu host;

static uint32_t cpuid(unsigned leaf, unsigned subleaf, unsigned reg)
{
    unsigned words[4] = {0};

    return __get_cpuid_count(leaf, subleaf, &words[EAX], &words[EBX], &words[ECX], &words[EDX]) ? words[reg] : 0;
}

static void read_host(void)
{
    for (size_t i = 0; i < CAIRN_COUNT_OF(FEATURES); i++) {
        const uint32_t word = cpuid(FEATURES[i].leaf, FEATURES[i].subleaf, FEATURES[i].reg);

        for (unsigned bit = 0; bit < 32; bit++) {
            if ((word >> bit & 1) != 0 && FEATURES[i].names[bit] != NULL) {
                (void)cairn_text_append(host.names, sizeof host.names, "%s ", FEATURES[i].names[bit]);
            }
        }
    }
    xsave_read_layout(&host.layout);
}

static const cairn_x86_cpu *this_host(void)
{
    (void)pthread_once(&once, read_host);
    return &host;
}

void cairn_cpu_pack_of(const cairn_x86_cpu *cpu, cairn_pack *pack)
{
    cairn_pack_text(pack, cpu->names, strlen(cpu->names));
    cairn_pack_u64(pack, cpu->layout.components);
    cairn_pack_u32(pack, cpu->layout.bytes);
    for (unsigned i = 0; i < XSAVE_COMPONENTS; i++) {
        if ((cpu->layout.components >> i & 1) != 0) {
            cairn_pack_u32(pack, cpu->layout.offsets[i]);
        }
    }
}

void cairn_cpu_pack(cairn_pack *pack)
{
    cairn_cpu_pack_of(this_host(), pack);
}

static bool has_feature(const cairn_x86_cpu *cpu, const char *name, size_t length)
{
    for (const char *own = cpu->names; *own != '\0'; own += strcspn(own, " ") + 1) {
        if (strcspn(own, " ") == length && memcmp(own, name, length) == 0) {
            return true;
        }
    }
    return false;
}

static cairn_status check_layout(const xsave_layout *saved, const xsave_layout *own, unsigned allowances,
                                 cairn_error *error)
{
    static const char other[] = "this host's processor differs from the one on which the program ran";
    const bool converts = (allowances & CAIRN_CPU_CONVERTS) != 0;
    const char *cause = converts ? ""
                                 : "; Cairn converts no registers of a static program, of one that sets signal "
                                   "handlers by raw system calls, or of a run that began with 0.4.0 or earlier";
    const uint64_t may_be_new = converts ? MAY_DIFFER_CONVERTED : MAY_BE_NEW;
    const uint64_t unused = (allowances & CAIRN_CPU_IGNORES_FEATURES) != 0 ? MAY_DIFFER_CONVERTED : XSAVE_MPX;
    /* By masks, because gcc 12.2 inverts a comparison of two extracted bits. */
    const uint64_t lacking = saved->components & ~own->components & ~(converts ? unused : 0);
    const uint64_t added = own->components & ~saved->components & ~may_be_new;
    const uint64_t unmoved = saved->components & own->components & ~(converts ? MAY_DIFFER_CONVERTED : 0);

    for (unsigned i = 0; i < XSAVE_COMPONENTS; i++) {
        const char *name = COMPONENTS[i] != NULL ? COMPONENTS[i] : "some";

        if (((lacking | added) >> i & 1) != 0) {
            return cairn_fail(error, CAIRN_E_MISMATCH, "%s: it %s %s registers (XSAVE component %u)%s", other,
                              (lacking >> i & 1) != 0 ? "lacks the" : "has, in addition,", name, i, cause);
        }
        if ((unmoved >> i & 1) != 0 && saved->offsets[i] != own->offsets[i]) {
            return cairn_fail(error, CAIRN_E_MISMATCH, "%s: it saves the %s registers in another XSAVE layout%s", other,
                              name, cause);
        }
    }
    /* The kernel would drop the vector registers of a signal frame that is larger than its own. */
    if (!converts && saved->bytes > own->bytes) {
        return cairn_fail(error, CAIRN_E_MISMATCH, "%s: its XSAVE area has %u bytes, not %u%s", other, own->bytes,
                          saved->bytes, cause);
    }
    return CAIRN_OK;
}

/* Returns false if the section is damaged. */
static bool read_section(const cairn_x86_cpu *cpu, const void *section, size_t bytes, xsave_layout *saved,
                         char lacking[static CAIRN_CPU_NAMES_BYTES])
{
    cairn_unpack in = {.data = section, .bytes = bytes};
    size_t length = 0;
    const char *names = (const char *)cairn_unpack_text(&in, &length);

    lacking[0] = '\0';
    saved->components = cairn_unpack_u64(&in);
    saved->bytes = cairn_unpack_u32(&in);
    for (unsigned i = 0; i < XSAVE_COMPONENTS; i++) {
        saved->offsets[i] = (saved->components >> i & 1) != 0 ? cairn_unpack_u32(&in) : 0;
    }
    for (size_t begin = 0, end = 0; end < length && !in.bad; end++) {
        if (names[end] != ' ') {
            in.bad = end + 1 == length || names[end] < '0' || names[end] > 'z';
            continue;
        }
        if (!has_feature(cpu, names + begin, end - begin)) {
            (void)cairn_text_append(lacking, CAIRN_CPU_NAMES_BYTES, " %.*s", (int)(end - begin), names + begin);
        }
        begin = end + 1;
    }
    return !in.bad && cairn_unpack_left(&in) == 0;
}

bool cairn_cpu_lacks(const void *section, size_t bytes, char names[static CAIRN_CPU_NAMES_BYTES])
{
    xsave_layout saved;

    return read_section(this_host(), section, bytes, &saved, names) && names[0] != '\0';
}

cairn_status cairn_cpu_check_on(const cairn_x86_cpu *cpu, const void *section, size_t bytes, unsigned allowances,
                                cairn_error *error)
{
    char lacking[CAIRN_CPU_NAMES_BYTES];
    xsave_layout saved;

    if (!read_section(cpu, section, bytes, &saved, lacking)) {
        return cairn_fail(error, CAIRN_E_CORRUPT, CAIRN_CPU_DAMAGED);
    }
    if (lacking[0] != '\0' && (allowances & CAIRN_CPU_IGNORES_FEATURES) == 0) {
        return cairn_fail(error, CAIRN_E_MISMATCH, CAIRN_CPU_LACKS, lacking);
    }
    return check_layout(&saved, &cpu->layout, allowances, error);
}

cairn_status cairn_cpu_check(const void *section, size_t bytes, unsigned allowances, cairn_error *error)
{
    return cairn_cpu_check_on(this_host(), section, bytes, allowances, error);
}
