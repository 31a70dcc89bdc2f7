#include "command/scheduler/host_file.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/os/file.h"

#define FILE_BYTES_MAX ((size_t)64 << 20)
#define SPACES         " \t\r"

/* A host's lines are usually adjacent, so the search begins at the end. */
static cairn_status add_slots(cairn_allocation *allocation, const char *name, uint32_t slots, cairn_error *error)
{
    const uint32_t count = allocation->nodes.count;

    for (uint32_t i = count; i-- > 0;) {
        if (strcmp(allocation->nodes.names[i], name) == 0) {
            allocation->tasks[i] += slots;
            return CAIRN_OK;
        }
    }
    if (!CAIRN_RESIZE(allocation->tasks, count + 1) || !cairn_nodelist_add(&allocation->nodes, name)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "the list of hosts");
    }
    allocation->tasks[count] = slots;
    return CAIRN_OK;
}

static cairn_status add_line(cairn_allocation *allocation, char *line, cairn_error *error)
{
    char *rest = NULL;
    const char *const name = strtok_r(line, SPACES, &rest);
    const char *const number = strtok_r(NULL, SPACES, &rest);
    uint32_t slots = 1;

    if (name == NULL) {
        return CAIRN_OK;
    }
    if (strlen(name) >= CAIRN_HOST_NAME_BYTES) {
        return cairn_fail(error, CAIRN_E_INVALID, "a host name is too long: %.40s...", name);
    }
    if (number != NULL && !cairn_parse_u32(number, 0, CAIRN_NODES_MAX, &slots)) {
        return cairn_fail(error, CAIRN_E_INVALID, "'%.40s' is not a number of slots on %s", number, name);
    }
    return add_slots(allocation, name, slots, error);
}

cairn_status cairn_host_file_read(cairn_allocation *allocation, cairn_error *error)
{
    const char *const path = cairn_scheduler_getenv(SCHEDULER_HOST_FILE);
    char own[CAIRN_HOST_NAME_BYTES];
    char *text = NULL;
    cairn_error cause;

    if (path == NULL) {
        return add_slots(allocation, cairn_host_name(own), (uint32_t)cairn_scheduler_number(SCHEDULER_TASKS), error);
    }
    cairn_status status = cairn_file_read(path, FILE_BYTES_MAX, &text, NULL, &cause);

    for (char *rest = text; status == CAIRN_OK && rest != NULL;) {
        status = add_line(allocation, strsep(&rest, "\n"), &cause);
    }
    free(text);
    if (status == CAIRN_OK || status == CAIRN_E_NOT_FOUND) {
        return CAIRN_OK;
    }
    return cairn_fail(error, status, "%s: %s", cairn_scheduler_variable_name(SCHEDULER_HOST_FILE), cause.text);
}
