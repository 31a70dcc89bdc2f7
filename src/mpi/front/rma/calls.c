/* Reading and changing the memory of another rank: the origin's side. */
#include "mpi/front/claims.h"
#include "mpi/front/large.h"
#include "mpi/front/rma/window.h"
#include "mpi/front/types.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* An origin is at most so far ahead of a target, which bounds the memory of both. */
#define UNFLUSHED_BYTES ((size_t)4 << 20)
#define ORDER_BYTES     256 /* what the bookkeeping of one order counts for */
/* A call of more than UNFLUSHED_BYTES is cut into pieces of about this size. */
#define PIECE_BYTES ((size_t)1 << 20)
/* Pieces of an accumulation are multiples of this; see operands_cut in coll/operands.h. */
#define VECTOR_BYTES 2048

typedef struct span {
    const void *buffer;
    int64_t count;
    MPI_Datatype type;
} span;

/* The target's memory, as a call names it. */
typedef struct target {
    MPI_Win handle;
    int rank;
    MPI_Aint displacement;
    int64_t count;
    MPI_Datatype type;
} target;

typedef struct call {
    const char *name;
    const span *data;   /* NULL: nothing is sent */
    const span *result; /* NULL: nothing comes back */
    target to;
    MPI_Op op;
    const void *expected; /* of MPI_Compare_and_swap; else NULL */
    bool is_copy;         /* MPI_Put or MPI_Get, which need not be atomic */
    int64_t shift;        /* of a piece: bytes from the displacement to its first element */
} call;

static size_t bytes_of(int64_t count, MPI_Datatype type)
{
    return (size_t)count * types_size(type);
}

/* ---------------------------------------------------------------- checks */

static inline __attribute__((always_inline)) bool is_like_target(const span *origin, const target *to)
{
    return origin == NULL || (origin->type == to->type && origin->count == to->count);
}

/* The commonest call copies elements of one predefined type, and needs neither further checks nor a
 * layout. Returns its bytes, or 0 for any other call. */
static inline __attribute__((always_inline)) size_t simple_bytes(const call *c)
{
    const bool is_simple = c->is_copy && is_like_target(c->data, &c->to) && is_like_target(c->result, &c->to) &&
                           c->to.count > 0 && c->to.type != 0 && c->to.type != MPI_DATATYPE_NULL;

    return is_simple ? (size_t)c->to.count * types_known_flat(c->to.type) : 0;
}

static int check_span(int64_t count, MPI_Datatype type)
{
    if (count < 0) {
        return fault_count(count);
    }
    return type == 0 || fault_is_bad_type(type) ? MPI_ERR_TYPE : MPI_SUCCESS;
}

static MPI_Datatype unit_of(MPI_Datatype type)
{
    return types_flat(type) != 0 ? type : layout_of(type)->unit;
}

/* For a call with data that does not just replace. An empty datatype suits any operation. */
static int check_operation(const call *c)
{
    if (c->op == MPI_OP_NULL || c->op == MPI_NO_OP || !types_is_predefined_op(c->op)) {
        return MPI_ERR_OP;
    }
    if (bytes_of(c->data->count, c->data->type) == 0) {
        return MPI_SUCCESS;
    }
    MPI_Datatype unit = unit_of(c->to.type);

    if (unit == MPI_DATATYPE_NULL || (ABI_COMPARES_ACCUMULATED_TYPES && unit_of(c->data->type) != unit)) {
        return MPI_ERR_ARG;
    }
    return types_reducible(unit, c->op) ? MPI_SUCCESS : MPI_ERR_OP;
}

static int check_arguments(const call *c)
{
    int code = c->data != NULL ? check_span(c->data->count, c->data->type) : MPI_SUCCESS;

    if (code == MPI_SUCCESS && c->result != NULL) {
        code = check_span(c->result->count, c->result->type);
    }
    code = code == MPI_SUCCESS ? check_span(c->to.count, c->to.type) : code;
    return code == MPI_SUCCESS && c->data != NULL && c->op != MPI_REPLACE ? check_operation(c) : code;
}

static inline __attribute__((always_inline)) int check_target(const window *w, const call *c)
{
    const int rank = c->to.rank;

    if (rank < 0 || rank >= w->all->size) {
        return fault_rank(MPI_ERR_RANK, rank, w->all);
    }
    if (c->to.displacement < 0 && w->flavor != MPI_WIN_FLAVOR_DYNAMIC) {
        return fault_because(MPI_ERR_DISP, "the displacement is %td", (ptrdiff_t)c->to.displacement);
    }
    if (!w->epochs.fenced && w->peers[rank].lock == LOCK_NONE && !w->peers[rank].started && window_checks_epochs(w)) {
        return fault_because(MPI_ERR_RMA_SYNC, "no fence, lock or start has begun an epoch for rank %d", rank);
    }
    return MPI_SUCCESS;
}

static bool lacks_buffer(const span *origin)
{
    return origin != NULL && LACKS_BUFFER(origin->buffer, origin->count, origin->type);
}

static int check_types(const call *c, size_t bytes)
{
    if (bytes > 0 && (lacks_buffer(c->data) || lacks_buffer(c->result))) {
        return fault_because(MPI_ERR_BUFFER, "the buffer for %zu bytes is a null pointer", bytes);
    }
    if (c->expected != NULL && (types_flat(c->to.type) == 0 || !abi_can_swap(c->to.type))) {
        return MPI_ERR_TYPE;
    }
    const size_t sent = c->data != NULL ? bytes_of(c->data->count, c->data->type) : 0;
    const size_t room = c->result != NULL ? bytes_of(c->result->count, c->result->type) : bytes;

    if (sent > bytes || bytes > room) {
        return fault_because(MPI_ERR_TRUNCATE, "the origin has %zu bytes, and the target %zu",
                             sent > bytes ? sent : room, bytes);
    }
    return MPI_SUCCESS;
}

/* `first` and `end` count bytes from the displacement. */
static inline __attribute__((always_inline)) bool is_within(const window *w, const target *to, int64_t first,
                                                            int64_t end)
{
    const window_memory *memory = &w->memories[to->rank];
    int64_t offset;

    if (w->flavor == MPI_WIN_FLAVOR_DYNAMIC) {
        return true;
    }
    return !__builtin_mul_overflow(to->displacement, memory->unit, &offset) && offset >= -first &&
           offset <= memory->size - end;
}

/* ---------------------------------------------------------------- the path of all calls */

static order *make_order(const window *w, const call *c, const layout *element)
{
    const size_t data_bytes = c->data == NULL ? 0 : bytes_of(c->data->count, c->data->type);
    const size_t bytes = c->expected != NULL ? 2 * data_bytes : data_bytes;
    order *o = memory_alloc(sizeof *o + element->count * sizeof(layout_run) + bytes);
    layout_run *runs = (layout_run *)(void *)(o + 1);
    char *data = (char *)(runs + element->count);

    *o = (order){.kind = c->expected != NULL ? ORDER_SWAP : ORDER_ACCESS,
                 .unit = PMPI_Type_c2f(element->unit),
                 .op = PMPI_Op_c2f(c->op),
                 .offset = (c->to.displacement * w->memories[c->to.rank].unit) + c->shift,
                 .elements = (uint32_t)c->to.count,
                 .extent = types_extent(c->to.type),
                 .runs = (uint32_t)element->count,
                 .bytes = bytes};
    memcpy(runs, element->runs, element->count * sizeof *runs);
    if (o->runs == 1 && runs->count == 1 && runs->length == o->extent) { /* the elements adjoin */
        runs->length *= c->to.count;
        o->elements = 1;
    } else if (c->to.count > UINT32_MAX) {
        back_refuse(
            "%s: one element of the origin covers 2^32 or more of the target's with gaps: use a shorter datatype",
            c->name);
    }
    if (c->expected != NULL) {
        memcpy(data, c->expected, data_bytes);
        data += data_bytes;
    }
    if (data_bytes > 0) {
        types_pack_into(c->data->buffer, (size_t)c->data->count, c->data->type, data);
    }
    return o;
}

/* false: the call takes the general path, which also reports its errors. */
static inline __attribute__((always_inline)) bool copy_directly(window *w, const call *c, size_t bytes)
{
    const int rank = c->to.rank;

    if (((c->result != NULL ? c->result : c->data)->buffer == NULL && finding_refuses_null_buffers()) ||
        check_target(w, c) != MPI_SUCCESS || !is_within(w, &c->to, 0, (int64_t)bytes) ||
        !direct_begin(w, rank, false)) {
        return false;
    }
    char *memory = w->peers[rank].base + (c->to.displacement * w->memories[rank].unit);

    if (c->result != NULL) {
        memmove((void *)(uintptr_t)c->result->buffer, memory, bytes);
        __atomic_thread_fence(__ATOMIC_ACQUIRE); /* programs use the result without a flush */
    } else {
        memmove(memory, c->data->buffer, bytes);
    }
    direct_end(NULL);
    return true;
}

/* The whole of a simple MPI_Put or MPI_Get on one host. Inlined, it needs no `call` in memory. */
static inline __attribute__((always_inline)) bool is_done_at_once(const call *c)
{
    window *w = window_if_usable(c->to.handle);
    const size_t bytes = w != NULL ? simple_bytes(c) : 0;

    return bytes > 0 && copy_directly(w, c, bytes);
}

/* After direct_begin. Frees the order. */
static void access_directly(window *w, const call *c, order *o)
{
    const window_peer *peer = &w->peers[c->to.rank];
    const span *result = c->result;
    size_t bytes;
    char *old = window_apply(peer->base, o, result != NULL, &bytes);

    direct_end(c->is_copy ? NULL : peer->head);
    if (result != NULL) {
        __atomic_thread_fence(__ATOMIC_ACQUIRE); /* as in copy_directly */
        types_unpack(old, bytes, (void *)(uintptr_t)result->buffer, (size_t)result->count, result->type);
    }
    free(old);
    free(o);
}

/* `later`: NULL, or where the program gets a request if a result is to come. */
static void access_whole(window *w, const call *c, const layout *element, MPI_Request *later)
{
    window_peer *peer = &w->peers[c->to.rank];
    order *o = make_order(w, c, element);
    request *reply = NULL;

    if (direct_begin(w, c->to.rank, !c->is_copy)) {
        access_directly(w, c, o);
        return;
    }
    if (peer->unflushed > UNFLUSHED_BYTES) {
        window_flush(w, c->to.rank);
    }
    if (c->result != NULL) {
        reply = window_reply_into(w, c->to.rank, c->result->buffer, c->result->count, c->result->type);
        if (later != NULL) {
            *later = request_handle(reply);
        }
    }
    peer->unflushed += ORDER_BYTES + element->count * sizeof *element->runs + bytes_of(c->to.count, c->to.type);
    window_send(w, c->to.rank, o, reply, later == NULL);
}

/* The least multiple of `bytes` that is whole elements of a type; SIZE_MAX if there is none. */
static size_t in_whole_elements(size_t bytes, MPI_Datatype type)
{
    const size_t size = types_size(type);
    size_t divisor = bytes;
    size_t multiple;

    for (size_t other = size; other != 0;) {
        const size_t rest = divisor % other;

        divisor = other;
        other = rest;
    }
    return size == 0 || __builtin_mul_overflow(bytes / divisor, size, &multiple) ? SIZE_MAX : multiple;
}

/* A piece ends between two elements of each of the call's datatypes. */
static size_t piece_bytes(const call *c)
{
    size_t least = in_whole_elements(c->is_copy ? 1 : VECTOR_BYTES, c->to.type);

    least = c->data != NULL ? in_whole_elements(least, c->data->type) : least;
    least = c->result != NULL ? in_whole_elements(least, c->result->type) : least;
    return least < PIECE_BYTES ? PIECE_BYTES / least * least : least;
}

/* Removes the first `bytes` from a span, and returns them. */
static span take_first(span *rest, size_t bytes)
{
    const span first = {rest->buffer, (int64_t)(bytes / types_size(rest->type)), rest->type};

    rest->buffer = types_at(rest->buffer, first.count, rest->type);
    rest->count -= first.count;
    return first;
}

/* Both ends copy an order and its reply, so a long call becomes several. The target carries them
 * out in sequence, and MPI promises atomicity only for each element of a predefined type. */
static void access_in_pieces(window *w, const call *c, const layout *element, MPI_Request *later)
{
    const size_t each = piece_bytes(c);
    size_t left = c->data != NULL ? bytes_of(c->data->count, c->data->type) : bytes_of(c->to.count, c->to.type);
    span data = c->data != NULL ? *c->data : (span){0};
    span result = c->result != NULL ? *c->result : (span){0};
    call rest = *c;

    rest.data = c->data != NULL ? &data : NULL;
    rest.result = c->result != NULL ? &result : NULL;
    for (; left > each; left -= each) {
        const span first_data = c->data != NULL ? take_first(&data, each) : data;
        const span first_result = c->result != NULL ? take_first(&result, each) : result;
        call piece = rest;

        piece.data = c->data != NULL ? &first_data : NULL;
        piece.result = c->result != NULL ? &first_result : NULL;
        piece.to.count = (int64_t)(each / types_size(c->to.type));
        access_whole(w, &piece, element, NULL);
        rest.to.count -= piece.to.count;
        rest.shift += piece.to.count * (int64_t)types_extent(c->to.type);
    }
    if (later != NULL && c->result != NULL) { /* the request stands for the last reply alone */
        window_await(w, c->to.rank);
    }
    access_whole(w, &rest, element, later);
}

static int access_target(window *w, const call *c, size_t bytes, MPI_Request *later)
{
    const int64_t flat = (int64_t)types_flat(c->to.type);
    layout_run whole = {.length = flat, .count = 1};
    const layout plain = {.runs = &whole, .count = 1, .end = flat, .unit = c->to.type};
    const layout *element = flat != 0 ? &plain : layout_of(c->to.type);
    const int64_t to_last = (c->to.count - 1) * (int64_t)types_extent(c->to.type);

    if (!is_within(w, &c->to, element->first + (to_last < 0 ? to_last : 0),
                   element->end + (to_last > 0 ? to_last : 0))) {
        const window_memory *memory = &w->memories[c->to.rank];

        return fault_because(MPI_ERR_RMA_RANGE,
                             "%zu bytes at displacement %td, in units of %" PRId64 ", leave the %" PRId64
                             " bytes of rank %d",
                             bytes, (ptrdiff_t)c->to.displacement, memory->unit, memory->size, c->to.rank);
    }
    if (bytes > UNFLUSHED_BYTES) {
        access_in_pieces(w, c, element, later);
    } else {
        access_whole(w, c, element, later);
    }
    return MPI_SUCCESS;
}

/* With --watch mpi. A read waits for its result, so that any later change is the program's. */
static __attribute__((noinline)) void claim_origin(window *w, const call *c)
{
    const span *origin = c->result != NULL ? c->result : c->data;
    const bool is_final = claims_have_room();

    if (c->result != NULL && is_final) {
        window_await(w, c->to.rank);
    }
    claims_begin((claim){.owner = w,
                         .peer = c->to.rank,
                         .call = finding_this_call(c->name),
                         .buffer = origin->buffer,
                         .count = bytes_of(c->to.count, c->to.type) > 0 ? (size_t)origin->count : 0,
                         .type = origin->type,
                         .writes = c->result != NULL,
                         .is_final = is_final});
}

/* `later`: NULL, or where the program gets its request. */
static int perform(const call *c, MPI_Request *later)
{
    window *w = window_of(c->to.handle, c->name);
    MPI_Request handle = MPI_REQUEST_NULL;

    if (w == NULL) {
        return MPI_ERR_WIN;
    }
    const size_t simple = simple_bytes(c);
    int code = simple > 0 ? MPI_SUCCESS : check_arguments(c);

    if (code == MPI_SUCCESS && c->to.rank != MPI_PROC_NULL && !(simple > 0 && copy_directly(w, c, simple))) {
        const size_t bytes = bytes_of(c->to.count, c->to.type);

        code = check_target(w, c);
        code = code == MPI_SUCCESS ? check_types(c, bytes) : code;
        if (code == MPI_SUCCESS && bytes > 0) {
            code = access_target(w, c, bytes, later != NULL ? &handle : NULL);
        }
    }
    if (code != MPI_SUCCESS) {
        return window_error(w, code, c->name);
    }
    if (finding_checks_mpi() && later == NULL && c->to.rank != MPI_PROC_NULL && (c->is_copy || c->result == NULL)) {
        claim_origin(w, c);
    }
    if (later != NULL && handle == MPI_REQUEST_NULL) { /* the data is copied, and nothing is to come */
        request *complete = window_reply_into(w, MPI_PROC_NULL, NULL, 0, MPI_BYTE);

        request_start(complete);
        handle = request_handle(complete);
    }
    if (later != NULL) {
        *later = handle;
    }
    return MPI_SUCCESS;
}

/* Open MPI has the result at once where ranks share memory, and some programs use it without a
 * flush. They do so after atomic operations, and OpenCoarrays does after MPI_Get under MPI_Win_lock.
 * Those calls wait for their result; all other reads overlap. */
static int perform_and_wait(const call *c, bool is_atomic)
{
    const int code = perform(c, NULL);
    const int rank = c->to.rank;
    window *w = code == MPI_SUCCESS && rank != MPI_PROC_NULL ? window_of(c->to.handle, c->name) : NULL;

    if (w != NULL && w->peers[rank].first != NULL &&
        (is_atomic ||
         (w->peers[rank].lock != LOCK_NONE && !w->epochs.locked_all && w->flavor == MPI_WIN_FLAVOR_ALLOCATE &&
          w->memories[rank].host == w->memories[w->all->rank].host))) {
        window_await(w, rank);
    }
    return code;
}

/* ---------------------------------------------------------------- calls */

/* With MPI_NO_OP the arguments of the origin's data are ignored, and may be invalid. */
static call fetching(const char *name, const span *data, const span *result, target to, MPI_Op op)
{
    return (call){.name = name, .data = op == MPI_NO_OP ? NULL : data, .result = result, .to = to, .op = op};
}

static int get_accumulate(const char *name, const span *data, const span *result, target to, MPI_Op op,
                          MPI_Request *later)
{
    const call c = fetching(name, data, result, to, op);

    return perform(&c, later);
}

#define OF_DATA(COUNT)   const void *buffer, COUNT count, MPI_Datatype type
#define OF_RESULT(COUNT) void *result_buffer, COUNT result_count, MPI_Datatype result_type
#define OF_TARGET(COUNT) int rank, MPI_Aint displacement, COUNT target_count, MPI_Datatype target_type
#define DATA             (&(span){buffer, count, type})
#define RESULT           (&(span){result_buffer, result_count, result_type})
#define TARGET           ((target){handle, rank, displacement, target_count, target_type})

#define PUT(COUNT, PLACE)  OF_DATA(COUNT), OF_TARGET(COUNT), MPI_Win handle
#define RPUT(COUNT, PLACE) PUT(COUNT, PLACE), MPI_Request *later
#define PUT_CALL           (&(call){.name = __func__, .data = DATA, .to = TARGET, .op = MPI_REPLACE, .is_copy = true})
BOTH_COUNTS(MPI_Put, PUT, is_done_at_once(PUT_CALL) ? MPI_SUCCESS : perform(PUT_CALL, NULL))
BOTH_COUNTS(MPI_Rput, RPUT, later == NULL ? window_null(handle) : perform(PUT_CALL, later))

#define GET(COUNT, PLACE)  OF_RESULT(COUNT), OF_TARGET(COUNT), MPI_Win handle
#define RGET(COUNT, PLACE) GET(COUNT, PLACE), MPI_Request *later
#define GET_CALL           (&(call){.name = __func__, .result = RESULT, .to = TARGET, .op = MPI_NO_OP, .is_copy = true})
BOTH_COUNTS(MPI_Get, GET, is_done_at_once(GET_CALL) ? MPI_SUCCESS : perform_and_wait(GET_CALL, false))
BOTH_COUNTS(MPI_Rget, RGET, later == NULL ? window_null(handle) : perform(GET_CALL, later))

#define ACCUMULATE(COUNT, PLACE)  OF_DATA(COUNT), OF_TARGET(COUNT), MPI_Op op, MPI_Win handle
#define RACCUMULATE(COUNT, PLACE) ACCUMULATE(COUNT, PLACE), MPI_Request *later
#define ACCUMULATE_CALL           (&(call){.name = __func__, .data = DATA, .to = TARGET, .op = op})
BOTH_COUNTS(MPI_Accumulate, ACCUMULATE, perform(ACCUMULATE_CALL, NULL))
BOTH_COUNTS(MPI_Raccumulate, RACCUMULATE, later == NULL ? window_null(handle) : perform(ACCUMULATE_CALL, later))

#define GET_ACCUMULATE(COUNT, PLACE)  OF_DATA(COUNT), OF_RESULT(COUNT), OF_TARGET(COUNT), MPI_Op op, MPI_Win handle
#define RGET_ACCUMULATE(COUNT, PLACE) GET_ACCUMULATE(COUNT, PLACE), MPI_Request *later
BOTH_COUNTS(MPI_Get_accumulate, GET_ACCUMULATE, get_accumulate(__func__, DATA, RESULT, TARGET, op, NULL))
BOTH_COUNTS(MPI_Rget_accumulate, RGET_ACCUMULATE,
            later == NULL ? window_null(handle) : get_accumulate(__func__, DATA, RESULT, TARGET, op, later))

int MPI_Fetch_and_op(const void *buffer, void *result_buffer, MPI_Datatype type, int rank, MPI_Aint displacement,
                     MPI_Op op, MPI_Win handle)
{
    ENTER;
    const span data = {buffer, 1, type};
    const span result = {result_buffer, 1, type};
    const call c = fetching(__func__, &data, &result, (target){handle, rank, displacement, 1, type}, op);

    if (rank != MPI_PROC_NULL && (result_buffer == NULL || (buffer == NULL && op != MPI_NO_OP))) {
        return window_null(handle);
    }
    return perform_and_wait(&c, true);
}

int MPI_Compare_and_swap(const void *buffer, const void *expected, void *result_buffer, MPI_Datatype type, int rank,
                         MPI_Aint displacement, MPI_Win handle)
{
    ENTER;
    const span data = {buffer, 1, type};
    const span result = {result_buffer, 1, type};
    call c = fetching(__func__, &data, &result, (target){handle, rank, displacement, 1, type}, MPI_REPLACE);

    if (rank != MPI_PROC_NULL && (buffer == NULL || expected == NULL || result_buffer == NULL)) {
        return window_null(handle);
    }
    c.expected = expected;
    return perform_and_wait(&c, true);
}
