/* A node is unfit if it cannot resume the run (rundir/unfit.h). A start that meets one excludes it
 * from the next start, and with it all nodes that Slurm shows to be of its kind.
 *
 * A node's traits are each of its features, their whole list, and its numbers of sockets, cores and
 * threads. A node is taken to be of an unfit one's kind if the two share a trait that no node has
 * on which the run has last worked. So those nodes always stay. */
#include "command/cli/sbatch/job/start.h"

#include "command/supervisor/launcher/hosts.h"
#include "foundation/base/text.h"
#include "foundation/os/time.h"

#define UPDATE_SECONDS 15.0 /* well within KillWait */

/* ---------------------------------------------------------------- the start */

bool job_follows_unfit_start(const job *j)
{
    return j->state.unfit_start != 0 && j->state.unfit_start == j->state.starts;
}

void job_note_nodes(job *j)
{
    const char *const nodes = getenv("SLURM_JOB_NODELIST");

    if (!job_follows_unfit_start(j)) {
        j->state.unfit_starts = 0;
    }
    if (j->state.nodes != NULL) {
        j->state.fit_nodes = j->state.nodes;
    }
    if (nodes != NULL) {
        FIELDS_SET(&j->state, nodes, "%s", nodes);
    }
}

void job_note_unfit(job *j)
{
    j->state.nodes = NULL;
    j->state.unfit_starts++;
    j->state.unfit_start = j->state.starts;
}

void job_explain_unfit(const job *j, const char *log)
{
    const char *const fit = j->state.fit_nodes;

    if (j->unfit.count > 0) {
        const char *const first = j->unfit.items[0];
        const int length = (int)strcspn(first, "=");

        slurm_log(log, j->start.id, "%.*s cannot resume the run%s%s: %s", length, first,
                  fit != NULL ? ", which has last worked on " : "", fit != NULL ? fit : "", first + length + 1);
    }
}

/* ---------------------------------------------------------------- the choice */

/* The nodes of a line of sinfo, which all look the same. */
typedef struct node_group {
    const char *list;
    cairn_nodelist nodes;
    cairn_strings traits;
} node_group;

static bool read_group(char **text, node_group *group)
{
    char *line = strsep(text, "\n");

    cairn_nodelist_free(&group->nodes);
    cairn_strings_free(&group->traits);
    if (line == NULL) {
        return false;
    }
    group->list = strsep(&line, " ");
    const char *const layout = strsep(&line, " ");

    if (line != NULL && cairn_nodelist_parse(&group->nodes, group->list, NULL) == CAIRN_OK) {
        cairn_strings_add(&group->traits, "layout %s", layout);
        cairn_strings_add(&group->traits, "features %s", line);
        for (const char *feature; (feature = strsep(&line, ",")) != NULL;) {
            cairn_strings_add(&group->traits, "%s", feature);
        }
    }
    return true;
}

typedef struct choice {
    cairn_nodelist unfit, fit, excluded, left;
    cairn_strings unfit_traits, fit_traits;
    bool is_by_kind;
    uint32_t needed;
    cairn_pack list; /* for ExcNodeList */
} choice;

/* `partition` is the output of sinfo. */
static void each_group(const char *partition, choice *c, void (*visit)(choice *c, const node_group *group))
{
    char *const copy = strdup(partition);
    node_group group = {0};

    for (char *rest = copy; read_group(&rest, &group);) {
        visit(c, &group);
    }
    free(copy);
}

static bool has_node(const cairn_nodelist *nodes, const char *name)
{
    for (uint32_t i = 0; i < nodes->count; i++) {
        if (strcmp(nodes->names[i], name) == 0) {
            return true;
        }
    }
    return false;
}

static void note_traits(choice *c, const node_group *group)
{
    bool has_unfit = false;
    bool has_fit = false;

    for (uint32_t i = 0; i < group->nodes.count; i++) {
        const bool is_unfit = has_node(&c->unfit, group->nodes.names[i]);

        has_unfit = has_unfit || is_unfit;
        has_fit = has_fit || (!is_unfit && has_node(&c->fit, group->nodes.names[i]));
    }
    for (size_t i = 0; (has_unfit || has_fit) && i < group->traits.count; i++) {
        cairn_strings_add(has_fit ? &c->fit_traits : &c->unfit_traits, "%s", group->traits.items[i]);
    }
}

static void exclude(choice *c, const char *nodes)
{
    cairn_pack_printf(&c->list, "%s%s", c->list.bytes > 0 ? "," : "", nodes);
}

static void judge(choice *c, const node_group *group)
{
    bool is_unfit = false;

    for (size_t i = 0; c->is_by_kind && i < group->traits.count; i++) {
        is_unfit = is_unfit || (cairn_strings_find(&c->unfit_traits, group->traits.items[i]) != NULL &&
                                cairn_strings_find(&c->fit_traits, group->traits.items[i]) == NULL);
    }
    if (is_unfit) {
        exclude(c, group->list);
    }
    for (uint32_t i = 0; !is_unfit && i < group->nodes.count; i++) {
        const char *const name = group->nodes.names[i];

        if (has_node(&c->unfit, name)) {
            exclude(c, name);
        } else if (c->left.count < c->needed && !has_node(&c->excluded, name) && !has_node(&c->left, name)) {
            (void)cairn_nodelist_add(&c->left, name);
        }
    }
}

/* Returns whether enough nodes are left. */
static bool choose(choice *c, const char *partition, const char *excluded, bool is_by_kind)
{
    c->is_by_kind = is_by_kind;
    c->list.bytes = 0;
    c->left.count = 0;
    exclude(c, excluded);
    each_group(partition, c, judge);
    return c->left.count >= c->needed;
}

/* A rank may know its node only by the host's name, and Slurm refuses a name that is not its
 * own. */
static void name_nodes(const job *j, const cairn_nodelist *allocated, cairn_nodelist *unfit)
{
    const char *const own = getenv("SLURMD_NODENAME");
    char host[CAIRN_HOST_NAME_BYTES];

    for (size_t i = 0; i < j->unfit.count; i++) {
        (void)snprintf(host, sizeof host, "%.*s", (int)strcspn(j->unfit.items[i], "="), j->unfit.items[i]);
        if (!has_node(allocated, host) && own != NULL && cairn_is_this_host(host)) {
            (void)snprintf(host, sizeof host, "%s", own);
        }
        host[has_node(allocated, host) ? strlen(host) : strcspn(host, ".")] = '\0';
        if (has_node(allocated, host)) {
            (void)cairn_nodelist_add(unfit, host);
        }
    }
}

static void free_choice(choice *c)
{
    cairn_nodelist_free(&c->unfit);
    cairn_nodelist_free(&c->fit);
    cairn_nodelist_free(&c->excluded);
    cairn_nodelist_free(&c->left);
    cairn_strings_free(&c->unfit_traits);
    cairn_strings_free(&c->fit_traits);
    free(c->list.data);
}

bool job_choose_nodes(job *j)
{
    const char *const fit = j->state.fit_nodes;
    cairn_scheduler_job said;
    cairn_nodelist allocated = {0};
    choice c = {0};
    char *partition = NULL;

    /* Without an answer the job only tries again. */
    if (cairn_scheduler_current() != &cairn_slurm || !cairn_scheduler_read_job(j->start.id, &said) ||
        !slurm_call(CAIRN_ARGV("sinfo", "--noheader", "--exact", "--format=%N %z %f", "--partition", said.partition),
                    &partition) ||
        partition == NULL || cairn_nodelist_parse(&allocated, said.nodes, NULL) != CAIRN_OK) {
        free(partition);
        return true;
    }
    name_nodes(j, &allocated, &c.unfit);
    (void)cairn_nodelist_parse(&c.fit, fit != NULL ? fit : "", NULL);
    (void)cairn_nodelist_parse(&c.excluded, said.excluded, NULL);
    c.needed = c.fit.count > 0 && c.fit.count < allocated.count ? c.fit.count : allocated.count;
    each_group(partition, &c, note_traits);
    const bool has_nodes = (c.fit_traits.count > 0 && choose(&c, partition, said.excluded, true)) ||
                           choose(&c, partition, said.excluded, false);

    if (has_nodes && c.list.bytes > 0 && cairn_pack_string(&c.list) != NULL) {
        FIELDS_SET(&j->state, excluded, "%s", (const char *)c.list.data);
    }
    free_choice(&c);
    cairn_nodelist_free(&allocated);
    free(partition);
    return has_nodes;
}

/* Slurm changes only a job that is pending. It starts neither this job again nor its successor
 * before this process has ended. */
void job_exclude_nodes(const job *j)
{
    const double until = cairn_monotonic() + UPDATE_SECONDS;
    cairn_strings words = {0};
    bool is_updated = false;

    if (j->state.excluded == NULL) {
        return;
    }
    cairn_strings_add(&words, "JobId=%s", j->state.next != NULL ? j->state.next : j->start.id);
    cairn_strings_add(&words, "ExcNodeList=%s", j->state.excluded);
    while (!words.has_failed && !is_updated && cairn_monotonic() < until) {
        is_updated = slurm_call(CAIRN_ARGV("scontrol", "update", words.items[0], words.items[1]), NULL);
        cairn_sleep(is_updated ? 0 : 1);
    }
    NOTE("the next start %s %s", is_updated ? "excludes" : "could not be made to exclude", j->state.excluded);
    cairn_strings_free(&words);
}
