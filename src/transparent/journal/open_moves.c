/* Keeps a rename on BeeGFS from failing because of Cairn. BeeGFS moves an open file to another
 * directory only if the file has ever had a second name. Cairn opens the job's files to digest and
 * to sync them, so `mv out results/` could fail although the program has closed `out`.
 *
 * The agent repeats a move that fails in this way (image/agent/moves.c). For a program without an
 * agent, the journal gives the file a second name before the move, and removes that name at
 * once. */
#include "transparent/journal/open_moves.h"

#include "foundation/os/host/beegfs.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"
#include "transparent/image/control.h"

#include <unistd.h>

/* FUSE may be a layer over BeeGFS. */
static bool may_be_on_beegfs(const jn_disk *disk, const char *path)
{
    const jn_directory *parent = jn_directory_of(disk, path);
    const uint32_t type = parent != NULL ? parent->type : cairn_fs_type_at(path);

    return type == CAIRN_FS_BEEGFS || type == CAIRN_FS_FUSE;
}

/* Whether a regular file with one name moves to another directory. It must be on the journal's own
 * file system (`shared_device`), since the journal can link no other. */
static bool is_at_risk(const jn_disk *disk, const jn_location *from, const jn_location *to)
{
    const bool has_one_name = S_ISREG(from->state.mode) && from->state.links == 1 && from->path != NULL;
    const bool changes_directory = from->directory.inode != to->directory.inode;

    return has_one_name && changes_directory && from->state.device == disk->shared_device;
}

void jn_make_movable(const jn_request *request, const jn_location *from, const jn_location *to)
{
    const jn_disk *disk = &request->journal->disk;
    const jn_writer *writer = request->journal->writer;
    jn_name kept = writer->name;
    char directory[CAIRN_PATH_BYTES];
    char link[CAIRN_PATH_BYTES];

    if (!is_at_risk(disk, from, to) || !may_be_on_beegfs(disk, from->path) ||
        cairn_proc_has_mapped(request->call->thread, CAIRN_AGENT_NAME)) {
        return;
    }
    kept.kind = "kept"; /* a link that a kill leaves there is pruned with the segment */
    (void)mkdir(jn_path(directory, writer->directory, kept), 0700);
    if (disk->files.link(disk->files.context, from->path, cairn_path_join(link, directory, "moving")) == 0) {
        (void)unlink(link);
    }
}
