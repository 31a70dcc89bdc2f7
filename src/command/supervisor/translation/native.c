/* Translates a call that runs natively (rundir/steps/native.h). There is no survey and no carrier.
 * The only task is the launcher with its own arguments, and its companion starts as a script's does. */
#include "command/supervisor/translation/parts.h"

#include "command/supervisor/gpu.h"
#include "command/supervisor/launcher/script.h"
#include "command/supervisor/steps/end.h"
#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/dir.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/notify.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/ending.h"
#include "foundation/rundir/originals.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/run_record.h"
#include "foundation/scheduler/scheduler.h"

#include <sys/stat.h>
#include <unistd.h>

#define HOSTFILE_BYTES_MAX (16 << 20)

/* ---------------------------------------------------------------- the causes */

static bool is_on(const char *value)
{
    return value != NULL && value[0] != '\0' && strcmp(value, "0") != 0 && strcmp(value, "false") != 0;
}

/* Only the container has the programs, and a rehearsal could not put back what other hosts change. */
static const char *find_hindrance(const cairn_translation *t, const cairn_run_options *options)
{
    const bool may_leave_host = t->present.whole.nodes.count > 0 || cairn_call_names_hosts(&t->call) ||
                                cairn_step_request_family(t->request) == LAUNCHER_SLURM ||
                                cairn_strings_find(&t->request->environment, CAIRN_NATIVE_LAUNCHER) != NULL;

    if (options->container != NULL) {
        return "with --container";
    }
    return may_leave_host && cairn_is_rehearsed(t->dir) ? "in a rehearsal that may use other hosts" : NULL;
}

bool translation_may_be_native(const cairn_translation *t, const cairn_run_options *options)
{
    return !options->no_native && find_hindrance(t, options) == NULL;
}

cairn_status translation_find_native(cairn_translation *t, const cairn_run_options *options, cairn_error *error)
{
    const char *const variable = cairn_config_name(CONFIG_NATIVE);
    const char *const order = cairn_value_in(&t->request->environment, variable);

    if (t->stored_count > 0) {
        const char *const stored = cairn_task_get(t->stored, TASK_NATIVE);

        if (stored != NULL || !cairn_native_read(t->caller.home, t->native)) {
            (void)snprintf(t->native, sizeof t->native, "%s", stored != NULL ? stored : "");
        }
        return CAIRN_OK;
    }
    if (is_on(order) && strcmp(order, CAIRN_NATIVE_COMMANDS) != 0) {
        const char *const hindrance = find_hindrance(t, options);

        (void)snprintf(t->native, sizeof t->native, "%s is set", variable);
        return hindrance == NULL ? CAIRN_OK
                                 : cairn_fail(error, CAIRN_E_INVALID, "%s does not work %s", variable, hindrance);
    }
    if (cairn_strings_find(&t->request->environment, CAIRN_NATIVE_LAUNCHER) == NULL) {
        return CAIRN_OK;
    }
    (void)snprintf(t->native, sizeof t->native, "%s is a launcher that Cairn does not support",
                   t->request->arguments.items[0]);
    return translation_may_be_native(t, options)
               ? CAIRN_OK
               : cairn_fail(error, CAIRN_E_INVALID,
                            "%.300s: use Open MPI's mpirun, Hydra's mpiexec.hydra (MPICH, MVAPICH, Intel MPI) or "
                            "Slurm's srun",
                            t->native);
}

static bool is_given_gpu(const cairn_step_task *task)
{
    for (size_t i = 0; i < task->count; i++) {
        if (task->items[i][0] == TASK_VARIABLE && cairn_gpu_is_given_by(task->items[i] + 1)) {
            return true;
        }
    }
    return false;
}

static const char *find_gpu_switch(const cairn_step_task *task)
{
    static const char *const names[] = {"MPICH_GPU_SUPPORT_ENABLED",
                                        "MPICH_RDMA_ENABLED_CUDA",
                                        "MPIR_CVAR_ENABLE_GPU",
                                        "MV2_USE_CUDA",
                                        "MV2_USE_ROCM",
                                        "MVP_USE_CUDA",
                                        "MVP_ENABLE_GPU",
                                        "I_MPI_OFFLOAD",
                                        "OMPI_MCA_opal_cuda_support",
                                        "PSM2_CUDA",
                                        "PSP_CUDA"};

    for (size_t i = 0; i < CAIRN_COUNT_OF(names); i++) {
        if (is_on(cairn_task_getenv(task, names[i]))) {
            return names[i];
        }
    }
    return NULL;
}

/* Some sites set such a switch for all jobs, so it counts only where there is a GPU. */
void translation_judge_task(cairn_translation *t, cairn_step_task *task, const cairn_inspection *found)
{
    const bool has_gpu = found->uses_gpu || is_given_gpu(task);
    const char *const gpu_switch = has_gpu ? find_gpu_switch(task) : NULL;

    if (found->has_static_mpi || found->embeds_mpi) {
        (void)snprintf(t->native, sizeof t->native, "the program's MPI is linked statically");
    } else if (gpu_switch != NULL) {
        (void)snprintf(t->native, sizeof t->native, "%s asks for GPU-aware messages", gpu_switch);
    }
    if (translation_appends(&t->call)) { /* no rollback would take the first lines out of its files */
        return;
    }
    cairn_task_add(task, TASK_MAY_BE_NATIVE, "1");
    if (has_gpu) {
        cairn_task_add(task, TASK_HAS_GPU, "1");
    }
    if ((has_gpu || found->missing > 0 || !found->uses_mpi) &&
        cairn_task_get(t->survey.tasks, TASK_KEEPS_START) == NULL) {
        cairn_task_add(t->survey.tasks, TASK_KEEPS_START, "1");
    }
}

/* ---------------------------------------------------------------- the task */

static bool names_hosts(const cairn_translation *t, const char *option)
{
    const char *const bare = option + strspn(option, "-");
    char name[64];

    (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(bare, "="), bare);
    const cairn_option_row *const row = bare != option ? cairn_dialect_find(cairn_dialect_of(t->request), name) : NULL;

    return row != NULL && (row->role == OPTION_HOSTS || row->role == OPTION_HOSTFILE || row->role == OPTION_EXCLUDE);
}

/* A resumed script knows the hosts of an earlier allocation. `value` is a list of hosts or a file of
 * them, which is replaced by a copy if a name has changed. */
static cairn_status rename_hosts(const cairn_translation *t, size_t index, const char *value, cairn_pack *word,
                                 cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char *text = NULL;
    cairn_pack renamed = {0};
    cairn_status status = CAIRN_OK;

    if (cairn_file_read(value, HOSTFILE_BYTES_MAX, &text, NULL, NULL) != CAIRN_OK) {
        cairn_present_rename(&t->present, value, word);
        return CAIRN_OK;
    }
    cairn_present_rename(&t->present, text, &renamed);
    if (cairn_pack_string(&renamed) != NULL && strcmp((const char *)renamed.data, text) != 0) {
        (void)cairn_rundir_numbered(path, t->caller.home, RUNDIR_TASK_HOSTS, index, NULL);
        status = cairn_replace_file(path, renamed.data, renamed.bytes, error);
        value = path;
    }
    cairn_pack_printf(word, "%s", value);
    word->failed |= renamed.failed;
    free(renamed.data);
    free(text);
    return status;
}

static bool has_other_hosts(const cairn_present *present)
{
    for (uint32_t i = 0; i < present->earlier_count; i++) {
        for (size_t k = 0; k < present->earlier[i].count; k++) {
            if (strcmp(cairn_present_host(present, present->earlier[i].items[k]), present->earlier[i].items[k]) != 0) {
                return true;
            }
        }
    }
    return false;
}

static bool is_program(const char *word)
{
    char path[CAIRN_PATH_BYTES];
    struct stat file;

    return stat(cairn_find_in_path(word, path) ? path : word, &file) == 0 && S_ISREG(file.st_mode) &&
           (file.st_mode & S_IXUSR) != 0;
}

/* An unknown option may have values, so only an executable file ends the launcher's options. */
static cairn_status add_arguments(const cairn_translation *t, cairn_step_task *task, cairn_error *error)
{
    const cairn_strings *const words = &t->request->arguments;
    const bool has_moved = has_other_hosts(&t->present);
    bool is_of_launcher = true;
    cairn_status status = CAIRN_OK;

    cairn_task_add(task, TASK_ARGUMENT, "%s", words->items[0]);
    for (size_t i = 1; i < words->count && status == CAIRN_OK; i++) {
        const char *const text = words->items[i];
        const char *const attached = names_hosts(t, text) ? strchr(text, '=') : NULL;
        const bool follows = names_hosts(t, words->items[i - 1]) && strchr(words->items[i - 1], '=') == NULL;
        const char *const value = attached != NULL ? attached + 1 : text;
        cairn_pack word = {0};

        if (has_moved && is_of_launcher && (attached != NULL || follows)) {
            cairn_pack_printf(&word, "%c%.*s", TASK_ARGUMENT, (int)(value - text), text);
            status = rename_hosts(t, i, value, &word, error);
            cairn_strings_take(task, &word);
            continue;
        }
        cairn_task_add(task, TASK_ARGUMENT, "%s", text);
        is_of_launcher = strcmp(text, ":") == 0 || (is_of_launcher && !is_program(text));
    }
    return status;
}

static void add_environment(const cairn_translation *t, cairn_step_task *task)
{
    cairn_strings variables = {0};

    cairn_present_environment(&t->present, &t->request->environment, &variables);
    cairn_strings_remove(&variables, CAIRN_NATIVE_LAUNCHER);
    for (size_t i = 0; i < variables.count; i++) {
        cairn_task_add(task, TASK_VARIABLE, "%s", variables.items[i]);
    }
    if (geteuid() == 0) { /* as in a survey */
        cairn_task_add(task, TASK_VARIABLE, "OMPI_ALLOW_RUN_AS_ROOT=1");
        cairn_task_add(task, TASK_VARIABLE, "OMPI_ALLOW_RUN_AS_ROOT_CONFIRM=1");
    }
    task->has_failed |= variables.has_failed;
    cairn_strings_free(&variables);
}

/* Under PBS and LSF a launcher reaches other hosts through a library, which no agent notices. */
static cairn_status write_task(const cairn_translation *t, cairn_error *error)
{
    const cairn_step_request *const request = t->request;
    char path[CAIRN_PATH_BYTES];
    char host[CAIRN_HOST_NAME_BYTES];
    cairn_step_task task = {0};

    cairn_task_add(&task, TASK_NATIVE, "%s", t->native);
    cairn_task_add(&task, TASK_FOUND, "%s", request->launcher);
    cairn_task_add(&task, TASK_HOST, "%s", cairn_host_name(host));
    cairn_task_add(&task, TASK_NODE, "%s", host);
    cairn_task_add(&task, TASK_WORKDIR, "%s", request->workdir);
    cairn_task_add(&task, TASK_UMASK, "%u", (unsigned)request->umask);
    cairn_task_add(&task, TASK_TERMINAL, "0");
    if (t->present.is_allocated && t->present.hosts.count > 1 && cairn_scheduler_current() != &cairn_slurm) {
        cairn_task_add(&task, TASK_LEAVES_HOST, "1");
    }
    for (size_t i = 0; i < request->limits.count; i++) {
        cairn_task_add(&task, TASK_LIMIT, "%s", request->limits.items[i]);
    }
    add_environment(t, &task);
    (void)cairn_rundir_path(path, t->caller.home, RUNDIR_TASK_TABLE, NULL);
    cairn_status status = add_arguments(t, &task, error);

    if (status == CAIRN_OK) {
        status = cairn_tasks_write(path, &task, 1, error);
    }
    cairn_strings_free(&task);
    return status;
}

/* ---------------------------------------------------------------- the run */

/* The ranks have rolled their files back, so their snapshots are of no use. The launcher now chooses
 * who gets the input, and writes the files of its options for output itself. */
static cairn_status discard_attempt(const cairn_translation *t, const cairn_step_task *first, cairn_run_record *record,
                                    cairn_error *error)
{
    const char *const dir = t->caller.dir;
    const cairn_rundir_entry streams[] = {cairn_task_get(first, TASK_OUTPUT) != NULL ? RUNDIR_OUTPUT : RUNDIR_STREAMS,
                                          cairn_task_get(first, TASK_ERRORS) != NULL ? RUNDIR_ERRORS : RUNDIR_STREAMS};
    char path[CAIRN_PATH_BYTES];
    cairn_status status = cairn_step_discard_snapshots(dir, record, error);

    for (size_t i = 0; status == CAIRN_OK && i < CAIRN_COUNT_OF(streams); i++) {
        (void)cairn_rundir_of_run(path, dir, record->run, streams[i], NULL);
        status = cairn_remove_tree(path, error);
    }
    record->transparent = 1;
    if (status != CAIRN_OK) {
        return status;
    }
    return cairn_run_record_write(dir, record, error);
}

/* The new table is written after this, so an interrupted call is repeated. */
static cairn_status become_native(const cairn_translation *t, const cairn_step_task *first, cairn_error *error)
{
    cairn_run_record *record = NULL;
    char step[32] = "";
    cairn_status status = cairn_native_mark(t->caller.home, t->native, error);

    if (status == CAIRN_OK && first->count > 0 && cairn_run_record_read(t->caller.dir, &record, NULL) == CAIRN_OK) {
        status = discard_attempt(t, first, record, error);
    }
    cairn_run_record_free(record);
    if (status != CAIRN_OK) {
        return status;
    }
    if (t->caller.step != 0) {
        (void)snprintf(step, sizeof step, "step %u", t->caller.step);
    }
    cairn_notify_to(t->caller.notices, CAIRN_WARNING,
                    "%s is not saved: %s. It %s with its own launcher and MPI" CAIRN_OBSTACLE_ADVICE,
                    step[0] != '\0' ? step : "the run", t->native,
                    first->count > 0 ? "has been rolled back, and begins again" : "runs");
    return CAIRN_OK;
}

cairn_status translation_go_native(cairn_translation *t, cairn_run_options *options, cairn_error *error)
{
    char table[CAIRN_PATH_BYTES];
    cairn_step_task first = {0};

    cairn_survey_end(&t->survey); /* which releases srun's resources */
    (void)cairn_rundir_path(table, t->caller.home, RUNDIR_TASK_TABLE, NULL);
    (void)cairn_task_read(table, 0, &first, NULL, NULL);
    const cairn_status status =
        cairn_task_get(&first, TASK_NATIVE) != NULL ? CAIRN_OK : become_native(t, &first, error);

    cairn_strings_free(&first);
    if (status != CAIRN_OK || write_task(t, error) != CAIRN_OK) {
        return error->status;
    }
    t->layout.entry_tool = NULL;
    t->layout.await_survey = NULL;
    *options = cairn_script_options(options);
    options->kind.is_native = true;
    options->streams = (cairn_stream_options){0};
    options->allocation = t->present.is_allocated ? t->present.whole : (cairn_allocation){0};
    options->program = NULL;
    options->ranks = 1;
    options->layout = &t->layout;
    for (uint32_t i = 0; i < options->kill_count; i++) {
        options->kills[i].rank = 0;
    }
    return CAIRN_OK;
}

cairn_status translation_fall_back(void *context, cairn_run_options *options, cairn_error *error)
{
    cairn_translation *const t = context;

    (void)cairn_native_read(t->caller.home, t->native);
    return translation_go_native(t, options, error);
}
