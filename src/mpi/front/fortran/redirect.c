/* Calls of PMPI_* are led to this layer: those of MPI's Fortran libraries, and those of programs
 * and profilers that use MPI's profiling interface. MPI's own would see one process.
 *
 * Each reference to PMPI_* gets the address of the function of this layer, or of MPI where that is
 * left to it. */
#include "mpi/front/fortran/fortran.h"

#include "foundation/os/rank/relocations.h"

#include <dlfcn.h>
#include <stdbool.h>
#include <stdint.h>
#include <string.h>

typedef struct redirection {
    void *layer;     /* this library's handle */
    bool is_binding; /* the calling library is one of Open MPI's for Fortran or C++ */
} redirection;

static bool begins(const char *text, const char *with)
{
    return strncmp(text, with, strlen(with)) == 0;
}

static void *instead_of(const char *name, const ElfW(Sym) * symbol, void *context)
{
    const redirection *in = context;

    (void)symbol;
    for (const fortran_call *call = fortran_calls; in->is_binding && call->name != NULL; call++) {
        if (strcmp(call->name, name) == 0) {
            return (void *)(uintptr_t)call->function;
        }
    }
    /* MPI_Send for PMPI_Send */
    return begins(name, "PMPI_") || begins(name, "PMPIX_") ? dlsym(in->layer, name + 1) : NULL;
}

/* This layer and MPI itself mean MPI's own functions. */
static bool is_below(const struct dl_phdr_info *info, const char *name)
{
    static const char *const of_mpi[] = {"libmpi.", "libompi", "libopen-", "libmca_", "mca_"};

    for (size_t i = 0; i < sizeof of_mpi / sizeof of_mpi[0]; i++) {
        if (begins(name, of_mpi[i])) {
            return true;
        }
    }
    for (size_t i = 0; i < info->dlpi_phnum; i++) {
        const ElfW(Phdr) *one = &info->dlpi_phdr[i];

        if (one->p_type == PT_LOAD && (uintptr_t)is_below - info->dlpi_addr - one->p_vaddr < one->p_memsz) {
            return true;
        }
    }
    return false;
}

static int look_at(struct dl_phdr_info *info, size_t size, void *layer)
{
    const char *slash = strrchr(info->dlpi_name, '/');
    const char *name = slash == NULL ? info->dlpi_name : slash + 1;

    (void)size;
    if (!is_below(info, name)) {
        cairn_relocations_rebind(info, instead_of,
                                 &(redirection){.layer = layer, .is_binding = begins(name, "libmpi_")});
    }
    return 0;
}

void fortran_redirect(void)
{
    Dl_info here;
    void *layer = dladdr((void *)(uintptr_t)fortran_redirect, &here) == 0
                      ? NULL
                      : dlopen(here.dli_fname, RTLD_LAZY | RTLD_NOLOAD);

    if (layer != NULL) {
        (void)dl_iterate_phdr(look_at, layer);
        (void)dlclose(layer);
    }
}

/* A Fortran program comes here by its first call, so it must be done before that. */
__attribute__((constructor)) static void begin(void)
{
    fortran_redirect();
}
