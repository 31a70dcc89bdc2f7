/* The files of DIR/batch, as lists of "NAME=VALUE". A name may be repeated. Each field is a line in
 * which backslashes and line breaks are escaped, and the first one is "format=1". In a file, the
 * checksum of the others precedes it. */
#ifndef CAIRN_CLI_SBATCH_FIELDS_H
#define CAIRN_CLI_SBATCH_FIELDS_H

#include "foundation/base/string_list.h"
#include "foundation/rundir/paths.h"

/* The first value of a name, or NULL. It is valid until that name is set or removed. */
const char *fields_get(const cairn_strings *fields, const char *name);
bool fields_equal(const cairn_strings *fields, const char *name, const char *value);
uint64_t fields_number(const cairn_strings *fields, const char *name);
/* Returns the next value of a name, from *at on, which begins at 0. NULL: there is no other. */
const char *fields_next(const cairn_strings *fields, const char *name, size_t *at);
#define FIELDS_EACH(value, fields, name)                                                                               \
    for (size_t at_ = 0; at_ == 0; at_ = 1)                                                                            \
        for (const char *(value); ((value) = fields_next(fields, name, &at_)) != NULL;)

/* Replaces all values of a name. */
void fields_set(cairn_strings *fields, const char *name, const char *format, ...) CAIRN_PRINTF(3, 4);

/* Each line begins with `prefix`. Other lines are skipped when the text is parsed. */
void fields_print(const cairn_strings *fields, const char *prefix, cairn_pack *text);
cairn_status fields_parse(const char *text, const char *prefix, const char *path, cairn_strings *fields,
                          cairn_error *error);

/* Replaces the contents of `fields`, which are empty after a failure. CAIRN_E_NOT_FOUND: there is
 * no such file. CAIRN_E_ACCESS: another user may have written it. */
cairn_status fields_read(const char *dir, cairn_rundir_entry entry, cairn_strings *fields, cairn_error *error);
/* Creates DIR/batch if necessary. The file is durable and private. */
cairn_status fields_write(const char *dir, cairn_rundir_entry entry, const cairn_strings *fields, cairn_error *error);
/* The same for any text. */
cairn_status fields_write_text(const char *dir, cairn_rundir_entry entry, cairn_pack *text, cairn_error *error);

#endif
