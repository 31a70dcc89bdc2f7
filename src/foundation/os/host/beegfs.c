#include "foundation/os/host/beegfs.h"

#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"

#include <string.h>

#define CONFIG_BYTES 8192

bool cairn_beegfs_has_local_locks(const char *proc)
{
    char path[CAIRN_PATH_BYTES];
    char config[CONFIG_BYTES];
    unsigned mounts = 0;
    unsigned local = 0;

    CAIRN_DIR_EACH(mount, proc) {
        mounts++;
        local += cairn_path_format(path, NULL, "%s/%s/config", proc, mount.name) == CAIRN_OK &&
                 cairn_file_read_start(path, config, sizeof config) >= 0 &&
                 strstr(config, "\ntuneUseGlobalFileLocks = 0\n") != NULL;
    }
    return mounts > 0 && local == mounts;
}
