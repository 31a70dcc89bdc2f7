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
#include <stdio.h>
#include <unistd.h>

#define FORMAT    1
#define BYTES_MAX ((size_t)64 << 20)

const char *fields_next(const cairn_strings *fields, const char *name, size_t *at)
{
    while (*at < fields->count) {
        const char *rest = fields->items[(*at)++];

        if (cairn_take_text(&rest, name) && cairn_take_text(&rest, "=")) {
            return rest;
        }
    }
    return NULL;
}

const char *fields_get(const cairn_strings *fields, const char *name)
{
    return fields_next(fields, name, &(size_t){0});
}

bool fields_equal(const cairn_strings *fields, const char *name, const char *value)
{
    const char *const own = fields_get(fields, name);

    return own != NULL && value != NULL && strcmp(own, value) == 0;
}

uint64_t fields_number(const cairn_strings *fields, const char *name)
{
    return cairn_leading_u64(fields_get(fields, name), 0);
}

void fields_set(cairn_strings *fields, const char *name, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    cairn_strings_vset(fields, name, format, arguments);
    va_end(arguments);
}

void fields_print(const cairn_strings *fields, const char *prefix, cairn_pack *text)
{
    cairn_pack_printf(text, "%sformat=%d\n", prefix, FORMAT);
    for (size_t i = 0; i < fields->count; i++) {
        cairn_pack_printf(text, "%s", prefix);
        for (const char *at = fields->items[i]; *at != '\0'; at++) {
            if (*at == '\\' || *at == '\n' || *at == '\r') {
                cairn_pack_printf(text, "\\%c", *at == '\n' ? 'n' : *at == '\r' ? 'r' : '\\');
            } else {
                cairn_pack_u8(text, (uint8_t)*at);
            }
        }
        cairn_pack_u8(text, '\n');
    }
}

static void parse_line(const char *at, cairn_strings *fields)
{
    cairn_pack field = {0};

    for (; *at != '\n' && *at != '\0'; at++) {
        const char escaped = cairn_take_text(&at, "\\n")    ? '\n'
                             : cairn_take_text(&at, "\\r")  ? '\r'
                             : cairn_take_text(&at, "\\\\") ? '\\'
                                                            : '\0';

        cairn_pack_u8(&field, (uint8_t)(escaped != '\0' ? escaped : *at));
        at -= escaped != '\0';
    }
    cairn_strings_take(fields, &field);
}

cairn_status fields_parse(const char *text, const char *prefix, const char *path, cairn_strings *fields,
                          cairn_error *error)
{
    for (; *text != '\0'; text += strcspn(text, "\n"), text += *text == '\n') {
        if (cairn_take_text(&text, prefix)) {
            parse_line(text, fields);
        }
    }
    const uint64_t format = fields_number(fields, "format");

    cairn_strings_remove(fields, "format");
    if (fields->has_failed) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", path);
    }
    return format == 0 ? cairn_fail(error, CAIRN_E_CORRUPT, "%s: not a file that `cairn sbatch` wrote", path)
                       : cairn_format_check(path, format, FORMAT, error);
}

static uint64_t checksum_of(const cairn_strings *fields)
{
    uint64_t words[2] = {0};

    for (size_t i = 0; i < fields->count; i++) {
        words[1] = cairn_digest_of(fields->items[i], strlen(fields->items[i])).low;
        words[0] = cairn_digest_of(words, sizeof words).low;
    }
    return words[0];
}

/* The files of earlier releases have none. */
static cairn_status take_checksum(cairn_strings *fields, const char *path, cairn_error *error)
{
    const bool has_one = fields_get(fields, "checksum") != NULL;
    const uint64_t stored = fields_number(fields, "checksum");

    cairn_strings_remove(fields, "checksum");
    return !has_one || stored == checksum_of(fields)
               ? CAIRN_OK
               : cairn_fail(error, CAIRN_E_CORRUPT, "%s: checksum does not match", path);
}

cairn_status fields_read(const char *dir, cairn_rundir_entry entry, cairn_strings *fields, cairn_error *error)
{
    char path[CAIRN_PATH_BYTES];
    char parent[CAIRN_PATH_BYTES];
    char *text = NULL;

    cairn_strings_free(fields);
    (void)cairn_rundir_path(path, dir, entry, NULL);
    cairn_fs_refresh(AT_FDCWD, cairn_path_parent(parent, path));
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOFOLLOW);
    cairn_status status =
        fd < 0 ? cairn_fail_errno(error, errno, path, "open") : cairn_command_file_check_author(fd, path, error);

    status = status == CAIRN_OK ? cairn_file_read_fd(fd, path, BYTES_MAX, &text, NULL, error) : status;
    status = status == CAIRN_OK ? fields_parse(text, "", path, fields, error) : status;
    status = status == CAIRN_OK ? take_checksum(fields, path, error) : status;
    if (status != CAIRN_OK) {
        cairn_strings_free(fields);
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

cairn_status fields_write(const char *dir, cairn_rundir_entry entry, const cairn_strings *fields, cairn_error *error)
{
    cairn_pack text = {0};

    cairn_pack_printf(&text, "checksum=%" PRIu64 "\n", checksum_of(fields));
    fields_print(fields, "", &text);
    const cairn_status status = fields->has_failed ? cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", dir)
                                                   : fields_write_text(dir, entry, &text, error);
    free(text.data);
    return status;
}
