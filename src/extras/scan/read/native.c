/* The loops over whole batches have no branches, and no types but those of 64 bits, so that
 * compilers make them of vectors; what a batch is not made for is told afterwards, and then taken
 * one by one. */
#include "extras/scan/read/native.h"

#include <math.h>

/* which tests the other way */
#if defined(__x86_64__) && defined(__GNUC__) && !defined(__SANITIZE_ADDRESS__)
#define HAVE_FUSED
#include <immintrin.h>
#endif

enum { BATCH = 512 };

#define ONE 1e9
/* below it: at most 10^15 billionths, of which a batch fits an int64 */
#define QUICK_END CAIRN_NATIVE_SMALL
#define QUICK_MIN 0x1p-10 /* from here on the rest is exact */
#define WIDE_FROM 9.2e9   /* number.h */
/* added and taken away again it leaves whole numbers, which are its lowest bits then */
#define ROUNDER  0x1.8p52
#define HALF_ULP (ONE * 0x1p-53) /* of a number with exponent 0, times 10^9 */

#if defined(__x86_64__) && defined(__GNUC__) && !defined(__clang__) && !defined(__SANITIZE_ADDRESS__)
#define CLONES __attribute__((target_clones("arch=x86-64-v4", "arch=x86-64-v3", "default"), optimize("O3")))
#else
#define CLONES
#endif

typedef struct fold {
    int64_t sum, low, high;
    uint64_t odd; /* not 0: some value is not of this kind, and the rest means nothing */
} fold;

static inline uint64_t bits_of(double x)
{
    uint64_t bits;

    memcpy(&bits, &x, sizeof bits);
    return bits;
}

static inline double double_of(uint64_t bits)
{
    double x;

    memcpy(&x, &bits, sizeof x);
    return x;
}

CLONES static void fold_f64(const double *values, fold *out)
{
    int64_t low = INT64_MAX, high = INT64_MIN;
    uint64_t odd = 0, sum = 0; /* of odd ones it may overflow */

    for (size_t i = 0; i < BATCH; i++) {
        double x = values[i];
        double raised = x * ONE + ROUNDER;
        double whole = raised - ROUNDER;
        int64_t fixed = (int64_t)(bits_of(raised) - bits_of(ROUNDER));
        /* both halves times 10^9 = 2^9 5^9 are exact */
        double upper = double_of(bits_of(x) & ~UINT64_C(0x7ffffff));
        double rest = (upper * ONE - whole) + (x - upper) * ONE;
        double half = double_of(bits_of(x) & UINT64_C(0x7ff0000000000000)) * HALF_ULP;
        double size = fabs(x);

        odd |= !(size < QUICK_END) ? ~UINT64_C(0) : 0;
        odd |= (!(size >= QUICK_MIN) & (size != 0.0)) ? ~UINT64_C(0) : 0;
        odd |= (!(fabs(rest) < half) & (size != 0.0)) ? ~UINT64_C(0) : 0;
        sum += (uint64_t)fixed;
        low = fixed < low ? fixed : low;
        high = fixed > high ? fixed : high;
    }
    *out = (fold){(int64_t)sum, low, high, odd};
}

#ifdef HAVE_FUSED
/* Four values, of which the billionths are the lowest bits of `raised`. That the rest stays under
 * half a unit in the last place is told by one sign: it is set for all that is odd, NaN and
 * infinity among them. The rest is exact where it is close to that, and 0 only for 0. */
typedef struct lanes {
    __m256i sum, odd;
    __m256d low, high; /* of raised */
} lanes;

__attribute__((target("avx2,fma"), always_inline)) static inline void add_lanes(lanes *l, const double *values)
{
    const __m256d one = _mm256_set1_pd(ONE), rounder = _mm256_set1_pd(ROUNDER), minus = _mm256_set1_pd(-0.0);
    const __m256d exponents = _mm256_set1_pd(INFINITY); /* all bits of an exponent, and no others */
    __m256d x = _mm256_loadu_pd(values);
    __m256d raised = _mm256_fmadd_pd(x, one, rounder);
    __m256d rest = _mm256_fmsub_pd(x, one, _mm256_sub_pd(raised, rounder));
    __m256d left = _mm256_fmadd_pd(_mm256_and_pd(x, exponents), _mm256_set1_pd(HALF_ULP), _mm256_or_pd(rest, minus));

    l->odd = _mm256_or_si256(l->odd, _mm256_castpd_si256(left));
    l->sum = _mm256_add_epi64(l->sum, _mm256_castpd_si256(raised));
    l->low = _mm256_min_pd(l->low, raised);
    l->high = _mm256_max_pd(l->high, raised);
}

/* fold_f64 for machines that multiply and add at once, with one rounding. Who takes a column batch
 * by batch waits for memory most of the time: so the next one is fetched meanwhile. */
__attribute__((target("avx2,fma"))) static void fold_fused(const double *values, fold *out)
{
    const __m256d most = _mm256_set1_pd(INFINITY), least = _mm256_set1_pd(-INFINITY);
    lanes a = {_mm256_setzero_si256(), _mm256_setzero_si256(), most, least}, b = a;
    double low[4], high[4];
    uint64_t sum[4];

    for (size_t i = 0; i < BATCH; i += 8) {
        _mm_prefetch((const char *)(values + i + BATCH), _MM_HINT_T0);
        add_lanes(&a, values + i);
        add_lanes(&b, values + i + 4);
    }
    _mm256_storeu_pd(low, _mm256_min_pd(a.low, b.low));
    _mm256_storeu_pd(high, _mm256_max_pd(a.high, b.high));
    _mm256_storeu_si256((__m256i *)(void *)sum, _mm256_add_epi64(a.sum, b.sum));
    for (int i = 1; i < 4; i++) {
        low[0] = low[i] < low[0] ? low[i] : low[0];
        high[0] = high[i] > high[0] ? high[i] : high[0];
        sum[0] += sum[i];
    }
    out->sum = (int64_t)(sum[0] - BATCH * bits_of(ROUNDER));
    out->low = (int64_t)(bits_of(low[0]) - bits_of(ROUNDER));
    out->high = (int64_t)(bits_of(high[0]) - bits_of(ROUNDER));
    out->odd = (uint64_t)_mm256_movemask_pd(_mm256_castsi256_pd(_mm256_or_si256(a.odd, b.odd))) |
               !(low[0] > ROUNDER - QUICK_END * ONE) | !(high[0] < ROUNDER + QUICK_END * ONE);
}
#endif

static void fold_doubles(const double *values, fold *out)
{
#ifdef HAVE_FUSED
    if (__builtin_cpu_supports("avx2") && __builtin_cpu_supports("fma")) {
        fold_fused(values, out);
        return;
    }
#endif
    fold_f64(values, out);
}

/* Of a batch of all kinds: fixed ones as above, wide ones from QUICK_MIN to QUICK_END in two whole
 * numbers each, of 2^-20 and of 2^-62, which is exact: none has a lower bit. Others are left to
 * whoever goes through `kind`. */
typedef struct mixture {
    int64_t sum, low, high; /* of the fixed ones */
    int64_t coarse, fine;   /* of the wide ones  */
    double wide_low, wide_high;
    uint64_t fixed_count, wide_count;
    uint64_t other[BATCH]; /* all ones: it is of neither kind */
} mixture;

CLONES static void fold_mixture(const double *values, mixture *out)
{
    int64_t sum = 0, low = INT64_MAX, high = INT64_MIN, coarse = 0, fine = 0;
    uint64_t wide_low = bits_of(INFINITY), wide_high = 0; /* of sizes: bits order as they do */
    uint64_t minus_low = bits_of(INFINITY), minus_high = 0;
    uint64_t fixed_count = 0, wide_count = 0;

    for (size_t i = 0; i < BATCH; i++) {
        double x = values[i];
        double raised = x * ONE + ROUNDER;
        double whole = raised - ROUNDER;
        int64_t fixed = (int64_t)(bits_of(raised) - bits_of(ROUNDER));
        double upper = double_of(bits_of(x) & ~UINT64_C(0x7ffffff));
        double rest = (upper * ONE - whole) + (x - upper) * ONE;
        double half = double_of(bits_of(x) & UINT64_C(0x7ff0000000000000)) * HALF_ULP;
        double size = fabs(x);
        uint64_t is_zero = size == 0.0 ? ~UINT64_C(0) : 0;
        uint64_t is_quick = (size < QUICK_END ? ~UINT64_C(0) : 0) & (size >= QUICK_MIN ? ~UINT64_C(0) : 0);
        uint64_t is_tie = fabs(rest) == half ? ~UINT64_C(0) : 0;
        uint64_t is_fixed = (is_quick & (fabs(rest) < half ? ~UINT64_C(0) : 0)) | is_zero;
        uint64_t is_wide = is_quick & ~is_fixed & ~is_tie;
        double first = x + 0x1.8p32; /* leaves multiples of 2^-20 */
        double left = x - (first - 0x1.8p32);
        double second = left + 0x1.8p-10; /* of 2^-62 */
        uint64_t bits = bits_of(size);
        uint64_t is_minus = bits_of(x) >> 63 ? ~UINT64_C(0) : 0;
        uint64_t plus = is_wide & ~is_minus, minus = is_wide & is_minus;

        fixed = (int64_t)((uint64_t)fixed & is_fixed);
        sum += fixed;
        int64_t as_low = (int64_t)(((uint64_t)fixed & is_fixed) | ((uint64_t)INT64_MAX & ~is_fixed));
        int64_t as_high = (int64_t)(((uint64_t)fixed & is_fixed) | ((uint64_t)INT64_MIN & ~is_fixed));
        low = as_low < low ? as_low : low;
        high = as_high > high ? as_high : high;
        coarse += (int64_t)((bits_of(first) - bits_of(0x1.8p32)) & is_wide);
        fine += (int64_t)((bits_of(second) - bits_of(0x1.8p-10)) & is_wide);
        /* INFINITY's bits are above all others; sizes fit an int64, which vectors compare. */
        int64_t a = (int64_t)((bits & plus) | (bits_of(INFINITY) & ~plus)), b = (int64_t)(bits & plus);
        int64_t c = (int64_t)((bits & minus) | (bits_of(INFINITY) & ~minus)), d = (int64_t)(bits & minus);
        wide_low = a < (int64_t)wide_low ? (uint64_t)a : wide_low;
        wide_high = b > (int64_t)wide_high ? (uint64_t)b : wide_high;
        minus_low = c < (int64_t)minus_low ? (uint64_t)c : minus_low;
        minus_high = d > (int64_t)minus_high ? (uint64_t)d : minus_high;
        fixed_count += is_fixed & 1;
        wide_count += is_wide & 1;
        out->other[i] = ~(is_fixed | is_wide);
    }
    out->sum = sum;
    out->low = low;
    out->high = high;
    out->coarse = coarse;
    out->fine = fine;
    out->wide_low = minus_high != 0 ? -double_of(minus_high) : double_of(wide_low);
    out->wide_high = wide_high != 0 ? double_of(wide_high) : -double_of(minus_low);
    out->fixed_count = fixed_count;
    out->wide_count = wide_count;
}

CLONES static void fold_i64(const int64_t *values, fold *out)
{
    uint64_t sum = 0;
    int64_t low = INT64_MAX, high = INT64_MIN;

    for (size_t i = 0; i < BATCH; i++) {
        sum += (uint64_t)values[i];
        low = values[i] < low ? values[i] : low;
        high = values[i] > high ? values[i] : high;
    }
    *out = (fold){(int64_t)sum, low, high, low <= -(int64_t)WIDE_FROM || high >= (int64_t)WIDE_FROM};
}

static void take_fold(cairn_value_cell *cell, const fold *f, int64_t unit)
{
    int64_t low = f->low * unit, high = f->high * unit;

    cell->present += BATCH;
    cell->numbers += BATCH;
    cell->sum.fixed += (cairn_i128)f->sum * unit;
    cell->low = low < cell->low ? low : cell->low;
    cell->high = high > cell->high ? high : cell->high;
}

static cairn_status add_wide(cairn_value_cell *cell, double wide)
{
    return wide == 0.0 ? CAIRN_OK : cairn_sum_add(&cell->sum, (cairn_number){.kind = CAIRN_NUMBER_WIDE, .wide = wide});
}

/* Both sums are of fewer than 53 bits. */
static cairn_status take_mixture(cairn_value_cell *cell, const mixture *m)
{
    cairn_status status = CAIRN_OK;

    cell->present += m->fixed_count + m->wide_count;
    cell->numbers += m->fixed_count + m->wide_count;
    cell->sum.fixed += m->sum;
    cell->low = m->low < cell->low ? m->low : cell->low;
    cell->high = m->high > cell->high ? m->high : cell->high;
    if (m->wide_count > 0) {
        cell->wide_low = m->wide_low < cell->wide_low ? m->wide_low : cell->wide_low;
        cell->wide_high = m->wide_high > cell->wide_high ? m->wide_high : cell->wide_high;
        /* Also a sum of wide numbers that is 0 is one of wide numbers: see sum.h. */
        status =
            cairn_sum_add(&cell->sum, (cairn_number){.kind = CAIRN_NUMBER_WIDE, .wide = 0x1p-20 * (double)m->coarse});
    }
    return status == CAIRN_OK ? add_wide(cell, 0x1p-62 * (double)m->fine) : status;
}

static void take_fixed(cairn_value_cell *cell, int64_t fixed)
{
    cell->present++;
    cell->numbers++;
    cairn_sum_add_fixed(&cell->sum, fixed);
    cell->low = fixed < cell->low ? fixed : cell->low;
    cell->high = fixed > cell->high ? fixed : cell->high;
}

/* more: what a whole number is more than `wide` (number.h) */
static cairn_status take_wide(cairn_value_cell *cell, double wide, int64_t more)
{
    cell->present++;
    cell->numbers++;
    cell->wide_low = wide < cell->wide_low ? wide : cell->wide_low;
    cell->wide_high = wide > cell->wide_high ? wide : cell->wide_high;
    return cairn_sum_add(&cell->sum, (cairn_number){CAIRN_NUMBER_WIDE, more, wide});
}

/* By way of its text. */
static cairn_status take_text(const cairn_native *to, double x, uint64_t row)
{
    char text[CAIRN_NUMBER_TEXT + CAIRN_CSV_SLACK] = "";
    cairn_field field = {text, 0};

    cairn_double_print(x, text);
    field.bytes = strlen(text);
    return cairn_groups_add(to->groups, to->group, to->query, to->value, &field, to->block, row);
}

/* false: it is missing, wide, infinite, or so large, with a fraction, that its text has to be
 * asked. */
static inline bool is_fixed(double x, int64_t *fixed)
{
    double size = fabs(x);

    if (size < QUICK_END) {
        double whole = (x * ONE + ROUNDER) - ROUNDER;

        *fixed = (int64_t)whole;
        return whole / ONE == x;
    }
    if (size < WIDE_FROM && x == nearbyint(x)) {
        *fixed = (int64_t)x * CAIRN_FIXED_ONE;
        return true;
    }
    return false;
}

static cairn_status take_one(const cairn_native *to, double x, uint64_t row)
{
    cairn_value_cell *cell = &to->group->cell[to->value];
    double size = fabs(x);
    int64_t fixed;

    if (isnan(x)) {
        to->groups->missing[to->value]++;
        return CAIRN_OK;
    }
    if (is_fixed(x, &fixed)) {
        take_fixed(cell, fixed);
        return CAIRN_OK;
    }
    return size < QUICK_END || (size >= WIDE_FROM && !isinf(x)) ? take_wide(cell, x, 0) : take_text(to, x, row);
}

cairn_status cairn_native_one_f64(const cairn_native *to, const void *value, uint64_t row)
{
    double x;

    memcpy(&x, value, sizeof x);
    return take_one(to, x, row);
}

cairn_status cairn_native_one_i64(const cairn_native *to, const void *value)
{
    cairn_value_cell *cell = &to->group->cell[to->value];
    int64_t x;

    memcpy(&x, value, sizeof x);
    if (x <= -(int64_t)WIDE_FROM || x >= (int64_t)WIDE_FROM) {
        return take_wide(cell, (double)x, (int64_t)((cairn_i128)x - (cairn_i128)(double)x));
    }
    take_fixed(cell, x * CAIRN_FIXED_ONE);
    return CAIRN_OK;
}

cairn_status cairn_native_f64(const cairn_native *to, const double *values, size_t count)
{
    cairn_value_cell *cell = &to->group->cell[to->value];
    cairn_status status = CAIRN_OK;
    bool mixed = false; /* the batch before was */
    mixture m;
    size_t at = 0;

    for (; count - at >= BATCH && status == CAIRN_OK; at += BATCH) {
        fold f = {.odd = 1};

        if (!mixed) {
            fold_doubles(values + at, &f);
        }
        if (f.odd == 0) {
            take_fold(cell, &f, 1);
            continue;
        }
        fold_mixture(values + at, &m);
        mixed = m.fixed_count < BATCH;
        status = take_mixture(cell, &m);
        for (size_t i = 0; i < BATCH && m.fixed_count + m.wide_count < BATCH && status == CAIRN_OK; i++) {
            status = m.other[i] != 0 ? take_one(to, values[at + i], to->row + at + i) : CAIRN_OK;
        }
    }
    for (; at < count && status == CAIRN_OK; at++) {
        status = take_one(to, values[at], to->row + at);
    }
    return status;
}

cairn_status cairn_native_i64(const cairn_native *to, const int64_t *values, size_t count)
{
    cairn_value_cell *cell = &to->group->cell[to->value];
    cairn_status status = CAIRN_OK;
    size_t at = 0;

    while (at < count && status == CAIRN_OK) {
        size_t end = at + 1;
        fold f = {.odd = 1};

        if (count - at >= BATCH) {
            fold_i64(values + at, &f);
            end = at + BATCH;
        }
        if (f.odd == 0) {
            take_fold(cell, &f, CAIRN_FIXED_ONE);
            at = end;
        }
        for (; at < end && status == CAIRN_OK; at++) {
            status = cairn_native_one_i64(to, &values[at]);
        }
    }
    return status;
}

CLONES static bool all_fixed_f64(const double *values, size_t count, int64_t *fixed)
{
    uint64_t odd = 0;

    for (size_t i = 0; i < count; i++) {
        double raised = values[i] * ONE + ROUNDER;
        double whole = raised - ROUNDER;

        fixed[i] = (int64_t)(bits_of(raised) - bits_of(ROUNDER));
        odd |= !(fabs(values[i]) < QUICK_END) ? ~UINT64_C(0) : 0;
        odd |= whole / ONE != values[i] ? ~UINT64_C(0) : 0;
    }
    return odd == 0;
}

bool cairn_native_fixed_f64(const void *values, size_t count, double end, int64_t *fixed, uint8_t *odd)
{
    bool any = false;

    if (all_fixed_f64(values, count, fixed)) {
        memset(odd, 0, count);
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        double x = ((const double *)values)[i];

        odd[i] = !is_fixed(x, &fixed[i]) || !(fabs(x) < end);
        any = any || odd[i] != 0;
    }
    return any;
}

bool cairn_native_fixed_i64(const void *values, size_t count, int64_t *fixed, uint8_t *odd)
{
    const int64_t *x = values;
    bool any = false;

    for (size_t i = 0; i < count; i++) {
        odd[i] = !(x[i] > -(int64_t)WIDE_FROM && x[i] < (int64_t)WIDE_FROM);
        fixed[i] = (int64_t)((uint64_t)x[i] * (uint64_t)CAIRN_FIXED_ONE);
        any |= odd[i] != 0;
    }
    return any;
}
