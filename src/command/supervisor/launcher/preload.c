/* Decides whether libcairnmpi is preloaded into an unmodified program. That is done only for --mpi
 * or for an option that needs the library, since it has risks:
 *
 * - The symbols of a program and its libraries show which MPI functions it may call, but not what
 *   its plugins do. C++ code refers to MPI_Comm_spawn in unused copies of MPI's C++ bindings, so
 *   there only an actual call counts.
 * - On a host that lacks the library, ld.so ignores LD_PRELOAD, and the ranks would wait for ever.
 *   The supervisor sees the warning of ld.so, and launches again without the library.
 * - The library copies with the CPU, which cannot read the memory of a GPU.
 * - Floating-point sums may differ in their last digits. Open MPI chooses the order of addition by
 *   its version, the site's parameters, the size of the data and the placement of the ranks. Its
 *   own reductions cannot be used, since they neither report failures nor appear in traces. */
#include "command/supervisor/launcher/preload.h"

#include "command/supervisor/companion.h"
#include "command/supervisor/launcher/carrier.h"
#include "command/supervisor/launcher/inspect.h"
#include "command/supervisor/launcher/report.h"
#include "foundation/base/array.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/shell.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/preloads.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <unistd.h>

#define LIBRARY_NAME "libcairnmpi.so." CAIRN_LIBRARY_VERSION

/* Whether libcairnmpi can be preloaded into a program. */
typedef enum fit {
    FIT_YES,
    FIT_LINKED,     /* it is linked with Cairn already */
    FIT_INCOMPLETE, /* it may need something that the library lacks */
    FIT_UNKNOWN,    /* nothing shows that it uses MPI: a script, for example */
    FIT_STATIC
} fit;

static fit fit_of(const cairn_inspection *found)
{
    if (found->is_static) {
        return FIT_STATIC;
    }
    if (found->uses_cairn) {
        return FIT_LINKED;
    }
    if (!found->uses_mpi) {
        return FIT_UNKNOWN;
    }
    return found->missing > 0 || found->uses_gpu ? FIT_INCOMPLETE : FIT_YES;
}

/* Whether the purpose of the run depends on the library, if the program is unmodified. */
static bool is_required(const cairn_run_options *options)
{
    return options->trace || options->costs || options->watch != NULL || options->clock != NULL || options->in_place;
}

static bool is_wanted(const cairn_run_options *options)
{
    if (options->preload != CAIRN_PRELOAD_IF_NEEDED) {
        return options->preload != CAIRN_PRELOAD_NO;
    }
    /* The other options would be ignored without the library. */
    return is_required(options) || options->kill_count > 0 || options->hang_timeout > 0 || options->wait_timeout > 0;
}

static bool open_library(char path[CAIRN_PATH_BYTES], cairn_elf *library)
{
    static const char *const directories[] = {CAIRN_LIBRARIES, "../src"}; /* installed, and built */
    char directory[CAIRN_PATH_BYTES];

    for (size_t i = 0; i < CAIRN_COUNT_OF(directories); i++) {
        if (cairn_resolve_installed(directories[i], directory) &&
            cairn_elf_open(library, cairn_path_join(path, directory, LIBRARY_NAME))) {
            if (cairn_needed_mpi(library) != NULL) {
                return true;
            }
            cairn_elf_close(library);
        }
    }
    return false;
}

/* Refuses what would give a wrong result, and warns where an option will have no effect. Without
 * the library MPI_COMM_WORLD includes the spares, so the program would solve another problem. */
static cairn_status check_fit(const cairn_inspection *found, const cairn_run_options *options, cairn_console *console,
                              cairn_error *error)
{
    const char *const name = options->job[0];
    const fit fits = fit_of(found);
    const bool is_forced = options->preload == CAIRN_PRELOAD_YES;
    char gap[300];

    cairn_inspection_describe_gap(found, "libcairnmpi", gap, sizeof gap);
    if (options->in_place && fits == FIT_YES && options->preload == CAIRN_PRELOAD_NO) {
        return cairn_fail(error, CAIRN_E_INVALID, "--spares: without libcairnmpi %s would use the spares as ranks",
                          name);
    }
    if (options->in_place && fits == FIT_INCOMPLETE && !is_forced) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "--spares: without libcairnmpi %s would use the spares as ranks, and %s. If the program "
                          "never needs that, add --mpi=yes",
                          name, gap);
    }
    if (fits == FIT_STATIC && is_forced) {
        return cairn_fail(error, CAIRN_E_INVALID, "--mpi=yes: %s is linked statically, so nothing can be preloaded",
                          name);
    }
    if (fits == FIT_INCOMPLETE && is_forced) {
        cairn_console_print(console, CAIRN_NOTE, "%s; %s", gap,
                            found->missing > 0 ? "such a call ends the job" : "do not pass device memory to MPI");
    } else if (fits == FIT_INCOMPLETE && is_wanted(options)) {
        cairn_console_print(console, CAIRN_NOTE, "%s runs without libcairnmpi: %s", name, gap);
    } else if ((fits == FIT_UNKNOWN || fits == FIT_STATIC) && options->preload == CAIRN_PRELOAD_AUTO) {
        cairn_console_print(console, CAIRN_NOTE,
                            "%s runs without libcairnmpi: nothing shows that it uses MPI; if it does, add "
                            "--mpi=yes",
                            name);
    }
    return CAIRN_OK;
}

static void announce_unmodified(const char *name, const cairn_run_options *options, cairn_console *console)
{
    const char *const recovery = options->restarts == 0              ? "does not restart it"
                                 : options->resume_arguments != NULL ? "restarts it with the arguments of --resume-with"
                                                                     : "restarts it from the beginning";

    cairn_console_print(console, CAIRN_NOTE,
                        "%s runs unmodified: Cairn takes no snapshots of it, and %s after a failure%s",
                        cairn_path_base(name), recovery, cairn_companion_hint(options));
}

/* The guard (src/transparent/guard) refuses another MPI where the executable does not show one. It
 * is left out if the user controls the ranks' LD_PRELOAD, or has a list of variables, beside which
 * mpirun accepts no -x. */
static bool find_guard(const cairn_program *program, const cairn_run_options *options, char path[CAIRN_PATH_BYTES])
{
    const char *const arguments = options->launcher_arguments != NULL ? options->launcher_arguments : "";
    char tools[CAIRN_PATH_BYTES];

    return program->may_be_serial && options->preload != CAIRN_PRELOAD_NO && strstr(arguments, "LD_PRELOAD") == NULL &&
           strstr(arguments, "env_list") == NULL && getenv("OMPI_MCA_mca_base_env_list") == NULL &&
           cairn_companion_find(path, NULL) == CAIRN_OK &&
           access(cairn_path_join(path, cairn_path_parent(tools, path), CAIRN_GUARD_NAME), R_OK) == 0;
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

/* A profiler must come before libcairnmpi, and MPI's own library after it. Returns false without
 * memory. */
static bool list_libraries(cairn_program *program, const cairn_run_options *options)
{
    char guard[CAIRN_PATH_BYTES];

    program->has_guard = find_guard(program, options, guard);
    free(program->preload_list);
    program->preload_list = NULL;
    if (!program->is_preloaded && !program->has_guard) {
        return true;
    }
    char *const own = find_users_list(options);
    const bool has_mpi = own != NULL && fnmatch("*libmpi?(ch|fort|cxx)[._]*", own, FNM_EXTMATCH) == 0;
    const char *const libraries[] = {has_mpi ? NULL : own, program->is_preloaded ? program->library : NULL,
                                     has_mpi ? own : NULL, program->has_guard ? guard : NULL};
    cairn_pack list = {0};

    for (size_t i = 0; i < CAIRN_COUNT_OF(libraries); i++) {
        if (libraries[i] != NULL) {
            cairn_pack_printf(&list, "%s%s", list.bytes > 0 ? ":" : "", libraries[i]);
        }
    }
    free(own);
    if (cairn_pack_string(&list) == NULL) {
        free(list.data);
        return false;
    }
    program->preload_list = (char *)list.data;
    return true;
}

cairn_status cairn_preload_choose(cairn_program *program, const cairn_run_options *options, cairn_console *console,
                                  cairn_error *error)
{
    const char *const executable = cairn_program_behind_env(program, options->job);
    const bool is_forced = options->preload == CAIRN_PRELOAD_YES;
    cairn_elf library = {0};
    const bool has_library = is_wanted(options) && open_library(program->library, &library);

    if (!has_library && (is_forced || options->preload == CAIRN_PRELOAD_AUTO)) {
        return cairn_fail(error, CAIRN_E_INVALID, "--mpi: this installation of Cairn has no " LIBRARY_NAME);
    }
    const cairn_inspection found = cairn_inspect(executable, &library);
    const fit fits = fit_of(&found);
    /* An interpreter loads MPI later. A shell script may as well start a job that links Cairn. */
    const bool is_presumed = fits == FIT_UNKNOWN && options->watch != NULL && cairn_is_interpreted(executable);

    cairn_elf_close(&library);
    if (cairn_carrier.prefix != NULL && !has_library && is_required(options) && fits != FIT_LINKED) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "these options need libcairnmpi in %s, and the archive of Cairn has none: add --transparent, "
                          "or run cairn-build-library once",
                          program->name);
    }
    program->uses_gpu = found.uses_gpu;
    program->may_be_serial = fits == FIT_UNKNOWN || fits == FIT_STATIC;
    program->is_preloaded = has_library && fits != FIT_LINKED && (fits == FIT_YES || is_forced || is_presumed);
    cairn_status status =
        cairn_inspection_check_mpi(&found, executable, program->is_preloaded ? program->library : NULL, error);
    status = status == CAIRN_OK && !is_presumed ? check_fit(&found, options, console, error) : status;
    if (status != CAIRN_OK) {
        return status;
    }
    /* Only a call shows that the C++ bindings are in use. The program then runs as it would have if
     * its symbols had shown that. */
    program->may_drop_preload = found.may_spawn && !is_forced && !options->in_place;
    if (fits == FIT_LINKED) {
        program->kind = found.uses_cairnmpi ? CAIRN_PROGRAM_LINKED : CAIRN_PROGRAM_NATIVE;
    } else if (program->is_preloaded || fits == FIT_YES || fits == FIT_INCOMPLETE) {
        program->kind = CAIRN_PROGRAM_UNMODIFIED;
    }
    if (program->kind == CAIRN_PROGRAM_UNMODIFIED && !options->quiet) {
        announce_unmodified(executable[0] != '\0' ? executable : program->name, options, console);
    }
    return list_libraries(program, options) ? CAIRN_OK : cairn_fail(error, CAIRN_E_NOMEM, "LD_PRELOAD");
}

bool cairn_preload_read_missing(const char *dir, char *function, size_t capacity)
{
    char path[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, dir, RUNDIR_LACKS, NULL);
    return cairn_file_read_line(path, function, capacity);
}

bool cairn_preload_drop(cairn_program *program, const cairn_run_options *options, const char *load_error,
                        cairn_console *console)
{
    char function[100];

    if (!program->is_preloaded) {
        return false;
    }
    if (load_error != NULL && options->preload != CAIRN_PRELOAD_YES && !is_required(options)) {
        cairn_console_print(console, CAIRN_NOTE, "%s; restarting without libcairnmpi", load_error);
    } else if (program->may_drop_preload && cairn_preload_read_missing(options->dir, function, sizeof function)) {
        cairn_console_print(console, CAIRN_NOTE,
                            "%s has called %s, which libcairnmpi does not have; restarting without libcairnmpi",
                            program->name, function);
    } else {
        return false;
    }
    program->is_preloaded = false;
    (void)list_libraries(program, options); /* the run can do without the guard */
    return true;
}
