/* --undo-files is a module of the rank, because a build may be without this wing. */
#include "foundation/rundir/config.h"
#include "rank/runtime/modules.h"
#include "transparent/undo_files/files.h"

static void joined(cairn_process *p)
{
    if (cairn_config_is_set(CONFIG_UNDO_FILES)) {
        cairn_undo_files_join(p);
    }
}

const cairn_rank_module cairn_rank_module_undo_files = {.joined = joined};
