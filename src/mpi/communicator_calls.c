/* What a program asks of a communicator, and what MPI itself keeps of it: attributes, names and
 * error handlers. */
#include "mpi/collective.h"
#include "mpi/communicator.h"

#include <stdlib.h>
#include <string.h>

int MPI_Comm_rank(MPI_Comm handle, int *rank)
{
    ENTER;
    const communicator *c = communicator_of(handle, "MPI_Comm_rank");

    if (c == NULL) {
        return MPI_ERR_COMM;
    }
    *rank = c->rank;
    return MPI_SUCCESS;
}

int MPI_Comm_size(MPI_Comm handle, int *size)
{
    ENTER;
    const communicator *c = communicator_of(handle, "MPI_Comm_size");

    if (c == NULL) {
        return MPI_ERR_COMM;
    }
    *size = c->size;
    return MPI_SUCCESS;
}

/* Whoever asks wants to know whether MPI_Comm_spawn has begun it. A spare that came later was begun
 * so, but that is Cairn's affair. */
int MPI_Comm_get_parent(MPI_Comm *parent)
{
    ENTER;

    *parent = MPI_COMM_NULL;
    return MPI_SUCCESS;
}

/* Two lists of processes. */
static int compare(const communicator *x, const communicator *y)
{
    if (x->peers != y->peers) {
        return MPI_UNEQUAL;
    }
    if (memcmp(x->members, y->members, (size_t)x->peers * sizeof *x->members) == 0) {
        return MPI_CONGRUENT;
    }
    for (int i = 0; i < x->peers; i++) {
        if (y->ranks[x->members[i]] == MPI_UNDEFINED) {
            return MPI_UNEQUAL;
        }
    }
    return MPI_SIMILAR;
}

int MPI_Comm_compare(MPI_Comm a, MPI_Comm b, int *result)
{
    ENTER;
    const communicator *x = communicator_of(a, "MPI_Comm_compare");
    const communicator *y = communicator_of(b, "MPI_Comm_compare");

    if (x == NULL || y == NULL) {
        return MPI_ERR_COMM;
    }
    *result = x == y ? MPI_IDENT : (x->local == NULL) != (y->local == NULL) ? MPI_UNEQUAL : compare(x, y);
    if (x != y && x->local != NULL && y->local != NULL) {
        const int local = compare(x->local, y->local);

        *result = *result == MPI_UNEQUAL || local == MPI_CONGRUENT ? *result : local;
    }
    return MPI_SUCCESS;
}

/* Processes of one host, which is all that MPI itself has a type for. */
int MPI_Comm_split_type(MPI_Comm handle, int type, int key, MPI_Info info, MPI_Comm *out)
{
    ENTER;

    enum { NAME_INTS = MPI_MAX_PROCESSOR_NAME / sizeof(int) + 1 };
    communicator *c = communicator_within(handle, "MPI_Comm_split_type");
    int mine[NAME_INTS] = {0};
    int color = 0;
    int length;
    int *names;

    (void)info;
    if (c == NULL) {
        return MPI_ERR_COMM;
    }
    if (type != MPI_COMM_TYPE_SHARED && type != MPI_UNDEFINED) {
        return communicator_error(c, MPI_ERR_ARG, "MPI_Comm_split_type");
    }
    names = back_memory((size_t)c->size * sizeof mine);
    (void)PMPI_Get_processor_name((char *)mine, &length);
    collective_tell(c, mine, NAME_INTS, names);
    while (memcmp(names + (ptrdiff_t)color * NAME_INTS, mine, sizeof mine) != 0) {
        color++; /* the first process of this host */
    }
    free(names);
    return MPI_Comm_split(handle, type == MPI_UNDEFINED ? MPI_UNDEFINED : color, key, out);
}

/* All that MPI wants of it is done by then: sends need no receive to be complete. */
int MPI_Comm_disconnect(MPI_Comm *handle)
{
    ENTER;
    const int code = MPI_Barrier(*handle);

    return code == MPI_SUCCESS ? MPI_Comm_free(handle) : code;
}

/* ---------------------------------------------------------------- hints */

int MPI_Comm_set_info(MPI_Comm handle, MPI_Info info)
{
    ENTER;
    const communicator *c = communicator_of(handle, "MPI_Comm_set_info");

    return c == NULL ? MPI_ERR_COMM : PMPI_Comm_set_info(c->own, info);
}

int MPI_Comm_get_info(MPI_Comm handle, MPI_Info *info)
{
    ENTER;
    const communicator *c = communicator_of(handle, "MPI_Comm_get_info");

    return c == NULL ? MPI_ERR_COMM : PMPI_Comm_get_info(c->own, info);
}

int MPI_Comm_dup_with_info(MPI_Comm handle, MPI_Info info, MPI_Comm *out)
{
    ENTER;
    const int code = MPI_Comm_dup(handle, out);

    return code == MPI_SUCCESS && info != MPI_INFO_NULL ? MPI_Comm_set_info(*out, info) : code;
}

int MPI_Comm_idup_with_info(MPI_Comm handle, MPI_Info info, MPI_Comm *out, MPI_Request *done);
int MPI_Comm_idup_with_info(MPI_Comm handle, MPI_Info info, MPI_Comm *out, MPI_Request *done)
{
    ENTER;
    const int code = MPI_Comm_idup(handle, out, done);

    return code == MPI_SUCCESS && info != MPI_INFO_NULL ? MPI_Comm_set_info(*out, info) : code;
}

/* ---------------------------------------------------------------- attributes of MPI_COMM_SELF */

/* Libraries clean up in their callbacks, and may communicate there (MPI 3.1, 8.7.1). MPI would call
 * them when the job is left, so their keys are noted here, the newest first. */
typedef struct self_key {
    struct self_key *older;
    int key;
} self_key;

static self_key *self_keys;

static void forget_key(int key)
{
    self_key **at = &self_keys;
    self_key *found;

    while (*at != NULL && (*at)->key != key) {
        at = &(*at)->older;
    }
    found = *at;
    if (found != NULL) {
        *at = found->older;
        free(found);
    }
}

static void note_key(int key)
{
    self_key *newest = back_memory(sizeof *newest);

    forget_key(key);
    *newest = (self_key){.older = self_keys, .key = key};
    self_keys = newest;
}

void communicator_delete_attributes_of_self(void)
{
    while (self_keys != NULL) {
        const int key = self_keys->key;

        forget_key(key);
        (void)PMPI_Comm_delete_attr(MPI_COMM_SELF, key);
    }
}

/* ---------------------------------------------------------------- what MPI itself keeps */

int MPI_Comm_set_attr(MPI_Comm handle, int key, void *value)
{
    ENTER;
    const communicator *c = communicator_of(handle, "MPI_Comm_set_attr");
    const int code = c == NULL ? MPI_ERR_COMM : PMPI_Comm_set_attr(c->own, key, value);

    if (code == MPI_SUCCESS && handle == MPI_COMM_SELF) {
        note_key(key);
    }
    return code;
}

int MPI_Comm_get_attr(MPI_Comm handle, int key, void *value, int *flag)
{
    ENTER;
    const bool is_mpis = key == MPI_TAG_UB || key == MPI_HOST || key == MPI_IO || key == MPI_WTIME_IS_GLOBAL ||
                         key == MPI_UNIVERSE_SIZE || key == MPI_APPNUM || key == MPI_LASTUSEDCODE;
    const communicator *c = communicator_of(handle, "MPI_Comm_get_attr");

    return c == NULL ? MPI_ERR_COMM : PMPI_Comm_get_attr(is_mpis ? MPI_COMM_WORLD : c->own, key, value, flag);
}

int MPI_Comm_delete_attr(MPI_Comm handle, int key)
{
    ENTER;
    const communicator *c = communicator_of(handle, "MPI_Comm_delete_attr");
    const int code = c == NULL ? MPI_ERR_COMM : PMPI_Comm_delete_attr(c->own, key);

    if (code == MPI_SUCCESS && handle == MPI_COMM_SELF) {
        forget_key(key);
    }
    return code;
}

int MPI_Attr_put(MPI_Comm handle, int key, void *value)
{
    ENTER;

    return MPI_Comm_set_attr(handle, key, value);
}

int MPI_Attr_get(MPI_Comm handle, int key, void *value, int *flag)
{
    ENTER;

    return MPI_Comm_get_attr(handle, key, value, flag);
}

int MPI_Attr_delete(MPI_Comm handle, int key)
{
    ENTER;

    return MPI_Comm_delete_attr(handle, key);
}

int MPI_Comm_set_name(MPI_Comm handle, const char *name)
{
    ENTER;
    const communicator *c = communicator_of(handle, "MPI_Comm_set_name");

    return c == NULL ? MPI_ERR_COMM : PMPI_Comm_set_name(c->own, name);
}

int MPI_Comm_get_name(MPI_Comm handle, char *name, int *length)
{
    ENTER;
    const communicator *c = communicator_of(handle, "MPI_Comm_get_name");

    return c == NULL ? MPI_ERR_COMM : PMPI_Comm_get_name(c->own, name, length);
}

int MPI_Comm_set_errhandler(MPI_Comm handle, MPI_Errhandler handler)
{
    ENTER;
    const communicator *c = communicator_of(handle, "MPI_Comm_set_errhandler");

    if (c != NULL && handle == MPI_COMM_WORLD) { /* for calls without a communicator, which are MPI's own */
        (void)PMPI_Comm_set_errhandler(MPI_COMM_WORLD, fault_handler(handler));
    }
    return c == NULL ? MPI_ERR_COMM
                     : PMPI_Comm_set_errhandler(c->own, handle == MPI_COMM_SELF ? fault_handler(handler) : handler);
}

int MPI_Comm_get_errhandler(MPI_Comm handle, MPI_Errhandler *handler)
{
    ENTER;
    const communicator *c = communicator_of(handle, "MPI_Comm_get_errhandler");

    if (c == NULL) {
        return MPI_ERR_COMM;
    }
    (void)PMPI_Comm_get_errhandler(c->own, handler);
    fault_show(c->own, handler);
    return MPI_SUCCESS;
}

int MPI_Comm_call_errhandler(MPI_Comm handle, int code)
{
    ENTER;
    const communicator *c = communicator_of(handle, "MPI_Comm_call_errhandler");

    return c == NULL                                                         ? MPI_ERR_COMM
           : communicator_error(c, code, "MPI_Comm_call_errhandler") == code ? MPI_SUCCESS
                                                                             : MPI_ERR_OTHER;
}

/* Names of MPI-1, instead of which mpi.h has messages. */
#undef MPI_Errhandler_set
#undef MPI_Errhandler_get
__attribute__((visibility("default"))) int MPI_Errhandler_set(MPI_Comm handle, MPI_Errhandler handler);
int MPI_Errhandler_set(MPI_Comm handle, MPI_Errhandler handler)
{
    ENTER;

    return MPI_Comm_set_errhandler(handle, handler);
}

__attribute__((visibility("default"))) int MPI_Errhandler_get(MPI_Comm handle, MPI_Errhandler *handler);
int MPI_Errhandler_get(MPI_Comm handle, MPI_Errhandler *handler)
{
    ENTER;

    return MPI_Comm_get_errhandler(handle, handler);
}
