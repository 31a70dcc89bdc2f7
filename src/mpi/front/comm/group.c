/* Groups: ordered sets of processes. They are numbers of this layer and not MPI's groups, since a
 * process may be carried by another rank after a recovery. */
#include "mpi/front/comm/communicator.h"

#include <stdlib.h>

/* The object of an MPI_Group. */
typedef roster group;

static group empty = {.magic = ROSTER_MAGIC};

static group *of(MPI_Group handle)
{
    return handle == MPI_GROUP_EMPTY ? &empty : OBJECT_OF(GROUP, handle);
}

static bool is_group(MPI_Group handle)
{
    return handle != MPI_GROUP_NULL && of(handle) != NULL && of(handle)->magic == ROSTER_MAGIC;
}

roster *group_roster(MPI_Group handle)
{
    return is_group(handle) ? of(handle) : NULL;
}

static MPI_Group hand_out(group *g)
{
    if (g->size == 0) {
        roster_drop(g);
        return MPI_GROUP_EMPTY;
    }
    return HANDLE_OF(GROUP, g);
}

static int wrong(const char *call, int code)
{
    return fault_without_object(code, call);
}

/* Checks the groups of a call, which may be the same one, and the pointer for its result. */
static int check(const char *call, MPI_Group first, MPI_Group second, const void *result, int if_null)
{
    if (!is_group(first) || !is_group(second)) {
        return wrong(call, MPI_ERR_GROUP);
    }
    return result == NULL ? fault_null(if_null) : MPI_SUCCESS;
}

int MPI_Comm_group(MPI_Comm handle, MPI_Group *out)
{
    ENTER;
    const communicator *c = communicator_of(handle, "MPI_Comm_group");

    if (c == NULL) {
        return MPI_ERR_COMM;
    }
    if (out == NULL) {
        return communicator_error(c, MPI_ERR_ARG, __func__);
    }
    *out = hand_out(roster_hold(c->local != NULL ? c->local->roster : c->roster));
    return MPI_SUCCESS;
}

int MPI_Comm_remote_group(MPI_Comm handle, MPI_Group *out)
{
    ENTER;
    const communicator *c = communicator_of(handle, "MPI_Comm_remote_group");

    if (c == NULL) {
        return MPI_ERR_COMM;
    }
    if (out == NULL) {
        return communicator_error(c, MPI_ERR_ARG, __func__);
    }
    if (c->local == NULL) {
        return communicator_error(c, MPI_ERR_COMM, "MPI_Comm_remote_group");
    }
    *out = hand_out(roster_hold(c->roster));
    return MPI_SUCCESS;
}

int MPI_Group_free(MPI_Group *handle)
{
    ENTER;

    if (handle == NULL || (*handle != MPI_GROUP_NULL && !is_group(*handle))) {
        return handle == NULL ? fault_null(MPI_ERR_GROUP) : wrong(__func__, MPI_ERR_GROUP);
    }
    if (*handle != MPI_GROUP_EMPTY && *handle != MPI_GROUP_NULL) {
        roster_drop(of(*handle));
    }
    *handle = MPI_GROUP_NULL;
    return MPI_SUCCESS;
}

int MPI_Group_size(MPI_Group handle, int *size)
{
    ENTER;
    const int code = check(__func__, handle, handle, size, MPI_ERR_ARG);

    if (code != MPI_SUCCESS) {
        return code;
    }
    *size = of(handle)->size;
    return MPI_SUCCESS;
}

int MPI_Group_rank(MPI_Group handle, int *rank)
{
    ENTER;
    const int code = check(__func__, handle, handle, rank, MPI_ERR_ARG);

    if (code != MPI_SUCCESS) {
        return code;
    }
    *rank = roster_rank(of(handle), back_rank());
    return MPI_SUCCESS;
}

int MPI_Group_translate_ranks(MPI_Group from, int count, const int *ranks, MPI_Group to, int *out)
{
    ENTER;
    const int code = check(__func__, from, to, count == 0 ? &count : out, MPI_ERR_GROUP);

    if (code != MPI_SUCCESS) {
        return code;
    }
    if (count < 0 || (count > 0 && ranks == NULL)) {
        return count < 0 ? wrong(__func__, MPI_ERR_ARG) : fault_null(MPI_ERR_GROUP);
    }
    for (int i = 0; i < count; i++) {
        if (ranks[i] != MPI_PROC_NULL && (ranks[i] < 0 || ranks[i] >= of(from)->size)) {
            return wrong("MPI_Group_translate_ranks", MPI_ERR_RANK);
        }
        out[i] = ranks[i] == MPI_PROC_NULL ? MPI_PROC_NULL : roster_rank(of(to), of(from)->members[ranks[i]]);
    }
    return MPI_SUCCESS;
}

int MPI_Group_compare(MPI_Group a, MPI_Group b, int *result)
{
    ENTER;
    const group *x = of(a);
    group *y = of(b);
    const int code = check(__func__, a, b, result, MPI_ERR_ARG);

    if (code != MPI_SUCCESS) {
        return code;
    }
    *result = x->size == y->size ? MPI_IDENT : MPI_UNEQUAL;
    for (int i = 0; i < x->size && *result != MPI_UNEQUAL; i++) {
        if (roster_rank(y, x->members[i]) == MPI_UNDEFINED) {
            *result = MPI_UNEQUAL;
        } else if (x->members[i] != y->members[i]) {
            *result = MPI_SIMILAR;
        }
    }
    return MPI_SUCCESS;
}

/* ---------------------------------------------------------------- out of one */

/* The group of these ranks, which must then differ, or of all others. */
static int select_ranks(const char *call, MPI_Group from, int count, const int *ranks, bool includes, MPI_Group *out)
{
    const int code = check(call, from, from, out, MPI_ERR_GROUP);

    if (code != MPI_SUCCESS) {
        return code;
    }
    if (count < 0 || (count > 0 && ranks == NULL)) {
        return wrong(call, MPI_ERR_ARG);
    }
    const group *whole = of(from);
    bool *marked = memory_zeroed((size_t)whole->size * sizeof *marked);

    for (int i = 0; i < count; i++) {
        if (ranks[i] < 0 || ranks[i] >= whole->size || (includes && marked[ranks[i]])) {
            free(marked);
            return wrong(call, MPI_ERR_RANK);
        }
        marked[ranks[i]] = true;
    }
    group *part = roster_new(includes ? count : whole->size);

    for (int i = 0; i < (includes ? count : whole->size); i++) {
        if (includes || !marked[i]) {
            part->members[part->size++] = whole->members[includes ? ranks[i] : i];
        }
    }
    free(marked);
    *out = hand_out(part);
    return MPI_SUCCESS;
}

int MPI_Group_incl(MPI_Group from, int count, const int *ranks, MPI_Group *out)
{
    ENTER;

    return select_ranks(__func__, from, count, ranks, true, out);
}

int MPI_Group_excl(MPI_Group from, int count, const int *ranks, MPI_Group *out)
{
    ENTER;

    return select_ranks(__func__, from, count, ranks, false, out);
}

/* The same for triplets of the first rank, the last one and a stride. */
static int select_ranges(const char *call, MPI_Group from, int count, int ranges[][3], bool includes, MPI_Group *out)
{
    int code = check(call, from, from, out, MPI_ERR_GROUP);
    int total = 0;

    if (code != MPI_SUCCESS) {
        return code;
    }
    if (count < 0 || (count > 0 && ranges == NULL)) {
        return wrong(call, MPI_ERR_ARG);
    }
    const int size = of(from)->size;
    int *ranks = memory_alloc((size_t)size * sizeof *ranks);

    for (int i = 0; i < count; i++) {
        const int last = ranges[i][1];
        const int stride = ranges[i][2];

        for (int64_t rank = ranges[i][0]; stride == 0 || (stride > 0 ? rank <= last : rank >= last); rank += stride) {
            if (stride == 0 || total == size) {
                free(ranks);
                return wrong(call, MPI_ERR_RANK);
            }
            ranks[total++] = (int)rank;
        }
    }
    code = select_ranks(call, from, total, ranks, includes, out);
    free(ranks);
    return code;
}

int MPI_Group_range_incl(MPI_Group from, int count, int ranges[][3], MPI_Group *out)
{
    ENTER;

    return select_ranges(__func__, from, count, ranges, true, out);
}

int MPI_Group_range_excl(MPI_Group from, int count, int ranges[][3], MPI_Group *out)
{
    ENTER;

    return select_ranges(__func__, from, count, ranges, false, out);
}

/* ---------------------------------------------------------------- out of two */

/* Those of a that b has, or has not; then, with `rest`, those of b that a has not. */
static int combine(const char *call, MPI_Group first, MPI_Group second, MPI_Group *out, bool shared, bool own,
                   bool rest)
{
    const int code = check(call, first, second, out, MPI_ERR_GROUP);

    if (code != MPI_SUCCESS) {
        return code;
    }
    group *a = of(first);
    group *b = of(second);
    group *g = roster_new(a->size + b->size);

    for (int i = 0; i < a->size; i++) {
        if (roster_rank(b, a->members[i]) == MPI_UNDEFINED ? own : shared) {
            g->members[g->size++] = a->members[i];
        }
    }
    for (int i = 0; i < b->size && rest; i++) {
        if (roster_rank(a, b->members[i]) == MPI_UNDEFINED) {
            g->members[g->size++] = b->members[i];
        }
    }
    *out = hand_out(g);
    return MPI_SUCCESS;
}

int MPI_Group_union(MPI_Group a, MPI_Group b, MPI_Group *out)
{
    ENTER;

    return combine(__func__, a, b, out, true, true, true);
}

int MPI_Group_intersection(MPI_Group a, MPI_Group b, MPI_Group *out)
{
    ENTER;

    return combine(__func__, a, b, out, true, false, false);
}

int MPI_Group_difference(MPI_Group a, MPI_Group b, MPI_Group *out)
{
    ENTER;

    return combine(__func__, a, b, out, false, true, false);
}

/* All of them are in the communicator. */
static bool is_part(MPI_Group members, const communicator *c)
{
    const group *g = of(members);

    for (int i = 0; is_group(members) && i < g->size; i++) {
        if (roster_rank(c->roster, g->members[i]) == MPI_UNDEFINED) {
            return false;
        }
    }
    return is_group(members);
}

int MPI_Comm_create(MPI_Comm handle, MPI_Group members, MPI_Comm *out)
{
    ENTER;
    communicator *c = communicator_of(handle, "MPI_Comm_create");
    group *g = of(members);
    int rank;

    if (c == NULL) {
        return MPI_ERR_COMM;
    }
    if (out == NULL) {
        return communicator_error(c, MPI_ERR_ARG, __func__);
    }
    if (!is_part(members, c->local != NULL ? c->local : c)) {
        return communicator_error(c, MPI_ERR_GROUP, "MPI_Comm_create");
    }
    if (c->local != NULL) { /* each side knows its own part */
        rank = roster_rank(g, back_rank());
        return MPI_Comm_split(handle, rank == MPI_UNDEFINED ? MPI_UNDEFINED : 0, rank, out);
    }
    return communicator_create("MPI_Comm_create", c, roster_rank(g, back_rank()) == MPI_UNDEFINED ? 0 : g->size,
                               g->members, out);
}

int MPI_Comm_create_group(MPI_Comm handle, MPI_Group members, int tag, MPI_Comm *out)
{
    ENTER;
    const communicator *c = communicator_of(handle, "MPI_Comm_create_group");
    group *g = of(members);
    communicator *among;
    int code = MPI_SUCCESS;

    if (c == NULL) {
        return MPI_ERR_COMM;
    }
    if (out == NULL) {
        return communicator_error(c, MPI_ERR_ARG, __func__);
    }
    if (c->local != NULL || !is_part(members, c)) {
        return communicator_error(c, c->local != NULL ? MPI_ERR_COMM : MPI_ERR_GROUP, "MPI_Comm_create_group");
    }
    *out = MPI_COMM_NULL;
    if (roster_rank(g, back_rank()) != MPI_UNDEFINED) {
        among = communicator_among(c, g->size, g->members, (uint32_t)tag % AMONG_GROUP_TAGS);
        among->context = communicator_context_apart(c, (uint32_t)tag);
        code = communicator_create("MPI_Comm_create_group", among, g->size, g->members, out);
        communicator_forget(among);
    }
    return code;
}
