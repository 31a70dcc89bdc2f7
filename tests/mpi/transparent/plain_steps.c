/* A plain MPI program that a test leads through its phases, for the life cycle of --transparent.
 *
 *   plain_steps GATES PHASES [RANK@PHASE:ACTION[=VALUE]]...
 *
 * In each phase the ranks exchange numbers, append to log.RANK, overwrite sum.RANK, and rank 0
 * prints a line. Then rank 0 waits until the file GATES/PHASE exists, while the others wait for it
 * in a collective. After that come the phase's actions; phase 0 has only these. RANK may be `all`.
 * The output depends on neither the time nor the actions. */
#include <arpa/inet.h>
#include <fcntl.h>
#include <inttypes.h>
#include <mpi.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define ROUNDS 20

static int rank, count;
static const char *gates;
static uint64_t sum;
static uint64_t *memory, *scratch;
static size_t words;
static int held = -1;
static volatile sig_atomic_t is_asked_to_leave;

static void require(bool holds, const char *what)
{
    if (!holds) {
        perror(what);
        exit(9);
    }
}

static bool exists(const char *name)
{
    char path[4096];

    (void)snprintf(path, sizeof path, "%s/%s", gates, name);
    return access(path, F_OK) == 0;
}

static void await_gate(const char *name)
{
    while (!exists(name) && !is_asked_to_leave) {
        (void)nanosleep(&(struct timespec){.tv_nsec = 10000000}, NULL);
    }
}

static void on_signal(int number)
{
    (void)number;
    is_asked_to_leave = 1;
}

static void compute(int phase, FILE *log)
{
    char name[32];

    for (int round = 0; round < ROUNDS; round++) {
        uint64_t from_left = 0;
        uint64_t total = 0;

        MPI_Sendrecv(&sum, 1, MPI_UINT64_T, (rank + 1) % count, 0, &from_left, 1, MPI_UINT64_T,
                     (rank + count - 1) % count, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
        MPI_Allreduce(&from_left, &total, 1, MPI_UINT64_T, MPI_SUM, MPI_COMM_WORLD);
        sum = sum * UINT64_C(6364136223846793005) + (from_left >> 7) + total + (uint64_t)rank + 1;
        fprintf(log, "%d %d %016" PRIx64 "\n", phase, round, sum);
    }
    require(fflush(log) == 0, "log");
    for (size_t i = 0; i < words; i += 509) {
        require(memory[i] == i * i, "memory");
    }
    (void)snprintf(name, sizeof name, "sum.%d", rank);
    FILE *file = fopen(name, "w");
    require(file != NULL && fprintf(file, "%016" PRIx64 "\n", sum) > 0 && fclose(file) == 0, name);
    MPI_Barrier(MPI_COMM_WORLD);
    if (rank == 0) {
        printf("phase %d: %016" PRIx64 "\n", phase, sum);
        require(fflush(stdout) == 0, "stdout");
    }
}

static void connect_to(int port)
{
    const struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons((uint16_t)port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};

    held = socket(AF_INET, SOCK_STREAM, 0);
    require(held >= 0 && connect(held, (const struct sockaddr *)&address, sizeof address) == 0, "connect");
}

static void fill_memory(int mebibytes)
{
    words = (size_t)mebibytes << 17;
    memory = malloc(words * sizeof *memory);
    require(memory != NULL, "malloc");
    for (size_t i = 0; i < words; i++) {
        memory[i] = i * i;
    }
}

/* Each call changes every page. */
static void fill_scratch(int mebibytes)
{
    const size_t length = (size_t)mebibytes << 17;

    scratch = scratch != NULL ? scratch : malloc(length * sizeof *scratch);
    require(scratch != NULL, "malloc");
    for (size_t i = 0; i < length; i++) {
        scratch[i] = (i * i) ^ (sum + UINT64_C(0x9e3779b97f4a7c15));
    }
}

/* The buffer of standard output is left for exit to flush. */
static void last_words(void)
{
    printf("last words of rank %d", rank);
    fprintf(stderr, "last error of rank %d\n", rank);
}

/* Outlives its keeper, opens a file until that fails, tells rank 0, and stops. */
static void tell_of_failure(void)
{
    require(syscall(SYS_prctl, PR_SET_PDEATHSIG, 0) == 0, "prctl");
    for (int fd; (fd = open("opened", O_WRONLY | O_CREAT, 0600)) >= 0; (void)close(fd)) {
        (void)nanosleep(&(struct timespec){.tv_nsec = 10000000}, NULL);
    }
    MPI_Send(NULL, 0, MPI_BYTE, 0, 1, MPI_COMM_WORLD);
    (void)raise(SIGSTOP);
}

/* Once GATES/listen exists, it dies if it has been told of a failure, and stops otherwise. */
static void listen_for_failure(void)
{
    int is_told = 0;

    await_gate("listen");
    for (int round = 0; round < ROUNDS && !is_told; round++) {
        MPI_Iprobe(MPI_ANY_SOURCE, 1, MPI_COMM_WORLD, &is_told, MPI_STATUS_IGNORE);
    }
    (void)raise(is_told ? SIGKILL : SIGSTOP);
}

static bool is(const char *action, const char *name)
{
    return strncmp(action, name, strlen(name)) == 0 && (action[strlen(name)] == '=' || action[strlen(name)] == '\0');
}

static void act(const char *action)
{
    const char *const value = strchr(action, '=') == NULL ? "" : strchr(action, '=') + 1;
    const int number = (int)strtol(value, NULL, 10);

    if (is(action, "finalize")) { /* and exit with this status */
        MPI_Finalize();
        last_words();
        exit(number);
    } else if (is(action, "exit")) {
        last_words();
        exit(number);
    } else if (is(action, "abort")) {
        fprintf(stderr, "last error of rank %d\n", rank);
        MPI_Abort(MPI_COMM_WORLD, number);
    } else if (is(action, "starve")) {
        require(setrlimit(RLIMIT_AS, &(struct rlimit){0, 0}) == 0, "setrlimit");
        for (MPI_Request request;;) {
            MPI_Recv_init(NULL, 0, MPI_BYTE, 0, 0, MPI_COMM_WORLD, &request);
        }
    } else if (is(action, "raise")) {
        (void)setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0});
        (void)raise(number);
    } else if (is(action, "handle")) { /* it leaves early, with status 0, after this signal */
        require(sigaction(number, &(struct sigaction){.sa_handler = on_signal}, NULL) == 0, "sigaction");
    } else if (is(action, "connect")) {
        connect_to(number);
    } else if (is(action, "open")) {
        require((held = open(value, O_RDONLY)) >= 0, value);
    } else if (is(action, "close")) {
        require(close(held) == 0, "close");
    } else if (is(action, "tell")) {
        tell_of_failure();
    } else if (is(action, "listen")) {
        listen_for_failure();
    } else if (is(action, "memory")) {
        fill_memory(number);
    } else if (is(action, "scratch")) {
        fill_scratch(number);
    } else {
        require(is(action, "epilogue"), action);
    }
}

static void act_in_phase(int phase, char **actions)
{
    char own[32];
    char all[32];

    (void)snprintf(own, sizeof own, "%d@%d:", rank, phase);
    (void)snprintf(all, sizeof all, "all@%d:", phase);
    for (; *actions != NULL; actions++) {
        if (strncmp(*actions, own, strlen(own)) == 0 || strncmp(*actions, all, strlen(all)) == 0) {
            act(strchr(*actions, ':') + 1);
        }
    }
}

/* With the action `epilogue`, rank 0 continues after MPI_Finalize until GATES/epilogue exists. */
static void epilogue(char **actions, FILE *log)
{
    for (; rank == 0 && *actions != NULL; actions++) {
        if (strstr(*actions, ":epilogue") != NULL) {
            printf("epilogue\n");
            require(fflush(stdout) == 0, "stdout");
            await_gate("epilogue");
            fprintf(log, "epilogue %016" PRIx64 "\n", sum);
        }
    }
}

int main(int argc, char **argv)
{
    char name[32];

    MPI_Init(&argc, &argv);
    MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    MPI_Comm_size(MPI_COMM_WORLD, &count);
    require(argc >= 3, "usage");
    gates = argv[1];
    (void)snprintf(name, sizeof name, "log.%d", rank);
    FILE *log = fopen(name, "a");
    require(log != NULL, name);

    act_in_phase(0, argv + 3);
    for (int phase = 1, leaves = 0; phase <= strtol(argv[2], NULL, 10) && !leaves; phase++) {
        compute(phase, log);
        (void)snprintf(name, sizeof name, "%d", phase);
        if (rank == 0) {
            await_gate(name);
        }
        leaves = is_asked_to_leave;
        MPI_Allreduce(MPI_IN_PLACE, &leaves, 1, MPI_INT, MPI_MAX, MPI_COMM_WORLD);
        act_in_phase(phase, argv + 3);
    }
    MPI_Finalize();
    epilogue(argv + 3, log);
    require(fclose(log) == 0, "log");
    free(memory);
    free(scratch);
    return 0;
}
