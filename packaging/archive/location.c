/* Tells the archive's Open MPI where it is. Open MPI, PRRTE and PMIx learn that from variables,
 * which the ranks would inherit, and which a user may have set for another MPI. So collect.bash
 * redirects their calls of getenv to this library, and the environment stays as it is. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <limits.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

char *cairn_carrier_getenv(const char *name);

/* This library is in DESTINATION/carrier/lib, and their prefix has been changed to /carrier. */
static char destination[PATH_MAX];

__attribute__((constructor)) static void locate(void)
{
    Dl_info self;

    if (dladdr(destination, &self) != 0 && realpath(self.dli_fname, destination) != NULL) {
        for (int level = 0; level < 3 && strrchr(destination, '/') != NULL; level++) {
            *strrchr(destination, '/') = '\0';
        }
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
    const size_t length = strlen("OPAL_");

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
