/* What the kernel keeps for a process or a thread comes back, or is refused by name. Also threads
 * that the C library starts itself. */
#include "support/tree_bed.h"

static void threads_of_the_library(void)
{
    tree_bed bed;

    bed_run_case("asynchronous_read");
    bed_run_case("look_up");
    bed_run_case("thread_timers");
    bed_run_case("set_group");

    bed_start(&bed, SUBJECT("queue_notification"));
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    BED_OK(&bed, cairn_tree_stop(bed.tree, &bed.error));
    cairn_tree_resume(bed.tree);
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static void settings_come_back(void)
{
    tree_bed bed;

    bed_run_case("changed_settings");
    bed_run_case("death_signal");
    bed_run_case("protection_keys");

    bed_start_with(&bed, SUBJECT("own_rseq"), "GLIBC_TUNABLES=glibc.pthread.rseq=0", false);
    bed_cycle(&bed);
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static void the_next_launch_has_its_own_settings(void)
{
    tree_bed bed;

    bed_start(&bed, SUBJECT("inherited_settings"));
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    BED_OK(&bed, bed_save(&bed));
    CU_ASSERT(prctl(PR_SET_TIMERSLACK, 7777L) == 0);
    bed_restore(&bed);
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static void children_without_fork(void)
{
    bed_run_case("children_without_fork");
}

static void bad_pointers(void)
{
    bed_run_case("bad_pointers");
}

/* The program ends before its gate if it cannot do that here. */
static void check_refusal(const char *name, const char *text, bool is_restored)
{
    tree_bed bed;

    bed_start(&bed, SUBJECT(name));
    if (is_restored) {
        bed_cycle(&bed);
        bed_open_gate(&bed);
    }
    if (bed_await_gate(&bed)) {
        CU_ASSERT(bed_is(&bed, bed_save(&bed), CAIRN_E_STATE, text));
        CU_ASSERT_EQUAL(bed_finish(&bed), 0);
    } else {
        (void)printf("(no %s here) ", name);
        bed_free(&bed);
    }
}

static void refusals(void)
{
    check_refusal("filter", "seccomp filter", false);
    check_refusal("landlock", "Landlock", false);
    check_refusal("late_landlock", "Landlock", true);
    check_refusal("descriptor_table", "modify_ldt", false);
}

UNIT_MAIN("tree kernel", {"threads of the library", threads_of_the_library}, {"settings come back", settings_come_back},
          {"the next launch has its own settings", the_next_launch_has_its_own_settings},
          {"children without fork", children_without_fork}, {"bad pointers", bad_pointers}, {"refusals", refusals})
