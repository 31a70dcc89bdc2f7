/* Messages about options and commands that do not exist, with what may have been meant. */
#ifndef CAIRN_CLI_SUGGEST_H
#define CAIRN_CLI_SUGGEST_H

#include <getopt.h>
#include <stdbool.h>

/* After getopt_long returned '?' or ':' (with a ':' in front of its short options): say on stderr
 * which word of the command line is at fault and why, and what may have been meant. Returns
 * CAIRN_EXIT_USAGE. */
int cairn_cli_option_error(const char *command, const struct option *options, int got, char *const *argv);
/* The same for a word that getopt_long has not seen. */
int cairn_cli_no_such_option(const char *command, const struct option *options, const char *word);

/* In these two, `commands` are the names of Cairn's commands, and end with NULL. */
/* If the word is one of them, or people would take it for one, says so and returns true. Such a word
 * is never run as a program: `cairn kill 1234` must not kill a process. */
bool cairn_cli_refuse_reserved(const char *word, const char *const *commands);
/* For a word that is neither a command nor a program. Returns CAIRN_EXIT_USAGE. */
int cairn_cli_no_such_command(const char *word, const char *const *commands);

/* The user has typed `cairn PROGRAM`, so messages must not name the command that serves it. */
void cairn_cli_imply_command(void);
/* Prints "cairn: COMMAND: " on standard error, or only "cairn: " if the command is implied. */
void cairn_cli_begin_message(const char *command);

#endif
