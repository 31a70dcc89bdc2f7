#include "command/cli/run/linked.h"

#include "command/cli/run/detect.h"
#include "command/supervisor/launcher/inspect.h"
#include "command/supervisor/launcher/program.h"

bool run_find_program(const char *name, char path[CAIRN_PATH_BYTES])
{
    char here[CAIRN_PATH_BYTES];

    return cairn_find_in_path(name, path) ||
           (strchr(name, '/') == NULL &&
            (cairn_find_in_path(cairn_path_join(here, ".", name), path) || cairn_find_own_job(name, path)));
}

run_links run_program_links(const char *name)
{
    char path[CAIRN_PATH_BYTES];

    if (!run_find_program(name, path)) {
        return RUN_LINKS_NOTHING;
    }
    const cairn_inspection found = cairn_inspect(path);

    if (found.uses_cairn) {
        return RUN_LINKS_CAIRN;
    }
    return found.uses_mpi || found.has_static_mpi ? RUN_LINKS_MPI : RUN_LINKS_NOTHING;
}

bool run_is_linked_behind_prefix(const char *const *job)
{
    const char *const *const program = run_program_of(job);
    char path[CAIRN_PATH_BYTES];

    return program != job && !run_is_launcher(job) && run_find_program(*program, path) && !cairn_is_own_job(path) &&
           run_program_links(path) == RUN_LINKS_CAIRN;
}

run_links run_job_links(const char *const *job)
{
    const char *const *const program = run_program_of(job);
    const run_links found = run_program_links(*program);
    char path[CAIRN_PATH_BYTES];

    for (const char *const *word = program + 1; found == RUN_LINKS_NOTHING && *word != NULL; word++) {
        if (cairn_find_in_path(*word, path) && run_program_links(path) == RUN_LINKS_CAIRN) {
            return RUN_LINKS_CAIRN;
        }
    }
    return found;
}
