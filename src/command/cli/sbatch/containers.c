#include "command/cli/sbatch/containers.h"

#include "command/supervisor/companion.h"
#include "command/supervisor/launcher/inspect.h"
#include "foundation/base/fail.h"
#include "foundation/os/child.h"
#include "foundation/os/rank/container_call.h"
#include "foundation/os/rank/container_runtime.h"
#include "foundation/os/shell.h"

#include <stdlib.h>
#include <unistd.h>

#define TRIAL_SECONDS 20
#define UNSAVED       "this container runs without snapshots, and from its beginning after a requeue: "

/* The tool only prints its usage. Any other failure that names it is the dynamic loader's. A login
 * node that starts no containers at all tells nothing. */
static bool lacks_c_library(const char *runtime, const char *image)
{
    char tools[CAIRN_PATH_BYTES];
    char tool[CAIRN_PATH_BYTES];
    char *output = NULL;

    if (cairn_companion_find(tool, NULL) != CAIRN_OK) {
        return false;
    }
    (void)cairn_path_join(tool, cairn_path_parent(tools, tool), CAIRN_CONTAINER_TOOL);
    const cairn_child trial = {.argv = CAIRN_ARGV(runtime, "exec", "--bind", tools, image, tool), .new_group = true};
    const int status = cairn_child_run(&trial, true, TRIAL_SECONDS, &output, NULL);
    const bool lacks = status > 0 && status != CAIRN_EXIT_USAGE && strstr(output, tool) != NULL;

    free(output);
    return lacks;
}

static bool is_new_local_image(const char *image, cairn_strings *tried)
{
    if (image == NULL || access(image, R_OK) != 0 || cairn_strings_find(tried, image) != NULL) {
        return false;
    }
    cairn_strings_add(tried, "%s", image);
    return true;
}

/* Other tools have `exec` and `run` too, so a variable counts as Apptainer only if the call has
 * something that they lack. */
static bool is_apptainer_by_variable(char *const *words)
{
    static const char *const marks[] = {".sif",         "docker://", "--bind",     "--writable-tmpfs", "--contain",
                                        "--containall", "--compat",  "--fakeroot", "--cleanenv"};

    for (char *const *at = words + 1; words[0][0] == '$' && *at != NULL; at++) {
        for (size_t i = 0; i < CAIRN_COUNT_OF(marks); i++) {
            if (marks[i][0] == '-' ? strcmp(*at, marks[i]) == 0 : strstr(*at, marks[i]) != NULL) {
                return true;
            }
        }
    }
    return false;
}

/* `words` begins with the script's word for the runtime. */
static cairn_status check_call(const char *runtime, char *const *words, cairn_strings *tried, cairn_error *obstacle)
{
    if (!cairn_container_is_known(runtime)) {
        return cairn_fail(obstacle, CAIRN_E_STATE, UNSAVED "only those of apptainer, singularity and bwrap are saved");
    }
    const cairn_container_call call = cairn_container_parse(runtime, words);

    if (call.verdict != CAIRN_CALL_IS_HELD) {
        return call.verdict == CAIRN_CALL_IS_UNSAVED ? cairn_fail(obstacle, CAIRN_E_STATE, UNSAVED "%s", call.obstacle)
                                                     : CAIRN_OK;
    }
    if (words[call.command] != NULL && cairn_is_launcher_name(cairn_path_base(words[call.command]))) {
        return cairn_fail(obstacle, CAIRN_E_STATE, UNSAVED "it contains the launcher; put %s before %s",
                          words[call.command], words[0]);
    }
    for (size_t i = 1; i < call.prefix; i++) {
        if (strcmp(words[i], "--writable-tmpfs") == 0) {
            return cairn_fail(obstacle, CAIRN_E_STATE,
                              "this container has the option %s, so its image is unpacked, and it is saved only "
                              "until it changes a file of that; bind the directories that it writes to instead",
                              words[i]);
        }
    }
    if (words[0][0] != '$' && is_new_local_image(call.image, tried) && lacks_c_library(words[0], call.image)) {
        return cairn_fail(obstacle, CAIRN_E_STATE,
                          UNSAVED "%s has no glibc, or an older one than Cairn needs. Under a launcher, an MPI program "
                                  "in it cannot start",
                          call.image);
    }
    return CAIRN_OK;
}

/* A runtime may follow a launcher's options, so any word counts. A module of that name does not. */
bool containers_find_obstacle(const char *line, cairn_strings *tried, cairn_error *obstacle)
{
    char **const words = cairn_shell_split(line);
    cairn_status status = CAIRN_OK;

    for (char **at = words; at != NULL && *at != NULL && **at != '#' && status == CAIRN_OK; at++) {
        if (strcmp(*at, "module") == 0 || strcmp(*at, "ml") == 0 || strcmp(*at, "echo") == 0) {
            break;
        }
        if (at[1] != NULL && cairn_is_container_runtime(cairn_path_base(*at)) &&
            (at == words || strchr(*at, '/') == NULL || cairn_container_is_known(*at))) {
            status = check_call(*at, at, tried, obstacle);
        } else if (is_apptainer_by_variable(at)) {
            status = check_call("apptainer", at, tried, obstacle);
        }
    }
    free((void *)words);
    return status != CAIRN_OK;
}
