/* What Cairn concludes from the types of BeeGFS and CephFS, and from the lines that the client of
 * BeeGFS 7.4 shows in /proc. */
#include "command/supervisor/output/neighbours.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/host/beegfs.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/host/mount.h"
#include "foundation/os/path.h"
#include "support/unit.h"

#include <stdlib.h>
#include <sys/vfs.h>

static uint32_t type; /* of every file system */

// NOLINTBEGIN(readability-inconsistent-declaration-parameter-name): glibc's names are reserved
int fstatfs(int fd, struct statfs *about)
{
    (void)fd;
    *about = (struct statfs){.f_type = type};
    return 0;
}

int statfs(const char *path, struct statfs *about)
{
    (void)path;
    return fstatfs(-1, about);
}
// NOLINTEND(readability-inconsistent-declaration-parameter-name)

/* Two real clients of either have overwritten each other's appends. */
static void appends_and_caches(void)
{
    type = CAIRN_FS_BEEGFS;
    CU_ASSERT(cairn_appenders_may_collide(0) && cairn_fs_cache_seconds(".") > 1);
    type = CAIRN_FS_CEPH;
    CU_ASSERT(cairn_appenders_may_collide(0) && cairn_fs_cache_seconds(".") == 0);
    type = CAIRN_FS_TMPFS;
    CU_ASSERT(!cairn_appenders_may_collide(0));
}

static void add_mount(const char *proc, const char *client, int has_global_locks)
{
    char directory[CAIRN_PATH_BYTES];
    char path[CAIRN_PATH_BYTES];
    char text[200];

    (void)snprintf(text, sizeof text,
                   "cfgFile = /etc/beegfs/beegfs-client.conf\ntuneUseGlobalFileLocks = %d\n"
                   "tuneUseGlobalAppendLocks = 0\n",
                   has_global_locks);
    CU_ASSERT(cairn_make_directories(cairn_path_join(directory, proc, client), NULL) == CAIRN_OK);
    CU_ASSERT(cairn_replace_file(cairn_path_join(path, directory, "config"), text, strlen(text), NULL) == CAIRN_OK);
}

static void reach_of_locks(void)
{
    char proc[] = "/tmp/cairn-beegfs-XXXXXX";

    CU_ASSERT_FATAL(mkdtemp(proc) != NULL);
    CU_ASSERT(!cairn_beegfs_has_local_locks(proc));
    add_mount(proc, "8C-6B3B6E71-a", 0);
    CU_ASSERT(cairn_beegfs_has_local_locks(proc));
    add_mount(proc, "9D-6B3B6E72-a", 1);
    CU_ASSERT(!cairn_beegfs_has_local_locks(proc));
    CU_ASSERT(cairn_remove_tree(proc, NULL) == CAIRN_OK);
    CU_ASSERT(!cairn_beegfs_has_local_locks(proc));
}

UNIT_MAIN("file systems", {"appends and caches", appends_and_caches}, {"the reach of locks", reach_of_locks})
