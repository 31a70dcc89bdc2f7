/* Adds the containers of a tree to the section TREE (format.h). */
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "transparent/image/capture/parts.h"
#include "transparent/image/container/holder.h"
#include "transparent/image/container/paths.h"
#include "transparent/image/container/usage.h"
#include "transparent/image/host/files.h"

#include <sys/file.h>

void cairn_capture_find_holders(cairn_tree *tree)
{
    const pid_t around = cairn_container_holder(tree->parent);

    for (size_t i = 0; i < tree->process_count; i++) {
        cairn_tree_process *const member = &tree->processes[i];
        const pid_t holder = member->is_zombie ? 0 : cairn_container_holder(member->live);

        member->holder = holder != around ? holder : 0;
    }
}

static bool is_first_in_container(const cairn_tree *tree, size_t index)
{
    for (size_t i = 0; i < index; i++) {
        if (tree->processes[i].holder == tree->processes[index].holder) {
            return false;
        }
    }
    return tree->processes[index].holder != 0;
}

/* The command may end before its mapped files are copied. The holder waits for this lock, so the
 * image stays mounted until then. */
static bool keep_mounted(const cairn_image_capture *capture, pid_t holder)
{
    char path[CAIRN_PATH_BYTES];
    const int fd = open(cairn_proc_path(path, holder, "ns/mnt"), O_RDONLY | O_CLOEXEC);

    return cairn_mapped_files_adopt(capture->files, fd) && cairn_flock(fd, LOCK_SH | LOCK_NB);
}

static cairn_status add_container(cairn_image_capture *capture, const cairn_tree_process *member)
{
    cairn_pack *const section = &capture->sections[CAIRN_SECTION_TREE];
    char path[CAIRN_PATH_BYTES];
    char *recipe = NULL;
    size_t bytes = 0;

    if (!keep_mounted(capture, member->holder) ||
        cairn_file_read(cairn_proc_path(path, member->holder, "fd/%d", CAIRN_HOLDER_RECIPE), SIZE_MAX / 2, &recipe,
                        &bytes, NULL) != CAIRN_OK) {
        return cairn_tree_fail(capture->error, CAIRN_E_AGAIN, member->pid, "is in a container that cannot be examined");
    }
    cairn_pack_u32(section, (uint32_t)member->holder);
    cairn_pack_text(section, recipe, bytes);
    free(recipe);
    return CAIRN_OK;
}

cairn_status cairn_capture_check_containers(const cairn_tree *tree, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];

    for (size_t i = 0; i < tree->process_count; i++) {
        if (is_first_in_container(tree, i) && cairn_container_find_own_files(tree->processes[i].holder, path)) {
            return cairn_tree_fail(
                error, CAIRN_E_STATE, tree->processes[i].pid,
                "is in a container with files of its own in %s, which a restore cannot make again; bind "
                "a directory of the host there",
                strcmp(path, "/") == 0 ? "its writable overlay or its /tmp" : path);
        }
    }
    return CAIRN_OK;
}

cairn_status cairn_capture_containers(cairn_image_capture *capture)
{
    const cairn_tree *const tree = capture->tree;
    cairn_status status = CAIRN_OK;
    bool has_any = false;

    for (size_t i = 0; i < tree->process_count; i++) {
        has_any = has_any || tree->processes[i].holder != 0;
    }
    for (size_t i = 0; has_any && i < tree->process_count; i++) {
        cairn_pack_u32(&capture->sections[CAIRN_SECTION_TREE], (uint32_t)tree->processes[i].holder);
    }
    for (size_t i = 0; has_any && status == CAIRN_OK && i < tree->process_count; i++) {
        status = is_first_in_container(tree, i) ? add_container(capture, &tree->processes[i]) : CAIRN_OK;
    }
    return status;
}
