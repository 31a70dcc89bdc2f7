/* Goal: a stored original can be read, and a damaged one never names a file to be replaced.
 * Method: the sample of its format, and variants of it. */
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/rundir/originals.h"
#include "released/original.h"
#include "support/unit.h"

#include <stdlib.h>
#include <string.h>

static cairn_status read_sample(const char *about, size_t bytes, bool has_data, cairn_original *original)
{
    char top[] = "/tmp/cairn-original-XXXXXX";
    char dir[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];

    CU_ASSERT(mkdtemp(top) != NULL && mkdir(cairn_path_join(dir, top, ORIGINAL_NAME), 0700) == 0);
    CU_ASSERT(cairn_replace_file(cairn_path_join(path, dir, "about"), about, bytes, NULL) == CAIRN_OK);
    CU_ASSERT(!has_data || cairn_replace_file(cairn_path_join(path, dir, "data"), "", 0, NULL) == CAIRN_OK);
    const cairn_status status = cairn_original_read(dir, original, NULL);

    (void)cairn_remove_tree(top, NULL);
    return status;
}

static void sample(void)
{
    static const char newer[] = "cairn-original 2 ";
    const size_t bytes = strlen(ORIGINAL_ABOUT);
    cairn_original original;

    CU_ASSERT(read_sample(ORIGINAL_ABOUT, bytes, true, &original) == CAIRN_OK &&
              strcmp(original.path, "/case/result") == 0);
    CU_ASSERT(original.mode == (S_IFREG | 0644) && original.inode == 4711 && original.modified.tv_nsec == 5);
    free(original.path);
    CU_ASSERT(read_sample(ORIGINAL_ABOUT, bytes - 1, true, &original) == CAIRN_E_CORRUPT);
    CU_ASSERT(read_sample(ORIGINAL_ABOUT, bytes, false, &original) == CAIRN_E_CORRUPT);
    CU_ASSERT(read_sample("", 0, true, &original) == CAIRN_E_CORRUPT);
    CU_ASSERT(read_sample("", 0, false, &original) == CAIRN_E_NOT_FOUND);
    CU_ASSERT(read_sample(newer, strlen(newer), true, &original) == CAIRN_E_VERSION);
}

UNIT_MAIN("originals", {"the sample", sample})
