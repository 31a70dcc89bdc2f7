/* A container's layer: the overlay at the root, which has all that is on no volume. The next
 * container begins with the files of the image again. */
#include "foundation/os/file.h"
#include "transparent/journal/state.h"

#include <fcntl.h>
#include <stdio.h>

void jn_find_layer(cairn_journal *journal)
{
    struct stat root;

    if (cairn_fs_type_at("/") == CAIRN_FS_OVERLAY && stat("/", &root) == 0 &&
        root.st_dev != journal->disk.shared_device) {
        journal->temporary.layer = (jn_layer){.device = root.st_dev, .born_ns = cairn_directory_id_of("/").born_ns};
    }
}

bool jn_is_in_layer(const cairn_journal *journal, const char *path)
{
    const jn_layer *layer = &journal->temporary.layer;
    uint64_t device = 0;

    if (layer->device == 0 || path[0] != '/') {
        return false;
    }
    if (jn_kind_above(&journal->disk, path, &device) != CAIRN_FS_LOCAL || device != layer->device) {
        return false;
    }
    int fd = jn_open(path, O_PATH | O_NOFOLLOW);
    const bool is_volume = fd >= 0 && cairn_fs_type(fd) != CAIRN_FS_OVERLAY;

    cairn_close(&fd);
    return !is_volume;
}

/* Any change copies a file into the layer, and no program can set the time of a change back. */
bool jn_is_from_image(const cairn_journal *journal, const char *path)
{
    struct stat about;

    return jn_is_in_layer(journal, path) && lstat(path, &about) == 0 &&
           JN_NS(about.st_ctim) < journal->temporary.layer.born_ns;
}

void jn_warn_of_removal(cairn_journal *journal, const char *path)
{
    jn_layer *layer = &journal->temporary.layer;
    char text[600];
    struct stat about;

    if (layer->has_warned || !jn_is_from_image(journal, path) || lstat(path, &about) != 0 || S_ISDIR(about.st_mode)) {
        return;
    }
    (void)snprintf(text, sizeof text,
                   "the job removes or moves %.300s, which is part of the container's image. A new container has such "
                   "files again, so keep them on a volume if the job relies on their absence",
                   path);
    layer->has_warned = true;
    journal->options.warn(journal->options.context, text);
}
