/* Datatypes, as the rest of the local half uses them.
 *
 * The packed bytes of consecutive elements form a stream, and a `position` counts bytes of that
 * stream. An `offset` counts bytes from the origin of the first element, and may be negative. A
 * range of the stream may span any number of elements, and begin or end within one. */
#ifndef CAIRN_MPI_LOCAL_DATATYPE_H
#define CAIRN_MPI_LOCAL_DATATYPE_H

#include "mpi/local/local.h"

#include <stdbool.h>
#include <stdint.h>

/* The public head of a datatype. It is constant after construction, but for the last two fields. */
typedef struct datatype {
    MPI_Datatype handle;
    int64_t size;
    int64_t lb, extent;
    int64_t true_lb, true_extent;
    int64_t external_size; /* of one element in external32 */
    bool is_dense;         /* the stream is one piece of memory, from true_lb on */
    _Atomic bool is_committed;
    struct attribute *attributes; /* NULL at first; see the two functions at the end */
} datatype;

/* Returns NULL for MPI_DATATYPE_NULL, and for a handle that is freed or garbage. */
datatype *datatype_of(MPI_Datatype handle);

/* A reference keeps a datatype and its handle valid after MPI_Type_free. */
void datatype_hold(datatype *type);
void datatype_release(datatype *type);

/* Holds the datatype for the program, which frees the result unless it is predefined. */
MPI_Datatype datatype_share(datatype *type);

/* Calls `visit` for the contiguous pieces of a range in the order of the stream, until it returns
 * false. Adjacent pieces are joined. Returns whether all calls returned true. */
typedef bool datatype_visitor(void *context, int64_t offset, int64_t length);
bool datatype_walk(const datatype *type, int64_t position, int64_t bytes, datatype_visitor *visit, void *context);

/* The offset of one byte of the stream. The type's size must not be 0. */
int64_t datatype_offset_at(const datatype *type, int64_t position);

/* These copy a range between the elements at `buffer` and the first `bytes` of `packed`. */
void datatype_pack(const datatype *type, const void *buffer, int64_t position, int64_t bytes, void *packed);
void datatype_unpack(const datatype *type, void *buffer, int64_t position, int64_t bytes, const void *packed);

/* These convert `count` whole elements to and from count * external_size bytes of external32. */
void datatype_pack_external(const datatype *type, const void *buffer, int64_t count, void *packed);
void datatype_unpack_external(const datatype *type, void *buffer, int64_t count, const void *packed);

/* The layout that an etype or filetype has in an external32 file: predefined types have their
 * external sizes and no alignment, and offsets in bytes stay. The caller releases the result, which
 * is NULL without memory. */
datatype *datatype_in_external32(datatype *type);

/* Defined with the attributes, and called only for a datatype whose `attributes` is not NULL: by
 * MPI_Type_dup, and when the last reference goes, while the handle is still valid. They return the
 * code of a callback that failed, and call no error handler. */
int datatype_copy_attributes(datatype *from, datatype *to);
int datatype_delete_attributes(datatype *type);

#endif
