/* Calls of PMPI_* are led to this layer: those of MPI's Fortran libraries, and those of programs
 * and profilers that use MPI's profiling interface. MPI's own would see one process.
 *
 * Each reference to PMPI_* gets the address of the function of this layer, or of MPI where that is
 * left to it. */
#include "mpi/front/fortran/redirect.h"

#include "foundation/base/text.h"
#include "foundation/os/rank/linker_heap.h"
#include "foundation/os/rank/mpi_family.h"
#include "foundation/os/rank/relocations.h"
#include "mpi/front/fortran/fortran.h"

#include <dlfcn.h>
#include <mpi.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

static cairn_symbols layer, libmpi; /* they are the same if the layer has a local half */

static void *instead_of(const char *name, const ElfW(Sym) * symbol, const uintptr_t *entry, void *context)
{
    const bool *is_binding = context; /* the caller is one of Open MPI's libraries for Fortran or C++ */

    (void)symbol;
    (void)entry;
    for (const fortran_call *call = fortran_calls; *is_binding && call->name != NULL; call++) {
        if (strcmp(call->name, name) == 0) {
            return (void *)(uintptr_t)call->function;
        }
    }
    if (!cairn_starts_with(name, "PMPI_") && !cairn_starts_with(name, "PMPIX_")) {
        return NULL;
    }
    void *const own = cairn_symbols_address(&layer, name + 1); /* MPI_Send for PMPI_Send */

    return own != NULL ? own : cairn_symbols_address(&libmpi, name + 1);
}

/* This layer and MPI itself mean MPI's own functions. So does the front of a transparent run, if
 * this is a libcairnmpi that it has replaced. */
static bool is_below(const cairn_symbols *object)
{
    return cairn_is_inside_mpi(object) || cairn_symbols_segment(object, (uintptr_t)is_below) != NULL ||
           cairn_symbols_find(object, "cairn_front_rebind") != NULL;
}

void redirect_object(const struct dl_phdr_info *object)
{
    const cairn_symbols symbols = cairn_symbols_of(object);

    if (!is_below(&symbols)) {
        cairn_relocations_rebind(object, instead_of, &(bool){cairn_starts_with(symbols.soname, "libmpi_")});
    }
}

static int look_at(struct dl_phdr_info *object, size_t size, void *context)
{
    (void)size;
    (void)context;
    redirect_object(object);
    return 0;
}

/* The handle is never closed: this library stays as long as the references to it. */
void fortran_redirect(void)
{
    if (layer.table == NULL && cairn_symbols_at(&layer, &layer)) {
        (void)cairn_symbols_at((const void *)(uintptr_t)PMPI_Query_thread, &libmpi);
        cairn_linker_heap_begin();
        (void)dlopen(layer.object.dlpi_name, RTLD_LAZY | RTLD_NOLOAD);
        cairn_linker_heap_end();
    }
    (void)dl_iterate_phdr(look_at, NULL);
}

/* A Fortran program comes here by its first call, so it must be done before that. */
__attribute__((constructor)) static void begin(void)
{
    fortran_redirect();
}
