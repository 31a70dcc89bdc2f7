#include "command/supervisor/launcher/allocation.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/debug_log.h"

#include <errno.h>

cairn_status cairn_allocation_write_hostfile(const cairn_allocation *allocation, const char *path, cairn_error *error)
{
    FILE *const file = fopen(path, "we");

    if (file == NULL) {
        return cairn_fail_errno(error, errno, path, "cannot be written");
    }
    fprintf(file, "# the allocation of %s job %s\n", cairn_scheduler_current()->name,
            cairn_scheduler_getenv(SCHEDULER_JOB_ID));
    for (uint32_t i = 0; i < allocation->nodes.count; i++) {
        fprintf(file, "%s slots=%u\n", allocation->nodes.names[i], allocation->tasks[i]);
    }
    return fclose(file) == 0 ? CAIRN_OK : cairn_fail_errno(error, errno, path, "cannot be written");
}

bool cairn_allocation_parse_hostfile(cairn_allocation *allocation, const char *text, uint32_t slots)
{
    char line[1024];
    char name[CAIRN_HOSTFILE_NAME_BYTES];

    for (; *text != '\0'; text += strcspn(text, "\n"), text += *text == '\n') {
        uint32_t own = slots;

        (void)snprintf(line, sizeof line, "%.*s", (int)strcspn(text, "\n"), text);
        if (!cairn_hostfile_parse_line(line, name, &own)) {
            continue;
        }
        if (!CAIRN_RESIZE(allocation->tasks, allocation->nodes.count + 1) ||
            !cairn_nodelist_add(&allocation->nodes, name)) {
            return false;
        }
        allocation->tasks[allocation->nodes.count - 1] = own;
    }
    return true;
}

/* Sets is_listed[i] for each node i that is in `listed`. The two lists usually have the same order,
 * so each search continues where the previous one ended. */
static void mark_listed(const cairn_nodelist *nodes, const cairn_nodelist *listed, bool *is_listed)
{
    uint32_t at = 0;

    for (uint32_t i = 0; i < listed->count; i++) {
        for (uint32_t tried = 0; tried < nodes->count; tried++, at = (at + 1) % nodes->count) {
            if (strcmp(nodes->names[at], listed->names[i]) == 0) {
                is_listed[at] = true;
                break;
            }
        }
    }
}

static void mark_removed(const cairn_nodelist *nodes, const cairn_nodelist *allocated, cairn_hosts *hosts,
                         cairn_console *console)
{
    bool *const is_listed = calloc(nodes->count, sizeof *is_listed);

    if (is_listed == NULL) {
        return;
    }
    mark_listed(nodes, allocated, is_listed);
    for (uint32_t i = 0; i < nodes->count; i++) {
        if (!is_listed[i] && !cairn_hosts_is_lost(hosts, nodes->names[i])) {
            cairn_console_print(console, CAIRN_NOTE, "host %s is not in the allocation any more", nodes->names[i]);
            CAIRN_DEBUG(DEBUG_FAILURE, "host %s is lost: the batch system has taken it from the job", nodes->names[i]);
            cairn_hosts_mark_lost(hosts, nodes->names[i]);
        }
    }
    free(is_listed);
}

static void mark_failed(cairn_strings *failed, cairn_hosts *hosts, cairn_console *console)
{
    for (size_t i = 0; i < failed->count; i++) {
        char *state = failed->items[i];
        const char *const name = strsep(&state, " ");

        if (!cairn_hosts_is_lost(hosts, name)) {
            cairn_console_print(console, CAIRN_NOTE, "%s reports host %s as %s", cairn_scheduler_current()->name, name,
                                state);
            CAIRN_DEBUG(DEBUG_FAILURE, "host %s is lost: the batch system reports it as %s", name, state);
            cairn_hosts_mark_lost(hosts, name);
        }
    }
}

bool cairn_allocation_find_lost(const cairn_allocation *allocation, cairn_hosts *hosts, cairn_console *console)
{
    const uint32_t known = hosts->lost.count;
    cairn_nodelist allocated = {0};
    cairn_strings failed = {0};

    if (allocation->nodes.count > 0 && cairn_scheduler_list_hosts(&allocated, &failed)) {
        mark_removed(&allocation->nodes, &allocated, hosts, console);
        mark_failed(&failed, hosts, console);
    }
    cairn_nodelist_free(&allocated);
    cairn_strings_free(&failed);
    return hosts->lost.count > known;
}
