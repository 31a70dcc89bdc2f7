#include "command/supervisor/launcher/layout.h"

#include "foundation/base/fail.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/steps/allocations.h"
#include "foundation/rundir/steps/renewal.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

#define NO_HOST UINT32_MAX

/* ---------------------------------------------------------------- a step */

static uint32_t least_loaded(const cairn_allocation *pool, const bool *is_left, const uint32_t *load)
{
    uint32_t best = NO_HOST;

    for (uint32_t i = 0; i < pool->nodes.count; i++) {
        if (is_left[i] &&
            (best == NO_HOST || (uint64_t)load[i] * pool->tasks[best] < (uint64_t)load[best] * pool->tasks[i])) {
            best = i;
        }
    }
    return best;
}

/* Ranks that shared a host stay together while they fit, since they may share memory. */
uint32_t cairn_layout_assign(const cairn_layout *layout, const bool *is_left, uint32_t ranks, uint32_t count,
                             uint32_t *host_of)
{
    const cairn_allocation *const pool = &layout->pool;
    uint32_t *const load = host_of + count;
    uint32_t chosen = NO_HOST;
    uint32_t moved = 0;

    memset(load, 0, pool->nodes.count * sizeof *load);
    for (uint32_t i = 0; i < count; i++) {
        host_of[i] = i < ranks && is_left[layout->host_of[i]] ? layout->host_of[i] : NO_HOST;
        if (host_of[i] != NO_HOST) {
            load[host_of[i]]++;
        }
    }
    for (uint32_t i = 0; i < count; i++) {
        if (host_of[i] != NO_HOST) {
            continue;
        }
        if (chosen == NO_HOST || i >= ranks || load[chosen] >= pool->tasks[chosen]) {
            chosen = least_loaded(pool, is_left, load);
        }
        host_of[i] = chosen;
        load[chosen]++;
        moved += i < ranks;
    }
    return moved;
}

/* The supervisor opens the file only to write it, so other hosts see all of it. */
static cairn_status write_text(const char *path, cairn_pack *text, cairn_error *error)
{
    int fd = cairn_pack_ok(text) ? open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644) : -1;
    const cairn_status status = fd >= 0 && cairn_write_all(fd, text->data, text->bytes)
                                    ? CAIRN_OK
                                    : cairn_fail_errno(error, errno, path, "cannot be written");

    cairn_close(&fd);
    free(text->data);
    return status;
}

/* The placement has the pool's hosts in their order, without the lost ones. It has none if the
 * step runs on this host alone. */
static void find_left(const cairn_launch_plan *plan, bool *is_left)
{
    const cairn_nodelist *const all = &plan->options->layout->pool.nodes;
    const cairn_nodelist *const left = &plan->placement.hosts;
    uint32_t at = 0;

    for (uint32_t i = 0; i < all->count; i++) {
        is_left[i] = left->count == 0 || (at < left->count && strcmp(all->names[i], left->names[at]) == 0);
        at += is_left[i];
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
    bool *const is_left = calloc(hosts->count, sizeof *is_left);
    uint32_t *const host_of = calloc((size_t)count + hosts->count, sizeof *host_of);
    cairn_pack lines = {.failed = is_left == NULL || host_of == NULL};
    char path[CAIRN_PATH_BYTES];

    for (size_t i = 0; i < layout->notes.count; i++) {
        cairn_console_print(console, CAIRN_NOTE, "%s", layout->notes.items[i]);
    }
    if (is_left != NULL && host_of != NULL) {
        find_left(plan, is_left);
        const uint32_t moved = cairn_layout_assign(layout, is_left, plan->options->ranks, count, host_of);

        if (moved > 0) {
            cairn_console_print(console, CAIRN_NOTE,
                                "placement relaxed: %u rank%s of lost hosts %s unbound on the others", moved,
                                cairn_plural(moved), cairn_plural_of(moved, "runs", "run"));
        } else if (layout->renew_job_step != NULL) {
            layout->renew_job_step(layout->context);
        }
        for (uint32_t i = 0; i < count; i++) {
            cairn_pack_printf(&lines, "%s\n", hosts->names[host_of[i]]);
        }
    }
    free(is_left);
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
