/* layer_pending CASE: an MPI program for pending.sh, on 3 ranks. In each case rank 0 has a request
 * that it never waits for, or not before another rank has needed it. Rank 0 prints "ok" after
 * MPI_Finalize if all is right. */
#include <fcntl.h>
#include <mpi.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define WORLD MPI_COMM_WORLD

enum { LENGTHS = 4, LONGEST = 600000, MESSAGES = 3 * LENGTHS };

static const int lengths[LENGTHS] = {1, 5000, 100000, LONGEST};
static int rank;
static int buffers[MESSAGES][LONGEST];
static int word;

static void post_and_free(void *buffer, int count, int from, int tag)
{
    MPI_Request request;

    MPI_Irecv(buffer, count, MPI_INT, from, tag, WORLD, &request);
    MPI_Request_free(&request); // NOLINT(clang-analyzer-optin.mpi.MPI-Checker): that is the subject
}

/* Rank 1 sends each length in three modes, and none of them tells it that the message has arrived. */
static void send_to_freed(int from)
{
    static char attached[sizeof buffers];

    if (rank == 0) {
        for (int i = 0; i < MESSAGES; i++) {
            post_and_free(buffers[i], lengths[i % LENGTHS], from, i);
        }
    }
    MPI_Buffer_attach(attached, sizeof attached);
    for (int i = 0; rank == 1 && i < MESSAGES; i++) {
        const int count = lengths[i % LENGTHS];
        MPI_Request request;

        buffers[i][0] = buffers[i][count - 1] = i + 1;
        if (i < LENGTHS) {
            MPI_Send(buffers[i], count, MPI_INT, 0, i, WORLD);
        } else if (i < 2 * LENGTHS) {
            MPI_Bsend(buffers[i], count, MPI_INT, 0, i, WORLD);
        } else {
            MPI_Isend(buffers[i], count, MPI_INT, 0, i, WORLD, &request);
            MPI_Request_free(&request); // NOLINT(clang-analyzer-optin.mpi.MPI-Checker): as above
        }
    }
}

static bool have_all_arrived(void)
{
    for (int i = 0; i < MESSAGES; i++) {
        if (buffers[i][0] != i + 1 || buffers[i][lengths[i % LENGTHS] - 1] != i + 1) {
            return false;
        }
    }
    return true;
}

/* No message comes for these, and each rank has such receives from all, itself included. */
static void forget_receives(void)
{
    static MPI_Request requests[4];

    for (int from = 0; from < 3; from++) {
        MPI_Irecv(buffers[from], 1, MPI_INT, from, 0, WORLD, &requests[from]);
    }
    MPI_Irecv(buffers[3], 1, MPI_INT, MPI_ANY_SOURCE, 1, WORLD, &requests[3]);
    post_and_free(buffers[4], 1, MPI_ANY_SOURCE, 2);
}

/* Rank 1 sends faster than rank 0 receives, so rank 0 always finds its next message at once. That goes
 * on until the synchronous send of rank 2 is complete. */
static void stream(void)
{
    MPI_Request request;
    int is_over = 0;

    if (rank == 0) {
        MPI_Irecv(&word, 1, MPI_INT, 2, 0, WORLD, &request);
        for (int count = 0; !is_over; count++) {
            MPI_Recv(&is_over, 1, MPI_INT, 1, 0, WORLD, MPI_STATUS_IGNORE);
            if (count == 100) {
                MPI_Send(NULL, 0, MPI_INT, 2, 0, WORLD);
            }
            (void)usleep(200);
        }
    } else if (rank == 1) {
        MPI_Irecv(&word, 1, MPI_INT, 2, 0, WORLD, &request);
        while (!is_over) {
            MPI_Request_get_status(request, &is_over, MPI_STATUS_IGNORE);
            MPI_Send(&is_over, 1, MPI_INT, 0, 0, WORLD);
        }
    } else {
        MPI_Recv(NULL, 0, MPI_INT, 0, 0, WORLD, MPI_STATUS_IGNORE);
        MPI_Ssend(&word, 1, MPI_INT, 0, 0, WORLD);
        MPI_Isend(&word, 1, MPI_INT, 1, 0, WORLD, &request);
    }
    MPI_Wait(&request, MPI_STATUS_IGNORE);
}

/* Rank 0 gathers from ranks 1 and 2, and rank 1 joins only after rank 2 has left the call. The short
 * message of rank 2 follows so many others that it stays with its sender until it is fetched. Rank 1
 * waits outside MPI, so that no cycle of waits shows. */
static void congested_neighbour(void)
{
    enum { FLOOD = 3000, LENGTH = 1000 };
    static MPI_Request requests[FLOOD];
    const int senders[] = {1, 2};
    const int first = 0;
    MPI_Comm graph;

    MPI_Dist_graph_create_adjacent(WORLD, rank == 0 ? 2 : 0, senders, senders, rank != 0, &first, senders,
                                   MPI_INFO_NULL, 0, &graph);
    for (int i = 0; rank == 2 && i < FLOOD; i++) {
        MPI_Isend(buffers[0], LENGTH, MPI_INT, 0, 0, WORLD, &requests[i]);
    }
    while (rank == 1 && rmdir("pending.gate") != 0) {
        (void)usleep(1000);
    }
    MPI_Neighbor_allgather(&rank, 1, MPI_INT, buffers[1], 1, MPI_INT, graph);
    if (rank == 2) {
        (void)mkdir("pending.gate", S_IRWXU);
        MPI_Waitall(FLOOD, requests, MPI_STATUSES_IGNORE);
    }
    for (int i = 0; rank == 0 && i < FLOOD; i++) {
        MPI_Recv(buffers[0], LENGTH, MPI_INT, 2, 0, WORLD, MPI_STATUS_IGNORE);
    }
    MPI_Comm_free(&graph);
}

/* Rank 0 cannot leave MPI-IO before the synchronous send of rank 1 is complete. It first waits for a
 * lock of that rank, and then reads until that has written. */
static void wait_in_file(void)
{
    const int one = 1;
    int value = 0;
    int fd = -1;
    MPI_Request request;
    MPI_File file;

    MPI_File_open(WORLD, "pending.data", MPI_MODE_CREATE | MPI_MODE_RDWR | MPI_MODE_DELETE_ON_CLOSE, MPI_INFO_NULL,
                  &file);
    if (rank == 1 && ((fd = open("pending.data", O_RDWR | O_CLOEXEC)) < 0 || lockf(fd, F_LOCK, sizeof value) != 0)) {
        MPI_Abort(WORLD, 2);
    }
    MPI_Barrier(WORLD);
    if (rank == 0) {
        post_and_free(buffers[0], 1, 1, 0);
        post_and_free(buffers[1], 1, 1, 0);
        MPI_File_write_at(file, 0, &value, 1, MPI_INT, MPI_STATUS_IGNORE);
        MPI_Send(NULL, 0, MPI_INT, 1, 0, WORLD);
        while (value == 0) {
            MPI_File_iread_at(file, 0, &value, 1, MPI_INT, &request);
            MPI_Wait(&request, MPI_STATUS_IGNORE); // NOLINT(clang-analyzer-optin.mpi.MPI-Checker): it knows no files
        }
    } else if (rank == 1) {
        (void)usleep(100000); /* so that rank 0 has left the barrier */
        MPI_Ssend(&one, 1, MPI_INT, 0, 0, WORLD);
        (void)close(fd);
        MPI_Recv(NULL, 0, MPI_INT, 0, 0, WORLD, MPI_STATUS_IGNORE);
        MPI_Ssend(&one, 1, MPI_INT, 0, 0, WORLD);
        MPI_File_write_at(file, 0, &one, 1, MPI_INT, MPI_STATUS_IGNORE);
    }
    MPI_File_close(&file);
}

/* Nobody receives this. */
static void cancel_and_free_send(void)
{
    MPI_Request request;

    MPI_Issend(&word, 1, MPI_INT, (rank + 1) % 3, 0, WORLD, &request);
    MPI_Cancel(&request);
    MPI_Request_free(&request); // NOLINT(clang-analyzer-optin.mpi.MPI-Checker): that is the subject
}

/* Ranks 1 and 2 wait for each other, after a send for which rank 0 has a receive. */
static void deadlock_of_others(void)
{
    if (rank == 0) {
        post_and_free(&word, 1, 1, 0);
        return;
    }
    if (rank == 1) {
        MPI_Ssend(&word, 1, MPI_INT, 0, 0, WORLD);
    }
    MPI_Recv(&word, 1, MPI_INT, 3 - rank, 0, WORLD, MPI_STATUS_IGNORE);
}

/* Rank 1 waits for rank 0, which waits in MPI_Finalize for the end of rank 1. */
static void deadlock_with_finalize(void)
{
    if (rank == 0) {
        post_and_free(&word, 1, 1, 0);
    } else if (rank == 1) {
        MPI_Recv(&word, 1, MPI_INT, 0, 0, WORLD, MPI_STATUS_IGNORE);
    }
}

int main(int argc, char **argv)
{
    const char *name = argc > 1 ? argv[1] : "";
    const bool has_freed = strncmp(name, "freed", strlen("freed")) == 0;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(WORLD, &rank);
    if (has_freed) {
        send_to_freed(strcmp(name, "freed-any") == 0 ? MPI_ANY_SOURCE : 1);
    } else if (strcmp(name, "forgotten") == 0) {
        forget_receives();
    } else if (strcmp(name, "stream") == 0) {
        stream();
    } else if (strcmp(name, "neighbour") == 0) {
        congested_neighbour();
    } else if (strcmp(name, "file") == 0) {
        wait_in_file();
    } else if (strcmp(name, "cancelled") == 0) {
        cancel_and_free_send();
    } else if (strcmp(name, "others") == 0) {
        deadlock_of_others();
    } else if (strcmp(name, "finalize") == 0) {
        deadlock_with_finalize();
    } else {
        MPI_Abort(WORLD, 2);
    }
    MPI_Finalize();
    if (rank == 0) {
        puts(!has_freed || have_all_arrived() ? "ok" : "a message has not arrived");
    }
    return EXIT_SUCCESS;
}
