/* A plain MPI program with System V objects, which it leaves behind.
 *
 *   plain_system_v GATES KEY [FOREIGN_KEY]
 *
 * Each rank puts a message into a queue with the key KEY plus its rank. When GATES/1 exists it
 * takes the message, creates a semaphore with that key, and opens the queue FOREIGN_KEY. Rank 0
 * then ends, and the others when GATES/2 exists. */
#include <mpi.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/msg.h>
#include <sys/sem.h>
#include <time.h>
#include <unistd.h>

static void require(bool holds, const char *what)
{
    if (!holds) {
        perror(what);
        exit(9);
    }
}

static void await_gate(const char *gates, int rank, int number)
{
    char path[4096];

    (void)fprintf(stderr, "rank %d is at gate %d\n", rank, number);
    (void)snprintf(path, sizeof path, "%s/%d", gates, number);
    while (access(path, F_OK) != 0) {
        (void)nanosleep(&(struct timespec){.tv_nsec = 10000000}, NULL);
    }
}

int main(int argc, char **argv)
{
    long message = 1;
    int rank = 0;

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    require(argc >= 3, "arguments");
    const key_t key = (key_t)strtol(argv[2], NULL, 10) + rank;
    const int queue = msgget(key, IPC_CREAT | IPC_EXCL | 0600);
    require(queue >= 0 && msgsnd(queue, &message, 0, 0) == 0, "msgsnd");
    await_gate(argv[1], rank, 1);
    require(msgrcv(queue, &message, 0, 0, IPC_NOWAIT) == 0, "msgrcv");
    require(semget(key, 1, IPC_CREAT | IPC_EXCL | 0600) >= 0, "semget");
    require(argc == 3 || msgget((key_t)strtol(argv[3], NULL, 10), 0) >= 0, "msgget");
    MPI_Finalize();
    if (rank > 0) {
        await_gate(argv[1], rank, 2);
    }
    return 0;
}
