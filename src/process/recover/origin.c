/* The command line is the kernel's, since MPI_Init may be given none: Fortran never gives one.
 * It is read before main, since a program may cut its arguments up or change its folder. */
#include "process/recover/origin.h"

#include "base/environment.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static cairn_origin origin;

static void free_words(char **words, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        free(words[i]);
    }
    free((void *)words);
}

/* The words behind the first one. NULL: they cannot be read. */
static char **read_arguments(FILE *file)
{
    char **words = NULL;
    size_t count = 0;
    int letter;

    while ((letter = getc(file)) != '\0' && letter != EOF) {
    }
    for (;;) {
        char **more = (char **)realloc((void *)words, (count + 1) * sizeof *words);
        size_t room = 0;

        if (more == NULL) {
            break;
        }
        words = more;
        words[count] = NULL;
        if (getdelim(&words[count], &room, '\0', file) < 0) {
            free(words[count]);
            words[count] = NULL;
            if (feof(file)) {
                return words;
            }
            break;
        }
        count++;
    }
    free_words(words, count);
    return NULL;
}

const cairn_origin *cairn_origin_get(void)
{
    FILE *file = origin.arguments == NULL ? fopen("/proc/self/cmdline", "re") : NULL;

    if (file != NULL) {
        origin.arguments = read_arguments(file);
        (void)fclose(file);
    }
    if (origin.folder == NULL) {
        origin.folder = getcwd(NULL, 0);
    }
    return origin.arguments != NULL && origin.folder != NULL ? &origin : NULL;
}

__attribute__((constructor)) static void note_origin(void)
{
    if (getenv(CAIRN_ENV_SPARES) != NULL) {
        (void)cairn_origin_get();
    }
}
