#include "command/supervisor/translation/preview.h"

#include "command/supervisor/translation/parts.h"
#include "foundation/os/shell.h"

#define OPERATORS ";&|(`"

static const cairn_dialect *const of_mpi[] = {&cairn_dialect_mpirun, &cairn_dialect_hydra, &cairn_dialect_intel, NULL};

int cairn_preview_count_values(const char *launcher, const char *option)
{
    static const cairn_dialect *const of_slurm[] = {&cairn_dialect_srun, NULL};
    const cairn_dialect *const *dialect = strcmp(launcher, cairn_dialect_srun.name) == 0 ? of_slurm : of_mpi;
    int count = -1;

    for (; *dialect != NULL; dialect++) { /* where they differ, the fewest count */
        const cairn_option_row *const row = cairn_dialect_find(*dialect, option + strspn(option, "-"));

        if (row != NULL && row->role == OPTION_VARIABLE) { /* "NAME=VALUE" may be one word */
            return 1;
        }
        if (row != NULL && (count < 0 || row->values < count)) {
            count = row->values > 0 ? row->values : 0;
        }
    }
    return count > 0 ? count : 0;
}

static cairn_status preview(const cairn_dialect *dialect, char *const *words, cairn_error *error)
{
    cairn_call call;
    cairn_status status = cairn_call_preview(&call, dialect, words, error);

    if (status == CAIRN_OK && dialect->is_srun) {
        status = translation_preview_output(&call, error);
    }
    cairn_call_free(&call);
    return status;
}

/* The name does not tell which MPI an mpirun belongs to. So its option is refused if one dialect
 * refuses it, and none accepts it. */
static bool is_refused(const char *launcher, char *const *words, cairn_error *refusal)
{
    bool is_found = false;
    cairn_error error;

    if (strcmp(launcher, cairn_dialect_srun.name) == 0) {
        return preview(&cairn_dialect_srun, words, refusal) == CAIRN_E_INVALID;
    }
    if (strcmp(launcher, "mpirun") != 0 && strcmp(launcher, "mpiexec") != 0 && strcmp(launcher, "mpiexec.hydra") != 0) {
        return false;
    }
    for (const cairn_dialect *const *dialect = of_mpi; *dialect != NULL; dialect++) {
        const cairn_status status = preview(*dialect, words, &error);

        if (status == CAIRN_OK) {
            return false;
        }
        if (status == CAIRN_E_INVALID) {
            *refusal = error;
            is_found = true;
        }
    }
    return is_found;
}

/* Whether a command may follow this word. */
static bool precedes_command(const char *word)
{
    static const char *const keywords[] = {"if", "then", "elif", "else", "while", "until",
                                           "do", "!",    "{",    "time", "exec"};

    for (size_t i = 0; i < sizeof keywords / sizeof *keywords; i++) {
        if (strcmp(word, keywords[i]) == 0) {
            return true;
        }
    }
    return word[0] != '-' && strchr(word, '=') != NULL;
}

/* What follows the last operator in a word, as in "x=$(srun". */
static const char *after_operators(const char *word)
{
    for (const char *found; (found = strpbrk(word, OPERATORS)) != NULL;) {
        word = found + 1;
    }
    return word;
}

bool cairn_preview_finds_refusal(const char *line, cairn_error *refusal)
{
    char **const words = cairn_shell_split(line);
    bool is_command = true;
    bool is_found = false;

    for (char **at = words; at != NULL && *at != NULL && **at != '#' && !is_found; at++) {
        const char *const word = after_operators(*at);

        is_command = is_command || word != *at;
        is_found = is_command && is_refused(cairn_path_base(word), at + 1, refusal);
        is_command = is_command && (word[0] == '\0' || precedes_command(word));
    }
    free((void *)words);
    return is_found;
}
