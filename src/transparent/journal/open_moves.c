/* BeeGFS moves an open file to another directory only if the file has ever had a second name. Cairn
 * opens the job's files to digest and to sync them, and the agent repeats a move that meets this
 * (image/agent/moves.c). For a program without an agent, the journal links the file for a moment. */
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

void jn_make_movable(const jn_request *request, const jn_location *from, const jn_location *to)
{
    const jn_disk *disk = &request->journal->disk;
    const jn_writer *writer = request->journal->writer;
    jn_name kept = writer->name;
    char directory[CAIRN_PATH_BYTES];
    char link[CAIRN_PATH_BYTES];

    if (!S_ISREG(from->state.mode) || from->state.links != 1 || from->state.device != disk->shared_device ||
        from->directory.inode == to->directory.inode || from->path == NULL || !may_be_on_beegfs(disk, from->path) ||
        cairn_proc_has_mapped(request->call->thread, CAIRN_AGENT_NAME)) {
        return;
    }
    kept.kind = "kept"; /* a link that a kill leaves there is pruned with the segment */
    (void)mkdir(jn_path(directory, writer->directory, kept), 0700);
    if (disk->files.link(disk->files.context, from->path, cairn_path_join(link, directory, "moving")) == 0) {
        (void)unlink(link);
    }
}
