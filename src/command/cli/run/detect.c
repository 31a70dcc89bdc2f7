#include "command/cli/run/detect.h"

#include "command/supervisor/launcher/program.h"
#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/file.h"

#include <ctype.h>
#include <fnmatch.h>
#include <sys/stat.h>

#define TEXT_BYTES ((size_t)1 << 20)
#define WORD_BYTES 256

typedef enum language { LANGUAGE_NONE, LANGUAGE_SHELL, LANGUAGE_MAKE, LANGUAGE_OTHER } language;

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

/* Looks at the first word of each command, and at the values of variables. */
static bool shell_calls_launcher(const char *at, language kind)
{
    char word[WORD_BYTES];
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
            is_command = is_command || strchr(" \t<", *at) == NULL;
            at++;
        } else {
            at = take_word(at, word);
            const char *const value = strchr(word, '=');
            const char *const name = word + (kind == LANGUAGE_MAKE ? strspn(word, "@-+") : 0);

            if (is_command && names_launcher(value != NULL ? value + 1 : name)) {
                return true;
            }
            is_command = (is_command && (is_prefix(word) || is_argument_of_prefix(word) ||
                                         matches(word, CAIRN_ARGV("if", "then", "else", "elif", "while", "until", "do",
                                                                  "!", "{", "exec", "eval", "export", "set", "\n")))) ||
                         (kind == LANGUAGE_MAKE && matches(word, CAIRN_ARGV("=", "[:?]=")));
        }
    }
    return false;
}

/* ---------------------------------------------------------------- Python and the like */

/* Looks at the beginnings of strings. Those in triple quotes often say how to run the program. */
static bool other_calls_launcher(const char *at)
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
        } else if (cairn_starts_with(at, "mpi4py") || cairn_starts_with(at, "MPI.")) {
            return false;
        } else {
            starts_commands = starts_commands || cairn_starts_with(at, "subprocess") ||
                              cairn_starts_with(at, "system") || cairn_starts_with(at, "popen") ||
                              cairn_starts_with(at, "os.exec");
            at++;
        }
    }
    return has_name && starts_commands;
}

/* ---------------------------------------------------------------- commands */

static bool text_is_script(const char *text, language kind)
{
    return cairn_starts_with(text, "#SBATCH") || strstr(text, "\n#SBATCH") != NULL ||
           (kind == LANGUAGE_OTHER ? other_calls_launcher(text) : shell_calls_launcher(text, kind));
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
static bool file_is_script(const char *path, language kind)
{
    char *const text = is_file(path) ? malloc(TEXT_BYTES) : NULL;
    const bool found = text != NULL && cairn_file_read_start(path, text, TEXT_BYTES) > 0 &&
                       (kind != LANGUAGE_NONE || cairn_starts_with(text, "#!")) &&
                       text_is_script(text, kind != LANGUAGE_NONE ? kind : language_of_first_line(text));

    free(text);
    return found;
}

static bool make_is_script(const char *const *arguments)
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
    return name != NULL &&
           file_is_script(name[0] == '/' ? name : cairn_path_join(path, directory, name), LANGUAGE_MAKE);
}

static bool interpreter_is_script(const char *const *arguments, language kind)
{
    for (; *arguments != NULL && strcmp(*arguments, "-m") != 0; arguments++) {
        if (matches(*arguments, CAIRN_ARGV("-c", "-[a-z]c", "-[a-z][a-z]c", kind == LANGUAGE_OTHER ? "-e" : NULL))) {
            return arguments[1] != NULL && text_is_script(arguments[1], kind);
        }
        if (is_file(*arguments)) {
            return file_is_script(*arguments, kind);
        }
    }
    return false;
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

bool run_is_script(const char *const *job)
{
    char path[CAIRN_PATH_BYTES];

    job = skip_prefixes(job);
    const language kind = language_of(job[0]);

    if (cairn_is_launcher_name(cairn_path_base(job[0]))) {
        return true;
    }
    if (kind != LANGUAGE_NONE) {
        return kind == LANGUAGE_MAKE ? make_is_script(job + 1) : interpreter_is_script(job + 1, kind);
    }
    return find_program(job[0], path) && file_is_script(path, LANGUAGE_NONE);
}

/* The value of a launcher's option is hardly ever an executable, and would only give DIR another
 * name. */
const char *run_name_of(const char *const *job)
{
    const char *const *word = skip_prefixes(job);
    char path[CAIRN_PATH_BYTES];
    char here[CAIRN_PATH_BYTES];

    if (cairn_is_launcher_name(cairn_path_base(*word))) {
        while (*++word != NULL) {
            if (**word != '-' &&
                (cairn_find_in_path(*word, path) || cairn_find_in_path(cairn_path_join(here, ".", *word), path))) {
                return cairn_path_base(*word);
            }
        }
    }
    return cairn_path_base(job[0]);
}
