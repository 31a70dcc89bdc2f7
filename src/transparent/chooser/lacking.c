/* A function of the program's library that the front does not have would see one rank, or an MPI
 * that has not started. So its name gets a stub that ends the job. Which names those are is known
 * only at run time, so the stubs are numbered. */
#include "transparent/chooser/parts.h"

#include "foundation/arch/arch.h"
#include "transparent/chooser/front.h"

static const char *names[CAIRN_ARCH_STUBS];
static size_t name_count;
static __typeof__(cairn_front_lacks) *report;

/* cairn_arch_stubs call it. */
void chooser_stub_called(size_t number);

void chooser_stub_called(size_t number)
{
    report(names[number] != NULL ? names[number] : "a function of the program's MPI");
}

void *chooser_lacking(const chooser_binding *binding, const char *name)
{
    if (!cairn_mpi_needs_front(binding->family, name)) {
        return NULL;
    }
    *(void **)&report = cairn_symbols_address(&binding->front, "cairn_front_lacks");
    if (name_count == CAIRN_ARCH_STUBS - 1) {
        return cairn_arch_stubs + (name_count * CAIRN_ARCH_STUB_BYTES);
    }
    names[name_count] = name + (name[0] == 'P');
    return cairn_arch_stubs + (name_count++ * CAIRN_ARCH_STUB_BYTES);
}
