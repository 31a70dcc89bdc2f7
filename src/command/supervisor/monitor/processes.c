#include "command/supervisor/monitor/processes.h"

#include "foundation/base/array.h"
#include "foundation/base/limits.h"
#include "foundation/base/parse.h"
#include "foundation/os/host/socket_diag.h"
#include "foundation/os/pid_handle.h"
#include "foundation/os/proc.h"
#include "foundation/os/rank/launcher_numbers.h"
#include "foundation/os/time.h"
#include "foundation/rundir/config.h"
#include "foundation/rundir/requests/run_request.h"
#include "foundation/rundir/workdir.h"

#include <linux/inet_diag.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define KILL_SECONDS 10.0 /* a process in the middle of a disk write is slow to end */
#define KILL_ROUNDS  5
#define POLL_SECONDS 0.002

/* One pass over the processes. Only one handle is open at a time, however many ranks there are. */
typedef struct search {
    cairn_dir all;
    cairn_run_key run;
    bool ranks_only;
    cairn_pid_handle found;
} search;

static search search_for(cairn_run_key run, bool ranks_only)
{
    return (search){.all = cairn_proc_all(), .run = run, .ranks_only = ranks_only, .found = {.fd = -1}};
}

/* A copy of DIR has the same id as the original. A DIR that was moved is no longer at its old path,
 * except in the view of its own processes. */
static bool uses_other_dir(pid_t pid, const char *dir)
{
    char other[CAIRN_PATH_BYTES];
    char in_view[CAIRN_PATH_BYTES];
    struct stat own;
    struct stat its;

    if (dir == NULL || !cairn_proc_getenv(pid, cairn_config_name(CONFIG_DIR), other, sizeof other)) {
        return false;
    }
    const cairn_directory_id ids[] = {cairn_directory_id_of(dir),
                                      cairn_directory_id_of(cairn_proc_path(in_view, pid, "root%s", other))};

    if (ids[0].inode != 0 && ids[1].inode != 0) {
        return !cairn_directory_id_equal(ids[0], ids[1]);
    }
    return strcmp(other, dir) != 0 && stat(dir, &own) == 0 && stat(other, &its) == 0 &&
           (own.st_dev != its.st_dev || own.st_ino != its.st_ino);
}

static bool matches(const search *s, pid_t pid)
{
    return cairn_proc_has_env(pid, cairn_config_name(CONFIG_RUN), s->run.id) &&
           (!s->ranks_only || cairn_launcher_rank_of(pid, &(uint32_t){0})) && !uses_other_dir(pid, s->run.dir);
}

/* Sets s->found. Must be called until it returns false, which frees the search. A process is
 * checked again after its handle has been opened, so a reused pid is never signalled. */
static bool find_next(search *s)
{
    for (pid_t pid; cairn_pid_close(&s->found), (pid = cairn_proc_next(&s->all)) > 0;) {
        if (pid > 1 && pid != getpid() && matches(s, pid) && cairn_pid_open(&s->found, pid) && matches(s, pid)) {
            return true;
        }
    }
    cairn_dir_close(&s->all);
    return false;
}

static unsigned signal_all(search s, int signal)
{
    unsigned count = 0;

    for (; find_next(&s); count++) {
        (void)cairn_pid_signal(&s.found, signal);
    }
    return count;
}

/* Cairn's libraries leave a mark as soon as they are loaded (cairn_run_request_announce). */
static bool has_loaded_cairn(pid_t pid)
{
    return cairn_proc_has_mapped(pid, "/memfd:" CAIRN_RUN_MARK);
}

bool cairn_processes_exist(cairn_run_key run)
{
    return signal_all(search_for(run, false), 0) > 0;
}

/* Remembers whom it has killed, because a process that is ending has no environment to be found by.
 * Returns whether there was any. */
static bool kill_and_wait(cairn_run_key run, double deadline)
{
    cairn_pid_handle *killed = NULL;
    size_t count = 0;
    size_t capacity = 0;

    for (search s = search_for(run, false); find_next(&s);) {
        (void)cairn_pid_signal(&s.found, SIGKILL);
        if (CAIRN_RESERVE(killed, capacity, count + 1)) {
            killed[count] = s.found;
            killed[count++].fd = -1;
        }
    }
    for (size_t i = 0; i < count; i++) {
        while (!cairn_pid_has_ended(&killed[i]) && cairn_monotonic() < deadline) {
            cairn_sleep(POLL_SECONDS);
        }
    }
    free(killed);
    return count > 0;
}

void cairn_processes_kill(cairn_run_key run)
{
    const double deadline = cairn_monotonic() + KILL_SECONDS;

    /* A process may fork during a round. */
    for (int round = 0; round < KILL_ROUNDS && cairn_monotonic() < deadline; round++) {
        if (!kill_and_wait(run, deadline)) {
            break;
        }
    }
}

unsigned cairn_processes_signal_ranks(cairn_run_key run, int signal)
{
    return signal_all(search_for(run, true), signal);
}

bool cairn_processes_ranks_catch(cairn_run_key run, int signal)
{
    bool any = false;
    bool all = true;

    for (search s = search_for(run, true); find_next(&s); any = true) {
        all = all && cairn_proc_catches(s.found.pid, signal);
    }
    return any && all;
}

void cairn_processes_end_late_ranks(cairn_run_key run)
{
    for (search s = search_for(run, true); find_next(&s);) {
        /* Cairn would catch SIGTERM and wait for the launcher, with nothing to save. */
        if (has_loaded_cairn(s.found.pid)) {
            (void)cairn_pid_signal(&s.found, SIGKILL);
        } else if (!cairn_proc_catches(s.found.pid, SIGTERM)) {
            (void)cairn_pid_signal(&s.found, SIGTERM);
        }
    }
}

/* Counts a server's connection if data is unread, or has arrived since the server last sent any. */
static bool take_connection(void *count, cairn_unpack in)
{
    struct inet_diag_msg connection;
    struct tcp_info ages = {0};
    const uint8_t *const bytes = cairn_unpack_bytes(&in, sizeof connection);

    if (bytes == NULL) {
        return false;
    }
    memcpy(&connection, bytes, sizeof connection);
    while (cairn_unpack_left(&in) > 0) {
        uint16_t type = 0;
        const cairn_unpack value = cairn_socket_diag_attribute(&in, &type);

        if (type == INET_DIAG_INFO) {
            memcpy(&ages, value.data, value.bytes < sizeof ages ? value.bytes : sizeof ages);
        }
    }
    *(size_t *)count += connection.idiag_rqueue > 0 || ages.tcpi_last_data_recv < ages.tcpi_last_data_sent;
    return true;
}

/* The number of connections to a local port whose last request has no reply yet. */
static size_t count_unanswered(uint16_t server_port)
{
    const struct inet_diag_req_v2 request = {.sdiag_family = AF_INET,
                                             .sdiag_protocol = IPPROTO_TCP,
                                             .idiag_ext = 1U << (INET_DIAG_INFO - 1),
                                             .idiag_states = 1U << TCP_ESTABLISHED,
                                             .id = {.idiag_sport = htons(server_port)}};
    size_t count = 0;

    return server_port != 0 && cairn_socket_diag_query(&request, sizeof request, true, take_connection, &count) ? count
                                                                                                                : 0;
}

/* A rank may have several processes, of which one is connected to mpirun's PMIx server. */
bool cairn_processes_ranks_await_launcher(cairn_run_key run)
{
    char server[CAIRN_PATH_BYTES] = ""; /* "NAME;tcp4://127.0.0.1:PORT" */
    uint32_t *ranks = NULL;
    size_t count = 0;
    size_t capacity = 0;
    bool is_known = true;

    for (search s = search_for(run, true); find_next(&s);) {
        uint32_t rank = 0;
        size_t i = 0;

        is_known = is_known && cairn_launcher_rank_of(s.found.pid, &rank) &&
                   cairn_proc_getenv(s.found.pid, "PMIX_SERVER_URI21", server, sizeof server) &&
                   CAIRN_RESERVE(ranks, capacity, count + 1);
        while (i < count && ranks[i] != rank) {
            i++;
        }
        if (is_known && i == count) {
            ranks[count++] = rank;
        }
    }
    free(ranks);
    const char *const colon = is_known ? strrchr(server, ':') : NULL;

    return colon != NULL && count_unanswered((uint16_t)cairn_leading_u64(colon + 1, 0)) >= count;
}

/* Loading may take long on a busy file system, and Cairn's mark is missing meanwhile. So a process
 * counts only once it has threads, which MPI_Init starts. */
static bool has_started_mpi(pid_t pid)
{
    cairn_proc_stat stat;

    return cairn_proc_has_mapped(pid, "/libmpi.so") && cairn_proc_read_stat(pid, pid, &stat) == CAIRN_OK &&
           stat.threads > 1;
}

cairn_survey cairn_processes_survey(cairn_run_key run, pid_t launcher)
{
    cairn_survey survey = {0};

    for (search s = search_for(run, false); find_next(&s);) {
        if (s.found.pid != launcher) {
            const bool has_mpi = has_started_mpi(s.found.pid);
            const bool has_cairn = has_loaded_cairn(s.found.pid);

            survey.any = true;
            survey.any_with_cairn = survey.any_with_cairn || has_cairn;
            survey.any_with_mpi_alone = survey.any_with_mpi_alone || (has_mpi && !has_cairn);
        }
    }
    return survey;
}

bool cairn_processes_find_ranks(cairn_run_key run, pid_t launcher, pid_t *pids, uint32_t count)
{
    bool any_with_cairn = false;
    uint32_t rank;

    for (search s = search_for(run, false); find_next(&s);) {
        if (s.found.pid != launcher && cairn_launcher_rank_of(s.found.pid, &rank) && rank < count) {
            pids[rank] = s.found.pid;
            any_with_cairn = any_with_cairn || has_loaded_cairn(s.found.pid);
        }
    }
    return any_with_cairn;
}
