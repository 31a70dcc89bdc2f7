/* A guest (transparent/guest) does not change its host, and is in no image. */
#if CAIRN_HAVE_FABRIC
#define BED_MORE_FILES CAIRN_GUEST, CAIRN_PLUGIN, CAIRN_TOOLS "/cairn-fabric",
#else
#define BED_MORE_FILES CAIRN_GUEST, CAIRN_PLUGIN,
#endif

#include "foundation/os/time.h"
#include "support/tree_bed.h"

#include <stdatomic.h>

static void pass_gate(tree_bed *bed)
{
    bed_open_gate(bed);
    CU_ASSERT_FATAL(bed_await_gate(bed));
}

static size_t count_copies(void)
{
    size_t count = 0;

    CAIRN_DIR_EACH(entry, "files") {
        count++;
    }
    return count;
}

/* The program begins with a gate. Each of its rounds has one for a snapshot and one for a
 * restore. */
static void run_rounds(const char *name, int rounds)
{
    size_t first_bytes = 0;
    tree_bed bed;

    bed_start(&bed, SUBJECT(name));
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    BED_OK(&bed, bed_save(&bed));
    cairn_tree_resume(bed.tree);
    const size_t plain_bytes = bed.bytes;
    const size_t copies = count_copies();
    for (int i = 0; i < rounds; i++) {
        pass_gate(&bed);
        BED_OK(&bed, bed_save(&bed));
        cairn_tree_resume(bed.tree);
        pass_gate(&bed);
        BED_OK(&bed, bed_save(&bed));
        first_bytes = i == 2 ? bed.bytes : first_bytes;
        CU_ASSERT(bed.bytes < plain_bytes + (32 * CAIRN_PAGE_BYTES));
        CU_ASSERT(i < 2 || bed.bytes <= first_bytes + (4 * CAIRN_PAGE_BYTES));
        CU_ASSERT(copies > 0 && count_copies() == copies);
        bed.options.translates_ids = i >= 3;
        if (i == 1) {
            bed_change_kernel(&bed);
        }
        bed_restore(&bed);
    }
    bed_open_gate(&bed);
    CU_ASSERT(!bed_await_gate(&bed));
    CU_ASSERT_STRING_EQUAL(bed.text, "");
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static void no_image_has_the_guest(void)
{
    run_rounds("restores", 6);
}

static void libfabric_changes_nothing(void)
{
    if (CAIRN_HAVE_FABRIC) {
        run_rounds("fabric", 3);
    }
}

static void run_with_restore(const char *name)
{
    tree_bed bed;

    bed_start(&bed, SUBJECT(name));
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    CU_ASSERT_STRING_EQUAL(bed.text, "");
    BED_OK(&bed, bed_save(&bed));
    bed_restore(&bed);
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static void a_guest_ends_without_its_host(void)
{
    run_with_restore("endings");
}

static void a_child_has_no_guest(void)
{
    run_with_restore("fork");
}

static void what_the_program_has_replaced_is_saved(void)
{
    run_with_restore("replaced");
}

static void closed_descriptors_end_the_guest(void)
{
    run_with_restore("closed");
}

static void a_crash_ends_only_the_guest(void)
{
    run_with_restore("crash");
}

static void handlers_run_outside_the_guest(void)
{
    run_with_restore("signals");
}

static void the_journal_sees_no_call(void)
{
    run_with_restore("journal");
}

static void a_socket_of_the_program_is_refused(void)
{
    tree_bed bed;

    bed_start(&bed, SUBJECT("socket"));
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    CU_ASSERT(bed_is(&bed, bed_save(&bed), CAIRN_E_STATE, "descriptor 3 of image_subject"));
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static void a_cut_waits_for_the_end_of_a_call(void)
{
    tree_bed bed;

    bed_start(&bed, SUBJECT("cuts"));
    for (int restores = 0; restores < 3; restores++) {
        _Atomic unsigned long *steps = mmap(NULL, 4096, PROT_READ, MAP_SHARED, BED_EXTERNAL, 0);

        for (int i = 0; i < 5; i++) {
            cairn_tree_resume(bed.tree);
            while (*steps % 2 == 0) {
                cairn_sleep(0.001);
            }
            BED_OK(&bed, bed_save(&bed));
            CU_ASSERT(*steps % 2 == 0);
        }
        CU_ASSERT(munmap((void *)steps, 4096) == 0);
        bed_restore(&bed);
    }
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static void a_stop_waits_for_a_slow_start(void)
{
    tree_bed bed;

    bed_start(&bed, SUBJECT("slow"));
    while (access("starting", F_OK) != 0) {
        cairn_sleep(0.001);
    }
    CU_ASSERT(close(creat("stopping", 0600)) == 0);
    BED_OK(&bed, bed_save(&bed));
    bed_restore(&bed);
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

UNIT_MAIN("tree guest", {"no image has the guest", no_image_has_the_guest},
          {"libfabric changes nothing", libfabric_changes_nothing},
          {"a guest ends without its host", a_guest_ends_without_its_host},
          {"a child has no guest", a_child_has_no_guest},
          {"what the program has replaced is saved", what_the_program_has_replaced_is_saved},
          {"closed descriptors end the guest", closed_descriptors_end_the_guest},
          {"a crash ends only the guest", a_crash_ends_only_the_guest},
          {"handlers run outside the guest", handlers_run_outside_the_guest},
          {"the journal sees no call", the_journal_sees_no_call},
          {"a socket of the program is refused", a_socket_of_the_program_is_refused},
          {"a cut waits for the end of a call", a_cut_waits_for_the_end_of_a_call},
          {"a stop waits for a slow start", a_stop_waits_for_a_slow_start})
