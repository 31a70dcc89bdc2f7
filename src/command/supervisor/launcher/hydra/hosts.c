#include "command/supervisor/launcher/hydra/hosts.h"

#include "foundation/base/fail.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/descendants.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/paths.h"

#include <errno.h>

#define LINE_BYTES 1024

void cairn_hydra_translate_host(const char *line, cairn_pack *lines)
{
    char name[CAIRN_HOSTFILE_NAME_BYTES];
    uint32_t slots = 1;

    if (!cairn_hostfile_parse_line(line, name, &slots)) {
        return;
    }
    const char *const at = strchr(name, '@');

    if (at != NULL) {
        cairn_pack_printf(lines, "%s:%u user=%.*s\n", at + 1, slots, (int)(at - name), name);
    } else if (strstr(line, "slots") != NULL) {
        cairn_pack_printf(lines, slots > 0 ? "%s:%u\n" : "# %s:%u\n", name, slots);
    } else {
        cairn_pack_printf(lines, "%.*s\n", (int)strcspn(line, "\r\n"), line);
    }
}

cairn_status cairn_hydra_write_hosts(const cairn_launch_plan *plan, cairn_error *error)
{
    FILE *const file = fopen(plan->placement.hostfile, "re");
    char path[CAIRN_PATH_BYTES];
    char line[LINE_BYTES];
    cairn_pack lines = {0};

    if (file == NULL) {
        return cairn_fail_errno(error, errno, plan->placement.hostfile, "cannot be read");
    }
    while (fgets(line, sizeof line, file) != NULL) {
        cairn_hydra_translate_host(line, &lines);
    }
    (void)fclose(file);
    (void)cairn_rundir_path(path, plan->options->dir, RUNDIR_HOSTS_BY_RANK, NULL);
    const cairn_status status = cairn_pack_ok(&lines) ? cairn_replace_file(path, lines.data, lines.bytes, error)
                                                      : cairn_fail(error, CAIRN_E_NOMEM, "the list of hosts");

    free(lines.data);
    return status;
}

/* ---------------------------------------------------------------- lost hosts */

/* The last field of a zombie's stat is its wait status. */
static bool has_failed(pid_t pid)
{
    char *const text = cairn_proc_has_ended(pid) ? cairn_proc_read(pid, "stat", NULL) : NULL;
    const bool is_nonzero = text != NULL && cairn_leading_u64(strrchr(text, ' '), 0) != 0;

    free(text);
    return is_nonzero;
}

bool cairn_hydra_has_lost_starter(pid_t mpiexec)
{
    cairn_pids children = {0};
    bool is_found = false;

    (void)cairn_add_children(&children, mpiexec, mpiexec);
    for (size_t i = 0; i < children.count && !is_found; i++) {
        is_found = has_failed(children.items[i]);
    }
    free(children.items);
    return is_found;
}
