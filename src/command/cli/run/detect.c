#include "command/cli/run/detect.h"

#include "command/supervisor/launcher/program.h"
#include "command/supervisor/translation/preview.h"
#include "foundation/base/text.h"
#include "foundation/os/child.h"

#include <ctype.h>
#include <fnmatch.h>

static bool matches(const char *word, const char *const *patterns)
{
    while (*patterns != NULL && fnmatch(*patterns, word, 0) != 0) {
        patterns++;
    }
    return *patterns != NULL;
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

static const char *const *skip_prefixes(const char *const *job)
{
    for (bool is_behind = false; job[1] != NULL; job++, is_behind = true) {
        if (!is_prefix(*job) && !(is_behind && is_argument_of_prefix(*job))) {
            break;
        }
    }
    return job;
}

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
    const bool is_shell = matches(name, CAIRN_ARGV("sh", "bash", "dash", "zsh", "ksh", "mksh", "csh", "tcsh"));
    const bool is_java = strcmp(name, "java") == 0;

    if (!is_shell && !is_java &&
        !matches(name, CAIRN_ARGV("python*", "pypy*", "perl*", "ruby*", "Rscript", "julia", "R", "node", "lua*",
                                  "octave*", "tclsh*", "php*", "ipython*"))) {
        return name;
    }
    const char *const *const with_text =
        is_shell ? CAIRN_ARGV("-c", "-[a-z]c", "-[a-z][a-z]c") : CAIRN_ARGV("-", "-[ceE]", "--eval");
    const char *const *const with_value =
        is_shell  ? CAIRN_ARGV("[-+][oO]", "-[a-z]o", "-[a-z][a-z]o", "-[a-z][a-z][a-z]o")
        : is_java ? CAIRN_ARGV("-cp", "-classpath", "--class-path", "-p", "--module-path", "--add-*[a-z]s")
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
