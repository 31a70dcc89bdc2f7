/* Tells the archive's Open MPI where it is. Open MPI, PRRTE and PMIx learn that from variables,
 * which the ranks would inherit, and which a user may have set for another MPI. So collect.bash
 * redirects their calls of getenv to this library, and the environment stays as it is. */
#include <dlfcn.h>
#include <errno.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* src/transparent/remote/openmpi/components.c knows this library by this name. */
char *cairn_carrier_getenv(const char *name);

/* This library is in DESTINATION/carrier/lib, and their prefix has been changed to /carrier. */
static char destination[PATH_MAX];

/* Removes the carrier's directories from the front of a search path. */
static void restore_path(const char *name)
{
    const char *const value = getenv(name);
    const char *rest = value;
    const size_t length = strlen(destination);

    while (rest != NULL && strncmp(rest, destination, length) == 0 &&
           strncmp(rest + length, "/carrier/", strlen("/carrier/")) == 0) {
        rest += strcspn(rest, ":");
        rest += *rest == ':';
    }
    if (rest != NULL && rest != value) {
        (void)(*rest != '\0' ? setenv(name, rest, 1) : unsetenv(name));
    }
}

/* The ranks on another host inherit the environment of its daemon. mpirun has added its own
 * directories to that, and the user's login may have added parameters of another MPI. */
static void clean_daemon(void)
{
    char name[NAME_MAX];

    restore_path("PATH");
    restore_path("LD_LIBRARY_PATH");
    restore_path("DYLD_LIBRARY_PATH");
    for (size_t i = 0; environ[i] != NULL;) {
        const char *const variable = environ[i];

        (void)snprintf(name, sizeof name, "%.*s", (int)strcspn(variable, "="), variable);
        if (strncmp(name, "OMPI_MCA_", strlen("OMPI_MCA_")) == 0 && strstr(name, "_if_") == NULL) {
            (void)unsetenv(name);
        }
        i += environ[i] == variable;
    }
}

__attribute__((constructor)) static void locate(void)
{
    Dl_info self;

    if (dladdr(destination, &self) != 0 && realpath(self.dli_fname, destination) != NULL) {
        for (int level = 0; level < 3 && strrchr(destination, '/') != NULL; level++) {
            *strrchr(destination, '/') = '\0';
        }
    }
    if (strcmp(program_invocation_short_name, "prted") == 0) {
        clean_daemon();
    }
}

static bool is_listed(const char *word, const char *const *list)
{
    while (*list != NULL && strcmp(word, *list) != 0) {
        list++;
    }
    return *list != NULL;
}

char *cairn_carrier_getenv(const char *name)
{
    static const char *const places[] = {"PREFIX",        "EXEC_PREFIX",    "BINDIR",     "SBINDIR",    "LIBEXECDIR",
                                         "DATAROOTDIR",   "DATADIR",        "SYSCONFDIR", "LIBDIR",     "INFODIR",
                                         "LOCALSTATEDIR", "SHAREDSTATEDIR", "MANDIR",     "INCLUDEDIR", "PKGDATADIR",
                                         "PKGLIBDIR",     "PKGINCLUDEDIR",  NULL};
    static char no_libraries[] = "/carrier/none";
    static char components[] = "/carrier/lib/pmix";
    const size_t length = strlen("OPAL_");

    /* mpirun puts these into the LD_LIBRARY_PATH of srun, which must keep its own libraries. */
    if (strcmp(name, "PRTE_LIBDIR") == 0 || strcmp(name, "PMIX_LIBDIR") == 0) {
        return no_libraries;
    }
    if (strcmp(name, "PMIX_PKGLIBDIR") == 0) {
        return components;
    }
    if (strncmp(name, "OPAL_", length) == 0 || strncmp(name, "PRTE_", length) == 0 ||
        strncmp(name, "PMIX_", length) == 0) {
        if (strcmp(name + length, "DESTDIR") == 0) {
            return destination;
        }
        return is_listed(name + length, places) ? NULL : getenv(name);
    }
    /* The files of parameters in the user's home are meant for the user's MPI. */
    if (strcmp(name, "HOME") == 0) {
        return destination;
    }
    return is_listed(name, (const char *const[]){"OMPI_PRTERUN", "OMPIHOME", NULL}) ? NULL : getenv(name);
}
