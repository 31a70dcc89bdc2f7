/* MPI 4's communicators without a parent. MPI_COMM_WORLD stands in for one, and the program's string
 * keeps the calls of different threads apart. */
#include "foundation/base/mix.h"
#include "mpi/front/comm/communicator.h"
#include "mpi/front/large.h"

static uint32_t tag_of(const char *text)
{
    uint32_t hash = 0;

    for (; *text != '\0'; text++) {
        hash = hash * 31 + (unsigned char)*text;
    }
    return AMONG_NEW + hash % AMONG_NEW_TAGS;
}

static uint64_t name_of(const char *text)
{
    uint64_t name = 0;

    for (; *text != '\0'; text++) {
        name = cairn_mix(name ^ (unsigned char)*text);
    }
    return name;
}

/* An error of such a call goes to the handler that it names, which needs a communicator. */
static int raise_by(MPI_Errhandler handler, int code, const char *call)
{
    const uint32_t self = back_rank();
    MPI_Comm alone;

    if (communicator_create(call, communicator_of(MPI_COMM_SELF, call), 1, &self, &alone) == MPI_SUCCESS) {
        if (MPI_Comm_set_errhandler(alone, handler) == MPI_SUCCESS) {
            (void)communicator_error(communicator_of(alone, call), code, call);
        }
        (void)MPI_Comm_free(&alone);
    }
    return code;
}

static int finish(int code, MPI_Info info, MPI_Errhandler handler, const MPI_Comm *made)
{
    if (code == MPI_SUCCESS) {
        code = MPI_Comm_set_errhandler(*made, handler);
    }
    return code == MPI_SUCCESS && info != MPI_INFO_NULL ? MPI_Comm_set_info(*made, info) : code;
}

static bool has_this_rank(roster *members)
{
    return roster_rank(members, back_rank()) != MPI_UNDEFINED;
}

NEWER_FUNCTION(MPI_Comm_create_from_group, MPI_Group group, const char *tag, MPI_Info info, MPI_Errhandler handler,
               MPI_Comm *out)
{
    ENTER;
    const communicator *world = communicator_of(MPI_COMM_WORLD, __func__);
    roster *members = group_roster(group);

    if (members == NULL || tag == NULL || out == NULL) {
        return raise_by(handler, members == NULL ? MPI_ERR_GROUP : MPI_ERR_ARG, __func__);
    }
    if (!has_this_rank(members)) {
        *out = MPI_COMM_NULL;
        return MPI_SUCCESS;
    }
    communicator *among = communicator_among(world, members->size, members->members, tag_of(tag));

    among->context = communicator_context_apart(world, name_of(tag));
    const int code = communicator_create(__func__, among, members->size, members->members, out);

    communicator_forget(among);
    return finish(code, info, handler, out);
}

static int check_sides(roster *local, int local_leader, const roster *remote, int remote_leader)
{
    for (int i = 0; i < remote->size; i++) {
        if (roster_rank(local, remote->members[i]) != MPI_UNDEFINED) {
            return MPI_ERR_GROUP;
        }
    }
    if (local_leader < 0 || local_leader >= local->size || remote_leader < 0 || remote_leader >= remote->size) {
        return MPI_ERR_RANK;
    }
    return has_this_rank(local) ? MPI_SUCCESS : MPI_ERR_GROUP;
}

NEWER_FUNCTION(MPI_Intercomm_create_from_groups, MPI_Group local_group, int local_leader, MPI_Group remote_group,
               int remote_leader, const char *tag, MPI_Info info, MPI_Errhandler handler, MPI_Comm *out)
{
    ENTER;
    const communicator *world = communicator_of(MPI_COMM_WORLD, __func__);
    roster *local = group_roster(local_group);
    const roster *remote = group_roster(remote_group);

    if (local == NULL || remote == NULL || tag == NULL || out == NULL) {
        return raise_by(handler, local == NULL || remote == NULL ? MPI_ERR_GROUP : MPI_ERR_ARG, __func__);
    }
    if (local->size == 0 || remote->size == 0) {
        *out = MPI_COMM_NULL;
        return MPI_SUCCESS;
    }
    int code = check_sides(local, local_leader, remote, remote_leader);

    if (code != MPI_SUCCESS) {
        return raise_by(handler, code, __func__);
    }
    const side mine = {local->size, local->members};
    const side theirs = {remote->size, remote->members};
    communicator *among = inter_among(world, &mine, &theirs, tag_of(tag), &(int){0});

    among->context = communicator_context_apart(world, name_of(tag));
    code = communicator_create_inter(__func__, among, world, &mine, &theirs, out);
    communicator_forget(among);
    return finish(code, info, handler, out);
}
