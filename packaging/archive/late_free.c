/* PRRTE 3.0 counts the words of an option such as "overload-allowed" just after it has freed them.
 * Before glibc 2.32 the count is then often 0, and mpirun rejects the option. So collect.bash
 * redirects its calls of PMIx_Argv_free to this function, which frees each list two calls later. */
#include <stdlib.h>

void cairn_carrier_argv_free(char **words);

void cairn_carrier_argv_free(char **words)
{
    static _Thread_local char **waiting[2];
    char **const oldest = waiting[0];

    waiting[0] = waiting[1];
    waiting[1] = words;
    for (size_t i = 0; oldest != NULL && oldest[i] != NULL; i++) {
        free(oldest[i]);
    }
    free((void *)oldest);
}
