#include "mpi/front/contents.h"

#include "mpi/front/memory.h"
#include "mpi/front/types.h"

#include <stdlib.h>

/* MPI 4. If it is there, the older functions fail on datatypes of large-count constructors. */
// NOLINTBEGIN(readability-identifier-naming, readability-redundant-declaration): MPI's, and an older mpi.h lacks them
__attribute__((weak)) int PMPI_Type_get_envelope_c(MPI_Datatype, MPI_Count *, MPI_Count *, MPI_Count *, MPI_Count *,
                                                   int *);
__attribute__((weak)) int PMPI_Type_get_contents_c(MPI_Datatype, MPI_Count, MPI_Count, MPI_Count, MPI_Count, int *,
                                                   MPI_Aint *, MPI_Count *, MPI_Datatype *);
// NOLINTEND(readability-identifier-naming, readability-redundant-declaration)

typedef struct envelope {
    MPI_Count integers, addresses, counts, types;
    int combiner;
} envelope;

bool contents_is_predefined(int combiner)
{
    return combiner == MPI_COMBINER_NAMED || combiner == MPI_COMBINER_F90_REAL ||
           combiner == MPI_COMBINER_F90_COMPLEX || combiner == MPI_COMBINER_F90_INTEGER;
}

static envelope envelope_of(MPI_Datatype type)
{
    envelope e = {0};
    int integers = 0;
    int addresses = 0;
    int types = 0;

    if (PMPI_Type_get_envelope_c != NULL) {
        (void)PMPI_Type_get_envelope_c(type, &e.integers, &e.addresses, &e.counts, &e.types, &e.combiner);
        return e;
    }
    (void)PMPI_Type_get_envelope(type, &integers, &addresses, &types, &e.combiner);
    return (envelope){.integers = integers, .addresses = addresses, .types = types, .combiner = e.combiner};
}

int contents_combiner(MPI_Datatype type)
{
    return envelope_of(type).combiner;
}

/* How many of a constructor's int parameters precede those of MPI_Count. All of MPI_Aint come
 * last. */
static MPI_Count leading_integers(const envelope *e)
{
    const MPI_Count of_arrays = e->combiner == MPI_COMBINER_SUBARRAY ? 1 : 3; /* a darray's size, rank and ndims */

    return e->counts > 0 && e->integers > 0 ? of_arrays : 0;
}

contents contents_of(MPI_Datatype type)
{
    const envelope e = envelope_of(type);
    contents c = {.combiner = e.combiner};

    if (contents_is_predefined(c.combiner)) {
        return c;
    }
    const MPI_Count leading = leading_integers(&e);
    int *integers = memory_alloc((size_t)e.integers * sizeof *integers);
    MPI_Aint *addresses = memory_alloc((size_t)e.addresses * sizeof *addresses);
    MPI_Count *counts = memory_zeroed((size_t)e.counts * sizeof *counts);

    c.type_count = e.types;
    c.types = memory_alloc((size_t)e.types * sizeof(MPI_Datatype));
    if (PMPI_Type_get_contents_c != NULL) {
        (void)PMPI_Type_get_contents_c(type, e.integers, e.addresses, e.counts, e.types, integers, addresses, counts,
                                       c.types);
    } else {
        (void)PMPI_Type_get_contents(type, (int)e.integers, (int)e.addresses, (int)e.types, integers, addresses,
                                     c.types);
    }
    c.number_count = e.integers + e.counts + e.addresses;
    c.numbers = memory_alloc((size_t)c.number_count * sizeof *c.numbers);
    for (MPI_Count i = 0; i < e.integers; i++) {
        c.numbers[i < leading ? i : i + e.counts] = integers[i];
    }
    for (MPI_Count i = 0; i < e.counts; i++) {
        c.numbers[leading + i] = counts[i];
    }
    for (MPI_Count i = 0; i < e.addresses; i++) {
        c.numbers[e.integers + e.counts + i] = addresses[i];
    }
    free(counts);
    free(addresses);
    free(integers);
    return c;
}

void contents_free(const contents *c)
{
    for (int64_t i = 0; c->types != NULL && i < c->type_count; i++) { /* the derived ones have new handles */
        if (!contents_is_predefined(contents_combiner(c->types[i]))) {
            (void)PMPI_Type_free(&c->types[i]);
        }
    }
    free((void *)c->types);
    free(c->numbers);
}

bool contents_is_array(MPI_Datatype type)
{
    const int combiner = contents_combiner(type);

    if (combiner != MPI_COMBINER_CONTIGUOUS && combiner != MPI_COMBINER_DUP) {
        return types_flat(type) != 0;
    }
    const contents c = contents_of(type);
    const bool is_array = c.types != NULL && contents_is_array(c.types[0]);

    contents_free(&c);
    return is_array;
}
