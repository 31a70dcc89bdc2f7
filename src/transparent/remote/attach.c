#include "transparent/remote/attach.h"

#include "foundation/base/parse.h"
#include "foundation/os/file.h"
#include "foundation/os/notify.h"
#include "foundation/rundir/config.h"
#include "mpi/back.h"
#include "rank/channel/bell.h"
#include "transparent/image/agent/agent.h"

#include <errno.h>
#include <pthread.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

port remote_port;

static char *bell_file;
static bool is_alone;
static uint32_t rank, size; /* they outlast the port */

/* ---------------------------------------------------------------- the job */

uint32_t back_rank(void)
{
    return rank;
}

uint32_t back_size(void)
{
    return size;
}

static cairn_bell *bell(void)
{
    return (cairn_bell *)(void *)(bell_file + CAIRN_BELL_AT);
}

void remote_ring_companion(void)
{
    cairn_bell_ring(bell());
}

void remote_run_companion(void)
{
    cairn_bell_ring(bell());
    if (atomic_load(&bell()->rung) != 0) {
        (void)sched_yield();
    }
}

static void report(port_phase phase, int status)
{
    atomic_store(&remote_port.header->status, status);
    atomic_store(&remote_port.header->phase, phase);
    remote_ring_companion();
}

void back_abort(int exit_status, const char *format, ...)
{
    if (format != NULL) {
        char why[1000]; /* one write, so that the lines of several ranks do not mix */
        va_list arguments;

        va_start(arguments, format);
        (void)vsnprintf(why, sizeof why, format, arguments);
        va_end(arguments);
        if (size > 0) {
            cairn_notify(CAIRN_ERROR, "rank %u: %s", rank, why);
        } else {
            cairn_notify(CAIRN_ERROR, "%s", why);
        }
    }
    (void)fflush(NULL);
    if (remote_port.header != NULL) {
        report(PORT_ABORTED, exit_status);
    }
    _exit(exit_status); /* as Open MPI does: an exit handler might wait for other ranks */
}

void back_refuse(const char *format, ...)
{
    char why[1000] = "";
    va_list arguments;
    const int begun = size > 0 ? snprintf(why, sizeof why, "rank %u: ", rank) : 0;

    va_start(arguments, format);
    (void)vsnprintf(why + begun, sizeof why - (size_t)begun, format, arguments);
    va_end(arguments);
    if (cairn_agent_owner() == 0) {
        back_abort(CAIRN_EXIT_JOB_USAGE, "%s", why + begun);
    }
    (void)fflush(NULL);
    cairn_agent_end_run(CAIRN_EXIT_JOB_USAGE, why);
}

void remote_fail(const char *what, int cause)
{
    cairn_agent_note_failure();
    back_abort(CAIRN_EXIT_FAILURE, "%s%s%s", what, cause != 0 ? ": " : "", cause != 0 ? strerror(cause) : "");
}

void back_out_of_memory(void)
{
    remote_fail("out of memory in a call of MPI", 0);
}

/* A later exit handler may still call MPI_Finalize. */
static void report_exit(int status, void *unused)
{
    (void)unused;
    if (remote_port.header != NULL) {
        report(PORT_EXITED, status);
    }
}

/* ---------------------------------------------------------------- attaching */

bool remote_is_alone(void)
{
    return is_alone;
}

/* Within a script, the stand-in of a joined step has the companion's files. */
int remote_open_memfd(pid_t pid, int fd)
{
    return cairn_agent_script_dir() != NULL ? cairn_port_open_file(pid, fd) : cairn_agent_open_memfd(pid, fd);
}

static int open_joined_port(void)
{
    const char *text = getenv(cairn_config_name(CONFIG_JOINED_PORT));
    uint32_t pid = 0;
    uint32_t fd = 0;

    if (!cairn_take_u32(&text, &pid) || !cairn_take_spaces(&text) || !cairn_take_u32(&text, &fd)) {
        errno = EINVAL;
        return -1;
    }
    return remote_open_memfd((pid_t)pid, (int)fd);
}

void *remote_map_private(size_t bytes)
{
    void *const memory = mmap(NULL, bytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);

    return memory != MAP_FAILED ? memory : NULL;
}

/* Returns a descriptor of the companion's port and the start of its header, or -1. */
static int open_port(port_header *header)
{
    const size_t bytes = offsetof(port_header, phase);
    int fd = cairn_agent_script_dir() != NULL ? open_joined_port() : cairn_agent_open_external(PORT_EXTERNAL);

    if (fd >= 0 && (cairn_pread_all(fd, header, bytes, 0) != (ssize_t)bytes || header->magic != PORT_MAGIC)) {
        cairn_close(&fd);
        errno = ENOENT;
    }
    return fd;
}

static void unmap(void)
{
    port_header *header = remote_port.header;

    remote_port.header = NULL;
    if (header != NULL) {
        (void)munmap(header, remote_port.layout.bytes);
    }
    if (bell_file != NULL) {
        (void)munmap(bell_file, CAIRN_BELL_FILE_BYTES);
        bell_file = NULL;
    }
}

static bool map(int fd, const port_header *header)
{
    void *memory = port_map(NULL, fd, 0, port_layout_for(header->version, header->count).bytes);

    if (memory == NULL) {
        return false;
    }
    remote_port = port_at(memory, header->version, header->count);
    int bell_fd = remote_open_memfd(header->companion, header->bell_fd);

    bell_file = bell_fd < 0 ? NULL : port_map(NULL, bell_fd, 0, CAIRN_BELL_FILE_BYTES);
    cairn_close(&bell_fd);
    return bell_file != NULL;
}

/* Returns NULL, or why it has failed, with errno set or 0. */
static const char *connect_to_companion(void)
{
    port_header header;
    int32_t nobody = 0;
    int fd = open_port(&header);

    if (fd < 0) {
        return "MPI_Init: cannot reach the rank's companion";
    }
    errno = 0;
    const bool is_mapped = header.version <= PORT_VERSION && map(fd, &header);

    cairn_close(&fd);
    if (!is_mapped) {
        return errno != 0 ? "MPI_Init: cannot map the companion's memory"
                          : "MPI_Init: the companion is of another release of Cairn";
    }
    rank = header.rank;
    size = header.count;
    errno = 0;
    if (!atomic_compare_exchange_strong(&remote_port.header->pid, &nobody, getpid())) {
        return "MPI_Init: another process of this rank has called MPI_Init, and not MPI_Finalize";
    }
    /* In this order, or the companion might take the new session for finalized, and drop its
     * pieces. */
    report(PORT_INITIALIZED, 0);
    atomic_fetch_add(&remote_port.header->session, 1);
    return NULL;
}

/* Nobody reads this port or hears this bell, so they are private memory, which an image holds and a
 * forked child may use. One rank sends only to itself, and touches few of their pages. */
static void attach_alone(void)
{
    void *const memory = remote_map_private(port_layout_for(PORT_VERSION, 1).bytes);

    if (memory == NULL || (bell_file = remote_map_private(CAIRN_BELL_FILE_BYTES)) == NULL) {
        back_out_of_memory();
    }
    remote_port = port_at(memory, PORT_VERSION, 1);
    remote_port.header->run = (uint64_t)getpid(); /* tells its temporary files from other commands' */
    size = 1;
}

void remote_attach(void)
{
    is_alone = cairn_agent_script_dir() != NULL && getenv(cairn_config_name(CONFIG_JOINED_PORT)) == NULL;
    if (is_alone) {
        attach_alone();
        return;
    }
    cairn_agent_defer();
    errno = 0;
    const char *failure = cairn_agent_owner() > 0 ? connect_to_companion()
                                                  : "MPI_Init: this library works only under cairn run --transparent; "
                                                    "give a container with --container, not as part of the program";
    const int cause = errno;

    if (failure != NULL) {
        unmap();
    }
    cairn_agent_allow();
    if (failure != NULL && cause != 0) {
        remote_fail(failure, cause);
    } else if (failure != NULL) {
        back_abort(CAIRN_EXIT_FAILURE, "%s", failure);
    }
    if (pthread_atfork(NULL, NULL, unmap) != 0 || on_exit(report_exit, NULL) != 0) {
        back_out_of_memory();
    }
}

void remote_detach(void)
{
    report(PORT_FINALIZED, 0);
    atomic_store(&remote_port.header->pid, 0);
    unmap();
}

int remote_open_offered(void)
{
    const port_header *header = remote_port.header;

    return header == NULL || header->offered_fd < 0 ? -1 : remote_open_memfd(header->companion, header->offered_fd);
}
