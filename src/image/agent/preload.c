/* A wrapper script often replaces LD_PRELOAD to preload a library of its own, such as an allocator, or clears
 * the environment. The program would then run without snapshots, and without the other ranks. */
#include "image/agent/parts.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#define PRELOAD "LD_PRELOAD="
#define PREFIX  "/libcairn-"

/* The entries of this process's LD_PRELOAD that are Cairn's, each with a colon before it. */
static char libraries[2 * (PATH_MAX + 1)];

__attribute__((constructor)) static void find_libraries(void)
{
    const char *at = cairn_agent_attach() != NULL ? getenv("LD_PRELOAD") : NULL;
    size_t used = 0;

    while (at != NULL && *at != '\0') {
        const size_t length = strcspn(at, ": ");
        const char *name = memrchr(at, '/', length);

        if (name != NULL && strncmp(name, PREFIX, strlen(PREFIX)) == 0 && used + length + 1 < sizeof libraries) {
            libraries[used++] = ':';
            memcpy(libraries + used, at, length);
            used += length;
        }
        at += length + (at[length] != '\0');
    }
}

/* Counts all variables, and returns the index of LD_PRELOAD, or that count. The dynamic loader takes the last. */
static size_t find_variable(char *const *environment, size_t *count)
{
    size_t found = SIZE_MAX;

    for (*count = 0; environment != NULL && environment[*count] != NULL; ++*count) {
        found = strncmp(environment[*count], PRELOAD, strlen(PRELOAD)) == 0 ? *count : found;
    }
    return found != SIZE_MAX ? found : *count;
}

size_t cairn_preload_bytes(char *const *environment)
{
    size_t count = 0;
    const size_t index = find_variable(environment, &count);
    const char *variable = index < count ? environment[index] : PRELOAD;

    if (libraries[0] == '\0' || strstr(variable, libraries + 1) != NULL) {
        return 0;
    }
    return ((count + 2) * sizeof *environment) + strlen(variable) + strlen(libraries) + 1;
}

char *const *cairn_preload_add(char *const *environment, void *space)
{
    size_t count = 0;
    const size_t index = find_variable(environment, &count);
    const char *variable = index < count ? environment[index] : PRELOAD;
    char **copy = space;

    if (cairn_preload_bytes(environment) == 0) {
        return environment;
    }
    for (size_t i = 0; i < count + 2; i++) {
        copy[i] = i < count ? environment[i] : NULL;
    }
    copy[index] = (char *)(copy + count + 2);
    (void)stpcpy(stpcpy(copy[index], variable), libraries + (strcmp(variable, PRELOAD) == 0));
    return copy;
}
