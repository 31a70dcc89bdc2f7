#include "foundation/rundir/checked_text.h"

#include "foundation/base/checksum.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define CHECKSUM "checksum"

size_t cairn_checksum_line(const char *text, size_t bytes, char line[CAIRN_CHECKSUM_LINE_BYTES])
{
    const uint64_t checksum = cairn_digest_of(text, bytes).low;

    return (size_t)snprintf(line, CAIRN_CHECKSUM_LINE_BYTES, "checksum %016" PRIx64 "\n", checksum);
}

bool cairn_checksum_line_holds(const char *text, const char *end)
{
    char line[CAIRN_CHECKSUM_LINE_BYTES];

    (void)cairn_checksum_line(text, (size_t)(end - text), line);
    return *end == '\0' || strcmp(end, line) == 0;
}

/* It depends on neither the layout of the text nor the order of the members. */
static bool compute_checksum(json_t *object, const char *variable, char checksum[CAIRN_DIGEST_TEXT_BYTES])
{
    json_t *const covered = json_copy(object);

    (void)json_object_del(covered, CHECKSUM);
    (void)json_object_del(covered, variable != NULL ? variable : CHECKSUM);
    char *const text = json_dumps(covered, JSON_COMPACT | JSON_SORT_KEYS);

    json_decref(covered);
    if (text == NULL) {
        return false;
    }
    cairn_digest_print(cairn_digest_of(text, strlen(text)), checksum);
    free(text);
    return true;
}

char *cairn_json_dump_checked(json_t *object, const char *variable)
{
    char checksum[CAIRN_DIGEST_TEXT_BYTES];
    json_t *const checked =
        compute_checksum(object, variable, checksum) ? json_pack("{s:s}", CHECKSUM, checksum) : NULL;
    char *const text = json_object_update_missing(checked, object) == 0 ? json_dumps(checked, JSON_INDENT(2)) : NULL;

    json_decref(checked);
    return text;
}

cairn_status cairn_json_check(json_t *object, const char *variable, const char *path, cairn_error *error)
{
    const json_t *const stored = json_object_get(object, CHECKSUM);
    char checksum[CAIRN_DIGEST_TEXT_BYTES];

    if (stored == NULL) {
        return CAIRN_OK;
    }
    if (!compute_checksum(object, variable, checksum)) {
        return cairn_fail(error, CAIRN_E_NOMEM, "%s: no memory", path);
    }
    return json_is_string(stored) && strcmp(json_string_value(stored), checksum) == 0
               ? CAIRN_OK
               : cairn_fail(error, CAIRN_E_CORRUPT, "%s: checksum does not match", path);
}
