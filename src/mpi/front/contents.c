#include "mpi/front/contents.h"

#include "mpi/front/memory.h"
#include "mpi/front/types.h"

#include <stdlib.h>

bool contents_is_predefined(int combiner)
{
    return combiner == MPI_COMBINER_NAMED || combiner == MPI_COMBINER_F90_REAL ||
           combiner == MPI_COMBINER_F90_COMPLEX || combiner == MPI_COMBINER_F90_INTEGER;
}

static contents envelope_of(MPI_Datatype type)
{
    contents c = {0};

    (void)PMPI_Type_get_envelope(type, &c.integer_count, &c.address_count, &c.type_count, &c.combiner);
    return c;
}

contents contents_of(MPI_Datatype type)
{
    contents c = envelope_of(type);

    if (contents_is_predefined(c.combiner)) {
        return (contents){.combiner = c.combiner};
    }
    c.integers = memory_alloc((size_t)c.integer_count * sizeof *c.integers);
    c.addresses = memory_alloc((size_t)c.address_count * sizeof *c.addresses);
    c.types = memory_alloc((size_t)c.type_count * sizeof(MPI_Datatype));
    (void)PMPI_Type_get_contents(type, c.integer_count, c.address_count, c.type_count, c.integers, c.addresses,
                                 c.types);
    return c;
}

void contents_free(const contents *c)
{
    for (int i = 0; i < c->type_count; i++) { /* MPI has made new handles for the derived ones */
        if (!contents_is_predefined(envelope_of(c->types[i]).combiner)) {
            (void)PMPI_Type_free(&c->types[i]);
        }
    }
    free((void *)c->types);
    free(c->addresses);
    free(c->integers);
}

bool contents_is_array(MPI_Datatype type)
{
    const int combiner = envelope_of(type).combiner;

    if (combiner != MPI_COMBINER_CONTIGUOUS && combiner != MPI_COMBINER_DUP) {
        return types_flat(type) != 0;
    }
    int count;
    MPI_Aint unused;
    MPI_Datatype part;

    (void)PMPI_Type_get_contents(type, 1, 1, 1, &count, &unused, &part);
    const bool is_array = contents_is_array(part);

    if (!contents_is_predefined(envelope_of(part).combiner)) {
        (void)PMPI_Type_free(&part);
    }
    return is_array;
}
