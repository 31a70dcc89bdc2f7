#include "foundation/rundir/preloads.h"

#include "foundation/base/text.h"
#include "foundation/rundir/config.h"

#include <stdlib.h>
#include <sys/auxv.h>
#include <sys/syscall.h>
#include <unistd.h>

#define SEPARATORS ": "

/* Returns the place of the last variable of this name, as the loader would take it, or NULL. */
static char **find(char **variables, const char *name)
{
    char **found = NULL;

    for (; *variables != NULL; variables++) {
        found = cairn_starts_with(*variables, name) && (*variables)[strlen(name)] == '=' ? variables : found;
    }
    return found;
}

static const char *value_at(char *const *place)
{
    return place != NULL ? strchr(*place, '=') + 1 : "";
}

static bool contains_any(const char *entry, size_t length, const char *words)
{
    bool is_found = false;

    while (!is_found && *(words += strspn(words, SEPARATORS)) != '\0') {
        is_found = memmem(entry, length, words, strcspn(words, SEPARATORS)) != NULL;
        words += strcspn(words, SEPARATORS);
    }
    return is_found;
}

/* Appends the libraries of Cairn's own processes, and returns whether the list has others. */
static bool select_own(char **variables, cairn_pack *own)
{
    const char *const words = value_at(find(variables, cairn_config_name(CONFIG_OWN_PRELOAD)));
    const char *entry = value_at(find(variables, CAIRN_PRELOAD));
    const size_t start = own->bytes;
    bool has_others = false;

    while (*(entry += strspn(entry, SEPARATORS)) != '\0') {
        const size_t length = strcspn(entry, SEPARATORS);

        if (contains_any(entry, length, words)) {
            cairn_pack_bytes(own, ":", own->bytes > start);
            cairn_pack_bytes(own, entry, length);
        } else {
            has_others = true;
        }
        entry += length;
    }
    cairn_pack_u8(own, 0);
    return has_others;
}

/* Neither the C library nor the user's libraries are initialised, so this uses no stdio and no
 * `environ`, and avoids their execve. After a failure the tool continues with the libraries. */
void cairn_preloads_shed(int argc, char **argv, char **variables)
{
    char **const list = find(variables, CAIRN_PRELOAD);
    char **const held = find(variables, CAIRN_HELD_PRELOAD);
    cairn_pack text = {0};
    size_t count = 0;

    (void)argc;
    if (list == NULL || strstr(*list, "/libcairn-agent.") != NULL) {
        return;
    }
    if (held != NULL && held[1] == NULL) {
        *list = *held + strlen(CAIRN_HELD_PRELOAD) - strlen(CAIRN_PRELOAD);
        *held = NULL;
        return;
    }
    cairn_pack_bytes(&text, CAIRN_PRELOAD "=", strlen(CAIRN_PRELOAD "="));
    const bool has_others = select_own(variables, &text);
    const size_t second = text.bytes;

    cairn_pack_bytes(&text, CAIRN_HELD_PRELOAD "=", strlen(CAIRN_HELD_PRELOAD "="));
    cairn_pack_bytes(&text, value_at(list), strlen(value_at(list)) + 1);
    while (variables[count] != NULL) {
        count++;
    }
    char **const next = has_others && cairn_pack_ok(&text) ? (char **)calloc(count + 2, sizeof *next) : NULL;

    if (next != NULL) {
        memcpy((void *)next, (const void *)variables, count * sizeof *next);
        next[list - variables] = (char *)text.data;
        next[count] = (char *)text.data + second;
        (void)syscall(SYS_execve, getauxval(AT_EXECFN), argv, next);
    }
    free((void *)next);
    free(text.data);
}

void cairn_preloads_withhold(void)
{
    cairn_pack own = {0};

    if (select_own(environ, &own)) {
        (void)(cairn_pack_ok(&own) && own.bytes > 1 ? setenv(CAIRN_PRELOAD, (const char *)own.data, 1)
                                                    : unsetenv(CAIRN_PRELOAD));
    }
    free(own.data);
}
