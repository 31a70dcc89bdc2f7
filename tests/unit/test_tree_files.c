/* Mappings of deleted files, and the positions of directories, survive a restore
 * (trees/files.c). */
#include "support/tree_bed.h"

#include <linux/magic.h>
#include <sys/vfs.h>

static void deleted(void)
{
    bed_run_case("deleted");
}

static void directory(void)
{
    struct statfs about;
    tree_bed bed;

    bed_start(&bed, SUBJECT("directory"));
    CU_ASSERT_FATAL(statfs(".", &about) == 0);
    if (about.f_type == TMPFS_MAGIC) {
        CU_ASSERT_FATAL(bed_await_gate(&bed));
        CU_ASSERT(bed_is(&bed, bed_save(&bed), CAIRN_E_AGAIN, "has read a part of the directory"));
    } else {
        bed_cycle(&bed);
    }
    CU_ASSERT_EQUAL(bed_finish(&bed), 0);
}

UNIT_MAIN("files of a tree", {"a deleted file", deleted}, {"a directory", directory})
