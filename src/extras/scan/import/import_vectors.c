#include "extras/scan/import/import_vectors.h"

#include "extras/scan/import/import_value.h"
#include "extras/scan/table/csv.h"

#include <math.h>
#include <string.h>

/* ---------------------------------------------------------------- every processor */

static import_lengths plain_lengths(const uint32_t *bytes, size_t count)
{
    import_lengths all = {0, 0, 0};

    for (size_t i = 0; i < count; i++) {
        all.longest = bytes[i] > all.longest ? bytes[i] : all.longest;
        all.missing += bytes[i] == 0;
        all.sum += bytes[i];
    }
    return all;
}

/* From field `first` on. */
static bool wholes_from(const import_fields *f, size_t first, int64_t *value, uint8_t *odd)
{
    bool any = false;

    for (size_t i = first; i < f->count; i++) {
        odd[i] = !import_short_whole(f->text + f->begin[i], f->bytes[i], &value[i]);
        any = any || odd[i] != 0;
    }
    return any;
}

static bool plain_wholes(const import_fields *f, int64_t *value, uint8_t *odd)
{
    return wholes_from(f, 0, value, odd);
}

static bool reals_from(const import_fields *f, size_t first, double *value, uint8_t *odd)
{
    bool any = false;

    for (size_t i = first; i < f->count; i++) {
        int64_t fixed = 0;

        odd[i] = f->bytes[i] > 0 && !import_short_real(f->text + f->begin[i], f->bytes[i], &fixed);
        value[i] = f->bytes[i] > 0 ? (double)fixed / (double)CAIRN_FIXED_ONE : NAN;
        any = any || odd[i] != 0;
    }
    return any;
}

static bool plain_reals(const import_fields *f, double *value, uint8_t *odd)
{
    return reals_from(f, 0, value, odd);
}

static bool texts_from(const import_fields *f, size_t first, size_t width, char *to)
{
    to += first * width;
    for (size_t i = first; i < f->count; i++, to += width) {
        if (f->bytes[i] > width) {
            return false;
        }
        memcpy(to, f->text + f->begin[i], f->bytes[i]);
        memset(to + f->bytes[i], 0, width - f->bytes[i]);
    }
    return true;
}

static bool plain_texts(const import_fields *f, size_t width, char *to)
{
    return texts_from(f, 0, width, to);
}

const import_vectors *import_vectors_plain(void)
{
    static const import_vectors plain = {plain_lengths, plain_wholes, plain_reals, plain_texts};

    return &plain;
}

/* ---------------------------------------------------------------- AVX2 */

#if defined(__x86_64__) && defined(__GNUC__)
#include "extras/scan/table/vectors_four.h"

#define FOR_AVX2 __attribute__((target("avx2,bmi,bmi2")))

FOR_AVX2 static import_lengths avx2_lengths(const uint32_t *bytes, size_t count)
{
    __m256i longest = _mm256_setzero_si256(), missing = longest,
            sum = longest; /* all bytes are of one piece: below 2^32 */
    uint32_t part[3][8];
    size_t i = 0;

    for (; i + 8 <= count; i += 8) {
        __m256i x = _mm256_loadu_si256((const void *)(bytes + i));

        longest = _mm256_max_epu32(longest, x);
        missing = _mm256_sub_epi32(missing, _mm256_cmpeq_epi32(x, _mm256_setzero_si256()));
        sum = _mm256_add_epi32(sum, x);
    }
    import_lengths all = plain_lengths(bytes + i, count - i);
    _mm256_storeu_si256((void *)part[0], longest);
    _mm256_storeu_si256((void *)part[1], missing);
    _mm256_storeu_si256((void *)part[2], sum);
    for (int k = 0; k < 8; k++) {
        all.longest = part[0][k] > all.longest ? part[0][k] : all.longest;
        all.missing += part[1][k];
        all.sum += part[2][k];
    }
    return all;
}

FOR_AVX2 static inline __m256i load_word(const char *text, const uint32_t *begin)
{
    int64_t word[4];

    for (int k = 0; k < 4; k++) {
        memcpy(&word[k], text + begin[k], sizeof word[k]);
    }
    return _mm256_setr_epi64x(word[0], word[1], word[2], word[3]);
}

FOR_AVX2 static inline four load_four(const char *from, const uint32_t *begin, const uint32_t *lengths)
{
    __m256i bytes = _mm256_cvtepu32_epi64(_mm_loadu_si128((const void *)lengths));
    __m256i shift = _mm256_sub_epi64(_mm256_set1_epi64x(64), _mm256_slli_epi64(bytes, 3));

    return read_four(_mm256_sllv_epi64(load_word(from, begin), shift), bytes);
}

/* The digits of one number, as a whole number. It has up to 16 bytes behind its sign, fewer than 16
 * digits, is written as it is printed, and is not 0. false: it is another one. */
FOR_AVX2 static inline bool read_long(const char *text, uint32_t bytes, int64_t *digits, uint32_t *places)
{
    const __m128i order = _mm_setr_epi8(0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15);
    uint32_t negative = text[0] == '-', length = bytes - negative, dot, dots;
    __m128i x, from;
    uint64_t value;

    if (length - 1 > 15) {
        return false;
    }
    x = _mm_loadu_si128((const void *)(text + negative));
    dots = (uint32_t)_mm_movemask_epi8(_mm_cmpeq_epi8(x, _mm_set1_epi8('.'))) & ((1U << length) - 1);
    dot = dots == 0 ? length : (uint32_t)_tzcnt_u32(dots);
    *places = dots == 0 ? 0 : length - 1 - dot;
    if ((dots & (dots - 1)) != 0 || dot == 0 || (dots != 0 && *places == 0) || (text[negative] == '0' && dot > 1)) {
        return false;
    }
    /* The last digit comes last, the dot is left out, and there are zeros in front. */
    from = _mm_sub_epi8(order, _mm_set1_epi8((char)(16 - length + (dots != 0))));
    from = _mm_sub_epi8(from, _mm_cmpgt_epi8(from, _mm_set1_epi8((char)(dot - 1))));
    x = _mm_shuffle_epi8(_mm_xor_si128(x, _mm_set1_epi8('0')), from);
    if (_mm_movemask_epi8(_mm_cmpeq_epi8(_mm_subs_epu8(x, _mm_set1_epi8(9)), _mm_setzero_si128())) != 0xffff) {
        return false;
    }
    x = _mm_madd_epi16(_mm_maddubs_epi16(x, _mm_set1_epi16(0x010a)), _mm_set1_epi32(0x00010064));
    x = _mm_madd_epi16(_mm_packus_epi32(x, x), _mm_set1_epi32(0x00012710));
    value = (uint64_t)_mm_cvtsi128_si64(x);
    value = (value & UINT32_MAX) * 100000000 + (value >> 32);
    *digits = negative != 0 ? -(int64_t)value : (int64_t)value;
    return value - 1 < IMPORT_SURE_DIGITS - 1;
}

/* Those of the four at `first` that were left are tried once more. They may just be long. Returns
 * which are odd. */
FOR_AVX2 static uint32_t long_wholes(const import_fields *f, size_t first, uint32_t left, int64_t *value, uint8_t *odd)
{
    uint32_t still = left;

    for (; left != 0; left &= left - 1) {
        size_t i = first + _tzcnt_u32(left);
        uint32_t places;

        if (f->bytes[i] > 8 && read_long(f->text + f->begin[i], f->bytes[i], &value[i], &places) && places == 0) {
            odd[i] = 0;
            still &= ~(1U << (i - first));
        }
    }
    return still;
}

/* Digits and the power of ten are doubles, so there is one rounding. */
FOR_AVX2 static uint32_t long_reals(const import_fields *f, size_t first, uint32_t left, double *value, uint8_t *odd)
{
    static const double power[] = {1e0, 1e1, 1e2,  1e3,  1e4,  1e5,  1e6,  1e7,
                                   1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15};
    uint32_t still = left;

    for (; left != 0; left &= left - 1) {
        size_t i = first + _tzcnt_u32(left);
        uint32_t places;
        int64_t digits;

        if (f->bytes[i] > 8 && read_long(f->text + f->begin[i], f->bytes[i], &digits, &places)) {
            value[i] = (double)digits / power[places];
            odd[i] = 0;
            still &= ~(1U << (i - first));
        }
    }
    return still;
}

/* A byte for each of the four that is wrong. Returns which. */
FOR_AVX2 static inline uint32_t put_odd(__m256i wrong, uint8_t *odd)
{
    __m256i good = _mm256_cmpeq_epi64(wrong, _mm256_setzero_si256());
    uint32_t bits = ~(uint32_t)_mm256_movemask_pd(_mm256_castsi256_pd(good)) & 15;
    uint32_t bytes = _pdep_u32(bits, 0x01010101);

    memcpy(odd, &bytes, sizeof bytes);
    return bits;
}

FOR_AVX2 static inline __m256i is_negative(const four *x)
{
    return _mm256_andnot_si256(_mm256_cmpeq_epi64(x->sign, _mm256_setzero_si256()), _mm256_set1_epi8(-1));
}

FOR_AVX2 static bool avx2_wholes(const import_fields *f, int64_t *value, uint8_t *odd)
{
    uint32_t any = 0;
    size_t i = 0;

    for (; i + 4 <= f->count; i += 4) {
        four x = load_four(f->text, f->begin + i, f->bytes + i);
        __m256i negative = is_negative(&x);
        /* Neither 1.5 nor 007 nor -0. */
        __m256i printed = _mm256_or_si256(x.dots, _mm256_slli_epi64(x.zero, 8));

        printed = _mm256_or_si256(printed, _mm256_and_si256(x.zero, _mm256_slli_epi64(x.sign, 8)));
        uint32_t left = put_odd(_mm256_or_si256(x.wrong, printed), odd + i);
        _mm256_storeu_si256((void *)(value + i), _mm256_sub_epi64(_mm256_xor_si256(x.digits, negative), negative));
        any |= left == 0 ? 0 : long_wholes(f, i, left, value, odd);
    }
    return wholes_from(f, i, value, odd) || any != 0;
}

/* Whole numbers below 2^52. */
FOR_AVX2 static inline __m256d to_doubles(__m256i whole)
{
    const __m256i magic = _mm256_set1_epi64x(INT64_C(0x4330000000000000)); /* 2^52 */

    return _mm256_sub_pd(_mm256_castsi256_pd(_mm256_or_si256(whole, magic)), _mm256_castsi256_pd(magic));
}

/* Digits and the power of ten are doubles, so there is one rounding. */
FOR_AVX2 static bool avx2_reals(const import_fields *f, double *value, uint8_t *odd)
{
    const __m256i power = _mm256_setr_epi32(1, 10, 100, 1000, 10000, 100000, 1000000, 10000000);
    const __m256i low = _mm256_set1_epi64x(UINT32_MAX), none = _mm256_setzero_si256();
    const __m256d missing = _mm256_set1_pd(NAN);
    uint32_t any = 0;
    size_t i = 0;

    for (; i + 4 <= f->count; i += 4) {
        four x = load_four(f->text, f->begin + i, f->bytes + i);
        __m256i wrong = _mm256_or_si256(x.wrong, _mm256_andnot_si256(x.dots, _mm256_slli_epi64(x.zero, 8)));
        __m256i tens = _mm256_and_si256(_mm256_permutevar8x32_epi32(power, x.places), low);
        __m256d real = _mm256_div_pd(to_doubles(x.digits), to_doubles(tens));

        /* -0 is no number that a column keeps, and goes the long way */
        wrong = _mm256_or_si256(wrong, _mm256_and_si256(is_negative(&x), _mm256_cmpeq_epi64(x.digits, none)));
        real = _mm256_blendv_pd(real, _mm256_sub_pd(_mm256_setzero_pd(), real), _mm256_castsi256_pd(is_negative(&x)));
        real = _mm256_blendv_pd(real, missing, _mm256_castsi256_pd(x.missing));
        uint32_t left = put_odd(_mm256_andnot_si256(x.missing, wrong), odd + i);
        _mm256_storeu_pd(value + i, real);
        any |= left == 0 ? 0 : long_reals(f, i, left, value, odd);
    }
    return reals_from(f, i, value, odd) || any != 0;
}

/* A text is written in whole words, which reach into the place of the next one. So the last texts
 * are taken in another way. */
#define WORD ((size_t)32)

/* So many of them are followed by enough others. */
static size_t count_quick(const import_fields *f, size_t width, size_t written)
{
    size_t others = written / (width > 0 ? width : 1) + 1;

    return f->count > others ? f->count - others : 0;
}

/* Of up to 8 bytes. */
FOR_AVX2 static bool put_short(const import_fields *f, size_t width, char *to)
{
    size_t quick = count_quick(f, width, sizeof(uint64_t));
    uint32_t longest = 0;
    char *at = to;

    for (size_t i = 0; i < quick; i++, at += width) {
        uint64_t x;

        memcpy(&x, f->text + f->begin[i], sizeof x);
        x = _bzhi_u64(x, 8 * f->bytes[i]); /* one that is too long is told below */
        memcpy(at, &x, sizeof x);
        longest = f->bytes[i] > longest ? f->bytes[i] : longest;
    }
    return longest <= width && texts_from(f, quick, width, to);
}

FOR_AVX2 static bool put_middle(const import_fields *f, size_t width, char *to)
{
    static const uint8_t masks[4 * WORD] = {[0 ... 2 * WORD - 1] = 0xff};
    size_t words = (width + WORD - 1) / WORD, quick = count_quick(f, width, words * WORD);
    uint32_t longest = 0;
    char *at = to;

    for (size_t i = 0; i < quick; i++, at += width) {
        const char *text = f->text + f->begin[i];
        const uint8_t *mask = masks + 2 * WORD - (f->bytes[i] < 2 * WORD ? f->bytes[i] : 2 * WORD);

        for (size_t w = 0; w < words; w++) {
            __m256i x = _mm256_loadu_si256((const void *)(text + w * WORD));

            x = _mm256_and_si256(x, _mm256_loadu_si256((const void *)(mask + w * WORD)));
            _mm256_storeu_si256((void *)(at + w * WORD), x);
        }
        longest = f->bytes[i] > longest ? f->bytes[i] : longest;
    }
    return longest <= width && texts_from(f, quick, width, to);
}

FOR_AVX2 static bool avx2_texts(const import_fields *f, size_t width, char *to)
{
    return width <= sizeof(uint64_t) ? put_short(f, width, to)
           : width <= 2 * WORD       ? put_middle(f, width, to)
                                     : texts_from(f, 0, width, to);
}

const import_vectors *import_vectors_best(void)
{
    static const import_vectors avx2 = {avx2_lengths, avx2_wholes, avx2_reals, avx2_texts};

    return __builtin_cpu_supports("avx2") && __builtin_cpu_supports("bmi") && __builtin_cpu_supports("bmi2")
               ? &avx2
               : import_vectors_plain();
}
#else
const import_vectors *import_vectors_best(void)
{
    return import_vectors_plain();
}
#endif
