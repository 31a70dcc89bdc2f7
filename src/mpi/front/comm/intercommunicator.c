/* Intercommunicators: two groups, whose processes exchange messages with those of the other one. */
#include "foundation/base/mix.h"
#include "mpi/front/coll/collective.h"
#include "mpi/front/coll/schedule.h"
#include "mpi/front/comm/communicator.h"

#include <stdlib.h>
#include <string.h>

/* Both groups in the order of their first members, so that all agree. */
communicator *inter_among(const communicator *parent, const side *mine, const side *theirs, uint32_t tag, int *first)
{
    const bool before = mine->members[0] < theirs->members[0];
    const side *one = before ? mine : theirs;
    const side *two = before ? theirs : mine;
    uint32_t *members = memory_alloc((size_t)(one->size + two->size) * sizeof *members);
    communicator *all;

    memcpy(members, one->members, (size_t)one->size * sizeof *members);
    memcpy(members + one->size, two->members, (size_t)two->size * sizeof *members);
    all = communicator_among(parent, one->size + two->size, members, tag);
    free(members);
    *first = before ? 0 : theirs->size;
    return all;
}

communicator *inter_both(const communicator *c, int *first)
{
    return inter_among(c, &(side){c->size, c->local->members}, &(side){c->peers, c->members}, AMONG_BOTH_SIDES, first);
}

/* ---------------------------------------------------------------- making one */

/* Calls that are made at once differ in `peers`, in the tag or in their leaders. */
static uint32_t context_of_leaders(const communicator *peers, int leader, int tag)
{
    const uint64_t pair = cairn_mix(back_rank()) + cairn_mix(peers->members[leader]);

    return communicator_context_apart(peers, pair ^ (uint32_t)tag);
}

/* With the leader of the other side. The program's messages have another context. */
static void swap_with_leader(communicator *peers, int leader, int tag, const void *out, int out_count, void *in,
                             int in_count)
{
    const int apart = (int)(SCHEDULE_TAGS * (1 + AMONG_LEADERS)) + tag % (int)SCHEDULE_TAGS;
    request *receive = request_new(REQUEST_RECEIVE, peers, in, in_count, MPI_UINT32_T, leader, apart);
    request *send = request_new(REQUEST_SEND, peers, out, out_count, MPI_UINT32_T, leader, apart);

    receive->context = context_of_leaders(peers, leader, tag) + 1;
    send->context = receive->context;
    request_start(receive);
    request_do_send(send);
    request_wait(receive);
    request_free(receive);
}

static void give_to_all(communicator *c, void *data, int count, int root)
{
    schedule *s = schedule_new(c);

    collective_broadcast(s, data, count, MPI_UINT32_T, root);
    (void)schedule_do(s, "MPI_Intercomm_create");
}

int MPI_Intercomm_create(MPI_Comm local, int leader, MPI_Comm peers, int remote_leader, int tag, MPI_Comm *out)
{
    ENTER;
    const char *call = "MPI_Intercomm_create";
    communicator *c = communicator_within(local, call);
    communicator *with = NULL;
    communicator *among;
    uint32_t told[2] = {0, 0}; /* the size of the other side, and the call's name, which leaders know */
    uint32_t own_size;
    uint32_t *remote;
    side theirs;
    int first;
    int code;

    if (c == NULL) {
        return MPI_ERR_COMM;
    }
    if (out == NULL) {
        return communicator_error(c, MPI_ERR_ARG, __func__);
    }
    if (leader < 0 || leader >= c->size) {
        return communicator_error(c, MPI_ERR_RANK, call);
    }
    if (c->rank == leader) {
        with = communicator_of(peers, call);
        if (with == NULL) {
            return MPI_ERR_COMM;
        }
        if (remote_leader < 0 || remote_leader >= with->peers || tag < 0) {
            return communicator_error(c, tag < 0 ? MPI_ERR_TAG : MPI_ERR_RANK, call);
        }
        own_size = (uint32_t)c->size;
        swap_with_leader(with, remote_leader, tag, &own_size, 1, &told[0], 1);
        told[1] = (uint32_t)tag + (context_of_leaders(with, remote_leader, tag) - with->context);
    }
    give_to_all(c, told, 2, leader);
    remote = memory_alloc(told[0] * sizeof *remote);
    theirs = (side){.size = (int)told[0], .members = remote};
    if (with != NULL) {
        swap_with_leader(with, remote_leader, tag, c->members, c->size, remote, theirs.size);
    }
    give_to_all(c, remote, theirs.size, leader);
    for (int i = 0; i < theirs.size; i++) {
        if (roster_rank(c->roster, remote[i]) != MPI_UNDEFINED) {
            free(remote);
            return communicator_error(c, MPI_ERR_COMM, call); /* a process is on both sides */
        }
    }
    const communicator *world = communicator_of(MPI_COMM_WORLD, call);

    among = inter_among(world, &(side){c->size, c->members}, &theirs, AMONG_NEW + told[1] % AMONG_NEW_TAGS, &first);
    among->context = communicator_context_apart(world, told[1]);
    code = communicator_create_inter(call, among, c, &(side){c->size, c->members}, &theirs, out);
    communicator_forget(among);
    free(remote);
    return code;
}

/* NULL: *code is what the program gets. */
static communicator *check(const char *call, MPI_Comm handle, int *code)
{
    communicator *c = communicator_of(handle, call);

    *code = c == NULL ? MPI_ERR_COMM : MPI_SUCCESS;
    if (c != NULL && c->local == NULL) {
        *code = communicator_error(c, MPI_ERR_COMM, call);
        return NULL;
    }
    return c;
}

/* The group that says "high" comes last. */
int MPI_Intercomm_merge(MPI_Comm handle, int high, MPI_Comm *out)
{
    ENTER;
    int code;
    const communicator *c = check("MPI_Intercomm_merge", handle, &code);
    communicator *all;
    uint32_t *members;
    int *told;
    int first;
    int split; /* where the second group begins */
    int turn;  /* the rank that comes first */

    if (c == NULL) {
        return code;
    }
    if (out == NULL) {
        return communicator_error(c, MPI_ERR_ARG, __func__);
    }
    all = inter_both(c, &first);
    told = memory_alloc((size_t)all->size * sizeof *told);
    members = memory_alloc((size_t)all->size * sizeof *members);
    high = high != 0;
    collective_tell(all, &high, 1, told);
    split = first == 0 ? c->size : c->peers;
    turn = told[0] && !told[split] ? split : 0;
    for (int i = 0; i < all->size; i++) {
        members[i] = all->members[(i + turn) % all->size];
    }
    code = communicator_create("MPI_Intercomm_merge", all, all->size, members, out);
    free(members);
    free(told);
    communicator_forget(all);
    return code;
}

/* ---------------------------------------------------------------- asking one */

int MPI_Comm_test_inter(MPI_Comm handle, int *flag)
{
    ENTER;
    const communicator *c = communicator_of(handle, "MPI_Comm_test_inter");

    if (c == NULL) {
        return MPI_ERR_COMM;
    }
    if (flag == NULL) {
        return communicator_error(c, MPI_ERR_ARG, __func__);
    }
    *flag = c->local != NULL;
    return MPI_SUCCESS;
}

int MPI_Comm_remote_size(MPI_Comm handle, int *size)
{
    ENTER;
    int code;
    const communicator *c = check("MPI_Comm_remote_size", handle, &code);

    if (c != NULL && size == NULL) {
        return communicator_error(c, MPI_ERR_ARG, __func__);
    }
    if (c != NULL) {
        *size = c->peers;
    }
    return code;
}
