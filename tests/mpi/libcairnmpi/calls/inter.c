/* Intercommunicators: made, asked, copied, parted and merged; messages and collective calls. */
#include "calls.h"

enum { COUNT = 5 };

static void ask(MPI_Comm both)
{
    int answers[4];
    MPI_Group theirs;
    MPI_Comm twin;
    MPI_Request request;

    MPI_Comm_test_inter(both, &answers[0]);
    MPI_Comm_remote_size(both, &answers[1]);
    MPI_Comm_size(both, &answers[2]);
    MPI_Comm_rank(both, &answers[3]);
    add(answers, sizeof answers);
    MPI_Comm_remote_group(both, &theirs);
    MPI_Group_size(theirs, &answers[0]);
    MPI_Group_rank(theirs, &answers[1]);
    MPI_Group_free(&theirs);
    MPI_Comm_dup(both, &twin);
    MPI_Comm_compare(both, twin, &answers[2]);
    add_int(answers[2] == MPI_CONGRUENT);
    MPI_Comm_free(&twin);
    MPI_Comm_idup(both, &twin, &request);
    MPI_Wait(&request, MPI_STATUS_IGNORE);
    MPI_Allreduce(&rank, &answers[2], 1, MPI_INT, MPI_SUM, twin);
    MPI_Comm_free(&twin);
    add(answers, sizeof answers);
    say("two groups");
}

static void send_across(MPI_Comm both, int peers)
{
    const int own = size - peers;
    int got = 0;
    int my_rank;
    MPI_Status status;
    MPI_Request request;

    MPI_Comm_rank(both, &my_rank);
    MPI_Irecv(&got, 1, MPI_INT, MPI_ANY_SOURCE, 3, both, &request);
    for (int i = my_rank; i < peers; i += own) { /* a message for each */
        MPI_Ssend(&rank, 1, MPI_INT, i, 3, both);
    }
    MPI_Wait(&request, &status);
    add_int(got);
    add_status(&status, MPI_INT);
    say("messages between two groups");
}

/* root: of the group that gives or gets; the others of it say so. */
static int root_of(int low, int my_rank)
{
    return !low ? 0 : my_rank == 0 ? MPI_ROOT : MPI_PROC_NULL;
}

static void collect(MPI_Comm both, int low, int peers)
{
    int out[8 * COUNT];
    int in[8 * COUNT] = {0};
    int counts[8];
    int places[8];
    int my_rank;
    int root;
    MPI_Request request;

    MPI_Comm_rank(both, &my_rank);
    for (int i = 0; i < 8 * COUNT; i++) {
        out[i] = rank * 100 + i;
    }
    for (int i = 0; i < 8; i++) {
        counts[i] = 1 + i % COUNT;
        places[i] = i * COUNT;
    }
    for (int side = 0; side < 2; side++) {
        root = root_of(low == side, my_rank);
        MPI_Bcast(low == side ? out : in, COUNT, MPI_INT, root, both);
        MPI_Gather(out, 2, MPI_INT, in, 2, MPI_INT, root, both);
        add(in, sizeof in);
        MPI_Scatter(out, 2, MPI_INT, in, 2, MPI_INT, root, both);
        add(in, sizeof in);
        MPI_Reduce(out, in, COUNT, MPI_INT, MPI_SUM, root, both);
        add(in, sizeof in);
        MPI_Gatherv(out, counts[my_rank], MPI_INT, in, counts, places, MPI_INT, root, both);
        add(in, sizeof in);
    }
    MPI_Barrier(both);
    MPI_Allreduce(out, in, COUNT, MPI_INT, MPI_MAX, both);
    add(in, sizeof in);
    MPI_Allgather(out, 2, MPI_INT, in, 2, MPI_INT, both);
    add(in, sizeof in);
    MPI_Alltoall(out, 2, MPI_INT, in, 2, MPI_INT, both);
    add(in, sizeof in);
    MPI_Allgatherv(out, counts[my_rank], MPI_INT, in, counts, places, MPI_INT, both);
    add(in, sizeof in);
    MPI_Iallreduce(out, in, 1, MPI_INT, MPI_SUM, both, &request);
    MPI_Wait(&request, MPI_STATUS_IGNORE);
    add(in, sizeof in);
    if (2 * peers == size) { /* the sums of both groups have one length */
        MPI_Reduce_scatter_block(out, in, 1, MPI_INT, MPI_SUM, both);
        add(in, sizeof in);
    }
    say("collective calls between two groups");
}

static void merge_and_part(MPI_Comm both, int low)
{
    int got[3] = {0};
    MPI_Comm all;
    MPI_Comm some;

    for (int first = 0; first < 2; first++) {
        MPI_Intercomm_merge(both, low == first, &all);
        MPI_Comm_rank(all, &got[0]);
        MPI_Scan(&rank, &got[1], 1, MPI_INT, MPI_SUM, all);
        add(got, sizeof got);
        MPI_Comm_free(&all);
    }
    MPI_Comm_split(both, 0, -rank, &some);
    MPI_Comm_rank(some, &got[0]);
    MPI_Comm_remote_size(some, &got[1]);
    MPI_Allreduce(&rank, &got[2], 1, MPI_INT, MPI_SUM, some);
    add(got, sizeof got);
    MPI_Comm_free(&some);
    say("two groups merged and parted");
}

void intercommunicators(void)
{
    const int low = rank < (size + 1) / 2;
    const int peers = low ? size / 2 : (size + 1) / 2;
    MPI_Comm half;
    MPI_Comm both;

    if (size == 1) {
        return;
    }
    MPI_Comm_split(on, low, 0, &half);
    MPI_Intercomm_create(half, 0, on, low ? (size + 1) / 2 : 0, 7, &both);
    ask(both);
    send_across(both, peers);
    collect(both, low, peers);
    merge_and_part(both, low);
    MPI_Comm_free(&both);
    MPI_Comm_free(&half);
}
