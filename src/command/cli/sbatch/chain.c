/* Other jobs, and commands like `sbatch --wait`, know a run by one job id, while a chain (chain.h)
 * gives it a new id after each time limit. This file keeps them pointed at the job that will really
 * end the run. If job 20 has the dependency afterok:10, and job 10 submits its successor 11, then
 * 20 is changed to afterok:11. If the script ends in job 10 after all, 20 is changed back, and 11
 * is cancelled.
 *
 * An array of chains has no such single job. What depends on it waits for a gate instead: a small
 * job that starts after the array's present jobs, and either exits with the highest status of the
 * runs or is replaced by a later gate. */
#include "command/cli/sbatch/chain.h"

#include "command/cli/sbatch/dependency.h"
#include "command/cli/sbatch/index.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/lock.h"
#include "foundation/os/time.h"

#include <fcntl.h>
#include <math.h>
#include <unistd.h>

#define GATE_NAME        "cairn-array-"
#define LOCK_SECONDS     10.0
#define POLL_SECONDS_MAX 10.0

static const char *log_of(char path[CAIRN_PATH_BYTES], const char *dir)
{
    (void)cairn_rundir_path(path, dir, RUNDIR_SBATCH_LOG, NULL);
    return path;
}

bool chain_extend(const char *dir, const batch_submission *submission, batch_state *state)
{
    const submitter_chains *const chains = submitter()->chains;

    if (chains == NULL) {
        return false;
    }
    const char *const task = chains->has_single_tasks ? state->task : NULL;
    char path[CAIRN_PATH_BYTES];
    char id[CAIRN_JOB_ID_BYTES];
    char cluster[CAIRN_JOB_WORD_BYTES];
    batch_submission successor = *submission; /* it shares the memory, and is not freed */
    cairn_strings words = {0};
    char *output = NULL;
    int errors = open(log_of(path, dir), O_WRONLY | O_APPEND | O_CLOEXEC);

    successor.dir = dir;
    successor.continues = true;
    successor.follows = state->job;
    chains->add_predecessor(state, &words);
    submitter()->continue_job(state, &successor, &words);
    const bool is_submitted = submission_send(&successor, &words, errors, &output) == 0 && output != NULL &&
                              submitter()->parse_submitted(output, id, cluster);
    if (is_submitted) {
        FIELDS_SET(state, next, "%s%s%s", id, task != NULL ? "_" : "", task != NULL ? task : "");
        index_add(submission->index, state->next, dir);
        if (submission->parent != NULL) {
            index_link(submission->parent, state->next, dir);
        }
        slurm_log(path, state->job, "job %s will continue the run", state->next);
    }
    cairn_close(&errors);
    free(output);
    cairn_strings_free(&words);
    return is_submitted;
}

/* ---------------------------------------------------------------- dependent jobs */

/* Makes the jobs that wait for a run wait for job `to`. */
typedef struct handover {
    const char *dir;
    const batch_state *state; /* its links are replaced; NULL: only `from` is */
    const char *from, *to;
    const char *log, *job;
    bool is_same_name, is_own_task; /* of the dependent job at hand */
    bool has_seen_correlated, has_failed;
} handover;

bool chain_has_link(const batch_state *state, const char *id)
{
    return fields_equal(cairn_strings_find(&state->links, id), id);
}

static bool submit_gate(const char *array_dir, const char *array, const char *after, char id[CAIRN_JOB_ID_BYTES])
{
    char name[2 * CAIRN_JOB_ID_BYTES];
    batch_gate gate = {0};

    (void)snprintf(name, sizeof name, GATE_NAME "%s", array);
    const bool is_submitted = submitter()->chains->submit_gate(name, array_dir, array, after, id);

    if (is_submitted) {
        cairn_strings_add(&gate.common.unknown, "%s=%s", array, id);
        (void)FIELDS_WRITE(array_dir, &gate, NULL);
    }
    FIELDS_FREE(&gate);
    return is_submitted;
}

/* Leaves `id` as it is unless the array has a gate in the queue. */
static bool find_gate(const char *array_dir, char id[CAIRN_JOB_ID_BYTES])
{
    batch_gate gate = {0};
    cairn_scheduler_job job;

    (void)FIELDS_READ(array_dir, &gate, NULL);
    const char *const gate_id = request_value(&gate.common.unknown, id);
    const bool exists = gate_id != NULL && cairn_scheduler_read_job(gate_id, &job) && job.state[0] != '\0';

    if (exists) {
        (void)snprintf(id, CAIRN_JOB_ID_BYTES, "%s", gate_id);
    }
    FIELDS_FREE(&gate);
    return exists;
}

static void change_array_term(dependency *term, handover *h)
{
    const char *const array = h->state->array;
    char array_dir[CAIRN_PATH_BYTES];

    if (strcmp(term->type, "aftercorr") != 0) {
        (void)cairn_path_parent(array_dir, h->dir);
        h->has_failed |= !find_gate(array_dir, term->id) && !submit_gate(array_dir, array, array, term->id);
    } else if (h->is_own_task) {
        (void)snprintf(term->type, sizeof term->type, "afterok");
        (void)snprintf(term->id, sizeof term->id, "%s", h->to);
    } else {
        h->has_seen_correlated = true;
    }
}

static void change_term(dependency *term, void *context)
{
    handover *const h = context;

    if (h->state != NULL && term->is_array && fields_equal(h->state->array, term->id)) {
        change_array_term(term, h);
    } else if (h->state == NULL ? strcmp(term->id, h->from) == 0
                                : chain_has_link(h->state, term->id) || (term->id[0] == '\0' && h->is_same_name)) {
        (void)snprintf(term->id, sizeof term->id, "%s", h->to);
    }
}

/* `line` is "ID DEPENDENCIES NAME". */
static void update_dependent(handover *h, char *line)
{
    const char *const name = getenv("SLURM_JOB_NAME");
    char *const id = strsep(&line, " ");
    const char *const list = strsep(&line, " ");
    char *const throttle = strchr(id, '%');
    const char *const task = strchr(id, '_');
    char plain[CAIRN_JOB_ID_BYTES];
    cairn_pack changed = {0};

    if (line == NULL || !cairn_scheduler_plain_id(id, plain)) {
        return;
    }
    /* The successor, other tasks of its array, and gates keep their dependencies. */
    const bool is_chain_of_task = h->state != NULL && h->state->task != NULL;
    const bool is_sibling = is_chain_of_task && task != NULL && strncmp(id, h->to, (size_t)(task - id) + 1) == 0;

    if (strcmp(plain, h->to) == 0 || is_sibling || cairn_starts_with(line, GATE_NAME)) {
        return;
    }
    if (throttle != NULL) {
        memcpy(throttle, "]", 2);
    }
    h->is_same_name = name != NULL && strcmp(line, name) == 0;
    h->is_own_task = h->state != NULL && task != NULL && fields_equal(h->state->task, task + 1);
    if (submitter()->chains->rewrite(list, change_term, h, &changed)) {
        const bool is_updated = submitter()->chains->set_dependencies(id, (const char *)changed.data);

        slurm_log(h->log, h->job, "job %s %s %s", id, is_updated ? "now waits for" : "could not be made to wait for",
                  (const char *)changed.data);
        h->has_failed |= !is_updated;
    }
    free(changed.data);
}

/* Several chains may rewrite the dependencies of one job. Without the lock that is still tried. */
static cairn_lock *lock_dependencies(void)
{
    char path[CAIRN_PATH_BYTES];
    cairn_lock *lock = NULL;
    cairn_status status = CAIRN_E_BUSY;

    if (!index_root(path) || cairn_path_format(path, NULL, "%s/dependencies", path) != CAIRN_OK) {
        return NULL;
    }
    for (const double end = cairn_monotonic() + (2 * LOCK_SECONDS); cairn_monotonic() < end; cairn_sleep(0.1)) {
        status = cairn_lock_take(&lock, path, LOCK_SECONDS, &(cairn_error){0});
        if (status != CAIRN_E_BUSY && status != CAIRN_E_AGAIN) {
            break;
        }
    }
    return status == CAIRN_OK ? lock : NULL;
}

/* Only an `aftercorr` needs a line for each task of the dependent arrays. */
static bool move_dependents(handover h)
{
    cairn_lock *const lock = lock_dependencies();

    for (int pass = 0; pass == 0 || (pass == 1 && h.has_seen_correlated); pass++) {
        char *const jobs = submitter()->chains->list_dependents(pass == 1);

        h.has_failed |= jobs == NULL;
        for (char *rest = jobs, *line; (line = strsep(&rest, "\n")) != NULL;) {
            update_dependent(&h, line);
        }
        free(jobs);
    }
    cairn_lock_release(lock);
    return !h.has_failed;
}

void chain_hand_over(const char *dir, const batch_state *state)
{
    char path[CAIRN_PATH_BYTES];

    (void)move_dependents(
        (handover){.dir = dir, .state = state, .to = state->next, .log = log_of(path, dir), .job = state->job});
}

int chain_status_of_link(void)
{
    const submitter_chains *const chains = submitter()->chains;

    return chains != NULL && chains->status_of_link != NULL ? chains->status_of_link() : CAIRN_EXIT_STOPPED;
}

/* If the dependents cannot be moved, the successor stays. It only exits with the run's status. */
void chain_end(const char *dir, const batch_state *state)
{
    char path[CAIRN_PATH_BYTES];
    const handover back = {.from = state->next, .to = state->job, .log = log_of(path, dir), .job = state->job};

    if (state->next != NULL && move_dependents(back)) {
        submitter()->cancel(state->next);
    }
}

bool chain_current_job(const char *dir, char id[CAIRN_JOB_ID_BYTES])
{
    batch_state state = {0};
    batch_queued queued = {0};

    (void)FIELDS_READ(dir, &state, NULL);
    const bool is_queued = FIELDS_READ(dir, &queued, NULL) == CAIRN_OK && !fields_equal(state.token, queued.token);
    const char *const started = state.continues ? state.next : state.job;
    const char *const job = is_queued ? queued.job : started;

    (void)snprintf(id, CAIRN_JOB_ID_BYTES, "%s", job != NULL ? job : "");
    FIELDS_FREE(&state);
    FIELDS_FREE(&queued);
    return id[0] != '\0';
}

bool chain_is_array(const char *dir)
{
    batch_queued queued = {0};
    const bool is =
        !cairn_rundir_has(dir, RUNDIR_SBATCH_STATE) && FIELDS_READ(dir, &queued, NULL) == CAIRN_OK && queued.is_array;

    FIELDS_FREE(&queued);
    return is;
}

bool chain_list_tasks(const char *dir, cairn_strings *tasks)
{
    const size_t before = tasks->count;
    char path[CAIRN_PATH_BYTES];
    cairn_names names = {0};

    (void)(chain_is_array(dir) && cairn_dir_list(dir, slurm_is_id, &names, NULL));
    for (size_t i = 0; i < names.count; i++) {
        if (cairn_rundir_has(cairn_path_join(path, dir, names.names[i]), RUNDIR_RECORD)) {
            cairn_strings_add(tasks, "%s", path);
        }
    }
    cairn_names_free(&names);
    return tasks->count > before;
}

/* A job that waits for the running link is handed over with the others. DIR may have been given to
 * a new run since. */
static void translate_term(dependency *term, void *context)
{
    char dir[CAIRN_PATH_BYTES];
    char id[CAIRN_JOB_ID_BYTES];
    batch_state state = {0};
    cairn_scheduler_job job;

    (void)context;
    if (strcmp(term->type, "aftercorr") == 0 || !index_find(term->id, dir)) {
        return;
    }
    if (chain_is_array(dir)) {
        (void)find_gate(dir, term->id);
    } else if (FIELDS_READ(dir, &state, NULL) == CAIRN_OK &&
               (chain_has_link(&state, term->id) || fields_equal(state.next, term->id)) && chain_current_job(dir, id)) {
        const bool was_lost = fields_equal(state.job, id) && !state.status.is_set && state.next != NULL &&
                              cairn_scheduler_read_job(id, &job) && !job.has_processes;
        const bool has_succeeded = state.status.is_set && state.status.value == 0;
        const char *const current = was_lost ? state.next : id;

        (void)snprintf(term->id, sizeof term->id, "%s", has_succeeded ? state.job : current);
    }
    FIELDS_FREE(&state);
}

bool chain_translate(const char *list, cairn_pack *result)
{
    return submitter()->chains->rewrite(list, translate_term, NULL, result);
}

/* ---------------------------------------------------------------- the real end */

typedef struct outcome {
    const char *queue; /* the ids of the user's jobs, one a line */
    cairn_pack active; /* those that belong to the runs, separated by colons */
    uint64_t runs, tasks;
    int status;
} outcome;

/* The id of an array matches each of its tasks. */
static void note_if_active(outcome *o, const char *id)
{
    for (const char *at = cairn_pack_string(&o->active); id != NULL && at != NULL; at = strchr(at, ':')) {
        at += *at == ':';
        if (cairn_take_text(&at, id) && strchr(":", *at) != NULL) {
            return; /* a second qdel would end the last snapshot */
        }
    }
    for (const char *at = o->queue; id != NULL && *at != '\0'; at += strcspn(at, "\n"), at += *at == '\n') {
        if (cairn_take_text(&at, id) && strchr("_\n", *at) != NULL) {
            cairn_pack_printf(&o->active, "%s%s", o->active.bytes > 0 ? ":" : "", id);
            return;
        }
    }
}

/* A job that was killed, or cancelled in the queue, has left no status. */
static void note_run(outcome *o, const char *dir, const char *id)
{
    batch_state state = {0};
    bool is_own = false;

    (void)FIELDS_READ(dir, &state, NULL);
    FIELDS_EACH(link, state.links) {
        is_own = is_own || (cairn_take_text(&link, id) && strchr("_", *link) != NULL);
    }
    if (is_own) {
        const int status = state.status.is_set ? (int)state.status.value : CAIRN_EXIT_FAILURE;

        note_if_active(o, state.job);
        note_if_active(o, state.next);
        o->runs++;
        o->tasks = fields_equal(state.array, id) ? state.tasks : 1;
        o->status = status > o->status ? status : o->status;
    }
    FIELDS_FREE(&state);
}

/* The queue is read first. A link that starts after that was in it, as the successor. */
static bool read_outcome(const char *dir, const char *id, outcome *o)
{
    char *const queue = submitter()->list_jobs();
    char task[CAIRN_PATH_BYTES];

    *o = (outcome){.queue = queue, .tasks = 1};
    if (queue == NULL) {
        return false;
    }
    note_if_active(o, id);
    note_run(o, dir, id);
    CAIRN_DIR_EACH(entry, cairn_rundir_has(dir, RUNDIR_SBATCH_STATE) ? "" : dir) {
        note_run(o, cairn_path_join(task, dir, entry.name), id);
    }
    o->status = o->runs < o->tasks && o->status == 0 ? CAIRN_EXIT_FAILURE : o->status;
    free(queue);
    return true;
}

int chain_wait(const char *dir, const char *id, bool cancels)
{
    sigset_t interrupts;
    outcome o;

    (void)sigemptyset(&interrupts);
    if (cancels) {
        (void)sigaddset(&interrupts, SIGINT);
        (void)sigaddset(&interrupts, SIGTERM);
    }
    (void)sigprocmask(SIG_BLOCK, &interrupts, NULL);
    for (uint32_t polls = 0;; polls++) {
        const struct timespec pause = cairn_timespec(fmin(1 + (polls / 4.0), POLL_SECONDS_MAX));
        const int interrupt = sigtimedwait(&interrupts, NULL, &pause);
        const bool is_known = read_outcome(dir, id, &o) && cairn_pack_string(&o.active) != NULL;

        for (char *rest = (char *)o.active.data; interrupt > 0 && is_known && rest != NULL && *rest != '\0';) {
            submitter()->cancel(strsep(&rest, ":"));
        }
        const bool is_over = is_known && o.active.bytes == 0;

        free(o.active.data);
        if (is_over || interrupt > 0) {
            return is_over ? o.status : 128 + interrupt;
        }
    }
}

/* If the gate cannot be replaced by a later one, it waits itself. */
int chain_gate(const char *array_dir, const char *array)
{
    const cairn_scheduler_start self = submitter_this_start();
    char next[CAIRN_JOB_ID_BYTES];
    outcome o;
    const bool is_known = read_outcome(array_dir, array, &o) && cairn_pack_string(&o.active) != NULL;
    int status = o.status;

    if (!is_known || o.active.bytes > 0) {
        status = is_known && submit_gate(array_dir, array, (const char *)o.active.data, next) &&
                         move_dependents((handover){.from = self.id, .to = next, .job = self.id})
                     ? chain_status_of_link()
                     : chain_wait(array_dir, array, false);
    }
    free(o.active.data);
    return status;
}
