#include "foundation/os/memory/available.h"

#include "foundation/base/checksum.h"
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
    const char *events;   /* has the line oom_kill, since Linux 4.13 */
} kind;

static const kind v1 = {"/sys/fs/cgroup/memory",
                        "memory.limit_in_bytes",
                        "memory.usage_in_bytes",
                        {"total_active_file", "total_inactive_file"},
                        "memory.oom_control"};
static const kind v2 = {
    "/sys/fs/cgroup", "memory.max", "memory.current", {"active_file", "inactive_file"}, "memory.events"};

#define V1_NO_LIMIT (UINT64_C(1) << 62) /* and above */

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

/* ---------------------------------------------------------------- this process's groups */

typedef void group_visitor(const char *group, const kind *k, bool is_own, void *context);

/* A group and all above it. In a container the path may be the host's, of which only the upper end is there. */
static void visit_upwards(const char *root, const kind *k, const char *path, group_visitor *visit, void *context)
{
    char group[CAIRN_PATH_BYTES];
    size_t top = strlen(root) + strlen(k->mount);
    bool is_own = true;

    if (cairn_path_format(group, NULL, "%s%s%s", root, k->mount, path) != CAIRN_OK) {
        return;
    }
    for (char *slash = group + strlen(group); slash != NULL && slash >= group + top; slash = strrchr(group, '/')) {
        *slash = '\0';
        visit(group, k, is_own, context);
        is_own = false;
    }
}

/* Of lines "4:cpu,memory:/path", and "0::/path" for v2. */
static const kind *kind_of(const char *controllers, size_t bytes)
{
    const char *at = strstr(controllers, "memory");

    return bytes == 0 ? &v2 : at != NULL && at < controllers + bytes ? &v1 : NULL;
}

static void visit_groups(const char *root, group_visitor *visit, void *context)
{
    char path[CAIRN_PATH_BYTES], line[CAIRN_PATH_BYTES];
    FILE *file = fopen(cairn_path_join(path, root, "proc/self/cgroup"), "re");

    while (file != NULL && fgets(line, sizeof line, file) != NULL) {
        char *controllers = strchr(line, ':'), *group = controllers == NULL ? NULL : strchr(controllers + 1, ':');
        const kind *k = group == NULL ? NULL : kind_of(controllers + 1, (size_t)(group - controllers - 1));

        if (k != NULL) {
            group[strcspn(group, "\n")] = '\0';
            visit_upwards(root, k, group + 1, visit, context);
        }
    }
    if (file != NULL) {
        (void)fclose(file);
    }
}

/* ---------------------------------------------------------------- what they tell */

static void lower_to_what_is_left(const char *group, const kind *k, bool is_own, void *context)
{
    uint64_t *most = context;
    uint64_t limit, usage, files, sum = 0;

    (void)is_own;
    if (!read_of_group(group, k->limit, NULL, &limit) || !read_of_group(group, k->usage, NULL, &usage)) {
        return;
    }
    for (int i = 0; i < 2; i++) {
        sum += read_of_group(group, "memory.stat", k->files[i], &files) ? files : 0;
    }
    usage -= sum < usage ? sum : usage;
    uint64_t left = limit > usage ? limit - usage : 1;
    *most = left < *most ? left : *most;
}

static uint64_t of_host(const char *root, const char *name)
{
    uint64_t kibibytes = 0;

    return read_of_group(root, "proc/meminfo", name, &kibibytes) ? kibibytes * 1024 : 0;
}

uint64_t cairn_memory_available(const char *root)
{
    uint64_t left = of_host(root, "MemAvailable");

    visit_groups(root, lower_to_what_is_left, &left);
    return left;
}

uint64_t cairn_memory_installed(const char *root)
{
    return of_host(root, "MemTotal");
}

/* A v2 group counts the kills of all groups below it. So a Slurm job still knows those of a step
 * that has ended. A group without a limit may hold other jobs. */
static void add_kills(const char *group, const kind *k, bool is_own, void *context)
{
    cairn_memory_kills *kills = context;
    uint64_t limit = 0;
    uint64_t count = 0;
    const bool is_limited = read_of_group(group, k->limit, NULL, &limit) && limit < V1_NO_LIMIT;

    if (is_limited && (kills->limit == 0 || limit < kills->limit)) {
        kills->limit = limit;
    }
    if ((is_own || is_limited) && read_of_group(group, k->events, "oom_kill", &count) && count >= kills->count) {
        kills->count = count;
        kills->group = cairn_digest_of(group, strlen(group)).low;
    }
}

cairn_memory_kills cairn_memory_kills_read(const char *root)
{
    cairn_memory_kills kills = {0};

    visit_groups(root, add_kills, &kills);
    return kills;
}

uint64_t cairn_memory_group_limit(const char *root)
{
    const uint64_t limit = cairn_memory_kills_read(root).limit;

    return limit != 0 ? limit : UINT64_MAX;
}
