/* MPICH over UCX may never return from MPI_Finalize. Each rank flushes its connections, and then
 * waits in the launcher's barrier, where it does not serve UCX. Over TCP a flush needs the peer's
 * reply, which a slower rank then never gets.
 *
 * The ranks have agreed on their end before, so there is nothing to flush. MPICH's reference to
 * that function is redirected here, and UCX closes the connections after the barrier. */
#include "foundation/os/rank/mpi_family.h"
#include "foundation/os/rank/relocations.h"
#include "rank/channel/link_parts.h"

#include <string.h>

/* NULL is UCX's result for an operation that is complete. */
static void *leave_connected(void *endpoint)
{
    (void)endpoint;
    return NULL;
}

static void *choose(const char *name, const ElfW(Sym) * symbol, const uintptr_t *entry, void *context)
{
    (void)symbol;
    (void)entry;
    (void)context;
    return strcmp(name, "ucp_disconnect_nb") == 0 ? (void *)(uintptr_t)leave_connected : NULL;
}

static int redirect_library(struct dl_phdr_info *library, size_t size, void *context)
{
    const cairn_symbols symbols = cairn_symbols_of(library);

    (void)size;
    if (cairn_mpi_family_of(&symbols) == CAIRN_MPI_MPICH) {
        cairn_relocations_rebind(library, choose, context);
    }
    return 0;
}

void link_prepare_finalize(void)
{
    if (cairn_own_mpi_family() == CAIRN_MPI_MPICH) {
        (void)dl_iterate_phdr(redirect_library, NULL);
    }
}
