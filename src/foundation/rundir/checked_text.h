/* Checksums inside small stored texts. Earlier releases ignore them, and a text without one passes,
 * so they need no new version of a format. */
#ifndef CAIRN_RUNDIR_CHECKED_TEXT_H
#define CAIRN_RUNDIR_CHECKED_TEXT_H

#include <cairn/status.h>
#include <jansson.h>
#include <stdbool.h>

#define CAIRN_CHECKSUM_LINE_BYTES 27

/* Writes the line "checksum HEX" that follows a text. Returns its length. */
size_t cairn_checksum_line(const char *text, size_t bytes, char line[CAIRN_CHECKSUM_LINE_BYTES]);
/* Whether the string at `end` is that line for the text before it, or is empty. */
bool cairn_checksum_line_holds(const char *text, const char *end);

/* Returns the indented text of an object, to be freed, with a first member "checksum" that covers
 * all others except `variable`, which may be NULL. */
char *cairn_json_dump_checked(json_t *object, const char *variable);
/* Compares such an object with its checksum. `path` is for messages. */
cairn_status cairn_json_check(json_t *object, const char *variable, const char *path, cairn_error *error);

#endif
