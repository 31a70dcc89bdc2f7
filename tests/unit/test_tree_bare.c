/* Processes without a shared C library (transparent/image/bare/bare.h). */
#define BED_MORE_FILES CAIRN_TOOLS "/" CAIRN_BARE_NAME,

#include "transparent/image/bare/owner.h"

#include "foundation/os/host/features.h"
#include "foundation/os/proc.h"
#include "foundation/os/time.h"
#include "support/tree_bed.h"

/* Returns false if this host saves no such process. */
static bool start(tree_bed *bed, const char *name)
{
    if (!CAIRN_BARE_IS_PORTED) {
        puts("SKIPPED: tree_bare: the bare agent exists only for x86-64");
        return false;
    }
    bed_prepare();
    if (cairn_bare_lacks_namespaces(false) != NULL || !cairn_feature_exists(CAIRN_FEATURE_PTRACE)) {
        puts("SKIPPED: tree_bare: this host lacks namespaces or ptrace");
        return false;
    }
    bed_start(bed, CAIRN_ARGV("./image_subject"));
    CU_ASSERT_FATAL(write(bed->input[1], name, 1) == 1);
    return true;
}

static void await_state(const tree_bed *bed, char state)
{
    const pid_t pid = cairn_tree_pid(bed->tree);

    for (cairn_proc_stat stat; cairn_proc_read_stat(pid, pid, &stat) == CAIRN_OK && stat.state != state;) {
        cairn_sleep(0.001);
    }
}

static void restores(void)
{
    tree_bed bed;

    if (start(&bed, "gate")) {
        bed_cycle(&bed);
        CU_ASSERT_STRING_EQUAL(bed.warnings, "");
        CU_ASSERT_EQUAL(bed_finish(&bed), 0);
    }
}

static void a_signal_during_a_stop(void)
{
    tree_bed bed;

    if (!start(&bed, "wait")) {
        return;
    }
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    await_state(&bed, 'S');
    BED_OK(&bed, bed_save(&bed));
    bed_restore(&bed);
    BED_OK(&bed, bed_save(&bed));
    cairn_tree_signal(bed.tree, SIGUSR1);
    cairn_tree_resume(bed.tree);
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static void a_suspended_process(void)
{
    tree_bed bed;

    if (!start(&bed, "gate")) {
        return;
    }
    CU_ASSERT_FATAL(bed_await_gate(&bed));
    cairn_tree_signal(bed.tree, SIGSTOP);
    await_state(&bed, 'T');
    CU_ASSERT(bed_is(&bed, bed_save(&bed), CAIRN_E_AGAIN, "is suspended"));
    await_state(&bed, 'T');
    cairn_tree_signal(bed.tree, SIGCONT);
    BED_OK(&bed, bed_save(&bed));
    bed_restore(&bed);
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

static void stops_during_execs(void)
{
    tree_bed bed;

    if (!start(&bed, "exec")) {
        return;
    }
    for (int i = 0; i < 40; i++) {
        CU_ASSERT_FATAL(write(bed.input[1], "eeeeeeee", 8) == 8);
        BED_OK(&bed, cairn_tree_stop(bed.tree, &bed.error));
        cairn_tree_resume(bed.tree);
    }
    CU_ASSERT_FATAL(write(bed.input[1], "g", 1) == 1 && bed_await_gate(&bed));
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

UNIT_MAIN("bare processes", {"restores", restores}, {"a signal during a stop", a_signal_during_a_stop},
          {"a suspended process", a_suspended_process}, {"stops during execs", stops_during_execs})
