#include "command/cli/sbatch/dependency.h"

#include "foundation/base/parse.h"
#include "foundation/base/text.h"

#include <ctype.h>

static bool take_span(const char **at, const char *characters, char word[CAIRN_JOB_ID_BYTES])
{
    const size_t length = strspn(*at, characters);

    (void)snprintf(word, CAIRN_JOB_ID_BYTES, "%.*s", (int)length, *at);
    *at += length;
    return length > 0 && length < CAIRN_JOB_ID_BYTES;
}

/* After a colon the type stays that of the term before. A bare id is an `afterany`. */
static bool take_term(const char **at, dependency *term, char delay[CAIRN_JOB_ID_BYTES])
{
    if (!isdigit((unsigned char)**at)) {
        if (!take_span(at, "abcdefghijklmnopqrstuvwxyz", term->type)) {
            return false;
        }
        (void)cairn_take_text(at, ":");
    }
    if (!take_span(at, "0123456789_", term->id) && strcmp(term->type, "singleton") != 0) {
        return false;
    }
    term->is_array = term->id[0] != '\0' && cairn_take_text(at, "*");
    if (term->is_array) {
        term->id[strlen(term->id) - 1] = '\0';
    }
    (void)take_span(at, "+0123456789", delay);
    if (**at == '(') {
        *at += strcspn(*at, ")");
        (void)cairn_take_text(at, ")");
    }
    return strchr(",?:", **at) != NULL;
}

bool dependency_rewrite(const char *list, void (*change)(dependency *term, void *context), void *context,
                        cairn_pack *result)
{
    const char *const separator = strchr(list, '?') != NULL ? "?" : ",";
    dependency given = {.type = "afterany"};
    char behind[CAIRN_JOB_ID_BYTES] = ""; /* the job that a singleton is to wait for */
    bool is_changed = false;

    for (const char *at = list; *at != '\0'; at += *at != '\0') {
        char delay[CAIRN_JOB_ID_BYTES];

        if (!take_term(&at, &given, delay)) {
            return false;
        }
        dependency term = given;
        if (strcmp(term.type, "after") != 0) {
            change(&term, context);
        }
        cairn_pack_printf(result, "%s%s", result->bytes > 0 ? separator : "", term.type);
        if (given.id[0] == '\0') {
            memcpy(behind, term.id, sizeof behind);
        } else {
            cairn_pack_printf(result, ":%s%s", term.id, delay);
            is_changed = is_changed || strcmp(term.id, given.id) != 0;
        }
    }
    char added[2 * CAIRN_JOB_ID_BYTES];
    (void)snprintf(added, sizeof added, ",afterany:%s", behind);
    const char *const present = cairn_pack_string(result) != NULL ? strstr((char *)result->data, added) : NULL;

    if (behind[0] != '\0' && *separator == ',' && (present == NULL || strchr(",", present[strlen(added)]) == NULL)) {
        cairn_pack_printf(result, "%s", added);
        is_changed = true;
    }
    return is_changed && cairn_pack_string(result) != NULL;
}
