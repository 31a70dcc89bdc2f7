#include "command/cli/run/detect.h"

#include "command/supervisor/launcher/inspect.h"
#include "command/supervisor/launcher/program.h"
#include "command/supervisor/translation/preview.h"
#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/file.h"
#include "foundation/scheduler/scheduler.h"

#include <ctype.h>
#include <fnmatch.h>
#include <sys/stat.h>

#define TEXT_BYTES ((size_t)1 << 20)
#define WORD_BYTES 256
#define LOOKS_MAX  200 /* at the programs and files that a script names */

typedef enum language { LANGUAGE_NONE, LANGUAGE_SHELL, LANGUAGE_MAKE, LANGUAGE_OTHER } language;

/* What the text of a job, or of a file that it names, shows. */
typedef struct signs {
    bool is_text;
    bool calls_launcher; /* or has #SBATCH lines */
    bool names_launcher; /* in a variable */
    bool knows_ranks;    /* by their variables, or by a module for MPI */
    bool runs_arguments;
    bool links_mpi;      /* of a program that it runs */
    unsigned *looks;     /* how many are left; NULL: only the text counts */
    struct signs *named; /* gets those of the files that it names; NULL: they are not read */
} signs;

static void follow(const char *name, language kind, signs *found);

static bool matches(const char *word, const char *const *patterns)
{
    while (*patterns != NULL && fnmatch(*patterns, word, 0) != 0) {
        patterns++;
    }
    return *patterns != NULL;
}

static language language_of(const char *program)
{
    const char *const name = cairn_path_base(program);

    if (matches(name, CAIRN_ARGV("sh", "bash", "dash", "zsh", "ksh", "mksh", "csh", "tcsh"))) {
        return LANGUAGE_SHELL;
    }
    if (matches(name, CAIRN_ARGV("make", "gmake"))) {
        return LANGUAGE_MAKE;
    }
    return matches(name, CAIRN_ARGV("python*", "pypy*", "perl*", "ruby*", "Rscript", "julia")) ? LANGUAGE_OTHER
                                                                                               : LANGUAGE_NONE;
}

/* These run the command that follows their own arguments. */
static bool is_prefix(const char *word)
{
    return matches(cairn_path_base(word),
                   CAIRN_ARGV("env", "time", "nice", "nohup", "timeout", "stdbuf", "taskset", "numactl", "setsid"));
}

static bool is_argument_of_prefix(const char *word)
{
    return word[0] == '-' || isdigit((unsigned char)word[0]) || strchr(word, '=') != NULL;
}

/* Whether the text begins with the name or the path of a launcher. */
static bool names_launcher(const char *text)
{
    char word[WORD_BYTES];

    (void)snprintf(word, sizeof word, "%.*s", (int)strcspn(text, " \t\n\"'`;"), text);
    const size_t length = strlen(word);
    if (length > 0 && word[length - 1] == '}') { /* ${MPIRUN:-mpirun} */
        const char *const fallback = strstr(word, ":-");

        word[length - 1] = '\0';
        return fallback != NULL && cairn_is_launcher_name(cairn_path_base(fallback + 2));
    }
    return cairn_is_launcher_name(cairn_path_base(word));
}

static const char *end_of_line(const char *at)
{
    return at + strcspn(at, "\n");
}

/* `at` is at a quote. Returns what follows its match. */
static const char *skip_quoted(const char *at)
{
    const char quote = *at++;

    while (*at != '\0' && *at != quote) {
        at += *at == '\\' && quote == '"' && at[1] != '\0' ? 2 : 1;
    }
    return at + (*at != '\0');
}

/* ---------------------------------------------------------------- shells and make */

/* Copies a word without its quotes, and returns what follows it. */
static const char *take_word(const char *at, char word[WORD_BYTES])
{
    word[0] = '\0';
    while (*at != '\0' && strchr(" \t\n;&|()`<", *at) == NULL) {
        const bool is_quote = *at == '"' || *at == '\'';
        const bool is_escape = *at == '\\' && at[1] != '\0';
        const char *const end = is_quote ? skip_quoted(at) : at + 1 + is_escape;
        const char *const start = at + (is_quote || is_escape);

        (void)cairn_text_append(word, WORD_BYTES, "%.*s", (int)(end - start) - (is_quote && end > start), start);
        at = end;
    }
    return at;
}

/* `at` is at the newline before a here-document. Returns the end of its last line. */
static const char *skip_document(const char *at, const char *delimiter)
{
    while (*at != '\0') {
        const char *const line = at + 1 + strspn(at + 1, "\t");

        at = end_of_line(line);
        if ((size_t)(at - line) == strlen(delimiter) && cairn_starts_with(line, delimiter)) {
            break;
        }
    }
    return at;
}

/* `word` is in the place of a command, and `previous` is the word before it. */
static void read_command(const char *word, const char *previous, signs *found)
{
    if (strcmp(previous, ".") == 0 || strcmp(previous, "source") == 0) {
        follow(word, LANGUAGE_SHELL, found);
    } else if (language_of(word) == LANGUAGE_MAKE) {
        follow("Makefile", LANGUAGE_MAKE, found);
    } else {
        follow(word, language_of(previous), found);
    }
}

/* Looks at the first word of each command, and at the values of variables. */
static void read_shell(const char *at, language kind, signs *found)
{
    const bool has_functions = strstr(at, "()") != NULL || strstr(at, "function ") != NULL;
    char word[WORD_BYTES];
    char previous[WORD_BYTES] = "";
    char delimiter[WORD_BYTES] = "";
    bool is_command = true;

    while (*at != '\0') {
        if (*at == '#') {
            at = end_of_line(at);
        } else if (*at == '\n' && delimiter[0] != '\0') {
            at = skip_document(at, delimiter);
            delimiter[0] = '\0';
        } else if (cairn_starts_with(at, "<<")) {
            at = at[2] == '<' ? at + 3 : take_word(at + 2 + strspn(at + 2, "- "), delimiter);
        } else if (strchr(" \t\n;&|()`<", *at) != NULL) {
            if (strchr(" \t<", *at) == NULL) {
                is_command = true;
                previous[0] = '\0';
            }
            at++;
        } else {
            at = take_word(at, word);
            const char *const value = strchr(word, '=');
            const char *const name = word + (kind == LANGUAGE_MAKE ? strspn(word, "@-+") : 0);

            if (is_command && value != NULL) {
                found->names_launcher = found->names_launcher || names_launcher(value + 1);
            } else if (is_command && names_launcher(name)) {
                found->calls_launcher = true;
            } else if (is_command && kind == LANGUAGE_SHELL && matches(word, CAIRN_ARGV("$[@*]", "${[@*]}"))) {
                found->runs_arguments = found->runs_arguments || !has_functions || strcmp(previous, "exec") == 0;
            } else if (is_command || matches(previous, CAIRN_ARGV(".", "source")) ||
                       language_of(previous) != LANGUAGE_NONE) {
                read_command(name, previous, found);
            }
            (void)snprintf(previous, sizeof previous, "%s", is_command ? name : "");
            is_command = (is_command && (is_prefix(word) || is_argument_of_prefix(word) ||
                                         matches(word, CAIRN_ARGV("if", "then", "else", "elif", "while", "until", "do",
                                                                  "!", "{", "exec", "eval", "export", "set", "\n")))) ||
                         (kind == LANGUAGE_MAKE && matches(word, CAIRN_ARGV("=", "[:?]=")));
        }
    }
}

/* ---------------------------------------------------------------- Python and the like */

static bool begins_with_mpi_module(const char *at)
{
    const char *const *module =
        CAIRN_ARGV("mpi4py", "petsc4py", "MPI.", "using MPI", "Parallel::MPI", "Rmpi", "pbdMPI");

    while (*module != NULL && !cairn_starts_with(at, *module)) {
        module++;
    }
    return *module != NULL;
}

/* Looks at the beginnings of strings. Those in triple quotes often say how to run the program. */
static void read_other(const char *at, signs *found)
{
    bool has_name = false;
    bool starts_commands = false;

    while (*at != '\0') {
        if (*at == '#') {
            at = end_of_line(at);
        } else if (cairn_starts_with(at, "\"\"\"") || cairn_starts_with(at, "'''")) {
            const char *const end = strstr(at + 3, *at == '"' ? "\"\"\"" : "'''");

            at = end != NULL ? end + 3 : at + 3;
        } else if (*at == '"' || *at == '\'' || *at == '`') {
            has_name = has_name || names_launcher(at + 1);
            at = skip_quoted(at);
        } else if (begins_with_mpi_module(at)) {
            found->knows_ranks = true;
            return;
        } else {
            starts_commands = starts_commands || cairn_starts_with(at, "subprocess") ||
                              cairn_starts_with(at, "system") || cairn_starts_with(at, "popen") ||
                              cairn_starts_with(at, "os.exec");
            at++;
        }
    }
    found->calls_launcher = found->calls_launcher || (has_name && starts_commands);
}

/* ---------------------------------------------------------------- commands */

static void read_text(const char *text, language kind, signs *found)
{
    for (const char *const *name = CAIRN_ARGV("OMPI_COMM_WORLD_", "PMI_", "PMIX_", "SLURM_PROCID", "SLURM_LOCALID");
         *name != NULL; name++) {
        found->knows_ranks = found->knows_ranks || strstr(text, *name) != NULL;
    }
    if (cairn_scheduler_has_directive(text)) {
        found->calls_launcher = true;
    } else if (kind == LANGUAGE_OTHER) {
        read_other(text, found);
    } else {
        read_shell(text, kind, found);
    }
}

static language language_of_first_line(const char *text)
{
    char word[WORD_BYTES];
    language kind = LANGUAGE_NONE;

    for (const char *at = text + strlen("#!"); kind == LANGUAGE_NONE && at < end_of_line(text); at++) {
        at = take_word(at, word);
        kind = language_of(word);
    }
    return kind != LANGUAGE_NONE ? kind : LANGUAGE_OTHER;
}

static bool is_file(const char *path)
{
    struct stat file;

    return stat(path, &file) == 0 && S_ISREG(file.st_mode);
}

/* With LANGUAGE_NONE the file must name its interpreter. */
static void read_file(const char *path, language kind, signs *found)
{
    char *const text = is_file(path) ? malloc(TEXT_BYTES) : NULL;

    if (text != NULL && cairn_file_read_start(path, text, TEXT_BYTES) > 0 &&
        (kind != LANGUAGE_NONE || cairn_starts_with(text, "#!"))) {
        found->is_text = true;
        read_text(text, kind != LANGUAGE_NONE ? kind : language_of_first_line(text), found);
    }
    free(text);
}

static void read_make(const char *const *arguments, signs *found)
{
    const char *directory = ".";
    const char *name = NULL;
    char path[CAIRN_PATH_BYTES];

    for (; arguments[0] != NULL && arguments[1] != NULL; arguments++) {
        directory = strcmp(arguments[0], "-C") == 0 ? arguments[1] : directory;
        name = strcmp(arguments[0], "-f") == 0 ? arguments[1] : name;
    }
    for (const char *const *usual = CAIRN_ARGV("GNUmakefile", "makefile", "Makefile"); *usual != NULL; usual++) {
        name = name == NULL && is_file(cairn_path_join(path, directory, *usual)) ? *usual : name;
    }
    if (name != NULL) {
        read_file(name[0] == '/' ? name : cairn_path_join(path, directory, name), LANGUAGE_MAKE, found);
    }
}

static void read_interpreter(const char *const *arguments, language kind, signs *found)
{
    for (; *arguments != NULL && strcmp(*arguments, "-m") != 0; arguments++) {
        if (matches(*arguments, CAIRN_ARGV("-c", "-[a-z]c", "-[a-z][a-z]c", kind == LANGUAGE_OTHER ? "-e" : NULL))) {
            found->looks = NULL; /* nothing is guessed from a command line */
            read_text(arguments[1] != NULL ? arguments[1] : "", kind, found);
            return;
        }
        if (is_file(*arguments)) {
            read_file(*arguments, kind, found);
            return;
        }
    }
}

static const char *const *skip_prefixes(const char *const *job)
{
    for (bool is_behind = false; job[1] != NULL; job++, is_behind = true) {
        if (!is_prefix(*job) && !(is_behind && is_argument_of_prefix(*job))) {
            break;
        }
    }
    return job;
}

static bool find_program(const char *name, char path[CAIRN_PATH_BYTES])
{
    return cairn_find_in_path(name, path) || is_file(cairn_path_join(path, name[0] == '/' ? "/" : ".", name));
}

static void follow(const char *name, language kind, signs *found)
{
    char path[CAIRN_PATH_BYTES];

    if (found->looks == NULL || *found->looks == 0 || !find_program(name, path)) {
        return;
    }
    (*found->looks)--;
    const cairn_inspection program = cairn_inspect_mpi(path);

    found->links_mpi = found->links_mpi || program.uses_mpi;
    if (found->named != NULL) {
        read_file(path, kind, found->named);
    }
}

static void read_job(const char *const *job, signs *own)
{
    char path[CAIRN_PATH_BYTES];

    job = skip_prefixes(job);
    const language kind = language_of(job[0]);

    if (cairn_is_launcher_name(cairn_path_base(job[0]))) {
        own->calls_launcher = true;
    } else if (kind == LANGUAGE_MAKE) {
        read_make(job + 1, own);
    } else if (kind != LANGUAGE_NONE) {
        read_interpreter(job + 1, kind, own);
    } else if (find_program(job[0], path)) {
        read_file(path, LANGUAGE_NONE, own);
    }
}

run_mode run_detect_mode(const char *const *job, bool may_guess)
{
    unsigned looks = LOOKS_MAX;
    signs named = {.looks = &looks};
    signs own = {.looks = may_guess ? &looks : NULL, .named = &named};

    read_job(job, &own);
    if (own.calls_launcher || own.names_launcher) {
        return RUN_AS_SCRIPT;
    }
    if (!may_guess || !own.is_text || own.knows_ranks || own.runs_arguments) {
        return RUN_AS_RANKS;
    }
    if (named.calls_launcher) { /* a variable does not count: a wrapper may source a site's settings */
        return RUN_AS_SCRIPT;
    }
    return own.links_mpi || named.links_mpi || named.knows_ranks ? RUN_AS_RANKS : RUN_AS_GUESSED_SCRIPT;
}

bool run_shows_ranks(const char *const *job)
{
    unsigned looks = LOOKS_MAX;
    signs named = {.looks = &looks};
    signs own = {.looks = &looks, .named = &named};

    read_job(job, &own);
    return own.knows_ranks || own.links_mpi || named.knows_ranks || named.links_mpi;
}

/* ---------------------------------------------------------------- names */

bool run_is_launcher(const char *const *job)
{
    return cairn_is_launcher_name(cairn_path_base(*skip_prefixes(job)));
}

/* Finds the first executable among a launcher's arguments. Returns NULL if the job is no launcher, or
 * there is none. */
static const char *const *find_launched(const char *const *job)
{
    const char *const *const launcher = skip_prefixes(job);
    char path[CAIRN_PATH_BYTES];
    char here[CAIRN_PATH_BYTES];
    int values = 0;

    for (const char *const *word = launcher + 1; run_is_launcher(job) && *word != NULL; word++) {
        if (values > 0) {
            values--;
        } else if (**word == '-') {
            values = cairn_preview_count_values(cairn_path_base(*launcher), *word);
        } else if (cairn_find_in_path(*word, path) || cairn_find_in_path(cairn_path_join(here, ".", *word), path)) {
            return word;
        }
    }
    return NULL;
}

const char *const *run_program_of(const char *const *job)
{
    const char *const *const launched = find_launched(job);

    return skip_prefixes(launched != NULL ? launched : job);
}

/* The name must not depend on which files exist, since the job may create or remove some. */
static const char *script_name_of(const char *const *program)
{
    const char *const name = cairn_path_base(*program);
    const language kind = language_of(name);
    const bool is_java = strcmp(name, "java") == 0;

    if (kind != LANGUAGE_SHELL && kind != LANGUAGE_OTHER && !is_java &&
        !matches(name, CAIRN_ARGV("R", "node", "lua*", "octave*", "tclsh*", "php*", "ipython*"))) {
        return name;
    }
    const char *const *const with_text =
        kind == LANGUAGE_SHELL ? CAIRN_ARGV("-c", "-[a-z]c", "-[a-z][a-z]c") : CAIRN_ARGV("-", "-[ceE]", "--eval");
    const char *const *const with_value =
        kind == LANGUAGE_SHELL ? CAIRN_ARGV("[-+][oO]", "-[a-z]o", "-[a-z][a-z]o", "-[a-z][a-z][a-z]o")
        : is_java              ? CAIRN_ARGV("-cp", "-classpath", "--class-path", "-p", "--module-path", "--add-*[a-z]s")
                               : CAIRN_ARGV("-[WX]");

    for (const char *const *word = program + 1; *word != NULL && !matches(*word, with_text); word++) {
        if (matches(*word, with_value) && word[1] != NULL) {
            word++;
        } else if (matches(*word, CAIRN_ARGV("-m?*")) && cairn_starts_with(name, "py")) {
            return cairn_path_base(*word + strlen("-m"));
        } else if (**word != '-' && !matches(*word, CAIRN_ARGV("", "[0-9]", "[0-9][0-9]", "[0-9][0-9][0-9]", "auto"))) {
            return cairn_path_base(*word); /* and not a number of threads, as in julia -t 4 */
        }
    }
    return name;
}

const char *run_name_of(const char *const *job)
{
    const char *const *const launched = find_launched(job);

    return cairn_path_base(launched != NULL ? *launched : job[0]);
}

const char *run_script_name_of(const char *const *job)
{
    return script_name_of(run_program_of(job));
}
