/* Keeps Cairn's libraries in the LD_PRELOAD of new programs, which would otherwise run without
 * snapshots and without the other ranks. A wrapper script often replaces the variable, or clears
 * the environment. And after a restore, the variable may name a directory from which Cairn has been
 * moved.
 *
 * A program that cannot call MPI starts without that library: its entry is overwritten with
 * separators, which the dynamic loader skips. The program's agent writes the entry back, so that
 * its own children get the library, however it starts them. */
#include "transparent/image/agent/parts.h"

#include <limits.h>
#include <stdlib.h>
#include <string.h>

#define PRELOAD    "LD_PRELOAD="
#define SEPARATORS ": "
#define PREFIX     "/libcairn-"
#define MPI_NAME   "/libcairn-remote.so"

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

/* The agent's entry is the last, and that of MPI is before it, with the same directory. */
static void bring_back_mpi(char *list)
{
    char *separator = strrchr(list, ':');
    const char *name = separator != NULL ? own_name(separator + 1) : NULL;
    const size_t directory = name != NULL ? (size_t)(name - separator) - 1 : 0;
    const size_t length = directory + strlen(MPI_NAME);

    if (name != NULL && (size_t)(separator - list) >= length && strspn(separator - length, ":") > length) {
        (void)mempcpy(mempcpy(separator - length, separator + 1, directory), MPI_NAME, strlen(MPI_NAME));
    }
}

__attribute__((constructor)) static void find_libraries(void)
{
    char *list = getenv("LD_PRELOAD");
    const char *entry = cairn_agent_attach() != NULL ? list : NULL;

    if (list != NULL) {
        bring_back_mpi(list);
    }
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

char *const *cairn_preload_add(const char *path, char *const *environment, void *space)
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
        char *start = stpcpy(end, i > 0 ? ":" : "");

        end = stpcpy(stpcpy(start, cairn_agent_attach()->tools), names[i]);
        if (i + 1 < name_count && strcmp(names[i], MPI_NAME) == 0 && cairn_is_plain_program(path)) {
            memset(start, ':', (size_t)(end - start));
        }
    }
    return copy;
}
