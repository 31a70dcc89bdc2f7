/* See vectors.h. The number kernel is in vectors_four.h. */
#include "extras/scan/table/vectors.h"

#include "extras/scan/number/number.h"
#include "extras/scan/table/csv.h"

static cairn_ends plain_ends(const char *text, uint32_t bytes, char delimiter, uint32_t *place)
{
    cairn_ends ends = {0, 0, false};

    for (uint32_t base = 0; base < bytes; base += 64) {
        uint64_t mask = cairn_csv_structure(text + base, delimiter);

        mask &= bytes - base >= 64 ? ~UINT64_C(0) : (UINT64_C(1) << (bytes - base)) - 1;
        for (; mask != 0; mask &= mask - 1) {
            uint32_t at = base + (uint32_t)__builtin_ctzll(mask);

            place[ends.count++] = at;
            ends.lines += text[at] == '\n';
            ends.quoted = ends.quoted || text[at] == '"';
        }
    }
    return ends;
}

/* Where c is among the 64 bytes at text. */
static inline uint64_t find_byte(const char *text, char c)
{
    uint64_t mask = 0;
#if defined(__SSE2__)
    const __m128i wanted = _mm_set1_epi8(c);
    for (unsigned i = 0; i < 4; i++) {
        __m128i x = _mm_loadu_si128((const __m128i *)(const void *)(text + (size_t)16 * i));
        mask |= (uint64_t)(uint32_t)_mm_movemask_epi8(_mm_cmpeq_epi8(x, wanted)) << (16 * i);
    }
#else
    for (unsigned i = 0; i < 64; i++) {
        mask |= (uint64_t)(text[i] == c) << i;
    }
#endif
    return mask;
}

/* Bit i: whether the bits up to i are odd in number. */
static inline uint64_t parities(uint64_t bits)
{
    for (unsigned shift = 1; shift < 64; shift *= 2) {
        bits ^= bits << shift;
    }
    return bits;
}

/* The state at a block's beginning is in the lowest bit of each. */
typedef struct quoting {
    uint64_t inside;      /* quotes */
    uint64_t at_start;    /* of a field */
    uint64_t behind;      /* a closing quote */
    uint64_t behind_that; /* and a carriage return: a line feed has to follow */
    uint64_t wrong;
} quoting;

/* Of the places in a block those that are outside of quotes. */
static inline uint64_t outside_of(quoting *q, uint64_t there, uint64_t quotes, uint64_t places, uint64_t feeds,
                                  uint64_t returns)
{
    uint64_t inside = parities(quotes) ^ (0 - q->inside);
    uint64_t opening = quotes & inside, closing = quotes & ~inside;
    uint64_t behind = closing << 1 | q->behind, behind_that = (behind & returns) << 1 | q->behind_that;

    places &= ~inside;
    q->wrong |= opening & ~(places << 1 | q->at_start) & there;
    q->wrong |= behind & ~(places | returns) & there;
    q->wrong |= behind_that & ~feeds & there;
    q->inside = inside >> 63;
    q->at_start = places >> 63;
    q->behind = closing >> 63;
    q->behind_that = (behind & returns) >> 63;
    return places;
}

static cairn_ends plain_ends_quoted(const char *text, uint32_t bytes, char delimiter, uint32_t *place)
{
    cairn_ends ends = {0, 0, false};
    quoting q = {.at_start = 1};

    for (uint32_t base = 0; base < bytes; base += 64) {
        uint64_t there = bytes - base >= 64 ? ~UINT64_C(0) : (UINT64_C(1) << (bytes - base)) - 1;
        uint64_t feeds = find_byte(text + base, '\n'), returns = find_byte(text + base, '\r');
        uint64_t places = feeds | find_byte(text + base, delimiter);

        places = outside_of(&q, there, find_byte(text + base, '"'), places, feeds, returns) & there;
        ends.lines += (uint32_t)__builtin_popcountll(places & feeds);
        for (; places != 0; places &= places - 1) {
            place[ends.count++] = base + (uint32_t)__builtin_ctzll(places);
        }
    }
    ends.quoted = q.wrong != 0;
    return ends;
}

static bool plain_numbers(const uint64_t *word, const uint32_t *length, uint32_t count, int64_t *value, uint8_t *odd)
{
    bool any = false;

    for (uint32_t i = 0; i < count; i++) {
        char text[16] = "";

        memcpy(text, &word[i], sizeof word[i]);
        odd[i] = length[i] > 8 || !cairn_number_short(text + 8 - length[i], length[i], &value[i]);
        any = any || odd[i] != 0;
    }
    return any;
}

const cairn_vectors *cairn_vectors_plain(void)
{
    static const cairn_vectors plain = {plain_ends, plain_ends_quoted, plain_numbers};

    return &plain;
}

#if defined(__x86_64__) && defined(__GNUC__)
#include "extras/scan/table/vectors_four.h"

#define FOR_AVX2 __attribute__((target("avx2,bmi,bmi2,popcnt")))

FOR_AVX2 static inline uint64_t bits_of(__m256i low, __m256i high)
{
    return (uint32_t)_mm256_movemask_epi8(low) | (uint64_t)(uint32_t)_mm256_movemask_epi8(high) << 32;
}

FOR_AVX2 static inline uint64_t write_four(uint32_t *place, uint32_t base, uint64_t mask)
{
    place[0] = base + (uint32_t)_tzcnt_u64(mask);
    mask = _blsr_u64(mask);
    place[1] = base + (uint32_t)_tzcnt_u64(mask);
    mask = _blsr_u64(mask);
    place[2] = base + (uint32_t)_tzcnt_u64(mask);
    mask = _blsr_u64(mask);
    place[3] = base + (uint32_t)_tzcnt_u64(mask);
    return _blsr_u64(mask);
}

/* Write all places of a mask. Most blocks have a dozen or fewer. So many are written without asking
 * how many there are. Returns what is behind them. */
FOR_AVX2 static inline uint32_t *write_places(uint32_t *next, uint32_t base, uint64_t mask)
{
    uint32_t count = (uint32_t)_mm_popcnt_u64(mask);

    mask = write_four(next, base, mask);
    mask = write_four(next + 4, base, mask);
    mask = write_four(next + 8, base, mask);
    for (uint32_t i = 12; __builtin_expect(i < count, 0); i += 4) {
        mask = write_four(next + i, base, mask);
    }
    return next + count;
}

FOR_AVX2 static cairn_ends avx2_ends(const char *text, uint32_t bytes, char delimiter, uint32_t *place)
{
    const __m256i delimiters = _mm256_set1_epi8(delimiter), feeds = _mm256_set1_epi8('\n'),
                  quotes = _mm256_set1_epi8('"');
    __m256i quoted = _mm256_setzero_si256();
    uint32_t *next = place;
    uint64_t lines = 0;

    for (uint32_t base = 0; base < bytes; base += 64) {
        __m256i low = _mm256_loadu_si256((const void *)(text + base));
        __m256i high = _mm256_loadu_si256((const void *)(text + base + 32));
        __m256i low_feeds = _mm256_cmpeq_epi8(low, feeds), high_feeds = _mm256_cmpeq_epi8(high, feeds);
        uint64_t feed = bits_of(low_feeds, high_feeds);
        uint64_t mask = bits_of(_mm256_or_si256(low_feeds, _mm256_cmpeq_epi8(low, delimiters)),
                                _mm256_or_si256(high_feeds, _mm256_cmpeq_epi8(high, delimiters)));

        /* A quote behind the end does no harm: it is only looked at in another way. */
        quoted =
            _mm256_or_si256(quoted, _mm256_or_si256(_mm256_cmpeq_epi8(low, quotes), _mm256_cmpeq_epi8(high, quotes)));
        if (__builtin_expect(bytes - base < 64, 0)) {
            mask = _bzhi_u64(mask, bytes - base);
            feed = _bzhi_u64(feed, bytes - base);
        }
        lines += (uint64_t)_mm_popcnt_u64(feed);
        next = write_places(next, base, mask);
    }
    return (cairn_ends){(uint32_t)(next - place), (uint32_t)lines, _mm256_testz_si256(quoted, quoted) == 0};
}

FOR_AVX2 static inline uint64_t avx2_find(__m256i low, __m256i high, char c)
{
    const __m256i wanted = _mm256_set1_epi8(c);

    return bits_of(_mm256_cmpeq_epi8(low, wanted), _mm256_cmpeq_epi8(high, wanted));
}

FOR_AVX2 static cairn_ends avx2_ends_quoted(const char *text, uint32_t bytes, char delimiter, uint32_t *place)
{
    quoting q = {.at_start = 1};
    uint32_t *next = place;
    uint64_t lines = 0;

    for (uint32_t base = 0; base < bytes; base += 64) {
        __m256i low = _mm256_loadu_si256((const void *)(text + base));
        __m256i high = _mm256_loadu_si256((const void *)(text + base + 32));
        uint64_t there = bytes - base >= 64 ? ~UINT64_C(0) : _bzhi_u64(~UINT64_C(0), bytes - base);
        uint64_t feeds = avx2_find(low, high, '\n'), places = feeds | avx2_find(low, high, delimiter);

        places = outside_of(&q, there, avx2_find(low, high, '"'), places, feeds, avx2_find(low, high, '\r')) & there;
        lines += (uint64_t)_mm_popcnt_u64(places & feeds);
        next = write_places(next, base, places);
    }
    return (cairn_ends){(uint32_t)(next - place), (uint32_t)lines, q.wrong != 0};
}

FOR_AVX2 static bool avx2_numbers(const uint64_t *word, const uint32_t *length, uint32_t count, int64_t *value,
                                  uint8_t *odd)
{
    const __m256i power = _mm256_setr_epi32(1000000000, 100000000, 10000000, 1000000, 100000, 10000, 1000, 100);
    const __m256i none = _mm256_setzero_si256();
    uint32_t any = 0;

    for (uint32_t i = 0; i < count; i += 4) {
        four x = read_four(_mm256_loadu_si256((const void *)(word + i)),
                           _mm256_cvtepu32_epi64(_mm_loadu_si128((const void *)(length + i))));
        /* 8 places are as many as 0 */
        __m256i fixed = _mm256_mul_epu32(x.digits, _mm256_permutevar8x32_epi32(power, x.places));
        __m256i sign = _mm256_andnot_si256(_mm256_cmpeq_epi64(x.sign, none), _mm256_set1_epi8(-1));

        _mm256_storeu_si256((void *)(value + i), _mm256_sub_epi64(_mm256_xor_si256(fixed, sign), sign));
        /* A byte for each of the four. */
        uint32_t good = (uint32_t)_mm256_movemask_pd(_mm256_castsi256_pd(_mm256_cmpeq_epi64(x.wrong, none)));
        uint32_t bytes = _pdep_u32(~good, 0x01010101);
        memcpy(odd + i, &bytes, sizeof bytes);
        any |= ~good & (count - i < 4 ? (1U << (count - i)) - 1 : 15);
    }
    return any != 0;
}

const cairn_vectors *cairn_vectors_best(void)
{
    static const cairn_vectors avx2 = {avx2_ends, avx2_ends_quoted, avx2_numbers};

    return __builtin_cpu_supports("avx2") && __builtin_cpu_supports("bmi") && __builtin_cpu_supports("bmi2") &&
                   __builtin_cpu_supports("popcnt")
               ? &avx2
               : cairn_vectors_plain();
}
#else
const cairn_vectors *cairn_vectors_best(void)
{
    return cairn_vectors_plain();
}
#endif
