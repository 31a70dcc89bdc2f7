/* Reads a command's options by the table that also makes its --help (usage/usage.h).
 *
 * A command whose options are all typed calls cairn_cli_parse. Any other loops over the untyped ones:
 *
 *   cli_options o = cairn_cli_options(&usage, argc, argv);
 *   o.settings = &settings;
 *   while (cairn_cli_next(&o)) {
 *       o.code = take_option(o.id, o.value);
 *   }
 *   if (o.code >= 0) {
 *       return o.code;
 *   }
 *
 * The operands then begin at argv[optind]. */
#ifndef CAIRN_CLI_OPTIONS_H
#define CAIRN_CLI_OPTIONS_H

#include "foundation/usage/usage.h"

typedef struct cli_options {
    int id;            /* as in the usage table */
    const char *name;  /* without dashes */
    const char *value; /* NULL: the option has none */
    int code;          /* -1 to continue, or the exit status after --help or a reported error */
    void *settings;    /* receives the typed options; NULL: they are returned too */
    const char *part;  /* the subcommand, if the table has options for single ones (USAGE_PART) */

    const cairn_usage *usage;
    cairn_getopt takes;
    int argc;
    char **argv;
} cli_options;

cli_options cairn_cli_options(const cairn_usage *usage, int argc, char **argv);
/* Reads up to the next untyped option. Returns false if there is none, or if `code` is set. */
bool cairn_cli_next(cli_options *o);
/* Reads all options into `settings`. Returns -1 to continue, or the exit status. */
int cairn_cli_parse(const cairn_usage *usage, int argc, char **argv, void *settings);
/* Handles a first operand that names no subcommand: it is --help, or an error. Returns the exit status. */
int cairn_cli_no_subcommand(const cairn_usage *usage, const char *word, const char *expected);

#endif
