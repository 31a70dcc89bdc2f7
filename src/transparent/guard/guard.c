/* Under the launcher of another MPI, each process of a program would be rank 0 of 1 and do the
 * whole job. libcairn-guard.so refuses that where `cairn run` cannot see which MPI is used: behind
 * a script or an interpreter, without --transparent. It is preloaded last, checks in MPI_Init, and
 * passes the call on. Fortran's bindings and libcairnmpi call the PMPI names. */
#include "foundation/os/rank/mpi_family.h"

#include <cairn/status.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#pragma GCC visibility push(default)
int MPI_Init(int *argc, char ***argv);
int PMPI_Init(int *argc, char ***argv);
int MPI_Init_thread(int *argc, char ***argv, int required, int *provided);
int PMPI_Init_thread(int *argc, char ***argv, int required, int *provided);
#pragma GCC visibility pop

/* A script may start a program with the launcher of that program's MPI. The standard ABI does not
 * say which that is, and Cairn's own Hydra must not pass for it unless the library is made from
 * MPICH. */
static bool has_own_launcher(const cairn_symbols *libmpi, cairn_mpi_family family)
{
    if (family == CAIRN_MPI_OPEN_MPI ||
        (cairn_own_mpi_family() == CAIRN_MPI_MPICH && cairn_symbols_find(libmpi, "MPIR_Err_create_code") == NULL)) {
        return getenv("OMPI_COMM_WORLD_SIZE") != NULL;
    }
    return getenv("PMI_FD") != NULL || getenv("PMI_PORT") != NULL;
}

static int take_other_mpi(struct dl_phdr_info *object, size_t size, void *found)
{
    const cairn_symbols symbols = cairn_symbols_of(object);
    const cairn_mpi_family family = cairn_mpi_family_of(&symbols);

    (void)size;
    *(cairn_symbols *)found = symbols;
    return family != CAIRN_MPI_NONE && family != cairn_own_mpi_family() && !has_own_launcher(&symbols, family);
}

/* Writes RUNDIR_OTHER_MPI (rundir/paths.def), which `cairn run` has created. A script may discard
 * both the standard error and the exit status. */
static void report(const cairn_symbols *libmpi)
{
    const char *const dir = getenv("CAIRN_DIR");
    char path[PATH_MAX];
    char text[500];

    (void)snprintf(text, sizeof text, "%.60s has loaded %.300s, " CAIRN_OTHER_MPI_CURE, program_invocation_short_name,
                   libmpi->object.dlpi_name, cairn_other_mpi_advice(cairn_mpi_family_of(libmpi)));
    (void)snprintf(path, sizeof path, "%s/status/other-mpi", dir != NULL ? dir : ".");
    const int fd = open(path, O_WRONLY | O_CLOEXEC);
    if (fd < 0 || dprintf(fd, "%s\n", text) < 0 || close(fd) != 0) {
        (void)dprintf(STDERR_FILENO, "cairn: %s\n", text);
    }
}

typedef struct search {
    const char *name;
    bool is_after_guard;
    void *function;
} search;

static int take_next_definition(struct dl_phdr_info *object, size_t size, void *context)
{
    const cairn_symbols symbols = cairn_symbols_of(object);
    search *next = context;

    (void)size;
    next->function = next->is_after_guard ? cairn_symbols_address(&symbols, next->name) : NULL;
    next->is_after_guard |= cairn_symbols_segment(&symbols, (uintptr_t)report) != NULL;
    return next->function != NULL;
}

/* Returns the function that the program would have called without this library. */
static void *admit(const char *name)
{
    search next = {.name = name, .function = dlsym(RTLD_NEXT, name)};
    cairn_symbols other;

    if (dl_iterate_phdr(take_other_mpi, &other) != 0) {
        report(&other);
        _exit(CAIRN_EXIT_USAGE);
    }
    if (next.function == NULL) { /* RTLD_NEXT does not see the libraries of a Python module */
        (void)dl_iterate_phdr(take_next_definition, &next);
    }
    if (next.function == NULL) {
        (void)dprintf(STDERR_FILENO, "cairn: %s calls %s, but has loaded no MPI\n", program_invocation_short_name,
                      name);
        _exit(CAIRN_EXIT_USAGE);
    }
    return next.function;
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

/* A program that looks MPI_Init up in the library itself, as Julia does, passes by all preloaded
 * functions. Its run must not count as a success. */
__attribute__((destructor)) static void review(void)
{
    cairn_symbols other;
    int (*initialized)(int *) = NULL;
    int is_initialized = 0;

    if (dl_iterate_phdr(take_other_mpi, &other) != 0) {
        *(void **)&initialized = cairn_symbols_address(&other, "MPI_Initialized");
    }
    if (initialized != NULL && initialized(&is_initialized) == 0 && is_initialized) {
        report(&other);
    }
}
