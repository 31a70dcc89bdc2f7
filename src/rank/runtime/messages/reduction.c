/* Reductions, whose results are those of combining the operands in rank order. */
#include "rank/runtime/messages/collective.h"

#include <math.h>

#define OPERAND_BYTES 1024 /* longer operands of a floating-point sum take the chain */

typedef struct reduction {
    const void *in;
    size_t bytes;
    cairn_type type;
    cairn_op op;
} reduction;

#define FOLD(type, is_skipped)                                                                                         \
    for (size_t i = 0; i < bytes / sizeof(type); i++) {                                                                \
        const type a = ((const type *)out)[i];                                                                         \
        const type b = ((const type *)in)[i];                                                                          \
                                                                                                                       \
        if (r->op == CAIRN_SUM) {                                                                                      \
            ((type *)out)[i] = (type)(a + b);                                                                          \
        } else if ((r->op == CAIRN_MIN ? b < a : b > a) || (is_skipped)) {                                             \
            ((type *)out)[i] = b;                                                                                      \
        }                                                                                                              \
    }

/* out = out op in. Signed integers are added as unsigned ones, since they wrap. In rank order a minimum
 * or maximum skips every NaN but rank 0's, so a subtree without that rank skips all. */
static void fold(const reduction *r, void *out, const void *in, size_t bytes, bool has_rank_0)
{
    switch (r->type) {
    case CAIRN_U8:
        FOLD(uint8_t, false);
        break;
    case CAIRN_I32:
        if (r->op != CAIRN_SUM) {
            FOLD(int32_t, false);
            break;
        }
        __attribute__((fallthrough));
    case CAIRN_U32:
        FOLD(uint32_t, false);
        break;
    case CAIRN_I64:
        if (r->op != CAIRN_SUM) {
            FOLD(int64_t, false);
            break;
        }
        __attribute__((fallthrough));
    case CAIRN_U64:
        FOLD(uint64_t, false);
        break;
    case CAIRN_F32:
        FOLD(float, !has_rank_0 && isnan(a));
        break;
    case CAIRN_F64:
        FOLD(double, !has_rank_0 && isnan(a));
        break;
    }
}

/* Only this has a result that depends on where the brackets are. */
static bool is_rounded(const reduction *r)
{
    return r->op == CAIRN_SUM && (r->type == CAIRN_F32 || r->type == CAIRN_F64);
}

/* A subtree sends up its result, or all its operands if only rank 0 may combine them. `sum` has space
 * for these. */
static cairn_status reduce_up(cairn_process *p, const family *f, const reduction *r, char *sum)
{
    const bool is_deferred = is_rounded(r) && p->self != 0;
    const size_t most = f->count > 0 && is_rounded(r) ? f->children[0].end - f->children[0].begin : 1;
    char *arrived = malloc((is_deferred ? 0 : most * r->bytes) + 1);
    cairn_status status = arrived != NULL ? CAIRN_OK : no_memory(p, most * r->bytes, "cairn_reduce");

    copy(sum, r->in, r->bytes);
    for (uint32_t i = 0; i < f->count && arrived != NULL && status == CAIRN_OK; i++) {
        const spanning_range child = f->children[i];
        const size_t operands = is_rounded(r) ? child.end - child.begin : 1;
        char *into = is_deferred ? sum + (child.begin - p->self) * r->bytes : arrived;

        status = receive(p, child.begin, TAG_REDUCE, into, operands * r->bytes, "cairn_reduce");
        for (size_t k = 0; k < operands && !is_deferred && status == CAIRN_OK; k++) {
            fold(r, sum, arrived + k * r->bytes, r->bytes, p->self == 0);
        }
    }
    free(arrived);
    if (status == CAIRN_OK && p->self != 0) {
        status = send(p, f->parent, TAG_REDUCE, sum, (is_deferred ? f->end - p->self : 1) * r->bytes);
    }
    return status;
}

/* Segments flow from rank 0 to the last rank, and each rank adds its operand. */
static cairn_status reduce_along_chain(cairn_process *p, const reduction *r, char *sum)
{
    cairn_status status = CAIRN_OK;

    for (size_t at = 0; at < r->bytes && status == CAIRN_OK; at += SEGMENT_BYTES) {
        const bool has_more = r->bytes - at > SEGMENT_BYTES;
        const size_t bytes = has_more ? SEGMENT_BYTES : r->bytes - at;
        const uint32_t tag = TAG_REDUCE | (has_more ? TAG_MORE : 0);
        const char *own = (const char *)r->in + at;

        if (p->self > 0 && (status = receive(p, p->self - 1, tag, sum + at, bytes, "cairn_reduce")) == CAIRN_OK) {
            fold(r, sum + at, own, bytes, true);
        }
        if (status == CAIRN_OK && p->self + 1 < p->count) {
            status = send(p, p->self + 1, tag, p->self > 0 ? sum + at : own, bytes);
        }
    }
    return status;
}

/* Leaves the result with rank *holder, and there in *sum, which the caller frees. */
static cairn_status reduce(cairn_process *p, const reduction *r, uint32_t *holder, char **sum)
{
    const family f = family_of(p);
    const bool is_chain = is_rounded(r) && r->bytes > OPERAND_BYTES && !is_star(p);
    const size_t bytes = (is_rounded(r) && !is_chain && p->self != 0 ? f.end - p->self : 1) * r->bytes;

    *holder = is_chain ? p->count - 1 : 0;
    if (!is_chain && f.count == 0 && p->self != 0) {
        return send(p, f.parent, TAG_REDUCE, r->in, r->bytes);
    }
    *sum = malloc(bytes + 1);
    if (*sum == NULL) {
        return no_memory(p, bytes, "cairn_reduce");
    }
    return is_chain ? reduce_along_chain(p, r, *sum) : reduce_up(p, &f, r, *sum);
}

static cairn_status reduce_directly(cairn_process *p, uint32_t root, const reduction *r, void *out)
{
    if (p->self != root) {
        return send(p, root, TAG_DIRECT_REDUCE, r->in, r->bytes);
    }
    char *sum = malloc(2 * r->bytes + 1);
    cairn_status status = CAIRN_OK;

    if (sum == NULL) {
        return no_memory(p, 2 * r->bytes, "cairn_reduce");
    }
    for (uint32_t i = 0; i < p->count && status == CAIRN_OK; i++) {
        char *operand = i == 0 ? sum : sum + r->bytes;

        if (i == p->self) {
            copy(operand, r->in, r->bytes);
        } else {
            status = receive(p, i, TAG_DIRECT_REDUCE, operand, r->bytes, "cairn_reduce");
        }
        if (i > 0 && status == CAIRN_OK) {
            fold(r, sum, operand, r->bytes, true);
        }
    }
    copy(out, sum, status == CAIRN_OK ? r->bytes : 0);
    free(sum);
    cairn_registers_clean();
    return status;
}

/* The result goes to `root`; with SPANNING_NONE, to all. */
static cairn_status reduce_for(cairn_process *p, uint32_t root, const reduction *r, void *out)
{
    if (cairn_type_bytes(r->type) == 0 || (unsigned)r->op > CAIRN_MAX || (r->bytes > 0 && r->in == NULL)) {
        cairn_enter(p);
        return cairn_say(p, CAIRN_E_INVALID, "cairn_reduce: unknown type or op, or no data");
    }
    if (p->has_direct_collectives && root != SPANNING_NONE) {
        return reduce_directly(p, root, r, out);
    }
    uint32_t holder = 0;
    char *sum = NULL;
    cairn_status status = reduce(p, r, &holder, &sum);
    const bool is_for_holder = root == holder || root == SPANNING_NONE;
    const bool has_result = status == CAIRN_OK && sum != NULL && p->self == holder;

    if (has_result && is_for_holder) {
        copy(out, sum, r->bytes);
    } else if (has_result) {
        status = send(p, root, TAG_REDUCE, sum, r->bytes);
    } else if (status == CAIRN_OK && p->self == root) {
        status = receive(p, holder, TAG_REDUCE, out, r->bytes, "cairn_reduce");
    }
    free(sum);
    cairn_registers_clean();
    return status == CAIRN_OK && root == SPANNING_NONE ? cairn_broadcast(p, holder, out, r->bytes) : status;
}

cairn_status cairn_reduce(cairn_process *p, uint32_t root, const void *in, void *out, size_t count, cairn_type type,
                          cairn_op op)
{
    if (root >= p->count) {
        return wrong_root(p, root, "cairn_reduce");
    }
    return reduce_for(p, root, &(reduction){in, count * cairn_type_bytes(type), type, op}, out);
}

cairn_status cairn_allreduce(cairn_process *p, const void *in, void *out, size_t count, cairn_type type, cairn_op op)
{
    return reduce_for(p, SPANNING_NONE, &(reduction){in, count * cairn_type_bytes(type), type, op}, out);
}
