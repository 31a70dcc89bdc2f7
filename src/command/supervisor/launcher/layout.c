#include "command/supervisor/launcher/layout.h"

#include "command/supervisor/cores/placement.h"
#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/allocations.h"
#include "foundation/rundir/steps/renewal.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

/* ---------------------------------------------------------------- a step */

/* The supervisor opens the file only to write it, so other hosts see all of it. */
static cairn_status write_text(const char *path, cairn_pack *text, cairn_error *error)
{
    int fd = cairn_pack_ok(text) ? open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, CAIRN_FILE_MODE) : -1;
    const cairn_status status = fd >= 0 && cairn_write_all(fd, text->data, text->bytes)
                                    ? CAIRN_OK
                                    : cairn_fail_errno(error, errno, path, "cannot be written");

    cairn_close(&fd);
    free(text->data);
    return status;
}

/* The placement has the pool's hosts in their order, without the lost ones. It has none if the
 * step runs on this host alone. */
static void find_left(const cairn_launch_plan *plan, cairn_host_load *hosts)
{
    const cairn_allocation *const pool = &plan->options->layout->pool;
    const cairn_nodelist *const left = &plan->placement.hosts;
    uint32_t at = 0;

    for (uint32_t i = 0; i < pool->nodes.count; i++) {
        const bool is_left =
            left->count == 0 || (at < left->count && strcmp(pool->nodes.names[i], left->names[at]) == 0);

        hosts[i].slots = is_left ? pool->tasks[i] : 0;
        at += is_left;
    }
}

void cairn_layout_await_survey(const cairn_layout *layout)
{
    if (layout != NULL && layout->await_survey != NULL) {
        layout->await_survey(layout->context);
    }
}

cairn_status cairn_layout_prepare(const cairn_launch_plan *plan, cairn_console *console, cairn_error *error)
{
    if (plan->options->kind.is_native) {
        return CAIRN_OK;
    }
    const cairn_layout *const layout = plan->options->layout;
    const cairn_nodelist *const hosts = &layout->pool.nodes;
    const uint32_t count = cairn_plan_ranks(plan);
    const cairn_host_wishes request = {.wished = layout->host_of,
                                       .ranks = plan->options->ranks,
                                       .spares = plan->options->spares,
                                       .fills_first = layout->is_refitted};
    cairn_host_load *const left = calloc(hosts->count, sizeof *left);
    uint32_t *const host_of = calloc(count, sizeof *host_of);
    cairn_pack lines = {.failed = left == NULL || host_of == NULL};
    char path[CAIRN_PATH_BYTES];

    for (size_t i = 0; i < layout->notes.count; i++) {
        cairn_console_print(console, CAIRN_NOTE, "%s", layout->notes.items[i]);
    }
    if (left != NULL && host_of != NULL) {
        find_left(plan, left);
        const uint32_t moved = cairn_choose_hosts(&request, left, hosts->count, host_of);

        if (moved > 0) {
            cairn_console_print(console, CAIRN_NOTE, "placement relaxed: %u rank%s %s unbound on other hosts", moved,
                                cairn_plural(moved), cairn_plural_of(moved, "runs", "run"));
        } else if (layout->renew_job_step != NULL) {
            layout->renew_job_step(layout->context);
        }
        for (uint32_t i = 0; i < count; i++) {
            cairn_pack_printf(&lines, "%s\n", hosts->names[host_of[i]]);
        }
    }
    free(left);
    free(host_of);
    (void)cairn_rundir_path(path, plan->options->dir, RUNDIR_HOSTS_BY_RANK, NULL);
    return write_text(path, &lines, error);
}

/* ---------------------------------------------------------------- a script */

cairn_status cairn_layout_record_allocation(const cairn_run_options *options, cairn_error *error)
{
    static bool is_recorded; /* a supervisor has one allocation, and lost hosts stay lost in it */
    const char *const hostfile = cairn_strings_find(&options->invocation->options, "hostfile");
    char path[CAIRN_PATH_BYTES];
    cairn_placement listed = {0};
    cairn_step_task allocation = {0};

    if (is_recorded) {
        return CAIRN_OK;
    }
    is_recorded = true;
    if (hostfile != NULL) { /* it is for the steps, so the script's own options lack it */
        cairn_hosts_place(&(cairn_hosts){.hostfile = hostfile + strlen("hostfile=")}, options->dir, 0, &listed);
    }
    const cairn_nodelist *const hosts = hostfile != NULL ? &listed.hosts : &options->allocation.nodes;

    for (uint32_t i = 0; i < hosts->count; i++) {
        cairn_task_add(&allocation, TASK_NODE, "%s", hosts->names[i]);
    }
    cairn_renewal_record(&allocation);
    (void)cairn_rundir_path(path, options->dir, RUNDIR_LOST_HOSTS, NULL);
    (void)unlink(path);
    const cairn_status status = cairn_allocations_add(options->dir, &allocation, error);

    cairn_strings_free(&allocation);
    cairn_nodelist_free(&listed.hosts);
    return status;
}
