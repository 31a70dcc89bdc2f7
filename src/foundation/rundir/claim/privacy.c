#include "foundation/rundir/claim/privacy.h"

#include "foundation/base/modes.h"
#include "foundation/os/dir.h"
#include "foundation/rundir/claim/contents.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"

#include <sys/stat.h>

/* A permission to write stays, since it is the evidence for author.h. */
#define READ_BY_OTHERS (S_IRGRP | S_IXGRP | S_IROTH | S_IXOTH)

static bool is_shared(const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    struct stat record;

    return cairn_rundir_path(path, dir, RUNDIR_RECORD, NULL) == CAIRN_OK && stat(path, &record) == 0 &&
           (record.st_mode & READ_BY_OTHERS) != 0;
}

void cairn_privacy_choose(bool is_asked)
{
    cairn_modes_share(is_asked || cairn_config_flag(CONFIG_SHARE));
}

void cairn_privacy_follow(const char *dir)
{
    cairn_modes_share(is_shared(dir));
}

/* DIR itself may be the user's working directory, so it keeps its mode. A volume that imposes its
 * modes refuses the change. */
void cairn_privacy_close(const char *dir)
{
    char path[CAIRN_PATH_BYTES];
    struct stat about;

    if (cairn_modes_are_shared() || !is_shared(dir)) {
        return;
    }
    CAIRN_DIR_EACH(entry, dir) {
        if (cairn_rundir_owns(dir, cairn_path_join(path, dir, entry.name)) && lstat(path, &about) == 0 &&
            !S_ISLNK(about.st_mode)) {
            (void)chmod(path, about.st_mode & ALLPERMS & ~(mode_t)READ_BY_OTHERS);
        }
    }
}
