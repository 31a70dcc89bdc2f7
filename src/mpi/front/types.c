#include "mpi/front/types.h"

#include "foundation/os/rank/mpi_family.h"
#include "mpi/front/comm/communicator.h"
#include "mpi/front/contents.h"
#include "mpi/front/finding.h"
#include "mpi/front/layout.h"

#include <limits.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define KNOWN 256 /* a power of two; MPI has some 70 types with names */
#define PAIRS 61  /* of a type and an operation; a prime */

#define HELD_LISTS 1021 /* a prime */
#define GRAVES     256  /* freed datatypes that --watch mpi remembers */

#define LAYOUT_BYTES 256   /* fewer are not worth the layout of a datatype that may be used only once */
#define PIECE_BYTES  32768 /* of a copy between two derived datatypes */

/* A type of the program that requests use. */
typedef struct held_type {
    struct held_type *next;
    MPI_Datatype type;
    size_t users;
    unsigned frees; /* calls of MPI_Type_free that are put off until it has no users */
} held_type;

known_type types_latest;
static known_type known[KNOWN];
static held_type *held[HELD_LISTS];
static bool has_program_ops;
static struct grave {
    MPI_Datatype type;
    finding_call freed_by; /* its function is NULL if the grave is empty */
} graves[GRAVES];

static bool has_name(MPI_Datatype type)
{
    return contents_combiner(type) == MPI_COMBINER_NAMED;
}

/* The index of the type in `known`, or the free one where it belongs. */
static size_t find_known(MPI_Datatype type)
{
    size_t at = HANDLE_HASH(type) * 31 % KNOWN;

    while (known[at].type != type && known[at].type != 0) {
        at = (at + 1) % KNOWN;
    }
    return at;
}

size_t types_look_up_known(MPI_Datatype type)
{
    const size_t at = find_known(type);

    if (known[at].type == type) {
        types_latest = known[at];
    }
    return known[at].flat;
}

/* Types with names are never freed, so what is known of them stays true. */
size_t types_look_up(MPI_Datatype type)
{
    const size_t at = find_known(type);
    MPI_Aint from;
    MPI_Aint extent;
    int size;

    if (known[at].type == type) {
        types_latest = known[at];
        return known[at].flat;
    }
    if (!has_name(type)) {
        return 0;
    }
    (void)PMPI_Type_size(type, &size);
    (void)PMPI_Type_get_extent(type, &from, &extent);
    known[at] = (known_type){.type = type, .flat = from == 0 && extent == size ? (size_t)size : 0};
    return known[at].flat;
}

size_t types_size(MPI_Datatype type)
{
    size_t flat = types_flat(type);
    MPI_Count size;

    if (flat != 0) {
        return flat;
    }
    (void)PMPI_Type_size_x(type, &size);
    if (size < 0) { /* MPI_UNDEFINED */
        fault_end(MPI_ERR_TYPE, "a datatype of 2^63 bytes or more");
    }
    return (size_t)size;
}

MPI_Aint types_extent(MPI_Datatype type)
{
    MPI_Aint from;
    MPI_Aint extent = (MPI_Aint)types_flat(type);

    if (extent == 0) {
        (void)PMPI_Type_get_extent(type, &from, &extent);
    }
    return extent;
}

void *types_at(const void *buffer, ptrdiff_t index, MPI_Datatype type)
{
    return (char *)(uintptr_t)buffer + index * types_extent(type);
}

/* Such a type is not committed, or the like. Its bytes would be those of nobody. */
static void need(int code)
{
    if (code != MPI_SUCCESS) {
        fault_end(code, "a datatype");
    }
}

/* MPI packs at most INT_MAX bytes at once. */
static size_t at_once(size_t size)
{
    return size == 0 || size >= INT_MAX ? 1 : INT_MAX / size;
}

/* Open MPI calls memcpy for each block, which is several times slower for short ones. An element
 * may also be too long for MPI_Pack. NULL: a copy of so many bytes is left to MPI. */
static inline const layout *layout_for_copy(MPI_Datatype type, size_t bytes)
{
    const size_t size = types_size(type);

    bytes = bytes > 0 && bytes < size ? size : bytes; /* MPI copies only whole elements */
    return size > INT_MAX ? layout_of(type) : bytes >= LAYOUT_BYTES ? layout_for_message(type, bytes) : NULL;
}

cairn_copier *types_copier(const void *buffer, size_t bytes, MPI_Datatype type, bool packs)
{
    const layout *element = bytes > 0 ? layout_for_copy(type, bytes) : NULL;

    if (element == NULL) {
        return NULL;
    }
    const layout_elements all = {(uintptr_t)buffer, types_extent(type), element->runs, element->count};

    return layout_copier(&all, bytes, packs);
}

static bool copy_by_layout(const void *buffer, const void *packed, size_t bytes, MPI_Datatype type, bool packs)
{
    const layout *element = layout_for_copy(type, bytes);

    if (element != NULL) {
        const layout_elements all = {(uintptr_t)buffer, types_extent(type), element->runs, element->count};

        layout_copy(&all, (void *)(uintptr_t)packed, bytes, packs);
    }
    return element != NULL;
}

/* Packs or unpacks. MPICH 4.0 takes MPI_BOTTOM for a null pointer, so the elements are then
 * described from another address. */
static void convert(bool packs, void *elements, int count, MPI_Datatype type, void *packed, int bytes)
{
    static char origin;
    const bool is_shifted = elements == NULL && cairn_own_mpi_family() == CAIRN_MPI_MPICH;
    int at = 0;

    if (is_shifted) {
        need(PMPI_Type_create_hindexed(1, &count, &(MPI_Aint){-(MPI_Aint)&origin}, type, &type));
        need(PMPI_Type_commit(&type));
        elements = &origin;
        count = 1;
    }
    need(packs ? PMPI_Pack(elements, count, type, packed, bytes, &at, MPI_COMM_SELF)
               : PMPI_Unpack(packed, bytes, &at, elements, count, type, MPI_COMM_SELF));
    if (is_shifted) {
        need(PMPI_Type_free(&type));
    }
}

void types_pack_into(const void *buffer, size_t count, MPI_Datatype type, void *packed)
{
    const size_t size = types_size(type);
    const size_t most = at_once(size);

    if (types_flat(type) != 0 && count > 0) {
        memcpy(packed, buffer, size * count);
        return;
    }
    if (copy_by_layout(buffer, packed, size * count, type, true)) {
        return;
    }
    for (size_t i = 0; i < count && size > 0; i += most) {
        int elements = (int)(count - i < most ? count - i : most);

        convert(true, types_at(buffer, (ptrdiff_t)i, type), elements, type, (char *)packed + i * size,
                elements * (int)size);
    }
}

void *types_pack(const void *buffer, size_t count, MPI_Datatype type, size_t *bytes)
{
    void *packed;

    *bytes = types_size(type) * count;
    packed = memory_alloc(*bytes);
    types_pack_into(buffer, count, type, packed);
    return packed;
}

/* Only its first bytes came: the others stay as they are. */
static void unpack_begun(const char *data, size_t bytes, void *element, MPI_Datatype type)
{
    size_t size;
    char *whole = types_pack(element, 1, type, &size);

    memcpy(whole, data, bytes);
    convert(false, element, 1, type, whole, (int)size);
    free(whole);
}

void types_unpack(const void *data, size_t bytes, void *buffer, size_t count, MPI_Datatype type)
{
    const size_t size = types_size(type);
    const size_t most = at_once(size);
    const size_t whole = size == 0 ? 0 : bytes / size;
    const char *from = data;

    if (copy_by_layout(buffer, data, bytes < size * count ? bytes : size * count, type, false)) {
        return;
    }
    for (size_t i = 0; i < whole && i < count; i += most) {
        int elements = (int)(whole - i < most ? whole - i : most);
        int length = elements * (int)size;

        convert(false, types_at(buffer, (ptrdiff_t)i, type), elements, type, (char *)from + i * size, length);
    }
    if (whole < count && size != 0 && bytes % size != 0) {
        unpack_begun(from + whole * size, bytes % size, types_at(buffer, (ptrdiff_t)whole, type), type);
    }
}

/* false: only MPI can copy one of the two datatypes. */
static bool copy_in_pieces(const void *from, MPI_Datatype from_type, void *to, MPI_Datatype to_type, size_t bytes)
{
    cairn_copier *source = types_copier(from, bytes, from_type, true);
    cairn_copier *target = source != NULL ? types_copier(to, bytes, to_type, false) : NULL;
    const bool is_possible = target != NULL;
    char *piece = memory_alloc(PIECE_BYTES);

    for (size_t at = 0; is_possible && at < bytes; at += PIECE_BYTES) {
        source->copy(source, piece, PIECE_BYTES);
        target->copy(target, piece, PIECE_BYTES);
    }
    free(piece);
    free(target);
    free(source);
    return is_possible;
}

int types_copy(const void *from, size_t from_count, MPI_Datatype from_type, void *to, size_t to_count,
               MPI_Datatype to_type)
{
    const size_t flat = types_flat(from_type);
    const size_t room = types_size(to_type) * to_count;
    size_t bytes = types_size(from_type) * from_count;
    const int code = bytes > room ? MPI_ERR_TRUNCATE : MPI_SUCCESS;
    void *packed = NULL;

    if ((from == to && from_type == to_type) || bytes == 0 || room == 0) {
        return code;
    }
    if (flat == 0) {
        if (bytes > PIECE_BYTES && copy_in_pieces(from, from_type, to, to_type, bytes < room ? bytes : room)) {
            return code;
        }
        packed = types_pack(from, from_count, from_type, &bytes);
        from = packed;
    }
    bytes = bytes < room ? bytes : room;
    if (types_flat(to_type) != 0) {
        memmove(to, from, bytes);
    } else {
        types_unpack(from, bytes, to, to_count, to_type);
    }
    free(packed);
    return code;
}

/* Elements may begin before and end behind their extent. */
void *types_room(size_t count, MPI_Datatype type)
{
    MPI_Aint from;
    MPI_Aint length;

    if (types_flat(type) != 0) {
        return memory_alloc(types_flat(type) * count);
    }
    (void)PMPI_Type_get_true_extent(type, &from, &length);
    length += (MPI_Aint)(count > 0 ? count - 1 : 0) * types_extent(type);
    return (char *)memory_alloc((size_t)length) - from;
}

void types_free(void *room, MPI_Datatype type)
{
    MPI_Aint from = 0;
    MPI_Aint length;

    if (room != NULL) {
        if (types_flat(type) == 0) {
            (void)PMPI_Type_get_true_extent(type, &from, &length);
        }
        free((char *)room + from);
    }
}

/* Where the type is in its list, or the end of that. */
static held_type **find_held(MPI_Datatype type)
{
    held_type **at = &held[HANDLE_HASH(type) % HELD_LISTS];

    while (*at != NULL && (*at)->type != type) {
        at = &(*at)->next;
    }
    return at;
}

/* A duplicate would not do. An operation of the program knows a type by its handle, and the
 * callbacks of its attributes would be called. */
MPI_Datatype types_hold(MPI_Datatype type)
{
    if (types_flat(type) == 0 && !has_name(type)) {
        held_type **at = find_held(type);

        if (*at == NULL) {
            *at = memory_alloc(sizeof **at);
            **at = (held_type){.type = type};
        }
        (*at)->users++;
    }
    return type;
}

void types_drop(MPI_Datatype type)
{
    held_type **at = types_flat(type) == 0 ? find_held(type) : NULL;
    held_type *one = at == NULL ? NULL : *at;

    if (one != NULL && --one->users == 0) {
        *at = one->next;
        for (; one->frees > 0; one->frees--) {
            (void)PMPI_Type_free(&(MPI_Datatype){type});
        }
        free(one);
    }
}

const char *types_name(MPI_Datatype type, char name[MPI_MAX_OBJECT_NAME])
{
    int length = 0;

    if (PMPI_Type_get_name(type, name, &length) != MPI_SUCCESS || length == 0) {
        (void)snprintf(name, MPI_MAX_OBJECT_NAME, "elements of a derived datatype");
    }
    return name;
}

const finding_call *types_freed_by(MPI_Datatype type)
{
    for (const struct grave *at = graves; at < graves + GRAVES && at->freed_by.function != NULL; at++) {
        if (at->type == type) {
            return &at->freed_by;
        }
    }
    return NULL;
}

/* The program may have a copy of the handle. If MPI gives that to the next datatype, the old one is
 * certainly gone. The new one then keeps the handle from others, and is refused in any transfer,
 * since it is not committed. */
static int free_and_bury(MPI_Datatype *type)
{
    static size_t buried;
    MPI_Datatype former = *type;
    MPI_Datatype next = MPI_DATATYPE_NULL;

    if (types_freed_by(former) != NULL) {
        (void)fault_is_bad_type(former); /* for its explanation */
        return fault_without_object(MPI_ERR_TYPE, "MPI_Type_free");
    }
    const int code = PMPI_Type_free(type);

    if (code != MPI_SUCCESS || PMPI_Type_contiguous(2, MPI_BYTE, &next) != MPI_SUCCESS) {
        return code;
    }
    if (next != former) {
        return PMPI_Type_free(&next);
    }
    struct grave *const grave = &graves[buried++ % GRAVES];

    if (grave->freed_by.function != NULL) {
        (void)PMPI_Type_free(&grave->type);
    }
    *grave = (struct grave){next, finding_this_call("MPI_Type_free")};
    return MPI_SUCCESS;
}

int MPI_Type_free(MPI_Datatype *type)
{
    ENTER;
    held_type *one = type == NULL ? NULL : *find_held(*type);

    if (one == NULL) {
        return type != NULL && finding_checks_mpi() ? free_and_bury(type) : PMPI_Type_free(type);
    }
    one->frees++;
    *type = MPI_DATATYPE_NULL;
    return MPI_SUCCESS;
}

bool types_reduce_steps_out(MPI_Op op)
{
    return threads_many && !types_is_predefined_op(op);
}

static int reduce_locally(const void *in, void *inout, int count, MPI_Datatype type, MPI_Op op)
{
    if (!types_reduce_steps_out(op)) {
        return PMPI_Reduce_local(in, inout, count, type, op);
    }
    STEP_OUT;

    return PMPI_Reduce_local(in, inout, count, type, op);
}

int types_reduce(const void *in, void *inout, size_t count, MPI_Datatype type, MPI_Op op)
{
    int code = MPI_SUCCESS;

    for (size_t i = 0; i < count && code == MPI_SUCCESS; i += INT_MAX) {
        code = reduce_locally(types_at(in, (ptrdiff_t)i, type), types_at(inout, (ptrdiff_t)i, type),
                              (int)(count - i < INT_MAX ? count - i : INT_MAX), type, op);
    }
    return code;
}

bool types_is_predefined_op(MPI_Op op)
{
    return (unsigned)PMPI_Op_c2f(op) <= (unsigned)PMPI_Op_c2f(MPI_NO_OP); /* the last one */
}

/* MPI looks at both even if there is nothing to reduce. It asks the error handler of MPI_COMM_WORLD
 * then, or since version 5 that of MPI_COMM_SELF; the program's communicator may have another one. */
bool types_reducible(MPI_Datatype type, MPI_Op op)
{
    static struct {
        MPI_Datatype type;
        MPI_Op op;
    } right[PAIRS]; /* types and operations that are freed leave no wrong pair behind */
    const size_t at = (HANDLE_HASH(type) * 31 + HANDLE_HASH(op)) % PAIRS;
    const MPI_Comm asked[] = {MPI_COMM_WORLD, MPI_COMM_SELF};
    MPI_Errhandler handlers[2];
    int code;

    if (right[at].type == type && right[at].op == op) {
        return true;
    }
    for (int i = 0; i < 2; i++) {
        (void)PMPI_Comm_get_errhandler(asked[i], &handlers[i]);
        (void)PMPI_Comm_set_errhandler(asked[i], MPI_ERRORS_RETURN);
    }
    /* MPICH checks a predefined operation only if it has an element. */
    const bool is_of_program = !types_is_predefined_op(op);
    const bool has_element = !is_of_program && type != MPI_DATATYPE_NULL && has_name(type);

    code = PMPI_Reduce_local((long double[4]){0}, (long double[4]){0}, has_element, type, op);
    for (int i = 0; i < 2; i++) {
        (void)PMPI_Comm_set_errhandler(asked[i], handlers[i]);
        (void)PMPI_Errhandler_free(&handlers[i]);
    }
    if (code == MPI_SUCCESS) {
        right[at].type = type;
        right[at].op = op;
        has_program_ops = has_program_ops || is_of_program;
    }
    return code == MPI_SUCCESS;
}

bool types_have_program_ops(void)
{
    return has_program_ops;
}

bool types_commutes(MPI_Op op)
{
    int commutes;

    (void)PMPI_Op_commutative(op, &commutes);
    return commutes != 0;
}

/* Shorter integers are left out, since an MPI may add them with vector instructions that saturate. */
bool types_is_exact(MPI_Datatype type, MPI_Op op)
{
    const MPI_Datatype integers[] = {
        MPI_INT,     MPI_UNSIGNED, MPI_LONG,    MPI_UNSIGNED_LONG, MPI_LONG_LONG_INT, MPI_UNSIGNED_LONG_LONG,
        MPI_INT32_T, MPI_UINT32_T, MPI_INT64_T, MPI_UINT64_T,      MPI_AINT,          MPI_OFFSET,
        MPI_COUNT,   MPI_INTEGER};

    for (size_t i = 0; i < CAIRN_COUNT_OF(integers); i++) {
        if (type == integers[i]) {
            return op == MPI_SUM || op == MPI_BAND || op == MPI_BOR || op == MPI_BXOR;
        }
    }
    return false;
}
