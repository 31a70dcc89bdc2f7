#include "command/supervisor/translation/dialect.h"

#include "foundation/base/text.h"

#include <stdio.h>

#define NAME_BYTES 64

const cairn_dialect *cairn_dialect_of(const cairn_step_request *request)
{
    static const cairn_dialect *const dialects[] = {[LAUNCHER_OPEN_MPI] = &cairn_dialect_mpirun,
                                                    [LAUNCHER_SLURM] = &cairn_dialect_srun,
                                                    [LAUNCHER_HYDRA] = &cairn_dialect_hydra,
                                                    [LAUNCHER_INTEL] = &cairn_dialect_intel};

    return dialects[cairn_step_request_family(request)];
}

const cairn_option_row *cairn_dialect_find(const cairn_dialect *dialect, const char *name)
{
    char word[NAME_BYTES + 2];

    if (strchr(name, ' ') != NULL || strlen(name) >= NAME_BYTES) {
        return NULL;
    }
    (void)snprintf(word, sizeof word, " %s ", name);
    for (; dialect != NULL; dialect = dialect->base) {
        for (const cairn_option_row *row = dialect->options; row->names != NULL; row++) {
            if ((dialect->ignores_case ? strcasestr(row->names, word) : strstr(row->names, word)) != NULL) {
                return row;
            }
        }
    }
    return NULL;
}

/* The launcher refuses an abbreviation that is ambiguous within one row. */
const cairn_option_row *cairn_dialect_find_abbreviated(const cairn_dialect *dialect, const char *start)
{
    const cairn_option_row *found = NULL;
    char word[NAME_BYTES + 1];

    (void)snprintf(word, sizeof word, " %s", start);
    for (const cairn_option_row *row = dialect->options; row->names != NULL; row++) {
        if (strstr(row->names, word) != NULL) {
            if (found != NULL) {
                return NULL;
            }
            found = row;
        }
    }
    return found;
}

bool cairn_dialect_places(const cairn_dialect *dialect, const char *variable)
{
    const char *const *prefix = dialect->placing;

    while (*prefix != NULL && !cairn_starts_with(variable, *prefix)) {
        prefix++;
    }
    return *prefix != NULL;
}
