/* What the dynamic symbols of a program and of its libraries show about its use of MPI and of
 * Cairn. The program is not run. */
#ifndef CAIRN_SUPERVISOR_LAUNCHER_INSPECT_H
#define CAIRN_SUPERVISOR_LAUNCHER_INSPECT_H

#include "foundation/os/elf.h"
#include "foundation/os/path.h"
#include "foundation/os/rank/mpi_family.h"

#define CAIRN_MISSING_NAMED 3

typedef struct cairn_inspection {
    bool is_static;
    bool has_static_mpi;
    bool embeds_mpi; /* it is linked dynamically, but has Open MPI or MPICH in its own file */
    bool uses_mpi;   /* of any family */
    bool uses_cairn; /* either of the two libraries */
    bool uses_cairnmpi;
    bool has_old_cairn;              /* whose heartbeats the supervisor cannot read */
    bool has_front;                  /* cairn_inspect_with_front has found one */
    bool uses_gpu;                   /* so it may pass device memory to MPI */
    unsigned missing;                /* MPI functions that it refers to and that its front lacks */
    char missing_names[200];         /* the first CAIRN_MISSING_NAMED of them */
    cairn_mpi_family family;         /* of its MPI library */
    char mpi_name[64];               /* by which it needs that library */
    char second_mpi[64];             /* the name of a further MPI library that it needs, or "" */
    char mpi_path[CAIRN_PATH_BYTES]; /* the real path of its MPI library, if it `uses_mpi` */
} cairn_inspection;

/* Inspects the program that a shell would start for `name`. Nothing is known about a script. */
cairn_inspection cairn_inspect(const char *name);
/* The same with the front for the program's own family of MPI, from the directory `fronts`. */
cairn_inspection cairn_inspect_with_front(const char *name, const char *fronts);
/* Finds only its first MPI library, without reading the symbols of all the others. */
cairn_inspection cairn_inspect_mpi(const char *name);
/* For a run that saves no processes. CAIRN_E_INVALID: the program `name` has another MPI than
 * Cairn, or too old a libcairn. */
cairn_status cairn_inspection_check_mpi(const cairn_inspection *found, const char *name, cairn_error *error);
/* Names the functions that Cairn lacks for the program. */
void cairn_inspection_describe_gap(const cairn_inspection *found, char *text, size_t capacity);

#endif
