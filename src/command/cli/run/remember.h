/* What a start leaves in DIR for `cairn resume` and for a repeated line: which options and
 * variables, and in what form. */
#ifndef CAIRN_CLI_RUN_REMEMBER_H
#define CAIRN_CLI_RUN_REMEMBER_H

#include "command/cli/run/settings.h"
#include "foundation/rundir/invocation.h"

/* The row of `cairn run` for "NAME" or "NAME=VALUE", or NULL. Of aliases it is the first. */
const cairn_usage_row *run_find_option(const char *option);
/* Whether the option concerns one start only, and is not remembered. */
bool run_is_one_time(const cairn_usage_row *row);
/* Whether the variable, "NAME" or "NAME=VALUE", is remembered. None of them holds a secret. */
bool run_is_remembered_variable(const char *variable);
/* Whether it is a list of directories, such as PATH. */
bool run_is_search_path(const char *variable);

/* Whether a line with the options `given` keeps a remembered one. It does unless it gives that or
 * its opposite, or the option says how ranks are launched, which the line itself does. */
bool run_keeps_option(const cairn_strings *given, const char *option);

/* Describes this start, but for its standard input. Call it in the job's working directory. Returns
 * false with errno set. */
bool run_describe(const run_settings *settings, cairn_invocation *invocation);

#endif
