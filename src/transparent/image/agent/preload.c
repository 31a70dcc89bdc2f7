/* Keeps Cairn's libraries in the LD_PRELOAD of new programs, which would otherwise run without
 * snapshots and without the other ranks. A wrapper script often replaces the variable, or clears
 * the environment. And after a restore, the variable may name a directory from which Cairn has been
 * moved. */
#include "transparent/image/agent/parts.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#define PRELOAD    "LD_PRELOAD="
#define SEPARATORS ": "
#define PREFIX     "/libcairn-"

/* The names of Cairn's entries in this process's LD_PRELOAD, each after a slash. */
static char names[2][NAME_MAX + 2];
static size_t name_count;

static const char *next_entry(const char *entry)
{
    entry += strcspn(entry, SEPARATORS);
    return entry + strspn(entry, SEPARATORS);
}

/* Returns the last slash of an entry that is Cairn's, or NULL. */
static const char *own_name(const char *entry)
{
    const char *name = memrchr(entry, '/', strcspn(entry, SEPARATORS));

    return name != NULL && strncmp(name, PREFIX, strlen(PREFIX)) == 0 ? name : NULL;
}

__attribute__((constructor)) static void find_libraries(void)
{
    const char *entry = cairn_agent_attach() != NULL ? getenv("LD_PRELOAD") : NULL;

    for (; entry != NULL && *entry != '\0'; entry = next_entry(entry)) {
        const char *name = own_name(entry);

        if (name != NULL && name_count < sizeof names / sizeof *names && strcspn(name, SEPARATORS) < sizeof *names) {
            memcpy(names[name_count++], name, strcspn(name, SEPARATORS));
        }
    }
}

/* Counts all variables, and returns the index of LD_PRELOAD, or that count. The dynamic loader
 * takes the last. */
static size_t find_variable(char *const *environment, size_t *count)
{
    size_t found = SIZE_MAX;

    for (*count = 0; environment != NULL && environment[*count] != NULL; ++*count) {
        found = strncmp(environment[*count], PRELOAD, strlen(PRELOAD)) == 0 ? *count : found;
    }
    return found != SIZE_MAX ? found : *count;
}

/* A restore may change the directory before cairn_preload_add, so there is space for the
 * longest. */
size_t cairn_preload_bytes(char *const *environment)
{
    size_t count = 0;
    const size_t index = find_variable(environment, &count);
    const char *variable = index < count ? environment[index] : PRELOAD;

    return ((count + 2) * sizeof *environment) + strlen(variable) + 1 + (name_count * (PATH_MAX + sizeof *names));
}

char *const *cairn_preload_add(char *const *environment, void *space)
{
    size_t count = 0;
    const size_t index = find_variable(environment, &count);
    const char *entry = index < count ? environment[index] + strlen(PRELOAD) : "";
    char **copy = space;

    if (name_count == 0) {
        return environment;
    }
    for (size_t i = 0; i < count + 2; i++) {
        copy[i] = i < count ? environment[i] : NULL;
    }
    copy[index] = (char *)(copy + count + 2);
    char *end = stpcpy(copy[index], PRELOAD);
    for (entry += strspn(entry, SEPARATORS); *entry != '\0'; entry = next_entry(entry)) {
        if (own_name(entry) == NULL) {
            end = stpcpy(mempcpy(end, entry, strcspn(entry, SEPARATORS)), ":");
        }
    }
    for (size_t i = 0; i < name_count; i++) {
        end = stpcpy(stpcpy(stpcpy(end, i > 0 ? ":" : ""), cairn_agent_attach()->tools), names[i]);
    }
    return copy;
}
