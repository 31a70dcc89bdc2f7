#include "command/cli/suggest.h"
#include "command/cli/common.h"
#include "foundation/os/shell.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

int cairn_cli_usage_error(const char *command, const char *format, ...)
{
    va_list arguments;

    fprintf(stderr, "cairn: %s: ", command);
    va_start(arguments, format);
    (void)vfprintf(stderr, format, arguments);
    va_end(arguments);
    fprintf(stderr, " (see %s %s --help)\n", cairn_program_name(), command);
    return CAIRN_EXIT_USAGE;
}

int cairn_cli_no_such_option(const char *command, const struct option *options, const char *word)
{
    const char *name = word + strspn(word, "-");
    char fits[256] = "";
    size_t length = strcspn(name, "="), used = 0;

    for (const struct option *one = options; one->name != NULL; one++) {
        if (length > 0 && strncmp(one->name, name, length) == 0 && used < sizeof fits) {
            used += (size_t)snprintf(fits + used, sizeof fits - used, "%s--%s", used > 0 ? ", " : "", one->name);
        }
    }
    if (strncmp(word, "--", 2) == 0 && strchr(fits, ',') != NULL) {
        return cairn_cli_usage_error(command, "%s: ambiguous; it could be %s", word, fits);
    }
    const char *near = cairn_usage_near_option(options, word);
    if (near != NULL) {
        return cairn_cli_usage_error(command, "%s: no such option; did you mean --%s?", word, near);
    }
    return cairn_cli_usage_error(command, "%s: no such option", word);
}

int cairn_cli_option_error(const char *command, const struct option *options, int got, char *const *argv)
{
    const char *word = argv[optind - 1];
    char letter[3] = {'-', (char)optopt, '\0'};

    if (got == ':') {
        return cairn_cli_usage_error(command, "%s: a value is missing", strncmp(word, "--", 2) == 0 ? word : letter);
    }
    if (optopt == 0) { /* a long one */
        return cairn_cli_no_such_option(command, options, word);
    }
    for (size_t i = 0; options[i].name != NULL; i++) {
        if (options[i].val == optopt) {
            return cairn_cli_usage_error(command, "%s: --%s takes no value", word, options[i].name);
        }
    }
    return cairn_cli_usage_error(command, "%s: no such option", letter);
}
