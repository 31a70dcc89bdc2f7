/* Tells from /proc which agent serves a process. */
#include "foundation/base/text.h"
#include "foundation/os/proc.h"
#include "transparent/image/bare/bare.h"
#include "transparent/image/shield.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool lists_bare_agent(const char *maps)
{
    char start[32];

    (void)snprintf(start, sizeof start, "\n%" PRIx64 "-", CAIRN_ARCH_BARE_START);
    return maps != NULL && (strstr(maps, start) != NULL || cairn_starts_with(maps, start + 1));
}

bool cairn_bare_is_mapped(pid_t thread)
{
    char *maps = cairn_proc_read(thread, "maps", NULL);
    const bool is_mapped = lists_bare_agent(maps);

    free(maps);
    return is_mapped;
}

/* The executable comes last, since that of a restored process may be the loader. */
cairn_agent_kind cairn_agent_kind_of(pid_t thread)
{
    char path[CAIRN_PATH_BYTES];
    char *maps = cairn_proc_read(thread, "maps", NULL);
    const bool has_control = maps != NULL && strstr(maps, "/memfd:" CAIRN_CONTROL_NAME) != NULL;
    const bool has_bare_agent = lists_bare_agent(maps);

    free(maps);
    if (has_control) {
        return has_bare_agent ? CAIRN_AGENT_BARE : CAIRN_AGENT_PRELOADED;
    }
    return cairn_is_static(cairn_proc_path(path, thread, "exe"), false) ? CAIRN_AGENT_BARE : CAIRN_AGENT_NONE;
}

bool cairn_read_auxiliary(pid_t thread, uint64_t type, uint64_t *value)
{
    size_t bytes = 0;
    char *vector = cairn_proc_read(thread, "auxv", &bytes);
    uint64_t pair[2];

    if (vector == NULL) {
        return false;
    }
    *value = 0;
    for (size_t at = 0; at + sizeof pair <= bytes; at += sizeof pair) {
        memcpy(pair, vector + at, sizeof pair);
        *value = pair[0] == type ? pair[1] : *value;
    }
    free(vector);
    return true;
}
