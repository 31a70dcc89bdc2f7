/* Which file a job's name means: where a shell would look first, then Cairn's own jobs.
 *
 * These lie where they were put beside this very `cairn`: PREFIX/bin/cairn and
 * PREFIX/libexec/cairn/heat when it is installed, build/bin/cairn and build/jobs/heat when it is
 * not. */
#include "supervisor/run.h"
#include "usage/usage.h"

#include <dirent.h>
#include <errno.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#ifndef CAIRN_LIBEXEC
#define CAIRN_LIBEXEC "../libexec/cairn"
#endif

static bool is_program(const char *path)
{
    struct stat status;

    return stat(path, &status) == 0 && S_ISREG(status.st_mode) && access(path, X_OK) == 0;
}

bool cairn_run_program_path(const char *name, char *found, size_t bytes)
{
    const char *path = getenv("PATH");

    if (strchr(name, '/') != NULL) {
        return (size_t)snprintf(found, bytes, "%s", name) < bytes && is_program(found);
    }
    while (path != NULL && *path != '\0') {
        size_t length = strcspn(path, ":");
        int used = snprintf(found, bytes, "%.*s/%s", (int)length, length > 0 ? path : ".", name);
        if (used > 0 && (size_t)used < bytes && is_program(found)) {
            return true;
        }
        path += length + (path[length] == ':');
    }
    return false;
}

/* A folder beside that of this `cairn`, or NULL. The caller frees it. */
static char *folder_beside(const char *folder)
{
    char self[PATH_MAX], path[2 * PATH_MAX];
    ssize_t length = readlink("/proc/self/exe", self, sizeof self - 1);

    self[length > 0 ? length : 0] = '\0';
    char *slash = strrchr(self, '/');
    if (slash == NULL) {
        return NULL;
    }
    *slash = '\0';
    (void)snprintf(path, sizeof path, "%s/%s", self, folder);
    return realpath(path, NULL);
}

bool cairn_run_beside(const char *folder, const char *name, char *found, size_t bytes)
{
    char *real = folder_beside(folder);
    bool fits = real != NULL && (size_t)snprintf(found, bytes, "%s/%s", real, name) < bytes;

    free(real);
    return fits && access(found, R_OK) == 0;
}

/* places: the folders where it was looked, as a text. */
static bool find_own(const char *name, char *found, size_t bytes, char *places, size_t places_bytes)
{
    static const char *const folders[] = {CAIRN_LIBEXEC, "../jobs"};
    size_t used = 0;

    for (size_t i = 0; i < sizeof folders / sizeof folders[0]; i++) {
        char *real = folder_beside(folders[i]);

        if (real != NULL && used < places_bytes) {
            used += (size_t)snprintf(places + used, places_bytes - used, ", nor in %s", real);
        }
        free(real);
        if (cairn_run_beside(folders[i], name, found, bytes) && is_program(found)) {
            return true;
        }
    }
    return false;
}

/* What was meant by a name that is no job's: one of Cairn's own, or "". */
static void find_near(const char *name, char *near, size_t bytes)
{
    static const char *const folders[] = {CAIRN_LIBEXEC, "../jobs"};
    const char *names[64];
    size_t some = 0;

    near[0] = '\0';
    for (size_t i = 0; i < sizeof folders / sizeof folders[0] && near[0] == '\0'; i++, some = 0) {
        char *real = folder_beside(folders[i]), path[PATH_MAX];
        struct dirent **entries = NULL;
        int count = real == NULL ? 0 : scandir(real, &entries, NULL, alphasort);

        for (int k = 0; k < count && some < sizeof names / sizeof names[0]; k++) {
            if (snprintf(path, sizeof path, "%s/%s", real, entries[k]->d_name) < (int)sizeof path && is_program(path)) {
                names[some++] = entries[k]->d_name;
            }
        }
        const char *found = cairn_usage_nearest(name, names, some);
        (void)snprintf(near, bytes, "%s", found == NULL ? "" : found);
        while (count-- > 0) {
            free(entries[count]);
        }
        free(entries);
        free(real);
    }
}

/* Why a text that may be executed is no script for the kernel, which knows of nothing but its first
 * line. A shell would try it as one of its own; mpirun says only that it failed to start. NULL: it
 * is one, or no text. */
static const char *fault_of_script(const char *path)
{
    char head[256];
    FILE *file = fopen(path, "re");
    size_t got = file == NULL ? 0 : fread(head, 1, sizeof head - 1, file);

    if (file != NULL) {
        fclose(file);
    }
    head[got] = '\0';
    if (got < 2 || memchr(head, '\0', got) != NULL || strncmp(head, "\177ELF", 4) == 0) {
        return file != NULL && got == 0 ? "is empty" : NULL;
    }
    if (strncmp(head, "#!", 2) != 0) {
        for (size_t i = 0; i < got; i++) {
            if ((unsigned char)head[i] < ' ' && strchr("\t\n\r\f\033", head[i]) == NULL) {
                return NULL; /* of another kind, which the kernel may know */
            }
        }
        return "is a text without a first line that says what runs it, such as #!/bin/sh";
    }
    char *interpreter = head + 2 + strspn(head + 2, " \t");
    interpreter[strcspn(interpreter, " \t\n")] = '\0';
    size_t length = strlen(interpreter);
    if (length > 0 && interpreter[length - 1] == '\r') {
        return "its lines end as on Windows, and so there is nothing that its first line names (dos2unix mends it)";
    }
    return access(interpreter, X_OK) == 0 ? NULL : "there is no program that its first line (#!) names";
}

/* NULL: it can be started. */
static const char *fault_of(const char *path)
{
    struct stat status;

    if (*path == '\0') {
        return "the name is empty";
    }
    if (stat(path, &status) != 0) {
        return strerror(errno);
    }
    if (S_ISDIR(status.st_mode)) {
        return "is a folder";
    }
    if (access(path, X_OK) != 0) {
        return "cannot be executed (chmod +x makes a program of it)";
    }
    return fault_of_script(path);
}

bool cairn_run_program_find(const char *name, char *found, size_t bytes, char *fault, size_t fault_bytes)
{
    char places[3 * PATH_MAX] = "", near[NAME_MAX + 1];
    const char *why;

    if (*name == '\0' || strchr(name, '/') != NULL) {
        (void)snprintf(found, bytes, "%s", name);
        why = fault_of(name);
        (void)snprintf(fault, fault_bytes, "%s", why == NULL ? "" : why);
        return why == NULL;
    }
    /* The name is kept: other hosts may have the program elsewhere. */
    if (cairn_run_program_path(name, found, bytes)) {
        (void)snprintf(found, bytes, "%s", name);
        return true;
    }
    if (find_own(name, found, bytes, places, sizeof places)) {
        return true;
    }
    find_near(name, near, sizeof near);
    if (access(name, F_OK) == 0) {
        (void)snprintf(fault, fault_bytes, "not found in PATH%s; the one in this folder is ./%s", places, name);
    } else {
        (void)snprintf(fault, fault_bytes, "not found in PATH%s%s%s%s", places,
                       near[0] == '\0' ? "" : "; did you mean ", near, near[0] == '\0' ? "" : "?");
    }
    return false;
}
