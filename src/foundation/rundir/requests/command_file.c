#include "foundation/rundir/requests/command_file.h"

#include "foundation/base/format.h"
#include "foundation/base/json.h"
#include "foundation/base/string_list.h"
#include "foundation/os/durable.h"
#include "foundation/os/file.h"
#include "foundation/os/path.h"
#include "foundation/rundir/checked_text.h"
#include "foundation/rundir/claim/author.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define BYTES_MAX ((size_t)64 << 20)

/* ---------------------------------------------------------------- reading */

static bool take_list(const json_t *array, cairn_strings *list)
{
    for (size_t i = 0; i < json_array_size(array); i++) {
        char *const text = cairn_json_text_of(json_array_get(array, i));

        if (text == NULL) {
            return false;
        }
        cairn_strings_add(list, "%s", text);
        free(text);
    }
    return json_is_array(array) && !list->has_failed;
}

static bool take_member(const json_t *value, cairn_member_type type, void *field)
{
    if (type == CAIRN_MEMBER_LIST) {
        return take_list(value, field);
    }
    if (type == CAIRN_MEMBER_TEXT) {
        *(char **)field = cairn_json_text_of(value);
        return *(char **)field != NULL;
    }
    *(uint64_t *)field = (uint64_t)json_integer_value(value);
    return json_is_integer(value) && json_integer_value(value) >= 0;
}

static cairn_status take_record(const json_t *root, const char *path, const cairn_command_layout *layout, void *record,
                                cairn_error *error)
{
    const json_int_t format = json_integer_value(json_object_get(root, "format"));

    if (format < 1) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: format is missing or wrong", path);
    }
    if (cairn_format_check(path, (uint64_t)format, layout->format, error) != CAIRN_OK) {
        return CAIRN_E_VERSION;
    }
    for (size_t i = 0; i < layout->count; i++) {
        const json_t *const value = json_object_get(root, layout->members[i].name);

        if (value != NULL && !take_member(value, layout->members[i].type, (char *)record + layout->members[i].offset)) {
            return cairn_fail(error, CAIRN_E_CORRUPT, "%s: %s is wrong", path, layout->members[i].name);
        }
    }
    return CAIRN_OK;
}

cairn_status cairn_command_file_check_author(int fd, const char *path, cairn_error *error)
{
    struct stat file;

    if (fstat(fd, &file) != 0 || !S_ISREG(file.st_mode)) {
        return cairn_fail(error, CAIRN_E_CORRUPT, "%s: not a file that Cairn wrote", path);
    }
    return cairn_author_check(path, &file, error);
}

cairn_status cairn_command_file_read(const char *path, const cairn_command_layout *layout, void *record,
                                     cairn_error *error)
{
    char *text = NULL;
    size_t bytes = 0;
    json_error_t fault;

    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOFOLLOW);
    if (fd < 0) {
        return errno == ELOOP ? cairn_fail(error, CAIRN_E_ACCESS, "%s is a symbolic link", path)
                              : cairn_fail_errno(error, errno, path, "open");
    }
    cairn_status status = cairn_command_file_check_author(fd, path, error);
    status = status == CAIRN_OK ? cairn_file_read_fd(fd, path, BYTES_MAX, &text, &bytes, error) : status;
    cairn_close(&fd);
    if (status != CAIRN_OK) {
        return status;
    }
    json_t *const root = json_loadb(text, bytes, JSON_REJECT_DUPLICATES, &fault);
    status = root != NULL ? take_record(root, path, layout, record, error)
                          : cairn_fail(error, CAIRN_E_CORRUPT, "%s: line %d: %s", path, fault.line, fault.text);
    status = status == CAIRN_OK ? cairn_json_check(root, NULL, path, error) : status;
    json_decref(root);
    free(text);
    return status;
}

/* ---------------------------------------------------------------- writing */

static bool put_list(json_t *root, const char *name, const cairn_strings *list)
{
    json_t *const array = json_array();
    bool is_complete = json_object_set_new(root, name, array) == 0 && !list->has_failed;

    for (size_t i = 0; is_complete && i < list->count; i++) {
        is_complete = json_array_append_new(array, cairn_json_text(list->items[i])) == 0;
    }
    return is_complete;
}

static bool put_member(json_t *root, const cairn_member *member, const void *field)
{
    if (member->type == CAIRN_MEMBER_LIST) {
        return put_list(root, member->name, field);
    }
    if (member->type == CAIRN_MEMBER_TEXT) {
        const char *const text = *(char *const *)field;

        return text == NULL || json_object_set_new(root, member->name, cairn_json_text(text)) == 0;
    }
    const uint64_t number = *(const uint64_t *)field;
    return number == 0 || json_object_set_new(root, member->name, json_integer((json_int_t)number)) == 0;
}

static cairn_status write_private(const char *path, const char *text, cairn_error *error)
{
    char temporary[CAIRN_PATH_BYTES];

    (void)cairn_path_format(temporary, NULL, "%s.tmp", path);
    (void)unlink(temporary);
    const int fd = open(temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) {
        return cairn_fail_errno(error, errno, temporary, "create");
    }
    return cairn_publish_file(fd, temporary, path, cairn_write_at(fd, text, strlen(text), 0, temporary, error), error);
}

cairn_status cairn_command_file_write(const char *path, const cairn_command_layout *layout, const void *record,
                                      cairn_error *error)
{
    json_t *const root = json_pack("{s:i}", "format", (int)layout->format);
    bool is_complete = root != NULL;

    for (size_t i = 0; is_complete && i < layout->count; i++) {
        is_complete = put_member(root, &layout->members[i], (const char *)record + layout->members[i].offset);
    }
    char *const text = is_complete ? cairn_json_dump_checked(root, NULL) : NULL;
    const cairn_status status =
        text != NULL ? write_private(path, text, error) : cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", path);
    free(text);
    json_decref(root);
    return status;
}

void cairn_command_file_free(const cairn_command_layout *layout, void *record)
{
    for (size_t i = 0; i < layout->count; i++) {
        void *const field = (char *)record + layout->members[i].offset;

        if (layout->members[i].type == CAIRN_MEMBER_LIST) {
            cairn_strings_free(field);
        } else if (layout->members[i].type == CAIRN_MEMBER_TEXT) {
            free(*(char **)field);
        }
    }
}
