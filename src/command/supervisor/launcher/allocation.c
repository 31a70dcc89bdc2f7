#include "command/supervisor/launcher/allocation.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/os/debug_log.h"
#include "foundation/os/file.h"

#include <errno.h>

#define HOSTFILE_BYTES_MAX (16 << 20)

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

/* The lines of one host usually follow each other, so the search begins at the end. */
uint32_t cairn_allocation_find(const cairn_allocation *allocation, const char *name)
{
    for (uint32_t i = allocation->nodes.count; i-- > 0;) {
        if (strcmp(allocation->nodes.names[i], name) == 0) {
            return i;
        }
    }
    return allocation->nodes.count;
}

bool cairn_allocation_add(cairn_allocation *allocation, const char *name, uint32_t slots)
{
    const uint32_t index = cairn_allocation_find(allocation, name);
    const bool is_new = index == allocation->nodes.count;

    if (is_new && (!CAIRN_RESIZE(allocation->tasks, index + 1) || !cairn_nodelist_add(&allocation->nodes, name))) {
        return false;
    }
    allocation->tasks[index] = (is_new ? 0 : allocation->tasks[index]) + slots;
    return true;
}

void cairn_allocation_remove(cairn_allocation *allocation, uint32_t index)
{
    const size_t later = --allocation->nodes.count - index;

    memmove(&allocation->nodes.names[index], &allocation->nodes.names[index + 1],
            later * sizeof *allocation->nodes.names);
    memmove(&allocation->tasks[index], &allocation->tasks[index + 1], later * sizeof *allocation->tasks);
}

/* Until the end, a host with a single line without "slots=" has none. */
bool cairn_allocation_parse_hostfile(cairn_allocation *allocation, const char *text, uint32_t lone)
{
    char line[1024];
    char name[CAIRN_HOSTFILE_NAME_BYTES];

    for (; *text != '\0'; text += strcspn(text, "\n"), text += *text == '\n') {
        uint32_t slots = UINT32_MAX;

        (void)snprintf(line, sizeof line, "%.*s", (int)strcspn(text, "#\n"), text);
        if (!cairn_hostfile_parse_line(line, name, &slots) || slots == 0) {
            continue;
        }
        const uint32_t index = cairn_allocation_find(allocation, name + (name[0] == '^'));
        const bool is_repeated = index < allocation->nodes.count;

        if (name[0] == '^') {
            if (is_repeated) {
                cairn_allocation_remove(allocation, index);
            }
            continue;
        }
        slots = (slots == UINT32_MAX ? is_repeated : slots) + (is_repeated && allocation->tasks[index] == 0);
        if (!cairn_allocation_add(allocation, name, slots)) {
            return false;
        }
    }
    for (uint32_t i = 0; i < allocation->nodes.count; i++) {
        allocation->tasks[i] = allocation->tasks[i] > 0 ? allocation->tasks[i] : lone;
    }
    return true;
}

cairn_status cairn_allocation_read_hostfile(cairn_allocation *allocation, const char *path, uint32_t lone,
                                            cairn_error *error)
{
    char *text = NULL;
    cairn_status status = cairn_file_read(path, HOSTFILE_BYTES_MAX, &text, NULL, error);

    if (status == CAIRN_OK && !cairn_allocation_parse_hostfile(allocation, text, lone)) {
        status = cairn_fail(error, CAIRN_E_NOMEM, "no memory for the hosts");
    }
    free(text);
    return status;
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
