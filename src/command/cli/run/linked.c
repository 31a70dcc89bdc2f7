#include "command/cli/run/linked.h"

#include "command/cli/run/detect.h"
#include "command/supervisor/launcher/inspect.h"
#include "command/supervisor/launcher/program.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"

#include <sys/stat.h>

#define TEXT_BYTES 16384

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
    const cairn_inspection found = cairn_inspect(path, &(cairn_elf){0});

    if (found.uses_cairn) {
        return RUN_LINKS_CAIRN;
    }
    return found.uses_mpi || found.has_static_mpi ? RUN_LINKS_MPI : RUN_LINKS_NOTHING;
}

static run_links most(run_links a, run_links b)
{
    return a > b ? a : b;
}

/* Looks at the paths in a word of the command, or in the text of the file that it names. */
static run_links word_links(const char *word)
{
    static const char separators[] = " \t\n\"';&|()=";
    char path[CAIRN_PATH_BYTES];
    const char *const file = cairn_find_in_path(word, path) ? path : word;
    char text[TEXT_BYTES];
    char *rest = NULL;
    run_links found = RUN_LINKS_NOTHING;
    struct stat about;

    if (stat(file, &about) != 0 || !S_ISREG(about.st_mode) || cairn_file_read_start(file, text, sizeof text) <= 0) {
        (void)snprintf(text, sizeof text, "%s", word);
    } else if (cairn_starts_with(text, "\177ELF")) {
        return run_program_links(file);
    }
    if (strstr(text, "import cairn") != NULL || strstr(text, "from cairn ") != NULL) {
        return RUN_LINKS_CAIRN;
    }
    for (const char *name = strtok_r(text, separators, &rest); name != NULL; name = strtok_r(NULL, separators, &rest)) {
        if (strchr(name, '/') != NULL) {
            found = most(found, run_program_links(name));
        }
    }
    return found;
}

run_links run_job_links(const char *const *job)
{
    run_links found = run_program_links(*run_program_of(job));

    if (found != RUN_LINKS_NOTHING) { /* it is no wrapper */
        return found;
    }
    for (; *job != NULL && found != RUN_LINKS_CAIRN; job++) {
        found = most(found, word_links(*job));
    }
    return found;
}
