/* host WAY LIBRARY [ARGUMENT]... NAME: loads MPI late, and is not linked with it.
 *
 *   local, deep   runs the main of a module, as Python does; the second with RTLD_DEEPBIND
 *   late          the same, but waits for a file before and after it loads the module
 *   MPI_, PMPI_   looks up functions with this prefix in libmpi, as Julia and ctypes do; with an
 *                 ARGUMENT it then loads that module, whose function `work` finishes the job */
#include <dlfcn.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MPICH_COMM_WORLD    0x44000000
#define STANDARD_COMM_WORLD 0x101

typedef int any_function(void *, void *);

static any_function *find(void *library, const char *prefix, const char *name)
{
    any_function *function = NULL;
    char symbol[100];

    (void)snprintf(symbol, sizeof symbol, "%s%s", prefix, name);
    *(void **)&function = library != NULL ? dlsym(library, symbol) : NULL;
    if (function == NULL) {
        (void)fprintf(stderr, "%s: %s\n", symbol, dlerror());
        exit(9);
    }
    return function;
}

static int look_up(int argc, char **argv)
{
    void *const library = dlopen(argv[2], RTLD_LAZY);
    void *const world = dlsym(library, "ompi_mpi_comm_world");
    void *const constant =
        dlsym(library, "MPIR_Dup_fn") != NULL ? (void *)MPICH_COMM_WORLD : (void *)STANDARD_COMM_WORLD;
    int size = 0;

    (void)find(library, argv[1], "Init")(NULL, NULL);
    if (argc > 4) {
        return find(dlopen(argv[3], RTLD_NOW), "", "work")(NULL, NULL);
    }
    (void)find(library, argv[1], "Comm_size")(world != NULL ? world : constant, &size);
    printf("%s: %d ranks, sum %d\n", argv[argc - 1], size, size * (size + 1) / 2);
    return find(library, argv[1], "Finalize")(NULL, NULL);
}

static void await(const char *gate)
{
    (void)puts(gate);
    (void)fflush(stdout);
    while (access(gate, F_OK) != 0) {
        (void)usleep(10000);
    }
}

int main(int argc, char **argv)
{
    const int is_late = strcmp(argv[1], "late") == 0;

    if (strstr(argv[1], "MPI_") != NULL) {
        return look_up(argc, argv);
    }
    if (is_late) {
        await("unloaded");
    }
    void *const module = dlopen(argv[2], RTLD_NOW | (strcmp(argv[1], "deep") == 0 ? RTLD_DEEPBIND : 0));

    if (is_late) {
        await("loaded");
    }
    return find(module, "", "main")((void *)(intptr_t)argc, (void *)argv);
}
