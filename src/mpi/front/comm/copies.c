/* Communicators that are made out of others: duplicates and parts. */
#include "mpi/front/coll/collective.h"
#include "mpi/front/coll/schedule.h"
#include "mpi/front/comm/attribute.h"
#include "mpi/front/comm/communicator.h"
#include "mpi/front/comm/topology.h"

#include <stdlib.h>

/* Who is asked together: all processes of a communicator, on both sides if it has two. */
typedef struct everybody {
    communicator *all;
    int first, last;             /* of this side, and the one behind */
    int other_first, other_last; /* the same of the other one */
} everybody;

static everybody ask(communicator *c)
{
    everybody e = {.all = c, .last = c->size};

    if (c->local != NULL) {
        e.all = inter_both(c, &e.first);
        e.last = e.first + c->size;
        e.other_first = e.first == 0 ? c->size : 0;
        e.other_last = e.other_first + c->peers;
    }
    return e;
}

static void asked(const communicator *c, const everybody *e)
{
    if (e->all != c) {
        communicator_forget(e->all);
    }
}

/* ---------------------------------------------------------------- duplicates */

/* A copy callback has failed: the duplicate is freed, with the attributes that it has got. */
static int discard(const char *call, const communicator *original, int code, MPI_Comm *duplicate)
{
    (void)attribute_delete_all((attribute_owner){communicator_of(*duplicate, call), MPI_WIN_NULL}, true);
    (void)MPI_Comm_free(duplicate);
    return communicator_error(original, code, call);
}

/* The duplicate has its context before the first callback runs, which may make communicators. */
int MPI_Comm_dup(MPI_Comm handle, MPI_Comm *out)
{
    ENTER;
    const char *call = "MPI_Comm_dup";
    communicator *c = communicator_of(handle, call);
    communicator *made;
    int code;

    if (c == NULL) {
        return MPI_ERR_COMM;
    }
    if (out == NULL) {
        return communicator_error(c, MPI_ERR_ARG, __func__);
    }
    if (c->local == NULL) {
        code = communicator_create(call, c, c->size, c->members, out);
    } else {
        const everybody e = ask(c);

        code = communicator_create_inter(call, e.all, c, &(side){c->size, c->local->members},
                                         &(side){c->peers, c->members}, out);
        asked(c, &e);
    }
    if (code != MPI_SUCCESS) {
        return code;
    }
    made = communicator_of(*out, call);
    topology_copy(c, made);
    code = attribute_copy_all(c, made);
    return code == MPI_SUCCESS ? code : discard(call, c, code, out);
}

int MPI_Comm_idup(MPI_Comm handle, MPI_Comm *out, MPI_Request *done)
{
    ENTER;
    communicator *c = communicator_of(handle, "MPI_Comm_idup");
    communicator *made;
    schedule *s;
    int code;

    if (c == NULL) {
        return MPI_ERR_COMM;
    }
    if (out == NULL || done == NULL) {
        return communicator_error(c, MPI_ERR_ARG, __func__);
    }
    s = schedule_new(c);
    made = communicator_numbered_later(c, s);
    topology_copy(c, made);
    *out = made->own;
    (void)schedule_begin(s, done);
    code = attribute_copy_all(c, made);
    if (code != MPI_SUCCESS) {
        (void)MPI_Wait(done, MPI_STATUS_IGNORE); /* the schedule writes into the duplicate */
        return discard("MPI_Comm_idup", c, code, out);
    }
    return MPI_SUCCESS;
}

/* ---------------------------------------------------------------- parts */

/* A member of a new communicator, for sorting. */
typedef struct place {
    int key, rank;
} place;

static int by_key(const void *a, const void *b)
{
    const place *x = a;
    const place *y = b;

    return x->key != y->key ? (x->key > y->key) - (x->key < y->key) : (x->rank > y->rank) - (x->rank < y->rank);
}

/* Of the ranks from first to last those with this color, in the order of their keys. told: color and
 * key of each. The caller drops the roster. */
static roster *choose(const communicator *all, int first, int last, const int *told, int color)
{
    const size_t most = (size_t)(last - first);
    place *places = memory_alloc(most * sizeof *places);
    roster *chosen;
    int size = 0;

    for (int i = first; i < last && color != MPI_UNDEFINED; i++) {
        if (told[2 * i] == color) {
            places[size++] = (place){.key = told[2 * i + 1], .rank = i};
        }
    }
    qsort(places, (size_t)size, sizeof *places, by_key);
    chosen = roster_new(size);
    for (int i = 0; i < size; i++) {
        chosen->members[chosen->size++] = all->members[places[i].rank];
    }
    free(places);
    return chosen;
}

int MPI_Comm_split(MPI_Comm handle, int color, int key, MPI_Comm *out)
{
    ENTER;
    communicator *c = communicator_of(handle, "MPI_Comm_split");
    const int mine[2] = {color, key};
    everybody e;
    roster *own;
    roster *other;
    int *told;
    int code;

    if (c == NULL) {
        return MPI_ERR_COMM;
    }
    if (out == NULL) {
        return communicator_error(c, MPI_ERR_ARG, __func__);
    }
    if (color < 0 && color != MPI_UNDEFINED) {
        return communicator_error(c, MPI_ERR_ARG, "MPI_Comm_split");
    }
    e = ask(c);
    told = memory_alloc(2 * (size_t)e.all->size * sizeof *told);
    collective_tell(e.all, mine, 2, told);
    own = choose(e.all, e.first, e.last, told, color);
    if (c->local == NULL) {
        code = communicator_create("MPI_Comm_split", c, own->size, own->members, out);
    } else {
        other = choose(e.all, e.other_first, e.other_last, told, color);
        code = communicator_create_inter("MPI_Comm_split", e.all, c, &(side){own->size, own->members},
                                         &(side){other->size, other->members}, out);
        roster_drop(other);
    }
    roster_drop(own);
    free(told);
    asked(c, &e);
    return code;
}
