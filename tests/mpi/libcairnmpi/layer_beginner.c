/* The first mistakes that people make with MPI, by name, for advice.sh. It runs on three ranks.
 * With PLAIN it is built without Cairn. */
#include <cairn/cairn.h>
#include <cairn/mpi.h>
#include <mpi.h>
#include <stdbool.h>
#include <string.h>

static const char *mistake;
static int rank;
static int value;

static bool is(const char *name)
{
    return strcmp(mistake, name) == 0;
}

static void send_to(int to, int tag, MPI_Comm on)
{
    MPI_Send(&value, 1, MPI_INT, to, tag, on);
}

static void receive_from(int from, int tag)
{
    MPI_Recv(&value, 1, MPI_INT, from, tag, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
}

/* Rank 0 should send tag 1 to rank 1. */
static void pass_message(void)
{
    MPI_Comm copy;

    MPI_Comm_dup(MPI_COMM_WORLD, &copy);
    if (rank == 0 && !is("no-send")) {
        send_to(is("destination") ? 2 : 1, is("tag") ? 2 : 1, is("communicator") ? copy : MPI_COMM_WORLD);
    } else if (rank == 1 && !is("no-receive")) {
        receive_from(is("source") ? 2 : is("self") ? 1 : 0, 1);
    }
    if (!is("no-send")) {
        MPI_Barrier(MPI_COMM_WORLD);
    }
}

/* Ranks 0 and 1 exchange a message. That of rank 2 is correct, and only resembles theirs. */
static void exchange(void)
{
    if (rank == 2) {
        send_to(0, 1, MPI_COMM_WORLD);
        receive_from(0, 1);
        return;
    }
    if (is("send-first")) {
        send_to(1 - rank, 1, MPI_COMM_WORLD);
    } else if (is("ssend-first")) {
        MPI_Ssend(&value, 1, MPI_INT, 1 - rank, 1, MPI_COMM_WORLD);
    }
    receive_from(1 - rank, 1);
    if (is("receive-first")) {
        send_to(1 - rank, 1, MPI_COMM_WORLD);
    }
    if (rank == 0) {
        receive_from(2, 1);
        send_to(2, 1, MPI_COMM_WORLD);
    }
}

int main(int argc, char **argv)
{
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
#ifndef PLAIN
    cairn_mpi_check(cairn_restore(cairn_mpi_process(), NULL)); /* until then sends are buffered */
#endif
    mistake = argc > 1 ? argv[1] : "";
    if (strstr(mistake, "-first") != NULL) {
        exchange();
    } else if (is("barrier")) {
        if (rank == 0) {
            MPI_Barrier(MPI_COMM_WORLD);
        }
    } else if (is("broadcast")) {
        if (rank == 0) {
            MPI_Bcast(&value, 1, MPI_INT, 0, MPI_COMM_WORLD);
        } else {
            receive_from(0, MPI_ANY_TAG);
        }
    } else {
        pass_message();
    }
    MPI_Finalize();
    return 0;
}
