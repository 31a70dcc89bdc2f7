/* What the user asks of sbatch, by #SBATCH lines, SBATCH_* variables and the command line. Most
 * options are only noted, and reach sbatch as they were given. Those that differ between the jobs
 * of one run, such as --dependency and --signal, are withheld: `cairn sbatch` passes them on
 * itself. */
#ifndef CAIRN_CLI_SBATCH_REQUEST_H
#define CAIRN_CLI_SBATCH_REQUEST_H

#include "foundation/base/string_list.h"

/* It starts as all zeros. */
typedef struct batch_request {
    cairn_strings seen;   /* sbatch's options as "NAME=VALUE", by their long names; a flag has "" */
    cairn_strings passed; /* the words that are not withheld */
    cairn_strings own;    /* options of `cairn run`, as its words */
    bool is_heterogeneous;
    /* Only for qsub (qsub.h). */
    cairn_strings first; /* the words for the run's first job only */
    char refusal[192];   /* the first option that cannot be honoured, and why */
} batch_request;

/* Reads options up to the first other word, which is the script, and returns its index. */
size_t request_read_words(batch_request *request, const char *const *words);
/* Reads the lines #SBATCH and #CAIRN. `passed` gets the lines that sbatch may interpret. */
void request_read_script(batch_request *request, const char *script);
/* Reads a list of "NAME=VALUE". `passed` gets the variables of Slurm. */
void request_read_environment(batch_request *request, char *const *variables);
void request_discard(batch_request *request);

/* The value of an option in a list like `seen`, or NULL; and whether the list has the option. */
const char *request_value(const cairn_strings *seen, const char *name);
#define request_has(seen, name) (request_value(seen, name) != NULL)
void request_set(cairn_strings *seen, const char *name, const char *value);

/* For qsub.c. Reads an option of Cairn's own, and returns the number of its words, or 0. */
size_t request_read_own(batch_request *request, const char *const *words);
/* Reads the rest of a line #CAIRN. */
void request_read_own_directive(batch_request *request, const char *text);
/* Splits the rest of a line into words, up to a # that is not quoted. One free() releases them.
 * NULL: a quote is not closed. */
char **request_split_directive(const char *text);

/* Returns why sbatch would refuse a script, or NULL. */
const char *request_check_script(const char *script, size_t bytes);
/* The same for a script that needs no line #!. */
const char *request_check_text(const char *script, size_t bytes);
bool request_names_interpreter(const char *script);

/* A value of --signal. */
typedef struct batch_signal {
    int number; /* 0: none */
    uint32_t seconds;
    bool is_for_script, may_overlap_reservation;
} batch_signal;

bool request_parse_signal(const char *text, batch_signal *signal);

/* Appends a word as it must be written in an #SBATCH line, after a space. */
void request_quote(cairn_pack *line, const char *word);

#endif
