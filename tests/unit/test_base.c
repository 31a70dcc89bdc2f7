/* The arrays, parsers, text helpers and base64 of src/foundation/base. */
#include "foundation/base/array.h"
#include "foundation/base/base64.h"
#include "foundation/base/duration.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "support/unit.h"

#include <errno.h>

static void arrays_keep_their_elements(void)
{
    uint32_t *items = NULL;
    uint32_t count = 0;
    uint32_t capacity = 0;
    unsigned growths = 0;

    for (uint32_t i = 0; i < 10000; i++) {
        const uint32_t before = capacity;
        uint32_t *item = CAIRN_APPEND(items, count, capacity);

        if (item != NULL) {
            *item = i;
        }
        growths += capacity != before;
    }
    CU_ASSERT_TRUE(count == 10000 && growths < 12);
    CU_ASSERT_TRUE(CAIRN_RESIZE(items, 5000) && items[0] == 0 && items[4999] == 4999);
    free(items);
}

static void added_elements_can_be_zeroed(void)
{
    uint8_t *items = NULL;
    size_t capacity = 0;

    if (CAIRN_RESERVE(items, capacity, 1)) {
        memset(items, 7, capacity);
    }
    const size_t before = capacity;
    CU_ASSERT_TRUE(CAIRN_RESERVE_ZEROED(items, capacity, 1000));
    for (size_t i = 0; i < capacity; i++) {
        CU_ASSERT_EQUAL(items[i], i < before ? 7 : 0);
    }
    free(items);
}

static void overflow_leaves_an_array_alone(void)
{
    uint64_t *items = NULL;
    size_t capacity = 0;
    uint32_t narrow = UINT32_MAX;
    uint32_t count = UINT32_MAX;

    CU_ASSERT_TRUE(CAIRN_RESERVE(items, capacity, 4));
    const uint64_t *const before = items;
    const size_t capacity_before = capacity;
    CU_ASSERT_FALSE(CAIRN_RESERVE(items, capacity, (SIZE_MAX / 8) + 2)); /* the size would wrap to 8 */
    CU_ASSERT_FALSE(CAIRN_RESIZE(items, (SIZE_MAX / 8) + 2));
    CU_ASSERT_PTR_NULL(CAIRN_APPEND(items, count, narrow));
    CU_ASSERT_TRUE(items == before && capacity == capacity_before && count == UINT32_MAX);
    free(items);
}

static void compare_with_strtol(const char *text)
{
    char *end;
    uint64_t magnitude = 5;

    errno = 0;
    const int64_t expected = strtoll(text, &end, 10);
    const bool has_number = errno == 0 && end != text;
    const bool valid = has_number && *end == '\0';
    CU_ASSERT_EQUAL(cairn_parse_u64(text, 0, INT64_MAX, &magnitude), valid && expected >= 0);
    CU_ASSERT_EQUAL(magnitude, valid && expected >= 0 ? (uint64_t)expected : 5);
    CU_ASSERT_EQUAL(cairn_leading_i64(text, 5), has_number ? expected : 5);
}

/* All strings of up to five of these characters, and the limits. */
static void integers_are_those_of_strtol(void)
{
    static const char alphabet[] = " \t+-019x"; /* with its terminator */
    static const char *const limits[] = {"9223372036854775807", "9223372036854775808", "-9223372036854775808",
                                         "-9223372036854775809", "000000000000000000000000007"};

    for (unsigned code = 0; code < 9 * 9 * 9 * 9 * 9; code++) {
        char text[6] = "";

        for (unsigned i = 0, rest = code; i < 5; i++, rest /= 9) {
            text[i] = alphabet[rest % 9];
        }
        compare_with_strtol(text);
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(limits); i++) {
        compare_with_strtol(limits[i]);
    }
}

static void ranges_are_inclusive(void)
{
    uint64_t wide;
    uint32_t narrow;
    double real;

    CU_ASSERT_TRUE(cairn_parse_u64("18446744073709551615", 0, UINT64_MAX, &wide) && wide == UINT64_MAX);
    CU_ASSERT_FALSE(cairn_parse_u64("18446744073709551616", 0, UINT64_MAX, &wide));
    CU_ASSERT_TRUE(cairn_parse_u32("3", 3, 3, &narrow) && narrow == 3);
    CU_ASSERT_FALSE(cairn_parse_u32("2", 3, 9, &narrow) || cairn_parse_u32("10", 3, 9, &narrow));
    CU_ASSERT_FALSE(cairn_parse_u32("4294967299", 0, UINT32_MAX, &narrow));
    CU_ASSERT_TRUE(cairn_parse_real(" 0x1p-1", 0.5, 0.5, &real) && real == 0.5);
    CU_ASSERT_FALSE(cairn_parse_real("0,5", 0, 1, &real) || cairn_parse_real("1.5", 0, 1, &real));
    CU_ASSERT_FALSE(cairn_parse_real("nan", 0, 1, &real) || cairn_parse_real("", 0, 1, &real));
    CU_ASSERT_FALSE(cairn_parse_real(NULL, 0, 1, &real) || cairn_parse_u64(NULL, 0, 1, &wide));
    CU_ASSERT_EQUAL(cairn_leading_u64(NULL, 4), 4);
    CU_ASSERT_DOUBLE_EQUAL(cairn_leading_real("2.5 s", 0), 2.5, 0);
}

static void a_cursor_moves_only_on_success(void)
{
    const char *at = "copy-000012 fF@-1.5%4294967296";
    uint32_t number = 0;
    uint64_t hex = 0;
    double real = 0;

    CU_ASSERT_FALSE(cairn_take_text(&at, "copy_") || cairn_take_u32(&at, &number));
    CU_ASSERT_TRUE(cairn_take_text(&at, "copy-") && cairn_take_u32(&at, &number) && number == 12);
    CU_ASSERT_FALSE(cairn_take_hex(&at, &hex));
    CU_ASSERT_TRUE(cairn_take_spaces(&at) && cairn_take_hex(&at, &hex) && hex == 255 && cairn_take_text(&at, "@"));
    CU_ASSERT_FALSE(cairn_take_u64(&at, &hex));
    CU_ASSERT_TRUE(cairn_take_real(&at, &real) && real == -1.5 && cairn_take_text(&at, "%"));
    CU_ASSERT_FALSE(cairn_take_u32(&at, &number));
    CU_ASSERT_STRING_EQUAL(at, "4294967296");
}

static void text_is_appended(void)
{
    char text[CAIRN_SIZE_TEXT_BYTES] = "";
    cairn_pack pack = {0};

    CU_ASSERT_TRUE(cairn_text_append(text, 8, "%d row%s", 1, cairn_plural(1)) && cairn_text_append(text, 8, ", "));
    CU_ASSERT_FALSE(cairn_text_append(text, 8, "%d", 2));
    CU_ASSERT_STRING_EQUAL(text, "1 row, ");
    CU_ASSERT_STRING_EQUAL(cairn_format_bytes(text, 1023), "1023 B");
    CU_ASSERT_STRING_EQUAL(cairn_format_bytes(text, 1536), "1.5 KiB");
    CU_ASSERT_STRING_EQUAL(cairn_format_bytes(text, UINT64_MAX), "16.0 EiB");
    CU_ASSERT_STRING_EQUAL(cairn_pack_string(&pack), "");
    cairn_pack_printf(&pack, "%1000d", 0);
    cairn_pack_printf(&pack, " row%s", cairn_plural(0));
    CU_ASSERT_STRING_EQUAL(cairn_pack_string(&pack) + 999, "0 rows");
    CU_ASSERT_EQUAL(pack.bytes, 1005);
    free(pack.data);
}

static void base64_has_the_vectors_of_rfc_4648(void)
{
    static const char *const encoded[] = {"", "Zg==", "Zm8=", "Zm9v", "Zm9vYg==", "Zm9vYmE=", "Zm9vYmFy"};
    char text[16];
    char data[16];
    size_t bytes;

    for (size_t i = 0; i < CAIRN_COUNT_OF(encoded); i++) {
        text[cairn_base64_encode(text, "foobar", i)] = '\0';
        CU_ASSERT_STRING_EQUAL(text, encoded[i]);
        CU_ASSERT_EQUAL(strlen(text), CAIRN_BASE64_LENGTH(i));
        CU_ASSERT_TRUE(cairn_base64_decode(data, &bytes, text, strlen(text)) && bytes == i);
        CU_ASSERT_EQUAL(memcmp(data, "foobar", i), 0);
    }
    CU_ASSERT_TRUE(cairn_base64_decode(data, &bytes, "+/8", 3) && bytes == 2 && memcmp(data, "\xfb\xff", 2) == 0);
    CU_ASSERT_FALSE(cairn_base64_decode(data, &bytes, "Zm 9", 4) || cairn_base64_decode(data, &bytes, "Zm\0v", 4));
}

static void times_have_units(void)
{
    static const struct {
        const char *text;
        double seconds;
    } valid[] = {{"90", 90},     {"1e2", 100},   {".5s", 0.5},    {"10m", 600},
                 {"2d", 172800}, {"1.5h", 5400}, {"1h30m", 5400}, {"1d1h1m1s", 90061}};
    static const char *const invalid[] = {"",      "m",   "10ms", "1h30", "30m1h", "1m1m", "-1m",
                                          "1h-5m", "1 h", "10M",  "infs", "nan",   "3d"};
    double seconds = 0;

    for (size_t i = 0; i < CAIRN_COUNT_OF(valid); i++) {
        CU_ASSERT_TRUE(cairn_parse_duration(valid[i].text, 0, 2e5, &seconds));
        CU_ASSERT_DOUBLE_EQUAL(seconds, valid[i].seconds, 1e-9);
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(invalid); i++) {
        CU_ASSERT_FALSE(cairn_parse_duration(invalid[i], 0, 2e5, &seconds));
    }
}

UNIT_MAIN("base", {"arrays grow", arrays_keep_their_elements}, {"zeroed", added_elements_can_be_zeroed},
          {"overflow", overflow_leaves_an_array_alone}, {"integers", integers_are_those_of_strtol},
          {"ranges", ranges_are_inclusive}, {"cursor", a_cursor_moves_only_on_success}, {"text", text_is_appended},
          {"times", times_have_units}, {"base64", base64_has_the_vectors_of_rfc_4648})
