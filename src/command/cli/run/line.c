#include "command/cli/run/line.h"

#include "command/cli/run/detect.h"
#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/shell.h"

#include <string.h>

static bool has_name(const char *option, const char *name)
{
    return strcspn(option, "=") == strlen(name) && strncmp(option, name, strlen(name)) == 0;
}

static void add_option(cairn_pack *line, const char *option)
{
    const int length = (int)strcspn(option, "=");

    if (has_name(option, "processes")) {
        cairn_pack_printf(line, " -n %s", option + length + 1);
        return;
    }
    cairn_pack_printf(line, " --%.*s", length, option);
    if (option[length] == '=') {
        cairn_pack_printf(line, " ");
        cairn_shell_join(line, CAIRN_ARGV(option + length + 1));
    }
}

void run_line_of_run(cairn_pack *line, const char *cairn, const cairn_strings *options, const char *const *job)
{
    cairn_pack_printf(line, "%s run", cairn);
    for (size_t i = 0; i < options->count; i++) {
        add_option(line, options->items[i]);
    }
    cairn_pack_printf(line, " -- ");
    cairn_shell_join(line, job);
}

void run_line_in_front(cairn_pack *line, const char *cairn, const cairn_strings *options, const char *const *job)
{
    const bool has_ranks = cairn_strings_find(options, "processes") != NULL;

    cairn_pack_printf(line, "%s", cairn);
    for (size_t i = 0; i < options->count; i++) {
        const char *const option = options->items[i];

        if (!has_name(option, "transparent") && !has_name(option, "enclosed") &&
            (has_ranks || !has_name(option, "script"))) {
            add_option(line, option);
        }
    }
    cairn_pack_printf(line, strchr(job[0], '/') == NULL && !run_is_launcher(job) ? " -- " : " ");
    cairn_shell_join(line, job);
}
