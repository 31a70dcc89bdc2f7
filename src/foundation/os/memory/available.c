#include "foundation/os/memory/available.h"

#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>

/* How the two versions of control groups call the same things. */
typedef struct kind {
    const char *mount, *limit, *usage;
    const char *files[2]; /* of memory.stat: pages of files, which the kernel gives back first */
} kind;

static const kind v1 = {"/sys/fs/cgroup/memory",
                        "memory.limit_in_bytes",
                        "memory.usage_in_bytes",
                        {"total_active_file", "total_inactive_file"}};
static const kind v2 = {"/sys/fs/cgroup", "memory.max", "memory.current", {"active_file", "inactive_file"}};

/* The number behind a name, or with NULL at the beginning. false: there is none, or "max". */
static bool read_number(const char *path, const char *name, uint64_t *number)
{
    char text[8192];
    const char *at = text;

    (void)cairn_file_read_start(path, text, sizeof text);
    while (name != NULL && at != NULL && !(cairn_take_text(&at, name) && (cairn_take_text(&at, ":") || *at == ' '))) {
        at = strchr(at, '\n');
        at = at == NULL ? NULL : at + 1;
    }
    return cairn_take_spaces(&at) && cairn_take_u64(&at, number);
}

static bool read_of_group(const char *group, const char *file, const char *name, uint64_t *number)
{
    char path[CAIRN_PATH_BYTES];

    return read_number(cairn_path_join(path, group, file), name, number);
}

static uint64_t left_in(const char *group, const kind *k, uint64_t most)
{
    uint64_t limit, usage, files, sum = 0;

    if (!read_of_group(group, k->limit, NULL, &limit) || !read_of_group(group, k->usage, NULL, &usage)) {
        return most;
    }
    for (int i = 0; i < 2; i++) {
        sum += read_of_group(group, "memory.stat", k->files[i], &files) ? files : 0;
    }
    usage -= sum < usage ? sum : usage;
    uint64_t left = limit > usage ? limit - usage : 1;
    return left < most ? left : most;
}

/* A group and all above it. In a container the path may be the host's, of which only the upper end is there. */
static uint64_t left_above(const char *root, const kind *k, const char *path, uint64_t most)
{
    char group[CAIRN_PATH_BYTES];
    size_t top = strlen(root) + strlen(k->mount);

    if (cairn_path_format(group, NULL, "%s%s%s", root, k->mount, path) != CAIRN_OK) {
        return most;
    }
    for (char *slash = group + strlen(group); slash != NULL && slash >= group + top; slash = strrchr(group, '/')) {
        *slash = '\0';
        most = left_in(group, k, most);
    }
    return most;
}

/* Of lines "4:cpu,memory:/path", and "0::/path" for v2. */
static const kind *kind_of(const char *controllers, size_t bytes)
{
    const char *at = strstr(controllers, "memory");

    return bytes == 0 ? &v2 : at != NULL && at < controllers + bytes ? &v1 : NULL;
}

uint64_t cairn_memory_available(const char *root)
{
    char path[CAIRN_PATH_BYTES], line[CAIRN_PATH_BYTES];
    uint64_t left = 0;

    if (!read_of_group(root, "proc/meminfo", "MemAvailable", &left)) {
        return 0;
    }
    left *= 1024;
    FILE *file = fopen(cairn_path_join(path, root, "proc/self/cgroup"), "re");
    while (file != NULL && fgets(line, sizeof line, file) != NULL) {
        char *controllers = strchr(line, ':'), *group = controllers == NULL ? NULL : strchr(controllers + 1, ':');
        if (group != NULL) {
            const kind *k = kind_of(controllers + 1, (size_t)(group - controllers - 1));
            group[strcspn(group, "\n")] = '\0';
            left = k == NULL ? left : left_above(root, k, group + 1, left);
        }
    }
    if (file != NULL) {
        (void)fclose(file);
    }
    return left;
}
