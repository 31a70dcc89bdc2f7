/* Remembers the last few directories in which the program has changed names.
 *
 * For each such call the journal needs the directory's real path, its inode and the type of its
 * file system. Finding those takes most of the system calls of a change, and on a network file
 * system as many requests. But a program that creates out/1, out/2 and so on uses one directory
 * again and again. So the answers are kept in a small ring, where they are found by the text that
 * the program has used ("out"), or by the real path ("/data/out"). */
#include "foundation/base/array.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "transparent/journal/store/disk.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

static bool is_same_text(const char *stored, const char *text, size_t length)
{
    return stored != NULL && strncmp(stored, text, length) == 0 && stored[length] == '\0';
}

static bool is_same_node(const jn_state *a, const jn_state *b)
{
    return a->device == b->device && a->inode == b->inode;
}

/* The length of the path of the directory that holds `path`. The root keeps its slash. */
static size_t parent_length(const char *path)
{
    return jn_max((size_t)(strrchr(path, '/') - path), 1);
}

static void forget(jn_directory *directory)
{
    free(directory->text);
    free(directory->path);
    *directory = (jn_directory){0};
}

void jn_forget_directories(jn_disk *disk)
{
    disk->reached = NULL;
    for (size_t i = 0; i < CAIRN_COUNT_OF(disk->directories); i++) {
        forget(&disk->directories[i]);
    }
}

void jn_remember_directory(jn_disk *disk, const char *text, size_t length, const char *path, const jn_state *state,
                           int fd)
{
    jn_directory added = {.text = strndup(text, length), .path = strdup(path), .state = *state};
    const jn_directory *sibling = NULL; /* one on the same device, which spares a statfs */

    disk->reached = NULL;
    for (size_t i = 0; i < CAIRN_COUNT_OF(disk->directories); i++) {
        jn_directory *other = &disk->directories[i];

        if (other->path == NULL) {
            continue;
        }
        if (strcmp(other->path, path) == 0 && !is_same_node(&other->state, state)) {
            forget(other); /* another directory has its path now */
        } else if (other->state.device == state->device) {
            sibling = other;
        }
    }
    added.type = sibling != NULL ? sibling->type : cairn_fs_type(fd);
    if (added.text == NULL || added.path == NULL || added.type == 0) {
        forget(&added);
        return;
    }
    jn_directory *oldest = &disk->directories[disk->remembered++ % CAIRN_COUNT_OF(disk->directories)];

    forget(oldest);
    *oldest = added;
}

const jn_directory *jn_directory_called(const jn_disk *disk, const char *text, size_t length, const jn_state *state)
{
    for (size_t i = 1; i <= CAIRN_COUNT_OF(disk->directories); i++) { /* the newest first */
        const jn_directory *found = &disk->directories[(disk->remembered - i) % CAIRN_COUNT_OF(disk->directories)];

        if (is_same_text(found->text, text, length) && (state == NULL || is_same_node(&found->state, state))) {
            return found;
        }
    }
    return NULL;
}

const jn_directory *jn_directory_of(const jn_disk *disk, const char *path)
{
    const size_t length = parent_length(path);

    for (size_t i = 0; disk != NULL && i < CAIRN_COUNT_OF(disk->directories); i++) {
        if (is_same_text(disk->directories[i].path, path, length)) {
            return &disk->directories[i];
        }
    }
    return NULL;
}

cairn_fs_kind jn_kind_above(const jn_disk *disk, const char *path, uint64_t *device)
{
    const jn_directory *known = jn_directory_of(disk, path);

    if (known != NULL) {
        *device = known->state.device;
        return cairn_fs_kind_of(known->type);
    }
    char *parent = strndup(path, parent_length(path));
    int fd = parent == NULL ? -1 : jn_open(parent, O_PATH);
    const uint32_t type = cairn_fs_type(fd);
    struct stat about;

    *device = fd >= 0 && fstat(fd, &about) == 0 ? about.st_dev : 0;
    cairn_close(&fd);
    free(parent);
    return cairn_fs_kind_of(type);
}
