#include "command/supervisor/translation/translation.h"

#include "command/supervisor/launcher/launcher.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/cpu/cores.h"

#include <sys/stat.h>
#include <unistd.h>

struct cairn_translation {
    cairn_allocation allocation;
};

int cairn_translate(const cairn_step_request *request, cairn_run_options *options, cairn_translation **translation)
{
    char *const *word = request->arguments.items + 1;

    *translation = calloc(1, sizeof **translation);
    for (size_t i = 0; i < request->environment.count; i++) {
        if (!cairn_starts_with(request->environment.items[i], "SLURM_")) {
            (void)putenv(request->environment.items[i]);
        }
    }
    (void)umask((mode_t)request->umask);
    if (*translation == NULL || chdir(request->workdir) != 0 ||
        cairn_allocation_read(&(*translation)->allocation, NULL) != CAIRN_OK) {
        return CAIRN_EXIT_CANNOT_WRITE;
    }
    options->allocation = (*translation)->allocation;
    options->cores = cairn_cpu_cores();
    options->ranks = options->allocation.nodes.count > 0 ? options->allocation.ranks : options->cores;
    for (; *word != NULL && **word == '-'; word++) {
        if ((strcmp(*word, "-n") == 0 || strcmp(*word, "-np") == 0) &&
            cairn_parse_u32(word[1], 1, INT32_MAX, &options->ranks)) {
            word++;
        } else if (strcmp(*word, "--oversubscribe") != 0 && strcmp(*word, "--allow-run-as-root") != 0) {
            fprintf(stderr, "cairn: %s: the option %s is not supported\n", request->arguments.items[0], *word);
            return 1;
        }
    }
    options->job = (const char *const *)word;
    options->program = NULL;
    options->transparent = true;
    options->launcher = &cairn_mpirun;
    options->launcher_arguments = NULL;
    options->translation = *translation;
    return *word != NULL ? CAIRN_TRANSLATED : 1;
}

void cairn_translation_free(cairn_translation *translation)
{
    if (translation != NULL) {
        cairn_allocation_free(&translation->allocation);
        free(translation);
    }
}
