/* Goal: the mode is the value that came most often, whatever the order and division; damaged bytes
 * are refused.
 * Method: random values, counted by sorting them, against parts that are packed, unpacked and
 * merged. */
#include "extras/scan/function/mode.h"
#include "extras/scan/function/text_range.h"
#include "support/unit.h"

static uint64_t rng_state = 0x853c49e6748fea9bu;
static uint64_t rng(void)
{
    rng_state ^= rng_state << 13;
    rng_state ^= rng_state >> 7;
    rng_state ^= rng_state << 17;
    return rng_state;
}

static cairn_field field_of(const char *text)
{
    return (cairn_field){text, strlen(text)};
}

static void add(cairn_mode **mode, const char *text, bool as_number)
{
    cairn_field field = field_of(text);

    CU_ASSERT_FATAL((as_number ? cairn_mode_add_number(mode, cairn_number_parse(field.text, field.bytes))
                               : cairn_mode_add_text(mode, field)) == CAIRN_OK);
}

static bool is_value(const cairn_mode *mode, const char *text)
{
    cairn_field value = cairn_mode_value(mode);

    return value.bytes == strlen(text) && memcmp(value.text, text, value.bytes) == 0;
}

static void merge_as_bytes(cairn_mode **to, const cairn_mode *from, bool of_numbers)
{
    cairn_pack pack = {0};
    cairn_mode *copy;

    cairn_mode_pack(from, &pack);
    cairn_unpack unpack = {.data = pack.data, .bytes = pack.bytes};
    CU_ASSERT_FATAL(cairn_mode_unpack(&copy, of_numbers, &unpack) == CAIRN_OK && cairn_unpack_left(&unpack) == 0);
    CU_ASSERT_FATAL(cairn_mode_merge(to, copy) == CAIRN_OK);
    cairn_mode_clear(&copy);
    free(pack.data);
}

static int by_number(const void *left, const void *right)
{
    int64_t a = *(const int64_t *)left, b = *(const int64_t *)right;

    return (a > b) - (a < b);
}

static int by_bytes(const void *left, const void *right)
{
    char a[24], b[24];

    (void)snprintf(a, sizeof a, "%lld", (long long)*(const int64_t *)left);
    (void)snprintf(b, sizeof b, "%lld", (long long)*(const int64_t *)right);
    return cairn_text_compare(field_of(a), field_of(b));
}

/* Of the longest of equal ones, the first. */
static int64_t longest(const int64_t *values, size_t count)
{
    size_t best = 0, best_length = 0;

    for (size_t i = 0, length; i < count; i += length) {
        for (length = 1; i + length < count && values[i + length] == values[i]; length++) {
        }
        if (length > best_length) {
            best = i;
            best_length = length;
        }
    }
    return values[best];
}

static void any_division_has_the_same_mode(void)
{
    enum { MOST = 3000, PARTS = 4 };
    static int64_t values[MOST];

    for (int round = 0; round < 600; round++) {
        bool of_numbers = round % 2 == 0;
        size_t count = 1 + rng() % (round % 3 == 0 ? MOST : 12), first = rng() % PARTS;
        uint64_t different = 1 + rng() % (round % 5 == 0 ? 2000 : 20);
        cairn_mode *part[PARTS] = {NULL}, *merged = NULL;
        char text[24];

        for (size_t i = 0; i < count; i++) {
            values[i] = (int64_t)(rng() % different) - (int64_t)(different / 2);
            (void)snprintf(text, sizeof text, of_numbers && rng() % 2 == 0 ? "%lld.0" : "%lld", (long long)values[i]);
            add(&part[rng() % PARTS], text, of_numbers);
        }
        for (size_t i = 0; i < PARTS; i++) {
            merge_as_bytes(&merged, part[(first + i) % PARTS], of_numbers);
            cairn_mode_clear(&part[(first + i) % PARTS]);
        }
        qsort(values, count, sizeof *values, of_numbers ? by_number : by_bytes);
        (void)snprintf(text, sizeof text, "%lld", (long long)longest(values, count));
        CU_ASSERT(is_value(merged, text));
        cairn_mode_clear(&merged);
    }
}

/* One that is said in two ways comes twice. */
static void numbers_are_told_by_their_value(void)
{
    static const struct {
        const char *same[2], *other, *mode;
    } cases[] = {
        {{"1e3", "1000.00"}, "-5", "1000"},
        {{"-0.0", "0"}, "-1", "0"},
        {{"9007199254740993", "9007199254740993.0"}, "9007199254740992", "9007199254740993"},
        {{"18446744073709551615", "+18446744073709551615"}, "1", "18446744073709551615"},
        {{"1e20", "100000000000000000000"}, "1", "1e+20"},
        {{"1e-400", "0"}, "-1", "0"},
        {{"8589934592.5", "8589934592.50000000000"}, "2", "8589934592.5"},
    };

    CU_ASSERT(is_value(NULL, ""));
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        cairn_mode *mode = NULL;

        add(&mode, cases[i].other, true);
        CU_ASSERT(is_value(mode, cases[i].other));
        add(&mode, cases[i].same[0], true);
        add(&mode, cases[i].same[1], true);
        CU_ASSERT(is_value(mode, cases[i].mode));
        cairn_mode_clear(&mode);
    }
}

/* Whether it is too much depends on all values together, and not on who had them. */
static void too_much_is_too_much_in_any_division(void)
{
    enum { EACH = 12 + 988, FITS = CAIRN_MODE_BYTES / EACH };
    char text[EACH - 12 + 1];

    memset(text, 'x', sizeof text - 1);
    text[sizeof text - 1] = '\0';
    for (int more = 0; more < 2; more++) {
        cairn_mode *part[2] = {NULL, NULL}, *merged = NULL;

        for (int i = 0; i < FITS + more; i++) {
            (void)snprintf(text, 9, "%08d", i);
            text[8] = 'x';
            add(&part[i % 2], text, false);
            add(&part[i % 3 == 0], text, false);
        }
        merge_as_bytes(&merged, part[1], false);
        CU_ASSERT(!cairn_mode_is_lost(merged));
        merge_as_bytes(&merged, part[0], false);
        CU_ASSERT(cairn_mode_is_lost(merged) == (more == 1));
        merge_as_bytes(&part[0], merged, false); /* stays so */
        add(&part[0], "x", false);
        CU_ASSERT(cairn_mode_is_lost(part[0]));
        CU_ASSERT(is_value(part[0], "") && cairn_mode_memory(part[0]) < 100);
        cairn_mode_clear(&part[0]);
        cairn_mode_clear(&part[1]);
        cairn_mode_clear(&merged);
    }
}

static void damaged_bytes_are_refused(void)
{
    for (int of_numbers = 0; of_numbers < 2; of_numbers++) {
        cairn_mode *mode = NULL, *copy;
        cairn_pack pack = {0};

        for (int i = 0; i < 20; i++) {
            char text[12];
            (void)snprintf(text, sizeof text, "%d", i % 7);
            add(&mode, text, of_numbers != 0);
        }
        cairn_mode_pack(mode, &pack);
        cairn_mode_clear(&mode);
        for (size_t bytes = 0; bytes < pack.bytes; bytes++) {
            cairn_unpack unpack = {.data = pack.data, .bytes = bytes};
            CU_ASSERT(cairn_mode_unpack(&copy, of_numbers != 0, &unpack) == CAIRN_E_CORRUPT && copy == NULL);
        }
        for (int i = 0; i < 20000; i++) {
            size_t at = rng() % pack.bytes;
            uint8_t old = pack.data[at];
            pack.data[at] = (uint8_t)rng();
            cairn_unpack unpack = {.data = pack.data, .bytes = pack.bytes};
            cairn_status status = cairn_mode_unpack(&copy, of_numbers != 0, &unpack);
            CU_ASSERT(status == CAIRN_OK || copy == NULL);
            CU_ASSERT(of_numbers == 0 || cairn_mode_value(copy).bytes < CAIRN_NUMBER_TEXT);
            cairn_mode_clear(&copy);
            pack.data[at] = old;
        }
        free(pack.data);
    }
}

UNIT_MAIN("mode", {"any division", any_division_has_the_same_mode},
          {"numbers are told by their value", numbers_are_told_by_their_value},
          {"too many values", too_much_is_too_much_in_any_division}, {"damaged bytes", damaged_bytes_are_refused})
