/* Calls of PMPI_* are led to this layer: those of MPI's Fortran libraries, and those of programs
 * and profilers that use MPI's profiling interface. MPI's own would see one process.
 *
 * Each reference to PMPI_* gets the address of the function of this layer, or of MPI where that is
 * left to it. */
#include "mpi/front/fortran/redirect.h"

#include "foundation/base/text.h"
#include "foundation/os/rank/mpi_family.h"
#include "foundation/os/rank/relocations.h"
#include "mpi/front/fortran/fortran.h"

#include <dlfcn.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

typedef struct redirection {
    void *layer;     /* this library's handle */
    bool is_binding; /* the calling library is one of Open MPI's for Fortran or C++ */
} redirection;

static void *instead_of(const char *name, const ElfW(Sym) * symbol, const uintptr_t *entry, void *context)
{
    const redirection *in = context;

    (void)symbol;
    (void)entry;
    for (const fortran_call *call = fortran_calls; in->is_binding && call->name != NULL; call++) {
        if (strcmp(call->name, name) == 0) {
            return (void *)(uintptr_t)call->function;
        }
    }
    /* MPI_Send for PMPI_Send */
    return cairn_starts_with(name, "PMPI_") || cairn_starts_with(name, "PMPIX_") ? dlsym(in->layer, name + 1) : NULL;
}

/* This layer and MPI itself mean MPI's own functions. So does the front of a transparent run, if
 * this is a libcairnmpi that it has replaced. */
static bool is_below(const cairn_symbols *object)
{
    return cairn_is_inside_mpi(object) || cairn_symbols_segment(object, (uintptr_t)is_below) != NULL ||
           cairn_symbols_find(object, "cairn_front_rebind") != NULL;
}

static int look_at(struct dl_phdr_info *info, size_t size, void *layer)
{
    const cairn_symbols object = cairn_symbols_of(info);

    (void)size;
    if (!is_below(&object)) {
        cairn_relocations_rebind(
            info, instead_of,
            &(redirection){.layer = layer, .is_binding = cairn_starts_with(object.soname, "libmpi_")});
    }
    return 0;
}

/* The handle is never closed: this library stays as long as the references to it. */
static void *own_handle(void)
{
    static void *layer;
    Dl_info here;

    if (layer == NULL && dladdr((void *)(uintptr_t)own_handle, &here) != 0) {
        layer = dlopen(here.dli_fname, RTLD_LAZY | RTLD_NOLOAD);
    }
    return layer;
}

void redirect_object(const struct dl_phdr_info *object)
{
    struct dl_phdr_info copy = *object;

    if (own_handle() != NULL) {
        (void)look_at(&copy, sizeof copy, own_handle());
    }
}

void fortran_redirect(void)
{
    if (own_handle() != NULL) {
        (void)dl_iterate_phdr(look_at, own_handle());
    }
}

/* A Fortran program comes here by its first call, so it must be done before that. */
__attribute__((constructor)) static void begin(void)
{
    fortran_redirect();
}
