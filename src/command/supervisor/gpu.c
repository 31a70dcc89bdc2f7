#include "command/supervisor/gpu.h"

#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/rundir/steps/renewal.h"
#include "foundation/scheduler/scheduler.h"

#include <unistd.h>

#define NO_DEVICE_BUFFERS "Do not pass device memory to MPI"

/* Whether "NAME=VALUE" says that the job has a GPU. The batch node may have none of its job's. */
static bool gives_gpu(const char *variable)
{
    static const char *const of_jobs[] = {"SLURM_JOB_GPUS", "SLURM_GPUS", "SLURM_GPUS_PER_NODE", NULL};
    static const char *const hiding[] = {"", "-1", "NoDevFiles", "none", "void"};
    const char *const value = strchr(variable, '=');

    for (size_t i = 0; value != NULL && i < CAIRN_COUNT_OF(hiding); i++) {
        if (strcmp(value + 1, hiding[i]) == 0) {
            return false;
        }
    }
    return cairn_selects_devices(variable) || cairn_scheduler_lists(of_jobs, variable);
}

/* The first option in a text that asks a launcher for GPUs, or NULL. */
static const char *find_option(const char *text)
{
    static const char *const starts[] = {"--gpus", "--gres=gpu", "--gres gpu", "--ntasks-per-gpu", "-gpus-per-proc"};
    const char *found = NULL;

    for (size_t i = 0; text != NULL && found == NULL && i < CAIRN_COUNT_OF(starts); i++) {
        found = strstr(text, starts[i]);
    }
    return found;
}

/* The variable or the option by which the job asks for a GPU, or NULL. */
static const char *find_request(const cairn_run_options *options)
{
    const char *found = find_option(options->launcher_arguments);

    for (const char *const *word = options->job; options->kind.adopts_step && found == NULL && *word != NULL; word++) {
        found = find_option(*word);
    }
    for (char **variable = environ; found == NULL && *variable != NULL; variable++) {
        found = gives_gpu(*variable) ? *variable : NULL;
    }
    return found;
}

static const char *describe_saving(const cairn_program *program, const cairn_run_options *options)
{
    if (options->kind.is_script && !options->kind.adopts_step) {
        return "A command that has opened one begins again after an interruption, so its work on the GPU is lost. If "
               "it is part of a shell script, the other commands and the files are saved. " NO_DEVICE_BUFFERS;
    }
    if (options->kind.saves_processes) {
        return "The program is saved only while it has none open, so the work from then on is repeated after an "
               "interruption. " NO_DEVICE_BUFFERS;
    }
    if (program->kind == CAIRN_PROGRAM_LINKED) {
        return "Snapshots have the named state in host memory, to which the program must copy what is on the "
               "device. " NO_DEVICE_BUFFERS;
    }
    return "Snapshots have only the state that a program names in host memory";
}

void cairn_gpu_warn(const cairn_program *program, const cairn_run_options *options, cairn_console *console)
{
    /* The script of a step has warned of the job's request. */
    const char *const request = options->kind.is_step ? NULL : find_request(options);
    const char *const saving = describe_saving(program, options);

    if (program->kind == CAIRN_PROGRAM_UNMODIFIED) { /* the user has heard that it has no snapshots */
        return;
    }
    if (program->uses_gpu) {
        cairn_console_print(console, CAIRN_WARNING, "%s is built for a GPU, which Cairn cannot save. %s",
                            cairn_path_base(program->name), saving);
    } else if (request != NULL) {
        cairn_console_print(console, CAIRN_WARNING, "the job asks for a GPU (%.*s), which Cairn cannot save. %s",
                            (int)strcspn(request, " "), request, saving);
    }
}
