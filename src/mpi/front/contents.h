/* How a datatype was constructed. */
#ifndef CAIRN_MPI_CONTENTS_H
#define CAIRN_MPI_CONTENTS_H

#include <mpi.h>
#include <stdbool.h>
#include <stdint.h>

/* The arguments of a datatype's constructor, which may have been a large-count one. */
typedef struct contents {
    int combiner;
    int64_t number_count, type_count;
    int64_t *numbers; /* counts, displacements and other integers, in the order of the parameters */
    MPI_Datatype *types;
} contents;

int contents_combiner(MPI_Datatype type);
bool contents_is_predefined(int combiner);
/* A predefined type has only its combiner, and nothing to free. */
contents contents_of(MPI_Datatype type);
void contents_free(const contents *c);
/* Is it an array of one named type without gaps, by MPI_Type_contiguous and MPI_Type_dup alone? Its
 * elements then lie in memory as they are sent. */
bool contents_is_array(MPI_Datatype type);

#endif
