/* Point-to-point calls for audit.sh, on three ranks. With PLAIN it is built without Cairn, and
 * lacks the last case.
 *
 *   layer_audit wrong      mistakes after which the job continues, each with its own tag
 *   layer_audit right      unusual uses that MPI allows
 *   layer_audit ring       each rank sends a short message to the next one before it receives
 *   layer_audit crossing   ranks 0 and 1 exchange long messages, safely and then not
 *   layer_audit restart    starts a persistent request twice
 *   layer_audit steps      each message is received after the next safe point */
#include <cairn/mpi.h>
#include <mpi.h>
#include <stdlib.h>
#include <string.h>

#define WORLD  MPI_COMM_WORLD
#define IGNORE MPI_STATUS_IGNORE
#define LONG   (1 << 17)
#define STEPS  400

static int rank;
static double out[LONG], in[LONG];

static void require(int condition)
{
    if (!condition) {
        MPI_Abort(WORLD, 1);
    }
}

/* {1 first, 2 second} */
static MPI_Datatype record(MPI_Datatype first, MPI_Datatype second)
{
    MPI_Datatype type = MPI_DATATYPE_NULL;

    MPI_Type_create_struct(2, (int[]){1, 2}, (MPI_Aint[]){0, 64}, (MPI_Datatype[]){first, second}, &type);
    MPI_Type_commit(&type);
    return type;
}

static MPI_Datatype strided(int count, MPI_Datatype element)
{
    MPI_Datatype type = MPI_DATATYPE_NULL;

    MPI_Type_vector(count, 1, 2, element, &type);
    MPI_Type_commit(&type);
    return type;
}

/* A macro, since mistakes on the same lines are reported only once. */
#define PASS(tag, sent_count, sent_type, count, type)                                                                  \
    (rank == 0   ? MPI_Send(out, sent_count, sent_type, 1, tag, WORLD)                                                 \
     : rank == 1 ? MPI_Recv(in, count, type, 0, tag, WORLD, IGNORE)                                                    \
                 : MPI_SUCCESS)

/* Rank 0 has buffered an int of rank 1 and then the message of rank 2 when it receives from any rank. */
static void race(int tag, MPI_Datatype second)
{
    MPI_Request request = MPI_REQUEST_NULL;

    for (int sender = 1; sender <= 2; sender++) {
        if (rank == sender) {
            MPI_Isend(out, 1, sender == 1 ? MPI_INT : second, 0, tag, WORLD, &request);
        } else if (rank == 0) {
            MPI_Probe(sender, tag, WORLD, IGNORE);
        }
        MPI_Barrier(WORLD);
    }
    if (rank == 0) {
        MPI_Recv(in, 1, MPI_INT, MPI_ANY_SOURCE, tag, WORLD, IGNORE);
        MPI_Recv(in, 1, second, MPI_ANY_SOURCE, tag, WORLD, IGNORE);
    }
    MPI_Wait(&request, IGNORE);
}

// NOLINTBEGIN(clang-analyzer-optin.mpi.MPI-Checker): the mistakes are intended
static void wrong(void)
{
    static char attached[1024];
    MPI_Request requests[3];
    MPI_Message message = MPI_MESSAGE_NULL;

    MPI_Comm_set_errhandler(WORLD, MPI_ERRORS_RETURN);
    MPI_Buffer_attach(attached, sizeof attached);
    PASS(1, 1, MPI_FLOAT, 1, MPI_INT);
    PASS(2, 1, record(MPI_INT, MPI_FLOAT), 1, record(MPI_FLOAT, MPI_INT));
    PASS(3, 4, MPI_BYTE, 1, MPI_INT);
    PASS(4, 3, MPI_INT, 2, MPI_INT);
    PASS(5, LONG, MPI_DOUBLE, LONG, MPI_LONG);
    PASS(6, 4, MPI_INT, 2, record(MPI_INT, MPI_FLOAT));
    MPI_Sendrecv_replace(in, 1, rank == 0 ? MPI_FLOAT : MPI_INT, rank == 0 ? 1 : MPI_PROC_NULL, 7,
                         rank == 1 ? 0 : MPI_PROC_NULL, 7, WORLD, IGNORE);
    race(8, MPI_FLOAT);
    MPI_Ibarrier(WORLD, &requests[0]);
    if (rank == 0) {
        MPI_Send(out, 1, MPI_FLOAT, 2, 9, WORLD);
        MPI_Bsend(out, 2, MPI_INT, 1, 10, WORLD);
        MPI_Isend(out, 1, MPI_INT, 2, 11, WORLD, &requests[1]);
        MPI_Send(out, 1, MPI_INT, 2, 12, WORLD); /* this one waits until rank 2 is in MPI_Finalize */
    } else if (rank == 1) {
        MPI_Irecv(in, 1, MPI_INT, 2, 13, WORLD, &requests[2]);
    } else {
        MPI_Mprobe(0, 9, WORLD, &message, IGNORE);
        MPI_Mrecv(in, 1, MPI_INT, &message, IGNORE);
        MPI_Recv(in, 1, MPI_INT, 0, 11, WORLD, IGNORE);
    }
}

static void right_requests(void)
{
    MPI_Request request = MPI_REQUEST_NULL;
    int is_complete = 0;

    MPI_Isend(out, 1, MPI_INT, rank, 1, WORLD, &request);
    MPI_Request_free(&request);
    MPI_Irecv(in, 1, MPI_INT, rank, 1, WORLD, &request);
    while (!is_complete) {
        MPI_Request_get_status(request, &is_complete, IGNORE);
    }
    MPI_Irecv(in, 1, MPI_INT, MPI_ANY_SOURCE, 2, WORLD, &request);
    MPI_Cancel(&request);
    MPI_Wait(&request, IGNORE);

    MPI_Isend(out, 1, MPI_INT, rank, 3, WORLD, &request);
    MPI_Cancel(&request); /* it fails, but the wait is local */
    MPI_Wait(&request, IGNORE);
    MPI_Recv(in, 1, MPI_INT, rank, 3, WORLD, IGNORE);

    MPI_Isend(out, 1, MPI_INT, rank, 5, WORLD, &request);
    MPI_Test(&request, &is_complete, IGNORE);
    require(is_complete); /* a polling loop would hang without a report */
    MPI_Recv(in, 1, MPI_INT, rank, 5, WORLD, IGNORE);

    MPI_Send_init(out, 1, MPI_INT, rank, 4, WORLD, &request);
    MPI_Wait(&request, IGNORE);
    for (int i = 0; i < 2; i++) {
        MPI_Start(&request);
        MPI_Recv(in, 1, MPI_INT, rank, 4, WORLD, IGNORE);
        MPI_Wait(&request, IGNORE);
    }
}

static void restart(void)
{
    MPI_Request request = MPI_REQUEST_NULL;

    MPI_Recv_init(in, 1, MPI_INT, 1, 0, WORLD, &request);
    for (int i = 0; i < 2 && rank == 0; i++) {
        MPI_Start(&request);
    }
}
// NOLINTEND(clang-analyzer-optin.mpi.MPI-Checker)

static void right(void)
{
    static char attached[1024];
    MPI_Datatype mixed = record(MPI_INT, MPI_FLOAT);

    PASS(1, 6, MPI_INT, 2, strided(3, MPI_INT));
    PASS(2, 2, MPI_INT, 1, strided(3, MPI_INT));
    PASS(3, 1, strided(3, mixed), 5, mixed);
    PASS(4, 1, MPI_INT, 1, mixed);
    PASS(5, 1, MPI_FLOAT_INT, 1, record(MPI_FLOAT, MPI_INT));
    PASS(6, 3, MPI_INT, 2, MPI_2INT);
    PASS(7, 1, mixed, 100, MPI_PACKED);
    PASS(8, 12, MPI_PACKED, 1, mixed);
    PASS(9, 0, MPI_FLOAT, 1, MPI_INT);
    PASS(10, 1, strided(0, MPI_FLOAT), 0, MPI_INT);
    PASS(11, 1, record(mixed, mixed), 1, strided(4, mixed));
    race(12, MPI_INT);
    MPI_Buffer_attach(attached, sizeof attached);
    MPI_Bsend(out, 1, MPI_INT, (rank + 1) % 3, 13, WORLD);
    MPI_Recv(in, 1, MPI_INT, (rank + 2) % 3, 13, WORLD, IGNORE);
    MPI_Sendrecv(out, LONG, MPI_DOUBLE, (rank + 1) % 3, 14, in, LONG, MPI_DOUBLE, MPI_ANY_SOURCE, 14, WORLD, IGNORE);
    right_requests();
}

static void ring(void)
{
    MPI_Send(out, 1, MPI_INT, (rank + 1) % 3, 0, WORLD);
    MPI_Recv(in, 1, MPI_INT, (rank + 2) % 3, 0, WORLD, IGNORE);
}

static void crossing(void)
{
    MPI_Request request = MPI_REQUEST_NULL;

    if (rank == 2) {
        return;
    }
    for (int sender = 0; sender < 4; sender++) {
        if (sender % 2 == rank) {
            MPI_Send(out, LONG, MPI_DOUBLE, 1 - rank, 0, WORLD);
        } else {
            MPI_Recv(in, LONG, MPI_DOUBLE, 1 - rank, 0, WORLD, IGNORE);
        }
    }
    MPI_Irecv(in, LONG, MPI_DOUBLE, 1 - rank, 0, WORLD, &request);
    MPI_Send(out, LONG, MPI_DOUBLE, 1 - rank, 0, WORLD);
    MPI_Wait(&request, IGNORE);

    MPI_Rsend(out, LONG, MPI_DOUBLE, 1 - rank, 0, WORLD); /* only its name sets it apart in the report */
    MPI_Recv(in, LONG, MPI_DOUBLE, 1 - rank, 0, WORLD, IGNORE);
}

#ifndef PLAIN
/* Ranks 1 and 2 stop at their next safe point, once rank 0 is in its send. */
static void stop_during_send(cairn_process *process)
{
    if (rank == 1) {
        MPI_Probe(0, 0, WORLD, IGNORE);
        MPI_Send(NULL, 0, MPI_INT, 2, 0, WORLD);
    } else {
        MPI_Recv(NULL, 0, MPI_INT, 1, 0, WORLD, IGNORE);
    }
    require(cairn_request_stop(process) == CAIRN_OK);
}

/* Rank 0 sends the number of the next step to rank 1. */
static void steps(void)
{
    static int32_t step;
    cairn_process *process = cairn_mpi_process();

    if (rank == 0) {
        MPI_Send(&step, 1, MPI_INT32_T, 1, 0, WORLD);
    }
    require(cairn_protect_replicated(process, "step", CAIRN_I32, 0, NULL, &step, NULL) == CAIRN_OK);
    require(cairn_mpi_restore(process, NULL) == CAIRN_OK);
    for (; step < STEPS; step++) {
        int32_t number = step + 1;

        cairn_progress(process, (uint64_t)step, STEPS);
        const cairn_status status = cairn_safepoint(process, (uint64_t)step);

        if (status != CAIRN_OK) {
            exit(cairn_leave(process, status, "computing"));
        }
        if (rank == 1) {
            MPI_Recv(&number, 1, MPI_INT32_T, 0, 0, WORLD, IGNORE);
            require(number == step);
        }
        MPI_Barrier(WORLD);
        if (rank == 0 && number < STEPS) {
            MPI_Send(&number, 1, MPI_INT32_T, 1, 0, WORLD);
        } else if (rank != 0 && step == 1 && getenv("AUDIT_STOPS") != NULL) {
            stop_during_send(process);
        }
    }
}
#endif

int main(int argc, char **argv)
{
    static const struct {
        const char *name;
        void (*run)(void);
    } cases[] = {{"wrong", wrong}, {"right", right}, {"ring", ring}, {"crossing", crossing}, {"restart", restart}};

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(WORLD, &rank);
    require(argc == 2);
#ifndef PLAIN
    if (strcmp(argv[1], "steps") == 0) {
        steps();
        return MPI_Finalize();
    }
    require(cairn_restore(cairn_mpi_process(), NULL) == CAIRN_OK); /* sends are buffered until then */
#endif
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        if (strcmp(argv[1], cases[i].name) == 0) {
            cases[i].run();
            return MPI_Finalize();
        }
    }
    return MPI_Abort(WORLD, 3);
}
