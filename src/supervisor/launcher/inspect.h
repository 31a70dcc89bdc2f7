/* What the dynamic symbols of a program and of its libraries show about its use of MPI and of
 * Cairn. The program is not run. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_INSPECT_H
#define CAIRN_SUPERVISOR_LAUNCHER_INSPECT_H

#include "os/elf.h"

#define CAIRN_MISSING_NAMED 3

typedef struct cairn_inspection {
    bool is_static;
    bool uses_mpi;   /* the same MPI library as libcairnmpi */
    bool uses_cairn; /* either of the two libraries */
    bool uses_cairnmpi;
    bool uses_gpu;           /* so it may pass device memory to MPI */
    bool may_spawn;          /* only through Open MPI's C++ bindings, which it may never call */
    unsigned missing;        /* MPI functions that it refers to and that libcairnmpi lacks */
    char missing_names[200]; /* the first CAIRN_MISSING_NAMED of them */
    char other_mpi[64];      /* the name of another MPI library that it needs, or "" */
} cairn_inspection;

/* Inspects the program that a shell would start for `name`. `cairnmpi` is the open library, or all
 * zeros if it is not going to be preloaded. Nothing is known about a script. */
cairn_inspection cairn_inspect(const char *name, const cairn_elf *cairnmpi);
/* Writes what libcairnmpi lacks for a program that misses functions or uses a GPU. */
void cairn_inspection_describe_gap(const cairn_inspection *found, char *text, size_t capacity);
/* The soname of the MPI library that `file` needs, such as "libmpi.so.40", or NULL. */
const char *cairn_needed_mpi(const cairn_elf *file);

#endif
