/* Flow control, on three ranks. Every message is checked, and rank 0 prints "CASE: ok". With PLAIN
 * it is built without Cairn, for --transparent.
 *
 *   bounded          floods of a slow receiver: no rank's memory grows much
 *   oversize         one very long message to a rank that waits for another one; only --transparent
 *   buffering FILE   programs that end only if messages are buffered; FILE must not exist
 *   loop             deferred messages at safe points, for snapshots and recoveries
 *   refused          process_vm_readv and membarrier are refused in the middle of the run */
#include <cairn/mpi.h>
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <mpi.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { TINY = 8, SHORT = 3000, MEDIUM = 40000, LONG = 1 << 20 };
enum { FLOOD = 80 << 20, TINY_FLOOD = 150000, GROWTH_MAX = 56 << 20, OVER_WINDOW = 12 << 20 };
enum { DATA, SIGNAL, FIRST_OWN_TAG };
enum { COMPUTE_US = 300000, POLL_US = 1000 };
enum { REQUESTS_MAX = FLOOD / SHORT + 1, STEPS = 24, BATCH = 8, SKIPPED = 77 };

static int rank;
static uint64_t pattern[(size_t)2 * LONG / sizeof(uint64_t)]; /* message i begins at word i */
static char received[LONG];
static MPI_Request requests[REQUESTS_MAX];
static MPI_Datatype derived; /* of LONG adjacent bytes, which are packed and unpacked in pieces all the same */

static void require(bool holds, const char *what)
{
    if (!holds) {
        (void)fprintf(stderr, "flood: rank %d: %s\n", rank, what);
        MPI_Abort(MPI_COMM_WORLD, 1);
    }
}

static const void *message(int i)
{
    return &pattern[(size_t)i % (LONG / sizeof(uint64_t))];
}

static void receive(int from, int tag, int i, int bytes)
{
    const bool is_derived = bytes == LONG && i % 2 == 0;
    MPI_Status status;
    int count = 0;

    MPI_Recv(received, is_derived ? 1 : LONG, is_derived ? derived : MPI_BYTE, from, tag, MPI_COMM_WORLD, &status);
    MPI_Get_count(&status, MPI_BYTE, &count);
    require(count == bytes && memcmp(received, message(i), (size_t)bytes) == 0, "a wrong message");
}

static void send_all(int to, int count, int bytes)
{
    for (int i = 0; i < count; i++) {
        MPI_Send(message(i), bytes, MPI_BYTE, to, DATA, MPI_COMM_WORLD);
    }
}

static void begin_all(int to, int count, int bytes, bool own_tags)
{
    for (int i = 0; i < count; i++) {
        MPI_Isend(message(i), bytes, MPI_BYTE, to, own_tags ? FIRST_OWN_TAG + i : DATA, MPI_COMM_WORLD, &requests[i]);
    }
}

static void receive_all(int from, int count, int bytes)
{
    for (int i = 0; i < count; i++) {
        receive(from, DATA, i, bytes);
    }
}

static void signal_to(int to)
{
    MPI_Send(NULL, 0, MPI_BYTE, to, SIGNAL, MPI_COMM_WORLD);
}

/* ---------------------------------------------------------------- bounded */

static long peak_bytes(void)
{
    struct rusage used;

    (void)getrusage(RUSAGE_SELF, &used);
    return used.ru_maxrss << 10;
}

static void require_small(long before, const char *what)
{
#ifndef __SANITIZE_ADDRESS__ /* it keeps freed memory */
    require(peak_bytes() - before < GROWTH_MAX, what);
#endif
    (void)before, (void)what;
    MPI_Barrier(MPI_COMM_WORLD);
}

static void flood_computing(int count, int bytes)
{
    if (rank == 1) {
        (void)usleep(COMPUTE_US);
        receive_all(0, count, bytes);
        receive_all(2, count, bytes);
    } else {
        send_all(1, count, bytes);
    }
}

/* A receive from any source takes the flood out of its channel. */
static void flood_waiting(int source, int bytes)
{
    if (rank == 0) {
        send_all(1, FLOOD / bytes, bytes);
    } else if (rank == 1) {
        receive(source, SIGNAL, 0, 0);
        receive_all(0, FLOOD / bytes, bytes);
    } else {
        (void)usleep(COMPUTE_US);
        signal_to(1);
    }
}

static void flood_replacing(void)
{
    for (int i = 0; rank == 0 && i < FLOOD / LONG; i++) {
        memcpy(received, message(i), LONG);
        MPI_Sendrecv_replace(received, LONG, MPI_BYTE, 1, DATA, MPI_PROC_NULL, DATA, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
    }
    if (rank == 1) {
        (void)usleep(COMPUTE_US);
        receive_all(0, FLOOD / LONG, LONG);
    }
}

/* The receiver looks for a control message between pieces of its work. */
static void flood_polling(void)
{
    int found;

    if (rank == 0) {
        send_all(1, FLOOD / LONG, LONG);
    } else if (rank == 1) {
        for (const double begun = MPI_Wtime(); MPI_Wtime() - begun < 1.0; (void)usleep(POLL_US)) {
            MPI_Iprobe(0, SIGNAL, MPI_COMM_WORLD, &found, MPI_STATUS_IGNORE);
        }
        receive_all(0, FLOOD / LONG, LONG);
    }
}

/* The barrier's messages are behind the flood. */
static void flood_nonblocking(int bytes, bool reversed)
{
    const int count = FLOOD / bytes;

    if (rank == 0) {
        begin_all(1, count, bytes, reversed);
    }
    MPI_Barrier(MPI_COMM_WORLD);
    if (rank == 0) {
        MPI_Waitall(count, requests, MPI_STATUSES_IGNORE);
    }
    for (int i = count - 1; rank == 1 && reversed && i >= 0; i--) {
        receive(0, FIRST_OWN_TAG + i, i, bytes);
    }
    if (rank == 1 && !reversed) {
        receive_all(0, count, bytes);
    }
}

/* Each has posted its receives, and blocks in a send. They share a buffer, whose content is not used. */
static void flood_each_other(void)
{
    enum { COUNT = FLOOD / LONG };

    for (int i = 0; rank < 2 && i < COUNT; i++) {
        MPI_Irecv(received, LONG, MPI_BYTE, 1 - rank, DATA, MPI_COMM_WORLD, &requests[i]);
    }
    if (rank < 2) {
        send_all(1 - rank, COUNT, LONG);
        MPI_Waitall(COUNT, requests, MPI_STATUSES_IGNORE);
    }
}

static void flood_broadcast(void)
{
    if (rank != 0) {
        (void)usleep(COMPUTE_US);
    }
    for (int i = 0; i < FLOOD / SHORT; i++) {
        memcpy(received, message(rank == 0 ? i : 0), SHORT);
        MPI_Bcast(received, SHORT, MPI_BYTE, 0, MPI_COMM_WORLD);
        require(memcmp(received, message(i), SHORT) == 0, "a wrong broadcast");
    }
}

static void bounded(void)
{
    const long before = peak_bytes();

    flood_computing(FLOOD / LONG, LONG);
    require_small(before, "memory: long messages to a rank that computes");
    flood_computing(TINY_FLOOD, TINY);
    require_small(before, "memory: tiny messages to a rank that computes");
    flood_waiting(2, MEDIUM);
    require_small(before, "memory: a rank that waits for another one");
    flood_waiting(MPI_ANY_SOURCE, SHORT);
    require_small(before, "memory: a rank that waits for any source");
    flood_replacing();
    require_small(before, "memory: MPI_Sendrecv_replace");
    flood_polling();
    require_small(before, "memory: a rank that computes and polls");
    flood_nonblocking(LONG, true);
    require_small(before, "memory: MPI_Isend, received in reverse");
    flood_nonblocking(MEDIUM, false);
    require_small(before, "memory: MPI_Isend");
    flood_each_other();
    require_small(before, "memory: both send, with receives posted");
    flood_broadcast();
    require_small(before, "memory: MPI_Bcast");
}

/* The pages of the buffer are untouched until the receive. */
static void oversize(void)
{
    const long before = peak_bytes();
    char *data = calloc(FLOOD, 1);

    require(data != NULL, "memory");
    if (rank == 0) {
        data[FLOOD - 1] = 1;
        MPI_Send(data, FLOOD, MPI_BYTE, 1, DATA, MPI_COMM_WORLD);
    } else if (rank == 1) {
        receive(2, SIGNAL, 0, 0);
        require(peak_bytes() - before < GROWTH_MAX, "memory: an oversize message");
        MPI_Recv(data, FLOOD, MPI_BYTE, 0, DATA, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
        require(data[FLOOD - 1] == 1, "a wrong message");
    } else {
        (void)usleep(COMPUTE_US);
        signal_to(1);
    }
    free(data);
}

/* ---------------------------------------------------------------- buffering */

/* Each part has a window of its own, since a window that was widened stays so. */

static void both_send_first(void)
{
    if (rank < 2) {
        send_all(1 - rank, OVER_WINDOW / LONG, LONG);
        receive_all(1 - rank, OVER_WINDOW / LONG, LONG);
    }
}

/* The receiver first waits for a signal, which the sender gives after its flood: directly, or through
 * the third rank. */
static void signal_behind(int sender, int receiver, int source, bool polls)
{
    const int third = 3 - sender - receiver;
    int found = !polls;

    if (rank == sender) {
        send_all(receiver, OVER_WINDOW / SHORT, SHORT);
        signal_to(source == third ? third : receiver);
    } else if (rank == receiver) {
        while (!found) {
            MPI_Iprobe(source, SIGNAL, MPI_COMM_WORLD, &found, MPI_STATUS_IGNORE);
        }
        receive(source, SIGNAL, 0, 0);
        receive_all(sender, OVER_WINDOW / SHORT, SHORT);
    } else if (source == third) {
        receive(sender, SIGNAL, 0, 0);
        signal_to(receiver);
    }
    MPI_Barrier(MPI_COMM_WORLD);
}

/* MPI_Bsend and MPI_Isend return while the receiver makes no call. */
static void local_sends(const char *path)
{
    enum { COUNT = OVER_WINDOW / LONG };
    static char attached[COUNT * (LONG + MPI_BSEND_OVERHEAD)];

    if (rank == 2) {
        MPI_Buffer_attach(attached, sizeof attached);
        for (int i = 0; i < COUNT; i++) {
            MPI_Bsend(message(i), LONG, MPI_BYTE, 1, DATA, MPI_COMM_WORLD);
        }
        begin_all(1, COUNT, LONG, false);
        FILE *file = fopen(path, "we");

        require(file != NULL && fclose(file) == 0, path);
        MPI_Waitall(COUNT, requests, MPI_STATUSES_IGNORE);
    } else if (rank == 1) {
        while (access(path, F_OK) != 0) {
            (void)usleep(POLL_US);
        }
        receive_all(2, COUNT, LONG);
        receive_all(2, COUNT, LONG);
    }
}

static void buffering(const char *path)
{
    both_send_first();
    signal_behind(0, 1, 0, false);
    signal_behind(0, 2, 1, false);
    signal_behind(1, 2, MPI_ANY_SOURCE, false);
    signal_behind(2, 0, 2, true);
    local_sends(path);
}

/* ---------------------------------------------------------------- loop */

#ifndef PLAIN
/* Rank 1 receives each batch a step late, after a signal that was sent behind the next one. So every
 * safe point has open sends at rank 0, and unexpected messages without their bytes at rank 1. */
static void do_step(int step)
{
    MPI_Request *open = &requests[(size_t)(step % 2) * BATCH];

    for (int i = 0; rank == 0 && step < STEPS && i < BATCH; i++) {
        MPI_Isend(message(step * BATCH + i), i % 3 == 0 ? 1 : LONG, i % 3 == 0 ? derived : MPI_BYTE, 1, DATA,
                  MPI_COMM_WORLD, &open[i]);
    }
    if (rank == 0) {
        signal_to(1);
        MPI_Waitall(BATCH, &requests[(size_t)(1 - step % 2) * BATCH], MPI_STATUSES_IGNORE);
    } else if (rank == 1) {
        receive(0, SIGNAL, 0, 0);
    }
    for (int i = 0; rank == 1 && step > 0 && i < BATCH; i++) {
        receive(0, DATA, (step - 1) * BATCH + i, LONG);
    }
    MPI_Barrier(MPI_COMM_WORLD);
}

static void loop(void)
{
    static int32_t step;
    cairn_process *p = cairn_mpi_process();

    require(cairn_protect_replicated(p, "step", CAIRN_I32, 0, NULL, &step, NULL) == CAIRN_OK, "cairn_protect");
    require(cairn_mpi_restore(p, NULL) == CAIRN_OK, "cairn_mpi_restore");
    for (int i = 0; i < 2 * BATCH; i++) {
        requests[i] = MPI_REQUEST_NULL;
    }
    for (; step <= STEPS; step++) {
        cairn_progress(p, (uint64_t)step, STEPS);
        require(cairn_safepoint(p, (uint64_t)step) == CAIRN_OK, "cairn_safepoint");
        do_step(step);
    }
}
#endif

/* ---------------------------------------------------------------- refused */

static bool refuse_calls(void)
{
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, (uint32_t)offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_process_vm_readv, 1, 0),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_membarrier, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    const struct sock_fprog filter = {.len = sizeof code / sizeof code[0], .filter = code};

    return prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0 &&
           syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, SECCOMP_FILTER_FLAG_TSYNC, &filter) == 0;
}

/* Rank 1 meets the refusal in a receive, with several messages on offer; rank 2 while it computes. */
static void refused(void)
{
    enum { COUNT = OVER_WINDOW / LONG };

    both_send_first();
    if (!refuse_calls()) {
        MPI_Abort(MPI_COMM_WORLD, SKIPPED);
    }
    MPI_Barrier(MPI_COMM_WORLD);
    if (rank == 0) {
        begin_all(1, COUNT, LONG, false);
        send_all(2, COUNT, LONG);
        MPI_Waitall(COUNT, requests, MPI_STATUSES_IGNORE);
    } else {
        (void)usleep(rank == 2 ? COMPUTE_US : 0);
        receive_all(0, COUNT, LONG);
    }
    both_send_first();
}

int main(int argc, char **argv)
{
    const char *which = argc > 1 ? argv[1] : "";

    for (size_t i = 0; i < sizeof pattern / sizeof pattern[0]; i++) {
        pattern[i] = i * i + 1;
    }
    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Type_vector(2, LONG / 2, LONG / 2, MPI_BYTE, &derived);
    MPI_Type_commit(&derived);
    if (strcmp(which, "bounded") == 0) {
        bounded();
    } else if (strcmp(which, "buffering") == 0 && argc > 2) {
        buffering(argv[2]);
#ifndef PLAIN
    } else if (strcmp(which, "loop") == 0) {
        loop();
#endif
    } else if (strcmp(which, "oversize") == 0) {
        oversize();
    } else {
        require(strcmp(which, "refused") == 0, "no such case");
        refused();
    }
    MPI_Barrier(MPI_COMM_WORLD);
    if (rank == 0) {
        printf("%s: ok\n", which);
    }
    return MPI_Finalize();
}
