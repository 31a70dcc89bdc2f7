/* Prints the journal's entries (core/entry.h) as text, for `cairn show --journal`, the debug log
 * and the example in docs/internals/journal.md. No function here ends the line. */
#ifndef CAIRN_JOURNAL_PRINT_H
#define CAIRN_JOURNAL_PRINT_H

#include "transparent/journal/core/entry.h"

#include <stdio.h>

/* Returns the name without its prefix JN_, or "?" for an unknown kind. */
const char *jn_kind_name(uint32_t kind);
/* Takes one flag out of *flags, and returns its name. Returns NULL when none is left. */
const char *jn_take_flag(uint32_t *flags);

/* Writes the names of the flags, with a space before each. */
void jn_print_flags(FILE *out, uint32_t flags);
/* Writes the bytes in quotes, with octal escapes for all but printable ASCII. */
void jn_print_quoted(FILE *out, const char *text, size_t bytes);
/* Writes the kind, nodes, name, range, size and flags. `payload` may be NULL. */
void jn_print_entry(FILE *out, const jn_entry *entry, const char *payload);
/* Continues that line with the other fields that are set. */
void jn_print_details(FILE *out, const jn_entry *entry);

#endif
