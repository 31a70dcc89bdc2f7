#include "command/supervisor/companion.h"

#include "foundation/arch/core.h"
#include "foundation/base/array.h"
#include "foundation/os/host/features.h"
#include "foundation/os/rank/container_call.h"
#include "foundation/os/rank/container_runtime.h"
#include "foundation/rundir/originals.h"

#include <unistd.h>

#define COMPANION "cairn-companion"

cairn_status cairn_companion_find(char path[CAIRN_PATH_BYTES], cairn_error *error)
{
    static const char *const directories[] = {CAIRN_LIBEXEC "/transparent", "../libexec/cairn"}; /* installed, built */
    char tools[CAIRN_PATH_BYTES];

    if (!CAIRN_HAVE_TRANSPARENT) {
#ifdef CAIRN_ARCH_PORT
        return cairn_fail(error, CAIRN_E_INVALID, "--transparent: this Cairn was built with CAIRN_TRANSPARENT=OFF");
#else
        return cairn_fail(error, CAIRN_E_INVALID,
                          "--transparent: process images exist only for Linux on x86-64 and aarch64");
#endif
    }
    for (size_t i = 0; i < CAIRN_COUNT_OF(directories); i++) {
        if (!cairn_resolve_installed(directories[i], tools) ||
            access(cairn_path_join(path, tools, COMPANION), X_OK) != 0) {
            continue;
        }
        return strpbrk(tools, " :") == NULL
                   ? CAIRN_OK
                   : cairn_fail(error, CAIRN_E_INVALID,
                                "--transparent: LD_PRELOAD cannot name the libraries in %s: move Cairn to a path "
                                "without a space or a colon",
                                tools);
    }
    return cairn_fail(error, CAIRN_E_INVALID, "--transparent: this installation of Cairn has no " COMPANION);
}

/* Refuses what the chooser would refuse (src/transparent/chooser). */
static cairn_status check_front(const char *executable, const cairn_inspection *found, cairn_error *error)
{
    const char *const name = cairn_path_base(executable);
    const char *const file = cairn_mpi_family_front(found->family);
    const char *const family = cairn_mpi_family_name(found->family);

    if (found->second_mpi[0] != '\0') {
        return cairn_fail(error, CAIRN_E_INVALID, "%s is linked with %s, and also %s: " CAIRN_TWO_MPIS_CURE, name,
                          found->second_mpi, found->mpi_name);
    }
    if (file == NULL) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s is linked with %s, which is %s: " CAIRN_MPI_FAMILIES_CURE, name,
                          found->mpi_name, family);
    }
    if (!found->has_front) {
        return cairn_fail(error, CAIRN_E_INVALID, "%s is linked with %s, which is %s: " CAIRN_MPI_NO_FRONT_CURE, name,
                          found->mpi_name, family, file);
    }
    return CAIRN_OK;
}

const char *cairn_companion_static_cure(const cairn_inspection *found)
{
    if (found->has_static_mpi) {
        return "link MPI as a shared library";
    }
    /* The journal could not read the names of the files that it changes. */
    return found->is_static && !cairn_feature_exists(CAIRN_FEATURE_PEEK)
               ? "link it dynamically, or use a host that allows ptrace"
               : NULL;
}

cairn_status cairn_companion_choose(cairn_program *program, const cairn_run_options *options, cairn_console *console,
                                    cairn_error *error)
{
    const char *const executable = cairn_program_behind_env(program, options->job);
    const char *const name = executable[0] != '\0' ? cairn_path_base(executable) : program->name;
    char tools[CAIRN_PATH_BYTES];
    char gap[300];

    /* The companion must then be in the program's namespaces. A script runs it without
     * snapshots. */
    if (cairn_is_container_runtime(name) && !cairn_container_is_known(name) && !options->kind.is_part) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "a program behind %s cannot be saved. Give the container's command as an "
                          "option: --container '%s ...' -- PROGRAM. If it names its state: cairn run --named-state ...",
                          name, name);
    }
    const cairn_inspection found = cairn_inspect_with_front(executable, cairn_path_parent(tools, program->companion));
    program->may_be_serial = !found.uses_mpi;
    program->uses_gpu = found.uses_gpu;
    program->found = found;
    program->uses_open_mpi = found.family == CAIRN_MPI_OPEN_MPI;
    if (options->kind.is_script) { /* its commands keep their own MPI */
        program->kind = CAIRN_PROGRAM_TRANSPARENT;
        return CAIRN_OK;
    }
    if (found.uses_cairn && !options->kind.is_step) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "--transparent: %s is linked with Cairn, and saves its own state: run it without this option",
                          name);
    }
    if (found.uses_mpi && check_front(executable, &found, error) != CAIRN_OK) {
        return CAIRN_E_INVALID;
    }
    if (options->kind.is_step && !options->no_native && (found.has_static_mpi || found.missing > 0)) {
        program->kind = CAIRN_PROGRAM_TRANSPARENT; /* it runs natively if it must */
        return CAIRN_OK;
    }
    const char *const cure = cairn_companion_static_cure(&found);
    if (cure != NULL && options->in_place) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "--spares: %s is linked statically, so it cannot be saved, and would use the spares as "
                          "ranks: %s",
                          name, cure);
    }
    if (cure != NULL && cairn_is_rehearsed(options->dir)) {
        return cairn_fail(error, CAIRN_E_INVALID,
                          "%s is linked statically, so a rehearsal could not put its files back: %s", name, cure);
    }
    if (cure != NULL) {
        program->kind = CAIRN_PROGRAM_UNMODIFIED;
        program->static_cure = cure;
        cairn_console_print(console, CAIRN_WARNING,
                            "%s is linked statically, so Cairn cannot save it: it runs without snapshots, and "
                            "is not restarted after a failure, since its files cannot be rolled back. To have it "
                            "saved, %s",
                            name, cure);
        return CAIRN_OK;
    }
    if (found.missing > 0) {
        cairn_inspection_describe_gap(&found, gap, sizeof gap);
        cairn_console_print(console, CAIRN_NOTE, "%s; such a call ends the job", gap);
    }
    program->kind = CAIRN_PROGRAM_TRANSPARENT;
    return CAIRN_OK;
}

void cairn_companion_recall(cairn_program *program, const cairn_run_options *options)
{
    char here[CAIRN_PATH_BYTES];
    const char *name = cairn_program_behind_env(program, options->job);

    if (options->program != NULL) {
        name = options->program;
    } else if (!cairn_find_in_path(name, here)) {
        name = cairn_path_join(here, ".", name);
    }
    const cairn_inspection found = cairn_inspect_mpi(name);

    program->may_be_serial = !found.uses_mpi;
    program->uses_open_mpi = found.family == CAIRN_MPI_OPEN_MPI;
}
