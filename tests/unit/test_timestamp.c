/* Goal: every spelling of an instant is the same time, and nothing else is one. Method: texts and
 * counts with the seconds that `date -u +%s` gives, and every day of 800 years against gmtime. */
#include "extras/scan/table/timestamp.h"
#include "support/unit.h"

#include <time.h>

#define MARCH_FIRST 1709251200 /* 2024-03-01T00:00:00Z */

static bool is_at(const char *text, cairn_date_order order, int64_t seconds, int32_t nanoseconds)
{
    cairn_time time;
    bool is = cairn_time_parse_literal(text, strlen(text), order, &time) && time.seconds == seconds &&
              time.nanoseconds == nanoseconds;

    if (!is) {
        fprintf(stderr, "%s\n", text);
    }
    return is;
}

static void spellings_of_one_instant(void)
{
    static const char *const texts[] = {"2024-03-01",
                                        "2024/3/1",
                                        "2024.03.01",
                                        "1.3.2024",
                                        "1 Mar 2024",
                                        "01-MAR-2024",
                                        "March 1, 2024",
                                        "2024-03-01 00:00",
                                        "2024-03-01T00:00:00Z",
                                        "2024-03-01T01:00:00+01:00",
                                        "2024-02-29 18:30:00.000 -0530",
                                        "2024-03-01 02:00+02",
                                        "2024-02-29T24:00",
                                        "2024-03-01 12:00 AM",
                                        "2024-03-01 00:00:00 UTC",
                                        " 2024-03-01 ",
                                        "2024-03",
                                        "20240301",
                                        "20240301T0100+0100",
                                        "20240301T000000Z",
                                        "Fri, 01 Mar 2024 00:00:00 GMT",
                                        "Fri Mar  1 00:00:00 2024",
                                        "Thu Feb 29 23:00:00 -01 2024",
                                        "29/02/2024 24:00"};

    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        CU_ASSERT(is_at(texts[i], CAIRN_ORDER_UNKNOWN, MARCH_FIRST, 0));
    }
    CU_ASSERT(is_at("01/03/2024", CAIRN_ORDER_DAY_FIRST, MARCH_FIRST, 0));
    CU_ASSERT(is_at("3/1/24 1:30 PM", CAIRN_ORDER_MONTH_FIRST, MARCH_FIRST + 48600, 0));
    CU_ASSERT(is_at("2024-03-01T00:00:00.25", CAIRN_ORDER_UNKNOWN, MARCH_FIRST, 250000000));
    CU_ASSERT(is_at("9:30", CAIRN_ORDER_UNKNOWN, 34200, 0));
}

static void what_is_no_time(void)
{
    static const char *const texts[] = {"",
                                        "2023-02-29",
                                        "2024-13-01",
                                        "2024-01-00",
                                        "01/03/2024",
                                        "31/01/24",
                                        "1.10.2",
                                        "10.0.0.1",
                                        "2024-03-01x",
                                        "2024-03-01 25:00",
                                        "2024-03-01T10:00+1:2",
                                        "16:9",
                                        "May",
                                        "May Jun 2024",
                                        "12 34 5678",
                                        "555-1234-5678",
                                        "2024-03/01",
                                        "20240230",
                                        "20240301T25",
                                        "Fri Mar  1 00:00:00 CET 2024"};
    cairn_time time;

    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        CU_ASSERT(!cairn_time_parse_literal(texts[i], strlen(texts[i]), CAIRN_ORDER_UNKNOWN, &time));
    }
    CU_ASSERT(cairn_time_spelling_of("01/03/2024", 10) == CAIRN_TIME_EITHER);
    CU_ASSERT(cairn_time_spelling_of("01/13/2024", 10) == CAIRN_TIME_MONTH_FIRST);
    CU_ASSERT(cairn_time_spelling_of("31/01/24", 8) == CAIRN_TIME_SHORT_YEAR);
    CU_ASSERT(cairn_time_spelling_of("1.2.10", 6) == CAIRN_TIME_NONE);
}

static void days_are_those_of_the_c_library(void)
{
    char last[CAIRN_TIME_KEY_BYTES] = {0};
    bool same = true;

    for (time_t at = -400 * INT64_C(31556952); at < 400 * INT64_C(31556952) && same; at += 86399) {
        char text[32];
        char key[CAIRN_TIME_KEY_BYTES];
        struct tm parts;

        (void)strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%S", gmtime_r(&at, &parts));
        cairn_time_key((cairn_time){at, 0, true}, key);
        same = is_at(text, CAIRN_ORDER_UNKNOWN, at, 0) && memcmp(last, key, sizeof key) < 0;
        memcpy(last, key, sizeof key);
    }
    CU_ASSERT(same);
}

static void counts_of_units(void)
{
    static const struct {
        const char *units, *calendar, *count, *time;
    } cases[] = {
        {"days since 2024-01-01", NULL, "60", "2024-03-01"},
        {"days since 2024-3-2 0:0:0", "gregorian", "-0.9583333333333334", "2024-03-01 01:00"},
        {"hours since 1-1-1 00:00:0.0", "standard", "17067072", "1948-01-01"}, /* as NCEP counts */
        {"days since 0001-01-01", "proleptic_gregorian", "719162", "1970-01-01"},
        {"seconds since 1992-10-8 15:15:42.5 -6:00", NULL, "0.5", "1992-10-08T21:15:43Z"},
        {"ns since 1970-01-01", NULL, "1709251200000000001", "2024-03-01 00:00:00.000000001"},
        {"days since 2023-01-01", "noleap", "424", "2024-03-01"},
        {"days since 2024-01-01", "360_day", "60.5", "2024-03-01 12:00"},
        {"days since 2024-01-01", "360_day", "59", "2024-02-29 23:59:59.999999999"},
    };
    cairn_time_unit unit;
    cairn_time time = {0};

    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        CU_ASSERT_FATAL(cairn_time_unit_parse(cases[i].units, cases[i].calendar, &unit));
        CU_ASSERT(cairn_time_of_count(&unit, cairn_number_parse(cases[i].count, strlen(cases[i].count)), &time));
        CU_ASSERT(is_at(cases[i].time, CAIRN_ORDER_UNKNOWN, time.seconds, time.nanoseconds));
    }
    CU_ASSERT(!cairn_time_of_count(&unit, cairn_number_parse("inf", 3), &time));
    CU_ASSERT(!cairn_time_unit_parse("months since 2024-01-01", NULL, &unit));
    CU_ASSERT(!cairn_time_unit_parse("degrees_north", NULL, &unit));
    CU_ASSERT(!cairn_time_unit_parse("days since 2024-01-01", "none", &unit));
}

UNIT_MAIN("timestamp", {"spellings of one instant", spellings_of_one_instant}, {"what is no time", what_is_no_time},
          {"days are those of the C library", days_are_those_of_the_c_library}, {"counts of units", counts_of_units})
