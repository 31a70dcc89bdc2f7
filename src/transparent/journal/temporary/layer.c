/* In a container, all files that are on no volume lie in its *layer*: the writable overlay on top
 * of the container's image. The next container begins with the image's files again. So whatever the
 * job writes into the layer, such as ~/.cache/x, is temporary, even if DIR is on a local disk.
 *
 * A resume in a new container may find the image's version of a saved file under its name. No fact
 * connects that file with the run, but replacing it loses nothing. This file recognises such nodes
 * by a change time that is older than the layer. It also marks the changes to the image that a
 * resume does not repeat (doubts.h): removals, and the modes of directories. */
#include "foundation/os/dir.h"
#include "foundation/os/file.h"
#include "transparent/journal/doubts.h"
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
    /* A single file may be mounted as a volume into a directory of the layer. */
    int fd = jn_open(path, O_PATH | O_NOFOLLOW);
    const bool is_volume = fd >= 0 && cairn_fs_type(fd) != CAIRN_FS_OVERLAY;

    cairn_close(&fd);
    return !is_volume;
}

/* Any change copies a file from the image into the layer and sets its ctime, which no program can
 * set back. */
bool jn_is_from_image(const cairn_journal *journal, const char *path)
{
    struct stat about;

    return jn_is_in_layer(journal, path) && lstat(path, &about) == 0 &&
           JN_NS(about.st_ctim) < journal->temporary.layer.born_ns;
}

static uint64_t key_of(const cairn_journal *journal, const char *path)
{
    return journal->disk.files.digest(path, strlen(path));
}

bool jn_remember_if_from_image(cairn_journal *journal, const char *path)
{
    if (!jn_is_from_image(journal, path)) {
        return false;
    }
    (void)jn_table_set(&journal->temporary.layer.from_image, key_of(journal, path), 0, 1);
    return true;
}

static bool has_entries(const char *directory)
{
    CAIRN_DIR_EACH(entry, directory) {
        return true;
    }
    return false;
}

static void warn(cairn_journal *journal, const char *change, const char *path)
{
    jn_layer *layer = &journal->temporary.layer;
    char text[600];

    if (layer->has_warned) {
        return;
    }
    (void)snprintf(text, sizeof text,
                   "the job %s %.300s, which is part of the container's image. A new container has the image's removed "
                   "files and the modes of its directories again, and the run is then not exact. Use a volume",
                   change, path);
    layer->has_warned = true;
    jn_mark_image(journal, path);
    journal->options.warn(journal->options.context, text);
}

/* An overlay neither removes nor renames a directory of the image that has entries. */
void jn_warn_of_removal(cairn_journal *journal, const char *path)
{
    const jn_layer *layer = &journal->temporary.layer;
    struct stat about;

    if (layer->device == 0 || jn_table_get(&layer->from_image, key_of(journal, path), 0) == 0) {
        return;
    }
    if (lstat(path, &about) == 0 && (!S_ISDIR(about.st_mode) || !has_entries(path))) {
        warn(journal, "removes or moves", path);
    }
}

void jn_warn_of_directory_mode(cairn_journal *journal, const char *path)
{
    if (journal->options.saves_temporary && jn_is_from_image(journal, path)) {
        warn(journal, "changes the mode of", path);
    }
}
