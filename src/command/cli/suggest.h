/* What getopt_long did not take. */
#ifndef CAIRN_CLI_SUGGEST_H
#define CAIRN_CLI_SUGGEST_H

#include <getopt.h>

/* After getopt_long returned '?' or ':' (with a ':' in front of its short options): say on stderr
 * which word of the command line is at fault and why, and what may have been meant. Returns
 * CAIRN_EXIT_USAGE. */
int cairn_cli_option_error(const char *command, const struct option *options, int got, char *const *argv);
/* The same for a word that getopt_long has not seen. */
int cairn_cli_no_such_option(const char *command, const struct option *options, const char *word);

#endif
