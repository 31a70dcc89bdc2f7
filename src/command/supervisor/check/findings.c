#include "command/supervisor/check/parts.h"

#include "foundation/base/array.h"
#include "foundation/base/fail.h"
#include "foundation/base/text.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <unistd.h>

static CAIRN_PRINTF(2, 0) void add(cairn_strings *list, const char *format, va_list arguments)
{
    cairn_pack text = {0};

    cairn_pack_vprintf(&text, format, arguments);
    cairn_strings_take(list, &text);
}

void cairn_check_refuse(cairn_check *check, cairn_status status, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    add(&check->refusals, format, arguments);
    va_end(arguments);
    if (check->status == CAIRN_OK) {
        check->status = status == CAIRN_E_NOT_FOUND || status == CAIRN_E_MISMATCH || status == CAIRN_E_BUSY
                            ? CAIRN_E_CORRUPT
                            : status;
    }
}

void cairn_check_warn(cairn_check *check, const char *format, ...)
{
    va_list arguments;

    va_start(arguments, format);
    add(&check->warnings, format, arguments);
    va_end(arguments);
}

void check_refuse_file(cairn_check *check, uint64_t step, const cairn_error *cause)
{
    const bool is_damage = cause->status == CAIRN_E_CORRUPT || cause->status == CAIRN_E_NOT_FOUND;
    char subject[48] = "";

    if (step > 0) {
        (void)snprintf(subject, sizeof subject, "step %" PRIu64 " cannot continue: ", step);
    }
    cairn_check_refuse(check, cause->status, "%s%s%s", subject, cause->text,
                       is_damage ? ". Restore it from a copy, or discard the run with --start-over" : "");
}

bool check_require(cairn_check *check, uint64_t step, const char *path)
{
    cairn_error error;

    if (access(path, F_OK) == 0) {
        return true;
    }
    (void)(errno == ENOENT ? cairn_fail(&error, CAIRN_E_NOT_FOUND, "%s is missing", path)
                           : cairn_fail_errno(&error, errno, path, "examine"));
    check_refuse_file(check, step, &error);
    return false;
}

void check_add_repair(cairn_check *check, const char *path, uint64_t size)
{
    char *const copy = strdup(path);

    if (copy == NULL || !CAIRN_RESERVE(check->repairs, check->repair_capacity, check->repair_count + 1)) {
        free(copy);
        cairn_check_refuse(check, CAIRN_E_NOMEM, "%s: no memory to check it", path);
        return;
    }
    check->repairs[check->repair_count++] = (cairn_repair){.path = copy, .size = size};
}

void cairn_check_free(cairn_check *check)
{
    for (size_t i = 0; i < check->repair_count; i++) {
        free(check->repairs[i].path);
    }
    free(check->repairs);
    free(check->points);
    cairn_strings_free(&check->refusals);
    cairn_strings_free(&check->warnings);
}
