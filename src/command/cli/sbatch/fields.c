/* Stores the structs of fields.h as text, by the tables that fields.def becomes here. Each value is
 * a line "KEY=VALUE" in which backslashes and line breaks are escaped, and a list repeats its key:
 *
 *     checksum=2189825508376462372     of the lines after the next one
 *     format=1
 *     script=#!/bin/sh
 *     script=mpirun solver
 *
 * The order of different keys has no meaning. Every line counts as unknown until a row of the table
 * takes it, so the keys of a later release are left over, and survive. */
#include "command/cli/sbatch/fields.h"

#include "foundation/base/checksum.h"
#include "foundation/base/format.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/host/filesystem.h"
#include "foundation/rundir/requests/command_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stddef.h>
#include <unistd.h>

#define FORMAT    1
#define BYTES_MAX ((size_t)64 << 20)

static const char SPECIAL[] = "\\\n\r", ESCAPED[] = "\\nr";

typedef enum field_type { FIELD_TEXT, FIELD_LIST, FIELD_NUMBER, FIELD_OPTIONAL, FIELD_FLAG } field_type;

typedef struct field {
    const char *key; /* NULL ends the table */
    field_type type;
    size_t offset;
    unsigned traits;
} field;

struct fields_table {
    cairn_rundir_entry entry;
    size_t bytes; /* of the struct */
    const field *rows;
};

/* clang-format off */
#define TYPE_OF(member) _Generic(((record *)NULL)->member, const char *: FIELD_TEXT, cairn_strings: FIELD_LIST, \
                                 uint64_t: FIELD_NUMBER, optional_number: FIELD_OPTIONAL, bool: FIELD_FLAG)
/* clang-format on */
#define FIELD(key, type, member, traits) {key, TYPE_OF(member), offsetof(record, member), traits},
#define RECORD(name, entry, ...)                                                                                       \
    const fields_table *name##_table(void)                                                                             \
    {                                                                                                                  \
        typedef name record;                                                                                           \
        static const field rows[] = {__VA_ARGS__{0}};                                                                  \
        static const fields_table table = {entry, sizeof(record), rows};                                               \
        return &table;                                                                                                 \
    }
#include "command/cli/sbatch/fields.def"

/* ---------------------------------------------------------------- a struct and its lines */

const char *fields_keep(fields_common *common, const char *format, ...)
{
    cairn_pack text = {0};
    va_list arguments;

    va_start(arguments, format);
    cairn_pack_vprintf(&text, format, arguments);
    va_end(arguments);
    cairn_strings_take(&common->texts, &text);
    return common->texts.has_failed ? NULL : common->texts.items[common->texts.count - 1];
}

void fields_add_all(cairn_strings *list, const cairn_strings *values)
{
    FIELDS_EACH(value, *values) {
        cairn_strings_add(list, "%s", value);
    }
    list->has_failed |= values->has_failed;
}

/* Moves the lines with the row's key from the unknown ones into their member. Only a list takes
 * more than the first. An exit status that is no number must not read as success. */
static void take_member(const field *row, fields_common *record)
{
    void *const member = (char *)record + row->offset;

    FIELDS_EACH(value, record->unknown) {
        if (!cairn_take_text(&value, row->key) || !cairn_take_text(&value, "=")) {
            continue;
        }
        if (row->type == FIELD_LIST) {
            cairn_strings_add(member, "%s", value);
            record->texts.has_failed |= ((cairn_strings *)member)->has_failed;
            continue;
        }
        if (row->type == FIELD_TEXT) {
            *(const char **)member = fields_keep(record, "%s", value);
        } else if (row->type == FIELD_NUMBER) {
            *(uint64_t *)member = cairn_leading_u64(value, 0);
        } else if (row->type == FIELD_OPTIONAL) {
            *(optional_number *)member = (optional_number){true, cairn_leading_u64(value, 1)};
        } else {
            *(bool *)member = strcmp(value, "0") != 0;
        }
        break;
    }
    cairn_strings_remove(&record->unknown, row->key);
}

static void list_member(const field *row, const void *member, cairn_strings *lines)
{
    if (row->type == FIELD_LIST) {
        FIELDS_EACH(value, *(const cairn_strings *)member) {
            cairn_strings_add(lines, "%s=%s", row->key, value);
        }
        lines->has_failed |= ((const cairn_strings *)member)->has_failed;
    } else if (row->type == FIELD_TEXT && *(const char *const *)member != NULL) {
        cairn_strings_add(lines, "%s=%s", row->key, *(const char *const *)member);
    } else if (row->type == FIELD_NUMBER && (*(const uint64_t *)member != 0 || (row->traits & FIELD_ALWAYS) != 0)) {
        cairn_strings_add(lines, "%s=%" PRIu64, row->key, *(const uint64_t *)member);
    } else if (row->type == FIELD_OPTIONAL && ((const optional_number *)member)->is_set) {
        cairn_strings_add(lines, "%s=%" PRIu64, row->key, ((const optional_number *)member)->value);
    } else if (row->type == FIELD_FLAG && *(const bool *)member) {
        cairn_strings_add(lines, "%s=1", row->key);
    }
}

void fields_list(const fields_table *table, const void *record, unsigned traits, cairn_strings *lines)
{
    const fields_common *const common = record;

    for (const field *row = table->rows; row->key != NULL; row++) {
        if ((row->traits & traits) == traits) {
            list_member(row, (const char *)record + row->offset, lines);
        }
    }
    if (traits == 0) {
        fields_add_all(lines, &common->unknown);
    }
    lines->has_failed |= common->texts.has_failed;
}

/* A text may not be changed where it is, so it becomes a line again, and is taken back. */
void fields_follow_move(const fields_table *table, void *record, const cairn_workdir *workdir)
{
    fields_common *const common = record;

    for (const field *row = table->rows; row->key != NULL; row++) {
        void *const member = (char *)record + row->offset;

        if (row->type == FIELD_TEXT) {
            list_member(row, member, &common->unknown);
        } else if (row->type == FIELD_LIST && (row->traits & FIELD_VERBATIM) == 0) {
            common->texts.has_failed |= !cairn_workdir_replace_words(workdir, member);
        }
    }
    common->texts.has_failed |= !cairn_workdir_replace_words(workdir, &common->unknown);
    for (const field *row = table->rows; row->key != NULL; row++) {
        take_member(row, common);
    }
}

void fields_free(const fields_table *table, void *record)
{
    fields_common *const common = record;

    for (const field *row = table->rows; row->key != NULL; row++) {
        if (row->type == FIELD_LIST) {
            cairn_strings_free((void *)((char *)record + row->offset));
        }
    }
    cairn_strings_free(&common->unknown);
    cairn_strings_free(&common->texts);
    memset(record, 0, table->bytes);
}

/* ---------------------------------------------------------------- the lines as text */

static uint64_t checksum_of(const cairn_strings *lines)
{
    uint64_t words[2] = {0};

    FIELDS_EACH(line, *lines) {
        words[1] = cairn_digest_of(line, strlen(line)).low;
        words[0] = cairn_digest_of(words, sizeof words).low;
    }
    return words[0];
}

void fields_print(const fields_table *table, const void *record, const char *prefix, cairn_pack *text)
{
    cairn_strings lines = {0};

    fields_list(table, record, 0, &lines);
    if (prefix[0] == '\0') {
        cairn_pack_printf(text, "checksum=%" PRIu64 "\n", checksum_of(&lines));
    }
    cairn_pack_printf(text, "%sformat=%d\n", prefix, FORMAT);
    FIELDS_EACH(line, lines) {
        cairn_pack_printf(text, "%s", prefix);
        for (; *line != '\0'; line++) {
            const char *const special = strchr(SPECIAL, *line);

            if (special != NULL) {
                cairn_pack_u8(text, '\\');
            }
            cairn_pack_u8(text, (uint8_t)(special != NULL ? ESCAPED[special - SPECIAL] : *line));
        }
        cairn_pack_u8(text, '\n');
    }
    text->failed |= lines.has_failed;
    cairn_strings_free(&lines);
}

static void parse_line(const char *at, cairn_strings *lines)
{
    cairn_pack line = {0};

    for (; *at != '\n' && *at != '\0'; at++) {
        const char *const escaped = at[0] == '\\' && at[1] != '\0' ? strchr(ESCAPED, at[1]) : NULL;

        cairn_pack_u8(&line, (uint8_t)(escaped != NULL ? SPECIAL[escaped - ESCAPED] : *at));
        at += escaped != NULL;
    }
    cairn_strings_take(lines, &line);
}

static optional_number take_number(cairn_strings *lines, const char *key)
{
    const char *value = cairn_strings_find(lines, key);
    const bool is_set = value != NULL && cairn_take_text(&value, key) && cairn_take_text(&value, "=");
    const optional_number number = {is_set, is_set ? cairn_leading_u64(value, 0) : 0};

    cairn_strings_remove(lines, key);
    return number;
}

/* A wrapper has no checksum, and neither have the files of earlier releases. */
cairn_status fields_parse(const fields_table *table, void *record, const char *text, const char *prefix,
                          const char *path, cairn_error *error)
{
    fields_common *const common = record;

    for (; *text != '\0'; text += strcspn(text, "\n"), text += *text == '\n') {
        if (cairn_take_text(&text, prefix)) {
            parse_line(text, &common->unknown);
        }
    }
    const uint64_t format = take_number(&common->unknown, "format").value;
    const optional_number checksum = take_number(&common->unknown, "checksum");
    const bool is_intact = !checksum.is_set || checksum.value == checksum_of(&common->unknown);

    for (const field *row = table->rows; row->key != NULL; row++) {
        take_member(row, common);
    }
    if (common->unknown.has_failed || common->texts.has_failed) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", path);
    }
    if (format == 0) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: not a file that `cairn sbatch` wrote", path);
    }
    const cairn_status status = cairn_format_check(path, format, FORMAT, error);

    return status != CAIRN_OK || is_intact ? status
                                           : cairn_fail(error, CAIRN_E_CORRUPT, "%s: checksum does not match", path);
}

/* ---------------------------------------------------------------- the files */

cairn_status fields_read(const fields_table *table, void *record, const char *dir, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char parent[CAIRN_PATH_BYTES];
    char *text = NULL;

    fields_free(table, record);
    (void)cairn_rundir_path(path, dir, table->entry, NULL);
    cairn_fs_refresh(AT_FDCWD, cairn_path_parent(parent, path));
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOFOLLOW);
    cairn_status status =
        fd < 0 ? cairn_fail_errno(error, errno, path, "open") : cairn_command_file_check_author(fd, path, error);

    status = status == CAIRN_OK ? cairn_file_read_fd(fd, path, BYTES_MAX, &text, NULL, error) : status;
    status = status == CAIRN_OK ? fields_parse(table, record, text, "", path, error) : status;
    if (status != CAIRN_OK) {
        fields_free(table, record);
    }
    cairn_close(&fd);
    free(text);
    return status;
}

cairn_status fields_write_text(const char *dir, cairn_rundir_entry entry, cairn_pack *text, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char parent[CAIRN_PATH_BYTES];
    char temporary[CAIRN_PATH_BYTES];

    (void)cairn_rundir_path(path, dir, entry, NULL);
    (void)cairn_path_format(temporary, NULL, "%s.tmp", path);
    cairn_status status = cairn_pack_ok(text) ? cairn_make_directories(cairn_path_parent(parent, path), error)
                                              : cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", path);
    if (status != CAIRN_OK) {
        return status;
    }
    /* A script may call itself by $0. */
    const int fd = cairn_fs_create(temporary, O_WRONLY | O_TRUNC, entry == RUNDIR_SBATCH_SCRIPT ? 0700 : 0600);
    if (fd < 0) {
        return cairn_fail_errno(error, errno, temporary, "create");
    }
    status = cairn_write_at(fd, text->data, text->bytes, 0, temporary, error);
    status = cairn_publish_file(fd, temporary, path, status, error);
    return status == CAIRN_OK ? cairn_sync_directory(parent, error) : status;
}

cairn_status fields_write(const fields_table *table, const void *record, const char *dir, cairn_error *error)
{
    cairn_pack text = {0};

    fields_print(table, record, "", &text);
    const cairn_status status = fields_write_text(dir, table->entry, &text, error);

    free(text.data);
    return status;
}
