/* The files of DIR/batch as structs, which fields.def lists. A struct of all zeros is empty, and a
 * key that a file lacks reads as NULL, 0, false or an empty list:
 *
 *     batch_state state = {0};
 *     if (FIELDS_READ(dir, &state, NULL) == CAIRN_OK && state.next != NULL) ...
 *     FIELDS_FREE(&state);
 *
 * A text may be assigned any string that outlives the struct, and FIELDS_SET makes a copy. */
#ifndef CAIRN_CLI_SBATCH_FIELDS_H
#define CAIRN_CLI_SBATCH_FIELDS_H

#include "foundation/base/string_list.h"
#include "foundation/rundir/paths.h"
#include "foundation/rundir/workdir.h"

enum {
    FIELD_SHOWN = 1,   /* `cairn report` may show it as it is */
    FIELD_ALWAYS = 2,  /* this number is written even if it is 0 */
    FIELD_VERBATIM = 4 /* it stays as it is when the run has moved */
};

/* A number whose absence means something else than 0. */
typedef struct optional_number {
    bool is_set;
    uint64_t value;
} optional_number;

typedef struct fields_common {
    cairn_strings unknown; /* the lines "KEY=VALUE" that the table lacks, which are written back */
    cairn_strings texts;   /* the memory of the texts */
} fields_common;

typedef struct fields_table fields_table;

#define FIELD(key, type, member, traits) type member;
#define RECORD(name, entry, ...)                                                                                       \
    typedef struct name {                                                                                              \
        fields_common common;                                                                                          \
        __VA_ARGS__                                                                                                    \
    } name; /* NOLINT(bugprone-macro-parentheses): it is a declaration */                                              \
    const fields_table *name##_table(void);
#include "command/cli/sbatch/fields.def"
#undef FIELD
#undef RECORD

/* The first two arguments of the functions below: the table of a struct's type, and the struct. */
/* clang-format off */
#define FIELDS_OF(record) \
    _Generic(*(record), batch_submission: batch_submission_table, batch_state: batch_state_table, \
             batch_queued: batch_queued_table, batch_awaited: batch_awaited_table, \
             batch_gate: batch_gate_table)(), (record)
/* clang-format on */
#define FIELDS_READ(dir, record, error)  fields_read(FIELDS_OF(record), dir, error)
#define FIELDS_WRITE(dir, record, error) fields_write(FIELDS_OF(record), dir, error)
#define FIELDS_FREE(record)              fields_free(FIELDS_OF(record))
#define FIELDS_SET(record, member, ...)  ((record)->member = fields_keep(&(record)->common, __VA_ARGS__))
#define FIELDS_EACH(value, list)                                                                                       \
    for (const char *(value), *const *at_ = (const char *const *)(list).items;                                         \
         at_ != NULL && ((value) = *at_) != NULL; at_++)

/* Replaces the struct's contents, which are empty after a failure. CAIRN_E_NOT_FOUND: there is no
 * such file. CAIRN_E_ACCESS: another user may have written it. */
cairn_status fields_read(const fields_table *table, void *record, const char *dir, cairn_error *error);
/* These create DIR/batch if necessary. The file is durable and private. */
cairn_status fields_write(const fields_table *table, const void *record, const char *dir, cairn_error *error);
cairn_status fields_write_text(const char *dir, cairn_rundir_entry entry, cairn_pack *text, cairn_error *error);
void fields_free(const fields_table *table, void *record);
/* Returns NULL without memory, and the struct then cannot be written. */
const char *fields_keep(fields_common *common, const char *format, ...) CAIRN_PRINTF(2, 3);

/* Each line begins with `prefix`, and other lines are skipped when the text is parsed. Only a file,
 * whose prefix is "", gets a checksum. */
void fields_print(const fields_table *table, const void *record, const char *prefix, cairn_pack *text);
cairn_status fields_parse(const fields_table *table, void *record, const char *text, const char *prefix,
                          const char *path, cairn_error *error);
/* Adds "KEY=VALUE" for each value of the fields that have these traits. */
void fields_list(const fields_table *table, const void *record, unsigned traits, cairn_strings *lines);
/* Replaces the paths into a working directory that has moved. */
void fields_follow_move(const fields_table *table, void *record, const cairn_workdir *workdir);

/* Appends copies of the values, and passes on a lack of memory. */
void fields_add_all(cairn_strings *list, const cairn_strings *values);
/* A text that is absent equals nothing. */
static inline bool fields_equal(const char *one, const char *other)
{
    return one != NULL && other != NULL && strcmp(one, other) == 0;
}

#endif
