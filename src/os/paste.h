/* Commands as a shell reads them: printed for the user to paste, and taken apart. */
#ifndef CAIRN_CLI_PASTE_H
#define CAIRN_CLI_PASTE_H

#include <stddef.h>

/* What `cairn` was called: "cairn", or "build/bin/cairn". */
const char *cairn_cli_self(void);
/* A word as a shell takes it, cut off where `text` ends. Returns its length. */
size_t cairn_cli_quote(char *text, size_t bytes, const char *word);
/* The words of a text, NULL terminated: blanks part them, quotes and backslashes keep together,
 * nothing is expanded. NULL: a quote is not closed, or there is no memory. The caller frees it,
 * which frees the words. */
char **cairn_cli_words(const char *text);
/* The same of arguments for mpirun or srun. Backslashes count only in a text with quotes. If a quote
 * is not closed, all quotes are letters. So what was written without a thought of quotes stays as it
 * was. NULL: there is no memory. */
char **cairn_cli_launcher_words(const char *text);

#endif
