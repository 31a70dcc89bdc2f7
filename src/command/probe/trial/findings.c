/* What only a restored program can find out: whether its threads have kept their ids, whether all
 * ranks have one environment, and how its messages travel. */
#include "command/probe/trial/trial.h"

#include "command/site/protocol.h"
#include "foundation/base/array.h"
#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/file.h"
#include "foundation/os/host.h"
#include "foundation/os/proc.h"
#include "foundation/os/thread.h"
#include "foundation/os/time.h"
#include "foundation/scheduler/scheduler.h"
#include "mpi/route.h"

#include <ctype.h>
#include <dlfcn.h>
#include <inttypes.h>
#include <mpi.h>
#include <sched.h>
#include <semaphore.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>

#define NAMES_BYTES  600U /* so that the line is written in one piece */
#define LONG_WORDS   (1U << 19)
#define SHORT_ROUNDS 100U
#define LONG_ROUNDS  4U

static int rank, ranks;

/* ---------------------------------------------------------------- threads */

static pthread_t thread;
static sem_t has_begun, may_end;
static pid_t process_id, thread_id, restored_thread_id;

static void await(sem_t *event)
{
    while (sem_wait(event) != 0) {
    }
}

static void *keep_id(void *unused)
{
    thread_id = cairn_thread_id();
    (void)sem_post(&has_begun);
    await(&may_end);
    restored_thread_id = cairn_thread_id();
    return unused;
}

void trial_start_thread(void)
{
    process_id = getpid();
    if (sem_init(&has_begun, 0, 0) != 0 || sem_init(&may_end, 0, 0) != 0 ||
        cairn_thread_start(&thread, keep_id, NULL) != 0) {
        trial_fail("threads", "none can be started");
    }
    await(&has_begun);
}

/* The C library has a copy of each thread's id, which it passes to the kernel. */
static const char *end_thread(void)
{
    cpu_set_t processors[8];
    const bool is_found = pthread_getaffinity_np(thread, sizeof processors, processors) == 0 &&
                          pthread_getaffinity_np(pthread_self(), sizeof processors, processors) == 0;

    (void)sem_post(&may_end);
    (void)pthread_join(thread, NULL);
    if (getpid() != process_id || restored_thread_id != thread_id) {
        return "a restored process or thread has another id";
    }
    return is_found ? "" : "the C library does not find a restored thread";
}

/* ---------------------------------------------------------------- the environment */

static bool has_prefix(const char *variable, const char *const *prefixes, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (cairn_starts_with(variable, prefixes[i])) {
            return true;
        }
    }
    return false;
}

/* Values may be secrets, so only the name is noted. */
static void note_difference(const char *variable, char *settings, char *others)
{
    static const char *const of_launch[] = {"OMPI_",  "PMI",       "MPI_LOCAL", "HYDRA_",  "HYDI_", "SSH_",
                                            "HWLOC_", "HOSTNAME=", "SHLVL=",    "OLDPWD=", "_="};
    static const char *const of_libraries[] = {"LD_PRELOAD=", "OMP_",   "KMP_",       "MKL_", "OPENBLAS_",
                                               "HDF5_",       "PYTHON", "MPIR_CVAR_", "FI_"};
    char *const names = has_prefix(variable, of_libraries, CAIRN_COUNT_OF(of_libraries)) ? settings : others;
    size_t length = 0;

    while (isalnum((unsigned char)variable[length]) || variable[length] == '_') {
        length++;
    }
    if (!has_prefix(variable, of_launch, CAIRN_COUNT_OF(of_launch)) && !cairn_scheduler_is_of_job(variable) &&
        strlen(names) + length + 2 < NAMES_BYTES) {
        (void)cairn_text_append(names, NAMES_BYTES, "%.*s ", (int)length, variable);
    }
}

static bool is_in_block(const char *block, uint64_t bytes, const char *variable)
{
    for (const char *at = block; at < block + bytes; at += strlen(at) + 1) {
        if (strcmp(at, variable) == 0) {
            return true;
        }
    }
    return false;
}

/* A variable with another value is noted twice. */
static void compare_environment(char *settings, char *others)
{
    cairn_pack own = {0};

    for (char **at = environ; *at != NULL; at++) {
        cairn_pack_bytes(&own, *at, strlen(*at) + 1);
    }
    uint64_t bytes = own.bytes;

    (void)MPI_Bcast(&bytes, 1, MPI_UINT64_T, 0, MPI_COMM_WORLD);
    char *const first = rank == 0 ? (char *)own.data : malloc(bytes);

    if (first == NULL || !cairn_pack_ok(&own)) {
        trial_fail("the environment", "there is no memory for it");
    }
    (void)MPI_Bcast(first, (int)bytes, MPI_BYTE, 0, MPI_COMM_WORLD);
    if (rank != 0) {
        for (const char *at = first; at < first + bytes; at += strlen(at) + 1) {
            if (!is_in_block((const char *)own.data, own.bytes, at)) {
                note_difference(at, settings, others);
            }
        }
        for (char **at = environ; *at != NULL; at++) {
            if (!is_in_block(first, bytes, *at)) {
                note_difference(*at, settings, others);
            }
        }
        free(first);
    }
    free(own.data);
}

/* ---------------------------------------------------------------- messages */

/* All ranks pass messages around the ring at once. Returns the seconds of the fastest round, since
 * the first ones touch new memory, and any may be held up. */
static double pass_around(uint32_t words, uint32_t rounds)
{
    static uint64_t sent[LONG_WORDS];
    static uint64_t received[LONG_WORDS];
    const int previous = (rank + ranks - 1) % ranks;
    double best = 0;

    for (uint32_t round = 0; round < rounds; round++) {
        for (uint32_t i = 0; i < words; i++) {
            sent[i] = ((uint64_t)rank << 32U) + ((uint64_t)round << 24U) + i;
        }
        (void)MPI_Barrier(MPI_COMM_WORLD);
        const double began = cairn_monotonic();

        /* There and back, so that the time includes the way, whichever rank begins first. */
        (void)MPI_Sendrecv(sent, (int)words, MPI_UINT64_T, (rank + 1) % ranks, 0, received, (int)words, MPI_UINT64_T,
                           previous, 0, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
        (void)MPI_Sendrecv(received, (int)words, MPI_UINT64_T, previous, 1, sent, (int)words, MPI_UINT64_T,
                           (rank + 1) % ranks, 1, MPI_COMM_WORLD, MPI_STATUS_IGNORE);
        const double seconds = (cairn_monotonic() - began) / 2;

        best = round == 0 || seconds < best ? seconds : best;
        for (uint32_t i = 0; i < words; i++) {
            if (received[i] != ((uint64_t)previous << 32U) + ((uint64_t)round << 24U) + i) {
                trial_fail("wrong result", "a message differs");
            }
        }
    }
    return best;
}

static bool holds_anywhere(int holds)
{
    (void)MPI_Allreduce(MPI_IN_PLACE, &holds, 1, MPI_INT, MPI_MAX, MPI_COMM_WORLD);
    return holds != 0;
}

static cairn_route find_route(const char **device)
{
    __typeof__(cairn_front_route) *function = NULL;

    *(void **)&function = dlsym(RTLD_DEFAULT, "cairn_front_route");
    if (function == NULL) {
        trial_fail("wrong library", "the program does not use Cairn's MPI");
    }
    return ranks > 1 ? function((uint32_t)((rank + 1) % ranks), device) : CAIRN_ROUTE_HOST;
}

/* Drivers count what they pin in one of two fields. */
static uint64_t pinned_bytes(void)
{
    static const char *const fields[] = {"\nVmPin:", "\nVmLck:"};
    char *const status = cairn_proc_read(getpid(), "status", NULL);
    uint64_t kibibytes = 0;

    for (size_t i = 0; status != NULL && i < CAIRN_COUNT_OF(fields); i++) {
        const char *const field = strstr(status, fields[i]);

        kibibytes += field != NULL ? cairn_leading_u64(field + strlen(fields[i]), 0) : 0;
    }
    free(status);
    return kibibytes << 10U;
}

static void try_messages(cairn_pack *line, double seconds)
{
    const double deadline = cairn_monotonic() + seconds;
    const char *device = "";
    double short_seconds = 0;
    double long_seconds = 0;
    struct rlimit limit = {0};

    do {
        (void)pass_around(1, 1);
    } while (holds_anywhere(find_route(&device) == CAIRN_ROUTE_PENDING && cairn_monotonic() < deadline));
    if (holds_anywhere(find_route(&device) == CAIRN_ROUTE_FABRIC)) {
        short_seconds = pass_around(1, SHORT_ROUNDS);
        long_seconds = pass_around(LONG_WORDS, LONG_ROUNDS);
    }
    const cairn_route route = find_route(&device); /* long messages may have made it fail */

    cairn_pack_printf(line, "\"route\": %d", (int)route);
    if (route == CAIRN_ROUTE_FABRIC && long_seconds > 0) {
        (void)getrlimit(RLIMIT_MEMLOCK, &limit);
        cairn_pack_printf(line,
                          ", \"device\": \"%s\", \"pinned\": %" PRIu64 ", \"pinned_limit\": %" PRId64
                          ", \"short_seconds\": %.3g, \"long_bytes_per_second\": %.0f",
                          device, pinned_bytes(), limit.rlim_cur == RLIM_INFINITY ? -1 : (int64_t)limit.rlim_cur,
                          short_seconds, (double)(LONG_WORDS * sizeof(uint64_t)) / long_seconds);
    }
}

void trial_report(double seconds)
{
    char host[CAIRN_HOST_NAME_BYTES];
    char settings[NAMES_BYTES] = "";
    char others[NAMES_BYTES] = "";
    cairn_pack line = {0};

    (void)MPI_Comm_rank(MPI_COMM_WORLD, &rank);
    (void)MPI_Comm_size(MPI_COMM_WORLD, &ranks);
    compare_environment(settings, others);
    cairn_pack_printf(&line,
                      TRIAL_FOUND "{\"host\": \"%s\", \"threads\": \"%s\", \"settings\": \"%s\", \"others\": \"%s\", ",
                      cairn_host_name(host), end_thread(), settings, others);
    try_messages(&line, seconds);
    cairn_pack_printf(&line, "}\n");
    if (!cairn_pack_ok(&line) || !cairn_write_all(STDERR_FILENO, line.data, line.bytes)) {
        trial_fail("the findings", "they cannot be printed");
    }
    free(line.data);
}
