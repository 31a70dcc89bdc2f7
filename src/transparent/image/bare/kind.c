/* Tells from /proc which agent serves a process. */
#include "foundation/os/proc.h"
#include "foundation/os/uses/uses.h"
#include "transparent/image/bare/bare.h"
#include "transparent/image/shield.h"

#include <stdlib.h>
#include <string.h>

bool cairn_bare_is_mapped(pid_t thread)
{
    CAIRN_USES_EACH(use, thread, CAIRN_USES_MAPPINGS) {
        if (use.mapping.start == CAIRN_ARCH_BARE_START) {
            return true;
        }
    }
    return false;
}

/* The executable comes last, since that of a restored process may be the loader. */
cairn_agent_kind cairn_agent_kind_of(pid_t thread)
{
    char path[CAIRN_PATH_BYTES];
    bool has_control = false;
    bool has_bare_agent = false;

    CAIRN_USES_EACH(use, thread, CAIRN_USES_MAPPINGS) {
        has_control |= strstr(use.path, "/memfd:" CAIRN_CONTROL_NAME) != NULL;
        has_bare_agent |= use.mapping.start == CAIRN_ARCH_BARE_START;
    }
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
