#include "command/supervisor/gpu.h"

#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/steps/renewal.h"
#include "foundation/scheduler/scheduler.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define REQUEST_BYTES     400
#define NO_DEVICE_BUFFERS "Do not pass device memory to MPI"

bool cairn_gpu_is_given_by(const char *variable)
{
    static const char *const hiding[] = {"", "-1", "NoDevFiles", "none", "void"};
    const char *const value = strchr(variable, '=');

    for (size_t i = 0; value != NULL && i < CAIRN_COUNT_OF(hiding); i++) {
        if (strcmp(value + 1, hiding[i]) == 0) {
            return false;
        }
    }
    for (const cairn_scheduler *const *system = cairn_schedulers; *system != NULL; system++) {
        if (cairn_scheduler_lists((*system)->gpus, variable) && *system == cairn_scheduler_current()) {
            return true;
        }
    }
    return cairn_selects_devices(variable);
}

static bool is_gpu_option(const char *word)
{
    static const char *const starts[] = {"--gpus", "--gres=gpu", "--ntasks-per-gpu", "-gpus-per-proc"};
    bool is_found = false;

    for (size_t i = 0; !is_found && i < CAIRN_COUNT_OF(starts); i++) {
        is_found = cairn_starts_with(word, starts[i]);
    }
    return is_found;
}

/* Looks among a launcher's arguments for an option that asks for GPUs, or that sets such a
 * variable. The value may be a word of its own, as in `--gres gpu:1` and `-genv NAME VALUE`. */
static bool find_in_words(const char *const *words, char request[REQUEST_BYTES])
{
    for (size_t i = 0; words != NULL && words[i] != NULL; i++) {
        const bool sets_variable = i > 0 && (strcmp(words[i - 1], "-genv") == 0 || strcmp(words[i - 1], "-env") == 0);
        const bool is_joined =
            words[i + 1] != NULL && strchr(words[i], '=') == NULL && (sets_variable || strcmp(words[i], "--gres") == 0);

        (void)snprintf(request, REQUEST_BYTES, "%s%s%s", words[i], is_joined ? "=" : "", is_joined ? words[i + 1] : "");
        if (is_gpu_option(request) || (strchr(request, '=') != NULL && cairn_gpu_is_given_by(request))) {
            return true;
        }
    }
    return false;
}

/* Finds the variable or the option by which the job asks for a GPU. */
static bool find_request(const cairn_run_options *options, char request[REQUEST_BYTES])
{
    char **const words =
        options->launcher_arguments != NULL ? cairn_shell_split_leniently(options->launcher_arguments) : NULL;
    bool is_found = find_in_words((const char *const *)words, request) ||
                    (options->kind.is_launcher && find_in_words(options->job, request));

    free((void *)words);
    for (char **variable = environ; !is_found && *variable != NULL; variable++) {
        (void)snprintf(request, REQUEST_BYTES, "%s", *variable);
        is_found = cairn_gpu_is_given_by(*variable);
    }
    return is_found;
}

static const char *describe_saving(const cairn_program *program, const cairn_run_options *options)
{
    if (options->kind.saves_processes) {
        return "The program is saved only while it has none open. If it continues from its own restart files, add "
               "--own-restart. " NO_DEVICE_BUFFERS;
    }
    if (program->kind == CAIRN_PROGRAM_LINKED) {
        return "Snapshots have the named state in host memory, to which the program must copy what is on the "
               "device. " NO_DEVICE_BUFFERS;
    }
    return "Snapshots have only the state that a program names in host memory";
}

void cairn_gpu_warn(const cairn_program *program, const cairn_run_options *options, cairn_console *console)
{
    char request[REQUEST_BYTES];
    /* The script of a step has warned of the job's request. */
    const bool has_request = !options->kind.is_step && find_request(options, request);
    const char *const saving = describe_saving(program, options);

    if (program->kind == CAIRN_PROGRAM_UNMODIFIED || options->own_restart) { /* the user expects no snapshots */
        return;
    }
    if (options->hook != NULL && strcmp(options->hook, "cuda") == 0) {
        if (!options->kind.is_step) {
            cairn_console_print(console, CAIRN_WARNING,
                                "--hook cuda has never run on a GPU: try it with `cairn rehearse` before you rely on "
                                "it. It saves a program that uses a GPU only at a stop");
        }
    } else if (program->uses_gpu) {
        cairn_console_print(console, CAIRN_WARNING, "%s is built for a GPU, which Cairn cannot save. %s",
                            cairn_path_base(program->name), saving);
    } else if (has_request) {
        cairn_console_print(console, CAIRN_WARNING, "the job asks for a GPU (%s), which Cairn cannot save. %s", request,
                            saving);
    }
}
