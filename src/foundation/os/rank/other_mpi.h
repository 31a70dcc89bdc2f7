/* Recognises the library of an MPI that is not Open MPI. Under Open MPI's launcher each process of
 * such a program would be rank 0 of 1, and do the whole job.
 *
 * The functions are inline, because the guard (src/transparent/guard) links nothing of Cairn. */
#ifndef CAIRN_OS_RANK_OTHER_MPI_H
#define CAIRN_OS_RANK_OTHER_MPI_H

#include <cairn/status.h>
#include <dlfcn.h>
#include <errno.h>
#include <fnmatch.h>
#include <link.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define CAIRN_OPEN_MPI_SYMBOL "ompi_mpi_comm_world"
#define CAIRN_OTHER_MPI_BYTES 500 /* of a message */
/* Follows the name of the library in a message. */
#define CAIRN_OTHER_MPI_CURE "which is not the Open MPI that Cairn was built with: build the program with that one"

/* Whether the library implements MPI, as far as its name tells. It is another MPI if it lacks
 * CAIRN_OPEN_MPI_SYMBOL. Profilers and serial stubs define MPI_Init too, so that is no sign. */
static inline bool cairn_is_mpi_name(const char *path)
{
    static const char *const patterns[] = {"libmpi.so*",      "libmpich.so*",   "libmpi[_-]*.so.12*",
                                           "libmpi_cray.so*", "libmpi_ibm.so*", "libmpi_abi.so*"};
    const char *const slash = strrchr(path, '/');
    bool matches = false;

    for (size_t i = 0; i < sizeof patterns / sizeof patterns[0]; i++) {
        matches = matches || fnmatch(patterns[i], slash != NULL ? slash + 1 : path, 0) == 0;
    }
    return matches;
}

/* The first of the objects that this process has loaded. */
static inline const struct link_map *cairn_loaded_objects(void)
{
    return _r_debug.r_map;
}

/* Looks a symbol up in a loaded object and its dependencies, even if they are not global. */
static inline void *cairn_loaded_symbol(const struct link_map *object, const char *name)
{
    void *const handle = dlopen(object->l_name, RTLD_LAZY | RTLD_NOLOAD);
    void *const symbol = handle != NULL ? dlsym(handle, name) : NULL;

    if (handle != NULL) {
        (void)dlclose(handle);
    }
    return symbol;
}

/* Returns another MPI that this process has loaded, or NULL. */
static inline const struct link_map *cairn_other_mpi_find(void)
{
    const struct link_map *object = cairn_loaded_objects();

    while (object != NULL && (strstr(object->l_name, "/libmpi.so.40") != NULL || !cairn_is_mpi_name(object->l_name) ||
                              cairn_loaded_symbol(object, CAIRN_OPEN_MPI_SYMBOL) != NULL)) {
        object = object->l_next;
    }
    return object;
}

/* Passes a message to `cairn run`, which ends the run. It must use neither standard error nor the
 * exit status, since a script may discard both. */
typedef void cairn_other_mpi_reporter(const char *text);

static inline void cairn_other_mpi_report(const struct link_map *library, cairn_other_mpi_reporter *report)
{
    char text[CAIRN_OTHER_MPI_BYTES];

    (void)snprintf(text, sizeof text, "%.60s has loaded %.300s, " CAIRN_OTHER_MPI_CURE, program_invocation_short_name,
                   library->l_name);
    report(text);
}

/* For MPI_Init: ends the process if it has loaded another MPI. */
static inline void cairn_other_mpi_refuse(cairn_other_mpi_reporter *report)
{
    const struct link_map *const library = cairn_other_mpi_find();

    if (library != NULL) {
        cairn_other_mpi_report(library, report);
        _exit(CAIRN_EXIT_USAGE);
    }
}

/* For the exit of the process. A program that looks MPI_Init up in the library itself, as Julia
 * does, passes by all preloaded functions. Its run must not count as a success. */
static inline void cairn_other_mpi_review(cairn_other_mpi_reporter *report)
{
    const struct link_map *const library = cairn_other_mpi_find();
    int (*initialized)(int *) = NULL;
    int is_initialized = 0;

    *(void **)&initialized = library != NULL ? cairn_loaded_symbol(library, "MPI_Initialized") : NULL;
    if (initialized != NULL && initialized(&is_initialized) == 0 && is_initialized) {
        cairn_other_mpi_report(library, report);
    }
}

#endif
