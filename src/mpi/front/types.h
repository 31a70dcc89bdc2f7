/* Datatypes and operations are MPI's own, and no other file asks MPI about them. */
#ifndef CAIRN_MPI_TYPES_H
#define CAIRN_MPI_TYPES_H

#include "foundation/base/copier.h"

#include <mpi.h>
#include <stdbool.h>
#include <stddef.h>

typedef struct known_type {
    MPI_Datatype type;
    size_t flat;
} known_type;
extern known_type types_latest; /* the predefined one that was looked up last */
size_t types_look_up(MPI_Datatype type);

/* Bytes of an element that lies in memory as it is sent; 0: it must be packed. */
static inline size_t types_flat(MPI_Datatype type)
{
    return type == types_latest.type ? types_latest.flat : types_look_up(type);
}
/* The same for a handle that has not been checked. MPI is not asked, since it would report a wrong
 * one to the wrong error handler. So the result is 0 until types_flat has seen the type. */
size_t types_look_up_known(MPI_Datatype type);
static inline size_t types_known_flat(MPI_Datatype type)
{
    return type == types_latest.type ? types_latest.flat : types_look_up_known(type);
}
/* Bytes of an element when it is sent. */
size_t types_size(MPI_Datatype type);
/* From one element to the next, in memory. */
MPI_Aint types_extent(MPI_Datatype type);
/* Where element `index` of a buffer lies. */
void *types_at(const void *buffer, ptrdiff_t index, MPI_Datatype type);

/* `count` elements as they are sent, in memory that the caller frees; *bytes says how many. */
void *types_pack(const void *buffer, size_t count, MPI_Datatype type, size_t *bytes);
/* The same into the caller's memory, which holds count * types_size(type) bytes. */
void types_pack_into(const void *buffer, size_t count, MPI_Datatype type, void *packed);
/* The other way; bytes are at most those of count elements, and may end within one. */
void types_unpack(const void *data, size_t bytes, void *buffer, size_t count, MPI_Datatype type);
/* Packs or unpacks the first `bytes` of a buffer in pieces. The copier is from malloc, and outlasts the
 * datatype. NULL: there are no bytes, or only MPI can copy them. */
cairn_copier *types_copier(const void *buffer, size_t bytes, MPI_Datatype type, bool packs);
/* MPI_ERR_TRUNCATE: there was no room for all. */
int types_copy(const void *from, size_t from_count, MPI_Datatype from_type, void *to, size_t to_count,
               MPI_Datatype to_type);

/* A buffer for `count` elements; use it as types_room says, and free it with types_free. */
void *types_room(size_t count, MPI_Datatype type);
void types_free(void *room, MPI_Datatype type);

/* The program may free a type while a request uses it. It lives as long as it is held. */
MPI_Datatype types_hold(MPI_Datatype type);
void types_drop(MPI_Datatype type);

/* For reports: writes the name of a valid datatype, or a description, and returns `name`. */
const char *types_name(MPI_Datatype type, char name[MPI_MAX_OBJECT_NAME]);
/* The call that has freed this handle, or NULL. Only --watch mpi knows any. */
const struct finding_call *types_freed_by(MPI_Datatype type);

/* inout = in op inout, element by element. An error code of MPI, if the operation is not for them. */
int types_reduce(const void *in, void *inout, size_t count, MPI_Datatype type, MPI_Op op);
/* Whether that lets other threads call MPI meanwhile, so that no handler of a message may call it. */
bool types_reduce_steps_out(MPI_Op op);
/* Is the operation for such elements? */
bool types_reducible(MPI_Datatype type, MPI_Op op);
/* Has types_reducible seen an operation that the program has created? */
bool types_have_program_ops(void);
bool types_is_predefined_op(MPI_Op op);
/* Its result must not depend on the order: rounding aside, a built-in one's does not. */
bool types_commutes(MPI_Op op);
/* Is the result known to have the same bits in every order of combination? */
bool types_is_exact(MPI_Datatype type, MPI_Op op);

#endif
