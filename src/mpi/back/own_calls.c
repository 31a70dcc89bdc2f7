/* MPICH's library calls some of its own functions by their public names, above all in ROMIO. Those
 * calls would reach the front, with communicators and files that it does not know. So they are
 * bound to the library itself. Open MPI calls only PMPI_*. */
#include "foundation/base/text.h"
#include "foundation/os/rank/mpi_family.h"
#include "foundation/os/rank/relocations.h"

/* A variable stays as it is, since the program may have a copy of it. */
static void *own_function(const char *name, const ElfW(Sym) * symbol, const uintptr_t *entry, void *context)
{
    const struct dl_phdr_info *const library = context;
    const bool is_own = symbol->st_shndx != SHN_UNDEF && ELF64_ST_TYPE(symbol->st_info) == STT_FUNC;

    (void)entry;
    return is_own && cairn_starts_with(name, "MPI") ? (void *)(library->dlpi_addr + symbol->st_value) : NULL;
}

static int bind_library(struct dl_phdr_info *library, size_t size, void *context)
{
    const cairn_symbols symbols = cairn_symbols_of(library);

    (void)size;
    (void)context;
    if (cairn_mpi_family_of(&symbols) == CAIRN_MPI_MPICH) {
        cairn_relocations_rebind(library, own_function, library);
    }
    return 0;
}

__attribute__((constructor)) static void bind_own_calls(void)
{
    if (cairn_own_mpi_family() == CAIRN_MPI_MPICH) {
        (void)dl_iterate_phdr(bind_library, NULL);
    }
}
