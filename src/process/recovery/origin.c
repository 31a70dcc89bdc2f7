/* The command line is the kernel's, since MPI_Init may be given none: Fortran never gives one.
 * It is read before main, since a program may cut its arguments up or change its folder.
 *
 * A script before the program may set its environment and its input. So a new rank is started by
 * the same script: `cairn run` leaves the command of the launch in DIR/status/command. */
#include "process/recovery/origin.h"

#include "rundir/config.h"
#include "rundir/paths.h"

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static cairn_origin own, launched;

static void free_words(char **words, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        free(words[i]);
    }
    free((void *)words);
}

/* Each is ended by a NUL. NULL: they cannot be read. */
static char **read_words(FILE *file)
{
    char **words = NULL;
    size_t count = 0;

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
            if (feof(file) && count > 0) {
                return words;
            }
            break;
        }
        count++;
    }
    free_words(words, count);
    return NULL;
}

static char **words_of(const char *path)
{
    FILE *file = fopen(path, "re");
    char **words = file == NULL ? NULL : read_words(file);

    if (file != NULL) {
        (void)fclose(file);
    }
    return words;
}

static void note_own(void)
{
    char *program = own.words == NULL ? realpath("/proc/self/exe", NULL) : NULL;

    own.folder = own.folder == NULL ? getcwd(NULL, 0) : own.folder;
    if (program != NULL && (own.words = words_of("/proc/self/cmdline")) != NULL) {
        free(own.words[0]);
        own.words[0] = program;
    } else {
        free(program);
    }
}

static bool is_this_program(const char *path)
{
    char *real = realpath(path, NULL);
    const bool same = real != NULL && strcmp(real, own.words[0]) == 0;

    free(real);
    return same;
}

const cairn_origin *cairn_origin_get(const char *dir)
{
    const char *folder = getenv("OMPI_MCA_initial_wdir"); /* the script may have left it */
    char path[PATH_MAX];

    note_own();
    if (own.words == NULL || own.folder == NULL) {
        return NULL;
    }
    if (launched.words == NULL && cairn_config_is_set(CONFIG_LAUNCH)) {
        (void)cairn_rundir_path(path, dir, RUNDIR_COMMAND, NULL);
        launched = (cairn_origin){.folder = folder != NULL ? folder : own.folder, .words = words_of(path)};
    }
    return launched.words == NULL || is_this_program(launched.words[0]) ? &own : &launched;
}

__attribute__((constructor)) static void note_origin(void)
{
    if (cairn_config_is_set(CONFIG_SPARES)) {
        note_own();
    }
}
