/* The kernel of numbers that vectors.c and import_vectors.c have in common: cairn_number_short
 * (number.h), four at a time. For functions that are compiled for AVX2, after immintrin.h. */
#ifndef CAIRN_DATASET_TABLE_VECTORS_FOUR_H
#define CAIRN_DATASET_TABLE_VECTORS_FOUR_H

#include <immintrin.h>

/* Four numbers of the form [-] digits [. digits]. Of each: its digits as one whole number, and how
 * many are behind the dot. Masks are of whole bytes. */
typedef struct four {
    __m256i digits;
    __m256i places;  /* 0 and 8: there is no dot */
    __m256i sign;    /* of the byte */
    __m256i dots;    /* likewise */
    __m256i zero;    /* the first digit, if it is 0 */
    __m256i missing; /* of the number */
    __m256i wrong;   /* not 0: it is none of these */
} four;

/* Each is the highest `bytes` bytes of its word, whatever is below them. */
__attribute__((target("avx2"), always_inline)) static inline four read_four(__m256i words, __m256i bytes)
{
    const __m256i zeros = _mm256_set1_epi8('0'), ones = _mm256_set1_epi8(1), nine = _mm256_set1_epi8(9);
    const __m256i dot = _mm256_set1_epi8('.' ^ '0'), minus = _mm256_set1_epi8('-' ^ '0');
    const __m256i all = _mm256_set1_epi8(-1), none = _mm256_setzero_si256();
    const __m256i tens = _mm256_set1_epi16(0x010a), hundreds = _mm256_set1_epi32(0x00010064);
    const __m256i myriads = _mm256_set1_epi64x(10000);
    __m256i text = _mm256_xor_si256(words, zeros);
    /* The number's bytes, and its first one. Of a length over 8 nothing is kept, because the shift
     * takes it for a huge number. */
    __m256i keep = _mm256_sllv_epi64(all, _mm256_sub_epi64(_mm256_set1_epi64x(64), _mm256_slli_epi64(bytes, 3)));
    __m256i first = _mm256_andnot_si256(_mm256_slli_epi64(keep, 8), keep);
    __m256i sign = _mm256_and_si256(_mm256_cmpeq_epi8(text, minus), first);
    __m256i unsigned_text = _mm256_andnot_si256(sign, _mm256_and_si256(text, keep));
    __m256i dots = _mm256_cmpeq_epi8(unsigned_text, dot);
    __m256i at_dot = _mm256_and_si256(dots, ones);
    __m256i is_whole = _mm256_cmpeq_epi64(dots, none);
    /* The bytes behind the dot, or all; those before it move up by one, over it. */
    __m256i behind = _mm256_or_si256(_mm256_sub_epi64(none, _mm256_slli_epi64(at_dot, 8)), is_whole);
    __m256i digits = _mm256_blendv_epi8(_mm256_slli_epi64(unsigned_text, 8), unsigned_text, behind);
    __m256i places = _mm256_sad_epu8(_mm256_and_si256(behind, ones), none);
    /* The first digit has to be one: the byte behind the sign, if there is one. */
    __m256i leading = _mm256_andnot_si256(sign, _mm256_or_si256(first, _mm256_slli_epi64(sign, 8)));
    __m256i wrong = _mm256_andnot_si256(dots, _mm256_subs_epu8(unsigned_text, nine)); /* no digit */

    /* Two dots. */
    wrong = _mm256_or_si256(wrong, _mm256_and_si256(at_dot, _mm256_add_epi64(at_dot, all)));
    wrong = _mm256_or_si256(wrong, _mm256_and_si256(dots, leading));
    wrong = _mm256_or_si256(wrong, _mm256_cmpeq_epi64(leading, none)); /* no digit */
    wrong = _mm256_or_si256(wrong, _mm256_cmpeq_epi64(places, none));  /* the dot is last */
    digits = _mm256_madd_epi16(_mm256_maddubs_epi16(digits, tens), hundreds);
    return (four){.digits = _mm256_add_epi64(_mm256_mul_epu32(digits, myriads), _mm256_srli_epi64(digits, 32)),
                  .places = places,
                  .sign = sign,
                  .dots = dots,
                  .zero = _mm256_and_si256(leading, _mm256_cmpeq_epi8(unsigned_text, none)),
                  .missing = _mm256_cmpeq_epi64(bytes, none),
                  .wrong = wrong};
}

#endif
