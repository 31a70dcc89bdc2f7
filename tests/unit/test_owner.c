/* The owner of a run, on a file system that maps users. With another id for file access, root gets
 * the files and the refusals that it would get from NFS with root_squash. */
#include "foundation/os/durable.h"
#include "foundation/rundir/claim/author.h"
#include "foundation/rundir/claim/owner.h"
#include "foundation/rundir/paths.h"
#include "support/unit.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/stat.h>
#include <unistd.h>

#define SQUASHED  12345
#define COLLEAGUE 12346

static void follows_the_file_systems_ids(void)
{
    char dir[] = "/tmp/cairn-owner-XXXXXX";
    char record[CAIRN_PATH_BYTES];
    struct stat file;
    cairn_error error;

    CU_ASSERT_PTR_NOT_NULL_FATAL(mkdtemp(dir));
    (void)cairn_rundir_path(record, dir, RUNDIR_RECORD, NULL);
    CU_ASSERT(chmod(dir, 0777) == 0 && cairn_replace_file(record, "", 0, NULL) == CAIRN_OK);
    CU_ASSERT_EQUAL(cairn_rundir_check_owner(dir, NULL), CAIRN_OK);
    if (chown(record, SQUASHED, SQUASHED) != 0) {
        (void)puts("SKIPPED: owner: only root can act as another user");
    } else {
        CU_ASSERT_EQUAL(cairn_rundir_check_owner(dir, &error), CAIRN_E_ACCESS);
        CU_ASSERT_PTR_NOT_NULL(strstr(error.text, "holds a run of the user"));
        CU_ASSERT_EQUAL(stat(record, &file), 0);
        (void)setfsuid(SQUASHED);
        CU_ASSERT_EQUAL(cairn_author_check(record, &file, NULL), CAIRN_OK);
        CU_ASSERT_EQUAL(cairn_rundir_check_owner(dir, NULL), CAIRN_OK);
        (void)setfsuid(COLLEAGUE);
        CU_ASSERT_EQUAL(cairn_author_check(record, &file, NULL), CAIRN_E_ACCESS);
        CU_ASSERT_EQUAL(cairn_rundir_check_owner(dir, NULL), CAIRN_E_ACCESS);
        (void)setfsuid(0);
    }
    CU_ASSERT(unlink(record) == 0 && rmdir(dir) == 0); /* nothing else is left */
}

UNIT_MAIN("owner", {"follows the file system's ids", follows_the_file_systems_ids})
