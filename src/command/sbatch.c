/* The sbatch for PATH, which only starts `cairn sbatch` (cli/sbatch/stand_in.h). It is a program
 * and no script, so that its call in a job script becomes a step, as that of Slurm's sbatch does. */
#include "command/cli/sbatch/stand_in.h"
#include "foundation/os/child.h"
#include "foundation/os/proc.h"

#include <stdio.h>
#include <unistd.h>

int main(int argc, char **argv)
{
    char directory[CAIRN_PATH_BYTES] = "";
    char cairn[CAIRN_PATH_BYTES];
    cairn_strings words = {0};
    cairn_error error = {.text = "no memory for the arguments"};

    if (!cairn_proc_program(0, directory)) {
        perror("cairn: sbatch: the path of this program");
        return CAIRN_EXIT_FAILURE;
    }
    (void)cairn_path_parent(directory, directory);
    if (access(cairn_path_join(cairn, directory, CAIRN_BINDIR "/cairn"), X_OK) != 0) {
        (void)cairn_path_join(cairn, directory, "../../bin/cairn"); /* in the build tree */
    }
    for (const char *const *word = CAIRN_ARGV("cairn", "sbatch", STAND_IN_OPTION); *word != NULL; word++) {
        cairn_strings_add(&words, "%s", *word);
    }
    for (int i = 1; i < argc; i++) {
        cairn_strings_add(&words, "%s", argv[i]);
    }
    if (!words.has_failed) {
        (void)cairn_exec(cairn, words.items, &error);
    }
    fprintf(stderr, "cairn: sbatch: %s\n", error.text);
    cairn_strings_free(&words);
    return CAIRN_EXIT_FAILURE;
}
