/* All 56 moves between eight generations of servers: which are allowed, and what becomes of a
 * signal frame. The features and offsets are from the CPUID dumps of the InstLatx64 project
 * (github.com/InstLatx64/InstLatx64). TSX is left out, since most sites have it turned off, and so
 * are the features that all eight have. */
#include "foundation/arch/x86_64/xsave.h"
#include "foundation/base/array.h"
#include "foundation/base/pack.h"
#include "support/unit.h"

#define SINCE_BROADWELL "clflushopt clwb xsavec xgetbv1 "
#define AVX512          "ospke avx512f avx512cd avx512bw avx512dq avx512vl avx512_vnni "
#define ICE_LAKE                                                                                                       \
    SINCE_BROADWELL AVX512 "avx512ifma avx512vbmi avx512_vbmi2 avx512_bitalg avx512_vpopcntdq gfni vaes vpclmulqdq "   \
                           "rdpid sha_ni "
#define AMD          "sse4a misalignsse clzero rdpru "
#define ROME         SINCE_BROADWELL AMD "rdpid sha_ni "
#define NEWEST       "avx512_bf16 avx_vnni movdiri movdir64b "
#define INTEL_AVX512 [2] = 576, [5] = 1088, [6] = 1152, [7] = 1664, [9] = 2688
#define AMD_AVX512   [2] = 576, [5] = 832, [6] = 896, [7] = 1408, [9] = 2432

static const uint32_t SIZES[XSAVE_COMPONENTS] = {
    [2] = 256, [3] = 64, [4] = 64, [5] = 64, [6] = 512, [7] = 1024, [9] = 8, [17] = 64, [18] = 8192};

/* A mark for each target, in this order: '#' for a move of any run, '+' for one that needs the
 * conversion, '.' for a target that lacks instructions. */
static const struct {
    const char *name, *moves, *features;
    uint32_t bytes, offsets[XSAVE_COMPONENTS];
} SERVERS[] = {
    {"Broadwell", "#+++##++", "", 832, {[2] = 576}},
    {"Cascade Lake", ".#++..++", SINCE_BROADWELL AVX512, 2696, {INTEL_AVX512, [3] = 960, [4] = 1024}},
    {"Ice Lake", "..##..++", ICE_LAKE, 2696, {INTEL_AVX512}},
    {"Sapphire Rapids",
     "...#....",
     ICE_LAKE NEWEST "amx_tile amx_int8 amx_bf16 avx512_fp16 serialize waitpkg ",
     11008,
     {INTEL_AVX512, [17] = 2752, [18] = 2816}},
    {"Rome", "....##++", ROME, 832, {[2] = 576}},
    {"Milan", ".....#++", ROME "ospke vaes vpclmulqdq ", 2440, {[2] = 576, [9] = 2432}},
    {"Genoa", "......##", ICE_LAKE AMD "avx512_bf16 ", 2440, {AMD_AVX512}},
    {"Turin", ".......#", ICE_LAKE AMD NEWEST "avx512_vp2intersect ", 2440, {AMD_AVX512}},
};
#define COUNT CAIRN_COUNT_OF(SERVERS)

typedef union frame {
    xsave_area area;
    unsigned char bytes[12000];
} frame;

static cairn_x86_cpu server(size_t number)
{
    cairn_x86_cpu cpu = {.layout = {.components = 3, .bytes = SERVERS[number].bytes}};

    (void)snprintf(cpu.names, sizeof cpu.names, "%s", SERVERS[number].features);
    for (unsigned i = 0; i < XSAVE_COMPONENTS; i++) {
        if (SERVERS[number].offsets[i] != 0) {
            cpu.layout.components |= UINT64_C(1) << i;
            cpu.layout.offsets[i] = SERVERS[number].offsets[i];
            cpu.layout.sizes[i] = SIZES[i];
        }
    }
    return cpu;
}

static bool allows(size_t from, size_t to, unsigned allowances)
{
    const cairn_x86_cpu source = server(from);
    const cairn_x86_cpu target = server(to);
    cairn_pack section = {0};

    cairn_cpu_pack_of(&source, &section);
    const cairn_status status = cairn_cpu_check_on(&target, section.data, section.bytes, allowances, NULL);
    CU_ASSERT(status == CAIRN_OK || status == CAIRN_E_MISMATCH);
    free(section.data);
    return status == CAIRN_OK;
}

static void verdicts(void)
{
    unsigned converted = 0;
    unsigned unconverted = 0;

    for (size_t from = 0; from < COUNT; from++) {
        for (size_t to = 0; to < COUNT; to++) {
            const char mark = SERVERS[from].moves[to];

            CU_ASSERT_EQUAL(allows(from, to, CAIRN_CPU_CONVERTS), mark != '.');
            CU_ASSERT_EQUAL(allows(from, to, 0), mark == '#');
            CU_ASSERT(allows(from, to, CAIRN_CPU_CONVERTS | CAIRN_CPU_IGNORES_FEATURES));
            CU_ASSERT(mark != '+' || !allows(from, to, CAIRN_CPU_IGNORES_FEATURES));
            converted += from != to && mark != '.';
            unconverted += from != to && mark == '#';
        }
    }
    CU_ASSERT(converted == 20 && unconverted == 5);
}

/* The frame that the kernel makes on this server if the components `in_use` hold a pattern. That of
 * Sapphire Rapids ends before the tiles, unless the thread has them. */
static frame frame_of(size_t number, uint64_t in_use, bool has_tiles)
{
    const xsave_layout layout = server(number).layout;
    const bool omits_tiles = (layout.components & XSAVE_TILE_DATA) != 0 && !has_tiles;
    const uint32_t bytes = omits_tiles ? layout.offsets[XSAVE_TILE_NUMBER] : layout.bytes;
    frame made = {.bytes = {0}};

    memset(made.area.registers, 0x5a, sizeof made.area.registers);
    made.area.magic = XSAVE_FIRST_MAGIC;
    made.area.bytes = bytes;
    made.area.bytes_with_magic = bytes + 4;
    made.area.components = layout.components & ~(omits_tiles ? XSAVE_TILE_DATA : 0);
    made.area.in_use = in_use & made.area.components;
    for (unsigned i = 2; i < XSAVE_COMPONENTS; i++) {
        for (uint32_t at = 0; (made.area.in_use >> i & 1) != 0 && at < SIZES[i]; at++) {
            made.bytes[layout.offsets[i] + at] = (unsigned char)(1 + ((i * 37 + at) % 251));
        }
    }
    memcpy(made.bytes + bytes, &(uint32_t){XSAVE_LAST_MAGIC}, 4);
    return made;
}

static void convert(size_t from, size_t to, uint64_t in_use, bool has_tiles)
{
    const xsave_layout source = server(from).layout;
    const xsave_layout target = server(to).layout;
    const frame old = frame_of(from, in_use, has_tiles);
    const frame wanted = frame_of(to, old.area.in_use & ~XSAVE_PKRU, (old.area.components & XSAVE_TILE_DATA) != 0);
    frame made = {.bytes = {0}};

    /* A frame must not be taken for one with other offsets. */
    CU_ASSERT(xsave_has_layout(&old.area, &source));
    CU_ASSERT_EQUAL(xsave_has_layout(&old.area, &target), memcmp(source.offsets, target.offsets, sizeof SIZES) == 0);
    memset(made.bytes, 0xff, wanted.area.bytes_with_magic);
    xsave_convert(&made.area, &target, &old.area, &source);
    CU_ASSERT(memcmp(made.bytes, wanted.bytes, sizeof made.bytes) == 0);
}

static void frames(void)
{
    static const uint64_t IN_USE[] = {UINT64_MAX, 0, 7, 0xa3, 0x46};

    for (size_t move = 0; move < COUNT * COUNT; move++) {
        for (size_t i = 0; i < CAIRN_COUNT_OF(IN_USE); i++) {
            convert(move / COUNT, move % COUNT, IN_USE[i], false);
            convert(move / COUNT, move % COUNT, IN_USE[i], true);
        }
    }
}

UNIT_MAIN("host moves", {"verdicts", verdicts}, {"frames", frames})
