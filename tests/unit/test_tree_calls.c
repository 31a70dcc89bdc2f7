/* System calls of a tree continue over cuts and restores (trees/calls.c). */
#include "support/tree_bed.h"

/* Up to Linux 6.12 at least, the first cut in recvmmsg leaves an error in the socket, which defers
 * that snapshot. */
static void transfers(void)
{
    tree_bed bed;

    for (int translates = 0; translates < 2; translates++) {
        bed_start(&bed, SUBJECT("transfers"));
        bed.options.translates_ids = translates;
        CU_ASSERT_FATAL(bed_await_gate(&bed));
        const cairn_status status = bed_save(&bed);

        CU_ASSERT(status == CAIRN_OK || bed_is(&bed, status, CAIRN_E_AGAIN, "a socket with an error"));
        cairn_tree_resume(bed.tree);
        bed_open_gate(&bed);
        bed_cycle(&bed);
        CU_ASSERT_EQUAL(bed_finish(&bed), 0);
    }
}

/* A timeout that each cut begins anew never ends. */
static void under_cuts(void)
{
    tree_bed bed;

    bed_start(&bed, SUBJECT("under cuts"));
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    bed_open_gate(&bed);
    while (poll(&(struct pollfd){.fd = bed.output[0], .events = POLLIN}, 1, 2) == 0) {
        BED_OK(&bed, cairn_tree_stop(bed.tree, &bed.error));
        cairn_tree_resume(bed.tree);
    }
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static void bad_arguments(void)
{
    bed_run_case("bad arguments");
}

static void processor_clocks(void)
{
    tree_bed bed;

    bed_run_case("times of children");

    bed_start(&bed, SUBJECT("processor clocks"));
    bed_cycle(&bed);
    bed_open_gate(&bed);
    bed_cycle(&bed);
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static void overruns(void)
{
    tree_bed bed;

    bed_start(&bed, SUBJECT("overruns"));
    bed_cycle(&bed);
    bed_open_gate(&bed);
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    CU_ASSERT(bed_is(&bed, bed_save(&bed), CAIRN_E_STATE, "timer_getoverrun"));
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static void own_signals(void)
{
    bed_run_case("own signals");
}

UNIT_MAIN("tree_calls", {"transfers", transfers}, {"under cuts", under_cuts}, {"bad arguments", bad_arguments},
          {"processor clocks", processor_clocks}, {"overruns", overruns}, {"own signals", own_signals})
