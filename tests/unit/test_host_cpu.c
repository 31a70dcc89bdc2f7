/* cairn_cpu_check. Other processors are imitated by editing the recorded section. */
#include "foundation/arch/arch.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "support/unit.h"

#define PKRU 9

typedef struct record {
    char names[2000];
    uint64_t components;
    uint32_t bytes, offsets[64];
} record;

static cairn_error error;

static record of_this_host(void)
{
    cairn_pack pack = {0};
    record found = {.names = ""};
    size_t length = 0;

    cairn_cpu_pack(&pack);
    cairn_unpack in = {.data = pack.data, .bytes = pack.bytes};
    const uint8_t *names = cairn_unpack_text(&in, &length);
    memcpy(found.names, names, length);
    found.components = cairn_unpack_u64(&in);
    found.bytes = cairn_unpack_u32(&in);
    for (int i = 0; i < 64; i++) {
        found.offsets[i] = (found.components >> i & 1) != 0 ? cairn_unpack_u32(&in) : 0;
    }
    CU_ASSERT(!in.bad && in.at == in.bytes);
    free(pack.data);
    return found;
}

static cairn_status check(const record *edited)
{
    cairn_pack pack = {0};

    cairn_pack_text(&pack, edited->names, strlen(edited->names));
    cairn_pack_u64(&pack, edited->components);
    cairn_pack_u32(&pack, edited->bytes);
    for (int i = 0; i < 64; i++) {
        if ((edited->components >> i & 1) != 0) {
            cairn_pack_u32(&pack, edited->offsets[i]);
        }
    }
    const cairn_status status = cairn_cpu_check(pack.data, pack.bytes, false, &error);
    free(pack.data);
    return status;
}

static bool is_refused(const record *edited, const char *text)
{
    return check(edited) == CAIRN_E_MISMATCH && strstr(error.text, text) != NULL;
}

static bool has_word(const char *words, const char *word)
{
    for (const char *at = words; (at = strstr(at, word)) != NULL; at++) {
        if ((at == words || at[-1] == ' ') && (at[strlen(word)] == ' ' || at[strlen(word)] == '\n')) {
            return true;
        }
    }
    return false;
}

static void agrees_with_the_kernel(void)
{
    static const char *const needed[] = {"sse2", "pni",  "sse4_2", "popcnt",  "avx",      "avx2",   "fma",
                                         "bmi2", "f16c", "abm",    "avx512f", "avx512vl", "sha_ni", "xsavec"};
    static const char *const harmless[] = {"hypervisor", "vmx",    "svm",  "md_clear", "ibrs", "ssbd", "smep",
                                           "smap",       "x2apic", "erms", "fsrm",     "hle",  "est",  "monitor"};
    const record host = of_this_host();
    char flags[8192];

    CU_ASSERT(cairn_file_read_start("/proc/cpuinfo", flags, sizeof flags) > 0);
    for (size_t i = 0; i < sizeof needed / sizeof needed[0]; i++) {
        CU_ASSERT_EQUAL(has_word(host.names, needed[i]), has_word(flags, needed[i]));
    }
    for (size_t i = 0; i < sizeof harmless / sizeof harmless[0]; i++) {
        CU_ASSERT(!has_word(host.names, harmless[i]));
    }
    CU_ASSERT_EQUAL(check(&host), CAIRN_OK);
}

static void features(void)
{
    record edited = of_this_host();

    /* Only the Xeon Phi had the first, and only AMD's processors before Zen the second. */
    const bool is_phi = has_word(edited.names, "avx512er");
    CU_ASSERT(cairn_text_append(edited.names, sizeof edited.names, "avx512er xop of_the_future "));
    CU_ASSERT(is_refused(&edited, is_phi ? " xop" : "lacks features that the program may use: avx512er"));
    CU_ASSERT(is_refused(&edited, " of_the_future") && strstr(error.text, "sse2") == NULL);
    (void)strcpy(edited.names, "sse sse2 ");
    CU_ASSERT_EQUAL(check(&edited), CAIRN_OK);
}

static void registers(void)
{
    const record host = of_this_host();
    record edited = host;

    edited.bytes += 64;
    CU_ASSERT(is_refused(&edited, "its XSAVE area has"));
    edited = host;
    edited.components |= UINT64_C(1) << 40;
    CU_ASSERT(is_refused(&edited, "(XSAVE component 40)"));
    edited = host;
    edited.components &= ~(UINT64_C(1) << PKRU);
    CU_ASSERT_EQUAL(check(&edited), CAIRN_OK);
    if ((host.components & 4) != 0) {
        edited.offsets[2] += 64;
        CU_ASSERT(is_refused(&edited, "the AVX registers in another XSAVE layout"));
        edited.components &= 3;
        CU_ASSERT(is_refused(&edited, "has, in addition, AVX registers"));
    }
}

static void damage(void)
{
    cairn_pack pack = {0};
    record edited = of_this_host();

    cairn_cpu_pack(&pack);
    for (size_t bytes = 0; bytes < pack.bytes; bytes++) {
        CU_ASSERT_EQUAL(cairn_cpu_check(pack.data, bytes, false, NULL), CAIRN_E_CORRUPT);
    }
    free(pack.data);
    edited.names[1] = '\033';
    CU_ASSERT_EQUAL(check(&edited), CAIRN_E_CORRUPT);
}

UNIT_MAIN("host cpu", {"agrees with the kernel", agrees_with_the_kernel}, {"features", features},
          {"registers", registers}, {"damage", damage})
