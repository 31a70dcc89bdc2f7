/* What the files of `cairn show` share. */
#ifndef CAIRN_CLI_SHOW_H
#define CAIRN_CLI_SHOW_H

#include "foundation/base/json.h"
#include "protocols/snapshot/part/part.h"

/* --- show_part.c --- */
/* Writes one element, with enough digits to tell it from any other. */
void cairn_show_value(char *text, size_t capacity, cairn_type type, const void *data);
void cairn_show_print_part(cairn_part *part, uint64_t file_bytes);
json_t *cairn_show_json_part(const cairn_part *part, uint64_t file_bytes);

/* --- show_deadlock.c --- */
/* The folder has files of processes itself, which no snapshot and no DIR has. */
bool cairn_show_is_deadlock(const char *folder);
/* Returns the exit code. */
int cairn_show_deadlock(const char *folder, bool json);

/* --- show_journal.c --- */
/* Returns the exit code. */
int cairn_show_journal(const char *dir, bool json);

#endif
