/* The hosts on which the supervisor may launch a call's ranks, and the host that each rank has so
 * far. cores/placement.h decides at each launch where it then runs. */
#include "command/supervisor/translation/parts.h"

#include "command/supervisor/cores/placement.h"
#include "foundation/base/fail.h"
#include "foundation/os/durable.h"
#include "foundation/rundir/paths.h"

/* mpirun knows its own host only by its real name. A step leaves out the hosts that its script has
 * lost. The supervisor of any other run does that itself, and so may take them back. */
static bool list_usable(const cairn_translation *t, cairn_allocation *usable)
{
    const bool omits_lost = t->present.is_allocated || t->caller.step != 0;
    char own[CAIRN_HOST_NAME_BYTES];
    bool is_done = true;

    for (uint32_t i = 0; i < t->given.nodes.count; i++) {
        const char *const name = t->given.nodes.names[i];
        const bool is_own = !t->present.is_allocated && cairn_is_this_host(name);

        if (!omits_lost || !translation_avoids(t, name)) {
            is_done &= cairn_allocation_add(usable, is_own ? cairn_host_name(own) : name, t->given.tasks[i]);
        }
    }
    return is_done;
}

/* Tasks from the table of an earlier allocation have that one's hosts. */
static const char *node_of(const cairn_translation *t, const cairn_step_task *task, char own[CAIRN_HOST_NAME_BYTES])
{
    const bool is_own = !t->present.is_allocated && strcmp(cairn_task_get(task, TASK_HOST), cairn_host_name(own)) == 0;

    return is_own ? own : cairn_present_host(&t->present, cairn_task_get(task, TASK_NODE));
}

static bool is_gone(const cairn_translation *t, const char *name)
{
    return cairn_allocation_find(&t->given, name) == t->given.nodes.count || cairn_present_is_lost(&t->present, name);
}

/* Whether the survey has not placed the ranks as the user has asked for. New names in an allocation
 * of the same size make no difference, and srun takes only slots that are free. */
static bool is_refitted(const cairn_translation *t)
{
    char own[CAIRN_HOST_NAME_BYTES];
    bool lacks_host = false;

    if (t->survey.count == 0 || t->is_relaxed) {
        return true;
    }
    if (t->call.dialect->starts_job_step || (t->present.is_allocated && !cairn_present_is_smaller(&t->present))) {
        return false;
    }
    for (uint32_t i = 0; i < t->named.nodes.count; i++) {
        lacks_host = lacks_host || is_gone(t, t->named.nodes.names[i]);
    }
    for (uint32_t i = 0; t->given.nodes.count > 0 && i < t->stored_count; i++) {
        const char *const name = cairn_task_get(&t->stored[i], TASK_NODE);

        lacks_host = lacks_host || (is_gone(t, name) && strcmp(name, cairn_host_name(own)) != 0);
    }
    return lacks_host;
}

static bool enter_host(cairn_allocation *pool, const cairn_allocation *from, uint32_t index)
{
    return cairn_allocation_find(pool, from->nodes.names[index]) < pool->nodes.count ||
           cairn_allocation_add(pool, from->nodes.names[index], from->tasks[index]);
}

static bool enter_all(cairn_allocation *pool, const cairn_allocation *from)
{
    bool is_done = true;

    for (uint32_t i = 0; i < from->nodes.count; i++) {
        is_done &= enter_host(pool, from, i);
    }
    return is_done;
}

static bool is_only_this_host(const cairn_allocation *pool)
{
    char own[CAIRN_HOST_NAME_BYTES];

    return pool->nodes.count == 1 && strcmp(pool->nodes.names[0], cairn_host_name(own)) == 0;
}

/* Sets the pool, and the ranks' hosts in it. The launcher may know hosts that Cairn does not, as
 * from its own settings. They count as given if it has put ranks there by the user's options, or if
 * no others are known. Outside an allocation, the hosts with ranks come first, in their order. */
static bool lay_out(const cairn_translation *t, const cairn_step_task *tasks, uint32_t count, cairn_layout *layout)
{
    const bool trusts_survey = t->survey.count > 0 && (!layout->is_refitted || t->given.nodes.count == 0);
    char own[CAIRN_HOST_NAME_BYTES];
    cairn_allocation usable = {0};
    bool is_done =
        (layout->host_of = calloc(count, sizeof *layout->host_of)) != NULL && list_usable(t, &usable) &&
        (usable.nodes.count > 0 || trusts_survey || cairn_allocation_add(&usable, cairn_host_name(own), 1)) &&
        (!t->present.is_allocated || enter_all(&layout->pool, &usable));
    uint32_t used = 0;

    for (uint32_t i = 0; is_done && i < count; i++) {
        const char *const name = node_of(t, &tasks[i], own);
        const uint32_t index = cairn_allocation_find(&usable, name);

        is_done = index < usable.nodes.count ? enter_host(&layout->pool, &usable, index)
                                             : !trusts_survey || cairn_allocation_add(&layout->pool, name, 1);
        layout->host_of[i] =
            index < usable.nodes.count || trusts_survey ? cairn_allocation_find(&layout->pool, name) : CAIRN_NO_HOST;
        used += layout->host_of[i] == used;
    }
    /* A job that is all on this host ends with it, and starts faster without the others. */
    if (layout->is_refitted || t->own_hostfile != NULL || !is_only_this_host(&layout->pool)) {
        is_done = is_done && enter_all(&layout->pool, &usable);
    }
    layout->is_in_order = !t->present.is_allocated || used == layout->pool.nodes.count;
    cairn_allocation_free(&usable);
    return is_done;
}

static cairn_status write_pool(const char *path, const cairn_allocation *pool, cairn_error *error)
{
    cairn_pack lines = {0};

    for (uint32_t i = 0; i < pool->nodes.count; i++) {
        cairn_pack_printf(&lines, "%s slots=%u\n", pool->nodes.names[i], pool->tasks[i]);
    }
    const cairn_status status = cairn_pack_ok(&lines) ? cairn_replace_file(path, lines.data, lines.bytes, error)
                                                      : cairn_fail(error, CAIRN_E_NOMEM, "no memory for the hosts");

    free(lines.data);
    return status;
}

/* A step that has lost its last host tries those that its script has lost, since they may be back.
 * Returns whether there are any. */
static bool readmit_lost(cairn_translation *t, const cairn_hosts *hosts)
{
    const bool has_left_out = t->present.lost.count > 0;

    for (uint32_t i = 0; i < t->given.nodes.count; i++) {
        const char *const name = t->given.nodes.names[i];

        if (!cairn_present_is_lost(&t->present, name) && !cairn_hosts_is_lost(hosts, name)) {
            return false;
        }
    }
    cairn_strings_free(&t->present.lost);
    return has_left_out;
}

/* For cairn_layout.renew_hosts. After a failure the run keeps its hosts. */
static void renew_hosts(void *context, const cairn_hosts *hosts)
{
    cairn_translation *const t = context;
    const bool has_survey = t->survey.count > 0;
    const bool has_other_file = translation_renew_hosts(t);
    const bool has_readmitted = readmit_lost(t, hosts);
    cairn_layout next = {.is_refitted = true};

    if ((has_other_file || has_readmitted) &&
        lay_out(t, has_survey ? t->survey.tasks : t->stored, has_survey ? t->survey.count : t->stored_count, &next) &&
        write_pool(t->hostfile, &next.pool, NULL) == CAIRN_OK) {
        const cairn_layout earlier = t->layout;

        t->layout.pool = next.pool;
        t->layout.host_of = next.host_of;
        t->layout.is_refitted = true;
        next = earlier;
    }
    cairn_allocation_free(&next.pool);
    free(next.host_of);
}

/* The supervisor learns of lost hosts, and leaves them out, by an allocation or a hostfile. */
cairn_status translation_set_hosts(cairn_translation *t, const cairn_step_task *tasks, cairn_run_options *options,
                                   cairn_error *error)
{
    const cairn_allocation *const pool = &t->layout.pool;

    t->layout.is_refitted = is_refitted(t);
    if (!lay_out(t, tasks, options->ranks, &t->layout)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "no memory for the layout of %u ranks", options->ranks);
    }
    options->allocation = t->present.is_allocated ? *pool : (cairn_allocation){0};
    options->allocation.ranks = t->present.is_allocated ? options->ranks : 0;
    options->hostfile = NULL;
    if (t->present.is_allocated || is_only_this_host(pool)) {
        return CAIRN_OK;
    }
    (void)cairn_rundir_path(t->hostfile, t->caller.home, RUNDIR_TASK_POOL, NULL);
    options->hostfile = t->hostfile;
    t->layout.renew_hosts = renew_hosts;
    return write_pool(t->hostfile, pool, error);
}
