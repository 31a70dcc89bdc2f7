/* MPI's collective calls that compute. */
#include "mpi/front/coll/define.h"
#include "mpi/front/finding.h"
#include "mpi/front/types.h"

static __attribute__((cold)) int wrong_operation(MPI_Datatype type, MPI_Op op)
{
    const char *given = stamp_operation_name(stamp_operation(op));
    char name[MPI_MAX_OBJECT_NAME];

    if (op == MPI_OP_NULL || op == 0) {
        return fault_because(MPI_ERR_OP, "the operation is %s", op == 0 ? "0" : "MPI_OP_NULL");
    }
    if (op == MPI_REPLACE || op == MPI_NO_OP) {
        given = op == MPI_REPLACE ? "MPI_REPLACE" : "MPI_NO_OP";
    }
    return fault_because(MPI_ERR_OP, "%s cannot reduce %s", given, types_name(type, name));
}

/* Else some processes would get an error, and some none: those that have nothing to add up. */
static bool is_right(const char *call, MPI_Datatype type, MPI_Op op, MPI_Comm comm, int *code)
{
    const bool has_type = !fault_is_bad_type(type);
    const communicator *c;

    if (has_type && types_reducible(type, op)) {
        return true;
    }
    const int error = has_type ? wrong_operation(type, op) : MPI_ERR_TYPE;

    c = communicator_of(comm, call);
    *code = c == NULL ? MPI_ERR_COMM : communicator_error(c, error, call);
    return false;
}

/* With MPI_IN_PLACE the operand is in the result's buffer. */
static bool has_buffers(schedule *s, const void *in, int64_t in_count, const void *out, int64_t out_count,
                        MPI_Datatype type)
{
    return pieces_check_buffer(s, SAME(in != MPI_IN_PLACE ? in : out, in_count, type)) &&
           pieces_check_buffer(s, SAME(out, out_count, type));
}

/* With --watch mpi, this also refuses what Open MPI refuses, which tolerates a single element. */
static void check_apart(schedule *s, const void *in, const void *out, int64_t count, MPI_Datatype type)
{
    if (in == out && finding_checks_mpi() && count > 1 && in != MPI_IN_PLACE && !schedule_is_inter(s)) {
        schedule_fail(s, fault_because(MPI_ERR_BUFFER, "both buffers are the same, which needs MPI_IN_PLACE"));
    } else if (in == out) {
        pieces_check_apart(s, SAME(in, count, type), 0, SAME(out, count, type), 0);
    }
}

/* collective_declare for operands of one size. */
static schedule *declare(schedule *s, collective_call call, int64_t count, MPI_Datatype type, int *code)
{
    const pieces operand = {.type = type, .count = count};

    call.in = call.out = &operand;
    return collective_declare(s, &call, code);
}

/* The same for a result that is divided among the ranks of `c`. The groups of an intercommunicator need
 * agree only on its whole size. */
static schedule *declare_scattered(schedule *s, const communicator *c, collective_call call, const pieces *result,
                                   int *code)
{
    int64_t total = 0;

    if (c->local == NULL) {
        call.in = result;
        call.out = &(pieces){.type = result->type, .count = pieces_count(result, c->rank)};
        return collective_declare(s, &call, code);
    }
    for (int i = 0; i < c->size; i++) {
        total += pieces_count(result, i);
    }
    return declare(s, call, total, result->type, code);
}

#define OPERANDS(COUNT)         const void *in, void *out, COUNT count, MPI_Datatype type, MPI_Op op
#define REDUCE(COUNT, PLACE)    OPERANDS(COUNT), int root, MPI_Comm comm
#define ALLREDUCE(COUNT, PLACE) OPERANDS(COUNT), MPI_Comm comm

static schedule *reduce(const char *call, int *code, OPERANDS(int64_t), int root, MPI_Comm comm)
{
    schedule *s = (root == MPI_PROC_NULL || is_right(call, type, op, comm, code))
                      ? collective_begin(call, comm, count, root, code)
                      : NULL;
    const bool is_root = s != NULL && root == (schedule_is_inter(s) ? MPI_ROOT : schedule_on(s)->rank);

    if (s != NULL && has_buffers(s, in, root >= 0 ? count : 0, out, is_root ? count : 0, type)) {
        check_apart(s, in, out, root == schedule_on(s)->rank ? count : 0, type);
        collective_reduce(s, in, out, count, type, op, root);
    }
    return declare(s, (collective_call){.kind = KIND_REDUCE, .function = call, .root = root, .op = op}, count, type,
                   code);
}

COLLECTIVE(MPI_Reduce, MPI_Ireduce, MPIX_Reduce_init, REDUCE, reduce, (in, out, count, type, op, root, comm));

static schedule *allreduce(const char *call, int *code, OPERANDS(int64_t), MPI_Comm comm)
{
    schedule *s = is_right(call, type, op, comm, code) ? collective_begin(call, comm, count, 0, code) : NULL;

    if (s != NULL && has_buffers(s, in, count, out, count, type)) {
        check_apart(s, in, out, count, type);
        collective_allreduce(s, in, out, count, type, op);
    }
    return declare(s, (collective_call){.kind = KIND_ALLREDUCE, .function = call, .op = op}, count, type, code);
}

static inline __attribute__((always_inline)) int allreduce_blocking(const char *call, OPERANDS(int64_t), MPI_Comm comm)
{
    int code = MPI_ERR_COMM;
    communicator *c = communicator_of(comm, call);

    if (c == NULL || !is_right(call, type, op, comm, &code) ||
        collective_allreduce_now(call, in, out, count, type, op, c, &code)) {
        return code;
    }
    schedule *s = allreduce(call, &code, in, out, count, type, op, comm);

    return s == NULL ? code : schedule_do(s, call);
}

BOTH_COUNTS(MPI_Allreduce, ALLREDUCE, allreduce_blocking(__func__, in, out, count, type, op, comm))
COLLECTIVE_NONBLOCKING(MPI_Allreduce, MPI_Iallreduce, MPIX_Allreduce_init, ALLREDUCE, allreduce,
                       (in, out, count, type, op, comm));

static schedule *scan(const char *call, int *code, collective_kind kind, OPERANDS(int64_t), MPI_Comm comm)
{
    schedule *s = is_right(call, type, op, comm, code) ? collective_begin_within(call, comm, count, code) : NULL;

    if (s != NULL &&
        has_buffers(s, in, count, out, kind == KIND_EXSCAN && schedule_on(s)->rank == 0 ? 0 : count, type)) {
        check_apart(s, in, out, count, type);
        collective_scan(s, in, out, count, type, op, kind == KIND_EXSCAN);
    }
    return declare(s, (collective_call){.kind = kind, .function = call, .op = op}, count, type, code);
}

COLLECTIVE(MPI_Scan, MPI_Iscan, MPIX_Scan_init, ALLREDUCE, scan, (KIND_SCAN, in, out, count, type, op, comm));
COLLECTIVE(MPI_Exscan, MPI_Iexscan, MPIX_Exscan_init, ALLREDUCE, scan, (KIND_EXSCAN, in, out, count, type, op, comm));

static schedule *reduce_scatter(const char *call, int *code, const void *in, const pieces *out, MPI_Op op,
                                MPI_Comm comm)
{
    const collective_kind kind = out->varies ? KIND_REDUCE_SCATTER : KIND_REDUCE_SCATTER_BLOCK;
    schedule *s = is_right(call, out->type, op, comm, code) ? collective_begin(call, comm, out->count, 0, code) : NULL;

    if (s == NULL) {
        return NULL;
    }
    const communicator *c = schedule_on(s);

    if (out->varies && out->counts == NULL) {
        schedule_fail(s, ABI_CLASS_OF_NULL(MPI_ERR_COUNT));
        return schedule_checked(s, call, code);
    }
    if (!has_buffers(s, in, pieces_count(out, c->rank), out->buffer, pieces_count(out, c->rank), out->type)) {
        return schedule_checked(s, call, code);
    }
    collective_reduce_scatter(s, in, out, op);
    check_apart(s, in, out->buffer, pieces_count(out, c->rank), out->type);
    return declare_scattered(s, c, (collective_call){.kind = kind, .function = call, .op = op}, out, code);
}

#define REDUCE_SCATTER(COUNT, PLACE)                                                                                   \
    const void *in, void *out, const COUNT *counts, MPI_Datatype type, MPI_Op op, MPI_Comm comm
COLLECTIVE(MPI_Reduce_scatter, MPI_Ireduce_scatter, MPIX_Reduce_scatter_init, REDUCE_SCATTER, reduce_scatter,
           (in, VARIED(out, counts, (int *)NULL, type), op, comm));
COLLECTIVE(MPI_Reduce_scatter_block, MPI_Ireduce_scatter_block, MPIX_Reduce_scatter_block_init, ALLREDUCE,
           reduce_scatter, (in, SAME(out, count, type), op, comm));
