/* A container shows the host's files under other paths. The two tables of mounts suggest which path
 * a file has for this process, and the file's inode confirms it. */
#include "transparent/journal/intercept/mounts.h"

#include "foundation/base/array.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"
#include "transparent/journal/core/sets.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

typedef struct mount {
    const char *device; /* "MAJOR:MINOR" */
    const char *root;   /* the path within the file system */
    const char *point;
} mount;

typedef struct table {
    char *text;
    mount *items;
    size_t count, capacity;
} table;

/* The kernel writes a space, a tab, a newline and a backslash as three octal digits. */
static const char *unescape(char *text)
{
    char *to = text;

    for (const char *from = text; *from != '\0'; to++) {
        const bool is_escape = from[0] == '\\' && strspn(from + 1, "01234567") >= 3;

        *to = (char)(is_escape ? ((from[1] - '0') * 64) + ((from[2] - '0') * 8) + (from[3] - '0') : *from);
        from += is_escape ? 4 : 1;
    }
    *to = '\0';
    return text;
}

/* Free the table after a failure too. */
static bool read_table(pid_t thread, table *mounts)
{
    char *lines = mounts->text = cairn_proc_read(thread, "mountinfo", NULL);

    for (char *line; (line = strsep(&lines, "\n")) != NULL;) {
        char *fields[5];

        for (size_t i = 0; i < CAIRN_COUNT_OF(fields); i++) {
            fields[i] = strsep(&line, " ");
        }
        if (fields[4] == NULL) {
            continue;
        }
        if (!CAIRN_RESERVE(mounts->items, mounts->capacity, mounts->count + 1)) {
            return false;
        }
        mounts->items[mounts->count++] = (mount){fields[2], unescape(fields[3]), unescape(fields[4])};
    }
    return mounts->count > 0;
}

/* Replaces the directory `from` at the beginning of a path by `to`. Returns false if the path does
 * not lie in `from`. */
static bool rebase(char result[static CAIRN_PATH_BYTES], const char *path, const char *from, const char *to)
{
    const size_t length = strcmp(from, "/") == 0 ? 0 : strlen(from);

    if (strncmp(path, from, length) != 0 || (path[length] != '/' && path[length] != '\0')) {
        return false;
    }
    const char *const rest = strcmp(path + length, "/") == 0 ? "" : path + length;

    return cairn_path_format(result, NULL, "%s%s", strcmp(to, "/") == 0 && rest[0] != '\0' ? "" : to, rest) == CAIRN_OK;
}

/* `inner` is the node's path within the file system on `device`. */
static bool find_own_path(const jn_files *files, const table *own, const char *device, const char *inner,
                          jn_place *place)
{
    char path[CAIRN_PATH_BYTES];

    for (const mount *m = own->items; m < own->items + own->count; m++) {
        jn_state named = {0};

        if (strcmp(m->device, device) == 0 && rebase(path, inner, m->root, m->point) &&
            files->look(files->context, path, false, &named) == 0 && named.mode != 0 &&
            named.device == place->state.device && named.inode == place->state.inode) {
            place->path = jn_copy(path);
            return place->path != NULL;
        }
    }
    return false;
}

/* A caller's table has paths from its root directory, which chroot may have moved. */
static bool translate(const jn_files *files, const table *own, pid_t thread, const char *shown, jn_place *place)
{
    char link[CAIRN_PATH_BYTES];
    char root[CAIRN_PATH_BYTES] = "";
    char path[CAIRN_PATH_BYTES];
    char inner[CAIRN_PATH_BYTES];
    table other = {0};
    bool is_found = false;

    if (readlink(cairn_proc_path(link, thread, "root"), root, sizeof root - 1) <= 0 ||
        !rebase(path, shown, root, "/")) {
        return false;
    }
    (void)read_table(thread, &other);
    for (size_t i = other.count; i-- > 0 && !is_found;) {
        const mount *const m = &other.items[i];

        is_found = rebase(inner, path, m->point, m->root) && find_own_path(files, own, m->device, inner, place);
    }
    free(other.items);
    free(other.text);
    return is_found;
}

static bool has_device(const table *mounts, const char *link)
{
    char device[32];
    struct stat about;
    bool is_found = false;

    if (stat(link, &about) != 0) {
        return true;
    }
    (void)snprintf(device, sizeof device, "%u:%u", major(about.st_dev), minor(about.st_dev));
    for (size_t i = 0; i < mounts->count && !is_found; i++) {
        is_found = strcmp(mounts->items[i].device, device) == 0;
    }
    return is_found;
}

/* Whether no change of the node can outlast the caller's mount namespace. */
static bool is_transient(const table *own, const char *link)
{
    const uint32_t type = cairn_fs_type_at(link);
    struct statvfs about;

    if (cairn_fs_kind_of(type) == CAIRN_FS_VIRTUAL) {
        return true;
    }
    if (statvfs(link, &about) == 0 && (about.f_flag & ST_RDONLY) != 0) {
        return true;
    }
    return type == CAIRN_FS_TMPFS && !has_device(own, link);
}

void jn_find_across_mounts(const jn_files *files, pid_t thread, const char *link, jn_place *place)
{
    char shown[CAIRN_PATH_BYTES] = "";
    table own = {0};

    if (read_table(getpid(), &own) && readlink(link, shown, sizeof shown - 1) > 0 &&
        !translate(files, &own, thread, shown, place) && is_transient(&own, link)) {
        place->state.links = 0;
    }
    free(own.items);
    free(own.text);
}
