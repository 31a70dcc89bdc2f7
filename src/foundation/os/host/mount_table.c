#include "foundation/os/host/mount_table.h"

#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/path.h"
#include "foundation/os/proc.h"

#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FIELD_DEVICE = 2, FIELD_ROOT, FIELD_POINT, FIELD_OPTIONS, FIELD_COUNT };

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

/* An overlay shows only the path of its upper layer. This one is that of Apptainer's
 * --writable-tmpfs. */
static bool is_in_memory(const char *type, const char *options)
{
    if (strcmp(type, "overlay") == 0) {
        return options != NULL && strstr(options, "/mnt/session/tmpfs/upper,workdir=") != NULL;
    }
    return strcmp(type, "tmpfs") == 0 || strcmp(type, "ramfs") == 0;
}

/* After a hyphen, a line has the type, the source and the options of the file system. */
static bool parse_line(char *line, cairn_mount *mount)
{
    char *rest = strstr(line, " - ");
    char *fields[FIELD_COUNT];

    for (size_t i = 0; i < FIELD_COUNT; i++) {
        fields[i] = strsep(&line, " ");
    }
    if (rest == NULL || fields[FIELD_OPTIONS] == NULL) {
        return false;
    }
    rest += strlen(" - ");
    const char *const type = strsep(&rest, " ");

    (void)strsep(&rest, " ");
    *mount = (cairn_mount){.device = fields[FIELD_DEVICE],
                           .root = unescape(fields[FIELD_ROOT]),
                           .point = unescape(fields[FIELD_POINT]),
                           .type = type,
                           .is_in_memory = is_in_memory(type, rest),
                           .is_writable = cairn_starts_with(fields[FIELD_OPTIONS], "rw") && rest != NULL &&
                                          cairn_starts_with(rest, "rw")};
    return true;
}

bool cairn_mount_table_read(pid_t process, cairn_mount_table *table)
{
    char *lines = table->text = cairn_proc_read(process, "mountinfo", NULL);

    for (char *line; (line = strsep(&lines, "\n")) != NULL;) {
        if (!CAIRN_RESERVE(table->items, table->capacity, table->count + 1)) {
            return false;
        }
        table->count += parse_line(line, &table->items[table->count]);
    }
    return table->count > 0;
}

void cairn_mount_table_free(cairn_mount_table *table)
{
    free(table->items);
    free(table->text);
    *table = (cairn_mount_table){0};
}

const cairn_mount *cairn_mount_table_find(const cairn_mount_table *table, const char *device)
{
    for (size_t i = 0; i < table->count; i++) {
        if (strcmp(table->items[i].device, device) == 0) {
            return &table->items[i];
        }
    }
    return NULL;
}

bool cairn_mount_table_has_device(const cairn_mount_table *table, const char *device)
{
    return cairn_mount_table_find(table, device) != NULL;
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

static bool leads_to(const char *path, const struct stat *wanted)
{
    struct stat found;

    return lstat(path, &found) == 0 && found.st_dev == wanted->st_dev && found.st_ino == wanted->st_ino;
}

/* `path` is the file's path within the file system on `device`. */
static bool find_own_path(const cairn_mount_table *own, const char *device, const char *path, const struct stat *wanted,
                          char outside[static CAIRN_PATH_BYTES])
{
    for (size_t i = 0; i < own->count; i++) {
        const cairn_mount *const mount = &own->items[i];

        if (strcmp(mount->device, device) == 0 && rebase(outside, path, mount->root, mount->point) &&
            leads_to(outside, wanted)) {
            return true;
        }
    }
    return false;
}

/* The two tables suggest paths, and the file's inode confirms one. */
bool cairn_mount_find_outside(pid_t process, const char *inside, char outside[static CAIRN_PATH_BYTES])
{
    char path[CAIRN_PATH_BYTES];
    cairn_mount_table own = {0};
    cairn_mount_table other = {0};
    struct stat wanted;
    bool is_found = false;

    if (lstat(cairn_proc_path(path, process, "root%s", inside), &wanted) != 0) {
        return false;
    }
    if (leads_to(inside, &wanted)) {
        return cairn_path_format(outside, NULL, "%s", inside) == CAIRN_OK;
    }
    (void)cairn_mount_table_read(getpid(), &own);
    (void)cairn_mount_table_read(process, &other);
    for (size_t i = other.count; i-- > 0 && !is_found;) {
        const cairn_mount *const mount = &other.items[i];

        is_found = rebase(path, inside, mount->point, mount->root) &&
                   find_own_path(&own, mount->device, path, &wanted, outside);
    }
    cairn_mount_table_free(&own);
    cairn_mount_table_free(&other);
    return is_found;
}
