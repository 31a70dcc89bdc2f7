/* MPI_Pack, MPI_Unpack and MPI_Pack_size, with their forms for external32 and for large counts. */
#include "mpi/local/datatype/datatype.h"

#include <limits.h>
#include <string.h>

typedef enum direction { PACK, UNPACK } direction;

/* The elements of a call, and either its communicator or its data representation. */
typedef struct elements {
    MPI_Count count;
    MPI_Datatype handle;
    MPI_Comm comm;
    bool is_external;
    const char *representation;
} elements;

#define NATIVE   (&(elements){count, type, comm, false, NULL})
#define EXTERNAL (&(elements){count, type, MPI_COMM_NULL, true, representation})

static int report(const elements *e, int code, const char *call)
{
    if (code == MPI_SUCCESS) {
        return code;
    }
    return e->comm == MPI_COMM_NULL ? local_error(code, call) : local_error_on(e->comm, code, call);
}

static inline int measure(const elements *e, const datatype *type, int64_t *bytes)
{
    if (!e->is_external && e->comm == MPI_COMM_NULL) {
        return MPI_ERR_COMM;
    }
    if (e->count < 0 || type == NULL) {
        return e->count < 0 ? MPI_ERR_COUNT : MPI_ERR_TYPE;
    }
    if (e->is_external && (e->representation == NULL || strcmp(e->representation, "external32") != 0)) {
        return e->representation == NULL ? MPI_ERR_ARG : MPI_ERR_UNSUPPORTED_DATAREP;
    }
    return __builtin_mul_overflow(e->count, e->is_external ? type->external_size : type->size, bytes) ? MPI_ERR_COUNT
                                                                                                      : MPI_SUCCESS;
}

/* Copies between the elements at `buffer` and `packed`, and advances `position`. */
static inline int transfer(direction way, const elements *e, const void *buffer, const void *packed, int64_t capacity,
                           int64_t *position)
{
    const datatype *type = datatype_of(e->handle);
    int64_t bytes = 0;
    const int code = measure(e, type, &bytes);

    if (code != MPI_SUCCESS || !type->is_committed) {
        return code != MPI_SUCCESS ? code : MPI_ERR_TYPE;
    }
    if (capacity < 0 || *position < 0) {
        return MPI_ERR_ARG;
    }
    if (bytes == 0) {
        return MPI_SUCCESS;
    }
    if (packed == NULL || (buffer == MPI_BOTTOM && type->true_lb == 0)) {
        return MPI_ERR_ARG;
    }
    if (bytes > capacity - *position) {
        return MPI_ERR_TRUNCATE;
    }
    char *stream = (char *)packed + *position;

    if (e->is_external && way == PACK) {
        datatype_pack_external(type, buffer, e->count, stream);
    } else if (e->is_external) {
        datatype_unpack_external(type, (void *)buffer, e->count, stream);
    } else if (way == PACK) {
        datatype_pack(type, buffer, 0, bytes, stream);
    } else {
        datatype_unpack(type, (void *)buffer, 0, bytes, stream);
    }
    *position += bytes;
    return MPI_SUCCESS;
}

/* The body of a function that packs or unpacks. A missing position fails as a negative one does. */
#define TRANSFER(way, e)                                                                                               \
    {                                                                                                                  \
        int64_t at = position == NULL ? -1 : *position;                                                                \
        const int code = transfer(way, e, buffer, packed, capacity, &at);                                              \
                                                                                                                       \
        if (position != NULL) {                                                                                        \
            *position = (__typeof__(*position))at;                                                                     \
        }                                                                                                              \
        return report(e, code, LOCAL_CALL);                                                                            \
    }

#define SIZE(e, max)                                                                                                   \
    {                                                                                                                  \
        int64_t bytes = 0;                                                                                             \
        const int code = measure(e, datatype_of(type), &bytes);                                                        \
                                                                                                                       \
        if (code != MPI_SUCCESS || size == NULL) {                                                                     \
            return report(e, code != MPI_SUCCESS ? code : MPI_ERR_ARG, LOCAL_CALL);                                    \
        }                                                                                                              \
        *size = (__typeof__(*size))(bytes > (max) ? MPI_UNDEFINED : bytes);                                            \
        return MPI_SUCCESS;                                                                                            \
    }

/* clang-format off */
LOCAL(Pack, const void *buffer, int count, MPI_Datatype type, void *packed, int capacity, int *position, MPI_Comm comm)
    TRANSFER(PACK, NATIVE)
LOCAL(Pack_c, const void *buffer, MPI_Count count, MPI_Datatype type, void *packed, MPI_Count capacity,
      MPI_Count *position, MPI_Comm comm)
    TRANSFER(PACK, NATIVE)
LOCAL(Pack_external, const char *representation, const void *buffer, int count, MPI_Datatype type, void *packed,
      MPI_Aint capacity, MPI_Aint *position)
    TRANSFER(PACK, EXTERNAL)
LOCAL(Pack_external_c, const char *representation, const void *buffer, MPI_Count count, MPI_Datatype type,
      void *packed, MPI_Count capacity, MPI_Count *position)
    TRANSFER(PACK, EXTERNAL)

LOCAL(Unpack, const void *packed, int capacity, int *position, void *buffer, int count, MPI_Datatype type,
      MPI_Comm comm)
    TRANSFER(UNPACK, NATIVE)
LOCAL(Unpack_c, const void *packed, MPI_Count capacity, MPI_Count *position, void *buffer, MPI_Count count,
      MPI_Datatype type, MPI_Comm comm)
    TRANSFER(UNPACK, NATIVE)
LOCAL(Unpack_external, const char *representation, const void *packed, MPI_Aint capacity, MPI_Aint *position,
      void *buffer, int count, MPI_Datatype type)
    TRANSFER(UNPACK, EXTERNAL)
LOCAL(Unpack_external_c, const char *representation, const void *packed, MPI_Count capacity, MPI_Count *position,
      void *buffer, MPI_Count count, MPI_Datatype type)
    TRANSFER(UNPACK, EXTERNAL)

LOCAL(Pack_size, int count, MPI_Datatype type, MPI_Comm comm, int *size)
    SIZE(NATIVE, INT_MAX)
LOCAL(Pack_size_c, MPI_Count count, MPI_Datatype type, MPI_Comm comm, MPI_Count *size)
    SIZE(NATIVE, INT64_MAX)
LOCAL(Pack_external_size, const char *representation, int count, MPI_Datatype type, MPI_Aint *size)
    SIZE(EXTERNAL, INT64_MAX)
LOCAL(Pack_external_size_c, const char *representation, MPI_Count count, MPI_Datatype type, MPI_Count *size)
    SIZE(EXTERNAL, INT64_MAX)
/* clang-format on */
