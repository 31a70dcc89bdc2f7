/* libcairn-remote.so is preloaded into every process of a transparent run, and links no MPI. When
 * the process loads one, this library loads the front for that MPI's family, and leads MPI's names
 * there. It takes no part in the calls after that.
 *
 *     chooser.c   when to choose, and what to refuse       bind.c   symbols and relocations
 *     lacking.c   functions that the front does not have */
#ifndef CAIRN_CHOOSER_PARTS_H
#define CAIRN_CHOOSER_PARTS_H

#include "foundation/os/rank/mpi_family.h"

typedef struct chooser_binding {
    cairn_mpi_family family;
    cairn_symbols libmpi, front;
    ElfW(Sym) * originals; /* a copy of libmpi's table of symbols, as it was loaded */
    bool sees_loads;       /* the chooser learns of each object that the process loads */
} chooser_binding;

/* Leads libmpi's names to the front. Returns false, with errno set, if the system forbids that. */
bool chooser_bind_library(chooser_binding *binding);
/* Then corrects what an object, or each if that is NULL, has resolved already. */
void chooser_bind_objects(const chooser_binding *binding, const cairn_symbols *object);
/* Leads the functions that start the MPI of this library to `refuse`. */
void chooser_block(const cairn_symbols *libmpi, void (*refuse)(void));

/* A function that reports the call of `name`, or NULL if MPI's own function serves. */
void *chooser_lacking(const chooser_binding *binding, const char *name);

#endif
