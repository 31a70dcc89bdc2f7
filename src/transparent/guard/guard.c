/* libcairn-guard.so refuses another MPI where `cairn run` cannot see which one is used: behind a
 * script or an interpreter. It is preloaded last, checks in MPI_Init, and passes the call on.
 * Fortran's bindings and libcairnmpi call the PMPI names. */
#include "foundation/os/rank/other_mpi.h"

#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>

#pragma GCC visibility push(default)
int MPI_Init(int *argc, char ***argv);
int PMPI_Init(int *argc, char ***argv);
int MPI_Init_thread(int *argc, char ***argv, int required, int *provided);
int PMPI_Init_thread(int *argc, char ***argv, int required, int *provided);
#pragma GCC visibility pop

/* A script may start a program with the launcher of that program's MPI. */
static bool has_own_launcher(void)
{
    return getenv("PMI_FD") != NULL || getenv("PMI_PORT") != NULL;
}

/* Writes RUNDIR_OTHER_MPI (rundir/paths.def), which `cairn run` has created. */
static void report(const char *text)
{
    const char *const dir = getenv("CAIRN_DIR");
    char path[PATH_MAX];

    (void)snprintf(path, sizeof path, "%s/status/other-mpi", dir != NULL ? dir : ".");
    const int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0 || dprintf(fd, "%s\n", text) < 0 || close(fd) != 0) {
        (void)dprintf(STDERR_FILENO, "cairn: %s\n", text);
    }
}

/* Returns the function that the program would have called without this library. */
static void *admit(const char *name)
{
    void *function = dlsym(RTLD_NEXT, name);

    if (!has_own_launcher()) {
        cairn_other_mpi_refuse(report);
    }
    /* RTLD_NEXT does not see the libraries of a Python module. */
    for (const struct link_map *object = cairn_loaded_objects(); function == NULL && object != NULL;
         object = object->l_next) {
        /* The program's own handle would find this library again. */
        if (object->l_name[0] != '\0' && strstr(object->l_name, "/libcairn") == NULL) {
            function = cairn_loaded_symbol(object, name);
        }
    }
    if (function == NULL) {
        (void)dprintf(STDERR_FILENO, "cairn: %s calls %s, but has loaded no MPI: run it with --mpi no\n",
                      program_invocation_short_name, name);
        _exit(CAIRN_EXIT_USAGE);
    }
    return function;
}

static int init(const char *name, int *argc, char ***argv)
{
    int (*next)(int *, char ***) = NULL;

    *(void **)&next = admit(name);
    return next(argc, argv);
}

static int init_thread(const char *name, int *argc, char ***argv, int required, int *provided)
{
    int (*next)(int *, char ***, int, int *) = NULL;

    *(void **)&next = admit(name);
    return next(argc, argv, required, provided);
}

int MPI_Init(int *argc, char ***argv)
{
    return init("MPI_Init", argc, argv);
}

int PMPI_Init(int *argc, char ***argv)
{
    return init("PMPI_Init", argc, argv);
}

int MPI_Init_thread(int *argc, char ***argv, int required, int *provided)
{
    return init_thread("MPI_Init_thread", argc, argv, required, provided);
}

int PMPI_Init_thread(int *argc, char ***argv, int required, int *provided)
{
    return init_thread("PMPI_Init_thread", argc, argv, required, provided);
}

__attribute__((destructor)) static void review(void)
{
    if (!has_own_launcher()) {
        cairn_other_mpi_review(report);
    }
}
