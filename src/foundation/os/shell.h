/* Command lines as a shell reads them: quoted for the user to paste, and split into words. */
#ifndef CAIRN_OS_SHELL_H
#define CAIRN_OS_SHELL_H

#include "foundation/base/pack.h"
#include "foundation/os/path.h"

#define CAIRN_SHELL_COMMAND_BYTES (2 * CAIRN_PATH_BYTES)

/* The name by which this program was started, quoted: "cairn", or "build/bin/cairn". */
const char *cairn_program_name(void);
/* Writes and returns a command of this program for the user to paste: "cairn resume 'my run'". */
const char *cairn_shell_command(char text[CAIRN_SHELL_COMMAND_BYTES], const char *words, const char *path);
/* Quotes a word if a shell needs that, and returns the length. A word that does not fit is cut. */
size_t cairn_shell_quote(char *text, size_t capacity, const char *word);
/* Appends a NULL-terminated list of words, quoted and separated by spaces. */
void cairn_shell_join(cairn_pack *line, const char *const *words);
/* The line as a string for a message, or "..." if there was no memory. The caller frees line->data. */
const char *cairn_shell_text(cairn_pack *line);
/* Splits a text at white space, except within quotes or after a backslash. Nothing is expanded.
 * Returns a NULL-terminated list, which one free() releases with its words; NULL if a quote is not
 * closed, or without memory. */
char **cairn_shell_split(const char *text);
/* The same for text that may have been written without regard to quoting: if it has no quotes, or one
 * that is not closed, quotes and backslashes are ordinary characters. NULL without memory. */
char **cairn_shell_split_leniently(const char *text);

#endif
