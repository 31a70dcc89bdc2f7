#include "command/cli/run/time_limit.h"

#include "foundation/base/text.h"

#include <regex.h>

/* The time limits of GROMACS, Quantum ESPRESSO, CP2K, LAMMPS, GNU parallel, R, Optuna and bash.
 * timeout(1) is not among them, since its timer keeps the time that it had left. */
static const char time_limits[] =
    "^([^#]*[^#[:alnum:]_$])?(-maxh([[:space:]]|$)|max_seconds[[:space:]]*=|WALLTIME[[:space:]]+[0-9$]|"
    "timer[[:space:]]+timeout|parallel[[:space:]][^#]*--timeout|set(Session)?TimeLimit|optimize[(][^#]*timeout|"
    "[$]?[{]?SECONDS[}\"]*[[:space:]]+-[lg][te]|[(][(][^#)]*\\<SECONDS[^#)]*[<>])";

/* With --own-restart no process outlasts a stop. */
bool run_may_imply_paused_clock(const cairn_strings *options)
{
    return cairn_strings_find(options, "pause-clock") == NULL &&
           cairn_strings_find(options, "no-pause-clock") == NULL &&
           cairn_strings_find(options, "own-restart") == NULL && cairn_strings_find(options, "resume-with") == NULL;
}

size_t run_find_time_limit(const cairn_strings *lines)
{
    regex_t pattern;
    size_t found = 0;

    if (regcomp(&pattern, time_limits, REG_EXTENDED | REG_NOSUB | REG_NEWLINE) != 0) {
        return 0;
    }
    for (size_t i = 0; i < lines->count && found == 0; i++) {
        if (regexec(&pattern, lines->items[i], 0, NULL, 0) == 0) {
            found = i + 1;
        }
    }
    regfree(&pattern);
    return found;
}

bool run_has_time_limit(const char *const *command)
{
    cairn_pack line = {0};
    cairn_strings lines = {0};

    for (const char *const *word = command; *word != NULL; word++) {
        cairn_pack_printf(&line, "%s ", *word);
    }
    cairn_strings_take(&lines, &line);
    const bool has = run_find_time_limit(&lines) > 0;

    cairn_strings_free(&lines);
    return has;
}
