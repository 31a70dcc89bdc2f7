#include "foundation/os/memory/group.h"

#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"

#include <stdlib.h>
#include <string.h>

#define TABLE_BYTES_MAX ((size_t)64 << 20)

static bool find_counter(const char *at, const char *name, uint64_t *number)
{
    while (name != NULL && at != NULL && !(cairn_take_text(&at, name) && (cairn_take_text(&at, ":") || *at == ' '))) {
        at = strchr(at, '\n');
        at = at == NULL ? NULL : at + 1;
    }
    return cairn_take_spaces(&at) && cairn_take_u64(&at, number);
}

uint64_t cairn_counter_in(const char *text, const char *name)
{
    uint64_t number = 0;

    return find_counter(text, name, &number) ? number : 0;
}

bool cairn_counter_read(const char *directory, const char *file, const char *name, uint64_t *number)
{
    char path[CAIRN_PATH_BYTES];
    char text[CAIRN_COUNTERS_BYTES];

    (void)cairn_file_read_start(cairn_path_join(path, directory, file), text, sizeof text);
    return find_counter(text, name, number);
}

static char *read_table(const char *root, const char *file)
{
    char path[CAIRN_PATH_BYTES];
    char *text = NULL;

    (void)cairn_file_read(cairn_path_join(path, root, file), TABLE_BYTES_MAX, &text, NULL, NULL);
    return text;
}

static bool lists(char *list, const char *controller)
{
    for (const char *word; (word = strsep(&list, ",")) != NULL;) {
        if (strcmp(word, controller) == 0) {
            return true;
        }
    }
    return false;
}

/* Of the lines "4:cpu,memory:/path", and "0::/path" for version 2. A controller that version 1 has
 * is missing in version 2. Returns the version. */
static int find_membership(char *table, const char *controller, const char **path)
{
    int version = 0;

    for (char *line; version != 1 && (line = strsep(&table, "\n")) != NULL;) {
        (void)strsep(&line, ":");
        char *controllers = strsep(&line, ":");
        const bool is_unified = line != NULL && controllers[0] == '\0';

        if (is_unified || (line != NULL && lists(controllers, controller))) {
            version = is_unified ? 2 : 1;
            *path = line;
        }
    }
    return version;
}

/* The table of mounts writes a space as \040. */
static const char *unescape(char *text)
{
    char *to = text;

    for (const char *at = text; *at != '\0'; to++) {
        if (at[0] == '\\' && strspn(at + 1, "01234567") >= 3) {
            *to = (char)(((at[1] - '0') << 6) | ((at[2] - '0') << 3) | (at[3] - '0'));
            at += 4;
        } else {
            *to = *at++;
        }
    }
    *to = '\0';
    return text;
}

typedef struct group_mount {
    const char *top; /* the group that is mounted */
    const char *point;
} group_mount;

/* Of a line "40 36 0:36 TOP POINT rw,relatime - cgroup cgroup rw,memory". */
static bool parse_mount(char *line, int version, const char *controller, group_mount *mount)
{
    char *fields[5];
    char *type = strstr(line, version == 1 ? " - cgroup " : " - cgroup2 ");

    if (type == NULL || (version == 1 && !lists(strrchr(type, ' ') + 1, controller))) {
        return false;
    }
    for (size_t i = 0; i < 5; i++) {
        fields[i] = strsep(&line, " ");
    }
    if (fields[4] != NULL) {
        *mount = (group_mount){.top = unescape(fields[3]), .point = unescape(fields[4])};
    }
    return fields[4] != NULL;
}

/* What follows `top` in the path of a group, or NULL if the group is not below it. */
static const char *path_below(const char *path, const char *top)
{
    const size_t bytes = strcmp(top, "/") == 0 ? 0 : strlen(top);

    return strncmp(path, top, bytes) == 0 && (path[bytes] == '/' || path[bytes] == '\0') ? path + bytes : NULL;
}

/* `usual` is the mount point of the controller in version 1, in case the table shows none. */
static cairn_memory_group find_group(const char *root, const char *controller, const char *usual)
{
    char *memberships = read_table(root, "proc/self/cgroup");
    const char *path = "";
    cairn_memory_group group = {.version = find_membership(memberships, controller, &path)};
    char *mounts = group.version == 0 ? NULL : read_table(root, "proc/self/mountinfo");
    const char *point = group.version == 1 ? usual : "/sys/fs/cgroup";
    const char *below = NULL;

    /* The mount that shows the most groups above this one; of equal ones, the last. */
    for (char *rest = mounts, *line; (line = strsep(&rest, "\n")) != NULL;) {
        group_mount mount;
        const char *end = parse_mount(line, group.version, controller, &mount) ? path_below(path, mount.top) : NULL;

        if (end != NULL && (below == NULL || end <= below)) {
            below = end;
            point = mount.point;
        }
    }
    below = below == NULL ? path : below;
    group.mount_bytes = strlen(root) + strlen(point);
    /* A group outside this process's cgroup namespace begins with "/..", and is not visible. */
    if (path_below(below, "/..") != NULL ||
        cairn_path_format(group.path, NULL, "%s%s%s", root, point, strcmp(below, "/") == 0 ? "" : below) != CAIRN_OK) {
        group.version = 0;
    }
    free(mounts);
    free(memberships);
    return group;
}

cairn_memory_group cairn_memory_group_find(const char *root)
{
    return find_group(root, "memory", "/sys/fs/cgroup/memory");
}

void cairn_memory_group_ascend(cairn_memory_group *group)
{
    char *slash = strrchr(group->path, '/');

    if (slash != NULL && slash >= group->path + group->mount_bytes) {
        *slash = '\0';
    } else {
        group->version = 0;
    }
}

/* Without a quota, version 1 has "-1", and version 2 "max PERIOD". */
static bool read_quota(const cairn_memory_group *group, uint64_t *quota, uint64_t *period)
{
    char path[CAIRN_PATH_BYTES];
    char text[64];
    const char *at = text;

    if (group->version == 1) {
        return cairn_counter_read(group->path, "cpu.cfs_quota_us", NULL, quota) &&
               cairn_counter_read(group->path, "cpu.cfs_period_us", NULL, period);
    }
    (void)cairn_file_read_start(cairn_path_join(path, group->path, "cpu.max"), text, sizeof text);
    return cairn_take_u64(&at, quota) && cairn_take_spaces(&at) && cairn_take_u64(&at, period);
}

uint32_t cairn_group_processors(const char *root, uint32_t count)
{
    for (cairn_memory_group at = find_group(root, "cpu", "/sys/fs/cgroup/cpu"); at.version != 0;
         cairn_memory_group_ascend(&at)) {
        uint64_t quota = 0;
        uint64_t period = 0;

        if (read_quota(&at, &quota, &period) && quota > 0 && period > 0 && (quota - 1) / period < count) {
            count = (uint32_t)((quota - 1) / period) + 1;
        }
    }
    return count;
}
