/* The agent's handlers have stacks of their own, which the program cannot notice. */
#include "support/tree_bed.h"

/* At each gate a snapshot, and a restore from a second one. */
static void run(const char *name, int gates, bool has_signal_filter)
{
    tree_bed bed;

    bed_start_with(&bed, SUBJECT(name), NULL, has_signal_filter);
    for (int i = 0; i < gates; i++) {
        if (i > 0) {
            bed_open_gate(&bed);
        }
        CU_ASSERT_FATAL(bed_await_gate(&bed));
        BED_OK(&bed, bed_save(&bed));
        cairn_tree_resume(bed.tree);
        BED_OK(&bed, bed_save(&bed));
        bed_restore(&bed);
    }
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static void memory_is_untouched(void)
{
    run("untouched", 5, false);
}

static void the_signal_filter_touches_nothing(void)
{
    tree_bed bed;

    bed_start_with(&bed, SUBJECT("signal_filter"), NULL, true);
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    const pid_t program = cairn_tree_pid(bed.tree);
    const pid_t sender = cairn_fork(0);
    if (sender == 0) {
        _exit(kill(program, SIGTERM) | kill(program, SIGUSR1));
    }
    CU_ASSERT_EQUAL(cairn_child_wait(sender), 0);
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static void handlers_have_their_stacks(void)
{
    run("handlers", 2, false);
    run("handlers", 2, true);
}

static void stacks_do_not_leak(void)
{
    run("no leak", 1, false);
}

UNIT_MAIN("tree stacks", {"memory is untouched", memory_is_untouched},
          {"the signal filter touches nothing", the_signal_filter_touches_nothing},
          {"handlers have their stacks", handlers_have_their_stacks}, {"stacks do not leak", stacks_do_not_leak})
