/* The command line is the kernel's, since MPI_Init may be given none: Fortran never gives one.
 * It is read before main, since a program may cut its arguments up or change its folder.
 *
 * A script before the program may set its environment and its input. So a new rank is started by
 * the same script: `cairn run` leaves the command of the launch in DIR/status/command. */
#include "rank/recovery/origin.h"

#include "foundation/base/array.h"
#include "foundation/os/file.h"
#include "foundation/os/proc.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/paths.h"

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define LINE_BYTES_MAX (6 << 20) /* Linux allows no longer command line */

static cairn_origin own, launched;
static char *first_line;
static ssize_t first_line_bytes;

/* Splits `text`, whose words each end with a NUL, into a list that ends with NULL and keeps the
 * text. Returns NULL if there is no word or no memory. */
static char **split_words(char *text, size_t bytes)
{
    char **words = NULL;
    size_t count = 0;
    size_t capacity = 0;

    for (size_t at = 0; text != NULL && at < bytes; at += strlen(text + at) + 1) {
        if (!CAIRN_RESERVE_ZEROED(words, capacity, count + 2)) {
            free((void *)words);
            words = NULL;
            break;
        }
        words[count++] = text + at;
    }
    return words;
}

/* The program may change its directory and its arguments. This runs before main, and so must not
 * call malloc. */
static void note_start(void)
{
    static char folder[CAIRN_PATH_BYTES];

    own.folder = getcwd(folder, sizeof folder);
    first_line = mmap(NULL, LINE_BYTES_MAX, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    if (first_line != MAP_FAILED) {
        first_line_bytes = cairn_file_read_start("/proc/self/cmdline", first_line, LINE_BYTES_MAX);
    }
}

static void note_own(void)
{
    static char program[CAIRN_PATH_BYTES];

    if (own.folder == NULL) {
        note_start();
    }
    if (own.words == NULL && first_line_bytes > 0 && cairn_proc_program(0, program)) {
        own.words = split_words(first_line, (size_t)first_line_bytes);
    }
    if (own.words != NULL) {
        own.words[0] = program;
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
    char path[CAIRN_PATH_BYTES];
    char *text = NULL;
    size_t bytes = 0;

    note_own();
    if (own.words == NULL || own.folder == NULL) {
        return NULL;
    }
    if (launched.words == NULL && cairn_config_is_set(CONFIG_LAUNCH)) {
        (void)cairn_rundir_path(path, dir, RUNDIR_COMMAND, NULL);
        (void)cairn_file_read(path, SIZE_MAX, &text, &bytes, NULL);
        launched = (cairn_origin){.folder = folder != NULL ? folder : own.folder, .words = split_words(text, bytes)};
        if (launched.words == NULL) {
            free(text);
        }
    }
    return launched.words == NULL || is_this_program(launched.words[0]) ? &own : &launched;
}

__attribute__((constructor)) static void note_origin(void)
{
    if (cairn_config_is_set(CONFIG_SPARES)) {
        note_start();
    }
}
