/* The state that only aarch64 has (trees/aarch64.c), and the check of its processors. A case that
 * this processor cannot show says "(no NAME here)". */
#include "support/tree_bed.h"

#include <sys/auxv.h>

/* The words of the section of outside/cpu.c. */
enum { HWCAP_1, HWCAP_2, HWCAP_3, SVE_BYTES, ZEROED_BYTES, SIGNATURE_BITS, CIPHER, WORDS };

static cairn_error error;

static bool starts(tree_bed *bed, const char *name)
{
    int status = -1;

    bed_start(bed, SUBJECT(name));
    if (bed_await_gate(bed)) {
        return true;
    }
    (void)printf("(no %s here) ", name);
    CU_ASSERT(cairn_tree_has_ended(bed->tree, &status) && status == 0);
    bed_free(bed);
    return false;
}

/* Twice, so that a restored process is saved too. */
static void check_kept(const char *name)
{
    tree_bed bed;

    if (starts(&bed, name)) {
        for (int i = 0; i < 2; i++) {
            BED_OK(&bed, bed_save(&bed));
            bed_restore(&bed);
        }
        CU_ASSERT_EQUAL(bed_finish(&bed), 0);
    }
}

static void check_refused(const char *name, const char *text)
{
    tree_bed bed;

    if (starts(&bed, name)) {
        CU_ASSERT(bed_is(&bed, bed_save(&bed), CAIRN_E_STATE, text));
        CU_ASSERT_EQUAL(bed_finish(&bed), 0);
    }
}

static void vectors(void)
{
    check_kept("SVE");
}

static void keys(void)
{
    char scope[8] = "";

    (void)cairn_file_read_start("/proc/sys/kernel/yama/ptrace_scope", scope, sizeof scope);
    if (scope[0] > '1') {
        check_kept("keys off");
    } else {
        check_kept("keys");
        check_refused("own keys", "different keys for pointer authentication");
    }
}

static void memory(void)
{
    check_kept("BTI");
    check_kept("tagged addresses");
    check_kept("52 bits");
    check_refused("MTE", "memory with tags");
}

static void raw_calls(void)
{
    check_kept("raw write");
}

/* ---------------------------------------------------------------- frames */

/* The records have a name, a size and one word, as in asm/sigcontext.h. */
static bool is_sme(uint32_t magic, uint32_t bytes, uint64_t word)
{
    ucontext_t context = {0};
    const uint64_t records[] = {0x46508001 | UINT64_C(16) << 32U, 0, magic | (uint64_t)bytes << 32U, word};

    memcpy(context.uc_mcontext.__reserved, records, sizeof records);
    cairn_arch_save_frames();
    const char *refusal = cairn_arch_check_frame(&context);

    return refusal != NULL && strstr(refusal, "(SME)") != NULL;
}

/* Debian's kernels have no SME. */
static void matrices(void)
{
    enum { SVE = 0x53564501, ZA = 0x54366345, TPIDR2 = 0x54504902, STREAMING = 1 << 16 };

    CU_ASSERT(!is_sme(SVE, 16, 32) && is_sme(SVE, 16, 32 | STREAMING));
    CU_ASSERT(!is_sme(ZA, 16, 16) && is_sme(ZA, 16 + 256, 16));
    CU_ASSERT(!is_sme(TPIDR2, 16, 0) && is_sme(TPIDR2, 16, 0x1000));
}

/* ---------------------------------------------------------------- other processors */

/* Checks this host's section, with these bits of one word inverted. */
static cairn_status check_edited(size_t word, uint64_t bits, bool ignores_features)
{
    cairn_pack pack = {0};
    uint64_t words[WORDS];

    cairn_cpu_pack(&pack);
    CU_ASSERT_EQUAL_FATAL(pack.bytes, sizeof words);
    memcpy(words, pack.data, sizeof words);
    free(pack.data);
    words[word] ^= bits;
    return cairn_cpu_check(words, sizeof words, ignores_features, &error);
}

static bool is_refused(size_t word, uint64_t bits, bool ignores_features, const char *text)
{
    return check_edited(word, bits, ignores_features) == CAIRN_E_MISMATCH && strstr(error.text, text) != NULL;
}

static void other_processors(void)
{
    const uint64_t event_stream = 4;

    CU_ASSERT_EQUAL(check_edited(HWCAP_1, 0, false), CAIRN_OK);
    CU_ASSERT_EQUAL(check_edited(HWCAP_1, 1 | event_stream, false), CAIRN_OK);
    CU_ASSERT(is_refused(HWCAP_3, UINT64_C(1) << 60U, false, "may use: hwcap3.60;"));
    CU_ASSERT_EQUAL(check_edited(HWCAP_3, UINT64_C(1) << 60U, true), CAIRN_OK);
    CU_ASSERT(is_refused(SVE_BYTES, 512, true, "it lacks SVE vectors of"));
    CU_ASSERT(is_refused(ZEROED_BYTES, 4096, true, "DC ZVA clears"));
    if ((getauxval(AT_HWCAP) & HWCAP_PACA) != 0) {
        CU_ASSERT(is_refused(CIPHER, 4, false, "paca (with the same cipher)"));
        CU_ASSERT(is_refused(SIGNATURE_BITS, 1, false, "paca (with the same address size)"));
    }
    CU_ASSERT_EQUAL(check_edited(SVE_BYTES, UINT64_C(1) << 40U, false), CAIRN_E_CORRUPT);
    CU_ASSERT_EQUAL(cairn_cpu_check("", 1, false, NULL), CAIRN_E_CORRUPT);
}

/* No capability that this host lacks has the name of one that the kernel lists. */
static void names_of_the_kernel(void)
{
    char information[4096];
    char name[CAIRN_CPU_NAMES_BYTES + 1];
    const uint64_t own[] = {getauxval(AT_HWCAP), getauxval(AT_HWCAP2)};

    CU_ASSERT(cairn_file_read_start("/proc/cpuinfo", information, sizeof information) > 0);
    for (size_t bit = 0; bit < 128; bit++) {
        uint64_t words[WORDS] = {0};

        words[bit / 64] = UINT64_C(1) << (bit % 64);
        if ((own[bit / 64] & words[bit / 64]) == 0 && cairn_cpu_lacks(words, sizeof words, name)) {
            CU_ASSERT(cairn_text_append(name, sizeof name, " ") && strstr(information, name) == NULL);
        }
    }
}

UNIT_MAIN("tree aarch64", {"vectors", vectors}, {"keys", keys}, {"memory", memory}, {"raw calls", raw_calls},
          {"matrices", matrices}, {"other processors", other_processors}, {"names of the kernel", names_of_the_kernel})
