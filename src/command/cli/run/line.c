#include "command/cli/run/line.h"

#include "command/cli/run/detect.h"
#include "foundation/base/text.h"
#include "foundation/os/child.h"
#include "foundation/os/shell.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static bool has_name(const char *option, const char *name)
{
    return strcspn(option, "=") == strlen(name) && strncmp(option, name, strlen(name)) == 0;
}

static void add_option(cairn_pack *line, const char *option)
{
    const int length = (int)strcspn(option, "=");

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

        if (has_name(option, "processes")) {
            cairn_pack_printf(line, " -n %s", strchr(option, '=') + 1);
        } else if (!has_name(option, "transparent") && !has_name(option, "enclosed") &&
                   (has_ranks || !has_name(option, "script"))) {
            add_option(line, option);
        }
    }
    cairn_pack_printf(line, strchr(job[0], '/') == NULL && !run_is_launcher(job) ? " -- " : " ");
    cairn_shell_join(line, job);
}

/* Frees the options. Returns NULL if the line does not fit, or is more than one. */
static const char *format(char text[RUN_LINE_BYTES], const char *start, cairn_strings *options, const char *const *job)
{
    cairn_pack line = {0};

    cairn_pack_printf(&line, "%s", start);
    run_line_in_front(&line, cairn_program_name(), options, job);
    const char *const whole = options->has_failed ? NULL : cairn_pack_string(&line);
    const bool fits =
        whole != NULL && strchr(whole, '\n') == NULL && snprintf(text, RUN_LINE_BYTES, "%s", whole) < RUN_LINE_BYTES;

    free(line.data);
    cairn_strings_free(options);
    return fits ? text : NULL;
}

/* The line keeps the options that say where the job runs. Others may not work in a transparent run. */
const char *run_line_hint(char text[RUN_LINE_BYTES], const run_settings *settings)
{
    cairn_strings options = {0};

    if (settings->run.ranks > 1 && !run_is_launcher(settings->run.job)) {
        cairn_strings_add(&options, "processes=%u", settings->run.ranks);
    }
    for (const char *const *name = CAIRN_ARGV("hostfile", "launcher", "mpirun-args", "srun-args"); *name != NULL;
         name++) {
        const char *const option = cairn_strings_find(&settings->given, *name);

        if (option != NULL) {
            cairn_strings_add(&options, "%s", option);
        }
    }
    return format(text, "; to checkpoint it, leave out `run`: ", &options, settings->run.job) != NULL
               ? text
               : "; to checkpoint it, leave out `run`";
}
