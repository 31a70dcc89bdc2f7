/* What differs between releases of the C library. mpi.transparent_newest_libc runs these cases with
 * the newest one. */
#include "support/tree_bed.h"

static void functions_with_ids(void)
{
    bed_run_case("ids");
}

static void exited_threads(void)
{
    bed_run_case("exited_threads");
}

/* The image is that of a program that has been restored before. */
static void random_numbers(void)
{
    tree_bed bed;
    char first[sizeof bed.text];

    bed_start(&bed, SUBJECT("random"));
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    BED_OK(&bed, bed_save(&bed));
    bed_restore(&bed);
    bed_open_gate(&bed);
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    BED_OK(&bed, bed_save(&bed));
    bed_restore(&bed);
    bed_open_gate(&bed);
    CU_ASSERT(!bed_await_gate(&bed) && bed.text[0] != '\0');
    memcpy(first, bed.text, sizeof first);
    bed.text[0] = '\0';
    bed_restore(&bed);
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
    CU_ASSERT_STRING_NOT_EQUAL(bed.text, first);
}

UNIT_MAIN("tree library", {"functions with ids", functions_with_ids}, {"threads that have exited", exited_threads},
          {"random numbers", random_numbers})
