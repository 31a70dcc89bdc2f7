#include "command/supervisor/launcher/preload.h"

#include "command/supervisor/companion.h"
#include "command/supervisor/launcher/inspect.h"
#include "command/supervisor/launcher/report.h"
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/input_files/opens.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/preloads.h"

#include <fcntl.h>
#include <unistd.h>

/* Names a given option that acts only on MPI calls that go through Cairn, or returns NULL. Spares
 * would be ranks of MPI_COMM_WORLD, so the program would solve another problem. */
static const char *option_for_cairns_mpi(const cairn_run_options *options)
{
    const struct {
        bool is_given;
        const char *name;
    } all[] = {{options->in_place, "--spares"},
               {options->trace, "--trace"},
               {options->watch != NULL, "--watch"},
               {options->clock != NULL, "--clock"},
               {options->kill_count > 0, "--kill"},
               {options->hang_timeout > 0, "--hang-timeout"},
               {options->wait_timeout > 0, "--wait-timeout"}};

    for (size_t i = 0; i < CAIRN_COUNT_OF(all); i++) {
        if (all[i].is_given) {
            return all[i].name;
        }
    }
    return NULL;
}

static void announce_unmodified(const char *name, const cairn_run_options *options, cairn_console *console)
{
    const char *const recovery = options->restarts == 0              ? "does not restart it"
                                 : options->resume_arguments != NULL ? "restarts it with the arguments of --resume-with"
                                                                     : "restarts it from the beginning";

    cairn_console_print(console, CAIRN_NOTE,
                        "%s runs unmodified: Cairn takes no snapshots of it, and %s after a failure",
                        cairn_path_base(name), recovery);
}

/* Finds a library to preload. There is none if the user controls the ranks' LD_PRELOAD, or has a list
 * of variables, beside which mpirun accepts no -x. */
static bool find_library(const char *name, const cairn_run_options *options, char path[CAIRN_PATH_BYTES])
{
    const char *const arguments = options->launcher_arguments != NULL ? options->launcher_arguments : "";
    char tools[CAIRN_PATH_BYTES];

    return strstr(arguments, "LD_PRELOAD") == NULL && strstr(arguments, "env_list") == NULL &&
           getenv("OMPI_MCA_mca_base_env_list") == NULL && cairn_companion_find(path, NULL) == CAIRN_OK &&
           access(cairn_path_join(path, cairn_path_parent(tools, path), name), R_OK) == 0;
}

void cairn_guard_prepare(const char *dir)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, dir, RUNDIR_OTHER_MPI, NULL);
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, CAIRN_FILE_MODE);
    cairn_close(&fd);
}

void cairn_guard_read(const char *dir, char *text, size_t capacity)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, dir, RUNDIR_OTHER_MPI, NULL);
    text[cairn_file_read_start(path, text, capacity) > 0 ? strcspn(text, "\n") : 0] = '\0';
}

/* Finds the variable in a launcher's argument, such as `LD_PRELOAD=LIST` or `--export=ALL,LD_PRELOAD`.
 * Returns what follows its name, or NULL. */
static const char *find_variable(const char *word)
{
    const char *const name = strstr(word, CAIRN_PRELOAD);

    return name != NULL && (name == word || strchr("=,;", name[-1]) != NULL) &&
                   strchr("=,;", name[strlen(CAIRN_PRELOAD)]) != NULL
               ? name + strlen(CAIRN_PRELOAD)
               : NULL;
}

/* Hydra's options have the form -genv NAME VALUE. */
static bool has_separate_value(char *const *words, size_t index)
{
    return index > 0 && strcmp(words[index], CAIRN_PRELOAD) == 0 && strstr(words[index - 1], "env") != NULL &&
           strstr(words[index - 1], "list") == NULL && words[index + 1] != NULL;
}

/* The list that the ranks would have without Cairn's libraries, which the caller frees; or NULL. */
static char *find_users_list(const cairn_run_options *options)
{
    char **const words =
        options->launcher_arguments != NULL ? cairn_shell_split_leniently(options->launcher_arguments) : NULL;
    const char *list = getenv(CAIRN_PRELOAD);

    for (size_t i = 0; words != NULL && words[i] != NULL; i++) {
        const char *const rest = find_variable(words[i]);

        list = has_separate_value(words, i) ? words[i + 1] : rest != NULL && *rest == '=' ? rest + 1 : list;
    }
    char *const copy = list != NULL ? strndup(list, strcspn(list, ",;")) : NULL;

    free(words);
    return copy;
}

void cairn_preload_add_arguments(const cairn_program *program, char *const *words, cairn_strings *arguments)
{
    for (size_t i = 0; words[i] != NULL; i++) {
        const char *const rest = find_variable(words[i]);

        if (rest == NULL || program->preload_list == NULL || has_separate_value(words, i)) {
            cairn_strings_add(arguments, "%s", words[i]);
        } else {
            cairn_strings_add(arguments, "%.*s=%s%s", (int)(rest - words[i]), words[i], program->preload_list,
                              rest + strcspn(rest, ",;"));
        }
    }
}

static void add_library(cairn_pack *list, const char *path)
{
    cairn_pack_printf(list, "%s%s", list->bytes > 0 ? ":" : "", path);
}

/* The guard refuses another MPI where the executable does not show one, and comes last. Cairn's own jobs
 * compare their input themselves. Returns false without memory. */
static bool list_libraries(cairn_program *program, const cairn_run_options *options)
{
    const bool may_name_state = program->kind != CAIRN_PROGRAM_UNMODIFIED && !options->own_restart;
    char guard[CAIRN_PATH_BYTES];
    char opens[CAIRN_PATH_BYTES];
    cairn_pack list = {0};

    program->has_guard = program->may_be_serial && find_library(CAIRN_GUARD_NAME, options, guard);
    program->notes_opens =
        may_name_state && !cairn_program_is_own_job(program) && find_library(CAIRN_OPENS_LIBRARY, options, opens);
    if (!program->has_guard && !program->notes_opens) {
        return true;
    }
    char *const own = find_users_list(options);

    if (own != NULL) {
        add_library(&list, own);
    }
    if (program->notes_opens) {
        add_library(&list, opens);
    }
    if (program->has_guard) {
        add_library(&list, guard);
    }
    free(own);
    program->preload_list = cairn_pack_string(&list);
    return program->preload_list != NULL;
}

cairn_status cairn_preload_choose(cairn_program *program, const cairn_run_options *options, cairn_console *console,
                                  cairn_error *error)
{
    const char *const executable = cairn_program_behind_env(program, options->job);
    const cairn_inspection found = cairn_inspect(executable);

    program->uses_gpu = found.uses_gpu;
    program->may_be_serial = !found.uses_cairn && !found.uses_mpi;
    if (cairn_inspection_check_mpi(&found, executable, error) != CAIRN_OK) {
        return error->status;
    }
    if (found.uses_cairn) {
        program->kind = found.uses_cairnmpi ? CAIRN_PROGRAM_LINKED : CAIRN_PROGRAM_NATIVE;
    } else if (found.uses_mpi) {
        program->kind = CAIRN_PROGRAM_UNMODIFIED;
    }
    const char *const option = option_for_cairns_mpi(options);

    if (program->kind == CAIRN_PROGRAM_UNMODIFIED && option != NULL) {
        return cairn_fail(
            error, CAIRN_E_INVALID,
            "%s does not work with %s, whose MPI calls bypass Cairn in this form. Leave it out, or write: "
            "cairn -n %u [OPTIONS] %s [ARGS]",
            option, cairn_path_base(executable), options->ranks, program->name);
    }
    if (program->kind == CAIRN_PROGRAM_UNMODIFIED && !options->quiet) {
        announce_unmodified(executable, options, console);
    }
    return list_libraries(program, options) ? CAIRN_OK : cairn_fail(error, CAIRN_E_NOMEM, "LD_PRELOAD");
}
