/* What MPI has no call for, by the functions that Open MPI uses itself. They are looked up at run
 * time. If one is missing, as all are in MPICH, the link is slower but still correct. */
#include "rank/channel/link_parts.h"

#include "foundation/base/parse.h"
#include "foundation/base/text.h"
#include "foundation/os/notify.h"
#include "foundation/os/proc.h"
#include "foundation/os/rank/relocations.h"

#include <dlfcn.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define HEADER_BYTES 128 /* Open MPI's own count towards an eager limit */

int cairn_link_threads = MPI_THREAD_SERIALIZED;

atomic_bool cairn_link_blocks;

/* The library is asked, and not the header: a program may run with another one than it was built with. */
bool cairn_link_outlives_peers(void)
{
    char version[MPI_MAX_LIBRARY_VERSION_STRING];
    int length = 0;

    return MPI_Get_library_version(version, &length) == MPI_SUCCESS && cairn_starts_with(version, "Open MPI v");
}

/* Waits inside MPI, while the job itself calls it. cairn_link_open has switched off that they give
 * the core away; with more processes than cores the job's would last for whole turns of the scheduler. */
void cairn_link_yield(const cairn_link *link, bool yields)
{
    static bool (*set)(bool);
    static bool looked_for;

    if (!looked_for) {
        *(void **)&set = dlsym(RTLD_DEFAULT, "opal_progress_set_yield_when_idle");
        looked_for = true;
    }
    if (set != NULL && link->owns_mpi) {
        (void)set(yields);
    }
}

/* The address of a parameter's value. NULL: its component is not in use. MPI_T would not tell that,
 * since it loads all components again, which also takes tenths of a second. */
static const void *parameter(const char *name)
{
    int (*find)(const char *name, int *index);
    int (*get)(int index, const void **value, void *source, const char **file);
    const void *value = NULL;
    int index = 0;

    *(void **)&find = dlsym(RTLD_DEFAULT, "mca_base_var_find_by_name");
    *(void **)&get = dlsym(RTLD_DEFAULT, "mca_base_var_get_value");
    return find != NULL && get != NULL && find(name, &index) == 0 && get(index, &value, NULL, NULL) == 0 ? value : NULL;
}

/* Open MPI takes locks at any level above MPI_THREAD_SINGLE, which makes a short message a third
 * slower. With MPI_THREAD_SERIALIZED they protect nothing, unless it has a progress thread. */
void cairn_link_use_locks(const cairn_link *link, bool uses)
{
    bool *uses_threads = dlsym(RTLD_DEFAULT, "opal_uses_threads");
    const int *progress_thread = parameter("btl_tcp_progress_thread");

    if (uses_threads != NULL && link->owns_mpi && cairn_link_threads == MPI_THREAD_SERIALIZED &&
        (progress_thread == NULL || *progress_thread == 0)) {
        *uses_threads = uses;
    }
}

static size_t eager_bytes(const char *name)
{
    const size_t *limit = parameter(name);

    if (limit == NULL || *limit < FRAME_BYTES / 2) {
        return 0;
    }
    return (*limit < FRAME_BYTES_MAX ? *limit : FRAME_BYTES_MAX) - HEADER_BYTES;
}

/* UCX and libfabric choose their protocols themselves, and a second message costs little there. */
transport link_find_transport(void)
{
    transport found = {.scans_ranks = parameter("pml_ob1_priority") != NULL};

    /* Over libfabric Open MPI tries again and again while the provider cannot connect. */
    found.sends_stick = parameter("pml_cm_free_list_num") != NULL;
    if (found.scans_ranks) {
        const size_t shared = eager_bytes("btl_vader_eager_limit");

        found.eager_elsewhere = eager_bytes("btl_openib_eager_limit");
        found.eager_elsewhere = found.eager_elsewhere != 0 ? found.eager_elsewhere : eager_bytes("btl_tcp_eager_limit");
        found.eager_here = shared != 0 ? shared : eager_bytes("btl_sm_eager_limit");
        found.eager_here = found.eager_here != 0 ? found.eager_here : found.eager_elsewhere;
    }
    return found;
}

/* A program that was built with Open MPI 4 may run with 5. */
void link_acknowledge_failures(const cairn_link *link)
{
    int (*acknowledge)(MPI_Comm comm, int at_most, int *acknowledged);
    int acknowledged = 0;

    *(void **)&acknowledge = dlsym(RTLD_DEFAULT, "PMPIX_Comm_ack_failed");
    if (acknowledge != NULL) {
        (void)acknowledge(link->comm, (int)link->count, &acknowledged);
    }
}

static bool is_connected_to(int fd, uint64_t port)
{
    struct sockaddr_in peer = {0};

    return getpeername(fd, (struct sockaddr *)&peer, &(socklen_t){sizeof peer}) == 0 && peer.sin_family == AF_INET &&
           peer.sin_addr.s_addr == htonl(INADDR_LOOPBACK) && ntohs(peer.sin_port) == port;
}

/* PMIx ends with several short messages to its server, of which only the last gets a reply. Nagle's
 * algorithm holds that one back until the server's delayed acknowledgement of the first. */
void link_hasten_finalize(void)
{
    const char *const server = getenv("PMIX_SERVER_URI21"); /* "NAME;tcp4://127.0.0.1:PORT" */
    const char *const colon = server != NULL ? strrchr(server, ':') : NULL;
    char path[CAIRN_PATH_BYTES];

    if (colon == NULL) {
        return;
    }
    CAIRN_DIR_EACH(entry, cairn_proc_path(path, getpid(), "fd")) {
        const int fd = (int)cairn_leading_i64(entry.name, -1);

        if (is_connected_to(fd, cairn_leading_u64(colon + 1, 0))) {
            (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
        }
    }
}

static int (*add_event)(void *event, const struct timeval *timeout);
static int (*fd_of_event)(const void *event);

/* After a failed write the TCP transport closes the socket, and then still asks libevent to watch
 * it. If the next send comes before libevent has noticed, it initialises that event anew while it
 * is in a list, which becomes a cycle. Another thread may have opened a file under that number. */
static int add_event_if_open(void *event, const struct timeval *timeout)
{
    const int fd = fd_of_event(event);

    if (fd >= 0 && getsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){0}, &(socklen_t){sizeof(int)}) != 0) {
        return -1;
    }
    return add_event(event, timeout);
}

static void *choose_guard(const char *name, const ElfW(Sym) * symbol, const uintptr_t *entry, void *context)
{
    /* Open MPI renames the functions of its own copy of libevent. */
    const bool is_bundled = strcmp(name, "opal_libevent2022_event_add") == 0;

    (void)symbol;
    (void)entry;
    (void)context;
    if (!is_bundled && strcmp(name, "event_add") != 0) {
        return NULL;
    }
    *(void **)&add_event = dlsym(RTLD_DEFAULT, name);
    *(void **)&fd_of_event = dlsym(RTLD_DEFAULT, is_bundled ? "opal_libevent2022_event_get_fd" : "event_get_fd");
    return add_event != NULL && fd_of_event != NULL ? (void *)(uintptr_t)add_event_if_open : NULL;
}

static int guard_module(struct dl_phdr_info *library, size_t size, void *context)
{
    (void)size;
    if (strstr(library->dlpi_name, "/mca_btl_tcp.so") != NULL) {
        cairn_relocations_rebind(library, choose_guard, context);
    }
    return 0;
}

void link_guard_tcp(void)
{
    (void)dl_iterate_phdr(guard_module, NULL);
}

void cairn_link_abort(cairn_link *link, int code)
{
    int has_mpi = 0;

    /* Other threads still use MPI, so it may crash on its way out. Its own handler would then print the
     * stack, and may wait for ever for a lock of malloc's that the crash has left. */
    (void)signal(SIGSEGV, SIG_DFL);
    (void)signal(SIGBUS, SIG_DFL);
    (void)signal(SIGABRT, SIG_DFL);
    cairn_notify_await_reader(STDOUT_FILENO);
    cairn_notify_await_reader(STDERR_FILENO);
    if (MPI_Initialized(&has_mpi) == MPI_SUCCESS && has_mpi) {
        MPI_Abort(link == NULL ? MPI_COMM_WORLD : link->comm, code);
    }
    _Exit(code);
}
