/* The periods that --pause-clock hides, and the times that follow from them. */
#include "foundation/base/clock_gaps.h"
#include "support/unit.h"

#define NS 1000000000

static int64_t ns_of(struct timespec time)
{
    return (time.tv_sec * NS) + time.tv_nsec;
}

static void translation(void)
{
    cairn_clock_gaps gaps = {0};
    int64_t previous = -1;

    CU_ASSERT(cairn_clock_gaps_parse("100-110:110-115:200-300", &gaps) && gaps.lag == 112);
    for (int64_t ns = 0; ns < INT64_C(400) * NS; ns += NS / 4) {
        const struct timespec host = {ns / NS, ns % NS};
        const struct timespec shown = cairn_time_to_program(&gaps, host);

        CU_ASSERT(ns_of(shown) > previous && ns_of(cairn_time_to_host(&gaps, shown)) == ns);
        CU_ASSERT(host.tv_sec >= 100 || ns_of(shown) == ns);
        CU_ASSERT(host.tv_sec < 300 || ns_of(shown) == ns - (gaps.lag * NS));
        previous = ns_of(shown);
    }
    CU_ASSERT(cairn_time_to_host(&gaps, (struct timespec){INT64_MAX, 0}).tv_sec == INT64_MAX);
}

static void repeated_resumes(void)
{
    char text[CAIRN_CLOCK_GAPS_TEXT_BYTES];
    cairn_clock_gaps gaps = {0};

    cairn_clock_gaps_add(&gaps, (cairn_clock_gap){100, 110});
    cairn_clock_gaps_add(&gaps, (cairn_clock_gap){100, 150}); /* from the same snapshot */
    cairn_clock_gaps_add(&gaps, (cairn_clock_gap){149, 160}); /* the hosts' clocks differ */
    cairn_clock_gaps_add(&gaps, (cairn_clock_gap){170, 165});
    CU_ASSERT_STRING_EQUAL(cairn_clock_gaps_format(text, &gaps), "100-150:150-160");
    cairn_clock_gaps_add(&gaps, (cairn_clock_gap){50, 200}); /* from an older snapshot */
    CU_ASSERT(gaps.count == 1 && gaps.lag == 149);
}

static void many_resumes(void)
{
    const uint32_t begin = 4000000000;
    char text[CAIRN_CLOCK_GAPS_TEXT_BYTES];
    cairn_clock_gaps gaps = {0};
    cairn_clock_gaps parsed = {0};

    for (uint32_t from = begin; from < begin + 100000; from += 100) {
        cairn_clock_gaps_add(&gaps, (cairn_clock_gap){from, from + 11});
    }
    CU_ASSERT(cairn_clock_gaps_parse(cairn_clock_gaps_format(text, &gaps), &parsed));
    CU_ASSERT(gaps.lag == 10000 && parsed.lag == 10000 && parsed.items[0].from >= begin);
}

static void bad_texts(void)
{
    static const char *const texts[] = {"1", "5-5", "9-5", "1-5:", "1-5:4-9", "1-5,6-9", "1-4294967296", NULL};
    cairn_clock_gaps gaps;

    for (const char *const *text = texts; *text != NULL; text++) {
        CU_ASSERT(!cairn_clock_gaps_parse(*text, &gaps));
    }
}

UNIT_MAIN("clock gaps", {"translation", translation}, {"repeated resumes", repeated_resumes},
          {"many resumes", many_resumes}, {"bad texts", bad_texts})
